#!/usr/bin/python3
"""Opens the directories of the first release, and lets them grow every type."""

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
        for node in range(3):
            nodes.unpack(f"tests/released/fef9d64/killed{node}.tar.xz", folder)
        cluster = self.enterContext(RecordedCluster(bin_folder(), folder, nodes.FLAGS))
        old_rows = cluster.rasputin("kv", "scan")
        self.assertNotEqual(old_rows, b"")
        loads = [writes.create(cluster, kind) for kind in writes.KINDS]
        for load in loads:
            self.assertEqual(load.write(1).code, "OK", load.name)
        cluster.restart(range(3))
        for load in loads:
            self.assertEqual(load.stored(), [1], load.name)
        self.assertEqual(cluster.rasputin("kv", "scan"), old_rows)
        self.assertEqual(loads[0].write(2).code, "OK")
        until(lambda: has_bulk_files(cluster), "bulk files")


if __name__ == "__main__":
    main()
