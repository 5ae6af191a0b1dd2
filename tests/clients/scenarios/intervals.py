"""Scans in reverse, and counting and deleting the keys of an interval [L-8]."""

from tests.clients import faults
from tests.clients.scenarios.scans import hold, keys_of
from tests.clients.scene import same, scenario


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
def keys_are_counted_and_deleted_page_by_page(s):
    keys, outside = s.put_rows(1100), s.prefix[:-1] + b"0"
    s.put(outside)
    s.call("set", collection="other", key=s.key, value=b"v")
    for op in ("count", "delete_interval"):
        same(s.call(op, start=keys[3], end=keys[8]).count, 5)
        same(s.call(op, collection="other", prefix=s.prefix).count, 1)
    same([request.each_page for request in s.requests("Kv/Scan")], [False, False, True, True])
    same(s.call("count", prefix=s.prefix).count, 1095)
    s.on("Kv/Batch", faults.preceded(lambda: s.direct.ok("KvService/Delete", key=keys[0]),
                                     faults.lose_answer))
    same(s.call("delete_interval", prefix=s.prefix).count, 1094)
    same((s.call("count", prefix=s.prefix).count or 0, s.stored(outside)), (0, b"v"))
    assert all(request.keys_only for request in s.requests("Kv/Scan"))


@scenario
def deleting_an_interval_needs_a_bound_and_reports_a_refusal(s):
    s.put(s.key)
    s.always("Kv/Batch", faults.answer(
        dict(results=[dict(error=faults.operation_error("PERMISSION_DENIED"))])))
    s.refused("PERMISSION_DENIED", "delete_interval", prefix=s.prefix)
    s.always("Kv/Scan", faults.refuse("PERMISSION_DENIED"))
    for fields in ({}, dict(prefix=b"")):
        s.refused("INVALID_ARGUMENT", "delete_interval", **fields)
