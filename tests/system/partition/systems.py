"""The systems under test as processes in the nodes' namespaces: Rasputin and etcd.

Both with their defaults, data in a memory file system unless a node gets a disk of its own, and the
same interface: start, find and move the leader, and read from the logs when leaderships began. Not
responsible for the network nor for load.
"""

import datetime
import json
import os
import re
import subprocess
import time

from network import address
from tests.harness import nodes
from tests.harness.network import http_get

_CLIENT_PORT = 8880
_PEER_PORT = 7770
_HTTP_PORT = 9090
_START_SECONDS = 60


class _Nodes(nodes.Nodes):
    """The processes of one system, each at the default ports of its own address."""

    def __init__(self, name, folder, data_folders):
        super().__init__(folder, count=len(data_folders), flags=())
        self._name = name
        self._data = data_folders
        self.hosts = [address(node) for node in range(self.count)]
        self.peer_ports, self.client_ports, self.http_ports = (
            [port] * self.count for port in (_PEER_PORT, _CLIENT_PORT, _HTTP_PORT))

    def storage(self, node):
        return os.path.join(self._data[node], "data")

    def log(self, node):
        return os.path.join(self.folder, "%s-node%d.log" % (self._name, node))


class System:
    """What both have in common; logs go to the stage's folder."""

    name = ""
    load = ""  # The name by which partition_load knows it.

    def __init__(self, stage, network, data_folders):
        self._network = network
        self._programs = stage.programs
        self._lease_ms = stage.lease_ms
        self._nodes = _Nodes(self.name, stage.folder, data_folders)
        self._marks = [0] * network.nodes
        self._clocks = stage.clocks
        self.endpoint, self.endpoints = self._nodes.endpoint, self._nodes.endpoints
        self.log, self.kill, self.stop = self._nodes.log, self._nodes.kill, self._nodes.__exit__

    def start(self, node):
        """Starts a node that does not run."""
        self.kill(node)  # It may have ended by itself.
        clock = [] if node not in self._clocks else [
            "env", "LD_PRELOAD=" + self._programs["clock_shim"],
            "RASPUTIN_TEST_CLOCK=" + self._clocks[node].path]
        self._nodes.spawn(node, [*self._network.entry(node), *clock, *self._command(node)])

    def signal(self, node, number):
        """Sends a signal to a node."""
        if not self.exited(node):
            self._nodes.process(node).send_signal(number)

    def exited(self, node):
        """Whether the process of a node has ended."""
        return node not in self._nodes.running() or self._nodes.ended(node) is not None

    def begin(self):
        """Starts all nodes and waits until they are a cluster with a leader."""
        for node in range(self._network.nodes):
            self.start(node)
        self._await_cluster()

    def lead(self, node):
        """Makes a node the leader."""
        deadline = time.monotonic() + _START_SECONDS
        while True:
            try:
                self._transfer(node)
                return
            except (RuntimeError, ValueError, KeyError, IndexError) as error:
                if time.monotonic() > deadline:
                    raise RuntimeError("node %d does not become leader: %s" % (node, error))
                time.sleep(0.5)

    def _ask(self, *command):
        """Runs a client program here; returns its output. RuntimeError: it failed."""
        environment = dict(os.environ, ETCDCTL_API="3")
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, universal_newlines=True, check=False,
                              env=environment)
        if done.returncode != 0:
            raise RuntimeError("%s: %s" % (" ".join(command[:1]), done.stderr.strip()[-400:]))
        return done.stdout

    def leaderships(self):
        """(Instant of the monotonic clock in seconds, node) of each, in order."""
        return self._instants(self._began)

    def ends(self):
        """The same of each end of a leadership that its own node has logged."""
        return self._instants(self._ended)

    def health(self, _node):
        """What a node says of its own state when it is asked; "" if there is no such question."""
        return ""

    def mark(self):
        """From here on `trouble` reads."""
        self._marks = [os.path.getsize(self.log(node)) for node in range(self._network.nodes)]

    def trouble(self, node):
        """Lines of a node's log since `mark` that are warnings or errors."""
        with open(self.log(node), encoding="utf-8", errors="replace") as lines:
            lines.seek(self._marks[node])
            return [line.strip() for line in lines if self._TROUBLE.search(line)]

    def ask_in_vain(self, node, seconds):
        """Begins a write through one node with a client program; returns the process."""
        environment = dict(os.environ, ETCDCTL_API="3")
        return subprocess.Popen(self._put(node, seconds), stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment)

    def _instants(self, of_lines):
        found = []
        offset = time.time() - time.monotonic()
        for node in range(self._network.nodes):
            with open(self.log(node), encoding="utf-8", errors="replace") as lines:
                found += [(at - offset, node) for at in of_lines(lines)]
        return sorted(found)

    def _command(self, node):
        raise NotImplementedError

    def _await_cluster(self):
        raise NotImplementedError

    def _transfer(self, node):
        raise NotImplementedError

    def _began(self, lines):
        """Instants of the wall clock at which the node whose log this is began to lead."""
        raise NotImplementedError

    def _ended(self, lines):
        """Instants of the wall clock at which it ended to lead."""
        raise NotImplementedError

    def _put(self, node, seconds):
        """The command of a write through a node."""
        raise NotImplementedError


class Rasputin(System):
    """rasputind; the leader is that of the range with all keys of the load."""

    name = load = "rasputin"
    _TROUBLE = re.compile(r"^\S+Z (WARNING|ERROR|FATAL) |^rasputind: ")
    _LINE = re.compile(r"(\S+Z) .* \((lease-acquired|lease-ended|abdicated|stepped-down) "
                       r"range=(\d+) ")

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._range = 0

    def _command(self, node):
        return [self._programs["rasputind"], *self._nodes.command(node), "--tls=off",
                # Who leads is up to the scenarios.
                "--placement=false",
                # The log tells when each leadership began and ended.
                "--verbose",
                "--first-replicas=%d" % self._network.nodes,
                *(["--lease-duration-ms=%d" % self._lease_ms] if self._lease_ms else [])]

    def _cli(self, *arguments):
        text = self._ask(self._programs["rasputin"], "--endpoints", self.endpoints(), "--output",
                         "json", *arguments)
        return json.loads(text)

    def _await_cluster(self):
        deadline = time.monotonic() + _START_SECONDS
        while True:  # A node that is asked before the others listen gives up.
            try:
                self._cli("cluster", "init", "--timeout", "%ds" % _START_SECONDS)
                break
            except RuntimeError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.2)
        ranges = []
        while len(ranges) != 1:
            if time.monotonic() > deadline:
                raise RuntimeError("the default collection has %d ranges" % len(ranges))
            listed = self._cli("range", "ls", "--collection", "default")
            ranges = listed["ranges"] if isinstance(listed, dict) else listed
        self._range = ranges[0]["range_id"]
        if len(ranges[0]["replicas"]) != self._network.nodes:
            raise RuntimeError("the range has %d replicas" % len(ranges[0]["replicas"]))

    def _transfer(self, node):
        stores = self._cli("store", "ls")
        stores = stores["stores"] if isinstance(stores, dict) else stores
        target = [one["store_id"] for one in stores
                  if one["client_address"] == self.endpoint(node)][0]
        listed = self._cli("range", "ls")
        for one in listed["ranges"] if isinstance(listed, dict) else listed:
            self._cli("lease", "transfer", str(one["range_id"]), str(target))

    def _began(self, lines):
        leads = False
        for line in lines:
            match = self._LINE.match(line)
            if match is None or int(match.group(3)) != self._range:
                continue
            if match.group(2) != "lease-acquired":
                leads = False
                continue
            if not leads:  # A lease that goes on in a higher term is no new leadership.
                yield self._instant(match)
            leads = True

    def _ended(self, lines):
        for line in lines:
            match = self._LINE.match(line)
            if match is not None and int(match.group(3)) == self._range and (
                    match.group(2) != "lease-acquired"):
                yield self._instant(match)

    @staticmethod
    def _instant(match):
        return datetime.datetime.strptime(match.group(1), "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()

    def _put(self, node, seconds):
        return [self._programs["rasputin"], "--endpoints", self.endpoint(node), "--timeout",
                "%ds" % seconds, "kv", "set", "asked", "in vain"]

    def health(self, node):
        status, body = http_get(self._nodes.page(node, "readyz"), seconds=2)
        return "%d %s" % (status, body.decode().strip()) if status else "no answer"


class Etcd(System):
    """etcd of Debian, with its defaults."""

    name = load = "etcd"
    options = ()
    _TROUBLE = re.compile(r'"level":"(warn|error|fatal|panic|dpanic)"|^panic|^fatal')

    def _command(self, node):
        client = "http://%s:%d" % (address(node), _CLIENT_PORT)
        peers = ["http://%s:%d" % (address(other), _PEER_PORT)
                 for other in range(self._network.nodes)]
        return ["etcd", "--name", "node%d" % node,
                "--data-dir", self._nodes.storage(node),
                "--logger", "zap", "--log-level", "info", "--log-outputs", "stderr",
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peers[node], "--initial-advertise-peer-urls", peers[node],
                "--initial-cluster", ",".join("node%d=%s" % pair for pair in enumerate(peers)),
                "--initial-cluster-state", "new"] + list(self.options)

    def _status(self):
        text = self._ask("etcdctl", "--endpoints", self.endpoints(), "endpoint", "status",
                         "--write-out", "json")
        return {one["Endpoint"]: one["Status"] for one in json.loads(text)}

    def _await_cluster(self):
        deadline = time.monotonic() + _START_SECONDS
        while True:
            try:
                if all(one.get("leader", 0) != 0 for one in self._status().values()):
                    return
            except RuntimeError:
                pass
            if time.monotonic() > deadline:
                raise RuntimeError("etcd has no leader; see " + self._nodes.folder)
            time.sleep(0.2)

    def _transfer(self, node):
        status = self._status()
        member = status[self.endpoint(node)]["header"]["member_id"]
        leader = status[self.endpoint(node)]["leader"]
        if leader != member:
            at = [endpoint for endpoint, one in status.items()
                  if one["header"]["member_id"] == leader][0]
            self._ask("etcdctl", "--endpoints", at, "move-leader", "%x" % member)

    def _began(self, lines):
        return self._matching(lines, re.compile(" became leader at term "))

    def _ended(self, lines):
        return self._matching(lines, re.compile(" stepped down |lost leader "))

    @staticmethod
    def _matching(lines, pattern):
        for line in lines:
            if pattern.search(line):
                stamp = json.loads(line)["ts"]
                yield datetime.datetime.strptime(stamp, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()

    def _put(self, node, seconds):
        return ["etcdctl", "--endpoints", self.endpoint(node), "--command-timeout",
                "%ds" % seconds, "put", "asked", "in vain"]


class EtcdPreVote(Etcd):
    """etcd with --pre-vote, which this version has switched off by default."""

    name = "etcd-prevote"
    options = ("--pre-vote",)


class EtcdSerializable(Etcd):
    """etcd asked for reads that may be stale: a check of what finds stale reads."""

    name = load = "etcd-serializable"


SYSTEMS = {system.name: system for system in (Rasputin, Etcd, EtcdPreVote, EtcdSerializable)}
