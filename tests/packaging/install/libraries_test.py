#!/usr/bin/python3
"""What deploy/libraries.py makes of a small conda environment, and which toolchain packages get."""

import json
import os
import shutil
import unittest

import harness
from harness import run

PLACEHOLDER = "/srv/building/placeholder_placeholder"


class LibrariesTest(unittest.TestCase):
    def setUp(self):
        for tool in ("gcc", "patchelf"):
            if not shutil.which(tool):
                self.skipTest(f"{tool} is missing; run third_party/install.sh build deploy")
        self.folder = harness.scratch(self.addCleanup)
        self.prefix, self.tree = self.folder / "environment", self.folder / "the tree"
        self.add("boost", "include/boost/version.hpp", b"", "BSL-1.0")
        self.add("json", "include/nlohmann/json.hpp", b"", "MIT")
        self.add("unused", "lib/libunused.so", b"", "AGPL-3.0-only")

    def write(self, path, content):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content if isinstance(content, bytes) else json.dumps(content).encode())

    def add(self, name, file, content, licence):
        unpacked = self.folder / "cache" / name
        self.write(self.prefix / file, content)
        self.write(unpacked / file, content)
        self.write(unpacked / "info/licenses/src/LICENSE", f"The terms of {name}".encode())
        self.write(unpacked / "info/paths.json",
                   {"paths": [{"_path": file, "prefix_placeholder": PLACEHOLDER}]})
        self.write(self.prefix / f"conda-meta/{name}.json", {
            "name": name, "version": "1.2", "build": "0", "license": licence, "files": [file],
            "extracted_package_dir": str(unpacked)})

    def compile(self, source, *options):
        self.write(self.folder / "a.c", source.encode())
        run("gcc", "a.c", *options, f"-Wl,-rpath,{self.prefix}/lib", cwd=self.folder)
        return (self.folder / "a.out").read_bytes()

    def build(self, licence="MIT", glibc="2.28"):
        """Makes a program that prints a path of its library, and needs the given version."""
        self.write(self.folder / "versions", f"GLIBC_{glibc} {{ path; }};".encode())
        self.add("paths", "lib/libpaths.so", self.compile(
            f'const char* path(void) {{ return "{PLACEHOLDER}/ssl"; }}', "-shared", "-fPIC",
            "-Wl,--version-script=versions"), licence)
        # The system's code for starting a program would need a later glibc.
        self.write(self.tree / "bin/program", self.compile(
            "#include <stdio.h>\n#include <stdlib.h>\nconst char* path(void);"
            "__attribute__((force_align_arg_pointer)) void _start(void) { puts(path()); exit(0); }",
            "-nostartfiles", f"-L{self.prefix}/lib", "-lpaths"))
        (self.tree / "bin/program").chmod(0o755)

    def pack(self, code):
        return run(harness.ROOT / "deploy/libraries.py", "--copy-to", self.tree / "lib",
                   "--notices", self.tree, self.tree / "bin/program", code=code)

    def test_the_program_runs_elsewhere_and_knows_no_path_of_the_builder(self):
        self.build()
        self.assertEqual(self.pack(0), "2.28")
        shutil.rmtree(self.prefix)
        moved = self.tree.rename(self.folder / "moved")
        self.assertEqual(run(moved / "bin/program"), "/nonexistent/ssl")
        self.assertNotIn("PATH", run("readelf", "--dynamic", moved / "lib/libpaths.so"))

    def test_only_what_the_program_carries_is_listed(self):
        self.build()
        self.pack(0)
        self.assertEqual(harness.libraries(self.tree), {
            name: ("1.2", licence, "The terms of " + name)
            for name, licence in (("boost", "BSL-1.0"), ("json", "MIT"), ("paths", "MIT"))})

    def test_a_later_glibc_is_refused(self):
        self.build(glibc="2.29")
        self.assertIn("program needs glibc 2.29", self.pack(1))

    def test_an_unknown_licence_is_refused(self):
        self.build(licence="GPL-2.0-only")
        self.assertIn("paths has the licence 'GPL-2.0-only'", self.pack(1))

    def test_missing_records_are_refused(self):
        self.build()
        for path, message in (("cache/paths/info/licenses", "without the text"),
                              ("cache/paths", "cache has lost"),
                              ("environment/conda-meta/paths.json", "belongs to no package"),
                              ("environment/lib", "libpaths.so is missing")):
            run("rm", "-r", self.folder / path)
            self.assertIn(message, self.pack(1))


class ChoiceTest(unittest.TestCase):
    def test_micromamba_selects_the_locks_unless_the_system_is_asked_for(self):
        folder = harness.scratch(self.addCleanup)
        for name in ("deploy", "third_party"):
            (folder / name).mkdir()
        shutil.copy(harness.ROOT / "deploy/programs.sh", folder / "deploy")
        os.symlink(shutil.which("dirname"), folder / "dirname")

        def fake(name, output):
            (folder / name).write_text(f"#!/bin/sh\necho {output}\n")
            (folder / name).chmod(0o755)

        def choice(**variables):
            return run("/bin/bash", "-c", "source deploy/programs.sh; toolchain_for_packages",
                       cwd=folder, env={"PATH": folder, **variables})

        fake("third_party/toolchain.sh", "${RASPUTIN_TOOLCHAIN:-system}")
        fake("uname", "x86_64")
        self.assertEqual(choice(), "system")
        fake("micromamba", "")
        self.assertEqual(choice(), "locked")
        self.assertEqual(choice(RASPUTIN_TOOLCHAIN="system"), "system")
        fake("uname", "aarch64")
        self.assertEqual(choice(), "system")


if __name__ == "__main__":
    unittest.main(verbosity=2)
