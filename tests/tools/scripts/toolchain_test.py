#!/usr/bin/python3
"""The scripts choose a toolchain that fits the machine, or say in one sentence what is missing.

The real scripts run with a PATH whose programs describe an invented machine.
"""

import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest

_REAL = """chmod cut diff dirname env flock grep mkdir mktemp mv realpath rm sed sha256sum sort tail
    nproc touch""".split()
_INVENTED = {
    "cat": 'printf "ID=%s\\nVERSION_ID=%s\\n" $RELEASE',
    "uname": '[[ $1 == -s ]] && echo "$KERNEL" || echo "$PROCESSOR"',
    "getconf": '[[ -n $LIBC ]] && echo "$LIBC"',
    "id": '[[ $1 == -u ]] && echo "$ACCOUNT" || echo users',
    "sudo": '[[ -n $SUDO ]] || exit 1; [[ $1 == -n ]] || "$@"',
    "dpkg-query": 'for p in "${@:3}"; do [[ $p == $ABSENT ]] || printf " $p=installed "; done',
    "apt-get": 'echo "$*" >>"$HOME/apt"',
    "bazel": 'printf "%s\\n" system "$@"',
    "micromamba": """
        [[ $1 != config ]] || { echo "channel_alias: file:///mirror"; exit; }
        [[ $2 != --dry-run ]] || { echo "$ANSWER"; [[ -n $ANSWER ]]; exit; }
        while [[ $1 != --prefix ]]; do shift; done
        mkdir -p "$2/bin"
        echo 'printf "%s\\n" locked "$@"' >"$2/bin/bazel-real"
        chmod +x "$2/bin/bazel-real" """,
}
_MACHINE = {"RELEASE": "debian 12", "KERNEL": "Linux", "PROCESSOR": "x86_64", "ABSENT": "*",
            "LIBC": "glibc 2.28", "ACCOUNT": "1000"}


class ToolchainTest(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone, self.bin = self.home / "clone", self.home / "bin"
        self.locks = self.clone / "third_party/locks"
        shutil.copytree("third_party/locks", self.locks)
        for name in ("bazel", "build_programs", "conda", "install", "toolchain"):
            shutil.copy(f"third_party/{name}.sh", self.locks.parent)
        shutil.copy("run.sh", self.clone)
        self.bin.mkdir()
        (self.bin / "python3").symlink_to(sys.executable)
        for name in _REAL:
            (self.bin / name).symlink_to(shutil.which(name))
        for name, text in _INVENTED.items():
            (self.bin / name).write_text(f"#!/bin/bash\n{text}\n")
            (self.bin / name).chmod(0o755)

    def call(self, script, *arguments, code=0, **machine):
        """Returns the lines of the output, or those of the errors if the script is to fail."""
        done = subprocess.run([self.clone / script, *arguments], capture_output=True, text=True,
                              env={"PATH": self.bin, "HOME": self.home, **_MACHINE, **machine},
                              check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stderr if code else done.stdout).splitlines()

    def test_debians_packages_are_chosen_only_where_they_can_be_had(self):
        for expected, machine in (
                ("system", {"ACCOUNT": "0"}),
                ("system", {"ACCOUNT": "0", "RELEASE": "debian 13"}),
                ("system", {"SUDO": "allowed"}),
                ("system", {"ABSENT": ""}),
                ("system", {"RELEASE": "ubuntu 24.04", "RASPUTIN_TOOLCHAIN": "system"}),
                ("locked", {}),
                ("locked", {"ABSENT": "protobuf-compiler"}),
                ("locked", {"ACCOUNT": "0", "RELEASE": "debian 11"}),
                ("locked", {"ACCOUNT": "0", "RELEASE": "debian"}),
                ("locked", {"ACCOUNT": "0", "RELEASE": "ubuntu 24.04", "ABSENT": ""}),
                ("locked", {"ACCOUNT": "0", "RASPUTIN_TOOLCHAIN": "locked"})):
            with self.subTest(machine):
                self.assertEqual(self.call("third_party/toolchain.sh", "which", **machine),
                                 [expected])
                self.assertEqual(self.call("third_party/bazel.sh", "build", **machine)[0], expected)
        self.assertFalse((self.home / "apt").exists())

    def test_run_sh_says_in_one_line_why_it_cannot_build(self):
        (self.bin / "micromamba").unlink()
        for words, code, machine in (
                ("install micromamba", 77, {}),
                ("on macOS use", 1, {"KERNEL": "Darwin"}),
                ("on aarch64, which is untested", 1, {"PROCESSOR": "aarch64"}),
                ("musl", 1, {"LIBC": ""}),
                ("has glibc 2.27", 1, {"LIBC": "glibc 2.27"}),
                ("set XDG_CACHE_HOME", 1, {"HOME": self.home / "a home"}),
                ("set XDG_CACHE_HOME", 1, {"HOME": self.home / "a home", "ACCOUNT": "0"}),
                ("not 'conda'", 2, {"RASPUTIN_TOOLCHAIN": "conda"})):
            with self.subTest(machine):
                [line] = self.call("run.sh", code=code, **machine)
                self.assertIn(words, line)

    def test_a_clone_with_a_space_needs_the_locks(self):
        self.clone = self.clone.rename(self.home / "a clone")
        [line] = self.call("run.sh", code=1, ACCOUNT="0")
        self.assertIn("move the clone", line)
        self.assertEqual(self.call("third_party/bazel.sh", "build")[0], "locked")

    def test_the_option_of_run_sh_overrules_the_variable(self):
        (self.bin / "micromamba").unlink()
        self.call("run.sh", "--toolchain=locked", code=77, RASPUTIN_TOOLCHAIN="system")
        self.assertIn("let root run", self.call("run.sh", "--toolchain", "system", code=1)[-1])
        self.assertIn("system or locked", self.call("run.sh", "--toolchain", code=2)[0])

    def test_each_debian_installs_only_what_it_lacks_under_its_own_name(self):
        for release, package in (("debian 12", "libboost1.81-dev"), ("debian 13", "libboost-dev")):
            self.call("third_party/toolchain.sh", "install", RELEASE=release, SUDO="allowed",
                      ABSENT="libboost*")
            self.assertEqual((self.home / "apt").read_text().split()[-2:],
                             ["--no-install-recommends", package])

    def test_a_new_checksum_changes_the_environment_of_all_actions(self):
        def environment():
            arguments = self.call("third_party/bazel.sh", "build", "two words")
            self.assertEqual(arguments[-1], "two words")
            return [one for one in arguments if one.startswith("--action_env=")]

        before = environment()
        (self.bin / "micromamba").rename(self.bin / "unused")
        self.assertEqual(environment(), before)
        (self.bin / "unused").rename(self.bin / "micromamba")
        lock = self.locks / "libraries.txt"
        lock.write_text(re.sub(r"\w{64}", "0" * 64, lock.read_text(), count=1))
        self.assertNotEqual(environment(), before)

    def test_each_lock_has_all_that_its_requirements_name(self):
        requirements = sorted(self.locks.glob("*.in"))
        self.assertIn(self.locks / "libraries.in", requirements)
        for path in requirements:
            self.call("third_party/conda.sh", "--lock", path.stem)
            locked = re.findall(r"(?m)^[\w-]+/(.*)-.*-.*#", path.with_suffix(".txt").read_text())
            wanted = re.findall(r"(?m)^\w[\w.-]*", path.read_text())
            self.assertEqual(set(wanted) - set(locked), set(), f"Run renew.sh {path.stem}")

    def test_a_renewal_replaces_a_lock_only_if_it_succeeds(self):
        lock = self.locks / "bazel.txt"
        before = lock.read_text()
        self.call("third_party/locks/renew.sh", "bazel", code=1)
        self.assertEqual(lock.read_text(), before)
        package = {"subdir": "noarch", "fn": "a-1-0.conda", "sha256": "1" * 64}
        changes = self.call("third_party/locks/renew.sh", "bazel",
                            ANSWER=json.dumps({"actions": {"LINK": [package]}}))
        self.assertIn("  + a-1-0.conda", changes)
        self.assertEqual(lock.read_text().splitlines()[1:], ["noarch/a-1-0.conda#" + "1" * 64])

    @unittest.skipUnless(shutil.which("micromamba"), "micromamba is not on the PATH")
    def test_the_real_micromamba_refuses_a_file_that_differs_from_the_lock(self):
        info = self.home / "info"
        info.mkdir()
        (info / "index.json").write_text('{"name": "a", "version": "1", "build": "0"}')
        (info / "paths.json").write_text('{"paths": [], "paths_version": 1}')
        package = self.home / "mirror/conda-forge/linux-64/a-1-0.tar.bz2"
        package.parent.mkdir(parents=True)
        with tarfile.open(package, "w:bz2") as archive:
            archive.add(info, "info")
        (self.home / ".condarc").write_text(f"channel_alias: file://{self.home}/mirror\n")
        right = hashlib.sha256(package.read_bytes()).hexdigest()
        # The third attempt finds the file in micromamba's cache.
        for checksum, code in (("0" * 64, 77), (right, 0), ("0" * 64, 77), ("", 2)):
            (self.locks / "a.txt").write_text(f"linux-64/{package.name}#{checksum}\n")
            self.call("third_party/conda.sh", "--lock", "a", code=code, PATH=os.environ["PATH"])


if __name__ == "__main__":
    unittest.main()
