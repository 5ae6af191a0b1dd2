"""Choosing and leaving nodes [L-1] [L-35], and deadlines and cancellation [L-2]."""

import contextlib
import re
import socket
import time

from tests.clients.driver import error_of, result_of
from tests.clients.faults import MESSAGE, at, executed, hang, preceded, refuse
from tests.clients.proxy import Call
from tests.clients.scene import same, scenario, until


@scenario
def begins_at_a_random_node(s):
    first = s.node_in_use()
    for _ in range(25):
        s.connect()
        if s.node_in_use() is not first:
            return
    raise AssertionError("26 clients began at the same node")


@scenario
def stays_with_its_node(s):
    node = s.node_in_use()
    for _ in range(10):
        s.call("set", key=s.key, value=b"v")
    same({call.node for call in s.calls("Kv/Set")}, {node})


@scenario
def resolves_a_host_name(s):
    s.connect(endpoints=[f"localhost:{s.nodes[0].relay.port}"])
    same(s.node_in_use(), s.nodes[0])


@scenario
def refuses_bad_endpoints(s):
    for endpoints in ([], ["localhost:http"], ["http://localhost:8880"]):
        answer = s.driver.ask("connect", endpoints=endpoints)
        same(error_of(answer if answer.error else s.driver.ask("get", key=s.key)).code,
             "INVALID_ARGUMENT")
    s.connect()


@scenario
def passes_over_dead_nodes(s):
    for node in s.nodes[:2]:
        node.relay.close()
    for _ in range(4):
        s.connect()
        s.call("set", key=s.key, value=b"v")


@scenario
def passes_over_nodes_that_never_greet(s):
    for node in s.nodes[:2]:
        node.relay.stalled = True
    s.connect(timeout_ms=14000)
    s.call("set", key=s.key, value=b"v")


@scenario
def no_node_means_not_executed(s):
    s.nodes[0].relay.stalled = True
    for node in s.nodes[1:]:
        node.relay.close()
    error = s.refused("STORE_UNREACHABLE", "set", key=s.key, value=b"v", timeout_ms=1500)
    same(error.code, "UNAVAILABLE")
    assert all(node.address in error.message for node in s.nodes), error.message


@scenario
def dead_endpoints_do_not_hide_why_a_node_cannot_serve(s):
    for node in s.nodes[1:]:
        node.relay.close()
    s.node_in_use()
    s.always("Kv/Get", refuse("NOT_LEADER", range=dict(range_id=2)))
    # Two of three calls make their last attempt at a dead endpoint.
    for _ in range(4):
        before = len(s.calls("Kv/Get"))
        error = error_of(s.driver.ask("get", key=s.key, timeout_ms=500))
        # On a busy machine an attempt may run out of time.
        late = error.code == "DEADLINE_EXCEEDED" or len(s.calls("Kv/Get")) < before + 2
        assert late or MESSAGE in error.message, error


@scenario
def a_cluster_without_a_majority_says_so_and_names_the_missing_stores(s):
    write = dict(op="set", key=s.key, value=b"v")

    def says_so():
        answers = s.call("parallel", commands=[
            dict(op="get", key=s.key), write, dict(op="transaction", steps=[write])])
        messages[:] = [error_of(answer).message for answer in answers]
        return all(re.search(wanted, message) for message in messages)

    first, second = sorted(s.servers.missing)
    wanted, messages = rf"no majority .* stores {first} .*and {second} .*are missing", []
    s.connect(endpoints=s.servers.without_majority, timeout_ms=2000)
    # On a busy machine an attempt may run out of time.
    until(says_so, messages)


@scenario
def leaves_a_node_that_dies(s):
    node = s.node_in_use()
    node.relay.close()
    s.call("set", key=s.key, value=b"v")
    node.relay.open()
    for _ in range(5):
        s.call("set", key=s.key, value=b"v")
    assert node not in {call.node for call in s.calls("Kv/Set")}


@scenario
def leaves_a_node_that_hangs(s):
    s.connect(attempt_timeout_ms=2000)
    node = s.node_in_use()
    s.always("Kv/Set", at([node], hang))
    s.call("set", key=s.key, value=b"v")
    s.call("set", key=s.key, value=b"v")
    same([call.node for call in s.calls("Kv/Set")].count(node), 1)


@scenario
def a_call_on_collections_leaves_a_node_that_hangs(s):
    s.connect(timeout_ms=8000, attempt_timeout_ms=1500)
    hung = []  # This is the node that gets the first call.

    def hang_at_first_node(call):
        hung.append(call.node)
        return at(hung[:1], hang)(call)
    for name in ("Collection/ListCollections", "Collection/CreateCollection"):
        s.always(name, hang_at_first_node)
    s.call("create_collection", collection=s.prefix[:-1].decode(), type="kv")


@scenario
def leaves_a_connection_that_loses_all_bytes(s):
    s.connect(attempt_timeout_ms=2000)
    s.node_in_use().relay.stalled = True
    s.call("set", key=s.key, value=bytes(1 << 20))


def node_under_watch(s, attempt_timeout_ms=21000, **options):
    """The attempts outlast the ten seconds for which a busy machine may keep its connection."""
    for node in s.nodes:
        node.serves = True
    s.connect(attempt_timeout_ms=attempt_timeout_ms, **options)
    return s.node_in_use()


@scenario
def leaves_a_frozen_node_before_the_attempt_times_out(s):
    """The next endpoint freezes too, as it does if it is a further address of the same node."""
    first_frozen = s.nodes.index(node_under_watch(s))
    *frozen, healthy = s.nodes[first_frozen:] + s.nodes[:first_frozen]

    def freeze():
        for node in frozen:
            node.relay.stalled = True
    # Transfers that have ended do not hold the library back.
    s.call("cas", key=s.key, value=bytes(100_000), expected_absent=True)
    s.drain("scan", prefix=s.prefix)
    s.call("pipeline", operations=[dict(op="get", key=s.key)])
    s.on("Kv/Set", preceded(freeze))
    s.call("set", key=s.key, value=b"v")
    first, repeat = s.calls("Kv/Set")
    assert repeat.arrived - first.arrived < 20, "the library has waited for the timeout"
    same(repeat.request, first.request)
    same((repeat.node, s.node_in_use()), (healthy, healthy))


@scenario
def stays_with_a_slow_node_that_answers_health_checks(s):
    slow = node_under_watch(s)
    slow.serves, slow.health_checks = False, 0
    s.on("Kv/Set", preceded(lambda: until(lambda: slow.health_checks >= 2, "health checks")))
    s.call("set", key=s.key, value=b"v")
    same([call.node for call in s.calls("Kv/Set")], [slow])
    same(s.node_in_use(), slow)


def check_stays_in_congestion(s, command, later_ones=True):
    """A wrong library leaves after 10 s. A slow machine can only hide that, by delaying it."""
    node = node_under_watch(s, 30000, timeout_ms=90000, silence_timeout_ms=90000)
    with node.relay.congested(later_ones):
        s.driver.send("parallel", commands=[command, dict(op="get", key=s.prefix + b"small")])
        time.sleep(12)
    for answer in result_of(s.driver.receive()):
        result_of(answer)
    same({call.node for call in s.calls() if call.name != "Auth/WhoAmI"}, {node})


@scenario
def stays_on_a_slow_link_with_a_large_request(s):
    check_stays_in_congestion(s, dict(op="set", key=s.key, value=bytes(100_000)))


@scenario
def stays_on_a_slow_link_with_a_large_response(s):
    s.put(s.key, bytes(100_000))
    check_stays_in_congestion(s, dict(op="get", key=s.key), later_ones=False)


@scenario(without=("c", "cpp"))
def stays_on_a_slow_link_with_a_download(s):
    """In C and C++, objects have endpoints and connections of their own."""
    s.call("object_put", collection="object", name=s.key, data=bytes(100_000))
    check_stays_in_congestion(s, dict(op="object_get", collection="object", name=s.key,
                                      path=str(s.folder / "sink")))


@scenario(without=("c", "cpp", "node"))
def stays_on_a_slow_link_with_a_pipeline(s):
    """In C, C++ and Node, a pipeline to an endpoint shares no connection with short calls."""
    check_stays_in_congestion(s, dict(op="pipeline", operations=[dict(op="get", key=s.key)]))


@scenario
def keeps_a_connection_that_was_slow_to_make(s):
    s.connect(endpoints=[s.add_relay(s.nodes[0].address, round_trip=1.6).address])
    s.on("Kv/Set", refuse("DEADLINE_EXCEEDED"))
    s.call("set", key=s.key, value=b"v")
    first, repeat = s.calls("Kv/Set")
    same(repeat.connection, first.connection)


@scenario(without=("go",))
def a_sole_address_gets_a_new_handshake_within_the_default_timeout(s):
    """One timely handshake is enough, so a slow machine gets several tries."""
    with socket.create_server(("127.0.0.1", 0)) as frozen, contextlib.ExitStack() as held:
        frozen.settimeout(60)
        driver = held.enter_context(s.driver.twin())
        driver.call("connect", endpoints=[f"127.0.0.1:{frozen.getsockname()[1]}"],
                    certs_dir=str(s.servers.certs / "root"), timeout_ms=300_000)
        driver.send("get", key=s.key)
        held.enter_context(frozen.accept()[0])

        def comes_soon():
            began = time.monotonic()
            held.enter_context(frozen.accept()[0])
            # After giving up, gRPC and the library may both connect at once.
            return 3 < time.monotonic() - began < 8
        until(comes_soon, "a timely handshake")


@scenario
def leaves_a_node_that_is_cut_off(s):
    for reason in ("STORE_UNREACHABLE", "NOT_LEADER", "DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN"):
        s.connect()
        node = s.node_in_use()
        s.always("Kv/Set", at([node], refuse(reason)))
        s.call("set", key=s.key, value=b"v")
        s.call("set", key=s.key, value=b"v")
        same((reason, [call.node for call in s.calls("Kv/Set")].count(node)), (reason, 1))


@scenario
def calls_that_fail_together_move_on_once(s):
    s.node_in_use()

    def one_after_the_other(call):
        earlier = s.calls("Kv/Set").index(call)
        until(lambda: len(s.calls("Kv/Set")) >= 6 + earlier, "the repeats of the earlier calls")
        return refuse(None, "UNAVAILABLE")(call)
    s.on("Kv/Set", *[one_after_the_other] * 6)
    for answer in s.call("parallel", commands=[dict(op="set", key=s.key, value=b"v")] * 6):
        result_of(answer)
    same(len({call.node for call in s.calls("Kv/Set")}), 2)


@scenario
def asks_each_node_without_a_cluster_once(s):
    s.always("Kv/Set", at(s.nodes[1:], refuse("NOT_INITIALIZED")))
    s.call("set", key=s.key, value=b"v")
    s.connect()
    s.always("Kv/Delete", refuse("NOT_INITIALIZED"))
    s.refused("NOT_INITIALIZED", "delete", key=s.key)
    same(sorted(call.node.address for call in s.calls("Kv/Delete")),
         sorted(node.address for node in s.nodes))


@scenario
def another_service_executes_nothing(s):
    s.always("Kv/Set", refuse(None, "UNIMPLEMENTED"))
    s.refused("UNIMPLEMENTED", "set", key=s.key, value=b"v")


@scenario
def a_node_that_lacks_a_call_or_a_field_must_be_upgraded(s):
    """The refusal of the field has the words of a real node [L-36]."""
    field = ("field 8 of CommitRequest is unknown to this server or has a wrong type: "
             "is the client newer?")
    steps = [dict(op="get", key=s.prefix + name) for name in (b"a", b"b")]
    for code, fault in (("UNIMPLEMENTED", refuse(None, "UNIMPLEMENTED")),
                        ("INVALID_ARGUMENT", refuse("INVALID_ARGUMENT", message=field))):
        s.always("Txn/Commit", fault)
        error = s.refused(code, "transaction", steps=[*steps, dict(op="delete", key=s.key)])
        assert "upgrade the cluster" in error.message and "0.6.0" in error.message, error
    assert all(request.within_run for request in s.requests("Txn/Commit"))


@scenario
def waits_for_its_only_node_to_come_back(s):
    s.connect(s.nodes[:1])
    s.node_in_use().relay.close()
    s.driver.send("set", key=s.key, value=b"v")
    time.sleep(1)
    s.nodes[0].relay.open()
    result_of(s.driver.receive())


@scenario
def an_attempt_has_three_seconds(s):
    s.call("connect", endpoints=[s.nodes[0].address])
    s.node_in_use()
    s.call("set", key=s.key, value=b"v")
    assert 1 < s.calls("Kv/Set")[0].seconds_left <= 3.1, s.calls("Kv/Set")[0].seconds_left


@scenario
def a_write_that_times_out_is_unknown(s):
    s.node_in_use()
    s.always("Kv/Set", executed(hang))
    s.unknown("set", key=s.key, value=b"v", timeout_ms=3000)
    assert s.calls("Kv/Set")[0].seconds_left <= 3.1


@scenario
def a_read_that_times_out_is_not_unknown(s):
    s.node_in_use()
    s.always("Kv/Get", hang)
    s.refused("DEADLINE_EXCEEDED", "get", key=s.key, timeout_ms=3000)


@scenario
def cancelling_ends_the_call_at_the_node(s):
    s.node_in_use()
    s.on("Kv/Set", hang)
    same(s.driver.ask("set", key=s.key, value=b"v", cancel_after_ms=3000), {"cancelled": True})
    assert s.calls("Kv/Set")[0].ended.wait(8), "the call is still open"
    s.call("set", key=s.key, value=b"v")
    _, later = s.requests("Kv/Set")
    same(later.request_id.acked_below, later.request_id.sequence)


@scenario
def cancelling_ends_a_wait_between_attempts(s):
    s.node_in_use()
    s.on("Kv/Get", refuse("OVERLOADED", retry_after_ms=12000))
    began = time.monotonic()
    same(s.driver.ask("get", key=s.key, cancel_after_ms=500), {"cancelled": True})
    assert time.monotonic() - began < 10


@scenario(without=("cpp",))
def a_closed_client_fails_at_once(s):
    s.node_in_use()
    s.call("close")
    began = time.monotonic()
    assert not error_of(s.driver.ask("set", key=s.key, value=b"v")).outcome_unknown
    assert time.monotonic() - began < 10 and not s.calls("Kv/Set")


def begin_far_away(s, near_serves):
    """Returns a distant node, which the client uses, and a near one."""
    far, near = s.nodes[:2]
    far.serves, near.serves = True, near_serves
    endpoints = [s.add_relay(far.address, round_trip=0.3).address, near.address]
    s.connect(endpoints=endpoints)
    s.always("Kv/Get", at([near], refuse("STORE_UNREACHABLE")))
    same(s.node_in_use(), far)
    s.always("Kv/Get", Call.forward)
    near.health_checks = 0
    return far, near


def node_of_a_stale_get(s):
    s.call("get", key=s.key, staleness_ms=5000)
    return s.calls("Kv/Get")[-1].node


@scenario
def stale_gets_move_to_the_nearest_endpoint(s):
    _, near = begin_far_away(s, near_serves=True)
    until(lambda: node_of_a_stale_get(s) is near, "a get at the near node")
    same(s.node_in_use(), near)


@scenario
def stale_scans_move_to_the_nearest_endpoint(s):
    _, near = begin_far_away(s, near_serves=True)

    def scans_nearby():
        s.call("scan", prefix=s.prefix, staleness_ms=5000)
        s.call("next", count=1)
        return s.calls("Kv/Scan")[-1].node is near
    until(scans_nearby, "a scan at the near node")


@scenario
def stale_gets_avoid_a_near_endpoint_that_does_not_serve(s):
    far, near = begin_far_away(s, near_serves=False)
    until(lambda: node_of_a_stale_get(s) and near.health_checks, "a check of the near node")
    same([node_of_a_stale_get(s) for _ in range(2)], [far, far])
