#!/usr/bin/python3
"""What ./test.sh starts in each tier and what it reports, with stand-ins for all that it starts."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

# Notes its call, reports one case if it is asked to, and fails if its call matches $FAIL.
_STAND_IN = """#!/bin/bash
call="$0 $*"
echo "$RASPUTIN_TOOLCHAIN: $call" >>calls
[[ "$1" != which ]] || echo "${RASPUTIN_TOOLCHAIN:-system}"
[[ "$1" != --lock ]] || echo "$PWD/locked"
[[ "$1" != query ]] || echo //some:test
[[ "$call" != *"${HANG:-never}"* ]] || { echo $$ >hanging; exec sleep 600; }
[[ "${*: -2:1}" != --events ]] || echo "passed $0" >"${*: -1}"
[[ "$call" != *"${FAIL:-never}"* ]]
"""
_PYTHON_STAND_IN = f"import os, sys; os.execvp('bash', ['bash', '-c', {_STAND_IN!r}, *sys.argv])"
_STARTED = ("client/test.sh", "tests/etcd/run.sh", "tests/long/run.sh",
            "tests/system/stubs/fetch.sh", "tests/tools/lint/lint.py", "tests/tools/tidy/tidy.py",
            *(f"third_party/{name}.sh" for name in
              ("axe", "bazel", "buf", "conda", "h2spec", "install", "kubernetes_types",
               "kustomize", "linters", "toolchain")))
_BOTH_HALVES = [f"sh test .*=-long_tier,{tag} -- //..." for tag in ("grpc", "-grpc")]


class TiersTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in (*_STARTED, "tests/tools/summary/summarize.py"):
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        for path in _STARTED:
            (self.root / path).write_text(_PYTHON_STAND_IN if path.endswith(".py") else _STAND_IN)
            (self.root / path).chmod(0o755)
        for path in ("test.sh", "third_party/test_tools.sh", "tests/tools/summary/summarize.py",
                     "tests/tools/summary/costs.py"):
            shutil.copy(path, self.root / path)
        (self.root / "locked/bin").mkdir(parents=True)
        (self.root / "locked/bin/python3").symlink_to(sys.executable)
        self.environment = {"PATH": os.environ["PATH"], "RASPUTIN_TEST_TOOLS": "system",
                            "RASPUTIN_TEST_PYTHON": sys.executable, "RASPUTIN_TEST_PATH": "/none"}

    def run_script(self, *arguments, code=0, **variables):
        """Returns what the script printed, and the calls that it made."""
        (self.root / "calls").write_text("")
        run = subprocess.run([self.root / "test.sh", *arguments], capture_output=True, text=True,
                             env={**self.environment, **variables}, check=False)
        self.assertEqual(run.returncode, code, run.stdout + run.stderr)
        self.assertRegex(run.stdout, r"(^|\n)\d+ passed, %d failed(, \d+ skipped)?\n$" % code)
        return run.stdout, (self.root / "calls").read_text()

    def assert_calls(self, calls, made, not_made):
        for pattern in made:
            self.assertRegex(calls, pattern)
        for pattern in not_made:
            self.assertNotRegex(calls, pattern)

    def test_quick_runs_small_tests_tidy_and_the_linters_on_changed_files(self):
        output, calls = self.run_script("--quick")
        self.assert_calls(calls, ["sh test .*=-long_tier --test_size_filters=small", "tidy.py",
                                  "lint.py --changed"],
                          ["client/test.sh", "config=", "tests/etcd", "tests/long"])
        self.assertIn("tests that are not small: //some:test", output)

    def test_the_default_leaves_out_only_the_long_tier_and_says_so(self):
        output, calls = self.run_script()
        self.assert_calls(calls, [*_BOTH_HALVES, "client/test.sh --events",
                                  "lint.py --events", "etcd/run.sh --light --events"],
                          ["fetch.sh", "h2spec", "tests/long", "size_filters", "locked-engine",
                           "config=parsers", "config=includes"])
        self.assertIn("(./test.sh --locked-engine runs them)", output)
        self.assertIn("(./test.sh --long runs them) tests tagged long_tier: //some:test", output)
        self.assertNotIn("(./test.sh runs them)", output)
        self.assertNotIn("SKIPPED", output)
        self.assertRegex(output, r"TIME: +\d+:\d\d, processor +\d+:\d\d  running the tests that")

    def test_long_leaves_out_nothing(self):
        output, calls = self.run_script("--long", "--ledger", "/some/file")
        self.assert_calls(calls, [*_BOTH_HALVES,
                                  "sh test .*filters=long_tier -- //...",
                                  "client/test.sh --long", "run.sh --ledger /some/file", "fetch.sh",
                                  "sh test .*config=parsers", "config=includes", "lint.py --all",
                                  "locked-engine.json"], [])
        self.assertNotIn("LEFT OUT", output)

    def test_a_named_target_runs_whatever_its_tags(self):
        _, calls = self.run_script("--long", "--asan", "//a:b")
        self.assert_calls(calls, ["sh test .*config=asan .*filters= -- //a:b"], ["lint.py"])

    def test_the_thread_sanitizer_keeps_its_own_filter(self):
        _, calls = self.run_script("--tsan")
        self.assert_calls(calls, ["sh test .*filters=-grpc,-no-tsan,-long_tier"],
                          ["config=parsers"])

    def test_the_locked_toolchain_keeps_debians_tools_and_skips_nothing(self):
        output, calls = self.run_script("--long", "--toolchain", "locked")
        self.assert_calls(calls, ["locked: .*toolchain.sh install", "install.sh test",
                                  "locked: .*sh test .*/tests.json", "locked: client/test.sh",
                                  "system: .*config=includes"],
                          ["system: .*bazel.sh test", "--lock tests", "locked-engine"])
        self.assertNotIn("SKIPPED", output)

    def test_without_debians_packages_the_tools_come_from_the_lock(self):
        output, calls = self.run_script("--long", FAIL="install.sh", RASPUTIN_TEST_TOOLS="",
                                        RASPUTIN_TEST_PYTHON="")
        self.assert_calls(calls, ["conda.sh --lock tests", r"test_env=PATH=\S*/locked/bin:"],
                          ["install.sh test"])
        self.assertRegex(output, "SKIPPED: includes: .* it needs the packages of Debian")

    def test_only_the_locked_tools_excuse_a_missing_coq(self):
        output, calls = self.run_script(RASPUTIN_TEST_TOOLS="locked")
        self.assertIn("SKIPPED: proof: //some:test: it needs Coq", output)
        self.assertRegex(calls, "sh test .* -- //... -//some:test")
        self.assertNotIn("-//some:test", self.run_script()[1])

    def test_the_engine_runs_on_the_locked_rocksdb_and_leaves_bazel_bin_alone(self):
        _, calls = self.run_script("--locked-engine", code=1, FAIL="locked-engine.json")
        self.assert_calls(calls, ["locked: .*sh test .*symlinks=ignore .*//kv/engine"],
                          ["/tests.json", "lint.py"])

    def test_each_part_fails_the_run_even_if_it_reported_only_passes(self):
        for part in ("/tests.json", "sanitizer.json", "programs.json", "config=includes",
                     "lint.py", "client/test.sh", "etcd/run.sh", "long/run.sh", "install.sh test",
                     "toolchain.sh install", "linters.sh", "locked-engine.json",
                     "waiting-tests.json", "drivers.json"):
            with self.subTest(part):
                self.run_script("--long", code=1, FAIL=part)

    def test_the_libraries_fail_the_run_from_the_background(self):
        self.run_script(code=1, FAIL="client/test.sh")

    def test_an_interrupt_ends_the_jobs_in_the_background(self):
        os.mkfifo(self.root / "hanging")
        reader, writer = os.pipe()
        with subprocess.Popen([self.root / "test.sh"], env={**self.environment, "HANG": "lint.py"},
                              stdout=subprocess.DEVNULL, pass_fds=[writer]) as script:
            os.close(writer)
            (self.root / "hanging").read_text()
            script.send_signal(signal.SIGTERM)
        with open(reader, "rb") as pipe:
            self.assertEqual(pipe.read(), b"")  # It ends when no process has the other end.


if __name__ == "__main__":
    unittest.main()
