"""The hosts, disks and processes of a trial, with a supervisor that restarts nodes like systemd.

Each host has a network namespace. Each node has a tmpfs, and runs with fault_shim.cc. The process
must be isolated, and have no threads yet. Afterwards, threads may share the machines.
"""

import collections
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import struct
import subprocess
import threading
from typing import Iterable, Iterator

from tests.harness import nodes
from tests.harness.programs import TODAY, Programs, bin_folder
from tests.swarm.plan import Shape
from tests.swarm.record import Exit, Record
from tests.system.partition import network

PEER_PORT = 7000
_ETCD_SLOTS = 20
_SHIM = "tests/system/problems/fault_shim.so"
# These are the fields of the struct Faults of the shim.
_SHIM_FIELDS = ("clock_ahead_seconds", "syncs_hang", "reads_hang", "flips", "fatal_range",
                "fatal_index", "sync_delay_ms", "tables_hang", "misread", "garble", "garbled_port",
                "table_read_delay_ms")


class Machines(nodes.Nodes):
    def __init__(self, folder: pathlib.Path, shape: Shape, record: Record,
                 first_programs: Programs) -> None:
        self.links = network.Network(shape.hosts + 1)
        super().__init__(folder, PEER_PORT, shape.nodes + 1,
                         [f"--memory-bytes={shape.memory_mib}MiB", *shape.flags])
        self.shape, self.record = shape, record
        self.seeds, self.spare = range(shape.nodes), shape.nodes
        self.hosts = [network.address(shape.host_of(node)) for node in range(self.count)]
        self.programs_of = [first_programs] * shape.nodes + [TODAY]
        self.own_flags: dict[int, list[str]] = collections.defaultdict(list)
        # These say why a node may end: "stopped", "removed", "misread" or "damaged".
        self.excuses: dict[int, set[str]] = collections.defaultdict(set)
        self._shim = pathlib.Path(bin_folder(), _SHIM).resolve(strict=True)
        self._held_down = collections.Counter([self.spare])
        self._cuts: list[set[tuple[int, int]]] = []
        self._lock = threading.RLock()
        # A node ends with the thread that has started it.
        self._starter = concurrent.futures.ThreadPoolExecutor(1, "starter")
        for node in range(self.count):
            self.storage(node).mkdir()
            network.run("mount", "-t", "tmpfs", f"-osize={shape.disk_mib}m,mode=700", "tmpfs",
                        str(self.storage(node)))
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

    def _shim_file(self, node: int) -> pathlib.Path:
        return pathlib.Path(self.folder, f"faults{node}")

    def set_shim(self, some: Iterable[int], field: str, value: int) -> None:
        for node in some:
            with open(self._shim_file(node), "r+b") as file:
                os.pwrite(file.fileno(), struct.pack("q", value), 8 * _SHIM_FIELDS.index(field))

    def resize_disk(self, node: int, size_bytes: int) -> None:
        """Does nothing if more than that is in use."""
        subprocess.run(["mount", f"-oremount,size={size_bytes}", self.storage(node)], check=False,
                       capture_output=True)

    def wipe(self, node: int) -> None:
        for path in self.storage(node).iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def signal(self, some: Iterable[int], number: int) -> None:
        with self._lock:
            for node in set(some) & set(self.running()):
                self.process(node).send_signal(number)

    def _launch(self, node: int) -> None:
        labels = ",".join(map("=".join, self.shape.labels_of(node).items()))
        ports = f"{self.etcd_port(node)}-{self.etcd_port(node + 1) - 1}"
        self.start(node, self.programs_of[node],
                   [f"--locality={labels}", f"--etcd-ports={ports}", *self.own_flags[node]],
                   ["setsid", *self.links.entry(self.shape.host_of(node)), "env",
                    f"LD_PRELOAD={self._shim}", f"RASPUTIN_TEST_FAULTS={self._shim_file(node)}"])

    def supervise(self) -> None:
        """Records the memory and the exits of nodes, and starts those that should run."""
        with self._lock:
            for node in self.running():
                if (code := self.ended(node)) is None:
                    self.record.peak_bytes[node] = max(self.record.peak_bytes[node],
                                                       self.memory_bytes(node, "VmHWM"))
                    continue
                self.record.say(f"node {node} has ended with {code}")
                lines = self.said(node).splitlines()[-60:]
                causes = [one for one in lines if "check-failed" in one] or lines[-2:]
                self.record.exits.append(Exit(node, code, (self.storage(node) / "DAMAGED").exists(),
                                              frozenset(self.excuses[node]), "\n".join(causes)))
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
