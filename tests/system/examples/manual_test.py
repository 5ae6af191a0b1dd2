#!/usr/bin/python3
"""Runs the C++ recipes, which docs/guide/locks.md quotes, against a real node."""

import pathlib
import re
import signal
import subprocess
import unittest

from tests.harness import network, servers
from tests.harness.waiting import until

MANUAL = pathlib.Path("docs/guide/locks.md").read_text("utf-8")


def blocks(language):
    found = re.findall(rf"^```{language}\n(.*?)^```$", MANUAL, re.MULTILINE | re.DOTALL)
    assert found, language
    return found


class ManualTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, *arguments):
        done = self.server.run(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode().strip()

    def recipe(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            ["client/examples/recipes", self.server.endpoint, *arguments], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, bufsize=1))
        self.addCleanup(process.kill)
        return process

    def test_the_code_is_that_of_the_example(self):
        source = pathlib.Path("client/examples/recipes.cc").read_text("utf-8")
        for block in blocks("cpp"):
            self.assertIn(" ".join(block.split()), " ".join(source.split()))

    def test_concurrent_counters_give_out_each_number_once(self):
        counters = [self.recipe("count", "visits") for _ in range(6)]
        self.assertCountEqual([int(one.communicate()[0]) for one in counters], range(1, 7))

    def test_concurrent_transfers_between_ranges_do_not_overdraw(self):
        self.cli("range", "split", "payer")
        self.cli("kv", "set", "payer", "100")
        transfers = [self.recipe("transfer", "payer", "payee", "30") for _ in range(5)]
        self.assertCountEqual([one.communicate()[1] for one in transfers],
                              [""] * 3 + ["there is not enough money\n"] * 2)
        self.assertEqual([self.cli("kv", "get", key) for key in ("payer", "payee")], ["10", "90"])

    def test_a_holder_who_pauses_beyond_his_lease_cannot_undo_the_next_ones_write(self):
        """This is how Jepsen lost updates under the locks of etcd 3.4.3."""
        paused = self.recipe("lock", "paused", "1")
        token = int(paused.stdout.readline().split()[1])
        paused.send_signal(signal.SIGSTOP)
        output, _ = self.recipe("lock", "next", "60").communicate("newer\n")
        self.assertGreater(int(output.split()[1]), token)
        paused.send_signal(signal.SIGCONT)
        self.assertIn("nothing was written", paused.communicate("older\n")[1])
        self.assertEqual(self.cli("kv", "get", "report"), "newer")

    def test_a_deposed_leader_stops_and_another_takes_over(self):
        first = self.recipe("elect", "first")
        self.assertEqual(first.stdout.readline(), "first leads\n")
        second = self.recipe("elect", "second")
        self.assertEqual(self.cli("kv", "del", "leaders/scheduler"), "first")
        self.assertEqual(second.stdout.readline(), "second leads\n")
        self.assertIn("deleted or replaced", first.communicate()[1])

    def test_the_cache_loads_and_follows(self):
        self.cli("kv", "set", "config/mode", "old")
        cache = self.recipe("cache", "config/")

        def cached():
            cache.stdin.write("config/mode\n")
            return cache.stdout.readline().strip()

        self.assertEqual(cached(), "old")
        self.cli("kv", "set", "config/mode", "new")
        until(lambda: cached() == "new")
        self.cli("kv", "del", "config/mode")
        until(lambda: cached() == "(missing)")
        self.assertEqual(cache.communicate(), ("", ""))


if __name__ == "__main__":
    network.main()
