#!/usr/bin/python3
"""Tests the throwaway node of docs/guide/testing.md, and the first calls to a single node."""

import os
import pathlib
import re
import signal
import struct
import subprocess
import tempfile
import unittest

import grpc

from tests.harness import installed, network
from tests.harness.programs import TODAY, bin_folder
from tests.harness.waiting import until

THROWAWAY = ("--dev", "--free-ports", "--end-with-stdin")


class DevNodeTest(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.environment = {"TMPDIR": str(self.folder),
                            "TSAN_OPTIONS": os.environ.get("TSAN_OPTIONS", ""),
                            "PATH": ":".join([*map(os.path.dirname, TODAY), installed.PATH])}

    def start(self, *command):
        process = self.enterContext(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=self.folder,
            env=self.environment))
        self.addCleanup(process.kill)
        return process

    def stores(self):
        return list(self.folder.glob("rasputin-dev-*"))

    def test_nodes_side_by_side_are_small_and_apart_and_leave_nothing(self):
        nodes = [self.start("rasputind", *THROWAWAY) for _ in range(3)]
        for node in nodes:
            line = re.fullmatch(r"RASPUTIN_ENDPOINTS=(127\.0\.0\.1:\d+)\n", node.stdout.readline())
            for words, code in (("get key", 1), ("set key value", 0)):
                call = self.start("rasputin", "--endpoints", line[1], "kv", *words.split())
                self.assertEqual(call.wait(), code)
        self.assertEqual(len(self.stores()), 3)
        self.assertLess(int(self.start("du", "-sm").stdout.read().split()[0]), 3 * 48)
        nodes[0].stdin.close()
        nodes[1].send_signal(signal.SIGTERM)
        nodes[2].send_signal(signal.SIGINT)
        self.assertEqual([(node.stdout.read(), node.wait()) for node in nodes], [("", 0)] * 3)
        self.assertEqual(self.stores(), [])

    def test_a_node_whose_stop_hangs_still_ends_and_leaves_nothing(self):
        shim = pathlib.Path(bin_folder(), "tests/system/problems/fault_shim.so").resolve()
        faults = self.folder / "faults"
        faults.write_bytes(bytes(64))
        nodes = [self.start("env", f"LD_PRELOAD={shim}", f"RASPUTIN_TEST_FAULTS={faults}",
                            "rasputind", *THROWAWAY, "--logfile=log") for _ in range(2)]
        for node in nodes:
            endpoints = node.stdout.readline().strip()
            call = self.start("env", endpoints, "rasputin", "kv", "set", "key", "value")
            self.assertEqual(call.wait(), 0)
        with faults.open("r+b") as file:
            file.write(struct.pack("8q", 0, 1, 1, 0, 0, 0, 0, 1))  # Syncs, reads and tables hang.
        nodes[0].stdin.close()
        nodes[1].send_signal(signal.SIGTERM)
        self.assertEqual([node.wait(timeout=120) for node in nodes], [1, 1])
        self.assertEqual((self.folder / "log").read_text().count("stop-forced"), 2)
        self.assertEqual(self.stores(), [])

    def test_a_node_ends_when_its_files_vanish(self):
        node = self.start("rasputind", *THROWAWAY, "--logfile=log")
        self.assertRegex(node.stdout.readline(), "^RASPUTIN_ENDPOINTS=")
        for segment in self.stores()[0].glob("**/segment-*"):
            segment.unlink()
        self.assertEqual(node.wait(timeout=60), 1)
        self.assertIn("has vanished while the node ran", (self.folder / "log").read_text())

    def test_the_node_of_the_guides_script_ends_when_that_is_killed(self):
        guide = pathlib.Path("docs/guide/testing.md").read_text()
        script = self.start("bash", "-ec", re.search(r"(?s)```sh\n(.*?)```", guide)[1] + "read")
        self.assertRegex(script.stdout.readline(), "^version ")
        self.assertEqual(len(self.stores()), 1)
        script.kill()
        until(lambda: not self.stores(), (self.folder / "node.log").read_text)

    def test_a_failed_start_prints_no_line_and_leaves_nothing(self):
        for flags, code in ((THROWAWAY[1:], 2), ((*THROWAWAY, "--certs-dir=missing"), 1)):
            node = self.start("rasputind", *flags)
            self.assertEqual((node.stdout.read(), node.wait(), self.stores()), ("", code, []))

    def test_a_single_node_never_says_that_it_belongs_to_no_cluster(self):
        ports = network.free_ports(3)
        channel = self.enterContext(grpc.insecure_channel(f"127.0.0.1:{ports[0]}"))
        node = self.start("rasputind", "--single-node",
                          *map("--{}-port={}".format, ("cli", "peer", "http"), ports))
        while not network.listens(ports[0]):
            self.assertIsNone(node.poll())
        call = channel.unary_unary("/rasputin.admin.v1.CollectionService/ListCollections")
        for attempt in range(50):
            try:
                call(b"", timeout=0.005 * 1.2 ** attempt)
                return
            except grpc.RpcError as error:
                self.assertNotIn("belong to a cluster", error.details())
        self.fail("the node never answered")


if __name__ == "__main__":
    network.main()
