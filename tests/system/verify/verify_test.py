#!/usr/bin/python3
"""A wrong read damages no store, and `rasputind verify` clears only verdicts that do not hold."""

import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

SHIM = os.path.abspath("tests/system/verify/glitch_shim.so")
LARGE = random.Random(1).randbytes(50_000).hex()
SEGMENT = "segment-0000000000000001"
# Version 0.3.0 left such a verdict after one wrong read.
FALSE_VERDICT = ("flushing the engine: Corruption: block checksum mismatch: stored = 1, "
                 "computed = 2, type = 4  in state/staged/flush.sst offset 0 size 9\n")


def flip(path, offset):
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)


class VerifyTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        cls.node = cls.enterClassContext(nodes.Nodes(
            folder, count=1, flags=[*nodes.FLAGS, "--single-node"]))
        cls.node.seeds = range(0)
        cls.store = cls.node.storage(0)
        cls.verdict = cls.store / "DAMAGED"
        cls.start()
        cls.kv("set", "large", LARGE)
        cls.node.stop(0)
        cls.start()
        cls.kv("set", "small", "only in the log")
        cls.node.kill(0)
        cls.original = pathlib.Path(folder, "original")
        shutil.copytree(cls.store, cls.original)

    @classmethod
    def start(cls, glitch="", flags=()):
        shim = ["env", f"LD_PRELOAD={SHIM}", f"RASPUTIN_TEST_GLITCH={glitch}"]
        cls.node.start(0, prefix=shim if glitch else [], flags=flags)
        cls.node.await_page(0, "readyz")

    @classmethod
    def kv(cls, *words):
        return cls.node.check("kv", *words, endpoints=cls.node.endpoint(0)).stdout.decode().strip()

    def setUp(self):
        if self.node.running():
            self.node.kill(0)
        pathlib.Path(self.node.log(0)).write_text("")
        shutil.rmtree(self.store)
        shutil.copytree(self.original, self.store)

    def verify(self, code, text, *flags):
        done = subprocess.run(
            [self.node.programs.rasputind, "verify", f"--storage-dir={self.store}", *flags],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn(text, done.stdout)

    def files(self):
        return {path: hash(path.read_bytes()) for path in self.store.rglob("*")
                if path.is_file() and path.suffix != ".unfinished"}

    def expect_values(self):
        self.assertEqual(self.kv("get", "large"), LARGE)
        self.assertEqual(self.kv("get", "small"), "only in the log")

    def test_a_node_outlasts_a_wrong_read(self):
        for glitch in "staged/flush.sst", "state/bulk/2/":
            with self.subTest(glitch):
                self.setUp()
                self.start(glitch, ["--flush-bytes=1048576", "--scrub-bytes-per-second=0"])
                self.expect_values()
                for i in range(12):
                    self.kv("set", i, LARGE)
                until(lambda: "disk-glitch" in self.node.said(0), self.node.log_tails)
                self.expect_values()
                self.assertEqual(self.node.stop(0), 0)
                self.verify(0, "The store is sound.")

    def test_verifying_changes_no_file(self):
        (next(self.store.glob("state/bulk/*/*")).parent / "99").write_text("not flushed yet")
        before = self.files()
        self.verify(0, "The store is sound.", "--clear")
        self.assertEqual(self.files(), before)

    def test_a_false_verdict_is_cleared_on_request(self):
        for verdict in FALSE_VERDICT, f"the log is damaged: {SEGMENT} at offset 200: entry 6":
            self.verdict.write_text(verdict)
            self.verify(3, "repeat with --clear")
            self.verify(0, "is cleared", "--clear")
            self.assertIn(verdict, (self.store / "AUDIT").read_text())
        self.start()
        self.expect_values()
        self.verify(4, "in use by another rasputind")

    def test_damage_keeps_the_verdict(self):
        for pattern, offset in (("log/MANIFEST", 9), (f"log/{SEGMENT}", 200), ("state/*.sst", 9),
                                ("state/MANIFEST-*", 9), ("state/CURRENT", 9), ("state/FORMAT", 9),
                                ("state/*.sst", None), ("log/segment-*", None)):
            with self.subTest(pattern=pattern, offset=offset):
                self.setUp()
                self.verdict.write_text(FALSE_VERDICT)
                for path in self.store.glob(pattern):
                    if offset is None:
                        path.unlink()
                    else:
                        flip(path, offset)
                before = self.files()
                self.verify(3, "the store is damaged", "--clear")
                self.assertEqual(self.files(), before)

    def test_a_garbled_last_frame_keeps_the_verdict_that_names_it(self):
        segment = self.store / "log" / SEGMENT
        content = segment.read_bytes()
        offset = content.index(b"only in the log")
        segment.write_bytes(content[:offset].ljust(len(content), b"\0"))
        self.verdict.write_text(f"the log is damaged: {SEGMENT} at offset {offset}: entry 9")
        self.verify(3, "has no whole frame", "--clear")

    def test_damage_that_a_node_survives_is_named(self):
        self.verdict.write_text(FALSE_VERDICT)
        flip(next(self.store.glob("state/bulk/*/*")), 50_000)
        flip(self.store / "log/CLOCK", 9)
        self.verify(3, "small files: DAMAGED: log/CLOCK")
        self.verify(3, "bulk files: DAMAGED: the value", "--clear")
        self.assertFalse(self.verdict.exists())

    def test_other_verdicts_stay(self):
        for verdict in "", "\0" * 9, "I distrust it", "the log is damaged: it went back in time":
            self.verdict.write_text(verdict)
            self.verify(4, "sound files do not refute it", "--clear")
            self.assertTrue(self.verdict.exists())

    def test_a_verdict_stays_once_a_replacement_has_begun(self):
        self.verdict.write_text(FALSE_VERDICT)
        (self.store / "quarantined.partial").touch()
        self.verify(4, "a replacement has begun", "--clear")
        self.assertTrue(self.verdict.exists())

    def test_wrong_arguments_are_refused(self):
        self.verify(0, "Exit codes", "--help")
        self.verify(2, "not understood", "--force")
        self.verify(4, "name the directory of a store", "--storage-dir", self.store / "typo")
        self.assertFalse((self.store / "typo").exists())


if __name__ == "__main__":
    network.main()
