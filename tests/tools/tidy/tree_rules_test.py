#!/usr/bin/python3
"""Tests the rules that compare files with each other: folders.py and references.py."""

import unittest

import folders
import references
from source_file import SourceFile

TABLE = """| [`kv/a`](kv/a) | A job. | nothing |
| [`kv/b`](kv/b) | A job. | `a` |
| [`kv/c`](kv/c) | A job. | all above |
| [`kv/d`](kv/d) | A job. | `b` |
"""


class FoldersTest(unittest.TestCase):

    def rules(self, path, text, table=TABLE):
        sources = [SourceFile("ARCHITECTURE.md", table), SourceFile(path, text)]
        return [finding.rule for finding in folders.check_folders(sources)]

    def test_allows_the_includes_of_the_table_and_any_of_a_test(self):
        for path, header in (("kv/a/x.cc", "kv/a/x.h"), ("kv/b/x.h", "kv/a/x.h"),
                             ("kv/c/x.h", "kv/b/x.h"), ("kv/a/x_test.cc", "kv/d/testing/x.h")):
            self.assertEqual(self.rules(path, f'#include "{header}"'), [], path)

    def test_flags_other_includes_and_folders_without_a_row(self):
        for path, header in (("kv/a/x.cc", "kv/b/x.h"), ("kv/c/x.h", "kv/d/x.h"),
                             ("kv/d/x.h", "kv/a/x.h"), ("kv/c/x.h", "range/testing/x.h"),
                             ("kv/e/x.cc", "kv/e/x.h")):
            self.assertEqual(self.rules(path, f'#include "{header}"'), ["folder"], path)

    def test_flags_a_table_with_a_cycle(self):
        self.assertEqual(self.rules("kv/a/x.h", "", TABLE.replace("nothing", "`b`")), ["folder"])

    def test_flags_a_deliberate_fault_in_the_product(self):
        self.assertEqual(self.rules("kv/a/x.cc", "if (mutants::IsOn(1)) return;"), ["mutant"])


class ReferencesTest(unittest.TestCase):

    def count(self, path, text):
        return len(references.check_references([
            SourceFile("kv/README.md", "## Rows, and `keys`\n**[H-1]** A rule.\n"),
            SourceFile("kv/engine/map.h", ""), SourceFile(path, text)]))

    def test_allows_what_exists(self):
        self.assertEqual(self.count("a.cc", "// See map.h, engine/map.h, kv/README.md, [H-1]."), 0)
        self.assertEqual(self.count("b/a.md", "[rows](../kv/README.md#rows-and-keys)"), 0)
        self.assertEqual(self.count("a.md", "```\ng++ yours.cc\n```"), 0)

    def test_flags_what_does_not(self):
        for text in ("// See formats.md.", "// See kv/map.h.", "int a;  // [H-2]"):
            self.assertEqual(self.count("a.cc", text), 1, text)
        for text in ("[rows](kv/README.md#rows)", "[here](#nowhere)", "`gone.cc`"):
            self.assertEqual(self.count("a.md", text), 1, text)


if __name__ == "__main__":
    unittest.main()
