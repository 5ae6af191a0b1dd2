"""Measures how soon a node with much state and a long log serves again after SIGKILL.

The state is in a collection whose only replica is on node 0. A healthy node keeps little log, so
node 2 is stopped, and the others keep for it what is then written to many replicated ranges.
"""

import contextlib
import math
import pathlib
import shutil
import time

from clusters import Failure, Json, Rasputin
from results import Results, cell, table
from runner import Runner

_GIB = 1 << 30
_VALUE_BYTES = 64 << 10
_STATE_BYTES_PER_RANGE = 128 << 20
# A range keeps 4 MiB of log for a dead member (range/state/store_options.h).
_LOG_BYTES_PER_RANGE = 3 << 20
_FIGURES = ("state GiB", "log files GiB", "live log GiB", "replicas", "seconds to a get",
            "seconds to a replicated set")


def _gib(folder: pathlib.Path) -> float:
    total = 0
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # A compaction may have removed it.
            total += path.stat().st_size
    return total / _GIB


def _split(runner: Runner, cluster: Rasputin, collection: str, gib: float, range_bytes: int) -> int:
    """Makes the ranges for so much data, and returns the number of its keys."""
    keys = math.ceil(gib * _GIB / _VALUE_BYTES)
    runner.fill(cluster, f"--collection {collection} --skip-load --keys {keys} "
                         f"--ranges {math.ceil(gib * _GIB / range_bytes)}")
    return keys


def _fill_state(runner: Runner, cluster: Rasputin, gib: float) -> None:
    """Appends keys until there are enough, or until --fill-seconds have passed."""
    cluster.cli("collection", "create", "state", "--replicas", 1, "--require", "node=0")
    cluster.wait_until("a single replica", lambda: all(
        len(one["replicas"]) == 1 for one in cluster.cli("range", "ls", "--collection", "state")))
    keys = _split(runner, cluster, "state", gib, _STATE_BYTES_PER_RANGE)
    deadline = time.monotonic() + runner.options.fill_seconds
    written, outstanding = 1, 128
    while written < keys and time.monotonic() < deadline:
        written += outstanding + cluster.bench(
            "--collection", "state", "--skip-load", "--operations", "set", "--distribution", "tail",
            "--keys", written, "--value-size", _VALUE_BYTES, "--outstanding", outstanding,
            "--warmup", 0, "--seconds", 2)["results"][0]["operations"]
        runner.say(f"{written * _VALUE_BYTES / _GIB:.1f} of {gib:.1f} GiB are written")


def _serves(cluster: Rasputin, collection: str, *words: str) -> bool:
    try:
        cluster.cli("kv", *words, "--collection", collection, "--timeout", "300ms")
    except Failure:
        return False
    return True


def _crash(runner: Runner, cluster: Rasputin, flags: str) -> Json:
    # These writes are not flushed yet, so the nodes must apply them again.
    runner.loop(cluster, f"{flags} --operations set --rate 400 --warmup 0 --seconds 0.5")
    key = f"written-before-crash-{runner.round}"
    cluster.cli("kv", "set", key, "yes", "--collection", "state")
    metrics = cluster.metrics([0])
    for node in (0, 1):
        cluster.kill(node)
    figures = [_gib(cluster.data(0) / "state"), _gib(cluster.data(0) / "log"),
               metrics["rasputin_log_live_bytes"] / _GIB, metrics["rasputin_replicas"]]
    began = time.monotonic()
    for node in (0, 1):
        cluster.start(node)
    cluster.wait_until("the last write", lambda: _serves(cluster, "state", "get", key))
    figures.append(time.monotonic() - began)
    cluster.wait_until("a set", lambda: _serves(cluster, "default", "set", key, "again"))
    figures.append(time.monotonic() - began)
    return dict(zip(_FIGURES, figures))


def measure(runner: Runner) -> None:
    state_gib, log_gib = runner.options.state_gib, runner.options.log_gib
    needed_gib = 1.5 * state_gib + 5 * log_gib
    if shutil.disk_usage(runner.folder).free < needed_gib * _GIB:
        raise Failure(f"{needed_gib:.0f} GiB must be free; lower --state-gib or change --folder")
    with runner.rasputin("--locality=node={node}") as cluster:
        # What is written for the log becomes state too.
        _fill_state(runner, cluster, max(state_gib - log_gib, 0.01))
        keys = _split(runner, cluster, "default", log_gib, _LOG_BYTES_PER_RANGE)
        cluster.kill(2)

        def await_leaders() -> None:
            cluster.wait_until("leaders", lambda: all(
                one.get("leader_store_id") for one in cluster.cli("range", "ls")))
        await_leaders()
        flags = f"--keys {keys} --value-size {_VALUE_BYTES}"
        runner.say("writing the log")
        runner.fill(cluster, flags)
        for _ in runner.rounds():
            await_leaders()
            runner.record("recovery", _crash(runner, cluster, flags))


def report(results: Results) -> str:
    return table(_FIGURES, [[cell(results.series("recovery", name)) for name in _FIGURES]])
