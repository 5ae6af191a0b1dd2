#!/usr/bin/python3
"""Reads the logs of real nodes: how long they are, what they tell, and whether they stay whole."""

import argparse
import datetime
import json
import os
import pathlib
import re
import signal
import sys
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.programs import Programs, bin_folder
from tests.harness.waiting import until
from tests.system.transactions.cluster import Cluster

LINES_MAX = 20
ALL = (0, 1, 2)
TEXT_LINE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z (INFO   |WARNING|ERROR  |FATAL  ) "
                       r"\S.* event=(?!unnamed)[a-z0-9-]+")
PROTOCOL_WORDS = r"\b(term|index|epoch)[= ]\d"
# A busy machine causes these lines, at any time.
HELD_UP = re.compile(r"event=(leases-suspended|clock-suspect|disk-stalled|disk-recovered|"
                     r"shard-hung|shard-recovered|slow-call)$")
RETURN = re.compile(r"WARNING Store 3 does not answer\..*INFO +Store 3 answers\.", re.DOTALL)
SECRET = "confidential"
# This name tries to end a line, to forge the next one in both formats, and to steer a terminal.
ODD_NAME = (b'a\n2026-01-01T00:00:00.000000Z ERROR   Forged. event=forged\n"}\n{"event":"forged"}'
            b"\r\x1b[2J\xff\xe2\x80\xa8\\")
OPTIONS = argparse.Namespace()


def lines_of(path):
    """Returns the complete lines. Bytes that are not UTF-8 are an error."""
    data = pathlib.Path(path).read_bytes()
    return data[:data.rfind(b"\n") + 1].decode("utf-8").splitlines()


class LogCase(unittest.TestCase):

    def setUp(self):
        self.folder = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))

    def report(self, what, logs):
        print(f"\n{what}: {', '.join(str(len(lines)) for lines in logs)} lines", flush=True)
        for node, lines in enumerate(logs if OPTIONS.show else []):
            print("\n".join(f"  {node}: {line}" for line in lines))

    def expect_short_and_plain(self, what, logs):
        self.report(what, logs)
        for lines in [] if OPTIONS.count_only else logs:
            self.assertLessEqual(sum(not HELD_UP.search(line) for line in lines), LINES_MAX,
                                 "\n".join(lines))
            for line in lines:
                self.assertTrue(TEXT_LINE.fullmatch(line) or line.startswith("rasputind --dev "),
                                line)
                self.assertNotRegex(line, f"{PROTOCOL_WORDS}|{SECRET}")

    def parse_json(self, lines):
        records = [json.loads(line) for line in lines]
        for record in records:
            self.assertEqual(set(record) - {"store", "range"},
                             {"time", "level", "event", "message"})
            self.assertIn(record["level"], ("info", "warning", "error", "fatal"))
            self.assertNotIn(record["event"], ("unnamed", "forged"), record)
            age = time.time() - datetime.datetime.fromisoformat(record["time"]).timestamp()
            self.assertLess(abs(age), 3600, record)
        return records


class ClusterTest(LogCase):

    def start(self, *flags):
        self.cluster = self.enterContext(Cluster(OPTIONS.bin, self.folder, flags))
        self.marks = [0] * len(ALL)
        self.ranges = 2  # These are the meta range and that of the default collection.
        self.settle(ALL)

    def lines_since_mark(self, node):
        return lines_of(self.cluster.log(node))[self.marks[node]:]

    def news(self):
        """Returns the lines of each node since the last call."""
        logs = [lines_of(self.cluster.log(node)) for node in ALL]
        marks, self.marks = self.marks, [len(lines) for lines in logs]
        return [lines[mark:] for lines, mark in zip(logs, marks)]

    def settle(self, running, shared=False):
        """Waits until all ranges have leaders, and each node has logged how many it leads."""
        def is_settled():
            counts = [self.leaderships(node) for node in running]
            # Placement leaves ranges alone that it has just moved, so even shares may take minutes.
            if sum(counts) != self.ranges or (shared and min(counts) < self.ranges // 20):
                return False
            if not OPTIONS.count_only:
                return counts == [self.logged_leaderships(node) for node in running]
            time.sleep(2)  # Older programs do not say when the changes have come to rest.
            return counts == [self.leaderships(node) for node in running]
        for node in running:
            self.cluster.await_page(node, "readyz")
        until(lambda: is_settled() or time.sleep(0.3), "the leaderships to be logged")

    def leaderships(self, node):
        return int(self.cluster.metrics(node).get("rasputin_ranges_led", 0))

    def logged_leaderships(self, node):
        text = "\n".join(lines_of(self.cluster.log(node)))
        since_start = text[text.rfind(" is open"):]
        return int(["0", *re.findall(r"now leads (\d+) range", since_start)][-1])

    def split(self, ranges):
        for number in range(self.ranges, ranges):
            key = f"{SECRET}-{number:05}".encode()
            self.cluster.call("ClusterService/SplitRange", split_key=key)
        self.ranges = ranges
        self.cluster.call("KvService/Set", key=SECRET.encode(), value=SECRET.encode())
        self.settle(ALL, shared=True)

    def stop_all(self):
        for node in ALL:
            self.assertEqual(self.cluster.stop(node), 0)

    def restart_last(self):
        self.news()
        self.assertEqual(self.cluster.stop(2), 0)
        self.cluster.restart([2])
        self.settle(ALL, shared=True)

    def test_a_new_cluster_and_its_stop_take_few_lines(self):
        self.start()
        self.stop_all()
        self.expect_short_and_plain("a new cluster starts and stops", self.news())

    def test_the_log_does_not_grow_with_the_ranges(self):
        self.start()
        for ranges in (3, OPTIONS.ranges):
            self.split(ranges)
            self.restart_last()
            self.expect_short_and_plain(f"the third node restarts, {ranges} ranges", self.news())
        self.cluster.kill(2)
        self.settle((0, 1))
        self.cluster.restart([2])
        self.settle(ALL)
        for node in [] if OPTIONS.count_only else (0, 1):
            until(lambda: RETURN.search("\n".join(self.lines_since_mark(node))), "the return")
        logs = self.news()
        self.expect_short_and_plain(f"it is killed and returns, {OPTIONS.ranges} ranges", logs)
        if not OPTIONS.count_only:
            self.assertRegex("\n".join(logs[0] + logs[1]), r"leads \d+ ranges; \d+ more than")

    def test_verbose_json_is_valid_and_names_stores_and_ranges_but_no_keys(self):
        config = pathlib.Path(self.folder, "conf")
        config.write_text("log-format = json\nverbose = true\n")
        self.start(f"--config={config}")
        self.split(6)
        self.cluster.kill(2)
        until(lambda: any('"support-lost","store":3' in line
                          for line in lines_of(self.cluster.log(0))), "the loss of store 3")
        self.cluster.restart([2])
        self.settle(ALL)
        self.stop_all()
        lines = sum(self.news(), [])
        elected = [one for one in self.parse_json(lines) if one["event"] == "became-leader"]
        self.assertEqual(len({one["range"] for one in elected}), 6)
        self.assertRegex(elected[0]["message"], PROTOCOL_WORDS)
        self.assertNotIn(SECRET, "".join(lines))


class SingleNodeTest(LogCase):

    def launch(self, *flags):
        """Starts a node whose standard output and error go to self.output."""
        self.node = self.enterContext(nodes.Nodes(tempfile.mkdtemp(dir=self.folder), count=1))
        self.output = self.node.log(0)
        return self.node.spawn(
            0, [Programs.of(OPTIONS.bin).rasputind, "--dev", *self.node.port_flags(0), *flags],
            env=dict(os.environ, TZ="XYZ-9", TMPDIR=self.folder))

    def serve(self, *flags):
        process = self.launch(*flags)
        until(lambda: process.poll() is not None or any(
            "--dev serves clients at" in line for line in lines_of(self.output)), "the start")
        self.assertIsNone(process.poll(), lines_of(self.output))
        return process

    def rotate_odd_log(self, *flags):
        """Returns the lines of a log file with an odd name, which the node has opened again."""
        path = os.path.join(os.fsencode(self.folder), ODD_NAME)
        process = self.serve(b"--logfile=" + path, b"--storage-dir=" + path + b".data", *flags)
        os.rename(path, path + b".1")
        process.send_signal(signal.SIGHUP)
        until(lambda: os.path.exists(path) and lines_of(os.fsdecode(path)), "a new log file")
        process.terminate()
        self.assertEqual(process.wait(), 0)
        self.assertEqual(len(lines_of(self.output)), 1)
        lines = lines_of(os.fsdecode(path + b".1")) + lines_of(os.fsdecode(path))
        self.assertIn("Forged", "".join(lines))
        self.assertTrue("".join(lines + lines_of(self.output)).isprintable())
        return lines

    def test_a_development_node_takes_few_lines(self):
        process = self.serve()
        self.node.await_page(0, "readyz")
        process.terminate()
        self.assertEqual(process.wait(), 0)
        self.expect_short_and_plain("--dev starts and stops", [lines_of(self.output)])

    def test_a_path_cannot_break_or_forge_a_line_of_text(self):
        for line in self.rotate_odd_log():
            self.assertTrue(TEXT_LINE.fullmatch(line), line)
            self.assertEqual(line.count("event="), 1, line)

    def test_a_path_cannot_break_or_forge_a_line_of_json(self):
        records = self.parse_json(self.rotate_odd_log("--log-format=json") + lines_of(self.output))
        self.assertLess({"logfile-reopened", "single-node-ready"},
                        {one["event"] for one in records})

    def test_the_last_line_before_an_exit_is_json(self):
        for flag, code, event in (("--wrong", 2, "wrong-usage"),
                                  ("--storage-dir=/dev/null/a\nb", 1, "start-failed"),
                                  ("--logfile=/dev/null/log", 1, "start-failed")):
            self.assertEqual(self.launch(flag, "--log-format=json").wait(), code)
            last = self.parse_json(lines_of(self.output))[-1]
            self.assertEqual((last["level"], last["event"]), ("error", event))

    def test_a_crash_is_json(self):
        process = self.serve("--log-format=json")
        process.send_signal(signal.SIGSEGV)
        self.assertEqual(process.wait(), -signal.SIGSEGV)
        self.assertIn("SIGSEGV", "".join(one["message"] for one in self.parse_json(
            lines_of(self.output)) if one["event"] == "crashed"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=bin_folder(),
                        help="folder with server/rasputind and client/rasputin")
    parser.add_argument("--ranges", type=int, default=200)
    parser.add_argument("--count-only", action="store_true",
                        help="prints the numbers of lines and judges nothing, for older programs")
    parser.add_argument("--show", action="store_true", help="prints the lines that are counted")
    _, rest = parser.parse_known_args(namespace=OPTIONS)
    if OPTIONS.count_only:
        rest += ["-k", "few_lines", "-k", "does_not_grow"]
    network.enter_own_network()
    unittest.main(argv=[sys.argv[0], *rest])


if __name__ == "__main__":
    main()
