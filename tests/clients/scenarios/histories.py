"""A position names its cluster and its history [T-41] [L-44]."""

import contextlib

from tests.clients.faults import after, answer, broken, hang
from tests.clients.scenarios.changes import SUBSCRIBE, WATCH, changes
from tests.clients.scenarios.logs import after_batches, append, place, places_of
from tests.clients.scene import same, scenario, until
from tests.clients.servers import PARTITIONS
from tests.harness.callers import Caller

# The real node belongs to another cluster, so it must not take these positions for its own.
FOREIGN = "1/2"


def refusal(s, reason, op, **fields):
    """Returns the error of an iterator that must fail before its first item."""
    opened = s.driver.ask(op, **fields)
    return s.check_refused(reason, opened if opened.error else s.call("next", count=1))


@scenario
def a_saved_position_is_continued_by_another_client(s):
    own, keys = s.create_with_history(), [s.prefix + b"a", s.prefix + b"b"]
    s.call("subscribe", prefix=s.prefix, **own)
    s.put(keys[0], **own)
    position = until(lambda: (got := s.take(1)[0]).changes and got.position, "the change")
    s.call("stop")
    s.put(keys[1], **own)
    s.connect()
    s.on(SUBSCRIBE, after(1, broken))
    s.call("subscribe", prefix=s.prefix, after=position, **own)
    same([change.key for change in changes(s, 1)], keys[1:])
    same(s.requests(SUBSCRIBE)[1].position, position)
    assert not any(request.after or request.history for request in s.requests(SUBSCRIBE))


@scenario
def a_foreign_or_malformed_position_is_refused(s):
    # A message of the API cannot tell an empty text from none.
    if s.language != "cpp":
        refusal(s, "INVALID_ARGUMENT", "subscribe", prefix=s.prefix, after="")
    own = s.direct.ok("ChangeService/Subscribe", prefix=s.prefix)
    refusal(s, "INVALID_ARGUMENT", "subscribe", prefix=s.prefix, after=own.position,
            after_version=own.complete_to)
    same([request for request in s.requests(SUBSCRIBE) if not request.position], [])
    for malformed in (str(own.complete_to), own.position[:-2]):
        refusal(s, "INVALID_ARGUMENT", "subscribe", prefix=s.prefix, after=malformed)
    refusal(s, "HISTORY_GONE", "subscribe", collection="other", after=own.position)
    with contextlib.closing(Caller(s.servers.secure, s.servers.certs / "root")) as elsewhere:
        foreign = elsewhere.ok("ChangeService/Subscribe", prefix=s.prefix).position
    error = refusal(s, "HISTORY_GONE", "subscribe", prefix=s.prefix, after=foreign)
    assert "another cluster" in error.message, error


@scenario
def a_subscription_refuses_the_responses_of_an_older_node(s):
    s.always(SUBSCRIBE, answer(dict(complete_to=10), then=hang))
    assert "0.6.0" in refusal(s, "FAILED_PRECONDITION", "subscribe", prefix=s.prefix).message


@scenario
def a_read_of_a_log_goes_on_behind_saved_positions(s):
    for partition in (0, 1, 3):
        for offset in range(3):
            append(s, offset, partition=partition)
    saved = {(record.partition or 0, record.offset or 0): record.position
             for record in s.drain("log_read", **place(s))}
    assert saved[1, 0].startswith("1-1-"), saved
    s.on("Log/Read", after(1, broken), after_batches(1, broken))
    same(places_of(s.drain("log_read", after=[saved[0, 0], saved[3, 2]], **place(s))),
         [(0, 1), (0, 2), (1, 0), (1, 1), (1, 2)])
    s.on("Log/Read", after_batches(1, broken))
    same(places_of(s.drain("log_read", partition=1, after=[saved[1, 0]], **place(s))),
         [(1, 1), (1, 2)])
    refusal(s, "HISTORY_GONE", "log_read", after=[f"0-1-{FOREIGN}/3"], **place(s))
    for fields in (dict(after=["1"]), dict(after=[""]), dict(after=[saved[0, 0]], from_end=True)):
        refusal(s, "INVALID_ARGUMENT", "log_read", **fields, **place(s))


@scenario
def a_wait_or_a_read_does_not_go_on_in_another_cluster(s):
    version = s.put(s.key)
    s.on(WATCH, answer(dict(changed=False, version=version, history=FOREIGN)))
    assert s.call("wait_for_change", key=s.key, after=version, wait_ms=30000).changed
    assert s.requests(WATCH)[-1].history == FOREIGN

    places = [dict(partition=partition) for partition in range(PARTITIONS)]
    for named, first in ((dict(partition=0), {}), ({}, dict(places=places))):
        s.on("Log/Read", answer(dict(history=FOREIGN + "/3", **first), then=broken))
        s.check_refused("HISTORY_GONE",
                        s.drain_to_error("log_read", follow=True, **named, **place(s))[1])
