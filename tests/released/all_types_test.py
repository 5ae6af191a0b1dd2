#!/usr/bin/python3
"""Opens the directories and the backup in which a release has stored every collection type.

Expiry, history and retention would remove the recorded data in time, so all programs run with a
wall clock that is set back to the day of the recording.
"""

import contextlib
import json
import math
import os
import re
import subprocess
import unittest

from tests.harness import nodes
from tests.harness.callers import Caller, request_of
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.collections.prometheus_case import READ, WRITE, series_of
from tests.system.collections.prometheus_server import post_write
import recordings

RECORDINGS = sorted(recordings.FOLDER.glob("*/types"))
EDIT_ROWS = os.path.join(bin_folder(), "tests/system/problems/edit_rows")
# The directories name their addresses.
BASE_PORTS = {"8a8308a": 27200, "055c51e": 27400, "56288b8": 27600, "4447a99": 27900}
SPAN = ("--from=2026-12-01T00:00:00Z", "--to=2027-02-01T00:00:00Z")  # It covers all recordings.
SAMPLED = b"node_load"
FIRST = "8a8308a"  # This release has no keyspaces, no relative buckets and no Prometheus samples.
UNPACKED = (FIRST, "055c51e")  # Later releases pack samples as they arrive.

# By default, etcdctl waits only two seconds for a connection, and five for an answer.
os.environ.update(ETCDCTL_DIAL_TIMEOUT="60s", ETCDCTL_COMMAND_TIMEOUT="60s")


class AllTypesTest(unittest.TestCase):
    def begin(self, recording, count=3, seconds=600):
        """Returns nodes that have not started, so many seconds after the recording."""
        folder = recordings.scratch(self)
        recorded = (int((recording / "snapshot.txt").read_text()) >> 16) // 1000
        return recordings.Cluster(folder, BASE_PORTS[recording.parent.name], count,
                                  recordings.at_time(folder, recorded + seconds))

    def do(self, cluster, *words):
        return cluster.check(*words).stdout.decode()

    def expect(self, cluster, recording, name, *arguments):
        is_first = recording.parent.name == FIRST
        if not is_first:
            arguments = (cluster.etcd_endpoint(), *arguments)
        shown = subprocess.run(
            [recording / "show.sh", cluster.programs.rasputin, cluster.endpoints(), *arguments],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        # The script goes on after some failures, and then prints the hash of nothing.
        self.assertEqual((shown.returncode, shown.stdout), (0, (recording / name).read_text()),
                         shown.stderr + cluster.log_tails())
        self.expect_quantiles(cluster, is_first)
        if "--user" in (recording / "show.sh").read_text():
            self.expect_rights(arguments[0])

    def expect_rights(self, endpoint):
        """The keyspace still refuses all that its users were not granted."""
        for words, refusal in ((["/app/1"], "user name is empty"),
                               (["/app/1", "--user=app:wrong"], "authentication failed"),
                               (["/leased", "--user=app:sample"], "permission denied")):
            done = subprocess.run(["etcdctl", "--endpoints", endpoint, "get", *words],
                                  capture_output=True, text=True, check=False)
            self.assertIn(refusal, done.stderr)

    def expect_quantiles(self, cluster, is_first):
        """The estimates are those of the release. Only the error, now relative, may be wider."""
        answer = json.loads(self.do(
            cluster, "metrics", "query", "rtt", *SPAN, "--label=zone=a",
            "--quantile=0.005,0.5,0.99", "--output=json"))
        (point,) = answer["points"]
        for quantile, estimate in point["quantiles"].items():
            true = float(quantile) * 1000  # The values are 1 to 1,000.
            if is_first:
                expected = math.expm1(round(100 * math.log1p(true)) / 100)
            else:  # This is the harmonic mean of the bucket's bounds.
                expected = math.exp(round(100 * math.log(true)) / 100) / math.cosh(0.005)
            self.assertAlmostEqual(estimate, expected, 9)
            self.assertLessEqual(abs(estimate - true), point["error"] * true)
        # The first release stated 0.5% of 1 + v, which is 0.6% of the least quantile.
        self.assertAlmostEqual(point["error"], math.expm1(0.005) * (6 / 5 if is_first else 1), 4)

    def test_directories_hold_the_same_at_once_and_at_the_newest_cluster_version(self):
        self.assertTrue(RECORDINGS)
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name), self.begin(recording) as cluster:
                cluster.unpack(recording)
                cluster.restart()
                self.expect(cluster, recording, "content.txt")
                cluster.reach_newest_version()
                cluster.restart()
                self.expect(cluster, recording, "content.txt")
                cluster.verify()
                self.assertEqual(cluster.halted(), set(), "an upgrade raises no false alarm")
                self.pack(cluster, recording)

    def go_on_without(self, late):
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name, late=late), self.begin(recording) as cluster:
                cluster.unpack(recording)
                cluster.start_with_a_late_node(
                    late, lambda: self.expect(cluster, recording, "content.txt"))

    def test_directories_hold_the_same_with_one_node_down(self):
        self.go_on_without(0)

    def test_any_other_node_may_be_down(self):
        for late in (1, 2):
            self.go_on_without(late)

    def sums(self, cluster, collection):
        """Returns what no roll-up may change, for each metric."""
        def ask(*words):
            return self.do(cluster, "metrics", *words, "--collection", collection).splitlines()
        metrics = [line.split()[0] for line in ask("series")[1:]]
        return {metric: ask("query", metric, *SPAN)[1].split()[:5] for metric in metrics}

    def pack(self, cluster, recording):
        """The recordings have only one level, so a copy with two shows the roll-up too."""
        caller = self.enterContext(contextlib.closing(Caller(cluster.endpoint(0))))

        def scan(collection):
            return caller.ok("TimeseriesService/Scan", collection=collection).cells

        def packed(collection):
            return {cell.metric for cell in scan(collection)
                    if cell.histogram.exact[:1] and cell.histogram.exact[0] & 0xe7 == 0x65}

        def samples(collection):
            if recording.parent.name == FIRST:
                return []
            query = dict(end_timestamp_ms=2**47, matchers=[dict(name=b"__name__", value=SAMPLED)])
            answer = caller.ok(READ, queries=[query],
                               headers=[("rasputin-collection", collection)])
            return [(one.timestamp, one.value) for series in answer.results[0].timeseries
                    for one in series.samples if not math.isnan(one.value)]
        before = self.sums(cluster, "metrics"), samples("metrics")
        self.assertIn("rtt", before[0])
        self.assertEqual(bool(before[1]), recording.parent.name != FIRST)
        self.assertEqual(packed("metrics"),
                         set() if recording.parent.name in UNPACKED else {SAMPLED.decode()})
        level = caller.ok("CollectionService/GetCollection", name="metrics").collection.options
        first = f"{level.levels[0].interval_ms}ms"
        self.do(cluster, "collection", "create", "ageing", "--type=timeseries",
                f"--levels={first}:0:1,{2 * level.levels[0].interval_ms}ms:0:1")
        caller.ok("TimeseriesService/Record", collection="ageing", replace=True,
                  cells=scan("metrics"))
        self.do(cluster, "collection", "update", "ageing", "--yes",
                f"--levels={first}:{first}:1,{2 * level.levels[0].interval_ms}ms:0:1")
        until(lambda: all(cell.level == 1 for cell in scan("ageing")), cluster.log_tails)
        self.assertEqual(packed("ageing"), {SAMPLED.decode()} if before[1] else set())
        self.assertEqual((self.sums(cluster, "ageing"), samples("ageing")), before)

        # A sample that is no number packs a cell in its place, and counts in no sum.
        series = [series_of(cell.metric, dict(cell.labels), [(cell.time_ms / 1000 + 0.5, math.nan)])
                  for cell in scan("metrics") if cell.metric in ("rtt", SAMPLED.decode())]
        post_write(f"http://{cluster.endpoint(0)}/api/v1/write?collection=metrics",
                   request_of(WRITE, timeseries=series).SerializeToString())
        self.assertIn("rtt", packed("metrics"))
        self.assertEqual((self.sums(cluster, "metrics"), samples("metrics")), before)
        self.expect_quantiles(cluster, recording.parent.name == FIRST)
        cluster.verify()

    def test_a_changed_added_or_removed_row_of_each_type_is_found_and_healed(self):
        for recording in (one for one in RECORDINGS if one.parent.name != FIRST):
            with self.subTest(recording.parent.name):
                self.damage_and_heal(recording)

    def damage_and_heal(self, recording):
        with self.begin(recording) as cluster:
            cluster.unpack(recording)
            cluster.restart()
            cluster.reach_newest_version()
            cluster.verify()
            listed = json.loads(self.do(cluster, "collection", "ls", "--output=json"))
            chosen = {one["type"]: one["id"] for one in listed}
            self.assertEqual(len(chosen), 5)
            ids = [1, *chosen.values()]  # Collection 1 is that of the meta range.
            owners = {one["range_id"]: one["collection_id"]
                      for one in json.loads(self.do(cluster, "range", "ls", "--output=json"))}
            for node, edit in enumerate(("change", "add", "remove")):
                cluster.stop(node)
                subprocess.run([EDIT_ROWS, cluster.storage(node), edit, *map(str, ids)], check=True)
                cluster.start(node)
                cluster.verify()
                found = [owners[one] for where, one in cluster.halted() if where >= node]
                self.assertCountEqual(found, ids, edit)
            self.expect(cluster, recording, "content.txt")

    def test_the_backup_is_restored_whole_and_can_be_packed(self):
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name), self.begin(recording) as cluster:
                nodes.unpack(recording / "backup.tar.xz", cluster.folder)
                backup = os.path.join(cluster.folder, "backup")
                cluster.flags.append("--tls=off")  # The keyspace has passwords.
                cluster.restart()
                self.do(cluster, "cluster", "init")
                self.do(cluster, "verify-backup", backup)
                self.do(cluster, "restore", backup)
                self.expect(cluster, recording, "restored.txt", "restored")
                cluster.verify()
                cluster.kill(2)
                self.expect(cluster, recording, "restored.txt", "restored")
                cluster.start(2)
                self.pack(cluster, recording)

    def test_a_follower_copies_all_collections_again_once_if_an_older_program_saved_them(self):
        (recording,) = (one for one in RECORDINGS if one.parent.name == "56288b8")
        with self.begin(recording, seconds=-10) as cluster:  # No restart hides a rollback.
            cluster.unpack(recording)
            nodes.unpack(recording / "backup.tar.xz", cluster.folder)
            cluster.restart()
            cluster.reach_newest_version()
            backup = os.path.join(cluster.folder, "backup")
            saved = ["accounts", "default", "events", "fast", "files", "k8s", "metrics"]
            for copied in (saved, []):
                with nodes.spawn(cluster.command_line("backup", backup, "--follow", "--timeout=1m"),
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True) as follower:
                    for _ in range(2):
                        follower.stdout.readline()
                    follower.terminate()
                    notes = follower.communicate()[1]
                self.assertEqual(follower.returncode, 0, notes)
                self.assertCountEqual(re.findall(r"'(\w+)' is saved from", notes), copied, notes)
            self.do(cluster, "restore", backup, "--collection=metrics", "--into=copy")
            self.assertEqual(self.sums(cluster, "copy"), self.sums(cluster, "metrics"))

    def test_the_encrypted_continuous_backup_is_restored_only_with_its_key(self):
        with_window = [one for one in RECORDINGS if (one / "window.tar.xz").exists()]
        self.assertTrue(with_window)
        for recording in with_window:
            with self.subTest(recording.parent.name), self.begin(recording, count=1) as cluster:
                nodes.unpack(recording / "window.tar.xz", cluster.folder)
                window = os.path.join(cluster.folder, "window")
                key = f"--key-file={recording}/window_key.txt"
                cluster.flags.append("--tls=off")  # The keyspace has passwords.
                cluster.restart()
                self.do(cluster, "cluster", "init")
                self.assertIn(b"--key-file", cluster.check("restore", window, code=4).stderr)
                self.do(cluster, "verify-backup", window, key)
                self.do(cluster, "restore", window, key)
                self.expect(cluster, recording, "window.txt", "restored")


if __name__ == "__main__":
    nodes.enter_own_network()
    unittest.main(verbosity=2)
