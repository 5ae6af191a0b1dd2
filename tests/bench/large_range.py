#!/usr/bin/python3
"""Moves, restarts and repairs one large range of small rows while it is written.

    PYTHONPATH=. tests/bench/large_range.py --programs FOLDER --size-mib 4096

Four nodes run on this machine, and three hold the range. Its rows do not compress, and the load
overwrites them at random. A replica moves to the fourth node, and the leader changes during that
copy. Then a follower is killed and returns, and at last the leader is lost for good.

A stall is the longest time between two acknowledged writes of a client that pauses for 20 ms after
each. It calls the node that gives its replica up. Memory and disk are those of the highest node.
The exit code is 1 if a write waits a second, a node exceeds its memory, or a step takes more
snapshots than it must. The disk needs about six times the size.
"""

import argparse
import contextlib
import dataclasses
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from typing import Iterator

import grpc

from tests.bench.repair import MIB, count_snapshots, describe, list_nodes, voters
from tests.harness.nodes import Nodes, spawn
from tests.harness.programs import Programs
from tests.harness.waiting import until

_KEY_BYTES = 16
_COPY_SECONDS_MAX = 1800
# This SetRequest has a collection, a key and a value.
_PROBE = b"\x0a\x03big\x12\x05probe\x22\x011"


def disk_bytes(folder: pathlib.Path) -> int:
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(f"{parent}/{name}").st_blocks * 512
    return total


@dataclasses.dataclass
class Peaks:
    stall_seconds: float = 0
    memory_bytes: int = 0
    disk_bytes: int = 0


class Trial:
    """Keeps the range written, and prints what each step has cost."""

    def __init__(self, cluster: Nodes, options: argparse.Namespace) -> None:
        self.cluster = cluster
        self.options = options
        self.failures: list[str] = []
        self._steps: dict[str, Peaks] = {}
        self._written_at = time.monotonic()
        self._stops = threading.Event()

    def bench(self, *flags: object) -> list[str]:
        keys = self.options.size_mib * MIB // (_KEY_BYTES + self.options.value_bytes)
        return self.cluster.command_line(
            "--timeout=60s", "bench", "--collection=big", f"--keys={keys}", "--pipeline",
            "--lean-client", f"--value-size={self.options.value_bytes}", "--warmup=0", *flags)

    @contextlib.contextmanager
    def writing(self, probed_node: int) -> Iterator[None]:
        self._written_at = time.monotonic()
        threads = [threading.Thread(target=self._probe, args=(probed_node,)),
                   threading.Thread(target=self._sample)]
        with spawn(self.bench("--operations=set", "--skip-load", "--allow-errors", "--seconds=3600",
                              f"--rate={self.options.rate}"), stdout=subprocess.DEVNULL) as load:
            for thread in threads:
                thread.start()
            try:
                yield
                assert load.poll() is None, "the load has ended"
            finally:
                self._stops.set()
                load.kill()
                for thread in threads:
                    thread.join()

    def _probe(self, node: int) -> None:
        with grpc.insecure_channel(self.cluster.endpoint(node)) as channel:
            write = channel.unary_unary("/rasputin.kv.v1.KvService/Set")
            while not self._stops.wait(0.02):
                with contextlib.suppress(grpc.RpcError):
                    write(_PROBE, timeout=10)
                    self._note_stall()
                    self._written_at = time.monotonic()

    def _note_stall(self) -> None:
        for peaks in list(self._steps.values()):
            peaks.stall_seconds = max(peaks.stall_seconds, time.monotonic() - self._written_at)

    def _sample(self) -> None:
        while not self._stops.wait(0.5):
            self._note_sizes()

    def _note_sizes(self) -> None:
        for node in self.cluster.running():
            # The kernel keeps the peak between two looks, and is then told to forget it.
            with contextlib.suppress(KeyError, OSError):
                memory = self.cluster.memory_bytes(node, "VmHWM")
                pathlib.Path(f"/proc/{self.cluster.pid(node)}/clear_refs").write_text("5")
                disk = disk_bytes(self.cluster.storage(node))
                for peaks in list(self._steps.values()):
                    peaks.memory_bytes = max(peaks.memory_bytes, memory)
                    peaks.disk_bytes = max(peaks.disk_bytes, disk)

    @contextlib.contextmanager
    def step(self, name: str, snapshots_wanted: range) -> Iterator[None]:
        before, began = count_snapshots(self.cluster), time.monotonic()
        self._note_sizes()
        peaks = self._steps[name] = Peaks()
        yield
        seconds = time.monotonic() - began
        time.sleep(2)  # The work that follows a step belongs to it.
        self._note_stall()
        self._note_sizes()
        del self._steps[name]
        snapshots = count_snapshots(self.cluster) - before
        self.cluster.expect_alive()
        rate = describe(self.cluster)["load"]["writes_per_second"]
        print(f"| {name} | {seconds:.0f} | {peaks.stall_seconds:.2f} | "
              f"{peaks.memory_bytes // MIB} of {self.options.memory_mib} | "
              f"{peaks.disk_bytes // MIB} | {snapshots} | {rate:.0f} |", flush=True)
        faults = {"a write has waited a second": peaks.stall_seconds >= 1,
                  "a node has left its budget": peaks.memory_bytes > self.options.memory_mib * MIB,
                  f"it took {snapshots} snapshots": snapshots not in snapshots_wanted}
        self.failures += [f"{name}: {fault}" for fault, is_true in faults.items() if is_true]


def move(trial: Trial, nodes: dict[int, int], leaves: int) -> None:
    cluster = trial.cluster
    led, members = describe(cluster), voters(cluster)
    heir = max(members - {int(led["store_id"]), leaves})
    (target,) = set(nodes) - members
    state = cluster.storage(nodes[target]) / "state"
    begun_bytes = disk_bytes(state) + trial.options.size_mib * MIB // 8
    before = count_snapshots(cluster)
    command = cluster.command_line("range", "replicas", led["range_id"], "replace", leaves, target)
    with trial.step("move, with that change", range(1, 2)), spawn(
            command, stdout=subprocess.DEVNULL) as change:
        until(lambda: disk_bytes(state) > begun_bytes, "a part of the copy", _COPY_SECONDS_MAX)
        with trial.step("change of leader during the copy", range(2)):
            cluster.check("lease", "transfer", led["range_id"], heir)
            if count_snapshots(cluster) > before:
                trial.failures.append("the copy had ended before the change; raise --size-mib")
        assert change.wait() == 0, "the move has failed"


def restart(trial: Trial, nodes: dict[int, int]) -> None:
    cluster = trial.cluster
    node = nodes[min(voters(cluster) - {int(describe(cluster)["store_id"])})]
    with trial.step("restart after 15 s", range(1)):
        cluster.kill(node)
        time.sleep(15)  # The others take it for dead after ten seconds.
        cluster.start(node)
        until(lambda: cluster.http(node, "readyz")[0] == 200, "readiness", _COPY_SECONDS_MAX)


def lose(trial: Trial, nodes: dict[int, int]) -> None:
    cluster = trial.cluster
    cluster.check("cluster", "settings", "store-dead-after-seconds", "15")
    leader = int(describe(cluster)["store_id"])

    def is_repaired() -> bool:
        time.sleep(1)
        return len(now := voters(cluster)) == 3 and leader not in now

    with trial.step("lost leader, repaired after 15 s", range(1, 2)):
        cluster.kill(nodes[leader])
        cluster.check("plan", "resume")
        until(is_repaired, "the repair", _COPY_SECONDS_MAX)


def measure(cluster: Nodes, options: argparse.Namespace) -> list[str]:
    cluster.seeds = range(3)
    cluster.start_cluster()
    # A threshold for processor time that is never reached rules out splits for relief.
    cluster.check("collection", "create", "big", f"--split-size-bytes={4 * options.size_mib}MiB",
                  "--split-cpu-millicores=100000")
    cluster.check("plan", "pause")
    cluster.start(3)
    cluster.await_page(3, "readyz")
    trial, began = Trial(cluster, options), time.monotonic()
    subprocess.run(trial.bench("--operations=get", "--outstanding=1", "--seconds=0.001"),
                   stdout=subprocess.DEVNULL, check=True)
    print(f"Filling {int(describe(cluster)['approximate_bytes']) // MIB} MiB with values of "
          f"{options.value_bytes} bytes took {time.monotonic() - began:.0f} s.\n\n"
          "| step | seconds | longest stall, s | peak memory, MiB | peak disk, MiB | snapshots | "
          "writes/s at its end |\n" + "|---" * 7 + "|", flush=True)
    nodes = list_nodes(cluster)
    leaves = min(voters(cluster) - {int(describe(cluster)["store_id"])})
    with trial.writing(nodes[leaves]):
        move(trial, nodes, leaves)
        restart(trial, nodes)
        lose(trial, nodes)
    return trial.failures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", default="bazel-bin", help="the folder with both programs")
    parser.add_argument("--folder", help="an existing folder for the nodes' data")
    parser.add_argument("--size-mib", type=int, default=4096)
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--rate", type=int, default=1000, help="writes a second")
    parser.add_argument("--memory-mib", type=int, default=2048, help="the budget of each node")
    parser.add_argument("flags", nargs="*", help="for the nodes, after --")
    options = parser.parse_args()
    flags = ["--verbose", f"--memory-bytes={options.memory_mib * MIB}", *options.flags]
    with tempfile.TemporaryDirectory(dir=options.folder) as folder, Nodes(
            folder, count=4, flags=flags, programs=Programs.of(options.programs)) as cluster:
        failures = measure(cluster, options)
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
