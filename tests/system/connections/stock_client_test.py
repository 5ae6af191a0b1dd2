#!/usr/bin/python3
"""A stock gRPC client against the server's own transport, with several executors."""

import concurrent.futures
import os
import tempfile
import unittest

import grpc

from tests.harness import network, nodes
from tests.harness.waiting import PATIENCE_SECONDS, until


def field(number, value):
    """Encodes a protobuf field of bytes."""
    head = [number << 3 | 2]
    size = len(value)
    while size >= 0x80:
        head.append(size & 0x7f | 0x80)
        size >>= 7
    return bytes(head + [size]) + value


def call(channel, method, request, **options):
    """Returns the encoded response."""
    return channel.unary_unary("/rasputin.kv.v1.KvService/" + method)(
        request, timeout=PATIENCE_SECONDS, **options)


class StockClientTest(unittest.TestCase):
    """Three nodes with three executors each."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(nodes.Nodes(folder, flags=["--executors=3"]))
        cls.cluster.start_cluster()

    def connect(self, node):
        """Opens a connection of its own to a node."""
        return grpc.insecure_channel(self.cluster.endpoint(node), [
            ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)])

    def check_round_trip(self, channel, key, value, **options):
        call(channel, "Set", field(2, key) + field(4, value), **options)
        self.assertTrue(value in call(channel, "Get", field(2, key), **options), key)

    def test_clients_of_all_executors_read_their_own_writes(self):
        def work(number):
            with self.connect(number % 3) as channel:
                for size in [16, 5000, 70000] * 10 + [1 << 20]:
                    self.check_round_trip(channel, b"key%d" % number, os.urandom(size))

        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            list(pool.map(work, range(9)))

    def test_compressed_requests_are_understood(self):
        with self.connect(0) as channel:
            for compression in (grpc.Compression.Gzip, grpc.Compression.Deflate):
                self.check_round_trip(channel, b"packed", os.urandom(10) * 10000,
                                      compression=compression)

    def test_calls_beyond_the_limit_of_streams_wait_and_may_be_cancelled(self):
        with self.connect(0) as channel:
            watch = channel.unary_stream("/grpc.health.v1.Health/Watch")
            streams = [watch(b"", timeout=PATIENCE_SECONDS) for _ in range(1200)]
            for stream in streams:
                self.assertEqual(next(stream), b"\x08\x01")
                stream.cancel()

    def test_too_large_requests_and_metadata_are_refused(self):
        with self.connect(0) as channel:
            for request, options, text in (
                    (bytes(21 << 20), {}, "larger than max (22020096 vs. 20971520)"),
                    (bytes(21 << 20), {"compression": grpc.Compression.Gzip}, "vs. 20971520"),
                    (b"", {"metadata": [("long", "x" * 20000)]}, "metadata")):
                with self.assertRaises(grpc.RpcError) as refused:
                    call(channel, "Set", request, **options)
                self.assertEqual(refused.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
                self.assertIn(text, refused.exception.details())


class FloodTest(unittest.TestCase):
    def test_a_flood_without_answers_waits_at_the_port_and_passes_again_afterwards(self):
        """[T-117]"""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(nodes.Nodes(folder))
        cluster.start_cluster()
        channel = self.enterContext(grpc.insecure_channel(
            cluster.endpoint(0), [("grpc.enable_http_proxy", 0)]))
        call(channel, "Set", field(2, b"first"))

        def flood(seconds):
            start = channel.unary_unary("/rasputin.kv.v1.KvService/Set").future
            return [start(field(2, b"%d" % key), timeout=seconds) for key in range(600)]

        def waits_at_the_port():
            return ["found no turn" in (one.details() or "") for one in flood(1)].count(True)
        for node in (1, 2):
            cluster.kill(node)
        until(waits_at_the_port, "a refusal by the port")
        for node in (1, 2):
            cluster.start(node)
        until(lambda: all([one.code() == grpc.StatusCode.OK for one in flood(PATIENCE_SECONDS)]),
              "a flood that succeeds")


if __name__ == "__main__":
    network.main()
