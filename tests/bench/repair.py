#!/usr/bin/python3
"""Measures what it costs to restart and to replace a replica of a large range that is written.

    PYTHONPATH=. tests/bench/repair.py --size-mib 1024 --write-mib 30

Four nodes run on this machine, and three hold one range of a log. Trimming keeps it at its size.
Under writes, one follower is first away for a while, and is then lost for good. RASPUTIN_BIN names
the folder with the programs. The disk needs about 15 times the size.
"""

import argparse
import contextlib
import json
import os
import subprocess
import tempfile
import threading
import time
from typing import Any, Callable

from tests.harness.nodes import Nodes
from tests.harness.waiting import until

MIB = 1 << 20
RECORD_BYTES = 64 << 10
PACED = "rasputin_copy_paced_seconds_total"


class Writer:
    """Appends records that do not compress. It never makes up for time in which it had to wait."""

    def __init__(self, cluster: Nodes) -> None:
        self.mib_per_second = 1000.0
        self.written_mib = 0
        self.longest_wait = 0.0
        self._stops = False
        self._process = subprocess.Popen(
            cluster.command_line("--timeout=60s", "log", "append", "events", "--collection=big"),
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        assert self._process.stdin
        records = b"".join(
            os.urandom(RECORD_BYTES - 1).translate(bytes.maketrans(b"\0\r\n", b"0rn")) + b"\n"
            for _ in range(MIB // RECORD_BYTES))
        with contextlib.suppress(BrokenPipeError), self._process.stdin as pipe:
            while not self._stops:
                began = time.monotonic()
                pipe.write(records)
                self.written_mib += 1
                took = time.monotonic() - began
                self.longest_wait = max(self.longest_wait, took)
                time.sleep(max(0.0, 1 / self.mib_per_second - took))

    def check(self) -> None:
        assert self._process.poll() is None, "the writer has failed"

    def close(self) -> None:
        self._stops = True
        self._process.kill()
        self._thread.join()
        self._process.wait()


def describe(cluster: Nodes) -> Any:
    """Returns the range of the collection `big` as its leader sees it."""
    ranges = cluster.check("--output=json", "range", "ls", "--collection=big").stdout
    (only,) = json.loads(ranges)
    return json.loads(cluster.check("--output=json", "range", "describe", only["range_id"]).stdout)


def voters(cluster: Nodes) -> set[int]:
    """Returns the stores of the replicas, or nothing during a change."""
    replicas = describe(cluster)["replicas"]
    is_plain = all(one["role"] == "voter" for one in replicas)
    return {int(one["store_id"]) for one in replicas} if is_plain else set()


def list_nodes(cluster: Nodes) -> dict[int, int]:
    """Returns the node of each store."""
    endpoints = [cluster.endpoint(node) for node in range(cluster.count)]
    stores = json.loads(cluster.check("--output=json", "store", "ls").stdout)
    return {one["store_id"]: endpoints.index(one["client_address"]) for one in stores}


def count_snapshots(cluster: Nodes) -> int:
    """Returns how many snapshots of the range all nodes have installed. They need --verbose."""
    installed = f"(snapshot-installed range={describe(cluster)['range_id']} "
    return sum(cluster.said(node).count(installed) for node in range(cluster.count))


def log_mib(cluster: Nodes, node: int) -> int:
    return len(list(cluster.storage(node).glob("log/segment-*"))) * 16


def watch(name: str, cluster: Nodes, writer: Writer, is_done: Callable[[], bool]) -> None:
    """Prints what happens until the condition holds."""
    began, written, snapshots = time.monotonic(), writer.written_mib, count_snapshots(cluster)
    writer.longest_wait = 0
    log_peak = memory_peak = 0
    while not (done := is_done()) and time.monotonic() < began + 100:
        log_peak = max(log_peak, *(log_mib(cluster, node) for node in cluster.running()))
        memory_peak = max(memory_peak, *map(cluster.memory_bytes, cluster.running()))
        writer.check()
        time.sleep(0.5)
    seconds = time.monotonic() - began
    paced = sum(cluster.metrics(node).get(PACED, 0) for node in cluster.running())
    print(f"{name}: {'done' if done else 'NOT done'} after {seconds:.0f} s; "
          f"snapshots {count_snapshots(cluster) - snapshots}; "
          f"writes {(writer.written_mib - written) / seconds:.0f} MiB/s, "
          f"longest wait {writer.longest_wait:.1f} s, "
          f"slowed {paced:.0f} s; "
          f"peak log {log_peak} MiB, peak memory {memory_peak // MIB} MiB", flush=True)


def measure(cluster: Nodes, writer: Writer, arguments: argparse.Namespace) -> None:
    while writer.written_mib < arguments.size_mib:
        writer.check()
        time.sleep(0.1)
    writer.mib_per_second = arguments.away_write_mib
    led = describe(cluster)
    store = min(voters(cluster) - {int(led["store_id"])})
    node = list_nodes(cluster)[store]
    cluster.kill(node)
    time.sleep(15)  # The others take it for dead after ten seconds.
    cluster.start(node)
    watch("restart", cluster, writer, lambda: cluster.http(node, "readyz")[0] == 200)

    cluster.kill(node)
    cluster.check("cluster", "settings", "store-dead-after-seconds", "15")
    until(lambda: len(describe(cluster)["replicas"]) == 4, lambda: "a learner")
    writer.mib_per_second = arguments.write_mib
    watch("repair", cluster, writer, lambda: len(now := voters(cluster)) == 3 and store not in now)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--size-mib", type=int, default=1024)
    parser.add_argument("--write-mib", type=float, default=30, help="a second, during the repair")
    parser.add_argument("--away-write-mib", type=float, default=8, help="during the restart")
    parser.add_argument("flags", nargs="*", help="for the nodes, after --")
    arguments = parser.parse_args()
    flags = ["--verbose", *arguments.flags]
    with tempfile.TemporaryDirectory() as folder, Nodes(folder, count=4, flags=flags) as cluster:
        cluster.seeds = range(3)
        cluster.start_cluster()
        cluster.start(3)
        cluster.await_page(3, "readyz")
        cluster.check("collection", "create", "big", "--type=log",
                      f"--retention-bytes={arguments.size_mib}MiB",
                      f"--split-size-bytes={4 * arguments.size_mib}MiB")
        with contextlib.closing(Writer(cluster)) as writer:
            measure(cluster, writer, arguments)


if __name__ == "__main__":
    main()
