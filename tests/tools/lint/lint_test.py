#!/usr/bin/python3
"""Shows in small repositories that each linter finds a fault, and that old files are exempt."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import lint
import new_files

FAULTY_FUNCTION = "inline double Half(int n) { return 1.0 + n / 2; }\n"


class LintTest(unittest.TestCase):

    def setUp(self):
        self.root = self.enterContext(tempfile.TemporaryDirectory())
        os.environ["XDG_CACHE_HOME"] = self.enterContext(tempfile.TemporaryDirectory())
        shutil.copy(".clang-tidy", self.root)
        self.git("init")

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@rasputin.example",
                        *arguments], cwd=self.root, check=True, capture_output=True)

    def write(self, path, text):
        pathlib.Path(self.root, path).write_text(text)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "Change")

    def failed(self, *paths):
        results = lint.lint(self.root, list(paths))
        return [result.split()[1] for result in results if result.startswith("failed")]

    def test_a_file_stays_old_when_it_is_moved_and_then_rewritten(self):
        self.write("old.cc", "old\n")
        self.commit()
        self.git("tag", "release")
        self.git("mv", "old.cc", "moved.cc")
        self.write("new.cc", "new\n")
        self.commit()
        self.write("moved.cc", "entirely different\n")
        self.write("old.cc", "a new file under an old name\n")
        self.commit()
        self.git("mv", "moved.cc", "moved again.cc")
        self.git("mv", "new.cc", "still new.cc")
        self.write("untracked.cc", "")
        self.assertEqual(new_files.new_files(self.root, "release"),
                         ["old.cc", "still new.cc", "untracked.cc"])
        self.assertFalse(new_files.has_commit(self.root, "fef9d64"))

    def test_linters_find_faults_and_tests_need_no_types(self):
        for path, text, linters in (("postinst", "#!/bin/sh\nls $1\n", ["shellcheck"]),
                                    ("a_test.py", "import os\n", ["flake8"]),
                                    ("b_test.py", "def f(a):\n    return a\n", []),
                                    ("b.py", "def f(a):\n    return a\n", ["mypy"]),
                                    ("alone.h", FAULTY_FUNCTION, ["clang-tidy"])):
            self.write(path, text)
            self.assertEqual(self.failed(path), linters, path)

    def test_an_included_header_is_checked_only_if_it_is_new(self):
        self.write("a.h", FAULTY_FUNCTION)
        os.mkdir(os.path.join(self.root, "b"))
        self.write("b/b.cc", '#include "a.h"\n')
        self.assertEqual(self.failed("b/b.cc"), [])
        self.assertEqual(self.failed("a.h", "b/b.cc"), ["clang-tidy"])

    def test_files_read_together_keep_their_faults_and_may_share_local_names(self):
        os.mkdir(os.path.join(self.root, "f"))
        self.write("f/a.cc", FAULTY_FUNCTION)
        self.write("f/b.cc", "static int count = 0;\n")
        self.write("f/c.cc", "static int count = 0;\n")
        self.assertEqual(self.failed("f/b.cc", "f/c.cc"), [])
        self.assertEqual(self.failed("f/a.cc", "f/b.cc"), ["clang-tidy"])
        self.assertEqual(self.failed("f/a.cc", "f/b.cc", "f/c.cc"), ["clang-tidy"])

    def test_a_clean_result_is_forgotten_when_a_comment_changes(self):
        self.write("a.cc", "// NOLINTNEXTLINE\n" + FAULTY_FUNCTION)
        self.assertEqual(self.failed("a.cc"), [])
        self.write("a.cc", "// Returns a half.\n" + FAULTY_FUNCTION)
        self.assertEqual(self.failed("a.cc"), ["clang-tidy"])


if __name__ == "__main__":
    unittest.main()
