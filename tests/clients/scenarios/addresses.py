"""One name or one address for all nodes [L-1]."""

import time

from tests.clients import hosts
from tests.clients.driver import error_of, result_of
from tests.clients.faults import at, hang, refuse
from tests.clients.scene import NotPermitted, same, scenario

CUT_OFF = refuse("STORE_UNREACHABLE")


def behind_name(s, name, targets):
    if not hosts.permitted():
        raise NotPermitted
    return s.behind_name(name, targets)


def connect_by_name(s, **options):
    endpoint, _ = behind_name(s, "nodes.test", [node.address for node in s.nodes])
    s.connect(endpoints=[endpoint], **options)


def set_in_a_pipeline(s):
    (answer,) = s.call("pipeline", operations=[dict(op="set", key=s.key, value=b"v")])
    result_of(answer)


@scenario
def each_address_of_a_name_is_an_endpoint(s):
    connect_by_name(s)
    node = s.node_in_use()
    s.always("Kv/Set", at([node], CUT_OFF))
    s.call("set", key=s.key, value=b"v")
    s.call("set", key=s.key, value=b"v")
    same([call.node for call in s.calls("Kv/Set")].count(node), 1)
    for serving in s.nodes:
        s.always("Kv/Pipeline", at(set(s.nodes) - {serving}, CUT_OFF))
        set_in_a_pipeline(s)


@scenario
def asks_each_address_of_a_name_without_a_cluster_once(s):
    connect_by_name(s)
    s.always("Kv/Delete", refuse("NOT_INITIALIZED"))
    s.refused("NOT_INITIALIZED", "delete", key=s.key)
    same(sorted(call.node.address for call in s.calls("Kv/Delete")),
         sorted(node.address for node in s.nodes))


@scenario
def leaves_a_paused_address_of_a_name(s):
    connect_by_name(s, attempt_timeout_ms=700)
    s.node_in_use().relay.stalled = True
    s.call("set", key=s.key, value=b"v", timeout_ms=9000)


@scenario
def a_name_is_resolved_again(s):
    old, new = s.nodes[:2]
    endpoint, (relay,) = behind_name(s, "moving.test", [old.address])
    s.connect(endpoints=[endpoint])
    same(s.node_in_use(), old)
    s.add_relay(new.address, host="127.0.0.6", port=relay.port)
    s.driver.hosts.point({"moving.test": ["127.0.0.6"]})
    s.always("Kv/Set", at([old], CUT_OFF))
    s.call("set", key=s.key, value=b"v")


@scenario
def a_name_does_not_lead_to_a_host_with_the_same_alias(s):
    other, own = s.nodes[:2]
    endpoint, _ = behind_name(s, "shared.test", [other.address, own.address])
    s.connect(endpoints=[endpoint.replace("shared", "own")])
    same(s.node_in_use(), own)


@scenario
def the_addresses_of_a_name_need_a_certificate_for_the_name(s):
    def write_at(endpoint):
        s.connect(endpoints=[endpoint], certs_dir=str(s.servers.certs / "root"))
        return s.driver.ask("set", key=s.key, value=b"v")
    result_of(write_at(behind_name(s, "nodes.test", [s.servers.secure] * 3)[0]))
    # The certificate has the second address of this name. The first is closed, as ::1 often is.
    endpoint, relays = behind_name(s, "stranger.test", [s.servers.secure] * 2)
    relays[0].close()
    began = time.monotonic()
    error = error_of(write_at(endpoint))
    assert time.monotonic() - began < 25 and not error.outcome_unknown, error
    assert "TLS" in error.message or "certificate" in error.message, error


@scenario
def a_balancer_is_asked_for_another_node(s):
    first, second, third = s.nodes
    balancer = s.add_relay(first.address)
    s.connect(endpoints=[balancer.address], attempt_timeout_ms=1200)
    s.node_in_use()
    balancer.target_port = second.relay.port
    s.always("Kv/Set", at([first], CUT_OFF))
    s.call("set", key=s.key, value=b"v")

    def cut_off(call):
        balancer.target_port = third.relay.port
        return CUT_OFF(call)
    s.always("Kv/Pipeline", at([first, second], cut_off))
    set_in_a_pipeline(s)

    def paused(call):
        balancer.target_port = first.relay.port
        call.node.relay.stalled = True
        return hang(call)
    s.always("Kv/Delete", at([second, third], paused))
    s.call("delete", key=s.key)
