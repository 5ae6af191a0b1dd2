#!/usr/bin/python3
"""./run.sh shows the progress of its build on a pipe, while that build is still running."""

import os
import pathlib
import pwd
import re
import shutil
import subprocess
import tempfile
import unittest

# The real Bazel builds this in place of the product. It ends only when the test lets it.
_RULES = """
def _program(ctx):
    out = ctx.actions.declare_file(ctx.label.name)
    ctx.actions.run_shell(
        outputs = [out],
        command = "for i in $(seq 1200); do [ -e %s ] && break; sleep 0.1; done; exit 1",
        arguments = ["-c", "%%s/%%s_unit.cc" %% (ctx.label.package, ctx.label.name)],
    )
    return [DefaultInfo(files = depset([out]))]

program = rule(_program)
"""


class BuildProgressTest(unittest.TestCase):
    def test_a_pipe_sees_the_time_that_is_left_before_the_build_ends(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        root, seen = folder / "checkout", folder / "seen"
        files = {"WORKSPACE": "", "BUILD": "", "rules.bzl": _RULES % seen,
                 "third_party/install.sh": "#!/bin/sh\n"}
        for package, name in (("server", "rasputind"), ("client", "rasputin")):
            files[f"{package}/BUILD"] = f'filegroup(name = "{name}")'
        files["third_party/cc/units/BUILD"] = ('load("//:rules.bzl", "program")\n'
                                               'program(name = "slow")\nfilegroup(name = "cached")')
        unit = {"seconds": 6000, "cold": [], "testonly": False}
        files["third_party/cc/units/table.bzl"] = f"UNITS = {dict(slow=unit, cached=unit)}"
        files["api/version/workspace_status.sh"] = "#!/bin/sh\n"
        for path, text in files.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
            (root / path).chmod(0o755)
        for path in (".bazelrc", "run.sh", "third_party/bazel.sh", "third_party/conda.sh",
                     "third_party/toolchain.sh", "third_party/build_programs.sh",
                     "third_party/cc/progress.py"):
            shutil.copy(path, root / path)
        shutil.copytree("third_party/locks", root / "third_party/locks")
        environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "RASPUTIN_JOBS": "2",
                       "RASPUTIN_OUTPUT_BASE": str(folder / "base")}
        if not shutil.which("bazel"):
            cache = os.environ.get("XDG_CACHE_HOME", pwd.getpwuid(os.getuid()).pw_dir + "/.cache")
            environment.update(RASPUTIN_TOOLCHAIN="locked", XDG_CACHE_HOME=cache)
        output = ""
        with subprocess.Popen([root / "run.sh"], env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as script:
            for line in script.stdout:
                output += line
                if re.match(r"Compiled 1 of 2 units; about (9\d|100) minutes left", line):
                    seen.touch()
        self.assertTrue(seen.exists(), output)
        self.assertNotIn("\x1b", output)
        self.assertIn("The build failed", output)


if __name__ == "__main__":
    unittest.main()
