"""The real servers behind the scenarios: a node in plaintext, one with TLS and users, and the
survivor of a cluster of three."""

import contextlib
import pathlib
import socket
import tempfile
from typing import NamedTuple

import clusters
from tests.harness.programs import RASPUTIN, bin_folder

PARTITIONS = 4


def programs():
    return pathlib.Path(bin_folder())


class Cluster(clusters.Rasputin):
    """Nodes that can run beside other tests, in the machine's network, which downloads need."""

    def __init__(self, folder, **options):
        super().__init__(programs(), folder, **options)
        for ports in (self.client_ports, self.peer_ports, self.http_ports):
            ports[:] = sorted(self._reserve_port() for _ in ports)
        self.endpoints = [self._servers.endpoint(node) for node in self.nodes]

    def _reserve_port(self):
        """A node can listen on the port. The kernel gives it to nobody else, even after a kill."""
        holder = self._fixtures.enter_context(socket.socket())
        holder.bind((clusters.HOST, 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return holder.getsockname()[1]

    def _command(self, node):
        # In the suite's session, it would divide one share of the processors with the compilers.
        return ["setsid", *super()._command(node)]


class Servers(NamedTuple):
    """`certs` has folders for root, public and web, who may use the keys below web/.

    `without_majority` has the endpoints of a cluster whose stores `missing` are dead.
    """

    plain: str
    secure: str
    certs: pathlib.Path
    foreign_certs: pathlib.Path
    without_majority: list[str]
    missing: list[int]

    def as_root(self, *words):
        """Runs the command line against the node with TLS."""
        return clusters.run(RASPUTIN, "--endpoints", self.secure, "--certs-dir",
                            self.certs / "root", *words)


@contextlib.contextmanager
def start():
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        certs, foreign = folder / "certs", folder / "foreign"
        for one in (certs, foreign):
            clusters.run(RASPUTIN, "certs", "create", "--dir", one,
                         "--nodes=localhost+127.0.0.1+nodes.test+127.0.0.8")
        clusters.run(RASPUTIN, "certs", "user", "web", "--dir", certs)
        plain = stack.enter_context(Cluster(folder, nodes=1, flags=[
            "--object-upload-seconds=12", "--autopilot=false"]))
        secure = stack.enter_context(Cluster(
            folder, nodes=1, flags=[f"--certs-dir={certs / 'localhost'}"]))
        plain.cli("collection", "create", "other")
        plain.cli("collection", "create", "log", "--type=log", "--partitions", PARTITIONS)
        plain.cli("collection", "create", "object", "--type=object")
        plain.cli("collection", "create", "timeseries", "--type=timeseries")
        broken = stack.enter_context(Cluster(folder, nodes=3, flags=["--autopilot=false"]))
        missing = broken.store_ids()[1:]
        for node in (1, 2):
            broken.kill(node)
        servers = Servers(plain.endpoints[0], secure.endpoints[0], certs, foreign,
                          broken.endpoints, missing)
        servers.as_root("role", "create", "web", "--allow", "read,write:default/web/")
        servers.as_root("user", "create", "web", "--role", "web", "--wait")
        yield servers
