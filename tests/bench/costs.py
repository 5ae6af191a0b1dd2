"""Counts what one operation costs all three servers together, also for older programs.

Counting allocations and copies slows the servers down, so it has clusters of its own.
"""

import contextlib
import struct

import builds
from clusters import Json, Rasputin
from results import RATE, SERVERS_US, Results, cell, table
from runner import LOADS, Runner

_METRICS = {
    "turns": "rasputin_turns_total",
    "syncs": "rasputin_log_syncs_total",
    "log bytes": "rasputin_log_written_bytes_total",
    "peer frames": "rasputin_peer_frames_sent_total",
    "peer messages": "rasputin_peer_messages_sent_total",
    "peer bytes": "rasputin_peer_sent_bytes_total",
}
_PRELOADED = ("allocations", "copied bytes")  # This is their order in call_counter.cc.
# Version 0.1.0 has no Pipeline.
_CASES = [(version, load) for load in LOADS for version in ("before", "now")
          if version == "now" or "pipelined" not in load]


def _counters(cluster: Rasputin) -> dict[str, float]:
    if cluster.environment:
        counts = [struct.unpack("QQ", (cluster.folder / str(pid)).read_bytes())
                  for pid in cluster.pids]
        return {name: sum(one[place] for one in counts) for place, name in enumerate(_PRELOADED)}
    metrics = cluster.metrics()
    return {name: metrics[metric] for name, metric in _METRICS.items() if metric in metrics}


def _count(runner: Runner, cluster: Rasputin, flags: str) -> Json:
    before = _counters(cluster)
    result = runner.loop(cluster, f"{flags} --warmup 0")
    return {**result, **{name: (value - before[name]) / result["operations"]
                         for name, value in _counters(cluster).items()}}


def measure(runner: Runner) -> None:
    versions = (("now", runner.options.programs, "--pipeline"),
                ("before", next(iter(runner.options.before), None), ""))
    for kind in ("cost", "preloaded"):
        with contextlib.ExitStack() as stack:
            sides = {}
            for version, programs, flags in versions:
                if programs is None:
                    continue
                cluster = runner.rasputin(programs=programs)
                if kind == "preloaded":
                    cluster.environment = {"LD_PRELOAD": str(builds.call_counter()),
                                           "RASPUTIN_COUNTS": str(cluster.folder)}
                if runner.start_filled(stack, version, cluster, flags):
                    sides[version] = cluster
            for _ in runner.rounds():
                for version, load in _CASES:
                    if version in sides:
                        runner.measure(f"{kind} {load}, {version}", _count, runner, sides[version],
                                       LOADS[load])


def report(results: Results) -> str:
    cases = [case for version, load in _CASES
             if results.named("cost " + (case := f"{load}, {version}"))]
    figures = [("operations/s", "cost", RATE), ("servers' us", "cost", SERVERS_US),
               ("client's us", "cost", "client_us_per_operation"),
               *((name, "cost", name) for name in _METRICS),
               *((name, "preloaded", name) for name in _PRELOADED), ("ranges", "cost", "ranges")]
    rows = [[title, *(cell(results.series(f"{kind} {case}", field)) for case in cases)]
            for title, kind, field in figures]
    rows.append(["us by thread", *(results.threads(f"cost {case}") for case in cases)])
    return table(("per operation", *cases), rows)
