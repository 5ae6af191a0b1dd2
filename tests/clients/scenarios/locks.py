"""Locks and elections [L-14], and the calls on leases that they need."""

import time

from tests.clients import faults
from tests.clients.driver import error_of, result_of
from tests.clients.scene import same, scenario, until

ACQUIRE = "Lock/Acquire"
# No lease of this length ends by itself while a scenario waits for its end.
LONG = dict(ttl_ms=300000)


def rival(s):
    """Asks for the lock past the library. Returns the lease, once that holds the lock or waits."""
    lease = s.direct.ok("LeaseService/Grant", **LONG).lease_id

    def has_key():
        s.direct.call("LockService/Acquire", seconds=1, key=s.key, lease_id=lease, holder=b"rival")
        return s.direct.ok("LeaseService/Get", lease_id=lease).keys
    until(has_key, "the rival's place")
    return lease


def waiting_lease(s):
    """Returns the lease of the library, once that has a place in the queue."""
    lease = until(lambda: s.requests(ACQUIRE), "an Acquire")[-1].lease_id
    until(lambda: s.direct.ok("LeaseService/Get", lease_id=lease).keys, "a place")
    return lease


def leases_used(s):
    return {request.lease_id for request in s.requests(ACQUIRE)}


def await_revoked(s):
    for lease in leases_used(s):
        until(lambda: s.direct.call("LeaseService/Get", lease_id=lease).code == "NOT_FOUND",
              "the end of the lease")


@scenario
def a_lock_survives_a_lost_answer_and_guards_writes(s):
    s.on(ACQUIRE, faults.lose_answer)
    token = s.call("lock", key=s.key, holder=b"\xffme", **LONG).token
    same(s.call("get", key=s.key).pick("value", "version"), (b"\xffme", token))
    same(len(leases_used(s)), 1)
    assert s.call("lock_set", key=s.prefix + b"data", value=b"v").success
    s.call("unlock")
    same((s.stored(s.key), s.stored(s.prefix + b"data")), (None, b"v"))
    await_revoked(s)
    assert s.call("lock", key=s.key, wait_ms=0, **LONG).token > token
    s.call("unlock")


@scenario
def a_lock_that_is_not_acquired_leaves_no_lease(s):
    rival(s)
    same(s.call("lock", key=s.key, wait_ms=0, **LONG), None)
    assert all(request.no_wait for request in s.requests(ACQUIRE))
    same(s.call("lock", key=s.key, wait_ms=400, **LONG), None)
    same(s.driver.ask("lock", key=s.key, cancel_after_ms=500, **LONG), {"cancelled": True})
    s.refused("NOT_FOUND", "lock", key=s.key, collection="missing", **LONG)
    await_revoked(s)
    same(s.stored(s.key), b"rival")


@scenario
def a_waiter_keeps_its_place_through_an_outage(s):
    holder = rival(s)
    s.connect(timeout_ms=1500, attempt_timeout_ms=1500)
    s.node_in_use()
    s.driver.send("lock", key=s.key, holder=b"me", **LONG)
    lease = waiting_lease(s)
    rival(s)  # It never takes its turn, so nobody behind it gets the lock.
    s.always(ACQUIRE, faults.refuse("STORE_UNREACHABLE"))
    s.calls(ACQUIRE)[-1].node.relay.cut()
    time.sleep(1.7)
    s.direct.ok("LeaseService/Revoke", lease_id=holder)
    s.always(ACQUIRE, faults.forward)
    assert result_of(s.driver.receive()).token
    same(s.direct.ok("KvService/Get", key=s.key).lease_id, lease)
    s.driver.ask("unlock")


@scenario
def a_waiter_whose_lease_ends_begins_again(s):
    holder = rival(s)
    s.driver.send("lock", key=s.key, holder=b"me", **LONG)
    for lease in (waiting_lease(s), holder):
        s.direct.ok("LeaseService/Revoke", lease_id=lease)
    assert result_of(s.driver.receive()).token
    same((s.stored(s.key), len(leases_used(s))), (b"me", 2))
    s.call("unlock")


@scenario
def a_lock_is_lost_with_its_key_but_not_with_its_watch(s):
    s.on("Change/Watch", faults.broken)
    s.call("lock", key=s.key, **LONG)
    same(s.call("lock_lost", wait_ms=300), False)
    s.put(s.key, b"usurper")
    same(s.call("lock_lost", wait_ms=30000), True)
    assert not s.call("lock_set", key=s.prefix + b"data", value=b"v").success
    s.call("unlock")
    same((s.stored(s.key), s.stored(s.prefix + b"data")), (b"usurper", None))


@scenario
def a_lock_is_lost_with_its_collection(s):
    place = dict(collection="locks-" + s.prefix[:-1].decode(), key=s.key)
    s.connect(attempt_timeout_ms=3000)
    s.create(place["collection"])
    for campaign, made_anew in ((False, True), (True, False)):
        watches = len(s.calls("Change/Watch"))
        s.call("lock", holder=b"me", campaign=campaign, **place, **LONG)
        until(lambda: len(s.calls("Change/Watch")) > watches, "the watch")
        s.drop(place["collection"])
        if made_anew:
            s.create(place["collection"])
        same(s.call("lock_lost", wait_ms=30000), True)
        s.driver.ask("unlock")


@scenario
def a_cluster_without_locks_must_be_upgraded(s):
    s.always(ACQUIRE, faults.refuse(None, "UNIMPLEMENTED"))
    error = error_of(s.driver.ask("lock", key=s.key, **LONG))
    assert error.code == "UNIMPLEMENTED" and "upgrade" in error.message.lower(), error
    await_revoked(s)


@scenario
def an_election_shows_its_leaders(s):
    same(s.call("leader", key=s.key), None)
    s.call("observe", key=s.key)
    same(s.take(1), [None])
    term = s.call("lock", key=s.key, holder=b"one", campaign=True, **LONG).token
    for leader in (s.call("leader", key=s.key), *s.take(1)):
        same(leader.pick("name", "term"), (b"one", term))
    s.call("unlock")
    same(s.take(1), [None])


@scenario
def a_compare_and_set_takes_a_lease(s):
    lease, other = s.call("lease_grant", **LONG).lease, s.prefix + b"other"
    fields = dict(value=b"v", expected_absent=True, lease=lease)
    s.on("Kv/Cas", faults.lose_answer)
    assert s.call("cas", key=s.key, **fields).success
    (piped,) = s.call("pipeline", operations=[dict(op="cas", key=other, **fields)])
    assert result_of(piped).success
    same([s.call("get", key=key).lease for key in (s.key, other)], [lease, lease])
    s.on("Lease/List", faults.answer(dict(next_after=1)))
    assert (lease, LONG["ttl_ms"]) in [one.pick("lease", "ttl_ms") for one in s.call("lease_list")]
    s.call("lease_revoke")
    s.refused("NOT_FOUND", "cas", key=s.key, **fields)
