"""Varies one thing at a time: value size, ranges, clients, offered load, mix, or executors."""

import contextlib
import statistics

from results import RATE, SERVERS_US, Results, cell, ratio, table
from runner import KEEP_RANGES, LOADS, Runner

_OPERATIONS = ("get", "set")
_YCSB = {f"{letter.upper()}, {calls}": f"--operations ycsb-{letter} {flags}" for letter in "abcdef"
         for calls, flags in (("unary", "--outstanding 256"),
                              ("pipelined", "--pipeline --outstanding 3200"))
         if (letter, calls) != ("e", "pipelined")}  # A pipeline carries no scans.
_EXECUTOR_LOADS = {"pipelined get": LOADS["pipelined get"],
                   "lean get": f"{LOADS['get']} --lean-client",
                   "pipelined set": LOADS["pipelined set"]}


def values(runner: Runner) -> None:
    for size in (16, 256, 4096, 65536, 1 << 20):
        data = f"--value-size {size} --keys {min(runner.options.keys, (64 << 20) // size)}"
        flags = f"{data} --outstanding {min(256, (16 << 20) // size)}"
        with runner.attempt(f"set-up of {size} B"), runner.rasputin() as cluster:
            runner.fill(cluster, f"--pipeline {data}")
            for operation in _OPERATIONS:
                for _ in runner.rounds():
                    runner.measure(f"values/{size:,} B/{operation}", runner.loop, cluster,
                                   f"--operations {operation} {flags}")


def ranges(runner: Runner) -> None:
    for count in (1, 10, 100, 1000, 10000):
        with runner.attempt(f"set-up of {count} ranges"), runner.rasputin(KEEP_RANGES) as cluster:
            runner.fill(cluster, f"--pipeline --ranges {count}")
            for _ in runner.rounds():
                for operation in _OPERATIONS:
                    runner.measure(f"ranges/{count:,}/{operation}", runner.loop, cluster,
                                   LOADS[operation])


def clients(runner: Runner) -> None:
    """Each client has a connection of its own and one call under way."""
    with runner.rasputin() as cluster:
        runner.fill(cluster)
        for _ in runner.rounds():
            for count in (1, 10, 100, 1000):
                for operation in _OPERATIONS:
                    runner.measure(
                        f"clients/{count:,}/{operation}", runner.loop, cluster,
                        f"--operations {operation} --connections {count} --outstanding {count}")


def overload(runner: Runner) -> None:
    """Offers multiples of what a closed loop reaches. Only the lean client can offer that much."""
    with runner.rasputin() as cluster:
        runner.fill(cluster)
        for operation in _OPERATIONS:
            closed = f"overload/closed loop/{operation}"
            for _ in runner.rounds():
                runner.measure(closed, runner.loop, cluster, f"{LOADS[operation]} --lean-client")
            saturation = statistics.median(runner.results.series(closed, RATE).values())
            for _ in runner.rounds():
                for factor in (0.5, 1, 2, 4):
                    runner.measure(f"overload/{factor}x that/{operation}", runner.loop, cluster,
                                   f"--operations {operation} --lean-client --connections 8 "
                                   f"--outstanding 8192 --rate {round(factor * saturation)}")


def report_sweep(sweep: str, results: Results) -> str:
    steps = dict.fromkeys(record["name"].split("/")[1] for record in results.records
                          if record["name"].startswith(f"{sweep}/"))
    rows = []
    for step in steps:
        names = [f"{sweep}/{step}/{operation}" for operation in _OPERATIONS]
        rows.append([step, *(cell(results.series(name, field)) for name in names
                             for field in (RATE, "p99_ms", SERVERS_US)), results.errors(*names)])
    return table((sweep, "gets/s", "p99 ms", "servers' us", "sets/s", "p99 ms", "servers' us",
                  "errors"), rows)


def ycsb(runner: Runner) -> None:
    with contextlib.ExitStack() as stack:
        sides = (runner.start_filled(stack, "rasputin", runner.rasputin()) +
                 runner.start_filled(stack, "etcd", runner.etcd()))
        for _ in runner.rounds():
            for load, flags in _YCSB.items():
                for system, cluster in runner.in_turn(sides):
                    runner.measure(f"{system} {load}", runner.loop, cluster, flags)


def report_ycsb(results: Results) -> str:
    rows = []
    for load in _YCSB:
        names = (f"rasputin {load}", f"etcd {load}")
        ours, theirs = (results.series(name, RATE) for name in names)
        rows.append([load, cell(ours), cell(theirs), cell(ratio(ours, theirs)),
                     *(cell(results.series(name, "p99_ms")) for name in names),
                     results.errors(*names)])
    return table(("workload", "Rasputin/s", "etcd/s", "ratio", "Rasputin p99 ms", "etcd p99 ms",
                  "errors"), rows)


def executors(runner: Runner) -> None:
    with contextlib.ExitStack() as stack:
        sides = []
        for flag in ("--executors=1", "--executors=2"):
            sides += runner.start_filled(stack, flag, runner.rasputin(flag, nodes=1))
        for load, flags in _EXECUTOR_LOADS.items():
            for _ in runner.rounds():
                for flag, cluster in runner.in_turn(sides):
                    runner.measure(f"{load}, {flag}", runner.loop, cluster, flags)


def report_executors(results: Results) -> str:
    rows = []
    for load in _EXECUTOR_LOADS:
        names = [f"{load}, --executors={count}" for count in (1, 2)]
        for name in names:
            rate = results.series(name, RATE)
            rows.append([name, cell(rate), cell(ratio(rate, results.series(names[0], RATE))),
                         cell(results.series(name, "client_us_per_operation")),
                         cell(results.series(name, SERVERS_US)), results.threads(name)])
    return table(("one node", "operations/s", "gain", "client's us", "server's us", "us by thread"),
                 rows)
