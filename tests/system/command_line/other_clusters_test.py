#!/usr/bin/python3
"""Commands whose endpoints lead to different clusters [L-37]."""

import json
import os
import pathlib
import signal
import tempfile
import unittest

from tests.harness import network, nodes


class OtherClustersTest(unittest.TestCase):
    def new_nodes(self, count=1):
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        return self.enterContext(nodes.Nodes(folder, count=count))

    def single_node(self, *flags):
        cluster = self.new_nodes()
        cluster.seeds = range(0)
        cluster.start(0, flags=["--single-node", *flags])
        cluster.await_page(0, "readyz")
        return cluster

    def expect(self, code, words, cluster, endpoints, *command):
        done = cluster.check(*command, code=code, endpoints=",".join(endpoints))
        self.assertIn(words, (done.stdout + done.stderr).decode())

    def test_commands_refuse_two_clusters_unless_one_is_named(self):
        ours, theirs = self.single_node(), self.single_node()
        both = [ours.endpoint(0), theirs.endpoint(0)]
        status = json.loads(ours.check("cluster", "status", "--output=json").stdout)
        place = f"{ours.endpoint(0)} to {status['cluster_id']}"
        for command in ("cluster init", "doctor", "cluster status", "top --heatmap", "whoami",
                        "kv set key value", "lock key -- true"):
            with self.subTest(command):
                self.expect(4, place, ours, both, *command.split())
        self.expect(4, "endpoint-other-cluster", ours, both, "doctor")
        for cluster in (ours, theirs):
            cluster.check("kv", "get", "key", code=1)
        self.expect(0, "", ours, both, "kv", "set", "key", "value",
                    "--cluster-id=" + status["cluster_id"])
        ours.check("kv", "get", "key")

        theirs.process(0).send_signal(signal.SIGSTOP)
        self.expect(0, "value", ours, both[::-1], "kv", "get", "key", "--timeout=1h")
        theirs.kill(0)
        self.expect(0, "no answer from " + both[1], ours, both, "cluster", "init")

    def test_init_fails_for_an_endpoint_that_waits_for_another_cluster(self):
        first, second = self.new_nodes(), self.new_nodes()
        for cluster in (first, second):
            cluster.start(0)
            cluster.await_page(0, "readyz", status=503)
        first.initialize()
        # The node without a cluster comes first, and must not found another one.
        self.expect(1, second.endpoint(0) + " says", first, [second.endpoint(0), first.endpoint(0)],
                    "cluster", "init", "--timeout=8s")
        second.check("cluster", "status", code=1)

    def test_init_waits_for_an_endpoint_that_joins(self):
        cluster = self.new_nodes(count=2)
        cluster.seeds = range(1)
        for node in range(2):
            cluster.start(node)
            cluster.await_page(node, "readyz", status=503)
        self.expect(0, "created", cluster, [cluster.endpoint(0), cluster.endpoint(1)],
                    "cluster", "init")
        cluster.check("cluster", "status", endpoints=cluster.endpoint(1))

    def test_init_and_doctor_report_a_node_with_another_secret(self):
        folder = pathlib.Path(self.new_nodes().folder)
        ours, theirs = (self.single_node(f"--secret-file={folder / name}") for name in "ab")
        ours.client_flags.append(f"--secret-file={folder / 'a'}")
        both = [theirs.endpoint(0), ours.endpoint(0)]
        for command in (["cluster", "init"], ["doctor"]):
            self.expect(1, theirs.endpoint(0), ours, both, *command)


if __name__ == "__main__":
    network.main()
