"""The cluster as its operator sees it, and what it owes its clients. Threads may share it."""

import contextlib
import json
import pathlib
import random
import re
import shutil
import subprocess
import threading
import time
from typing import Any, Callable, Container, Iterable, Iterator, Optional, Sequence, TypeVar

from tests.harness.gateway import FAILURES
from tests.harness.outcomes import Failed
from tests.harness.programs import TODAY, Programs
from tests.harness.waiting import PATIENCE_SECONDS
from tests.swarm import judges
from tests.swarm.machines import PEER_PORT, Machines
from tests.swarm.plan import STORES_MAX, Shape
from tests.swarm.record import DELETIONS, META, PULSE, Range, Record, Sample

CALL_SECONDS = 10
ABSENT = "there is no|does not exist|not found"
_Result = TypeVar("_Result")


def help_of(*words: str) -> str:
    return subprocess.check_output([TODAY.rasputin, "help", *words], text=True)


def known_commands() -> set[str]:
    return set(re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?) ", help_of(), re.MULTILINE))


class Cluster(Machines):
    def __init__(self, folder: pathlib.Path, shape: Shape, record: Record,
                 first_programs: Programs) -> None:
        super().__init__(folder, shape, record, first_programs)
        self.commands = known_commands()
        self.options = {PULSE: {"type": "kv", "replicas": "3"}}  # The keys are collections.
        self.ranges: list[Range] = []  # This and the next are as they were last seen.
        self.nodes_of: dict[int, int] = {}  # The keys are the stores, also former ones.
        self._ports_of: dict[int, int] = {}  # The same holds here.
        # Whoever takes a replica or a disk away holds this until the cluster is whole again.
        self.redundancy = threading.Lock()
        self.may_lack_history = shape.has_small_disks  # Full disks and operators may end holds.
        self.is_upgraded = not shape.mixed  # No node of the last release can answer any more.
        self.has_true_clocks = True  # No time of day has been wrong so far.
        self.environment: Optional[dict[str, str]] = None  # With it, commands find the S3 server.
        self._harm: dict[int, tuple[Sequence[int], Sequence[str]]] = {}
        self._disturbed_until = 0.0
        self._patience_seconds = PATIENCE_SECONDS

    @contextlib.contextmanager
    def harming(self, number: int, some: Sequence[int] = (),
                services: Sequence[str] = ()) -> Iterator[None]:
        """Meanwhile these nodes are not sound, and these services are not owed."""
        self._harm[number] = (some, services)
        try:
            yield
        finally:
            del self._harm[number]

    def allow(self, seconds: float) -> None:
        """Nobody loses patience for this time."""
        self._disturbed_until = max(self._disturbed_until, self.record.now() + seconds)

    def linger(self, seconds: float) -> None:
        """Lets a disturbance last."""
        self.allow(seconds)
        time.sleep(seconds)

    def sound_nodes(self) -> list[int]:
        harmed = {node for some, _ in list(self._harm.values()) for node in some}
        return [node for node in self.running() if node not in harmed]

    def sound_endpoints(self) -> list[str]:
        """Returns those of all nodes if none is sound."""
        sound = [node for node in self.sound_nodes() if node != self.spare]
        return [self.endpoint(node) for node in sound or self.seeds]

    def ask(self, command: str, *words: object, data: bytes = b"", codes: Container[int] = (0,),
            seconds: int = CALL_SECONDS, is_quiet: bool = False) -> bytes:
        """Runs the command line against the sound nodes. Returns its output, or raises Failed."""
        endpoints = self.sound_endpoints()
        random.shuffle(endpoints)
        typed = " ".join(map(str, (command, *words)))
        line = self.command_line(f"--timeout={seconds}s", *command.split(), *words,
                                 endpoints=",".join(endpoints))
        try:
            done = subprocess.run(line, input=data, capture_output=True, check=False,
                                  timeout=seconds + 30, env=self.environment)
        except subprocess.TimeoutExpired as error:
            raise Failed(f"`{typed}` did not end") from error
        outcome = (f"`{typed}` ended with {done.returncode} "
                   f"{' '.join(done.stderr.decode(errors='replace').split())[-500:]}")
        if not is_quiet:
            self.record.say(outcome)
        assert done.returncode != 2, outcome
        if done.returncode < 0:
            self.record.find("crash", outcome)
        if done.returncode not in codes:
            raise Failed(outcome)
        self.record.done.add(command)
        return done.stdout

    def read(self, command: str, *words: object, codes: Container[int] = (0,),
             seconds: int = CALL_SECONDS) -> Any:
        return json.loads(self.ask(command, *words, "--output=json", codes=codes, seconds=seconds,
                                   is_quiet=True) or "null")

    def persist(self, call: Callable[[], _Result]) -> _Result:
        """Repeats a call that fails, until two minutes after the last disturbance.

        Once that was in vain, the trial has failed, and later calls get less time.
        """
        begun = self.record.now()
        while True:
            try:
                return call()
            except FAILURES:
                now = self.record.now()
                if now - max(begun, self._disturbed_until) > self._patience_seconds:
                    self._patience_seconds = CALL_SECONDS
                    raise
                time.sleep(min(0.2 + (now - begun) / 5, 3))

    def insist(self, command: str, *words: object, unless: Optional[str] = None) -> None:
        """Repeats a command until it succeeds, or until its error matches `unless`."""
        def call() -> None:
            try:
                self.ask(command, *words, seconds=3 * CALL_SECONDS)
            except Failed as error:
                if unless is None or not re.search(unless, str(error)):
                    raise
        self.persist(call)

    def await_none(self, complaints: Callable[[], Iterable[str]]) -> None:
        def call() -> None:
            if left := list(complaints()):
                raise Failed("; ".join(left[:4]))
        self.persist(call)

    def list_stores(self, seconds: int = CALL_SECONDS) -> list[int]:
        listed = {one["store_id"]: int(one["peer_address"].split(":")[1])
                  for one in self.read("store ls", seconds=seconds)}
        self._ports_of = self._ports_of | listed
        self.nodes_of = self.nodes_of | {store: (port - PEER_PORT) // STORES_MAX
                                         for store, port in listed.items()}
        return sorted(listed)

    def list_ranges(self, seconds: int = CALL_SECONDS) -> list[Range]:
        ranges = [Range(one["range_id"], one["collection"], one["leader_store_id"],
                        {replica["store_id"]: replica["role"] for replica in one["replicas"]})
                  for one in self.read("range ls", seconds=seconds)]
        if any(store not in self.nodes_of for one in ranges for store in one.roles):
            self.list_stores(seconds)
        self.ranges = ranges
        return ranges

    def store_of(self, node: int, number: int = 1) -> int:
        """Returns the newest store that was seen in this place, or 0."""
        port = self.peer_ports[node] + number - 1
        return max((store for store, its in self._ports_of.items() if its == port), default=0)

    def stores_of(self, node: int) -> list[int]:
        return [self.store_of(node, number) for number in self.store_numbers(node)]

    def name_of(self, node: int) -> object:
        """Returns what an operator types to drain or decommission the whole node."""
        return self.peer_endpoint(node) if self.shape.stores else self.store_of(node)

    def await_new_stores(self, node: int, former: dict[int, int]) -> None:
        """Waits until others than the `former` stores are listed. The keys are their numbers."""
        self.await_none(lambda: (
            f"the store number {number} of node {node} has not joined"
            for number, store in former.items()
            if not self.list_stores() or self.store_of(node, number) == store))

    def problems(self, seconds: int = CALL_SECONDS) -> list[dict[str, Any]]:
        return list(self.read("doctor", codes=(0, 1), seconds=seconds)["problems"])

    def has_room(self, node: int) -> bool:
        """A store refuses writes until its reserves fit again, so a disk counts as full early."""
        return all(shutil.disk_usage(disk).free > (self.shape.disk_mib << 20) / 3
                   for disk in self.disks(node))

    def _owed(self) -> frozenset[str]:
        sound = {store for node in self.sound_nodes() if self.has_room(node)
                 for store in self.stores_of(node)}
        lacking = {one.collection for one in self.ranges if not judges.has_quorum(one, sound)}
        lacking.update(name for _, names in list(self._harm.values()) for name in names)
        lacking |= {name.partition(".")[0] for name in lacking}  # See Load.suffixes.
        owed = set() if META in lacking else set(self.options) - lacking
        return frozenset(owed if self._harm else owed | {DELETIONS})

    def sample(self) -> None:
        problems, samples = None, self.record.samples
        with contextlib.suppress(Failed):
            self.list_ranges(1)
        with contextlib.suppress(Failed):
            problems = frozenset(one["id"] for one in self.problems(judges.SAMPLE_SECONDS))
        sample = Sample(self.record.now(), problems, self._owed(), frozenset(self._harm))
        if not samples or sample[1:3] != samples[-1][1:3]:
            self.record.say(f"doctor: {'no answer' if problems is None else sorted(problems)}; "
                            f"not owed: {sorted(set(self.options) - sample.owed)}")
        samples.append(sample)
