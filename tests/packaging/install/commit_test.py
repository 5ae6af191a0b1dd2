#!/usr/bin/python3
"""The commit of --version is that of the sources, wherever they came from."""

import shutil
import unittest

import harness
from harness import run


class CommitTest(unittest.TestCase):
    def setUp(self):
        self.clone = harness.scratch(self.addCleanup)
        self.inner = self.clone / "inner"
        self.inner.mkdir()
        for name in ("workspace_status.sh", ".gitattributes"):
            shutil.copy(harness.ROOT / "api/version" / name, self.clone)
        # These tests may themselves come from an archive, which has filled the commit in.
        run("sed", "-i", "s/^archived=.*/archived='$Format:%H$'/", "workspace_status.sh",
            cwd=self.clone)
        self.line = "STABLE_RASPUTIN_COMMIT " + harness.commit_all(self.clone)[:12]

    def test_only_changes_of_tracked_files_count_as_modified(self):
        (self.clone / "untracked").touch()
        self.assertEqual(run("./workspace_status.sh", cwd=self.clone), self.line)
        (self.clone / ".gitattributes").write_text("")
        self.assertEqual(run("./workspace_status.sh", cwd=self.clone), self.line + "-modified")

    def test_an_archive_knows_its_commit(self):
        run("sh", "-c", "git archive HEAD | tar -x -C inner", cwd=self.clone)
        self.assertEqual(run("./workspace_status.sh", cwd=self.inner), self.line)

    def test_a_copy_inside_another_repository_has_no_commit(self):
        shutil.copy(self.clone / "workspace_status.sh", self.inner)
        self.assertEqual(run("./workspace_status.sh", cwd=self.inner), "")


if __name__ == "__main__":
    unittest.main()
