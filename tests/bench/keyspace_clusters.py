"""Starts etcd, or Rasputin with a keyspace, so that a load cannot tell one from the other."""

import abc
import contextlib
import functools
import pathlib
import re
import tempfile
from typing import Any, Iterator, Sequence

import grpc

import builds
import clusters
from clusters import HOST, Failure, Json
from tests.harness import network
from tests.harness.protos import Protos

_KEYSPACE = "bench"
_ETCD_DEFAULT_QUOTA_BYTES = 2 << 30
_CALL_SECONDS = 600


@functools.cache
def protos() -> Protos:
    with tempfile.NamedTemporaryFile() as file:
        clusters.run("protoc", f"-I{builds.ROOT}/third_party", "--include_imports",
                     f"-o{file.name}", "etcd/rpc.proto")
        return Protos(file.name)


class Client:
    """Makes the calls that `rasputin bench` does not know."""

    def __init__(self, channel: grpc.Channel) -> None:
        self._methods = {**protos().methods("etcdserverpb.KV", channel),
                         **protos().methods("etcdserverpb.Maintenance", channel)}

    def call(self, method: str, timeout: float = _CALL_SECONDS, **fields: object) -> Any:
        send, request = self._methods[method]
        return send(request(**fields), timeout=timeout)


class Keyspace(clusters.Cluster):
    """Serves etcd's API at `addresses`. The generator uses the nodes in `targets`."""

    addresses: list[str]
    targets: Sequence[int]

    @abc.abstractmethod
    def copies(self, node: int) -> float:
        """Returns how many whole copies the node has received since its start."""

    def has_swept(self, revision: int, row_bytes: int) -> bool:
        """Tells whether a physical compaction that was answered has ended.

        The revision and each later one must have replaced one key and value of `row_bytes`.
        """
        return True

    def _bench_flags(self) -> list[str]:
        return ["--etcd", ",".join(self.addresses[node] for node in self.targets), "--lean-client"]

    @contextlib.contextmanager
    def connect(self, node: int) -> Iterator[Client]:
        # A shared connection would wait out the back-off of an earlier one.
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(self.addresses[node], options) as channel:
            yield Client(channel)

    def revision(self, node: int, serializable: bool = False) -> int:
        """Returns the revision that a get shows, or 0 if the node does not answer it."""
        with contextlib.suppress(grpc.RpcError), self.connect(node) as client:
            return client.call("Range", 1, key=b"none", serializable=serializable).header.revision
        return 0

    def has_applied(self, node: int, revision: int) -> bool:
        # While Rasputin copies, the node passes gets on to others, but is not ready.
        return (clusters.read_page(self.http_ports[node], "/readyz") is not None
                and self.revision(node, serializable=True) >= revision)

    def await_service(self) -> None:
        for node in self.nodes:
            self.wait_until("a get", functools.partial(self.revision, node), _CALL_SECONDS)

    def leader(self) -> int:
        for node in self.targets:
            with self.connect(node) as client:
                status = client.call("Status")
            if status.leader == status.header.member_id:
                return node
        raise Failure("no node says that it leads")

    def memory_mib(self, node: int) -> Json:
        return {"own_mib": self._servers.memory_bytes(node, "RssAnon") / 2**20,
                "resident_mib": self._servers.memory_bytes(node) / 2**20}


class Rasputin(Keyspace, clusters.Rasputin):
    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, nodes: int,
                 flags: Sequence[str]) -> None:
        super().__init__(programs, folder, nodes=nodes, flags=flags)
        # With --etcd, the generator counts only processes whose names begin with "etcd".
        self.name = "etcd-api"
        self._ports = network.free_ports(nodes)
        self.addresses = [f"{HOST}:{port}" for port in self._ports]
        self.targets = self.nodes

    def _command(self, node: int) -> list[str]:
        return [*super()._command(node), f"--etcd-keyspace={_KEYSPACE}",
                f"--etcd-ports={self._ports[node]}"]

    def _initialise(self) -> None:
        super()._initialise()
        self.await_service()

    def copies(self, node: int) -> float:
        return self.metrics([node])["rasputin_snapshots_installed_total"]

    def has_swept(self, revision: int, row_bytes: int) -> bool:
        # Rasputin answers at its deadline at the latest, and sweeps on.
        state = self.cli("collection", "describe", _KEYSPACE)["keyspace"]
        return state["old_bytes"] <= (state["revision"] - revision + 1) * row_bytes


class Etcd(Keyspace, clusters.Etcd):
    """Has etcd's default settings, but for a quota that holds `data_bytes` with room to spare."""

    def __init__(self, server: pathlib.Path, client: pathlib.Path, folder: pathlib.Path,
                 nodes: int, data_bytes: float) -> None:
        quota = max(_ETCD_DEFAULT_QUOTA_BYTES, int(3 * data_bytes))
        super().__init__(server, client, folder, nodes=nodes,
                         flags=["--log-level=error", f"--quota-backend-bytes={quota}"])
        self.addresses = self.endpoints
        self.targets = self.nodes

    def copies(self, node: int) -> float:
        page = clusters.read_page(self.http_ports[node], "/metrics")
        if page is None:
            raise Failure(f"etcd shows no metrics; see {self.folder}")
        # The series appears with the first copy.
        return sum(map(float, re.findall(r"^etcd_network_snapshot_receive_success\S* (\S+)$",
                                         page, re.MULTILINE)))
