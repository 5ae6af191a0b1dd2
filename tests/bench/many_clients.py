#!/usr/bin/python3
"""Measures what request ids cost with many clients, in about seven minutes on an idle machine.

    tests/bench/many_clients.py --programs bazel-bin               # the five goals
    tests/bench/many_clients.py --programs bazel-bin --before DIR  # a set's cost beside DIR's

Three nodes are added up. Sets have 256 bytes, and 256 are under way. Each connection is a client.
The loops of a comparison take turns, and a ratio is the median of the rounds' ratios.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Callable, Iterator, Mapping

import builds
import machine
from clusters import HOST, Cluster, Failure, Rasputin, find_program, run
from results import table

Costs = dict[str, list[float]]
_MANY = "--connections 256 --request-ids"
_FEW = "--connections 4 --request-ids"
_WITHOUT_IDS = "--connections 256"


class Valkey(Cluster):
    """Has a primary and two replicas. A set waits until it is on two disks."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._bin = builds.valkey()
        super().__init__("valkey", self._bin / "valkey-cli", folder, 3)

    def _command(self, node: int) -> list[str]:
        self.data(node).mkdir(exist_ok=True)
        follows = f"--replicaof {HOST} {self.client_ports[0]}" if node else ""
        return [str(self._bin / "valkey-server"), "--dir", str(self.data(node)), "--save", "", *(
            f"--bind {HOST} --port {self.client_ports[node]} --appendonly yes --appendfsync always "
            f"--auto-aof-rewrite-percentage 0 --repl-diskless-sync no {follows}").split()]

    def _info(self, node: int) -> str:
        return run(self.client, "-h", HOST, "-p", self.client_ports[node], "INFO", "everything")

    def _initialise(self) -> None:
        self.wait_until("the replicas", lambda: all(
            line in self._info(node) for node in (1, 2)
            for line in ("master_link_status:up", "aof_rewrite_in_progress:0")))

    def _sets(self) -> int:
        return int(self._info(0).partition("cmdstat_set:calls=")[2].partition(",")[0] or 0)

    def set_us(self, seconds: float) -> float:
        before = self._sets()
        with machine.cores_of(self.pids) as used:
            run(self._bin / "valkey-benchmark", *(
                f"-h {HOST} -p {self.client_ports[0]} -q -c 256 -P 2 -r 100000 -d 256 "
                f"-n {int(60_000 * seconds)} -- SET key:__rand_int__ __data__ ; WAITAOF 1 1 0"
            ).split())
        return float(1e6 * used["servers_cores"] * used["seconds"] / (self._sets() - before))


class Trial:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path) -> None:
        self.options = options
        self.folder = folder

    @contextlib.contextmanager
    def cluster(self, programs: pathlib.Path, ranges: int = 1) -> Iterator[Rasputin]:
        with Rasputin(programs, self.folder, flags=["--autopilot=false"],
                      client=find_program(self.options.programs, "rasputin")) as cluster:
            self.set_us(cluster, f"--ranges {ranges} --seconds 0.2 --warmup 0", timed=False)
            yield cluster

    def set_us(self, cluster: Rasputin, flags: str, timed: bool = True) -> float:
        if timed:
            flags += f" --seconds {self.options.seconds} --warmup {self.options.seconds / 3:.2f}"
        if "--outstanding" not in flags:
            flags += " --outstanding 256"
        result = cluster.bench(*"--operations set --collection default --skip-load --lean-client "
                               f"{flags}".split())["results"][0]
        if result["errors"]:
            raise Failure(f"sets have failed: {result['rounds'][0]['first_error']}")
        return float(result["servers_us_per_operation"])

    def interleave(self, loops: Mapping[str, Callable[[], float]], rounds: int) -> Costs:
        costs: Costs = {name: [] for name in loops}
        for number in range(rounds):
            for name in list(loops)[::-1 if number % 2 else 1]:
                costs[name].append(loops[name]())
                print(f"{name}: {costs[name][-1]:.1f} us", file=sys.stderr, flush=True)
        return costs

    def one_range(self) -> Costs:
        with self.cluster(self.options.programs) as cluster, Valkey(self.folder) as valkey:
            return self.interleave({"with ids": lambda: self.set_us(cluster, _MANY),
                                    "without ids": lambda: self.set_us(cluster, _WITHOUT_IDS),
                                    "Valkey": lambda: valkey.set_us(self.options.seconds)},
                                   self.options.rounds)

    def many_ranges(self) -> Costs:
        """Each loop has new clients, so a long warm-up lets most of them meet most ranges."""
        seconds = self.options.seconds
        warmed = f"{_MANY} --seconds {seconds} --warmup {6 * seconds:.2f}"
        with self.cluster(self.options.programs, self.options.ranges) as cluster:
            return self.interleave({"4 clients": lambda: self.set_us(cluster, _FEW),
                                    "256 clients": lambda: self.set_us(cluster, warmed, False)},
                                   (self.options.rounds + 1) // 2)

    def split_ms(self, cluster: Rasputin) -> float:
        """Returns the most time that a node's event loop takes in the half second of a split."""
        self.set_us(cluster, "--connections 1000 --outstanding 1000 --request-ids --warmup 0 "
                             f"--seconds {4 * self.options.seconds}", timed=False)
        time.sleep(1)  # The nodes close the connections.
        before = [_loop_ms(pid) for pid in cluster.pids]
        cluster.cli("range", "split", "c", "--timeout", "60s")
        time.sleep(0.5)  # The followers apply it after the answer.
        return max(_loop_ms(pid) - then for pid, then in zip(cluster.pids, before))

    def goals(self) -> str:
        with self.cluster(self.options.programs) as cluster:
            kept, split = _outcomes_kept(cluster), self.split_ms(cluster)
        one, many = self.one_range(), self.many_ranges()
        return table(("figure", "measured", "us", "reach", "beyond"), [
            ["outcomes kept for a client with one open call", str(kept), "", "2", "1"],
            ["256 clients: cost with ids over without",
             *_ratio(one["with ids"], one["without ids"]), "1.3", "1.1"],
            ["the same: cost over Valkey", *_ratio(one["with ids"], one["Valkey"]), "1.3", "1.0"],
            [f"{self.options.ranges:,} ranges: cost of 256 clients over 4",
             *_ratio(many["256 clients"], many["4 clients"]), "1.4", "1.25"],
            ["split after 1,000 clients: loop's processor time, ms",
             f"{split:.1f}", "", "20", "5"]])

    def comparison(self) -> str:
        rows = []
        with self.cluster(self.options.programs) as now, self.cluster(self.options.before) as old:
            for title, flags in (("4 clients without ids", "--connections 4"), ("4 clients", _FEW),
                                 ("256 clients without ids", _WITHOUT_IDS), ("256 clients", _MANY)):
                costs = self.interleave({"now": functools.partial(self.set_us, now, flags),
                                         "before": functools.partial(self.set_us, old, flags)},
                                        self.options.rounds)
                rows.append([title, *_ratio(costs["now"], costs["before"])])
        return table(("a set's cost in one range", "now over before", "us"), rows)


def _ratio(above: list[float], below: list[float]) -> tuple[str, str]:
    ratios = [one / other for one, other in zip(above, below)]
    return (f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})",
            f"{statistics.median(above):.1f} / {statistics.median(below):.1f}")


def _loop_ms(pid: int) -> float:
    """The executors and the log's writer run the turns."""
    total_ns = 0
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
            if (task / "comm").read_text().startswith(("executor-", "log-writer")):
                total_ns += int((task / "schedstat").read_text().split()[0])
    return total_ns / 1e6


def _outcomes_kept(cluster: Rasputin) -> int:
    """Counts the repeats that get an answer, after more sets than a client has slots."""
    from tests.harness.callers import Caller  # It reads the protos below the working directory.
    ids = [{"client_id": 7, "sequence": number, "acked_below": number,
            "issued_at_ms": int(time.time() * 1000)} for number in range(1, 1101)]
    with contextlib.closing(Caller(cluster.endpoints[0])) as caller:
        for one in ids:
            caller.ok("KvService/Set", key=b"k", request_id=one)
        return sum(caller.call("KvService/Set", key=b"k", request_id=one).code == "OK"
                   for one in ids)


def main() -> None:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=path, required=True, help="the folder of the programs")
    parser.add_argument("--before", type=path, help="the folder of a rasputind to compare with")
    parser.add_argument("--folder", type=path, help="where the nodes keep their data meanwhile")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=10, help="the length of a loop")
    parser.add_argument("--ranges", type=int, default=1000)
    options = parser.parse_args()
    os.chdir(builds.ROOT)
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        trial = Trial(options, pathlib.Path(folder))
        try:
            print(trial.comparison() if options.before else trial.goals())
        except Failure as failure:
            sys.exit(str(failure))


if __name__ == "__main__":
    main()
