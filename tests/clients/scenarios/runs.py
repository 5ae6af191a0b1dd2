"""Each run of a transaction sees one state, and no transaction starves [L-31] [L-32]."""

import contextlib
import itertools
import threading
import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import answer, edited, followed, forward, preceded
from tests.clients.scenarios.transactions import add, before_the_commit
from tests.clients.scenarios.turns import AWAIT, COMMIT, QUEUED, turns, without_turn
from tests.clients.scene import same, scenario, until

SUMMARY = b"summary"
TOO_SLOW = "its run took 2500 ms, but a turn lasts 2000 ms"


def get(key, **fields):
    return dict(op="get", key=key, **fields)


def get_many(keys, **fields):
    return dict(op="get_many", keys=keys, **fields)


def put(key, value=b"written", **fields):
    return dict(op="set", key=key, value=value, **fields)


def sleep(milliseconds):
    return dict(op="sleep", wait_ms=milliseconds)


def put_together(s, keys, value):
    return s.direct.ok("TxnService/Commit", operations=[
        {"set": dict(key=key, value=value)} for key in keys]).version


def replaced_after_the_first(s, name, count=2):
    """Returns keys that one commit changes from 1 to 2 once the first such call has read."""
    keys = [s.prefix + b"%d" % number for number in range(count)]
    put_together(s, keys, b"1")
    s.on(name, followed(lambda: put_together(s, keys, b"2")))
    return keys


def values(reads):
    return [[row.value for row in one] if isinstance(one, list) else one for one in reads]


def compared(request):
    return [one.unchanged or one.key for one in request.comparisons]


def with_summary(*tokens):
    def edit(response):
        del response.summary[:]
        for token in tokens:
            response.summary.add(unchanged=token)
    return edited(edit)


@contextlib.contextmanager
def steady_writes(write):
    """Calls `write` with rising numbers, thirty times a second."""
    done = threading.Event()

    def repeat():
        for number in itertools.count(1):
            if done.wait(1 / 30):
                return
            write(number)

    write(0)
    writer = threading.Thread(target=repeat)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


@scenario
def a_run_never_gets_half_of_a_commit(s):
    index, row = replaced_after_the_first(s, "Kv/Get")
    done = s.call("transaction", steps=[get(index), get(row), get(index)])
    same((done.runs, done.all_reads), (2, [b"1", b"2", b"2", b"2"]))


@scenario
def a_run_never_scans_half_of_a_commit(s):
    index, row = replaced_after_the_first(s, "Kv/Get")
    done = s.call("transaction", steps=[get(index), dict(op="scan", prefix=row)])
    same(values(done.all_reads), [b"1", b"2", [b"2"]])
    index, row = replaced_after_the_first(s, "Kv/Scan")
    done = s.call("transaction", steps=[dict(op="scan", prefix=index), get(row)])
    same(values(done.reads), [[b"2"], b"2"])
    assert done.runs == 2 and b"1" not in done.all_reads, done


@scenario
def the_pages_of_a_first_scan_show_one_state(s):
    keys = s.put_rows(1100)
    s.on("Kv/Scan", followed(lambda: put_together(s, [keys[0], keys[-1]], b"new")))
    done = s.call("transaction", steps=[dict(op="scan", prefix=s.prefix)])
    same([(rows[0], rows[-1]) for rows in values(done.all_reads)], [(b"new", b"new")])
    assert all(request.each_page for request in s.requests("Kv/Scan"))


@scenario
def a_first_scan_is_checked_unless_its_one_response_covers_all(s):
    def pass_an_empty_range(response):
        response.covered.start = late
        s.put(early, b"new")

    early, late = s.prefix + b"early", s.prefix + b"late"
    s.put(late, b"new")
    s.on("Kv/Scan", edited(pass_an_empty_range))
    done = s.call("transaction", steps=[dict(op="scan", prefix=s.prefix)])
    same(values(done.all_reads), [[b"new", b"new"]])


@scenario
def each_further_read_is_one_call_and_a_reader_does_not_commit(s):
    a, b, c = s.put_rows(3)
    s.always(COMMIT, with_summary())
    same(s.call("transaction", steps=[get(a)]).reads, [a])
    same(s.calls(COMMIT), [])
    done = s.call("transaction", steps=[get(a), get(b), get(s.key), get(b), get(c)])
    same((done.reads, len(s.calls("Kv/Get"))), ([a, b, None, b, c], 2))
    same([(one.within_run, one.HasField("request_id"), compared(one))
          for one in s.requests(COMMIT)],
         [(True, False, keys) for keys in ([a], [a, b], [a, b, s.key])])


@scenario
def a_required_condition_waits_for_the_commit(s):
    a, b = s.put_rows(2)
    steps = [dict(op="require", key=s.key, present=True), get(a), get(b)]
    s.refused("FAILED_PRECONDITION", "transaction", steps=steps)
    same(list(map(compared, s.requests(COMMIT))), [[a], [s.key, a, b]])


@scenario
def a_swallowed_conflict_still_ends_the_run(s):
    for end in ([], [put(s.key)], [dict(op="fail")]):
        a, b, c = replaced_after_the_first(s, "Kv/Get", 3)
        done = s.call("transaction", swallow=True, steps=[get(a), get(b), get(c), get(a), *end])
        same((done.runs, done.all_reads), (2, [b"1"] + [b"2"] * 4))
    same(sum(one.HasField("request_id") for one in s.requests(COMMIT)), 1)


@scenario
def concurrent_reads_of_a_run_show_one_state(s):
    keys = [s.prefix + b"%d" % number for number in range(4)]
    put_together(s, keys, b"1")
    # Gets that do not wait for the first one arrive after the change.
    changed = threading.Event()
    s.on("Kv/Get", followed(lambda: (put_together(s, keys, b"2"), changed.set())))
    s.always("Kv/Get", preceded(changed.wait))
    done = s.call("transaction", steps=[dict(op="get_at_once", keys=keys + keys[:1])])
    same(done.all_reads, [b"2"] * 5)


# A transaction of these libraries belongs to one thread.
@scenario(without=("c", "cpp"))
def gets_that_wait_share_the_next_call(s):
    keys = s.put_rows(100)
    # The first call is slow, so that the driver has started all gets when it ends.
    for name in ("Kv/Get", COMMIT):
        s.on(name, preceded(lambda: time.sleep(1)))
    done = s.call("transaction", steps=[dict(op="get_at_once", keys=keys)])
    same((done.runs, done.reads), (1, keys))
    assert len(calls := s.calls("Kv/Get") + s.calls(COMMIT)) <= 3, calls
    s.always(COMMIT, faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "transaction", steps=[dict(op="get_at_once", keys=keys)])


@scenario
def many_keys_are_read_with_one_call(s):
    keys = s.put_rows(100)[::-1]
    done = s.call("transaction", steps=[get_many([s.key, *keys, keys[0]])])
    same((done.reads, s.calls("Kv/Get")), ([None, *keys, keys[0]], []))
    same([(one.within_run, len(one.operations)) for one in s.requests(COMMIT)], [(True, 101)])
    a, b, c, d, e = keys[:5]
    done = s.call("transaction", steps=[
        get(a), put(b), dict(op="delete", key=c), dict(op="atomic_add", key=s.key, amount=3),
        get_many([]), get_many([a, b]), get_many([a, b, c, d, s.key, e]), get(e)])
    same(done.reads, [a, a, b"written", a, b"written", None, d, b"3", e, e])
    read, commit = s.requests(COMMIT)[1:]
    same((compared(read), sorted(one.get.key for one in read.operations)), ([a], [e, d, s.key]))
    same(sorted(compared(commit)), [e, d, a, s.key])
    s.put(a, b"elsewhere", collection="other")
    same(s.call("transaction", steps=[get(a), get_many([a, d], collection="other")]).reads,
         [a, b"elsewhere", None])


@scenario
def many_keys_show_one_state_with_the_other_reads(s):
    a, b, c = replaced_after_the_first(s, "Kv/Get", 3)
    done = s.call("transaction", steps=[get(a), get_many([b, c])])
    same((done.runs, done.all_reads), (2, [b"1"] + [b"2"] * 3))
    before_the_commit(s, lambda: s.put(s.key, b"new"))
    done = s.call("transaction", steps=[get_many([a, s.key]), put(b)])
    same(done.all_reads, [b"2", None, b"2", b"new"])


@scenario
def a_reverse_scan_of_a_run_protects_the_keys_from_its_last_row_upwards(s):
    a, b, c, d, e = s.put_rows(5)
    steps = [dict(op="delete", key=e), put(d + b"own"),
             dict(op="scan", prefix=s.prefix, reverse=True, limit=3)]
    for changed, runs, last in ((b + b"below", 1, c), (c, 2, c), (c + b"above", 2, c + b"above")):
        s.put(e)
        before_the_commit(s, lambda: s.put(changed))
        done = s.call("transaction", steps=steps)
        same((done.runs, [row.key for row in done.reads[0]]), (runs, [d + b"own", d, last]))


@scenario
def a_reverse_scan_of_a_run_compares_all_its_pages(s):
    keys = s.put_rows(1100)
    before_the_commit(s, lambda: s.put(s.prefix))
    done = s.call("transaction", steps=[dict(op="scan", prefix=s.prefix, reverse=True, limit=2000),
                                        put(b"copy" + s.key)])
    same((done.runs, [row.key for row in done.reads[0]]), (2, [*keys[::-1], s.prefix]))


@scenario
def a_summary_stands_for_earlier_reads_until_it_fails(s):
    a, b, c, d, e = s.put_rows(5)
    s.on(COMMIT, with_summary(SUMMARY), answer(dict(success=False)), with_summary(),
         with_summary(SUMMARY))
    done = s.call("transaction", steps=[get(a), get(b), get(c), get(d), put(e)])
    same((done.runs, done.reads, s.stored(e)), (1, [a, b, c, d], b"written"))
    same(list(map(compared, s.requests(COMMIT))),
         [[a], [SUMMARY], [a, b], [a, b, c], [a, b, c, d]])


@scenario
def a_failure_behind_the_summary_is_a_conflict(s):
    a, b, c = s.put_rows(3)
    s.on(COMMIT, with_summary(SUMMARY), answer(dict(success=False, failed_comparison=1)))
    same(s.call("transaction", steps=[get(a), get(b), dict(op="scan", prefix=c)]).runs, 2)
    same(list(map(compared, s.requests(COMMIT)))[:3], [[a], [SUMMARY, c], [a]])


@scenario
def a_long_run_notices_only_changes_of_what_it_has_read(s):
    keys = s.put_rows(30)
    s.on(COMMIT, *[forward] * 20, preceded(lambda: s.put(s.key)))
    same(s.call("transaction", steps=list(map(get, keys))).pick("runs", "reads"), (1, keys))
    s.on(COMMIT, *[forward] * 20, preceded(lambda: s.put(keys[1], b"new")))
    done = s.call("transaction", steps=list(map(get, keys)))
    same((done.runs, done.all_reads), (2, keys[:21] + [keys[0], b"new"] + keys[2:]))


@scenario
def a_read_that_cannot_be_checked_fails(s):
    a, b = s.put_rows(2)
    s.always(COMMIT, faults.refuse("INVALID_ARGUMENT"))
    for second in (get(b), dict(op="scan", prefix=b)):
        error = s.refused("INVALID_ARGUMENT", "transaction", steps=[get(a), second])
        assert faults.MESSAGE in error.message, error
        same(s.call("transaction", swallow=True, steps=[get(a), second, second]).all_reads, [a])
    assert all(one.within_run for one in s.requests(COMMIT))


@scenario
def reads_carry_the_turn_and_a_reader_hands_it_on(s):
    a, b = s.put_rows(2)
    s.on(COMMIT, QUEUED)
    s.on(AWAIT, answer(dict(turn=b"turn")))
    s.on(COMMIT, without_turn, faults.refuse("PERMISSION_DENIED"))
    same(s.call("transaction", steps=[get(a), get(b)]).pick("runs", "reads"), (2, [a, b]))
    until(lambda: len(turns(s)) == 3, "the end of the turn")
    same([(one.turn, one.within_run, compared(one)) for one in s.requests(COMMIT)],
         [(b"", True, [a]), (b"turn", True, [a]), (b"turn", False, [])])


@scenario(without=("python", "ruby", "node", "java"))
def the_version_of_a_reader_shows_what_it_has_read(s):
    a, b = s.prefix + b"a", s.prefix + b"b"
    written = put_together(s, [a, b], b"1")
    s.on(COMMIT, forward, edited(lambda response: response.ClearField("version")))
    for steps in ([get(a)], [get(a), get(b)], [get(a), get(b)], [dict(op="scan", prefix=a)]):
        done = s.call("transaction", steps=steps)
        assert done.runs == 1 and done.version >= written, done


@scenario(without=("python", "ruby", "node", "java"))
def a_reader_runs_again_if_no_version_shows_what_it_has_read(s):
    def without_version(response):
        response.version, response.read_version = 0, early

    a, b = s.prefix + b"a", s.prefix + b"b"
    early = s.call("snapshot", prefix=s.prefix).version
    put_together(s, [a, b], b"1")
    s.on(COMMIT, edited(without_version), preceded(lambda: put_together(s, [a, b], b"2")))
    done = s.call("transaction", steps=[get(a), get(b)])
    same((done.runs, done.reads), (2, [b"2", b"2"]))
    same([s.call("get", key=key, at=done.version).value for key in (a, b)], done.reads)
    s.on(COMMIT, edited(without_version))
    s.always(COMMIT, faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "transaction", steps=[get(a), get(b)])


@scenario
def steady_writes_starve_neither_a_reader_nor_a_writer(s):
    with steady_writes(lambda number: s.put(s.key, b"%d" % number)):
        same(s.call("transaction", steps=[get(s.key), sleep(200)]).runs, 1)
        # The idle range is behind the busy one, so no version is known for both reads.
        s.call("transaction", steps=[get(s.key, collection="other"), get(s.key), sleep(200)],
               timeout_ms=10000)
        for write in (add(s.key), put(s.prefix + b"copy")):
            s.call("transaction", steps=[get(s.key), sleep(200), write])


@scenario
def hopeless_transactions_end_with_the_default_timeout(s):
    def lose(call):
        time.sleep(0.3)
        key = call.request.comparisons[0].key
        return answer(dict(queue=key, too_slow=TOO_SLOW if key == slow else ""))(call)

    def give_turn(call):
        given = answer(dict(turn=b"turn"))
        return (given if call.request.queue == slow else faults.refuse("PERMISSION_DENIED"))(call)

    slow, denied = s.prefix + b"slow", s.prefix + b"denied"
    s.call("connect", endpoints=[node.address for node in s.nodes])
    s.always(COMMIT, lose)
    s.always(AWAIT, give_turn)
    began = time.monotonic()
    first, second = s.call("parallel", commands=[
        dict(op="transaction", steps=[add(key)]) for key in (slow, denied)])
    assert TOO_SLOW in s.check_refused("CONFLICT", first).message, first
    # The last call may run out of time.
    assert second.error.code in ("ABORTED", "DEADLINE_EXCEEDED") or second.error.outcome_unknown
    assert 9 < time.monotonic() - began < 40
    assert turns(s).count(b"turn") > 2, "it has not gone on before the timeout"


def order(prefix, number):
    """Returns the command for an order, as the guide to transactions has it."""
    return dict(op="transaction", steps=[
        put(prefix + b"orders/%d" % number), dict(op="atomic_add", key=prefix + b"count", amount=1),
        dict(op="log_append", collection="log", stream=prefix, records=[dict(value=b"placed")])])


@scenario
def a_burst_of_orders_queues(s):
    count = 60
    done = s.call("parallel", commands=[order(s.prefix, number) for number in range(count)])
    same([result_of(one).runs for one in done], [1] * count)
    same(s.stored(s.prefix + b"count"), b"%d" % count)


@scenario
def a_read_only_transaction_reads_a_snapshot_once(s):
    a, b = replaced_after_the_first(s, "Kv/Get")
    done = s.call("transaction", read_only=True,
                  steps=[get(a), get(b), dict(op="scan", prefix=s.prefix)])
    same((done.runs, values(done.reads)), (1, [b"1", b"1", [b"1", b"1"]]))
    (snapshot,) = s.requests("Txn/Snapshot")
    same((snapshot.hold_ms or 60000, s.calls(COMMIT)), (60000, []))
    if done.version:
        same(done.version, s.requests("Kv/Get")[0].at)


@scenario
def a_read_only_transaction_reads_many_keys_in_batches(s):
    def leave_one_out(response):
        response.results[1].CopyFrom(type(response.results[1])(error=faults.operation_error(
            "OVERLOADED", "the answers of the batch would have over 16777216 bytes: get this key "
            "by itself")))

    keys = s.put_rows(1100)
    s.on("Txn/Snapshot", followed(lambda: put_together(s, [keys[1], keys[-1], s.key], b"later")))
    s.always("Kv/Batch", edited(leave_one_out))
    *reads, rows = s.call("transaction", read_only=True, steps=[
        get_many([*keys, s.key]), dict(op="scan", prefix=s.prefix, reverse=True, limit=2)]).reads
    same((reads, [row.value for row in rows]), ([*keys, None], keys[:-3:-1]))
    same((len(s.calls("Kv/Batch")), len(s.calls("Kv/Get")), s.calls(COMMIT)), (2, 2, []))
    s.always("Kv/Batch", faults.refuse("HISTORY_GONE"))
    s.refused("HISTORY_GONE", "transaction", read_only=True, steps=[get_many(keys[:2])])


@scenario
def a_read_only_transaction_refuses_writes_and_other_collections(s):
    stream = dict(collection="log", stream=s.key)
    for step in (put(s.key), dict(op="delete", key=s.key),
                 dict(op="atomic_add", key=s.key, amount=1),
                 dict(op="require", key=s.key, absent=True),
                 dict(op="log_append", records=[dict(value=b"v")], **stream),
                 dict(op="log_set_position", partition=0, group="g", next_offset=0, **stream)):
        s.refused("FAILED_PRECONDITION", "transaction", read_only=True, steps=[step])
    elsewhere = [get(s.key, collection="other"), get_many([s.key], collection="other"),
                 dict(op="scan", prefix=s.prefix, collection="other")]
    for step in elsewhere:
        s.refused("INVALID_ARGUMENT", "transaction", read_only=True, steps=[step])
    s.refused("INVALID_ARGUMENT", "transaction", read_only=True, collections=["other"],
              steps=[get(s.key)])
    s.call("transaction", read_only=True, collections=["default", "other"],
           steps=[get(s.key), *elsewhere])
    same(s.calls(COMMIT), [])


@scenario
def concurrent_gets_may_exceed_the_answer_of_one_call(s):
    keys = [s.prefix + b"%d" % number for number in range(6)]
    for key in keys:
        s.put(key, key[-1:] * (4 << 20))
    s.on("Kv/Get", preceded(lambda: time.sleep(1)))
    done = s.call("transaction", timeout_ms=60_000, steps=[dict(op="get_at_once", keys=keys)])
    assert done.reads == [key[-1:] * (4 << 20) for key in keys], "the values differ"
