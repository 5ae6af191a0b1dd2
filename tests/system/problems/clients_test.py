#!/usr/bin/python3
"""Whatever clients keep suffering appears in `doctor`, the log and a metric, and nothing else does.

The test prints what the doctor says, and when. RASPUTIN_BIN names a folder with other programs.
"""

import contextlib
import http.client
import json
import os
import queue
import re
import resource
import signal
import socket
import ssl
import tempfile
import time
import unittest

import grpc

from tests.harness import network, nodes
from tests.harness.callers import Caller, request_of
from tests.harness.waiting import until
from tests.system.connections import frames
from tests.system.connections.frames import proto_field
from tests.system.problems.repeating import repeating

SETS = [{"set": {"key": key}} for key in (b"a", b"z")]


def post(port, path, fields):
    """Sends JSON over HTTP/1.1, and gives up after ten seconds."""
    with contextlib.closing(http.client.HTTPConnection(network.LOOPBACK, port, timeout=10)) as web:
        with contextlib.suppress(TimeoutError):
            web.request("POST", path, json.dumps(fields), {"content-type": "application/json"})
            web.getresponse().read()


def call_etcd(channel, method, request, seconds=60):
    """Returns whether the encoded request has succeeded."""
    return channel.unary_unary("/etcdserverpb.KV/" + method).future(
        request, seconds).exception() is None


def export(port):
    point = {"timeUnixNano": str(time.time_ns()), "asInt": "1"}
    post(port, "/v1/metrics", {"resourceMetrics": [{"scopeMetrics": [{"metrics": [
        {"name": "load", "gauge": {"dataPoints": [point]}}]}]}]})


class ClientsTest(unittest.TestCase):
    def start(self, *flags, count=1, tls=False):
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.cluster = self.enterContext(nodes.Nodes(folder, count=count))
        if tls:
            self.cluster.use_tls()
        ports = network.free_ports(count)
        self.etcd_port = ports[0]
        for node, port in enumerate(ports):
            self.cluster.start(node,
                               flags=["--connections-max=512", f"--etcd-ports={port}", *flags])
        self.cluster.initialize()
        self.cluster.check("collection", "create", "kube", "--type", "etcd")
        self.cluster.check("collection", "create", "metrics", "--type", "timeseries")
        until(lambda: network.listens(self.etcd_port), "the port of the keyspace")

    def caller(self, folder=None):
        return self.enterContext(contextlib.closing(Caller(self.cluster.endpoint(0), folder)))

    def etcd_channel(self):
        return self.enterContext(grpc.insecure_channel(
            f"{network.LOOPBACK}:{self.etcd_port}",
            [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]))

    def open_watch(self, channel):
        requests = queue.SimpleQueue()
        requests.put(proto_field(1, proto_field(1, b"key")))
        stream = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(requests.get, None))
        self.addCleanup(stream.cancel)
        self.addCleanup(requests.put, None)
        next(stream)

    def troubles(self):
        run = self.cluster.check("doctor", "--output", "json", code=None,
                                 endpoints=self.cluster.endpoint(0))
        self.assertIn(run.returncode, (0, 1), run.stdout)
        return "\n".join(line for problem in json.loads(run.stdout)["problems"]
                         if problem["id"] == "clients-suffer" for line in problem["details"])

    def see(self, *patterns):
        def missing():
            shown = self.troubles()
            return [pattern for pattern in patterns if not re.search(pattern, shown)]
        begun = time.monotonic()
        until(lambda: not missing(),
              lambda: f"{missing()} in: {self.cluster.cli('doctor').stdout.decode()}")
        self.cluster.await_page(0, "metrics", text="\nrasputin_client_trouble{")
        until(lambda: "event=clients-suffer" in self.cluster.said(0), self.cluster.log_tails)
        print(f"\nafter {time.monotonic() - begun:.0f} s:\n{self.troubles()}", flush=True)

    def see_end(self):
        begun = time.monotonic()
        until(lambda: not self.troubles(), self.troubles)
        self.cluster.await_page(0, "metrics", text="\nrasputin_client_trouble 0")
        until(lambda: "event=clients-recovered" in self.cluster.said(0), self.cluster.log_tails)
        print(f"clean after {time.monotonic() - begun:.0f} s", flush=True)

    def test_limits_of_calls_streams_and_connections_are_named(self):
        self.start("--calls-max=8", "--connection-streams-max=4", "--connections-max=32")
        caller, follower = self.caller(), self.caller()
        for _ in range(4):
            stream = follower.start("ChangeService/Subscribe",
                                    request_of("ChangeService/Subscribe"))
            self.addCleanup(stream.cancel)
            next(stream)

        def crowd():
            with contextlib.ExitStack() as stack:
                # They have an address of their own, so that they displace only each other.
                crowded = [stack.enter_context(socket.create_connection(
                    (network.LOOPBACK, self.etcd_port), 60, ("127.0.0.2", 0))) for _ in range(17)]
                while crowded[0].recv(1000):
                    pass
        with repeating(crowd, lambda: caller.call("KvService/Pipeline", operations=10 * SETS),
                       lambda: caller.call("ChangeService/Subscribe")):
            self.see("KvService/Pipeline for collection default .*--calls-max",
                     "ChangeService/Subscribe for collection default .*--calls-max",
                     "1 connection .*--connection-streams-max",
                     "connections .*--connections-max")

    def test_a_full_node_without_a_quorum_names_calls_that_hang_fail_or_are_given_up(self):
        self.start("--calls-max=500", count=3)
        self.cluster.check("range", "split", "m")
        caller, etcd = self.caller(), self.etcd_channel()
        caller.ok("KvService/Batch", operations=SETS)
        for node in (1, 2):
            self.cluster.process(node).send_signal(signal.SIGSTOP)

        def give_up():
            call = caller.begin("KvService/Delete", key=b"key")
            with contextlib.suppress(grpc.FutureTimeoutError):
                call.exception(1)
            call.cancel()
        with repeating(give_up, lambda: caller.call("KvService/Set", 20, key=b"key"),
                       lambda: caller.call("KvService/Batch", 1, operations=SETS),
                       lambda: call_etcd(etcd, "Put", proto_field(1, b"key"), 2),
                       lambda: export(self.cluster.client_ports[0])):
            self.see("KvService/Set for collection default in range .*no answer.*calls wait for",
                     "KvService/Delete for collection default .*the client gave up",
                     "KvService/Batch for collection default in range",
                     "KV/Put for collection kube", "MetricsService/Export for collection metrics")
            with repeating(lambda: caller.call("KvService/Pipeline", 10, operations=300 * SETS)):
                self.see("KvService/Batch .*--calls-max")
            for node in (1, 2):
                self.cluster.process(node).send_signal(signal.SIGCONT)
        self.see_end()

    def test_mistakes_waits_on_purpose_and_a_failover_raise_no_alarm(self):
        self.start("--placement=false", count=3)
        caller, etcd = self.caller(), self.etcd_channel()
        self.cluster.check("collection", "create", "large")
        for number in range(24):
            caller.ok("KvService/Set", collection="large", key=b"%d" % number, value=bytes(1 << 20))
        self.cluster.check("lease", "transfer", 2, 3)
        self.open_watch(etcd)
        unread = self.caller().start("KvService/Scan",
                                     request_of("KvService/Scan", collection="large"))
        self.addCleanup(unread.cancel)
        with repeating(lambda: caller.call("KvService/Set", 1, key=b"key"),
                       lambda: caller.call("KvService/Set", 0.001, key=b"key"),
                       lambda: caller.call("KvService/Set", key=bytes(100000)),
                       lambda: caller.call("KvService/Pipeline", operations=[{}]),
                       lambda: caller.call("KvService/Batch", collection="large", operations=[
                           {"get": {"key": b"%d" % number}} for number in range(24)]),
                       lambda: caller.get(b"key", "typo"), lambda: caller.get(b"key", "metrics"),
                       lambda: call_etcd(etcd, "Put", b""),
                       lambda: call_etcd(etcd, "Put", proto_field(1, bytes(3 << 20))),
                       lambda: post(self.etcd_port, "/v3/nothing", {})):
            self.cluster.kill(2)
            ends = time.monotonic() + 30
            until(lambda: self.assertEqual(self.troubles(), "") or time.monotonic() > ends)
        self.assertNotIn("event=clients-suffer", self.cluster.said(0))

    def test_a_thousand_clients_may_connect_to_a_small_node_before_any_calls(self):
        files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        self.start("--memory-bytes=1000000000", "--connections-max=4096", tls=True)
        root = self.cluster.certs / "root"
        context = ssl.create_default_context(cafile=root / "ca.crt")
        context.load_cert_chain(root / "tls.crt", root / "tls.key")
        clients, served = [], 0
        for _ in range(1000):
            plain = socket.create_connection((network.LOOPBACK, self.cluster.client_ports[0]), 60)
            clients.append(self.enterContext(
                context.wrap_socket(plain, server_hostname=network.LOOPBACK)))
            clients[-1].sendall(frames.GREETING)
        get = frames.call(1, b"/rasputin.kv.v1.KvService/Get", proto_field(2, b"key"))
        for client in clients:
            with contextlib.suppress(OSError):
                client.sendall(get)
                served += frames.read_answers(client, 1)
        self.assertEqual(served, 1000, self.cluster.log_tails())


if __name__ == "__main__":
    network.main()
