#!/usr/bin/python3
"""Random runs of the real store leases obey spec/Clocks.v, and the checker refuses what does not.

All clocks of these runs keep within the bound and no operator withdraws [S-9], because the theorem
assumes both. One case shows that the checker does reject an operator's withdrawals.
"""

import re
import subprocess
import unittest

CHECK = "consensus/proof/checker/check"
WRITE = "consensus/proof/checker/write_lease_traces"
SPECIFICATION = "consensus/proof/spec/Clocks.v"

HEADER = "stores 2000 2041 99 101 staged"
GRANTED = ["ask 1 1 2000", "grant 1 1", "hear 1 1"]
SHORT = ["ask 1 2 250", "grant 1 2", "hear 1 2"]
# Each row has a rule, the lines that lead up to it, a line that obeys it and one that does not.
LIMITS = (
    ("rates", [], "elapse 99 101", "elapse 99 102"),
    ("only requests are granted", ["ask 1 1 2000"], "grant 1 1", "grant 1 2"),
    ("only grants are heard", ["ask 1 1 2000", "elapse 1 1", "ask 1 2 2000", "grant 1 1"],
     "hear 1 1", "hear 1 2"),
    ("grants wait for the disk",
     ["ask 1 1 2000", "grant 1 1", "epoch 2", "ask 2 2 2000", "grant 2 2"],
     "persist 2", "hear 2 2"),
    ("[S-3] from the sending", ["ask 1 1 2000", "elapse 500 500", "grant 1 1", "hear 1 1"],
     "counts 1 2000", "counts 1 2001"),
    ("[S-3] at the epoch", GRANTED, "counts 1 2000", "counts 2 2000"),
    ("[S-4] not early", GRANTED + ["elapse 2040 2040"], "lowest 1", "expire 2"),
    ("[S-4] durable first", GRANTED + ["elapse 2041 2041", "expire 2"], "lowest 1", "lowest 2"),
    ("[S-4] no revival", GRANTED + ["elapse 2041 2041", "expire 2"], "persist 2", "grant 1 1"),
    ("[S-5] new epochs", GRANTED, "holder_restarts 2 0", "holder_restarts 1 0"),
    ("[S-5] no old support", GRANTED + ["epoch 2"], "ask 2 2 2000", "counts 1 2000"),
    ("[S-6] wait", GRANTED + ["elapse 2041 2041", "grantor_restarts 7", "elapse 2040 2040"],
     "lowest 1", "expire 2"),
    ("[S-15] at most D", [], "ask 1 1 2000", "ask 1 1 2001"),
    ("[S-15] the round's length", SHORT, "counts 1 250", "counts 1 251"),
    ("[S-15] not early", SHORT + ["elapse 255 255"], "lowest 1", "expire 2"),
    ("[S-15] soon", SHORT + ["elapse 256 256"], "expire 2", "expire 3"),
    ("[S-15] no shrinking", GRANTED + SHORT + ["elapse 256 256"], "lowest 1", "expire 2"),
    ("numbers", [], "elapse 1 1", "elapse 1 -1"),
)


def check(traces):
    return subprocess.run([CHECK], input=traces, stdout=subprocess.PIPE, text=True, check=False)


def check_runs(*flags):
    written = subprocess.run([WRITE, *flags], capture_output=True, text=True, check=True)
    assert not written.stderr, written.stderr
    return check(written.stdout)


def check_lines(*lines):
    return check("".join(line + "\n" for line in (*lines, "end")))


def kinds_of_step():
    with open(SPECIFICATION, encoding="utf-8") as file:
        definition = re.search(r"Inductive pair_event :=(.*?)\.\n", file.read(), re.DOTALL)
    return re.findall(r"\| (\w+)", definition[1])


class StoreLeasesTest(unittest.TestCase):
    def expect_accepted(self, stores, runs):
        result = check_runs(f"--stores={stores}", f"--seeds={runs}")
        self.assertEqual(result.returncode, 0, result.stdout)
        self.assertIn(f"accepted {runs * stores * (stores - 1)}, rejected 0\n", result.stdout)
        counts = dict(re.findall(r"^(?:step|observation) (\S+) (\d+)$", result.stdout, re.M))
        self.assertIn("EndPromise", kinds_of_step())
        for kind in kinds_of_step() + ["counts", "lowest"]:
            print(f"{stores} stores: {kind} {counts[kind]}")
            self.assertGreater(int(counts[kind]), runs, kind)
        # Each trace begins with a start of both stores, which is no restart yet.
        for kind in "HolderRestarts", "GrantorRestarts":
            self.assertGreater(int(counts[kind]), runs * stores * (stores - 1) + runs, kind)

    def test_runs_of_three_stores_are_accepted_with_every_kind_of_step(self):
        self.expect_accepted(stores=3, runs=300)

    def test_runs_of_five_stores_are_accepted_with_every_kind_of_step(self):
        self.expect_accepted(stores=5, runs=50)

    def test_withdrawals_by_an_operator_are_outside_the_specification(self):
        result = check_runs("--seeds=20", "--operator_withdraws")
        self.assertEqual(set(re.findall(r"^rejected .*: (\w+)", result.stdout, re.M)), {"expire"})

    def test_a_line_is_rejected_where_it_breaks_a_rule(self):
        for rule, before, good, bad in LIMITS:
            with self.subTest(rule):
                self.assertEqual(check_lines(HEADER, *before, good).returncode, 0)
                self.assertIn(f"rejected staged line {len(before) + 2}: {bad}\n",
                              check_lines(HEADER, *before, bad).stdout)

    def test_a_promise_that_is_too_short_is_rejected(self):
        self.assertIn("rejected staged line 1:",
                      check_lines("stores 2000 2040 99 101 staged").stdout)


if __name__ == "__main__":
    unittest.main()
