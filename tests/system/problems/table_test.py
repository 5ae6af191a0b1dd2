#!/usr/bin/python3
"""Compares the table of problems with the manual, the rules and the alerts."""

import pathlib
import re
import runpy
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
GENERATOR = ROOT / "deploy/reference_problems.py"
KINDS = runpy.run_path(str(GENERATOR))["read_table"]()
ADVICE = {f"{kind.id}/{one.name}".rstrip("/"): one for kind in KINDS for one in kind.advice}


def rules():
    folder = ROOT / "server/status/inspection"
    paths = [*folder.glob("*_problems.cc"), folder / "outages.cc", folder / "lost_replicas.cc"]
    return [path.read_text("utf-8") for path in paths]


class TableTest(unittest.TestCase):
    maxDiff = None

    def test_the_page_is_that_of_the_table(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([sys.executable, GENERATOR, folder], check=True)
            fresh = pathlib.Path(folder, "troubleshooting.md").read_text("utf-8")
        self.assertIn("`rasputin store forget STORE`", fresh)
        self.assertEqual((ROOT / "docs/operate/troubleshooting.md").read_text("utf-8"), fresh,
                         "Run: deploy/reference_problems.py")

    def test_the_rules_use_all_advice_and_no_other(self):
        ids = "|".join(kind.id for kind in KINDS)
        used = re.findall(rf'"((?:{ids})(?:/.*?)?|(?<=MakeProblem\(").*?)"', "".join(rules()))
        self.assertEqual(set(used), set(ADVICE))

    def test_the_rules_supply_the_facts_of_their_advice(self):
        for key, advice in ADVICE.items():
            sources = "".join(source for source in rules() if f'"{key}"' in source)
            for fact in re.findall(r"\{(\w+)\|", advice.text + advice.command):
                self.assertTrue(f'{{"{fact}", ' in sources, f"no rule gives {key} its {fact}")

    def test_each_problem_has_an_alert_of_its_severity(self):
        alerts = (ROOT / "deploy/monitoring/alerts.yaml").read_text("utf-8")
        self.assertCountEqual(re.findall(r"labels: \{id: (\S+), severity: (\w+)\}", alerts),
                              [(kind.id, kind.severity) for kind in KINDS])


if __name__ == "__main__":
    unittest.main()
