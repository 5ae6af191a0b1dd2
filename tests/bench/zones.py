#!/usr/bin/python3
"""Measures reads in three zones that are 30 ms apart. It needs root, and about three minutes.

    tests/bench/zones.py --programs bazel-bin [--library FOLDER] [--no-preference]

Each zone has two nodes, and the collection has twelve ranges. First, clients in each zone make
stale reads. Then a client in zone a makes linearizable gets, while that zone's nodes are killed and
started again. The clients use the Python library with its defaults.
"""

import argparse
import concurrent.futures
import contextlib
import importlib
import json
import math
import random
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Iterator, NamedTuple, Optional, Sequence

import builds
from results import table
from tests.harness.nodes import Nodes, spawn
from tests.harness.programs import Programs
from tests.harness.waiting import until
from zone_network import ZoneNetwork, address

_ZONES = "abc"
_NODES = range(6)
_ROUND_TRIP = 0.030
_KEYS = [f"k{number:02}" for number in range(12)]
_STALENESS_SECONDS = 5
_WARM_UP_SECONDS = 3
_PHASE_SECONDS = 10
_RETURN_SECONDS = 30


class Get(NamedTuple):
    began: float
    seconds: float  # It is infinite if the get has failed.


def _run_clients(library: str, endpoints: list[list[str]], staleness: Optional[float],
                 seconds: float) -> list[Get]:
    """Runs a client for each list of endpoints. Together they make up to 100 gets a second."""
    sys.path.insert(0, library)
    sys.path.append(str(builds.ROOT / "tests/system/examples/stand_ins"))  # For what Debian lacks.
    rasputin = importlib.import_module("rasputin")
    print(flush=True)
    start = time.monotonic() + _WARM_UP_SECONDS

    def run(own: list[str]) -> list[Get]:
        gets = []
        with rasputin.Client(own) as client:
            while (began := time.monotonic()) < start + seconds:
                try:
                    found = client.get(random.choice(_KEYS), staleness=staleness)
                except rasputin.RasputinError:
                    found = None
                gets.append(Get(began, time.monotonic() - began if found else math.inf))
                time.sleep(max(began + len(endpoints) / 100 - time.monotonic(), 0))
        return gets
    with concurrent.futures.ThreadPoolExecutor(len(endpoints)) as pool:
        return [get for gets in pool.map(run, endpoints) for get in gets if get.began >= start]


def _figures(times: Sequence[float]) -> list[object]:
    ranked = sorted(times)
    return [len(ranked), ranked.count(math.inf),
            *(f"{1000 * ranked[int(share * (len(ranked) - 1))]:.1f}" for share in (0.5, 0.99, 1)),
            f"{statistics.mean(one >= _ROUND_TRIP for one in ranked):.1%}"]


class Trial:
    """Node N is in zone N // 2."""

    def __init__(self, network: ZoneNetwork, nodes: Nodes, library: str) -> None:
        self._network, self._nodes, self._library = network, nodes, library
        nodes.hosts = [address(*divmod(node, 2)) for node in _NODES]
        self._all = [nodes.endpoint(node) for node in _NODES]
        self.rows: list[list[object]] = []

    def _start(self, node: int) -> None:
        self._nodes.start(node, flags=["--tls=off", f"--locality=zone={_ZONES[node // 2]}"],
                          prefix=self._network.entry(node // 2))

    def _do(self, command: str) -> bytes:
        return self._nodes.check(*command.split(), endpoints=self._all[-1]).stdout

    def _is_at_rest(self) -> bool:
        plan = json.loads(self._do("plan --output=json"))
        return all(one["outcome"] in ("done", "failed") for one in plan["decisions"])

    def set_up(self, prefers: bool) -> None:
        for node in _NODES:
            self._start(node)
        self._nodes.initialize()
        if prefers:
            self._do("collection update default --prefer-leaders zone=a")
        for key in _KEYS:
            self._do(f"kv set {key} value")
        for key in _KEYS[1:]:
            self._do(f"range split {key}")
        time.sleep(70)  # A range rests for a minute between two moves for balance.
        until(self._is_at_rest, "the end of all moves")

    @contextlib.contextmanager
    def _clients(self, zone: int, endpoints: list[list[str]], staleness: Optional[float],
                 seconds: float) -> Iterator[list[Get]]:
        """The block begins with the clients' warm-up. The list is filled after it."""
        order = json.dumps([self._library, endpoints, staleness, seconds])
        command = [*self._network.entry(zone), sys.executable, "-B", __file__, "--clients", order]
        with spawn(command, stdout=subprocess.PIPE) as process:
            assert process.stdout is not None
            process.stdout.readline()
            gets: list[Get] = []
            yield gets
            gets += sorted(Get(*one) for one in json.load(process.stdout))

    def measure_stale_reads(self) -> None:
        def measure(zone: int, local: bool) -> list[object]:
            lists = [[self._all[2 * zone + i % 2]] if local else self._all for i in range(8)]
            with self._clients(zone, lists, _STALENESS_SECONDS, _PHASE_SECONDS) as gets:
                pass
            return [f"stale, zone {_ZONES[zone]}, {'one local' if local else 'all'} endpoint(s)",
                    *_figures([get.seconds for get in gets])]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for local in (False, True):
                self.rows += pool.map(measure, range(3), [local] * 3)

    def measure_commands(self) -> None:
        local = self._all[-1:]
        for command, endpoints in (("get k00", local), ("get k00", self._all),
                                   ("scan --limit=1", local)):
            times = []
            for _ in range(20):
                began = time.monotonic()
                self._nodes.check("kv", *command.split(), "--stale=1h",
                                  endpoints=",".join(endpoints))
                times.append(time.monotonic() - began)
            self.rows.append([f"`kv {command} --stale`, zone c, {len(endpoints)} endpoint(s)",
                              *_figures(times)[:-1], ""])

    def _seconds_until_return(self, restarted_ms: float) -> Optional[float]:
        decisions = json.loads(self._do("plan --output=json"))["decisions"]
        return max((seconds for one in decisions if "prefers leaders" in one["reason"]
                    and (seconds := (one["at_ms"] - restarted_ms) / 1000) > 0), default=None)

    def measure_loss(self) -> Optional[float]:
        """Returns how long after the restart the last leader was brought back, if any was."""
        with self._clients(0, [self._all] * 4, None, 3 * _PHASE_SECONDS + _RETURN_SECONDS) as gets:
            time.sleep(_WARM_UP_SECONDS + _PHASE_SECONDS)
            lost = time.monotonic()
            for node in (0, 1):
                self._nodes.kill(node)
            time.sleep(_PHASE_SECONDS)
            back, back_ms = time.monotonic(), 1000 * time.time()
            for node in (0, 1):
                self._start(node)
        edges = [0, lost, back, back + _RETURN_SECONDS, math.inf]
        phases = ("before the loss", "during it", f"{_RETURN_SECONDS} s from the restart", "after")
        for phase, start, end in zip(phases, edges, edges[1:]):
            self.rows.append([f"linearizable, zone a, {phase}",
                              *_figures([get.seconds for get in gets if start <= get.began < end])])
        return self._seconds_until_return(back_ms)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", help="a folder like bazel-bin; by default they are built")
    parser.add_argument("--library", default=str(builds.ROOT / "client/python/src"))
    parser.add_argument("--no-preference", action="store_true")
    parser.add_argument("--clients", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.clients:
        json.dump(_run_clients(*json.loads(options.clients)), sys.stdout)
        return
    programs = Programs.of(options.programs or builds.rasputin())
    network = ZoneNetwork(len(_ZONES), 2, _ROUND_TRIP)
    with (tempfile.TemporaryDirectory() as folder,
          Nodes(folder, count=len(_NODES), programs=programs) as nodes):
        trial = Trial(network, nodes, options.library)
        trial.set_up(not options.no_preference)
        trial.measure_stale_reads()
        trial.measure_commands()
        returned = trial.measure_loss()
    print(table(["reads", "count", "failed", "median ms", "p99 ms", "longest ms", "30 ms or more"],
                trial.rows))
    if returned is not None:
        print(f"The last leader returned {returned:.1f} s after the restart.")


if __name__ == "__main__":
    main()
