"""Measures how the rate of sets grows with nodes and with stores. It needs root.

Each store is held to the same small share of a core, so that the machine can stand for many. The
clusters of a ratio run at the same time, so that both meet the same speed of the machine. Each
begins with one range, and gets the load until it has stopped splitting and moving ranges. The calls
under way grow with the stores, up to a limit.
"""

import concurrent.futures
import contextlib
import statistics
import time
from typing import NamedTuple

from clusters import Json, Rasputin
from results import RATE, SERVERS_US, Results, cell, table
from runner import Runner
import target_rows
from target_rows import Figure, Row

# With so many, small and large clusters both reach their highest rate.
_CALLS_PER_STORE = 512
# In a closed loop, nearly all calls pile up at the slowest store. One that leads 800 sets a second
# answers this many within their deadline of 5 s.
_CALLS_MAX = 3072
# This keeps each store at its limit too, but leaves the copies of ranges more of its time.
_CALLS_PER_STORE_AT_FIRST = 64
# The data is scaled down with the processors, so that a copy takes about as long as on whole cores.
_KEYS = "--keys 10000"
# This is longer than the pause that a busy cluster makes between two moves of a range.
_CALM_SECONDS = 25


class _Shape(NamedTuple):
    nodes: int
    stores: int


class _Comparison(NamedTuple):
    name: str
    title: str
    large: _Shape
    small: _Shape
    cores: float  # Each store gets this share.
    goal: str = ""
    stretch_goal: str = ""

    def shapes(self) -> dict[str, _Shape]:
        return {f"{one.nodes} x {one.stores} stores of {self.cores} cores for {self.name}": one
                for one in (self.large, self.small)}


# The stores of one trial take little more than one of two cores. With more, the larger cluster
# waits for the machine, and does not get its share.
_TRIALS = (
    (_Comparison("12-nodes", "sets/s of 12 nodes", _Shape(12, 1), _Shape(3, 1), 0.07, ">= 3"),),
    (_Comparison("6-nodes", "sets/s of 6 nodes", _Shape(6, 1), _Shape(3, 1), 0.07),
     _Comparison("4-stores", "sets/s of four stores, one replica", _Shape(1, 4), _Shape(1, 1), 0.1,
                 ">= 2.8", ">= 3.4")),
    (_Comparison("2-stores", "sets/s of two stores a node, three replicas", _Shape(3, 2),
                 _Shape(3, 1), 0.15, ">= 1.6", ">= 1.8"),),
)
ROWS = tuple(Row(one.name, one.title, Figure(large), Figure(small), one.goal, one.stretch_goal)
             for trial in _TRIALS for one in trial for large, small in [one.shapes()])
NAMES = tuple(row.name for row in ROWS)


def _layout(cluster: Rasputin) -> str:
    """Lists the stores of each range, with a star at the leader."""
    return " ".join(
        ",".join(f"{store}{'*' * (store == one.get('leader_store_id'))}"
                 for store in sorted(replica["store_id"] for replica in one["replicas"]))
        for one in cluster.cli("range", "ls", "--collection", "default"))


def _loop(runner: Runner, cluster: Rasputin, shape: _Shape, calls_per_store: int) -> Json:
    calls = min(calls_per_store * shape.nodes * shape.stores, _CALLS_MAX)
    result = runner.loop(cluster, f"--operations set {_KEYS} --lean-client --outstanding {calls}")
    layout = _layout(cluster)
    node_us = result["server_us_per_operation"].values()
    return {**result, "layout": layout, "ranges": len(layout.split()),
            "balance": statistics.mean(node_us) / max(node_us)}


def _run(runner: Runner, trial: list[_Comparison]) -> None:
    with contextlib.ExitStack() as stack:
        sides = {}
        for one in trial:
            for name, shape in one.shapes().items():
                cluster = stack.enter_context(
                    runner.rasputin(nodes=shape.nodes, stores=shape.stores))
                runner.fill(cluster, f"--pipeline {_KEYS}")
                cluster.limit_stores(one.cores)
                sides[name] = (cluster, shape)
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(sides)))

        def loop_all(calls: int) -> dict[str, Json]:
            return dict(zip(sides, pool.map(lambda side: _loop(runner, side[0], side[1], calls),
                                            sides.values())))

        began = time.monotonic()
        layouts, changed = dict.fromkeys(sides, ""), dict.fromkeys(sides, began)
        for calls in (_CALLS_PER_STORE_AT_FIRST, _CALLS_PER_STORE):
            since = time.monotonic()
            while time.monotonic() < min(max(since, *changed.values()) + _CALM_SECONDS,
                                         since + runner.options.settle_seconds):
                for name, result in loop_all(calls).items():
                    if result["layout"] != layouts[name]:
                        layouts[name], changed[name] = result["layout"], time.monotonic()
                    runner.say(f"{name}: {result[RATE]:,.0f}/s on {result['layout']}")
        for _ in runner.rounds():
            for name, result in loop_all(_CALLS_PER_STORE).items():
                runner.record(name, {**result, "settled_seconds": changed[name] - began})


def measure(runner: Runner) -> None:
    for trial in _TRIALS:
        if wanted := [one for one in trial if one.name in runner.options.rows]:
            with runner.attempt(wanted[0].name):
                _run(runner, wanted)


def report(results: Results) -> str:
    fields = (RATE, SERVERS_US, "balance", "p50_ms", "max_ms", "ranges", "settled_seconds")
    return target_rows.report(results, ROWS) + "\n" + table(
        ("nodes and stores", "sets/s", "us for a set", "mean node's time over the busiest",
         "p50, ms", "slowest, ms", "ranges", "last move after, s"),
        ([name, *(cell(results.series(name, field)) for field in fields)]
         for trial in _TRIALS for one in trial for name in one.shapes() if results.named(name)))
