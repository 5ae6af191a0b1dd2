"""A node keeps little of what it has answered, and repeats still get their first answers."""

import tempfile
import unittest

import swappers
from tests.harness.nodes import Nodes


class Outcomes(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.nodes = self.enterContext(Nodes(folder, count=1))
        self.nodes.seeds = range(0)
        self.nodes.start(0, flags=["--single-node"])
        self.nodes.await_page(0, "readyz")
        self.endpoint = self.nodes.endpoint(0)

    def test_only_open_requests_are_remembered(self):
        *_, (acknowledged, _), (last, results) = swappers.swap(self.endpoint, 1, acknowledge=True)
        self.nodes.check("range", "split", "key-064")
        self.assertTrue(swappers.repeat(self.endpoint, last) == results)
        for result in swappers.repeat(self.endpoint, acknowledged):
            self.assertIn("acked_below", result.error.message)

    def test_splits_take_little_memory_after_clients_that_acknowledge_nothing(self):
        first, results = swappers.swap(self.endpoint, 20, acknowledge=False)[0]
        before = self.nodes.memory_bytes(0, "VmHWM")
        self.nodes.check("collection", "create", "other")
        self.nodes.check("range", "split", "key-064")
        # The answers had 60 MB.
        self.assertLess(self.nodes.memory_bytes(0, "VmHWM") - before, 50 << 20)
        self.assertTrue(swappers.repeat(self.endpoint, first) == results)


if __name__ == "__main__":
    unittest.main()
