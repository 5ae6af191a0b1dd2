"""Addresses that nodes name, which may lead to another cluster [L-17] [L-18].

The proxies do not judge the cluster's id in a call, so each scenario says what they answer.
"""

import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scene import same, scenario, until

LOOKUP = "Directory/LookupRange"
UNTOLD = 0
OURS, THEIRS = 2**63 + 1, 2


def name_leader(s, address, clusters, followers=()):
    """Lets all nodes name the leader at this address. `clusters` has the id of each node.

    A follower is an address and the number of that store within its node.
    """
    def fault(call):
        for response in call.forward():
            response.cluster_id = clusters[call.node]
            response.stores[0].client_address = address
            response.route.leader_store_id = response.stores[0].store_id
            for store_id, (follower, number) in enumerate(followers, 100):
                labels = {"rasputin/node": "node:7770", "rasputin/store-number": str(number)}
                response.stores.add(store_id=store_id, client_address=follower,
                                    locality=labels if number > 1 else {})
            yield response
    s.always(LOOKUP, fault)
    return fault


def requests_at(s, node, names=("Kv/Set", "Kv/Get", "Kv/Pipeline", "Kv/Scan", "Txn/Commit")):
    return [call for name in names for call in s.calls(name) if call.node is node]


def write(s):
    s.call("set", key=s.key, value=b"v")


def write_in_a_pipeline(s, count=20):
    operations = [dict(op="set", key=s.key, value=b"v")] * count
    for answer in s.call("pipeline", operations=operations, unordered=True):
        result_of(answer)


def use_everything(s):
    write(s)
    s.call("get", key=s.key)
    write_in_a_pipeline(s)
    s.call("commit", operations=[dict(op="set", key=s.key, value=b"v")])
    same(len(s.drain("scan", prefix=s.prefix)), 1)


def use_until_the_next_lookups(s, endpoint):
    """A library that looks the key up again has made up its mind about the former answer."""
    def lookups():
        return len(requests_at(s, endpoint, [LOOKUP]))
    wanted = lookups() + 2
    until(lambda: use_everything(s) or lookups() >= wanted, "lookups", pause=0.1)
    use_everything(s)


def reach(s, leader):
    until(lambda: write(s) or requests_at(s, leader), "a call at the leader")


@scenario(without=("c", "cpp"))
def a_client_with_few_calls_seeks_no_leader(s):
    s.connect(routing=True)
    for _ in range(20):
        write(s)
    same(s.calls(LOOKUP), [])


@scenario
def a_leaders_address_in_another_cluster_gets_no_request(s):
    endpoint, stranger = s.nodes[:2]
    for ours, theirs in ((OURS, THEIRS), (OURS, UNTOLD), (UNTOLD, UNTOLD)):
        name_leader(s, stranger.address, {endpoint: ours, stranger: theirs})
        s.connect([endpoint], routing=True)
        use_until_the_next_lookups(s, endpoint)
        same(requests_at(s, stranger), [])


@scenario
def a_leaders_certificate_does_not_prove_its_cluster(s):
    endpoint, stranger, leader = (s.add_secure_node() for _ in range(3))
    clusters = {endpoint: OURS, stranger: THEIRS, leader: OURS}
    options = dict(routing=True, certs_dir=str(s.servers.certs / "root"))
    name_leader(s, stranger.address, clusters)
    s.connect([endpoint], **options)
    use_until_the_next_lookups(s, endpoint)
    same(requests_at(s, stranger), [])
    name_leader(s, leader.address, clusters)
    s.connect([endpoint], **options)
    reach(s, leader)


@scenario
def a_leader_gets_the_clusters_id_and_its_refusal_leads_to_the_endpoint(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})
    s.connect([endpoint], routing=True)
    reach(s, leader)
    use_everything(s)
    same({call.cluster for call in requests_at(s, leader)}, {str(OURS)})
    s.always("Kv/Delete", faults.at([leader], faults.refuse("HISTORY_GONE")))
    assert s.call("delete", key=s.key).found
    s.call("delete", key=s.key)
    same([call.node for call in s.calls("Kv/Delete")], [leader, endpoint, endpoint])


@scenario
def a_pipeline_leaves_a_leader_that_refuses_the_clusters_id(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})

    def refuse(call):
        yield call.response_type(results=[
            dict(id=one.id, error=faults.operation_error("HISTORY_GONE"))
            for one in call.request.operations])

    def serve(call):
        if not requests_at(s, leader):
            time.sleep(0.2)  # The library needs time to find and check the leader.
        yield call.response_type(results=[dict(id=one.id, set=dict(version=1))
                                          for one in call.request.operations])
    s.always("Kv/Pipeline", lambda call: (refuse if call.node is leader else serve)(call))
    s.connect([endpoint], routing=True)
    # A pipeline may find its leaders by itself, so it needs more operations than its window takes.
    refused = until(lambda: write_in_a_pipeline(s, 6000) or requests_at(s, leader), "a refusal")
    same({call.cluster for call in refused}, {str(OURS)})


@scenario
def a_node_in_a_leaders_place_gets_no_request_without_the_clusters_id(s):
    endpoint, leader, stranger = s.nodes
    address = s.add_relay(leader.address)
    lookup = name_leader(s, address.address, {endpoint: OURS, leader: OURS})
    refuse = faults.refuse("HISTORY_GONE")
    s.always(LOOKUP, lambda call: (refuse if call.node is stranger else lookup)(call))
    s.always("Kv/Set", faults.at([stranger], refuse))
    s.connect([endpoint], routing=True)
    reach(s, leader)
    address.target_port = stranger.relay.port
    address.cut()
    use_until_the_next_lookups(s, endpoint)
    same({call.cluster for call in requests_at(s, stranger)} - {str(OURS)}, set())


@scenario
def leaders_are_called_by_default_only_if_an_endpoint_is_no_proxy(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})
    s.connect([endpoint], usual_routing=True)
    use_until_the_next_lookups(s, endpoint)
    same(requests_at(s, leader) + requests_at(s, leader, [LOOKUP]), [])
    for host, leader in zip(("127.0.0.1", "localhost"), s.nodes[1:]):
        name_leader(s, leader.address, {endpoint: OURS, leader: OURS},
                    followers=[(f"{host}:{endpoint.relay.port}", 1)])
        s.connect([endpoint], usual_routing=True)
        reach(s, leader)


@scenario
def the_node_of_a_further_store_is_no_proxy(s):
    endpoint, leader = s.nodes[:2]
    port, clusters = endpoint.relay.port, dict.fromkeys(s.nodes, OURS)
    name_leader(s, leader.address, clusters,
                followers=[(f"127.0.0.1:{port + 2}", number) for number in (1, 2, 4, 99999)])
    s.connect([endpoint], usual_routing=True)
    use_until_the_next_lookups(s, endpoint)
    same(requests_at(s, leader), [])
    for host, leader in zip(("127.0.0.1", "localhost"), s.nodes[1:]):
        name_leader(s, leader.address, clusters, followers=[(f"{host}:{port + 2}", 3)])
        s.connect([endpoint], usual_routing=True)
        reach(s, leader)


def split_at(s, middle, low, high):
    """Lets all nodes say that the keys below `middle` have one leader, and the others another."""
    def fault(call):
        for response in call.forward():
            is_low, described = call.request.key < middle, response.route.range
            bound = described.collection_id.to_bytes(8, "big") + middle
            setattr(described, "end_key" if is_low else "start_key", bound)
            described.range_id += 100 * is_low
            response.cluster_id = OURS
            response.route.leader_store_id = response.stores[0].store_id = 100 + is_low
            response.stores[0].client_address = (low if is_low else high).address
            yield response
    s.always(LOOKUP, fault)


def pipelined_keys(s, node):
    return {one.set.key for call in requests_at(s, node, ["Kv/Pipeline"])
            for one in call.request.operations}


# The pipelines of C and C++ have routes of their own, which each new one must learn first.
@scenario(without=("c", "cpp"))
def a_pipeline_has_a_stream_to_each_leader_and_outlasts_a_silent_one(s):
    endpoint, low, high = s.nodes
    keys = [s.prefix + b"a", s.prefix + b"b"]
    split_at(s, keys[1], low, high)

    def write_both():
        operations = [dict(op="set", key=key, value=b"v") for key in keys * 300]
        return list(map(result_of, s.call("pipeline", operations=operations, unordered=True)))
    s.connect([endpoint], routing=True, attempt_timeout_ms=2000)
    until(lambda: write_both() and pipelined_keys(s, low) and pipelined_keys(s, high), "streams")
    same([pipelined_keys(s, low), pipelined_keys(s, high)], [{keys[0]}, {keys[1]}])

    before = len(s.calls("Kv/Pipeline"))

    def ids(node):
        return {(one.set.request_id.client_id, one.set.request_id.sequence)
                for call in s.calls("Kv/Pipeline")[before:] if call.node is node
                for one in call.request.operations}
    s.always("Kv/Pipeline", faults.at([low], faults.executed(faults.hang)))
    # A new pipeline may send to the endpoint until its streams to the leaders are open.
    until(lambda: write_both() and ids(low), "a silent stream")
    same(ids(low) - ids(endpoint), set())
    silent_calls = len(requests_at(s, low))
    write_both()
    same(len(requests_at(s, low)), silent_calls)


# C and C++ send such a read to a follower, or else to the leader.
@scenario(without=("c", "cpp"))
def a_leader_gets_no_read_of_an_older_state(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})
    s.connect([endpoint], routing=True)
    reach(s, leader)
    at = s.call("snapshot", prefix=s.prefix, hold_ms=60000).version
    reads = [dict(at=at), dict(staleness_ms=1000), {}]
    for options in reads:
        s.call("get", key=s.key, **options)
    same([call.node for call in s.calls("Kv/Get")], [endpoint, endpoint, leader])
    s.call("pipeline", operations=[dict(op="get", key=s.key, **one) for one in reads[:2]])
    same({call.node for call in s.calls("Kv/Pipeline")}, {endpoint})


@scenario
def a_further_read_of_a_transaction_goes_to_its_own_leader(s):
    endpoint, low, high = s.nodes
    keys = [s.prefix + b"a", s.prefix + b"b"]
    split_at(s, keys[1], low, high)
    s.connect([endpoint], routing=True)

    def node_of_the_second_read():
        s.call("transaction", steps=[dict(op="get", key=key) for key in keys])
        return [call.node for call in s.calls("Txn/Commit") if call.request.within_run][-1]
    until(lambda: node_of_the_second_read() is high, "a further read at its leader")


@scenario(without=("go", "java", "node", "c", "cpp"))
def a_fork_leaves_the_parent_its_leaders(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})
    s.connect([endpoint], routing=True)
    reach(s, leader)
    answer, = s.call("fork", commands=[dict(op="set", key=s.key, value=b"v")])
    if s.call("hello").fork == "full":
        result_of(answer)
        assert s.calls("Kv/Set")[-1].node is endpoint
    else:
        s.check_refused("FAILED_PRECONDITION", answer)
    until(lambda: write(s) or s.calls("Kv/Set")[-1].node is leader, "a call at the leader")
