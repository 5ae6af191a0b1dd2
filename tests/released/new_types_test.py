#!/usr/bin/python3
"""Opens the directories of an earlier version, and lets them grow every type.

They are the recorded ones, unless RASPUTIN_BEFORE names the bazel-bin of another version.
"""

import os
import tempfile
import unittest

from tests.harness import nodes
from tests.harness.network import main
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.collections import writes
from tests.system.collections.cluster import Cluster


class RecordedCluster(Cluster):
    BASE_PORT = 26000


def has_bulk_files(cluster):
    return all(any(cluster.storage(node).glob("**/bulk/*/*")) for node in range(3))


class NewTypesTest(unittest.TestCase):
    def test_old_directories_keep_their_rows_and_grow_new_types(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        if before := os.environ.get("RASPUTIN_BEFORE"):
            with RecordedCluster(before, folder, nodes.FLAGS) as old:
                old.call("KvService/Set", key=b"old", value=writes.content(0, 100_000))
        else:
            for node in range(3):
                nodes.unpack(f"tests/released/fef9d64/killed{node}.tar.xz", folder)
        cluster = self.enterContext(RecordedCluster(bin_folder(), folder, nodes.FLAGS))
        old_rows = cluster.rasputin("kv", "scan")
        self.assertNotEqual(old_rows, b"")
        early = writes.Sets(cluster, "early", 100_000)
        self.assertEqual(early.write(1).code, "OK")
        for flag in ("--type=log", "--type=object", "--type=timeseries", "--durability=async"):
            self.assertIn(b"cluster upgrade --finish",
                          cluster.rasputin("collection", "create", "new", flag, code=4))
        self.assertFalse(has_bulk_files(cluster))

        until(lambda: cluster.callers[0].call("ClusterService/FinishUpgrade").code == "OK",
              "the end of the upgrade")
        loads = [writes.create(cluster, kind) for kind in writes.KINDS]
        for load in loads:
            self.assertEqual(load.write(1).code, "OK", load.name)
        cluster.restart(range(3))
        for load in (early, *loads):
            self.assertEqual(load.stored(), [1], load.name)
        self.assertEqual(cluster.rasputin("kv", "scan"), old_rows)
        self.assertEqual(early.write(2).code, "OK")
        until(lambda: has_bulk_files(cluster), "bulk files")


if __name__ == "__main__":
    main()
