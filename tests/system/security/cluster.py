"""Real nodes with certificates from `rasputin certs`, and the base of the tests that use them.

Each node has a loopback address of its own, so that its certificate fits no other node. Ranges
split and move only when a test asks for it.
"""

import os
import pathlib
import re
import shutil
import signal
import tempfile
import time
import unittest
import urllib.error
import urllib.request

from tests.system.command_line.servers import RASPUTIN, RASPUTIND, free_ports
from tests.released import nodes
from tests.system.security.callers import Caller, PATIENCE_SECONDS
from tests.system.security.certificates import Certificate

PROGRAMS = nodes.Programs(RASPUTIND, RASPUTIN)
META_RANGE = 1


def await_true(condition, what):
    """Returns the first true result of `condition`."""
    end = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < end, "waited in vain for " + what
        time.sleep(0.05)
    return result


def grant(action, collection="", start=b"", end=b""):
    return dict(action="ACTION_" + action.upper(), collection=collection, start=start, end=end)


class Cluster(nodes.Nodes):
    """The first `seeds` nodes found the cluster, and one more can join it."""

    def __init__(self, seeds):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")))
        super().__init__(str(self.home), base=0, count=seeds + 1)
        self.seeds = range(seeds)
        self._peer_port, self._client_port, self._http_port = free_ports(3)
        self._callers = []
        self.certs = self.home / "certs"  # This is the folder on the operator's machine.
        self.root = self.certs / "root"
        self.public = self.certs / "public"
        self.make_certs("create", "--nodes", ",".join(
            f"node{node}+{self.host(node)}" for node in range(self.count)))
        self.authority = Certificate.read(self.certs / "authority", "ca")
        for node in range(self.count):
            self.copy_certs(node)

    def close(self):
        for caller in self._callers:
            caller.close()
        self.__exit__()
        shutil.rmtree(self.home)

    @staticmethod
    def host(node):
        return f"127.0.0.{11 + node}"

    def endpoint(self, node):
        return f"{self.host(node)}:{self._client_port}"

    def endpoints(self):
        return ",".join(map(self.endpoint, self.seeds))

    def peer_endpoint(self, node):
        return f"{self.host(node)}:{self._peer_port}"

    def page(self, node, name):
        return f"http://{self.host(node)}:{self._http_port}/{name}"

    def storage(self, node):
        return self.home / f"n{node}"

    def certs_of(self, node):
        """Returns the folder that the node itself reads."""
        return self.home / f"certs{node}"

    def pid(self, node):
        return self._processes[node].pid

    def command(self, node):
        return [f"--listen-host={self.host(node)}", f"--advertise-host={self.host(node)}",
                f"--peer-port={self._peer_port}", f"--cli-port={self._client_port}",
                f"--http-port={self._http_port}", f"--storage-dir={self.storage(node)}",
                "--seed-peers=" + ",".join(map(self.peer_endpoint, self.seeds)),
                "--autopilot=false", "--placement=false", f"--executors={2 - node % 2}",
                *nodes.FLAGS]

    def launch(self, node, *flags, tls=True):
        """Starts a node and waits until it listens."""
        self.start(node, PROGRAMS, [f"--certs-dir={self.certs_of(node)}", *flags] if tls else flags)
        self.await_page(node, "healthz")

    def found(self, *flags, tls=True):
        for node in self.seeds:
            self.launch(node, *flags, tls=tls)
        self.rasputin("cluster", "init", folder=self.root if tls else "")
        for node in self.seeds:
            self.await_page(node, "readyz")

    def restart(self, node, *flags, tls=True):
        assert self.stop(node) == 0, self.said(node)
        self.launch(node, *flags, tls=tls)
        self.await_page(node, "readyz")

    def rasputin(self, *words, folder=None, code=0, endpoints=""):
        """Returns all that a command prints. It runs as root, or in plaintext with folder=""."""
        flags = [] if folder == "" else ["--certs-dir", folder or self.root]
        run = self.run(PROGRAMS, ["--timeout", "60s", *flags, *map(str, words)], endpoints)
        output = (run.stdout + run.stderr).decode(errors="replace").strip()
        assert code in (None, run.returncode), f"{words}: exit code {run.returncode}, {output}"
        return output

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

    def http(self, node, name, headers=()):
        """Returns the status and the body of a page. The status is 0 without a connection."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.addheaders = list(headers)
        try:
            with opener.open(self.page(node, name), timeout=PATIENCE_SECONDS) as answer:
                return answer.status, answer.read()
        except urllib.error.HTTPError as error:
            return error.code, error.read()
        except OSError:
            return 0, b""

    def await_page(self, node, name):
        def answers():
            assert self.ended(node) is None, self.said(node)
            return self.http(node, name)[0] == 200
        await_true(answers, f"/{name} of node {node}")

    def metric(self, node, name):
        """Returns the sum over all labels."""
        values = re.findall(rf"^rasputin_{name}(?:{{.*}})? (\S+)$",
                            self.http(node, "metrics/all")[1].decode(), re.MULTILINE)
        assert values, "there is no metric " + name
        return sum(map(float, values))

    def said(self, node):
        return pathlib.Path(self.log(node)).read_text(errors="replace")

    def await_log(self, node, pattern, since=0):
        """Returns the first matching line behind `since` characters, without its prefix."""
        found = await_true(lambda: re.search(f"^.*{pattern}.*$", self.said(node)[since:], re.M),
                           f"'{pattern}' in the log of node {node}")
        return re.sub(r"^\S+Z [A-Z]+ +", "", found[0]).replace(f"{self.home}/", "")

    def reload(self, node, change, pattern="uses the new certificates", hurry=True):
        """Calls `change` on the node's files and returns what the node logs about that."""
        since = len(self.said(node))
        change()
        if hurry:
            os.kill(self.pid(node), signal.SIGHUP)
        return self.await_log(node, pattern, since)


class SecurityCase(unittest.TestCase):
    """Prints what it checks."""

    has_own_network = False

    def setUp(self):
        print(f"\n{self._testMethodName}", flush=True)

    def new_cluster(self, seeds):
        cluster = Cluster(seeds)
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
    SecurityCase.has_own_network = nodes.enter_own_network()
    unittest.main(module="__main__", verbosity=0)
