"""Subscriptions, watches and client leases [L-11] [L-40] [L-44]."""

import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import after, answer, broken, hang
from tests.clients.scene import same, scenario, until

SUBSCRIBE, WATCH, RENEW = "Change/Subscribe", "Change/Watch", "Lease/KeepAlive"


def changes(s, count):
    """Reads batches until they hold so many changes, and checks their marks."""
    found, reached = [], 0
    for _ in range(2 * count + 8):
        (batch,) = s.take(1)
        assert batch.complete_to >= reached, "the mark fell"
        reached = batch.complete_to
        found += batch.changes or []
        if len(found) >= count:
            return found
    raise AssertionError(f"only these changes came: {found}")


def begin(s, **fields):
    s.call("subscribe", prefix=s.prefix, **fields)
    (first,) = s.take(1)
    assert first.complete_to and first.position and not first.changes, first
    return first.complete_to


def mark(version, **fields):
    """Returns the fields of a made-up response."""
    return dict(complete_to=version, position=f"p{version}", **fields)


def mark_of(request):
    """Returns the version behind which a request goes on, after made-up responses."""
    return int(request.position[1:] or request.after)


def check_cannot_begin(s, op, **fields):
    """In Go the call returns only an iterator, whose first item has the error."""
    fields["collection"] = "missing"
    s.check_refused("NOT_FOUND", s.drain_to_error(op, **fields)[1] if s.language == "go"
                    else s.driver.ask(op, **fields))


@scenario
def a_subscription_delivers_writes_and_deletions(s):
    begin(s)
    s.put(b"outside" + s.key)
    version = s.put(s.key, b"v")
    s.call("delete", key=s.key)
    written, deleted = changes(s, 2)
    same(written.pick("key", "value", "version"), (s.key, b"v", version))
    assert deleted.deleted and not written.deleted
    s.call("stop")
    assert s.calls(SUBSCRIBE)[0].ended.wait(8), "the call is still open"


@scenario
def a_change_has_its_previous_value_and_its_transaction(s):
    a, b, c = (s.prefix + name for name in (b"a", b"b", b"c"))
    lease = s.direct.ok("LeaseService/Grant", ttl_ms=300000).lease_id
    leased, empty = s.put(a, b"old", lease_id=lease), s.put(b, b"", expires_after_ms=3600000)
    expires = s.direct.ok("KvService/Get", key=b).expires
    begin(s, previous=True)
    for operations in ([{"set": dict(key=a, value=b"new")}, {"delete": dict(key=b)}],
                       [{"set": dict(key=key, value=b"v")} for key in (b, c)]):
        s.direct.ok("TxnService/Commit", operations=operations)
    s.put(c)
    found = changes(s, 5)
    same(found[0].previous.pick("value", "version", "lease"), (b"old", leased, lease))
    same(found[1].previous.pick("value", "version", "expires"), (b"", empty, expires))
    same([change.previous for change in found[2:4]], [None, None])
    first, also_first, second, also_second, plain = (change.transaction for change in found)
    assert first and second and first == also_first != second == also_second and not plain, found
    assert not any(change.expired for change in found), found


@scenario
def an_expiry_is_delivered_as_a_deletion(s):
    begin(s)
    s.put(s.key, expires_after_ms=500)
    found = []
    until(lambda: found.extend(s.take(1)[0].changes or []) or len(found) > 1, "the expiry")
    same([(change.key, bool(change.deleted), bool(change.expired), change.previous)
          for change in found], [(s.key, False, False, None), (s.key, True, True, None)])


@scenario
def a_subscription_has_begun_when_its_call_returns(s):
    # The node is slow, so the write would overtake a subscription that begins in the background.
    s.on(SUBSCRIBE, broken, faults.preceded(lambda: time.sleep(0.3)))
    s.call("subscribe", prefix=s.prefix)
    version = s.put(s.key)
    assert s.take(1)[0].complete_to < version, "the subscription begins after the write"
    same([change.key for change in changes(s, 1)], [s.key])
    check_cannot_begin(s, "subscribe", prefix=s.prefix)


@scenario
def a_subscription_continues_a_snapshot(s):
    version = s.call("snapshot", prefix=s.prefix).version
    s.put(s.key)
    same(begin(s, after_version=version, keys_only=True, by_key=True), version)
    same([change.key for change in changes(s, 1)], [s.key])
    assert s.requests(SUBSCRIBE)[0].keys_only and s.requests(SUBSCRIBE)[0].by_key


@scenario
def a_broken_subscription_misses_and_repeats_nothing(s):
    keys = [s.prefix + name for name in (b"a", b"b", b"c")]
    s.on(SUBSCRIBE, after(1, faults.preceded(lambda: s.put(keys[0]), broken)))
    begin(s)
    found = changes(s, 1)
    for key in keys[1:]:
        s.calls(SUBSCRIBE)[-1].node.relay.cut()
        s.put(key)
        found += changes(s, 1)
    same([change.key for change in found], keys)


@scenario
def a_subscription_delivers_whole_transactions(s):
    one, two, three = (dict(key=s.prefix + b"%d" % n, version=20 if n < 3 else 30)
                       for n in (1, 2, 3))
    s.on(SUBSCRIBE,
         answer(mark(10), mark(10, changes=[one], partial=True), then=broken),
         answer(mark(10), mark(10, changes=[one], partial=True),
                mark(20, changes=[two, three], partial=True), then=broken),
         answer(mark(20), mark(30, changes=[three]), then=hang))
    begin(s, after_version=10)
    for position, expected in (("p20", [one, two]), ("p30", [three])):
        batch = until(lambda: (got := s.take(1)[0]).changes and got, "changes")
        same((batch.position, [change.key for change in batch.changes]),
             (position, [change["key"] for change in expected]))
    same([(request.after, request.position) for request in s.requests(SUBSCRIBE)],
         [(10, ""), (0, "p10"), (0, "p20")])


@scenario
def a_rising_mark_is_progress_even_in_partial_responses(s):
    def advancing(call):
        version = mark_of(call.request)
        yield call.response_type(**mark(version))
        time.sleep(0.6)
        yield call.response_type(**mark(version + 1), partial=True,
                                 changes=[dict(key=s.key, version=version + 1)])
        broken(call)
    s.connect(timeout_ms=3600)
    s.node_in_use()
    s.always(SUBSCRIBE, advancing)
    begin(s, after_version=10)
    same([change.version for change in changes(s, 8)], list(range(11, 19)))


@scenario
def a_subscription_leaves_a_silent_node(s):
    s.connect(silence_timeout_ms=1000)
    s.on(SUBSCRIBE, after(1, hang))
    begin(s)
    s.put(s.key)
    same([change.key for change in changes(s, 1)], [s.key])
    assert s.calls(SUBSCRIBE)[0].node is not s.calls(SUBSCRIBE)[1].node


@scenario
def a_subscription_outlasts_the_timeouts(s):
    s.connect(timeout_ms=3000, attempt_timeout_ms=2500)
    s.node_in_use()
    begin(s)
    opened = len(s.calls(SUBSCRIBE))
    time.sleep(3.2)
    s.put(s.key)
    same((len(changes(s, 1)), len(s.calls(SUBSCRIBE))), (1, opened))


@scenario
def a_subscription_reports_lost_history(s):
    s.on(SUBSCRIBE, after(1, broken), faults.refuse("HISTORY_GONE", oldest_version=2 ** 60 + 1))
    error = s.check_refused("HISTORY_GONE", s.drain_to_error("subscribe", prefix=s.prefix)[1])
    same(error.oldest_version, 2 ** 60 + 1)


@scenario
def a_subscription_that_nobody_serves_fails(s):
    s.connect(timeout_ms=1500)
    s.always(SUBSCRIBE, after(1, broken))
    assert not s.drain_to_error("subscribe", prefix=s.prefix)[1].error.outcome_unknown
    assert len(s.calls(SUBSCRIBE)) < 200, "it does not wait between its attempts"


@scenario
def cancelling_ends_a_subscription(s):
    s.on(SUBSCRIBE, after(1, hang))
    begin(s)
    same(s.driver.ask("next", count=1, cancel_after_ms=300), {"cancelled": True})
    s.call("stop")
    assert s.calls(SUBSCRIBE)[0].ended.wait(8), "the call is still open"


@scenario
def a_watch_gives_each_new_state(s):
    s.call("watch", key=s.key)
    same(s.take(1), [None])
    s.on(WATCH, faults.cut)
    s.put(s.key, b"a")
    same(s.take(1)[0].value, b"a")
    s.on(WATCH, lambda call: [call.response_type(changed=True, version=call.request.after)])
    s.driver.send("next", count=1)
    until(lambda: s.calls(WATCH) and not s.calls(WATCH)[-1].ended.is_set(), "a watch")
    s.direct.ok("KvService/Delete", key=s.key)
    same(result_of(s.driver.receive())["items"], [None])


@scenario
def waiting_for_a_change_ends_with_one_or_with_its_time(s):
    # A deletion by another scenario in the same range could end the wait [T-23].
    own = dict(collection=s.prefix[:-1].decode())
    s.call("create_collection", type="kv", **own)
    version = s.call("snapshot", prefix=s.prefix, **own).version
    quiet = s.call("wait_for_change", prefix=s.prefix, after=version, wait_ms=1500, **own)
    assert not quiet.changed and quiet.version >= version, quiet
    s.on(WATCH, answer(dict(changed=False, version=quiet.version)),
         faults.preceded(lambda: s.direct.ok("KvService/Set", key=s.key, **own)))
    assert s.call("wait_for_change", key=s.key, after=quiet.version, wait_ms=30000, **own).changed


@scenario
def waiting_from_now_misses_no_change_during_a_failure(s):
    s.on(WATCH, faults.preceded(lambda: s.put(s.key), broken))
    assert s.call("wait_for_change", key=s.key, wait_ms=8000).changed


@scenario
def a_lease_is_kept_alive_until_it_is_revoked(s):
    s.node_in_use()
    s.on(RENEW, faults.cut)
    lease = s.call("lease_grant", ttl_ms=5000).lease
    s.call("set", key=s.key, value=b"v", lease=lease)
    same(s.call("lease_lost", wait_ms=5500), False)
    same(s.call("get", key=s.key).lease, lease)
    same(s.call("lease_describe", lease=lease).pick("ttl_ms", "keys"), (5000, [s.key]))
    s.call("lease_revoke")
    same((s.stored(s.key), s.call("lease_lost", wait_ms=1)), (None, True))
    s.refused("NOT_FOUND", "set", key=s.key, value=b"v", lease=lease)


@scenario
def a_lease_leaves_a_hanging_node_in_time(s):
    s.node_in_use()
    s.on(RENEW, hang)
    s.call("lease_grant", ttl_ms=6000)
    same(s.call("lease_lost", wait_ms=6000), False)
    s.call("lease_revoke")


@scenario
def a_lease_counts_as_lost_before_its_keys_go(s):
    s.node_in_use()
    s.always(RENEW, hang)
    s.call("set", key=s.key, value=b"v", lease=s.call("lease_grant", ttl_ms=3000).lease)
    until(lambda: s.stored(s.key) is None, "the end of the lease")
    same(s.call("lease_lost", wait_ms=0), True)


@scenario
def a_lease_that_others_revoke_is_lost(s):
    s.direct.ok("LeaseService/Revoke", lease_id=s.call("lease_grant", ttl_ms=3000).lease)
    same(s.call("lease_lost", wait_ms=20000), True)
    assert len(s.calls(RENEW)) <= 2


@scenario
def an_abandoned_lease_ends(s):
    s.node_in_use()
    s.call("set", key=s.key, value=b"v", lease=s.call("lease_grant", ttl_ms=3000).lease)
    s.call("lease_abandon")
    until(lambda: s.stored(s.key) is None, "the end of the lease")
    same(s.calls("Lease/Revoke"), [])
