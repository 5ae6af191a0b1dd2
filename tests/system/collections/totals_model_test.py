#!/usr/bin/python3
"""Compares the sums of random senders with totals_model.py. RASPUTIN_SEED chooses other senders."""

import collections
import os
import pathlib
import random
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import totals_model as model
from tests.system.collections.cluster import ClusterCase
from tests.system.collections.totals_model import MINUTE, Point

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
SEED = int(os.environ.get("RASPUTIN_SEED", 1))
MS = 10 ** 6
ZERO = (time.time_ns() // (60 * MINUTE) - 6) * 60 * MINUTE
KINDS = ("sum", "histogram", "exponential_histogram")
# A histogram has a bucket for each of these values. A counter counts the values.
VALUES = (3, 6, 12)
HABITS = ("plain", "forks", "dips", "set-back", "restarts", "renamed", "gateways", "twins",
          "coarse", "branches")
SENDERS, EXPORTS, ROUNDS = 80, 24, 24


def describe(draw, name):
    resource = {"service.name": name}
    for key, value, chance in (("telemetry.sdk.name", "opentelemetry", 0.8),
                               ("service.instance.id", "1", 0.5), ("process.pid", "7", 0.5),
                               ("rasputin.count_first_totals", "true", 0.15)):
        if draw.random() < chance:
            resource[key] = value
    return resource


def exports_of(draw, name, habit):
    """Yields the exports of one sender, each a list of points with three buckets."""
    resource, is_scraped = describe(draw, name), draw.random() < 0.1
    prefix = draw.choice([""] * 8 + ["system.", "container."])
    now = ZERO + draw.randrange(600_000) * MS
    start = now - draw.choice((1, 1, 1, 4, 20, 55, 2000)) * MINUTE if draw.random() < 0.85 else 0
    workers = [[draw.randrange(50) for _ in VALUES]]
    turn, added = draw.randrange(2, EXPORTS // 2), draw.choice(("os.type", model.LABEL))
    if habit == "labels":
        resource.update({"telemetry.sdk.name": "opentelemetry", "service.instance.id": "1"})
        is_scraped, start = False, start or now
        gateways = draw.choice(("ab", "abcdef", ("", "a"), ("", "", "", "a", "b")))
    elif "service.instance.id" in resource:
        added = "os.type"  # With another label, its first point after a restore is a baseline.
    for number in range(EXPORTS):
        if habit != "coarse" or draw.random() < 0.6:
            is_outage = draw.random() < 0.08
            now += draw.randrange(10_000, 70_000) * MS + is_outage * 9 * MINUTE
        if habit == "set-back" and number % turn == 1:
            now -= draw.randrange(30_000, 240_000) * MS
        if habit == "restarts" and number in (turn, 2 * turn + 5):
            workers = [[0] * len(VALUES)]
        if habit in ("forks", "twins") and number == turn:
            workers += [list(workers[0]) for _ in range(2)]
        worker = draw.randrange(len(workers))
        if worker or len(workers) == 1:  # A parent is idle.
            workers[worker] = [count + draw.randrange(4) for count in workers[worker]]
        total, more = tuple(workers[worker]), {}
        if habit == "dips" and draw.random() < 0.25:
            total = draw.choice(((0, 0, 0), (max(total[0] - 5, 0), *total[1:])))
        if habit == "renamed" and number >= turn:
            more = {added: "a"}
        if habit == "gateways":
            more = {"os.type": draw.choice("ab")}
        if habit == "labels":
            more = {model.LABEL: draw.choice(gateways)}
        if habit == "twins":
            more = {"process.pid": str(worker)}
        point = Point(frozenset({**resource, **more}.items()), is_scraped, prefix, "200", start,
                      now, total)
        yield [point] + [point._replace(status="500")] * (habit == "branches" and number >= turn)


def deliveries_of(draw, exports, is_punctual):
    """Yields each export with the round in which it arrives: never, once or twice."""
    is_punctual |= draw.random() < 0.3
    for number, export in enumerate(exports):
        for _ in range(draw.choice((0, 1, 1, 1, 1, 1, 1, 2))):
            is_late = not is_punctual and draw.random() < 0.25
            yield min(number + is_late * draw.randrange(1, 12), ROUNDS - 1), export


def attributes(pairs):
    return [dict(key=key, value=dict(string_value=value)) for key, value in sorted(pairs)]


def sender_of(resource):
    return dict(resource)["service.name"]


def sum_of(total):
    return total[0] if len(total) == 1 else sum(n * value for n, value in zip(total, VALUES))


def encode(export, kind):
    points = []
    for one in export:
        fields = dict(count=sum(one.total), sum=sum_of(one.total))
        if kind == "sum":
            fields = dict(as_int=one.total[0])
        elif kind == "histogram":
            fields.update(explicit_bounds=[4, 8], bucket_counts=one.total)
        else:
            fields.update(scale=0, positive=dict(offset=1, bucket_counts=one.total))
        points.append(dict(fields, start_time_unix_nano=one.start, time_unix_nano=one.time,
                           attributes=attributes([("status", one.status)])))
    body = dict(data_points=points, aggregation_temporality=2)
    if kind == "sum":
        body.update(is_monotonic=True)
    scope = dict(name="otelcol/hostmetricsreceiver" if one.is_scraped else "shop")
    return dict(resource=dict(attributes=attributes(one.resource)),
                scope_metrics=[dict(scope=scope, metrics=[{"name": one.metric, kind: body}])])


class TotalsModelTest(ClusterCase):
    maxDiff = None

    def setUp(self):
        self.name = self._testMethodName
        self.cluster.rasputin("collection", "create", self.name, "--type", "timeseries",
                              "--levels", "10s:0:1,2m:0:1,20m:0:2")
        self.chains = collections.defaultdict(model.Chain)
        self.exports = collections.defaultdict(list)
        self.is_thinned = False

    def send(self, exports, kind, node=0):
        """Gives one request to the model and to the cluster."""
        exports = [[one._replace(metric=one.metric + kind,
                                 total=(sum(one.total),) if kind == "sum" else one.total)
                    for one in export] for export in exports]
        if kind != "sum" and self.is_thinned:
            # A total can get the next nanosecond only while its own time is stored.
            exports = [one for one in exports if "coarse" not in sender_of(one[0].resource)]
        refused = 0
        for export in sorted(exports, key=lambda export: export[0].time):
            earlier = self.exports[export[0].resource, export[0].metric]
            for one in export:
                in_full = model.counts_in_full(one, earlier)
                refused += not self.chains[one.stream()].offer(one, in_full)
            earlier.append(export)
        # Only a node that gets a sender's exports can see a stream begin.
        answer = self.cluster.callers[node].call(
            EXPORT, headers=[("rasputin-collection", self.name)],
            resource_metrics=[encode(export, kind) for export in exports])
        self.assertEqual(answer.code, "OK", answer.message)
        self.compare({export[0].metric for export in exports})
        # A roll-up drops points within a histogram's rise, which then refuse no late ones.
        if kind == "sum" or not self.is_thinned:
            result = answer.responses[0].partial_success
            self.assertEqual(result.rejected_data_points, refused, result.error_message)

    def compare(self, metrics):
        expected, found = collections.Counter(), collections.Counter()
        for (resource, metric, *_), chain in self.chains.items():
            for growth in chain.growths() if metric in metrics else ():
                sender = sender_of(resource)
                expected[sender, metric, "sum"] += sum_of(growth)
                expected[sender, metric, "count"] += sum(growth) * (len(growth) > 1)
        for metric in metrics:
            for page in self.cluster.call("TimeseriesService/Query", collection=self.name,
                                          metric=metric, group_by=["service.name"]):
                for one in page.points:
                    sender = one.labels["service.name"]
                    found[sender, metric, "sum"] = round(one.histogram.sum, 6)
                    if not metric.endswith("sum"):
                        found[sender, metric, "count"] = one.histogram.count
        self.assertEqual({key: f"{found[key]} instead of {expected[key]}"
                          for key in sorted({*found, *expected}) if found[key] != expected[key]},
                         {}, f"RASPUTIN_SEED={SEED}")

    def roll_up(self, levels, level):
        self.cluster.rasputin("collection", "update", self.name, "--yes", "--levels", levels)
        until(lambda: {cell.level for page in self.cluster.call(
            "TimeseriesService/Scan", collection=self.name) for cell in page.cells} == {level},
            "the roll-up")
        self.is_thinned = True

    def restore(self):
        """Goes on in a copy, which has the stored points and nothing else."""
        folder = pathlib.Path(self.cluster.folder, self.name)
        self.cluster.rasputin("backup", folder, "--collection", self.name)
        self.name += "-copy"
        self.cluster.rasputin("restore", folder, "--into", self.name)
        self.exports.clear()
        for chain in self.chains.values():
            chain.fall = []

    def test_random_senders_count_as_the_rules_say(self):
        draw = random.Random(SEED)
        rounds = [[] for _ in range(ROUNDS)]
        for number in range(SENDERS):
            habit = HABITS[number % len(HABITS)]
            exports = list(exports_of(draw, f"{habit}-{number}", habit))
            for arrival, export in deliveries_of(draw, exports, habit == "branches"):
                rounds[arrival].append(export)
        events = dict(zip(sorted(draw.sample(range(6, ROUNDS), 4)), (
            self.restore, lambda: self.roll_up("10s:10s:1,2m:0:1,20m:0:2", 1),
            self.restore, lambda: self.roll_up("10s:10s:1,2m:2m:1,20m:0:2", 2))))
        for number, exports in enumerate(rounds):
            if number in events:
                events[number]()
            for kind in KINDS:
                self.send(exports, kind)
        self.assertTrue(any(chain.baselines for chain in self.chains.values()), "no fall lasted")

    def test_instances_behind_random_gateways_are_exact(self):
        draw = random.Random(SEED)
        rounds = [[] for _ in range(ROUNDS)]
        for number in range(SENDERS):
            exports = list(exports_of(draw, f"labels-{number}", "labels"))
            rounds[0].append(exports[0])
            for arrival, export in deliveries_of(draw, exports, is_punctual=False):
                rounds[arrival].append(export)
        for number, exports in enumerate(rounds):
            if number == ROUNDS // 2:
                self.roll_up("10s:10s:1,2m:0:1,20m:0:2", 1)
            if number in (2, ROUNDS // 3, ROUNDS // 2 + 1):
                self.restore()
            for kind in KINDS:
                self.send(exports, kind, node=draw.randrange(len(self.cluster.callers)))


if __name__ == "__main__":
    network.main()
