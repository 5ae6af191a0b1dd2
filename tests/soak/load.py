"""What all loads share: the pace of their steps, and the memory of what they have written."""

import collections
import contextlib
import random
import threading
import time
import traceback
from typing import Iterator, Optional

from tests.soak.cluster import CALL_SECONDS, FAILURES, Cluster, Wrong, expect
from tests.soak.samples import Journal

_WRONG_MAX = 20


class Load:
    """Makes steps at fixed times, in one thread. A step's latency counts from when it was due."""

    name = ""
    period_seconds = 1.0  # With 0, the load is a reader whose steps wait for news.
    flags: Optional[str] = None  # With these, the collection soak-NAME is created.

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.client = cluster.client
        self.collection = f"soak-{self.name}"
        self.random = random.Random(f"{seed} {self.name}")
        self.steps = 0

    def prepare(self) -> None:
        """Writes the first data. It is repeated after a failure."""

    def step(self) -> None:
        raise NotImplementedError

    def audit(self, cluster: Cluster) -> object:
        """Checks the data after the last step, and returns what a restored backup must have too.

        It is repeated after a failure.
        """
        return None

    def run(self, journal: Journal, stop: threading.Event) -> None:
        due, wrong = time.monotonic() + self.random.random() * self.period_seconds, 0
        while not stop.wait(max(0, due - time.monotonic())):
            self.steps += 1
            try:
                if not self.period_seconds:
                    self.step()
                elif time.monotonic() - due > CALL_SECONDS:
                    journal.count_failure(self.name, "the step was too late to begin")
                else:
                    self.step()
                    journal.count_call(self.name, time.monotonic() - due)
            except FAILURES as error:
                journal.count_failure(self.name, error)
                stop.wait(0 if self.period_seconds else 1)
            except Wrong as error:
                journal.write(wrong=f"{self.name}: {error}")
                if (wrong := wrong + 1) == _WRONG_MAX:
                    journal.write(died=f"{self.name}: it has had too many wrong answers")
                    return
            except Exception:
                journal.write(died=f"{self.name}: {traceback.format_exc()}")
                return
            due += self.period_seconds


class Registers:
    """Knows what the keys of one writer may hold. A value begins with a number, and 0 is absence.

    A write with an unknown outcome may take effect at any later time.
    """

    def __init__(self) -> None:
        self._last = 0
        self._acknowledged: dict[str, int] = {}
        self._unknown: dict[str, set[int]] = collections.defaultdict(set)

    def value(self, size_bytes: int) -> bytes:
        self._last += 1
        return b"%012d" % self._last + random.randbytes(size_bytes - 12)

    def note(self, key: str, value: Optional[bytes], acknowledged: bool) -> None:
        number = int(value[:12]) if value else 0
        if acknowledged:
            self._acknowledged[key] = number
        else:
            self._unknown[key].add(number)

    @contextlib.contextmanager
    def writing(self, values: dict[str, Optional[bytes]]) -> Iterator[None]:
        """The writes are acknowledged unless the block raises an error."""
        acknowledged = False
        try:
            yield
            acknowledged = True
        finally:
            for key, value in values.items():
                self.note(key, value, acknowledged)

    def check(self, key: str, value: Optional[bytes]) -> None:
        number, wanted = int(value[:12]) if value else 0, self._acknowledged.get(key, 0)
        expect(number == wanted or number in self._unknown.get(key, ()),
               f"{key} holds write {number} instead of {wanted}")

    def check_all(self, rows: dict[str, bytes]) -> dict[str, bytes]:
        for key in {*rows, *self._acknowledged}:
            self.check(key, rows.get(key))
        return rows
