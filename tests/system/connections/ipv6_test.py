#!/usr/bin/python3
"""A cluster on a host that has IPv6 only, however its addresses are written."""

import subprocess
import tempfile
import unittest

from tests.harness import installed, network, nodes

# With brackets or without, listening where it is advertised, everywhere, or at a name.
FLAGS = [["--advertise-host=::1"], ["--advertise-host=[::1]", "--listen-host=0.0.0.0", "--tls=off"],
         ["--advertise-host=::1", "--listen-host=localhost"]]


class Cluster(nodes.Nodes):
    def command(self, node):
        return [flag for flag in super().command(node) if "-host=" not in flag] + FLAGS[node]


class Ipv6Test(unittest.TestCase):
    def test_nodes_probes_and_clients_reach_it(self):
        network.require_own_names()
        subprocess.run([installed.require("ip"), "address", "delete", "127.0.0.1/8", "dev", "lo"],
                       check=True)
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory())))
        cluster.hosts = ["[::1]"] * 3
        cluster.start_cluster()
        endpoints = cluster.endpoints().split(",")
        cluster.check("kv", "set", "greeting", "hello", endpoints=",".join(endpoints[1:]))
        self.assertIn(b"hello", cluster.check("kv", "get", "greeting",
                                              endpoints=endpoints[2]).stdout)
        listed = cluster.check("store", "ls", endpoints=endpoints[0]).stdout.decode()
        for endpoint in endpoints:
            self.assertIn(endpoint, listed)
        # By the list of stores that it has saved.
        cluster.kill(1)
        cluster.start(1)
        cluster.await_page(1, "readyz")


if __name__ == "__main__":
    network.main()
