#!/usr/bin/python3
"""The checker of the proof rejects the traces of store leases whose promises are unsafe.

The other mutants of consensus/lease are 20, 24, 56, 57, 58 and 60. They break rules about disks,
nonces and the choice of epochs, which serve progress and which the specification leaves out.
"""

import os
import re
import subprocess
import unittest

RUNS = 30
# For each mutant, the kind of line at which its traces are rejected.
REJECTED_AT = {
    3: "counts",  # The lease is counted from a later round than the one that was granted.
    4: "counts",  # The lease is counted from the arrival of the answer.
    6: "expire",  # The promise ends by the wall clock, before the grantor's own clock says so.
    21: "expire",  # The promise ends at a restart.
    27: "stores",  # The timing is not sound.
    52: "lowest",  # Groups see a withdrawal that is never recorded.
    69: "counts",  # The lease outlasts D on the clock that goes on while the machine sleeps.
    71: "lowest",  # Groups see a withdrawal before it is durable.
    680: "expire",  # The promise ends with its stream.
    681: "counts",  # The lease lasts D, whatever was asked for.
    682: "expire",  # A short request cuts a longer promise.
}


def check_runs(mutant):
    environment = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
    if mutant is not None:
        environment["RASPUTIN_MUTANT"] = str(mutant)
    traces = subprocess.run(["tests/mutants/write_lease_traces", f"--seeds={RUNS}"],
                            env=environment, capture_output=True, text=True, check=True).stdout
    return subprocess.run(["consensus/proof/checker/check"], input=traces, stdout=subprocess.PIPE,
                          text=True, check=False).stdout


class LeaseTraceMutantsTest(unittest.TestCase):
    def test_the_same_runs_are_accepted_without_a_mutant(self):
        self.assertIn(f"accepted {6 * RUNS}, rejected 0\n", check_runs(None))

    def test_each_mutant_is_rejected_at_the_line_that_shows_its_fault(self):
        for mutant, kind in REJECTED_AT.items():
            with self.subTest(mutant=mutant):
                rejected = re.findall(r"^rejected .*: (\w+)", check_runs(mutant), re.M)
                print(f"mutant {mutant}: {len(rejected)} of {6 * RUNS} traces are rejected")
                self.assertEqual(set(rejected), {kind})


if __name__ == "__main__":
    unittest.main()
