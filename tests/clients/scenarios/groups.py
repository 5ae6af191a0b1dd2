"""Producers and members of groups [L-16] [L-19]."""

import time
import zlib

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scenarios import turns
from tests.clients.scene import same, scenario, until
from tests.clients.servers import PARTITIONS

PRODUCE, POLL = "Log/Produce", "Log/Poll"


def place(s):
    return dict(collection="log", stream=s.key)


def append(s, partition, value):
    """Appends past the library."""
    s.direct.ok("LogService/Append", partition=partition, records=[dict(value=value)], **place(s))


def join(s, **fields):
    s.call("member", **{"group": "g", "ttl_ms": 300000, **place(s), **fields})


def next_values(s):
    return [record.value for record in s.take(1)[0].records]


def numbered(count):
    return [dict(key=b"k", value=b"%d" % number) for number in range(count)]


def stored_count(s):
    return sum(one.end_offset for one in group(s).partitions)


def check_handed_back(result, records):
    same([dict(key=one.key, value=one.value) for one in result.unconfirmed],
         records[result.appended or 0:])


def group(s):
    return s.direct.ok("LogService/Describe", **place(s))


@scenario
def a_producer_appends_each_record_once_and_in_order(s):
    records = [dict(key=b"%d" % (n % 7), value=b"%d" % n) for n in range(1500)]
    records += [dict(key=b"large", value=bytes([n]) * 400000) for n in range(3)]
    s.on(PRODUCE, faults.lose_answer, faults.forward, faults.lose_answer)
    same(s.call("produce", records=records, **place(s)).appended, len(records))
    for partition in range(PARTITIONS):
        same([one.value for one in s.drain("log_read", partition=partition, **place(s))],
             [one["value"] for one in records if zlib.crc32(one["key"]) % PARTITIONS == partition])
    numbers = {(request.request_id.client_id, request.request_id.sequence + index)
               for request in s.requests(PRODUCE) for index in range(len(request.records))}
    same(len(numbers), len(records))


@scenario
def a_producer_sends_nothing_after_a_failure(s):
    s.refused("INVALID_ARGUMENT", "produce", records=[dict(value=bytes(2 ** 20 + 1))], **place(s))
    same(s.calls(PRODUCE), [])
    s.on(PRODUCE, faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "produce", records=[dict(value=b"v")] * 1100, **place(s))
    same(len(s.calls(PRODUCE)), 1)


@scenario
def producers_pipelines_and_queued_transactions_outlast_an_outage_that_ends_a_single_call(s):
    s.call("connect", endpoints=[node.address for node in s.nodes])
    for name in (PRODUCE, "Kv/Pipeline", "Kv/Get"):
        s.always(name, faults.executed(faults.broken))
    s.on(turns.COMMIT, turns.QUEUED)
    s.always(turns.COMMIT, turns.without_turn)
    s.always(turns.AWAIT, turns.NOT_YET)
    s.driver.send("parallel", commands=[
        dict(op="transaction", steps=[dict(op="scan", prefix=s.prefix + b"queued"),
                                      dict(op="set", key=s.prefix + b"queued", value=b"v")]),
        dict(op="produce", records=numbered(1500), **place(s)),
        dict(op="pipeline", operations=[
            dict(op="cas", key=s.key, value=b"v", expected_absent=True)]),
        dict(op="get", key=s.key)])
    until(lambda: all(map(s.calls, (PRODUCE, "Kv/Pipeline", "Kv/Get", turns.AWAIT))),
          "the first attempts")
    for node in s.nodes:
        node.relay.close()
    time.sleep(10.5)  # The default timeout of a call passes.
    s.always(turns.AWAIT, faults.answer(dict(turn=b"turn")))
    for name in (PRODUCE, "Kv/Pipeline", "Kv/Get"):
        s.always(name, faults.forward)
    for node in s.nodes:
        node.relay.open()
    queued, produced, pipelined, single = result_of(s.driver.receive())
    same(result_of(queued).runs, 2)
    same((result_of(produced).appended, stored_count(s)), (1500, 1500))
    assert result_of(result_of(pipelined)[0]).success and single.error, (pipelined, single)


@scenario
def a_producer_outlasts_overload_under_one_id(s):
    s.on(PRODUCE, faults.lose_answer, *[faults.refuse("OVERLOADED")] * 5)
    same((s.call("produce", records=numbered(1), **place(s)).appended, stored_count(s)), (1, 1))


@scenario
def a_producer_keeps_a_named_timeout_and_hands_its_records_back(s):
    records = numbered(1)
    s.always(PRODUCE, faults.refuse("STORE_UNREACHABLE"))
    fields = dict(records=records, hand_back=True, **place(s))
    check_handed_back(s.call("produce", timeout_ms=300, **fields), records)
    s.connect(timeout_ms=300)
    check_handed_back(s.call("produce", **fields), records)


# A producer of C++ keeps its connections when its client is destroyed.
@scenario(without=("cpp",))
def closing_a_client_lets_its_producer_finish_or_reports_its_failure(s):
    s.node_in_use()
    s.on(PRODUCE, faults.refuse("NOT_LEADER"))
    done = s.call("produce", records=numbered(100), close_client=True, **place(s))
    same((done.appended, stored_count(s)), (100, 100))
    s.on(PRODUCE, faults.refuse("NOT_LEADER"), faults.refuse("PERMISSION_DENIED"))
    s.connect()
    s.refused("PERMISSION_DENIED", "produce", records=numbered(1), close_client=True, **place(s))


@scenario
def a_producer_hands_back_only_what_it_has_not_appended(s):
    s.node_in_use()
    s.on(PRODUCE, faults.forward)
    s.always(PRODUCE, faults.refuse("STORE_UNREACHABLE"))
    records = numbered(2500)
    done = s.call("produce", records=records, timeout_ms=3000, hand_back=True, **place(s))
    check_handed_back(done, records)
    same(stored_count(s), done.appended)


@scenario
def a_backlog_comes_in_deliveries_that_fit_a_commit(s):
    for _ in range(2):
        s.direct.ok("LogService/Append", records=numbered(600), **place(s))
    join(s)
    same([len(next_values(s)) for _ in range(3)], [500, 500, 200])


@scenario
def a_slow_member_stores_its_progress_and_shares_its_partitions(s):
    for partition in range(PARTITIONS):
        append(s, partition, b"v")
    join(s)
    s.take(1)
    other = s.direct.ok("LeaseService/Grant", ttl_ms=60000).lease_id
    s.direct.ok("LogService/Join", group="g", lease_id=other, **place(s))
    time.sleep(1.05)  # The delivery takes more than a second.
    s.take(1)
    same(([one.next_offset for one in group(s).positions], len(group(s).claims)),
         ([1], PARTITIONS // 2))
    s.direct.ok("LeaseService/Revoke", lease_id=other)


@scenario
def a_slow_member_serves_its_partitions_in_turn(s):
    for partition in (0, 0, 1):
        append(s, partition, b"%d" % partition)
    join(s, limit=1)
    same(next_values(s), [b"0"])
    time.sleep(1.05)  # The delivery takes more than a second.
    same(next_values(s), [b"1"])


@scenario
def a_member_marks_a_delivery_when_it_asks_for_the_next(s):
    for partition in (0, 1):
        append(s, partition, b"%d" % partition)
    s.on(POLL, faults.lose_answer)
    join(s)
    first, second = (one.partition or 0 for one in s.take(2))
    s.call("stop")
    same([(one.partition, one.next_offset) for one in group(s).positions], [(first, 1)])
    same(len(group(s).members), 0)
    join(s)
    same(next_values(s), [b"%d" % second])
    s.check_refused("NOT_FOUND", s.drain_to_error(
        "member", collection="missing", stream=s.key, group="g")[1])


@scenario
def a_delivery_whose_commit_has_failed_comes_again(s):
    for value in (b"a", b"b"):
        append(s, 2, value)
    join(s, limit=1)
    for _ in range(2):
        same(next_values(s), [b"a"])
        s.on("Txn/Commit", faults.refuse("QUOTA_EXCEEDED"))
        s.refused("QUOTA_EXCEEDED", "member_commit", key=s.key, amount=1)
    same(next_values(s), [b"a"])
    # This time no commit gets the position, so asking for the next delivery marks it.
    same(next_values(s), [b"b"])
    s.on("Txn/Commit", faults.refuse("QUOTA_EXCEEDED"))
    s.refused("QUOTA_EXCEEDED", "member_commit", key=s.key, amount=1)
    s.call("stop")
    same([one.next_offset for one in group(s).positions if one.next_offset], [1])


@scenario
def a_delivery_comes_again_after_an_outage_but_not_after_other_errors(s):
    for value in (b"a", b"b", b"c", b"d"):
        append(s, 2, value)
    s.connect(timeout_ms=1000, attempt_timeout_ms=1000)
    s.node_in_use()
    join(s, limit=1)
    read = [dict(op="get", key=s.key)]
    same(next_values(s), [b"a"])
    s.always("Kv/Get", faults.refuse("STORE_UNREACHABLE"))
    s.refused("STORE_UNREACHABLE", "transaction", steps=read)
    same(next_values(s), [b"a"])
    same(next_values(s), [b"b"])
    s.always("Kv/Get", faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "transaction", steps=read)
    same(next_values(s), [b"c"])
    assert s.call("transaction", steps=[dict(op="fail")]).failed
    same(next_values(s), [b"d"])


@scenario
def a_member_that_loses_its_lease_counts_nothing_twice(s):
    for value in (b"a", b"b"):
        append(s, 2, value)
    join(s, limit=1)
    same(next_values(s), [b"a"])
    s.on("Txn/Commit", faults.lose_answer)
    s.call("member_commit", key=s.key, amount=1)
    same(next_values(s), [b"b"])
    s.direct.ok("LeaseService/Revoke", lease_id=s.requests(POLL)[-1].lease_id)
    s.refused("FAILED_PRECONDITION", "member_commit", key=s.key, amount=10)
    same(next_values(s), [b"b"])
    s.call("member_commit", key=s.key, amount=10)
    same(s.stored(s.key), b"11")


@scenario
def a_member_waits_through_an_outage(s):
    s.connect(timeout_ms=1000, attempt_timeout_ms=1000)
    s.node_in_use()
    append(s, 0, b"v")
    s.always(POLL, faults.refuse("STORE_UNREACHABLE"))
    join(s)
    s.driver.send("next", count=1)
    until(lambda: (polls := s.calls(POLL)) and polls[-1].arrived - polls[0].arrived > 1.1,
          "polls beyond the timeout")
    s.always(POLL, faults.forward)
    same(s.driver.receive().ok["items"][0].records[0].value, b"v")
