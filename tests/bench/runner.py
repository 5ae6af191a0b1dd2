"""Gives the sections of a comparison their clusters, rounds and quiet gate, and records results."""

import argparse
import contextlib
import pathlib
import sys
import time
from typing import Callable, Iterator, Optional, Sequence, TypeVar

import builds
import clusters
from clusters import Cluster, Failure, Json
import machine
from results import RATE, Results, number

_T = TypeVar("_T")
QUIET_IDLE_SHARE = 0.9
_QUIET_WINDOW_SECONDS = 0.2

# These flags of `rasputin bench` define the loads that several sections use.
LOADS = {
    "set": "--operations set --outstanding 256",
    "get": "--operations get --outstanding 256",
    "pipelined get": "--operations get --pipeline --outstanding 3200",
    "pipelined set": "--operations set --pipeline --outstanding 3200",
}


class Runner:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path, results: Results) -> None:
        self.options = options
        self.folder = folder
        self.results = results
        self.client = clusters.find_program(options.programs, "rasputin")
        self.round = 0
        self._began = time.monotonic()

    def rasputin(self, *flags: str, nodes: int = 3,
                 programs: Optional[pathlib.Path] = None) -> clusters.Rasputin:
        return clusters.Rasputin(programs or self.options.programs, self.folder, nodes=nodes,
                                 flags=[*self.options.server_flag, *flags], client=self.client)

    def etcd(self) -> clusters.Etcd:
        return clusters.Etcd(self.options.etcd_program or builds.etcd(), self.client, self.folder)

    def rounds(self) -> Iterator[int]:
        for self.round in range(1, self.options.rounds + 1):
            yield self.round

    def in_turn(self, sides: Sequence[_T]) -> Sequence[_T]:
        """Reverses the order in every other round, so that no side is always the first."""
        return sides if self.round % 2 else sides[::-1]

    @contextlib.contextmanager
    def attempt(self, name: str) -> Iterator[None]:
        """Records any failure of its body, after which the run goes on."""
        try:
            yield
        except Exception as error:
            self.record(name, {"failure": f"{type(error).__name__}: {error}"})

    def record(self, name: str, values: Json) -> None:
        self.results.add(name, self.round, values)
        note = f"{number(values[RATE])}/s" if RATE in values else values.get("failure", "done")
        self.say(f"round {self.round}, {name}: {note}")

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:4.0f} s, {text}", file=sys.stderr, flush=True)

    def await_quiet(self, patience: float) -> bool:
        deadline = time.monotonic() + patience
        while time.monotonic() < deadline:
            if machine.idle_share(_QUIET_WINDOW_SECONDS) >= QUIET_IDLE_SHARE:
                return True
        return False

    def measure(self, name: str, measurement: Callable[..., Json], *arguments: object) -> None:
        with self.attempt(name):
            quiet = self.await_quiet(self.options.quiet_patience)
            self.record(name, {**measurement(*arguments), "quiet": quiet})

    def _bench(self, cluster: Cluster, flags: str, timeout: float) -> Json:
        words = flags.split()
        for flag, value in (("--collection", "default"), ("--keys", self.options.keys),
                            ("--seconds", self.options.seconds), ("--warmup", self.options.warmup)):
            if flag not in words:
                words += [flag, str(value)]
        output = cluster.bench(*words, timeout=timeout)
        result = output["results"][0]
        return {**result.pop("rounds")[0], **result, "flags": flags, "settings": output["settings"]}

    def fill(self, cluster: Cluster, flags: str = "--pipeline") -> None:
        """Writes every key once, and makes the ranges that the flags ask for."""
        self._bench(cluster, f"{flags} --operations get --outstanding 1 --warmup 0 --seconds 0.001",
                    self.options.fill_seconds)

    def loop(self, cluster: Cluster, flags: str) -> Json:
        """Runs one loop on keys that are there, and returns its result."""
        result = self._bench(cluster, f"{flags} --skip-load",
                             self.options.warmup + self.options.seconds + 30)
        if result["operations"] == 0:
            raise Failure(f"nothing succeeded: {result['first_error'] or 'raise --seconds'}")
        return result

    def start_filled(self, stack: contextlib.ExitStack, name: str, cluster: Cluster,
                     flags: str = "--pipeline") -> list[tuple[str, Cluster]]:
        """Returns the named cluster, which ends with the stack, or nothing if it failed."""
        with self.attempt(f"set-up of {name}"), contextlib.ExitStack() as own:
            self.fill(own.enter_context(cluster), flags)
            stack.push(own.pop_all())
            self.say(f"the cluster '{name}' is ready")
            return [(name, cluster)]
        return []
