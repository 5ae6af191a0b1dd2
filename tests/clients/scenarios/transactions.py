"""Commits, transactions and snapshots [L-11]."""

from tests.clients import faults
from tests.clients.driver import error_of, result_of
from tests.clients.faults import preceded
from tests.clients.scene import same, scenario


def add(key, amount=1):
    return dict(op="add", key=key, amount=amount)


def before_the_commit(s, action):
    """Lets the action happen once, after all reads of a run."""
    def fault(call):
        if not call.request.within_run:
            s.always("Txn/Commit", faults.forward)
            action()
        return call.forward()
    s.always("Txn/Commit", fault)


@scenario
def a_commit_runs_one_branch(s):
    version, none = s.put(s.key, b"old"), s.prefix + b"none"
    holding = [dict(key=s.key, value=b"old"), dict(key=s.key, version=version),
               dict(key=s.key, present=True), dict(key=none, absent=True)]
    writes = [dict(op="get", key=s.key), dict(op="delete", key=s.key),
              dict(op="set", collection="other", key=s.key, value=b"moved")]
    otherwise = [dict(op="get", key=none), dict(op="get", key=s.key)]
    failed = s.call("commit", comparisons=[holding[0], dict(key=none, present=True)],
                    operations=writes, otherwise=otherwise)
    same(failed.pick("success", "failed_comparison"), (False, 1))
    same((result_of(failed.results[0]), result_of(failed.results[1]).value), (None, b"old"))
    done = s.call("commit", comparisons=holding, operations=writes, otherwise=otherwise)
    assert done.success and result_of(done.results[0]).value == b"old" and not s.stored(s.key)
    same(s.call("get", collection="other", key=s.key).pick("value", "version"),
         (b"moved", done.version))


@scenario
def a_repeated_commit_does_not_show_an_omitted_value_as_empty(s):
    s.put(s.key, bytes(100000))
    s.on("Txn/Commit", faults.lose_answer)
    done = s.call("commit", comparisons=[dict(key=s.key, present=True)],
                  operations=[dict(op="get", key=s.key), dict(op="delete", key=s.key)])
    assert done.success
    same(result_of(done.results[0]).value, None)


@scenario
def a_transaction_sees_its_own_writes(s):
    a, b, c, d = s.put_rows(4)
    done = s.call("transaction", steps=[
        dict(op="set", key=b, value=b"new"), dict(op="delete", key=a), dict(op="get", key=a),
        dict(op="get", key=b), dict(op="set", key=b + b"\x80", value=b"added"),
        dict(op="set", key=b + b"\x01", value=b"low"),
        dict(op="set", collection="other", key=c, value=b"elsewhere"),
        dict(op="scan", prefix=s.prefix, limit=4)])
    same(done.reads[:2], [None, b"new"])
    same([row.pick("key", "value") for row in done.reads[2]],
         [(b, b"new"), (b + b"\x01", b"low"), (b + b"\x80", b"added"), (c, c)])
    same([s.stored(key) for key in (a, b, c, d)], [None, b"new", c, d])


@scenario
def a_transaction_runs_again_after_a_conflict(s):
    s.on("Txn/Commit", preceded(lambda: s.put(s.key, b"10")), preceded(lambda: s.put(s.key, b"20")))
    same(s.call("transaction", steps=[add(s.key)]).runs, 3)
    same(s.stored(s.key), b"21")


@scenario
def a_new_key_in_a_scanned_interval_is_a_conflict(s):
    keys = s.put_rows(1100)
    before_the_commit(s, lambda: s.put(keys[1050] + b"new"))
    done = s.call("transaction", steps=[dict(op="scan", prefix=s.prefix), add(b"sum" + s.key)])
    same((done.runs, len(done.reads[0])), (2, 1101))


@scenario
def a_key_behind_a_limited_scan_is_no_conflict(s):
    keys = s.put_rows(5)
    before_the_commit(s, lambda: s.put(keys[3], b"changed"))
    same(s.call("transaction", steps=[dict(op="scan", prefix=s.prefix, limit=2),
                                      add(b"sum" + s.key)]).runs, 1)


@scenario
def a_transaction_with_a_lost_answer_counts_once(s):
    s.on("Txn/Commit", faults.lose_answer)
    same((s.call("transaction", steps=[add(s.key)]).runs, s.stored(s.key)), (1, b"1"))


@scenario
def a_transaction_of_unknown_outcome_does_not_run_again(s):
    s.node_in_use()
    s.on("Txn/Commit", faults.executed(faults.broken))
    s.always("Txn/Commit", faults.refuse("CONFLICT"))
    s.unknown("transaction", steps=[add(s.key)], timeout_ms=3000)
    s.always("Txn/Commit", faults.forward)
    s.on("Txn/Commit", faults.executed(faults.refuse("SESSION_EXPIRED")))
    s.unknown("transaction", steps=[add(s.key)])
    same(s.stored(s.key), b"2")


@scenario
def endless_conflicts_end_with_the_timeout(s):
    s.node_in_use()
    s.always("Txn/Commit", faults.answer(dict(success=False)))
    answer = s.driver.ask("transaction", steps=[add(s.key)], timeout_ms=3000)
    # On a busy machine the last call may run out of time.
    if error_of(answer).outcome_unknown or answer.error.code == "DEADLINE_EXCEEDED":
        assert len(s.calls("Txn/Commit")) > 1, answer
    else:
        s.check_refused("CONFLICT", answer)


@scenario
def a_failed_function_writes_nothing(s):
    same(s.call("transaction", steps=[add(s.key), dict(op="fail")]).pick("failed", "runs"),
         (True, 1))
    s.on("Kv/Get", faults.followed(lambda: s.put(s.key, b"5")))
    same(s.call("transaction", steps=[add(s.key), dict(op="fail")]).pick("failed", "runs"),
         (True, 1))
    same((s.stored(s.key), s.calls("Txn/Commit")), (b"5", []))


@scenario
def an_unmet_requirement_is_not_repeated(s):
    steps = [add(s.key), dict(op="require", key=s.prefix + b"guard", present=True)]
    s.refused("FAILED_PRECONDITION", "transaction", steps=steps)
    same(len(s.calls("Txn/Commit")), 1)
    s.put(s.prefix + b"guard")
    s.call("transaction", steps=steps)
    same(s.stored(s.key), b"1")


@scenario
def concurrent_transactions_count_exactly(s):
    for answer in s.call("parallel", commands=[dict(op="transaction", steps=[add(s.key)])] * 6):
        result_of(answer)
    same(s.stored(s.key), b"6")


@scenario
def a_snapshot_keeps_old_values(s):
    s.put(s.key, b"old")
    version = s.call("snapshot", prefix=s.prefix, hold_ms=90000).version
    s.put(s.key, b"new")
    same(s.call("snapshot", prefix=s.prefix, at=version).version, version)
    same(s.call("get", key=s.key, at=version).value, b"old")
    same([entry.value for entry in s.drain("scan", prefix=s.prefix, at=version)], [b"old"])
    same(s.requests("Txn/Snapshot")[0].hold_ms, 90000)
