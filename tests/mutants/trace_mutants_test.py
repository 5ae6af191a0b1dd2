#!/usr/bin/python3
"""The checker of traces rejects each mutant of the core, or a table here says why it cannot.

A mutant counts as rejected only if the checker refuses one of the lines that the cores caused. It
does not count that a CHECK cuts the trace short, or that the run's own checks find something.

The checker must also accept the same run without the mutant.
"""

import functools
import glob
import os
import re
import subprocess
import unittest

CHECKER = "consensus/proof/checker/check"
WRITER = "tests/mutants/write_traces"
SEEDS_MAX = 500
SECONDS_MAX = 600  # Of one process. It only keeps an endless run from blocking the test.

# Each row has a mutant, a run of core_runs.h or a golden script, and the verbs of which the refused
# line must have one. The verbs tie the rejection to the rule that the mutant breaks.
REJECTED = (
    (1, "random", "commit"),
    (2, "random", "commit"),
    (5, "random", "clear-by-lease"),
    (7, "random", "write"),
    (8, "rebound-follower", "commit"),
    (9, "random", "win"),
    (10, "overtaken-vote", "vote"),
    (11, "random", "vote"),
    (12, "overtaken-vote", "apply"),
    (13, "random", "learn"),
    (14, "random", "held learn"),
    (15, "unlucky", "commit"),
    (19, "abdication", "write"),
    (22, "abdication", "release"),
    (28, "random", "answer"),
    (29, "random", "held"),
    (31, "split-child", "clear-by-lease"),
    (32, "announcement.txt", "learn"),
    (36, "halves", "commit lease win"),
    (37, "learners-go", "commit lease win"),
    (38, "halves", "commit lease win"),
    (39, "changes", "install"),
    (49, "late-append", "bind"),
    (50, "stranded-query", "release"),
    (51, "new-epoch", "lease clear-by-lease"),
    (53, "late-pull", "pull"),
    (61, "late-snapshot", "install"),
    (63, "stranded", "bind accept"),
    (64, "halves", "propose"),
    (65, "random", "clear-by-round"),
    (66, "late-vote", "win"),
    (67, "random", "write"),
    (68, "random", "vote"),
    (72, "random", "commit"),
    (200, "stale_read.txt", "win"),
    (200, "stranded", "win"),
    (201, "snapshot_false_ack.txt", "install"),
    (201, "snapshot_abort.txt", "install"),
    (202, "durable_term.txt", "apply"),
    (271, "random", "apply"),
)

# The specification says nothing about progress. list.cc names the instruments that catch these.
NOT_REJECTED = {
    18: "It harms only progress: a lost append is not sent again.",
    20: "It harms only progress: a leader that commits nothing stays in office.",
    24: "It harms only progress: a candidate that hears nobody can raise the terms of others.",
    25: "It harms only progress: a candidate that is behind does not pull, and loses.",
    26: "It harms only progress: followers stay bound to a leader that has resigned.",
    60: "It harms only progress, because it is mutants 24 and 26 together.",
    780: "It harms only progress: an append is sent again while it is under way.",
    783: "It harms only progress: a leader abdicates while a slow link carries its entries.",
}


@functools.lru_cache(maxsize=None)
def first_refused_line(mutant, source, seed):
    """Returns the line that the checker refuses, or None if it accepts the whole trace.

    Returns the empty string if the trace is cut short, and no line before that is refused.
    """
    if source.endswith(".txt"):
        arguments = [f"--script=consensus/core/testdata/{source}"]
    else:
        arguments = [f"--run={source}", f"--first_seed={seed}", "--slow_sync=0"]
    environment = {key: value for key, value in os.environ.items() if key != "RASPUTIN_MUTANT"}
    if mutant is not None:
        environment["RASPUTIN_MUTANT"] = str(mutant)
    trace = subprocess.run([WRITER] + arguments, env=environment, capture_output=True, text=True,
                           timeout=SECONDS_MAX, check=False).stdout
    verdict = subprocess.run([CHECKER], input=trace, capture_output=True, text=True,
                             timeout=SECONDS_MAX, check=False)
    if verdict.returncode == 0:
        return None
    refusal = re.search(r"^rejected \S+ line (\d+): (.*)$", verdict.stdout, re.MULTILINE)
    if refusal is None:
        raise AssertionError(f"no verdict on {source}: {verdict.stdout}{verdict.stderr}")
    number, text = int(refusal[1]), refusal[2]
    return text if trace.splitlines()[number - 1:number] == [text] else ""


def hunt(mutant, source):
    """Returns the first seed with which the checker refuses a line, and that line."""
    for seed in range(1, 2 if source.endswith(".txt") else SEEDS_MAX + 1):
        line = first_refused_line(mutant, source, seed)
        if line:
            return seed, line
    raise AssertionError(f"the checker refuses no line of mutant {mutant} in {source}")


class TraceMutantsTest(unittest.TestCase):

    def test_each_mutant_of_the_core_is_in_one_table(self):
        patched = set()
        for path in glob.glob("tests/mutants/patches/consensus/core/**/*.patch", recursive=True):
            with open(path, encoding="utf-8") as patch:
                patched.update(map(int, re.findall(r"\bIsOn\((\d+)\)", patch.read())))
        rejected = {mutant for mutant, _, _ in REJECTED}
        self.assertEqual(rejected & set(NOT_REJECTED), set())
        self.assertEqual(rejected | set(NOT_REJECTED), patched)

    def test_the_checker_accepts_runs_of_those_that_harm_only_progress(self):
        for mutant, reason in NOT_REJECTED.items():
            print(f"mutant {mutant}: not rejected. {reason}", flush=True)
            for seed in range(1, 6):
                self.assertIsNone(first_refused_line(mutant, "random", seed), (mutant, seed))

    def test_a_run_is_rejected_with_the_mutant_and_accepted_without_it(self):
        for mutant, source, verbs in REJECTED:
            with self.subTest(mutant=mutant, source=source):
                seed, line = hunt(mutant, source)
                where = source if source.endswith(".txt") else f"{source}, seed {seed}"
                print(f"mutant {mutant}: {where}: refused `{line}`", flush=True)
                self.assertIn(line.split()[0], verbs.split())
                self.assertIsNone(first_refused_line(None, source, seed))


if __name__ == "__main__":
    unittest.main()
