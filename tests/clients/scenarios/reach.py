"""A tour through all calls and fields of the data API [L-24]. Other scenarios check results."""

import os
import time

from tests.clients import api_reach, faults
from tests.clients.driver import result_of
from tests.clients.faults import answer, broken
from tests.clients.scenarios import changes, collections, idempotency, objects, runs, turns
from tests.clients.scene import scenario, until

HOUR = 3600000
HISTORY = "1/2"


def ways_to_read(s, collection):
    at = s.call("snapshot", collection=collection, prefix=s.prefix[:-1], hold_ms=60000).version
    return dict(at=at), dict(at_least_version=at), dict(staleness_ms=5000), dict(read_index=True)


def tour_keys(s, lease):
    key, span = dict(collection="other", key=s.key), dict(collection="other", prefix=s.prefix)
    write = dict(key=s.key, value=b"1", expires_after_ms=HOUR)
    swaps = [dict(op="cas", **write, **expected) for expected in (
        dict(expected_value=b"0"), dict(expected_version=1), dict(expected_absent=True))]
    operations = [dict(op="set", **write), *swaps, dict(op="get", key=s.key),
                  dict(op="delete", key=s.key)]
    s.call("cas", value=b"1", expected_absent=True, lease=lease, **key)
    s.call("set", value=b"1", lease=lease, quorum=True, **key)
    for operation in operations:
        s.call(collection="other", **operation)
    s.call("batch", collection="other", operations=operations, read_index=True, quorum=True)
    s.call("pipeline", operations=operations)
    for way in (ways := ways_to_read(s, "other")):
        s.call("get", **key, **way)
        s.drain("scan", limit=5, **span, **way)
    s.drain("scan", keys_only=True, reverse=True, each_page=True, page_size=7, **span)
    s.drain("scan", snapshot=True, **span)
    s.call("snapshot", **span, **ways[0])
    s.call("count", **span)
    s.call("set", value=b"1", **key)
    s.call("delete_interval", **span)


def tour_transactions(s, lease):
    key = dict(collection="other", key=s.key)
    s.call("commit", operations=[dict(op="set", value=b"1", lease=lease, **key)],
           otherwise=[dict(op="get", **key), dict(op="delete", **key)],
           comparisons=[{**key, **one} for one in (
               dict(value=b"0"), dict(version=1), dict(absent=True), dict(present=True))])
    s.call("atomic_add", key=s.key, amount=1, expires_after_ms=HOUR)
    s.on(turns.COMMIT, faults.preceded(lambda: time.sleep(0.01), turns.QUEUED))
    s.on(turns.AWAIT, answer(dict(turn=b"turn")))
    s.always(turns.COMMIT, turns.without_turn)
    s.call("transaction", steps=[dict(op="scan", prefix=s.prefix), dict(
        op="log_append", collection="log", stream=s.key, partition=1,
        records=[dict(key=b"k", value=b"v", headers=[[b"n", b"v"]])])])
    s.on(turns.COMMIT, runs.with_summary(runs.SUMMARY), answer(dict(success=False)))
    s.call("transaction", steps=list(map(runs.get, s.put_rows(3))))
    s.call("transaction", read_only=True, steps=[runs.get_many(s.put_rows(2))])


def tour_options_of_writes(s):
    write = dict(key=s.prefix + b"kept", value=b"1", keep_expiry=True)
    s.call("cas", expected_absent=True, **write, **idempotency.HOUR)
    s.call("set", **write)
    s.call("commit", operations=[dict(op="set", **write)])
    s.call("batch", operations=[dict(op="cas", expected_value=b"1", **write)])
    for _, command in idempotency.writes_of_each_kind(s):
        s.call(**command)


def tour_changes(s):
    where = dict(collection="other", after=5)
    s.on("Change/Subscribe", answer(changes.mark(5), then=broken))
    s.drain_to_error("subscribe", collection="other", prefix=s.prefix, after_version=5, by_key=True,
                     keys_only=True, previous=True)
    for prefix in (s.prefix, b"\xff"):
        s.on("Change/Watch", answer(dict(version=5, history=HISTORY)),
             answer(dict(version=6, changed=True)))
        s.call("wait_for_change", prefix=prefix, wait_ms=30000, **where)


def tour_subscribers(s):
    own = s.create_with_history("-kept")
    named = dict(subscriber="tour", prefix=s.prefix, **own)
    position = s.direct.ok("ChangeService/Subscribe", prefix=s.prefix, **own).position
    s.call("create_subscriber", after=position, **named)
    s.call("subscribe", **named)
    s.take(1)
    s.call("acknowledge")
    s.call("stop")
    s.call("list_subscribers", **own)
    s.call("remove_subscriber", subscriber="tour", **own)


def tour_leases(s, lease):
    s.call("lease_describe", lease=lease)
    s.on("Lease/List", answer(dict(next_after=1)))
    s.call("lease_list")
    s.call("lock", collection="other", key=s.prefix + b"lock", holder=b"me", wait_ms=0)
    s.call("unlock")
    until(lambda: s.calls("Lease/KeepAlive"), "a renewal")
    s.call("lease_revoke")


def tour_logs(s):
    stream = dict(collection="log", stream=s.key)
    part = dict(partition=1, **stream)
    records = [dict(key=b"k", value=b"v", headers=[[b"n", b"v"]])]
    s.call("log_append", records=records * 3, expected_offset=1, quorum=True, time_ms=HOUR, **part)
    s.call("produce", collection="log", stream=s.prefix, records=records, quorum=True)
    ways = ways_to_read(s, "log")[:3]
    for way in (*ways, dict(from_offset=1), dict(from_time_ms=HOUR), dict(from_end=True),
                dict(from_group="g")):
        s.drain("log_read", limit=1, skip_trimmed=True, **part, **way)
    s.on("Log/Read", answer(dict(history=HISTORY + "/3"), then=broken))
    s.drain_to_error("log_read", follow=True, **part)
    s.drain_to_error("log_read", after=[f"1-1-{HISTORY}/3"], **part)
    places = [dict(partition=number, next_offset=1, end_offset=3) for number in range(4)]
    s.on("Log/Read", answer(dict(places=places, next_offset=1, end_offset=3), then=broken),
         faults.refuse("NOT_FOUND"))
    s.drain_to_error("log_read", **stream)
    s.on("Log/Describe", answer(dict(next_page_token=b"on")), answer({}))
    s.call("log_describe", group="g", **stream, **ways[0])
    s.on("Log/List", answer(dict(streams=[s.key], more=True)))
    s.drain("log_list", collection="log", prefix=s.prefix)
    s.call("log_trim", partition=2, before=5, beyond_end=True, collection="log", stream=s.prefix)


def tour_groups(s, lease):
    stream = dict(collection="log", stream=s.key)
    own = dict(partition=1, group="own", **stream)
    s.call("log_join", lease=lease, **own)
    claim = s.call("log_claim", lease=lease, **own).claim
    s.call("log_set_position", claim=claim, expected_offset=0, next_offset=1, **own)
    s.call("log_release", claim=claim, **own)
    s.direct.ok("LogService/Append", partition=3, records=[dict(value=b"v")] * 3, **stream)
    s.call("member", group="g", ttl_ms=300000, skip_trimmed=True, limit=1, **stream)
    s.take(3)
    s.call("member_commit", key=s.prefix + b"count", amount=1)
    # A member says that it leaves only if it has a mark that no poll has stored.
    s.on("Log/Poll", faults.forward, faults.refuse("PERMISSION_DENIED"))
    s.call("next", count=100)
    s.call("stop")


def tour_objects(s):
    def prolong_soon(response):
        response.prolong_every_ms = 100

    place, pipe = objects.place(s), s.folder / "pipe"
    version = s.call("object_put", data=b"v", content_type="text/plain", metadata={"a": "b"},
                     expected_absent=True, expires_after_ms=HOUR, **place).version
    data, file = objects.source(s, 3 * objects.MIB)
    s.call("object_put", expected_version=version, **file)
    s.call("object_put", fail_after=len(data) - 1, **file)
    os.mkfifo(pipe)
    s.on("Object/BeginUpload", faults.edited(prolong_soon))
    s.driver.send("object_put", path=str(pipe), **place)
    with open(pipe, "wb") as source:
        source.write(data)
        until(lambda: s.calls("Object/ProlongUpload"), "the upload to be prolonged")
    result_of(s.driver.receive())
    s.on("Object/Get", faults.after(2, broken))
    s.call("object_get", **objects.sink(s))
    s.on("Object/List", answer(dict(next_start=s.key)))
    at, _, _, read_index = ways_to_read(s, "object")
    for way in (at, read_index):
        s.call("object_get", offset=1, length=1, **objects.sink(s), **way)
        s.call("object_stat", **place, **way)
        s.drain("object_list", collection="object", prefix=s.prefix, delimiter=b"/", **way)
    s.call("object_delete", expected_version=version, **place)


def tour_timeseries(s):
    metric, now = s.prefix[:-1].decode(), int(time.time()) * 1000
    histogram = dict(count=1, sum=1, min=1, max=1, last=1, buckets=[69], counts=[1])
    s.call("timeseries_record", collection="timeseries", quorum=True, cells=[
        dict(metric=metric, labels={"host": "a"}, time_ms=now, values=[1], histogram=histogram)])
    which = dict(collection="timeseries", metric=metric, conditions=[
        dict(label="host", values=["b"], negated=True), dict(label="host", pattern="a|c")])
    for way in (ways := ways_to_read(s, "timeseries")[:2]):
        s.call("timeseries_query", from_ms=now - HOUR, to_ms=now + HOUR, step_ms=HOUR,
               quantiles=[0.5], group_by=["host"], with_buckets=True, **which, **way)
    for name in ("Timeseries/Scan", "Timeseries/DeleteSeries"):
        s.on(name, answer(dict(next_page_token=b"on")), answer({}))
    s.drain("timeseries_scan", collection="timeseries", metric_prefix=metric, **ways[0])
    s.call("timeseries_metrics", collection="timeseries", metric_prefix=metric)
    s.call("timeseries_delete", dry_run=True, **which)


@scenario
def each_call_and_field_is_reachable_or_excused(s):
    s.call("lease_grant", ttl_ms=6000)
    lease = s.direct.ok("LeaseService/Grant", ttl_ms=300000).lease_id
    tour_keys(s, lease)
    tour_transactions(s, lease)
    tour_options_of_writes(s)
    tour_changes(s)
    tour_subscribers(s)
    tour_logs(s)
    tour_groups(s, lease)
    tour_objects(s)
    tour_timeseries(s)
    collections.a_creation_and_an_update_carry_every_option(s)
    collections.an_update_changes_only_the_named_options(s)
    collections.an_update_deletes_data_only_if_the_program_allows_that(s)
    collections.a_list_has_all_pages_or_fails(s)
    tour_leases(s, lease)
    calls, words = s.calls(), api_reach.words_of(s.language)
    found = api_reach.complaints(s.language, calls, words)
    assert not found, "reach these, or excuse them in excused.txt:\n  " + "\n  ".join(found)

    # As a control, the check must miss what is taken out of the evidence.
    fewer = [call for call in calls
             if call.name != "Log/Trim" and not getattr(call.request, "reverse", False)]
    missed = set(api_reach.complaints(s.language, fewer, words))
    assert missed >= {"kv.ScanRequest.reverse", "log.LogService.Trim"}, missed
