"""The load of upgrade.py on everything but plain keys.

Usage: types_load.py ENDPOINTS CERTS FOLDER RELEASED_RASPUTIN TODAYS_RASPUTIN

The Python library of the release must be on the import path. It runs transactions over two ranges,
a subscription, leases, a log with a reader, objects and a time series, until standard input ends.
Meanwhile both command lines follow a backup in FOLDER. No call may fail, and the collections and
both restored backups must hold exactly what was acknowledged. Exit code 1: something was wrong.
"""

import itertools
import random
import subprocess
import sys
import threading
import time
import traceback
from typing import Any, Callable, Iterable

import rasputin  # type: ignore[import-not-found]

_SECONDS = 60
_COLLECTIONS = {"accounts": "kv", "events": "log", "files": "object", "metrics": "timeseries"}
_ACCOUNTS = (b"a", b"z")  # A range ends between them.
_OBJECT_BYTES = (100, 70_000, 2_500_000)  # The last is an upload of several pieces.


def _expect(what: str, found: Any, right: Any) -> None:
    assert found == right, f"{what}: {str(found)[-300:]} instead of {str(right)[-300:]}"


def _await(what: str, read: Callable[[], Any], right: Any) -> None:
    end = time.monotonic() + _SECONDS
    while read() != right and time.monotonic() < end:
        time.sleep(0.2)
    _expect(what, read(), right)


def _object(number: int) -> tuple[str, bytes]:
    """Returns the name and the data of a put. Each name gets all sizes in turn."""
    size = _OBJECT_BYTES[number % len(_OBJECT_BYTES)]
    return f"file{number % 4}", random.Random(number).randbytes(size)


class Load:
    """Each writer numbers its steps, so the number of its steps says what must be stored."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._began = time.time()
        self._stop = threading.Event()
        self._lease = client.grant_lease(30)
        self._changes: list[tuple[bytes, int]] = []
        self._records: list[int] = []
        self.steps = dict.fromkeys(("transactions", "leases", "appends", "puts", "values"), 0)
        self.wrong: list[str] = []

    def attempt(self, action: Callable[..., None], *arguments: Any) -> None:
        try:
            action(*arguments)
        except Exception:
            self.wrong.append(traceback.format_exc())
            print("WRONG in the load of all types: " + self.wrong[-1], flush=True)

    def run(self, wait: Callable[[], object]) -> None:
        """Works until `wait` returns, and then judges the readers and the leases."""
        self._client.set("leased/kept", "", lease=self._lease)
        after = self._client.snapshot(rasputin.Interval(collection="accounts"))
        changes = self._client.subscribe(collection="accounts", after=after)
        records = self._client.logs("events").read("stream", from_offset=0, follow=True)
        work: list[tuple[Any, ...]] = [
            (self._write, "transactions", self._transact, 0.1),
            (self._write, "leases", self._let_end, 1), (self._write, "appends", self._append, 0.1),
            (self._write, "puts", self._put, 2), (self._write, "values", self._record, 0.2),
            (self._read_changes, changes), (self._read_records, records)]
        *writers, subscriber, reader = (
            threading.Thread(target=self.attempt, args=one, daemon=True) for one in work)
        for thread in (*writers, subscriber, reader):
            thread.start()
        wait()
        self._stop.set()
        for thread in writers:
            thread.join()
        self.attempt(self._judge_readers)
        self.attempt(self._judge_leases)

    def _write(self, name: str, step: Callable[[int], None], pause: float) -> None:
        while not self._stop.wait(pause):
            step(self.steps[name])
            self.steps[name] += 1

    def _transact(self, number: int) -> None:
        def increment(transaction: Any) -> None:
            for key in _ACCOUNTS:
                _expect("an account", int(transaction.get(key, collection="accounts") or 0), number)
                transaction.set(key, str(number + 1), collection="accounts")
        self._client.transaction(increment)

    def _let_end(self, number: int) -> None:
        """Leaves a key that expires, and one whose lease is revoked or runs out."""
        self._client.set(f"leased/{number}/expiring", "", expires_after=5)
        lease = self._client.grant_lease(20)
        self._client.set(f"leased/{number}", "", lease=lease)
        if number % 2:
            lease.revoke()
        else:
            lease.abandon()

    def _append(self, number: int) -> None:
        appended = self._client.logs("events").append("stream", [str(number)])
        _expect("the offset of an append", appended.first_offset, number)

    def _put(self, number: int) -> None:
        self._check_objects("files", number)
        self._client.objects("files").put(*_object(number))

    def _record(self, number: int) -> None:
        self._client.timeseries("metrics").record([rasputin.Measurement("steps", [number])])
        self._check_series("metrics", number + 1)

    def _read_changes(self, batches: Iterable[Any]) -> None:
        for batch in batches:
            self._changes += [(change.key, int(change.value)) for change in batch.changes]

    def _read_records(self, records: Iterable[Any]) -> None:
        for record in records:
            self._records.append(int(record.value))

    def _judge_readers(self) -> None:
        numbers = range(1, self.steps["transactions"] + 1)
        _await("the subscription", lambda: self._changes,
               [(key, number) for number, key in itertools.product(numbers, _ACCOUNTS)])
        _await("the log's reader", lambda: self._records, list(range(self.steps["appends"])))

    def _judge_leases(self) -> None:
        _await("the leased keys", lambda: [row.key for row in self._client.scan(prefix="leased/")],
               [b"leased/kept"])
        _expect("the loss of the kept lease", self._lease.lost, False)

    def _check_objects(self, collection: str, puts: int) -> None:
        for name, data in map(_object, range(max(puts - 4, 0), puts)):
            stored = self._client.objects(collection).get(name)
            assert stored and stored.data == data, f"{name} of {collection} is missing or differs"

    def _check_series(self, collection: str, count: int) -> None:
        points = self._client.timeseries(collection).query(
            "steps", start=self._began - 3600, end=time.time() + 3600).points
        found = (sum(one.histogram.count for one in points),
                 sum(one.histogram.sum for one in points))
        _expect(f"count and sum in {collection}", found, (count, count * (count - 1) // 2))

    def judge_content(self, suffix: str) -> None:
        """Judges the collections whose names have this suffix."""
        assert all(self.steps.values()), f"a writer has made no step: {self.steps}"
        rows = self._client.scan(collection="accounts" + suffix)
        _expect("accounts" + suffix, [(row.key, int(row.value)) for row in rows],
                [(key, self.steps["transactions"]) for key in _ACCOUNTS])
        records = self._client.logs("events" + suffix).read("stream", from_offset=0)
        _expect("events" + suffix, [int(record.value) for record in records],
                list(range(self.steps["appends"])))
        self._check_objects("files" + suffix, self.steps["puts"])
        self._check_series("metrics" + suffix, self.steps["values"])


def main(endpoints: str, certs: str, folder: str, released: str, today: str) -> int:
    flags = ["--endpoints", endpoints, "--certs-dir", certs, "--timeout=60s"]
    client = rasputin.Client(endpoints.split(","), certs_dir=certs, timeout=_SECONDS)
    for name, kind in _COLLECTIONS.items():
        client.create_collection(name, kind)

    def do(program: str, *words: str) -> None:
        subprocess.run([program, *flags, *words], stdout=subprocess.DEVNULL, check=True)

    def judge_backup(name: str) -> None:
        followers[name].terminate()
        _expect(f"the exit code of the backup {name}", followers[name].wait(5 * _SECONDS), 0)
        for one in _COLLECTIONS:
            do(today, "restore", f"{folder}/{name}", "--collection", one, "--into", f"{one}-{name}")
        load.judge_content("-" + name)

    do(released, "range", "split", "m", "--collection", "accounts")
    followers = {
        name: subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", program, *flags, "backup", f"{folder}/{name}",
             "--follow", "--collection", ",".join(_COLLECTIONS)],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        for name, program in (("released", released), ("today", today))}
    load = Load(client)
    load.run(sys.stdin.read)
    load.attempt(load.judge_content, "")
    for name in followers:
        load.attempt(judge_backup, name)
    print("all types:", ", ".join(f"{count} {name}" for name, count in load.steps.items()),
          f"and {len(followers)} followed backups; {len(load.wrong)} wrong", flush=True)
    return int(bool(load.wrong))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
