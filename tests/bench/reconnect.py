#!/usr/bin/python3
"""Has thousands of clients with certificates call at the same moment, through faults of the nodes.

The phases are: `connect`, in which the clients are new; `kill` and `pause` of the leader; and
`restart` of all nodes. The clients call as soon as a fault begins, and twice more while it lasts.
The exit code is 1 if a set fails, or if a node ends a connection or exceeds its memory.

Each process is a `run.sh crowd COUNT SECONDS CERTS_DIR ENDPOINTS...` of tests/clients. Its clients
take the lists of endpoints in turn, and have the default timeouts if SECONDS is 10. It prints a
line when it is ready. For each number in its input, every client makes so many sets at once. It
then prints the number of failures, the seconds until the last set ended, and the first error.
"""

import argparse
import contextlib
import json
import os
import pathlib
import resource
import signal
import sys
import tempfile
from typing import Iterator

from clusters import find_program
from library_programs import LibraryProgram, prepare
from tests.harness import network
from tests.harness.nodes import Nodes
from tests.harness.programs import Programs
from tests.harness.waiting import until

_PHASES = ("connect", "kill", "pause", "restart")
_BURSTS = 3


def _connections_made() -> int:
    """Counts those of the whole network namespace."""
    lines = pathlib.Path("/proc/net/snmp").read_text().splitlines()
    names, values = (line.split() for line in lines if line.startswith("Tcp:"))
    return int(values[names.index("PassiveOpens")])


def _leader(cluster: Nodes) -> int:
    def listed(*words: str) -> list[dict[str, object]]:
        return list(json.loads(cluster.check("--output=json", *words).stdout))
    leader = until(lambda: listed("range", "ls", "--collection=default")[0]["leader_store_id"])
    ids = {store["client_address"]: store["store_id"] for store in listed("store", "ls")}
    return next(node for node in cluster.seeds if ids[cluster.endpoint(node)] == leader)


@contextlib.contextmanager
def _fault(phase: str, cluster: Nodes) -> Iterator[None]:
    leader = _leader(cluster)
    if phase == "kill":
        cluster.kill(leader)
    elif phase == "pause":
        cluster.process(leader).send_signal(signal.SIGSTOP)
    elif phase == "restart":
        for node in cluster.seeds:
            cluster.kill(node)
        for node in cluster.seeds:
            cluster.start(node)
    yield
    if phase == "kill":
        cluster.start(leader)
    cluster.process(leader).send_signal(signal.SIGCONT)
    cluster.await_page(leader, "readyz")


def _measure(phase: str, crowds: list[LibraryProgram], cluster: Nodes,
             options: argparse.Namespace) -> bool:
    outcomes = []
    with _fault(phase, cluster):
        before = _connections_made()
        for _ in range(_BURSTS):
            for crowd in crowds:
                crowd.tell(options.calls)
            outcomes += [crowd.hear() for crowd in crowds]
        made = _connections_made() - before
    failed = sum(int(words[0]) for words in outcomes)
    nodes = cluster.running()
    ended = sum(value for node in nodes for series, value in cluster.metrics(node).items()
                if series.startswith("rasputin_connections_limited_total"))
    peak_mib = max(cluster.memory_bytes(node, "VmHWM") for node in nodes) >> 20
    print(f"{phase}: {failed} of {_BURSTS * options.clients * options.calls} failed, the slowest "
          f"burst took {max(float(words[1]) for words in outcomes):.1f} s, {made} connections made "
          f"and {ended:.0f} ended, peak {peak_mib} MiB, load {os.getloadavg()[0]:.0f}",
          flush=True)
    for crowd, (count, _, *error) in zip(crowds * _BURSTS, outcomes):
        if error:
            print(f"  {count} in {crowd.language}:", *error, flush=True)
    return not failed and not ended and peak_mib <= options.memory_mib


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=pathlib.Path, default="bazel-bin",
                        help="the folder with rasputind and rasputin")
    parser.add_argument("--clients", type=int, default=5000, help="those of all processes")
    parser.add_argument("--processes", nargs="+", choices=("go", "python", "node", "java"),
                        default=["go"], help="the language of each")
    parser.add_argument("--calls", type=int, default=1, help="those of each client in a burst")
    parser.add_argument("--phases", nargs="+", choices=_PHASES, default=_PHASES)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--memory-mib", type=int, default=2048, help="that of each node")
    parser.add_argument("--one-endpoint", action="store_true",
                        help="each client knows one node; this leaves out kill and pause")
    parser.add_argument("--timeout", type=lambda text: int(text.removesuffix("s")), default=10,
                        help="the seconds of a set; raise it if the clients lack processors")
    options = parser.parse_args()
    if options.one_endpoint or options.nodes < 3:
        options.phases = [phase for phase in options.phases if phase not in ("kill", "pause")]
    return options


def main() -> int:
    options = _options()
    programs = Programs(*(str(find_program(options.programs, name))
                          for name in ("rasputind", "rasputin")))
    prepare(options.processes, "crowd")
    network.enter_own_network()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as folder, Nodes(
            folder, count=options.nodes, flags=[f"--memory-bytes={options.memory_mib}MiB"],
            programs=programs) as cluster, contextlib.ExitStack() as stack:
        cluster.use_tls()
        cluster.start_cluster()
        lists = cluster.endpoints().split(",") if options.one_endpoint else [cluster.endpoints()]
        crowds = [stack.enter_context(LibraryProgram(
            language, "crowd", (options.clients + number) // len(options.processes),
            options.timeout, cluster.certs / "root", *lists))
            for number, language in enumerate(options.processes)]
        for crowd in crowds:
            crowd.hear()
        passed = [_measure(phase, crowds, cluster, options) for phase in options.phases]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
