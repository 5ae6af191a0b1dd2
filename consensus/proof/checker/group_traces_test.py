#!/usr/bin/python3
"""The extracted specification accepts the traces of real cores, and rejects damaged ones."""

import collections
import glob
import os
import re
import subprocess
import unittest

CHECK = "consensus/proof/checker/check"
WRITE_TRACES = "consensus/proof/checker/write_traces"
SCRIPTS = "consensus/core/testdata"

# Each run is traced with so many seeds for each share of slow syncs.
SEEDS = 100
SLOW_SYNCS = (0.2, 0.8)

# These scripts forge a state to which no steps lead. Each has the command at which it does so.
FORGING = {
    "catch_up.txt": "log 1 1,1",
    "stranded.txt": "strand 3 6",  # The replica is bound, so it could not have campaigned.
}

# The checker counts these steps in several kinds. Log and Lease only wrap the steps of a layer.
KINDS_OF = {
    "Propose": ["ProposeCommand", "ProposeMembers", "ProposeJoint"],
    "Win": ["WinTrue", "WinFalse"],
    "Log": [],
    "Lease": [],
}
OBSERVATIONS = ["write", "start", "members", "held", "voted", "bound", "lease"]


def write_traces(*flags):
    return subprocess.run([WRITE_TRACES, *flags], stdout=subprocess.PIPE, text=True,
                          check=True).stdout


def script_lines(name):
    return write_traces(f"--script={SCRIPTS}/{name}").splitlines()


def kinds_of_specification():
    """Returns the kinds of step of a group, as the specification's own text lists them."""
    kinds = []
    for file, name in (("Replication", "action"), ("Leases", "lease_action"),
                       ("Reads", "read_action")):
        with open(f"consensus/proof/spec/{file}.v", encoding="utf-8") as source:
            text = re.sub(r"\(\*.*?\*\)", "", source.read(), flags=re.S)
        for step in re.findall(r"\| *(\w+)", re.search(rf"Inductive {name} :=[^.]*", text)[0]):
            kinds += KINDS_OF.get(step, [step])
    return kinds


class Verdict:
    """What the checker says about a text."""

    def __init__(self, text):
        result = subprocess.run([CHECK], input=text, stdout=subprocess.PIPE, text=True, check=False)
        self.code = result.returncode
        self.accepted = int(re.search(r"^accepted (\d+),", result.stdout, re.M)[1])
        found = re.findall(r"^rejected (\S+) line (\d+): (.*)", result.stdout, re.M)
        self.rejected = [(name, int(line), words) for name, line, words in found]
        found = re.findall(r"^(?:step|observation) (\w+) (\d+)", result.stdout, re.M)
        self.counts = collections.Counter({kind: int(count) for kind, count in found})


def verdict_on(lines):
    return Verdict("".join(line + "\n" for line in lines))


def count_lost_writes(text):
    """Returns how many writes were still waiting when their replica crashed."""
    waiting = collections.Counter()
    lost = 0
    for verb, replica in re.findall(r"^(group|write|durable|crash) (\d+)", text, re.M):
        if verb == "group":
            waiting.clear()
        elif verb == "crash":
            lost += waiting.pop(replica, 0)
        else:
            waiting[replica] += 1 if verb == "write" else -1
    return lost


class RealTraces(unittest.TestCase):
    def test_all_runs_are_accepted_and_take_every_kind_of_step(self):
        counts = collections.Counter()
        by_voters = collections.Counter()
        lost_writes = 0
        for run in write_traces("--list").split():
            for number, share in enumerate(SLOW_SYNCS):
                flags = [f"--run={run}", f"--first_seed={1 + number * SEEDS}", f"--seeds={SEEDS}",
                         f"--slow_sync={share}"]
                text = write_traces(*flags)
                verdict = Verdict(text)
                replay = f"replay: write_traces {' '.join(flags)} | check"
                self.assertEqual(verdict.rejected, [], replay)
                self.assertEqual((verdict.code, verdict.accepted), (0, SEEDS), replay)
                self.assertEqual(re.findall(r"^# violation.*", text, re.M), [], replay)
                counts += verdict.counts
                by_voters.update(voters.count(",") + 1
                                 for voters in re.findall(r"^group (\S+)", text, re.M))
                lost_writes += count_lost_writes(text)
        print(f"accepted {sum(by_voters.values())} traces: {by_voters[3]} with three voters and "
              f"{by_voters[5]} with five; crashes lost {lost_writes} writes")
        kinds = kinds_of_specification() + OBSERVATIONS
        for kind in kinds:
            print(f"{kind:16}{counts[kind]:9}")
        self.assertEqual([kind for kind in kinds if counts[kind] == 0], [])
        self.assertCountEqual(kinds, counts)
        self.assertGreaterEqual(min(by_voters[3], by_voters[5]), 500)
        self.assertGreater(lost_writes, 100)

    def test_five_voters_keep_a_lease_across_terms(self):
        text = write_traces("--run=stranded", "--seeds=20")
        self.assertEqual(set(re.findall(r"^group (\S+)", text, re.M)), {"1,2,3,4,5"})
        self.assertGreater(Verdict(text).counts["WinTrue"], 0)

    def test_golden_scripts_are_accepted(self):
        names = {os.path.basename(path) for path in glob.glob(f"{SCRIPTS}/*.txt")}
        self.assertLess({"stale_read.txt", "snapshot_false_ack.txt", *FORGING}, names)
        for name in sorted(names - set(FORGING)):
            with self.subTest(name):
                verdict = verdict_on(script_lines(name))
                self.assertEqual((verdict.rejected, verdict.accepted), ([], 1))

    def test_forging_scripts_are_rejected_where_they_forge(self):
        for name, command in FORGING.items():
            with self.subTest(name):
                lines = script_lines(name)
                [(_, number, _)] = verdict_on(lines).rejected
                commands = [line for line in lines[:number] if line.startswith("# > ")]
                self.assertEqual(commands[-1], f"# > {command}")


# Replica 1 is elected, binds replica 2, commits an entry and serves a read of each kind. Then it
# abdicates, and replica 2 stands for election.
SOUND = """group 1,2,3 sound
stand 1 1
write 1 1 1 0 0 0 0 0
durable 1
voted 1 1 1
raise 2 1
vote 2 1
write 2 1 1 0 0 0 0 0
durable 2
voted 2 1 1
win 1 0
propose 1 7
write 1 1 1 0 0 0 0 0 1:7
durable 1
bind 2 1
accept 2 1
write 2 1 1 1 1 1 0 0 1:7
durable 2
held 2 1 1
bound 2 1 1 1
lease 1
commit 1 1
apply 1 1 1:7
learn 2 1
arrive 1 1
clear-by-lease 1 1
answer 1 1 1
arrive 1 2
confirm 1 2 1
confirm 1 2 2
clear-by-round 1 2
answer 1 2 1
resign 1
abdicate 1
release 2 1
stand 2 2
crash 2 0
start 2 0 1 1 1 1 1 0 0 1:7
members 2 1,2,3/
end
"""


class DamagedTraces(unittest.TestCase):
    def assert_rejects(self, edits):
        """Each edit is a text of SOUND, its replacement, and the line that is then refused."""
        for old, new, refused in edits:
            with self.subTest(old=old, new=new):
                self.assertEqual(SOUND.count(old), 1)
                verdict = Verdict(SOUND.replace(old, new))
                self.assertEqual([words for _, _, words in verdict.rejected], [refused])
                self.assertEqual((verdict.code, verdict.accepted), (1, 0))

    def test_the_sound_trace_is_accepted(self):
        verdict = Verdict(SOUND)
        self.assertEqual((verdict.code, verdict.accepted, verdict.counts["Sync"]), (0, 1, 6))

    def test_a_trace_is_rejected_wherever_it_is_cut(self):
        lines = [line for line in script_lines("election.txt") if not line.startswith("#")]
        cuts = [line for length in range(1, len(lines)) for line in lines[:length]]
        verdict = verdict_on(cuts)
        self.assertEqual((verdict.code, verdict.accepted), (1, 0))
        self.assertEqual([words for _, _, words in verdict.rejected],
                         ["the trace is cut short"] * (len(lines) - 1))

    def test_no_trace_is_no_success(self):
        self.assertEqual(Verdict("").code, 1)
        self.assertEqual(Verdict(SOUND.split("\n", 1)[1]).code, 1)

    def test_a_rejected_trace_fails_the_whole_input_and_is_not_counted(self):
        verdict = Verdict(SOUND + SOUND.replace("lease 1\n", "lease 2\n") + SOUND)
        self.assertEqual((verdict.code, verdict.accepted, verdict.counts["Stand"]), (1, 2, 4))
        self.assertEqual(verdict.rejected, [("sound", SOUND.count("\n") + 21, "lease 2")])

    def test_reordered_lines_are_rejected(self):
        def swapped(first, second):
            return f"{first}\n{second}\n", f"{second}\n{first}\n", second.split("\n")[0]

        self.assert_rejects([
            swapped("durable 1", "voted 1 1 1"),
            swapped("durable 2", "voted 2 1 1"),
            swapped("durable 2\nvoted 2 1 1", "win 1 0"),
            swapped("win 1 0", "propose 1 7"),
            swapped("durable 2", "held 2 1 1"),
            swapped("durable 2\nheld 2 1 1", "bound 2 1 1 1"),
            swapped("durable 2\nheld 2 1 1\nbound 2 1 1 1", "lease 1"),
            swapped("durable 2\nheld 2 1 1\nbound 2 1 1 1\nlease 1", "commit 1 1"),
            swapped("commit 1 1", "apply 1 1 1:7"),
            swapped("apply 1 1 1:7", "learn 2 1"),
            swapped("clear-by-lease 1 1", "answer 1 1 1"),
            swapped("confirm 1 2 2", "clear-by-round 1 2"),
            swapped("resign 1\nabdicate 1", "release 2 1"),
            swapped("release 2 1", "stand 2 2"),
        ])

    def test_tampered_lines_are_rejected(self):
        def changed(old, new):
            return f"\n{old}\n", f"\n{new}\n", new

        write = "write 2 1 1 1 1 1 0 0 1:7"
        numbers = [f"{write[:at]}2{write[at + 1:]}" for at in range(8, len(write), 2)]
        self.assert_rejects([changed(write, other) for other in numbers] + [
            changed("vote 2 1", "vote 2 3"),
            changed("win 1 0", "win 1 1"),
            changed("propose 1 7", "propose 1 1,4,5/"),
            changed("held 2 1 1", "held 2 1 2"),
            changed("bound 2 1 1 1", "bound 2 1 1 2"),
            changed("apply 1 1 1:7", "apply 1 1 1:8"),
            changed("apply 1 1 1:7", "apply 1 1"),
            changed("answer 1 2 1", "answer 1 2 0"),
            changed("start 2 0 1 1 1 1 1 0 0 1:7", "start 2 0 1 0 1 1 1 0 0 1:7"),
            changed("start 2 0 1 1 1 1 1 0 0 1:7", "start 2 1 1 1 1 1 1 0 0 1:7"),
            changed("members 2 1,2,3/", "members 2 1,2/"),
            ("\nlease 1\n", "\nwithdraw 2 1 2\nlease 1\n", "lease 1"),
            ("sound", "sound\ndurable 3", "durable 3"),
            ("1,2,3 sound", "1,2,3,4,5 sound", "win 1 0"),
        ])

    def test_malformed_lines_are_rejected(self):
        lines = ["", "stand", "stand 1", "stand 1 1 1", "stand 1 -1", "stand 1 0x1", "stand x 1",
                 "stand 1 99999999999999999999", "sit 1 1", "write 1 1", "propose 1 1/2/3"]
        self.assert_rejects([("stand 1 1\n", line + "\n", line) for line in lines])


if __name__ == "__main__":
    unittest.main()
