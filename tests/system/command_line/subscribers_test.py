#!/usr/bin/python3
"""Tests positions and named subscribers on the command line against a real node."""

import json
import pathlib
import shlex
import signal
import subprocess
import unittest

from tests.harness import network, servers
from tests.harness.waiting import until


class SubscribersTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def setUp(self):
        self.collection = self.id().rsplit(".", 1)[1][-30:].strip("_")
        self.server.nodes.check("collection", "create", self.collection, "--history=1h")
        self.file = pathlib.Path(self.server.folder.name, self.collection + ".txt")

    def words(self, command):
        return ["--collection", self.collection, *shlex.split(command)]

    def cli(self, command, code=0):
        done = self.server.run(*self.words(command))
        self.assertEqual(done.returncode, code, (command, done.stderr))
        return (done.stderr if code else done.stdout).decode()

    def objects(self, command):
        return [json.loads(line) for line in self.cli(command + " --output json").splitlines()]

    def start(self, command, path=None):
        with open(path or self.file, "w") as out:
            process = self.enterContext(subprocess.Popen(
                self.server.command_line(*self.words(command)), stdout=out, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def written_keys(self):
        lines = self.file.read_text().splitlines(keepends=True)
        return [line.split("\t")[2] for line in lines
                if line.startswith("set") and line.endswith("\n")]

    def position(self):
        follower = self.start("subscribe")
        until(lambda: "\n" in self.file.read_text())
        follower.kill()
        return self.file.read_text().splitlines()[0].split("\t")[2]

    def test_a_position_resumes_only_its_own_collection(self):
        position = self.position()
        self.cli("kv set a 1")
        *_, change, mark = self.objects(f"subscribe --after {position} --limit 1")
        self.cli("kv set b 2")
        later = self.objects(f"subscribe --after {mark['position']} --limit 1")
        self.assertEqual([one["key"] for one in (change, *later) if "key" in one], ["a", "b"])
        self.cli(f"subscribe --after {position} --collection default", 4)
        self.cli(f"subscribe --after {position[:-2]}", 4)
        for wrong in (mark["version"], "''"):
            self.assertIn("--after-version", self.cli(f"subscribe --after {wrong}", 2))
        self.cli(f"subscribe --after {position} --after-version {mark['version']}", 2)

    def test_previous_values_and_expiries_are_shown(self):
        position = self.position()
        self.cli("kv set k old")
        self.cli("kv set k new --ttl 1s")
        command = f"subscribe --after {position} --previous --limit 3"
        lines = [line.split("\t") for line in self.cli(command).splitlines()]
        self.assertEqual([(line[0], *line[3:]) for line in lines if line[0] != "mark"], [
            ("set", "old"), ("was", "old"), ("set", "new"), ("was", "new"), ("expire",)])
        first, second, expiry = (one for one in self.objects(command) if "key" in one)
        self.assertEqual((first["previous"], second["previous"], expiry["expired"]),
                         (None, {"version": first["version"], "value": "old"}, True))

    def test_a_name_is_created_listed_and_removed(self):
        self.cli("subscriber create mailer a m")
        self.cli("subscriber create mailer", 4)
        self.cli("subscriber create other --after ''", 2)
        (one,) = json.loads(self.cli("subscriber list --output json"))
        self.assertEqual((one["name"], one["start"], one["end"]), ("mailer", "a", "m"))
        self.cli("subscriber remove mailer")
        self.cli("subscriber remove mailer", 1)
        self.assertIn("mailer", self.cli("subscribe a m --name mailer --at-most-once", 4))

    def test_a_name_goes_on_however_its_command_has_ended(self):
        self.cli("subscriber create mailer")
        for key, flag, code in (("a", "--limit 1", 0), ("b", "--timeout 3s", 0),
                                ("c", "", -signal.SIGINT), ("d", "--limit 1", 0)):
            self.cli(f"kv set {key} v")
            follower = self.start(f"subscribe --name mailer {flag}")
            if not flag:
                until(self.written_keys)
                follower.send_signal(signal.SIGINT)
            self.assertEqual((follower.wait(), self.written_keys()), (code, [key]))

    def test_what_may_be_lost_is_not_acknowledged(self):
        self.cli("subscriber create mailer")
        self.cli("kv set a v")
        self.assertIn("--at-most-once", self.cli("subscribe --name mailer", 2))
        self.cli("subscribe --name '' --at-most-once", 2)
        self.assertEqual(self.start("subscribe --name mailer", "/dev/full").wait(), 4)
        self.assertIn("\ta\tv", self.cli("subscribe --name mailer --at-most-once --limit 1"))

    def test_a_second_command_takes_the_name_over(self):
        self.cli("subscriber create mailer")
        first = self.start("subscribe --name mailer")
        until(self.file.read_text)
        self.start("subscribe --name mailer", "/dev/null")
        self.assertEqual(first.wait(), 4)

    def test_a_log_is_read_behind_its_positions(self):
        self.collection = "events"
        self.server.nodes.check("collection", "create", "events", "--type=log", "--partitions=3")
        for value in range(6):
            self.cli(f"log append s {value} --partition {value % 3}")
        saved = {one["value"]: one["position"] for one in self.objects("log read s")}
        rest = self.cli(f"log read s --after {saved['0']} --after {saved['4']}")
        self.assertEqual(rest.split(), ["3", "2", "5"])
        self.cli(f"log read other --after {saved['0']}", 4)
        self.assertIn("--from", self.cli("log read s --after 1", 2))


if __name__ == "__main__":
    network.main()
