"""Starts, watches and ends real nodes of any version, and runs the command line against them.

    with Nodes(folder) as cluster:
        cluster.start_cluster()
        cluster.check("kv", "set", "key", "value")

A node ends with the thread that has started it at the latest. Threads may work on different nodes.
"""

import contextlib
import os
import pathlib
import re
import subprocess
import tarfile
from typing import Any, Iterable, Optional, Sequence, TypeVar

from tests.harness import network
from tests.harness.network import enter_own_network  # noqa: F401 (tests/released calls it here.)
from tests.harness.programs import TODAY, Path, Programs
from tests.harness.waiting import until

# These flags keep the log small. The nodes of every recorded directory were started with them.
FLAGS = ("--log-segment-bytes=1048576", "--log-reserve-bytes=2097152")

_STOP_SECONDS = 60
_Self = TypeVar("_Self", bound="Nodes")
Process = subprocess.Popen[bytes]
Completed = subprocess.CompletedProcess[bytes]


def spawn(command: Iterable[Any], **options: Any) -> Process:
    """Starts a process without input, which ends with the calling thread at the latest."""
    # A preexec_fn would make Python fork, and gRPC's handlers of a fork can crash the child.
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command],
                            stdin=subprocess.DEVNULL, **options)


def unpack(archive: Path, folder: Path) -> None:
    """Unpacks the recorded directory of a node."""
    with tarfile.open(archive) as files:
        files.extractall(folder)


class Nodes:
    """The nodes 0, 1, ..., which run only once they are started. Node i has its data in FOLDER/ni.

    The ports are free ones. Recorded directories hold the addresses of their cluster and need a
    `base`: node i then has the ports base + i for nodes, + 10 for clients and + 20 for HTTP.
    With `stores`, each node has that many, and its ports leave room for more.
    The public attributes may be changed before a node starts.
    """

    def __init__(self, folder: Path, base: Optional[int] = None, count: int = 3,
                 flags: Sequence[str] = FLAGS, programs: Programs = TODAY,
                 stores: Optional[int] = None) -> None:
        self.folder = os.fspath(folder)
        self.count = count
        self.flags = list(flags)  # Every node gets these.
        self.client_flags: list[str] = []
        self.programs = programs
        self.stores = stores
        self.seeds = range(count)  # It is empty for a node with --dev or --single-node.
        self.hosts = [network.LOOPBACK] * count
        self.advertised: Sequence[str] = ()  # By default, the nodes advertise their hosts.
        self.certs = pathlib.Path(folder, "certs")
        if base is None:
            take = network.free_ports if stores is None else network.free_port_blocks
            ports = [take(count) for _ in range(3)]
        else:
            network.claim_ports(base)
            ports = [list(range(base + first, base + first + count)) for first in (0, 10, 20)]
        self.peer_ports, self.client_ports, self.http_ports = ports
        self._has_tls = False
        self._processes: dict[int, Process] = {}

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.running():
            self.kill(node)

    def host(self, node: int) -> str:
        return self.hosts[node]

    def endpoint(self, node: int) -> str:
        """Returns where clients find the node."""
        return f"{self.host(node)}:{self.client_ports[node]}"

    def endpoints(self) -> str:
        """Returns those of the seeds, as the command line takes them."""
        return ",".join(map(self.endpoint, self.seeds or [0]))

    def peer_endpoint(self, node: int) -> str:
        """Returns where other nodes find the node."""
        return f"{(self.advertised or self.hosts)[node]}:{self.peer_ports[node]}"

    def http_address(self, node: int) -> str:
        return f"{self.host(node)}:{self.http_ports[node]}"

    def page(self, node: int, name: str) -> str:
        """Returns the URL of a page of the node's HTTP port."""
        return f"http://{self.http_address(node)}/{name}"

    def storage(self, node: int) -> pathlib.Path:
        return pathlib.Path(self.folder, f"n{node}")

    def log(self, node: int) -> str:
        """Returns the file with all that the node has printed."""
        return os.path.join(self.folder, f"log{node}")

    def certs_of(self, node: int) -> pathlib.Path:
        """Returns the folder with the certificate that the node reads."""
        return self.certs / f"node{node}"

    def create_certificates(self) -> None:
        """Fills `certs` with the folders root, public, node0, node1, ..."""
        names = ",".join(f"node{node}+{host}" for node, host in enumerate(self.hosts))
        self.check("certs", "create", "--nodes", names, "--dir", self.certs)

    def use_tls(self) -> None:
        """Gives certificates to the nodes that start later. The command line then acts as root."""
        self.create_certificates()
        self._has_tls = True
        self.client_flags.append(f"--certs-dir={self.certs}/root")

    def port_flags(self, node: int) -> list[str]:
        return [f"--peer-port={self.peer_ports[node]}", f"--cli-port={self.client_ports[node]}",
                f"--http-port={self.http_ports[node]}"]

    def command(self, node: int) -> list[str]:
        """Returns the flags of a node. Without TLS and `flags`, every release knows them."""
        seeds = ",".join(map(self.peer_endpoint, self.seeds))
        return [f"--listen-host={self.host(node)}",
                f"--advertise-host={(self.advertised or self.hosts)[node]}",
                *self.port_flags(node), f"--storage-dir={self.storage(node)}",
                *([f"--seed-peers={seeds}"] if seeds else []),
                *([f"--stores={self.stores}"] if (self.stores or 1) > 1 else []),
                *([f"--certs-dir={self.certs_of(node)}"] if self._has_tls else []), *self.flags]

    def spawn(self, node: int, command: Iterable[Any], **options: Any) -> Process:
        """Starts any command in the place of a node. `options` are those of subprocess.Popen."""
        assert node not in self._processes, f"node {node} was neither stopped nor killed"
        with open(self.log(node), "ab") as output:
            self._processes[node] = spawn(command, stdout=output, stderr=output, **options)
        return self._processes[node]

    def start(self, node: int, programs: Optional[Programs] = None, flags: Sequence[str] = (),
              prefix: Sequence[str] = ()) -> None:
        """Starts a node through the command `prefix`. `flags` win over the usual ones."""
        self.spawn(node, [*prefix, (programs or self.programs).rasputind, *self.command(node),
                          *flags])

    def initialize(self) -> None:
        """Makes a cluster of the running seeds."""
        def succeeds() -> bool:
            self.expect_alive()
            return self.cli("--timeout=60s", "cluster", "init").returncode == 0
        until(succeeds, lambda: "a cluster\n" + self.log_tails())

    def start_cluster(self) -> None:
        """Starts the seeds, makes a cluster of them, and waits until all are ready."""
        for node in self.seeds:
            self.start(node)
        self.initialize()
        for node in self.seeds:
            self.await_page(node, "readyz")

    def stop(self, node: int) -> int:
        """Asks the node to stop, and returns its exit code. It must end within a minute."""
        self.process(node).terminate()
        code = self.process(node).wait(_STOP_SECONDS)
        del self._processes[node]
        return code

    def kill(self, node: int) -> None:
        """Ends the node at once, if it runs."""
        if process := self._processes.pop(node, None):
            process.kill()
            process.wait()

    def running(self) -> list[int]:
        """Returns the nodes that were started, and neither stopped nor killed."""
        return sorted(self._processes)

    def process(self, node: int) -> Process:
        return self._processes[node]

    def pid(self, node: int) -> int:
        return self.process(node).pid

    def children(self, node: int) -> dict[str, int]:
        """Returns the processes that a node supervises, by their names."""
        found = {}
        for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
            with contextlib.suppress(OSError):  # The process has ended.
                head, _, tail = stat.read_text(errors="replace").rpartition(")")
                if tail.split()[0] != "Z" and int(tail.split()[1]) == self.pid(node):
                    found[head.partition("(")[2]] = int(stat.parent.name)
        return found

    def store_pids(self, node: int) -> dict[int, int]:
        """Returns the process of each store that runs, by its number."""
        children = self.children(node)
        return {int(name.partition("-")[2]): pid for name, pid in children.items()
                if re.fullmatch(r"rasputind-\d+", name)} if children else {1: self.pid(node)}

    def ended(self, node: int) -> Optional[int]:
        """Returns the exit code of a node that has ended by itself."""
        process = self._processes.get(node)
        return None if process is None else process.poll()

    def expect_alive(self, *nodes: int) -> None:
        """Fails if one of these nodes, by default of all, has ended by itself."""
        for node in nodes or self.running():
            assert self.ended(node) is None, f"node {node} has ended:\n{self.said(node)[-3000:]}"

    def memory_bytes(self, node: int, field: str = "VmRSS") -> int:
        """Returns a field of /proc/PID/status, or 0 for a node that is ending."""
        status = pathlib.Path(f"/proc/{self.pid(node)}/status").read_text("ascii")
        found = re.search(field + r":\s*(\d+)", status)
        return int(found[1]) << 10 if found else 0

    def said(self, node: int) -> str:
        return pathlib.Path(self.log(node)).read_text(errors="replace")

    def log_tails(self) -> str:
        """Returns the last lines of all nodes."""
        return "\n".join(f"node {node}:\n{self.said(node)[-2000:]}"
                         for node in range(self.count) if os.path.exists(self.log(node)))

    def http(self, node: int, name: str,
             headers: Iterable[tuple[str, str]] = ()) -> tuple[int, bytes]:
        """Returns the status and the body of a page. The status is 0 without an answer."""
        return network.http_get(self.page(node, name), headers)

    def read_page(self, node: int, name: str) -> str:
        """Returns the text of a page, which is empty unless the status is 200."""
        status, body = self.http(node, name)
        return body.decode() if status == 200 else ""

    def await_page(self, node: int, name: str, status: int = 200, text: str = "") -> None:
        """Waits until the page has the status and contains the text."""
        def answers() -> bool:
            self.expect_alive(node)
            got, body = self.http(node, name)
            return got == status and text.encode() in body
        until(answers, lambda: f"/{name} of node {node}, which says {self.http(node, name)}")

    def metrics(self, node: int) -> dict[str, float]:
        """Returns each series with its labels. It is empty if the node does not answer."""
        page = self.read_page(node, "metrics/all")
        return {series: float(value)
                for series, value in re.findall(r"^(\w.*) (\S+)$", page, re.MULTILINE)}

    def command_line(self, *words: object, endpoints: str = "",
                     programs: Optional[Programs] = None) -> list[str]:
        """Returns the command that asks the given endpoints, or else the seeds."""
        return [(programs or self.programs).rasputin, "--endpoints", endpoints or self.endpoints(),
                *self.client_flags, *map(str, words)]

    def cli(self, *words: object, data: bytes = b"", endpoints: str = "",
            programs: Optional[Programs] = None) -> Completed:
        """Runs the command line to its end, with `data` as its input."""
        source: dict[str, Any] = {"input": data} if data else {"stdin": subprocess.DEVNULL}
        return subprocess.run(self.command_line(*words, endpoints=endpoints, programs=programs),
                              capture_output=True, check=False, **source)

    def run(self, programs: Programs, arguments: Sequence[str], endpoints: str = "") -> Completed:
        """Runs the command line of a certain version."""
        return self.cli(*arguments, endpoints=endpoints, programs=programs)

    def check(self, *words: object, code: Optional[int] = 0, data: bytes = b"",
              endpoints: str = "") -> Completed:
        """Runs the command line with a long timeout. It must end with `code`, if that is given."""
        done = self.cli("--timeout=60s", *words, data=data, endpoints=endpoints)
        assert code in (None, done.returncode), (
            f"{words}: exit code {done.returncode}, {done.stdout[-2000:]!r}, {done.stderr!r}")
        return done
