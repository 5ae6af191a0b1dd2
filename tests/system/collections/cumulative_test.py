#!/usr/bin/python3
"""Sends OTLP as OpenTelemetry's defaults do, and checks that each value counts once [C-24]."""

import bisect
import json
import math
import pathlib
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import cluster as collections

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
CUMULATIVE = 2
HOUR = 3600
ALL_NEW = {"rasputin.count_first_totals": "true"}
BOUNDS = [0.005, 0.01, 0.1, 1]


def attributes(labels):
    return [dict(key=key, value=dict(string_value=value)) for key, value in labels.items()]


class Process:
    """Has a counter, a histogram of each kind and a summary, which all see each value."""

    def __init__(self, **resource):
        self.resource = {"service.name": "shop", **resource}
        self.start = time.time_ns()
        self.values = []

    def measure(self, *values):
        """Returns an export of all values so far."""
        self.values += values
        times = dict(start_time_unix_nano=self.start, time_unix_nano=time.time_ns())
        totals = dict(times, count=len(self.values), sum=sum(self.values))
        extremes = dict(totals, min=min(self.values), max=max(self.values))
        places = [bisect.bisect_left(BOUNDS, value) for value in self.values]
        # As in the SDKs, the scale falls when the values spread.
        for scale in range(20, -1, -1):
            powers = [math.ceil(math.log2(value) * 2 ** scale) - 1 for value in self.values]
            if max(powers) - min(powers) < 160:
                break
        lists = dict(
            sum=dict(times, as_int=len(self.values)),
            histogram=dict(extremes, explicit_bounds=BOUNDS,
                           bucket_counts=[places.count(i) for i in range(len(BOUNDS) + 1)]),
            exponential_histogram=dict(extremes, scale=scale, positive=dict(
                offset=min(powers),
                bucket_counts=[powers.count(i) for i in range(min(powers), max(powers) + 1)])))
        metrics = [{"name": kind, kind: dict(data_points=[one], aggregation_temporality=CUMULATIVE)}
                   for kind, one in lists.items()]
        metrics[0]["sum"]["is_monotonic"] = True
        metrics.append(dict(name="summary", summary=dict(data_points=[totals])))
        return dict(resource=dict(attributes=attributes(self.resource)),
                    scope_metrics=[dict(metrics=metrics)])


class CumulativeTest(collections.ClusterCase):
    def setUp(self):
        self.name = self._testMethodName

    def create(self, *flags):
        self.cluster.rasputin("collection", "create", self.name, "--type", "timeseries", *flags)

    def offer(self, *parts, node=0):
        return self.cluster.callers[node].call(
            EXPORT, headers=[("rasputin-collection", self.name)], resource_metrics=parts)

    def send(self, *parts, node=0):
        def is_taken():
            answer = self.offer(*parts, node=node)
            return answer.code == "OK" and not answer.responses[0].HasField("partial_success")
        until(is_taken, "the export")

    def points(self, metric, **fields):
        pages = self.cluster.call("TimeseriesService/Query", collection=self.name, metric=metric,
                                  **fields)
        return [one for page in pages for one in page.points]

    def assert_counted(self, *processes):
        values = sorted(value for process in processes for value in process.values)
        self.assertEqual(self.points("sum")[0].histogram.sum, len(values))
        for metric in ("histogram", "exponential_histogram", "summary"):
            (point,) = self.points(metric, quantiles=[0.5, 0.9])
            self.assertEqual(point.histogram.count, len(values), metric)
            self.assertAlmostEqual(point.histogram.sum, sum(values), msg=metric)
            for share, found in zip((0.5, 0.9), point.quantiles):
                truth = values[math.ceil(share * len(values)) - 1]
                self.assertAlmostEqual(found, truth, delta=point.error * truth * 1.000001,
                                       msg=metric)

    def refusals(self, node):
        done = self.cluster.cli("doctor", "--output", "json", endpoints=self.cluster.endpoint(node))
        return [line for problem in json.loads(done.stdout)["problems"]
                if problem["id"] == "metrics-refused"
                for line in problem["details"] if self.name in line]

    def test_late_repeated_and_regrouped_exports_count_once_at_any_node(self):
        self.create("--levels", "10ms:0:1")
        self.cluster.call("ClusterService/SplitRange", collection=self.name, split_key=b"s")
        one, twin = Process(), Process()
        exports = [process.measure(*(0.0007 * 3 ** step * (1 + i / 7) for i in range(7)))
                   for step in range(8) for process in (one, twin)]
        for node, first in enumerate((0, 8, 4)):
            self.send(*exports[first:first + 4], node=node)
        self.send(*reversed(exports), node=1)
        for number, export in enumerate(exports):
            self.send(export, node=number % 3)
        self.assert_counted(one, twin)

    def test_counts_outlast_restarts_of_the_sender_and_kills_of_all_nodes(self):
        self.create()
        first = Process()
        self.send(first.measure(0.002, 0.02))
        last_of_first = first.measure(0.3)
        # It has more values than its predecessor at once, so only its start tells of the restart.
        second = Process()
        self.send(second.measure(0.002, 0.02, 0.3, 4), node=1)
        self.cluster.restart([0])
        self.send(last_of_first, node=2)
        export = second.measure(0.05)
        self.send(export, node=2)
        self.cluster.restart(range(3))
        self.send(export, last_of_first)
        self.send(second.measure(0.007))
        self.assert_counted(first, second)

    def test_a_restore_under_a_live_sender_counts_nothing_twice(self):
        self.create("--resource-attributes", "default,team")
        process = Process(team="a")
        self.send(process.measure(0.002, 0.02))
        folder = pathlib.Path(self.cluster.folder, self.name)
        self.cluster.rasputin("backup", folder, "--collection", self.name)
        self.send(process.measure(0.3))
        self.name += "-copy"
        self.cluster.rasputin("restore", folder, "--into", self.name)
        self.send(process.measure(4))
        self.assert_counted(process)
        self.assertEqual([dict(one.labels) for one in self.points("sum", group_by=["team"])],
                         [{"team": "a"}])

    def test_totals_that_come_before_a_restore_count_once_with_those_of_the_backup(self):
        self.create()
        process = Process()
        self.send(process.measure(0.002, 0.02))
        self.send(process.measure(0.3))
        cells = [cell for page in self.cluster.call("TimeseriesService/Scan", collection=self.name)
                 for cell in page.cells]
        self.name += "-copy"
        self.cluster.call("CollectionService/CreateCollection", name=self.name,
                          type="COLLECTION_TYPE_TIMESERIES", options=dict(restore_note="restoring"))
        self.send(process.measure(4))
        self.cluster.call("TimeseriesService/Record", collection=self.name, cells=cells,
                          replace=True, keep_samples=True, request_id=self.cluster.request_id())
        self.assert_counted(process)

    def counter(self, start, times, described=(), **labels):
        """Returns an export of a counter that has risen by one a second since its start."""
        points = [dict(start_time_unix_nano=start * 10 ** 9, time_unix_nano=at * 10 ** 9,
                       as_int=at - start, attributes=attributes(labels)) for at in times]
        resource = attributes({"service.name": self.name, "telemetry.sdk.name": "opentelemetry",
                               **dict(described)})
        return dict(resource=dict(attributes=resource), scope_metrics=[dict(metrics=[dict(
            name="orders", sum=dict(data_points=points, aggregation_temporality=CUMULATIVE,
                                    is_monotonic=True))])])

    def test_a_further_attribute_does_not_count_the_past_again(self):
        self.create()
        begin = int(time.time()) - 8 * HOUR
        for minute in range(61):
            self.send(self.counter(begin - 720 * HOUR, [begin + 60 * minute],
                                   **(dict(team="sales") if minute > 30 else {})))
        self.assertEqual(self.points("orders")[0].histogram.sum, HOUR - 60)

    def test_doctor_names_a_baseline_and_a_sender_can_have_its_first_totals_counted(self):
        self.create("--resource-attributes", "*")
        now = int(time.time())
        self.send(self.counter(now - 2 * HOUR, [now - 60]))
        (line,) = until(lambda: self.refusals(node=1), "the baseline")
        self.assertRegex(line, "1 point of orders.*rasputin.count_first_totals=true")
        for node in (1, 2):
            self.send(self.counter(now - 2 * HOUR, [now], ALL_NEW), node=node)
            self.assertEqual(self.points("orders")[0].histogram.sum, 60)
        for node in (1, 2):
            self.send(self.counter(now - 3 * HOUR, [now], ALL_NEW, job="long"), node=node)
            self.send(self.counter(now - 600, [now], job="short"), node=node)
            self.assertEqual(self.points("orders")[0].histogram.sum, 660 + 3 * HOUR)

    def test_a_receiver_that_finds_a_further_counter_does_not_count_its_past(self):
        self.create()
        now = int(time.time())
        for at, disks in ((now - 60, "a"), (now, "ab")):
            parts = [self.counter(now - HOUR, [at], ALL_NEW, disk=disk) for disk in disks]
            for part in parts:
                part["scope_metrics"][0]["scope"] = dict(name="otelcol/hostmetricsreceiver/disk")
            self.send(*parts)
        self.assertEqual(self.points("orders")[0].histogram.sum, 60)

    def test_a_collector_that_begins_to_name_the_container_counts_nothing_twice(self):
        self.create()
        process = Process(**{"process.pid": "7"})
        self.send(process.measure(1, 2))
        process.resource["container.id"] = "abc"
        self.send(process.measure(3))
        self.assert_counted(process)

    def test_a_pause_is_spread_over_its_steps_until_its_points_come(self):
        self.create("--levels", "10s:1h:1,5m:0:2")
        begin = (int(time.time()) // HOUR - 24) * HOUR
        times = range(begin + 59, begin + 4 * HOUR, 60)
        for is_in_pause in (False, True):
            self.send(self.counter(begin - 720 * HOUR, [
                at for at in reversed(times) if (HOUR < at - begin < 3 * HOUR) == is_in_pause]))
            for hours in (4, 2):
                steps = self.points("orders", from_ms=1000 * (begin + 600), step_ms=600_000,
                                    to_ms=1000 * (begin + hours * HOUR))
                self.assertEqual(len(steps), 6 * hours - 1)
                for step in steps:
                    self.assertAlmostEqual(step.histogram.sum, 600, delta=1.001)

    def test_staging_can_be_left_out_and_other_labels_count_nothing_twice(self):
        self.create()
        live, staging = (Process(**{"deployment.environment.name": name, "team": "a"})
                         for name in ("live", "staging"))
        self.send(live.measure(1, 2, 3), staging.measure(4))
        (point,) = self.points("sum", conditions=[
            dict(label="deployment.environment.name", values=["staging"], negated=True)])
        self.assertEqual(point.histogram.sum, 3)
        self.cluster.rasputin("collection", "update", self.name, "--resource-attributes", "team")
        self.assertIn(b"resource-attributes",
                      self.cluster.rasputin("collection", "describe", self.name))

        def has_new_labels():
            self.send(live.measure())
            return len(self.points("sum", group_by=["team"])) == 2
        until(has_new_labels, "the new choice")
        self.send(live.measure(5))
        self.assert_counted(live, staging)
        self.assertIn(b"at most one *", self.cluster.rasputin(
            "collection", "update", self.name, "--resource-attributes", "*.*", code=4))

    def test_what_a_summary_does_not_tell_is_shown_as_unknown(self):
        self.create()
        self.send(Process().measure(1, 3))
        self.cluster.rasputin("metrics", "record", "huge", 2 ** 64, "--collection", self.name)

        def query(metric, *flags):
            return self.cluster.rasputin("metrics", "query", metric, "--collection", self.name,
                                         "--quantile", "0.5", *flags).decode()
        row = dict(zip(*map(str.split, query("summary").splitlines())))
        self.assertEqual([row[title] for title in ("SUM", "MIN", "MAX", "ERROR")], list("4---"))
        (point,) = json.loads(query("summary", "--output", "json"))["points"]
        self.assertEqual([point[key] for key in ("min", "max", "error")], [None] * 3)
        self.assertIn("summary_max NaN\n", query("summary", "--output", "openmetrics"))
        self.assertEqual(json.loads(query("huge", "--output", "json"))["points"][0]["max"], 2 ** 64)

    def test_doctor_names_a_sender_whose_points_all_begin_at_their_own_time(self):
        self.create()
        process = Process()
        for _ in range(3):
            export = process.measure(1)
            point = export["scope_metrics"][0]["metrics"][0]["sum"]["data_points"][0]
            point["start_time_unix_nano"] = point["time_unix_nano"]
            self.send(export)
        (line,) = until(lambda: self.refusals(node=1), "the refusal")
        self.assertRegex(line, "shop at .* of sum.*start_time_unix_nano")

    def test_doctor_names_sender_and_metric_of_each_refusal_at_any_node(self):
        process = Process(**{"k8s.pod.name": "web-1"})
        self.assertEqual(self.offer(process.measure(1)).code, "UNAVAILABLE")
        # A node gives the same list of problems again for a moment.
        (line,) = until(lambda: self.refusals(node=1), "the refusal")
        self.assertRegex(line, r"shop \(web-1\) at 127.*4 points of .*histogram, sum.*"
                               f"rasputin collection create {self.name} --type timeseries")
        self.create()
        self.send(process.measure(2))
        self.assert_counted(process)
        until(lambda: not self.refusals(node=1), "the end of the problem")
        export = process.measure(3)
        metrics = export["scope_metrics"][0]["metrics"]
        metrics[0]["sum"]["data_points"][0]["time_unix_nano"] *= 2
        metrics[1]["histogram"]["data_points"][0]["count"] += 1
        answer = self.offer(export, node=2)
        self.assertEqual(answer.responses[0].partial_success.rejected_data_points, 2)
        until(lambda: len(self.refusals(node=0)) == 2, "both refusals")
        self.assertRegex("\n".join(sorted(self.refusals(node=0))),
                         r"web-1.*1 point of histogram.*add up.*\n.*web-1.*1 point of sum.*ahead")


if __name__ == "__main__":
    network.main()
