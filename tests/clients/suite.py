"""Tests the client libraries against their specification. tests/clients/README.md explains it."""

import argparse
import concurrent.futures
import os
import pathlib
import re
import sys
import time

import clusters

from tests.clients import bench, install, kills, matrix, servers
from tests.clients.languages import NAMES, ROOT, Language, StepFailed, ToolMissing, run

_JOBS = int(os.environ.get("RASPUTIN_JOBS") or len(os.sched_getaffinity(0)))
# Only a kill between a write and its answer exposes this variant, so a short run may miss it.
_CONTROL = "variant-new-id-for-each-attempt"


class Report:
    """Collects the lines that tests/tools/summary counts."""

    def __init__(self):
        self.lines = []

    def add(self, name, failure=None):
        self.lines.append(f"{'failed' if failure else 'passed'} clients: {name}")
        if failure:
            print(f"FAILED {name}: {failure}", flush=True)

    def attempt(self, name, action, *arguments):
        """Returns whether the action succeeded."""
        began = time.monotonic()
        try:
            action(*arguments)
        except ToolMissing as error:
            self.lines.append(f"skipped clients: {name}: {error}")
            print(self.lines[-1], flush=True)
            return False
        except (StepFailed, AssertionError, clusters.Failure) as error:
            self.add(name, str(error) or repr(error))
            return False
        self.add(name)
        print(f"passed {name} ({time.monotonic() - began:.0f} s)", flush=True)
        return True

    def for_each(self, languages, step, action):
        """Returns the languages for which the action succeeded."""
        with concurrent.futures.ThreadPoolExecutor(_JOBS) as pool:
            passed = pool.map(lambda one: self.attempt(f"{one.name} {step}", action, one),
                              languages)
            return [language for language, good in zip(languages, passed) if good]


def _drivers(languages, options):
    chosen = [(language, driver) for language in languages for driver in language.drivers
              if re.search(options.driver, driver)]
    if not chosen:
        sys.exit("--driver matches no driver; `run.sh prepare` of each language lists them")
    return chosen


def _packaged(languages):
    """Leaves out the client that is built with Bazel, which also tests and lints it."""
    return [language for language in languages if (language.library / "package.sh").exists()]


def _lint(languages, _, report):
    report.attempt("descriptor files", run, ROOT / "client/generate.sh", "--check")
    report.for_each(_packaged(languages), "lint", lambda language: language.run("lint"))


def _unit(languages, _, report):
    report.for_each(_packaged(languages), "unit", lambda language: language.run("unit"))


def _scenarios(languages, options, report):
    jobs = [(language.name, driver, matrix.names(options.only))
            for language, driver in _drivers(languages, options)]
    columns = {}
    with servers.start() as running:
        for driver, runtime, outcomes in matrix.play(jobs, running):
            columns[driver] = outcomes
            played = {name: one for name, one in outcomes.items()
                      if one[1] not in (matrix.NOT_APPLICABLE, matrix.NOT_PERMITTED)}
            for name in (name for name, one in outcomes.items() if one[1] == matrix.NOT_PERMITTED):
                report.lines.append(f"skipped clients: {driver} {name}: no mount namespace")
                print(report.lines[-1], flush=True)
            for name, (_, failure) in played.items():
                report.add(f"{driver} {name}", failure)
            print(f"{driver} ({runtime}): {sum(not one[1] for one in played.values())} of "
                  f"{len(played)} scenarios in {sum(one[0] for one in played.values()):.0f} s",
                  flush=True)
    if options.matrix:
        print(matrix.table(columns))


def _variants(languages, _, report):
    for python in (language for language in languages if language.name == "python"):
        jobs = [("python", f"variant-{name}", [scenario])
                for name, scenario in map(str.split, python.run("variants").splitlines())]
        assert jobs, "run.sh names no variant"
        with servers.start() as running:
            for variant, runtime, outcomes in matrix.play(jobs, running):
                ((scenario, (_, failure)),) = outcomes.items()
                # A driver that does not even start or answer has not been found out.
                caught = runtime != "?" and failure and failure.startswith("AssertionError") \
                    and "the driver " not in failure.splitlines()[0]
                report.add(variant, None if caught else f"{scenario} did not catch it: {failure}")
                if caught:
                    print(f"{variant} fails {scenario}: {failure.splitlines()[0][:110]}")


def _install(languages, _, report):
    packaged = _packaged(languages)
    with install.Site() as site:
        report.for_each(packaged, "from a file, with all samples", site.from_file)
        report.for_each(packaged, "from git, with the first sample", site.from_git)


def _kills(languages, options, report):
    # The newest runtime stands for both. Java's oldest driver is the one that blocks.
    chosen = [(language, driver) for language, driver in _drivers(languages, options)
              if not driver.endswith("-oldest") or language.name == "java"]
    chosen += [(language, _CONTROL) for language in languages if language.name == "python"]
    for driver, failure in kills.run(chosen, options.kills):
        if driver == _CONTROL:
            print(f"control {driver}: " + (f"caught, {failure[:110]}" if failure else "not caught"))
        else:
            report.add(f"{driver} under {options.kills} kills and splits", failure)


def _bench(languages, options, report):
    ready = report.for_each(languages, "bench prepare", lambda one: one.run("bench", "prepare"))
    report.attempt("bench", bench.run, ready, options.rounds, options.seconds)


_STEPS = {"lint": _lint, "unit": _unit, "scenarios": _scenarios, "variants": _variants,
          "install": _install, "kills": _kills, "bench": _bench}


def _parse():
    parser = argparse.ArgumentParser(prog="client/test.sh", description=__doc__)
    parser.add_argument("languages", nargs="*", metavar="LANGUAGE", help=", ".join(NAMES))
    parser.add_argument("--steps", default=",".join(list(_STEPS)[:-1]), help=",".join(_STEPS))
    parser.add_argument("--only", default="", metavar="REGEX", help="chooses scenarios")
    parser.add_argument("--driver", default="", metavar="REGEX", help="chooses drivers")
    parser.add_argument("--matrix", action="store_true", help="prints each scenario's outcomes")
    parser.add_argument("--kills", type=int, default=4, help="and as many splits (default: 4)")
    parser.add_argument("--rounds", type=int, default=3, help="of the benchmark (default: 3)")
    parser.add_argument("--seconds", type=int, default=3, help="of each measurement (default: 3)")
    parser.add_argument("--events", type=pathlib.Path, help="also writes the results to this file")
    options = parser.parse_args()
    for chosen, known in ((options.languages, NAMES), (options.steps.split(","), _STEPS)):
        if unknown := set(chosen) - set(known):
            parser.error(f"'{min(unknown)}' is unknown; choose from {', '.join(known)}")
    if not matrix.names(options.only):
        parser.error("--only matches no scenario; see tests/clients/scenarios")
    return options


def main():
    options, report = _parse(), Report()
    languages = report.for_each([Language(name) for name in options.languages or NAMES],
                                "prepare", lambda language: language.drivers)
    for step in options.steps.split(",") if languages else ():
        _STEPS[step](languages, options, report)
    if options.events:
        options.events.write_text("".join(line + "\n" for line in report.lines))
    passed, failed = (sum(line.startswith(word) for line in report.lines)
                      for word in ("passed", "failed"))
    print(f"clients: {passed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
