"""Tests the client libraries against their specification. tests/clients/README.md explains it."""

import argparse
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import re
import signal
import sys
import threading
import time
import traceback

from tests.clients import (backlog, bench, contention, costs, install, kills, matrix, recipes,
                           servers, timings)
from tests.clients.languages import NAMES, ROOT, Language, StepFailed, ToolMissing, run
from tests.clients.memory import Memory

_JOBS = int(os.environ.get("RASPUTIN_JOBS") or len(os.sched_getaffinity(0)))
# All drivers of a run without --long play at the same time, since scenarios mostly wait.
_DRIVERS_AT_ONCE = 8
_STEPS = ("lint", "unit", "scenarios", "variants", "install", "recipes", "contention", "backlog",
          "timings", "kills", "bench")
# These only measure, and run on request.
_MEASURING_STEPS = ("timings", "bench")
_USUAL_STEPS = ("lint", "unit", "scenarios", "install", "recipes")
# These need all drivers, or the optimised libraries.
_LONG_STEPS = ("kills", "bench")
# Installing these compiles nothing, so their packages and samples are tested in every run.
_INTERPRETED = ("python", "node", "ruby")
# Packages and samples are made from these files too.
_INSTALL_INPUTS = ("api", "client", "deploy/debian", "tests/released", "README.md", ".gitignore")
# This variant repeats a write under a new id, so the answer that kills.py loses must expose it.
_CONTROL = "variant-new-id-for-each-attempt"


def _say(text):
    """Prints a whole line, whatever other threads print."""
    print(text + "\n", end="", flush=True)


def _line(name, failure=None):
    """Returns a line that tests/tools/summary counts."""
    if failure:
        _say(f"FAILED {name}: {failure}")
    return f"{'failed' if failure else 'passed'} clients: {name}"


def _attempt(name, action):
    """Returns the lines of an action. One that returns no list of lines counts as one case."""
    began = time.monotonic()
    try:
        lines = action()
    except ToolMissing as error:
        return [f"skipped clients: {name}: {error}"]
    except Exception as error:
        return [_line(name, error if isinstance(error, StepFailed) else traceback.format_exc())]
    if isinstance(lines, list):
        return lines
    _say(f"passed {name} ({time.monotonic() - began:.0f} s)")
    return [_line(name)]


def _count(lines, word):
    return sum(line.startswith(word) for line in lines)


def _is_packaged(language):
    """Bazel builds, tests and lints the one client that has no package."""
    return (language.library / "package.sh").exists()


class Suite:
    """Runs the steps of all languages side by side, each as soon as its language is prepared."""

    def __init__(self, options, stack):
        self._options, self._steps = options, options.steps
        self.costs = costs.Costs()
        self._memory = Memory(options.fresh or options.matrix)
        self._cores = stack.enter_context(concurrent.futures.ThreadPoolExecutor(_JOBS))
        self._seats = threading.Semaphore(_DRIVERS_AT_ONCE)
        folder = pathlib.Path(os.environ["RASPUTIN_BIN"])
        self._programs = [folder / name for name in
                          ("server/rasputind", "client/rasputin", "rasputind", "rasputin")]
        if {"scenarios", "variants"} & self._steps:
            self._servers = stack.enter_context(servers.start())
        if "install" in self._steps:
            self._site = stack.enter_context(install.Site(with_repository=options.long))
        self.lines, self.columns, self.remembered, self.left_out = [], {}, [], []

    def _add(self, name, action, clock=costs.of_thread):
        with self.costs.step(name, clock):
            lines = _attempt(name, action)
        self.lines += lines
        return _count(lines, "passed") == len(lines)

    def _add_or_recall(self, name, action, language, words=(), **inputs):
        def key():
            return self._memory.key([name, *words], language, **inputs)
        before = key()
        if lines := self._memory.recall(before):
            self.remembered.append(name)
            _say(f"remembered {name}: it has passed with the same inputs")
        else:
            self._memory.forget(before)
            with self.costs.step(name):
                lines = _attempt(name, action)
            # A file may have been edited meanwhile.
            if _count(lines, "passed") and not _count(lines, "failed") and key() == before:
                self._memory.keep(before, lines)
        self.lines += lines

    def _drivers(self, language):
        return [driver for driver in language.drivers if re.search(self._options.driver, driver)]

    def _play(self, language, driver, names):
        with self._seats:
            ((_, runtime, outcomes),) = matrix.play([(language.name, driver, names)], self._servers)
        self.columns[driver] = outcomes
        lines = [f"skipped clients: {driver} {name}: no mount namespace"
                 if outcome == matrix.NOT_PERMITTED else _line(f"{driver} {name}", outcome)
                 for name, (_, outcome) in outcomes.items() if outcome != matrix.NOT_APPLICABLE]
        _say(f"{driver} ({runtime}): {_count(lines, 'passed')} of {len(lines)} scenarios in "
             f"{sum(seconds for seconds, _ in outcomes.values()):.0f} s")
        return lines

    def _variants(self, python):
        jobs = [("python", f"variant-{name}", [scenario])
                for name, scenario in map(str.split, python.run("variants").splitlines())]
        assert jobs, "run.sh names no variant"
        lines = []
        for variant, runtime, outcomes in matrix.play(jobs, self._servers):
            ((scenario, (_, failure)),) = outcomes.items()
            # A driver that does not even start or answer has not been found out.
            caught = runtime != "?" and failure and failure.startswith("AssertionError") \
                and "the driver " not in failure.splitlines()[0]
            lines.append(_line(variant, None if caught else f"{scenario} missed it: {failure}"))
            if caught:
                _say(f"{variant} fails {scenario}: {failure.splitlines()[0][:110]}")
        return lines

    def _install(self, language):
        ways = {"from a file, with all samples": self._site.from_file}
        if self._options.long:
            ways["by the README's line for a clone"] = self._site.from_clone
            ways["by the README's line for a git URL"] = self._site.from_url
            ways["from a release's tag, with the first sample"] = self._site.from_tag
        for way, action in ways.items():
            self._add_or_recall(f"{language.name} {way}", functools.partial(action, language),
                                language, patterns=_INSTALL_INPUTS, programs=self._programs)

    def _test(self, language, prepared):
        """Returns whether the language could be prepared."""
        if not prepared.result():
            return False
        self.left_out += language.left_out
        self.lines += [f"skipped clients: {language.name}: {text}" for text in language.skipped]
        names = matrix.names(self._options.only)
        with concurrent.futures.ThreadPoolExecutor(len(language.drivers)) as players:
            begun = [players.submit(self._add_or_recall, f"{driver} scenarios",
                                    functools.partial(self._play, language, driver, names),
                                    language, names, programs=self._programs)
                     for driver in self._drivers(language) if "scenarios" in self._steps]
            begun += [self._cores.submit(self._add_or_recall, f"{language.name} {step}",
                                         functools.partial(language.run, step), language)
                      for step in ("lint", "unit") if step in self._steps
                      and _is_packaged(language)]
            for future in begun:
                future.result()
        if "variants" in self._steps and language.name == "python":
            self._add_or_recall("python variants", lambda: self._variants(language), language,
                                programs=self._programs)
        # This comes last, because packing may rebuild files that the steps above use.
        if "install" in self._steps and _is_packaged(language):
            if self._options.long or language.name in _INTERPRETED:
                self._cores.submit(self._install, language).result()
            else:
                self._cores.submit(
                    self._add, f"{language.name} with the README's election and worker",
                    functools.partial(self._site.run_short_samples, language)).result()
                self.left_out.append(f"the package and other samples of {language.name}")
        return True

    def _contestants(self, languages):
        # The newest runtime stands for both. Java's oldest driver is the one that blocks.
        return [(language, driver) for language in languages for driver in self._drivers(language)
                if not driver.endswith("-oldest") or language.name == "java"]

    def _recipes(self, languages):
        count = self._options.kills or (30 if self._options.long else 6)
        self._add(f"a lock and a group under {count} kills and pauses",
                  lambda: recipes.run(self._contestants(languages), count), costs.of_process)

    def _kills(self, languages):
        chosen, count = self._contestants(languages), self._options.kills or 4
        chosen += [(language, _CONTROL) for language in languages if language.name == "python"]
        lines = []
        for driver, failure in kills.run(chosen, count):
            if driver != _CONTROL:
                lines.append(_line(f"{driver} under {count} kills and splits", failure))
            elif failure and failure.startswith(kills.MISCOUNTED):
                _say(f"control {driver}: caught, {failure}")
                lines.append(_line(f"control {driver}"))
            else:
                lines.append(_line(f"control {driver}",
                                   f"the counters did not catch it: {failure or 'all passed'}"))
        return lines

    def _bench(self, languages):
        ready = [one for one in languages if self._add(
            f"{one.name} bench prepare", functools.partial(one.run, "bench", "prepare"))]
        self._add("bench", lambda: bench.run(ready, self._options.rounds, self._options.seconds))

    def run(self):
        languages = [Language(name) for name in self._options.languages or NAMES]
        if "lint" in self._steps:
            self._add("descriptor files", lambda: run(ROOT / "client/generate.sh", "--check"))
        prepared = [self._cores.submit(self._add, f"{one.name} prepare", one.prepare)
                    for one in languages]
        with concurrent.futures.ThreadPoolExecutor(len(languages)) as pool:
            ready = [one for one, good in zip(languages, pool.map(self._test, languages, prepared))
                     if good]
        if ready and not any(map(self._drivers, ready)):
            self.lines.append(_line("--driver", "it matches no driver; the others need --long"))
        elif ready:
            if "recipes" in self._steps:
                self._recipes(ready)
            if "contention" in self._steps:
                for language, driver in self._contestants(ready):
                    self._add(f"{driver} with many transactions on one key",
                              functools.partial(contention.run, language, driver), costs.of_process)
            if "backlog" in self._steps:
                self._add("workers through a backlog, an outage, a hang and a poison record",
                          lambda: backlog.run(self._contestants(ready)), costs.of_process)
            if "timings" in self._steps:
                self._add("timings", lambda: timings.run(self._contestants(ready),
                                                         self._options.rounds), costs.of_process)
            if "kills" in self._steps:
                self._add("kills", lambda: self._kills(ready), costs.of_process)
        if ready and "bench" in self._steps:
            self._bench(ready)


def _parse():
    parser = argparse.ArgumentParser(prog="client/test.sh", description=__doc__, allow_abbrev=False)
    parser.add_argument("languages", nargs="*", metavar="LANGUAGE", help=", ".join(NAMES))
    parser.add_argument("--long", action="store_true",
                        help="adds all drivers, all installs, and all steps but timings and bench")
    parser.add_argument("--fresh", action="store_true", help="repeats steps that have passed")
    parser.add_argument("--steps", help=f"{','.join(_STEPS)}; the last two imply --long")
    parser.add_argument("--only", default="", metavar="REGEX", help="chooses scenarios or files")
    parser.add_argument("--driver", default="", metavar="REGEX", help="chooses drivers")
    parser.add_argument("--matrix", action="store_true", help="prints each scenario's outcomes")
    parser.add_argument("--kills", type=int,
                        help="of the steps kills (default: 4) and recipes (6, or 30 with --long)")
    parser.add_argument("--rounds", type=int, default=3, help="of timings and bench (default: 3)")
    parser.add_argument("--seconds", type=int, default=3, help="of each measurement (default: 3)")
    parser.add_argument("--events", type=pathlib.Path, help="also writes the results to this file")
    options = parser.parse_args()
    usual = set(_STEPS) - set(_MEASURING_STEPS) if options.long else set(_USUAL_STEPS)
    options.steps = set(options.steps.split(",")) if options.steps else usual
    for chosen, known in ((options.languages, NAMES), (options.steps, _STEPS)):
        if unknown := set(chosen) - set(known):
            parser.error(f"'{min(unknown)}' is unknown; choose from {', '.join(known)}")
    if not matrix.names(options.only):
        parser.error("--only matches no scenario; see tests/clients/scenarios")
    options.long |= bool(options.steps & set(_LONG_STEPS))
    return options


def main():
    options, began = _parse(), time.monotonic()
    os.environ["RASPUTIN_CLIENT_LONG"] = "true" if options.long else "false"
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, matrix.interrupt)
    with contextlib.ExitStack() as stack:
        suite = Suite(options, stack)
        suite.run()
    if options.matrix and suite.columns:
        print(matrix.table(dict(sorted(suite.columns.items()))))
    print(suite.costs.table())
    if options.events:
        options.events.write_text("".join(line + "\n" for line in suite.lines))
    for line in suite.lines:
        if line.startswith("skipped"):
            print(line)
    if not options.long:
        parts = [*(f"the step {step}" for step in _STEPS
                   if step not in (*options.steps, *_MEASURING_STEPS)),
                 "the installs from clones, git URLs and tags", *sorted(suite.left_out)]
        print(f"left out: {'; '.join(parts)} (client/test.sh --long runs them)")
    passed, failed = (_count(suite.lines, word) for word in ("passed", "failed"))
    print(f"clients: {passed} passed, {failed} failed in {time.monotonic() - began:.0f} s, "
          f"{len(suite.remembered)} steps remembered from earlier runs")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
