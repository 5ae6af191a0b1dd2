"""Commits that wait for a dead range lock no other keys, and hold few of the values that they read.

The rules are [T-110] to [T-112].
"""

import os
import signal

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test

VALUE_BYTES = 4 << 20
BUDGET_BYTES = 512 << 20


class DeadRangeTest(Test):
    def setUp(self):
        """Puts the only replica of `papers` on the first node, and that of `cache` on the last."""
        super().setUp()
        self.cluster = Cluster(self, size=3, flags=[f"--memory-bytes={BUDGET_BYTES}"])
        self.nodes = self.cluster.nodes
        for name in ("papers", "cache"):
            self.cluster.run("collection", "create", name, "--replicas=1")
            until(lambda: len(self.range_of(name)["replicas"]) == 1, f"one replica of {name}")
        self.nodes.check("plan", "pause")
        for name, store in (("papers", self.store_of(0)), ("cache", self.store_of(2))):
            found = self.range_of(name)
            if (holder := int(found["replicas"][0]["store_id"])) != store:
                self.nodes.check("--timeout=60s", "range", "replicas", found["range_id"],
                                 "replace", holder, store)
        self.caller = Caller(self.cluster.endpoints[0], response_bytes_max=20 << 20)
        self.addCleanup(self.caller.close)

    def range_of(self, collection):
        return self.cluster.run("range", "ls", "--collection", collection)[0]

    def store_of(self, node):
        stores = self.cluster.call("ClusterService/GetStatus")[0].stores
        return next(one.store.store_id for one in stores
                    if one.store.client_address == self.cluster.endpoints[node])

    def attempts(self, outcome):
        return sum(value for name, value in self.nodes.metrics(0).items()
                   if name.startswith("rasputin_txn_attempts_total") and outcome in name)

    def test_a_healthy_key_stays_free(self):
        steps = [dict(collection="papers", add=dict(key=b"stock", amount=1)),
                 dict(collection="cache", set=dict(key=b"x"))]
        self.caller.ok("TxnService/Commit", operations=steps)
        self.nodes.kill(2)
        # The node then knows that its connection has broken, so that it sends no prepare.
        self.caller.call("KvService/Get", seconds=0.5, collection="cache", key=b"x")
        aborted = self.attempts("abort")
        waiting = self.caller.begin("TxnService/Commit", operations=steps)
        for _ in range(3):
            answer = self.caller.call("TxnService/Commit", seconds=0.5, operations=steps)
            self.assertIn(answer.code, ("UNAVAILABLE", "DEADLINE_EXCEEDED"), answer)
        self.assertEqual(self.caller.ok("KvService/Get", collection="papers", key=b"stock").value,
                         b"1")
        self.assertLessEqual(self.attempts("abort") - aborted, 2)
        self.nodes.start(2)
        self.assertEqual(waiting.result().results[0].add.sum, 2)

    def test_the_node_keeps_its_budget(self):
        for key in (b"a", b"b"):
            self.caller.ok("KvService/Set", collection="papers", key=key,
                           value=os.urandom(VALUE_BYTES))
        gets = [dict(collection="papers", get=dict(key=key)) for key in (b"a", b"b")]
        reads = [*gets, dict(collection="cache", get=dict(key=b"c"))]
        self.caller.ok("TxnService/Commit", operations=reads)
        self.nodes.process(2).send_signal(signal.SIGSTOP)
        self.addCleanup(self.nodes.kill, 2)
        calls = []
        for number in range(50):
            write = dict(collection="papers", set=dict(key=b"w%d" % number))
            calls += [self.caller.begin("TxnService/Commit", operations=steps)
                      for steps in (reads, [*reads, write])]
        # This call outlasts the first attempts of all.
        self.assertNotEqual(self.caller.call("TxnService/Commit", seconds=6, operations=reads).code,
                            "OK")
        self.assertLess(self.nodes.memory_bytes(0, "VmHWM"), BUDGET_BYTES)
        self.assertFalse(any(call.done() for call in calls))


if __name__ == "__main__":
    network.main()
