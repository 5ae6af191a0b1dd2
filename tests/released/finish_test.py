#!/usr/bin/python3
"""Finishes upgrades of real nodes.

Usage: [RASPUTIN_BIN=FOLDER] finish_test.py [--mixed] [ARGUMENTS OF UNITTEST]

Without --mixed, only today's programs run, on the recorded directories of the last release. With
it, the programs of that release take part as well.
"""

import argparse
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from tests.harness import nodes
from tests.harness.callers import Caller, insist
from tests.harness.programs import (NEWEST_CLUSTER_VERSION, RASPUTIND, RELEASE,
                                    RELEASED_CLUSTER_VERSION, TODAY, released)
from tests.harness.waiting import until

HERE = os.path.dirname(os.path.abspath(__file__))
PARSER = argparse.ArgumentParser()
PARSER.add_argument("--mixed", action="store_true")
ARGUMENTS, REST = PARSER.parse_known_args()
OLD, NEW = RELEASED_CLUSTER_VERSION, NEWEST_CLUSTER_VERSION
HOLD = ["--finish-upgrade-after-seconds=0"]
SOON = ["--finish-upgrade-after-seconds=1"]


class ClusterTest(unittest.TestCase):
    """Three nodes at the addresses of the recorded directories."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        self.addCleanup(scratch.cleanup)
        self.cluster = nodes.Nodes(scratch.name, 26000)
        self.addCleanup(self.cluster.__exit__)

    def data(self, node):
        return pathlib.Path(self.cluster.folder, "n%d" % node)

    def log(self, node):
        return pathlib.Path(self.cluster.log(node)).read_text(errors="replace")

    def unpack(self):
        for node in range(3):
            nodes.unpack(os.path.join(HERE, RELEASE, "node%d.tar.xz" % node), self.cluster.folder)

    def recover(self, node, *words):
        return subprocess.run([RASPUTIND, "recover", f"--storage-dir={self.data(node)}", *words],
                              check=True, stdout=subprocess.PIPE, text=True).stdout

    def lose_a_range(self):
        flags = [*HOLD, "--placement=false"]
        self.unpack()
        self.start(TODAY, flags=flags)
        self.do("collection create lone")
        (lone,) = self.do("range ls --collection lone")
        for store in (1, 2):
            self.do(f"range replicas {lone['range_id']} remove {store}")
        # A recovery would go on from a replica whose store has not yet noticed the removal.
        listed = len(self.do("range ls")) - 1
        for node in range(2):
            self.until(lambda: self.cluster.metrics(node).get("rasputin_replicas") == listed)
        reports = [f"{self.data(node)}.json" for node in range(2)]
        for node in range(3):
            self.cluster.kill(node)
        for node in range(2):
            self.recover(node, "inspect", f"--report={reports[node]}")
        words = ["lost-majority", "--lost-stores=3", "--reports=" + ",".join(reports)]
        for node in range(2):
            self.assertIn("UPGRADES THE CLUSTER", self.recover(node, *words))
            self.recover(node, *words, "--accept-loss-of-acknowledged-writes")
        self.start(TODAY, [0, 1], flags)
        self.until(lambda: b"collection-damaged" in self.call("doctor").stdout)

    def start(self, programs, which=range(3), flags=()):
        for node in which:
            self.cluster.kill(node)
            self.cluster.start(node, programs, flags)

    def call(self, command, node=0):
        return self.cluster.run(TODAY, ["--timeout", "60s"] + command.split(),
                                self.cluster.endpoint(node))

    def do(self, command, node=0):
        done = self.call(command + " --output json", node)
        self.assertEqual(done.returncode, 0, done.stderr.decode() + self.log(node)[-3000:])
        return json.loads(done.stdout)

    def until(self, condition):
        return until(condition, self.cluster.log_tails)

    def state(self, known, node=0):
        """Returns the state of the upgrade, once the stores are seen to know these versions."""
        def look():
            state = json.loads(self.call("cluster upgrade --output json", node).stdout or "{}")
            return [one["known_version"] for one in state.get("stores", [])] == known and state
        return self.until(look)

    def expect_refusal(self, text, node=0):
        def refused():
            done = self.call("cluster upgrade --finish", node)
            self.assertNotEqual(done.returncode, 0)
            return done.returncode == 4 and text in done.stderr.decode()
        self.until(refused)

    def finish(self):
        self.until(lambda: self.call("cluster upgrade --finish").returncode == 0)


class TodayTest(ClusterTest):
    def test_a_new_cluster_and_the_successor_of_a_damaged_store_have_the_newest_version(self):
        self.start(TODAY)
        self.do("cluster init")
        self.assertTrue(self.state([NEW, NEW, NEW])["finished"])
        self.assertEqual(self.do("cluster upgrade --finish"),
                         {"cluster_version": NEW, "previous_version": NEW})
        self.assertNotIn(b"warning", self.call("cluster status").stderr)
        self.cluster.kill(2)
        (self.data(2) / "DAMAGED").write_text("marked by a test")
        self.start(TODAY, [2])
        self.until(lambda: " 4 of cluster" in self.log(2))
        self.assertNotIn("has cluster version 1", self.log(2))

    def test_an_upgrade_waits_for_every_store_and_resumes_after_a_failed_write(self):
        self.unpack()
        self.start(TODAY, [0, 1])
        self.expect_refusal("store 3 does not answer")
        self.start(TODAY, [2])
        state = self.state([NEW, NEW, NEW])
        self.assertEqual((state["cluster_version"], state["prepared_store_ids"]), (OLD, []))
        self.assertAlmostEqual(state["finishes_in_seconds"], 86400, delta=3600)
        self.until(lambda: b"closes by itself in 2" in self.call("cluster status").stderr)

        in_the_way = self.data(2) / "log/MANIFEST.unfinished"
        in_the_way.mkdir()
        self.expect_refusal(f"store 3 has not confirmed cluster version {NEW} (")
        state = self.state([NEW, NEW, NEW])
        self.assertEqual((state["cluster_version"], state["prepared_store_ids"]), (OLD, [1, 2]))
        self.do("kv set key value", node=2)
        in_the_way.rmdir()
        self.until(lambda: self.state([NEW, NEW, NEW])["finished"])

    def test_an_upgrade_finishes_by_itself_unless_one_node_holds_it(self):
        self.unpack()
        self.start(TODAY, [0, 1], SOON)
        self.start(TODAY, [2], HOLD)
        state = self.state([NEW, NEW, NEW])
        self.assertEqual((state["holding_store_ids"], state["finishes_in_seconds"]), ([3], None))
        self.start(TODAY, [2], SOON)
        for node in range(3):
            self.until(lambda: f"cluster version {NEW} is in force" in self.log(node))

        # A recovery can leave the meta range behind the manifests. Nothing holds the upgrade then.
        manifests = [(self.data(node) / "log/MANIFEST").read_bytes() for node in range(3)]
        for node in range(3):
            self.cluster.kill(node)
            shutil.rmtree(self.data(node))
        self.unpack()
        for node in range(3):
            (self.data(node) / "log/MANIFEST").write_bytes(manifests[node])
        self.start(TODAY, flags=HOLD)
        self.until(lambda: self.state([NEW, NEW, NEW])["finished"])

    def test_a_loss_during_an_upgrade_is_reported_while_clients_run_into_it(self):
        self.lose_a_range()
        self.until(lambda: b"has lost its data" in self.call(
            "kv get key --collection lone --timeout 1s").stderr)
        self.assertIn(b"collection-damaged", self.call("doctor").stdout)

    def hold(self, flag="--hold", node=0):
        """Returns all that the command says."""
        done = self.call("cluster upgrade " + flag, node)
        return (done.stdout + done.stderr).decode()

    def holders(self):
        return self.state([NEW, NEW, NEW])["holding_store_ids"]

    def test_a_hold_needs_no_quorum_and_spreads_and_a_release_names_missed_stores(self):
        self.unpack()
        self.start(TODAY, [2], SOON)
        self.until(lambda: "store 1 does not answer" in self.hold(node=2) and
                   (self.data(2) / "log/HOLD").exists())
        self.start(TODAY, flags=SOON)
        self.until(lambda: self.holders() == [1, 2, 3])
        self.cluster.kill(2)
        self.until(lambda: "store 3 does not answer and may still hold" in self.hold("--release")
                   and not any((self.data(node) / "log/HOLD").exists() for node in (0, 1)))
        self.start(TODAY, [2], SOON)
        state = self.state([NEW, NEW, NEW])
        self.assertEqual((state["cluster_version"], state["holding_store_ids"]), (OLD, [3]))
        self.assertIsNone(state["finishes_in_seconds"])
        self.until(lambda: self.hold("--release") and self.state([NEW, NEW, NEW])["finished"])

        # This hold is one for the next upgrade.
        self.until(lambda: self.hold() and self.holders() == [1, 2, 3])
        self.assertEqual((self.data(0) / "log/RELEASE").read_text().split()[0], str(NEW))

    def test_finishing_overrides_a_hold_and_ends_it(self):
        self.unpack()
        self.start(TODAY)
        self.until(lambda: self.hold() and self.holders() == [1, 2, 3])
        self.finish()
        self.start(TODAY)
        self.assertEqual(self.holders(), [])


class MixedTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.old = released()

    def expect_no_way_back(self, node):
        self.start(self.old, [node])
        self.assertEqual(self.until(lambda: self.cluster.ended(node)), 1)
        self.assertIn(f"format {NEW}; this version reads up to {OLD}", self.log(node))

    def test_the_old_program_cannot_join_a_cluster_with_lost_ranges(self):
        self.lose_a_range()
        shutil.rmtree(self.data(2))
        self.start(self.old, [2], ["--seed-peers=127.0.0.1:26000", "--peer-port=26003"])
        self.until(lambda: "would serve as empty" in self.log(2))

    def test_a_mixed_cluster_cannot_finish_and_can_go_back(self):
        for node in range(3):
            self.data(node).mkdir()
            (self.data(node) / "access.log").write_text("{}\n")
        self.start(TODAY, [0, 1], SOON)
        self.start(self.old, [2])
        self.do("cluster init")
        self.do("kv set key value")
        for node in (0, 2):
            self.state([NEW, NEW, OLD], node)
            self.do("lease transfer 1 %d" % (node + 1))
            state = self.state([NEW, NEW, OLD], node)
            self.assertEqual((state["cluster_version"], state["finished"]), (OLD, False))
            self.expect_refusal(f"store 3 knows only cluster version {OLD}")
        self.expect_refusal(f"store 3 knows only cluster version {OLD}", node=2)
        self.start(TODAY, [2], HOLD)
        self.state([NEW, NEW, NEW])
        self.start(self.old)
        self.state([OLD, OLD, OLD])
        self.assertEqual(self.do("kv get key")["value"], "value")

    def test_a_group_of_the_old_program_hides_no_record_and_is_owed_those_of_its_backup(self):
        def old(command):
            done = self.cluster.run(self.old, ["--timeout", "60s"] + command.split())
            self.assertEqual(done.returncode, 0, done.stderr)

        self.start(self.old)
        old("cluster init")
        old("collection create events --type log --partitions 2")
        for partition in 0, 1:
            old(f"log append s record --collection events --partition {partition}")
        old("log set-position s 1 --collection events --partition 0 --group g")
        old(f"backup {self.cluster.folder}/saved --collection events")
        self.start(TODAY, [0], HOLD)  # So an old node leads the log.
        first, *_ = insist([Caller(self.cluster.endpoint(0))], "LogService/Read", 10,
                           collection="events", stream=b"s", all_partitions=True)
        self.assertEqual([place.next_offset for place in first.places], [0, 0])
        restore = f"restore {self.cluster.folder}/saved --collection events --into "
        self.assertIn(b"older than 0.6.0", self.call(restore + "early").stderr)
        self.start(TODAY, [1, 2])
        self.finish()
        self.do(restore + "late")
        self.do("log trim s --collection late --partition 1 --before 1")
        self.assertIn(b"lost 1 unread", self.call("log describe s --collection late").stderr)

    def test_the_old_command_line_refuses_a_backup_that_todays_has_written_or_continued(self):
        def follow(programs, folder):
            with nodes.spawn([programs.rasputin, "--endpoints", self.cluster.endpoint(0), "backup",
                              folder, "--follow"], stdout=subprocess.PIPE) as follower:
                follower.stdout.readline()
                follower.terminate()
                follower.communicate()
            self.assertEqual(follower.returncode, 0)

        self.start(TODAY)
        self.do("cluster init")
        self.do("kv set key value")
        new, continued = (f"{self.cluster.folder}/{name}" for name in ("new", "continued"))
        self.do("backup " + new)
        follow(self.old, continued)
        follow(TODAY, continued)
        for folder in new, continued:
            for words in (["restore", folder, "--collection=default", "--into=copy"],
                          ["backup", folder, "--follow"]):
                done = self.cluster.run(self.old, words)
                self.assertEqual(done.returncode, 4, done.stderr)
                self.assertIn(b"use a newer rasputin", done.stderr)
            self.do("verify-backup " + folder)

    def test_a_follower_of_either_release_saves_a_log_through_the_upgrade(self):
        self.start(self.old)
        self.do("cluster init")
        self.do("collection create events --type log")
        self.do("log append s one --collection events")
        followers = {}
        for name, programs in ("old", self.old), ("new", TODAY):
            followers[name] = self.enterContext(nodes.spawn(
                [programs.rasputin, "--endpoints", self.cluster.endpoint(0), "backup",
                 f"{self.cluster.folder}/{name}", "--follow", "--name", name],
                stdout=subprocess.PIPE))
            self.addCleanup(followers[name].kill)
            followers[name].stdout.readline()
        for node in range(3):
            self.start(TODAY, [node])
        self.finish()
        for words in "append s two", "trim s --before 1", "set-position s 2 --group g":
            self.do(f"log {words} --collection events")
        for follower in followers.values():
            follower.terminate()
            follower.communicate()
        for name, programs in ("old", self.old), ("new", TODAY):
            done = self.cluster.run(programs, ["restore", f"{self.cluster.folder}/{name}",
                                               "--collection=events", "--into", name])
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertNotIn(b"one", self.call(f"log read s --collection {name}").stdout)
        described, = insist([Caller(self.cluster.endpoint(0))], "LogService/Describe", 10,
                            collection="new", stream=b"s", group="g")
        self.assertEqual([one.offset for one in described.baselines], [2])

    def test_a_restore_changes_nothing_while_a_node_is_old(self):
        self.start(self.old)
        self.do("cluster init")
        self.do("kv set key value")
        self.do(f"backup {self.cluster.folder}/saved")
        restore = f"restore {self.cluster.folder}/saved --collection default --into copy"
        for known in ([OLD, OLD, OLD], [NEW, NEW, OLD]):
            self.state(known)
            done = self.call(restore)
            self.assertEqual(done.returncode, 4, done.stderr)
            self.assertIn(b"upgrade all nodes first", done.stderr)
            self.assertNotIn(b"copy", self.call("collection list").stdout)
            self.start(TODAY, [0, 1] if known[0] == OLD else [2])
        self.state([NEW, NEW, NEW])
        self.do(restore)

    def test_a_store_that_joins_an_old_cluster_can_go_back(self):
        self.unpack()
        shutil.rmtree(self.data(2))
        self.start(self.old, [0, 1])
        self.start(TODAY, [2], ["--join-as-new-store"])
        self.state([OLD, OLD, None, NEW])
        self.start(self.old, [2])
        self.state([OLD, OLD, None, OLD])

    def test_the_old_program_has_no_way_into_a_finished_cluster(self):
        self.unpack()
        copy = shutil.copytree(self.data(2), self.data(9))
        self.start(TODAY)
        self.finish()
        self.until(lambda: all(f"{NEW} is in force" in self.log(node) for node in range(3)))
        self.expect_no_way_back(2)

        shutil.rmtree(self.data(2))
        copy.rename(self.data(2))
        self.start(self.old, [2])
        # A peer's stream may bring the proof that the copy is old before the refusal comes.
        reasons = f"store 3 knows only cluster version {OLD}", "store 3 went back in time"
        self.until(lambda: any(reason in self.log(2) for reason in reasons))

        self.cluster.kill(2)
        (self.data(2) / "DAMAGED").write_text("marked by a test")
        self.start(self.old, [2])
        self.until(lambda: "the joining node's program does not know" in self.log(2))
        self.state([NEW, NEW, None])
        self.start(TODAY, [2])
        self.until(lambda: self.call("kv set key value", node=2).returncode == 0)
        self.expect_no_way_back(2)


if __name__ == "__main__":
    nodes.enter_own_network()
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2,
                  defaultTest=None if ARGUMENTS.mixed else "TodayTest")
