"""All that was observed in a trial. Threads may share a record. Times are seconds of the trial."""

import collections
import contextlib
import time
import traceback
from typing import Iterator, NamedTuple, Optional, TextIO

from tests.harness.gateway import FAILURES
from tests.harness.outcomes import Wrong

PULSE = "default"  # This collection gets small writes, whose latency is judged.
DELETIONS = "(deletions)"  # This service is owed on full disks too.
META = "(meta)"


class Finding(NamedTuple):
    judge: str
    text: str


class Step(NamedTuple):
    begin: float
    end: float
    error: str = ""


class Stream(NamedTuple):
    """The steps of one thread."""

    name: str
    service: str  # It is a collection, or DELETIONS.


class Sample(NamedTuple):
    at: float
    problems: Optional[frozenset[str]]  # These are the ids that `doctor` gave, if it answered.
    owed: frozenset[str]  # These services have a sound quorum.
    faults: frozenset[int]  # These are the numbers of the faults that are under way.


class Exit(NamedTuple):
    """A node or one of its processes has ended, and the test did not take its machine down."""

    node: int
    code: int
    is_damaged: bool  # It has written the file DAMAGED.
    excuses: frozenset[str]  # See Machines.excuses.
    last_words: str
    left_behind: tuple[str, ...] = ()  # These processes of the node have outlived it.


class Range(NamedTuple):
    id: int
    collection: str
    leader: int
    roles: dict[int, str]  # The keys are stores.

    @property
    def voters(self) -> list[int]:
        return sorted(store for store, role in self.roles.items() if role != "learner")


class Record:
    def __init__(self, journal: TextIO) -> None:
        self._journal = journal
        self._begun = time.monotonic()
        self.findings: list[Finding] = []
        self.steps: dict[Stream, list[Step]] = collections.defaultdict(list)
        self.samples: list[Sample] = []
        self.exits: list[Exit] = []
        # For each node, this is the sum over its processes, divided by the number of its stores.
        self.peak_bytes: collections.Counter[int] = collections.Counter()
        self.done: set[str] = set()  # These commands and kinds have succeeded at least once.

    def now(self) -> float:
        return time.monotonic() - self._begun

    def say(self, text: str) -> None:
        self._journal.write(f"{time.strftime('%H:%M:%S')} {self.now():6.1f} {text}\n")

    def find(self, judge: str, text: str) -> None:
        self.say(f"FINDING {judge}: {text}")
        self.findings.append(Finding(judge, f"at {self.now():.0f} s, {text}"))

    @contextlib.contextmanager
    def judging(self, what: str, wrong: str = "data", failed: str = "service") -> Iterator[None]:
        """Turns any error of the block into a finding of one of these judges."""
        try:
            yield
        except Wrong as error:
            self.find(wrong, f"{what}: {error}")
        except FAILURES as error:
            self.find(failed, f"{what}: {error}")
        except Exception:
            self.find("test", f"{what}: {traceback.format_exc()}")
