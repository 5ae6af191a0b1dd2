#!/usr/bin/python3
"""Runs every flood of flood_table.py at a small scale, and asserts no speed."""

import os
import re
import signal
import tempfile
import unittest

import flood_table
from tests.harness import network
from tests.harness.waiting import until

SCALE = flood_table.Scale(memory_mib=40, places=100, connections_divisor=8, seconds_max=0)


class FloodTableTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        tempfile.tempdir = os.environ.get("TEST_TMPDIR")
        cls.workers = cls.enterClassContext(flood_table.start_workers())

    def check_floods(self, trial):
        sanitized = re.search("lib[at]san", trial.cluster.target.proc("maps").read_text())
        self.assertEqual([fault for row in trial.run_floods()
                          for fault in row.faults(timing=False, memory=not sanitized)], [])

    def test_floods_and_newcomers_cost_no_call_with_tls(self):
        with flood_table.start_trial(".", self.workers, True, SCALE) as trial:
            self.check_floods(trial)
            self.assertEqual(trial.run_newcomers(rounds=1, seconds=0.2, timing=False), [])

    def test_floods_cost_no_call_in_plaintext_and_files_are_private(self):
        with flood_table.start_trial(".", self.workers, False, SCALE) as trial:
            self.check_floods(trial)
            # The nodes were started with a umask of 0.
            for name, mode in (("n0", 0o700), ("n0.log", 0o600), ("n0/state", 0o700),
                               ("n0/state/CURRENT", 0o600)):
                self.assertEqual((trial.cluster.folder / name).stat().st_mode & 0o777, mode, name)
            log = trial.cluster.folder / "n0.log"
            for mode in (0o600, 0o640):
                log.rename(log.with_suffix(".old")).chmod(mode)
                trial.cluster.servers.process(0).send_signal(signal.SIGHUP)
                until(lambda: log.exists() and "opened again" in log.read_text())
                self.assertEqual(log.stat().st_mode & 0o777, mode)


if __name__ == "__main__":
    network.main()
