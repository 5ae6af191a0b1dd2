"""Scans [L-8]."""

import time

from tests.clients import faults
from tests.clients.scene import same, scenario, until


def keys_of(entries):
    return [entry.key for entry in entries]


def row_by_row(call):
    """Answers as if each row had a range of its own, with an empty range before it."""
    for page in call.forward():
        for row in page.rows:
            common = dict(more=True, read_version=page.read_version)
            yield call.response_type(resume_key=row.key, **common)
            yield call.response_type(rows=[row], resume_key=row.key + b"\0", **common)
        del page.rows[:]
        yield page


@scenario
def a_scan_reads_all_pages_in_order(s):
    keys = s.put_rows(2000)
    entries = s.drain("scan", prefix=s.prefix)
    same([entry.pick("key", "value") for entry in entries], list(zip(keys, keys)))
    assert all(0 < request.limit <= 1000 for request in s.requests("Kv/Scan"))


@scenario
def a_scan_keeps_its_bounds_and_limit(s):
    keys = s.put_rows(30)
    same(keys_of(s.drain("scan", start=keys[3], end=keys[24], page_size=7)), keys[3:24])
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=15, page_size=7)), keys[:15])
    same(s.drain("scan", prefix=s.prefix + b"none"), [])
    entries = s.drain("scan", prefix=s.prefix, keys_only=True)
    assert keys_of(entries) == keys and not any(entry.value for entry in entries)


@scenario
def a_scan_knows_the_edges_of_keys(s):
    longest = (s.prefix + b"a\xff").ljust(8192, b"\xff")
    inside = [s.prefix + b"a\xff", s.prefix + b"a\xff\0", longest[:-1] + b"\xfe", longest]
    for key in (s.prefix + b"a", *inside, s.prefix + b"b"):
        s.put(key)
    same(keys_of(s.drain("scan", prefix=inside[0], page_size=1)), inside)
    same(keys_of(s.drain("scan", prefix=s.prefix, page_size=1))[-2:], [longest, s.prefix + b"b"])


@scenario
def a_scan_takes_large_rows(s):
    keys = [s.prefix + b"%d" % number for number in range(6)]
    for key in keys:
        s.put(key, bytes(1 << 20))
    same(keys_of(s.drain("scan", prefix=s.prefix)), keys)


@scenario
def a_scan_passes_empty_ranges(s):
    keys = s.put_rows(10)
    s.always("Kv/Scan", row_by_row)
    same(keys_of(s.drain("scan", prefix=s.prefix, page_size=4)), keys)


@scenario
def a_broken_scan_goes_on_behind_its_last_key(s):
    keys = s.put_rows(20)
    s.on("Kv/Scan", faults.after(6, faults.broken, row_by_row), faults.cut,
         faults.after(4, faults.refuse("NOT_LEADER"), row_by_row))
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=15)), keys[:15])


@scenario
def a_broken_scan_keeps_its_progress_without_rows(s):
    keys = s.put_rows(3)
    passed = [s.prefix + b"\0%d" % number for number in range(3)]
    s.on("Kv/Scan", *(faults.answer(dict(more=True, resume_key=key), then=faults.broken)
                      for key in passed))
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=1)), keys[:1])
    same([request.start for request in s.requests("Kv/Scan")], [s.prefix, *passed])


@scenario
def a_scan_outlasts_its_timeout_while_it_passes_absent_keys(s):
    def slowly(call):
        time.sleep(0.4)
        yield call.response_type(more=True, resume_key=call.request.start + b"\0")
        yield from faults.broken(call)

    keys = s.put_rows(3)
    s.node_in_use()
    s.on("Kv/Scan", *[slowly] * 9)
    same(keys_of(s.drain("scan", prefix=s.prefix, timeout_ms=3000)), keys)


@scenario
def a_scan_leaves_a_node_that_goes_silent(s):
    keys = s.put_rows(10)
    s.connect(attempt_timeout_ms=700)
    s.on("Kv/Scan", faults.after(4, faults.hang, row_by_row))
    same(keys_of(s.drain("scan", prefix=s.prefix)), keys)


@scenario
def a_slow_reader_outlasts_the_timeout(s):
    keys = s.put_rows(12)
    s.node_in_use()
    s.call("scan", prefix=s.prefix, page_size=2, timeout_ms=3000)
    first = s.take(1)
    until(lambda: len(s.calls("Kv/Scan")) >= 2, "the second page, while the first is read")
    time.sleep(3.2)
    assert len(s.calls("Kv/Scan")) <= 4, "the scan does not wait for its reader"
    same(keys_of(first + s.drain()), keys)


@scenario
def a_failed_scan_does_not_look_complete(s):
    keys = s.put_rows(10)
    s.on("Kv/Scan", faults.forward)
    s.always("Kv/Scan", faults.refuse("PERMISSION_DENIED"))
    entries, answer = s.drain_to_error("scan", prefix=s.prefix, page_size=4)
    same(keys_of(entries), keys[:4])
    s.check_refused("PERMISSION_DENIED", answer)


@scenario
def leaving_a_scan_ends_its_call(s):
    s.put_rows(10)
    s.on("Kv/Scan", faults.forward, faults.hang)
    s.call("scan", prefix=s.prefix, page_size=4)
    s.take(1)
    until(lambda: len(s.calls("Kv/Scan")) >= 2, "the second page")
    s.call("stop")
    assert s.calls("Kv/Scan")[1].ended.wait(8), "the call is still open"


@scenario
def a_scan_of_a_snapshot_shows_one_state(s):
    keys = s.put_rows(12)
    s.call("scan", prefix=s.prefix, page_size=2, snapshot=True)
    first = s.take(1)
    s.on("Kv/Scan", faults.broken)
    s.put(keys[-1], b"changed")
    s.put(keys[-1] + b"new")
    same([entry.value for entry in first + s.drain()], keys)
    assert s.requests("Txn/Snapshot")[0].hold_ms == 600000
