#!/usr/bin/python3
"""Runs ordinary tests and programs that were linked with the patched sources."""

import os
import re
import subprocess
import unittest

# Each row has a mutant, the test of the rule that it breaks, and how many expectations must fail.
CORE_RULES = (
    (2, "Commit.RefusalIsNotAnAcknowledgement", 1),
    (5, "LeaderLease.RoleAloneServesNothing", 1),
    (7, "DurableBeforeSpoken.VoteIsInTheHardStateThatPrecedesIt", 1),
    (8, "Commit.RestartedMemberCountsOnce", 1),
    (9, "Votes.DistinctMembersAreCounted", 1),
    (10, "Votes.LastTermDecidesBeforeTheLength", 1),
    (11, "Votes.OneVotePerTerm", 2),
    (12, "Commit.LogsMustMatchBeforeEntriesAreTaken", 1),
    (13, "Commit.FollowerCommitsOnlyWhatMatchesItsLeader", 1),
    (14, "Commit.GapsAreRefused", 1),
    (15, "Commit.EntriesOfEarlierTermsOnlyBehindOneOfTheOwn", 1),
    (18, "Commit.UnansweredAppendIsSentAgain", 1),
    (19, "Binding.CandidatesVotesDoNotBind", 1),
    (20, "Abdication.WhenProposalsWaitLongerThanDWithoutProgress", 1),
    (22, "Abdication.BecomesUnableToServeBeforeItReleases", 1),
    (24, "Probe.VoteNeedsTheNonceOfARecentAnswer", 2),
    (25, "CatchUp.CandidateBehindPullsBeforeItCampaigns", 1),
    (28, "Reads.NewLeaderServesAfterItsFirstEntryIsApplied", 1),
    (29, "DurableBeforeSpoken.AppendIsAcknowledgedOnlyAfterTheSync", 2),
    (32, "Commit.NotAnnouncedBeyondWhatTheLeaderApplied", 1),
    (49, "ReleaseRule.ReleasedTermIsDurableAndNeverBindsAgain", 1),
    (50, "ReleaseRule.SaidOnlyWhileNoTermAtLeastAsHighIsLed", 1),
    (51, "LeaderLease.NeedsAQuorumBoundAtTheSupportedEpoch", 1),
)
MEMBERSHIP_RULES = (
    (36, "Change.JointConfigurationNeedsBothHalves", 1),
    (37, "Change.LearnerCountsForNothing", 2),
    (38, "Change.ThoseWhoAreToBeRemovedDoNotDecideAlone", 1),
    (200, "StrandedTerm.NothingIsKeptUnlessThoseWhoAreCountedAndVotedAreAQuorum", 1),
    (201, "CommitTerm.ReceiverOfASnapshotAdoptsTheSendersTermAndStaysBound", 2),
    (202, "CommitTerm.FollowerAppliesNothingBeforeTheTermThatAnnouncedItIsDurable", 1),
)
# These mutants make an expectation fail that more than one wrong value would fail.
WRONG_VALUES = {13: "Which is: 3\n", 25: "Which is: 1-byte object <04>"}  # 04 is Role::kCandidate.


def run(program, *arguments, mutant=None):
    # The variables that Bazel sets for this test must not reach another test.
    environment = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
    if mutant is not None:
        environment["RASPUTIN_MUTANT"] = str(mutant)
    return subprocess.run([program, *arguments], env=environment, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class ProgramsTest(unittest.TestCase):
    def expect_exit(self, code, *command, mutant=None):
        result = run(*command, mutant=mutant)
        self.assertEqual(result.returncode, code, result.stdout)
        return result.stdout

    def expect_noticed(self, program, rules):
        self.expect_exit(0, program)
        for mutant, test, failures in rules:
            with self.subTest(mutant=mutant, test=test):
                output = self.expect_exit(1, program, f"--gtest_filter={test}", mutant=mutant)
                self.assertEqual(output.count(": Failure\n"), failures, output)
                self.assertIn(WRONG_VALUES.get(mutant, test), output)

    def test_each_core_rule_test_notices_its_mutant(self):
        self.expect_noticed("tests/mutants/core_rules", CORE_RULES)

    def test_each_membership_rule_test_notices_its_mutant(self):
        self.expect_noticed("tests/mutants/core_membership", MEMBERSHIP_RULES)

    def test_an_unknown_mutant_is_refused(self):
        self.assertIn("names no mutant",
                      self.expect_exit(2, "tests/mutants/core_rules", mutant="seven"))

    def test_the_patches_change_no_trace_while_all_mutants_are_off(self):
        for mode in ("--seconds=10", "--transactions", "--collections"):
            flags = ("--seeds=5", mode, "--verbose")
            plain, patched = (re.findall(r"hash (\w+)", self.expect_exit(0, program, *flags))
                              for program in ("tests/sim/sim", "tests/mutants/sim"))
            self.assertEqual(len(plain), 5)
            self.assertEqual(plain, patched, "put every effect of a patch behind mutants::IsOn()")

    def test_contests_expose_the_faults_that_need_late_messages(self):
        flags = ("--contest", "--seconds=30", "--nokeep_going")
        self.expect_exit(0, "tests/sim/sim", *flags, "--seeds=3", "--twice")
        for mutant, guarantee in (200, "No Preemption"), (201, "Commit Term"), (202, "Commit Term"):
            with self.subTest(mutant=mutant):
                self.assertIn(guarantee, self.expect_exit(
                    1, "tests/mutants/sim", *flags, "--seeds=300", f"--mutant={mutant}"))

    def test_only_the_patched_simulator_runs_a_mutant(self):
        self.assertIn("//tests/mutants:sim", self.expect_exit(2, "tests/sim/sim", "--mutant=29"))
        output = self.expect_exit(1, "tests/mutants/sim", "--mutant=29", "--seconds=30",
                                  "--nokeep_going")
        self.assertRegex(output, r"//tests/mutants:sim -- .*--mutant=29")


if __name__ == "__main__":
    unittest.main()
