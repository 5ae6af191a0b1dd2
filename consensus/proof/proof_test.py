#!/usr/bin/python3
"""Coq checks every file of the proof, and no theorem or example rests on an axiom."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

HERE = pathlib.Path("consensus/proof")
SOURCES = sorted(path for path in HERE.rglob("*.v") if path.parent.name != "checker")
EXAMPLES = [path for path in SOURCES if path.parent.name == "examples"]
DEFINITIONS = [HERE / "Theorems.v", *sorted(HERE.glob("spec/*.v"))]
COMMITS = HERE / "spec/Commits.v"
CLOSED = "Closed under the global context"
# The commit protocol is a model of its own, which is read apart from Harpoon's.
COMMIT_THEOREMS_BEGIN = "(* Transactions."
DEFINITION_LINES_MAX = 600
COMMIT_DEFINITION_LINES_MAX = 230
# What the definitions state. README.md says why the other rules are left out.
RULES = ("S-2 S-3 S-4 S-5 S-6 H-1 H-2 H-3 H-4 H-6 H-7 H-8 H-9 H-10 H-11 H-12 H-13 H-14 H-15 H-19 "
         "R-1 R-3 R-4 R-6 H-21 T-8 T-9 T-10 T-11 T-12 T-13 T-17 T-95").split()


def code(path):
    return re.sub(r"\(\*.*?\*\)", "", path.read_text(), flags=re.DOTALL)


def claims(path):
    return re.findall(r"^(?:Theorem|Example) (\w+)", code(path), flags=re.MULTILINE)


class CoqTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.work = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for path in SOURCES:
            shutil.copy(path, cls.work)
        for name in cls.coq("coqdep", "-sort", *(path.name for path in SOURCES)).split():
            cls.coq("coqc", name)

    @classmethod
    def coq(cls, tool, *arguments):
        done = subprocess.run([tool, "-R", ".", "Harpoon", *arguments], cwd=cls.work,
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def assumptions(self, text, names):
        """Returns what Print Assumptions says of each name, after the text."""
        questions = [f'Goal True. idtac "@@". Abort. Print Assumptions {name}.' for name in names]
        (self.work / "Questions.v").write_text("\n".join([text, *questions, ""]))
        answers = [answer.strip() for answer in self.coq("coqc", "Questions.v").split("@@")[1:]]
        self.assertEqual(len(answers), len(names))
        return answers

    def test_no_theorem_or_example_has_assumptions(self):
        files = [HERE / "Theorems.v", *EXAMPLES]
        names = [f"{path.stem}.{name}" for path in files for name in claims(path)]
        answers = self.assumptions(f"Require {' '.join(path.stem for path in files)}.", names)
        for name, answer in zip(names, answers):
            print(f"{name}: {answer}")
        self.assertEqual(set(answers), {CLOSED})

    def test_an_admitted_lemma_would_show(self):
        text = "Lemma gap : False. Admitted. Theorem on_gap : 0 = 1. destruct gap. Qed."
        self.assertIn("gap : False", self.assumptions(text, ["on_gap"])[0])


class TextTest(unittest.TestCase):
    def test_nothing_is_admitted_and_no_check_is_switched_off(self):
        for path in SOURCES:
            self.assertNotRegex(code(path), r"\b(Admitted|admit|Axioms?|Parameters?|Conjecture|"
                                r"Unset|bypass_check)\b", path)

    def test_each_theorem_has_an_example_that_meets_its_premises(self):
        theorems = claims(HERE / "Theorems.v")
        examples = {name for path in EXAMPLES for name in claims(path)}
        self.assertGreaterEqual(len(theorems), 20)
        self.assertEqual([name for name in theorems if f"{name}_premises" not in examples], [])

    def test_each_rule_of_the_commit_protocol_has_a_counterexample(self):
        rules = re.findall(r"\w+", re.findall(r"Inductive rule :=([^.]*)", code(COMMITS))[0])
        broken = re.findall(r":\s+without (\w+)", code(HERE / "examples/CommitRuns.v"))
        self.assertCountEqual(rules, set(broken))

    def test_the_definitions_are_short_and_cite_their_rules(self):
        text = "".join(path.read_text() for path in DEFINITIONS)
        theorems = (HERE / "Theorems.v").read_text()
        commits = COMMITS.read_text() + theorems[theorems.index(COMMIT_THEOREMS_BEGIN):]
        lines, commit_lines = len(text.splitlines()), len(commits.splitlines())
        print(f"The definitions and theorems have {lines} lines, {commit_lines} on commits.")
        self.assertLessEqual(lines - commit_lines, DEFINITION_LINES_MAX)
        self.assertLessEqual(commit_lines, COMMIT_DEFINITION_LINES_MAX)
        self.assertEqual([rule for rule in RULES if f"[{rule}]" not in text], [])

    def test_the_definitions_need_no_other_file_and_no_line_is_long(self):
        others = {path.stem for path in SOURCES if path.parent.name != "spec"}
        for path in HERE.glob("spec/*.v"):
            required = " ".join(re.findall(r"Require (.*?)\.\s", code(path))).split()
            self.assertEqual(others.intersection(required), set(), path)
        for path in SOURCES:
            self.assertLessEqual(max(map(len, path.read_text().splitlines())), 100, path)


if __name__ == "__main__":
    unittest.main()
