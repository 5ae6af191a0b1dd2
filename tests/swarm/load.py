"""What all loads share: their threads, their pace and the record of their steps."""

import contextlib
import random
import threading
from typing import Iterator

from tests.harness.gateway import FAILURES
from tests.swarm.clients import Client, Closed
from tests.swarm.cluster import Cluster
from tests.swarm.plan import Work
from tests.swarm.record import Step, Stream

STEP_BYTES_MAX = 8 << 20
_CALLS_PER_SECOND = 40  # More would starve the nodes on a small machine.


class Load:
    """Each writer and the reader have a thread and a process of the library.

    Their methods raise Failed if the cluster does not serve, and Wrong if it breaks a promise.
    """

    type = "kv"
    writers = 1
    has_reader = False
    needs_new_nodes = False  # The last release refuses its calls, so no mixed cluster gets it.
    step_seconds_min = 0.5
    shunned_options: tuple[str, ...] = ()
    # The load has a collection for each of these. It creates those whose suffix begins with a dot.
    suffixes: tuple[str, ...] = ("",)
    # A plan chooses among these.
    clients: tuple[int, ...] = (1, 4, 16)
    keys: tuple[int, ...] = (1, 16, 1000)
    value_bytes: tuple[int, ...] = (8, 300, 3000, 70_000, 1_000_000)

    def __init__(self, cluster: Cluster, work: Work, seed: int) -> None:
        self.cluster, self.work = cluster, work
        self.dice = random.Random(f"{seed} {work.number}")
        self.width = max(1, min(work.clients, STEP_BYTES_MAX // work.value_bytes))
        self.is_wrong = False
        self.is_healing = threading.Event()  # It ends the pauses.

    @property
    def collection(self) -> str:
        return f"{self.work.kind}{self.work.number}"

    @property
    def all_collections(self) -> list[str]:
        return [self.collection + suffix for suffix in self.suffixes]

    @property
    def options(self) -> dict[str, str]:
        """Returns the newest value of each option that was ever asked for."""
        return self.cluster.options[self.collection]

    def prepare(self, client: Client) -> None:
        """Sets the load up. It is repeated after a failure."""

    def write(self, client: Client) -> int:
        """Makes a step with at least one write, and returns the number of its values."""
        raise NotImplementedError

    def read(self, client: Client) -> None:
        """Waits for news, and checks them."""
        raise NotImplementedError

    def audit(self, client: Client) -> None:
        """Checks all data after the last write. It is repeated under each leader."""
        raise NotImplementedError

    def check_copy(self, client: Client) -> None:
        """Checks what holds at every instant, in a collection that was restored from a backup."""

    def _stream(self, role: str, service: str) -> Stream:
        return Stream(f"the {role} of {self.collection}", service)

    @contextlib.contextmanager
    def step(self, role: str, service: str) -> Iterator[None]:
        record, error = self.cluster.record, ""
        stream, begin = self._stream(role, service), record.now()
        try:
            yield
        except FAILURES as failure:
            error = str(failure) or repr(failure)
            raise
        finally:
            steps = record.steps[stream]
            if error[:20] != (steps[-1].error[:20] if steps else ""):
                record.say(f"{stream.name}: {error or 'it works again'}")
            steps.append(Step(begin, record.now(), error))

    def pause_seconds(self, values: int) -> float:
        return max(self.step_seconds_min, self.width / _CALLS_PER_SECOND,
                   values * (self.work.value_bytes + 500) / self.work.bytes_per_second)

    def unserved_since(self, moment: float) -> Iterator[str]:
        for number in range(self.writers):
            stream = self._stream(f"writer {number}", self.collection)
            steps = self.cluster.record.steps[stream]
            if not any(one.begin >= moment and not one.error for one in steps):
                yield f"{stream.name} is not served: {steps[-1:]}"

    @contextlib.contextmanager
    def _judging(self) -> Iterator[None]:
        """The first wrong answer ends the load."""
        with self.cluster.record.judging(self.collection):
            with contextlib.suppress(Closed):
                yield
            return
        self.is_wrong = True

    def _burst(self, number: int, client: Client) -> float:
        """Returns the pause that follows."""
        pause = 0.0
        try:
            for _ in range(self.work.burst):
                with self.step(f"writer {number}", self.collection):
                    pause += self.pause_seconds(self.write(client))
                if pause > 20 or self.is_healing.is_set():
                    break
        except FAILURES:
            return min(3, 0.5 + self.pause_seconds(self.width))
        return pause

    def keep_writing(self, number: int, client: Client, stop: threading.Event) -> None:
        with self._judging():
            while not stop.is_set() and not self.is_wrong:
                alarm = stop if self.is_healing.is_set() else self.is_healing
                alarm.wait(self._burst(number, client))

    def keep_reading(self, client: Client, stop: threading.Event) -> None:
        with self._judging():
            while not stop.is_set() and not self.is_wrong:
                try:
                    with self.step("reader", self.collection):
                        self.read(client)
                except FAILURES:
                    stop.wait(1)
                self.is_healing.wait(self.work.reader_pause_seconds)
