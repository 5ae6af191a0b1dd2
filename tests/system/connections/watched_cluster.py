"""Three nodes on free ports of the loopback, under a cap on memory and time, and their clients."""

import collections
import contextlib
import multiprocessing
import os
import pathlib
import sys
import threading
import time

import grpc

from floods import PATIENCE_SECONDS
from frames import proto_field
from tests.harness import nodes
from tests.harness.programs import Programs

MEMORY_CAP_MIB = 3072  # It applies to each node.
TIME_CAP_SECONDS = 280  # It applies to each cluster.


class Node:
    """One of the nodes."""

    def __init__(self, servers, number):
        self._servers = servers
        self._number = number
        self.ports = dict(peers=servers.peer_ports[number], clients=servers.client_ports[number])
        self.endpoint = servers.endpoint(number)

    def metrics(self):
        found = self._servers.metrics(self._number)
        assert found, f"node {self._number} shows no metrics"
        return collections.Counter({series.removeprefix("rasputin_"): value
                                    for series, value in found.items()})

    def proc(self, name):
        return pathlib.Path(f"/proc/{self._servers.pid(self._number)}/{name}")

    def memory_mib(self, field="VmRSS"):
        return self._servers.memory_bytes(self._number, field) / (1 << 20)

    def forget_peak(self):
        self.proc("clear_refs").write_text("5")


class Cluster(contextlib.ExitStack):
    """The nodes end with the context. `target` is the one that leads most ranges."""

    def __init__(self, programs, folder, tls):
        super().__init__()
        self.tls = tls
        self.folder = pathlib.Path(folder)
        self.root = self.folder / "certs/root"
        # Without placement and splits, no lease ends on purpose.
        self.servers = self.enter_context(nodes.Nodes(
            folder, flags=["--placement=false", "--autopilot=false"],
            programs=Programs.of(programs)))
        self.nodes = [Node(self.servers, number) for number in range(3)]
        self.target = None

    def start(self, flags):
        if self.tls:
            self.servers.use_tls()
            flags = [*flags, "--tls=required"]
        for number in range(3):
            self.servers.start(number, flags=[f"--logfile={self.folder}/n{number}.log", *flags],
                               prefix=["sh", "-c", 'umask 0; exec "$@"', "sh"])
        stopping = threading.Event()
        watcher = threading.Thread(target=self._enforce_caps, args=[stopping], name="caps")
        watcher.start()
        self.callback(watcher.join)
        self.callback(stopping.set)
        self.servers.initialize()
        for number in range(3):
            self.servers.await_page(number, "readyz")
        self.target = max(self.nodes, key=lambda node: node.metrics()["ranges_led"])

    def _enforce_caps(self, stopping):
        end = time.monotonic() + TIME_CAP_SECONDS
        while not stopping.wait(0.1):
            if any(self.servers.ended(number) is not None for number in range(3)):
                self._abort("a node has ended")
            if any(node.memory_mib() > MEMORY_CAP_MIB for node in self.nodes):
                self._abort(f"a node took more than {MEMORY_CAP_MIB} MiB")
            if time.monotonic() > end:
                self._abort(f"the cluster ran for more than {TIME_CAP_SECONDS} s")

    def _abort(self, reason):
        print(f"{reason}; see the logs in {self.folder}", file=sys.stderr, flush=True)
        for process in multiprocessing.active_children():  # The nodes end with this process.
            process.kill()
        os._exit(1)

    def leases_lost(self):
        """Counts the leases of ranges, and those between stores, that have ended so far."""
        return int(sum(dict(metrics)[f'protocol_events_total{{type="{kind}"}}']
                       for metrics in map(Node.metrics, self.nodes)
                       for kind in ("lease-ended", "support-lost")))

    def connect(self, node):
        """Returns a stock gRPC channel with a connection of its own, which repeats no call."""
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0),
                   ("grpc.enable_retries", 0)]
        if not self.tls:
            return grpc.insecure_channel(node.endpoint, options)
        files = [(self.root / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")]
        return grpc.secure_channel(node.endpoint, grpc.ssl_channel_credentials(*files), options)

    def serve_newcomer(self, key=proto_field(2, b"newcomer"), value=b"value"):
        """Returns the seconds until a new client of the target has written the encoded key."""
        began = time.monotonic()
        while True:
            with contextlib.suppress(grpc.RpcError), self.connect(self.target) as channel:
                _call(channel, "Set", key + proto_field(4, value))
                return time.monotonic() - began
            time.sleep(0.01)


def _call(channel, method, request):
    channel.unary_unary("/rasputin.kv.v1.KvService/" + method)(request, timeout=PATIENCE_SECONDS)


Call = collections.namedtuple("Call", "method seconds error")


class RunningClients:
    """Two clients of the target and one of another node set and get keys until the cluster ends."""

    def __init__(self, cluster):
        self._calls = collections.deque()
        self._stopping = threading.Event()
        self._turns = []  # A client holds its lock while it has a call under way.
        other = next(node for node in cluster.nodes if node is not cluster.target)
        for number, node in enumerate([cluster.target, cluster.target, other]):
            self._turns.append(threading.Lock())
            channel = cluster.enter_context(cluster.connect(node))
            _call(channel, "Get", proto_field(2, b"newcomer"))
            thread = threading.Thread(target=self._run, args=[number, channel], name="client")
            thread.start()
            cluster.callback(thread.join)
            cluster.callback(self._stopping.set)

    def _run(self, number, channel):
        key = proto_field(2, b"client%d" % number)
        while not self._stopping.wait(0.01):
            with self._turns[number]:
                for method, request in ("Set", key + proto_field(4, b"value")), ("Get", key):
                    began, error = time.monotonic(), None
                    try:
                        _call(channel, method, request)
                    except grpc.RpcError as failure:
                        error = f"{failure.code().name}: {failure.details()}"
                    self._calls.append(Call(method, time.monotonic() - began, error))

    def take_calls(self):
        """Waits for the calls under way, and returns all since the last time."""
        for turn in self._turns:
            with turn:
                pass
        return [self._calls.popleft() for _ in range(len(self._calls))]
