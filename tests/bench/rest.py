#!/usr/bin/python3
"""Counts the ranges of a large store, and shows whether splits and merges come to rest.

    tests/bench/rest.py bazel-bin --before OLDER_PROGRAMS --etcd

This is a scale model: the data and both size thresholds are divided by --scale, and ranges may
merge after three seconds instead of ten minutes. It says nothing about pauses or compactions.

random:     Three nodes get 256 GiB under random keys.
sets:       256 clients write to that data, and to the same in the older programs and in etcd.
noisy:      The clients go on, while other processes take the processors now and then.
joining:    A fourth node joins.
upgrade:    The older programs, which hold the data in 1,400 ranges, are upgraded under writes.
small:      Three new nodes get 1,000 small collections.
ascending:  Beside those, they get 256 GiB under ascending keys.

The exit code is 1 if a cluster did not come to rest, or if a measurement failed.
"""

import argparse
import concurrent.futures
import contextlib
import pathlib
import subprocess
import sys
import time
from typing import Callable

import builds
import clusters
from clusters import Cluster, Failure
import machine
from results import RATE, SERVERS_US, Results, cell, ratio, table
from runner import Runner, new_folder
from tests.harness import network
from tests.harness.nodes import spawn

_VALUE_BYTES = 2000
# Random sets seldom meet the same one of so many keys twice.
_KEYS = 100_000_000
_CROWD = "--operations set --outstanding 256 --connections 256"
_CALM_SECONDS = 10
_PATIENCE_SECONDS = 240
_CASES = ("random", "noisy", "joining", "upgrade", "small", "ascending")


class _Scaled(clusters.Rasputin):
    """Has three nodes with scaled thresholds, and ports for a fourth."""

    def __init__(self, runner: Runner, programs: pathlib.Path, grows: bool = True) -> None:
        scale: int = runner.options.scale
        super().__init__(programs, runner.folder, nodes=4, client=runner.client, flags=[
            f"--split-size-bytes={(256 << 20) // scale}", "--merge-age-seconds=3"])
        most = int(runner.options.max_gib * 2**30) // scale
        self._growing_flags = [*self.flags, f"--split-size-max-bytes={most}"]
        # The ranges of the older programs are cut while they are empty, and must not merge.
        self.flags = self._growing_flags if grows else [*self.flags, "--autopilot-merges-max=0"]
        self._servers.seeds = range(3)
        self._use_nodes(3)
        runner.adopt(self)

    def _use_nodes(self, count: int) -> None:
        self.nodes = range(count)
        self.client_ports = self._servers.client_ports[:count]
        self.http_ports = self._servers.http_ports[:count]
        self.endpoints = [self._servers.endpoint(node) for node in self.nodes]

    def join(self) -> None:
        self._use_nodes(4)
        self.start(3)
        self.await_readiness()

    def upgrade(self, programs: pathlib.Path) -> None:
        self._server = clusters.find_program(programs, "rasputind")
        self.flags = self._growing_flags
        for node in self.nodes:
            self.stop(node)
            self.start(node)
            self.await_readiness()

    def changes(self) -> list[int]:
        """Returns the numbers of automatic splits and merges since the nodes started."""
        metrics = self.metrics()
        return [int(metrics.get(
            f'rasputin_autopilot_decisions_total{{kind="{kind}",outcome="done"}}', 0))
            for kind in ("split", "merge")]


def _fill(runner: Runner, cluster: Cluster, ascending: bool = False) -> None:
    """Writes in short loops, since the benchmark cannot be asked for a number of random keys."""
    wanted = int(runner.options.gib * 2**30) // runner.options.scale // (_VALUE_BYTES + 16)
    written, seconds = 0, 0.1
    while written < wanted * 0.98:
        keys = f"--distribution tail --keys {1 + 2 * written}" if ascending else ""
        result = cluster.bench(
            "--collection", "default", "--skip-load", "--warmup", 0, "--seconds", f"{seconds:.3f}",
            "--operations", "set", "--pipeline", "--outstanding", 128, "--value-size", _VALUE_BYTES,
            *(keys or f"--keys {_KEYS}").split())["results"][0]
        written += result["operations"]
        seconds = min(3, 2 * seconds, max(0.02, (wanted - written) / (2 * result[RATE] + 1)))


def _watch(runner: Runner, name: str, cluster: _Scaled, cause: Callable[[], object],
           meanwhile: Callable[[], object] = lambda: time.sleep(1)) -> None:
    """Records the splits and merges from the cause on, until there are no more."""
    with runner.attempt(name):
        first = cluster.changes()
        cause()
        began = changed = time.monotonic()
        last = cluster.changes()
        while time.monotonic() < changed + _CALM_SECONDS:
            if time.monotonic() > began + _PATIENCE_SECONDS:
                raise Failure(f"there was no rest after {last[0]} splits and {last[1]} merges")
            meanwhile()
            if (now := cluster.changes()) != last:
                last, changed = now, time.monotonic()
        runner.record(name, {
            "ranges": len(cluster.cli("range", "ls", "--collection", "default")),
            "splits": last[0] - first[0], "merges": last[1] - first[1],
            "seconds": changed - began})


def _write(runner: Runner, cluster: Cluster, flags: str) -> None:
    """Only gives load, so a starved machine on which no set succeeds fails nothing."""
    result = cluster.bench(*f"{flags} --collection default --skip-load --keys {_KEYS} "
                           "--value-size 16 --warmup 0 --seconds 3".split())["results"][0]
    if result["errors"] or not result["operations"]:
        runner.say(f"{result['operations']} sets succeeded, and {result['errors']} failed: "
                   f"{result['first_error']}")


def _make_noise(runner: Runner, cluster: _Scaled) -> None:
    for hogs in (0, 2, 0, 1, 4, 0, 2, 0):
        with contextlib.ExitStack() as stack:
            for _ in range(hogs * machine.CORES):
                hog = spawn(["sha256sum", "/dev/zero"], stdout=subprocess.DEVNULL)
                stack.callback(stack.enter_context(hog).kill)
            _write(runner, cluster, _CROWD)


def _create_collections(cluster: _Scaled, count: int) -> None:
    def create(number: int) -> None:
        cluster.cli("collection", "create", f"small{number}", "--timeout", "60s")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(create, range(count)))


def _measure_sets(runner: Runner, sides: list[tuple[str, Cluster]]) -> None:
    with contextlib.ExitStack() as stack:
        if runner.options.etcd_program:
            sides = [*sides, ("etcd", stack.enter_context(runner.etcd()))]
            _fill(runner, sides[-1][1])
        for _ in runner.rounds():
            for name, cluster in runner.in_turn(sides):
                runner.measure(name, runner.loop, cluster, _CROWD)


def _upgrade(runner: Runner, cluster: _Scaled) -> None:
    cluster.upgrade(runner.options.programs)
    _watch(runner, "upgrade", cluster, lambda: cluster.cli("cluster", "upgrade", "--finish"),
           lambda: _write(runner, cluster, "--operations set --rate 2000"))


def _measure(runner: Runner) -> None:
    options = runner.options
    with contextlib.ExitStack() as outer:
        older = None
        with _Scaled(runner, options.programs) as cluster:
            _watch(runner, "random", cluster, lambda: _fill(runner, cluster))
            sides: list[tuple[str, Cluster]] = [("today", cluster)]
            if options.before:
                older = outer.enter_context(_Scaled(runner, options.before, grows=False))
                # It would take minutes to reach this number by itself.
                older.bench("--collection", "default", "--skip-load", "--keys", _KEYS, "--ranges",
                            round(options.gib * 1400 / 256), "--operations", "set", "--warmup", 0,
                            "--seconds", 0.1)
                _fill(runner, older)
                runner.say(f"the older programs have {len(older.cli('range', 'ls'))} ranges")
                sides.append(("before", older))
            _measure_sets(runner, sides)
            _watch(runner, "noisy", cluster, lambda: _make_noise(runner, cluster))
            _watch(runner, "joining", cluster, cluster.join)
        if older:
            _upgrade(runner, older)
    with _Scaled(runner, options.programs) as cluster:
        _watch(runner, "small", cluster, lambda: _create_collections(cluster, options.collections))
        _watch(runner, "ascending", cluster, lambda: _fill(runner, cluster, ascending=True))


def _report(results: Results) -> str:
    fields = ("ranges", "splits", "merges", "seconds")
    today = results.series("today", RATE)
    return table(
        ("case", "ranges", "splits", "merges", "at rest after, s"),
        ([name, *(cell(results.series(name, field)) for field in fields)]
         for name in _CASES if results.named(name))) + "\n" + table(
        ("256 clients", "sets/s", "us for a set", "errors", "today over this"),
        ([name, cell(results.series(name, RATE)), cell(results.series(name, SERVERS_US)),
          results.errors(name), cell(ratio(today, results.series(name, RATE)))]
         for name in ("today", "before", "etcd") if results.named(name)))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("programs", type=pathlib.Path, help="a folder with rasputind and rasputin")
    add("--before", type=pathlib.Path, help="a folder with a rasputind whose ranges do not grow")
    add("--etcd", action="store_true", help="measures the sets of etcd too, which it builds")
    add("--etcd-program", type=pathlib.Path, help="an etcd to use instead")
    add("--folder", type=pathlib.Path, help="where the run makes its folder")
    for flag, kind, default, sentence in (
            ("--scale", int, 256, "divides all sizes"),
            ("--gib", float, 256, "the data that a store stands for"),
            ("--max-gib", float, 8, "stands for --split-size-max-bytes"),
            ("--collections", int, 1000, "the number of small ones"),
            ("--rounds", int, 3, "how often the sets are measured"),
            ("--seconds", float, 3, "how long each loop of sets lasts")):
        add(flag, type=kind, default=default, help=f"{sentence} (default: {default})")
    parser.set_defaults(keys=_KEYS, warmup=0.5, request_ids=True, quiet_patience=1,
                        fill_seconds=600)
    options = parser.parse_args()
    if options.etcd:
        options.etcd_program = options.etcd_program or builds.etcd()
    network.enter_own_network()
    folder = new_folder(options.folder)
    results = Results(folder / "results.jsonl")
    runner = Runner(options, folder, results)
    with runner.attempt("the run"):
        _measure(runner)
    print(_report(results))
    return int(any("failure" in record for record in results.records))


if __name__ == "__main__":
    sys.exit(main())
