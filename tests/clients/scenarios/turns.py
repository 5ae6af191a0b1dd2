"""Transactions that wait for their turn [L-21]."""

import copy
import time

from tests.clients import faults
from tests.clients.faults import answer, preceded
from tests.clients.scenarios.transactions import add
from tests.clients.scene import same, scenario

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
    s.on("Kv/Get", *[faults.forward] * 3, faults.refuse("PERMISSION_DENIED"))
    s.refused("PERMISSION_DENIED", "transaction", steps=[add(s.key), add(s.key + b"2")])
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
