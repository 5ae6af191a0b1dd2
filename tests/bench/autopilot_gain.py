#!/usr/bin/env python3
"""Prints the throughput with default flags over that with --autopilot=false.

Each row starts two fresh clusters of three nodes. Both get the same load for long enough that the
autopilot acts, and are then measured in turn. Limited servers need root.
"""

import argparse
import collections
import contextlib
import pathlib
import shutil
import statistics
import sys
import tempfile
from typing import Optional

import clusters

# Each load is an operation and a distribution. YCSB A has gets and sets in equal parts.
_LOADS = {
    "uniform": ("ycsb-a", "uniform"),
    "hot": ("ycsb-a", "hot"),
    "tail": ("set", "tail"),
    "scans": ("scan", "uniform"),
    "gets": ("get", "uniform"),
    "sets": ("set", "uniform"),
}
# These are the cores of each server, and the seconds of load before the first round. A first split
# comes after about seven seconds, and limited servers need a second one to use all three stores.
_SERVERS: dict[str, tuple[Optional[float], float]] = {"shared": (None, 8), "limited": (1 / 3, 14)}
_FLAGS: list[list[str]] = [["--autopilot=false"], []]
_COLUMNS = ("servers", "load", "default/s", "autopilot off/s", "ratio", "spread", "ranges",
            "leaders by store", "errors")


def _bench(cluster: clusters.Rasputin, options: argparse.Namespace, load: str,
           *flags: object) -> clusters.Json:
    operation, distribution = _LOADS[load]
    pipelined = options.pipeline and operation != "scan"
    calls = ["--pipeline"] if pipelined else ["--outstanding", str(options.outstanding)]
    return dict(cluster.bench("--collection", "default", "--keys", options.keys, "--operations",
                              operation, "--distribution", distribution, *calls,
                              *flags)["results"][0])


def _measure(options: argparse.Namespace, folder: pathlib.Path, servers: str,
             load: str) -> list[object]:
    """Returns one row of the table."""
    cores, settle_seconds = _SERVERS[servers]
    rates: tuple[list[float], list[float]] = ([], [])
    errors = 0
    with contextlib.ExitStack() as stack:
        pair = [stack.enter_context(clusters.Rasputin(options.programs, folder, flags=flags,
                                                      cores=cores))
                for flags in _FLAGS]
        for cluster in pair:
            errors += _bench(cluster, options, load, "--warmup", 0, "--seconds",
                             options.settle or settle_seconds)["errors"]
        for number in range(options.rounds):
            for side in (number % 2, 1 - number % 2):
                result = _bench(pair[side], options, load, "--skip-load", "--warmup", 0.15,
                                "--seconds", options.seconds)
                rates[side].append(result["operations_per_second"])
                errors += result["errors"]
        ranges = pair[1].cli("range", "ls", "--collection", "default")
    if min(rates[0]) == 0:
        raise clusters.Failure(f"a round served nothing; raise --seconds, or see {folder}")
    ratios = [default / off for off, default in zip(*rates)]
    leaders = collections.Counter(one.get("leader_store_id") for one in ranges)
    return [servers, load, f"{statistics.median(rates[1]):,.0f}",
            f"{statistics.median(rates[0]):,.0f}", f"{statistics.median(ratios):.2f}",
            f"{min(ratios):.2f} to {max(ratios):.2f}", len(ranges),
            ", ".join(str(leaders[store]) for store in (1, 2, 3)), errors]


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, default="bazel-bin",
                        help="the folder with rasputind and rasputin")
    parser.add_argument("--folder", help="an existing folder for the servers' data")
    parser.add_argument("--loads", nargs="+", choices=_LOADS, default=list(_LOADS)[:4])
    parser.add_argument("--servers", nargs="+", choices=_SERVERS, default=list(_SERVERS),
                        help="they share this machine, or are limited to a third of a core each")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1, help="the length of a round")
    parser.add_argument("--settle", type=float, help="the seconds of load before the first round")
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--outstanding", type=int, default=512, help="single calls under way")
    parser.add_argument("--pipeline", action="store_true", help="send gets and sets by Pipeline")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    return options


def main() -> None:
    options = _options()
    calls = "pipelines" if options.pipeline else f"{options.outstanding} calls under way"
    print(f"Medians of {options.rounds} interleaved rounds of {options.seconds} s on "
          f"{options.keys:,} keys, with {calls}. Limited servers have 1/3 core each.\n")
    print("|", " | ".join(_COLUMNS), "|\n" + "|---" * len(_COLUMNS) + "|")
    try:
        folder = pathlib.Path(tempfile.mkdtemp(prefix="autopilot-gain-", dir=options.folder))
        for servers in options.servers:
            for load in options.loads:
                row = _measure(options, folder, servers, load)
                print("|", " | ".join(map(str, row)), "|", flush=True)
    except (clusters.Failure, OSError) as error:
        sys.exit(f"autopilot_gain.py: {error}")
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
