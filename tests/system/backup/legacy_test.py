#!/usr/bin/python3
"""Clusters below version 15 are refused, and the backups that were taken of them stay of use."""

import concurrent.futures
import os

import grpc

from tests.harness import network
from tests.harness.programs import RASPUTIN
from tests.system.backup.harness import Cluster, Test, await_mark, remove_history


class OldNode(grpc.GenericRpcHandler):
    """It remembers the calls, and offers none."""

    def __init__(self):
        self.calls = set()

    def service(self, details):
        self.calls.add(details.method.rsplit("/", 1)[1])


class LegacyTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)

    def test_an_old_cluster_is_refused_before_anything_is_written(self):
        self.cluster.run("backup", self.backup)
        node = OldNode()
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [node])
        port = server.add_insecure_port(f"{network.LOOPBACK}:0")
        server.start()
        self.addCleanup(server.stop, 0)
        new, files = self.folder / "new", sorted(os.listdir(self.backup))
        for words in (["backup", new], ["backup", new, "--keep=1"], ["backup", new, "--window=1h"],
                      ["backup", self.backup, "--follow"], ["restore", self.backup],
                      ["restore", self.backup, "--lost"],
                      ["etcd", "import", "keys", self.backup / "MANIFEST"]):
            with self.subTest(words):
                self.ends(self.spawn([RASPUTIN, f"--endpoints={network.LOOPBACK}:{port}", *words]),
                          4, "below cluster version 15")
        self.assertEqual(node.calls, {"GetStatus", "OpenCollections"})
        self.assertFalse(new.exists())
        self.assertEqual(sorted(os.listdir(self.backup)), files)

    def test_a_backup_without_a_history_is_copied_once_and_has_no_gap(self):
        self.cluster.run("collection", "update", "default", "--history=1h")
        self.cluster.set(b"saved")
        self.cluster.run("backup", self.backup)
        remove_history(self.backup)
        paused = self.cluster.set(b"paused")
        for copies in (1, 0):
            follower = self.cluster.start("backup", self.backup, "--follow", "--timeout=60s")
            await_mark(follower, self.cluster.set(b"later"))
            follower.terminate()
            self.ends(follower)
            for note in ("copies all rows again", "'default' is saved from"):
                self.assertEqual(follower.err.read_text().count(note), copies, note)
        self.cluster.run("restore", self.backup, "--into=copy", "--at", paused)
        self.assertEqual(list(self.cluster.rows("copy")), [b"paused", b"saved"])

    def test_keep_spares_a_backup_without_a_history_for_a_day(self):
        nightly = ("backup", self.backup, "--keep=1")
        self.cluster.run(*nightly)
        (old,) = self.backup.iterdir()
        remove_history(old)
        self.cluster.fails(0, "stays until", *nightly)
        (until,) = old.glob("kept-until-*")
        until.rename(old / "kept-until-1")
        self.cluster.run(*nightly)
        self.assertFalse(old.exists())


if __name__ == "__main__":
    network.main()
