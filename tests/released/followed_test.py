#!/usr/bin/python3
"""Continues a followed backup of an earlier format, and notices damage in one."""

import os
import pathlib
import re
import shutil
import struct
import subprocess
import tempfile
import time
import unittest
import zlib

from tests.harness import network, nodes
from tests.harness.programs import bin_folder
from tests.harness.waiting import PATIENCE_SECONDS, until
import keyspace

RECORDING = pathlib.Path("tests/released/2d5e7b0/keyspace").absolute()
SHIM = os.path.join(bin_folder(), "tests/system/problems/fault_shim.so")


def unleased_keys():
    return [key for key in keyspace.keys() if "lease" not in key]


class FollowedTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        for name in ("backup", "node0"):
            nodes.unpack(RECORDING / f"{name}.tar.xz", self.folder)
        self.backup = self.folder / "backup"
        self.manifest = self.backup / "MANIFEST"
        self.node = self.enterContext(keyspace.single_node(self.folder))

    def follow(self, flags, is_done):
        with nodes.spawn(self.node.command_line("backup", self.backup, *flags, "--timeout=60s"),
                         stdout=subprocess.PIPE) as follower:
            try:
                follower.stdout.readline()
                until(lambda: is_done() or follower.poll() is not None)
            finally:
                follower.terminate()
            self.assertEqual(follower.wait(PATIENCE_SECONDS), 0)

    def restored(self, *arguments):
        with keyspace.single_node(tempfile.mkdtemp(dir=self.folder)) as node:
            node.start(0)
            node.await_page(0, "readyz")
            node.check("restore", *arguments)
            keyspace.await_service()
            return unleased_keys()

    def test_it_goes_on_without_a_gap_and_a_window_removes_its_files_in_the_end(self):
        mark = int(re.search(r"marks \d+ (\d+)", self.manifest.read_text())[1])
        faults = self.folder / "faults"  # The hold of the recorded follower must still last.
        shift = (mark >> 16) // 1000 + 30 - int(time.time())
        faults.write_bytes(struct.pack("q", shift).ljust(64, b"\0"))
        self.node.start(0, prefix=["env", f"LD_PRELOAD={SHIM}", f"RASPUTIN_TEST_FAULTS={faults}"])
        keyspace.await_service()
        before = unleased_keys()
        keyspace.call("kv/deleterange", key=b"b/changed")
        keyspace.call("kv/put", key=b"new")
        after = unleased_keys()
        with open(self.backup / "3.changes", "ab") as changes:
            changes.write(b"\0\0\1\0 a torn block")
        self.follow(["--follow"], lambda: True)
        mixed = shutil.copytree(self.backup, self.folder / "mixed")
        self.follow(["--window=1s", "--shorten-window"], lambda: not any(self.backup.glob("3.*")))
        self.node.kill(0)
        self.assertEqual(self.restored(mixed, "--at", mark), before)
        for backup in (mixed, self.backup):
            self.node.check("verify-backup", backup)
            self.assertEqual(self.restored(backup), after)

    def refused(self, message):
        done = self.node.check("verify-backup", self.backup, code=1)
        self.assertIn(message, done.stderr.decode())

    def test_any_damage_of_its_files_is_found(self):
        for name in ("3.rows", "3.changes"):
            file = self.backup / name
            good = file.read_bytes()
            for at in (0, 3, 5, len(good) - 2):
                for bad in (good[:at], good[:at] + bytes([good[at] ^ 1]) + good[at + 1:]):
                    file.write_bytes(bad)
                    self.refused(name)
            file.unlink()
            self.refused(name)
            file.write_bytes(good)

    def test_collections_that_have_changed_their_names_are_noticed(self):
        text = self.manifest.read_text().split("checksum ")[0]
        first, second = re.findall(r"collection .*", text)
        text = text.replace(first, "\0").replace(second, first).replace("\0", second)
        self.manifest.write_text(f"{text}checksum {zlib.crc32(text.encode())}\n")
        self.refused("another name or type")


if __name__ == "__main__":
    network.main()
