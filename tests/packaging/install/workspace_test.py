#!/usr/bin/python3
"""Another Bazel workspace uses @rasputin//client, with the very files that the manual shows.

QuickTest only analyses the program and compiles a few files. FullTest builds and runs it.
Both do so with each toolchain.
"""

import os
import pwd
import re
import shutil
import subprocess

import harness
from harness import run

# Bazel gives a test an empty home, where the locked toolchain would be installed once more.
os.environ.setdefault("XDG_CACHE_HOME", pwd.getpwuid(os.getuid()).pw_dir + "/.cache")


class Workspace(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        """Installs the locked toolchain while there still is a network."""
        cls.missing = {}
        if not os.path.exists("/usr/include/grpcpp") or not shutil.which("bazel"):
            cls.missing["system"] = "Debian's Bazel and libraries are not installed"
        done = subprocess.run([harness.ROOT / "third_party/toolchain.sh", "install"], check=False,
                              env={**os.environ, "RASPUTIN_TOOLCHAIN": "locked"},
                              capture_output=True, text=True)
        assert done.returncode in (0, 77), done.stderr
        if done.returncode:
            cls.missing["locked"] = done.stderr

    def setUp(self):
        super().setUp()
        self.origin = self.folder / "rasputin"
        shutil.copytree(harness.ROOT, self.origin, symlinks=True, ignore=shutil.ignore_patterns(
            ".git", "bazel-*", "_rasputin_*", "dist", "node_modules", "user.bazelrc"))
        harness.commit_all(self.origin)
        self.address = (harness.ROOT / "ADDRESS").read_text().strip()
        self.shop = self.folder / "shop"
        self.shop.mkdir()
        readme = (harness.ROOT / "docs/operate/install.md").read_text()
        for name, text in re.findall(r"```\w+\n(?:#|//) ([\w.]+)\n(.*?)```", readme, re.DOTALL):
            (self.shop / name).write_text(text)

    def use(self, toolchain):
        if toolchain in self.missing:
            self.skipTest(self.missing[toolchain])
        self.environment = {"USER": "root", "RASPUTIN_JOBS": "2", **os.environ,
                            "HOME": str(self.folder), "RASPUTIN_TOOLCHAIN": toolchain,
                            "RASPUTIN_OUTPUT_BASE": str(self.folder / "bazel")}
        self.addCleanup(self.bazel, "shutdown")

    def bazel(self, *arguments):
        return run("../rasputin/third_party/bazel.sh", *arguments, cwd=self.shop,
                   env=self.environment)

    def build(self, *arguments):
        self.bazel("build", "--disk_cache=", *arguments)


class QuickTest(Workspace):
    def test_public_targets_are_visible_and_ask_for_their_standard_with_debians_toolchain(self):
        self.check("system")

    def test_public_targets_are_visible_and_ask_for_their_standard_with_the_locked_toolchain(self):
        self.check("locked")

    def standards(self, targets):
        """Returns the standards that these targets are compiled as. The last option counts."""
        actions = self.bazel("aquery", "--noinclude_artifacts", f"mnemonic(CppCompile, {targets})")
        return {re.findall(r"-std=c\+\+(\w+)", command)[-1]
                for command in actions.split("Command Line: ")[1:]}

    def check(self, toolchain):
        self.use(toolchain)
        with open(self.shop / "BUILD.bazel", "a", encoding="utf-8") as build:
            public = ["@rasputin//client:" + name
                      for name in ("admin", "bulk_writer", "cancellation", "client_options",
                                   "lease_keeper", "limits", "log_member", "pipeline", "prefix",
                                   "status", "transaction", "versions")]
            public += ["@rasputin//client/recipes:" + name
                       for name in ("cache", "election", "follow_key", "lock")]
            public += [f"@rasputin//api/rasputin/{name}/v1:{name}_grpc"
                       for name in ("change", "lease", "lock", "txn")]
            public += ["@absl//:statusor", "@glog", "@grpc//:grpc++", "@isal", "@nghttp2",
                       "@nlohmann_json//:json", "@openssl//:ssl", "@protobuf", "@re2", "@tcmalloc"]
            build.write(f"filegroup(name='analysed', srcs={public + [':hello']})")
        self.build("--nobuild", ":analysed", "@rasputin//api/route")
        self.build("@rasputin//api/rasputin/v1:error", "@rasputin//api/version:commit")
        generated = self.shop / "bazel-bin/external/rasputin/api/version/commit.cc"
        self.assertIn('"unrecorded"', generated.read_text())
        self.assertEqual(self.standards("deps(//:analysed)"), {"17"})
        self.assertEqual(self.standards("@rasputin//server:rasputind"), {"20"})

    def test_a_new_address_leaves_the_old_one_nowhere(self):
        script = self.origin / "deploy/set_address.sh"
        run(script, "https://git.example.org/a.git", code=2)
        run(script, "git.example.org/a.git")
        run("git", "grep", "-lF", self.address, "--", ":!tests/released", cwd=self.origin, code=1)


class FullTest(Workspace):
    def test_a_binary_and_a_test_set_and_get_a_key_with_debians_toolchain(self):
        self.check("system")

    def test_a_binary_and_a_test_set_and_get_a_key_with_the_locked_toolchain(self):
        self.check("locked")

    def check(self, toolchain):
        self.use(toolchain)
        # Bazel links a test against shared libraries, and a binary against static ones.
        build = self.shop / "BUILD.bazel"
        text = build.read_text()
        build.write_text(text + text.replace("cc_binary", "cc_test").replace('"hello"', '"test"'))
        self.build(":hello", ":test")
        self.start(harness.programs() / "rasputind", "--single-node", cwd=self.folder)
        for name in ("hello", "test"):
            self.assertEqual(run(self.shop / "bazel-bin" / name), "hello")


if __name__ == "__main__":
    harness.main()
