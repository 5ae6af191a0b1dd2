#!/usr/bin/python3
"""No stored text steers a terminal, whichever command shows it, and a pipe gets the exact bytes."""

import json
import re
import subprocess
import unittest

from tests.harness import network, servers
from tests.system.command_line.terminal import Terminal

TEXT = "é\x1b]52;c;aGk=\x07\rx\x7f\x9b2J\u202e\u2066end"
SHOWN = r"é\x1b]52;c;aGk=\x07\x0dx\u007f\u009b2J\u202e\u2066end"
BYTES = TEXT.encode() + b"\x9b\xe2\x80"
SHOWN_BYTES = SHOWN + r"\x9b\xe2\x80"
CONTROL = "[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]"
# The status line appears if the machine is slow, and has only ASCII.
STATUS_LINE = r"\r\[\d[ -~]*|\r *\r"
CLEAR_SCREEN = "\x1b[H\x1b[J"
ENVIRONMENT = {"TERM": "xterm", "LANG": "C.UTF-8"}


class EscapingTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)
        for name, kind in (("events", "log"), ("files", "object"), ("usage", "timeseries")):
            cls.piped("collection", "create", name, "--type", kind)
        cls.piped("kv", "set", TEXT, TEXT)
        cls.piped("kv", "set", "bytes", "-", input=BYTES)
        cls.piped("range", "split", TEXT)
        cls.piped("log", "append", "--collection=events", TEXT, TEXT)
        cls.piped("object", "put", "--collection=files", TEXT, "-", input=BYTES)
        cls.piped("metrics", "record", "--collection=usage", "hits", "1", "--label", "a=" + TEXT)

    @classmethod
    def piped(cls, *words, **options):
        return subprocess.run(cls.server.command_line("--timeout=5m", *words), check=True,
                              stdout=subprocess.PIPE, **options).stdout

    def start(self, *words, **options):
        return self.enterContext(Terminal(self.server.command_line("--timeout=5m", *words),
                                          env=ENVIRONMENT, **options))

    def shown(self, *words, code=0):
        """Returns what a terminal gets, which must be UTF-8 without controls."""
        terminal = self.start(*words)
        self.assertEqual(terminal.finish(), code, terminal.received)
        text = re.sub(STATUS_LINE, "", terminal.received.decode().replace("\r\n", "\n"))
        self.assertNotRegex(text, CONTROL)
        return text

    def test_values_are_escaped_on_a_terminal_and_exact_in_a_pipe(self):
        self.assertEqual(self.shown("kv", "get", "bytes"), SHOWN_BYTES + "\n")
        self.assertEqual(self.piped("kv", "get", "bytes"), BYTES + b"\n")
        self.assertIn(SHOWN, self.shown("kv", "cas", TEXT, "new", "--expect", "old", code=1))
        self.piped("kv", "set", "gone", TEXT)
        self.assertEqual(self.shown("kv", "del", "gone"), SHOWN + "\n")
        download = ("object", "get", "--collection=files", TEXT)
        for target in ("-", "/dev/stderr"):
            self.assertIn(SHOWN_BYTES, self.shown(*download, target))
        self.assertEqual(self.piped(*download, "-"), BYTES)

    def test_each_stream_is_judged_by_itself(self):
        terminal = self.start("kv", "get", "bytes", stdout=subprocess.PIPE)
        self.assertEqual(terminal.process.stdout.read(), BYTES + b"\n")
        terminal = self.start("kv", "get", "bytes", stderr=subprocess.DEVNULL)
        self.assertEqual(terminal.finish(), 0)
        self.assertEqual(terminal.screen(), [SHOWN_BYTES])

    def test_lists_are_escaped_in_each_format(self):
        for words in (["kv", "scan"], ["kv", "export"], ["range", "ls"], ["explain", TEXT],
                      ["log", "ls", "--collection=events"],
                      ["log", "read", "--collection=events", TEXT],
                      ["object", "ls", "--collection=files"],
                      ["metrics", "query", "--collection=usage", "hits", "--by=a"]):
            for output in ("table", "json"):
                with self.subTest(words=words, output=output):
                    self.assertIn(r"\u009b2J\u202e", self.shown(*words, "--output", output))
        self.shown("kv", "export", "--format=csv")

    def test_json_keeps_its_meaning(self):
        self.assertEqual(json.loads(self.shown("kv", "get", TEXT, "--output=json"))["value"], TEXT)

    def test_errors_are_escaped_before_and_after_a_command_has_begun(self):
        self.assertIn(r"\u202e", self.shown("kv", "get", "k", "--output", TEXT, code=2))
        self.assertIn(r"\u202e", self.shown("kv", "import", TEXT, code=2))

    def test_top_still_clears_the_screen(self):
        for flags in ([], ["--heatmap"]):
            terminal = self.start("top", *flags)
            terminal.expect(re.escape(CLEAR_SCREEN) + r"[^\n]*\n")
            self.assertNotIn(rb"\x1b[H", terminal.received)


if __name__ == "__main__":
    network.main()
