#!/usr/bin/python3
"""Types docs/tutorial.md into one shell, and compares the output with what the page shows.

Like a reader, the test repeats a command that reports on the cluster until the cluster has caught
up with the page. Every other command has one attempt.
"""

import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest
from typing import Iterator, Optional

from tests.harness import installed, network, programs
from tests.harness.waiting import PATIENCE_SECONDS, until

PAGE = pathlib.Path("docs/tutorial.md")
TABLES = ("rasputin store ls", "rasputin range ls")
STABLE_COLUMNS = ("STORE", "STATE", "WANTED", "CLIENTS", "PEERS", "COLLECTION", "STORES")
# These reports vary with the timing. The page and the output must agree on the parts that match.
REPORTS = {
    "rasputin explain": r"Key \S+ of collection \w+|splits by itself above \S+ MiB",
    "rasputin doctor": r"CRITICAL store-silent|range-short-of-replicas|can lose \d nodes?",
    "rasputin plan": r"WHAT AND WHY|replica from store(?= \d to store 4)",
}
END = "The command has ended."


def steps() -> Iterator[tuple[str, str]]:
    """Yields each command with the output that the page shows. An `sh` block is one command."""
    for language, block in re.findall(r"(?ms)^```(\w*)\n(.*?)^```$", PAGE.read_text("utf-8")):
        if language == "sh":
            yield block, ""
        else:
            assert block.startswith("$ "), block
            yield from re.findall(r"(?ms)^\$ (.*?)\n(.*?)(?=^\$ |\Z)", block)


def essence_of_table(text: str, dead_store: Optional[str]) -> object:
    """Returns the header, and those facts about the rows that are the same in every run."""
    header, *lines = [re.split(r"  +", line) for line in text.strip().split("\n")]
    rows = [dict(zip(header, line)) for line in lines]
    return {
        "header": header,
        "cells": {tuple(row.get(column) for column in STABLE_COLUMNS) for row in rows},
        "several rows": len(rows) > 1,
        "an empty store": any(row.get("RANGES") == "0" for row in rows),
        "a missing leader": any(row.get("LEADER", "") in ("-", dead_store) for row in rows),
    }


class TutorialTest(unittest.TestCase):

    def setUp(self) -> None:
        network.require_own_mounts()
        self.folder = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        # A new store gets no replicas if its disk is nearly full, as that of the machine may be.
        subprocess.run(["mount", "-t", "tmpfs", "-osize=16g", "tmpfs", self.folder], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.folder], check=True)
        self.shell = self.enterContext(subprocess.Popen(
            ["bash"], cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={"PATH": installed.PATH, "SERVER": programs.RASPUTIND, "CLI": programs.RASPUTIN},
            start_new_session=True))
        self.addCleanup(os.killpg, self.shell.pid, signal.SIGKILL)
        self.type(f'rasputin() {{ "$CLI" "$@" --timeout {PATIENCE_SECONDS}s </dev/null; }}')
        self.type('rasputind() { exec setpriv --pdeathsig KILL "$SERVER" "$@"; }')
        self.dead_store: Optional[str] = None

    def type(self, command: str) -> str:
        """Runs a command in the shell, and returns its standard output."""
        assert self.shell.stdin and self.shell.stdout
        print(f"{command}\necho {END}", file=self.shell.stdin, flush=True)
        printed = ""
        for line in self.shell.stdout:
            printed += line
            if line.endswith(END + "\n"):
                return printed.removesuffix(END + "\n")
        raise AssertionError(f"the shell ended at: {command}")

    def essence(self, command: str, text: str) -> object:
        """Returns the part of a command's output that is the same in every run."""
        if command.startswith(TABLES):
            return essence_of_table(text, self.dead_store)
        for report, pattern in REPORTS.items():
            if command.startswith(report):
                return set(re.findall(pattern, text))
        return re.sub(r"\d{9,}|(?<=has id )\d+", "VARIES", text).split()

    def check(self, command: str, shown: str) -> None:
        if transfer := re.match(r"rasputin lease transfer (\d+)", command):
            listed = json.loads(self.type("rasputin range ls --collection book --output json"))
            command, shown = (text.replace(transfer[1], str(listed[0]["range_id"]), 1)
                              for text in (command, shown))
        expected = self.essence(command, shown)
        if command.startswith((*TABLES, *REPORTS)):
            self.assertTrue(expected, f"the page shows nothing to compare for: {command}")
            until(lambda: self.essence(command, self.type(command)) == expected,
                  lambda: f"{command} to print\n{shown}instead of\n{self.type(command)}")
        else:
            self.assertEqual(self.essence(command, self.type(command)), expected, command)
        if killed := re.match(r"kill -9 .*node(\d)", command):
            self.dead_store = killed[1]
        if started := re.fullmatch(r"start_node (\d)", command):
            self.dead_store = None
            port = 8880 + int(started[1])
            until(lambda: network.listens(port), f"a node at port {port}")

    def test_the_commands_print_what_the_page_shows_and_leave_nothing_behind(self) -> None:
        self.assertIn(("start_node 4", ""), list(steps()))
        for command, shown in steps():
            self.check(command, shown)
        self.assertEqual(self.type("jobs -r"), "")
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    network.main()
