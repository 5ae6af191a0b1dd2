"""The faults of the soak test. Each ends when the cluster is whole again.

A process that is restarted cannot show a leak. So node 0 keeps its process, and node 1 its disk.
"""

import contextlib
import random
import shutil
import signal
import time
from typing import Callable, Iterator

from tests.harness.outcomes import Failed, expect
from tests.harness.waiting import until
from tests.soak.cluster import PATIENCE_SECONDS, Backup, Cluster
from tests.system.partition.network import Network, both


class Faults:
    def __init__(self, cluster: Cluster, backup: Backup, seed: int, seconds_max: float) -> None:
        """No node is away for much longer than `seconds_max`."""
        self._cluster = cluster
        self._backup = backup
        self._random = random.Random(seed)
        self._seconds_max = seconds_max

    def draw(self) -> Iterator[tuple[Callable[[int], None], int]]:
        """Yields faults with their nodes for ever. Each round has all kinds, in a new order."""
        kinds = [(self.kill, [1]), (self.kill, [2]), (self.restart, [1, 2]), (self.pause, [0]),
                 (self.pause, [1, 2]), (self.partition, [0, 1, 2]), (self.cut_link, [0, 1, 2]),
                 (self.transfer_leaders, [0]), (self.renew_certificate, [0, 0, 1, 2]),
                 (self.kill_backup, [0]), (self.replace_disk, [2])]
        order = random.Random(self._random.random())
        while True:
            for fault, nodes in order.sample(kinds, len(kinds)):
                yield fault, order.choice(nodes)

    def _linger(self) -> None:
        time.sleep(self._random.uniform(0.2, 1) * self._seconds_max)

    def revive(self, node: int) -> None:
        self._cluster.kill(node)
        self._cluster.launch(node, *(["--replace-lost-store"] if node == 2 else []))
        self._cluster.await_page(node, "readyz")

    def kill(self, node: int) -> None:
        self._cluster.kill(node)
        self._linger()
        self.revive(node)

    def restart(self, node: int) -> None:
        try:
            code = self._cluster.stop(node)
        finally:
            self.revive(node)
        expect(code == 0, f"node {node} has stopped with {code}")

    def pause(self, node: int) -> None:
        self._cluster.process(node).send_signal(signal.SIGSTOP)
        self._linger()
        self._cluster.process(node).send_signal(signal.SIGCONT)

    def _cut(self, node: int, others: list[int]) -> None:
        Network.cut(both([(node, other) for other in others]))
        self._linger()
        Network.cut()

    def partition(self, node: int) -> None:
        self._cut(node, [(node + 1) % 3, (node + 2) % 3])

    def cut_link(self, node: int) -> None:
        self._cut(node, [(node + 1) % 3])

    def _store(self, node: int) -> int:
        status = self._cluster.ask_json("store", "ls")
        return max(int(one["store_id"]) for one in status
                   if self._cluster.peer_endpoint(node) in one.values())

    def transfer_leaders(self, node: int) -> None:
        """Hands three ranges to the node. The cluster restores the balance by itself."""
        store = self._store(node)
        others = [one["range_id"] for one in self._cluster.ask_json("range", "ls")
                  if one["leader_store_id"] != store]
        for range_id in self._random.sample(others, min(3, len(others))):
            self._cluster.ask("lease", "transfer", range_id, store)

    def renew_certificate(self, node: int) -> None:
        def reloads() -> float:
            return self._cluster.metrics(node).get("rasputin_tls_reloads_total", 0)
        before = reloads()
        self._cluster.ask("certs", "node", f"node{node}", "--renew", "--dir", self._cluster.certs)
        self._cluster.process(node).send_signal(signal.SIGHUP)
        until(lambda: reloads() > before, f"node {node} to use its new certificate")

    def kill_backup(self, _: int) -> None:
        self._backup.process.kill()
        self._backup.process.wait()
        self._linger()
        self._backup.follow()

    def replace_disk(self, node: int) -> None:
        old = self._store(node)
        self._cluster.kill(node)
        shutil.rmtree(self._cluster.storage(node))
        self.revive(node)

        def is_replaced() -> bool:
            time.sleep(2)
            with contextlib.suppress(Failed):
                return all(old != replica["store_id"] for one in
                           self._cluster.ask_json("range", "ls") for replica in one["replicas"])
            return False
        until(is_replaced, f"the replacement of store {old}", PATIENCE_SECONDS)
        if any(one["store_id"] == old for one in self._cluster.ask_json("store", "ls")):
            self._cluster.ask("store", "forget", old, seconds=60)
