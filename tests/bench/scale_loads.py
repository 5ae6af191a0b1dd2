"""Makes the measurements behind scale_rows.py. Each data set is filled once for all rounds."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import time
from typing import Callable

import clusters
from clusters import Cluster, Failure, Json
from results import RATE
from runner import KEEP_RANGES, LOADS, Runner
import scale_rows
from slow_disk import SlowDisk
import target_rows

# Gets come first, so that they do not meet what sets leave behind.
_LOADS = {**{load: LOADS[load] for load in ("pipelined get", "get", "set")},
          "hot": "--operations txn --outstanding 256 --distribution hot --lean-client"}
_ROW_BYTES = 16 + 256
_LEASE_MS = 2000
_WRITER_SETS_PER_SECOND = 200
_COPIED_RANGES = 3


def _measure(runner: Runner, name: str, cluster: Cluster, body: Callable[[], Json]) -> None:
    def profiled() -> Json:
        with runner.profiled(name, cluster.pids if cluster.name == "rasputin" else []):
            return body()
    runner.measure(name, profiled)


def _loop(runner: Runner, name: str, cluster: Cluster, flags: str) -> None:
    _measure(runner, name, cluster, lambda: runner.loop(cluster, flags))


def _beside_etcd(runner: Runner, stack: contextlib.ExitStack, wanted: set[str], keys: int,
                 data_sets: dict[str, int]) -> dict[str, Cluster]:
    """Measures data sets with so many ranges, and returns their clusters."""
    sides = []
    for side, ranges in data_sets.items():
        if any(name.startswith(f"{side}/") for name in wanted):
            cluster = runner.etcd() if side.startswith("etcd") else runner.rasputin(KEEP_RANGES)
            sides += runner.start_filled(stack, side, cluster,
                                         f"--pipeline --keys {keys} --ranges {ranges}")
    for side, cluster in sides:
        # A cache of rows takes many gets to fill. etcd has only the page cache, which is full.
        if side == "rasputin large" and {f"{side}/get", f"{side}/pipelined get"} & wanted:
            runner.loop(cluster, f"{LOADS['pipelined get']} --keys {keys} "
                                 f"--seconds {2 * runner.options.seconds}")
    for load, flags in _LOADS.items():
        for _ in runner.rounds():
            for side, cluster in runner.in_turn(sides):
                if (name := f"{side}/{load}") in wanted:
                    _loop(runner, name, cluster, f"{flags} --keys {keys}")
    return dict(sides)


def _small(runner: Runner, wanted: set[str]) -> None:
    with contextlib.ExitStack() as stack:
        _beside_etcd(runner, stack, wanted, runner.options.keys, {
            "rasputin small": 1, "etcd small": 1,
            **{f"rasputin {ranges} ranges": ranges for ranges in (3, 16, 1000)}})


def _large(runner: Runner, wanted: set[str]) -> None:
    with contextlib.ExitStack() as stack:
        sides = _beside_etcd(runner, stack, wanted, 40 * runner.options.keys,
                             {"rasputin large": 1, "etcd large": 1})
        if (name := "rasputin larger/pipelined get") in wanted:
            cluster = sides.get("rasputin large") or stack.enter_context(runner.rasputin())
            keys = f"--keys {60 * runner.options.keys}"
            runner.fill(cluster, f"--pipeline {keys}")
            for _ in runner.rounds():  # Refusals in a warm-up would not be counted.
                _loop(runner, name, cluster, f"{LOADS['pipelined get']} {keys} --warmup 0")


def slow_disk(runner: Runner, wanted: set[str]) -> None:
    if not wanted & {"64 callers", "neighbour alone"}:
        return
    # The cache holds a tenth of the data.
    keys = 12 * runner.options.keys
    cluster = runner.rasputin(f"--block-cache-bytes={32 << 20}", nodes=1)
    disk = SlowDisk(cluster)
    gets = f"--operations get --keys {keys} --outstanding"
    sets = "--operations set --collection neighbour --keys 1000 --outstanding 1"

    def slowly(flags: str) -> Json:
        with disk.switched_on():
            return runner.loop(cluster, flags)

    def beside_gets(callers: int) -> Json:
        with disk.switched_on(), concurrent.futures.ThreadPoolExecutor() as pool:
            cold = pool.submit(runner.loop, cluster,
                               f"{gets} {callers} --seconds {runner.options.seconds + 0.5}")
            result = runner.loop(cluster, sets)
            return {**result, "errors": result["errors"] + cold.result()["errors"]}

    loops = {"1 caller": lambda: slowly(f"{gets} 1"), "64 callers": lambda: slowly(f"{gets} 64"),
             "neighbour alone": lambda: slowly(sets),
             "neighbour beside gets": lambda: beside_gets(64),
             "neighbour beside few gets": lambda: beside_gets(4)}
    with cluster:
        cluster.cli("collection", "create", "neighbour")
        runner.fill(cluster, f"--pipeline --keys {keys}")
        runner.await_compactions()
        runner.loop(cluster, f"{gets} 64 --seconds 0.5")  # This loads the indexes of the tables.
        for _ in runner.rounds():
            for name in runner.in_turn([name for name in loops if name in wanted]):
                _measure(runner, name, cluster, loops[name])


def _threads(runner: Runner, wanted: set[str]) -> None:
    if "threads: 1" not in wanted:
        return
    options = runner.options
    runner.round = 1
    with runner.profiled("threads", [os.getpid()]):  # perf follows the children.
        output = clusters.run(clusters.find_program(options.programs, "turn_benchmark"),
                              f"--seconds={options.seconds:g}", f"--rounds={options.rounds}",
                              timeout=300 + 4 * options.rounds * options.seconds)
    for loop in (json.loads(line) for line in output.splitlines() if line.startswith("{")):
        name = f"threads: {loop['threads']}"
        runner.round = len(runner.results.named(name)) + 1
        runner.record(name, {**loop, RATE: loop["writes_per_second"],
                             "us_per_write": 1e6 * loop["cpu_seconds"] / loop["writes"]})


def _kill_leader(runner: Runner, cluster: clusters.Rasputin) -> Json:
    leader = cluster.cli("range", "ls", "--collection", "default")[0]["leader_store_id"]
    node, everyone = cluster.store_ids().index(leader), cluster.endpoints
    cluster.endpoints = [everyone[node - 1]]
    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(runner.loop, cluster, "--operations set --any-node --warmup 0 "
                                 f"--outstanding 1 --rate {_WRITER_SETS_PER_SECOND} --seconds 10")
            time.sleep(random.uniform(1, 2))  # The death meets any phase of the lease.
            cluster.kill(node)
        result = writer.result()
    finally:
        cluster.endpoints = everyone
        cluster.start(node)
        cluster.await_ports()
    if result["unsent"] > _WRITER_SETS_PER_SECOND:
        raise Failure("the writer was still a second behind when its loop ended")
    # Latency counts from the intended start, which each failed set has moved on by one interval.
    pause_ms = result["max_ms"] + 1000 * result["errors"] / _WRITER_SETS_PER_SECOND
    return {"leases": pause_ms / _LEASE_MS, "failed_sets": result["errors"]}


def _failover(runner: Runner, wanted: set[str]) -> None:
    if "failover" not in wanted:
        return
    with runner.rasputin(f"--lease-duration-ms={_LEASE_MS}") as cluster:
        for _ in runner.rounds():
            cluster.await_readiness()
            runner.fill(cluster)
            runner.measure("failover", _kill_leader, runner, cluster)


def _copies(runner: Runner, wanted: set[str]) -> None:
    if "sets beside copies" not in wanted:
        return
    range_keys = 7 * runner.options.keys  # A range stays just below the size at which it splits.
    keys = f"--keys {_COPIED_RANGES * range_keys}"
    sets = f"--operations set --rate 2000 {keys}"
    # Placement would use the fourth store itself.
    with runner.rasputin("--placement=false", nodes=4) as cluster:
        runner.fill(cluster, f"--pipeline {keys} --ranges {_COPIED_RANGES}")
        ranges = cluster.cli("range", "ls", "--collection", "default")
        if len(ranges) != _COPIED_RANGES:
            raise Failure("the ranges have split, so their sizes are unknown; lower --keys")
        spare, = set(cluster.store_ids()) - {one["store_id"] for one in ranges[0]["replicas"]}
        range_ids = itertools.cycle(one["range_id"] for one in ranges)

        def beside_copies() -> Json:
            seconds = []
            with concurrent.futures.ThreadPoolExecutor() as pool:
                writer = pool.submit(runner.loop, cluster, sets)
                while not writer.done():
                    range_id, began = next(range_ids), time.monotonic()
                    cluster.cli("range", "replicas", range_id, "add", spare)
                    seconds.append(time.monotonic() - began)
                    cluster.cli("range", "replicas", range_id, "remove", spare)
            return {**writer.result(), "copy_seconds": seconds,
                    "mib_per_second": len(seconds) * range_keys * _ROW_BYTES / sum(seconds) / 2**20}

        loops = {"sets without copies": lambda: runner.loop(cluster, sets),
                 "sets beside copies": beside_copies}
        for _ in runner.rounds():
            for name in runner.in_turn(list(loops)):
                _measure(runner, name, cluster, loops[name])


def measure(runner: Runner) -> None:
    wanted = target_rows.measurements(runner.options.rows, scale_rows.ROWS)
    for part in (_large, _small, slow_disk, _threads, _failover, _copies):
        with runner.attempt(part.__name__.strip("_").replace("_", " ")):
            part(runner, wanted)
