#!/usr/bin/python3
"""Tests patches.py and build_step.py on a small source tree of their own."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

SOURCE = "".join(f"line {number};\n" for number in range(30))
FAULT = "if (!mutants::IsOn(7)) line 15;"


class PatchesTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tools = self.root / "tests/mutants"
        self.tools.mkdir(parents=True)
        for name in ("build_step.py", "patches.py", "unified_diff.py"):
            shutil.copy(pathlib.Path(__file__).with_name(name), self.tools)
        self.list_mutants(7)
        self.source = self.root / "kv/a.cc"
        self.source.parent.mkdir()
        self.source.write_text(SOURCE)
        self.copy = self.tools / "patches/kv/a.cc"
        self.patch = self.tools / "patches/kv/a.cc.patch"
        self.run_tool("patches.py edit kv/a.cc")
        self.copy.write_text(SOURCE.replace("line 15;", FAULT))
        self.run_tool("patches.py save kv/a.cc")

    def list_mutants(self, *numbers):
        rows = "".join(f'\n    {{{number}, "a fault", {{}}}},' for number in numbers)
        (self.tools / "list.cc").write_text(f"kMutants[] = {{{rows}\n}};\n")

    def run_tool(self, command, fails_with=None):
        tool, *arguments = command.split()
        result = subprocess.run([sys.executable, "-B", self.tools / tool, *arguments],
                                cwd=self.root, text=True, capture_output=True, check=False)
        self.assertEqual(result.returncode, 1 if fails_with else 0, result.stderr)
        self.assertIn(fails_with or "", result.stderr)
        self.assertNotIn("Traceback", result.stderr)
        return result.stdout

    def built(self, *headers):
        self.run_tool(" ".join(("build_step.py copy out kv/a.cc",) + headers))
        return (self.root / "out/kv/a.cc").read_text()

    def test_a_saved_fault_reaches_the_build_and_not_the_source(self):
        self.assertEqual(self.built(), SOURCE.replace("line 15;", FAULT))
        self.assertEqual(self.source.read_text(), SOURCE)
        self.assertEqual(list(self.patch.parent.iterdir()), [self.patch])
        self.run_tool("patches.py check")
        self.assertEqual(self.run_tool("patches.py list"), "  7 a fault: kv/a.cc\n")

    def test_a_change_of_the_source_during_an_edit_is_kept(self):
        self.run_tool("patches.py edit kv/a.cc")
        self.source.write_text("new;\n" + SOURCE)
        self.run_tool("patches.py save kv/a.cc")
        self.assertEqual(self.built(), "new;\n" + SOURCE.replace("line 15;", FAULT))

    def test_changed_context_fails_until_the_patch_is_refreshed(self):
        changed = SOURCE.replace("line 12;", "changed;")
        self.source.write_text(changed)
        self.run_tool("patches.py check", fails_with="patches.py edit kv/a.cc")
        self.run_tool("build_step.py copy out kv/a.cc", fails_with="patches.py edit kv/a.cc")
        self.run_tool("patches.py edit kv/a.cc")
        self.assertIn("+" + FAULT, self.copy.read_text())
        self.run_tool("patches.py save kv/a.cc", fails_with="did not fit")
        self.copy.write_text(changed.replace("line 15;", FAULT))
        self.run_tool("patches.py save kv/a.cc")
        self.run_tool("patches.py check")

    def test_a_moved_hunk_with_two_possible_places_is_refused(self):
        self.source.write_text("new;\n" + SOURCE + SOURCE)
        self.run_tool("patches.py check", fails_with="no longer fits")

    def test_a_patch_without_its_source_is_reported(self):
        self.source.unlink()
        self.run_tool("patches.py check", fails_with="Move the patch")

    def test_a_malformed_patch_is_reported(self):
        self.patch.write_text(self.patch.read_text() + "stray text\n")
        self.run_tool("patches.py check", fails_with="not a line of a unified diff")
        self.patch.write_text("")
        self.run_tool("patches.py check", fails_with="has no hunk")

    def test_the_list_and_the_switches_must_agree(self):
        self.list_mutants(7, 8)
        self.run_tool("patches.py check", fails_with="Mutant 8 has no switch")
        self.list_mutants()
        self.run_tool("patches.py check", fails_with="IsOn(7) in the patch of kv/a.cc")

    def test_a_switch_in_the_product_is_reported(self):
        (self.root / "kv/b.cc").write_text(FAULT)
        self.run_tool("patches.py check", fails_with="kv/b.cc uses a mutant's switch")

    def test_misuse_is_refused_with_advice(self):
        self.run_tool("patches.py save kv/a.cc", fails_with="no working copy")
        self.run_tool("patches.py edit kv/missing.cc", fails_with="is not a source")
        self.run_tool("patches.py edit kv/a.cc")
        self.run_tool("patches.py edit kv/a.cc", fails_with="already being edited")

    def test_removing_the_last_fault_removes_the_patch(self):
        self.run_tool("patches.py edit kv/a.cc")
        self.copy.write_text(SOURCE)
        self.run_tool("patches.py save kv/a.cc")
        self.assertFalse(self.patch.exists())

    def test_only_copies_may_include_a_patched_header(self):
        (self.root / "kv/a.h").write_text("struct A;\n")
        self.source.write_text('#include "kv/a.h"\n#include "kv/b.h"\n' + SOURCE)
        self.assertIn('#include "out/kv/a.h"\n#include "kv/b.h"\n', self.built("kv/a.h"))
        command = "build_step.py check-includes stamp --files kv/a.cc --headers "
        self.run_tool(command + "kv/a.h", fails_with="two definitions")
        self.assertFalse((self.root / "stamp").exists())
        self.run_tool(command + "kv/c.h")
        self.assertTrue((self.root / "stamp").exists())


if __name__ == "__main__":
    unittest.main()
