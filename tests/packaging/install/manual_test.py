#!/usr/bin/python3
"""The manual as the packages ship it: its links work, and its generated pages are current."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]


def prose(page):
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text("utf-8"))


def leads_somewhere(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / (path or page.name)
    if not target.exists() or not anchor or target.suffix != ".md":
        return target.exists()
    return anchor in {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
                      for heading in re.findall(r"(?m)^#+ (.*)", prose(target))}


def dead_links(folder):
    assert (folder / "docs/operate/install.md").exists(), f"{folder} has no manual"
    return [f"{page.relative_to(folder)}: {link}" for page in sorted(folder.rglob("*.md"))
            for link in re.findall(r"\]\(([^):\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page)))
            if not leads_somewhere(page, link)]


class ManualTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([sys.executable, ROOT / "deploy/copy_manual.py", self.folder], check=True)

    def test_no_link_is_dead(self):
        self.assertEqual(dead_links(self.folder), [])

    def test_the_check_finds_a_missing_file_and_a_missing_heading(self):
        (self.folder / "a.md").write_text("# A b\n[1](#a-b) [2](#c) [3](b.md) [4](README.md)\n")
        self.assertEqual([link for link in dead_links(self.folder) if link.startswith("a.md")],
                         ["a.md: #c", "a.md: b.md"])

    def test_the_links_of_the_alerts_work(self):
        links = re.findall(r"[\w/]+\.md[#\w-]*",
                           (self.folder / "deploy/monitoring/alerts.yaml").read_text("utf-8"))
        self.assertGreater(len(links), 30)
        self.assertEqual([link for link in links
                          if not leads_somewhere(self.folder / "README.md", link)], [])

    def test_the_table_of_etcds_calls_is_that_of_the_code(self):
        rows = re.findall(r"(?m)^\| (.*?) \| (served|refused) \|", prose(ROOT / "docs/etcd.md"))
        listed = [(call, state) for calls, state in rows for call in re.findall(r"\w+", calls)]
        protos = "".join(path.read_text("utf-8") for path in ROOT.glob("third_party/etcd/*.proto"))
        refusals = (ROOT / "server/net/rpc/etcd_refusals.cc").read_text("utf-8")
        self.assertIn(("Put", "served"), listed)
        self.assertCountEqual(listed, [
            (call, "refused" if f"case Rpc::kEtcd{call}:" in refusals else "served")
            for call in re.findall(r"(?m)^  rpc (\w+)", protos)])

    def test_flags_and_metrics_are_those_of_the_code(self):
        subprocess.run([sys.executable, ROOT / "deploy/reference_pages.py",
                        os.path.abspath("server/rasputind"), self.folder], check=True)
        for name, sample in (("flags.md", "| `--split-size-bytes=BYTES` | 256 MiB |"),
                             ("flags.md", "| `--client-auth=WORD` | any |"),
                             ("flags.md", "| `--quarantine-rejoin` | true |"),
                             ("metrics.md", "| `rasputin_disk_full` | gauge |")):
            fresh = (self.folder / name).read_text("utf-8")
            self.assertIn(sample, fresh)
            self.assertEqual((ROOT / "docs/reference" / name).read_text("utf-8"), fresh,
                             "Run: deploy/reference_pages.py bazel-bin/server/rasputind")

    def test_calls_are_those_of_the_protos(self):
        subprocess.run([sys.executable, ROOT / "deploy/reference_calls.py", self.folder],
                       check=True)
        fresh, committed = ({page.name: page.read_text("utf-8")
                             for page in (folder / "calls.md", *folder.glob("calls/*"))}
                            for folder in (self.folder, ROOT / "docs/reference"))
        self.assertIn("| `key` | 2 | bytes | The key of the lock. |", fresh["lock.md"])
        self.assertCountEqual(committed, fresh)
        for name, text in fresh.items():
            self.assertEqual(committed[name], text, "Run: deploy/reference_calls.py")


if __name__ == "__main__":
    unittest.main()
