#!/usr/bin/python3 -B
"""Sends bad input to etcd and Rasputin, and replays faults that were reported for such stores.

Rasputin must pass every case, also those that etcd fails. The exit code is 77 if etcd cannot be
built. It takes about two minutes.
"""

import argparse
import functools
import pathlib
import sys
import tempfile
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT), str(ROOT / "tests/bench")]
import builds
from tests.etcd import score
from tests.etcd.reports import bad_input, overlaps, replays, stores
from tests.harness import network
from tests.harness.waiting import until


def run_cases(name, store, cases, only):
    outcomes = {}
    for title, case in cases.items():
        if only not in title:
            continue
        with store.cleanups:
            store.await_service()
            try:
                case()
                outcomes[title] = score.Outcome.PASSED
            except Exception as error:
                outcomes[title] = score.Outcome.FAILED
                own = [frame for frame in traceback.extract_tb(error.__traceback__)
                       if frame.filename.startswith(str(ROOT))]
                place = " ".join(f"{frame.name}:{frame.lineno}" for frame in own[1:])
                print(f"  {name} fails {title} ({place}): {error!r:.500}", flush=True)
    return outcomes


def judge_input(name, store, only):
    with store, store.cleanups:
        store.guard()
        cases = bad_input.BadInput(store)
        all_cases = cases.cases()
        if isinstance(store, stores.Rasputin):
            log = store.storage(0) / "access.log"

            def audited():
                store.connect(token=store.weak_token).watch(key=b"a")
                until(lambda: any("Watch/Watch" in line and "PERMISSION_DENIED" in line
                                  for line in log.read_text().splitlines()), "its line", 30)
            all_cases["a denied watch is audited"] = audited
        outcomes = run_cases(name, store, all_cases, only)
    seconds, slowest = cases.slowest
    print(f"{name}: the slowest refusal took {seconds * 1000:.0f} ms ({slowest}); the node's peak "
          f"memory was {cases.peak_bytes >> 20} MiB", flush=True)
    return outcomes


def judge_reports(name, store, only):
    cases = replays.CASES + overlaps.CASES
    if isinstance(store, stores.Rasputin):
        cases += overlaps.RASPUTINS_CASES
    with store:
        store.found()
        return run_cases(name, store, {case.__name__: functools.partial(case, store)
                                       for case in cases}, only)


PARTS = {"bad-input": (judge_input, 1), "reports": (judge_reports, 3)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--part", choices=PARTS, help="runs only this part")
    parser.add_argument("--case", default="", help="runs only the cases with this in their name")
    parser.add_argument("--without-etcd", action="store_true", help="runs only Rasputin's side")
    options = parser.parse_args()
    sides = {"Rasputin": stores.Rasputin}
    if not options.without_etcd:
        try:
            sides["etcd"] = functools.partial(stores.Etcd, builds.etcd())
        except builds.Failure as error:
            print(f"SKIPPED: {error}")
            return 77
    network.enter_own_network()
    passed = True
    for part in [options.part] if options.part else PARTS:
        judge, nodes = PARTS[part]
        outcomes = {}
        for name, new_store in sides.items():
            with tempfile.TemporaryDirectory() as folder:
                outcomes[name] = judge(name, new_store(pathlib.Path(folder, name), nodes),
                                       options.case)
        ours = outcomes["Rasputin"]
        passed &= set(ours.values()) == {score.Outcome.PASSED}
        if options.without_etcd:
            print(f"{part}: Rasputin passes {list(ours.values()).count(score.Outcome.PASSED)} of "
                  f"{len(ours)} cases")
        else:
            theirs = dict.fromkeys(ours, score.Outcome.SKIPPED) | outcomes["etcd"]
            passed &= score.report(part, builds.ETCD_VERSION, theirs, ours)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
