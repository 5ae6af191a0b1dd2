#!/usr/bin/python3
"""Runs one short seed with real nodes. It waits for events, and judges no times."""

import os
import pathlib
import unittest

from tests.swarm import swarm
from tests.swarm.draw import LOADS, draw
from tests.system.partition.network import NoRight

SEED = 28519


class SwarmTest(unittest.TestCase):
    def test_a_short_seed_finds_nothing(self):
        plan = draw(SEED, is_short=True)
        try:
            result = swarm.play((plan, pathlib.Path(os.environ["TEST_TMPDIR"])))
        except NoRight as error:
            self.skipTest(str(error))
        findings = result.findings
        if "ASAN_OPTIONS" in os.environ:  # The sanitizer keeps freed memory.
            findings = [one for one in findings if one.judge != "memory"]
        self.assertFalse(findings, f"\n{(result.folder / 'journal').read_text()}{result}")
        self.assertLessEqual({*LOADS, *(one.kind for one in plan.faults), "range verify"},
                             result.done)


if __name__ == "__main__":
    unittest.main()
