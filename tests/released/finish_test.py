#!/usr/bin/python3
"""Finishes upgrades of real nodes.

Usage: finish_test.py [--bin DIR] [--commit COMMIT] [ARGUMENTS OF UNITTEST]

Without --commit, only today's programs run, on recorded directories. With it, the programs of that
release take part as well.
"""

import argparse
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from tests.harness import nodes
from tests.harness.callers import Caller
from tests.harness.remote_write import HEADERS, write_of
from tests.harness.waiting import PATIENCE_SECONDS, until

HERE = os.path.dirname(os.path.abspath(__file__))
PARSER = argparse.ArgumentParser()
PARSER.add_argument("--bin", default=".")
CLUSTER_VERSIONS = {"fef9d64": 1, "8a8308a": 4, "055c51e": 7, "56288b8": 11}
PARSER.add_argument("--commit", choices=CLUSTER_VERSIONS)
ARGUMENTS, REST = PARSER.parse_known_args()
TODAY = nodes.Programs(os.path.join(ARGUMENTS.bin, "server/rasputind"),
                       os.path.join(ARGUMENTS.bin, "client/rasputin"))
NEW = 15  # The newest cluster version.
OLD = CLUSTER_VERSIONS.get(ARGUMENTS.commit)
NEEDS_NEWER = unittest.skipIf(OLD == NEW, "the release has today's cluster version")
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

    def unpack(self, commit="fef9d64"):
        for node in range(3):
            nodes.unpack(os.path.join(HERE, commit, "node%d.tar.xz" % node), self.cluster.folder)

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
        self.assertEqual((state["cluster_version"], state["prepared_store_ids"]), (1, []))
        self.assertAlmostEqual(state["finishes_in_seconds"], 86400, delta=3600)
        self.until(lambda: b"closes by itself in 2" in self.call("cluster status").stderr)

        in_the_way = self.data(2) / "log/MANIFEST.unfinished"
        in_the_way.mkdir()
        self.expect_refusal(f"store 3 has not confirmed cluster version {NEW} (")
        state = self.state([NEW, NEW, NEW])
        self.assertEqual((state["cluster_version"], state["prepared_store_ids"]), (1, [1, 2]))
        self.do("kv set key value", node=2)
        in_the_way.rmdir()
        self.until(lambda: self.state([NEW, NEW, NEW])["finished"])

    def test_old_rows_take_part_in_the_new_calls_once_the_upgrade_is_finished(self):
        self.unpack()
        self.start(TODAY, flags=HOLD)
        self.state([NEW, NEW, NEW])
        script = pathlib.Path(self.cluster.folder, "script")
        script.write_text("set a 1\nset zz 2\n")
        new_calls = [f"txn --file {script}", "kv set brief value --ttl 1h", "kv scan --snapshot",
                     "collection update default --history 1h"]
        for command in new_calls + ["subscribe"]:
            done = self.call(command)
            self.assertEqual(done.returncode, 4, command)
            self.assertIn(b"cluster upgrade --finish", done.stderr)
        self.finish()
        old_rows = self.call("kv scan").stdout
        self.assertNotEqual(old_rows, b"")
        self.assertEqual(self.call("kv scan --snapshot").stdout, old_rows)
        before = time.time_ns() // 1_000_000 + 1 << 16
        for command in ["range split zz"] + new_calls:
            self.assertEqual(self.call(command).returncode, 0, command)
        self.assertEqual(self.call(f"kv scan --at {before}").stdout, old_rows)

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
        self.assertEqual((state["cluster_version"], state["holding_store_ids"]), (1, [3]))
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
        cls.old = nodes.Programs.of(subprocess.check_output(
            [os.path.join(HERE, "programs.sh"), ARGUMENTS.commit], text=True).strip())

    def expect_no_way_back(self, node):
        self.start(self.old, [node])
        self.assertEqual(self.until(lambda: self.cluster.ended(node)), 1)
        self.assertIn(f"format {NEW}; this version reads up to {OLD}", self.log(node))

    @NEEDS_NEWER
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
        old_node = "the node asked" if OLD == 1 else "store 3"  # Version 0.1.0 lacks the call.
        self.expect_refusal(f"{old_node} knows only cluster version {OLD}", node=2)
        self.start(TODAY, [2], HOLD)
        self.state([NEW, NEW, NEW])
        self.start(self.old)
        self.state([OLD, OLD, OLD])
        self.assertEqual(self.do("kv get key")["value"], "value")

    def scrape(self, time_ms):
        body = write_of([({"__name__": "m", "host": host}, 1) for host in "ab"], time_ms)
        urllib.request.urlopen(urllib.request.Request(
            f"http://{self.cluster.endpoint(0)}/api/v1/write?collection=t", body, HEADERS)).close()

    def follow(self, backup, deed):
        with nodes.spawn([self.old.rasputin, "--endpoints", self.cluster.endpoint(0), "backup",
                          backup, "--follow"], stdout=subprocess.PIPE) as follower:
            try:
                follower.stdout.readline()
                deed()
            finally:
                follower.terminate()
            self.assertEqual(follower.wait(PATIENCE_SECONDS), 0)

    @unittest.skipUnless(OLD == 11, "only version 0.4.0 saves waiting samples in cells")
    def test_a_restore_tells_of_deleted_samples_in_a_backup_of_the_release(self):
        self.start(self.old)
        self.do("cluster init")
        self.do("collection create t --type=timeseries")
        backup, now = os.path.join(self.cluster.folder, "backup"), int(time.time()) * 1000
        endpoint = self.cluster.endpoint(0)

        def overtake():  # Beside a snapshot, samples go straight into the finest cells.
            Caller(endpoint).ok("TxnService/Snapshot", intervals=[dict(collection="t")],
                                hold_ms=60_000)
            self.scrape(now)

        for time_ms in (now - 86_400_000, now):  # Only the second one goes to the journal.
            self.scrape(time_ms)
        self.follow(backup, overtake)
        self.do(f"restore {backup} --collection=t --into=early")
        self.follow(backup, lambda: self.do("metrics delete m --label=host=a --collection=t --yes"))
        done = self.call(f"restore {backup} --collection=t --into=late")
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(b"MAY COME BACK in 1 series of 't', such as m{host=\"a\"}", done.stderr)
        (page,) = Caller(endpoint).call("TimeseriesService/Scan", 10, collection="late").responses
        self.assertEqual(sorted(cell.labels["host"] for cell in page.cells)[:2], ["a", "b"])

    @unittest.skipUnless(OLD == 11, "only version 0.4.0 saves waiting samples in cells")
    def test_a_restore_tells_of_replaced_samples_in_a_backup_of_the_release(self):
        self.start(self.old)
        self.do("cluster init")
        self.do("collection create t --type=timeseries")
        backup, endpoint = os.path.join(self.cluster.folder, "backup"), self.cluster.endpoint(0)
        hour, caller = (int(time.time()) // 3600 - 30) * 3_600_000, Caller(endpoint)
        states = []
        for time_ms in (hour, hour + 1000):
            self.scrape(time_ms)
            states.append(caller.ok("TimeseriesService/Scan", collection="t").cells)

        def replace(state):
            caller.ok("TimeseriesService/Record", collection="t", replace=True, cells=states[state])

        replace(0)  # It empties the journal, so the backups get none of its entries.
        self.follow(f"{backup}-early", lambda: replace(1))
        self.do(f"restore {backup}-early --collection=t --into=early")
        self.follow(backup, lambda: replace(0))
        done = self.call(f"restore {backup} --collection=t --into=late")
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(b"REPLACED SAMPLES MAY COME BACK in 't', such as those of m{", done.stderr)

    def test_a_store_that_joins_an_old_cluster_can_go_back(self):
        self.unpack(ARGUMENTS.commit)
        shutil.rmtree(self.data(2))
        self.start(self.old, [0, 1])
        self.start(TODAY, [2], ["--join-as-new-store"])
        self.state([OLD, OLD, None, NEW])
        self.start(self.old, [2])
        self.state([OLD, OLD, None, OLD])

    @NEEDS_NEWER
    def test_the_old_program_has_no_way_into_a_finished_cluster(self):
        self.unpack(ARGUMENTS.commit)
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
                  defaultTest=None if ARGUMENTS.commit else "TodayTest")
