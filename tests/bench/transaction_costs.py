#!/usr/bin/python3
"""Measures three costs of transactions for each folder of programs, and prints their medians.

Each folder gets three nodes without the autopilot. The folders take turns within each round.

- reads: The servers' processor time for a transaction of 250 and of 1,000 gets, in an idle range
  and with a set of another key after each get. The time of those sets alone is subtracted.
- snapshots: The time of a read-only transaction of two keys, with one range and with 200, whose
  leaders are spread over the nodes.
- commits: Commits of three keys, one at a time, in one range and over three, and with --etcd there.

The first two use the Python library, whose dependencies must be installed.
"""

import argparse
import collections
import contextlib
import importlib
import pathlib
import statistics
import sys
import time
from typing import Any, Callable

import builds
import clusters
import machine
from results import RATE, number, table
from runner import new_folder

Figures = dict[str, float]
_KEYS = [f"item/{place:04}" for place in range(1000)]
_SNAPSHOTS = 100
_COLLECTIONS = {"snapshots": (1, 200), "commits": (1, 3)}
_COMMITS = ("--operations txn --keys 3000 --skip-load --request-ids --lean-client --outstanding 1 "
            "--warmup 0 --seconds 1.5").split()


def _servers_ms(cluster: clusters.Cluster, work: Callable[[], object]) -> float:
    with machine.cores_of(cluster.pids) as used:
        work()
    return float(used["servers_cores"] * used["seconds"] * 1000)


def _reads(cluster: clusters.Rasputin, client: Any) -> Figures:
    def disturb() -> None:
        client.set("unrelated", "1")

    def run(keys: list[str], between: Callable[[], None]) -> float:
        def read(transaction: Any) -> None:
            for key in keys:
                transaction.get(key)
                between()
            transaction.set("total", "1")
        return _servers_ms(cluster, lambda: client.transaction(read))

    idle = run(_KEYS, lambda: None)
    sets = _servers_ms(cluster, lambda: [client.set("unrelated", "1") for _ in _KEYS])
    busy, short = run(_KEYS, disturb) - sets, run(_KEYS[:250], disturb) - sets / 4
    return {"1,000 reads when idle, ms": idle, "1,000 reads beside a writer, ms": busy,
            "**beside a writer, over idle**": busy / idle,
            "1,000 reads over 250, beside a writer": busy / short}


def _snapshots(cluster: clusters.Rasputin, client: Any) -> Figures:
    def run(name: str) -> float:
        began = time.monotonic()
        client.transaction(lambda one: [one.get(key, collection=name) for key in ("0", "z")],
                           read_only=True, collections=[name])
        return (time.monotonic() - began) * 1000

    figures, times = {}, []
    for ranges in _COLLECTIONS["snapshots"]:
        with machine.cores_of(cluster.pids) as used:
            times.append(statistics.median(run(f"snapshots{ranges}") for _ in range(_SNAPSHOTS)))
        figures[f"read-only with {ranges} ranges, ms"] = times[-1]
        figures[f"read-only with {ranges} ranges, servers' ms"] = (
            used["servers_cores"] * used["seconds"] * 1000 / _SNAPSHOTS)
    return {**figures, "**read-only, 200 ranges over 1**": times[1] / times[0]}


def _commit(cluster: clusters.Cluster, collection: str) -> clusters.Json:
    result = cluster.bench(*_COMMITS, "--collection", collection)["results"][0]
    if result["errors"]:
        raise clusters.Failure(f"a commit has failed: {result['rounds']}")
    return {**result["rounds"][0], **result}


def _commits(cluster: clusters.Rasputin, _: Any) -> Figures:
    figures = {}
    for ranges in _COLLECTIONS["commits"]:
        before = cluster.metrics()["rasputin_log_syncs_total"]
        result = _commit(cluster, f"commits{ranges}")
        syncs = cluster.metrics()["rasputin_log_syncs_total"] - before
        figures[f"commits/s in {ranges} ranges"] = result[RATE]
        figures[f"syncs of a commit in {ranges} ranges"] = syncs / result["operations"]
    return figures


_ROWS = {"reads": _reads, "snapshots": _snapshots, "commits": _commits}


def _fill(cluster: clusters.Cluster, *flags: object) -> None:
    cluster.bench("--keys", 3000, "--operations", "get", "--warmup", 0, "--seconds", 0.001, *flags)


def _spread_leaders(cluster: clusters.Rasputin, collection: str) -> None:
    for place, one in enumerate(cluster.cli("range", "ls", "--collection", collection)):
        cluster.cli("lease", "transfer", one["range_id"], 1 + place % 3)


def _prepare(cluster: clusters.Rasputin, rows: list[str], stack: contextlib.ExitStack) -> Any:
    """Returns a client of the Python library, unless no row needs one."""
    for row in rows:
        for ranges in _COLLECTIONS.get(row, ()):
            cluster.cli("collection", "create", f"{row}{ranges}", "--timeout", "60s")
            _fill(cluster, "--collection", f"{row}{ranges}", "--ranges", ranges, "--pipeline")
    if "snapshots" in rows:
        _spread_leaders(cluster, f"snapshots{_COLLECTIONS['snapshots'][-1]}")
    if rows == ["commits"]:
        return None
    sys.path.insert(0, str(builds.ROOT / "client/python/src"))
    library = importlib.import_module("rasputin")
    client = stack.enter_context(library.Client(cluster.endpoints, timeout=100))
    with client.pipeline() as pipeline:
        for key in _KEYS:
            pipeline.set(key, "x" * 256)
    return client


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=pathlib.Path, nargs="+", help="folders with both programs")
    parser.add_argument("--rows", nargs="+", choices=list(_ROWS), default=list(_ROWS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--etcd", type=pathlib.Path, help="an etcd, to compare the commits with")
    parser.add_argument("--folder", type=pathlib.Path, help="where the data goes")
    options = parser.parse_args()
    folder = new_folder(options.folder)
    found: dict[str, dict[int, list[float]]] = collections.defaultdict(
        lambda: collections.defaultdict(list))
    with contextlib.ExitStack() as stack:
        sides = [stack.enter_context(clusters.Rasputin(one, folder, flags=["--autopilot=false"]))
                 for one in options.programs]
        clients = [_prepare(cluster, options.rows, stack) for cluster in sides]
        etcd = None
        if options.etcd and "commits" in options.rows:
            etcd = stack.enter_context(clusters.Etcd(options.etcd, sides[0].client, folder))
            _fill(etcd, "--collection", "default")
        for turn in range(options.rounds):
            etcd_rate = _commit(etcd, "default")[RATE] if etcd else 0
            for side in sorted(range(len(sides)), reverse=turn % 2 == 1):
                figures: Figures = {}
                for row in options.rows:
                    figures.update(_ROWS[row](sides[side], clients[side]))
                if etcd_rate:
                    figures["**commits in 3 ranges, over etcd**"] = (
                        figures["commits/s in 3 ranges"] / etcd_rate)
                for name, value in figures.items():
                    found[name][side].append(value)
    print(table(["figure", *map(str, options.programs)], (
        [name, *(number(statistics.median(values[side])) for side in sorted(values))]
        for name, values in found.items())))


if __name__ == "__main__":
    main()
