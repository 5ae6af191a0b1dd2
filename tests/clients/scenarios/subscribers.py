"""Named subscribers [L-45]."""

import time

from tests.clients import faults
from tests.clients.faults import answer, hang, lose_answer, refuse
from tests.clients.scenarios.changes import SUBSCRIBE, changes, mark, mark_of
from tests.clients.scenarios.histories import refusal
from tests.clients.scene import same, scenario

ACKNOWLEDGE = "Change/Acknowledge"


def create(s):
    """Makes a subscriber in a collection of its own, and returns the fields that subscribe."""
    fields = dict(subscriber="mailer", prefix=s.prefix, **s.create_with_history())
    s.call("create_subscriber", **fields)
    return fields


def write(s, named, value):
    s.put(s.key, value, collection=named["collection"])


def next_values(s):
    return [change.value for change in changes(s, 1)]


def subscribe_to_endless_batches(s):
    def batches(call):
        first = mark_of(call.request) or 1
        return answer(*map(mark, range(first, 100)), then=hang)(call)

    s.node_in_use()
    s.always(SUBSCRIBE, batches)
    s.always(ACKNOWLEDGE, answer({}))
    s.call("subscribe", prefix=s.prefix, subscriber="mailer")


def acknowledged(s):
    return [request.position for request in s.requests(ACKNOWLEDGE)]


@scenario
def a_subscriber_is_created_listed_and_removed(s):
    own = s.create_with_history()
    named = dict(subscriber="mailer", **own)
    refusal(s, "NOT_FOUND", "subscribe", prefix=s.prefix, **named)
    s.refused("FAILED_PRECONDITION", "create_subscriber", subscriber="mailer", collection="other")
    begun = s.direct.ok("ChangeService/Subscribe", prefix=s.prefix, **own)
    s.put(s.key, b"early", **own)
    s.on("Change/CreateSubscriber", lose_answer)
    made = s.call("create_subscriber", prefix=s.prefix, after=begun.position, **named)
    expected = ("mailer", s.prefix, s.prefix[:-1] + b"0", begun.complete_to)
    same(made.pick("subscriber", "start", "end", "complete_to"), expected)
    s.refused("ALREADY_EXISTS", "create_subscriber", prefix=s.prefix, **named)
    time.sleep(0.2)
    (listed,) = s.call("list_subscribers", **own)
    same(listed.pick("subscriber", "start", "end", "complete_to"), expected)
    assert 200 <= listed.lag_ms < 600000, listed
    s.call("subscribe", prefix=s.prefix, **named)
    same(next_values(s), [b"early"])
    s.call("stop")
    s.on("Change/RemoveSubscriber", lose_answer)
    same([bool(s.call("remove_subscriber", **named).found) for _ in range(2)], [True, False])
    same(s.call("list_subscribers", **own) or [], [])


@scenario
def a_name_excludes_another_start(s):
    begun = s.direct.ok("ChangeService/Subscribe", prefix=s.prefix)
    for start in (dict(after=begun.position), dict(after_version=begun.complete_to)):
        refusal(s, "INVALID_ARGUMENT", "subscribe", prefix=s.prefix, subscriber="mailer", **start)
    same(s.calls(SUBSCRIBE), [])


@scenario
def a_batch_comes_again_unless_the_program_has_got_past_it(s):
    def begin_again():
        s.call("stop")
        s.call("subscribe", **named)
        return next_values(s)

    named = create(s)
    write(s, named, b"a")
    same([begin_again(), begin_again()], [[b"a"]] * 2)
    s.on(ACKNOWLEDGE, faults.executed(faults.broken), refuse("NOT_LEADER"))
    s.call("acknowledge")
    write(s, named, b"b")
    same(begin_again(), [b"b"])
    write(s, named, b"c")
    same([next_values(s), begin_again()], [[b"c"]] * 2)


@scenario
def a_broken_subscription_keeps_its_name(s):
    def lose_first_response(call):
        next(call.forward())
        return faults.broken(call)

    named = create(s)
    write(s, named, b"a")
    s.on(SUBSCRIBE, lose_first_response)
    s.call("subscribe", **named)
    same(next_values(s), [b"a"])
    s.on(SUBSCRIBE, lose_first_response)
    s.calls(SUBSCRIBE)[-1].node.relay.cut()
    write(s, named, b"b")
    same(next_values(s), [b"b"])
    s.call("acknowledge")
    same([(one.name, bool(one.position)) for one in s.requests(SUBSCRIBE)[:4]],
         [("mailer", False)] * 2 + [("mailer", True)] * 2)


@scenario
def a_subscription_ends_when_another_takes_its_name(s):
    named = create(s)
    write(s, named, b"a")
    for breaks in (False, True):
        s.call("subscribe", **named)
        same(next_values(s), [b"a"])
        s.direct.ok("ChangeService/Subscribe", name="mailer", prefix=s.prefix,
                    collection=named["collection"])
        if breaks:
            s.calls(SUBSCRIBE)[-1].node.relay.cut()
        else:
            s.refused("FAILED_PRECONDITION", "acknowledge")
        s.check_refused("FAILED_PRECONDITION", s.call("next", count=100))
        s.driver.ask("stop")
    s.call("subscribe", **named)
    same(next_values(s), [b"a"])


@scenario
def processed_batches_are_acknowledged_once_a_second_and_at_the_end(s):
    subscribe_to_endless_batches(s)
    s.take(1)
    time.sleep(1.1)
    same(acknowledged(s), [])
    s.on(ACKNOWLEDGE, refuse("NOT_LEADER"))
    began = time.monotonic()
    s.take(1)
    same(acknowledged(s), ["p1"])
    *_, processed, _ = s.take(40)
    assert len(acknowledged(s)) <= 2 + time.monotonic() - began, acknowledged(s)
    s.call("stop")
    same(acknowledged(s)[-1], processed.position)
    same({request.name for request in s.requests(ACKNOWLEDGE)}, {"mailer"})


@scenario
def a_refused_acknowledgement_ends_the_subscription(s):
    subscribe_to_endless_batches(s)
    s.always(ACKNOWLEDGE, refuse("PERMISSION_DENIED"))
    s.take(1)
    time.sleep(1.1)
    got = s.call("next", count=1)
    assert faults.MESSAGE in s.check_refused("PERMISSION_DENIED", got).message, got
    s.driver.ask("stop")
    assert s.calls(SUBSCRIBE)[-1].ended.wait(8), "the call is still open"
