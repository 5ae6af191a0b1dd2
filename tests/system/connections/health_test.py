#!/usr/bin/python3
"""Checks that /readyz and gRPC's health agree, who may ask, and when a lonely node is ready."""

import os
import signal
import subprocess

from tests.harness import installed, network
from tests.harness.callers import UNKNOWN_CALLER, request_of
from tests.harness.programs import TODAY
from tests.harness.waiting import until
from tests.system.connections.raw_connection import RawConnection, message, request_headers
from tests.system.security.cluster import SecurityCase, main

CHECK, LIST, WATCH = ("grpc.health.v1.Health/" + name for name in ("Check", "List", "Watch"))
SERVING, NOT_SERVING = 1, 2
# The firewall knows the sockets of one node by this group.
GROUP = 4242
IN_GROUP = ("setpriv", f"--regid={GROUP}", "--keep-groups", "--pdeathsig", "KILL")


def nft(rules):
    done = subprocess.run([installed.require("nft"), "-f", "-"], input=rules, text=True,
                          check=False)
    return done.returncode == 0


class HealthTest(SecurityCase):

    def watch(self, caller):
        stream = caller.start(WATCH, request_of(WATCH))
        self.addCleanup(stream.cancel)
        return (response.status for response in stream)

    def expect_state(self, cluster, node, status):
        caller = cluster.connect(cluster.endpoint(node))
        self.assertEqual(cluster.http(node, "readyz")[0], 200 if status == SERVING else 503)
        self.assertEqual(caller.ok(CHECK).status, status)
        self.assertEqual(caller.ok(CHECK, service="readiness").status, status)
        self.assertEqual(caller.ok(CHECK, service="liveness").status, SERVING)
        listed = dict(caller.ok(LIST).statuses)
        self.assertEqual(listed.pop("liveness").status, SERVING)
        self.assertEqual({one.status for one in listed.values()}, {status})
        self.assertLessEqual({"", "rasputin.kv.v1.KvService"}, set(listed))

    def test_both_wait_until_a_restarted_node_has_arrived(self):
        cluster = self.new_cluster(2)
        cluster.found(tls=False)
        cluster.kill(0)
        os.kill(cluster.pid(1), signal.SIGSTOP)
        cluster.launch(0, tls=False)
        until(lambda: b"not reached yet" in cluster.http(0, "readyz")[1], "the open store")
        self.expect_state(cluster, 0, NOT_SERVING)
        states = self.watch(cluster.connect(cluster.endpoint(0)))
        self.assertEqual(next(states), NOT_SERVING)
        os.kill(cluster.pid(1), signal.SIGCONT)
        self.assertEqual(next(states), SERVING)
        self.expect_state(cluster, 0, SERVING)

    def test_both_report_a_stop(self):
        cluster = self.new_cluster(1)
        cluster.found(tls=False)
        states = self.watch(cluster.connect(cluster.endpoint(0)))
        self.assertEqual(next(states), SERVING)
        # The node waits half a second for this call.
        slow = RawConnection(cluster.endpoint(0))
        self.addCleanup(slow.close)
        slow.open(request_headers(b"/rasputin.kv.v1.KvService/Get"))
        self.assertTrue(slow.ping())
        os.kill(cluster.pid(0), signal.SIGTERM)
        self.assertEqual(next(states), NOT_SERVING)
        self.assertIn(cluster.http(0, "readyz"),
                      [(503, b"the node stops; use another one\n"), (0, b"")])

    def test_a_probe_needs_no_credentials_and_gains_nothing_else(self):
        cluster = self.new_cluster(1)
        cluster.launch(0)
        probe = cluster.connect(cluster.endpoint(0), cluster.public)
        self.assertEqual(probe.ok(CHECK).status, NOT_SERVING)
        self.assertEqual(probe.ok(CHECK, service="liveness").status, SERVING)
        cluster.rasputin("cluster", "init")
        cluster.await_page(0, "readyz")
        self.assertEqual(probe.ok(CHECK).status, SERVING)
        self.assertEqual(probe.ok(LIST).statuses[""].status, SERVING)
        self.assertEqual(next(self.watch(probe)), SERVING)
        self.expect("a get", probe.get(b"key"), UNKNOWN_CALLER)
        self.expect("a large request", probe.call(CHECK, service="x" * 2000), "RESOURCE_EXHAUSTED")
        self.expect("a wrong token", cluster.caller(token="wrong").call(CHECK), UNKNOWN_CALLER)

        # Probes are no refusals, but their connection stays a stranger.
        raw = RawConnection(cluster.endpoint(0), str(cluster.public / "ca.crt"))
        self.addCleanup(raw.close)
        for path, count, status in ((b"/" + CHECK.encode(), 1100, "0"), (b"/none", 999, "12")):
            for _ in range(count):
                self.assertEqual(raw.call(request_headers(path), message(b"")).status(), status)
        raw.open(request_headers(b"/none"))
        raw.read_until(lambda: raw.goaways)
        self.assertEqual(raw.goaways[0][1], b"too_many_refusals")

    def test_a_node_that_is_cut_off_is_not_ready_whether_packets_are_dropped_or_rejected(self):
        if not (network.enter_own_network() and nft("table ip cut {}") and
                subprocess.run([*IN_GROUP, "true"], check=False).returncode == 0):
            self.skipTest("there are no rights to filter a network of the test's own")
        cluster = self.new_cluster(3)
        for node in cluster.seeds:
            cluster.start(node, TODAY, prefix=IN_GROUP if node == 0 else ())
        cluster.rasputin("cluster", "init", folder="")
        for node in cluster.seeds:
            cluster.await_page(node, "readyz")
        states = self.watch(cluster.connect(cluster.endpoint(0)))
        self.assertEqual(next(states), SERVING)

        port = cluster.peer_endpoint(0).split(":")[1]
        cut = f"""table ip cut {{
            chain sent {{ type filter hook output priority 0
                meta skgid {GROUP} tcp dport {port} meta mark set 1; }}
            chain received {{ type filter hook input priority 0
                meta mark 1 drop; ip daddr {cluster.host(0)} tcp dport {port} drop; }}
        }}"""
        self.addCleanup(nft, "flush ruleset")
        self.assertTrue(nft(cut))
        self.assertEqual(next(states), NOT_SERVING)
        self.expect_state(cluster, 0, NOT_SERVING)
        self.show("cut off", cluster.await_log(0, "cut off from the stores 2,3"))
        cluster.rasputin("kv", "set", "key", "value", folder="", endpoints=cluster.endpoint(1))
        for node in (1, 2):
            cluster.await_page(node, "readyz")
        self.assertIn("does not answer", self.doctor(cluster))
        self.assertTrue(nft("flush ruleset"))
        self.assertEqual(next(states), SERVING)

        # A rejection looks just like a machine whose node has ended.
        self.assertTrue(nft(cut.replace("drop", "meta l4proto tcp reject with tcp reset")))
        self.assertEqual(next(states), NOT_SERVING)
        cluster.kill(0)
        cluster.start(0, TODAY, prefix=IN_GROUP)

        def knows_that_it_is_cut_off():
            status, text = cluster.http(0, "readyz")
            self.assertNotEqual(status, 200)
            return b"cut off" in text
        until(knows_that_it_is_cut_off, "the verdict after a restart")
        self.expect_state(cluster, 0, NOT_SERVING)
        self.assertTrue(nft("flush ruleset"))
        cluster.await_page(0, "readyz")

    @staticmethod
    def doctor(cluster):
        return cluster.rasputin("doctor", folder="", code=None, endpoints=cluster.endpoint(0))


if __name__ == "__main__":
    main()
