"""Writes the file of samples, which has a line of JSON for each sample and for each event.

Each line has `seconds`, and one of `figures`, `fault`, `wrong`, `died` and `restored`. The name of
a figure is its kind, a slash, and whose it is. Threads may share a journal.
"""

import collections
import contextlib
import json
import math
import os
import pathlib
import re
import threading
import time

from tests.harness.network import http_get
from tests.soak.cluster import Backup, Cluster

_MIB = 1 << 20
_METRICS = {"replicas": ("ranges", 1), "ranges_led": ("led", 1),
            "history_bytes": ("history", _MIB), "client_leases": ("leases", 1)}


class Journal:
    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        self._begun = time.monotonic()
        self._latencies: dict[str, list[float]] = collections.defaultdict(list)
        self._failures: dict[str, int] = collections.Counter()

    def seconds(self) -> float:
        return time.monotonic() - self._begun

    def write(self, **fields: object) -> None:
        line = json.dumps({"seconds": round(self.seconds(), 1), **fields})
        with self._lock, open(self._path, "a", encoding="ascii") as out:
            print(line, file=out)
        if "figures" not in fields:
            print(line, flush=True)

    def count_call(self, name: str, seconds: float) -> None:
        with self._lock:
            self._latencies[name].append(seconds)

    def count_failure(self, name: str, cause: object) -> None:
        """The first cause of each load between two samples goes into the file failures.log."""
        with self._lock:
            self._failures[name] += 1
            if self._failures[name] == 1:
                with open(self._path.with_name("failures.log"), "a", encoding="utf-8") as out:
                    print(f"{self.seconds():.0f} {name}: {cause!r}", file=out)

    def take_calls(self) -> dict[str, float]:
        """Returns the figures of the calls since the last sample."""
        with self._lock:
            figures: dict[str, float] = {f"failures/{name}": count
                                         for name, count in self._failures.items()}
            for name, seconds in self._latencies.items():
                figures[f"calls/{name}"] = len(seconds)
                figures[f"p99/{name}"] = 1000 * sorted(seconds)[math.ceil(0.99 * len(seconds)) - 1]
            self._latencies.clear()
            self._failures.clear()
        return figures


def _disk_mib(folder: pathlib.Path) -> float:
    """Counts blocks, because files have holes. Files may vanish meanwhile."""
    blocks = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.stat(os.path.join(parent, name)).st_blocks
    return blocks * 512 / _MIB


def _process(pid: int) -> dict[str, float]:
    """Returns nothing for a process that has ended."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text("ascii")
        fields = dict(re.findall(r"(\w+):\s*(\d+)", status))
        ticks = pathlib.Path(f"/proc/{pid}/stat").read_text("ascii").split()[13:15]
        return {"memory": int(fields["VmRSS"]) / 1024, "threads": int(fields["Threads"]),
                "descriptors": len(os.listdir(f"/proc/{pid}/fd")),
                "cpu_seconds": sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")}
    except (OSError, KeyError):
        return {}


def _node(cluster: Cluster, node: int) -> dict[str, float]:
    try:
        figures = _process(cluster.pid(node))
    except KeyError:
        return {}
    storage = cluster.storage(node)
    log, bulk, state = (_disk_mib(storage / name) for name in ("log", "state/bulk", "state"))
    figures.update(disk=_disk_mib(storage), log=log, bulk=bulk, tables=max(0, state - bulk))
    page = http_get(cluster.page(node, "metrics/all"), seconds=2)[1].decode()
    for metric, (kind, unit) in _METRICS.items():
        if found := re.search(rf"^rasputin_{metric} (\S+)$", page, re.MULTILINE):
            figures[kind] = float(found[1]) / unit
    return figures


def sample(journal: Journal, cluster: Cluster, backup: Backup) -> None:
    owners = {f"node{node}": _node(cluster, node) for node in cluster.seeds}
    owners["backup"] = {**_process(backup.process.pid), "disk": _disk_mib(backup.folder)}
    owners["load"] = _process(os.getpid())
    owners["machine"] = {"load_average": os.getloadavg()[0]}
    figures = journal.take_calls() | {f"{kind}/{owner}": value for owner, own in owners.items()
                                      for kind, value in own.items()}
    journal.write(figures={name: round(value, 2) for name, value in figures.items()})
