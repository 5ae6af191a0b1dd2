#!/usr/bin/python3
"""Tests the rules that look at the whole tree: folders.py, references.py and documents.py."""

import unittest

import documents
import folders
import references
from source_file import SourceFile


class FoldersTest(unittest.TestCase):

    def rules(self, path, text):
        return [finding.rule for finding in folders.check_folders([SourceFile(path, text)])]

    def test_allows_includes_of_earlier_parts_and_any_of_a_test(self):
        for path, header in (("kv/format/x.cc", "kv/format/x.h"), ("kv/log/x.h", "kv/x.h"),
                             ("server/net/rpc/x.h", "server/front/services/logs/x.h"),
                             ("server/node/x.h", "server/node/repair/x.h"),
                             ("server/front/services/logs/x.h", "server/front/calls/x.h"),
                             ("client/internal/x.h", "client/status.h"),
                             ("kv/format/x_test.cc", "kv/engine/testing/x.h")):
            self.assertEqual(self.rules(path, f'#include "{header}"'), [], path)

    def test_flags_later_parts_parts_of_one_level_and_fakes(self):
        for path, header in (("kv/format/x.cc", "kv/log/x.h"), ("kv/log/x.h", "kv/object/x.h"),
                             ("server/front/x.h", "server/os/clock/x.h"),
                             ("server/net/peer/x.h", "server/loop/direct/x.h"),
                             ("server/node/repair/x.h", "server/node/x.h"),
                             ("server/front/calls/x.h", "server/front/services/logs/x.h"),
                             ("client/internal/x.h", "client/client.h"),
                             ("client/x.h", "client/cli/output/x.h"),
                             ("kv/types/x.h", "kv/new/x.h"),
                             ("range/x.h", "kv/engine/testing/x.h")):
            self.assertEqual(self.rules(path, f'#include "{header}"'), ["folder"], path)

    def test_flags_a_folder_without_a_place(self):
        for path in ("kv/new/x.cc", "kv/log/new/x.cc", "server/net/new/x.h"):
            self.assertEqual(self.rules(path, ""), ["folder"], path)

    def test_flags_a_place_without_a_folder(self):
        messages = [finding.message
                    for finding in folders.check_order([SourceFile("kv/log/x.h", "")])]
        self.assertIn("there is no folder kv/object/", messages)
        self.assertNotIn("there is no folder kv/log/", messages)

    def test_flags_a_deliberate_fault_in_the_product(self):
        self.assertEqual(self.rules("kv/log/x.cc", "if (mutants::IsOn(1)) return;"), ["mutant"])


class DocumentsTest(unittest.TestCase):

    def rules(self, texts):
        sources = [SourceFile(path, text) for path, text in texts.items()]
        return [finding.rule for finding in documents.check_documents(sources)]

    def test_flags_links_from_the_manual_into_the_insides(self):
        for text in ("[a](../../server/README.md#threads)", "[a](../../kv/log)",
                     "[a](/range/README.md)", "[a]: ../../consensus/log/README.md"):
            self.assertEqual(self.rules({"docs/guide/a.md": text}), ["manual"], text)
            self.assertEqual(self.rules({"tests/sim/a.md": text}), [], text)
        text = "[a](../../client/go/README.md) [b](../../ARCHITECTURE.md) [c](kv/README.md)"
        self.assertEqual(self.rules({"docs/guide/a.md": text}), [])

    def test_flags_old_versions_in_the_pages_for_users(self):
        def rules(text, page="docs/guide/a.md"):
            return self.rules({"CHANGELOG.md": "## 0.3.0 (next)\n## 0.2.0\n## 0.1.0\n", page: text})
        for text in ("Since 0.1.0.", "It needs cluster version 8."):
            self.assertEqual(rules(text), ["past"], text)
            self.assertEqual(rules(text, "client/go/README.md"), ["past"], text)
            self.assertEqual(rules(text, "docs/operate/upgrades.md"), [], text)
            self.assertEqual(rules(text, "kv/README.md"), [], text)
        self.assertEqual(rules("0.3.0, 0.2.0, 10.0.1.0, 0.1.0.4 and the cluster version"), [])

    def test_wants_each_rule_in_the_index_beside_its_page(self):
        def rules(index, page="tests/RULES.md"):
            return self.rules({"kv/README.md": "**[T-1] A rule.** See [T-2].", page: index})
        row = "| [kv](../kv/README.md#rules) | T-1 a rule |"
        self.assertEqual(rules(row), [])
        self.assertEqual(rules(row, "tests/README.md"), ["index"])
        for index in ("| [kv](../kv/README.md) | T-10 |", "| [range](../range/README.md) | T-1 |"):
            self.assertEqual(rules(index), ["index"], index)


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
