"""Request ids [L-3], forks [L-4], repeats [L-5] and errors [L-6]."""

import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import executed, lose_answer, refuse
from tests.clients.scene import NotApplicable, same, scenario, until


def ids(s, name="Kv/Set"):
    return [request.request_id for request in s.requests(name)]


@scenario
def writes_take_the_next_number(s):
    write = dict(op="set", key=s.key, value=b"v")
    s.call(**write)
    s.call("batch", operations=[write, dict(op="delete", key=s.prefix + b"b")])
    s.call(**write)
    first, last = ids(s)
    same([one.sequence for one in (first, *ids(s, "Kv/Batch"), last)], [1, 2, 4])
    same((last.client_id, last.acked_below), (first.client_id, 4))
    assert abs(last.issued_at_ms / 1000 - time.time()) < 60
    s.connect()
    s.call(**write)
    assert ids(s)[-1].client_id != first.client_id


@scenario
def concurrent_writes_acknowledge_no_open_one(s):
    def hold(call):
        until(lambda: len(s.calls("Kv/Set")) >= 20, "all writes")
        return call.forward()
    s.always("Kv/Set", hold)
    keys = [s.prefix + b"%d" % number for number in range(20)]
    s.call("parallel", commands=[dict(op="set", key=key, value=key) for key in keys])
    same(sorted(one.sequence for one in ids(s)), list(range(1, 21)))
    assert all(one.acked_below <= 1 for one in ids(s))
    same([s.stored(key) for key in keys], keys)


@scenario
def a_lost_answer_takes_effect_once(s):
    s.on("Kv/Cas", lose_answer, executed(refuse("OUTCOME_UNKNOWN")))
    assert s.call("cas", key=s.key, value=b"v", expected_absent=True).success
    same(s.requests("Kv/Cas"), s.requests("Kv/Cas")[:1] * len(s.calls("Kv/Cas")))


@scenario
def a_repeat_does_not_undo_a_later_write(s):
    s.on("Kv/Set", lose_answer, faults.preceded(lambda: s.put(s.key, b"later")))
    s.call("set", key=s.key, value=b"earlier")
    same(s.stored(s.key), b"later")


def _write_in_children_and_parent(s, **how):
    """Returns the children's answers. Two processes with one id would lose a write."""
    keys = [s.prefix + name for name in (b"first child", b"second child", b"parent")]
    answers = [s.call("fork", commands=[dict(op="set", key=key, value=key)], **how)[0]
               for key in keys[:2]]
    s.call("set", key=keys[2], value=keys[2])
    for key, answer in zip(keys, [*answers, {"ok": None}]):
        same(s.stored(key), key if "ok" in answer else None)
    return answers


@scenario(without=("go", "java", "node"))
def an_unused_client_works_after_a_fork(s):
    with s.driver.twin() as driver:
        s.driver = driver
        if s.call("hello").fork == "none":
            raise NotApplicable
        s.connect()
        for answer in _write_in_children_and_parent(s):
            result_of(answer)


@scenario(without=("go", "java", "node"))
def a_used_client_loses_no_write_after_a_fork(s):
    support = s.call("hello").fork
    if support == "none":
        raise NotApplicable
    s.call("set", key=s.key, value=b"v")
    for answer in _write_in_children_and_parent(s):
        if support == "full":
            result_of(answer)
        else:
            assert "fork" in s.check_refused("FAILED_PRECONDITION", answer).message


@scenario(without=("go", "java", "node"))
def a_fork_without_hooks_shares_no_id(s):
    """uWSGI forks its workers in this way."""
    with s.driver.twin() as driver:
        s.driver = driver
        if s.call("hello").fork == "none":
            raise NotApplicable
        s.connect()
        for answer in _write_in_children_and_parent(s, raw=True):
            result_of(answer)
        same(len({one.client_id for one in ids(s)}), 3)
        # The parent has used its client by now.
        s.prefix += b"used/"
        for answer in _write_in_children_and_parent(s, raw=True):
            if "ok" not in answer:
                assert "fork" in s.check_refused("FAILED_PRECONDITION", answer).message


@scenario
def repeats_after_passing_refusals(s):
    reasons = ("NOT_LEADER", "RANGE_MISMATCH", "STORE_UNREACHABLE", "CLOCKS_DIFFER", "CONFLICT",
               "DEADLINE_EXCEEDED")
    s.on("Kv/Set", *map(refuse, reasons))
    s.call("set", key=s.key, value=b"v")
    same(ids(s), ids(s)[:1] * 7)


@scenario
def repeats_after_errors_of_the_transport(s):
    for code in ("UNAVAILABLE", "CANCELLED", "DEADLINE_EXCEEDED", "UNKNOWN", "INTERNAL"):
        s.on("Kv/Cas", executed(refuse(None, code)))
        assert s.call("cas", key=s.key + code.encode(), value=b"v", expected_absent=True).success


@scenario
def reports_lasting_refusals_at_once(s):
    reasons = ("INVALID_ARGUMENT", "NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION",
               "PERMISSION_DENIED", "QUOTA_EXCEEDED", "DATA_LOSS")
    for reason in reasons:
        s.on("Kv/Set", refuse(reason))
        error = s.refused(reason, "set", key=s.key, value=b"v")
        assert error.code == faults.code_of(reason) and faults.MESSAGE in error.message, error
    same(len(s.calls("Kv/Set")), len(reasons))


@scenario
def waits_longer_each_time(s):
    s.on("Kv/Get", *[refuse("RANGE_MISMATCH")] * 8)
    s.call("get", key=s.key)
    calls = s.calls("Kv/Get")
    assert calls[-1].arrived - calls[0].arrived >= 0.44


@scenario
def obeys_advice(s):
    s.on("Kv/Set", refuse("OVERLOADED", retry_after_ms=1100))
    s.call("set", key=s.key, value=b"v")
    first, second = s.calls("Kv/Set")
    assert second.arrived - first.arrived >= 1.09 and first.node is second.node


@scenario
def reports_the_fifth_overload(s):
    s.always("Kv/Set", refuse("OVERLOADED"))
    s.refused("OVERLOADED", "set", key=s.key, value=b"v")
    same(len(s.calls("Kv/Set")), 5)


@scenario
def advice_beyond_the_deadline_ends_the_call(s):
    s.always("Kv/Set", refuse("OVERLOADED", retry_after_ms=3600000))
    began = time.monotonic()
    s.refused("OVERLOADED", "set", key=s.key, value=b"v")
    assert time.monotonic() - began < 20


@scenario
def an_expired_session_is_unknown(s):
    s.on("Kv/Set", refuse("SESSION_EXPIRED"))
    same(s.unknown("set", key=s.key, value=b"v").reason, "SESSION_EXPIRED")
    same(len(s.calls("Kv/Set")), 1)
    s.call("set", key=s.key, value=b"v")


@scenario
def a_later_refusal_leaves_the_outcome_unknown(s):
    for reason in ("PERMISSION_DENIED", "QUOTA_EXCEEDED", "NOT_FOUND"):
        s.on("Kv/Set", executed(faults.broken), refuse(reason))
        s.unknown("set", key=s.key, value=b"v")
    s.on("Kv/Set", faults.broken, refuse("INVALID_ARGUMENT"))
    s.refused("INVALID_ARGUMENT", "set", key=s.key, value=b"v")


@scenario
def an_unknown_outcome_quotes_no_denial_of_a_later_attempt(s):
    write = dict(op="set", key=s.key, value=b"v")
    for text in ("it is full: try again; not executed", "it is full; nothing was written",
                 "it is full: retry in a moment", "it ended before the request was executed"):
        for name in ("Kv/Set", "Kv/Batch", "Txn/Commit"):
            s.on(name, faults.broken, refuse("QUOTA_EXCEEDED", message=text))
        error = faults.operation_error("QUOTA_EXCEEDED", text)
        s.on("Kv/Pipeline", faults.broken, lambda call: [call.response_type(
            results=[dict(id=call.request.operations[0].id, error=error)])])
        batch = s.driver.ask("batch", operations=[write])
        for answer in (s.driver.ask(**write), s.driver.ask("transaction", steps=[write]),
                       *s.call("pipeline", operations=[write]), *(batch.ok or [batch])):
            message = s.check_unknown(answer).message
            assert message.endswith("it is full") if "full" in text else text not in message, answer


@scenario
def a_node_that_dies_after_the_write_leaves_it_unknown(s):
    s.connect(s.nodes[:1])
    s.on("Kv/Set", executed(faults.preceded(s.node_in_use().relay.close, faults.hang)))
    s.unknown("set", key=s.key, value=b"v", timeout_ms=3000)


@scenario
def judges_a_new_reason_by_its_code(s):
    s.on("Kv/Set", refuse(9999, "UNAVAILABLE"), refuse(9999, "UNKNOWN"))
    s.call("set", key=s.key, value=b"v")
    s.on("Kv/Set", refuse(9999, "FAILED_PRECONDITION"))
    same(s.driver.ask("set", key=s.key, value=b"v").error.pick("code", "outcome_unknown"),
         ("FAILED_PRECONDITION", False))
    s.on("Kv/Set", refuse(9999, "UNKNOWN"), refuse("NOT_FOUND"))
    s.unknown("set", key=s.key, value=b"v")
