#!/usr/bin/python3
"""Real nodes that know one another by names which appear late, as pods of Kubernetes do."""

import tempfile
import unittest

from tests.harness import network, nodes

NAMES = ["pod-%d.peers.test" % number for number in range(3)]


class NamesTest(unittest.TestCase):
    """A cluster whose third pod comes back before its name does."""

    def test_a_pod_is_ready_once_the_others_reach_it_which_is_soon_after_its_name_is_there(self):
        network.require_own_names()
        server = network.NameServer()
        cluster = self.enterContext(nodes.Nodes(self.enterContext(tempfile.TemporaryDirectory())))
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


if __name__ == "__main__":
    network.main()
