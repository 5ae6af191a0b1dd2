#!/usr/bin/python3
"""Any language and any node: seed_round.py against each node of a cluster of three processes.

Two of the three cannot be the leader, and the round through those is told to insist on it.
"""

import os
import subprocess
import sys
import tempfile
import unittest

from tests.harness import network, nodes

SEED_ROUND = os.path.abspath("tests/system/python/seed_round.py")
API = os.path.abspath("api")
NODES = 3


class SeedRoundTest(unittest.TestCase):
    """One cluster for all cases."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        # Placement would move the leader between two rounds.
        cls.cluster = cls.enterClassContext(
            nodes.Nodes(folder, count=NODES, flags=["--placement=false"]))
        cls.cluster.start_cluster()

    def seed_round(self, endpoint, *flags):
        """Runs the round as a program of its own; returns exit code and output."""
        run = subprocess.run([sys.executable, SEED_ROUND, API, endpoint, *flags],
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, check=False)
        return run.returncode, run.stdout.decode()

    def test_every_node_answers_stubs_alone(self):
        for endpoint in self.cluster.endpoints().split(","):
            code, output = self.seed_round(endpoint)
            self.assertEqual(code, 0, output)
            self.assertEqual(output.count("right: "), 6, output)

    def test_a_node_that_does_not_lead_answers(self):
        followers = 0
        for endpoint in self.cluster.endpoints().split(","):
            code, output = self.seed_round(endpoint, "--expect-follower")
            if "should not be the leader" in output:
                continue
            self.assertEqual(code, 0, output)
            followers += 1
        self.assertEqual(followers, NODES - 1)


if __name__ == "__main__":
    network.main()
