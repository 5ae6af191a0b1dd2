"""Calls that wait: many of them [L-12], and at a long distance [L-13]."""

import re
import threading

import clusters

from tests.clients import faults, servers
from tests.clients.driver import result_of
from tests.clients.scene import same, scenario, until

WATCH, SCAN, RENEW = "Change/Watch", "Kv/Scan", "Lease/KeepAlive"


@scenario
def waiting_calls_and_scans_leave_room_for_renewals(s):
    streams_max, released = 8, threading.Event()

    def held(call):
        released.wait()
        if call.name == SCAN:
            return [call.response_type(count=1, read_version=2)]
        return [call.response_type(changed=True, version=2)]
    s.connect([s.add_node(streams_max=streams_max)], timeout_ms=60000, attempt_timeout_ms=30000,
              silence_timeout_ms=30000)
    s.node_in_use()
    s.always(WATCH, held)
    s.always(SCAN, held)
    s.call("lease_grant", ttl_ms=6000)
    s.driver.send("parallel", commands=[
        dict(op="wait_for_change", key=s.key), dict(op="count", prefix=s.prefix)] * 2 * streams_max)
    try:
        until(lambda: len(s.calls(WATCH) + s.calls(SCAN)) >= streams_max, "a full connection")
        earlier = len(s.calls(RENEW))
        until(lambda: len(s.calls(RENEW)) > earlier, "a renewal")
    finally:
        released.set()
    answers = [result_of(answer) for answer in result_of(s.driver.receive())]
    assert all(wait.changed for wait in answers[::2])
    same({scan["count"] for scan in answers[1::2]}, {1})
    same({call.connection for call in s.calls(WATCH) + s.calls(SCAN)} &
         {call.connection for call in s.calls("Lease/Grant") + s.calls(RENEW)}, set())
    s.call("lease_revoke")


@scenario
def more_calls_wait_than_a_connection_takes(s):
    flags, count = ["--connection-streams-max=500", "--autopilot=false"], 520
    with servers.Cluster(s.folder, nodes=1, flags=flags) as node:
        def all_wait():
            page = clusters.read_page(node.http_ports[0], "/metrics") or ""
            return re.search(rf"^rasputin_watches {count}$", page, re.MULTILINE)
        s.connect(endpoints=node.endpoints, timeout_ms=200000, attempt_timeout_ms=100000,
                  silence_timeout_ms=100000)
        after = s.call("set", key=s.key, value=b"v").version
        s.driver.send("parallel",
                      commands=[dict(op="wait_for_change", key=s.key, after=after)] * count)
        until(all_wait, f"{count} watches at the node", pause=0.1)
        node.cli("kv", "set", s.key.decode(), "new")
        assert all(result_of(answer).changed for answer in result_of(s.driver.receive()))


@scenario
def a_limit_of_waiting_calls_is_refused_with_its_message(s):
    for name in (WATCH, "Change/Subscribe"):
        s.always(name, faults.refuse("OVERLOADED"))
    for answer in (s.driver.ask("wait_for_change", key=s.key),
                   s.drain_to_error("subscribe", prefix=s.prefix)[1]):
        assert faults.MESSAGE in s.check_refused("OVERLOADED", answer).message


@scenario
def waiting_calls_work_at_a_distance(s):
    # A deletion by another scenario in the same range could end a wait [T-23].
    own = dict(collection=s.prefix[:-1].decode())
    s.call("create_collection", type="kv", **own)
    s.call("set", key=s.key, value=b"a", **own)
    version = s.call("snapshot", prefix=s.prefix, **own).version
    stream = dict(collection="log", stream=s.prefix, partition=0)
    s.connect(endpoints=[s.add_relay(s.servers.plain, round_trip=0.4).address])
    times = [3000, 100]
    *waits, granted = s.call("parallel", commands=[
        *(dict(op="wait_for_change", key=s.key, after=version, wait_ms=ms, **own) for ms in times),
        dict(op="lease_grant", ttl_ms=9000)])
    result_of(granted)
    for quiet in map(result_of, waits):
        assert not quiet.changed and quiet.version >= version, quiet

    s.call("watch", key=s.key, **own)
    same(s.take(1)[0].value, b"a")
    s.direct.ok("KvService/Set", key=s.key, value=b"b", **own)
    same(s.take(1)[0].value, b"b")

    s.call("subscribe", prefix=s.prefix, after_version=version, **own)
    same(until(lambda: s.take(1)[0].changes, "the change")[0].value, b"b")

    s.call("log_read", follow=True, from_offset=0, **stream)
    s.direct.ok("LogService/Append", records=[dict(value=b"r")], **stream)
    same(s.take(1)[0].value, b"r")
    same(s.call("lease_lost", wait_ms=0), False)
    s.call("lease_abandon")
