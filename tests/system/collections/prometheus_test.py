#!/usr/bin/python3
"""Lets real Prometheus servers write and read, and compares PromQL with their own storage."""

import bisect
import itertools
import math
import time

from tests.harness import network
from tests.harness.callers import request_of
from tests.harness.waiting import until
from tests.system.collections.prometheus_case import (
    READ, UNROLLED, WRITE, PrometheusCase, series_of, yesterday)
from tests.system.collections.prometheus_server import BOUNDS, Target, exposition, post_write

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
DELTA, CUMULATIVE = 1, 2
# Each of these makes the cells of yesterday as long as its key.
ROLLED = {"5 minutes": "10s:1h:1,5m:0:2,1h:0:4", "1 hour": "10s:1h:1,5m:2h:2,1h:0:4"}
QUERIES = ("rate(requests_total[$])", "sum by (zone) (rate(requests_total[$]))",
           "histogram_quantile(0.9, sum by (le, zone) (rate(latency_seconds_bucket[$])))",
           "sum by (zone) (temperature)")
SELECTORS = ("resets(requests_total[$])", "visitors", "odd_value", "count_over_time(up[$])",
             '{__name__=~"temp.*|visitors", zone!="b"}', '{shard=~"1|3", zone!~"b.*", le=""}',
             'latency_seconds_bucket{le=~"0.1|1", job="shop"}')


def attributes(**values):
    return [dict(key=key.replace("_", "."), value=dict(string_value=value))
            for key, value in values.items()]


def durations(minute):
    """Returns what a service measures in one minute: 600 values from 1 ms to 400 ms."""
    return [0.001 * 400 ** ((i + minute % 7 / 7) / 600) for i in range(600)]


class PrometheusTest(PrometheusCase):
    def test_a_live_prometheus_gets_its_own_answers_through_a_kill_and_a_roll_up(self):
        self.create("1s:0:1,2s:0:2")
        target = self.enterContext(Target(life=7))
        site = {"global": dict(scrape_interval="200ms", external_labels=dict(site="berlin"))}
        writer = self.start(
            scrape_configs=[dict(job_name="shop", static_configs=[dict(
                targets=[f"{network.LOOPBACK}:{target.server_port}"])])],
            remote_write=[dict(url=self.url(0, "write"), metadata_config=dict(send_interval="1s"),
                               queue_config=dict(batch_send_deadline="100ms", max_shards=1,
                                                 max_backoff="200ms"))], **site)
        reader = self.start_reader(**site)

        def await_scrapes(count):
            ticks = target.ticks + count
            until(lambda: target.ticks >= ticks, writer.log)

        await_scrapes(1)
        start = int(time.time()) - 1
        await_scrapes(10)
        self.cluster.kill(0)
        await_scrapes(5)
        self.cluster.restart([0])
        await_scrapes(10)
        end = int(time.time())
        until(lambda: reader.ask("query", query=f"timestamp(up) > {end}")["result"], writer.log)
        self.assertNotIn("non-recoverable", writer.log())
        for phase in ("after a kill", "after a roll-up"):
            if phase == "after a roll-up":
                self.roll_up("1s:1s:1,2s:0:2", 1, before=end)
            for query in QUERIES + SELECTORS:
                asked = (query.replace("$", "2s"), start, end, 0.125)
                self.compare(f"{asked[0]} {phase}", reader.graph(*asked), writer.graph(*asked),
                             1e-12)
        listed = [one.ask("series", **{"match[]": '{job="shop"}'}) for one in (reader, writer)]
        self.assertCountEqual(*listed)

    def test_old_samples_give_the_rates_of_prometheus_whatever_the_levels_are(self):
        self.create(UNROLLED)
        own, reader = self.start("--web.enable-remote-write-receiver"), self.start_reader()
        start = yesterday()
        for first in range(0, 720, 120):
            series = [series_of(name, labels, [(start + 15 * tick, value)])
                      for tick in range(first, first + 120)
                      for name, labels, value in exposition(tick, life=500)]
            for url in (own.url + "/api/v1/write", self.url(0, "write"), self.url(2, "write")):
                post_write(url, request_of(WRITE, timeseries=series).SerializeToString())
        for level, (length, levels) in enumerate({"10 seconds": UNROLLED, **ROLLED}.items()):
            self.roll_up(levels, level)
            for query in QUERIES:
                asked = (query.replace("$", "5m"), start + 600, start + 10740, 60)
                self.compare(f"{asked[0]} in cells of {length}", reader.graph(*asked),
                             own.graph(*asked), 1e-12)

    def export_minutes(self, start, minutes, restart):
        """Sends what an SDK would, in several shapes. The service restarts in one minute."""
        for minute in range(minutes):
            if minute in (0, restart):
                born, values = start + 60 * minute - 59, []
            values += durations(minute)
            times = dict(start_time_unix_nano=born * 10 ** 9,
                         time_unix_nano=(start + 60 * minute + 1) * 10 ** 9,
                         attributes=attributes(http_route="/"))
            summary = dict(times, count=len(values), sum=sum(values))
            values.sort()
            below = [0, *(bisect.bisect(values, bound) for bound in BOUNDS), len(values)]
            powers = [bisect.bisect(values, 2 ** (i / 8)) for i in range(-81, -9)]
            cumulative = dict(aggregation_temporality=CUMULATIVE)
            metrics = [
                dict(name="http.requests", unit="{request}", sum=dict(
                    cumulative, is_monotonic=True, data_points=[dict(times, as_int=len(values))])),
                dict(name="sent", unit="By", sum=dict(
                    aggregation_temporality=DELTA, is_monotonic=True,
                    data_points=[dict(times, as_int=6000)])),
                dict(name="cpu.use", unit="1", gauge=dict(data_points=[dict(times, as_double=.5)])),
                dict(name="http.duration", unit="s", histogram=dict(cumulative, data_points=[dict(
                    summary, explicit_bounds=BOUNDS,
                    bucket_counts=[b - a for a, b in itertools.pairwise(below)])])),
                dict(name="db.duration", unit="s", exponential_histogram=dict(
                    cumulative, data_points=[dict(summary, scale=3, positive=dict(
                        offset=-81,
                        bucket_counts=[b - a for a, b in itertools.pairwise(powers)]))]))]
            (answer,) = self.send(EXPORT, resource_metrics=[dict(
                resource=dict(attributes=attributes(service_name="shop", service_namespace="eu",
                                                    service_instance_id="7")),
                scope_metrics=[dict(metrics=metrics)])])
            self.assertFalse(answer.HasField("partial_success"), answer)

    def test_metrics_of_otlp_have_their_prometheus_names_and_true_rates_at_each_level(self):
        self.create(UNROLLED)
        reader, start = self.start_reader(), yesterday()
        self.export_minutes(start, 120, restart=50)
        # Within an explicit bucket, Prometheus assumes that values lie evenly.
        low, high = (math.log(1000 * bound, 400) for bound in (0.1, 0.25))
        quantile = "histogram_quantile(0.9, sum by (le) (rate(%s_duration_seconds_bucket[5m])))"
        truths = [
            ('rate(http_requests_total{job="eu/shop", instance="7", http_route="/"}[5m])', 10, 0),
            ("rate(http_requests_total[1m])", 10, 0), ("increase(sent_bytes_total[5m])", 30000, 0),
            ('rate({__name__=~"http_dur.*_count"}[5m])', 10, 0), ("cpu_use_ratio", 0.5, 0),
            ("rate(http_duration_seconds_sum[5m])", 10 * 0.399 / math.log(400), 0.005),
            (quantile % "http", 0.1 + 0.15 * (0.9 - low) / (high - low), 0.005),
            (quantile % "db", 0.001 * 400 ** 0.9, 0.01)]
        span = (start + 600, start + 7080, 45)
        for level, (length, levels) in enumerate({"10 seconds": UNROLLED, **ROLLED}.items()):
            self.roll_up(levels, level)
            for query, truth, tolerance in truths:
                # A long cell does not tell when its first point came.
                self.compare(f"{query} in cells of {length}", reader.graph(f"sum({query})", *span),
                             {(): dict.fromkeys(range(span[0], span[1] + 1, span[2]), truth)},
                             tolerance + (0.02 if length == "1 hour" else 1e-9))
        # The reader's node now expects short cells, like one that has not heard of a change yet.
        self.cluster.check("collection", "update", self.name, "--levels", UNROLLED,
                           endpoints=self.cluster.endpoint(1))
        (rate,) = reader.ask("query", query="rate(http_requests_total[5m])",
                             time=start + 7000)["result"]
        self.assertEqual(rate["metric"]["service_name"], "shop")
        self.assertAlmostEqual(float(rate["value"][1]), 10)

    def test_two_processes_with_the_same_labels_have_their_true_rate(self):
        self.create(UNROLLED)
        reader, start = self.start_reader(), yesterday()
        for born in (start + 25, start + 40):
            points = [dict(start_time_unix_nano=born * 10 ** 9, as_int=age,
                           time_unix_nano=(born + age) * 10 ** 9) for age in range(60, 1801, 60)]
            (answer,) = self.send(EXPORT, resource_metrics=[dict(
                resource=dict(attributes=attributes(service_name="shop")),
                scope_metrics=[dict(metrics=[dict(name="orders", sum=dict(
                    aggregation_temporality=CUMULATIVE, is_monotonic=True,
                    data_points=points))])])])
            self.assertFalse(answer.HasField("partial_success"), answer)
        steps = range(start + 600, start + 1501, 60)
        for query, truth in (("sum(rate(orders_total[2m]))", 2), ("sum(rate(orders_total[5m]))", 2),
                             ('sum(rate(orders_total{rasputin_stream="2"}[5m]))', 1)):
            self.compare(query, reader.graph(query, steps[0], steps[-1], steps.step),
                         {(): dict.fromkeys(steps, truth)}, 1e-9)

    def test_recorded_values_have_quantiles_and_a_single_event_is_an_increase(self):
        self.create(UNROLLED)
        reader, start = self.start_reader(), yesterday()
        self.cluster.call("TimeseriesService/Record", collection=self.name, cells=[
            dict(metric="rtt", labels=dict(zone=zone), time_ms=1000 * start, values=values)
            for zone, values in dict(a=range(1, 501), b=range(501, 1001)).items()])
        for query, truth, tolerance in (
                ("sum(increase(rtt_count[1h]))", 1000, 0.06), ("max(rtt offset 29m)", 1000, 0),
                ("histogram_quantile(0.25, sum by (le) (rate(rtt_bucket[1h])))", 250, 0.01)):
            at = start + 1800
            self.compare(query, reader.graph(query, at, at, 1), {(): {at: truth}}, tolerance)

    def test_what_is_not_stored_or_not_served_says_why(self):
        self.create("10s:1h:1")
        headers = [("rasputin-collection", self.name)]
        good = series_of("good", {}, [(time.time(), 1)])
        native = dict(series_of("native", dict(job="shop"), []), histograms=[dict(sum=1)])
        answer = self.cluster.callers[0].call(
            WRITE, headers=headers, timeseries=[native, good, series_of("old", {}, [(1, 1)])])
        self.assertEqual(answer.code, "INVALID_ARGUMENT")
        self.assertRegex(answer.message, "native histogram.*older")
        until(lambda: "native" in str(self.cluster.cli("doctor").stdout), "the doctor")
        always = dict(start_timestamp_ms=-2 ** 63, end_timestamp_ms=2 ** 63 - 1)
        (read,) = self.send(READ, queries=[always, dict(end_timestamp_ms=1), always])
        self.assertEqual([[one.labels[0].value for one in result.timeseries]
                          for result in read.results], [[b"good"], [], [b"good"]])
        for words, request in (
                ("RE2", dict(queries=[dict(matchers=[dict(type="RE", name=b"a", value=b"(")])])),
                ("UTF-8", dict(queries=[dict(matchers=[dict(name=b"a", value=b"\xff")])])),
                ("SAMPLES", dict(accepted_response_types=["STREAMED_XOR_CHUNKS"]))):
            answer = self.cluster.callers[0].call(READ, headers=headers, **request)
            self.assertEqual(answer.code, "INVALID_ARGUMENT")
            self.assertIn(words, answer.message)


if __name__ == "__main__":
    network.main()
