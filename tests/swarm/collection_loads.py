"""The loads on logs, objects, time series and keyspaces of etcd."""

import base64
import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import ssl
import time
from typing import Any, Optional

from tests.harness.gateway import Gateway
from tests.harness.outcomes import Failed, expect
from tests.harness.registers import Registers, number_in, value_of
from tests.harness.remote_write import HEADERS, write_of
from tests.swarm.clients import Client, expect_any, may_have_happened
from tests.swarm.cluster import CALL_SECONDS, Cluster
from tests.swarm.load import Load
from tests.swarm.tally import Tally

_STREAM = b"stream"


class Places:
    """Knows where the records of a log were seen. Each has one place, and each place one record."""

    def __init__(self) -> None:
        self.numbers: dict[tuple[int, int], int] = {}
        self._places: dict[int, tuple[int, int]] = {}

    def see(self, partition: int, offset: int, number: int) -> None:
        place = (partition, offset)
        expect(self.numbers.setdefault(place, number) == number,
               f"record {number} has taken the place {place} of {self.numbers[place]}")
        expect(self._places.setdefault(number, place) == place,
               f"record {number} is both at {place} and at {self._places[number]}")


class Log(Load):
    """Appends to all partitions, and trims what a member of a group has read."""

    type, has_reader, keys = "log", True, (1, 10)

    def prepare(self, client: Client) -> None:
        self._places = Places()
        self._numbers = itertools.count(1)
        self._partitions = int(self.options.get("partitions", 1))
        self._depth = max(1, min(self.work.keys, 500_000 // self.work.value_bytes))
        self._read_to: collections.Counter[int] = collections.Counter()
        self._trimmed_to: collections.Counter[int] = collections.Counter()

    def _ages(self) -> bool:
        return "retention" in self.options or "retention-bytes" in self.options

    def write(self, client: Client) -> int:
        appends = [(self.dice.randrange(self._partitions),
                    list(itertools.islice(self._numbers, self._depth))) for _ in range(self.width)]
        answers = client.together([
            {"op": "log_append", "stream": _STREAM, "partition": partition,
             "records": [{"value": value_of(one, self.work.value_bytes)} for one in numbers]}
            for partition, numbers in appends])
        for (partition, numbers), answer in zip(appends, answers, strict=True):
            # An early answer has no offset, and its records may be lost.
            if answer.ok and (answer.ok.first_offset or "durability" not in self.options):
                for offset, number in enumerate(numbers, answer.ok.first_offset or 0):
                    self._places.see(partition, offset, number)
        expect_any(answers)
        if self.dice.random() < 0.02 and (before := self._read_to[partition] // 2):
            self._trimmed_to[partition] = before
            client.call("log_trim", stream=_STREAM, partition=partition, before=before)
        return self.width * self._depth

    def read(self, client: Client) -> None:
        if got := client.follow("member", stream=_STREAM, group="readers", skip_trimmed=True):
            partition = got.partition or 0
            for record in got.records:
                offset, wanted = record.offset or 0, self._read_to[partition]
                expect(offset <= wanted or self._ages(), f"the member got {offset} for {wanted}")
                self._places.see(partition, offset, number_in(record.value))
                self._read_to[partition] = max(wanted, offset + 1)

    def _check_records(self, client: Client) -> dict[int, range]:
        """Returns the offsets of each partition."""
        spans = {one.partition or 0: range(one.oldest_offset or 0, one.end_offset or 0)
                 for one in client.call("log_describe", stream=_STREAM).partitions or ()}
        for partition, span in spans.items():
            offsets = []
            for record in client.items("log_read", stream=_STREAM, partition=partition,
                                       from_offset=span.start):
                offsets.append(record.offset or 0)
                self._places.see(partition, offsets[-1], number_in(record.value))
            expect(offsets[:len(span)] == list(span), f"partition {partition} has gaps in {span}")
        return spans

    def audit(self, client: Client) -> None:
        known = list(self._places.numbers)
        spans = self._check_records(client)
        for partition, offset in known:
            span = spans.get(partition, range(0))
            may_be_trimmed = self._ages() or offset < self._trimmed_to[partition]
            expect(offset in span or (offset < span.start and may_be_trimmed),
                   f"offset {offset} of partition {partition} is lost, which has {span}")
        if any(span and self._read_to[partition] < span.stop for partition, span in spans.items()):
            raise Failed("the member has not got all records")

    def check_copy(self, client: Client) -> None:
        self._check_records(client)


class Objects(Load):
    """Puts, gets and removes objects, each of which must appear whole."""

    type, step_seconds_min = "object", 1
    clients, keys, value_bytes = (1,), (1, 8), (8, 70_000, 1_500_000, 9_000_000)

    def prepare(self, client: Client) -> None:
        self._registers = Registers()

    def _file(self, client: Client) -> pathlib.Path:
        return pathlib.Path(self.cluster.folder, f"{client.collection}.object")

    def _get(self, client: Client, name: bytes) -> bytes:
        found = client.call("object_get", name=name, path=str(self._file(client)))
        return self._file(client).read_bytes() if found else b""

    def _all(self, client: Client) -> dict[str, bytes]:
        return {one.name.decode(): self._get(client, one.name)
                for one in list(client.items("object_list"))}

    def write(self, client: Client) -> int:
        name, other = (f"{self.dice.randrange(self.work.keys) * 125:04}" for _ in range(2))
        value = self._registers.value(self.work.value_bytes)
        self._file(client).write_bytes(value)
        with self._registers.writing({name: value}):
            client.call("object_put", name=name.encode(), path=str(self._file(client)))
        self._registers.check(other, self._get(client, other.encode()))
        if self.dice.random() < 0.2:
            with self._registers.writing({other: None}):
                client.call("object_delete", name=other.encode())
        return 1

    def audit(self, client: Client) -> None:
        self._registers.check_all(self._all(client))

    def check_copy(self, client: Client) -> None:
        for value in self._all(client).values():
            number_in(value)


class Series(Load):
    """Records values, each of which must count once."""

    type, step_seconds_min = "timeseries", 1.0
    keys, value_bytes = (1, 100, 100_000), (8,)
    shunned_options = ("durability",)  # The drivers do not tell whether this answer was early.
    _CELLS = 10

    def prepare(self, client: Client) -> None:
        self._tally = Tally()

    def write(self, client: Client) -> int:
        answers = client.together([{"op": "timeseries_record", "cells": [
            {"metric": "metric", "labels": {"instance": str(self.dice.randrange(self.work.keys))},
             "time_ms": int(1000 * (time.time() - self.dice.randrange(100))),
             "values": [self.dice.expovariate(0.01)]} for _ in range(self._CELLS)]}
            for _ in range(self.width)])
        for answer in answers:
            self._tally.note("ok" in answer and not answer.ok.refusals, may_have_happened(answer),
                             self._CELLS)
        expect_any(answers)
        if self.dice.random() < 0.1:
            self.audit(client)
        return self.width * self._CELLS

    def audit(self, client: Client) -> None:
        now = int(1000 * time.time())
        found = client.call("timeseries_query", metric="metric", from_ms=now - 3_000_000,
                            to_ms=now + 120_000)
        self._tally.check(sum(one.count for one in found.points or ()))


def _tls_of(cluster: Cluster) -> Optional[ssl.SSLContext]:
    if not cluster.shape.tls:
        return None
    tls = ssl.create_default_context(cafile=cluster.certs / "root/ca.crt")
    tls.load_cert_chain(cluster.certs / "root/tls.crt", cluster.certs / "root/tls.key")
    return tls


class Samples(Series):
    """Writes as Prometheus does, so that most samples pass through the journal."""

    step_seconds_min = 0.3
    keys = (1, 100, 3000)

    def prepare(self, client: Client) -> None:
        super().prepare(client)
        self._time_ms = 0

    def write(self, client: Client) -> int:
        cluster = self.cluster
        gateway = Gateway([(cluster.host(node), cluster.client_ports[node])
                           for node in cluster.sound_nodes() or cluster.seeds],
                          _tls_of(cluster), CALL_SECONDS)
        instances = self.dice.sample(range(self.work.keys), min(self.work.keys, 50 * self.width))
        self._tally.note(False, True, len(instances))
        self._time_ms = max(self._time_ms + 1, int(1000 * time.time()))
        body = write_of((({"__name__": "metric", "instance": str(one)}, self.dice.randrange(1000))
                         for one in instances), self._time_ms)
        with contextlib.closing(gateway):
            gateway.send(f"/api/v1/write?collection={self.collection}", body, HEADERS)
        self._tally.note(True, False, len(instances))
        if self.dice.random() < 0.1:
            self.audit(client)
        return self.width


def _text(data: bytes) -> str:
    return base64.b64encode(data).decode()


_ALL_KEYS: dict[str, object] = {"key": _text(b"\0"), "range_end": _text(b"\0")}


class Etcd(Load):
    """Puts, lists, deletes and compacts over the JSON gateway. A watch must get every revision."""

    type, has_reader = "etcd", True
    keys, value_bytes = (16, 100), (8, 3000, 70_000)

    def prepare(self, client: Client) -> None:
        self._registers, self._tally = Registers(), Tally()
        self._gateway = self._connect()
        self._watch: Optional[http.client.HTTPResponse] = None
        self._watched = int(self._call("range", **_ALL_KEYS)["header"]["revision"])

    def _connect(self) -> Gateway:
        cluster, tls = self.cluster, _tls_of(self.cluster)
        slot = int(self.options.get("slot", 0))
        return Gateway([(cluster.host(node), cluster.etcd_port(node) + slot)
                        for node in cluster.sound_nodes() or cluster.seeds], tls, CALL_SECONDS)

    def _call(self, name: str, **fields: object) -> Any:
        try:
            return self._gateway.post(f"/v3/kv/{name}", fields)
        except (Failed, OSError):
            self._gateway = self._connect()
            raise

    def write(self, client: Client) -> int:
        values = {f"key/{one}": self._registers.value(self.work.value_bytes)
                  for one in self.dice.sample(range(self.work.keys), self.width)}
        self._tally.note(False, True)
        with self._registers.writing(values):
            self._call("txn", success=[
                {"request_put": {"key": _text(key.encode()), "value": _text(value)}}
                for key, value in {**values, "count": b""}.items()])
        self._tally.note(True, False)
        chance = self.dice.randrange(50)
        if chance == 0:
            with self._registers.writing({f"key/{one}": None for one in range(self.work.keys)}):
                self._call("deleterange", key=_text(b"key/"), range_end=_text(b"key0"))
        elif chance == 1:
            with contextlib.suppress(Failed):
                self._call("compaction", revision=self._watched, physical=True)
        elif chance < 5:
            self._list()
        return self.width

    def _list(self) -> int:
        answer = self._call("range", **_ALL_KEYS)
        rows = {base64.b64decode(one["key"]).decode(): one for one in answer.get("kvs", ())}
        self._tally.check(int(rows.pop("count", {"version": 0})["version"]))
        self._registers.check_all({key: base64.b64decode(one["value"])
                                   for key, one in rows.items()})
        return int(answer["header"]["revision"])

    def read(self, client: Client) -> None:
        watch, self._watch = self._watch, None
        request = dict(_ALL_KEYS, start_revision=self._watched + 1)
        watch = watch or self._connect().stream("/v3/watch", {"create_request": request})
        try:
            line = watch.readline()
        except TimeoutError:
            return
        result = json.loads(line).get("result") if line.endswith(b"\n") else None
        if result and "compact_revision" in result and "retention" in self.options:
            self._watched = int(result["compact_revision"])
            return
        if not result or result.get("canceled"):
            raise Failed(f"the watch has ended: {line[:300]!r}")
        got = sorted({int(one["kv"]["mod_revision"]) for one in result.get("events", ())})
        first = self._watched + 1
        expect(got == list(range(first, first + len(got))), f"the watch got {got} for {first}")
        self._watch, self._watched = watch, self._watched + len(got)

    def audit(self, client: Client) -> None:
        if self._list() > self._watched:
            raise Failed("the watch has not got all revisions")
