#!/usr/bin/python3
"""Gives real nodes flipped bits, wrong rows and an entry that kills them."""

import json
import os
import pathlib
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.problems.stage import Stage


class IntegrityTest(unittest.TestCase):
    def begin(self, *flags, count=3):
        network.require_own_mounts()
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.stage = self.enterContext(
            Stage(pathlib.Path(bin_folder()).absolute(), pathlib.Path(folder), 26000, count))
        self.stage.start_all("--placement=false", "--lease-duration-ms=1000", *flags)
        return self.stage

    def problem(self, name):
        found = {}

        def is_named():
            said = json.loads(self.stage.attempt("doctor --output json").stdout or "{}")
            found.update({one["id"]: one for one in said.get("problems", [])})
            return name in found
        until(is_named, lambda: f"{name} among {found}")
        return found[name]

    def expect_under_each_leader(self, value):
        seen = []
        for node in range(self.stage.count):
            self.stage.do(f"lease transfer 2 {node + 1}")
            seen.append(self.stage.do("kv get account", node)["value"])
        self.assertEqual(seen, [value] * self.stage.count)

    def test_a_bit_that_flips_between_nodes_changes_no_value(self):
        stage = self.begin()
        stage.do("lease transfer 2 1")
        stage.set_faults(1, flips=1)
        stage.do("kv set account balance=100")
        self.expect_under_each_leader("balance=100")
        self.assertEqual(self.problem("messages-damaged")["store_id"], 2)

    def test_the_background_finds_a_wrong_row_and_keeps_it_as_evidence(self):
        stage = self.begin("--compare-interval-seconds=1")
        stage.do("kv set account balance=100")
        stage.falsify(2, "change")
        self.assertEqual(self.problem("replica-replaced")["store_id"], 3)
        (evidence,) = (stage.storage(2) / "evidence").iterdir()
        self.assertRegex(evidence.read_text(), r"account\t.*balance=101\n")
        self.expect_under_each_leader("balance=100")
        until(lambda: b"every range with a leader were found equal" in
              stage.attempt("doctor").stdout, "the age of the last pass")

    def test_without_a_majority_an_operator_decides(self):
        stage = self.begin(count=2)
        stage.do("kv set account balance=100")
        stage.falsify(0, "remove")
        until(lambda: b"no majority" in stage.attempt("range verify").stdout, "a dispute")
        self.assertEqual(stage.attempt("range verify").returncode, 1)
        self.assertEqual(self.problem("replicas-differ")["range_ids"], [2])
        self.assertEqual(stage.attempt("range verify 2 --trust-store 3").returncode, 4)
        self.assertEqual(stage.do("range verify 2 --trust-store 2")[0]["outvoted_store_ids"], [1])
        self.expect_under_each_leader("balance=100")

    def survive_deleting_everywhere(self, pattern, word):
        stage = self.begin()
        stage.do("kv set account balance=100")
        self.expect_under_each_leader("balance=100")
        for node in range(stage.count):
            stage.restart(node)  # It writes a table as it stops.
        self.expect_under_each_leader("balance=100")
        large = os.urandom(1 << 19).hex().encode()
        stage.check("kv", "set", "large", "-", data=large)
        until(lambda: all(list(stage.storage(node).glob("state/bulk/*/*")) for node in range(3)))
        self.expect_under_each_leader("balance=100")
        for node in range(stage.count):
            for file in stage.storage(node).glob(pattern):
                file.unlink()

        def list_damaged():
            said = json.loads(stage.attempt("doctor --output json").stdout or "{}")
            return [one["store_id"] for one in said.get("problems", [])
                    if one["id"] == "replica-damaged" and word in one["text"]]

        def list_voters():
            return [{one["store_id"] for one in listed["replicas"] if one["role"] == "voter"}
                    for listed in stage.do("range ls")]
        until(lambda: list_damaged() == [1, 2, 3], list_damaged)
        self.assertIn(b"can lose 0 nodes", stage.attempt("doctor").stdout)
        self.expect_under_each_leader("balance=100")
        stage.do(f"backup {stage.storage(0).parent / 'backup'}")
        for node in range(stage.count):
            stage.stop(node)
            (stage.storage(node) / "DAMAGED").touch()
            stage.restart(node)
            wanted = {node + 2, node + 3, node + 4}
            until(lambda: list_voters() == [wanted] * 2, list_voters)
        self.assertEqual(stage.do("kv get account")["value"], "balance=100")
        self.assertTrue(stage.do("kv get large")["value"].encode() == large)
        self.assertEqual(list_damaged(), [])

    def test_bulk_files_that_vanish_everywhere_are_named_and_cost_no_data(self):
        self.survive_deleting_everywhere("state/bulk/*/*", "/bulk/")

    def test_tables_that_vanish_everywhere_are_named_and_cost_no_data(self):
        self.survive_deleting_everywhere("state/*.sst", ".sst")

    def survive_poison(self, count):
        stage = self.begin(count=count)
        stage.do("collection create other")
        stage.do("kv set account balance=100")
        flag = "--skip-entries=" + stage.poison("account")
        stage.do("kv set still served --collection other")
        until(lambda: flag in self.problem("replica-halted")["advice"], "the way out")
        self.assertIn(b"has halted", stage.attempt("kv get account", timeout="3s").stderr)
        stage.restart(0, flag)
        stage.do("range verify")
        self.expect_under_each_leader("balance=100")
        self.assertIn("SKIPPED entry", (stage.storage(0) / "AUDIT").read_text())

    def test_an_entry_that_kills_a_single_node_halts_only_its_range(self):
        self.survive_poison(1)

    def test_an_entry_that_kills_all_three_nodes_halts_only_its_range(self):
        self.survive_poison(3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
