"""What a program learns of repeats and outages [L-14] [L-23]."""

import time

from tests.clients import faults
from tests.clients.driver import error_of, result_of
from tests.clients.scenarios.groups import append, join, place
from tests.clients.scene import same, scenario, until


def lines(s, severity=None):
    return [line.message for line in s.call("logged") or [] if severity in (None, line.severity)]


@scenario
def a_repeat_is_logged_without_keys_and_values(s):
    s.connect(observed=True)
    s.node_in_use()
    write = dict(op="set", key=s.key, value=b"secret")
    for name, command in (("Kv/Set", write),
                          ("Kv/Pipeline", dict(op="pipeline", operations=[write]))):
        before = len(lines(s, "debug"))
        s.on(name, faults.broken)
        s.call(**command)
        assert len(lines(s, "debug")) > before, f"the repeat of {name} is not logged"
    same(lines(s, "warning"), [])
    same([line for line in lines(s) if "secret" in line or s.prefix.decode() in line], [])


@scenario
def a_worker_without_a_node_warns_once_also_without_any_set_up(s):
    node = s.nodes[0]
    node.relay.close()
    append(s, 0, b"v")
    s.connect([node], observed=True)
    join(s)
    s.driver.send("next", count=1)
    began = time.monotonic()
    with s.driver.twin() as plain:
        plain.call("connect", endpoints=[node.address])
        plain.call("member", group="other", **place(s))
        plain.send("next", count=1)
        until(lambda: node.address in plain.complaints(), "a warning on the standard error")
    time.sleep(max(began + 5 - time.monotonic(), 0.5))
    node.relay.open()
    same(len(result_of(s.driver.receive())["items"]), 1)
    warnings = lines(s, "warning")
    assert 1 <= len(warnings) <= 1 + (time.monotonic() - began) // 30, warnings
    assert node.address in warnings[0], warnings
    same(len(lines(s, "info")), 1)


@scenario
def calls_that_recover_one_by_one_give_one_warning(s):
    s.connect(observed=True)
    s.node_in_use()
    keys = [s.prefix + b"%d" % number for number in range(4)]

    def recovering(call):
        failing = time.monotonic() - began < 3.5 + 0.5 * keys.index(call.request.key)
        return (faults.refuse("RANGE_MISMATCH") if failing else faults.forward)(call)
    s.always("Kv/Get", recovering)
    s.always("Kv/Pipeline", faults.refuse("RANGE_MISMATCH"))  # [L-42]
    began = time.monotonic()
    for answer in s.call("parallel", commands=[dict(op="get", key=key) for key in keys]):
        result_of(answer)
    assert len(lines(s, "warning")) <= 1 and len(lines(s, "info")) <= 1, lines(s, "warning")


@scenario
def a_lock_without_a_node_is_not_held_by_another(s):
    for node in s.nodes:
        node.relay.close()
    s.connect(timeout_ms=500)
    for campaign in (False, True):
        answer = s.driver.ask("lock", key=s.key, holder=b"me", campaign=campaign, wait_ms=200)
        same(error_of(answer).code, "UNAVAILABLE")


@scenario
def a_lock_that_no_leader_serves_is_not_held_by_another(s):
    s.connect(timeout_ms=3000)
    s.node_in_use()
    s.always("Lock/Acquire", faults.refuse("STORE_UNREACHABLE"))
    same(error_of(s.driver.ask("lock", key=s.key, wait_ms=200)).code, "UNAVAILABLE")


# The interface of C shows no type of gRPC.
@scenario(without=("c",))
def interceptors_see_every_kind_of_call(s):
    s.connect(observed=True)
    s.on("Kv/Set", faults.lose_answer)
    s.call("set", key=s.key, value=b"v")
    same(s.call("get", key=s.key).value, b"v")
    same(len(s.drain("scan", prefix=s.prefix)), 1)
    assert s.call("wait_for_change", key=s.key, after=1, wait_ms=30000).changed
    result_of(s.call("pipeline", operations=[dict(op="get", key=s.key)])[0])
    s.refused("NOT_FOUND", "get", key=s.key, collection="missing")
    for name in ("Kv/Set", "Kv/Get", "Kv/Scan", "Change/Watch", "Kv/Pipeline"):
        same((name, {call.headers.get("x-driver") for call in s.calls(name)}), (name, {"observed"}))
