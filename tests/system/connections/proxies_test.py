#!/usr/bin/python3
"""Real nodes behind proxies that show signs of life for a node that has gone [S-17], [S-18]."""

import contextlib
import socket
import tempfile
import threading
import time
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

PROXY_HOST = "127.0.0.2"
PREFACE_BYTES, HEADER_BYTES = 24, 9
DATA, PING, ACK = 0, 6, 1
RECEIPT, HEARTBEAT = b"\0\0\0\0\2\x08\1", bytes(5)
# Without the evidence of a crash, a store waits longer than this for a silent peer [S-16].
PATIENCE_SECONDS = 1.0
SILENT = "the other node has sent nothing for 15 s"


def frames(source):
    """Yields the header and the payload of each frame of HTTP/2."""
    while len(header := source.read(HEADER_BYTES)) == HEADER_BYTES:
        yield header, source.read(int.from_bytes(header[:3], "big"))


class Proxy:
    """Passes HTTP/2 on to a port. While that refuses, it holds its callers, as HAProxy does."""

    def __init__(self, port):
        self.hides_heartbeats = False  # The node then looks like one of version 0.5.0.
        self.open = set()  # These are the sockets of the callers.
        self._stranded = set()
        self._port = port
        self._listener = socket.create_server((PROXY_HOST, port))
        threading.Thread(target=self._accept, daemon=True).start()

    def strand(self):
        """Lets the present connections lead nowhere, but answers their pings. Returns them."""
        self._stranded = set(self.open)
        return self._stranded

    def _accept(self):
        while True:
            caller = self._listener.accept()[0]
            threading.Thread(target=self._serve, args=(caller,), daemon=True).start()

    def _serve(self, caller):
        self.open.add(caller)
        with contextlib.suppress(OSError), caller, socket.socket() as node:
            if node.connect_ex((network.LOOPBACK, self._port)) != 0:
                while caller.recv(4096):
                    pass
            else:
                threading.Thread(target=self._pass_back, args=(node, caller), daemon=True).start()
                self._pass_on(caller, node)
        self.open.remove(caller)

    def _pass_on(self, caller, node):
        with caller.makefile("rb") as source:
            node.sendall(source.read(PREFACE_BYTES))
            for header, payload in frames(source):
                if caller not in self._stranded:
                    node.sendall(header + payload)
                elif header[3:5] == bytes([PING, 0]):
                    caller.sendall(header[:4] + bytes([ACK]) + header[5:] + payload)
        node.shutdown(socket.SHUT_RDWR)

    def _pass_back(self, node, caller):
        with contextlib.suppress(OSError), node.makefile("rb") as source:
            for header, payload in frames(source):
                if (self.hides_heartbeats and header[3] == DATA and
                        payload.removeprefix(RECEIPT) == HEARTBEAT):
                    payload = payload.removesuffix(HEARTBEAT)
                if caller not in self._stranded:
                    caller.sendall(len(payload).to_bytes(3, "big") + header[3:] + payload)
        if caller not in self._stranded:
            with contextlib.suppress(OSError):
                caller.shutdown(socket.SHUT_RDWR)


class ProxiesTest(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder))
        self.cluster.advertised = [PROXY_HOST] * 3
        self.cluster.flags.append("--tls=off")
        self.proxies = [Proxy(port) for port in self.cluster.peer_ports]
        for port in self.cluster.client_ports:
            Proxy(port)

    def seconds_to_give_up(self):
        """Kills node 2, and returns how long node 0 needs to give it up."""
        cluster = self.cluster
        cluster.check("kv", "set", "key", "value")
        time.sleep(0.5)  # Leases pass meanwhile.
        said = len(cluster.said(0))
        began = time.monotonic()
        cluster.kill(2)
        until(lambda: "event=support-lost" in cluster.said(0)[said:], "the end of the support")
        seconds = time.monotonic() - began
        cluster.start(2)
        cluster.await_page(2, "readyz")
        return seconds

    def test_a_connection_that_a_proxy_accepts_does_not_hide_a_crash(self):
        self.cluster.start_cluster()
        # A busy machine may delay some of the attempts.
        self.assertTrue(any(self.seconds_to_give_up() < PATIENCE_SECONDS for _ in range(10)))

    def test_only_the_streams_that_lead_nowhere_end_although_all_pings_are_answered(self):
        cluster = self.cluster
        self.proxies[1].hides_heartbeats = True
        cluster.start_cluster()
        # Each of two peers has two streams.
        until(lambda: all(len(proxy.open) == 4 for proxy in self.proxies), "only streams")
        stranded = self.proxies[2].strand()
        until(lambda: not stranded & self.proxies[2].open, "the end of the stranded streams")
        cluster.check("kv", "set", "key", "value", endpoints=cluster.endpoint(2))
        cluster.await_page(2, "readyz")
        self.assertEqual([cluster.said(node).count(SILENT) for node in cluster.seeds], [1, 1, 0])


if __name__ == "__main__":
    network.main()
