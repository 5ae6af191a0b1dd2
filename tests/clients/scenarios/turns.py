"""Transactions that wait for their turn [L-21]."""

import copy
import threading
import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import answer, preceded
from tests.clients.scenarios.transactions import add
from tests.clients.scene import same, scenario, until

COMMIT, AWAIT = "Txn/Commit", "Txn/AwaitTurn"
QUEUED = answer(dict(success=False, queue=b"queue"))
NOT_YET = preceded(lambda: time.sleep(0.1), answer({}))


def without_turn(call):
    """Keeps a turn that the scenario has invented from the server."""
    twin = copy.copy(call)
    twin.requests = [copy.deepcopy(call.request)]
    twin.requests[0].ClearField("turn")
    return twin.forward()


def turns(s):
    return [request.turn for request in s.requests(COMMIT)]


@scenario
def a_conflict_on_a_written_key_leads_to_a_turn(s):
    s.on(COMMIT, preceded(lambda: s.put(s.key, b"10")))
    same((s.call("transaction", steps=[add(s.key)]).runs, s.stored(s.key)), (2, b"11"))
    same(list(map(bool, turns(s))), [False, True])


@scenario
def a_turn_is_awaited_and_used_once(s):
    s.on(COMMIT, preceded(lambda: time.sleep(0.1), QUEUED), answer(dict(success=False)))
    s.on(AWAIT, NOT_YET, answer(dict(turn=b"turn")))
    same(s.call("transaction", steps=[add(s.key)]).runs, 3)
    same(turns(s), [b"", b"turn", b""])
    first, second = s.requests(AWAIT)
    same((first.queue, second.queue), (b"queue", b"queue"))
    assert first.waited_ms >= 90 and second.waited_ms >= first.waited_ms + 90, (first, second)
    assert s.calls(AWAIT)[0].connection != s.calls(COMMIT)[0].connection, "it is a waiting call"


@scenario
def a_failed_function_hands_its_turn_on(s):
    s.on(COMMIT, QUEUED, without_turn)
    s.on(AWAIT, answer(dict(turn=b"turn")))
    s.on("Kv/Get", faults.forward, faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "transaction", steps=[add(s.key)])
    until(lambda: len(turns(s)) == 2, "the end of the turn")
    same(turns(s), [b"", b"turn"])


@scenario
def a_transaction_succeeds_where_nodes_give_no_turns(s):
    s.on(COMMIT, QUEUED)
    s.always(AWAIT, faults.refuse(None, "UNIMPLEMENTED"))
    same((s.call("transaction", steps=[add(s.key)]).runs, s.stored(s.key)), (2, b"1"))


@scenario
def the_wait_for_a_turn_ends_with_a_named_timeout_or_a_cancellation(s):
    s.node_in_use()
    s.always(COMMIT, QUEUED)
    s.always(AWAIT, NOT_YET)
    ended = s.driver.ask("transaction", steps=[add(s.key)], timeout_ms=1500)
    # On a busy machine the last call may run out of time.
    assert ended.error.code in ("ABORTED", "DEADLINE_EXCEEDED") or ended.error.outcome_unknown
    same(s.driver.ask("transaction", steps=[add(s.key)], cancel_after_ms=300), {"cancelled": True})


# A waiting call costs these languages too little to hold up the transaction that has the turn.
@scenario(without=("go", "java", "c", "cpp"))
def only_the_oldest_of_a_crowd_ask_for_their_turn(s):
    count, released = 20, threading.Event()
    s.on(COMMIT, *[QUEUED] * count)
    s.always(COMMIT, without_turn)
    s.always(AWAIT, preceded(released.wait, answer(dict(turn=b"turn"))))
    s.driver.send("parallel", commands=[
        dict(op="transaction", steps=[add(s.key + b"%d" % number)]) for number in range(count)])
    try:
        until(lambda: len(s.calls(COMMIT)) == count and len(s.calls(AWAIT)) >= 4, "the crowd")
        time.sleep(0.5)
        asking = sum(not call.ended.is_set() for call in s.calls(AWAIT))
    finally:
        released.set()
    same([result_of(one).runs for one in result_of(s.driver.receive())], [2] * count)
    # One that comes late but is older asks too.
    assert asking < count, f"{asking} ask at once"


@scenario
def a_commit_whose_keys_are_held_outlasts_the_default_timeout_under_one_id(s):
    s.call("connect", endpoints=[node.address for node in s.nodes])
    s.node_in_use()
    steps = [dict(op="atomic_add", key=s.key, amount=1)]
    # This advice reaches beyond the default timeout.
    held = faults.refuse("CONFLICT", retry_after_ms=10000)
    s.on(COMMIT, faults.executed(faults.broken), held)
    same((s.call("transaction", steps=steps).runs, s.stored(s.key)), (1, b"1"))
    s.always(COMMIT, held)
    s.refused("CONFLICT", "commit", operations=steps)
    s.on(COMMIT, faults.broken)
    s.unknown("transaction", steps=steps, timeout_ms=9000)
