"""Endpoints that lead to different clusters [L-37].

All nodes pass the question to the real server. A stranger then puts another id into the refusal.
"""

import re

import grpc

from tests.clients import faults
from tests.clients.driver import error_of
from tests.clients.scenarios.addresses import behind_name
from tests.clients.scene import same, scenario, until

QUESTION = "Auth/WhoAmI"
THEIRS = str(2**63 + 1)


def tell(strangers=(), delay=0):
    """A library waits the longer for the other answers, the later the first one comes."""
    def fault(call):
        ask = call.node.upstream.unary_unary("/rasputin.auth.v1.AuthService/WhoAmI")
        refusal = ask.future(b"", metadata=[("rasputin-cluster", call.cluster)]).exception()
        same(refusal.code(), grpc.StatusCode.OUT_OF_RANGE)
        message = refusal.details()
        if call.node in strangers:
            message = re.sub(r"(?<=answers, )\d+", THEIRS, message)
        call.ended.wait(delay)
        return faults.refuse("HISTORY_GONE", message=message)(call)
    return fault


def check_refuses_all(s):
    write = dict(op="set", key=s.key, value=b"v")
    error = s.refused("FAILED_PRECONDITION", "lock", key=s.key, holder=b"me", wait_ms=0)
    assert "different clusters" in error.message and THEIRS in error.message, error
    s.refused("FAILED_PRECONDITION", **write)
    s.check_refused("FAILED_PRECONDITION", s.call("pipeline", operations=[write])[0])
    return error


def requests(s):
    return [call for call in s.calls() if call.name != QUESTION and "Health" not in call.name]


@scenario
def endpoints_of_different_clusters_get_no_request_until_they_agree(s):
    s.always(QUESTION, tell(s.nodes[:1], delay=1))
    s.refused("FAILED_PRECONDITION", "get", key=s.key)
    s.always(QUESTION, tell(s.nodes[:1]))
    error = check_refuses_all(s)
    assert s.nodes[0].address in error.message, error
    same(requests(s), [])
    # The stranger has joined the others, or they were all replaced.
    s.always(QUESTION, tell(s.nodes, delay=1))
    s.call("set", key=s.key, value=b"v")


@scenario
def the_addresses_of_a_name_must_lead_to_one_cluster(s):
    s.always(QUESTION, tell(s.nodes[:1], delay=1))
    s.connect(endpoints=[behind_name(s, "nodes.test", [node.address for node in s.nodes])[0]])
    s.refused("FAILED_PRECONDITION", "set", key=s.key, value=b"v")
    same(requests(s), [])


@scenario
def an_endpoint_that_answers_later_must_lead_to_the_same_cluster(s):
    ours, late = s.nodes[:2]
    s.always(QUESTION, tell([late]))
    late.relay.close()
    s.connect([ours, late])
    s.call("set", key=s.key, value=b"v")
    ours.relay.close()
    late.relay.open()
    # A write could still take the connection that was cut, and its outcome would be unknown.
    s.refused("FAILED_PRECONDITION", "get", key=s.key)
    check_refuses_all(s)
    same({call.node for call in requests(s)}, {ours})


@scenario
def a_frozen_or_new_endpoint_fails_no_call_and_is_not_asked_again(s):
    ours, frozen, new = s.nodes
    frozen.relay.stalled = True
    s.always(QUESTION, lambda call: (
        faults.refuse("NOT_INITIALIZED") if call.node is new else tell())(call))
    s.always("Kv/Set", faults.at([new], faults.refuse("NOT_INITIALIZED")))
    s.call("set", key=s.key, value=b"v")

    def questions():
        return [call.node for call in s.calls(QUESTION)].count(ours)
    asked = questions()
    for _ in range(5):
        s.call("set", key=s.key, value=b"v")
    assert 0 < asked == questions(), s.calls()


@scenario
def endpoints_that_are_all_starting_say_so_and_get_no_request(s):
    s.always(QUESTION, faults.refuse("NOT_LEADER", message="the node is starting"))
    write = dict(op="set", key=s.key, value=b"v")

    def says_so():
        error = error_of(s.driver.ask(**write, timeout_ms=1000))
        assert not error.outcome_unknown, error
        return "the node is starting" in error.message
    # The time can also end during a question.
    until(says_so, "the words of a node")
    same(requests(s), [])
    s.always(QUESTION, tell())
    s.call(**write)


@scenario
def a_single_endpoint_is_not_asked_for_its_cluster(s):
    s.connect(s.nodes[:1])
    s.call("set", key=s.key, value=b"v")
    same(s.calls(QUESTION), [])


@scenario
def a_client_without_tls_hears_the_refusal_of_its_endpoints(s):
    s.connect(endpoints=[s.add_relay(s.servers.secure).address for _ in range(2)])
    write = dict(op="set", key=s.key, value=b"v")
    s.refused("UNAUTHENTICATED", **write)
    s.check_refused("UNAUTHENTICATED", s.call("pipeline", operations=[write])[0])
