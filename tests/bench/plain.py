"""Compares plain sets and gets with those of one or two older servers, under the same client."""

import contextlib
import itertools
from typing import Sequence

from clusters import Cluster
from results import RATE, SERVERS_US, Results, cell, ratio, table
from runner import LOADS, Runner

# Gets come first, so that they do not meet the compactions that sets leave behind.
_LOADS = {"get": LOADS["get"],
          "lean get": f"{LOADS['get']} --lean-client", "pipelined get": LOADS["pipelined get"],
          "set": LOADS["set"],
          "lean set": f"{LOADS['set']} --lean-client", "pipelined set": LOADS["pipelined set"]}
_SIDES = ("now", "before", "second")


def start_sides(runner: Runner, stack: contextlib.ExitStack,
                fill_flags: str = "--pipeline") -> list[tuple[str, Cluster]]:
    sides = []
    for side, programs in zip(_SIDES, (None, *runner.options.before)):
        # The autopilot could give the two clusters different ranges.
        cluster = runner.rasputin("--autopilot=false", programs=programs)
        sides += runner.start_filled(stack, side, cluster, fill_flags)
    return sides


def measure(runner: Runner) -> None:
    with contextlib.ExitStack() as stack:
        sides = start_sides(runner, stack)
        for load, flags in _LOADS.items():
            for _ in runner.rounds():
                for side, cluster in runner.in_turn(sides):
                    runner.measure(f"{side}/{load}", runner.loop, cluster, flags)


def report(results: Results, loads: Sequence[str] = tuple(_LOADS)) -> str:
    rows = []
    has_second = any(results.series(f"second/{load}", RATE) for load in loads)
    for side, load in itertools.product(_SIDES[1:2 + has_second], loads):
        names = (f"now/{load}", f"{side}/{load}")
        cells = []
        for field in (RATE, SERVERS_US):
            now, before = (results.series(name, field) for name in names)
            cells += [cell(now), cell(before), cell(ratio(now, before))]
        rows.append([load if side == "before" else f"{load}, beside the second", *cells,
                     results.errors(*names)])
    return table(("load", "operations/s", "before", "ratio", "servers' us", "before", "ratio",
                  "errors"), rows)
