"""Atomic adds, and appends in commits [L-20]."""

import zlib

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scenarios.groups import place, stored_count
from tests.clients.scenarios.transactions import add as read_and_add
from tests.clients.scene import same, scenario
from tests.clients.servers import PARTITIONS

COMMIT = "Txn/Commit"
HOUR = dict(expires_after_ms=3600000)
LARGEST = b"%d" % (2 ** 63 - 1)


def add(key, amount, **fields):
    return dict(op="atomic_add", key=key, amount=amount, **fields)


def expires(s, key):
    return s.direct.ok("KvService/Get", key=key).expires


def values(s, partition):
    return [record.value for record in s.drain("log_read", partition=partition, **place(s))]


@scenario
def an_add_counts_once_and_keeps_the_first_expiry(s):
    s.on(COMMIT, faults.lose_answer)
    same(s.call(**add(s.key, 5, **HOUR)).sum, 5)
    first = expires(s, s.key)
    same((s.call(**add(s.key, -7)).sum, s.stored(s.key)), (-2, b"-2"))
    assert first and expires(s, s.key) == first
    same(s.call(**add(s.key, 1, collection="other")).sum, 1)
    s.put(s.key, LARGEST)
    same(s.call(**add(s.key, -1)).sum, 2 ** 63 - 2)


@scenario
def an_add_to_no_number_or_beyond_64_bits_is_refused(s):
    for value in (b"", b"1.5", b" 1", b"1\n", b"+1", b"1_0", b"9" * 19, LARGEST):
        s.put(s.key, value)
        s.refused("FAILED_PRECONDITION", **add(s.key, 1))
        s.refused("FAILED_PRECONDITION", "transaction",
                  steps=[dict(op="set", key=s.key, value=value), add(s.key, 1)])
        same(s.stored(s.key), value)


@scenario
def adds_in_a_transaction_read_nothing(s):
    s.on(COMMIT, faults.preceded(lambda: s.put(s.key, b"10")))
    same(s.call("transaction", steps=[add(s.key, 2, **HOUR), add(s.key, 3)]).runs, 1)
    (request,) = s.requests(COMMIT)
    same((s.stored(s.key), s.calls("Kv/Get"), len(request.comparisons)), (b"15", [], 0))
    same([one.add.expires_after_ms for one in request.operations], list(HOUR.values()))


@scenario
def a_transaction_sees_its_own_adds(s):
    a, b, c, d, e, f, g = keys = [s.prefix + bytes([letter]) for letter in b"abcdefg"]
    for key in (a, b, c, d, e, g):
        s.put(key, b"10")
    done = s.call("transaction", steps=[
        add(a, 1), dict(op="get", key=a), add(a, 1), dict(op="get", key=a),
        dict(op="set", key=b, value=b"20", **HOUR), add(b, 2),
        dict(op="delete", key=c), add(c, 3, **HOUR),
        add(d, 4), dict(op="set", key=d, value=b"text"), add(e, 5), dict(op="delete", key=e),
        add(f, -6), add(g, 7), dict(op="scan", prefix=s.prefix, limit=5),
        dict(op="scan", prefix=s.prefix)])
    expected = [b"12", b"22", b"3", b"text", None, b"-6", b"17"]
    rows = [row for row in zip(keys, expected) if row[1]]
    same(done.reads[:2], [b"11", b"12"])
    same([[row.pick("key", "value") for row in scan] for scan in done.reads[2:]], [rows[:5], rows])
    same(list(map(s.stored, keys)), expected)
    assert expires(s, b) and expires(s, c)


@scenario
def a_sum_that_was_read_is_protected_and_keeps_its_expiry(s):
    s.on(COMMIT, faults.preceded(
        lambda: s.direct.ok("KvService/Set", key=s.key, value=b"10", **HOUR)))
    done = s.call("transaction", steps=[add(s.key, 1), dict(op="get", key=s.key)])
    same((done.runs, done.reads, s.stored(s.key)), (2, [b"11"], b"11"))
    assert expires(s, s.key)


@scenario
def a_commit_adds_and_appends_once_or_not_at_all(s):
    home = zlib.crc32(b"k") % PARTITIONS
    appends = [dict(records=[dict(key=b"k", value=b"keyed"), dict(value=b"plain")], **place(s)),
               dict(records=[dict(key=b"k", value=b"placed")], partition=0, **place(s))]
    fields = dict(comparisons=[dict(key=s.key, absent=True)], operations=[add(s.key, 4)],
                  appends=appends)
    same(result_of(s.call("commit", **fields).results[0]).sum, 4)
    failed = s.call("commit", **fields)
    assert not failed.success and not failed.appended, failed
    s.on(COMMIT, faults.lose_answer)
    same(sorted((one.stream, one.partition or 0, one.first_offset)
                for one in s.call("commit", appends=appends).appended),
         [(s.key, 0, 2), (s.key, home, 1)])
    same((values(s, 0), values(s, home)), ([b"plain", b"placed"] * 2, [b"keyed"] * 2))
    s.on(COMMIT, faults.refuse("SESSION_EXPIRED"))
    s.unknown("commit", appends=appends)


@scenario
def only_the_run_that_commits_appends(s):
    event = dict(op="log_append", records=[dict(value=b"event")], partition=2, **place(s))
    assert s.call("transaction", steps=[read_and_add(s.key), event, dict(op="fail")]).failed
    s.call("transaction", steps=[dict(event, records=[])])
    same(stored_count(s), 0)
    s.on(COMMIT, faults.preceded(lambda: s.put(s.key, b"10")), faults.lose_answer)
    same(s.call("transaction", steps=[read_and_add(s.key), event]).runs, 2)
    s.call("transaction", steps=[event])
    same((values(s, 2), s.stored(s.key)), ([b"event"] * 2, b"11"))
