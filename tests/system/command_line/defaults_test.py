#!/usr/bin/python3
"""Tests that commands without further flags lose no data, and show one moment."""

import json
import pathlib
import shlex
import subprocess
import unittest

from tests.harness import network, servers
from tests.harness.waiting import until
from tests.system.command_line.terminal import Terminal


class DefaultsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, command, code=0, **options):
        if "stdin" not in options:
            options.setdefault("input", "")
        done = subprocess.run(self.server.command_line(*shlex.split(command)), encoding="utf-8",
                              capture_output=True, check=False, **options)
        self.assertEqual(done.returncode, code, (command, done.stderr))
        return done.stderr if code else done.stdout

    def start(self, command):
        process = self.enterContext(subprocess.Popen(
            self.server.command_line(*shlex.split(command)), stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def test_an_update_that_deletes_says_how_much_and_needs_consent(self):
        self.cli("collection create events --type log --history 7d")
        self.cli("log append s --collection events", input="event\n" * 1000)
        self.cli("collection create series --type timeseries")
        self.cli("metrics record rtt 1 --collection series")
        for name, flag, words in (
                ("events", "--retention 1ms", "instead of ever, .* 1000 of 1000 records"),
                ("events", "--retention 30d", " 0 of 1000 records"),
                ("events", "--retention-bytes 1", "instead of all, .* 1000 of 1000 records"),
                ("events", "--history 7m", "deleted values for 7m instead of 168h"),
                ("series", "--levels 10s:6h:1,5m:7d:2,1h:400h:4", "400h instead of .* 1 series")):
            before = self.cli(f"collection describe {name}")
            self.assertRegex(self.cli(f"collection update {name} {flag}", 2), words + ".* --yes")
            self.assertEqual(self.cli(f"collection describe {name}"), before)
        self.cli("collection update events --retention 30d --yes")
        self.cli("collection update events --retention 60d --history 8d")
        self.cli("collection update events --retention 0")

    def test_an_unset_variable_does_not_choose_the_default_collection(self):
        self.assertIn("is empty", self.cli("kv del --prefix row --collection '' --yes", 2))

    def test_a_benchmark_with_some_errors_fails(self):
        self.cli("collection create half")
        line = "bench --collection half --operations get --outstanding 4 --warmup 0 --seconds 0.3"
        self.cli(line + " --keys 10")
        self.assertIn("--allow-errors", self.cli(line + " --keys 20 --skip-load", 4))
        self.cli(line + " --keys 20 --skip-load --allow-errors")

    def test_an_export_reads_its_socket_while_its_output_is_full(self):
        """Otherwise gRPC takes the link for a long one, and widens its window again and again."""
        self.cli("collection create wide")
        self.cli("kv import --collection wide",
                 input="key,value\n" + "".join(f"{n},{'v' * 100_000}\n" for n in range(100)))
        export = self.start("kv export --collection wide")
        export.stdout.readline()
        own = {link.readlink().name for link in pathlib.Path(f"/proc/{export.pid}/fd").iterdir()}
        unread = []

        def stays_empty():
            rows = [line.split() for name in ("tcp", "tcp6")
                    for table in pathlib.Path("/proc/net").glob(name)
                    for line in table.read_text().splitlines()[1:]]
            unread.append(sum(int(row[4].split(":")[1], 16) for row in rows
                              if f"socket:[{row[9]}]" in own))
            return unread[-5:] == [0] * 5
        until(stays_empty)

    def test_a_terminal_asks_instead(self):
        self.cli("collection create asked --type log")
        for command in ("collection update asked --retention 1h", "collection end-holds asked",
                        "collection drop asked"):
            for answer, code in (("\n", 1), ("y\n", 0)):
                with Terminal(self.server.command_line(*command.split())) as terminal:
                    terminal.expect(r"collection asked.*\? \[y/N\] ")
                    terminal.type(answer)
                    self.assertEqual(terminal.finish(), code, terminal.screen())
        self.cli("collection describe asked", 4)

    def test_an_input_without_a_byte_leaves_the_old_object(self):
        self.cli("collection create files --type object")
        put, get = "object put o --collection files", "object get o --collection files"
        path = pathlib.Path(self.server.folder.name, "source")
        path.write_text("old")
        with path.open("rb") as used:
            self.cli(f"{put} -", stdin=used)
            for source, options in (("-", {}), ("/dev/stdin", {}), ("-", {"stdin": used}),
                                    ("-", {"stdin": subprocess.DEVNULL})):
                self.assertIn("--allow-empty", self.cli(f"{put} {source}", 4, **options))
        self.assertEqual(self.cli(get), "old")
        self.cli(f"{put} - --allow-empty")
        self.assertEqual(self.cli(get), "")
        path.write_text("")
        with path.open("rb") as empty:
            self.cli(f"{put} -", stdin=empty)
        self.cli(f"{put} {path}")

        folder = pathlib.Path(self.server.folder.name, "saved")
        self.cli(f"backup {folder} --collection files")
        self.cli(f"restore {folder} --into files-again")
        self.assertEqual(self.cli("object get o --collection files-again"), "")

    def test_a_row_that_moves_during_a_scan_is_shown_once(self):
        # The pipe and the buffers of the connection hold less than this.
        self.server.fill(40_000, 1000)
        for command in ("kv export", "kv scan --output json", "kv scan --output json --reverse"):
            first, last = ("z", "a") if "reverse" in command else ("a", "z")
            self.cli("txn", input=f"set {first} moved\ndel {last}")
            reader = self.start(command)
            text = reader.stdout.read(100)
            self.cli("txn", input=f"del {first}\nset {last} moved")
            text += reader.stdout.read()
            self.assertEqual((reader.wait(), text.count('"moved"')), (0, 1), command)
        for flag in ("", "--each-page"):
            self.assertEqual(self.cli(f"kv count {flag}"), "40001\n")

    def test_a_subscription_has_begun_with_its_first_line(self):
        self.cli("collection create changes")
        subscriber = self.start("subscribe --collection changes --limit 1 --output json")
        self.assertEqual(json.loads(subscriber.stdout.readline())["event"], "mark")
        self.cli("kv set k v --collection changes")
        self.assertIn('"key":"k"', subscriber.stdout.read())

    def test_locks_and_elections_end_with_their_collection(self):
        self.cli("collection create locks")
        runs = "-- sh -c 'echo; sleep 600'"
        commands = {f"lock a {runs}": 5, f"elect b me {runs}": 5, "lock c": 1,
                    "elect b --listen": 4}
        processes = []
        for command in commands:
            processes.append(self.start(f"--collection locks {command}"))
            processes[-1].stdout.readline()
        self.cli("collection drop locks --yes")
        self.assertEqual([one.wait(60) for one in processes], list(commands.values()))


if __name__ == "__main__":
    network.main()
