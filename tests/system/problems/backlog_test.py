#!/usr/bin/python3
"""Gives a small follower with many ranges more unapplied writes than it has memory."""

import os
import pathlib
import re
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.problems.stage import Stage

MEMORY_MIB = 512
LOAD = "bench --operations set --request-ids --outstanding 16 --collection default --warmup 0"


def peak_mib(stage):
    status = pathlib.Path(f"/proc/{stage.process(2).pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10


class BacklogTest(unittest.TestCase):
    def test_the_backlog_stays_on_the_disk_also_after_a_restart(self):
        network.require_own_mounts()
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        stage = self.enterContext(
            Stage(pathlib.Path(bin_folder()).absolute(), pathlib.Path(folder), 26000, 3))
        stage.start_all(f"--memory-bytes={MEMORY_MIB}MiB", "--log-live-bytes-max=1GiB")
        stage.do(f"{LOAD} --keys 3000 --ranges 64 --seconds 0.1")
        stage.set_faults(2, tables_hang=True)

        def has_backlog():
            stage.attempt(f"{LOAD} --keys 3000 --value-size 30000 --seconds 0.5")
            sizes = [one.stat().st_size for one in stage.storage(2).glob("log/*")]
            return sum(sizes) >> 20 > MEMORY_MIB + 100
        until(has_backlog, stage.log_tails, 300)
        stalled = peak_mib(stage)
        stage.kill(2)
        stage.set_faults(2)
        stage.restart(2)
        stage.do("range verify")
        print(f"The peak was {stalled} MiB in the stall, and {peak_mib(stage)} MiB after it.")
        self.assertLess(max(stalled, peak_mib(stage)), MEMORY_MIB)


if __name__ == "__main__":
    network.main()
