#!/usr/bin/python3
"""Whatever was written for a released version, or by it, works with today's programs.

Each folder of a version holds store directories with what they must contain, the protos, flags and
command line of then, and a C++ program. The nodes run at the addresses that the directories name,
in a network of this test's own.
"""

import glob
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from tests.harness import nodes
from tests.harness.programs import TODAY
OWN_NETWORK = nodes.enter_own_network()  # Before anything starts a thread.
import session
import stubs

HERE = os.path.abspath("tests/released")
VERSIONS = sorted(os.path.dirname(one) for one in glob.glob(os.path.join(HERE, "*/session.json")))
# Recorded directories, and where the ports of their nodes begin.
STORED = {"content": ("node", 26000), "killed": ("killed", 26100)}
FLAG = re.compile(r"^  --([a-z-]+)(?:=\S+)?\n(.*)$", re.M)
DEFAULT = re.compile(r"[Dd]efault: ([0-9.]*[0-9]|true)")


def load(*path):
    """The JSON value of a file."""
    with open(os.path.join(*path), encoding="utf-8") as content:
        return json.load(content)


def read(*path):
    """The text of a file."""
    with open(os.path.join(*path), encoding="utf-8") as content:
        return content.read()


def is_row(found, recorded):
    """Whether a row of a scan has all that was recorded of it; a large value is described."""
    described = recorded.get("value_is")
    if described and found.get("value") != described["byte"] * described["count"]:
        return False
    return all(found.get(name) == value for name, value in recorded.items() if name != "value_is")


class ReleasedTest(unittest.TestCase):
    """All versions, one after the other."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        self.addCleanup(scratch.cleanup)
        self.folder = scratch.name
        self.assertTrue(VERSIONS)

    def start(self, version, kind):
        """Today's nodes on copies of directories of that version."""
        archive, base = STORED[kind]
        folder = tempfile.mkdtemp(dir=self.folder)
        cluster = nodes.Nodes(folder, base)
        self.addCleanup(cluster.__exit__)
        for node in range(cluster.count):
            nodes.unpack(os.path.join(version, "%s%d.tar.xz" % (archive, node)), folder)
            cluster.start(node, TODAY)
        return cluster

    def run_today(self, cluster, *arguments):
        """What today's command line prints; it must succeed."""
        done = cluster.run(TODAY, ["--timeout", "60s"] + list(arguments))
        self.assertEqual(done.returncode, 0, "%s %s\n%s" % (
            arguments, done.stderr.decode(), read(cluster.log(0))[-3000:]))
        return done.stdout.decode()

    def expect_content(self, cluster, version, kind):
        """Every collection has exactly the rows that were recorded."""
        for collection, recorded in load(version, kind + ".json").items():
            found = json.loads(self.run_today(cluster, "kv", "scan", "--collection", collection,
                                              "--output", "json"))
            wrong = [one["key"] for one, then in zip(found, recorded) if not is_row(one, then)]
            self.assertEqual((len(found), wrong), (len(recorded), []), collection)

    def test_directories_of_killed_nodes_hold_all_that_was_acknowledged(self):
        for version in VERSIONS:
            with self.subTest(version=os.path.basename(version)), \
                    self.start(version, "killed") as cluster:
                self.expect_content(cluster, version, "killed")

    def test_directories_programs_and_scripts_go_on(self):
        for version in VERSIONS:
            cluster = self.start(version, "content")
            with self.subTest(version=os.path.basename(version), what="directories"):
                self.expect_content(cluster, version, "content")
            with self.subTest(version=os.path.basename(version), what="stubs"):
                self.call_everything(cluster, stubs.Protos(os.path.join(version, "protos.binpb")))
            with self.subTest(version=os.path.basename(version), what="command line"):
                self.play(cluster, load(version, "session.json"))
            cluster.__exit__()  # The next version has the same addresses.

    def play(self, cluster, recorded):
        """The recorded session comes to the same."""
        value = session.write_files(cluster.folder)
        for then in recorded:
            now = session.play(lambda words: cluster.run(TODAY, words), value, then["command"])
            self.assertEqual(session.differences(then, now), [], "rasputin " + then["command"])

    def call_everything(self, cluster, protos):
        """Every method that clients had is there, and keys are served as then."""
        with stubs.connect(cluster.endpoint(1)) as channel:
            for service in protos.services():
                if service.startswith(("rasputin.peer.", "rasputin.inspection.")):
                    continue  # Only nodes call these, at the peer port.
                for name, (call, request) in protos.methods(service, channel).items():
                    with self.subTest(method=service + "." + name):
                        self.assertNotEqual(stubs.code_of(call, request()), "UNIMPLEMENTED")
            self.assertEqual(stubs.wrong_steps(protos, channel), [])

    def test_every_command_is_there_with_its_flags(self):
        today = session.flags_by_command(TODAY.rasputin)
        recorded = glob.glob(os.path.join(HERE, "*/commands.json"))
        self.assertTrue(recorded)
        for path in recorded:
            for command, flags in load(path).items():
                self.assertIn(command, today)
                self.assertEqual(set(flags) - set(today[command]), set(), command)

    def test_every_flag_is_understood(self):
        for version in VERSIONS:
            with self.subTest(version=os.path.basename(version)):
                help_text = read(version, "rasputind.txt")
                today = subprocess.run([TODAY.rasputind, "--help"], stdout=subprocess.PIPE,
                                       check=True).stdout.decode()
                then = dict(FLAG.findall(help_text))
                self.assertGreater(len(then), 10)
                self.assertEqual(set(then) - set(dict(FLAG.findall(today))), set())
                self.start_with_every_default(then)

    def start_with_every_default(self, flags):
        """One node that is given each flag with its documented default, half of them in a file."""
        folder = tempfile.mkdtemp(dir=self.folder)
        with nodes.Nodes(folder, 26200, count=1, flags=()) as cluster:
            given = {word.split("=")[0][2:] for word in cluster.command(0)}
            defaults = [(name, found.group(1)) for name, found in (
                (name, DEFAULT.search(text)) for name, text in flags.items())
                        if found and name not in given]
            config = os.path.join(folder, "config")
            with open(config, "w", encoding="ascii") as out:
                out.writelines("%s = %s\n" % one for one in defaults[::2])
            cluster.start(0, TODAY, ["--config=" + config, "--locality=zone=a,rack=b"] +
                          ["--%s=%s" % one for one in defaults[1::2]])
            self.run_today(cluster, "cluster", "init")


if __name__ == "__main__":
    print("a network of its own: %s" % OWN_NETWORK)
    unittest.main(verbosity=2)
