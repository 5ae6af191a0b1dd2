"""Handlers that hang or crash [L-22]."""

import time

from tests.clients import faults
from tests.clients.scenarios.groups import POLL, append, group, join, next_values
from tests.clients.scenarios.observing import lines
from tests.clients.scene import same, scenario, until


@scenario
def a_hung_handler_loses_its_partitions_and_its_delivery(s):
    s.connect(observed=True)
    append(s, 1, b"v")
    join(s, processing_timeout_ms=300)
    for count in (1, 2):
        same(next_values(s), [b"v"])
        until(lambda: not (group(s).members or group(s).claims), "the member to give up")
        until(lambda: len(lines(s, "warning")) == count, "a warning")
        s.refused("FAILED_PRECONDITION", "member_commit", key=s.key, amount=1)
    s.call("stop")
    same(([one for one in group(s).positions if one.next_offset], s.stored(s.key)), ([], None))


@scenario
def waiting_for_a_delivery_is_no_processing(s):
    for value in (b"a", b"b"):
        append(s, 1, value)
    s.on(POLL, faults.forward, faults.preceded(lambda: time.sleep(3.2)))
    join(s, processing_timeout_ms=3000, limit=1)
    same([one.records[0].value for one in s.take(2)], [b"a", b"b"])
    same(len(s.calls("Lease/Grant")), 1)


@scenario
def a_record_that_ends_its_members_can_be_moved_aside(s):
    def has_failed():
        s.call("stop")
        join(s)
        return s.take(1)[0].failures

    dead = dict(collection="log", stream=s.prefix + b"dead")
    for value in (b"poison", b"good"):
        append(s, 1, value)
    same(until(has_failed, "a failure"), 1)
    s.call("member_commit", key=s.key, amount=1,
           steps=[dict(op="log_append", records=[dict(value=b"poison")], **dead)])
    (delivery,) = s.take(1)
    same((delivery.records[0].value, delivery.failures or 0), (b"good", 0))
    same([record.value for record in s.drain("log_read", **dead)], [b"poison"])
