#!/usr/bin/python3
"""What an operator sees of three real nodes: the stores, the heat map, and a drain on its way."""

import json
import os
import re
import subprocess
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until
from tests.system.command_line.terminal import Terminal


def rows_of(table):
    """Returns a dictionary for each row. Two blanks or more stand between cells."""
    titles, *rows = [re.split(r"  +", line) for line in table]
    return [dict(zip(titles, row)) for row in rows]


class ClusterViewTest(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.cluster = self.enterContext(nodes.Nodes(folder))
        for node in range(3):
            self.cluster.start(node, flags=[f"--locality=zone=z{node}"])
        self.do("cluster", "init")

    def command(self, *words):
        return self.cluster.command_line("--timeout=90s", *words)

    def do(self, *words):
        done = subprocess.run(self.command(*words), capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def status(self):
        return rows_of(self.do("cluster", "status").stdout.splitlines()[1:])

    def test_one_table_has_the_state_of_the_stores(self):
        version = self.do("--version").stdout.split()[1]
        until(lambda: all(row["FREE"] != "-" for row in self.status()))
        for number, row in enumerate(self.status()):
            self.assertEqual(
                [row[title] for title in ("REACHABLE", "WANTED", "VERSION", "CLIENTS", "LOCALITY")],
                ["yes", "active", version, self.cluster.endpoint(number), f"zone=z{number}"])
        listed = json.loads(self.do("store", "ls", "--output=json").stdout)[0]
        self.assertTrue(listed["program"].startswith(version))
        self.assertLessEqual(listed["available_bytes"], listed["capacity_bytes"])

        self.do("plan", "pause")
        self.do("lease", "transfer", "2", "3")
        with Terminal(self.command("store", "drain", "3", "--wait")) as drain:
            drain.expect(r"0 of \d leaderships? handed over, 0/s, 0%")
            self.assertEqual(self.status()[2]["WANTED"], "draining")
            self.do("plan", "resume")
            self.assertEqual(drain.finish(), 0, drain.received)
            self.assertEqual(drain.screen()[-1], "store 3 leads nothing any more")

        self.cluster.kill(2)
        self.assertEqual([self.status()[2][title] for title in ("REACHABLE", "VERSION", "FREE")],
                         ["no", "-", "-"])
        until(lambda: "`rasputin doctor` says" in self.do("cluster", "status").stderr)

    def draw(self, columns, **variables):
        environment = {"TERM": "xterm", "LANG": "C.UTF-8", **variables}
        with Terminal(self.command("top", "--heatmap", "--once", "--span=2m"), columns,
                      env=environment) as terminal:
            self.assertEqual(terminal.finish(), 0, terminal.received)
            return terminal.received.decode()

    def test_the_heat_map_suits_each_terminal_and_needs_no_quorum(self):
        self.do("range", "split", "\x1b[2Jk")

        def is_on_the_map():
            self.do("kv", "set", "z", "v")
            rows = json.loads(self.do("top", "--heatmap", "--output=json").stdout)["rows"]
            return any(row["start_key"] == "\x1b[2Jk" and any(row["per_second"]) for row in rows)
        until(is_on_the_map)

        self.assertIn("\x1b[31m\u2588", self.draw(100))
        self.assertRegex(self.draw(100, NO_COLOR="1"), r"\A[^\x1b]*\u2588[^\x1b]*\Z")
        narrow = self.draw(50, TERM="dumb", LC_ALL="C")
        self.assertRegex(narrow, r"\A[ -~\r\n]*\Z")
        self.assertLessEqual(max(map(len, narrow.splitlines())), 50, narrow)
        piped = self.do("top", "--heatmap", "--measure=writes", "--collection=default").stdout
        print(piped)
        self.assertRegex(piped, r"\A[ -~\n]*\Z")
        self.assertIn("+- default ", piped)
        self.assertRegex(piped, r"\|.*S.*\|.*  \\x1b\[2Jk\n")

        self.cluster.kill(0)
        self.cluster.kill(1)
        self.assertRegex(self.do("top", "--heatmap").stdout, r"\? not known: stores 1, 2")


if __name__ == "__main__":
    network.main()
