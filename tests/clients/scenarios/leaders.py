"""Addresses that nodes name, which may lead to another cluster [L-17] [L-18].

The proxies ignore the cluster's id in a call, as the nodes of early releases do.
"""

import time

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scene import same, scenario, until

LOOKUP = "Directory/LookupRange"
UNROUTED = ("python", "node", "ruby")
UNTOLD = 0  # Nodes up to version 0.3.0 tell no id.
OURS, THEIRS = 2**63 + 1, 2


def name_leader(s, address, clusters, followers=()):
    """Lets all nodes name the leader at this address. `clusters` has the id of each node."""
    def fault(call):
        for response in call.forward():
            response.cluster_id = clusters[call.node]
            response.stores[0].client_address = address
            response.route.leader_store_id = response.stores[0].store_id
            for number, follower in enumerate(followers, 100):
                response.stores.add(store_id=number, client_address=follower)
            yield response
    s.always(LOOKUP, fault)


def requests_at(s, node, names=("Kv/Set", "Kv/Get", "Kv/Pipeline", "Kv/Scan", "Txn/Commit")):
    return [call for name in names for call in s.calls(name) if call.node is node]


def write(s):
    s.call("set", key=s.key, value=b"v")


def write_in_a_pipeline(s, count=20):
    for answer in s.call("pipeline", operations=[dict(op="set", key=s.key, value=b"v")] * count):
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
    until(lambda: use_everything(s) or s.language in UNROUTED or lookups() >= wanted, "lookups",
          pause=0.1)
    use_everything(s)


def reach(s, leader):
    until(lambda: write(s) or requests_at(s, leader), "a call at the leader")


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
    if s.language not in UNROUTED:
        name_leader(s, leader.address, clusters)
        s.connect([endpoint], **options)
        reach(s, leader)


@scenario(without=UNROUTED)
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


@scenario(without=UNROUTED)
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


@scenario(without=UNROUTED)
def a_leader_is_checked_again_after_a_reconnect(s):
    endpoint, leader, stranger = s.nodes
    address = s.add_relay(leader.address)
    name_leader(s, address.address, {endpoint: OURS, leader: OURS, stranger: UNTOLD})
    s.connect([endpoint], routing=True)
    reach(s, leader)
    address.target_port = stranger.relay.port
    address.cut()
    use_until_the_next_lookups(s, endpoint)
    same(requests_at(s, stranger), [])


@scenario(without=UNROUTED)
def a_released_leader_is_used_if_it_is_an_endpoint(s):
    s.always(LOOKUP, faults.refuse("NOT_FOUND"))
    s.connect(routing=True)
    used = s.node_in_use()
    leader = next(node for node in s.nodes if node is not used)
    name_leader(s, leader.address, dict.fromkeys(s.nodes, UNTOLD))
    reach(s, leader)


@scenario(without=UNROUTED)
def leaders_are_called_by_default_only_if_an_endpoint_is_no_proxy(s):
    endpoint, leader = s.nodes[:2]
    name_leader(s, leader.address, {endpoint: OURS, leader: OURS})
    s.connect([endpoint], usual_routing=True)
    use_until_the_next_lookups(s, endpoint)
    same(requests_at(s, leader) + requests_at(s, leader, [LOOKUP]), [])
    for host, leader in zip(("127.0.0.1", "localhost"), s.nodes[1:]):
        name_leader(s, leader.address, {endpoint: OURS, leader: OURS},
                    followers=[f"{host}:{endpoint.relay.port}"])
        s.connect([endpoint], usual_routing=True)
        reach(s, leader)
