"""Starts clusters on the loopback, runs `rasputin bench` against them, and removes them again.

    with Rasputin(programs, folder, flags=["--autopilot=false"], cores=1 / 3) as cluster:
        result = cluster.bench("--operations", "get", "--outstanding", 64)["results"][0]

Each cluster makes a new directory in `folder`. At the end its servers are killed and their data is
removed, while their output stays.
"""

import abc
import contextlib
import functools
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Mapping, Optional, Sequence, TypeVar

import control_groups

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))
from tests.harness import network
from tests.harness.nodes import Nodes

Json = dict[str, Any]
_Self = TypeVar("_Self", bound="Cluster")
HOST = network.LOOPBACK

# etcd takes snapshots rarely and has room for all revisions.
ETCD_FLAGS = ("--snapshot-count=100000", "--quota-backend-bytes=8589934592", "--log-level=error")


class Failure(Exception):
    """A program did not do what a measurement needs."""


def find_program(programs: pathlib.Path, name: str) -> pathlib.Path:
    """Finds a program in a flat folder, or in one that is laid out like bazel-bin."""
    for folder in (programs, programs / "server", programs / "client",
                   programs / "tests/bench/generator", programs / "tests/bench/turn"):
        if (folder / name).is_file():
            return (folder / name).resolve()
    raise Failure(f"{programs} has no {name}; name a folder that has it, such as bazel-bin")


def run(*words: object, timeout: Optional[float] = 600) -> str:
    """Runs a command to its end and returns its standard output."""
    command = [str(word) for word in words]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=timeout, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(str(error)) from error
    if done.returncode != 0:
        raise Failure(f"{' '.join(command)} ended with {done.returncode}: {done.stderr[-600:]}")
    return done.stdout


def read_page(port: int, path: str) -> Optional[str]:
    """Returns the text of a page, or None unless its status is 200."""
    status, body = network.http_get(f"http://{HOST}:{port}{path}", seconds=5)
    return body.decode() if status == 200 else None


class Cluster(abc.ABC):
    """Owns server processes, which run while its context is entered."""

    def __init__(self, name: str, client: pathlib.Path, folder: pathlib.Path, nodes: int,
                 stores: Optional[int] = None) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.name = name
        self.client = client
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{name}-", dir=folder))
        self.nodes = range(nodes)
        self.cores: Optional[float] = None
        self.memory_bytes: Mapping[int, int] = {}  # These nodes have a limit.
        self.environment: Mapping[str, str] = {}
        self._servers = servers = Nodes(self.folder, count=nodes, flags=(), stores=stores)
        self.client_ports, self.peer_ports = servers.client_ports, servers.peer_ports
        self.http_ports = servers.http_ports
        self.endpoints = [servers.endpoint(node) for node in self.nodes]
        self._fixtures = contextlib.ExitStack()

    @abc.abstractmethod
    def _command(self, node: int) -> list[str]:
        """Returns the command line of a server."""

    def _initialise(self) -> None:
        """Is called when all servers listen, and returns when they serve."""

    def _bench_flags(self) -> list[str]:
        return []

    def __enter__(self: _Self) -> _Self:
        with contextlib.ExitStack() as undo:
            undo.push(self)
            for node in self.nodes:
                self.start(node)
            self.await_ports()
            self._initialise()
            undo.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._servers.__exit__()
        self._fixtures.close()
        for node in self.nodes:
            shutil.rmtree(self.data(node), ignore_errors=True)

    @property
    def pids(self) -> list[int]:
        return [self._servers.pid(node) for node in self._servers.running()]

    def data(self, node: int) -> pathlib.Path:
        return self._servers.storage(node)

    def start(self, node: int) -> None:
        variables = (f"{name}={value}" for name, value in self.environment.items())
        prefix = self._fixtures.enter_context(
            control_groups.limit(self.cores, self.memory_bytes.get(node)))
        self._servers.spawn(node, [*prefix, "env", *variables, *self._command(node)])

    def ended(self, node: int) -> Optional[int]:
        return self._servers.ended(node)

    def peak_bytes(self, node: int) -> int:
        return self._servers.memory_bytes(node, "VmHWM")

    def kill(self, node: int) -> None:
        self._servers.kill(node)

    def stop(self, node: int) -> None:
        self._servers.stop(node)

    def wait_until(self, what: str, condition: Callable[[], object], seconds: float = 60) -> None:
        deadline = time.monotonic() + seconds
        while not condition():
            self._check_alive()
            if time.monotonic() > deadline:
                raise Failure(f"waited {seconds} s in vain for {what}; see {self.folder}")
            time.sleep(0.02)

    def await_ports(self) -> None:
        for port in self.client_ports:
            self.wait_until(f"port {port}", functools.partial(network.listens, port))

    def _check_alive(self) -> None:
        for node in self.nodes:
            if (code := self.ended(node)) is not None:
                raise Failure(f"a server ended with {code}; see {self._servers.log(node)}")

    def cli(self, *words: object, timeout: Optional[float] = 600) -> Any:
        """Runs a command of `rasputin` against this cluster, and returns its JSON."""
        self._check_alive()
        return json.loads(run(self.client, "--endpoints", ",".join(self.endpoints), "--output",
                              "json", *words, timeout=timeout))

    def bench(self, *flags: object, timeout: Optional[float] = 600) -> Json:
        """Runs `rasputin bench`, and returns its JSON with "settings" and "results".

        Each result counts its failed operations in "errors", which the caller must judge.
        """
        pids = ",".join(f"{self.name}{node}={self._servers.pid(node)}"
                        for node in self._servers.running())
        return dict(self.cli("bench", "--allow-errors", "--pids", pids, *self._bench_flags(),
                             *flags, timeout=timeout))


class Rasputin(Cluster):
    """Runs rasputind with `flags`, each server limited to `cores` if that is given.

    In a flag, "{node}" stands for the number of the server, from 0.
    `client` replaces the program `rasputin` of `programs`, so that old servers get today's load.
    """

    advertised = HOST

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, *, nodes: int = 3,
                 flags: Sequence[str] = (), cores: Optional[float] = None,
                 client: Optional[pathlib.Path] = None, stores: Optional[int] = None) -> None:
        super().__init__("rasputin", client or find_program(programs, "rasputin"), folder, nodes,
                         stores)
        self.cores = cores
        self.flags = flags
        self._server = find_program(programs, "rasputind")
        self._servers.advertised = [self.advertised] * nodes
        if nodes == 1:
            self._servers.seeds, self._servers.flags = range(0), ["--single-node"]

    def _command(self, node: int) -> list[str]:
        return [str(self._server), *self._servers.command(node),
                *(flag.replace("{node}", str(node)) for flag in self.flags)]

    def _initialise(self) -> None:
        if len(self.nodes) > 1:
            self.cli("cluster", "init", "--timeout", "60s")
        self.await_readiness()

    def await_readiness(self) -> None:
        self.wait_until("readiness", lambda: all(
            read_page(port, "/readyz") is not None for port in self.http_ports))

    def limit_stores(self, cores: float) -> None:
        """Gives each store that runs a control group of its own."""
        for node in self.nodes:
            for pid in self._servers.store_pids(node).values():
                self._fixtures.enter_context(control_groups.limit_running(pid, cores))

    def store_ids(self) -> list[int]:
        """Returns the id of each node's store."""
        ids = {store["client_address"]: store["store_id"] for store in self.cli("store", "ls")}
        return [ids[endpoint] for endpoint in self.endpoints]

    def metrics(self, nodes: Sequence[int] = ()) -> dict[str, float]:
        """Sums each series, and each metric over its labels, over `nodes` or all that run."""
        sums: dict[str, float] = {}
        for node in nodes or self._servers.running():
            if not (values := self._servers.metrics(node)):
                raise Failure(f"a node shows no metrics; see {self._servers.log(node)}")
            for series, value in values.items():
                for name in {series, series.partition("{")[0]}:
                    sums[name] = sums.get(name, 0) + value
        return sums


class Etcd(Cluster):
    """Runs members of etcd."""

    scheme = "http"

    def __init__(self, server: pathlib.Path, client: pathlib.Path, folder: pathlib.Path, *,
                 nodes: int = 3, flags: Sequence[str] = ETCD_FLAGS) -> None:
        super().__init__("etcd", client, folder, nodes)
        self.flags = flags
        self._server = server

    def identity(self, node: int) -> list[str]:
        """Returns the flags that etcd and `etcdutl snapshot restore` share."""
        peers = [f"{self.scheme}://{HOST}:{port}" for port in self.peer_ports]
        members = ",".join(f"member{number}={peer}" for number, peer in enumerate(peers))
        return [f"--name=member{node}", f"--data-dir={self.data(node)}",
                f"--initial-advertise-peer-urls={peers[node]}", f"--initial-cluster={members}"]

    def _command(self, node: int) -> list[str]:
        client = f"{self.scheme}://{self.endpoints[node]}"
        # With a port of its own for HTTP, etcd serves gRPC without a multiplexer in between.
        return [str(self._server), *self.identity(node),
                f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                f"--listen-client-http-urls=http://{HOST}:{self.http_ports[node]}",
                f"--listen-peer-urls={self.scheme}://{HOST}:{self.peer_ports[node]}", *self.flags]

    def _initialise(self) -> None:
        # A member reads all of its data first.
        self.wait_until("a leader", lambda: all(
            read_page(port, "/health") for port in self.http_ports), 600)

    def _bench_flags(self) -> list[str]:
        return ["--etcd", ",".join(self.endpoints)]


class Echo(Cluster):
    """Runs the echo server, which answers gets and sets without storing anything."""

    def __init__(self, server: pathlib.Path, client: pathlib.Path, folder: pathlib.Path) -> None:
        super().__init__("echo", client, folder, 1)
        self._server = server

    def _command(self, node: int) -> list[str]:
        return [str(self._server), self.endpoints[node]]

    def _bench_flags(self) -> list[str]:
        return ["--any-node"]
