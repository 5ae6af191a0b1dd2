#!/usr/bin/python3
"""Speaks JSON to the port of a keyspace of etcd, without TLS and with it."""

import base64
import http.client
import json
import shutil
import socket
import ssl
import subprocess
import unittest

from tests.harness import network
from tests.harness.callers import PATIENCE_SECONDS
from tests.harness.waiting import until
from tests.system.security.cluster import SecurityCase, grant, main


def coded(data):
    return base64.b64encode(data).decode()


A = coded(b"a")


def ask(connection, method, target, body=None, **headers):
    """Returns the status and the body."""
    connection.request(method, target, body, headers)
    response = connection.getresponse()
    return response.status, response.read()


def call(connection, route, request, **headers):
    body = request if isinstance(request, bytes) else json.dumps(request)
    status, text = ask(connection, "POST", "/v3/" + route, body, **headers)
    return status, json.loads(text)


class GatewayTest(SecurityCase):
    def begin(self, tls):
        self.cluster = self.new_cluster(1)
        self.address = (self.cluster.host(0), network.free_ports(1)[0])
        self.cluster.found(f"--etcd-ports={self.address[1]}", "--etcd-keyspace=k8s", tls=tls)
        until(self.listens, "the port of the keyspace")

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex(self.address) == 0

    def connect(self, context=None):
        if context is None:
            connection = http.client.HTTPConnection(*self.address, timeout=PATIENCE_SECONDS)
        else:
            connection = http.client.HTTPSConnection(*self.address, timeout=PATIENCE_SECONDS,
                                                     context=context)
        self.addCleanup(connection.close)
        return connection

    def converse(self, data):
        """Returns all that the server sends until it closes the connection."""
        with socket.create_connection(self.address, PATIENCE_SECONDS) as raw:
            raw.sendall(data)
            return b"".join(iter(lambda: raw.recv(1 << 16), b""))

    def test_calls_and_streams_answer_in_json(self):
        self.begin(tls=False)
        etcd, watcher = self.connect(), self.connect()
        watcher.request("POST", "/v3beta/watch", json.dumps({"create_request": {"key": A}}))
        watch = watcher.getresponse()
        self.assertTrue(json.loads(watch.readline())["result"]["created"])
        value = coded(bytes(range(256)) * 4096)
        self.assertEqual(call(etcd, "kv/put", {"key": A, "value": value, "unknown": 1})[0], 200)
        pair = dict(key=A, create_revision="2", mod_revision="2", version="1", value=value)
        self.assertEqual(call(etcd, "kv/range", {"key": A})[1]["kvs"], [pair])
        self.assertEqual(json.loads(watch.readline())["result"]["events"], [{"kv": pair}])

        self.assertEqual(call(etcd, "lease/grant", {"ID": 7, "TTL": 600})[1]["ID"], "7")
        lines = ask(etcd, "POST", "/v3/lease/keepalive", iter([b'{"ID":7}{"I', b'D":7}']))[1]
        self.assertEqual([json.loads(line)["result"]["TTL"] for line in lines.splitlines()],
                         ["600", "600"])
        key = call(etcd, "lock/lock", {"name": coded(b"door"), "lease": 7})[1]["key"]
        self.assertEqual(key, coded(b"door/7"))
        version = call(etcd, "maintenance/status", b"")[1]["version"]
        self.assertEqual(json.loads(ask(etcd, "GET", "/version")[1])["etcdserver"], version)

        self.assertEqual(self.cluster.stop(0), 0)
        self.assertEqual(json.loads(watch.read())["error"]["code"], 14)

    def test_each_message_of_a_stream_is_one_chunk(self):
        self.begin(tls=False)
        etcd, watcher = self.connect(), self.connect()
        watcher.request("POST", "/v3/watch", json.dumps({"create_request": {"key": A}}))
        watch = watcher.getresponse()
        self.assertIsNone(watch.getheader("rasputin-chunks"))

        def next_chunk():
            return json.loads(watch.fp.read(int(watch.fp.readline(), 16) + 2))["result"]
        self.assertTrue(next_chunk()["created"])
        for value in (A, coded(bytes(1 << 20))):
            self.assertEqual(call(etcd, "kv/put", {"key": A, "value": value})[0], 200)
            self.assertEqual(next_chunk()["events"][0]["kv"]["value"], value)

    def test_bad_requests_are_refused_and_the_connection_goes_on(self):
        self.begin(tls=False)
        etcd = self.connect()
        etcd.connect()
        first = etcd.sock
        for request, status, text in [
            ({}, 400, "etcdserver: key is not provided"),
            ({"key": A, "lease": 9}, 404, "etcdserver: requested lease not found"),
            ({"key": A, "value": coded(bytes(1600 << 10))}, 400, "request is too large"),
            ({"key": A, "value": coded(bytes(12 << 20))}, 429, "message larger than max"),
            (b'{"key":', 400, "unexpected EOF"),
            (b'{"x":' + b"[" * 1_000_000, 400, "exceeded max depth"),
        ]:
            answer = call(etcd, "kv/put", request)
            self.assertEqual(answer[0], status, answer)
            self.assertIn(text, answer[1]["message"])
        self.assertEqual(call(etcd, "kv/put", {"key": A}, Origin="null")[0], 403)
        self.assertEqual(ask(etcd, "HEAD", "/version"), (405, b""))
        self.assertNotIn("kvs", call(etcd, "kv/range", {"key": A})[1])
        self.assertIs(etcd.sock, first)

        self.assertIn(b" 400 ", self.converse(b"no HTTP at all\r\n\r\n"))
        self.assertIn(b" 431 ", self.converse(b"GET /" + b"a" * 20_000))
        answers = self.converse(b"GET /livez HTTP/1.1\r\n\r\n" * 9 + b"GET /livez HTTP/1.0\r\n\r\n")
        self.assertEqual(answers.count(b"\r\n\r\nok\n"), 10)

    def test_rights_hold_over_tls(self):
        self.begin(tls=True)
        token = self.cluster.add_user("web", *(grant(one, "k8s", b"a", b"d")
                                               for one in ("read", "write")))
        context = ssl.create_default_context(cafile=self.cluster.public / "ca.crt")
        context.set_alpn_protocols(["http/1.1"])
        etcd = self.connect(context)
        self.assertEqual(ask(etcd, "GET", "/health"), (200, b'{"health":"true","reason":""}'))
        self.assertEqual(call(etcd, "kv/put", {"key": A}),
                         (400, {"code": 3, "message": "etcdserver: user name is empty",
                                "error": "etcdserver: user name is empty"}))
        self.assertEqual(call(etcd, "maintenance/alarm", {})[0], 400)
        self.assertEqual(call(etcd, "kv/put", {"key": A}, Authorization="stale")[0], 401)
        login = call(etcd, "auth/authenticate", {"name": "web", "password": token})[1]["token"]
        self.assertEqual(call(etcd, "kv/put", {"key": A}, Authorization=login)[0], 200)
        self.assertEqual(call(etcd, "kv/put", {"key": coded(b"z")}, Authorization=login)[0], 403)

    @unittest.skipUnless(shutil.which("curl"), "curl is not installed")
    def test_curl_speaks_http2_and_shows_a_certificate(self):
        self.begin(tls=True)
        root = self.cluster.root

        def curl(target, *words):
            text, version = subprocess.run(
                ["curl", "-q", "-sS", "--noproxy", "*", "--http2", "--cacert", root / "ca.crt",
                 "--cert", root / "tls.crt", "--key", root / "tls.key", "-w", "\n%{http_version}",
                 *words, "https://%s:%d%s" % (*self.address, target)],
                check=True, stdout=subprocess.PIPE, timeout=PATIENCE_SECONDS).stdout.splitlines()
            self.assertEqual(version, b"2")
            return json.loads(text)

        self.assertEqual(curl("/health")["health"], "true")
        self.assertEqual(curl("/v3/kv/put", "-d", json.dumps({"key": A}))["header"]["revision"],
                         "2")


if __name__ == "__main__":
    main()
