#!/usr/bin/python3
"""Measures a service's rate alone, beside a migration, and beside a migration that has a limit.

The service makes single sets, and the migration keeps a pipeline of sets full. Both are `rasputin
bench`, as two users with a collection each. The three cases alternate, and their medians count.
The exit code is 1 if the service keeps less than 80% beside the limited migration, or if an
operation fails.
"""

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import Optional

from clusters import find_program
from tests.harness import network
from tests.harness.nodes import Nodes
from tests.harness.programs import Programs

_SHARE_MIN = 0.8
_WARMUP_SECONDS = 2


def _start(cluster: Nodes, user: str, seconds: float, *flags: str) -> "subprocess.Popen[bytes]":
    folder = pathlib.Path(cluster.folder, user)
    return subprocess.Popen(
        [cluster.programs.rasputin, "bench", "--endpoints", cluster.endpoints(), "--output=json",
         f"--certs-dir={folder}", f"--token-file={folder}/token", f"--collection={user}",
         "--operations=set", "--skip-load", f"--warmup={_WARMUP_SECONDS}", f"--seconds={seconds}",
         *flags], stdout=subprocess.PIPE)


def _rate(bench: "subprocess.Popen[bytes]") -> float:
    output = bench.communicate()[0]
    if bench.returncode != 0:
        sys.exit(f"the benchmark has failed: {output.decode()}")
    return float(json.loads(output)["results"][0]["operations_per_second"])


def _measure(cluster: Nodes, limit: Optional[int], seconds: float) -> tuple[float, float]:
    """Returns the rates of both programs. With None there is no migration, and with 0 no limit."""
    if limit is None:
        return _rate(_start(cluster, "service", seconds, "--outstanding=32")), 0
    if limit > 0:
        cluster.check("user", "limit", "migration", f"--operations={limit}", "--wait")
    with _start(cluster, "migration", seconds + 1, "--pipeline") as migration:
        rates = _rate(_start(cluster, "service", seconds, "--outstanding=32")), _rate(migration)
    if limit > 0:
        cluster.check("user", "limit", "migration", "--operations=0", "--wait")
    return rates


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=pathlib.Path, default="bazel-bin",
                        help="the folder with rasputind and rasputin")
    parser.add_argument("--operations", type=int, default=2000, help="the migration's limit")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=10, help="those of one measurement")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    programs = Programs(*(str(find_program(options.programs, name))
                          for name in ("rasputind", "rasputin")))
    cases = {"alone": None, "beside a migration": 0, "beside a limited one": options.operations}
    network.enter_own_network()
    with tempfile.TemporaryDirectory() as folder, Nodes(
            folder, count=options.nodes, flags=["--memory-bytes=1GiB"],
            programs=programs) as cluster:
        cluster.use_tls()
        cluster.start_cluster()
        for user in ("service", "migration"):
            cluster.check("collection", "create", user)
            cluster.check("credential", "create", user, f"--allow=read,write:{user}",
                          f"--out={folder}/{user}")
        rounds = [{name: _measure(cluster, limit, options.seconds) for name, limit in cases.items()}
                  for _ in range(options.rounds)]
    service, migration = ({name: statistics.median(rates[name][who] for rates in rounds)
                           for name in cases} for who in (0, 1))
    for name in cases:
        print(f"{name}: the service has {service[name]:,.0f} sets/s "
              f"({service[name] / service['alone']:.0%}), the migration {migration[name]:,.0f}")
    return 0 if service["beside a limited one"] >= _SHARE_MIN * service["alone"] else 1


if __name__ == "__main__":
    sys.exit(main())
