"""The hosts, disks and processes of a trial, with a supervisor that restarts nodes like systemd.

Each host has a network namespace. Each disk is a tmpfs. Each node is a session of processes, and
runs with fault_shim.cc. The process must be isolated, and have no threads yet. Afterwards, threads
may share the machines.
"""

import collections
import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import signal
import struct
import subprocess
import threading
import time
from typing import Iterable, Iterator

from tests.harness import nodes
from tests.harness.programs import TODAY, Programs, bin_folder
from tests.swarm import sessions
from tests.swarm.plan import STORES_MAX, Shape
from tests.swarm.record import Exit, Record
from tests.system.partition import network

PEER_PORT = 7000
_ETCD_SLOTS = 20
_END_SECONDS = 10  # The processes of a node get this long to follow its supervisor.
_CHILD_END = re.compile(r"The process of (?:store number (\d+)|the HTTP port).* has ended "
                        r"\((?:exit code (\d+)|signal: ([^)]*))\)")
_SHIM = "tests/system/problems/fault_shim.so"
# These are the fields of the struct Faults of the shim.
_SHIM_FIELDS = ("clock_ahead_seconds", "syncs_hang", "reads_hang", "flips", "fatal_range",
                "fatal_index", "sync_delay_ms", "tables_hang", "misread", "garble", "garbled_port",
                "table_read_delay_ms")


def resize_disk(disk: pathlib.Path, size_bytes: int) -> None:
    """Does nothing if more than that is in use."""
    subprocess.run(["mount", f"-oremount,size={size_bytes}", disk], check=False,
                   capture_output=True)


def wipe(*disks: pathlib.Path) -> None:
    for path in (path for disk in disks for path in disk.iterdir()):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


class Machines(nodes.Nodes):
    def __init__(self, folder: pathlib.Path, shape: Shape, record: Record,
                 first_programs: Programs) -> None:
        self.links = network.Network(shape.hosts + 1)
        super().__init__(folder, PEER_PORT, shape.nodes + 1, shape.flags)
        self.peer_ports, self.client_ports, self.http_ports = (
            [PEER_PORT + first + STORES_MAX * node for node in range(self.count)]
            for first in (0, 100, 200))
        self.shape, self.record = shape, record
        self.store_counts = list(shape.stores or [1] * self.count)  # They hold from the next start.
        self._memory_shares = [1] * self.count  # The running node has memory for so many stores.
        self._log_places = [0] * self.count  # The logs were searched up to here.
        self.seeds, self.spare = range(shape.nodes), shape.nodes
        self.hosts = [network.address(shape.host_of(node)) for node in range(self.count)]
        self.programs_of = [first_programs] * shape.nodes + [TODAY]
        self.own_flags: dict[int, list[str]] = collections.defaultdict(list)
        # These say why a node may end: "stopped", "killed", "removed", "misread" or "damaged".
        self.excuses: dict[int, set[str]] = collections.defaultdict(set)
        self._shim = pathlib.Path(bin_folder(), _SHIM).resolve(strict=True)
        self._held_down = collections.Counter([self.spare])
        self._cuts: list[set[tuple[int, int]]] = []
        self._lock = threading.RLock()
        # A node ends with the thread that has started it.
        self._starter = concurrent.futures.ThreadPoolExecutor(1, "starter")
        for node in range(self.count):
            for disk in self.disks(node):
                disk.mkdir()
                network.run("mount", "-t", "tmpfs", f"-osize={shape.disk_mib}m,mode=700", "tmpfs",
                            str(disk))
            self._shim_file(node).write_bytes(bytes(8 * len(_SHIM_FIELDS)))
        if shape.tls:
            self.use_tls()
        else:
            self.flags.append("--tls=off")

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._held_down.update(range(self.count))
            super().__exit__()

    def etcd_port(self, node: int) -> int:
        return 2400 + _ETCD_SLOTS * node

    def store_dir(self, node: int, number: int) -> pathlib.Path:
        first = self.storage(node)
        if number == 1:
            return first
        return first.with_name(f"n{node}-{number}") if self.shape.has_disk_each else (
            first / f"store-{number}")

    def store_numbers(self, node: int) -> range:
        return range(1, self.store_counts[node] + 1)

    def disks(self, node: int) -> list[pathlib.Path]:
        """Includes those for the stores that the node may gain."""
        count = STORES_MAX if self.shape.has_disk_each else 1
        return [self.store_dir(node, number) for number in range(1, count + 1)]

    def _shim_file(self, node: int) -> pathlib.Path:
        return pathlib.Path(self.folder, f"faults{node}")

    def set_shim(self, some: Iterable[int], field: str, value: int) -> None:
        for node in some:
            with open(self._shim_file(node), "r+b") as file:
                os.pwrite(file.fileno(), struct.pack("q", value), 8 * _SHIM_FIELDS.index(field))

    def processes(self, node: int) -> dict[int, str]:
        """Returns the names of the node's processes by their ids."""
        with self._lock:
            return sessions.members(self.pid(node)) if node in self.running() else {}

    def signal(self, some: Iterable[int], number: int) -> None:
        """SIGSTOP and SIGCONT reach all processes of a node, and other signals only the first."""
        with self._lock:
            for node in set(some) & set(self.running()):
                self.process(node).send_signal(number)
                if number in (signal.SIGSTOP, signal.SIGCONT):
                    self._signal_all(node, number)

    def _signal_all(self, node: int, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):  # A starting node has no group yet.
            os.killpg(self.pid(node), number)

    def kill(self, node: int) -> None:
        """Ends all processes of the node at once, like a loss of power."""
        if node in self.running():
            session = self.pid(node)
            if self.ended(node) is None or sessions.members(session):
                self._signal_all(node, signal.SIGKILL)
            super().kill(node)
            self._await_end(session)

    @staticmethod
    def _await_end(session: int) -> tuple[str, ...]:
        """Returns the names of the processes that do not end."""
        deadline = time.monotonic() + _END_SECONDS
        while (left := sessions.members(session)) and time.monotonic() < deadline:
            time.sleep(0.02)
        return tuple(sorted(left.values()))

    def _store_flags(self, node: int) -> list[str]:
        """A store that is given up needs its memory until it is gone."""
        held = [number for number in range(1, STORES_MAX + 1)
                if (self.store_dir(node, number) / "log/MANIFEST").exists()]
        self._memory_shares[node] = max([self.store_counts[node], *held])
        flags = [f"--memory-bytes={self.shape.memory_mib * self._memory_shares[node]}MiB"]
        if self.shape.stores:
            flags.append(f"--stores={self.store_counts[node]}")
        if self.shape.has_disk_each:
            flags.append(f"--store-dirs={','.join(map(str, self.disks(node)[1:]))}")
        return flags

    def _launch(self, node: int) -> None:
        labels = ",".join(map("=".join, self.shape.labels_of(node).items()))
        ports = f"{self.etcd_port(node)}-{self.etcd_port(node + 1) - 1}"
        self.start(node, self.programs_of[node],
                   [f"--locality={labels}", f"--etcd-ports={ports}", *self._store_flags(node),
                    *self.own_flags[node]],
                   ["setsid", *self.links.entry(self.shape.host_of(node)), "env",
                    f"LD_PRELOAD={self._shim}", f"RASPUTIN_TEST_FAULTS={self._shim_file(node)}"])

    def _note_exit(self, node: int, code: int, is_damaged: bool, lines: list[str],
                   left_behind: tuple[str, ...] = ()) -> None:
        causes = [one for one in lines[-60:] if "check-failed" in one] or lines[-2:]
        self.record.exits.append(Exit(node, code, is_damaged, frozenset(self.excuses[node]),
                                      "\n".join(causes), left_behind))

    def _note_ends_of_children(self, node: int) -> None:
        """A node restarts its stores by itself, so only its log tells of their ends."""
        with open(self.log(node), "rb") as log:
            log.seek(self._log_places[node])
            news = b"".join(log.read().rpartition(b"\n")[:2])
        self._log_places[node] += len(news)
        lines = news.decode(errors="replace").splitlines()
        for count, line in enumerate(lines, 1):
            if found := _CHILD_END.search(line):
                self.record.say(f"node {node}: {found[0]}")
                code = int(found[2]) if found[2] else -next(
                    one for one in range(1, signal.NSIG) if signal.strsignal(one) == found[3])
                folder = self.store_dir(node, int(found[1] or 1))
                is_damaged = (folder / "DAMAGED").exists() or any(folder.glob("quarantined-*"))
                self._note_exit(node, code, is_damaged, lines[:count])

    def supervise(self) -> None:
        """Records the memory and the exits of nodes, and starts those that should run."""
        with self._lock:
            for node in self.running():
                self._note_ends_of_children(node)
                if (code := self.ended(node)) is None:
                    peak = sum(map(sessions.peak_bytes, self.processes(node)))
                    self.record.peak_bytes[node] = max(self.record.peak_bytes[node],
                                                       peak // self._memory_shares[node])
                    continue
                self.record.say(f"node {node} has ended with {code}")
                self._note_exit(node, code, (self.storage(node) / "DAMAGED").exists(),
                                self.said(node).splitlines(), self._await_end(self.pid(node)))
                self.kill(node)
            for node in set(range(self.count)) - set(self.running()) - set(+self._held_down):
                self.excuses[node].discard("stopped")
                self._starter.submit(self._launch, node).result()

    def hold_down(self, some: Iterable[int], kills: bool = True) -> None:
        """Keeps the supervisor from starting these nodes until they are released."""
        with self._lock:
            self.supervise()
            for node in some:
                self._held_down[node] += 1
                if kills:
                    self.kill(node)

    def release(self, some: Iterable[int]) -> None:
        with self._lock:
            self._held_down.subtract(some)
            self.supervise()

    @contextlib.contextmanager
    def down(self, some: list[int], kills: bool = True) -> Iterator[None]:
        self.hold_down(some, kills)
        try:
            yield
        finally:
            self.release(some)

    @contextlib.contextmanager
    def cut(self, pairs: set[tuple[int, int]]) -> Iterator[None]:
        """Drops all packets from the first host of each pair to the second."""
        with self._lock:
            self._cuts.append(pairs)
            self.links.cut(set().union(*self._cuts))
        try:
            yield
        finally:
            with self._lock:
                self._cuts.remove(pairs)
                self.links.cut(set().union(*self._cuts))
