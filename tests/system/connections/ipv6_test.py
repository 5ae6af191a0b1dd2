#!/usr/bin/python3
"""A cluster on a host that has IPv6 only, however its addresses are written."""

import sys
import unittest

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
import inside
from nodes import Node, rasputin

SEEDS = ["[::1]"] * 3
# With brackets or without, listening where it is advertised, everywhere, or at a name.
HOSTS = [("::1", []), ("[::1]", ["--listen-host=0.0.0.0"]), ("::1", ["--listen-host=localhost"])]


class Ipv6Test(unittest.TestCase):
    """Three nodes."""

    def setUp(self):
        self.nodes = [Node(number, host, SEEDS, flags)
                      for number, (host, flags) in enumerate(HOSTS)]
        for node in self.nodes:
            node.start()

    def tearDown(self):
        for node in self.nodes:
            node.kill()

    def test_nodes_probes_and_clients_reach_it(self):
        rasputin("[::1]:8880", "cluster", "init")
        for node in self.nodes:
            code, text = node.await_ready(200, "ok", host="[::1]")
            self.assertEqual(code, 200, text)
        rasputin("[::1]:8881,[::1]:8882", "kv", "set", "greeting", "hello")
        self.assertIn("hello", rasputin("[::1]:8882", "kv", "get", "greeting"))
        listed = rasputin("[::1]:8880", "store", "ls")
        for number in range(3):
            self.assertIn("[::1]:%d" % (8880 + number), listed)
        # By the list of stores that it has saved.
        self.nodes[1].kill()
        self.nodes[1].start()
        code, text = self.nodes[1].await_ready(200, "ok", host="[::1]")
        self.assertEqual(code, 200, text)


if __name__ == "__main__":
    sys.exit(inside.main(Ipv6Test, setup="ip address delete 127.0.0.1/8 dev lo"))
