"""Runs three members of etcd, or three nodes of Rasputin with a keyspace, behind one interface.

Both have their default settings. The judges' own calls use JSON, which needs no library.
"""

import base64
import json
import pathlib
import urllib.error
import urllib.request
from typing import Any, Iterable, Optional, Sequence, Union

from tests.harness import network
from tests.harness.nodes import Nodes
from tests.harness.waiting import until

Json = dict[str, Any]
Text = Union[str, bytes]
KEYSPACE = "k8s"
SECONDS = 60


def encode(text: Text) -> str:
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def prefix(start: str) -> Json:
    return {"key": encode(start), "range_end": encode(start[:-1] + chr(ord(start[-1]) + 1))}


class Side(Nodes):
    """The nodes, which `launch` starts one by one and `serve` all together."""

    etcd_ports: list[int]

    def launch(self, node: int) -> None:
        raise NotImplementedError

    def serve(self) -> None:
        for node in range(self.count):
            self.launch(node)
        self._initialise()
        self.await_service()

    def _initialise(self) -> None:
        """Is called when all nodes were launched for the first time."""

    def address(self, node: int) -> str:
        return f"{network.LOOPBACK}:{self.etcd_ports[node]}"

    def addresses(self) -> list[str]:
        return [self.address(node) for node in range(self.count)]

    def post(self, node: int, path: str, request: Json) -> bytes:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{self.address(node)}/v3/{path}",
                             json.dumps(request).encode(), SECONDS) as answer:
                return answer.read()
        except urllib.error.HTTPError as error:
            raise OSError(f"{path} at node {node}: {error.read().decode()}") from None

    def call(self, path: str, **request: object) -> Json:
        return json.loads(self.post(self.running()[0], path, request))

    def _attempt(self, node: int, path: str, **request: object) -> Optional[Json]:
        self.expect_alive()
        try:
            return json.loads(self.post(node, path, request))
        except OSError:
            return None

    def await_service(self) -> None:
        """Waits until each running node answers a linearizable read."""
        for node in self.running():
            until(lambda: self._attempt(node, "kv/range", key=encode("a")), self.log_tails, SECONDS)

    def leader(self) -> int:
        def find() -> list[int]:
            statuses = {node: self._attempt(node, "maintenance/status") for node in self.running()}
            return [node for node, status in statuses.items()
                    if status and status.get("leader") == status["header"]["member_id"]]
        return until(find, "a leader", SECONDS)[0]

    def put(self, pairs: dict[Any, Any], lease: str = "0") -> int:
        """Puts the pairs in one transaction, and returns its revision."""
        puts = [{"request_put": {"key": encode(key), "value": encode(value), "lease": lease}}
                for key, value in pairs.items()]
        return int(self.call("kv/txn", success=puts)["header"]["revision"])

    def grant(self, seconds: int) -> str:
        return self.call("lease/grant", TTL=seconds)["ID"]

    def outages(self) -> Iterable[int]:
        """Kills the leader and then each other node, and yields each while the other two serve."""
        leader = self.leader()
        for node in sorted(self.running(), key=lambda node: node != leader):
            self.kill(node)
            self.await_service()
            yield node
            self.launch(node)
            self.await_service()


class Etcd(Side):
    def __init__(self, folder: pathlib.Path, program: pathlib.Path, count: int = 3) -> None:
        folder.mkdir()
        super().__init__(folder, count=count, flags=())
        self.program = program
        self.etcd_ports = self.client_ports
        self.more_urls: Sequence[str] = ()

    def member_flags(self, node: int) -> list[str]:
        """Returns the flags that etcd and `etcdutl snapshot restore` share."""
        members = ",".join(f"etcd{one}=http://{self.peer_endpoint(one)}" for one in self.seeds)
        return [f"--data-dir={self.storage(node)}", f"--name=etcd{node}",
                f"--initial-advertise-peer-urls=http://{self.peer_endpoint(node)}",
                f"--initial-cluster={members}"]

    def launch(self, node: int) -> None:
        urls = ",".join([f"http://{self.address(node)}", *self.more_urls])
        self.spawn(node, [self.program, *self.member_flags(node), f"--listen-client-urls={urls}",
                          f"--advertise-client-urls={urls}",
                          f"--listen-peer-urls=http://{self.peer_endpoint(node)}", *self.flags])


class Rasputin(Side):
    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir()
        super().__init__(folder, flags=[f"--etcd-keyspace={KEYSPACE}", "--tls=off"])
        self.etcd_ports = network.free_ports(self.count)

    def launch(self, node: int) -> None:
        self.start(node, flags=[f"--etcd-ports={self.etcd_ports[node]}"])

    def _initialise(self) -> None:
        self.initialize()
