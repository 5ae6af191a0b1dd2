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


def next_values(s, count=1):
    return [change.value for change in changes(s, count)]


def subscribe_to_endless_batches(s, with_changes):
    """The batch of version N has the position pN. Only these versions have a change."""
    def batch(version):
        return mark(version, changes=[dict(key=s.key, version=version)] * (version in with_changes))

    def batches(call):
        first = mark_of(call.request) or 1
        return answer(*map(batch, range(first, 100)), then=hang)(call)

    s.node_in_use()
    s.always(SUBSCRIBE, batches)
    s.always(ACKNOWLEDGE, answer({}))
    s.call("subscribe", prefix=s.prefix, subscriber="mailer")


def begin_again(s, named, count=1):
    s.call("stop")
    s.call("subscribe", **named)
    return next_values(s, count)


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
def a_batch_comes_again_until_the_program_acknowledges_it(s):
    named = create(s)
    write(s, named, b"a")
    same([begin_again(s, named), begin_again(s, named)], [[b"a"]] * 2)
    time.sleep(1.1)
    write(s, named, b"b")
    same(next_values(s), [b"b"])
    same(begin_again(s, named, 2), [b"a", b"b"])
    s.on(ACKNOWLEDGE, faults.broken, refuse("NOT_LEADER"))
    s.call("acknowledge")
    write(s, named, b"c")
    same(begin_again(s, named), [b"c"])


@scenario
def a_program_that_reads_ahead_acknowledges_an_earlier_batch(s):
    named = create(s)
    write(s, named, b"a")
    same(begin_again(s, named), [b"a"])
    ahead = 0
    for value in (b"b", b"c"):
        write(s, named, value)
        ahead += 1
        while not s.take(1)[0].changes:
            ahead += 1
            assert ahead < 40, "the change does not come"
    s.call("acknowledge", back=ahead)
    same(begin_again(s, named, 2), [b"b", b"c"])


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
            time.sleep(1.1)
            s.refused("FAILED_PRECONDITION", "acknowledge")
        s.check_refused("FAILED_PRECONDITION", s.call("next", count=100))
        s.driver.ask("stop")
    s.call("subscribe", **named)
    same(next_values(s), [b"a"])


@scenario
def marks_are_sent_once_a_second_and_at_the_end(s):
    subscribe_to_endless_batches(s, with_changes=range(2, 100))
    s.take(2)
    time.sleep(1.1)
    s.on(ACKNOWLEDGE, refuse("NOT_LEADER"))
    began, earlier = time.monotonic(), len(acknowledged(s))
    s.call("acknowledge")
    same(acknowledged(s)[earlier:], ["p2"])
    time.sleep(1.1)
    s.take(1)
    same(acknowledged(s)[earlier:], ["p2", "p2"])
    for _ in range(40):
        (processed,) = s.take(1)
        s.call("acknowledge")
    assert len(acknowledged(s)) - earlier <= 1 + time.monotonic() - began, acknowledged(s)
    s.call("acknowledge", back=5)
    s.take(2)
    s.call("stop")
    same(acknowledged(s)[-1], processed.position)
    same({request.name for request in s.requests(ACKNOWLEDGE)}, {"mailer"})


@scenario
def an_empty_batch_is_marked_only_if_all_earlier_changes_are(s):
    def stored_at_next_batch():
        time.sleep(1.1)
        s.take(1)
        return int(acknowledged(s)[-1][1:])

    subscribe_to_endless_batches(s, with_changes=(3, 7))
    s.take(5)
    same(stored_at_next_batch(), 2)
    s.take(2)
    s.call("acknowledge", back=5)
    s.take(2)
    assert 3 <= stored_at_next_batch() < 7, acknowledged(s)
    s.call("acknowledge", back=4)
    s.take(2)
    assert stored_at_next_batch() >= 13, acknowledged(s)


@scenario
def a_refused_acknowledgement_ends_the_subscription(s):
    for with_changes in ((), (2,)):
        subscribe_to_endless_batches(s, with_changes)
        s.take(2)
        s.always(ACKNOWLEDGE, refuse("PERMISSION_DENIED"))
        time.sleep(1.1)
        if with_changes:
            s.refused("PERMISSION_DENIED", "acknowledge")
        got = s.call("next", count=2)
        assert faults.MESSAGE in s.check_refused("PERMISSION_DENIED", got).message, got
        s.driver.ask("stop")
        assert s.calls(SUBSCRIBE)[-1].ended.wait(8), "the call is still open"
