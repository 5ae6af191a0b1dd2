"""Logs [L-11] [L-40]."""

import time
import zlib

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import after, broken, preceded
from tests.clients.scenarios.changes import check_cannot_begin
from tests.clients.scene import same, scenario
from tests.clients.servers import PARTITIONS


def place(s):
    return dict(collection="log", stream=s.key)


def first_partition(s):
    return dict(partition=0, **place(s))


def append(s, *numbers, partition=0):
    """Appends past the library."""
    s.direct.ok("LogService/Append", records=[dict(value=b"%d" % n) for n in numbers],
                partition=partition, **place(s))


def places_of(records):
    """Orders the records by partition, and keeps the order within each."""
    return sorted(zip((record.partition or 0 for record in records), numbers_of(records)),
                  key=lambda pair: pair[0])


def numbers_of(records):
    assert all(int(record.value) == (record.offset or 0) for record in records), records
    return [int(record.value) for record in records]


def batch_by_batch(call):
    for response in call.forward():
        if not response.batches:
            yield response
        for batch in response.batches:
            yield call.response_type(batches=[batch], end_offset=response.end_offset,
                                     next_offset=batch.first_offset + len(batch.records),
                                     partition=response.partition)


def after_batches(count, then):
    def fault(call):
        left = count
        for response in batch_by_batch(call):
            yield response
            if not (left := left - len(response.batches)):
                break
        yield from then(call)
    return fault


@scenario
def records_keep_their_parts_and_order(s):
    headers = [[b"h", b"1"], [b"\xff", b""], [b"h", b"2"]]
    done = s.call("log_append", partition=2, **place(s), records=[
        dict(key=b"\0k", value=b"\xfe", headers=headers), dict(value=b"")])
    assert done.success and done.partition == 2 and not done.first_offset, done
    first, second = s.drain("log_read", partition=2, **place(s))
    same(first.pick("key", "value", "headers"), (b"\0k", b"\xfe", headers))
    same((first.partition, s.requests("Log/Read")[0].all_partitions), (2, False))
    assert second.offset == 1 and abs(second.time_ms / 1000 - time.time()) < 60, second
    same([item.stream for item in s.drain("log_list", collection="log", prefix=s.prefix)], [s.key])


@scenario
def a_key_chooses_the_partition(s):
    for key in (b"a", b"b", b"\xff\xfe", b"user 4"):
        done = s.call("log_append", records=[dict(value=b""), dict(key=key, value=b"")], **place(s))
        same(done.partition or 0, zlib.crc32(key) % PARTITIONS)
    s.refused("INVALID_ARGUMENT", "log_append", **place(s),
              records=[dict(key=b"a", value=b""), dict(key=b"b", value=b"")])


@scenario
def a_read_finds_all_appends_without_a_key(s):
    for number in range(PARTITIONS):
        s.call("log_append", records=[dict(value=b"%d" % number)], **place(s))
    same(numbers_of(s.drain("log_read", **place(s))), list(range(PARTITIONS)))


@scenario
def appends_that_are_spread_take_the_partitions_in_turn(s):
    s.on("Log/Append", faults.lose_answer)
    same([s.call("log_append", records=[dict(value=b"")], spread=True, **place(s)).partition or 0
          for _ in range(PARTITIONS + 1)], [*range(PARTITIONS), 0])


@scenario
def an_append_with_a_lost_answer_takes_effect_once(s):
    s.on("Log/Append", faults.lose_answer)
    assert s.call("log_append", records=[dict(value=b"0")], expected_offset=0, **place(s)).success
    same(s.call("log_append", records=[dict(value=b"0")], expected_offset=0, **place(s)).pick(
        "success", "first_offset"), (False, 1))
    same(numbers_of(s.drain("log_read", **place(s))), [0])


@scenario
def a_read_begins_where_it_is_told(s):
    append(s, *range(6))
    same(numbers_of(s.drain("log_read", from_offset=2, limit=3, **first_partition(s))), [2, 3, 4])
    same(s.drain("log_read", from_end=True, **first_partition(s)), [])
    same(s.drain("log_read", from_time_ms=int(time.time() + 60) * 1000, **first_partition(s)), [])
    assert s.call("log_set_position", group="g", next_offset=4, **first_partition(s)).success
    same(numbers_of(s.drain("log_read", from_group="g", **first_partition(s))), [4, 5])


@scenario
def a_broken_read_keeps_its_offset_limit_and_end(s):
    for number in range(6):
        append(s, number)
    s.on("Log/Read", after(3, preceded(lambda: append(s, 6), broken), batch_by_batch))
    same(numbers_of(s.drain("log_read", **first_partition(s))), list(range(6)))
    s.on("Log/Read", after(3, broken, batch_by_batch), faults.cut)
    same(numbers_of(s.drain("log_read", from_offset=1, limit=4, **first_partition(s))),
         [1, 2, 3, 4])


@scenario
def a_follower_from_the_end_misses_nothing_during_a_failure(s):
    append(s, 0)
    s.connect(silence_timeout_ms=1000)
    s.on("Log/Read", after(1, preceded(lambda: append(s, 1), faults.hang)))
    s.call("log_read", from_end=True, follow=True, **first_partition(s))
    same(numbers_of(s.take(1)), [1])
    append(s, 2)
    same(numbers_of(s.take(1)), [2])
    s.call("stop")
    assert s.calls("Log/Read")[-1].ended.wait(8), "the call is still open"


@scenario
def a_read_without_a_partition_has_all_partitions(s):
    for partition in (0, 1, 3):
        append(s, 0, 1, partition=partition)
    everything = [(partition, offset) for partition in (0, 1, 3) for offset in (0, 1)]
    same(places_of(s.drain("log_read", **place(s))), everything)
    same(places_of(s.drain("log_read", **first_partition(s))), everything[:2])
    same(places_of(s.drain("log_read", limit=3, **place(s))), everything[:3])
    same(s.drain("log_read", from_end=True, **place(s)), [])
    s.call("log_set_position", group="g", next_offset=1, **first_partition(s))
    same(places_of(s.drain("log_read", from_group="g", **place(s))), everything[1:])
    s.check_refused("INVALID_ARGUMENT", s.drain_to_error("log_read", from_offset=1, **place(s))[1])


@scenario
def a_broken_read_without_a_partition_keeps_its_places_limit_and_ends(s):
    everything = [(partition, offset) for partition in (0, 1, 3) for offset in (0, 1)]
    for partition, offset in everything:
        append(s, offset, partition=partition)
    s.on("Log/Read", after(1, broken), after_batches(3, broken), after_batches(1, broken))
    same(places_of(s.drain("log_read", limit=5, **place(s))), everything[:5])

    def append_everywhere():
        for partition in range(PARTITIONS):
            append(s, 0 if partition == 2 else 2, partition=partition)
    s.on("Log/Read", after_batches(3, preceded(append_everywhere, broken)))
    same(places_of(s.drain("log_read", **place(s))), everything)


@scenario
def a_read_from_the_end_has_begun_in_all_partitions_when_its_call_returns(s):
    append(s, 0, partition=1)
    # The node is slow, so the appends would overtake a read that begins in the background.
    s.on("Log/Read", preceded(lambda: time.sleep(0.3), after_batches(
        1, preceded(lambda: append(s, 0, partition=3), broken))))
    s.call("log_read", from_end=True, follow=True, **place(s))
    append(s, 1, partition=1)
    same(places_of(s.take(2)), [(1, 1), (3, 0)])
    append(s, 0, partition=2)
    same(places_of(s.take(1)), [(2, 0)])
    check_cannot_begin(s, "log_read", from_end=True, follow=True, stream=s.key)


@scenario
def only_a_stream_with_one_partition_needs_none_to_be_named(s):
    lease = s.call("lease_grant", ttl_ms=60000).lease
    commands = dict(log_trim=dict(before=1), log_set_position=dict(group="g", next_offset=1),
                    log_claim=dict(group="g", lease=lease), log_release=dict(group="g", claim=1))
    single = dict(collection=s.prefix[:-1].decode(), stream=s.key)
    s.call("create_collection", type="log", partitions=1, collection=single["collection"])
    s.call("log_append", records=[dict(value=b"0"), dict(value=b"1")], **single)
    append(s, 0, 1)
    for op, fields in commands.items():
        answer = s.driver.ask(op, **fields, **place(s))
        if not (answer.ok and answer.ok.not_applicable):
            assert "partition" in s.check_refused("INVALID_ARGUMENT", answer).message, answer
            s.call(op, **fields, **single)
    same(numbers_of(s.drain("log_read", **place(s))), [0, 1])
    same(numbers_of(s.drain("log_read", from_offset=1, **single)), [1])
    s.call("lease_revoke")


@scenario
def a_trimmed_offset_names_the_bounds(s):
    append(s, *range(5))
    same(s.call("log_trim", before=3, **first_partition(s)).oldest_offset, 3)
    answer = s.drain_to_error("log_read", from_offset=0, **first_partition(s))[1]
    same(s.check_refused("OFFSET_OUT_OF_RANGE", answer).pick("oldest_offset", "end_offset"), (3, 5))
    same(numbers_of(s.drain("log_read", from_offset=0, skip_trimmed=True, **first_partition(s))),
         [3, 4])


@scenario
def a_group_claims_and_moves_its_position_with_writes(s):
    append(s, 0, 1)
    lease, group = s.call("lease_grant", ttl_ms=60000).lease, dict(group="g", **first_partition(s))
    s.call("log_join", lease=lease, group="g", **place(s))
    claim = s.call("log_claim", lease=lease, **group)
    assert claim.success and not s.call("log_set_position", next_offset=1, **group).success
    steps = [dict(op="add", key=s.key, amount=1),
             dict(op="log_set_position", next_offset=2, claim=claim.claim, expected_offset=0,
                  **group)]
    s.call("transaction", steps=steps)
    s.refused("FAILED_PRECONDITION", "transaction", steps=steps)
    stream = s.call("log_describe", **place(s))
    same((s.stored(s.key), stream.partitions[0].end_offset, stream.positions[0].next_offset,
          stream.members[0].pick("group", "lease")), (b"1", 2, 2, ("g", lease)))
    s.call("log_release", claim=claim.claim, **group)
    assert result_of(s.driver.ask("log_set_position", next_offset=1, **group)).success
    s.call("lease_revoke")


@scenario
def lists_and_descriptions_have_all_pages(s):
    s.on("Log/List", faults.answer(dict(streams=[b"a"], more=True)),
         faults.answer(dict(streams=[b"b"])))
    same([item.stream for item in s.drain("log_list", collection="log")], [b"a", b"b"])
    same(s.requests("Log/List")[1].after, b"a")
    s.on("Log/Describe", *(faults.answer(dict(
        partition_count=4, partitions=[dict(partition=n, end_offset=n)], next_page_token=token))
        for n, token in ((1, b"next"), (2, b""))))
    same([one.partition for one in s.call("log_describe", **place(s)).partitions], [1, 2])
    same(s.requests("Log/Describe")[1].page_token, b"next")
    s.on("Object/List", faults.answer(dict(next_start=b"m")),
         faults.answer(dict(objects=[dict(name=b"n")])))
    same([info.name for info in s.drain("object_list", collection="object")], [b"n"])
    same(s.requests("Object/List")[1].start, b"m")
