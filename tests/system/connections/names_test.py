#!/usr/bin/python3
"""Real nodes that know one another by names which appear late, as pods of Kubernetes do."""

import sys
import unittest

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
import inside
from nodes import Node, rasputin

NAMES = ["pod-%d.peers.test" % number for number in range(3)]


class NamesTest(unittest.TestCase):
    """A cluster whose third pod comes back before its name does."""

    def setUp(self):
        self.server = inside.NameServer()
        self.nodes = [Node(number, name, NAMES, ["--listen-host=127.0.0.1"])
                      for number, name in enumerate(NAMES)]

    def tearDown(self):
        for node in self.nodes:
            node.kill()

    def test_a_pod_is_ready_once_the_others_reach_it_which_is_soon_after_its_name_is_there(self):
        self.server.names = NAMES
        for node in self.nodes:
            node.start()
        rasputin("127.0.0.1:8880", "cluster", "init")
        for node in self.nodes:
            self.assertEqual(node.await_ready(200, "ok")[0], 200)
        self.server.names = NAMES[:2]
        self.nodes[2].kill()
        # A peer that restarts meanwhile has never known the pod's address.
        self.nodes[0].kill()
        self.nodes[0].start()
        self.assertEqual(self.nodes[0].await_ready(200, "ok")[0], 200)
        self.nodes[2].start()
        code, text = self.nodes[2].await_ready(503, "not reached yet")
        self.assertEqual(code, 503, text)
        self.assertIn("not reached yet by the stores", text)
        self.server.names = NAMES
        code, text = self.nodes[2].await_ready(200, "ok")
        self.assertEqual(code, 200, text)


if __name__ == "__main__":
    sys.exit(inside.main(NamesTest))
