"""Three real nodes, and plain gRPC clients that repeat a call until it is answered."""

import concurrent.futures
import itertools
import random
import time

from tests.harness import nodes
from tests.harness.callers import Caller, insist
from tests.harness.programs import Programs
from tests.harness.waiting import until


class Cluster(nodes.Nodes):
    """Starts and initialises the nodes. Threads may share it."""

    BASE_PORT = None  # Only recorded directories need one.

    def __init__(self, bin_folder, folder, flags=()):
        super().__init__(folder, self.BASE_PORT, flags=["--autopilot=false", *flags],
                         programs=Programs.of(bin_folder))
        self.callers = [None] * self.count
        self.restart(range(self.count))
        self.initialize()

    def restart(self, which):
        """Kills the nodes, starts them again and waits until they listen."""
        for node in which:
            self.expect_alive(node)
            self.kill(node)
        for node in which:
            self.start(node)
        for node in which:
            self.callers[node] = until(lambda: self._connect(node), f"node {node}")

    def _connect(self, node):
        # An old channel would wait for seconds before it connects again.
        caller = Caller(self.endpoint(node))
        return caller.call("grpc.health.v1.Health/Check", 5).code == "OK" and caller

    def call(self, rpc, **fields):
        """Returns all responses. Each attempt goes to a random node."""
        return insist(self.callers, rpc, 10, **fields)

    def metric(self, node, name):
        return self.metrics(node)[name]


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
