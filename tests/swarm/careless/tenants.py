"""A live client for each type of collection, which notes the facts that it makes and removes."""

import base64
import contextlib
import http.client
import itertools
import json
import math
import random
import time
from typing import Any, Iterator, Sequence

from tests.harness.callers import Caller
from tests.harness.outcomes import Failed
from tests.swarm.careless.facts import Facts, Life
from tests.swarm.careless.site import Site

ETCD_PORT = 2379
_STAMPS = itertools.count()


def _fact_in(value: bytes) -> str:
    return value.partition(b" ")[0].decode()


class Tenant:
    name = ""
    flags: tuple[str, ...] = ()
    retention = math.inf

    def __init__(self, site: Site) -> None:
        self.site, self.dice = site, random.Random(site.dice.random())
        self.histories = [Facts(0)]
        self._callers = [Caller(site.endpoint(node)) for node in site.members]

    def step(self) -> None:
        raise NotImplementedError

    def read(self, collection: str) -> list[str]:
        raise NotImplementedError

    def facts_at(self, moment: float) -> Facts:
        return next(one for one in reversed(self.histories) if one.since <= moment)

    def go_back(self, moment: float) -> None:
        self.histories.append(self.facts_at(moment).fork(moment, time.time(), self.retention))

    def call(self, rpc: str, collection: str = "", **fields: Any) -> list[Any]:
        answer = self.dice.choice(self._callers).call(
            rpc, 20 if collection else 2, collection=collection or self.name, **fields)
        if answer.code != "OK":
            raise Failed(f"{rpc}: {answer}")
        return list(answer.responses)

    def value_of(self, fact: str, size: int) -> bytes:
        return fact.encode() + b" " + self.dice.randbytes(size)

    @contextlib.contextmanager
    def changing(self, added: Sequence[str], removed: Sequence[str] = ()) -> Iterator[None]:
        facts, began = self.histories[-1], time.time()
        facts.remove(removed, began, math.inf)
        facts.lives.update({fact: Life(began, may_go=began + self.retention) for fact in added})
        yield
        facts.remove(removed, began, time.time())
        for fact in added:
            facts.lives[fact].has_come = time.time()


class Names(Tenant):
    """Sets and deletes named things. One is only set once, so the collection is never empty."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self._is_anchored = False
        self.may_lack_data = False  # An operator has accepted a loss.

    def put(self, name: bytes, fact: str) -> None:
        raise NotImplementedError

    def delete(self, name: bytes) -> None:
        raise NotImplementedError

    def step(self) -> None:
        name = f"n{self.dice.randrange(200)}" if self._is_anchored else "anchor"
        fact = f"{name}={next(_STAMPS)}"
        deletes = self._is_anchored and self.dice.random() < 0.2
        with self.changing([] if deletes else [fact],
                           [one for one in self.histories[-1].lives if one.startswith(name + "=")]):
            self.delete(name.encode()) if deletes else self.put(name.encode(), fact)
        self._is_anchored = True


class Pairs(Names):
    name = "pairs"

    def put(self, name: bytes, fact: str) -> None:
        self.call("KvService/Set", key=name, value=self.value_of(fact, 3000))

    def delete(self, name: bytes) -> None:
        if not self.call("KvService/Get", key=b"anchor")[0].found and not self.may_lack_data:
            self.site.record.find("answer", "pairs has served without its data")
        self.call("KvService/Delete", key=name)

    def read(self, collection: str) -> list[str]:
        return [_fact_in(row.value) for page in self.call("KvService/Scan", collection)
                for row in page.rows]


class Files(Names):
    name, flags = "files", ("--type=object", "--keep=2s")

    def put(self, name: bytes, fact: str) -> None:
        size = 200_000 if self.dice.random() < 0.03 else 1000
        self.call("ObjectService/Put", name=name, data=self.value_of(fact, size))

    def delete(self, name: bytes) -> None:
        self.call("ObjectService/Delete", name=name)

    def _names(self, collection: str) -> Iterator[bytes]:
        start = b""
        while True:
            (page,) = self.call("ObjectService/List", collection, start=start)
            yield from (one.name for one in page.objects)
            if not (start := page.next_start):
                return

    def read(self, collection: str) -> list[str]:
        return [_fact_in(b"".join(page.data for page in
                                  self.call("ObjectService/Get", collection, name=name)))
                for name in self._names(collection)]


class Keyspace(Names):
    name, flags = "routes", ("--type=etcd", "--retention=10s")
    revision = 0

    def _post(self, path: str, **fields: bytes) -> Any:
        body = json.dumps({name: base64.b64encode(one).decode() for name, one in fields.items()})
        host = self.site.host(self.dice.choice(self.site.members))
        try:
            with contextlib.closing(http.client.HTTPConnection(host, ETCD_PORT, 2)) as link:
                link.request("POST", "/v3/kv/" + path, body)
                answer = json.load(link.getresponse())
            before, self.revision = self.revision, int(answer["header"]["revision"])
        except (OSError, ValueError, KeyError, http.client.HTTPException) as error:
            raise Failed(str(error)) from error
        if self.revision < before or before < 10**14 <= self.revision:
            self.site.record.find("answer", f"the revision went from {before} to {self.revision}")
        return answer

    def put(self, name: bytes, fact: str) -> None:
        self._post("put", key=name, value=self.value_of(fact, 100))

    def delete(self, name: bytes) -> None:
        if "kvs" not in self._post("range", key=b"anchor") and not self.may_lack_data:
            self.site.record.find("answer", "routes has served without its data")
        self._post("deleterange", key=name)

    def read(self, collection: str) -> list[str]:
        return [_fact_in(one.value)
                for one in self.call("KeyspaceService/Dump", collection)[0].keys]


class Log(Tenant):
    streams = (b"a", b"b", b"c")

    def step(self) -> None:
        facts = [f"r{next(_STAMPS)}" for _ in range(self.dice.choice((1, 1, 4)))]
        with self.changing(facts):
            self.call("LogService/Append", stream=self.dice.choice(self.streams),
                      records=[{"value": self.value_of(fact, 2000)} for fact in facts])

    def records(self, stream: bytes, collection: str = "") -> dict[int, str]:
        pages = self.call("LogService/Read", collection, stream=stream, skip_trimmed=True)
        return {offset: _fact_in(record.value) for page in pages for batch in page.batches
                for offset, record in enumerate(batch.records, batch.first_offset)}

    def read(self, collection: str) -> list[str]:
        return [fact for one in self.streams for fact in self.records(one, collection).values()]


class Feed(Log):
    name, flags, retention = "feed", ("--type=log", "--retention=8s"), 7.9


class Queue(Log):
    name, flags = "queue", ("--type=log",)

    def step(self) -> None:
        super().step()
        stream = self.dice.choice(self.streams)
        if self.dice.random() < 0.1 and (done := self.records(stream)):
            with self.changing([], list(done.values())):
                self.call("LogService/Trim", stream=stream, before=max(done) + 1)


class Series(Tenant):
    name, flags = "series", ("--type=timeseries", "--levels=1s:4s:1,10s:0:1")

    def step(self) -> None:
        fact = f"s{next(_STAMPS)}"
        with self.changing([fact]):
            cell = {"metric": "m", "labels": {"fact": fact}, "values": [1]}
            if self.call("TimeseriesService/Record", cells=[cell])[0].refusals:
                raise Failed("the cell is refused")

    def read(self, collection: str) -> list[str]:
        facts: list[str] = []
        token = b""
        while True:
            (page,) = self.call("TimeseriesService/Scan", collection, page_token=token)
            for cell in page.cells:
                facts += [cell.labels["fact"]] * cell.histogram.count
            if not (token := page.next_page_token):
                return facts


KINDS = (Pairs, Files, Keyspace, Queue, Feed, Series)
