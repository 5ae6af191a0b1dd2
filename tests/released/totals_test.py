#!/usr/bin/python3
"""Running totals that a release has stored read as before, and go on without counting twice.

Usage: [RASPUTIN_BIN=FOLDER] totals_test.py [--commit COMMIT] [ARGUMENTS OF UNITTEST]

The programs of that release take part. The last release is upgraded node by node.
"""

import argparse
import concurrent.futures
import itertools
import os
import sys
import threading
import time
import unittest
from typing import NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from tests.harness import network, nodes
from tests.harness.callers import Caller, insist
from tests.harness.programs import NEWEST_CLUSTER_VERSION, RELEASE, TODAY, released
from tests.harness.waiting import until
import recordings

PARSER = argparse.ArgumentParser()
PARSER.add_argument("--commit", default=RELEASE)
ARGUMENTS, REST = PARSER.parse_known_args()
EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
CUMULATIVE = 2
METRICS = ("orders", "waits")
# The senders' time is counted in ticks. They begin half an hour ago.
TICK_NS = 50_000_000
BEGIN_NS = (int(time.time()) // 60 - 30) * 60 * 10 ** 9
OLD_TICKS = range(100, 1001, 100)
TURN = 500  # At this tick, senders are renamed and totals fall.
# A first total would count in full at the first age, at the second only in a release, and never at
# the third.
AGES = (0, 12_000, 2_000_000)


class Sender(NamedTuple):
    """Writes to series of its own. Each of its processes counts `rate` values in a tick."""

    kind: str
    has_instance: bool
    age: int

    def name(self):
        return f"{self.kind}-{'instance' if self.has_instance else 'plain'}-{self.age}"

    def totals(self, tick):
        """Returns the total of each process, with the attributes that are no labels."""
        total, box = self.age + tick, "container.id"
        return {
            "alone": [({}, total)],
            "workers": [({"process.pid": "1"}, total), ({"process.pid": "2"}, 2 * total)],
            "fallen": [({}, total if tick < TURN else tick - TURN + 1)],
            # 0.5.0 keeps each of these in a shared chain.
            "renamed": [({} if tick < TURN else {box: "a"}, total)],
            "gateways": [({box: "ab"[(tick + tick // 100) % 2]}, total)],
            # It dissolves the shared chain of these.
            "rising": [({box: "a"}, total), ({box: "b"}, 2 * total)],
            "falling": [({box: "a"}, 2 * total), ({box: "b"}, total)],
        }[self.kind]

    def growth(self, ticks):
        """Returns the least and the most that may be counted for so many ticks."""
        if self.kind == "gateways":
            # The first total may be a baseline, and two further exports may be on their way.
            return ticks - 3, ticks * (1 if self.has_instance else 2)
        exact = ticks * (3 if self.kind in ("workers", "rising", "falling") else 1)
        return exact, exact

    def parts(self, tick):
        times = dict(start_time_unix_nano=BEGIN_NS - self.age * TICK_NS,
                     time_unix_nano=BEGIN_NS + tick * TICK_NS)
        for further, total in self.totals(tick):
            resource = {"service.name": self.name(), "telemetry.sdk.name": "opentelemetry",
                        **({"service.instance.id": "7"} if self.has_instance else {}), **further}
            waits = dict(times, count=total, sum=total, explicit_bounds=[0.5, 2],
                         bucket_counts=[0, total, 0])
            metrics = [dict(name="orders", sum=dict(data_points=[dict(times, as_int=total)],
                                                    aggregation_temporality=CUMULATIVE,
                                                    is_monotonic=True)),
                       dict(name="waits", histogram=dict(data_points=[waits],
                                                         aggregation_temporality=CUMULATIVE))]
            yield dict(resource=dict(attributes=[dict(key=key, value=dict(string_value=value))
                                                 for key, value in resource.items()]),
                       scope_metrics=[dict(scope=dict(name="shop"), metrics=metrics)])


KINDS = ("alone", "workers", "fallen", "renamed", "gateways", "rising", "falling")
SENDERS = [Sender(*one) for one in itertools.product(KINDS, (False, True), AGES)]


class TotalsTest(unittest.TestCase):
    def setUp(self):
        self.old = released(ARGUMENTS.commit)
        self.cluster = self.enterContext(nodes.Nodes(recordings.scratch(self), programs=self.old))
        self.cluster.start_cluster()
        self.cluster.check("collection", "create", "metrics", "--type=timeseries")
        self.callers = [Caller(self.cluster.endpoint(node)) for node in range(3)]
        for tick in OLD_TICKS:
            self.export(tick, tick % 3)
        self.ticks = itertools.count(OLD_TICKS[-1] + 1)
        self.history, self.counted = self.read(step_ms=10_000), self.sums()
        self.assertEqual(len(self.counted), len(METRICS) * len(SENDERS))

    def export(self, tick, node, collection="metrics"):
        parts = [part for sender in SENDERS for part in sender.parts(tick)]

        def is_answered():
            answer = self.callers[node].call(EXPORT, 10, [("rasputin-collection", collection)],
                                             resource_metrics=parts)
            # A node that learns late of the new version may have all its points refused.
            return answer.code == "OK" or "does not fit the stored ones" in answer.message
        until(is_answered, self.cluster.log_tails)

    def export_to_each_node(self, collection="metrics"):
        for node in range(3):
            tick = next(self.ticks)
            self.export(tick, node, collection)
        return tick

    def read(self, collection="metrics", **fields):
        return [(metric, point) for metric in METRICS
                for page in insist(self.callers, "TimeseriesService/Query", 10, metric=metric,
                                   collection=collection, group_by=["service.name"],
                                   from_ms=BEGIN_NS // 10 ** 6, to_ms=BEGIN_NS // 10 ** 6 + 900_000,
                                   with_buckets=True, **fields)
                for point in page.points]

    def sums(self, collection="metrics"):
        return {(metric, point.labels["service.name"]):
                point.histogram.sum if metric == "orders" else point.histogram.count
                for metric, point in self.read(collection)}

    def expect_growth(self, collection="metrics"):
        """Checks what was counted since the set-up, and again after copies of old exports."""
        ticks = self.export_to_each_node(collection) - OLD_TICKS[-1]
        for copies in ((), reversed(OLD_TICKS)):
            for tick in copies:
                self.export(tick, tick % 3, collection)
            sums, wrong = self.sums(collection), []
            for metric, sender in itertools.product(METRICS, SENDERS):
                key, (least, most) = (metric, sender.name()), sender.growth(ticks)
                if not least <= (grown := sums[key] - self.counted[key]) <= most:
                    wrong.append(f"{key} has grown by {grown}, not by {least} to {most}")
            with self.subTest(after_copies=bool(copies)):
                self.assertEqual(len(wrong), 0, "\n".join(wrong))

    def replace_nodes(self, after_each=lambda: None):
        groups = [[0], [1], [2]] if ARGUMENTS.commit == RELEASE else [[0, 1, 2]]
        self.cluster.programs = TODAY
        for group in groups:
            for node in group:
                self.assertEqual(self.cluster.stop(node), 0)
            for node in group:
                self.cluster.start(node)
            for node in group:
                self.cluster.await_page(node, "readyz")
            after_each()

    def finish(self):
        until(lambda: self.cluster.cli("cluster", "upgrade", "--finish").returncode == 0,
              self.cluster.log_tails)
        until(lambda: all(f"version {NEWEST_CLUSTER_VERSION} is in force" in self.cluster.said(node)
                          for node in range(3)), self.cluster.log_tails)

    def test_directories_and_a_backup_read_as_before_and_go_on(self):
        backup = os.path.join(self.cluster.folder, "backup")
        self.cluster.check("backup", backup, "--collection=metrics")
        self.replace_nodes(lambda: self.assertEqual(self.read(step_ms=10_000), self.history))
        self.finish()
        self.cluster.check("restore", backup, "--collection=metrics", "--into=copy")
        for collection in ("metrics", "copy"):
            with self.subTest(collection):
                self.assertEqual(self.read(collection, step_ms=10_000), self.history)
                self.ticks = itertools.count(OLD_TICKS[-1] + 1)
                self.expect_growth(collection)

    def test_exports_to_all_nodes_count_once_while_the_cluster_version_rises(self):
        is_over = threading.Event()

        def keep_exporting(node):
            while not is_over.is_set():
                self.export(next(self.ticks), node)

        self.replace_nodes(self.export_to_each_node)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            loads = [pool.submit(keep_exporting, node) for node in range(3)]
            try:
                self.finish()
            finally:
                is_over.set()
        for load in loads:
            load.result()
        self.expect_growth()
        self.cluster.check("range", "verify")
        self.cluster.expect_alive()


if __name__ == "__main__":
    network.enter_own_network()
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2)
