"""Measures commits of three keys in one range and over three, beside etcd's Txn."""

import contextlib

from results import RATE, SERVERS_US, Results, cell, ratio, table
from runner import Runner

_SIDES = ("Rasputin, one range", "Rasputin, three ranges", "etcd")
_LOADS = {
    "txn, one at a time": "--operations txn --outstanding 1",
    "txn": "--operations txn --outstanding 256",
    "txn, contended": "--operations txn --outstanding 256 --distribution hot",
    "transfer": "--operations transfer --outstanding 128",
    "transfer, contended": "--operations transfer --outstanding 16 --distribution hot",
    "one counter": "--operations increment --outstanding 256 --connections 256",
}


def measure(runner: Runner) -> None:
    with contextlib.ExitStack() as stack:
        sides = []
        for side, ranges in zip(_SIDES, (1, 3)):
            # The autopilot would change the number of ranges.
            sides += runner.start_filled(stack, side, runner.rasputin("--autopilot=false"),
                                         f"--pipeline --ranges {ranges}")
        sides += runner.start_filled(stack, "etcd", runner.etcd())
        for load, flags in _LOADS.items():
            for _ in runner.rounds():
                for side, cluster in runner.in_turn(sides):
                    runner.measure(f"{side}/{load}", runner.loop, cluster, f"{flags} --lean-client")


def report(results: Results) -> str:
    rows = []
    for load in _LOADS:
        for side in _SIDES:
            name = f"{side}/{load}"
            rate = results.series(name, RATE)
            etcd = results.series(f"etcd/{load}", RATE)
            rows.append([load, side, cell(rate), cell(ratio(rate, etcd)),
                         *(cell(results.series(name, field)) for field in (
                             "p50_ms", "p99_ms", "conflicts_per_operation", SERVERS_US)),
                         results.errors(name)])
    return table(("load", "system", "commits/s", "over etcd", "p50 ms", "p99 ms",
                  "failed comparisons a commit", "servers' us", "errors"), rows)
