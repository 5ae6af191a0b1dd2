#!/usr/bin/python3
"""Real nodes that know one another by names, as pods of Kubernetes do, while DNS has faults."""

import pathlib
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

NAMES = ["pod-%d.peers.test" % number for number in range(3)]


class NamesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        network.require_own_names(options="search cluster.local\noptions ndots:2 timeout:30\n")
        cls.server = network.NameServer()

    def setUp(self):
        self.server.names, self.server.zone, self.server.is_silent = (), "", False
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder))

    def test_a_pod_is_ready_once_the_others_reach_it_which_is_soon_after_its_name_is_there(self):
        server, cluster = self.server, self.cluster
        server.names = cluster.advertised = NAMES
        cluster.start_cluster()
        server.names = NAMES[:2]
        cluster.kill(2)
        # A peer that restarts meanwhile has never known the pod's address.
        cluster.kill(0)
        cluster.start(0)
        cluster.await_page(0, "readyz")
        cluster.start(2)
        cluster.await_page(2, "readyz", 503, "not reached yet by the stores")
        server.names = NAMES
        cluster.await_page(2, "readyz")

    def test_the_search_list_goes_on_after_a_servfail_as_it_does_for_the_system(self):
        self.server.names = [name + ".cluster.local" for name in NAMES]
        self.server.zone = ".cluster.local"
        cluster = self.cluster
        cluster.advertised = NAMES
        cluster.start_cluster()
        cluster.check("kv", "set", "k", "v", endpoints=f"{NAMES[0]}:{cluster.client_ports[0]}")

    def test_the_command_line_names_dns_as_the_cause(self):
        for self.server.is_silent in (False, True):
            done = self.cluster.cli("--timeout=1s", "kv", "get", "k", endpoints=NAMES[0] + ":8880")
            self.assertEqual(done.returncode, 3)
            self.assertIn(f"DNS gives no address for {NAMES[0]} ", done.stderr.decode())

    def test_a_node_stops_while_its_lookups_hang(self):
        self.server.is_silent = True
        self.cluster.advertised = NAMES
        self.cluster.start(0)
        threads = pathlib.Path(f"/proc/{self.cluster.pid(0)}/task")
        until(lambda: "name-lookup\n" in map(pathlib.Path.read_text, threads.glob("*/comm")),
              "a lookup")
        self.assertEqual(self.cluster.stop(0), 0)


if __name__ == "__main__":
    network.main()
