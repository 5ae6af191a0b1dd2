#!/usr/bin/python3
"""Fills the disks of all nodes with each kind of write, and gets out of that by deleting.

RASPUTIN_KINDS names the kinds of writes.py to try, or is `all`.

Exactly the acknowledged writes must survive a kill, and deleting them must make room.
"""

import contextlib
import itertools
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.collections import writes
from tests.system.collections.cluster import Cluster

FLAGS = ("--log-segment-bytes=4194304", "--log-reserve-bytes=8388608", "--flush-bytes=4194304")
DISK_MIB = 96


@contextlib.contextmanager
def small_disks(mib):
    with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as folder:
        with contextlib.ExitStack() as mounts:
            for node in range(3):
                disk = pathlib.Path(folder, f"n{node}")
                disk.mkdir()
                subprocess.run(["mount", "-t", "tmpfs", f"-osize={mib}m", "tmpfs", disk],
                               check=True)
                mounts.callback(subprocess.run, ["umount", "--lazy", disk], check=True)
            yield folder


def free_mib(cluster):
    return min(shutil.disk_usage(cluster.storage(node)).free for node in range(3)) >> 20


class FullDiskTest(unittest.TestCase):
    def test_refusals_are_clear_nothing_is_lost_and_deletions_make_room(self):
        network.require_own_mounts()
        kinds = os.environ.get("RASPUTIN_KINDS", "large-append,upload")
        for kind in writes.KINDS if kinds == "all" else kinds.split(","):
            with self.subTest(kind), small_disks(DISK_MIB) as folder:
                with Cluster(bin_folder(), folder, FLAGS) as cluster:
                    try:
                        self.fill_and_empty(cluster, writes.create(cluster, kind))
                    except AssertionError:
                        subprocess.run(["du", "-m", folder], check=False)
                        subprocess.run(["tail", *map(cluster.log, range(3))], check=False)
                        raise

    def fill(self, load):
        """Returns the acknowledged and the unknown writes, and the last refusal."""
        acknowledged, unknown, refusals = set(), set(), 0
        for number in itertools.count():
            answer = load.write(number, 5)
            if answer.code == "OK":
                acknowledged.add(number)
                refusals = 0
            elif answer.code != "RESOURCE_EXHAUSTED":
                unknown.add(number)
                self.assertLess(len(unknown), 6, answer)
            elif (refusals := refusals + 1) == 3:
                return acknowledged, unknown, answer

    def fill_and_empty(self, cluster, load):
        acknowledged, unknown, refusal = self.fill(load)
        print(f"{load.name}: {refusal}", flush=True)
        self.assertRegex(refusal.message, "disk")
        self.assertGreater(len(acknowledged) * load.size, DISK_MIB << 17)
        cluster.restart(range(3))
        self.assertCountEqual([one for one in load.stored() if one not in unknown], acknowledged)
        full = free_mib(cluster)
        load.delete()
        self.assertEqual(load.stored(), [])
        for number in range(len(acknowledged) // 2):
            until(lambda: load.write(number).code == "OK", "room for new writes")
        print(f"  {len(acknowledged)} acknowledged, {len(unknown)} unknown, {full} MiB free; none "
              "lost by a kill of all nodes; deleting made room", flush=True)


if __name__ == "__main__":
    network.main()
