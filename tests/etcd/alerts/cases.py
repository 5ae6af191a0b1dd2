"""What an operator expects of the metrics and alerts of three members.

The cases run in this order on one cluster. Each returns a note of what it has seen.
"""

import math
import re
import time

import grpc

from tests.etcd.alerts import rules
from tests.harness import network
from tests.harness.waiting import until

# This is longer than the window and the wait of any alert together. etcd also notes a round trip
# to its peers only every 30 s.
_QUIET_SECONDS = 40
_FAULTS = {"MemberNotScraped", "MemberNotReached", "MajorityLost", "NoLeader", "QuotaFull"}


def address(store, node):
    return f"{store.host(node)}:{store.ports[node]}"


def _scrape(store, node):
    status, body = network.http_get(f"http://{address(store, node)}/metrics")
    assert status == 200, (status, body)
    return {series: float(value)
            for series, value in re.findall(r"^(\w.*) (\S+)$", body.decode(), re.MULTILINE)}


def _firing(prometheus):
    return {alert["labels"]["alertname"] for alert in prometheus.firing()}


def _await_faults(prometheus, names):
    """Waits until exactly these of the alerts about faults fire."""
    begun = time.monotonic()
    until(lambda: _firing(prometheus) & _FAULTS == names,
          lambda: f"{sorted(names)}, but {sorted(_firing(prometheus))} fire", 90)
    return f"{', '.join(sorted(_firing(prometheus)))} after {time.monotonic() - begun:.0f} s"


def _refusal(client, rpc, **fields):
    try:
        client.call(rpc, **fields)
    except grpc.RpcError as error:
        return error.code(), error.details().removeprefix("etcdserver: ")
    return None


def a_sound_cluster_raises_no_alert(store, prometheus):
    clients = [store.connect(node) for node in range(store.count)]
    watches = [client.watch(10 * _QUIET_SECONDS, key=b"quiet") for client in clients]
    _await_faults(prometheus, set())
    # etcd begins to count the failures to reach a member with the first one.
    unjudged = set(rules.ALERTS) - {"MemberNotReached"}
    rounds, longest_seconds, fired = 0, 0, set()
    ends = time.monotonic() + _QUIET_SECONDS
    while time.monotonic() < ends:
        rounds += 1
        for client in clients:
            begun = time.monotonic()
            client.put(b"load/%d" % (rounds % 50), bytes(200), lease=client.grant(60))
            client.call("KV/Range", key=b"load/0")
            client.count(b"load/")
            longest_seconds = max(longest_seconds, time.monotonic() - begun)
        fired |= _firing(prometheus)
        unjudged = {name for name in unjudged if all(
            math.isnan(value) for _, value in prometheus.query(rules.ALERTS[name][0]))}
        time.sleep(0.05)
    # On a busy machine, an alert about slowness is true if the client has had to wait as well.
    true_ones = {name for name in fired if name.endswith("Slow") and longest_seconds > 0.1}
    assert fired == true_ones, (fired, longest_seconds)
    assert not unjudged, f"{unjudged} had nothing to judge"
    for panel in rules.PANELS:
        values = [value for _, value in prometheus.query(panel)]
        assert len(values) == len(watches) and min(values) > 0, (panel, values)
    return (f"{len(rules.ALERTS) - len(fired)} of {len(rules.ALERTS)} alerts were silent during "
            f"{rounds * 12} calls; four in a row took up to {longest_seconds:.2f} s {fired or ''}")


def the_metrics_agree_with_the_calls(store, _):
    leader, follower, _ = store.roles()
    client = store.connect(follower)
    watches = "etcd_debugging_mvcc_watcher_total"
    streams = "etcd_debugging_mvcc_watch_stream_total"
    until(lambda: not any(_scrape(store, follower)[name] for name in (watches, streams)),
          "the end of the earlier watches")
    before = [_scrape(store, node) for node in (follower, leader)]
    client.watch(key=b"counted")
    for node in (follower, leader):
        own = store.connect(node)
        for number in range(5):
            revision = own.put(b"counted/%d" % number)
            own.call("KV/Range", key=b"counted/0")
            own.call("KV/Range", key=b"counted/0")
    assert _refusal(client, "KV/Range", key=b"a", revision=revision + 1)
    client.compact(revision)
    client.call("KV/Range", key=b"a")  # The follower has then applied the compaction.
    after = [_scrape(store, node) for node in (follower, leader)]

    def handled(side, method, code):
        series = (f'grpc_server_handled_total{{grpc_code="{code}",grpc_method="{method}",'
                  'grpc_service="etcdserverpb.KV",grpc_type="unary"}')
        return after[side][series] - before[side][series]
    counts = [handled(0, "Put", "OK"), handled(0, "Range", "OK"), handled(0, "Range", "OutOfRange"),
              handled(1, "Put", "OK"), handled(1, "Range", "OK")]
    assert counts == [5, 11, 1, 5, 10], counts
    status = client.call("Maintenance/Status")
    wanted = {"etcd_server_has_leader": 1, "etcd_server_is_leader": 0, watches: 1, streams: 1,
              "etcd_debugging_mvcc_current_revision": revision,
              "etcd_debugging_mvcc_compact_revision": revision,
              "etcd_debugging_mvcc_keys_total":
                  client.call("KV/Range", key=b"\0", range_end=b"\0", count_only=True).count,
              "etcd_server_quota_backend_bytes": status.dbSizeQuota,
              "etcd_server_proposals_pending": 0,
              f'etcd_server_id{{server_id="{status.header.member_id:x}"}}': 1}

    def shown():
        page = _scrape(store, follower)
        return {series: page.get(series) for series in wanted}
    until(lambda: shown() == wanted, lambda: f"{wanted} in {shown()}", 10)
    until(lambda: _scrape(store, follower)["etcd_mvcc_db_total_size_in_bytes"]
          == client.call("Maintenance/Status").dbSize, "the size of the status", 10)
    assert after[1]["etcd_server_is_leader"] == 1
    return f"the counts {counts}, and {len(wanted) + 2} gauges"


def equal_members_have_equal_hashes(store, _):
    clients = [store.connect(node) for node in range(store.count)]
    compacted, first, last = (clients[0].put(b"hashed", value) for value in (b"1", b"2", b"3"))
    clients[0].compact(compacted)
    hashes = []
    for client in clients:
        client.call("KV/Range", key=b"hashed")  # The member has then applied the compaction.
        answers = [client.call("Maintenance/HashKV", revision=one) for one in (first, last)]
        hashes.append([(one.hash, one.hash_revision, one.compact_revision) for one in answers])
    assert hashes[0] == hashes[1] == hashes[2] and hashes[0][0][0] != hashes[0][1][0], hashes
    assert [one[1:] for one in hashes[0]] == [(first, compacted), (last, compacted)], hashes
    for revision, why in ((2, "has been compacted"), (last + 1000, "is a future revision")):
        refusal = _refusal(clients[1], "Maintenance/HashKV", revision=revision)
        assert refusal == (grpc.StatusCode.OUT_OF_RANGE, "mvcc: required revision " + why), refusal
    return hashes[0]


def the_leader_moves_and_stays(store, _):
    leader, follower, _ = store.roles()
    target = store.connect(follower).call("Maintenance/Status").header.member_id
    changes = "etcd_server_leader_changes_seen_total"
    before = _scrape(store, leader)[changes]
    refusals = [_refusal(store.connect(follower), "Maintenance/MoveLeader", targetID=target),
                _refusal(store.connect(leader), "Maintenance/MoveLeader", targetID=12345)]
    assert refusals == [(grpc.StatusCode.FAILED_PRECONDITION, why)
                        for why in ("not leader", "bad leader transferee")], refusals
    client = store.connect(leader)
    client.call("Maintenance/MoveLeader", targetID=target)
    ends = time.monotonic() + 15  # A balancer would have acted by then.
    while time.monotonic() < ends:
        assert client.call("Maintenance/Status").leader == target
        time.sleep(0.5)
    assert _scrape(store, leader)[changes] == before + 1
    assert _scrape(store, follower)["etcd_server_is_leader"] == 1
    return f"from node {leader} to node {follower}"


def a_lost_member_raises_its_alerts(store, prometheus):
    store.kill(store.roles()[0])
    return _await_faults(prometheus, {"MemberNotScraped", "MemberNotReached"})


def a_leader_without_followers_raises_the_alert_of_no_leader(store, prometheus):
    _await_faults(prometheus, set())
    for node in store.roles()[1:]:
        store.kill(node)
    return _await_faults(prometheus, _FAULTS - {"QuotaFull"})


def a_full_quota_raises_its_alerts(store, prometheus):
    _await_faults(prometheus, set())
    client = store.connect()

    def is_refused():
        return _refusal(client, "KV/Put", key=b"large", value=bytes(200_000))
    while not (refusal := is_refused()):
        time.sleep(0.02)
    assert refusal == (grpc.StatusCode.RESOURCE_EXHAUSTED, "mvcc: database space exceeded"), refusal
    until(lambda: is_refused() and "CallsFail" in _firing(prometheus), "the alert CallsFail", 90)
    return _await_faults(prometheus, {"QuotaFull"})


CASES = [a_sound_cluster_raises_no_alert, the_metrics_agree_with_the_calls,
         equal_members_have_equal_hashes, the_leader_moves_and_stays,
         a_lost_member_raises_its_alerts, a_leader_without_followers_raises_the_alert_of_no_leader,
         a_full_quota_raises_its_alerts]
