#!/usr/bin/python3
"""A node that is told to stop answers the writes that its ranges with one replica have taken."""

import itertools
import os
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.transactions.cluster import Loops

STOPS = 3
WRITERS = 16


class Writes:
    """Sets new keys without request ids, so that nobody repeats them."""

    def __init__(self, caller, prefix):
        self.answered = set()
        self._caller = caller
        self._prefix = prefix
        self._numbers = itertools.count()

    def until_one_fails(self, loops):
        key = self._prefix + b"%d" % next(self._numbers)
        if self._caller.call("KvService/Set", key=key).code == "OK":
            self.answered.add(key)
        else:
            loops.running = False


class GracefulStop(unittest.TestCase):
    def connect(self, cluster, node):
        def reads():
            caller = Caller(cluster.endpoint(node))
            self.addCleanup(caller.close)
            return caller.call("KvService/Get", 5, key=b"any").code == "OK" and caller
        return until(reads, f"node {node}")

    def stop_the_first_of(self, count):
        """The first node holds all ranges, and the last one gets the calls."""
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        flags = [*nodes.FLAGS, "--autopilot=false", "--first-replicas=1"]
        cluster = self.enterContext(nodes.Nodes(folder, count=count, flags=flags))
        cluster.start_cluster()
        for stop in range(STOPS):
            prefix = b"%d/" % stop
            writes = Writes(self.connect(cluster, count - 1), prefix)
            with Loops() as loops:
                for _ in range(WRITERS):
                    loops.add(writes.until_one_fails, loops)
                until(lambda: len(writes.answered) > 100, "writes")
                self.assertEqual(cluster.stop(0), 0)
                cluster.start(0)
            scan = self.connect(cluster, 0).call("KvService/Scan", start=prefix)
            self.assertEqual(scan.code, "OK")
            stored = {row.key for page in scan.responses for row in page.rows}
            self.assertEqual(sorted(stored - writes.answered), [], "stored, but not answered")
            self.assertEqual(sorted(writes.answered - stored), [], "answered, but not stored")

    def test_a_single_node(self):
        self.stop_the_first_of(1)

    def test_a_node_that_gets_its_writes_from_another(self):
        self.stop_the_first_of(2)


if __name__ == "__main__":
    network.main()
