#!/usr/bin/python3
"""Early answers of real nodes, through plain stubs and the commands of docs/guide/async.md."""

import json
import os
import pathlib
import re
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.collections.async_loss import (
    COLLECTION, DistantCluster, Trial, median_set_seconds)

QUORUM = "DURABILITY_QUORUM"


class AsyncTest(unittest.TestCase):
    """Any answer may wait for the quorum, so a test that needs an early one tries again."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        cls.cluster = cls.enterClassContext(DistantCluster(bin_folder(), folder))

    def call(self, method, collection=COLLECTION, **fields):
        return self.cluster.call("KvService/" + method, collection=collection, **fields)[0]

    def test_each_node_answers_small_and_large_sets_early(self):
        for caller in self.cluster.callers:
            for size in (1, 100_000):
                until(lambda: caller.ok("KvService/Set", collection=COLLECTION, key=b"a",
                                        value=bytes(size)).early, "an early set")

    def test_only_the_collection_allows_early_answers(self):
        for value in (b"", bytes(100_000)):
            self.assertFalse(self.call("Set", key=b"a", value=value, durability=QUORUM).early)
            self.assertFalse(
                self.call("Set", "", key=b"a", value=value, durability="DURABILITY_ASYNC").early)

    def test_a_batch_over_two_ranges_is_early_if_it_only_sets(self):
        self.cluster.rasputin("collection", "create", "halves", "--durability", "async")
        self.cluster.rasputin("range", "split", "m", "--collection", "halves")
        sets = [{"set": {"key": key}} for key in (b"a", b"b", b"z")]

        def early(**fields):
            return [one.set.early for one in self.call("Batch", "halves", **fields).results]

        until(lambda: all(early(operations=sets)), "an early batch")
        self.assertFalse(any(early(operations=sets, durability=QUORUM)))
        self.assertFalse(any(early(operations=[*sets, {"delete": {"key": b"c"}}])))

    def test_combined_sets_keep_their_own_durability(self):
        def early():
            pages = self.cluster.call("KvService/Pipeline", operations=[
                dict(id=number, set=dict(collection=COLLECTION, key=b"p%d" % number,
                                         durability=QUORUM if number % 2 else None))
                for number in range(6)])
            return [one.id for page in pages for one in page.results if one.set.early]

        self.assertCountEqual(until(early, "early sets"), [0, 2, 4])

    def test_reads_with_the_version_see_the_write(self):
        caller = self.cluster.callers[self.cluster.leader()]
        for stale in (0, 60_000):
            read = dict(collection=COLLECTION, staleness_max_ms=stale)
            version = caller.ok("KvService/Set", collection=COLLECTION, key=b"r").version
            got = caller.ok("KvService/Get", key=b"r", at_least_version=version, **read)
            self.assertEqual(got.version, version)
            version = caller.ok("KvService/Set", collection=COLLECTION, key=b"r").version
            page = caller.ok("KvService/Scan", start=b"r", at_least_version=version, **read)
            self.assertEqual(page.rows[0].version, version)

    def test_bad_requests_are_explained(self):
        for method, fields, text in (
                ("Set", dict(key=b"a", durability=3), "durability 3"),
                ("Get", dict(key=b"a", at=1, at_least_version=1), "leave at_least_version out"),
                ("Scan", dict(snapshot=True, at_least_version=1), "leave at_least_version out"),
                ("Get", dict(key=b"a", at_least_version=2**64 - 1), "in the future")):
            answer = self.cluster.callers[0].call("KvService/" + method, **fields)
            self.assertEqual(answer.code, "INVALID_ARGUMENT")
            self.assertIn(text, answer.message)
        self.assertIn(b"quorum", self.cluster.rasputin(
            "kv", "set", "a", "1", "--durability", "all", code=2))

    def test_the_command_says_that_an_answer_is_early(self):
        def early(*flags):
            return json.loads(self.cluster.rasputin(
                "kv", "set", "a", "1", "--collection", COLLECTION, "--output", "json", *flags)
            ).get("early")

        until(early, "an early set")
        self.assertFalse(early("--durability", "Quorum"))

    def test_the_manual_shows_what_its_commands_print(self):
        manual = pathlib.Path("docs/guide/async.md").read_text("utf-8")
        self.assertEqual(*self.cluster.type_manual(manual))

    def test_the_quorum_needs_a_round_trip(self):
        self.assertGreaterEqual(median_set_seconds(self.cluster, 0)[1], 0.02)

    def test_writes_that_a_kill_loses_are_counted_and_logged(self):
        until(lambda: Trial(self.cluster).kill(amid_calls=False).lost, "a loss")
        logs = "".join(pathlib.Path(self.cluster.log(node)).read_text("utf-8") for node in range(3))
        self.assertEqual(sum(map(int, re.findall(r"async-lost .* writes=(\d+)", logs))),
                         self.cluster.counted())


if __name__ == "__main__":
    network.main()
