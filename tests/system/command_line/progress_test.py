#!/usr/bin/python3
"""The status line on a real pseudo-terminal.

Each case holds its command up until the line is seen: by a stopped server, a full pipe or a slow
input. So nothing depends on the machine's speed.
"""

import contextlib
import os
import pathlib
import shlex
import signal
import subprocess
import tempfile
import time
import unittest

from tests.harness import network, servers
from tests.system.command_line.terminal import Terminal

ROWS = 8000
RATE = r"[\d,.]+( \w+)?/s"


class ProgressTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)
        cls.server.fill(ROWS, 500)
        cls.server.run("kv", "set", "k", "v")

    def command(self, line):
        return self.server.command_line("--timeout=5m", *shlex.split(line))

    def start(self, line, **options):
        return self.enterContext(Terminal(self.command(line), **options))

    def do(self, line):
        return subprocess.run(self.command(line), check=True, stdout=subprocess.PIPE).stdout

    @contextlib.contextmanager
    def stopped_server(self):
        self.server.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.server.process.send_signal(signal.SIGCONT)

    def expect_end(self, terminal, *lines):
        """Expects success, and a screen on which nothing is left of the status line."""
        self.assertEqual(terminal.finish(), 0, terminal.received)
        self.assertRegex("\n".join(terminal.screen()), r"\A" + "\n".join(lines) + r"\Z")

    def test_a_silent_command_says_what_it_waits_for_only_where_that_helps(self):
        with self.stopped_server():
            piped = self.enterContext(subprocess.Popen(
                self.command("kv get k"), stdout=subprocess.PIPE, stderr=subprocess.PIPE))
            watch = self.start("watch k")
            typed = self.start("kv set typed -")
            fed = self.start("kv set fed -", stdin=subprocess.PIPE)
            job = self.enterContext(Terminal(
                ["setsid", "--ctty", "--wait", "bash", "-c",
                 f"set -m; {shlex.join(self.command('kv get k'))} & wait"]))
            narrow = self.start("kv get k", columns=20)
            plain = self.start("kv get k")
            plain.expect(rf"\[\d+ s\] kv get: waiting for a connection to {self.server.endpoint}")
            plain.expect(r"\[([3-9]|\d\d) s\]")
            narrow.expect(r"s\] kv get")
        self.expect_end(plain, "v")
        self.expect_end(narrow, "v")
        self.assertEqual(piped.communicate(), (b"v\n", b""))
        watch.process.terminate()
        fed.process.terminate()
        typed.process.terminate()
        for quiet in (watch, fed, typed, job):
            quiet.finish()
            self.assertNotIn(b" s] ", quiet.received)
        self.assertIn("v", job.screen())

    def test_an_error_replaces_the_line(self):
        lonely = network.free_ports(1)[0]
        terminal = self.enterContext(Terminal(
            self.server.command_line("cluster", "init", "--timeout=4s",
                                     endpoint=f"127.0.0.1:{lonely}"), columns=400))
        terminal.expect("creating the cluster: waiting for a connection")
        self.assertEqual(terminal.finish(), 3)
        self.assertRegex("\n".join(terminal.screen()), r"\Arasputin: no node could be reached.*\Z")

    def test_export_and_import_show_their_rows(self):
        export = self.start("kv export --prefix row-", stdout=subprocess.PIPE)
        export.expect(rf"[\d,]+ rows written, {RATE}")
        rows = export.process.stdout.read()
        self.expect_end(export, rf"rasputin: {ROWS} rows written")
        self.assertEqual(rows, self.do("kv export --prefix row-"))

        path = self.folder / "rows"
        path.write_bytes(rows)
        with self.stopped_server(), path.open() as file:
            imports = [self.start(f"kv import {path}"), self.start("kv import", stdin=file)]
            for one in imports:
                one.expect(rf"[\d,]+ rows read, {RATE}, \d+%; waiting for a connection")
        for one in imports:
            self.expect_end(one, f"{ROWS} rows written")

    def test_a_removal_leaves_its_question_alone_and_knows_its_total(self):
        self.do("kv set gone-1 v")
        terminal = self.start("kv del --prefix gone-")
        terminal.expect(r"\[y/N\] ")
        with self.stopped_server():
            terminal.type("y\n")
            terminal.expect(rf"0 of 1 key removed, {RATE}, 0%")
        self.expect_end(terminal, r"rasputin: remove 1 key .* \[y/N\] y", "1 keys removed")

    def test_objects_show_their_bytes(self):
        self.do("collection create files --type object")
        half = os.urandom(4 << 20)
        put = self.start(f"object put o - --collection files --size {8 << 20}",
                         stdin=subprocess.PIPE)
        put.process.stdin.write(half)
        put.process.stdin.flush()
        put.expect(rf"of 8.0 MiB sent, {RATE}, \d+%; waiting for standard input")
        put.process.stdin.write(half)
        put.process.stdin.close()
        self.expect_end(put, r"version \d+")
        get = self.start("object get o --collection files", stdout=subprocess.PIPE)
        get.expect(rf"of 8.0 MiB received, {RATE}, \d+%")
        self.assertEqual(get.process.stdout.read(), half + half)
        self.expect_end(get)

    def test_a_backup_shows_its_rows(self):
        slow = self.start(f"backup {self.folder}/slow --collection default --bytes-per-second 9000")
        slow.expect(rf"[\d,]+ rows saved, {RATE}")

    def test_verification_and_restore_know_their_totals(self):
        """Only a large backup keeps these commands busy."""
        self.do("collection create large")
        rows = "".join(f"{i},v\n" for i in range(8_000_000))
        self.server.run("kv", "import", "--collection=large", data=b"key,value\n" + rows.encode())
        self.do(f"backup {self.folder}/large --collection large")
        amount = rf"[\d,]+ of 8,000,000 rows and changes %s, {RATE}, \d+%%"
        verify = self.start(f"verify-backup {self.folder}/large")
        # A fast machine would be done before the first line is due.
        for _ in range(20):
            time.sleep(0.02)
            verify.process.send_signal(signal.SIGSTOP)
            time.sleep(0.2)
            verify.process.send_signal(signal.SIGCONT)
        verify.expect(amount % "checked")
        self.start(f"restore {self.folder}/large --into copy").expect(amount % "written")

    def test_the_benchmark_shows_its_rate_and_share(self):
        terminal = self.start("bench --operations get --rate 50 --keys 10 --seconds 600")
        terminal.expect(rf"round 1: \d+ done, {RATE}, \d+%")
        terminal.process.send_signal(signal.SIGINT)
        self.assertEqual(terminal.finish(), -signal.SIGINT)


if __name__ == "__main__":
    network.main()
