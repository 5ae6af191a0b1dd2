#!/usr/bin/python3
"""Makes too many series, and mends that as `doctor` says."""

import json
import shlex
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import cluster as collections

DELETE = "TimeseriesService/DeleteSeries"
EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
SERIES_MAX = 1000
SPLIT_SERIES = 300
DAY_MS = 86_400_000


class SeriesCase(collections.ClusterCase):
    def setUp(self):
        self.name = self._testMethodName[:60]
        self.cluster.rasputin("collection", "create", self.name, "--type", "timeseries")
        self.addCleanup(self.cluster.rasputin, "collection", "drop", self.name, "--yes")

    def call(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.name, **fields)

    def record(self, metric, users, time_ms=0, **fields):
        """Returns the number of series that were refused."""
        cells = [dict(metric=metric, labels=dict(user=f"{user:05}", zone="ab"[user % 2]),
                      time_ms=time_ms, values=[1]) for user in users]
        (answer,) = self.call("TimeseriesService/Record", cells=cells,
                              request_id=self.cluster.request_id(), **fields)
        return sum(len(refusal.cells) for refusal in answer.refusals)

    def total(self, metric, **fields):
        pages = self.call("TimeseriesService/Query", metric=metric, **fields)
        return sum(point.histogram.sum for page in pages for point in page.points)

    def delete(self, *words, code=0):
        return self.cluster.rasputin("metrics", "delete", "--collection", self.name, *words,
                                     code=code).decode()

    def problems(self):
        found = json.loads(self.cluster.cli("doctor", "--output", "json").stdout)["problems"]
        return {one["id"]: one["details"] for one in found if one["id"].startswith("metric-")}

    def await_problem(self, name, words):
        def find():
            details = self.problems().get(name, ())
            return words in " ".join(details) and details
        return until(find, self.problems)

    def ranges(self):
        return len(self.call("DirectoryService/ListRanges")[0].routes)

    def describe_ranges(self):
        return "".join(self.cluster.rasputin("range", "describe", route.range.range_id).decode()
                       for route in self.call("DirectoryService/ListRanges")[0].routes)


class DeletionTest(SeriesCase):
    FLAGS = (f"--metric-series-max={SERIES_MAX}",)

    def test_the_command_deletes_only_what_was_selected_and_confirmed(self):
        self.record("hits", range(600))
        self.record("hits2", range(10))
        self.assertIn("add --yes", self.delete("hits", code=2))
        self.assertEqual(self.delete("hits", "--label", "zone=a", "--dry-run"),
                         "300 series would be deleted\n")
        self.assertIn("no series has", self.delete("hits", "--label", "zon=a", "--yes", code=1))
        for misspelt in ("zon!=a", "zon=", "zon!~a.*"):
            answer = self.cluster.cli("metrics", "delete", "--collection", self.name, "hits",
                                      "--label", "zone!=c", "--label", misspelt, "--yes")
            self.assertIn(b"the label of condition 2", answer.stderr)
        self.assertEqual(self.total("hits"), 600)
        self.assertEqual(self.delete("hits", "--label", "zone=a", "--yes"),
                         "deleted 300 series with 300 cells\n")
        self.assertIn("deleted 50 ", self.delete("hits", "--label", "user=~000.*", "--yes"))
        self.assertEqual((self.total("hits"), self.total("hits2")), (250, 10))

    def test_a_token_cannot_lead_to_another_metric(self):
        answer = self.cluster.callers[0].call(DELETE, collection=self.name, metric="hits",
                                              page_token=b"hits2\0\1")
        self.assertEqual(answer.code, "INVALID_ARGUMENT")
        answer = self.cluster.callers[0].call(DELETE, collection=self.name, metric="hits",
                                              conditions=[dict(label="zone", negated=True)])
        self.assertIn("spares no series", answer.message)

    def test_a_snapshot_keeps_deleted_series(self):
        self.record("hits", range(3))
        at = self.cluster.call("TxnService/Snapshot", intervals=[dict(collection=self.name)],
                               hold_ms=600_000)[0].version
        self.delete("hits", "--yes")
        self.assertEqual((self.total("hits"), self.total("hits", at=at)), (0, 3))

    def test_a_collection_over_its_quota_can_delete(self):
        self.record("hits", range(600))
        self.cluster.rasputin("collection", "update", self.name, "--quota-bytes", "1000")
        until(lambda: b"collection-over-quota" in self.cluster.cli("doctor").stdout, "the quota")
        self.assertIn("deleted 600 ", self.delete("hits", "--yes"))

    def test_a_live_sender_counts_only_from_the_deletion_on(self):
        start = time.time_ns()

        def export(total):
            point = dict(start_time_unix_nano=start, time_unix_nano=time.time_ns(), as_int=total)
            metric = dict(name="hits", sum=dict(data_points=[point], is_monotonic=True,
                                                aggregation_temporality=2))
            self.cluster.call(EXPORT, headers=[("rasputin-collection", self.name)],
                              resource_metrics=[dict(scope_metrics=[dict(metrics=[metric])])])
        export(1000)
        self.delete("hits", "--yes")
        self.assertFalse(self.call("TimeseriesService/ListMetrics")[0].metrics)
        export(1005)
        self.assertEqual(self.total("hits"), 5)

    def test_ended_series_do_not_block_their_metric(self):
        self.assertEqual(self.record("hits", range(SERIES_MAX),
                                     time_ms=int(time.time() * 1000) - 30 * DAY_MS), 0)
        until(lambda: self.record("hits", range(SERIES_MAX, SERIES_MAX + 500)) == 0, "new series")
        until(lambda: not self.problems(), self.problems)


class SplittingTest(SeriesCase):
    FLAGS = (f"--metric-series-max={SERIES_MAX}", f"--split-series={SPLIT_SERIES}",
             "--autopilot=true", "--merge-age-seconds=2", "--split-pause-seconds=1")

    def test_the_limit_spans_ranges_and_the_doctor_names_the_cure(self):
        metric = "-it's"
        self.assertEqual(self.record(metric, range(900)), 0)
        until(lambda: self.ranges() >= 900 // SPLIT_SERIES, "the splits")
        self.await_problem("metric-many-series", "has 900 live series")
        self.assertEqual(self.record(metric, range(900, 1200)), 200)
        text, command = self.await_problem("metric-at-series-limit", "has 1000 live series")
        self.assertIn(f"collection '{self.name}'", text)
        self.assertIn("label 'user'", text)
        self.assertEqual(self.record(metric, range(1000)), 0)
        self.assertEqual(self.record("other", range(200)), 0)

        _, group, verb, *words = shlex.split(command)
        self.assertIn(b"deleted 1000 ", self.cluster.rasputin(group, verb, "--yes", *words))
        until(lambda: not self.problems(), self.problems)
        self.assertEqual(self.total("other"), 200)
        self.delete("other", "--yes")
        until(lambda: self.ranges() == 1, self.describe_ranges)
        self.assertEqual(self.record(metric, range(2000, 2100)), 0)

    def test_ranges_with_many_series_are_not_merged(self):
        self.record("a", range(100))
        self.record("b", range(100))
        self.call("ClusterService/SplitRange", split_key=b"b")
        left = self.call("DirectoryService/ListRanges")[0].routes[0].range.range_id
        until(lambda: b"holds 100 series" in self.cluster.rasputin("range", "describe", left),
              "the reason against a merge")
        self.assertEqual(self.ranges(), 2)


if __name__ == "__main__":
    network.main()
