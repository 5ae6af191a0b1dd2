"""What all loads share: the pace of their steps."""

import random
import threading
import time
import traceback
from typing import Optional

from tests.harness.outcomes import Wrong
from tests.soak.cluster import CALL_SECONDS, FAILURES, Cluster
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
