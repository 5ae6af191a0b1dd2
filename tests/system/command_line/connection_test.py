#!/usr/bin/python3
"""Connections over long distances, to nodes that come back, and to nodes that hang.

A proxy on the loopback delays what goes through it, and the making of a connection, as a line with
that round trip would.
"""

import asyncio
import subprocess
import threading
import time
import unittest
from typing import Optional

from tests.harness import network, servers
from tests.harness.waiting import until

ROUND_TRIP_SECONDS = 0.12


async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Passes bytes on after half a round trip."""
    loop = asyncio.get_running_loop()
    while True:
        data = await reader.read(1 << 16)
        loop.call_later(ROUND_TRIP_SECONDS / 2, writer.write if data else writer.close,
                        *([data] if data else []))
        if not data:
            return


class FarAway:
    """A proxy to a port, in a thread of its own."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.address: Optional[str] = None
        self.loop = asyncio.new_event_loop()
        ready = threading.Event()
        self.thread = threading.Thread(target=self.serve, args=(ready,), name="far-away")
        self.thread.start()
        ready.wait()

    def serve(self, ready: threading.Event) -> None:
        """Runs until stop()."""
        server = self.loop.run_until_complete(
            asyncio.start_server(self.connect, "127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % server.sockets[0].getsockname()[1]
        ready.set()
        self.loop.run_forever()

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """One connection, made after a round trip."""
        await asyncio.sleep(ROUND_TRIP_SECONDS)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self.port)
        await asyncio.gather(pump(reader, to_server), pump(from_server, writer),
                             return_exceptions=True)

    def stop(self) -> None:
        """Ends the thread."""
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        for task in asyncio.all_tasks(self.loop):
            task.cancel()
        self.loop.run_until_complete(asyncio.sleep(0))
        self.loop.close()


class ConnectionTest(unittest.TestCase):
    """One server for all cases."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = servers.Server()
        cls.server.run("kv", "set", "k", "v")

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.stop()

    def test_the_first_call_over_a_long_distance_takes_a_few_round_trips(self) -> None:
        far = FarAway(self.server.port)
        self.addCleanup(far.stop)

        def is_quick() -> bool:
            begun = time.monotonic()
            done = self.server.run("kv", "get", "k", endpoint=far.address)
            self.assertEqual((done.returncode, done.stdout), (0, b"v\n"), done.stderr)
            return time.monotonic() - begun < 3
        # A busy machine may delay a call, but the fault would delay each: every process is new.
        until(is_quick, "a call that ends before gRPC's own second look after 5 s", 60)

    def test_a_node_that_is_back_is_noticed_at_once(self) -> None:
        self.server.kill()
        process = subprocess.Popen(
            self.server.command_line("--timeout", "60s", "kv", "get", "k"),
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        with self.assertRaises(subprocess.TimeoutExpired):
            process.wait(1)
        self.server.start()
        until(self.server.listens)
        # Whoever asks only now has nothing to notice; the server itself needs its time.
        fresh = self.server.run("--timeout", "60s", "kv", "get", "k")
        answered = time.monotonic()
        output, errors = process.communicate()
        self.assertEqual((process.returncode, output), (0, b"v\n"), errors)
        self.assertEqual(fresh.returncode, 0, fresh.stderr)
        self.assertLess(time.monotonic() - answered, 2, "gRPC's own second look comes after 5 s")

    def test_a_scan_takes_longer_than_the_timeout_by_default(self) -> None:
        self.server.fill(30000, 300)
        process = subprocess.Popen(self.server.command_line("kv", "export"),
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        begun = time.monotonic()
        exported = b""
        # A reader that takes 12 s, more than the 10 s that one call may take.
        while True:
            data = process.stdout.read(1 << 20)
            if not data:
                break
            exported += data
            time.sleep(max(0.0, min(1.5, begun + 12 - time.monotonic())))
        errors = process.stderr.read()
        process.stdout.close()
        process.stderr.close()
        self.assertEqual(process.wait(), 0, errors)
        self.assertGreaterEqual(exported.count(b'"key":'), 30000)
        self.assertGreater(time.monotonic() - begun, 10)


if __name__ == "__main__":
    network.main()
