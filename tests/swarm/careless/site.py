"""The machines that the careless operator runs, with automation that restarts whatever has ended.

The process must have a network of its own. Only one thread may use a site.
"""

import json
import pathlib
import random
import subprocess
import time
from typing import Any, Callable

from tests.harness import nodes
from tests.harness.outcomes import Failed
from tests.swarm.record import Record

# Copies and the scrub take as long as they would with a thousand times the data.
_FLAGS = (*nodes.FLAGS, "--memory-bytes=1GiB", "--copy-bytes-per-second-max=1MiB",
          "--scrub-bytes-per-second=8KiB", "--flush-bytes=1MiB", "--tls=off")
_MACHINES = 40
_MEMBERS_MAX = 5


def copy(source: pathlib.Path, target: pathlib.Path) -> None:
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


class Site(nodes.Nodes):
    def __init__(self, folder: pathlib.Path, record: Record, dice: random.Random) -> None:
        super().__init__(folder, 7000, _MACHINES, _FLAGS)
        self.record, self.dice = record, dice
        self.hosts = [f"127.0.0.{node + 1}" for node in range(_MACHINES)]
        self.peer_ports, self.client_ports, self.http_ports = (
            [port] * _MACHINES for port in (7770, 8880, 9090))
        self.members = list(range(dice.choice((1, 3, 3, 3, _MEMBERS_MAX))))
        self.seeds = range(dice.choice((1, len(self.members))))
        self.has_two_disks = len(self.members) == 1 or dice.random() < 0.2
        self.own_flags: list[list[str]] = [[] for _ in range(_MACHINES)]
        self.path_ends = [""] * _MACHINES
        self._unused = iter(range(_MEMBERS_MAX, _MACHINES))
        self._restart_at: dict[int, float] = {}
        self._shelved = 0

    def endpoints(self) -> str:
        return ",".join(map(self.endpoint, self.members))

    def disks(self, node: int) -> list[pathlib.Path]:
        return [self.storage(node), self.storage(node).with_suffix(".2")][:1 + self.has_two_disks]

    def take_machine(self) -> int:
        return next(self._unused)

    def shelve(self, path: pathlib.Path) -> pathlib.Path:
        """Moves something out of the nodes' sight, and returns where it is now."""
        self._shelved += 1
        return path.rename(pathlib.Path(self.folder, f"shelf{self._shelved}"))

    def command(self, node: int) -> list[str]:
        paths = [f"--{flag}={disk}{self.path_ends[node]}"
                 for flag, disk in zip(("storage-dir", "store-dirs"), self.disks(node))]
        return [*super().command(node), *paths, *self.own_flags[node]]

    def boot(self, node: int) -> None:
        if node not in self.running():
            self.start(node)
            self._restart_at[node] = time.monotonic() + 3

    def halt(self, node: int) -> None:
        if node in self.running():
            self.stop(node)

    def wait(self, seconds: float, is_done: Callable[[], object] = bool) -> bool:
        """Supervises the nodes until the time is up or the condition holds."""
        end = time.monotonic() + seconds
        while not is_done():
            if time.monotonic() > end:
                return False
            for node in self.running():
                if (code := self.ended(node)) is None or time.monotonic() < self._restart_at[node]:
                    continue
                text = f"node {node} has ended with {code}: {self.said(node).splitlines()[-1:]}"
                self.record.find("crash", text) if code < 0 else self.record.say(text)
                self.kill(node)
                self.boot(node)
            time.sleep(0.3)
        return True

    def is_ready(self, node: int) -> bool:
        return self.http(node, "readyz")[0] == 200

    def _note(self, words: object, done: nodes.Completed) -> bool:
        self.record.say(f"{words} ended with {done.returncode} {done.stderr.decode()[-400:]!r}")
        if done.returncode < 0:
            self.record.find("crash", f"{words}: {done.stderr.decode()[-2000:]}")
        return done.returncode == 0

    def type(self, *words: object, seconds: int = 10) -> bool:
        """Returns whether the command has ended with 0."""
        return self._note(words, self.cli(f"--timeout={seconds}s", *words))

    def offline_line(self, node: int, *words: str) -> list[str]:
        further = [disk for disk in self.disks(node)[1:] if (disk / "log").exists()]
        return [self.programs.rasputind, *words,
                *(f"--storage-dir={disk}" for disk in (self.storage(node), *further))]

    def offline(self, node: int, *words: str) -> bool:
        line = self.offline_line(node, *words)
        return self._note((node, *words), subprocess.run(line, capture_output=True, check=False))

    def read(self, *words: str) -> Any:
        done = self.cli("--timeout=10s", *words, "--output=json")
        if done.returncode not in (0, 1) or not done.stdout:
            raise Failed(f"{words}: {done.stderr.decode()}")
        return json.loads(done.stdout)

    def stores_of(self, *some: int) -> list[int]:
        return [one["store_id"] for one in self.read("store", "ls")
                if one["peer_address"].split(":")[0] in map(self.host, some)]

    def problems(self) -> list[str]:
        try:
            return [one["id"] for one in self.read("doctor")["problems"]
                    if one["id"] != "disk-nearly-full"]  # That disk is not the test's.
        except (Failed, KeyError):
            return ["no answer"]
