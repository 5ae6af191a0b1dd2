"""Scans [L-8]."""

import time

from tests.clients import faults
from tests.clients.scene import same, scenario


def keys_of(entries):
    return [entry.key for entry in entries]


def hold(s):
    """Keeps later versions readable however slow the machine is, and returns the present one."""
    interval = dict(start=s.prefix, end=s.prefix[:-1] + b"0")
    return s.direct.ok("TxnService/Snapshot", intervals=[interval]).version


def move_last_row(s, keys):
    """Gives the last row a key in the middle, in one transaction. Returns the new keys."""
    moved = keys[len(keys) // 2] + keys[-1]
    s.direct.ok("TxnService/Commit", operations=[
        {"delete": dict(key=keys[-1])}, {"set": dict(key=moved, value=moved)}])
    return sorted([*keys[:-1], moved])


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
def a_scan_reads_all_pages_in_order_with_one_call(s):
    keys = s.put_rows(2000)
    entries = s.drain("scan", prefix=s.prefix)
    same([entry.pick("key", "value") for entry in entries], list(zip(keys, keys)))
    (call,) = s.calls("Kv/Scan")
    assert call.seconds_left > 3600, "the call has a deadline"
    same((call.request.limit, call.request.each_page, s.calls("Txn/Snapshot")), (0, False, []))


@scenario
def a_scan_keeps_its_bounds_and_limit(s):
    keys = s.put_rows(30)
    same(keys_of(s.drain("scan", start=keys[3], end=keys[24], page_size=7)), keys[3:24])
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=15, page_size=7)), keys[:15])
    same([request.page_rows_max for request in s.requests("Kv/Scan")], [7, 7])
    same(s.drain("scan", prefix=s.prefix + b"none"), [])
    entries = s.drain("scan", prefix=s.prefix, keys_only=True)
    assert keys_of(entries) == keys and not any(entry.value for entry in entries)


@scenario
def a_scan_knows_the_edges_of_keys(s):
    longest = (s.prefix + b"a\xff").ljust(8192, b"\xff")
    inside = [s.prefix + b"a\xff", s.prefix + b"a\xff\0", longest[:-1] + b"\xfe", longest]
    for key in (s.prefix + b"a", *inside, s.prefix + b"b"):
        s.put(key)
    hold(s)
    s.always("Kv/Scan", faults.after(1, faults.broken))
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
    hold(s)
    s.on("Kv/Scan", faults.after(6, faults.broken, row_by_row), faults.cut,
         faults.after(4, faults.refuse("NOT_LEADER"), row_by_row))
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=15)), keys[:15])


@scenario
def a_scan_that_breaks_after_its_last_response_is_complete(s):
    # The node keeps no version for a scan of one response, so a further call could fail.
    keys = s.put_rows(3)
    s.on("Kv/Scan", *[faults.after(1, faults.broken)] * 2)
    same(keys_of(s.drain("scan", prefix=s.prefix)), keys)
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=2)), keys[:2])
    same(len(s.calls("Kv/Scan")), 2)


@scenario
def a_broken_scan_keeps_its_progress_without_rows(s):
    keys, version = s.put_rows(3), hold(s)
    passed = [s.prefix + b"\0%d" % number for number in range(3)]
    s.on("Kv/Scan", *(faults.answer(dict(more=True, resume_key=key, read_version=version),
                                    then=faults.broken) for key in passed))
    same(keys_of(s.drain("scan", prefix=s.prefix, limit=1)), keys[:1])
    same([(request.start, request.at) for request in s.requests("Kv/Scan")[1:]],
         [(key, version) for key in passed])


@scenario
def a_scan_outlasts_its_timeout_while_it_passes_absent_keys(s):
    def slowly(call):
        for number in range(1, 4):
            time.sleep(0.4)
            key = (call.request.start or call.request.prefix) + bytes(number)
            yield call.response_type(more=True, resume_key=key, read_version=version)
        yield from faults.broken(call)

    keys, version = s.put_rows(3), hold(s)
    s.node_in_use()
    s.on("Kv/Scan", *[slowly] * 3)
    same(keys_of(s.drain("scan", prefix=s.prefix, timeout_ms=3000)), keys)


@scenario
def a_scan_leaves_a_node_that_goes_silent(s):
    keys = s.put_rows(10)
    hold(s)
    s.connect(attempt_timeout_ms=700)
    s.on("Kv/Scan", faults.after(4, faults.hang, row_by_row))
    same(keys_of(s.drain("scan", prefix=s.prefix)), keys)


@scenario
def a_slow_reader_outlasts_the_timeout_and_holds_the_node_back(s):
    sent, pages_max = [], 256

    def endless(call):
        while len(sent) < pages_max:
            sent.append(s.prefix + b"%05d" % len(sent))
            yield call.response_type(rows=[dict(key=sent[-1], version=1, value=bytes(1 << 19))],
                                     more=True, resume_key=sent[-1] + b"\0", read_version=2)
        yield from faults.hang(call)

    s.node_in_use()
    s.on("Kv/Scan", endless)
    s.call("scan", prefix=s.prefix, timeout_ms=3000)
    first = s.take(1)
    time.sleep(3.2)
    assert len(sent) < pages_max, "the scan does not wait for its reader"
    same(keys_of(first + s.take(3)), sent[:4])
    (call,) = s.calls("Kv/Scan")
    assert not call.ended.is_set(), "the call has ended"
    s.call("stop")


@scenario
def a_failed_scan_does_not_look_complete(s):
    keys = s.put_rows(10)
    for reason in ("PERMISSION_DENIED", "HISTORY_GONE"):
        s.on("Kv/Scan", faults.after(1, faults.refuse(reason)))
        s.always("Kv/Scan", faults.refuse(reason))
        entries, answer = s.drain_to_error("scan", prefix=s.prefix, page_size=4)
        same(keys_of(entries), keys[:4])
        s.check_refused(reason, answer)


@scenario
def leaving_a_scan_ends_its_call(s):
    s.put_rows(10)
    s.on("Kv/Scan", faults.after(1, faults.hang))
    s.call("scan", prefix=s.prefix, page_size=4)
    s.take(1)
    s.call("stop")
    assert s.calls("Kv/Scan")[0].ended.wait(8), "the call is still open"


@scenario
def a_scan_shows_one_moment_also_after_a_break(s):
    keys = s.put_rows(12)
    for options in (dict(snapshot=True), {}, dict(read_index=True, at_least_version=1)):
        later = []
        s.on("Kv/Scan", faults.after(1, faults.preceded(
            lambda: later.extend(move_last_row(s, keys)), faults.broken)))
        same(keys_of(s.drain("scan", prefix=s.prefix, page_size=2, **options)), keys)
        first, second = s.requests("Kv/Scan")[-2:]
        same((first.snapshot, first.at), ("snapshot" in options, 0))
        assert second.at and not (second.snapshot or second.consistency or second.at_least_version)
        keys = later
    same(s.calls("Txn/Snapshot"), [])


@scenario
def a_scan_of_each_page_goes_on_with_the_newest_state(s):
    keys, later = s.put_rows(12), []
    s.on("Kv/Scan", faults.after(1, faults.preceded(
        lambda: later.extend(move_last_row(s, keys)), faults.broken)))
    same(keys_of(s.drain("scan", prefix=s.prefix, page_size=2, each_page=True)), later)
    same([(one.each_page, one.at) for one in s.requests("Kv/Scan")], [(True, 0)] * 2)
    s.on("Kv/Scan", faults.answer(dict(more=True, resume_key=keys[0], read_version=1),
                                  then=faults.broken))
    s.drain("scan", prefix=s.prefix, staleness_ms=5000)
    same([(one.staleness_max_ms, one.at) for one in s.requests("Kv/Scan")[2:]], [(5000, 0)] * 2)


@scenario
def a_scan_refuses_the_pages_of_an_older_node(s):
    keys = [s.prefix + b"a", s.prefix + b"b"]
    s.always("Kv/Scan", faults.answer(
        dict(rows=[dict(key=keys[0], version=1)], more=True, resume_key=keys[1], read_version=2),
        dict(rows=[dict(key=keys[1], version=3)], read_version=3)))
    entries, answer = s.drain_to_error("scan", prefix=s.prefix)
    assert keys[1] not in keys_of(entries), "it has shown a row of another moment"
    assert "0.6.0" in s.check_refused("FAILED_PRECONDITION", answer).message
