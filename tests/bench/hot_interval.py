#!/usr/bin/python3
"""Measures how soon a hot interval inside a large range is spread. It needs root.

    PYTHONPATH=. tests/bench/hot_interval.py --programs FOLDER

Six nodes run on this machine, which must be quiet, and each gets the same small share of a core.
Three hold one range of cold rows. Then sets saturate 10,000 keys in its middle. They count as
spread once no store holds more than three quarters of them. Copies are slowed so that the whole
range takes as long as 8 GiB at the lowest usual pace. The exit code is 1 after more than a minute.
"""

import argparse
import base64
import collections
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time

from tests.bench import control_groups
from tests.bench.repair import MIB
from tests.harness.nodes import Nodes, spawn
from tests.harness.programs import Programs

_HOT_KEYS = 10_000
_COLD_VALUE_BYTES = 4096
_WHOLE_COPY_SECONDS = 256


def fill_cold(cluster: Nodes, prefix: str, size_mib: int) -> None:
    values = (base64.b64encode(os.urandom(_COLD_VALUE_BYTES * 3 // 4))
              for _ in range(size_mib * MIB // _COLD_VALUE_BYTES))
    rows = (b'{"key":"%s%09d","value":"%s"}\n' % (prefix.encode(), number, value)
            for number, value in enumerate(values))
    cluster.check("kv", "import", "--collection=big", data=b"".join(rows))


def count_hot_keys_before(key: str) -> int:
    return sum(f"bench-{number:010}" < key for number in range(_HOT_KEYS))


def look(cluster: Nodes) -> tuple[str, float]:
    """Describes the ranges, and returns the highest share of the hot keys that a store holds."""
    shares: dict[int, float] = collections.defaultdict(float)
    texts = []
    for one in json.loads(cluster.check("--output=json", "range", "ls", "--collection=big").stdout):
        keys = (count_hot_keys_before(one["end_key"] or "~")
                - count_hot_keys_before(one["start_key"]))
        stores = sorted(replica["store_id"] for replica in one["replicas"])
        for store in stores:
            shares[store] += keys / _HOT_KEYS
        texts.append(f"{keys / _HOT_KEYS:.0%} on " + ",".join(
            f"{store}{'*' * (store == one.get('leader_store_id'))}" for store in stores))
    return "; ".join(texts), max(shares.values())


def measure(cluster: Nodes, options: argparse.Namespace, limits: contextlib.ExitStack) -> float:
    cluster.seeds = range(3)
    cluster.start_cluster()
    cluster.check("collection", "create", "big", f"--split-size-bytes={4 * options.size_mib}MiB")
    cluster.check("plan", "pause")
    bench = cluster.command_line("--timeout=60s", "bench", "--collection=big", "--lean-client",
                                 f"--keys={_HOT_KEYS}", "--warmup=0")
    for prefix in ("a", "z"):
        fill_cold(cluster, prefix, options.size_mib // 2)
    subprocess.run([*bench, "--pipeline", "--operations=get", "--outstanding=1", "--seconds=0.001"],
                   stdout=subprocess.DEVNULL, check=True)
    for node in range(3, 6):
        cluster.start(node)
        cluster.await_page(node, "readyz")
    cluster.check("plan", "resume")
    time.sleep(options.settle_seconds)
    for node in cluster.running():
        limits.enter_context(control_groups.limit_running(cluster.pid(node), options.cores))

    began, shown = time.monotonic(), ""
    with spawn([*bench, "--operations=set", "--skip-load", "--allow-errors", "--outstanding=256",
                "--seconds=3600"], stdout=subprocess.DEVNULL) as load:
        try:
            while True:
                layout, share = look(cluster)
                seconds = time.monotonic() - began
                if layout != shown:
                    print(f"{seconds:3.0f} s: {layout}", flush=True)
                if share <= 0.75 or seconds > options.seconds_max:
                    break
                assert load.poll() is None, "the load has ended"
                shown = layout
                time.sleep(1)
            print(f"{'Spread' if share <= 0.75 else 'NOT spread'} after {seconds:.0f} s.")
            if share > 0.75:
                print(cluster.check("explain", "bench-0000005000", "--collection=big")
                      .stdout.decode(), cluster.check("plan").stdout.decode())
            return seconds
        finally:
            load.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", default="bazel-bin", help="the folder with both programs")
    parser.add_argument("--folder", help="an existing folder for the nodes' data")
    parser.add_argument("--size-mib", type=int, default=512)
    parser.add_argument("--cores", type=float, default=0.15, help="for each node")
    parser.add_argument("--settle-seconds", type=float, default=10, help="before the load begins")
    parser.add_argument("--seconds-max", type=float, default=90)
    options = parser.parse_args()
    flags = [f"--copy-bytes-per-second-max={options.size_mib * MIB // _WHOLE_COPY_SECONDS}"]
    with tempfile.TemporaryDirectory(dir=options.folder) as folder, contextlib.ExitStack() as undo:
        with Nodes(folder, count=6, flags=flags, programs=Programs.of(options.programs)) as cluster:
            seconds = measure(cluster, options, undo)
    sys.exit(int(seconds > 60))


if __name__ == "__main__":
    main()
