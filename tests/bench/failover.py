#!/usr/bin/python3
"""Measures the seconds without a write after the loss of a leader, beside etcd.

README.md has the method. The exit code is 1 after a stale read, or a failed write to Rasputin.

The load comes from a `run.sh failover SYSTEM CERTS_DIR` of tests/clients for each language. For
each fault, that program takes four lines, and answers each with one:

1. KEY ENDPOINTS VICTIM: It makes new clients, which write and read the key. It answers after 100
   writes. One of the readers knows only the endpoint VICTIM.
2. An empty line: The measurement begins.
3. KEY...: The fault has begun. It writes each key once, waits for two more writes of its own key,
   and answers with the longest time between two of those, and the seconds that the other keys took.
4. An empty line: It closes the clients, and counts its failed writes, reads and stale reads.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import json
import pathlib
import random
import shutil
import signal
import statistics
import sys
import tempfile
import time
import traceback
from typing import Any, Iterator, Optional

import builds
from clusters import Failure, find_program
from library_programs import LibraryProgram, prepare
from results import table
from switched_network import CLIENTS, SwitchedNetwork
from tests.harness.network import LOOPBACK
from tests.harness.nodes import Nodes, Process, spawn
from tests.harness.programs import Programs
from tests.harness.waiting import until

_LANGUAGES = ("python", "go")
_FAULTS = ("killed", "frozen", "cut-off", "cut-from-peers")
_NODES = 3
# With more, the figure would show how many calls a second the interpreter makes.
_PYTHONS_RANGES = 16
# The readers go on for so long with a deposed leader, and again when it has returned.
_LINGER_SECONDS = 0.5
# HAProxy has no default timeouts. By default it holds a caller for 3 s while a node refuses it.
_HAPROXY_DEFAULTS = """global
  maxconn 1000
defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h
"""


class _Rasputin(Nodes):
    """Three nodes with TLS and default flags, each on a host of its own."""

    system = "rasputin"
    route = "direct"

    def __init__(self, folder: str, programs: Programs, lan: SwitchedNetwork, number: int,
                 ranges: int) -> None:
        super().__init__(tempfile.mkdtemp(dir=folder), flags=(), programs=programs)
        self.lan, self.ranges = lan, ranges
        self.hosts = lan.hosts[_NODES * number:_NODES * (number + 1)]
        self.use_tls()

    def launch(self, node: int) -> None:
        self.start(node, prefix=self.lan.entry(self.host(node)))

    def set_up(self) -> None:
        self.initialize()
        self.check("bench", "--keys", self.ranges, "--ranges", self.ranges, "--skip-load",
                   "--collection=default", "--operations=set", "--outstanding=1", "--warmup=0",
                   "--seconds=0.001")

    def leaders(self) -> list[int]:
        """Returns the node that leads each range, or nothing while one has no leader."""
        ids = {one["client_address"]: one["store_id"] for one in self._listed("store", "ls")}
        nodes = {ids[self.endpoint(node)]: node for node in self.seeds}
        ranges = self._listed("range", "ls", "--collection=default")
        led = [one["leader_store_id"] for one in ranges]
        if len(led) != self.ranges:
            raise Failure(f"{self.ranges} ranges have become {len(led)}; idle ones merge after ten "
                          "minutes, so lower --count")
        return [nodes[store] for store in led] if all(led) else []

    def endpoints_for(self, victim: int) -> str:
        return self.endpoints()

    def _listed(self, *words: str) -> Any:
        return json.loads(self.check("--output=json", *words).stdout)


class _Proxied(_Rasputin):
    """The same with HAProxy before both ports of each node. No fault ends a proxy."""

    route = "haproxy"

    def __init__(self, folder: str, programs: Programs, lan: SwitchedNetwork, number: int,
                 ranges: int) -> None:
        super().__init__(folder, programs, lan, number, ranges)
        self._proxies: dict[int, Process] = {}

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        for proxy in self._proxies.values():
            proxy.kill()
            proxy.wait()

    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"--listen-host={LOOPBACK}",
                f"--http-host={self.host(node)}"]

    def launch(self, node: int) -> None:
        if node not in self._proxies:
            file = pathlib.Path(self.folder, f"haproxy{node}")
            file.write_text(_HAPROXY_DEFAULTS + "".join(
                f"listen {port}\n  bind {self.host(node)}:{port}\n  server node {LOOPBACK}:{port}\n"
                for port in (self.peer_ports[node], self.client_ports[node])))
            self._proxies[node] = spawn(
                [*self.lan.entry(self.host(node)), "haproxy", "-q", "-db", "-f", file])
        super().launch(node)


class _Etcd(_Rasputin):
    """The same with etcd in the place of rasputind."""

    system = "etcd"

    def command(self, node: int) -> list[str]:
        own, peer = self.certs_of(node), f"https://{self.peer_endpoint(node)}"
        members = ",".join(f"member{one}=https://{self.peer_endpoint(one)}" for one in self.seeds)
        tls = (f"cert-file={own}/tls.crt", f"key-file={own}/tls.key",
               f"trusted-ca-file={own}/ca.crt", "client-cert-auth")
        return [f"--name=member{node}", f"--data-dir={self.storage(node)}",
                f"--initial-cluster={members}", f"--initial-advertise-peer-urls={peer}",
                f"--listen-peer-urls={peer}", f"--listen-client-urls=https://{self.endpoint(node)}",
                f"--advertise-client-urls=https://{self.endpoint(node)}",
                f"--listen-metrics-urls=http://{self.http_address(node)}",
                *(port + flag for port in ("--", "--peer-") for flag in tls)]

    def set_up(self) -> None:
        """The members form their cluster by themselves."""

    def leaders(self) -> list[int]:
        found = [node for node in self.seeds if self.metrics(node).get("etcd_server_is_leader")]
        return found if len(found) == 1 else []

    def endpoints_for(self, victim: int) -> str:
        return ",".join(self.endpoint(node) for node in self.seeds if node != victim)


@contextlib.contextmanager
def _fault(fault: str, cluster: _Rasputin, victim: int) -> Iterator[None]:
    if fault == "killed":
        cluster.process(victim).kill()
        yield
        cluster.kill(victim)
        cluster.launch(victim)
    elif fault == "frozen":
        cluster.process(victim).send_signal(signal.SIGSTOP)
        yield
        cluster.process(victim).send_signal(signal.SIGCONT)
    else:
        others = [cluster.host(node) for node in cluster.seeds if node != victim]
        others += [CLIENTS] if fault == "cut-off" else []
        cluster.lan.cut(cluster.host(victim), others)
        yield
        cluster.lan.mend(cluster.host(victim), others)


def _ask(loads: list[LibraryProgram]) -> list[list[str]]:
    for load in loads:
        load.tell()
    return [load.hear() for load in loads]


class _Trial:
    """The faults of one cluster, and what the clients have seen of them."""

    def __init__(self, cluster: _Rasputin) -> None:
        self.cluster = cluster
        self.name = f"{cluster.system} with {cluster.ranges} range(s), {cluster.route}"
        self.seconds: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
        self.counts: collections.Counter[str] = collections.Counter()

    def run(self, faults: list[str]) -> None:
        with self.cluster as cluster, contextlib.ExitStack() as stack:
            for node in cluster.seeds:
                cluster.launch(node)
            cluster.set_up()
            loads = [stack.enter_context(LibraryProgram(language, "failover", cluster.system,
                                                        cluster.certs / "root"))
                     for language in _LANGUAGES]
            for fault in faults:
                while not self._measure(fault, loads):
                    print(f"{self.name}: the leader has moved before the fault", file=sys.stderr)

    def _measure(self, fault: str, loads: list[LibraryProgram]) -> bool:
        cluster = self.cluster
        for node in cluster.seeds:
            cluster.await_page(node, "readyz")
        leaders = until(cluster.leaders, "leaders")
        victim = statistics.mode(leaders)
        busy = random.choice([index for index, node in enumerate(leaders) if node == victim])
        for load in loads:
            load.tell(f"bench-{busy:010}/{load.language}", cluster.endpoints_for(victim),
                      cluster.endpoint(victim))
        for load in loads:
            load.hear()
        time.sleep(random.uniform(1, 1.5))  # The fault must not keep step with any timer.
        lost = [index for index, node in enumerate(cluster.leaders()) if node == victim]
        _ask(loads)
        if busy in lost:
            with _fault(fault, cluster, victim):
                self._await_writes(fault, loads, [index for index in lost if index != busy])
                time.sleep(_LINGER_SECONDS)
            time.sleep(_LINGER_SECONDS)
        else:
            _ask(loads)
        for words in _ask(loads):
            self.counts.update(dict(zip(("failed writes", "reads", "stale"), map(int, words))))
        return busy in lost

    def _await_writes(self, fault: str, loads: list[LibraryProgram], idle: list[int]) -> None:
        keys = [f"bench-{index:010}" for index in random.sample(idle, len(idle))]
        python, go = loads
        python.tell(*keys[:_PYTHONS_RANGES])
        go.tell(*keys[_PYTHONS_RANGES:])
        for load in loads:
            gap, others = map(float, load.hear())
            self.seconds[fault, load.language].append(max(gap, others))
            print(f"{self.name}, {fault}, {load.language}: {gap:.2f} s"
                  + (f", {len(idle)} other ranges {others:.2f} s" if idle else ""), file=sys.stderr)


def _report(etcd: Optional[_Trial], ours: list[_Trial]) -> None:
    rows = []
    for trial in ours:
        for case, seconds in trial.seconds.items():
            figures = [statistics.median(seconds), max(seconds)]
            if etcd:
                theirs = statistics.median(etcd.seconds[case])
                figures += theirs, max(etcd.seconds[case]), figures[0] / theirs
            rows.append([str(trial.cluster.ranges), trial.cluster.route, *case,
                         *(f"{one:.2f}" for one in figures)])
    of_etcd = ("etcd's median", "etcd's worst", "ratio of medians") if etcd else ()
    print(table(("ranges", "route", "leader", "library", "median, s", "worst", *of_etcd), rows))
    for trial in (*ours, etcd) if etcd else ours:
        print(f"{trial.name}:", ", ".join(f"{n} {what}" for what, n in trial.counts.items()))


def main() -> int:
    routes = {kind.route: kind for kind in (_Rasputin, _Proxied)}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=pathlib.Path, default="bazel-bin",
                        help="the folder with rasputind and rasputin")
    parser.add_argument("--etcd-program", type=pathlib.Path, help="by default, it is built")
    parser.add_argument("--faults", nargs="+", choices=_FAULTS, default=list(_FAULTS[:3]))
    parser.add_argument("--count", type=int, default=10, help="so many faults of each kind")
    parser.add_argument("--ranges", nargs="+", type=int, default=[1, 1000],
                        help="each number gets a cluster of Rasputin")
    parser.add_argument("--routes", nargs="+", choices=routes, default=["direct"],
                        help="each gets clusters of its own")
    parser.add_argument("--without-etcd", action="store_true")
    parser.add_argument("--in-turn", action="store_true", help="runs one cluster at a time")
    options = parser.parse_args()
    programs = Programs(*(str(find_program(options.programs, name))
                          for name in ("rasputind", "rasputin")))
    if "haproxy" in options.routes and not shutil.which("haproxy"):
        parser.error("install the package haproxy, or leave it out of --routes")
    etcd_program = None if options.without_etcd else options.etcd_program or builds.etcd()
    prepare(_LANGUAGES, "failover")
    cells = [(routes[route], ranges) for route in options.routes for ranges in options.ranges]
    lan = SwitchedNetwork(_NODES * (1 + len(cells)))
    with tempfile.TemporaryDirectory() as folder:
        with_etcd = programs._replace(rasputind=str(etcd_program))
        etcd = _Trial(_Etcd(folder, with_etcd, lan, 0, 1)) if etcd_program else None
        ours = [_Trial(kind(folder, programs, lan, number, ranges))
                for number, (kind, ranges) in enumerate(cells, 1)]
        trials = [etcd, *ours] if etcd else ours
        with concurrent.futures.ThreadPoolExecutor(1 if options.in_turn else len(trials)) as pool:
            runs = [pool.submit(one.run, options.faults * options.count) for one in trials]
            errors = [error for run in runs if (error := run.exception())]
    for error in errors:
        traceback.print_exception(error)
    _report(etcd, ours)
    wrong = sum(trial.counts["stale"] + trial.counts["failed writes"] for trial in ours)
    return 1 if errors or wrong else 0


if __name__ == "__main__":
    sys.exit(main())
