"""A cluster of real nodes on which things can be made to go wrong.

Each node has a disk of its own in memory, and runs with fault_shim.cc. The process must have a
network and mounts of its own. The nodes end with the thread that has started them.
"""

import contextlib
import json
import pathlib
import struct
import subprocess
import time
from typing import Any, Dict, List, Optional, Sequence

from tests.harness import nodes
from tests.harness.waiting import until

DISK_MIB = 2048
YEAR_SECONDS = 365 * 86400

_FLAGS = (*nodes.FLAGS, "--bulk-reserve-bytes=4194304", "--connections-max=512")
_FAULTS = struct.Struct("8q")
_CLOCK_AHEAD_MS_AT = struct.calcsize("12q")


def confirm_date(clock_ahead_seconds: int = 0) -> str:
    """Returns the flag that confirms a clock."""
    return time.strftime("--confirm-date=%Y-%m-%d", time.gmtime(time.time() + clock_ahead_seconds))


class Stage(nodes.Nodes):
    """Node N has store N + 1, unless its store was replaced."""

    def __init__(self, bin_folder: pathlib.Path, folder: pathlib.Path, base: int, count: int):
        super().__init__(folder, base, count, _FLAGS, nodes.Programs.of(bin_folder))
        self._shim = (bin_folder / "tests/system/problems/fault_shim.so").resolve()
        self._edit_rows = bin_folder / "tests/system/problems/edit_rows"
        self._mounts = contextlib.ExitStack()
        for node in range(count):
            self.storage(node).mkdir()
            subprocess.run(["mount", "-t", "tmpfs", f"-osize={DISK_MIB}m,mode=700", "tmpfs",
                            self.storage(node)], check=True)
            self._mounts.callback(subprocess.run, ["umount", "--lazy", self.storage(node)],
                                  check=True)
            self._faults(node).write_bytes(bytes(_FAULTS.size))

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        self._mounts.close()

    def _faults(self, node: int) -> pathlib.Path:
        return pathlib.Path(self.folder, f"faults{node}")

    def set_faults(self, node: int, clock_ahead_seconds: int = 0, syncs_hang: bool = False,
                   reads_hang: bool = False, flips: int = 0,
                   fatal_entry: Sequence[int] = (0, 0), sync_delay_ms: int = 0,
                   tables_hang: bool = False) -> None:
        """Replaces the faults of a node, which may be running."""
        with open(self._faults(node), "r+b") as faults:
            faults.write(
                _FAULTS.pack(clock_ahead_seconds, syncs_hang, reads_hang, flips, *fatal_entry,
                             sync_delay_ms, tables_hang))

    def skew_clock(self, node: int, ahead_ms: int) -> None:
        """Sets the clock of a node ahead by less than `set_faults` can."""
        with open(self._faults(node), "r+b") as faults:
            faults.seek(_CLOCK_AHEAD_MS_AT)
            faults.write(struct.pack("q", ahead_ms))

    def resize_disk(self, node: int, mib: int) -> None:
        """Changes the size of the disk under the running node."""
        subprocess.run(["mount", f"-oremount,size={mib}m", self.storage(node)], check=True)

    def restart(self, node: int, *flags: str, prefix: Sequence[str] = (),
                programs: Optional[nodes.Programs] = None) -> None:
        """Starts the node, after an orderly stop if it runs. `flags` win over the usual ones."""
        if node in self.running():
            self.stop(node)
        shim = ["env", f"LD_PRELOAD={self._shim}", f"RASPUTIN_TEST_FAULTS={self._faults(node)}"]
        self.start(node, programs, flags, [*prefix, *shim])

    def falsify(self, node: int, edit: str, collection_id: int = 2, catch_up: bool = True) -> None:
        """Restarts the node with a wrong row; see edit_rows.cc."""
        if catch_up:
            self.attempt("range verify")  # Afterwards, the node has applied all earlier writes.
        self.stop(node)
        subprocess.run([self._edit_rows, self.storage(node), edit, str(collection_id)], check=True)
        self.restart(node)

    def poison(self, key: str) -> str:
        """Sets a key with an entry that kills each node, and restarts them until all have halted.

        Returns the entry as RANGE:INDEX.
        """
        range_id = self.ranges()[0]["range_id"]
        self.do(f"kv set {key} poison")
        index = self.do(f"range describe {range_id}")["committed_index"]
        self.do(f"range verify {range_id}")
        for node in range(self.count):
            self.kill(node)
            self.set_faults(node, fatal_entry=(range_id, index))

        def all_have_halted() -> bool:
            for node in range(self.count):
                if self.ended(node) is not None or node not in self.running():
                    self.kill(node)
                    self.restart(node)
            return all(f"has halted before entry {index}," in pathlib.Path(self.log(n)).read_text()
                       for n in range(self.count))
        until(all_have_halted, self.log_tails, 300)
        return f"{range_id}:{index}"

    def start_all(self, *flags: str) -> None:
        """Starts all nodes with flags that they keep, and makes a cluster of them."""
        self.flags += flags
        for node in range(self.count):
            self.restart(node)
        self.do("cluster init")

    def attempt(self, command: str, node: int = 0,
                timeout: str = "60s") -> "subprocess.CompletedProcess[bytes]":
        """Runs the command line against one node."""
        return self.cli("--timeout", timeout, *command.split(), endpoints=self.endpoint(node))

    def do(self, command: str, node: int = 0) -> Any:
        """Repeats a command until it succeeds, and returns its output as JSON."""
        runs = []

        def succeeds() -> bool:
            runs.append(self.attempt(command + " --output json", node))
            assert runs[-1].returncode != 2, runs[-1].stderr
            return runs[-1].returncode == 0
        until(succeeds, lambda: f"`{command}`: {runs[-1].stderr!r}")
        return json.loads(runs[-1].stdout or "null")

    def ranges(self, collection: str = "default") -> List[Dict[str, Any]]:
        """Returns the ranges of a collection in key order."""
        return list(self.do(f"range ls --collection {collection}"))
