#!/usr/bin/python3 -B
"""Runs the test suites of etcd and of Kubernetes' storage on etcd and on Rasputin.

etcd's tests use fixed ports. So each test gets its own namespaces for the network and for
processes, which also end all that it leaves behind.
"""

import argparse
import concurrent.futures
import dataclasses
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Mapping

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent), str(HERE.parents[1] / "bench")]

import builds
import cases
import programs
import score
from clusters import Failure
from score import Outcome

_ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec",
             'PATH="$PATH:/usr/sbin" ip link set lo up; "$@"', "sh"]
_OUTCOMES = {"PASS": Outcome.PASSED, "FAIL": Outcome.FAILED, "SKIP": Outcome.SKIPPED}
_RASPUTIN_BIN = pathlib.Path(os.environ.get("RASPUTIN_BIN", builds.ROOT / "bazel-bin")).resolve()


@dataclasses.dataclass
class Suite:
    version: str
    program: pathlib.Path
    folder: pathlib.Path  # The tests run here.
    tests: str = "^Test"
    of_etcd: bool = True
    left_out: Mapping[str, str] = dataclasses.field(default_factory=dict)
    reasons: Mapping[str, str] = dataclasses.field(default_factory=dict)


_SUITES = {
    "common": lambda: Suite(builds.ETCD_VERSION, *programs.etcd_tests("common"),
                            left_out=cases.COMMON_LEFT_OUT, reasons=cases.COMMON_REASONS),
    "curl": lambda: Suite(builds.ETCD_VERSION, *programs.etcd_tests("e2e"), tests="^TestCurl",
                          left_out=cases.CURL_LEFT_OUT, reasons=cases.CURL_REASONS),
    "ctl": lambda: Suite(builds.ETCD_VERSION, *programs.etcd_tests("e2e"), tests=cases.CTL_TESTS,
                         left_out=cases.CTL_LEFT_OUT, reasons=cases.CTL_REASONS),
    "kubernetes": lambda: Suite(programs.KUBERNETES_VERSION, programs.kubernetes_tests(), HERE,
                                of_etcd=False),
}


def _prepare(home: pathlib.Path, server: pathlib.Path) -> pathlib.Path:
    """Makes a folder with the programs that etcd's tests start."""
    home.mkdir()
    (home / "etcd").symlink_to(server)
    (home / "etcdctl").symlink_to(programs.etcdctl())
    (home / "etcdutl").symlink_to(programs.etcdutl())
    return home


def _run_test(suite: Suite, home: pathlib.Path, test: str) -> tuple[dict[str, Outcome], str]:
    """Returns the outcomes of a test's cases, and its output."""
    command = [str(suite.program), "-test.v", f"-test.run=^{test}$", "-test.timeout=10m"]
    if suite.of_etcd:
        command.append(f"-bin-dir={home}")
    with tempfile.TemporaryDirectory(prefix="etcd-suite-") as folder:
        # The minimal set has one plain member, and three with TLS.
        variables = dict(PATH=os.environ["PATH"], TMPDIR=folder, E2E_TEST_MINIMAL="true",
                         JUDGED_PROGRAM=str(home / "etcd"))
        done = subprocess.run(_ISOLATED + command, cwd=suite.folder, env=variables, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace")
    found = {name: _OUTCOMES[word]
             for word, name in re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+) \(", done.stdout, re.M)}
    if done.returncode != 0:
        found[test] = Outcome.FAILED
    # A test with subtests is a case of its own only if they do not explain its outcome.
    return {name: outcome for name, outcome in found.items()
            if not any(other.startswith(f"{name}/") and found[other] is outcome
                       for other in found)}, done.stdout


def _select(name: str, suite: Suite, wanted: str) -> list[str]:
    listed = subprocess.run([suite.program, f"-test.list={suite.tests}"], cwd=suite.folder,
                            stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    tests = listed
    for pattern, reason in suite.left_out.items():
        left = fnmatch.filter(tests, pattern)
        tests = [test for test in tests if test not in left]
        print(f"{name} leaves out {len(left)} of {pattern}: {reason}")
    tests = [test for test in tests if re.search(wanted, test)]
    print(f"{name} runs {len(tests)} of {len(listed)} tests.", flush=True)
    return tests


def _judge(name: str, homes: list[pathlib.Path], options: argparse.Namespace) -> bool:
    suite = _SUITES[name]()
    runs = [(home, test) for test in _select(name, suite, options.run) for home in homes]
    outcomes: dict[pathlib.Path, dict[str, Outcome]] = {home: {} for home in homes}
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = pool.map(lambda run: _run_test(suite, *run), runs)
        for (home, test), (found, output) in zip(runs, results):
            outcomes[home].update(found)
            if Outcome.FAILED in found.values():
                options.logs.mkdir(parents=True, exist_ok=True)
                log = options.logs / f"{name}-{test}-{home.name}.log"
                log.write_text(output)
                print(f"{test} fails on {home.name}; see {log}", flush=True)
    return score.report(name, suite.version, outcomes[homes[0]], outcomes[homes[1]], suite.reasons)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", choices=_SUITES, help="runs only this suite")
    parser.add_argument("--run", default="", metavar="REGEX", help="runs only these tests")
    parser.add_argument("--jobs", type=int, default=2, help="tests at a time (default: 2)")
    parser.add_argument("--logs", type=pathlib.Path, default=builds._cache("etcd-suite-logs"),
                        help="folder for the output of failed tests")
    options = parser.parse_args()
    probe = 'PATH="$PATH:/usr/sbin"; ip -V && "$0" --version'
    if not shutil.which("curl") or subprocess.run([*_ISOLATED, "sh", "-c", probe, HERE / "etcd"],
                                                  stdout=subprocess.DEVNULL).returncode != 0:
        excused = os.geteuid() != 0 or os.environ.get("RASPUTIN_TEST_TOOLS") == "locked"
        print("SKIPPED:" if excused else "FAILED:", "the suites need curl, iproute2,",
              "/usr/bin/python3 and the right to make namespaces")
        return 77 if excused else 1
    try:
        with tempfile.TemporaryDirectory(prefix="etcd-suites-") as folder:
            homes = [_prepare(pathlib.Path(folder, "etcd"), builds.etcd()),
                     _prepare(pathlib.Path(folder, "Rasputin"), HERE / "etcd")]
            (homes[1] / "programs").symlink_to(_RASPUTIN_BIN)
            passed = [_judge(name, homes, options) for name in options.only or _SUITES]
    except (programs.NoDownload, Failure) as error:
        print(f"SKIPPED: {error}")
        return 77
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
