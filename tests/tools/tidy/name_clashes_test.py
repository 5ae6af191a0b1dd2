#!/usr/bin/python3
"""Tests name_clashes.py, and with it declarations.py."""

import unittest

import name_clashes
from source_file import SourceFile

_BUILD = {"third_party/cc/units/table.bzl": 'UNITS = {"u": {"folders": ["//a", "//b:library"]}}',
          **{f"{folder}/BUILD.bazel": "cc_folder()" for folder in "abc"}}


def inside(namespace, text):
    return f"namespace {namespace} {{\n\n{text}\n\n}}  // namespace {namespace}\n"


def local(text, namespace="n"):
    return inside(namespace, f"namespace {{\n\n{text}\n\n}}  // namespace")


def flagged(files):
    sources = [SourceFile(path, text) for path, text in {**_BUILD, **files}.items()]
    return sorted({finding.path for finding in name_clashes.check_name_clashes(sources)})


class NameClashesTest(unittest.TestCase):
    def test_refuses_two_definitions_that_the_linker_would_merge(self):
        for text in ("class Uses : public Part {\n};", "struct [[nodiscard]] Uses final {};",
                     "template <typename T>\nclass Uses {};", "enum class Uses : int {};",
                     "struct Outer::Uses {};", "class ABSL_MUST_USE_RESULT Uses {};",
                     "template <typename T>\n  requires Small<T>\nclass Uses {};",
                     "inline bool operator<(Use a, Use b) { return true; }",
                     "inline constexpr int kUses = 1;", "inline int Uses(int a) { return a; }"):
            with self.subTest(text):
                first = {"a/x.h": inside("n", text)}
                self.assertEqual(flagged({**first, "c/y.h": inside("n", text)}), ["c/y.h"])
                self.assertEqual(flagged({**first, "c/y.cc": inside("n", text)}), ["c/y.cc"])
                self.assertEqual(flagged({**first, "c/y.h": inside("m", text)}), [])
                self.assertEqual(flagged({**first, "c/y.cc": local(text)}), [])

    def test_refuses_what_hides_the_name_of_an_outer_namespace(self):
        for inner in (local("struct Row {};", "n::m"), inside("n::m", "using other::Row;")):
            files = {"a/x.cc": inner, "b/y.cc": local("struct Row {};")}
            self.assertEqual(flagged(files), ["a/x.cc"])

    def test_allows_announcements_overloads_and_members(self):
        self.assertEqual(flagged({
            "a/x.h": inside("n", "class Uses {};\ninline int Size(int a) { return a; }"),
            "c/y.h": inside("n", "class Uses;\ninline int Size(char a) { return a; }\n"
                                 "class Outer {\n  class Uses {};\n};")}), [])

    def test_a_short_namespace_hides_no_later_clash(self):
        text = inside("n", "class Uses {};")
        for short in ("namespace db {\nclass Db;\n}\n", "namespace db {}\n",
                      "namespace db {\nclass Db;\n}  // namespace db\n"):
            self.assertEqual(flagged({"a/x.h": short + text, "c/y.h": text}), ["c/y.h"], short)

    def test_refuses_local_overloads_only_within_a_unit(self):
        first, second = local("int Size(int a) { return 1; }"), local("int Size(long a) {\n}")
        self.assertEqual(flagged({"a/x.cc": first, "b/y.cc": second}), ["a/x.cc", "b/y.cc"])
        self.assertEqual(flagged({"a/x.cc": first, "c/y.cc": second}), [])

    def test_refuses_a_local_name_that_hides_the_header_of_a_neighbour(self):
        files = {"a/x.cc": local("constexpr int kSteps = 2;", "n::inner"),
                 "c/far.h": inside("n", "inline constexpr int kSteps = 8;"),
                 "c/near.h": '#include "c/far.h"\n'}
        self.assertEqual(flagged(files), [])
        self.assertEqual(flagged({**files, "b/y.cc": '#include "c/near.h"\n'}), ["a/x.cc"])

    def test_allows_two_aliases_only_of_one_thing(self):
        first = {"a/x.cc": local("using kv::Slice;")}
        self.assertEqual(flagged({**first, "b/y.cc": local("using ::rasputin::kv::Slice;")}), [])
        self.assertEqual(len(flagged({**first, "b/y.cc": local("using rocksdb::Slice;")})), 2)

    def test_refuses_two_fixtures_of_one_name_in_a_program(self):
        text = local("class Pipe : public Test {};\nTEST_F(Pipe, Works) {}")
        self.assertEqual(flagged({"a/x_test.cc": text, "b/y_test.cc": text}), ["b/y_test.cc"])
        self.assertEqual(flagged({"a/x_test.cc": text, "c/y_test.cc": text}), [])


if __name__ == "__main__":
    unittest.main()
