"""Makes the measurements behind target_rows.py. Rows that need the same one share it."""

import contextlib
import functools
import json
import math
import statistics
import sys
import time

import builds
import clusters
from clusters import Cluster, Json
import machine
from results import RATE
from runner import LOADS, Runner
import target_rows

# Light loads come first, so that they do not meet the compactions that heavy ones leave behind.
_LOADS = {
    "lone set": "--operations set --outstanding 1",
    "lone get": "--operations get --outstanding 1",
    "paced set": "--operations set --rate 6000",
    "paced get": "--operations get --rate 6000",
    "lean set": f"{LOADS['set']} --lean-client",
    "lean get": f"{LOADS['get']} --lean-client",
    **LOADS,
}
_SPLITS_PER_SECOND = 10
_LARGE_BYTES = 1 << 20


def _python(runner: Runner, cluster: Cluster, mode: str, operation: str) -> Json:
    """Runs the Python client against the leader of its keys, which lie in the last range."""
    leader = cluster.cli("range", "ls", "--collection", "default")[-1]["leader_store_id"]
    addresses = {store["store_id"]: store["client_address"] for store in cluster.cli("store", "ls")}
    return dict(json.loads(clusters.run(
        sys.executable, builds.ROOT / "tests/bench/stub_pipeline.py", "--endpoint",
        addresses[leader], "--mode", mode, "--operation", operation, "--seconds",
        runner.options.seconds, timeout=runner.options.seconds + 30)))


def _side_by_side(runner: Runner, wanted: set[str]) -> None:
    systems = {name.split()[0] for name in wanted}
    with contextlib.ExitStack() as stack:
        sides = []
        if systems & {"rasputin", "python"}:
            sides += runner.start_filled(stack, "rasputin", runner.rasputin())
        if "etcd" in systems:
            sides += runner.start_filled(stack, "etcd", runner.etcd())
        if "echo" in systems:
            echo = clusters.Echo(builds.echo_server(), runner.client, runner.folder)
            sides += runner.start_filled(stack, "echo", echo, "--skip-load")
        for load, flags in _LOADS.items():
            for system, cluster in runner.in_turn(sides):
                if (name := f"{system} {load}") in wanted:
                    runner.measure(name, runner.loop, cluster, flags)
        for system, cluster in sides:
            for name in sorted(wanted):
                if system == "rasputin" and name.startswith("python "):
                    runner.measure(name, _python, runner, cluster, *name.split()[1:])
            if (name := f"{system} idle") in wanted:
                runner.measure(name, machine.busiest_process, cluster.pids,
                               min(1, runner.options.seconds))
            if (name := f"{system} traced set") in wanted:
                flags = f"{_LOADS['lone set']} --warmup 0 --seconds 0.3"
                runner.measure(name, machine.count_syncs, cluster.pids, cluster.folder,
                               functools.partial(runner.loop, cluster, flags))


def _splits(runner: Runner, cluster: Cluster) -> Json:
    count = math.ceil(runner.options.seconds * _SPLITS_PER_SECOND)
    result = runner.loop(cluster, f"{_LOADS['paced set']} --splits {count}")
    stalls = sorted(result["split_stalls_ms"])
    return {**result, "stall_p50_ms": statistics.median(stalls),
            "stall_p99_ms": stalls[math.ceil(0.99 * count) - 1]}


def _large_set(runner: Runner, cluster: Cluster) -> Json:
    result = runner.loop(
        cluster, f"--operations set --outstanding 16 --keys 128 --value-size {_LARGE_BYTES}")
    return {**result, "megabytes_per_second": 3 * result[RATE] * _LARGE_BYTES / 1e6}


def alone(runner: Runner, wanted: set[str]) -> None:
    """These loads change a cluster too much for others to follow, so each gets its own."""
    if "splits" in wanted:
        with runner.attempt("splits"), runner.rasputin() as cluster:
            runner.fill(cluster)
            runner.measure("splits", _splits, runner, cluster)
    if "large set" in wanted:
        with runner.attempt("large set"), runner.rasputin() as cluster:
            runner.measure("large set", _large_set, runner, cluster)


def limits(runner: Runner, wanted: set[str]) -> None:
    if "db_bench" in wanted:
        runner.measure("db_bench", machine.db_bench, runner.folder)
    for name, writers, block_bytes in (("sync by 1", 1, 512), ("sync by 3", 3, 512),
                                       ("disk", 3, 4 << 20)):
        if name in wanted:
            runner.measure(name, machine.synced_writes, runner.folder, writers, block_bytes,
                           runner.options.seconds / 3)
    if "sync and round trips" in wanted:
        sync, trip = (runner.results.series(name, "p50_ms")[runner.round]
                      for name in ("sync by 3", "echo lone get"))
        runner.record("sync and round trips", {"p50_ms": sync + 2 * trip})


def _many_ranges(runner: Runner, wanted: set[str]) -> None:
    """Thousands of splits take a while, so these clusters serve all rounds."""
    with contextlib.ExitStack() as stack:
        sides = []
        for size in ("10000 ranges", "1000 ranges", "1 range"):
            if any(name.startswith(size) for name in wanted):
                sides += runner.start_filled(stack, size, runner.rasputin(),
                                             f"--pipeline --ranges {size.split()[0]}")
        if sides:
            runner.await_quiet(20 * runner.options.quiet_patience)
        for _ in runner.rounds():
            for load in ("get", "set"):
                for size, cluster in runner.in_turn(sides):
                    if (name := f"{size} {load}") in wanted:
                        runner.measure(name, runner.loop, cluster, LOADS[load])
        if "10000 ranges idle" in wanted:
            time.sleep(min(30, 15 * runner.options.seconds))  # The load leaves work behind.
        for _ in runner.rounds():
            for size, cluster in sides:
                if (name := f"{size} idle") in wanted:
                    runner.measure(name, machine.busiest_process, cluster.pids,
                                   4 * runner.options.seconds)


def measure(runner: Runner) -> None:
    wanted = target_rows.measurements(runner.options.rows)
    if "sync and round trips" in wanted:
        wanted |= {"sync by 3", "echo lone get"}
    for _ in runner.rounds():
        for part in (_side_by_side, limits, alone):
            with runner.attempt("targets"):
                part(runner, wanted)
    _many_ranges(runner, wanted)
