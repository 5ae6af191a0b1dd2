#!/usr/bin/python3
"""Checks that nodes endure more data than memory. It needs root for its control groups.

cold:    Each node has ten times its memory in data, and each read of a table takes a millisecond.
         No call may fail, no lease may be lost, and no leader may change.
growth:  Writes at full speed fill a collection, on nodes with 512 MiB, 2 GiB and no limit. No
         second may pass without a write, and there must be splits and compactions.
overload: Equal nodes with a quarter of a core each get more writes than they can take, for ten
         minutes. None may hand over a leadership for sickness.
rewrite: One node with 4 million keys takes random sets, and is killed. The load prints the bytes
         written for a user's byte, and the time until the node serves again.

The exit code is 0 if that holds and no node was killed, 1 if not, and 2 if the load cannot run.
"""

import argparse
import concurrent.futures
import contextlib
import math
import pathlib
import shutil
import sys
import time

import builds
from clusters import Failure, Json, Rasputin
from results import RATE, Results, number
from runner import LOADS, Runner, new_folder
from slow_disk import SlowDisk

_MIB = 1 << 20
_GIB = 1 << 30
_COLD_MEMORY_BYTES = 512 * _MIB
_COLD_VALUE_BYTES = 4096  # Large values let the nodes be filled in two minutes.
_COLD_RANGES = 40
_GROWTH_KEYS = 14_000_000
_GROWTH_LOOPS = 60
# This is what a key takes in the tables, with the older values that await a compaction.
_GROWTH_BYTES_PER_KEY = 440
_NAMED_GAP_SECONDS = 0.8
_REWRITTEN_KEYS = 4_000_000
_SET_BYTES = 16 + 256  # These are a key and its value.
_SETS = 'rasputin_requests_total{method="KvService/Set",code="0"}'
_LOSSES = ("lease-ended", "support-lost", "abdicated", "stepped-down")


def _print_loop(name: str, result: Json) -> None:
    print(f"{name:>6}: {number(result[RATE]):>7}/s, p99 {number(result['p99_ms']):>5} ms, "
          f"{result['ranges']} ranges, {result['errors']} errors", result["first_error"][:120],
          flush=True)


def _last_ranges(result: Json) -> int:
    return int(result.get("rounds", [result])[-1].get("ranges", 1))


class Trial:
    """Runs loops on a cluster while it watches the nodes, and collects what went wrong."""

    def __init__(self, runner: Runner, nodes: int = 3) -> None:
        self.runner = runner
        self.cluster: Rasputin = runner.rasputin(nodes=nodes)
        self.faults: list[str] = []
        self.progress: list[float] = []  # At these times, more sets had been answered.
        self.compactions = 0  # Those that end between two samples of a node count as one.
        self._tables: list[set[pathlib.Path]] = [set() for _ in self.cluster.nodes]
        self._sets = [0.0 for _ in self.cluster.nodes]
        self._peak_bytes = [0 for _ in self.cluster.nodes]

    def reserve(self, node_bytes: float) -> None:
        """Refuses unless the disk has room for so much on each node, and for its log."""
        needed, free = 3 * (node_bytes + _GIB), shutil.disk_usage(self.runner.folder).free
        if free < needed:
            raise Failure(f"{needed / 1e9:.1f} GB must be free, but {free / 1e9:.1f} GB are; "
                          "change --folder or lower --scale")

    def table_bytes(self) -> int:
        """Returns the size of the first node's tables at the last sample."""
        total = 0
        for table in self._tables[0]:
            with contextlib.suppress(FileNotFoundError):  # A compaction has removed it.
                total += table.stat().st_size
        return total

    def _sample(self, node: int) -> None:
        with contextlib.suppress(Failure, OSError):  # The verdict names a dead node.
            tables = set(self.cluster.data(node).glob("state/*.sst"))
            self.compactions += not self._tables[node] <= tables  # They remove their input.
            self._tables[node] = tables
            self._peak_bytes[node] = max(self._peak_bytes[node], self.cluster.peak_bytes(node))
            if (sets := self.cluster.metrics([node]).get(_SETS, 0)) > self._sets[node]:
                self._sets[node] = sets
                self.progress.append(time.monotonic())

    def loop(self, name: str, flags: str, rounds: int = 1) -> Json:
        """Prints and returns the result, which is empty if nothing succeeded."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            load = pool.submit(self.runner.loop, self.cluster, flags, rounds)

            def watch(node: int) -> None:  # A node that is slow to answer must not hide the others.
                while concurrent.futures.wait([load], timeout=0.2).not_done:
                    self._sample(node)
            list(pool.map(watch, self.cluster.nodes))
        try:
            result = load.result()
        except Failure as error:
            self.faults.append(f"{name}: {error}")
            return {}
        self.runner.results.add(name, 1, result)
        for count, one in enumerate(result.get("rounds", []), 1):
            _print_loop(f"{count * self.runner.options.seconds:g} s", one)
        _print_loop(name, {**result, "ranges": _last_ranges(result)})
        print(f"        The first node has {self.table_bytes() / _MIB:.0f} MiB of tables.")
        return result

    def judge_nodes(self) -> None:
        for node in self.cluster.nodes:
            self._sample(node)
        for node, peak in enumerate(self._peak_bytes):
            limit, code = self.cluster.memory_bytes.get(node), self.cluster.ended(node)
            fate = {None: "lives", -9: "was killed"}.get(code, f"ended with {code}")
            print(f"Node {node} {fate}. Its resident memory reached {peak / _MIB:.0f} MiB"
                  + (f" of {limit // _MIB}." if limit else ", without a limit."))
            if code is not None:
                self.faults.append(f"node {node} {fate}")
            if limit and peak > limit:
                self.faults.append(f"node {node} exceeded its memory")


def _leaders(cluster: Rasputin) -> dict[int, int]:
    return {one["range_id"]: one.get("leader_store_id") for one in cluster.cli("range", "ls")}


def _losses(cluster: Rasputin) -> dict[str, float]:
    metrics = cluster.metrics()
    return {kind: metrics[f'rasputin_protocol_events_total{{type="{kind}"}}'] for kind in _LOSSES}


def _cold(trial: Trial, scale: float) -> None:
    runner, cluster = trial.runner, trial.cluster
    keys = math.ceil(scale * 10 * _COLD_MEMORY_BYTES / _COLD_VALUE_BYTES)
    trial.reserve(1.1 * keys * _COLD_VALUE_BYTES)
    cluster.memory_bytes = dict.fromkeys(cluster.nodes, _COLD_MEMORY_BYTES)
    disk = SlowDisk(cluster)
    data = f"--keys {keys} --value-size {_COLD_VALUE_BYTES}"
    with cluster:
        try:
            print(f"Each node gets {keys * _COLD_VALUE_BYTES / _MIB:.0f} MiB of data and "
                  f"{_COLD_MEMORY_BYTES // _MIB} MiB of memory.", flush=True)
            runner.fill(cluster, f"--pipeline {data} --ranges {_COLD_RANGES}")
            cluster.cli("plan", "pause")  # From now on, no leader changes on purpose.
            runner.await_compactions()
            time.sleep(1)
            leaders, losses = _leaders(cluster), _losses(cluster)
            with disk.switched_on():
                for load in ("get", "scan", "cas", "txn"):
                    result = trial.loop(load, f"--operations {load} --outstanding 64 {data}")
                    if result.get("errors"):
                        trial.faults.append(f"{load}: {result['errors']} errors")
            now = _leaders(cluster)
            counts = {kind: count - losses[kind] for kind, count in _losses(cluster).items()}
            counts["new leaders"] = sum(now.get(one, was) != was for one, was in leaders.items())
            print(", ".join(f"{kind}: {count:.0f}" for kind, count in counts.items()))
            if any(counts.values()):
                trial.faults.append("a lease was lost or a leader changed")
        except Failure as error:
            trial.faults.append(str(error))
        trial.judge_nodes()


def stalls(times: list[float]) -> tuple[int, float]:
    """Returns the whole seconds between these moments of progress, and the longest gap."""
    gaps = [later - earlier for earlier, later in zip(times, times[1:])]
    return sum(map(int, gaps)), max(gaps)


def _growth(trial: Trial, scale: float) -> None:
    cluster = trial.cluster
    # Random sets among so many keys add ever fewer new ones, so the size is bounded at any speed.
    keys = math.ceil(scale * _GROWTH_KEYS)
    trial.reserve(keys * _GROWTH_BYTES_PER_KEY)
    cluster.memory_bytes = {0: 512 * _MIB, 1: 2 * _GIB}
    with cluster:
        # The smallest node begins as the leader, which has the most to do.
        first, = cluster.cli("range", "ls", "--collection", "default")
        cluster.cli("lease", "transfer", first["range_id"], cluster.store_ids()[0])
        began = time.monotonic()
        ranges = _last_ranges(trial.loop("all", f"{LOADS['pipelined set']} --keys {keys}",
                                         math.ceil(scale * _GROWTH_LOOPS)))
        times = [began, *trial.progress, time.monotonic()]
        seconds, longest = stalls(times)
        for earlier, later in zip(times, times[1:]):
            if later - earlier >= _NAMED_GAP_SECONDS:
                print(f"At {earlier - began:.0f} s, no set was seen for {later - earlier:.1f} s.")
        print(f"There were {ranges - 1} splits, {trial.compactions} compactions or more, and "
              f"{seconds} s without progress. The longest gap seen was {longest:.1f} s.")
        _print_sickness(cluster)
        if seconds:
            trial.faults.append(f"{seconds} s without progress")
        if ranges == 1 or not trial.compactions:
            trial.faults.append("the load met no split or no compaction")
        trial.judge_nodes()


def _overload(trial: Trial, scale: float) -> None:
    cluster = trial.cluster
    trial.reserve(_REWRITTEN_KEYS * _GROWTH_BYTES_PER_KEY)
    cluster.cores = 0.25
    with cluster:
        trial.loop("all", f"{LOADS['pipelined set']} --keys {_REWRITTEN_KEYS}",
                   math.ceil(scale * _GROWTH_LOOPS))
        if _print_sickness(cluster):
            trial.faults.append("an overloaded node counted as sick")
        trial.judge_nodes()


def _print_sickness(cluster: Rasputin) -> float:
    """Returns the number of handovers."""
    metrics = cluster.metrics()
    handovers = metrics.get("rasputin_sick_handovers_total", 0)
    print(f"There were {handovers:.0f} handovers for sickness, and writes were paced for "
          f"{metrics.get('rasputin_debt_paced_seconds_total', 0):.0f} s.")
    return handovers


def _written_bytes(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/io").read_text().partition("wchar:")[2].split()[0])


def _rewrite(trial: Trial, scale: float) -> None:
    runner, cluster = trial.runner, trial.cluster
    data = f"--keys {math.ceil(scale * _REWRITTEN_KEYS)}"
    with cluster:
        runner.fill(cluster, f"--pipeline {data}")
        runner.await_compactions()
        written, sets = _written_bytes(cluster.pids[0]), cluster.metrics().get(_SETS, 0)
        trial.loop("all", f"{LOADS['pipelined set']} {data}", 6)
        runner.await_compactions()  # So postponed work counts too.
        written = _written_bytes(cluster.pids[0]) - written
        user_bytes = (cluster.metrics()[_SETS] - sets) * _SET_BYTES
        cluster.kill(0)
        began = time.monotonic()
        cluster.start(0)
        cluster.await_readiness()
        cluster.cli("kv", "set", "bench-0", "again")
        print(f"The node wrote {written / user_bytes:.1f} bytes for a user's byte, and served "
              f"{time.monotonic() - began:.1f} s after its start.")


def main() -> int:
    loads = {"cold": _cold, "growth": _growth, "overload": _overload, "rewrite": _rewrite}
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("load", choices=loads)
    add("--programs", type=pathlib.Path, help="a folder with rasputind and rasputin")
    add("--folder", type=pathlib.Path, help="where the run makes its folder")
    add("--seconds", type=float, default=10, help="the length of a loop (default: 10)")
    add("--scale", type=float, default=1, help="multiplies the keys, and the loops of growth")
    add("--server-flag", action="append", default=[], help="a flag for rasputind")
    parser.set_defaults(keys=0, warmup=0, fill_seconds=600, request_ids=True)
    options = parser.parse_args()
    if not (0 < options.seconds < math.inf and 0 < options.scale < math.inf):
        parser.error("--seconds and --scale must be numbers above 0")
    options.programs = options.programs or builds.rasputin()
    folder = new_folder(options.folder)
    trial = Trial(Runner(options, folder, Results(folder / "results.jsonl")),
                  nodes=1 if options.load == "rewrite" else 3)
    loads[options.load](trial, options.scale)
    print(f"FAILED: {'; '.join(trial.faults)}" if trial.faults else "PASSED")
    return int(bool(trial.faults))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Failure, OSError) as error:
        print(f"endurance.py: {error}", file=sys.stderr)
        sys.exit(2)
