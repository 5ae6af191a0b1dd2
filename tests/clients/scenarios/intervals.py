"""Scans in reverse, and counting and deleting the keys of an interval [L-8] [L-43]."""

import time

from tests.clients import faults
from tests.clients.scenarios.scans import hold, keys_of
from tests.clients.scene import same, scenario

DELETE = "Kv/DeleteInterval"


def backwards(s, **fields):
    return keys_of(s.drain("scan", reverse=True, **fields))


@scenario
def a_reverse_scan_keeps_its_bounds_and_limit(s):
    keys = s.put_rows(30)
    same(backwards(s, start=keys[3], end=keys[24], page_size=7), keys[3:24][::-1])
    same(backwards(s, prefix=s.prefix, limit=15, page_size=7), keys[::-1][:15])
    same(backwards(s, prefix=s.prefix, page_size=7, snapshot=True), keys[::-1])
    same(backwards(s, prefix=s.prefix + b"none"), [])


@scenario
def a_broken_reverse_scan_goes_on_before_its_last_key(s):
    def two_rows(call):
        rows = next(call.forward()).rows[:2]
        yield call.response_type(rows=rows, more=True, resume_key=rows[-1].key,
                                 read_version=version)
        yield from faults.broken(call)

    keys, passed = s.put_rows(6), s.prefix + b"z"
    version = hold(s)
    s.on("Kv/Scan", faults.answer(dict(more=True, resume_key=passed, read_version=version),
                                  then=faults.broken), two_rows)
    same(backwards(s, start=s.prefix), keys[::-1])
    same([(request.start, request.end) for request in s.requests("Kv/Scan")],
         [(s.prefix, end) for end in (b"", passed, keys[4])])


@scenario
def the_node_counts_and_deletes_the_keys_of_an_interval(s):
    keys, outside = s.put_rows(1100), s.prefix[:-1] + b"0"
    s.put(outside)
    s.put(s.key, collection="other")
    for op in ("count", "delete_interval"):
        same(s.call(op, start=keys[3], end=keys[8]).count, 5)
        same(s.call(op, collection="other", prefix=s.prefix).count, 1)
    same(s.call("count", prefix=s.prefix).count, 1095)
    s.on(DELETE, faults.lose_answer, faults.forward,
         faults.preceded(lambda: s.put(keys[0], b"later"), faults.lose_answer))
    same(s.call("delete_interval", prefix=s.prefix).count, 1094)
    same((s.call("count", prefix=s.prefix).count, s.stored(keys[0]), s.stored(outside)),
         (1, b"later", b"v"))
    same([(one.count_only, one.each_page) for one in s.requests("Kv/Scan")], [(True, False)] * 4)
    same(s.calls("Kv/Batch"), [])


@scenario
def a_broken_count_goes_on_at_its_resume_key(s):
    keys, version = s.put_rows(9), hold(s)
    s.put(s.key)
    s.on("Kv/Scan", faults.answer(
        *(dict(count=count, more=True, resume_key=keys[at], read_version=version)
          for count, at in ((100, 2), (20, 6))), then=faults.broken), faults.cut)
    same(s.call("count", prefix=s.prefix).count, 123)
    same({(one.start, one.at, one.count_only) for one in s.requests("Kv/Scan")[1:]},
         {(keys[6], version, True)})


@scenario
def each_call_of_a_deletion_has_a_number_and_the_whole_timeout(s):
    tokens = [b"", b"a", b"b", b"c", b"d"]
    s.node_in_use()
    s.on(DELETE, *(faults.preceded(lambda: time.sleep(0.7), faults.answer(
        dict(deleted=deleted, continuation=token, version=5)))
        for deleted, token in zip((0, 7, 0, 2, 1), [*tokens[1:], b""])))
    same(s.call("delete_interval", prefix=s.prefix, timeout_ms=3000).count, 10)
    same([one.continuation for one in s.requests(DELETE)], tokens)
    numbers = [one.request_id.sequence for one in s.requests(DELETE)]
    assert numbers == sorted(set(numbers)) and all(numbers), numbers


# In these languages, an empty bound is the same as none.
@scenario(without=("go", "java", "c", "cpp"))
def a_deletion_refuses_an_empty_prefix_or_end_beside_another_bound(s):
    for fields in (dict(prefix=b"", start=s.prefix), dict(prefix=b"", end=s.key + b"z"),
                   dict(start=s.prefix, end=b""), dict(prefix=s.prefix, end=b"")):
        s.refused("INVALID_ARGUMENT", "delete_interval", collection="missing", **fields)
    same(s.calls(DELETE), [])


@scenario
def a_failed_deletion_says_whether_keys_may_be_gone(s):
    s.put(s.key)
    for fields in ({}, dict(prefix=b"")):
        s.refused("INVALID_ARGUMENT", "delete_interval", **fields)
    s.on(DELETE, faults.executed(faults.broken), faults.refuse("PERMISSION_DENIED"))
    error = s.refused("PERMISSION_DENIED", "delete_interval", prefix=s.prefix)
    assert "may be gone" not in error.message and s.stored(s.key), error
    s.on(DELETE, faults.forward, faults.refuse("PERMISSION_DENIED"))
    error = s.refused("PERMISSION_DENIED", "delete_interval", prefix=s.prefix)
    assert "may be gone" in error.message and faults.MESSAGE in error.message, error
    s.on(DELETE, faults.forward, faults.broken, faults.refuse("PERMISSION_DENIED"))
    error = s.unknown("delete_interval", prefix=s.prefix)
    assert "may be gone" in error.message, error
