#!/usr/bin/python3
"""Checks what scripts and probes rely on where the releases differ from each other."""

import concurrent.futures
import json
import pathlib
import shlex
import socket
import unittest

from tests.harness import network, servers


class ScriptsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)
        cls.server.nodes.check("collection", "create", "events", "--type=log", "--partitions=64")
        cls.server.nodes.check("collection", "create", "files", "--type=object")

    def cli(self, command, data=b"", code=0):
        done = self.server.run(*shlex.split(command), data=data)
        self.assertEqual(done.returncode, code, (command, done.stderr))
        return done.stdout

    def append(self, words, data=b"", code=0):
        self.cli(f"log append --collection events {words}", data, code)

    def read(self, words, field="value"):
        lines = self.cli(f"log read --collection events --output json {words}").splitlines()
        return [json.loads(line)[field] for line in lines]

    def test_records_without_a_key_keep_their_order_in_partition_0(self):
        values = [str(number) for number in range(100)]
        self.append("plain", "\n".join(values[:97]).encode())
        self.append("plain 97")
        self.append("plain --key-separator :", b":98\n:99\n")
        self.assertEqual(self.read("plain --from 0"), values)

    def test_an_option_spreads_them(self):
        self.append("lines --spread", b"v\n" * 5000)
        for _ in range(8):
            self.append("single v --spread")
        for stream in ("lines", "single"):
            self.assertGreater(len(set(self.read(stream, "partition"))), 1)
        self.append("single v --spread --expect 0", code=2)

    def test_a_cr_ends_records_only_in_input_without_lf(self):
        long = "x" * 100_000
        for stream, (flags, text, records) in enumerate((
                ("", "1%\r2%\ndone\r\n\r\nlast\r", ["1%\r2%", "done", "", "last"]),
                ("", f"a\r{long}\n", [f"a\r{long}"]),
                ("", "a\r\rb\r", ["a", "", "b"]),
                ("", f"{long}\r" * 40, [long] * 40),
                ("--split-at-cr", "a\rb\r\nc\n", ["a", "b", "c"]))):
            self.append(f"{stream} --partition 0 {flags}", text.encode())
            self.assertTrue(self.read(f"{stream} --partition 0") == records, repr(text[:30]))

    def test_a_dash_is_a_value_where_it_cannot_be_standard_input(self):
        self.append("dash - --expect 0")
        self.append("dash -", b"line\n")
        self.assertEqual(self.read("dash --from 0"), ["-", "line"])

    def test_a_source_without_a_name_is_put_under_a_name_with_a_slash(self):
        for source, data in (("-", b"one"), ("/dev/null", b""), ("/dev/stdin", b"two")):
            self.cli(f"object put d/ {source} --collection files", data)
            self.assertEqual(self.cli("object get d/ --collection files"), data)
        self.cli("object rm d/ --collection files")
        self.assertEqual(self.cli("object ls d/ --collection files"), b"")

    def test_a_growing_file_is_put_with_its_initial_length(self):
        path = pathlib.Path(self.server.folder.name, "live.log")
        for words in (f"logs/live.log {path}", f"logs/ {path} --recursive"):
            size = path.write_bytes(b"old line\n" * 1_000_000)
            with concurrent.futures.ThreadPoolExecutor(1) as thread, path.open("ab", 0) as log:
                put = thread.submit(self.cli, f"object put {words} --collection files")
                while concurrent.futures.wait([put], 0.001).not_done:
                    log.write(b"new line\n")
                put.result()
            stored = self.cli("object get logs/live.log --collection files")
            self.assertGreaterEqual(len(stored), size)
            self.assertTrue(path.read_bytes().startswith(stored))

    def test_every_type_takes_options_that_change_nothing(self):
        neutral = "--retention 0s --retention-bytes 0 --no-real-time-order --durability quorum"
        for kind in ("kv", "log", "object", "timeseries"):
            self.cli(f"collection create {kind} --type {kind} {neutral}")
            self.cli(f"collection update {kind} {neutral}")

    def test_a_probe_needs_no_host(self):
        address = (network.LOOPBACK, self.server.nodes.http_ports[0])
        for path in (b"/healthz", b"/metrics"):
            with socket.create_connection(address) as probe, probe.makefile("rb") as answer:
                probe.sendall(b"GET %s HTTP/1.1\r\n\r\n" % path)
                self.assertEqual(answer.readline().split()[1], b"200")


if __name__ == "__main__":
    network.main()
