"""A position is sent back with the name of its history [T-41]."""

from tests.clients.faults import answer, broken
from tests.clients.scenarios.changes import SUBSCRIBE, WATCH
from tests.clients.scenarios.logs import place
from tests.clients.scene import scenario
from tests.clients.servers import PARTITIONS

# The real node belongs to another cluster, so it must not take these positions for its own.
FOREIGN = "1/2"


@scenario
def a_position_of_another_cluster_is_not_continued(s):
    version = s.put(s.key)
    s.on(SUBSCRIBE, answer(dict(complete_to=version, history=FOREIGN), then=broken))
    error = s.check_refused("HISTORY_GONE", s.drain_to_error("subscribe", prefix=s.prefix)[1])
    assert "another cluster" in error.message, error

    s.on(WATCH, answer(dict(changed=False, version=version, history=FOREIGN)))
    assert s.call("wait_for_change", key=s.key, after=version, wait_ms=30000).changed
    assert s.requests(WATCH)[-1].history == FOREIGN

    places = [dict(partition=partition) for partition in range(PARTITIONS)]
    for named, first in ((dict(partition=0), {}), ({}, dict(places=places))):
        s.on("Log/Read", answer(dict(history=FOREIGN + "/3", **first), then=broken))
        s.check_refused("HISTORY_GONE",
                        s.drain_to_error("log_read", follow=True, **named, **place(s))[1])
