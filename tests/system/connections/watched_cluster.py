"""Three nodes on free ports of the loopback, under a cap on memory and time, and their clients."""

import collections
import contextlib
import multiprocessing
import os
import pathlib
import re
import socket
import subprocess
import sys
import threading
import time
import urllib.request

import grpc

from floods import PATIENCE_SECONDS
from frames import proto_field

MEMORY_CAP_MIB = 3072  # It applies to each node.
TIME_CAP_SECONDS = 280  # It applies to each cluster.


class Node:
    """One rasputind. Its ports stay bound here, so that no other program is given them."""

    def __init__(self, stack):
        self.ports = {}
        for name in ("peers", "clients", "http"):
            holder = stack.enter_context(socket.socket())
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(("127.0.0.1", 0))
            self.ports[name] = holder.getsockname()[1]
        self.process = None

    def address(self, port):
        return f"127.0.0.1:{self.ports[port]}"

    def page(self, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.address('http')}{path}", timeout=PATIENCE_SECONDS) as page:
            return page.read().decode()

    def await_page(self, path):
        while True:
            with contextlib.suppress(OSError):
                return self.page(path)
            time.sleep(0.05)

    def metrics(self):
        lines = re.findall(r"^rasputin_(.+) (\S+)$", self.page("/metrics/all"), re.MULTILINE)
        return collections.Counter({name: float(value) for name, value in lines})

    def proc(self, name):
        return pathlib.Path(f"/proc/{self.process.pid}/{name}")

    def memory_mib(self, field="VmRSS"):
        found = re.search(field + r":\s*(\d+)", self.proc("status").read_text())
        return int(found[1]) / 1024 if found else 0

    def forget_peak(self):
        self.proc("clear_refs").write_text("5")


class Cluster(contextlib.ExitStack):
    """The nodes end with the context. `target` is the one that leads most ranges."""

    def __init__(self, programs, folder, tls):
        super().__init__()
        self.tls = tls
        self.folder = pathlib.Path(folder)
        self.root = self.folder / "certs/root"
        self.nodes = [Node(self) for _ in range(3)]
        self.target = None
        self._programs = programs

    def start(self, flags):
        if self.tls:
            self._command("certs", "create", f"--dir={self.folder}/certs", "--nodes=127.0.0.1")
            flags = [*flags, f"--certs-dir={self.folder}/certs/127.0.0.1", "--tls=required"]
        for number, node in enumerate(self.nodes):
            # Without placement and splits, no lease ends on purpose.
            node.process = self.enter_context(subprocess.Popen([
                self._programs + "/server/rasputind", "--advertise-host=127.0.0.1",
                "--seed-peers=" + ",".join(seed.address("peers") for seed in self.nodes),
                f"--peer-port={node.ports['peers']}", f"--cli-port={node.ports['clients']}",
                f"--http-port={node.ports['http']}", f"--storage-dir={self.folder}/node{number}",
                f"--logfile={self.folder}/node{number}.log", "--placement=false",
                "--autopilot=false", *flags], umask=0))
            self.callback(node.process.kill)
        stopping = threading.Event()
        watcher = threading.Thread(target=self._enforce_caps, args=[stopping], name="caps")
        watcher.start()
        self.callback(watcher.join)
        self.callback(stopping.set)
        for node in self.nodes:
            node.await_page("/healthz")
        self.as_root("cluster", "init")
        for node in self.nodes:
            node.await_page("/readyz")
        self.target = max(self.nodes, key=lambda node: node.metrics()["ranges_led"])

    def as_root(self, *words):
        self._command("--endpoints", self.nodes[0].address("clients"), "--timeout=60s",
                      *([f"--certs-dir={self.root}"] if self.tls else []), *words)

    def _command(self, *words):
        own = {name: value for name, value in os.environ.items() if "RASPUTIN_" not in name}
        subprocess.run([self._programs + "/client/rasputin", *words], check=True, env=own,
                       stdout=subprocess.DEVNULL)

    def _enforce_caps(self, stopping):
        end = time.monotonic() + TIME_CAP_SECONDS
        while not stopping.wait(0.1):
            if any(node.process.poll() is not None for node in self.nodes):
                self._abort("a node has ended")
            if any(node.memory_mib() > MEMORY_CAP_MIB for node in self.nodes):
                self._abort(f"a node took more than {MEMORY_CAP_MIB} MiB")
            if time.monotonic() > end:
                self._abort(f"the cluster ran for more than {TIME_CAP_SECONDS} s")

    def _abort(self, reason):
        print(f"{reason}; see the logs in {self.folder}", file=sys.stderr, flush=True)
        for process in multiprocessing.active_children() + [node.process for node in self.nodes]:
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
            return grpc.insecure_channel(node.address("clients"), options)
        files = [(self.root / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")]
        return grpc.secure_channel(node.address("clients"), grpc.ssl_channel_credentials(*files),
                                   options)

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
