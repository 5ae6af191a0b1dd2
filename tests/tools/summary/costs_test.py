#!/usr/bin/python3
"""costs.py reads what with_cost.sh writes, and that leaves the result of a test as it is."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

import costs

_BURN = "import time\nwhile time.process_time() < 0.3: pass\nprint(end='no line end')\nexit(3)"


class CostsTest(unittest.TestCase):
    def setUp(self):
        self.log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "test.log")

    def cost(self):
        [cost] = costs.costs_of([{"id": {"progress": {}}}, {
            "id": {"testResult": {"label": "//a:b"}},
            "testResult": {"testAttemptDurationMillis": "1500",
                           "testActionOutput": [{"name": "test.log", "uri": self.log.as_uri()}]}}])
        return cost

    def test_counts_the_children_of_a_test_and_keeps_its_exit_code(self):
        command = ["sh", "-c", '"$0" -c "$1"; exit', sys.executable, _BURN]
        with self.log.open("w") as log:
            self.assertEqual(subprocess.call(["tests/tools/summary/with_cost.sh", *command],
                                             stdout=log, stderr=log), 3)
        self.assertGreaterEqual(float(self.cost().processor_seconds), 0.1)

    def test_invents_no_figure_for_a_test_that_was_killed(self):
        self.log.write_text("cut off")
        self.assertEqual(self.cost(), (1.5, "?", "//a:b"))


if __name__ == "__main__":
    unittest.main()
