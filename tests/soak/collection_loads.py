"""The loads on logs, objects, time series and a keyspace of etcd."""

import base64
import collections
import json
import time
from typing import Any, Optional

import rasputin

from tests.harness.gateway import Gateway
from tests.harness.outcomes import Failed, expect
from tests.harness.registers import Registers
from tests.soak.cluster import ETCD_PORT, Cluster
from tests.soak.load import Load

_PARTITIONS = 4


def _ends(cluster: Cluster) -> collections.Counter[int]:
    stream = cluster.client.logs("soak-log").describe("stream")
    return collections.Counter({one.partition: one.end_offset for one in stream.partitions})


class Log(Load):
    """Appends records that name their offsets. Its small ranges split and merge by themselves."""

    name, period_seconds = "log", 0.25
    flags = f"--type=log --partitions={_PARTITIONS} --retention=10m --split-size-bytes=4MiB"

    def prepare(self) -> None:
        self._ends: collections.Counter[int] = collections.Counter()

    def step(self) -> None:
        partition = self.steps % _PARTITIONS
        end = self._ends[partition]
        records = [b"%012d" % (end + number) + self.random.randbytes(1000) for number in range(10)]
        if self.client.logs(self.collection).append("stream", records, partition=partition,
                                                    expected_offset=end):
            self._ends[partition] += len(records)
        else:  # An append with an unknown outcome has taken effect.
            self._ends[partition] = found = _ends(self.cluster)[partition]
            expect(found == end + len(records), f"a partition ends at {found} instead of {end}")

    def audit(self, cluster: Cluster) -> object:
        ends = _ends(cluster)
        expect(ends >= self._ends, f"the partitions end at {ends} instead of {self._ends}")
        return {partition: [(one.offset, one.value) for one in cluster.client.logs(
            self.collection).read("stream", partition=partition, from_offset=max(0, end - 1000))]
            for partition, end in ends.items()}


class Group(Load):
    """A member of a consumer group, which may get a record twice, but must miss none."""

    name, period_seconds = "group", 0

    def prepare(self) -> None:
        self._next: collections.Counter[int] = collections.Counter()

    def step(self) -> None:
        with self.client.logs("soak-log").member("stream", "readers") as member:
            for delivery in member:
                for record in delivery.records:
                    wanted = self._next[delivery.partition]
                    self._next[delivery.partition] = max(wanted, record.offset + 1)
                    expect(int(record.value[:12]) == record.offset <= wanted,
                           f"record {record.value[:12]} came at {record.offset}, for {wanted}")

    def audit(self, cluster: Cluster) -> object:
        if self._next != _ends(cluster):
            raise Failed("the member has not got all records")
        return None


class Objects(Load):
    """Puts, gets and removes 30 objects through the command line. Some have several pieces."""

    name, period_seconds, flags = "objects", 5, "--type=object --keep=2m"

    def prepare(self) -> None:
        self._registers = Registers()
        self._names = [f"object{number}" for number in range(30)]

    def _get(self, cluster: Cluster, name: str) -> bytes:
        return cluster.ask("object", "get", name, "-", "--collection", self.collection,
                           codes=(0, 1))

    def step(self) -> None:
        name = self.random.choice(self._names)
        value = self._registers.value((5000, 100_000, 1_500_000)[self.steps % 3])
        if self.steps % 5 == 0:
            with self._registers.writing({name: None}):
                self.client.objects(self.collection).delete(name)
        else:
            with self._registers.writing({name: value}):
                self.cluster.ask("object", "put", name, "-", "--collection", self.collection,
                                 data=value)
        name = self.random.choice(self._names)
        self._registers.check(name, self._get(self.cluster, name))

    def audit(self, cluster: Cluster) -> object:
        return self._registers.check_all({name: self._get(cluster, name) for name in self._names})


class Series(Load):
    """Records 100 series, of which ten are replaced each minute. Each value must count once."""

    name, flags = "series", "--type=timeseries --levels=10s:3m:1,1m:15m:2"

    def prepare(self) -> None:
        self._sent: collections.Counter[int] = collections.Counter()  # The keys are minutes.
        self._acknowledged: collections.Counter[int] = collections.Counter()

    def send(self, now: float, births: list[int]) -> None:
        """Sends a value for each series. A series is known by its place and its first minute."""
        result = self.client.timeseries(self.collection).record(
            [rasputin.Measurement("metric", [self.random.expovariate(0.01)], time=now,
                                  labels={"instance": f"{place}-{birth}"})
             for place, birth in enumerate(births)])
        if result.refusals:
            raise Failed(result.refusals[0].message)

    def step(self) -> None:
        now = int(time.time() * 1000) / 1000
        minute = int(now // 60)
        births = [minute - (minute + place) % 10 for place in range(100)]
        self._sent[minute] += len(births)
        self.send(now, births)
        self._acknowledged[minute] += len(births)
        if self.steps % 5 == 0:
            self._count(self.cluster, minute - self.random.randrange(12))

    def _count(self, cluster: Cluster, minute: int) -> int:
        points = cluster.client.timeseries(self.collection).query(
            "metric", start=60 * minute, end=60 * minute + 60).points
        count: int = sum(point.histogram.count for point in points)
        expect(self._acknowledged[minute] <= count <= self._sent[minute],
               f"minute {minute} has {count} values instead of {self._acknowledged[minute]} "
               f"to {self._sent[minute]}")
        return count

    def audit(self, cluster: Cluster) -> object:
        return [self._count(cluster, minute) for minute in sorted(self._sent)[-5:]]


class Otlp(Series):
    """Sends such series as cumulative sums of OpenTelemetry."""

    name, period_seconds = "otlp", 2

    def prepare(self) -> None:
        super().prepare()
        self._gateway = self.cluster.gateway(self.cluster.client_ports)
        self._began = int(time.time())  # The first total of an older series would be a baseline.

    def send(self, now: float, births: list[int]) -> None:
        points = [{"attributes": [{"key": "instance", "value": {"stringValue": f"{at}-{birth}"}}],
                   "startTimeUnixNano": str((max(60 * birth, self._began) - 1) * 10**9),
                   "timeUnixNano": str(round(now * 1000) * 10**6), "asInt": str(self.steps)}
                  for at, birth in enumerate(births)]
        metric = {"name": "metric",
                  "sum": {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": points}}
        answer = self._gateway.post(
            f"/v1/metrics?collection={self.collection}",
            {"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]})
        if answer.get("partialSuccess"):
            raise Failed(str(answer))


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _etcd(cluster: Cluster) -> Gateway:
    return cluster.gateway([ETCD_PORT] * cluster.count)


_ALL_KEYS = {"key": _encode(b"\0"), "range_end": _encode(b"\0")}


class Etcd(Load):
    """Puts and gets 500 keys, lets leases run out, and compacts all but the last five minutes."""

    name, period_seconds, flags = "etcd", 0.25, "--type=etcd"

    def prepare(self) -> None:
        self._registers = Registers()
        self._gateway = _etcd(self.cluster)

    def _call(self, path: str, **fields: object) -> Any:
        return self._gateway.post(f"/v3/{path}", fields)

    def step(self) -> None:
        key = f"key/{self.random.randrange(500)}"
        value = self._registers.value(2000)
        found = self._call("kv/range", key=_encode(key.encode())).get("kvs")
        self._registers.check(key, base64.b64decode(found[0]["value"]) if found else None)
        with self._registers.writing({key: value}):
            put = self._call("kv/put", key=_encode(key.encode()), value=_encode(value))
        if self.steps % 20 == 0:
            lease = self._call("lease/grant", TTL=20)["ID"]
            self._call("kv/put", key=_encode(b"leased/%d" % self.steps), lease=lease)
            self._call("lease/keepalive", ID=lease)
        if self.steps % 240 == 0 and (revision := int(put["header"]["revision"]) - 1200) > 0:
            self._call("kv/compaction", revision=revision)

    def audit(self, cluster: Cluster) -> object:
        rows = _etcd(cluster).post(
            "/v3/kv/range", {"key": _encode(b"key/"), "range_end": _encode(b"key0")}).get("kvs", ())
        self._registers.check_all({base64.b64decode(one["key"]).decode():
                                   base64.b64decode(one["value"]) for one in rows})
        return rows


class Watch(Load):
    """Watches the whole keyspace, and must get every revision in order."""

    name, period_seconds = "watch", 0

    def prepare(self) -> None:
        self._revision = self._newest()

    def _newest(self) -> int:
        answer = _etcd(self.cluster).post("/v3/kv/range", {"key": _encode(b"none")})
        return int(answer["header"]["revision"])

    def step(self) -> None:
        request = {**_ALL_KEYS, "start_revision": self._revision + 1, "progress_notify": True}
        with _etcd(self.cluster).stream("/v3/watch", {"create_request": request}) as lines:
            for line in lines:
                result: Optional[Any] = json.loads(line).get("result") if b"\n" in line else None
                if result is None or result.get("canceled"):
                    raise Failed(line.decode())
                got = sorted({int(one["kv"]["mod_revision"]) for one in result.get("events", ())})
                first, self._revision = self._revision + 1, max([self._revision, *got])
                expect(got == list(range(first, self._revision + 1)),
                       f"the revisions {got} came in the place of {first}")
        raise Failed("the watch has ended")

    def audit(self, cluster: Cluster) -> object:
        if self._newest() > self._revision:
            raise Failed("the watch has not got all revisions")
        return None
