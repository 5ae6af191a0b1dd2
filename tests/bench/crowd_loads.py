"""Makes the measurements behind crowd_rows.py."""

import concurrent.futures
import contextlib
import functools
import time
from typing import Callable

from clusters import Cluster, Json, Rasputin
import collection_loads
import crowd_rows
import machine
from runner import LOADS, Runner
import scale_loads
import target_loads
import target_rows

# Each connection is a client with one call under way.
_CROWD = "--operations set --outstanding 256 --connections 256"
_COMMITS = "--operations txn --outstanding 128 --lean-client"
_LONE_COMMIT = "--operations txn --outstanding 1 --lean-client"


def _loop(runner: Runner, name: str, cluster: Cluster, flags: str) -> Json:
    with runner.profiled(name, cluster.pids if cluster.name == "rasputin" else []):
        return runner.loop(cluster, flags)


def _in_turn(runner: Runner, loops: dict[str, Callable[[], Json]]) -> None:
    for _ in runner.rounds():
        for name in runner.in_turn(list(loops)):
            runner.measure(name, loops[name])


def _side_by_side(runner: Runner, wanted: set[str], name: str, ranges: int, flags: str) -> None:
    """Every load gets new clusters, because etcd slows down as its revisions pile up."""
    sides: dict[str, Callable[[], Cluster]] = {name: runner.rasputin, f"etcd {name}": runner.etcd}
    for programs in runner.options.before[:1]:
        sides[f"older {name}"] = functools.partial(runner.rasputin, programs=programs)
    loops: dict[str, Callable[[], Json]] = {}
    with runner.attempt(name), contextlib.ExitStack() as stack:
        for side in filter(wanted.__contains__, sides):
            cluster = stack.enter_context(sides[side]())
            runner.fill(cluster, f"--pipeline --ranges {ranges}")
            loops[side] = functools.partial(_loop, runner, side, cluster, flags)
        _in_turn(runner, loops)


def _crowds(runner: Runner, wanted: set[str]) -> None:
    for ranges in crowd_rows.RANGES:
        _side_by_side(runner, wanted, f"crowd in {ranges}", ranges, _CROWD)
    _side_by_side(runner, wanted, "lone commit in 3", 3, _LONE_COMMIT)


def _fresh_keys(runner: Runner, wanted: set[str]) -> None:
    """Rasputin is loaded anew for each round, and nothing waits for its compactions."""
    if "fresh get" not in wanted:
        return
    keys = f"--keys {40 * runner.options.keys}"
    loads = {load: f"{LOADS[load]} {keys}" for load in ("pipelined get", "get")}
    with runner.etcd() as etcd:
        runner.fill(etcd, f"--pipeline {keys}")
        for _ in runner.rounds():
            for load, flags in loads.items():
                runner.measure(f"etcd fresh {load}", runner.loop, etcd, flags)
    for _ in runner.rounds():
        with runner.rasputin() as cluster:
            runner.fill(cluster, f"--pipeline {keys}")
            for load, flags in loads.items():
                runner.record(f"fresh {load}", _loop(runner, f"fresh {load}", cluster, flags))


def _commits(runner: Runner, wanted: set[str]) -> None:
    if "commit in 3" not in wanted:
        return
    loops: dict[str, Callable[[], Json]] = {}
    with contextlib.ExitStack() as stack:
        for ranges in (1, 3):
            name, cluster = f"commit in {ranges}", stack.enter_context(runner.rasputin())
            runner.fill(cluster, f"--pipeline --ranges {ranges}")
            loops[name] = functools.partial(_loop, runner, name, cluster, _COMMITS)
        _in_turn(runner, loops)


def _scan(runner: Runner, cluster: Rasputin) -> Json:
    """The followers' turns count too, although they only idle."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        scans = pool.submit(_loop, runner, "scans", cluster, "--operations scan --outstanding 64")
        time.sleep(runner.options.seconds / 2)
        with machine.cores_of(cluster.pids) as used:
            time.sleep(runner.options.seconds / 2)
        turn_cores = cluster.metrics()["rasputin_turn_cpu_cores"]
    return {**scans.result(), "loop_share": turn_cores / used["servers_cores"]}


def _scans(runner: Runner, wanted: set[str]) -> None:
    if "scans" in wanted:
        with runner.rasputin() as cluster:
            runner.fill(cluster)
            _in_turn(runner, {"scans": lambda: _scan(runner, cluster)})


def _large_values(runner: Runner, wanted: set[str]) -> None:
    for _ in runner.rounds():
        target_loads.limits(runner, wanted)
        target_loads.alone(runner, wanted)


def _uploads(runner: Runner, wanted: set[str]) -> None:
    if "beside-upload alone" in wanted:
        collection_loads.sets_beside_uploads(runner)


def measure(runner: Runner) -> None:
    wanted = target_rows.measurements(runner.options.rows, crowd_rows.ROWS)
    for part in (_crowds, _commits, _scans, scale_loads.slow_disk, _large_values, _uploads,
                 _fresh_keys):
        with runner.attempt(part.__name__.strip("_").replace("_", " ")):
            part(runner, wanted)
