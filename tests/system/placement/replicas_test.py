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
ZONES = [f"--locality=zone={zone}" for zone in "abca"]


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
        self.assertNotIn("far", [one["name"] for one in self.ask("collection ls")])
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

    def await_leader(self, key, stores):
        """Returns the id of the key's range in the collection `orders`."""
        def report():
            done = self.run_command("explain --collection orders --output=json", key, code=None)
            return json.loads(done.stdout) if done.returncode == 0 else {}
        until(lambda: report().get("leader_store_id") in stores, lambda: f"{stores} in {report()}")
        return self.ask("range ls --collection orders")[0]["range_id"]

    def test_leaders_follow_a_preference_and_the_commands_tell_of_it(self):
        self.start(3, ZONES)
        for wrong in ("zone", "zone=a,zone=b", "zone=<a>", "zone=a --require zone=b"):
            refused = self.run_command(f"collection create x --prefer-leaders {wrong}", code=None)
            self.assertNotEqual(refused.returncode, 0)
            self.assertRegex(refused.stderr, b"prefer-leaders|leader_labels")
        created = self.run_command("collection create orders --prefer-leaders zone=x")
        self.assertIn(b"no store has zone=x", created.stderr)
        self.await_doctor("orders prefers leaders with zone=x, which no store has.")
        for store, zone in ((2, "b"), (3, "c")):
            self.ask(f"collection update orders --prefer-leaders zone={zone}")
            range_id = self.await_leader("k", {store})
        self.assertEqual(self.ask("collection update orders --require none")["options"]
                         ["leader_labels"], {"zone": "c"})
        self.assertIn(b"prefers leaders with zone=c",
                      self.run_command("explain k --collection orders").stdout)
        self.assertNotIn("leader_labels",
                         self.ask("collection update orders --prefer-leaders none")["options"])
        until(lambda: b"update orders --prefer-leaders" in
              self.run_command("lease transfer", range_id, 1).stderr, "a note")

    def test_leaders_return_after_a_transfer_a_drain_and_a_crash(self):
        self.start(3, ZONES)
        self.ask("collection create orders --prefer-leaders zone=c")
        range_id = self.await_leader("k", {3})
        self.assertIn(b"will undo this", self.run_command("lease transfer", range_id, 1).stderr)
        self.await_leader("k", {3})
        self.ask("range split m --collection orders")
        self.run_command("store drain 3 --wait")
        self.await_doctor("store 3 is silent, drained or leaving")
        self.run_command("store undrain 3")
        for key in "kz":
            self.await_leader(key, {3})
        self.cluster.kill(2)
        self.await_leader("k", {1, 2})
        self.cluster.start(2, flags=ZONES[2:3])
        for key in "kz":
            self.await_leader(key, {3})

    def test_a_restore_keeps_a_preference_that_the_cluster_cannot_meet(self):
        self.start(1, ZONES)
        backup = os.path.join(self.cluster.folder, "backup")
        self.ask("collection create orders --prefer-leaders zone=a")
        self.ask("kv set k v --collection orders")
        self.run_command("backup", backup)
        self.start(1)
        self.run_command("restore", backup)
        self.assertEqual(self.ask("kv get k --collection orders")["value"], "v")
        self.await_doctor("orders prefers leaders with zone=a, which no store has.")

    def test_a_node_without_a_replica_takes_stale_reads_to_its_own_zone(self):
        self.start(4, ZONES, flags=["--placement=false"])
        (holder,) = self.stores_of("default") & {1, 4}
        self.ask("lease transfer 2 2")
        self.ask("kv set k v")

        def read():
            self.cluster.check("kv", "get", "k", "--stale=1h", code=None,
                               endpoints=self.cluster.endpoint(4 - holder))
            return self.cluster.metrics(holder - 1).get("rasputin_follower_reads_total")
        until(read, "a read at the follower")
        self.cluster.kill(holder - 1)
        self.cluster.check("kv", "get", "k", "--stale=1h",
                           endpoints=self.cluster.endpoint(4 - holder))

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
