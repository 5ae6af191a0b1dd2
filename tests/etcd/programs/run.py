#!/usr/bin/python3
"""Runs programs and libraries that were written for etcd, on three nodes of etcd and of Rasputin.

The exit code is 0 if all judges pass, 1 if one fails, and else 77 if one cannot be downloaded.
"""

import argparse
import functools
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
from typing import Any, Callable, NamedTuple

sys.dont_write_bytecode = True
_ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(1, str(_ROOT))
os.environ.setdefault("RASPUTIN_BIN", str(_ROOT / "bazel-bin"))
import coredns
import moving
import supplies
import traefik
from cases import Cases
from sides import Etcd, Rasputin, Side
from tests.etcd.score import Outcome, report
from tests.harness import network
from tests.harness.nodes import spawn

_LIBRARY_SECONDS = 600


class Judge(NamedTuple):
    version: str
    fetch: Callable[[], Any]
    run: Callable[[Cases, Side, Any], None]  # The last argument is what `fetch` has returned.


def _library(cases: Cases, side: Side, command: list[object]) -> None:
    nodes = [f"{side.address(node)}={side.pid(node)}" for node in side.running()]
    with spawn([*command, *nodes], stdout=subprocess.PIPE, text=True) as process:
        try:
            cases.read(process.communicate(timeout=_LIBRARY_SECONDS)[0])
        finally:
            process.kill()
    assert process.returncode == 0, f"the cases have ended with {process.returncode}"
    for node in side.running():
        if side.ended(node) == -signal.SIGKILL:
            side.kill(node)


JUDGES = {
    "traefik": Judge("3.7.1", lambda: supplies.conda("traefik", "3.7.1"), traefik.run),
    "coredns": Judge("1.8.4", lambda: supplies.conda("coredns", "1.8.4"), coredns.run),
    "aetcd": Judge("1.0.0", lambda: supplies.python("aetcd_cases.py"), _library),
    "etcd3": Judge("1.1.2", lambda: supplies.node("etcd3_cases.js"), _library),
    "etcd3gw": Judge("2.8.0", lambda: supplies.python("etcd3gw_cases.py"), _library),
    "jetcd": Judge("0.8.6", lambda: supplies.java("JetcdCases.java"), _library),
    "etcdutl": Judge("3.7.4", lambda: (supplies.etcd(), supplies.etcdutl()), moving.run),
}


def outcomes(judge: Judge, supply: object,
             make: Callable[[pathlib.Path], Side]) -> dict[str, Outcome]:
    cases = Cases()
    with tempfile.TemporaryDirectory(prefix="etcd-programs-") as folder:
        with make(pathlib.Path(folder, "side")) as side:
            with cases.case("the judge reaches its end, and no node ends by itself"):
                side.serve()
                judge.run(cases, side, supply)
                side.expect_alive()
    return {name: Outcome.PASSED if passed else Outcome.FAILED
            for name, passed in cases.passed.items()}


def _passes(name: str, supply: object, etcd: pathlib.Path) -> bool:
    theirs = outcomes(JUDGES[name], supply, functools.partial(Etcd, program=etcd))
    ours = outcomes(JUDGES[name], supply, Rasputin)
    passed = report(name, JUDGES[name].version, theirs, ours)
    # A case that fails on both sides shows nothing, and some steps of moving have no other side.
    for case, outcome in ours.items():
        if outcome is Outcome.FAILED and theirs.get(case) is not Outcome.PASSED:
            print(f"  neither side passes {case}", flush=True)
            passed = False
    return passed


def _passes_alone(name: str, supply: object) -> bool:
    ours = outcomes(JUDGES[name], supply, Rasputin)
    failed = [case for case, outcome in ours.items() if outcome is not Outcome.PASSED]
    print(f"{name}: Rasputin passes {len(ours) - len(failed)} of {len(ours)} cases",
          *(f"  Rasputin fails {case}" for case in failed), sep="\n", flush=True)
    return not failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", action="extend", choices=JUDGES)
    parser.add_argument("--without-etcd", action="store_true", help="runs only Rasputin's side")
    options = parser.parse_args()
    names = options.only or list(JUDGES)
    fetched = {}
    for name in names:
        try:
            etcd = None if options.without_etcd else supplies.etcd()
            fetched[name] = JUDGES[name].fetch()
        except supplies.Unavailable as error:
            print(f"SKIPPED: {name}: {error}", flush=True)
    # From here on, the programs reach only the loopback, and take no settings from outside.
    network.enter_own_network()
    for variable in list(os.environ):
        if variable.startswith(("ETCD", "TRAEFIK")) or variable.lower().endswith("_proxy"):
            del os.environ[variable]
    if not all([_passes(name, supply, etcd) if etcd else _passes_alone(name, supply)
                for name, supply in fetched.items()]):
        return 1
    return 0 if fetched.keys() == set(names) else 77


if __name__ == "__main__":
    sys.exit(main())
