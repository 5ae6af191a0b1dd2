#!/usr/bin/python3
"""Tests the warnings of `rasputin cluster status` against real nodes."""

import json
import pathlib
import tempfile
import time
import unittest

from tests.harness import network, nodes


class StatusTest(unittest.TestCase):
    def rasputin(self, *words):
        return self.cluster.check(*words, endpoints=self.cluster.endpoint(2))

    def test_each_store_is_reported_by_its_own_settings(self):
        network.require_own_network()  # A node listens on 0.0.0.0.
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder, 26000))
        self.rasputin("certs", "create", "--nodes=127.0.0.1", "--days=10", f"--dir={folder}/certs")
        self.cluster.start(0)
        self.cluster.start(1, flags=["--listen-host=0.0.0.0", "--tls=off"])
        self.cluster.start(2, flags=["--tls=optional", f"--certs-dir={folder}/certs/127.0.0.1"])
        self.rasputin("cluster", "init")
        for _ in range(300):
            status = json.loads(self.rasputin("cluster", "status", "--output=json").stdout)
            if all(store["reachable"] for store in status["stores"]):
                break
            time.sleep(0.2)
        self.assertEqual(
            [(one["security"]["tls"], one["security"]["open_address"]) for one in status["stores"]],
            [("unset", None), ("off", "0.0.0.0:26011"), ("optional", None)])
        callers = status["stores"][2]["security"]["plaintext_callers"]
        self.assertCountEqual([(one["address"], one["port"]) for one in callers],
                              [("127.0.0.1", "client"), ("127.0.0.1", "peer")])
        self.assertEqual(len(status["warnings"]), 2, status["warnings"])
        self.assertRegex(status["warnings"][0], "store 3: with --tls=optional.* node 127.0.0.1")
        self.assertRegex(status["warnings"][1], "store 3: .* tls.crt expires in (9|10) d")

        text = self.rasputin("cluster", "status")
        print((text.stdout + text.stderr).decode())
        self.assertEqual(len(text.stdout.splitlines()), 5)
        self.assertIn(b"warning: store 3: with --tls=optional", text.stderr)

        self.assertEqual(self.cluster.stop(2), 0)
        self.assertIn("ClusterService/Init", pathlib.Path(folder, "n2/access.log").read_text())


if __name__ == "__main__":
    network.main()
