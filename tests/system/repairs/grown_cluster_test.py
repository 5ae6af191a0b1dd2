#!/usr/bin/python3
"""Accidents of a cluster whose founders know less than the nodes that have joined.

Node N begins with store N + 1.
"""

import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until


class GrownClusterTest(unittest.TestCase):
    def found(self, seeds, *flags, tls=False):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(
            nodes.Nodes(self.folder, None, 6, [*nodes.FLAGS, *flags]))
        self.cluster.seeds = range(seeds)
        if tls:
            self.cluster.use_tls()
        self.cluster.start_cluster()
        return self.cluster

    def start(self, *some):
        for node in some:
            self.cluster.start(node)
            self.cluster.await_page(node, "readyz")

    def ask(self, node, *words, code=0):
        done = self.cluster.check(*words, code=code, endpoints=self.cluster.endpoint(node))
        return (done.stdout + done.stderr).decode()

    def ranges(self, *words):
        return json.loads(self.cluster.check("range", "ls", "--output=json", *words).stdout)

    def grow_to_three(self):
        self.start(1, 2)
        until(lambda: {len(one["replicas"]) for one in self.ranges()} == {3})

    def copy(self, node):
        self.cluster.stop(node)
        shutil.copytree(self.cluster.storage(node), self.folder / "copy")
        self.start(node)

    def put_back(self, node):
        def has_reported():
            return self.cluster.metrics(node).get("rasputin_log_syncs_total", 0) > syncs + 5
        syncs = self.cluster.metrics(node)["rasputin_log_syncs_total"]
        until(has_reported)
        self.cluster.stop(node)
        shutil.rmtree(self.cluster.storage(node))
        (self.folder / "copy").rename(self.cluster.storage(node))
        self.cluster.start(node)

    def expect_rollback(self, node):
        until(lambda: self.cluster.ended(node) is not None, self.cluster.log_tails)
        self.assertIn("went back in time", (self.cluster.storage(node) / "DAMAGED").read_text())

    def test_a_copy_from_before_the_others_joined_does_not_serve(self):
        cluster = self.found(1, tls=True)
        self.ask(0, "kv", "set", "color", "red")
        self.copy(0)
        self.grow_to_three()
        self.ask(0, "kv", "set", "color", "green")
        self.put_back(0)
        self.expect_rollback(0)
        self.assertIn("green", self.ask(1, "kv", "get", "color"))
        cluster.seeds = range(3)
        cluster.kill(0)
        cluster.start(0)
        cluster.await_page(0, "readyz", 503, "choose a side")
        cluster.stop(0)
        (cluster.storage(0) / "DAMAGED").write_text("")
        self.start(0)
        self.assertIn("green", self.ask(0, "kv", "get", "color"))

    def test_the_rollback_of_a_store_that_shares_no_range_is_noticed(self):
        self.found(1, "--first-replicas=1", "--placement=false")
        self.start(1)
        default = self.ranges("--collection=default")[0]["range_id"]
        self.ask(0, "range", "replicas", default, "replace", 1, 2)
        self.copy(1)
        self.ask(0, "kv", "set", "color", "green")
        self.put_back(1)
        self.expect_rollback(1)
        self.assertIn("no other store has", (self.cluster.storage(1) / "DAMAGED").read_text())

    def test_init_founds_nothing_at_a_founder_without_its_disk(self):
        cluster = self.found(1)
        self.grow_to_three()
        cluster.stop(0)
        cluster.storage(0).rename(self.folder / "unmounted")
        cluster.start(0)
        self.assertIn("mount its disk", self.ask(0, "cluster", "init", code=4))
        self.assertIn("existed already", self.ask(1, "cluster", "init"))
        self.assertFalse((cluster.storage(0) / "log/MANIFEST").exists())

    def test_a_node_with_a_cluster_of_its_own_does_not_serve_beside_its_seed(self):
        cluster = self.found(1)
        cluster.start(1, flags=[f"--seed-peers={cluster.peer_endpoint(1)}"])
        self.ask(1, "cluster", "init")
        cluster.stop(1)
        cluster.start(1)
        self.assertEqual(cluster.process(1).wait(60), 1)
        self.assertIn("set this one aside to join it", cluster.said(1))

    def test_a_copy_of_its_running_seed_does_not_start(self):
        cluster = self.found(1)
        self.copy(0)
        cluster.stop(0)  # The original moves, as if both had been at localhost in an image.
        cluster.peer_ports[0] = cluster.peer_ports[2]
        self.start(0)
        cluster.start(1, flags=[f"--storage-dir={self.folder}/copy"])
        self.assertEqual(cluster.process(1).wait(60), 1)
        self.assertIn("must not be used by two nodes", cluster.said(1))

    def test_a_recovery_keeps_the_stores_and_collections_that_the_meta_range_has_missed(self):
        cluster = self.found(3, "--placement=false")
        self.ask(0, "collection", "create", "orders")
        self.ask(0, "collection", "create", "events", "--type=log", "--retention=1h")
        cluster.stop(0)
        cluster.seeds = range(1, 3)
        self.start(3, 4)
        self.ask(1, "collection", "drop", "orders", "--yes")
        self.ask(1, "collection", "create", "orders", "--history=3h")
        self.move_to_newcomers("orders")
        self.ask(1, "kv", "set", "--collection=orders", "key", "value")
        self.ask(1, "collection", "update", "events", "--retention=9h", "--yes")
        self.lose_two_founders()
        self.assertIn("value", self.ask(0, "kv", "get", "--collection=orders", "key"))
        self.assertRegex(self.ask(0, "collection", "describe", "orders"), r"history +3h")
        self.assertRegex(self.ask(0, "collection", "describe", "events"), r"retention +9h")
        listed = json.loads(self.ask(0, "store", "ls", "--output=json"))
        self.assertEqual([one["store_id"] for one in listed], [1, 2, 3, 4, 5])

    def test_a_recovery_frees_a_lock_whose_lease_it_has_missed_and_keeps_ports_apart(self):
        self.found(3, "--placement=false")
        self.grant()
        self.ask(0, "collection", "create", "locks")
        for slot, name in enumerate(("old", "new")):
            self.ask(0, "collection", "create", name, "--type=etcd", f"--slot={slot}")
        self.start(3, 4)
        self.move_to_newcomers("locks")
        self.cluster.stop(0)
        self.ask(1, "kv", "set", "--collection=locks", "job", "me", "--lease", self.grant())
        self.ask(1, "collection", "update", "old", "--slot=2")
        self.ask(1, "collection", "update", "new", "--slot=0")
        self.lose_two_founders()
        # A restore that the survivor had missed would have raised it by the clock.
        self.assertRegex(self.ask(3, "collection", "describe", "new"), r"revision +\d{13}")
        until(lambda: "job" not in self.ask(3, "kv", "scan", "--collection=locks"))
        self.assertRegex(self.ask(3, "collection", "describe", "new"), r"slot +0")
        self.assertRegex(self.ask(3, "collection", "describe", "old"), r"slot +2")

    def test_a_recovery_does_not_bring_a_released_lock_back(self):
        self.found(3, "--placement=false")
        ended, living = self.grant(), self.grant()
        self.ask(0, "kv", "set", "released", "me", "--lease", ended)
        self.ask(0, "kv", "set", "held", "me", "--lease", living)
        self.start(3, 4)
        self.move_to_newcomers("@client-leases")
        self.cluster.stop(0)
        self.ask(1, "client-lease", "revoke", ended)
        self.lose_two_founders()
        self.assertNotIn("released", self.ask(3, "kv", "scan"))
        self.assertIn("held", self.ask(3, "kv", "scan"))

    def grant(self):
        return self.ask(1, "client-lease", "grant", "1h").strip()

    def move_to_newcomers(self, collection):
        moved = next(one for one in self.ranges() if one["collection"] == collection)
        stores = {one["store_id"] for one in moved["replicas"]}
        for old, new in zip(sorted(stores - {4, 5}, reverse=True), sorted({4, 5} - stores)):
            self.ask(1, "range", "replicas", moved["range_id"], "replace", old, new)

    def lose_two_founders(self):
        cluster = self.cluster
        self.ask(1, "collection", "create", "last")
        for node in 3, 4:
            until(lambda n=node: b"last" in (cluster.storage(n) / "STORES").read_bytes())
        for node in 1, 2, 3, 4:
            cluster.kill(node)
        survivors = 0, 3, 4
        for node in survivors:
            self.recover(node, "inspect", f"--report={self.folder}/report{node}")
        for node in survivors * 2:
            self.recover(node, "lost-majority", "--lost-stores=2,3",
                         "--accept-loss-of-acknowledged-writes",
                         "--reports=" + ",".join(f"{self.folder}/report{n}" for n in survivors))
        for node in survivors:
            cluster.start(node)

    def recover(self, node, *words):
        subprocess.run([self.cluster.programs.rasputind, "recover", *words,
                        f"--storage-dir={self.cluster.storage(node)}"],
                       check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    network.main()
