#!/usr/bin/python3
"""A node with several stores is one service, and loses nothing with any of its processes."""

import json
import os
import pathlib
import shutil
import signal
import socket
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

KEYS = "abcdef"


def lives(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


class StoresTest(unittest.TestCase):
    def make(self, count, stores):
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.cluster = self.enterContext(nodes.Nodes(folder, count=count, stores=stores))
        self.cluster.flags.append("--memory-bytes=2GiB")
        return self.cluster

    def start(self, count, stores):
        self.make(count, stores).start_cluster()
        for key in KEYS:
            self.cluster.check("kv", "set", key, key * 3)
            self.cluster.check("range", "split", key)
        return self.cluster

    def ask(self, *words):
        return json.loads(self.cluster.check(*words, "--output=json").stdout)

    def ids(self, node):
        """Returns the ids of the node's stores, by their numbers."""
        first = self.cluster.client_ports[node]
        ports = {one["store_id"]: int(one["client_address"].rpartition(":")[2])
                 for one in self.ask("store", "ls")}
        return {port - first + 1: store for store, port in ports.items() if 0 <= port - first < 16}

    def voters(self):
        return [{replica["store_id"] for replica in one["replicas"]}
                for one in self.ask("range", "ls")]

    def restart(self, node):
        self.assertEqual(self.cluster.stop(node), 0)
        self.cluster.start(node)
        self.cluster.await_page(node, "readyz")

    def expect_keys(self):
        for key in KEYS:
            self.assertEqual(self.cluster.check("kv", "get", key).stdout.strip(), key.encode() * 3)

    def test_a_store_of_another_cluster_is_refused_and_left_alone(self):
        other = self.make(1, 2)
        other.seeds = range(0)
        other.start(0, flags=["--single-node"])
        other.await_page(0, "readyz")
        self.assertEqual(other.stop(0), 0)
        foreign = other.storage(0) / "store-2"
        cluster = self.make(1, 2)
        cluster.start_cluster()
        self.assertEqual(cluster.stop(0), 0)
        cluster.start(0, flags=[f"--store-dirs={cluster.storage(0) / 'store-2'},{foreign}"])
        self.assertEqual(cluster.process(0).wait(60), 1)
        self.assertIn(f"{foreign} one of cluster", cluster.said(0))
        self.assertFalse((foreign / "LEAVING").exists())

    def test_a_cluster_gains_stores_and_gives_them_up(self):
        cluster = self.start(3, 1)
        cluster.stores = 2
        # Otherwise ranges may move to the first new store before the others have started, and could
        # only go back after ten minutes.
        cluster.check("plan", "pause")
        for node in range(3):
            self.restart(node)
        cluster.check("plan", "resume")
        first, second = ({self.ids(node)[number] for node in range(3)} for number in (1, 2))
        until(lambda: second in (now := self.voters())
              and all(voters in (first, second) for voters in now), lambda: str(self.voters()))
        absent = min((first | second) - self.voters()[0])  # Range 1 may be among those that moved.
        refused = cluster.check("range", "replicas", 1, "add", absent, code=None)
        self.assertIn(b"of the same node", refused.stderr)

        cluster.stores = 1
        self.assertEqual(cluster.stop(0), 0)
        cluster.start(0)
        until(lambda: "store-given-up" in cluster.said(0), cluster.log_tails)
        self.assertFalse((cluster.storage(0) / "store-2/state").exists())
        cluster.await_page(0, "readyz")
        self.assertEqual(list(self.ids(0)), [1])
        self.restart(0)
        self.assertEqual(cluster.children(0), {})
        self.expect_keys()

    def test_a_broken_disk_stops_only_its_own_store(self):
        cluster = self.start(3, 2)
        cluster.flags.append("--replace-lost-store")
        lost = self.ids(0)[2]
        self.assertEqual(cluster.stop(0), 0)
        disk = cluster.storage(0) / "store-2"
        shutil.rmtree(disk)
        disk.write_text("no folder")
        cluster.start(0)
        cluster.await_page(0, "stores/1/readyz")
        cluster.await_page(0, "readyz", 503, "store number 2: it does not answer")
        self.assertEqual(cluster.metrics(0)['rasputin_store_up{store_number="2"}'], 0)
        self.assertIn('rasputin_replicas{store_number="1"}', cluster.metrics(0))
        self.assertEqual(cluster.http(0, "healthz")[0], 200)
        cluster.check("kv", "set", "z", "through the first store", endpoints=cluster.endpoint(0))
        disk.unlink()
        cluster.await_page(0, "readyz")
        until(lambda: lost not in {one["store_id"] for one in self.ask("store", "ls")},
              "the replacement")
        self.expect_keys()

    def test_children_are_restarted_and_end_with_their_supervisor(self):
        cluster = self.start(1, 3)
        until(lambda: len(set().union(*self.voters())) == 3, "ranges on all stores")
        for name, pid in cluster.children(0).items():
            os.kill(pid, signal.SIGKILL)
            until(lambda: cluster.children(0).get(name, pid) != pid, f"a new {name}")
        cluster.await_page(0, "readyz")
        children = cluster.children(0).values()
        self.assertEqual(len(children), 4)
        cluster.kill(0)
        cluster.start(0)
        until(lambda: not any(map(lives, children)), "the end of the children")
        cluster.await_page(0, "readyz")
        self.expect_keys()

        # systemd and a terminal signal every process, which must not count as a second signal.
        children = cluster.children(0).values()
        before = cluster.said(0).count("event=node-stopped")
        for pid in children:
            os.kill(pid, signal.SIGTERM)
        self.assertEqual(cluster.stop(0), 0)
        self.assertEqual(cluster.said(0).count("event=node-stopped"), before + 3)
        self.assertFalse(any(map(lives, children)))

    def test_the_console_still_knows_who_asks(self):
        cluster = self.start(1, 2)
        self.assertEqual(cluster.http(0, "")[0], 200)
        self.assertEqual(cluster.http(0, "console/overview")[0], 200)
        self.assertEqual(
            cluster.http(0, "console/overview", [("Origin", "http://other.example")])[0], 403)

    def test_a_port_in_use_fails_the_start(self):
        cluster = self.make(1, 2)
        with socket.create_server((network.LOOPBACK, cluster.client_ports[0] + 1)):
            cluster.start(0)
            self.assertEqual(cluster.process(0).wait(60), 1)
        self.assertIn("each store takes the next port", cluster.said(0))


if __name__ == "__main__":
    network.main()
