#!/usr/bin/python3
"""Opens the directories and the backup in which a release has stored every collection type.

Expiry, history and retention would remove the recorded data in time, so all programs run with a
wall clock that is set back to the day of the recording.
"""

import os
import pathlib
import struct
import subprocess
import tempfile
import time
import unittest

from tests.harness import nodes

RECORDINGS = sorted(pathlib.Path("tests/released").absolute().glob("*/types"))
TODAY = nodes.Programs(os.path.abspath("server/rasputind"), os.path.abspath("client/rasputin"))
SHIM = os.path.abspath("tests/system/problems/fault_shim.so")
BASE_PORT = 27200  # The directories name their addresses.


class AllTypesTest(unittest.TestCase):
    def begin(self, recording):
        """Returns three nodes that have not started, ten minutes after the recording."""
        folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        then = (int((recording / "snapshot.txt").read_text()) >> 16) // 1000
        faults = folder / "faults"
        faults.write_bytes(struct.pack("q", then + 600 - int(time.time())).ljust(64, b"\0"))
        self.then = ["env", f"LD_PRELOAD={SHIM}", f"RASPUTIN_TEST_FAULTS={faults}",
                     "ASAN_OPTIONS=verify_asan_link_order=0"]
        self.rasputin = folder / "rasputin"
        self.rasputin.write_text(f'#!/bin/sh\nexec {" ".join(self.then)} {TODAY.rasputin} "$@"\n')
        self.rasputin.chmod(0o755)
        return nodes.Nodes(str(folder), BASE_PORT)

    def start(self, cluster):
        for node in range(cluster.count):
            cluster.kill(node)
        for node in range(cluster.count):
            cluster.start(node, TODAY, prefix=self.then)

    def output(self, *command):
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, f"{command}: {done.stderr}")
        return done.stdout

    def do(self, cluster, *words):
        return self.output(self.rasputin, "--endpoints", cluster.endpoints(), "--timeout=60s",
                           *words)

    def expect(self, cluster, recording, name, *arguments):
        self.assertEqual(
            self.output(recording / "show.sh", self.rasputin, cluster.endpoints(), *arguments),
            (recording / name).read_text())

    def finish_upgrade(self, cluster):
        end = time.monotonic() + 60
        while (done := cluster.run(TODAY, ["cluster", "upgrade", "--finish"])).returncode != 0:
            self.assertLess(time.monotonic(), end, done.stderr)
            time.sleep(0.2)

    def test_directories_hold_the_same_before_and_after_the_upgrade_is_finished(self):
        self.assertTrue(RECORDINGS)
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name), self.begin(recording) as cluster:
                for node in range(cluster.count):
                    nodes.unpack(recording / f"node{node}.tar.xz", cluster.folder)
                self.start(cluster)
                self.expect(cluster, recording, "content.txt")
                self.finish_upgrade(cluster)
                self.start(cluster)
                self.expect(cluster, recording, "content.txt")

    def test_the_backup_is_restored_whole(self):
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name), self.begin(recording) as cluster:
                nodes.unpack(recording / "backup.tar.xz", cluster.folder)
                backup = os.path.join(cluster.folder, "backup")
                self.start(cluster)
                self.do(cluster, "cluster", "init")
                self.do(cluster, "verify-backup", backup)
                self.do(cluster, "restore", backup)
                self.expect(cluster, recording, "restored.txt", "restored")


if __name__ == "__main__":
    nodes.enter_own_network()
    unittest.main(verbosity=2)
