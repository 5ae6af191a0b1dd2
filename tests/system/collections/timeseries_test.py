#!/usr/bin/python3
"""Uses time series through plain stubs, OTLP, the command line and the C++ recorder."""

import json
import math
import os
import pathlib
import re
import signal
import subprocess
import time

import grpc

from tests.harness import network
from tests.harness.callers import request_of
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.collections import cluster as collections

RECORD, QUERY, SCAN = ("TimeseriesService/" + name for name in ("Record", "Query", "Scan"))
EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
DELTA, CUMULATIVE = 1, 2
HOUR = 3_600_000
SERIES_MAX = 2500


def now_ms():
    return int(time.time() * 1000)


def cell(*values, metric="rtt", time_ms=0, **labels):
    return dict(metric=metric, labels=labels, time_ms=time_ms, values=values)


def otlp(name, kind, *points, **fields):
    if kind != "gauge":
        fields.setdefault("aggregation_temporality", DELTA)
    points = [{"time_unix_nano": time.time_ns(), **point} for point in points]
    return {"name": name, kind: dict(data_points=points, **fields)}


def export_of(*metrics):
    attributes = [dict(key="service.name", value=dict(string_value="shop")),
                  dict(key="process.command_line", value=dict(string_value="x" * 5000))]
    return dict(resource_metrics=[dict(resource=dict(attributes=attributes),
                                       scope_metrics=[dict(metrics=metrics)])])


class TimeseriesTest(collections.ClusterCase):
    FLAGS = (f"--metric-series-max={SERIES_MAX}",)

    def create(self, *flags, suffix=""):
        self.name = self._testMethodName + suffix
        self.cluster.rasputin("collection", "create", self.name, "--type", "timeseries", *flags)

    def call(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.name, **fields)

    def record(self, *cells, **fields):
        fields.setdefault("request_id", self.cluster.request_id())
        return self.call(RECORD, cells=cells, **fields)[0]

    def points(self, metric="rtt", **fields):
        return [one for page in self.call(QUERY, metric=metric, **fields) for one in page.points]

    def count(self, metric="rtt", **fields):
        return sum(point.histogram.count for point in self.points(metric, **fields))

    def scan(self, **fields):
        pages = self.call(SCAN, **fields)
        while pages[-1].next_page_token:
            pages += self.call(SCAN, page_token=pages[-1].next_page_token, **fields)
        return [one for page in pages for one in page.cells]

    def export(self, request):
        return self.cluster.call(EXPORT, headers=[("rasputin-collection", self.name)], **request)[0]

    def metrics(self, *words, **more):
        return self.cluster.rasputin("metrics", "--collection", self.name, *words, **more).decode()

    def assert_invalid(self, words, rpc, **fields):
        answer = self.cluster.callers[0].call(rpc, **fields)
        self.assertEqual(answer.code, "INVALID_ARGUMENT", words)
        self.assertIn(words, answer.message)

    def test_the_manual_shows_what_its_commands_print(self):
        manual = pathlib.Path("docs/guide/time-series.md").read_text("utf-8")
        self.assertEqual(*self.cluster.type_manual(manual))
        source = pathlib.Path("client/examples/record_values.cc").read_text("utf-8")
        quoted = re.search(r"(?ms)^```cpp\n(.*?)^```$", manual)[1]
        self.assertIn(" ".join(quoted.split()), " ".join(source.split()))

    def test_a_record_counts_once_over_a_merge_and_a_split(self):
        self.create()
        self.call("ClusterService/SplitRange", split_key=b"b")
        cells, request_id = [cell(1, metric=name) for name in "cabc"], self.cluster.request_id()
        self.record(*cells, request_id=request_id)
        left, _ = (one.range for one in self.call("DirectoryService/ListRanges")[0].routes)
        self.cluster.rasputin("range", "merge", left.range_id)
        self.record(*cells, request_id=request_id)
        self.call("ClusterService/SplitRange", split_key=b"c")
        self.record(*cells, request_id=request_id)
        self.assertEqual([self.count(name) for name in "abc"], [1, 1, 2])

    def test_a_query_selects_groups_and_rounds_to_its_cells(self):
        self.create()
        start = now_ms() // HOUR * HOUR - 24 * HOUR
        self.record(cell(1, zone="a\0", time_ms=start + 2), cell(2, zone="a\0", time_ms=start + 1),
                    cell(4, zone="a\0", time_ms=start + 300_000), cell(8, zone="b", time_ms=start),
                    cell(16, zone="", time_ms=start), cell(32, time_ms=start), cell(64),
                    cell(128, metric="rtt2", time_ms=start), cell(256, time_ms=start - 1))
        points = self.points(from_ms=start + 60_000, to_ms=start + HOUR, step_ms=1000,
                             group_by=["zone"],
                             conditions=[dict(label="zone", values=["b"], negated=True)])
        self.assertEqual(
            [(dict(p.labels), p.time_ms - start, p.histogram.sum, p.histogram.last)
             for p in points],
            [({}, 0, 48, 32), ({"zone": "a\0"}, 0, 3, 1), ({"zone": "a\0"}, 300_000, 4, 4)])
        self.assertAlmostEqual(points[0].error, 0.01, 3)

    def test_a_wrong_time_costs_only_its_own_cell(self):
        self.create()
        answer = self.record(cell(1, time_ms=now_ms() * 1000), cell(1),
                             cell(1, time_ms=now_ms() // 1000))
        self.assertEqual([(one.reason, one.cells) for one in answer.refusals], [(1, [2]), (2, [0])])
        self.assertEqual(self.count(), 1)

    def test_invalid_requests_name_their_fault_and_change_nothing(self):
        self.create()
        good = dict(count=1, sum=100, min=100, max=100, buckets=[462], counts=[1])
        wrong = [("NaN", cell(math.nan)), ("infinite", cell(-math.inf)), ("2^64", cell(1e20)),
                 ("no values", cell()), ("a name", cell(1, metric="")),
                 ("2048 bytes", cell(1, zone="x" * 2048)), ("`replace`", dict(cell(1), level=1))]
        wrong += [(words, dict(metric="rtt", histogram={**good, **change})) for words, change in (
            ("their sum", dict(count=2)), ("finite sum", dict(sum=math.nan)),
            ("ascend", dict(min=0)), ("ascend", dict(buckets=[-2 ** 31])),
            ("ascend", dict(count=3, buckets=[462, 9999, 463], counts=[1, 1, 1])))]
        for words, bad in wrong:
            self.assert_invalid(words, RECORD, collection=self.name, cells=[cell(1), bad])
        for words, rpc, fields in (
                ("1025 cells", RECORD, dict(cells=[cell(1)] * 1025)),
                ("do not fit", RECORD, dict(cells=[cell(1, time_ms=1)], replace=True)),
                ("from 0 to 1", QUERY, dict(metric="rtt", quantiles=[math.nan])),
                ("milliseconds", QUERY, dict(metric="rtt", step_ms=2 ** 64 - 1)),
                ("page_token", SCAN, dict(prefix="b", page_token=b"a"))):
            self.assert_invalid(words, rpc, collection=self.name, **fields)
        self.assertEqual(self.scan(), [])

    def test_a_full_metric_refuses_only_its_new_series(self):
        self.create()
        for first in range(0, SERIES_MAX, 500):
            self.record(*(cell(1, 99, user=str(first + i), zone="ab"[i % 2]) for i in range(500)))
        # A count that ran beside these records may be too low until the next one.
        until(lambda: self.record(cell(1, at=str(time.time()))).refusals, "the limit")
        (refusal,) = self.record(cell(1, user="0", zone="a"), cell(1), cell(1, metric="z")).refusals
        self.assertEqual(refusal.cells, [1])
        self.assertIn("rasputin metrics delete", self.metrics("record", "rtt", 1, code=4))
        self.call("TimeseriesService/DeleteSeries", metric="rtt",
                  conditions=[dict(label="at", values=[""], negated=True)])
        listed = json.loads(self.metrics("series", "rt", "--output", "json"))["metrics"]
        self.assertEqual(listed, [
            dict(metric="rtt", series=SERIES_MAX, labels=dict(user=SERIES_MAX, zone=2))])
        self.assertGreater(len(self.call(QUERY, metric="rtt", group_by=["user"])), 1)
        self.assertEqual(self.count(group_by=["user"]), 2 * SERIES_MAX + 1)

    def test_a_snapshot_outlasts_roll_up_and_expiry_and_is_copied_exactly(self):
        self.create("--levels", "1s:0:1,1m:0:4")
        start = now_ms() // HOUR * HOUR - 2 * HOUR
        for first in (0, 600):
            self.record(*(cell(i, -i, time_ms=start + 1000 * i) for i in range(first, first + 600)))
        at = self.cluster.call("TxnService/Snapshot", intervals=[dict(collection=self.name)],
                               hold_ms=600_000)[0].version
        self.cluster.rasputin("collection", "update", self.name, "--yes",
                              "--levels", "1s:1s:1,1m:0:4")
        until(lambda: self.call(QUERY, metric="rtt")[0].cells == 20, "the roll-up")
        self.assertEqual(self.count(), 2400)
        cells = self.scan()
        self.cluster.rasputin("collection", "update", self.name, "--yes",
                              "--levels", "1s:1s:1,1m:1m:4")
        until(lambda: self.call("TimeseriesService/ListMetrics")[0].series == 0, "the expiry")
        self.assertEqual((self.count(), self.count(at=at), len(self.scan(at=at))), (0, 2400, 1200))
        self.create("--levels", "1s:0:1,1m:0:4", suffix="2")
        for _ in range(2):
            self.record(*cells, replace=True)
        self.record(dict(metric="rtt", time_ms=start, level=1), replace=True)
        self.assertEqual(self.scan(), cells[1:])

    def test_the_error_is_relative_in_seconds_too(self):
        self.create()
        lines = "".join(f"{i}e-5\n" for i in range(1, 1001))
        self.metrics("record", "rtt", "-", stdin=lines.encode())
        self.record(cell(*(i * 1e-5 for i in range(1, 1001))))
        (point,) = self.points(quantiles=[0.2, 0.9])
        self.assertAlmostEqual(point.error, 0.005, 4)
        for found, true in zip(point.quantiles, (0.002, 0.009)):
            self.assertAlmostEqual(found, true, delta=point.error * true)

    def test_each_page_of_wide_cells_fits_into_a_record(self):
        self.create()
        values = [sign * math.exp(number / 100) for number in range(4400) for sign in (1, -1)]
        for first in range(0, 60, 20):
            self.record(*(cell(*values, id=str(first + i)) for i in range(20)))
        cells, pages = self.scan(), self.call(SCAN)
        self.assertTrue(pages[0].next_page_token)
        self.create(suffix="2")
        self.record(*pages[0].cells, replace=True)
        self.assertEqual(self.scan(), cells[:len(pages[0].cells)])

    def test_a_series_ends_when_its_last_cell_is_deleted_from_a_level_without_end(self):
        self.create("--levels", "1s:0:1")
        start = now_ms() // HOUR * HOUR - HOUR
        self.record(cell(1, time_ms=start), cell(2, time_ms=start + 1000))
        for time_ms, series_left in ((start, 1), (start + 1000, 0)):
            self.record(dict(metric="rtt", time_ms=time_ms), replace=True)
            self.assertEqual(self.call("TimeseriesService/ListMetrics")[0].series, series_left)
        for name in map(str, range(SERIES_MAX)):
            self.record(cell(1, user=name, time_ms=start),
                        dict(metric="rtt", labels=dict(user=name), time_ms=start), replace=True)
        self.assertFalse(self.record(cell(1)).refusals)

    def test_a_query_can_wait_for_an_early_record(self):
        self.create("--durability", "async")
        for count in range(1, 20):
            self.assertEqual(self.count(at_least_version=self.record(cell(1)).version), count)
        self.assertFalse(self.record(cell(1), durability="DURABILITY_QUORUM").early)
        self.assertTrue(self.record(cell(1, time_ms=1)).refusals)

    def test_a_retried_export_counts_once_at_any_node_and_with_gzip(self):
        self.create()
        request = export_of(otlp("hits", "sum", *[dict(as_int=2)] * 1500, is_monotonic=True))
        self.assertFalse(self.export(request).HasField("partial_success"))
        for node in range(3):
            with grpc.insecure_channel(self.cluster.endpoint(node), [("grpc.enable_http_proxy", 0)],
                                       grpc.Compression.Gzip) as channel:
                channel.unary_unary("/" + EXPORT)(request_of(EXPORT, **request).SerializeToString(),
                                                  metadata=[("rasputin-collection", self.name)])
        self.export(export_of(otlp("hits", "sum", dict(as_double=0.5))))
        (point,) = self.points("hits", group_by=["service.name"])
        self.assertEqual((point.labels["service.name"], point.histogram.sum), ("shop", 3000.5))

    def test_otlp_histograms_keep_negative_zero_and_unbounded_buckets(self):
        self.create()
        self.export(export_of(
            otlp("powers", "exponential_histogram", dict(
                count=30, scale=3, zero_count=10, negative=dict(offset=80, bucket_counts=[10]),
                positive=dict(offset=159, bucket_counts=[0, 10]))),
            otlp("bounds", "histogram", dict(
                count=30, sum=9000, min=20, max=800, explicit_bounds=[100, 200],
                bucket_counts=[10, 10, 10]))))
        for name, wanted in (("powers", [-2 ** (80.5 / 8), 0, 2 ** (160.5 / 8)]),
                             ("bounds", [60, 150, 500])):
            (point,) = self.points(name, quantiles=[0.2, 0.5, 0.8])
            for found, value in zip(point.quantiles, wanted):
                self.assertAlmostEqual(found, value, delta=point.error * (1 + abs(value)))
            self.assertGreater(point.histogram.sum, 0)
        values = point.histogram
        self.assertEqual((values.count, values.sum, values.min, values.max), (30, 9000, 20, 800))

    def test_otlp_says_which_points_it_leaves_out(self):
        self.create()
        total = otlp("total", "sum", dict(as_int=5, time_unix_nano=0),
                     aggregation_temporality=CUMULATIVE, is_monotonic=True)
        self.assert_invalid("time_unix_nano", EXPORT,
                            headers=[("rasputin-collection", self.name)], **export_of(total))
        self.assert_invalid("without quotes", EXPORT, headers=[("rasputin-collection", '"web"')])
        partial = self.export(export_of(
            total, otlp("queue", "sum", dict(as_int=-3), aggregation_temporality=CUMULATIVE),
            otlp("heat", "gauge", dict(as_double=math.nan), dict(as_double=9, flags=1),
                 dict(as_int=1, time_unix_nano=2 ** 64 - 1), dict(as_double=21.5)),
            otlp("odd", "histogram", dict(count=2, explicit_bounds=[1], bucket_counts=[3]),
                 dict(count=2, explicit_bounds=[math.nan], bucket_counts=[1, 1])))).partial_success
        self.assertEqual(partial.rejected_data_points, 5)
        self.assertRegex(partial.error_message, "time_unix_nano.*NaN.*ahead")
        self.assertEqual([(one.metric, one.histogram.sum) for one in self.scan()],
                         [("heat", 21.5), ("queue", -3)])

    def test_typed_values_count_in_any_encoding_or_the_message_names_the_cause(self):
        self.create()
        for encoding in ("utf-8", "utf-8-sig", "utf-16"):
            self.metrics("record", "rtt", "-", "--label", 'zone="a"',
                         stdin=" 1.5\r\n\r\n-2\r1e1".encode(encoding))
        for text in ("1,5", "nan", "5ms"):
            self.assertIn("line 2: a value must be",
                          self.metrics("record", "rtt", "-", stdin=f"1\n{text}".encode(), code=2))
        for flag, text, words in (("--quantile", "0,99", "decimal point"),
                                  ("--label", "a=1,b=2", "repeat --label"),
                                  ("--label", "a!=1,2", "repeat --label"),
                                  ("--label", "a!=~x.*", "a pattern"),
                                  ("--from", "01/03/2026", "with its zone")):
            self.assertIn(words, self.metrics("query", "rtt", flag, text, code=2))
        for text in "zone!='a'", "zone!=a|b", "zone!==a":
            self.assertIn("repeat --label",
                          self.metrics("delete", "rtt", "--label", text, "--dry-run", code=2))
        self.assertIn("no series", self.metrics("query", "rtt", "--label", "zone!=a", code=1))
        shown = self.metrics("query", "rtt", "--label", "zone=a", "--output", "json")
        self.assertEqual(json.loads(shown)["points"][0]["sum"], 28.5)

    def test_names_and_labels_cannot_break_openmetrics(self):
        self.create()
        start = now_ms() // 10_000 * 10
        self.record(cell(7, metric="9 a\n", time_ms=start * 1000,
                         **{"a.b": '"\\\n', "a-b": "ü", "quantile": "q"}))
        text = self.metrics("query", "9 a\n", "--by", "a.b,a-b,quantile", "--quantile", "0.5",
                            "--step", "10s", "--output", "openmetrics")
        self.assertEqual(text.splitlines()[-2:], [
            r'x9_a__quantile{a_b="\"\\\n",a_b_="ü",quantile_="q",quantile="0.5"} 7 '
            f"{start}.000", "# EOF"])

    def test_the_recorder_keeps_values_while_its_node_hangs_and_counts_those_it_loses(self):
        recorder = self.enterContext(subprocess.Popen(
            [os.path.join(bin_folder(), "client/examples/record_values"),
             self.cluster.endpoint(0), self._testMethodName],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1))

        def measure(count):
            print(count, file=recorder.stdin)
            return recorder.stdout.readline().split()

        self.create()
        measure(10_000)
        for node in range(3):
            os.kill(self.cluster.pid(node), signal.SIGSTOP)
            # Its threads go on serving until one of them has taken the signal.
            os.waitid(os.P_PID, self.cluster.pid(node), os.WSTOPPED | os.WNOWAIT)
        hung = measure(100)
        for node in range(3):
            os.kill(self.cluster.pid(node), signal.SIGCONT)
        self.assertNotEqual(hung[0], "OK")
        measure(1)
        until(lambda: measure(0) == ["OK", "0"], "a flush")
        self.assertEqual(self.count(), 40_404)
        lost = subprocess.run([*recorder.args[:2], "missing"], input="5 0 0 0 0", text=True,
                              stdout=subprocess.PIPE, check=True).stdout
        self.assertIn("NOT_FOUND 20", lost)


if __name__ == "__main__":
    network.main()
