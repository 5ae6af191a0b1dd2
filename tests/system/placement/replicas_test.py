#!/usr/bin/python3
"""Checks on which stores collections and system ranges lie, and which losses they survive."""

import json
import os
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

SECRET = "a value that must stay in its region"
PAIRED_HOSTS = [f"127.0.0.{1 + node // 2}" for node in range(6)]
REGIONS = [f"--locality=region={region}" for region in ("us", "us", "eu", "eu", "eu")]


class ReplicasTest(unittest.TestCase):
    def start(self, count, own_flags=(), hosts=(), flags=()):
        """Node N gets store N + 1."""
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.cluster = cluster = self.enterContext(nodes.Nodes(folder, count=count))
        cluster.hosts = list(hosts or cluster.hosts)
        cluster.peer_ports.sort(key=str)
        cluster.flags += flags
        for node in range(count):
            cluster.start(node, flags=own_flags[node:node + 1])
        cluster.initialize()
        for node in range(count):
            cluster.await_page(node, "readyz")

    def run_command(self, command, *words, code=0):
        endpoints = ",".join(map(self.cluster.endpoint, self.cluster.running()))
        return self.cluster.check(*command.split(), *words, code=code, endpoints=endpoints)

    def ask(self, command, *words, code=0):
        return json.loads(self.run_command(command, *words, "--output=json", code=code).stdout)

    def ranges(self):
        """Returns the collection and the stores with a plain voter for each range."""
        return [(one["collection"], {replica["store_id"] for replica in one["replicas"]
                                     if replica["role"] == "voter"})
                for one in self.ask("range ls")]

    def stores_of(self, collection):
        return dict(self.ranges())[collection]

    def await_doctor(self, text):
        def said():
            return self.run_command("doctor", code=None).stdout.decode()
        until(lambda: text in said(), lambda: f"'{text}' in:\n{said()}")

    def problems(self):
        """Leaves out the one that depends on the machine."""
        found = self.ask("doctor", code=None)["problems"]
        return {one["id"] for one in found} - {"disk-nearly-full"}

    def stores_with_secret(self):
        for node in self.cluster.running():
            self.cluster.kill(node)
        return {node + 1 for node in range(self.cluster.count)
                for path in self.cluster.storage(node).rglob("*")
                if path.is_file() and SECRET.encode() in path.read_bytes()}

    def await_lone_store(self, collection):
        def settled():
            (one,) = self.ask("range ls --collection", collection)
            return len(one["replicas"]) == 1 and one["replicas"][0]["store_id"]
        return until(settled, "a single replica")

    def test_a_collection_inherits_nothing_from_one_with_a_single_replica(self):
        self.start(3)
        self.ask("collection create plain")
        self.assertEqual([name for name, _ in self.ranges()], ["(meta)", "default", "plain"])
        self.await_doctor("The cluster can lose 1 node, 0 hosts or 0 zones now.\n")
        self.ask("collection create scratch --replicas 1")
        lone = self.await_lone_store("scratch")
        self.ask("collection create orders --replicas 3")
        self.ask("kv set k v --collection orders")
        self.cluster.kill(lone - 1)
        self.assertEqual(self.stores_of("orders"), {1, 2, 3})
        self.assertEqual(self.ask("kv get k --collection orders")["value"], "v")

    def test_each_type_can_be_created_while_the_newest_collection_is_down(self):
        self.start(3, own_flags=[f"--locality=node={node}" for node in range(3)])
        self.ask("collection create scratch --replicas 1 --require node=2")
        self.assertEqual(self.stores_of("scratch"), {3})
        self.cluster.kill(2)
        for kind in ("log", "object", "timeseries", "etcd"):
            self.ask(f"collection create {kind} --type {kind} --replicas 1 --require node=0")
        self.ask("log append stream record --collection log")
        self.assertIn(b"record", self.run_command("log read stream --collection log").stdout)
        self.assertEqual(self.ask("collection describe etcd")["keyspace"]["revision"], 1)
        lease = self.ask("client-lease grant 2s")["lease_id"]
        self.assertEqual(self.ranges()[-1][1], {1, 2, 3})
        until(lambda: str(lease).encode() not in self.run_command("client-lease ls").stdout,
              "the end of the lease")

    def test_an_update_to_one_replica_does_not_stop_later_creations(self):
        self.start(3)
        self.ask("collection update default --replicas 1")
        self.cluster.kill(self.await_lone_store("default") - 1)
        self.ask("collection create orders")
        self.assertEqual(self.stores_of("orders"), {1, 2, 3})

    def test_values_reach_only_stores_with_the_required_labels(self):
        self.start(5, REGIONS, flags=["--placement=false"])
        self.ask("collection create people --require region=eu")
        self.ask("kv set --collection people k", SECRET)
        self.assertEqual(self.stores_of("people"), {3, 4, 5})
        (people,) = self.ask("range ls --collection people")
        refused = self.run_command(f"range replicas {people['range_id']} add 1", code=4)
        self.assertIn(b"store 1 lacks a label", refused.stderr)

        refused = self.run_command("collection create far --require region=mars", code=4)
        self.assertIn(b"no store has the labels region=mars", refused.stderr)
        self.run_command("kv set --collection far k", SECRET, code=4)
        self.await_doctor("far requires region=mars, which no store has")
        self.ask("collection drop far --yes")
        until(lambda: not self.problems(), self.problems)
        self.assertIn(self.stores_with_secret(), ({3, 4}, {3, 5}, {4, 5}, {3, 4, 5}))

    def test_a_restore_moves_a_collection_that_exists_before_it_fills_it(self):
        self.start(1, REGIONS[2:])
        backup = os.path.join(self.cluster.folder, "backup")
        self.ask("collection update default --require region=eu")
        self.ask("kv set k", SECRET)
        self.run_command("backup", backup)
        self.start(5, REGIONS)
        self.run_command("restore", backup)
        self.assertIn(self.stores_with_secret(), ({3, 4}, {3, 5}, {4, 5}, {3, 4, 5}))

    def test_five_replicas_survive_the_loss_of_two_nodes(self):
        self.start(5)
        self.ask("client-lease grant 1h")
        self.ask("collection create orders --replicas 5")
        self.ask("kv set k v --collection orders")
        self.await_doctor("  1 node, 0 hosts or 0 zones: default\n")
        self.ask("collection update default --replicas 5")
        until(lambda: all(len(stores) == 5 for _, stores in self.ranges()), self.ranges)
        self.await_doctor("The cluster can lose 2 nodes, 0 hosts or 0 zones now.\n")
        for node in (0, 1, 4):
            self.cluster.kill(node)
        self.cluster.start(4)
        self.cluster.await_page(4, "readyz")
        self.cluster.check("kv", "get", "k", "--collection", "orders",
                           endpoints=self.cluster.endpoint(4))
        self.ask("client-lease grant 1h")
        self.run_command("backup", os.path.join(self.cluster.folder, "backup"))
        self.ask("collection create later --replicas 5")
        self.await_doctor("The cluster can lose 0 nodes")

    def test_a_new_cluster_survives_the_loss_of_a_host(self):
        self.start(6, hosts=PAIRED_HOSTS, flags=["--placement=false"])
        self.await_doctor("The cluster can lose 1 node, 1 host or 0 zones now.\n")
        for node in (0, 1):
            self.cluster.kill(node)
        self.ask("kv set k v")
        for node in (3, 5):
            self.cluster.kill(node)
        refused = self.run_command("collection create orders --replicas 5", code=4)
        self.assertIn(b"do not answer (1, 2, 4, 6)", refused.stderr)

    def test_balancing_puts_no_two_replicas_on_one_host(self):
        self.start(6, hosts=PAIRED_HOSTS)
        for key in range(11):
            self.ask(f"range split k{key}")

        def has_moved_replicas():
            ranges = [stores for _, stores in self.ranges()]
            for stores in ranges:
                self.assertEqual(len({(store - 1) // 2 for store in stores}), len(stores), ranges)
            return len(set().union(*ranges)) > 4
        until(has_moved_replicas, "replicas on further stores", seconds=300)
        self.await_doctor("The cluster can lose 1 node, 1 host or 0 zones now.\n")


if __name__ == "__main__":
    network.main()
