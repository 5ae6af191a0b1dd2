#!/usr/bin/python3
"""Holds a real node to the rules of RFC 9113 and of gRPC's documents, with raw frames."""

import gzip
import socket
import ssl
import struct
import unittest

from tests.harness.callers import PATIENCE_SECONDS, request_of
from tests.system.connections import frames
from tests.system.connections.raw_connection import (
    RawConnection, header_frames, message, request_headers)
from tests.system.security.cluster import Cluster, SecurityCase, grant, main

SET, GET, SCAN, PIPELINE = (b"/rasputin.kv.v1.KvService/" + name
                            for name in (b"Set", b"Get", b"Scan", b"Pipeline"))
PROTOCOL_ERROR = 1
OK, RESOURCE_EXHAUSTED, INTERNAL, UNAUTHENTICATED = "0", "8", "13", "16"


def set_of(key):
    return request_of("KvService/Set", key=key, value=b"written").SerializeToString()


class PlaintextTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.found(tls=False)

    def setUp(self):
        self.client = self.connect()
        self.key = self._testMethodName.encode()
        self.request = message(set_of(self.key))

    def connect(self, **options):
        client = RawConnection(self.cluster.endpoint(0), **options)
        self.addCleanup(client.close)
        return client

    def is_written(self):
        """Asks on the same connection, which must therefore have lasted."""
        answer = self.client.call(request_headers(GET), message(frames.proto_field(2, self.key)))
        self.assertEqual((answer.status(), self.client.goaways), (OK, []))
        return b"written" in answer.data

    def test_a_malformed_request_is_reset_and_not_executed(self):
        good = request_headers(SET)
        length = len(self.request)
        cases = {"two paths": [(b":path", GET), *good], "two methods": [good[0], *good],
                 "empty path": request_headers(b""), "late path": [*good[:2], good[3], good[2]],
                 "unknown pseudo-header": [(b":status", b"200"), *good]}
        cases.update({f"without {good[at][0]}": good[:at] + good[at + 1:] for at in range(3)})
        cases.update({str(field): [*good, field] for field in (
            (b"content-length", b"%d" % (length - 1)), (b"content-length", b"%d" % (length + 1)),
            (b"content-length", b"+%d" % length), (b"Upper", b"x"), (b"a b", b"x"), (b"", b"x"),
            (b"line", b"a\nb"), (b"zero", b"0123456789\0abcdefgh"), (b"connection", b"close"),
            (b"transfer-encoding", b"chunked"), (b"te", b"gzip"))})
        for name, headers in cases.items():
            with self.subTest(name):
                self.assertEqual(self.client.call(headers, self.request).reset, PROTOCOL_ERROR)
        for flags, field in ((0, (b"a", b"b")), (frames.END_STREAM, (b":path", SET))):
            with self.subTest(f"trailers {field}"):
                stream = self.client.open(good)
                self.client.data(stream, self.request, end=False)
                self.client.send(header_frames(stream, [field], flags))
                self.assertEqual(self.client.await_end(stream).reset, PROTOCOL_ERROR)
        self.assertFalse(self.is_written())

    def test_what_stock_clients_and_proxies_send_is_executed(self):
        headers = [(b":authority", b"[fe80::1%eth0]:8880 /x"), *request_headers(
            SET, (b"content-length", b"%d" % len(self.request)), (b"te", b"trailers"),
            (b"x-note_1.a", b" spaces\tand \xc3\xa4 "), (b"grpc-timeout", b"99999999H"))]
        self.assertEqual(self.client.call(headers, self.request).status(), OK)
        self.assertTrue(self.is_written())

    def test_a_second_message_is_refused_however_late_it_comes(self):
        for path in (SET, SCAN):
            request = self.request if path == SET else message(b"")
            self.assertEqual(self.client.call(request_headers(path), request * 2).status(),
                             INTERNAL)
        stream = self.client.open(request_headers(SET))
        self.client.data(stream, self.request, end=False)
        self.assertFalse(self.is_written())
        self.client.data(stream, self.request[:1], end=False)
        self.assertEqual(self.client.await_end(stream).status(), INTERNAL)
        self.assertFalse(self.is_written())

    def test_another_encoding_method_or_kind_of_timeout_is_refused(self):
        good = request_headers(SET)
        for headers, http_status in (
                ([*good[:3], (b"content-type", b"application/grpc+json")], "415"),
                ([(b":method", b"PUT"), *good[1:]], "405"),
                ([*good, (b"grpc-timeout", b"5s")], "200")):
            answer = self.client.call(headers, self.request)
            self.assertEqual((answer.headers[":status"], answer.status()), (http_status, INTERNAL))
        self.assertEqual(self.client.call(good, message(b"", compressed=True)).status(), INTERNAL)
        self.assertFalse(self.is_written())

    def test_the_status_needs_no_window(self):
        self.client.call(request_headers(SET), self.request)
        get = request_of("KvService/Pipeline", operations=[{"get": {"key": self.key}}])
        size = len(self.client.call(request_headers(PIPELINE),
                                    message(get.SerializeToString())).data)
        for window, data in ((size, message(get.SerializeToString())), (0, b"")):
            client = self.connect(window=window)
            stream = client.open(request_headers(PIPELINE))
            client.data(stream, data, end=False)
            answer = client.streams[stream]
            client.read_until(lambda: answer.headers and len(answer.data) == window)
            client.data(stream, b"")
            self.assertEqual(client.await_end(stream).status(), OK)

    def test_the_encodings_are_named_and_the_members_of_gzip_are_joined(self):
        first = self.client.call(request_headers(GET), message(frames.proto_field(2, self.key)))
        plain = set_of(self.key)
        packed = b"".join(map(gzip.compress, (plain[:5], b"", plain[5:])))
        answer = self.client.call(request_headers(SET, (b"grpc-encoding", b"gzip")),
                                  message(packed, compressed=True))
        self.assertEqual(answer.status(), OK)
        for one in (first, answer):
            self.assertEqual(one.headers.get("grpc-accept-encoding"), "identity,deflate,gzip")
        self.assertTrue(self.is_written())

    def test_one_large_header_ends_only_its_call(self):
        for field in ((b"large", b"x" * 70000), (b"n" * 70000, b"x"), (b"large", b"x" * 127000)):
            answer = self.client.call(request_headers(SET, field), self.request)
            self.assertEqual((answer.status(), self.client.goaways), (RESOURCE_EXHAUSTED, []))
        self.assertFalse(self.is_written())

    def test_the_goodbye_of_grpc_go_is_no_error_and_lets_calls_finish(self):
        stream = self.client.open(request_headers(SET))
        self.client.send(frames.frame(frames.GOAWAY, payload=struct.pack(">II", stream, 0) +
                                      b"client transport shutdown"))
        self.client.data(stream, self.request)
        self.assertEqual((self.client.await_end(stream).status(), self.client.goaways), (OK, []))
        self.assertFalse(self.client.read_until(lambda: self.client.goaways))
        self.assertRegex(self.cluster.http(0, "metrics/all")[1].decode(),
                         r'port="clients",limit="bad_protocol"\} 0')


class SharedConnectionTest(SecurityCase):

    def test_refused_calls_do_not_end_the_streams_of_others(self):
        cluster = self.new_cluster(1)
        cluster.found()
        token = cluster.add_user("web", grant("write", "default"))
        proxy = RawConnection(cluster.endpoint(0), str(cluster.public / "ca.crt"))
        self.addCleanup(proxy.close)
        right = (b"authorization", b"Bearer " + token.encode())
        bystander = proxy.open(request_headers(SET, right))
        for size, count, status in ((12000, 300, UNAUTHENTICATED), (60000, 30, RESOURCE_EXHAUSTED)):
            wrong = request_headers(GET, (b"authorization", b"Bearer " + b"x" * size))
            for number in range(count):
                self.assertEqual((proxy.call(wrong, message(b"")).status(), proxy.goaways),
                                 (status, []), f"call {number} with {size} bytes")
        proxy.data(bystander, message(set_of(b"key")))
        self.assertEqual(proxy.await_end(bystander).status(), OK)


class SlowClientTest(SecurityCase):

    def test_a_client_has_longer_for_each_step_than_a_node(self):
        """gRPC's C core looks at a channel without calls only every 5 s."""
        cluster = self.new_cluster(1)
        cluster.launch(0)
        context = ssl.create_default_context(cafile=cluster.public / "ca.crt")

        def dial(endpoint):
            host, port = endpoint.split(":")
            return self.enterContext(socket.create_connection((host, int(port)), PATIENCE_SECONDS))

        def secure(connection):
            return self.enterContext(
                context.wrap_socket(connection, server_hostname=cluster.host(0)))

        before_hello = dial(cluster.endpoint(0))
        before_greeting = secure(dial(cluster.endpoint(0)))
        self.assertEqual(dial(cluster.peer_endpoint(0)).recv(1), b"")
        cluster.await_log(0, "peers refused .* did not end within 5 s")
        ping = frames.frame(frames.PING, payload=b"answered")
        for connection in (secure(before_hello), before_greeting):
            connection.sendall(frames.GREETING + ping)
            received = b""
            while b"answered" not in received:
                self.assertTrue(more := connection.recv(4096), "the node has closed")
                received += more

    def test_the_node_speaks_first_once_tls_has_chosen_http2(self):
        """Nodes wait for that when they call a client port, also those of version 0.2.0."""
        cluster = self.new_cluster(1)
        cluster.launch(0)
        context = ssl.create_default_context(cafile=cluster.public / "ca.crt")
        context.set_alpn_protocols(["h2"])
        host, port = cluster.endpoint(0).split(":")
        with socket.create_connection((host, int(port)), PATIENCE_SECONDS) as plain:
            with context.wrap_socket(plain, server_hostname=host) as connection:
                self.assertEqual(connection.recv(4)[3:], bytes([frames.SETTINGS]))


if __name__ == "__main__":
    main()
