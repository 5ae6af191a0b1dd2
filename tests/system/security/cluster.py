"""Real nodes with certificates or with a secret, and the base of the tests that use them.

Each node has a loopback address of its own, so that its certificate fits no other node. Ranges
split and move only when a test asks for it.
"""

import os
import pathlib
import re
import shutil
import signal
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.security.certificates import Certificate

META_RANGE = 1


def grant(action, collection="", start=b"", end=b""):
    return dict(action="ACTION_" + action.upper(), collection=collection, start=start, end=end)


class Cluster(nodes.Nodes):
    """The first `seeds` nodes found the cluster, and one more can join it."""

    def __init__(self, seeds):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")))
        super().__init__(self.home, count=seeds + 1,
                         flags=["--autopilot=false", "--placement=false", *nodes.FLAGS])
        self.seeds = range(seeds)
        self.hosts = [f"127.0.0.{11 + node}" for node in range(self.count)]
        self.peer_ports, self.client_ports, self.http_ports = (
            [port] * self.count for port in network.free_ports(3))
        self._callers = []
        self.root = self.certs / "root"
        self.public = self.certs / "public"
        self.create_certificates()
        self.authority = Certificate.read(self.certs / "authority", "ca")
        for node in range(self.count):
            self.copy_certs(node)

    def close(self):
        for caller in self._callers:
            caller.close()
        self.__exit__()
        shutil.rmtree(self.home)

    def certs_of(self, node):
        """Returns the node's copy of its folder in `certs`, which is on the operator's machine."""
        return self.home / f"certs{node}"

    def command(self, node):
        return [*super().command(node), f"--executors={2 - node % 2}"]

    def node_flag(self, node):
        """Returns the flag that secures a node."""
        return f"--certs-dir={self.certs_of(node)}"

    def root_flag(self):
        return f"--certs-dir={self.root}"

    def launch(self, node, *flags, tls=True):
        """Starts a node and waits until it listens."""
        self.start(node, flags=[self.node_flag(node), *flags] if tls else flags)
        self.await_page(node, "healthz")

    def found(self, *flags, tls=True):
        for node in self.seeds:
            self.launch(node, *flags, tls=tls)
        self.rasputin("cluster", "init", folder=None if tls else "")
        for node in self.seeds:
            self.await_page(node, "readyz")

    def restart(self, node, *flags, tls=True):
        assert self.stop(node) == 0, self.said(node)
        self.launch(node, *flags, tls=tls)
        self.await_page(node, "readyz")

    def rasputin(self, *words, folder=None, code=0, endpoints=""):
        """Returns all that a command prints. It runs as root, or in plaintext with folder=""."""
        flags = [] if folder == "" else [f"--certs-dir={folder}" if folder else self.root_flag()]
        run = self.check(*flags, *words, code=code, endpoints=endpoints)
        return (run.stdout + run.stderr).decode(errors="replace").strip()

    def make_certs(self, *words):
        return self.rasputin("certs", *words, "--dir", self.certs, folder="")

    def copy_certs(self, node):
        shutil.copytree(self.certs / f"node{node}", self.certs_of(node), dirs_exist_ok=True)

    def folder_with(self, certificate):
        """Returns a new folder that trusts the cluster and holds this certificate."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        shutil.copy(self.public / "ca.crt", folder)
        certificate.save(folder)
        return folder

    def connect(self, endpoint, folder=None, token=None):
        self._callers.append(Caller(endpoint, folder, token))
        return self._callers[-1]

    def caller(self, node=0, folder=None, token=None):
        """Connects by TLS. Without a folder and a token, the caller is root."""
        return self.connect(self.endpoint(node), folder or (self.public if token else self.root),
                            token)

    def add_user(self, name, *grants):
        """Makes a user with a role of the same name, and returns a token of his."""
        root = self.caller()
        root.ok("AuthService/PutRole", role=dict(name=name, grants=grants))
        root.ok("AuthService/PutUser", user=dict(name=name, roles=[name]))
        return root.ok("AuthService/CreateToken", user=name, wait=True).text

    def user_folder(self, name):
        self.make_certs("user", name)
        return self.certs / name

    def store_id(self, node):
        return self.caller(node).ok("ClusterService/GetStatus").store_id

    def lead_all_at(self, node):
        store = self.store_id(node)
        for route in self.caller(node).ok("DirectoryService/ListRanges").routes:
            self.rasputin("lease", "transfer", route.range.range_id, store)

    def metric(self, node, name):
        """Returns the sum over all labels."""
        values = [value for series, value in self.metrics(node).items()
                  if series.partition("{")[0] == "rasputin_" + name]
        assert values, "there is no metric " + name
        return sum(values)

    def await_log(self, node, pattern, since=0):
        """Returns the first matching line behind `since` characters, without its prefix."""
        found = until(lambda: re.search(f"^.*{pattern}.*$", self.said(node)[since:], re.M),
                      f"'{pattern}' in the log of node {node}")
        return re.sub(r"^\S+Z [A-Z]+ +", "", found[0]).replace(f"{self.home}/", "")

    def reload(self, node, change, pattern="uses the new certificates", hurry=True):
        """Calls `change` on the node's files and returns what the node logs about that."""
        since = len(self.said(node))
        change()
        if hurry:
            os.kill(self.pid(node), signal.SIGHUP)
        return self.await_log(node, pattern, since)


class SecretCluster(Cluster):
    """Each node has a copy of the operator's `secret`. Only the command line acts as root."""

    def __init__(self, seeds):
        super().__init__(seeds)
        self.secret = self.home / "secret"
        self.rasputin("secret", "create", self.secret)
        self._publish()
        for node in range(self.count):
            self.copy_secret(node)

    def secret_of(self, node):
        return self.home / f"secret{node}"

    def node_flag(self, node):
        return f"--secret-file={self.secret_of(node)}"

    def root_flag(self):
        return f"--secret-file={self.secret}"

    def copy_secret(self, node):
        shutil.copy(self.secret, self.secret_of(node))

    def _publish(self):
        draft = self.home / "ca.crt.new"
        draft.write_text(self.rasputin("secret", "ca") + "\n")
        draft.replace(self.public / "ca.crt")

    def rotate(self, step):
        """Changes the operator's secret and `public`, but not the copies of the nodes."""
        self.rasputin("secret", "rotate", step)
        self._publish()

    def application(self, name, *flags):
        """Returns the folder of a new credential that may use the collection `default`."""
        self.rasputin("credential", "create", name, "--allow=read,write:default", "--out",
                      self.home / name, *flags)
        return self.home / name

    def foreign_root(self):
        """Returns a folder that trusts the cluster, and holds root of another authority."""
        return self.folder_with(Certificate.read(self.root, "tls"))


class SecurityCase(unittest.TestCase):
    """Prints what it checks."""

    def setUp(self):
        print(f"\n{self._testMethodName}", flush=True)

    def new_cluster(self, seeds):
        cluster = Cluster(seeds)
        self.addCleanup(cluster.close)
        return cluster

    def new_secret_cluster(self, seeds):
        cluster = SecretCluster(seeds)
        self.addCleanup(cluster.close)
        return cluster

    @staticmethod
    def show(what, seen):
        print(f"  {what}: {seen}", flush=True)

    def expect(self, what, answer, *codes):
        self.show(what, str(answer)[:200])
        self.assertIn(answer.code, codes, f"{what}: {answer}")
        return answer


def main():
    # The client's own complaints about refused handshakes would bury what the tests print.
    os.environ["GRPC_VERBOSITY"] = "NONE"
    network.main(verbosity=0)
