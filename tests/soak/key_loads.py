"""The loads on keys, transactions, leases, ranges, collections and connections."""

import collections
import contextlib
import time
from typing import Any

import rasputin

from tests.harness.outcomes import Failed, expect
from tests.harness.registers import Registers
from tests.soak.cluster import CALL_SECONDS, Cluster
from tests.soak.load import Load

_KEYS = [f"{number:05}" for number in range(20_000)]
_ACCOUNTS = [f"{number:05}" for number in range(0, len(_KEYS), 200)]
_BALANCE = 1000


def _rows(cluster: Cluster, collection: str) -> dict[str, bytes]:
    return {entry.key.decode(): entry.value
            for entry in cluster.client.scan(collection=collection, snapshot=True)}


class Keys(Load):
    """Overwrites, deletes and reads 20,000 keys of 1 KiB."""

    name, period_seconds, flags = "keys", 0.2, "--history=5m"

    def prepare(self) -> None:
        self._registers = Registers()

    def step(self) -> None:
        keys = self.random.sample(_KEYS, 81)
        values = {keys[0]: None, **{key: self._registers.value(1024) for key in keys[1:41]}}
        writes = [rasputin.Set(key, value) if value else rasputin.Delete(key)
                  for key, value in values.items()]
        with self._registers.writing(values):
            self._batch(writes)
        for key, entry in zip(keys[41:], self._batch([rasputin.Get(key) for key in keys[41:]])):
            self._registers.check(key, entry and entry.value)

    def _batch(self, operations: list[Any]) -> Any:
        results = self.client.batch(operations, collection=self.collection)
        for result in results:
            if isinstance(result, rasputin.RasputinError):
                raise result
        return results

    def audit(self, cluster: Cluster) -> object:
        return self._registers.check_all(_rows(cluster, self.collection))


class Expiry(Load):
    """Writes ever new keys through a pipeline. They live for a minute."""

    name, flags = "expiry", ""

    def step(self) -> None:
        begun = time.monotonic()
        with self.client.pipeline() as pipeline:
            futures = [pipeline.set(f"{self.steps:07}/{number}", self.random.randbytes(500),
                                    collection=self.collection, expires_after=60)
                       for number in range(20)]
        for future in futures:
            future.result()
        fresh = self.client.get(f"{self.steps:07}/0", collection=self.collection)
        expect(fresh or time.monotonic() - begun > 55, "a key has expired early")
        if self.steps % 10 == 0 and self.steps > 150:
            old = self.client.scan(end=f"{self.steps - 150:07}", collection=self.collection)
            expect(not list(old), "a key has outlived its time")


class Async(Load):
    """An early answer may be lost, but nothing older than a write with a quorum may come back."""

    name, period_seconds, flags = "async", 0.2, "--durability=async"

    def prepare(self) -> None:
        self._safe: dict[str, int] = {}

    def step(self) -> None:
        key = self.random.choice(_ACCOUNTS)
        written = self.client.set(key, str(self.steps), collection=self.collection,
                                  quorum=self.steps % 5 == 0)
        if not written.early:
            self._safe[key] = written.version
        if self.steps % 50 == 0:
            self.audit(self.cluster)

    def audit(self, cluster: Cluster) -> object:
        entries = {one.key.decode(): one for one in cluster.client.scan(collection=self.collection)}
        for key, version in self._safe.items():
            expect(key in entries and entries[key].version >= version, f"{key} has lost a write")
        return {key: entry.value for key, entry in entries.items()}


def _transfers_in(rows: dict[str, bytes]) -> int:
    total = sum(int(rows.get(key, 0)) for key in _ACCOUNTS)
    expect(total == _BALANCE * len(_ACCOUNTS), f"the accounts hold {total}")
    return int(rows["transfers"])


class Bank(Load):
    """Moves money between ranges, and counts the transfers in the same transactions."""

    name, period_seconds, flags = "bank", 0.33, ""

    def prepare(self) -> None:
        self._begun = self._acknowledged = 0
        rows = {"transfers": 0, **dict.fromkeys(_ACCOUNTS, _BALANCE)}
        self.client.commit([rasputin.Set(key, str(value), collection=self.collection)
                            for key, value in rows.items()])
        for key in _ACCOUNTS[25::25]:
            self.cluster.insist("range", "split", key, "--collection", self.collection)

    def step(self) -> None:
        amount = self.random.randint(1, 50)
        changes = dict(zip(self.random.sample(_ACCOUNTS, 2), (amount, -amount)), transfers=1)

        def transfer(transaction: rasputin.Transaction) -> None:
            for key, change in changes.items():
                value = int(transaction.get(key, collection=self.collection) or 0)
                transaction.set(key, str(value + change), collection=self.collection)
        self._begun += 1
        self.client.transaction(transfer)
        self._acknowledged += 1
        if self.steps % 10 == 0:
            self.audit(self.cluster)

    def audit(self, cluster: Cluster) -> object:
        rows = _rows(cluster, self.collection)
        expect(self._acknowledged <= _transfers_in(rows) <= self._begun,
               f"{rows['transfers']!r} transfers, not {self._acknowledged} to {self._begun}")
        return rows


class Subscriber(Load):
    """Keeps a copy of the bank, and must see every transfer once and whole."""

    name, period_seconds = "subscriber", 0

    def prepare(self) -> None:
        version = self.client.snapshot(rasputin.Interval(collection="soak-bank"), hold=600)
        self._start: dict[str, Any] = {"after_version": version}
        self._copy = _rows(self.cluster, "soak-bank")

    def step(self) -> None:
        with self.client.subscribe(collection="soak-bank", **self._start) as batches:
            for batch in batches:
                counts = [int(one.value) for one in batch.changes if one.key == b"transfers"]
                first = int(self._copy["transfers"]) + 1
                self._copy = self._copy | {one.key.decode(): one.value for one in batch.changes}
                self._start = {"after": batch.position}
                expect(counts == list(range(first, _transfers_in(self._copy) + 1)),
                       f"the transfers {counts} came in the place of {first}")

    def audit(self, cluster: Cluster) -> object:
        if self._copy != _rows(cluster, "soak-bank"):
            raise Failed("the copy differs from the bank")
        return None


class Leases(Load):
    """Grants leases, of which half are revoked and half run out. One is kept alive throughout."""

    name, flags = "leases", ""

    def prepare(self) -> None:
        self._abandoned: collections.deque[tuple[float, str]] = collections.deque()
        self._kept = self._grant("kept", 60)

    def _grant(self, key: str, seconds: int) -> Any:
        lease = self.client.grant_lease(seconds)
        try:
            self.client.set(key, "held", collection=self.collection, lease=lease)
        except rasputin.RasputinError:
            lease.abandon()
            raise
        return lease

    def _has(self, key: str) -> bool:
        return self.client.get(key, collection=self.collection) is not None

    def step(self) -> None:
        key = f"{self.steps:07}"
        lease = self._grant(key, 10)
        lease.abandon()
        if self.steps % 2:
            self._abandoned.append((time.monotonic(), key))
        else:
            self.client.revoke_lease(lease.id)
            expect(not self._has(key), "a key has outlived its revoked lease")
        # Each change of the leader gives a lease its whole time again.
        if self._abandoned and time.monotonic() - self._abandoned[0][0] > 300:
            expect(not self._has(self._abandoned.popleft()[1]), "a lease did not run out")
        expect(self._has("kept") or self._kept.lost, "a live lease has lost its key")
        if self._kept.lost:
            self._kept = self._grant("kept", 60)
            raise Failed("the lease that was kept alive is lost")


class Locks(Load):
    """Two of these contend for a lock. The fencing tokens of their guarded writes must rise."""

    name, period_seconds, flags = "locks", 2, ""

    def step(self) -> None:
        lock = self.client.lock("lock", collection=self.collection, wait=CALL_SECONDS)
        if lock is None:
            raise Failed("the lock stayed taken")
        with lock:
            done = self.client.commit(
                [rasputin.Get("fence", collection=self.collection),
                 rasputin.Set("fence", str(lock.token), collection=self.collection)],
                when=[lock.guard])
        if not done:
            raise Failed("the lock was lost")
        expect(not done.results[0] or int(done.results[0].value) < lock.token, "a token has fallen")


class Ranges(Load):
    """Splits and merges the ranges of the keys and of the bank, so that each has about four."""

    name, period_seconds = "ranges", 20

    def step(self) -> None:
        collection = ("soak-keys", "soak-bank")[self.steps % 2]
        ranges = self.cluster.ask_json("range", "ls", "--collection", collection)
        if len(ranges) > 4:
            left = self.random.randrange(len(ranges) - 1)
            self.cluster.ask("range", "merge", *(one["range_id"] for one in ranges[left:left + 2]))
        else:
            self.cluster.ask("range", "split", self.random.choice(_KEYS), "--collection",
                             collection)


class Collections(Load):
    """Creates a collection of a new name, writes to it, and drops those before it."""

    name, period_seconds = "collections", 30

    def prepare(self) -> None:
        self._names: list[str] = []

    def step(self) -> None:
        while self._names:
            try:
                self.cluster.ask("collection", "drop", self._names[0], "--yes")
            except Failed:
                if f'"{self._names[0]}"'.encode() in self.cluster.ask(
                        "--output=json", "collection", "ls"):
                    raise
            self._names.pop(0)
        name = f"soak-brief-{self.steps}"
        kind, *write = (("kv", "kv", "set", "key", "value"), ("log", "log", "append", "s", "value"),
                        ("object", "object", "put", "name", "-"),
                        ("timeseries", "metrics", "record", "metric", "1"))[self.steps % 4]
        self._names.append(name)
        self.cluster.ask("collection", "create", name, "--type", kind)
        self.cluster.ask(*write, "--collection", name, data=b"value")


class Connections(Load):
    """Connects with a token for two calls, of which one is forbidden, or asks as an operator."""

    name, period_seconds = "connections", 2

    def step(self) -> None:
        if self.steps % 5 == 0:
            command = self.random.choice(("doctor", "cluster status", "plan", "store ls"))
            self.cluster.ask(*command.split(), codes=(0, 1))
            return
        endpoints = self.random.sample(self.cluster.endpoints().split(","), self.cluster.count)
        with rasputin.Client(endpoints, certs_dir=self.cluster.certs / "public",
                             token_file=self.cluster.token) as client:
            expect(client.get("transfers", collection="soak-bank"), "the bank is gone")
            with contextlib.suppress(rasputin.PermissionDeniedError):
                client.get("key", collection="default")
                expect(False, "a read without a permission was answered")
