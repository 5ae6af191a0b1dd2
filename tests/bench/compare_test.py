#!/usr/bin/python3
"""Checks how rows are judged, and that a short comparison runs on real servers."""

import functools
import pathlib
import subprocess
import sys
import tempfile
import unittest

import clusters
import collection_loads
import collection_rows
import crowd_rows
import endurance
import keyspace_rows
from results import Results
import scale_rows
import systems
import target_rows


class CompareTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def judge(self, ours, etcd, errors=0):
        """Returns the row set-p99 for these latencies, from results that were saved and read."""
        path = self.folder / "results.jsonl"
        path.unlink(missing_ok=True)
        results = Results(path)
        results.add("options", 0, {"rounds": len(ours), "rows": ["set-p99"]})
        for system, latencies in (("rasputin", ours), ("etcd", etcd)):
            for index, latency in enumerate(latencies):
                results.add(f"{system} paced set", index,
                            {"p99_ms": latency, "errors": errors} if latency else {"failure": "x"})
        return target_rows.report(Results(path)).splitlines()[-1]

    def test_a_row_is_judged_by_the_median_of_the_ratios_of_its_rounds(self):
        self.assertIn("| 0.1 (150%) | <= 1/8 | <= 1/20 | goal met |",
                      self.judge([1, 4, 2], [10, 20, 40]))
        self.assertIn("| stretch goal met |", self.judge([1], [20]))
        self.assertIn("**goal missed**", self.judge([1], [7]))

    def test_errors_and_failed_rounds_are_not_hidden(self):
        self.assertIn("| not counted: 2 errors |", self.judge([1], [100], errors=1))
        self.assertIn("| goal met, 1 of 3 rounds |", self.judge([1, None, 1], [None, 99, 10]))
        self.assertIn("| 0 of 1 rounds |", self.judge([None], [10]))

    def test_results_with_the_former_names_of_rows_are_still_reported(self):
        path = self.folder / "results.jsonl"
        results = Results(path)
        results.add("options", 0, {"rounds": 1, "rows": ["O2"]})
        for system, rate in (("rasputin", 3), ("seaweedfs", 2)):
            results.add(f"O2 get {system}", 0, {"operations_per_second": rate})
        self.assertRegex(collection_rows.report(Results(path)),
                         r"\| objects \|.* got .*\| 1.5 .*\| goal met \|")

    def test_refusals_in_one_round_of_three_do_not_meet_the_goal(self):
        results = Results(self.folder / "results.jsonl")
        results.add("options", 0, {"rounds": 3, "rows": ["refusals"]})
        for index, errors in enumerate((0, 7, 0)):
            results.add("rasputin larger/pipelined get", index, {"errors": errors})
        self.assertIn("| <= 0 |  | not counted: 7 errors |",
                      target_rows.report(results, scale_rows.ROWS))

    def test_a_crowd_stands_beside_an_older_program_only_if_one_was_named(self):
        for before in ([], ["old"]):
            results = Results(self.folder / f"{len(before)}.jsonl")
            results.add("options", 0, {"rounds": 1, "rows": ["crowd-32"], "before": before})
            for side, rate in (("", 8), ("etcd ", 2), ("older ", 5)):
                results.add(f"{side}crowd in 32", 1, {"operations_per_second": rate})
            report = crowd_rows.report(results)
            self.assertIn("| 8 | etcd | 2 | 4 |", report)
            self.assertEqual("| 5 | 1.6 |" in report, bool(before))

    def test_a_goal_of_no_failures_does_not_depend_on_etcd(self):
        for ours, etcd, result in ((0, 0, "goal met"), (0, 9, "goal met"),
                                   (1, 0, "**goal missed**"), (1, 9, "**goal missed**")):
            results = Results(self.folder / f"{ours}-{etcd}.jsonl")
            results.add("options", 0, {"rounds": 1, "rows": ["absence"], "keys": 1, "large_gb": 1,
                                       "large_nodes": 1, "absence_gb": 1, "absence_seconds": 1})
            results.add("keyspace/absence", 1, {"copies": ours})
            results.add("etcd/absence", 1, {"copies": etcd, "errors": etcd})
            report = keyspace_rows.report(results)
            self.assertIn(f"| {ours} | etcd | {etcd} |", report)
            self.assertIn(f"| {result} |", report)

    def test_only_whole_seconds_between_answers_count_as_without_progress(self):
        self.assertEqual(endurance.stalls([0, 0.75, 1.5]), (0, 0.75))
        self.assertEqual(endurance.stalls([0, 2.5, 3, 4]), (3, 2.5))

    def test_a_section_that_fails_does_not_lose_the_next(self):
        done = subprocess.run(
            [sys.executable, "-B", "tests/bench/compare.py", "--programs=.", "--keys=100",
             "--sections=recovery,executors", "--state-gib=1e9", "--rounds=1", "--seconds=0.5",
             "--folder", self.folder, "--quiet-patience=0"],
            stdout=subprocess.PIPE, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("lower --state-gib", done.stdout)
        self.assertRegex(done.stdout, r"--executors=2 \| [1-9].* executor-\d")
        self.assertEqual(list(self.folder.glob("*/*/n[0-9]")), [])

    def test_the_generator_reads_what_it_wrote_and_notices_what_is_missing(self):
        programs = pathlib.Path(".")
        with systems.Rasputin(programs, self.folder, [], "") as system:
            for kind, write, read in (("log", "append", "read"), ("object", "put", "get"),
                                      ("timeseries", "record", "query"),
                                      ("timeseries", "write", "sum")):
                system.cli("collection", "create", write, "--type", kind)
                load = functools.partial(collection_loads.generate, programs, system, name=write,
                                         records=4, from_ms=collection_loads.minutes_ago(5))
                self.assertEqual(load(write, callers=2, end=3)["operations"], 3)
                self.assertEqual(load(read, stored=3, end=4)["operations"], 4)
                with self.assertRaises(clusters.Failure):
                    load(read, stored=4, end=4)

    def test_transactions_commit_and_every_subscriber_gets_every_set(self):
        with clusters.Rasputin(pathlib.Path("."), self.folder, nodes=1) as cluster:
            flags = "--keys 3 --ranges 3 --outstanding 2 --warmup 0 --seconds 0.3".split()
            txn, *others = cluster.bench("--operations", "txn,transfer,increment",
                                         *flags)["results"]
            sets, = cluster.bench("--operations", "set", "--subscribers", 5, *flags)["results"]
        for result in (txn, *others, sets):
            self.assertEqual(result["errors"], 0, result)
            self.assertGreater(result["p50_ms"], 0)
        self.assertEqual(txn["conflicts_per_operation"], 0)
        self.assertGreater(sets["delay_p50_ms"], 0)


if __name__ == "__main__":
    unittest.main()
