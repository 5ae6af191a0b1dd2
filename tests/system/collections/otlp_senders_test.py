#!/usr/bin/python3
"""Sends OTLP as Collectors and workers do, and checks Query and the graphs of a real Prometheus."""

import time

from tests.harness import network
from tests.harness.callers import request_of
from tests.system.collections import cluster as collections
from tests.system.collections.prometheus_server import Prometheus, post_write

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
CUMULATIVE, NO_RECORDED_VALUE = 2, 1
DAY = 86_400
# The times of the tests are seconds from this one.
ZERO = (int(time.time()) // 60 - 30) * 60
HOST_SCOPE = "github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetrics"
NODE = {"service.name": "web", "telemetry.sdk.name": "opentelemetry", "host.name": "h"}


def attributes(labels):
    return [dict(key=key, value={"int_value" if isinstance(value, int) else "string_value": value})
            for key, value in labels.items()]


def point(at, start=None, labels=None, **fields):
    return dict(fields, time_unix_nano=(ZERO + at) * 10 ** 9, attributes=attributes(labels or {}),
                start_time_unix_nano=0 if start is None else (ZERO + start) * 10 ** 9)


def sum_of(name, *points, is_monotonic=True, unit=""):
    return dict(name=name, unit=unit, sum=dict(
        data_points=points, aggregation_temporality=CUMULATIVE, is_monotonic=is_monotonic))


class OtlpSendersTest(collections.ClusterCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.rasputin("collection", "create", "metrics", "--type", "timeseries")
        cls.url = f"http://{cls.cluster.endpoint(1)}/api/v1/"
        cls.prometheus = cls.enterClassContext(Prometheus(
            cls.cluster.folder, dict(remote_read=[dict(url=cls.url + "read", read_recent=True)])))

    def send(self, resource, *metrics, nodes=(0, 2), **scope):
        """Sends an export, and repeats it at another node."""
        part = dict(resource=dict(attributes=attributes(resource)),
                    scope_metrics=[dict(scope=scope, metrics=metrics)])
        for node in nodes:
            answer = self.cluster.callers[node].call(EXPORT, resource_metrics=[part])
            self.assertEqual(answer.code, "OK", answer.message)
            self.assertFalse(answer.responses[0].HasField("partial_success"), answer.responses[0])

    def query(self, metric, until=1000):
        (page,) = self.cluster.call("TimeseriesService/Query", collection="metrics", metric=metric,
                                    from_ms=ZERO * 1000, to_ms=(ZERO + until) * 1000)
        (only,) = page.points
        return only

    def graph(self, query, first, last, step=60):
        (line,) = self.prometheus.graph(query, ZERO + first, ZERO + last, step).values()
        return [round(value, 9) for value in line.values()]

    def series(self, query, at):
        result = self.prometheus.ask("query", query=query, time=ZERO + at)["result"]
        return [(one["metric"], float(one["value"][1])) for one in result]

    def test_a_restarted_collector_adds_no_past_of_its_host(self):
        def export(minute, resource, version):
            busy = dict(at=60 * minute, as_double=2 * (DAY + 60 * minute))
            self.send({"host.name": "h", **resource}, sum_of("busy", point(start=-DAY, **busy)),
                      sum_of("startless", point(**busy)), name=HOST_SCOPE, version=version)
        lives = [({}, "1"), ({}, "2"), ({"os.type": "linux"}, "2"), ({}, "3")]
        for minute in range(12):
            export(minute, *lives[minute // 3])
        # Each life is a stream, which begins with a baseline.
        for metric in ("busy", "startless"):
            self.assertEqual(self.query(metric).histogram.sum, 2 * 60 * 8)
        for minute in range(12, 15):
            export(minute, {"service.version": "3"}, "3")
        self.assertEqual(self.query("busy").histogram.sum, 2 * 60 * 10)
        self.assertEqual(self.graph("sum(rate(busy_total[2m]))", 840, 840), [2])

    def test_the_tables_of_one_scrape_count_apart(self):
        # Two tables always have equal totals. Another appears late, in front, and is far ahead.
        for minute in range(4):
            tables = [("late", 100_000)] * (minute >= 2) + [("a", 10), ("b", 20), ("c", 10)]
            self.cluster.callers[0].ok(EXPORT, resource_metrics=[dict(
                resource=dict(attributes=attributes({"postgresql.table.name": table})),
                scope_metrics=[dict(metrics=[
                    sum_of("rows", point(60 * minute, -DAY, as_int=total + minute))])])
                for table, total in tables])
        self.assertEqual(self.query("rows").histogram.sum, 3 * 3 + 1)

    def test_an_export_that_two_collectors_bring_in_one_batch_counts_once(self):
        for minute, collectors in enumerate(("a", "b", "ab", "a", "b")):
            self.cluster.callers[0].ok(EXPORT, resource_metrics=[dict(
                resource=dict(attributes=attributes(
                    {**NODE, "service.instance.id": "1", "faas.instance": collector})),
                scope_metrics=[dict(metrics=[
                    sum_of("relayed", point(60 * minute, -1, as_int=10 * minute))])])
                for collector in collectors])
        self.assertEqual(self.query("relayed").histogram.sum, 40)

    def test_a_short_job_counts_in_full_but_no_new_metric_with_an_old_start(self):
        for pid, total in ((1, 5), (2, 7)):
            self.send({**NODE, "process.pid": pid}, sum_of("jobs", point(pid, -1, as_int=total)))
        self.assertEqual(self.query("jobs").histogram.sum, 12)
        for minute, added in enumerate(({}, {}, {"cloud.region": "eu"}, {"cloud.region": "eu"})):
            hits = [sum_of("hits", point(60 * minute, -DAY, as_int=9000 + minute))]
            errors = [sum_of("errors", point(60 * minute, -DAY, as_int=1))] if minute else []
            self.send({**NODE, **added}, *hits, *errors)
        self.assertEqual([self.query(name).histogram.sum for name in ("hits", "errors")], [2, 0])

    def test_workers_with_equal_labels_add_up_until_they_are_gone(self):
        for minute in range(7):
            for worker in (4, 1, 3, 2) if minute < 3 else (1, 3, 2):
                held = point(60 * minute + worker, -60, as_int=10 * worker)
                self.send({**NODE, "process.pid": worker},
                          sum_of("connections", held, is_monotonic=False, unit="1"))
        self.assertEqual([self.query("connections", until).total for until in (10, 180, 420)],
                         [100, 100, 60])
        for name in ("connections", "connections_ratio"):
            self.assertEqual(self.graph(f"sum({name})", 10, 370), [100] * 5 + [60] * 2)

    def test_labels_that_first_occur_late_count_in_full(self):
        for minute in range(4):
            points = [point(60 * minute, -DAY, {"status": 200}, as_int=9000 + minute),
                      point(60 * minute, -DAY, {"status": 500}, as_int=700)]
            self.send({**NODE, "host.name": "late"}, sum_of("answers", *points[:1 + minute // 2]))
        self.assertEqual(self.query("answers").histogram.sum, 703)

    def test_a_worker_that_ends_after_a_long_outage_leaves_the_sum(self):
        for worker, value, times in ((1, 100, (-7260, -7200, 0)), (2, 10, range(0, 301, 60))):
            for at in times:
                self.send({**NODE, "process.pid": worker},
                          sum_of("sockets", point(at, -9000, as_int=value), is_monotonic=False))
        self.assertEqual(self.graph("sockets", 60, 300, 240), [110, 10])

    def test_a_replaced_pod_counts_once(self):
        def export(pod, at, **fields):
            buckets = {} if "flags" in fields else dict(count=at, bucket_counts=[at])
            self.send({"k8s.pod.name": pod},
                      dict(name="memory", gauge=dict(data_points=[point(at, **fields)])),
                      sum_of("served", point(at, 0, **fields)),
                      dict(name="wait", histogram=dict(
                          aggregation_temporality=CUMULATIVE,
                          data_points=[point(at, 0, flags=fields.get("flags", 0), **buckets)])))
        export("old", 15, as_int=500)
        export("old", 30, flags=NO_RECORDED_VALUE)
        export("new", 30, as_int=300)
        export("new", 45, as_int=300)
        self.assertEqual((self.query("memory").total, self.query("memory").total_series), (300, 1))
        self.assertEqual(self.graph("sum(memory)", 15, 60, 15), [500, 300, 300, 300])
        for name in ("served_total", "wait_count", "wait_bucket"):
            self.assertEqual(self.graph(f"count({name})", 15, 60, 15), [1] * 4, name)
        export("old", 60, as_int=600)
        self.assertEqual(self.graph("sum(memory)", 45, 60, 15), [300, 900])

    def test_a_summary_and_its_resource_have_the_names_of_prometheus(self):
        resource = {"service.name": "jvm", "service.instance.id": "7", "os.type": "linux"}
        self.send(resource, dict(name="gc", unit="s", summary=dict(data_points=[point(
            60, 0, count=4, sum=10, quantile_values=[dict(quantile=0.5, value=2)])])))
        self.assertCountEqual(
            [(labels["__name__"], labels.get("quantile"), value)
             for labels, value in self.series('{job="jvm"}', 60)],
            [("gc_seconds", "0.5", 2), ("gc_seconds_count", None, 4), ("gc_seconds_sum", None, 10),
             ("target_info", None, 1)])
        self.assertEqual(self.series('target_info{job="jvm"}', 60), [(
            dict(__name__="target_info", job="jvm", instance="7", os_type="linux"), 1)])
        joined = 'gc_seconds * on (job, instance) group_left (os_type) target_info{job="jvm"}'
        for query, value in ((joined, 2), ("gc_quantile_seconds", 2), ("gc_seconds_bucket", 4)):
            self.assertEqual(self.graph(query, 60, 60), [value])

    def test_target_info_lasts_as_long_as_the_last_point_of_a_request(self):
        self.send({"service.name": "batch", "os.type": "linux"}, dict(
            name="load", gauge=dict(data_points=[point(at, as_int=1) for at in (10, 40)])))
        self.assertEqual(self.graph('timestamp(target_info{job="batch"})', 10, 330, 320),
                         [ZERO + 10, ZERO + 40])

    def test_a_dotted_name_of_a_sample_spoils_no_query(self):
        written = [dict(labels=[dict(name=key.encode(), value=value.encode()) for key, value in (
            ("__name__", name), ("job", "dots"), (label, "x"))],
            samples=[dict(timestamp=ZERO * 1000, value=1)])
            for name, label in (("a.b", "k.l"), ("plain", "k"))]
        post_write(self.url + "write", request_of("prometheus.RemoteStorage/Write",
                                                  timeseries=written).SerializeToString())
        self.assertEqual([labels for labels, _ in self.series('{job="dots"}', 0)],
                         [dict(__name__="a_b", job="dots", k_l="x"),
                          dict(__name__="plain", job="dots", k="x")])
        self.assertEqual(self.graph('a_b{k_l="x"}', 0, 0), [1])


if __name__ == "__main__":
    network.main()
