#!/usr/bin/python3
"""Shows in small repositories that each linter finds a fault, and that old files are exempt."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import clang_tidy
import cpp_sources
import lint
import new_files
import pinned

FAULTY_FUNCTION = "inline double Half(int n) { return 1.0 + n / 2; }\n"
# This file has one fault for each check. Most are seen only through the libraries' declarations.
ALL_FAULTS = """#include <algorithm>
#include <memory>
#include <numeric>
#include <string>
#include <vector>
#include "absl/strings/string_view.h"
#include "faults.h"
namespace {
struct Guard { explicit Guard(int); ~Guard(); };
struct Base { virtual void Run(); };
struct Derived : Base { virtual void Run(); };
const char* kWords[] = {"a", "b", "c" "d", "e", "f", "g", "h"};
const std::vector<std::string> kTexts;
std::string Make();
void Take(std::string);
long Faults(std::vector<std::string>& texts, const std::vector<double>& parts, int n) {
  absl::string_view view(Make());
  std::accumulate(parts.begin(), parts.end(), 0);
  texts.erase(std::remove(texts.begin(), texts.end(), ""));
  for (short i = 0; i < n; ++i) continue;
  Guard(2);
  for (auto text : texts) n += text.size();
  const std::string& first = texts[0];
  const std::string copy = kTexts.front();
  Take(std::move(first));
  auto owner = std::make_unique<int>(1);
  auto other = std::move(owner);
  n += *owner + 1.0 * (n / 2) + copy.size();
  return static_cast<long>(n * n);
}
}  // namespace
"""


def setUpModule():
    # Each case has an empty cache, which need not get linters of its own.
    os.environ["RASPUTIN_LINTERS"] = pinned.path("")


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
        pathlib.Path(self.root, path).parent.mkdir(parents=True, exist_ok=True)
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
                                    ("alone.h", FAULTY_FUNCTION, ["clang-tidy"]),
                                    ("alone.hpp", FAULTY_FUNCTION, ["clang-tidy"])):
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

    def test_each_check_finds_its_fault_in_a_batch_with_precompiled_libraries(self):
        self.write("faults.h", "int defined_here = 0;\n")
        self.write("a.cc", ALL_FAULTS)
        self.write("b.cc", ALL_FAULTS.replace('#include "faults.h"', ""))
        self.commit()
        findings = clang_tidy.check(self.root, ["a.cc", "b.cc", "faults.h"])
        checks = re.findall(r"^  ([a-z-]+),?$", pathlib.Path(".clang-tidy").read_text(), re.M)
        for name in ("a.cc", "b.cc"):
            found = re.findall(rf"^(?:{name}|faults.h):.*\[([a-z-]+),", findings, re.M)
            self.assertEqual(set(found), set(checks), findings)

    def test_a_file_that_does_not_compile_fails_and_hides_no_fault_of_its_neighbour(self):
        self.write("a.cc", '#include "missing.h"\n')
        self.write("b.cc", '#include "b.h"\n')
        self.write("b.h", "int defined_here = 0;\n")
        findings = clang_tidy.check(self.root, ["a.cc", "b.cc", "b.h"])
        self.assertRegex(findings, r"(?s)a.cc:1:.*missing.h.*b.h:1:.*definitions-in-headers")

    def test_cpp20_and_abseils_tables_compile_in_a_file_that_is_read_alone(self):
        self.write("a.cc", '#include <span>\n#include "absl/container/flat_hash_set.h"\n'
                   "std::span<int> numbers;\nint wrong = missing;\n")
        findings = clang_tidy.check(self.root, ["a.cc"])
        self.assertEqual(set(re.findall(r"(\S+):\d+: error", findings)), {"a.cc:4"})

    def test_only_local_names_are_renamed(self):
        text = ("namespace pb@ = kv::pb;\nnamespace {\nusing std::vector;\nstruct Row@ {};\n"
                "constexpr int kMax@ = 1;\nstd::function<void(Row@)> Make@(pb@::Key key);\n"
                "int Size(Key key) { return key.Size(); }\nTEST(Rows, Grow) {}\n}  // namespace\n"
                "void Table::Add() { Make@(kMax@); }\nint main@() {}\n")
        self.assertEqual(cpp_sources.rename_locals(text.replace("@", ""), "@"), text)

    def test_changed_files_differ_from_the_upstream_branch_or_else_from_head(self):
        for name in ("same", "edited"):
            self.write(name, "old\n")
        self.commit()
        self.git("branch", "upstream")
        self.write("committed", "")
        self.commit()
        self.write("edited", "new\n")
        self.write("untracked", "")
        self.assertEqual(new_files.changed_files(self.root), {"edited", "untracked"})
        self.git("branch", "--set-upstream-to=upstream")
        self.assertEqual(new_files.changed_files(self.root), {"committed", "edited", "untracked"})

    def test_cpp_of_a_clean_commit_is_left_out_until_it_or_the_checks_change(self):
        paths = ["edited.cc", "new.h", "same.cc", "same.py"]
        for name in ("edited.cc", "same.cc", "same.py"):
            self.write(name, "old\n")
        self.commit()
        self.write("edited.cc", "new\n")
        self.write("new.h", "")
        self.assertEqual(lint.without_clean(self.root, paths, "HEAD"),
                         ["edited.cc", "new.h", "same.py"])
        self.assertEqual(lint.without_clean(self.root, paths, "unknown"), paths)
        self.write(".clang-tidy", "Checks: '*'\n")
        self.assertEqual(lint.without_clean(self.root, paths, "HEAD"), paths)

    def test_a_go_module_of_a_clean_commit_is_left_out_until_one_of_its_files_changes(self):
        paths = ["edited/go.mod", "same/go.mod"]
        for name in paths:
            self.write(name, "old\n")
        self.commit()
        self.write("edited/inner/new.go", "")
        self.assertEqual(lint.without_clean(self.root, paths, "HEAD"), ["edited/go.mod"])

    def test_a_clean_result_is_forgotten_when_a_header_changes(self):
        self.write("a.h", "inline double Two() { return 2; }\n")
        self.write("a.cc", '#include "a.h"\ndouble Half(int n) { return 1.0 + n / Two(); }\n')
        self.assertEqual(self.failed("a.cc"), [])
        self.write("a.h", "inline int Two() { return 2; }\n")
        self.assertEqual(self.failed("a.cc"), ["clang-tidy"])

    def test_a_clean_result_is_forgotten_when_a_comment_changes(self):
        self.write("a.cc", "// NOLINTNEXTLINE\n" + FAULTY_FUNCTION)
        self.assertEqual(self.failed("a.cc"), [])
        self.write("a.cc", "// Returns a half.\n" + FAULTY_FUNCTION)
        self.assertEqual(self.failed("a.cc"), ["clang-tidy"])


if __name__ == "__main__":
    unittest.main()
