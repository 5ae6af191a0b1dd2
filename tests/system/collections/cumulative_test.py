#!/usr/bin/python3
"""Sends OTLP as OpenTelemetry's defaults do, and checks that each value counts once [C-24]."""

import bisect
import itertools
import json
import math
import pathlib
import re
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import cluster as collections

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
DELTA, CUMULATIVE = 1, 2
HOUR = 3600
ALL_NEW = {"rasputin.count_first_totals": "true"}
INSTANCE = {"service.instance.id": "7"}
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

    def refusals(self, node, problem_id="metrics-refused"):
        done = self.cluster.cli("doctor", "--output", "json", endpoints=self.cluster.endpoint(node))
        return [line for problem in json.loads(done.stdout)["problems"]
                if problem["id"] == problem_id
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
            self.send(self.counter(now - 240, [now], job="short"), node=node)
            self.assertEqual(self.points("orders")[0].histogram.sum, 300 + 3 * HOUR)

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
        process = Process(**INSTANCE, **{"telemetry.sdk.name": "opentelemetry"})
        self.send(process.measure(1, 2))
        process.resource["container.id"] = "abc"
        self.send(process.measure(3))
        self.assert_counted(process)

    def total(self, start, at, total, described=(), metric="orders"):
        """Returns an export of one total."""
        part = self.counter(start, [at], described)
        (only,) = part["scope_metrics"][0]["metrics"]
        only["name"] = metric
        only["sum"]["data_points"][0]["as_int"] = total
        return part

    def counted(self, metric="orders"):
        return sum(point.histogram.sum for point in self.points(metric))

    def rejects(self, part):
        answer = self.offer(part)
        self.assertIn(answer.code, ("OK", "INVALID_ARGUMENT"), answer.message)
        return answer.code != "OK"

    def send_minutes(self, minutes, describe, node=lambda minute: 0, start=None):
        """Sends a service that counts one order a second, with the attributes of each minute."""
        start = start or int(time.time()) - 2 * HOUR
        for minute in range(1, minutes + 1):
            self.send(self.counter(start, [start + 60 * minute], describe(minute)),
                      node=node(minute))

    def test_a_total_that_dips_is_refused_and_reported(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for minute, total in enumerate((7000, 7010, 7009, 0, 7030), 10):
            export = self.total(start, start + 60 * minute, total)
            answer = self.offer(export, self.total(start, start + 60 * minute, 0, metric="idle"))
            self.assertEqual(answer.responses[0].partial_success.rejected_data_points,
                             total in (7009, 0))
        self.assertEqual(self.counted(), 30)
        until(lambda: any(re.search("2 points of orders.*fall.*forked.*clock.*restarted", line)
                          for line in self.refusals(node=1)), "the report")

    def test_a_clock_that_is_set_back_adds_no_past(self):
        self.create()
        first = int(time.time()) - 2 * HOUR
        sent = [(first + 60 * k - 100 * (k > 10), 100_000 + 18 * k) for k in range(16)]
        for at, total in sent[:9] + [sent[11], sent[9], sent[10]] + sent[12:]:
            self.rejects(self.total(first - 24 * HOUR, at, total))
        self.assertEqual(self.counted(), 18 * 15)

    def test_a_source_that_restarts_under_its_old_start_goes_on_after_five_minutes(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send(self.total(start, start + 60, 1000))
        refused = [self.rejects(self.total(start, start + 60 + 60 * k, 10 * k))
                   for k in range(1, 10)]
        self.assertEqual(refused[:5] + refused[6:], [True] * 5 + [False] * 3)
        self.assertEqual(self.counted(), 1000 + 80)

    def test_a_new_label_in_the_first_hour_costs_one_export(self):
        self.create()
        self.send_minutes(20, lambda minute: {"k8s.pod.name": "p"} if minute > 10 else {},
                          node=lambda minute: minute % 3)
        self.assertEqual(self.counted(), 60 * 19)
        until(lambda: self.refusals(node=1), "the baseline")
        self.assertEqual(self.refusals(1, "metrics-doubled"), [])

    def by_label(self, label):
        return {one.labels.get(label, ""): one.histogram.sum
                for one in self.points("orders", group_by=[label])}

    def test_a_new_label_of_an_instance_loses_and_repeats_nothing(self):
        for named, expected in (1, {"": 180, "p": 1020}), (7, {"": 900, "p": 300}):
            with self.subTest(named):
                self.name = f"named-{named}"
                self.create()
                self.send_minutes(20, lambda at: {**INSTANCE, "k8s.pod.name": "p" * (at > named)},
                                  node=lambda minute: minute % 3)
                self.assertEqual(self.by_label("k8s.pod.name"), expected)
                self.assertEqual(self.refusals(node=1), [])

    def test_gateways_count_an_instance_once_at_any_nodes(self):
        for order in "ab" * 12, "abbbabaab", "abab" + "b" * 14 + "a" * 14:
            with self.subTest(order):
                self.name = order
                self.create()
                self.send_minutes(len(order), lambda at: {**INSTANCE, "host.name": order[at - 1]},
                                  node=lambda at: "ab".index(order[at - 1]))
                self.assertEqual(self.counted(), 60 * len(order))
                self.assertEqual(self.refusals(1, "metrics-doubled"), [])

    def test_exports_count_once_through_other_gateways_after_a_restart(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for host, minutes in ("a", range(1, 13)), ("b", (10, 11, 12, 40)), ("a", (40, 20, 2, 70)):
            for minute in minutes:
                self.send(self.counter(start, [start + 60 * minute],
                                       {**INSTANCE, "host.name": host}))
            self.cluster.restart([0])
        self.assertEqual(self.by_label("host.name"), {"a": 60 * 70})

    def test_an_instance_that_restarts_elsewhere_has_its_new_labels_at_once(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send(self.counter(start, [start + 60, start + 600], {**INSTANCE, "host.name": "a"}))
        self.send(self.counter(start + 610, [start + 620], {**INSTANCE, "host.name": "b"}))
        self.assertEqual(self.by_label("host.name"), {"a": 600, "b": 10})

    def test_a_stream_that_begins_after_a_change_of_labels_counts_in_full(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for minute in range(1, 9):
            described = {**INSTANCE, "k8s.pod.name": "p" * (minute > 1)}
            self.send(*(self.counter(start, [start + 60 * minute], described, code=str(first))
                        for first in (1, 2, 3, 4, 7) if minute >= first))
        self.assertEqual(self.by_label("code"), dict.fromkeys("12347", 480))

    def test_a_stream_that_pauses_while_its_sender_gets_a_label_counts_once(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for minute in range(1, 13):
            described = {**INSTANCE, "k8s.pod.name": "p" * (minute > 1)}
            self.send(*(self.counter(start, [start + 60 * minute], described, code=code)
                        for code in ("a" if 2 <= minute <= 8 else "ab")))
        self.assertEqual(self.by_label("code"), dict.fromkeys("ab", 720))

    def test_a_backlog_from_before_an_instances_first_export_counts_nothing_twice(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for minute, host in (6, "b"), (5, "a"), (4, "b"):
            self.rejects(self.counter(start, [start + 60 * minute],
                                      {**INSTANCE, "host.name": host}))
        self.assertEqual(self.counted(), 360)

    def test_a_dip_is_no_baseline_under_further_labels(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send(self.total(start, start + 60, 1000, INSTANCE))
        named = {**INSTANCE, "k8s.pod.name": "p"}
        self.assertTrue(self.rejects(self.total(start, start + 180, 0, named)))
        for minute, total in (4, 1010), (5, 1020):
            self.send(self.total(start, start + 60 * minute, total, named))
        self.assertEqual(self.counted(), 1010)

    def test_a_dip_in_the_export_that_brings_further_labels_is_no_baseline(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send(self.total(start, start + 60, 1000, INSTANCE))
        named = {**INSTANCE, "k8s.pod.name": "p"}
        self.offer(*(self.total(start, start + 60 * minute, total, named)
                     for minute, total in ((10, 1010), (11, 0), (12, 1030))),
                   *(self.total(start, start + 60 * minute, total, {**named, "host.name": "h"})
                     for minute, total in ((25, 1040), (26, 0), (27, 1060))))
        self.assertEqual(self.counted(), 1060)

    def test_a_backlog_in_one_export_loses_nothing_at_a_new_label(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send(*(self.counter(start, [start + 60 * minute],
                                 {**INSTANCE, "k8s.pod.name": "p" * (minute > 7)})
                    for minute in range(1, 21)))
        self.assertEqual(self.by_label("k8s.pod.name"), {"": 900, "p": 300})

    def test_a_point_of_the_future_takes_no_lease(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.assertTrue(self.rejects(self.counter(start, [start + 9000 * HOUR], INSTANCE)))
        self.send_minutes(4, lambda at: {**INSTANCE, "host.name": str(at % 2)}, start=start)
        self.assertEqual(self.by_label("host.name"), {"1": 240})

    def test_doctor_names_an_instance_whose_gauges_gateways_double(self):
        self.cluster.restart(range(3))  # The sample of senders then has room.
        self.create()
        start = int(time.time()) - HOUR
        for minute in range(1, 5):
            part = self.counter(start, [start + 60 * minute],
                                {**INSTANCE, "host.name": str(minute % 2)})
            part["scope_metrics"][0]["metrics"][0]["sum"]["is_monotonic"] = False
            self.send(part)
        until(lambda: self.refusals(2, "metrics-doubled"), "the advice")

    def restore(self):
        """Goes on in a restored copy."""
        folder = pathlib.Path(self.cluster.folder, self.name)
        self.cluster.rasputin("backup", folder, "--collection", self.name)
        self.name += "-copy"
        self.cluster.rasputin("restore", folder, "--into", self.name)

    def test_a_restored_instance_counts_once_whatever_labels_it_comes_with(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        sender = {**INSTANCE, **ALL_NEW, "service.name": "shop"}
        for part in ((1, ""), (2, "")), ((3, ""), (10, "b"), (20, "c")), ((2, "d"), (15, "d")), ():
            for minute, host in part:
                self.send(self.counter(start, [start + 60 * minute], {**sender, "host.name": host}))
            self.restore()
        for minute, host in (5, "c"), (21, ""), (22, "c"):
            self.send(self.counter(start, [start + 60 * minute], {**sender, "host.name": host}))
        self.assertEqual(self.by_label("host.name"), {"": 660, "b": 660})

    def test_cells_are_refused_where_their_sender_has_begun_another_chain(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        self.send_minutes(20, lambda at: {**INSTANCE, "service.name": "shop",
                                          "k8s.pod.name": "p" * (at > 1)}, start=start)
        cells = [cell for page in self.cluster.call("TimeseriesService/Scan", collection=self.name)
                 for cell in page.cells]
        self.name += "-copy"
        self.create()
        self.send(self.counter(start, [start + 600, start + 1500],
                               {**INSTANCE, "service.name": "shop", "k8s.pod.name": "p"}))
        answer = self.cluster.callers[0].call(
            "TimeseriesService/Record", collection=self.name, cells=cells, replace=True,
            keep_samples=True, request_id=self.cluster.request_id())
        self.assertIn("could count twice", answer.message)
        self.assertEqual(self.counted(), 900)

    def test_an_instance_follows_each_choice_of_attributes_and_repeats_nothing(self):
        self.create()
        start = int(time.time()) - 3 * HOUR

        def send(*minutes):
            for minute in minutes:
                self.send(self.counter(start, [start + 60 * minute], {
                    **INSTANCE, **ALL_NEW, "host.name": str(minute % 2), "team": "a"}))

        def choose(attributes, team):
            self.cluster.rasputin("collection", "update", self.name, "--resource-attributes",
                                  attributes)
            probes = (f"probe{team}{number}" for number in itertools.count())

            def has_team():
                metric = next(probes)
                probe = self.total(start, start + 60, 1, {"team": "a"}, metric)
                probe["scope_metrics"][0]["metrics"][0]["sum"]["aggregation_temporality"] = DELTA
                self.send(probe)
                return self.points(metric, group_by=["team"])[0].labels.get("team", "") == team
            until(has_team, "the new choice")

        send(2, 3, 10)
        choose("service.name,team", "a")
        send(2, 3, 11, 60, 61)
        choose("default", "")
        self.send(self.counter(start, [start + 60 * 120, start + 60 * 121],
                               {**INSTANCE, **ALL_NEW, "host.name": "0", "team": "a"}))
        send(3, 11, 61, 62, 30, 122)
        self.assertEqual(self.by_label("team"), {"": 60 * 62, "a": 60 * 60})

    def test_doctor_names_the_attribute_of_gateways_that_send_to_different_nodes(self):
        self.cluster.restart(range(3))  # The sample of senders then has room.
        self.create()
        self.send_minutes(4, lambda minute: {"host.name": f"gateway-{minute % 2}"},
                          node=lambda minute: minute % 2)
        (line,) = until(lambda: self.refusals(2, "metrics-doubled"), "the advice")
        self.assertRegex(line, "such as orders .* differ in host.name$")

    def test_attributes_that_are_no_labels_never_part_an_instance(self):
        self.create()
        self.send_minutes(12, lambda minute: {**INSTANCE, "gateway": str(minute % 3)},
                          node=lambda minute: minute % 3)
        self.assertEqual(self.counted(), 60 * 12)
        self.assertEqual(self.refusals(1, "metrics-doubled"), [])

    def test_two_containers_with_one_start_both_count(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        for minute in range(1, 11):
            for second, name in (0, "a"), (20, "b"):
                self.send(self.total(start, start + 60 * minute + second, 10 * minute,
                                     {"container.id": name}))
        self.assertEqual(self.counted(), 200)

    def test_a_hosts_total_is_a_reported_baseline_even_at_the_start_of_its_sdk(self):
        self.create()
        start = int(time.time()) - HOUR
        for second in (0, 10):
            self.send(self.total(start, start + second, 9000 + second, metric="system.cpu.time"))
        self.assertEqual(self.counted("system.cpu.time"), 10)
        (line,) = until(lambda: self.refusals(node=1), "the baseline")
        self.assertRegex(line, "1 point of system.cpu.time.*baseline.*its host")

    def test_an_sdks_first_hour_counts_only_after_an_earlier_export(self):
        self.create()
        start = int(time.time()) - 2 * HOUR
        idle = self.counter(start, [], {"host.name": "idle"})
        self.send(idle, self.total(start, start + 1200, 1, metric="unseen"))
        self.send(self.total(start, start + 1260, 2, metric="seen"))
        self.send(self.total(start, start + HOUR + 60, 3, metric="late"))
        self.send(idle)
        self.send(self.total(start, start + 1200, 4, {"host.name": "idle"}, metric="only"))
        self.assertEqual([self.counted(name) for name in ("unseen", "seen", "late", "only")],
                         [0, 2, 0, 4])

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
