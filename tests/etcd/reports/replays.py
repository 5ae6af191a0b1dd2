"""Replays public reports of faults in etcd and kine on three nodes. Each function is one case."""

import concurrent.futures
import time

import grpc

from tests.etcd.reports.client import prefix
from tests.harness.waiting import until

PUT, DELETION = False, True


# https://github.com/etcd-io/etcd/issues/18089
def compaction_keeps_the_deletion_at_its_revision(store):
    client = store.connect()
    for _ in range(3):
        client.put(b"18089")
    deleted, again = client.delete(b"18089"), client.put(b"18089")
    client.compact(deleted)
    for node in range(store.count):
        watch = store.connect(node).watch(key=b"18089", start_revision=deleted, prev_kv=True)
        assert watch.events(2) == [(DELETION, deleted), (PUT, again)]


# https://github.com/k3s-io/kine/pull/238
def compacted_watch_gets_no_events_before_its_end(store):
    client = store.connect()
    revisions = [client.put(b"238") for _ in range(4)]
    client.compact(revisions[2])
    response = next(client.watch(key=b"238", start_revision=revisions[1]).responses)
    assert response.canceled and not response.events, response
    assert response.compact_revision == revisions[2], response


# https://github.com/etcd-io/etcd/issues/4191
def watch_of_a_prefix_catches_up_without_gaps_or_repeats(store):
    client = store.connect()
    revisions = [client.put(b"4191/%d" % number) for number in range(20)]
    puts = [client.start("KV/Put", key=b"4191/%d" % number) for number in range(100)]
    watch = store.connect(1).watch(start_revision=revisions[0], **prefix(b"4191/"))
    revisions += sorted(put.result().header.revision for put in puts)
    revisions.append(client.put(b"4191/last"))
    assert watch.events(len(revisions)) == [(PUT, revision) for revision in revisions]


# https://github.com/etcd-io/etcd/issues/15220
def progress_neither_overtakes_events_nor_goes_back(store):
    client = store.connect()
    watch = store.connect(1).watch(start_revision=client.put(b"15220"), key=b"15220")
    delivered = progresses = 0
    for _ in range(100):
        puts = [client.start("KV/Put", key=b"15220", value=bytes(10_000)) for _ in range(4)]
        watch.request_progress()
        last = max(put.result().header.revision for put in puts)
        while delivered < last:
            response = next(watch.responses)
            for event in response.events:
                assert delivered in (0, event.kv.mod_revision - 1), delivered
                delivered = event.kv.mod_revision
            if not response.events:
                assert response.header.revision == delivered, (delivered, response)
                progresses += 1
    assert progresses > 0


# https://github.com/etcd-io/etcd/issues/17507
def new_watch_without_events_answers_requests_for_progress(store):
    client = store.connect()
    revision = client.put(b"elsewhere")
    watch = client.watch(key=b"17507", start_revision=revision)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        response = pool.submit(next, watch.responses)
        until(lambda: watch.request_progress() or response.done(), "a progress")
    assert not response.result().events and response.result().header.revision == revision


# https://github.com/etcd-io/etcd/issues/20221
def watch_of_the_future_learns_of_nothing_earlier(store):
    client = store.connect()
    start = client.put(b"20221") + 20
    watch = store.connect(1).watch(key=b"20221", start_revision=start, progress_notify=True)
    while client.put(b"20221") < start:
        watch.request_progress()
    while not (response := next(watch.responses)).events:
        assert response.header.revision >= start - 1, response  # A client resumes behind it.
    assert response.events[0].kv.mod_revision == start, response


# https://github.com/etcd-io/etcd/issues/11456
def waiter_whose_lease_has_ended_gets_no_lock(store):
    client = store.connect()
    held = client.call("Lock/Lock", name=b"11456", lease=client.grant(600))
    lease = client.grant(600)
    waiter = store.connect(1).start("Lock/Lock", name=b"11456", lease=lease)
    until(lambda: client.count(b"11456/") == 2, "the waiter's key")
    client.call("Lease/LeaseRevoke", ID=lease)
    client.call("Lock/Unlock", key=held.key)
    assert waiter.code() == grpc.StatusCode.UNKNOWN, waiter
    assert waiter.details() == "mutex: session is expired", waiter


# https://github.com/etcd-io/etcd/issues/15247 and https://github.com/etcd-io/etcd/issues/12528
def leader_that_was_stuck_ends_no_renewed_lease(store):
    leader, follower, _ = store.roles()
    client = store.connect(follower)
    lease = client.grant(10)
    client.put(b"15247/", lease=lease)

    def renew_for(seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            assert client.renew(lease) != 0, "the lease has ended"
            time.sleep(0.2)
    with store.paused(leader):
        renew_for(11)
    renew_for(2)
    assert client.count(b"15247/") == 1
    client.call("Lease/LeaseRevoke", ID=lease)


# https://github.com/etcd-io/etcd/issues/2660
def lease_outlives_its_leader_and_then_ends(store):
    leader, follower, _ = store.roles()
    client = store.connect(follower)
    begun = time.monotonic()
    revision = client.put(b"2660", lease=client.grant(4))
    watch = client.watch(key=b"2660", start_revision=revision)
    time.sleep(1)
    store.kill(leader)
    assert watch.events(2) == [(PUT, revision), (DELETION, revision + 1)]
    # The next leader counts the whole time again.
    assert time.monotonic() - begun > 4.5


# https://github.com/etcd-io/etcd/issues/16693, https://github.com/etcd-io/etcd/issues/19179 and
# https://github.com/k3s-io/kine/issues/311
def crash_after_compacting_a_deletion_keeps_revision_event_and_lease(store):
    client = store.connect()
    client.put(b"311/", lease=client.grant(4))
    client.put(b"19179")
    deleted = client.delete(b"19179")
    client.call("KV/Compact", revision=deleted)
    for node in range(store.count):
        store.kill(node)
    store.await_service()
    for client in map(store.connect, range(store.count)):
        assert client.call("KV/Range", key=b"a", serializable=True).header.revision >= deleted
        assert client.watch(key=b"19179", start_revision=deleted).events(1) == [(DELETION, deleted)]
    watch = client.watch(key=b"311/", start_revision=deleted)
    assert watch.events(1) == [(DELETION, deleted + 1)]


CASES = (compaction_keeps_the_deletion_at_its_revision,
         compacted_watch_gets_no_events_before_its_end,
         watch_of_a_prefix_catches_up_without_gaps_or_repeats,
         progress_neither_overtakes_events_nor_goes_back,
         new_watch_without_events_answers_requests_for_progress,
         watch_of_the_future_learns_of_nothing_earlier,
         waiter_whose_lease_has_ended_gets_no_lock,
         leader_that_was_stuck_ends_no_renewed_lease,
         lease_outlives_its_leader_and_then_ends,
         crash_after_compacting_a_deletion_keeps_revision_event_and_lease)
