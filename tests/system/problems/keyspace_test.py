#!/usr/bin/python3
"""What etcd's tools and metrics show of a keyspace whose replica is wrong, halted or elsewhere."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import ssl
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.problems.stage import Stage

BASE = 27800


class KeyspaceTest(unittest.TestCase):
    def start(self, count, *flags, tls=False):
        network.require_own_mounts()
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.stage = self.enterContext(
            Stage(pathlib.Path(bin_folder()), pathlib.Path(folder), BASE, count))
        self.stage.flags += ["--placement=false", *flags]
        if tls:
            self.stage.use_tls()
        for node in range(count):
            self.restart(node)
        self.stage.do("cluster init")
        self.stage.do("collection create kube --type etcd")
        (self.range,) = self.stage.ranges("kube")
        for node in range(count):
            until(lambda: network.listens(BASE + 30 + node), "the port of the keyspace")

    def restart(self, node):
        self.stage.restart(node, f"--etcd-ports={BASE + 30 + node}")

    def ask(self, node, path, fields=None, context=None):
        """Returns the status and the text. The status is 0 without an answer."""
        address = (network.LOOPBACK, BASE + 30 + node)
        web = (http.client.HTTPSConnection(*address, timeout=60, context=context) if context else
               http.client.HTTPConnection(*address, timeout=60))
        with contextlib.closing(web), contextlib.suppress(OSError):
            web.request("GET" if fields is None else "POST", path, fields and json.dumps(fields))
            answer = web.getresponse()
            return answer.status, answer.read().decode()
        return 0, ""

    def call(self, node, path, **fields):
        def answer():
            status, text = self.ask(node, "/v3/" + path, fields)
            return status == 200 and json.loads(text)
        return until(answer, lambda: f"{path} at {node}: {self.ask(node, '/v3/' + path, fields)}")

    def put(self):
        value = base64.b64encode(bytes(2000)).decode()
        return self.call(0, "kv/put", key="aw==", value=value)["header"]["revision"]

    def test_the_hash_of_a_wrong_replica_differs(self):
        self.start(3)
        revision = self.put()

        def hashes():
            return [self.call(node, "maintenance/hashkv", revision=revision)["hash"]
                    for node in range(3)]
        before = hashes()
        self.assertEqual(len(set(before)), 1)
        self.stage.falsify(2, "change", int(self.range["collection_id"]))
        self.restart(2)
        after = hashes()
        self.assertEqual(after[:2], before[:2])
        self.assertNotEqual(after[2], before[2])

    def test_a_halted_replica_is_reported_as_corrupt(self):
        self.start(1)  # Another node would replace the replica within a second.
        range_id = self.range["range_id"]
        self.put()
        index = self.stage.do(f"range describe {range_id}")["committed_index"]
        self.stage.kill(0)
        self.stage.set_faults(0, fatal_entry=(range_id, index))

        def has_halted():
            if 0 not in self.stage.running() or self.stage.ended(0) is not None:
                self.stage.kill(0)
                self.restart(0)
            return 'alarm_type="CORRUPT",server_id="1"} 1' in self.ask(0, "/metrics")[1]
        until(has_halted, self.stage.log_tails)
        self.assertEqual(self.ask(0, "/health")[0], 503)

    def test_a_node_without_a_replica_is_no_member(self):
        self.start(4)
        self.put()
        members = {int(replica["store_id"]) - 1 for replica in self.range["replicas"]}
        self.assertEqual(len(members), 3)
        for node in range(4):
            self.call(node, "kv/range", key="aw==")
            for page in (self.ask(node, "/metrics")[1],
                         self.stage.read_page(node, "metrics/etcd/kube")):
                self.assertIn('grpc_method="Range"', page)
                for name in ("etcd_server_has_leader", "etcd_mvcc_db_total", "etcd_network_peer_"):
                    self.assertEqual(name in page, node in members, name)
            self.assertEqual("has no replica" in self.ask(node, "/v3/maintenance/hashkv", {})[1],
                             node not in members)

    def test_a_secured_node_shows_strangers_no_metrics_at_its_port_and_no_names(self):
        self.start(1, tls=True)
        root = self.stage.certs / "root"
        context = ssl.create_default_context(cafile=root / "ca.crt")
        self.assertEqual(self.ask(0, "/metrics", context=context)[0], 401)
        context.load_cert_chain(root / "tls.crt", root / "tls.key")
        until(lambda: "\netcd_server_has_leader 1" in self.ask(0, "/metrics", context=context)[1])
        self.assertEqual(self.stage.http(0, "metrics/etcd/kube")[0], 404)
        page = self.stage.read_page(0, "metrics/etcd")
        self.assertIn("\netcd_server_is_leader 1", page)
        self.assertNotIn("kube", page)


if __name__ == "__main__":
    network.main()
