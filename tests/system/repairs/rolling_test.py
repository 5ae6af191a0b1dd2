#!/usr/bin/python3
"""A rolling restart that trusts only /readyz fails no write.

While a node is down, the others take more than their logs keep, and split it. So the node needs
copies, which are slow. The first node also returns with a damaged store.
"""

import concurrent.futures
import json
import random
import tempfile
import threading
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

_FLAGS = (*nodes.FLAGS, "--copy-bytes-per-second-max=1MiB", "--flush-bytes=4MiB",
          "--autopilot=false")
_ROWS = 12_000


class RollingTest(unittest.TestCase):
    def write_and_watch(self):
        while not self.is_done.wait(0.1):
            key = f"{random.randrange(3)}-{random.randrange(_ROWS):05}-{len(self.written)}"
            done = self.cluster.cli("--timeout=8s", "kv", "set", key, "live")
            (self.written if done.returncode == 0 else self.failures).append(done.stderr)
            for node in set(range(3)) - {self.away}:
                status, text = self.cluster.http(node, "readyz")
                self.looks += 1
                if status != 200 and node != self.away:
                    self.failures.append(text)

    def restart(self, node):
        cluster, self.away = self.cluster, node
        cluster.stop(node)
        self.is_done.wait(11)  # Until then, leaders keep their logs for it.
        rows = (json.dumps({"key": f"{node}-{row:05}", "value": random.randbytes(500).hex()})
                for row in range(_ROWS))
        cluster.check("kv", "import", "-", data="\n".join(rows).encode())
        for row in range(0, _ROWS, 3000):
            cluster.check("range", "split", f"{node}-{row:05}")
        if node == 0:
            (cluster.storage(node) / "DAMAGED").write_text("reading the engine: a wrong bit")
        cluster.start(node)
        until(lambda: cluster.http(node, "readyz")[0] == 200, cluster.log_tails, 300)

    def test_no_write_fails_and_the_other_nodes_stay_ready(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder, flags=_FLAGS))
        self.cluster.start_cluster()
        self.written, self.failures, self.looks, self.away = [], [], 0, None
        self.is_done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            client = pool.submit(self.write_and_watch)
            try:
                for node in range(3):
                    self.restart(node)
            finally:
                self.is_done.set()
                print(f"{len(self.written)} writes, {self.looks} looks at /readyz, "
                      f"{len(self.failures)} failures")
            client.result()
        self.assertEqual(self.failures, [])
        self.assertIn("event=store-replaced", self.cluster.said(0))
        rows = self.cluster.check("kv", "export").stdout.splitlines()
        self.assertEqual(len(rows), 3 * _ROWS + len(self.written))


if __name__ == "__main__":
    network.main()
