#!/usr/bin/python3
"""Stores that go back in time, with real nodes. Node N begins with store N + 1."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

VERDICT = "went back in time"
KEYS = [f"key{number}" for number in range(20)]
ALL = (0, 1, 2)
CLONE = 3


class RollbackTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        flags = [*nodes.FLAGS, "--bulk-reserve-bytes=4194304"]
        self.cluster = self.enterContext(nodes.Nodes(self.folder, count=4, flags=flags))
        self.cluster.seeds = range(3)
        self.cluster.start_cluster()

    def start(self, *some):
        for node in some:
            self.cluster.start(node)
        for node in some:
            self.cluster.await_page(node, "readyz")

    def stop(self, *some):
        for node in some:
            self.assertEqual(self.cluster.stop(node), 0)

    def kill(self, *some):
        for node in some:
            self.cluster.kill(node)

    def pause(self, node):
        self.cluster.process(node).send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.cluster.pid(node), os.WSTOPPED)

    def resume(self, node):
        self.cluster.process(node).send_signal(signal.SIGCONT)

    def copy(self, node):
        shutil.copytree(self.cluster.storage(node), self.folder / f"copy{node}")

    def copy_running(self, *some):
        for node in some:
            self.pause(node)
        for node in some:
            self.copy(node)
        for node in some:
            self.resume(node)

    def put_back(self, node, part=""):
        shutil.rmtree(self.cluster.storage(node) / part)
        shutil.copytree(self.folder / f"copy{node}" / part, self.cluster.storage(node) / part)

    def ask(self, node, *words, code=0):
        return self.cluster.check(*words, code=code, endpoints=self.cluster.endpoint(node)).stdout

    def write(self, value="new", node=0):
        for key in KEYS:
            self.ask(node, "kv", "set", key, value)

    def expect_keys(self, node, value="new"):
        self.assertEqual({self.ask(node, "kv", "get", key).decode().strip() for key in KEYS},
                         {value})

    def expect_verdict(self, node):
        damaged = self.cluster.storage(node) / "DAMAGED"
        until(lambda: self.cluster.ended(node) is not None, self.cluster.log_tails)
        self.assertGreater(self.cluster.ended(node), 0)
        self.assertIn(VERDICT, damaged.read_text())
        self.kill(node)

    def expect_doctor(self, node, text):
        def said():
            return " ".join(self.ask(node, "doctor", code=None).decode().split())
        until(lambda: text in said(), said)

    def expect_healing(self, node):
        """Restarts the node as a supervisor would, until store 4 has taken the place of store 3."""
        def is_replaced():
            if node not in self.cluster.running() or self.cluster.ended(node) is not None:
                self.kill(node)
                self.cluster.start(node)
            listed = json.loads(self.ask(0, "store", "ls", "--output=json"))
            return [int(store["store_id"]) for store in listed] == [1, 2, 4]
        until(is_replaced, self.cluster.log_tails)
        self.cluster.expect_alive()
        self.assertIn(VERDICT, self.cluster.said(node))
        self.expect_keys(node)

    def recover_from_first(self):
        subprocess.run([self.cluster.programs.rasputind, "recover", "lost-majority",
                        f"--storage-dir={self.cluster.storage(0)}", "--lost-stores=2,3",
                        "--accept-loss-of-acknowledged-writes"], check=True, capture_output=True)
        self.start(0)

    def test_an_old_disk_cannot_outvote_the_only_other_holder(self):
        self.stop(2)
        self.copy(2)
        self.start(2)
        self.stop(1)
        self.write()
        self.kill(0, 2)
        self.put_back(2)
        self.cluster.start(1)
        self.cluster.await_page(1, "healthz")
        until(lambda: self.cluster.said(1).count("event=store-opened") == 2)
        self.cluster.start(2)
        self.expect_verdict(2)
        self.cluster.start(2)
        self.cluster.await_page(2, "readyz", 503, VERDICT)
        self.expect_doctor(1, f"store 3 {VERDICT}")
        self.start(0)
        self.expect_healing(2)

    def test_a_witness_that_comes_too_late_keeps_its_writes(self):
        self.stop(1, 2)
        self.copy(2)
        self.start(2)
        self.write()
        self.stop(0, 2)
        self.put_back(2)
        self.start(1, 2)
        self.write("other", node=1)
        self.cluster.start(0)
        self.expect_verdict(2)
        self.expect_doctor(0, "stores 1 and 2 may hold different writes")
        self.stop(0, 1)
        self.recover_from_first()
        self.expect_keys(0)

    def test_a_copy_from_the_same_run_is_found(self):
        self.copy_running(2)
        self.stop(1)
        self.write()
        self.kill(2)
        self.start(1)
        self.put_back(2)
        self.expect_healing(2)

    def test_an_old_log_alone_is_found(self):
        self.copy_running(2)
        self.stop(1)
        self.write()
        self.stop(2)
        self.start(1)
        self.put_back(2, "log")
        self.expect_healing(2)

    def test_an_old_state_alone_loses_nothing(self):
        self.copy_running(2)
        self.stop(1)
        self.write()
        self.kill(0, 2)
        self.put_back(2, "state")
        self.start(1, 2)
        self.expect_keys(1)

    def test_an_old_clone_does_not_take_the_place_of_a_paused_node(self):
        self.copy_running(2)
        self.stop(1)
        self.write()
        self.pause(2)
        shutil.copytree(self.folder / "copy2", self.cluster.storage(CLONE))
        self.cluster.start(CLONE)
        self.expect_verdict(CLONE)
        self.resume(2)
        self.write("later")
        self.expect_keys(2, "later")

    def test_a_paused_node_ends_if_its_complete_clone_has_gone_on(self):
        self.pause(2)
        shutil.copytree(self.cluster.storage(2), self.cluster.storage(CLONE))
        self.start(CLONE)
        self.stop(1)
        self.write()
        self.resume(2)
        self.expect_verdict(2)
        self.expect_keys(CLONE)
        self.write("later")

    def test_all_nodes_go_back_to_copies_of_one_instant(self):
        self.write("old")
        self.copy_running(*ALL)
        self.write()
        self.kill(*ALL)
        for node in ALL:
            self.put_back(node)
        self.start(*ALL)
        for node in ALL:
            self.expect_keys(node, "old")
            self.assertNotIn(VERDICT, self.cluster.said(node))

    def test_all_nodes_go_back_through_the_newest_of_uneven_copies(self):
        self.copy_running(1, 2)
        self.write("old")
        self.stop(0)
        self.start(0)
        self.copy_running(0)
        self.write()
        self.kill(*ALL)
        self.put_back(0)
        self.recover_from_first()
        for node in (1, 2):
            shutil.rmtree(self.cluster.storage(node))
            self.cluster.start(node, flags=["--join-as-new-store"])
        for store in (2, 3):
            until(lambda: self.cluster.cli("store", "forget", store).returncode == 0,
                  self.cluster.log_tails)
        for node in (1, 2):
            self.cluster.await_page(node, "readyz")
            self.expect_keys(node, "old")

    def test_kills_and_inspections_raise_no_alarm(self):
        for node in ALL:
            self.write(f"round{node}")
            self.kill(*ALL)
            subprocess.run([self.cluster.programs.rasputind, "recover", "inspect",
                            f"--storage-dir={self.cluster.storage(node)}"],
                           check=True, capture_output=True)
            self.start(*ALL)
            self.expect_keys(node, f"round{node}")
        self.assertNotIn(VERDICT, "".join(map(self.cluster.said, ALL)))


if __name__ == "__main__":
    network.main()
