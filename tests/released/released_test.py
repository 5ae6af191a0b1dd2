#!/usr/bin/python3
"""The directories of every release, and all that was written for the last one, work today.

The folder of the last release also holds the protos, flags and command line of then, and a C++
program. The nodes run at the addresses that the directories name, in a network of this test's own.
"""

import itertools
import json
import os
import re
import subprocess
import sys
import unittest

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from tests.harness import nodes
from tests.harness.programs import RELEASE, TODAY, bin_folder
OWN_NETWORK = nodes.enter_own_network()  # Before anything starts a thread.
import recordings
import session
import stubs

VERSIONS = sorted(one.parent for one in recordings.FOLDER.glob("*/killed.json"))
LAST = recordings.FOLDER / RELEASE
PROGRAM = os.path.join(bin_folder(), "tests/released/program")
# Recorded directories, and where the ports of their nodes begin.
STORED = {"content": ("node", 26000), "killed": ("killed", 26100)}
FLAG = re.compile(r"^  --([a-z-]+)(?:=\S+)?\n(.*)$", re.M)
DEFAULT = re.compile(r"[Dd]efault: ([0-9.]*[0-9]|true)")
# These flags of rasputind did nothing, and CHANGELOG.md says to remove them.
REMOVED_FLAGS = {"turn-threads", "range-series-max"}
# It says the same of these flags of `rasputin restore`.
REMOVED_RESTORE_FLAGS = {"--with-leases", "--senders-stopped", "--discard-unfinished"}


def load(path):
    return json.loads(path.read_text("utf-8"))


def flags_in_help(*command):
    return set(re.findall(r"^ +(--[a-z-]+)", subprocess.check_output(command, text=True), re.M))


def is_row(found, recorded):
    """Whether a row of a scan has all that was recorded of it; a large value is described."""
    described = recorded.get("value_is")
    if described and found.get("value") != described["byte"] * described["count"]:
        return False
    return all(found.get(name) == value for name, value in recorded.items() if name != "value_is")


class ReleasedTest(unittest.TestCase):
    """All versions, one after the other."""

    def begin(self, version, kind):
        """Returns today's nodes, not yet started, on copies of directories of that version."""
        archive, base = STORED[kind]
        cluster = recordings.Cluster(recordings.scratch(self), base)
        cluster.unpack(version, archive)
        return cluster

    def expect_content(self, cluster, version, kind):
        """Every collection has exactly the rows that were recorded."""
        for collection, recorded in load(version / f"{kind}.json").items():
            found = cluster.json("kv", "scan", "--collection", collection)
            wrong = [one["key"] for one, then in zip(found, recorded) if not is_row(one, then)]
            self.assertEqual((len(found), wrong), (len(recorded), []), collection)

    def test_directories_hold_all_that_was_acknowledged(self):
        self.assertGreaterEqual(len(VERSIONS), 5)
        for version, kind in itertools.product(VERSIONS, STORED):
            with self.subTest(version.name, kind=kind), self.begin(version, kind) as cluster:
                cluster.restart()
                self.expect_content(cluster, version, kind)
                cluster.reach_newest_version()
                cluster.verify()
                self.assertEqual(cluster.halted(), set())

    def go_on_without(self, late, kind):
        for version in VERSIONS:
            with self.subTest(version.name, late=late), self.begin(version, kind) as cluster:
                cluster.start_with_a_late_node(
                    late, lambda: self.expect_content(cluster, version, kind))

    def test_killed_nodes_hold_the_same_with_one_node_down(self):
        self.go_on_without(0, "killed")

    def test_any_other_node_may_be_down(self):
        for late, kind in itertools.product(range(3), STORED):
            self.go_on_without(late, kind)

    def test_stubs_programs_and_scripts_go_on(self):
        with nodes.Nodes(recordings.scratch(self), STORED["content"][1]) as cluster:
            for node in range(cluster.count):
                nodes.unpack(LAST / f"node{node}.tar.xz", cluster.folder)
                cluster.start(node)
            cluster.check("kv", "get", "key001")
            with self.subTest("stubs"):
                self.call_everything(cluster, stubs.Protos(LAST / "protos.binpb"))
            with self.subTest("C++ program"):
                done = subprocess.run([PROGRAM, cluster.endpoints()], stdin=subprocess.DEVNULL,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
                self.assertEqual(done.returncode, 0, done.stdout.decode())
            value = session.write_files(cluster.folder)
            for then in load(LAST / "session.json"):
                with self.subTest("rasputin " + then["command"]):
                    now = session.play(lambda words: cluster.cli(
                        *(word for word in words if word not in REMOVED_RESTORE_FLAGS)),
                        value, then["command"])
                    self.assertEqual(session.differences(then, now), [])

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
        for command, flags in load(LAST / "commands.json").items():
            today = flags_in_help(TODAY.rasputin, *command.split(), "--help")
            removed = {"restore": REMOVED_RESTORE_FLAGS, "backups forget": {"--yes"}}
            self.assertEqual(set(flags) - today, removed.get(command, set()), command)

    def test_every_flag_is_understood(self):
        then = dict(FLAG.findall((LAST / "rasputind.txt").read_text()))
        self.assertGreater(len(then), 100)
        today = flags_in_help(TODAY.rasputind, "--help-all")
        self.assertEqual({name for name in then if "--" + name not in today}, REMOVED_FLAGS)
        self.start_with_every_default({name: text for name, text in then.items()
                                       if name not in REMOVED_FLAGS})

    def start_with_every_default(self, flags):
        """One node that is given each flag with its documented default, half of them in a file."""
        folder = recordings.scratch(self)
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
            cluster.check("cluster", "init")


if __name__ == "__main__":
    print("a network of its own: %s" % OWN_NETWORK)
    unittest.main(verbosity=2)
