"""Three real nodes, and plain gRPC clients that repeat a call until it is answered."""

import concurrent.futures
import itertools
import os
import random
import time
import urllib.request

from tests.released import nodes
from tests.system.security.callers import Caller

PATIENCE_SECONDS = 120
# After these codes, a read or a write with a request id may be sent again.
PASSING = ("UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "ABORTED", "RESOURCE_EXHAUSTED")


def until(condition, what):
    end = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.05)
    return result


class Cluster(nodes.Nodes):
    """Starts and initialises the nodes. Threads may share it."""

    BASE_PORT = 26500

    def __init__(self, bin_folder, folder, flags=()):
        super().__init__(folder, self.BASE_PORT, flags=["--autopilot=false", *flags])
        self.programs = nodes.Programs(os.path.join(bin_folder, "server/rasputind"),
                                       os.path.join(bin_folder, "client/rasputin"))
        self.callers = [None] * self.count
        self.restart(range(self.count))
        until(lambda: self.run(self.programs, ["cluster", "init"]).returncode == 0, "a cluster")

    def restart(self, which):
        """Kills the nodes, starts them again and waits until they listen."""
        for node in which:
            assert self.ended(node) is None, f"node {node} ended by itself; see {self.log(node)}"
            self.kill(node)
        for node in which:
            self.start(node, self.programs)
        for node in which:
            self.callers[node] = until(lambda: self._connect(node), f"node {node}")

    def _connect(self, node):
        # An old channel would wait for seconds before it connects again.
        caller = Caller(self.endpoint(node))
        return caller.call("grpc.health.v1.Health/Check", 5).code == "OK" and caller

    def call(self, rpc, **fields):
        """Returns all responses. Each attempt goes to a random node."""
        end = time.monotonic() + PATIENCE_SECONDS
        while (answer := random.choice(self.callers).call(rpc, 10, **fields)).code != "OK":
            assert answer.code in PASSING and time.monotonic() < end, f"{rpc}: {answer}"
            time.sleep(0.03)
        return answer.responses

    def resident_bytes(self, node):
        with open(f"/proc/{self._processes[node].pid}/statm", encoding="ascii") as pages:
            return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def metric(self, node, name):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(self.page(node, "metrics/all"), timeout=PATIENCE_SECONDS) as page:
            lines = [line.rsplit(" ", 1) for line in page.read().decode().splitlines()]
        return float(dict(lines)[name])


class Session:
    """One client of transactions, for one thread."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._id = random.SystemRandom().getrandbits(62) + 1
        self._sequences = itertools.count(1)

    def read(self, keys):
        """Returns the version of a read-only transaction, and its GetResponse for each key."""
        (response,) = self._cluster.call(
            "TxnService/Commit", operations=[{"get": {"key": key}} for key in keys])
        return response.version, {key: result.get for key, result in zip(keys, response.results)}

    def commit(self, read, writes):
        """Writes unless what was read has changed. Returns the version, or None."""
        (response,) = self._cluster.call(
            "TxnService/Commit",
            request_id=dict(client_id=self._id, sequence=next(self._sequences),
                            issued_at_ms=int(time.time() * 1000)),
            comparisons=[dict(key=key, version=row.version) if row.found
                         else dict(key=key, absent=True) for key, row in read.items()],
            operations=[{"set": {"key": key, "value": value}} for key, value in writes.items()])
        return response.version if response.success else None


class Loops:
    """Repeats each step in a thread of its own, until the `with` block ends."""

    def __init__(self):
        self.running = True
        self._pool = concurrent.futures.ThreadPoolExecutor(16)
        self._futures = []

    def add(self, step, *arguments):
        def loop():
            while self.running:
                step(*arguments)
        self._futures.append(self._pool.submit(loop))

    def healthy(self):
        """Raises what a thread has raised."""
        return all(not future.done() or future.result() is None for future in self._futures)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.running = False
        self._pool.shutdown()
        self.healthy()
