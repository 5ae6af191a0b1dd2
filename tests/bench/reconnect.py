#!/usr/bin/python3
"""Has thousands of clients connect at once with TLS, and again after all nodes were killed.

Each is a client of the Go library with a certificate, and sets one key. The exit code is 1 if a set
fails, or if a node ends a connection or exceeds its memory.
"""

import argparse
import json
import pathlib
import resource
import subprocess
import sys
import tempfile

import builds
from clusters import find_program, run
from tests.harness import network
from tests.harness.nodes import Nodes, Process
from tests.harness.programs import Programs

_GO = builds.ROOT / "tests/clients/go/run.sh"


def _burst(title: str, crowd: Process, cluster: Nodes, memory_mib: int) -> bool:
    assert crowd.stdin is not None and crowd.stdout is not None
    crowd.stdin.write(b"\n")
    crowd.stdin.flush()
    outcome = json.loads(crowd.stdout.readline())
    nodes = cluster.running()
    ended = sum(value for node in nodes for series, value in cluster.metrics(node).items()
                if series.startswith("rasputin_connections_limited_total"))
    peak_mib = max(cluster.memory_bytes(node, "VmHWM") for node in nodes) >> 20
    print(f"{title}: {outcome['failed']} failed, the slowest took {outcome['seconds']:.1f} s, "
          f"{ended:.0f} connections ended, peak {peak_mib} MiB {outcome['first_error']}".strip(),
          flush=True)
    return not outcome["failed"] and not ended and peak_mib <= memory_mib


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, default="bazel-bin",
                        help="the folder with rasputind and rasputin")
    parser.add_argument("--clients", type=int, default=5000)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--memory-mib", type=int, default=2048, help="that of each node")
    parser.add_argument("--one-endpoint", action="store_true",
                        help="each client knows one node, as behind a load balancer")
    parser.add_argument("--timeout", default="10s",
                        help="that of a set; raise it if the clients lack processors")
    options = parser.parse_args()
    programs = Programs(*(str(find_program(options.programs, name))
                          for name in ("rasputind", "rasputin")))
    run(_GO, "crowd", "prepare")
    network.enter_own_network()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as folder, Nodes(
            folder, count=options.nodes, flags=[f"--memory-bytes={options.memory_mib}MiB"],
            programs=programs) as cluster:
        cluster.use_tls()
        cluster.start_cluster()
        lists = cluster.endpoints().split(",") if options.one_endpoint else [cluster.endpoints()]
        with subprocess.Popen([str(_GO), "crowd", str(options.clients), options.timeout,
                               str(cluster.certs / "root"), *lists],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as crowd:
            passed = _burst(f"{options.clients} clients connect", crowd, cluster,
                            options.memory_mib)
            for node in cluster.running():
                cluster.kill(node)
            for node in cluster.seeds:
                cluster.start(node)
            # The clients call at once, and do not wait for the nodes to be ready.
            passed &= _burst("they return after a restart", crowd, cluster, options.memory_mib)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
