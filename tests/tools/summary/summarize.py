"""Counts the test cases of the bazel runs that test.sh made and prints "N passed, N failed",
and ", N skipped" where a test said that it could not run here.

Reads, from the folder given as the only argument, pairs of files: NAME.json (bazel's build events)
and NAME.status (bazel's exit code); and NAME.steps, whose lines begin with `passed`, `failed` or
`skipped` and count as a case each. Not responsible for running anything. Single-threaded.

Invariant: the exit code is 0 if and only if every bazel run succeeded and no case failed; a failure
that has no test case of its own (a target that does not build, a crash, a timeout) counts as one.
So does a target that passes without a single case.
"""

import collections
import glob
import json
import os
import sys
import urllib.parse
import xml.etree.ElementTree


class Tally:
    """What happened: counts of cases, and a line for each failure and each skipped case."""

    def __init__(self):
        self.passed = 0
        self.failures = []
        self.skipped = []


def local_path(uri):
    """The path behind a file: URI of a build event, or None for another scheme."""
    parts = urllib.parse.urlparse(uri)
    return urllib.parse.unquote(parts.path) if parts.scheme == "file" else None


def count_cases(xml_path):
    """(Passed cases, names of failed, names and reasons of skipped cases) of a test.xml.

    Disabled cases are none of these.
    """
    passed, failed, skipped = 0, [], []
    for case in xml.etree.ElementTree.parse(xml_path).iter("testcase"):
        name = "%s.%s" % (case.get("classname", ""), case.get("name", ""))
        if case.find("failure") is not None or case.find("error") is not None:
            failed.append(name.strip("."))
        elif case.find("skipped") is not None:
            reason = case.find("skipped").get("message", "").strip().replace("\n", " ")
            skipped.append("%s: %s" % (name.strip("."), reason))
        elif case.get("status", "run") == "run":
            passed += 1
    return passed, failed, skipped


def add_test_result(tally, label, result):
    """Adds one attempt of one shard of a test to the tally. Returns how many cases it added."""
    xml_path = None
    for output in result.get("testActionOutput", []):
        if output.get("name") == "test.xml":
            xml_path = local_path(output.get("uri", ""))
    succeeded = result.get("status") in ("PASSED", "FLAKY")
    passed, failed, skipped = int(succeeded), [], []  # A test without a report is one case.
    if xml_path and os.path.exists(xml_path):
        try:
            passed, failed, skipped = count_cases(xml_path)
        except xml.etree.ElementTree.ParseError:
            passed, failed = 0, ["(unreadable test.xml)"]
    tally.passed += passed
    tally.skipped += ["%s %s" % (label, text) for text in skipped]
    if not succeeded and not failed:
        failed = ["(%s)" % result.get("status", "no status").lower()]
    tally.failures += ["%s %s" % (label, name) for name in failed]
    return passed + len(failed) + len(skipped)


def summarize_run(tally, events, status):
    """Adds one bazel run (an iterable of build events and bazel's exit code) to the tally."""
    failures_before = len(tally.failures)
    cases = collections.Counter()  # A shard may be empty, but not all shards of a target.
    for event in events:
        identity = event.get("id", {})
        if "testResult" in identity and "testResult" in event:
            label = identity["testResult"]["label"]
            cases[label] += add_test_result(tally, label, event["testResult"])
        elif "targetCompleted" in identity:
            # An aborted target has no `completed` payload at all.
            if not event.get("completed", {}).get("success", False):
                label = identity["targetCompleted"]["label"]
                tally.failures.append("%s (does not build)" % label)
    tally.failures += ["%s (ran no case)" % label for label, count in cases.items() if count == 0]
    if status != 0 and len(tally.failures) == failures_before:
        tally.failures.append("bazel (exit code %d)" % status)


def add_steps(tally, lines):
    """Adds cases that were not bazel's: lines of an outcome and a text."""
    for line in lines:
        outcome, _, text = line.strip().partition(" ")
        if outcome == "passed":
            tally.passed += 1
        elif outcome == "skipped":
            tally.skipped.append(text)
        elif outcome:
            tally.failures.append(text or outcome)


def read_events(path):
    """Yields the build events of a file of JSON lines."""
    with open(path, encoding="utf-8") as lines:
        for line in lines:
            if line.strip():
                yield json.loads(line)


def read_run(path):
    """Returns the tally of one file NAME.status or NAME.steps."""
    tally = Tally()
    stem, extension = os.path.splitext(path)
    with open(path, encoding="utf-8") as lines:
        if extension == ".steps":
            add_steps(tally, lines)
        else:
            events = read_events(stem + ".json") if os.path.exists(stem + ".json") else []
            summarize_run(tally, events, int(lines.read()))
    return tally


def describe(tally):
    return ("%d passed, %d failed" % (tally.passed, len(tally.failures)) +
            (", %d skipped" % len(tally.skipped) if tally.skipped else ""))


def main(folder):
    total = Tally()
    for path in sorted(glob.glob(folder + "/*.status") + glob.glob(folder + "/*.steps")):
        name, run = os.path.splitext(os.path.basename(path))[0], read_run(path)
        print("CASES: %s: %s" % (name, describe(run)))
        total.passed += run.passed
        total.failures += ["%s: %s" % (name, text) for text in run.failures]
        total.skipped += ["%s: %s" % (name, text) for text in run.skipped]
    for skipped in total.skipped:
        print("SKIPPED: " + skipped)
    for failure in total.failures:
        print("FAILED: " + failure)
    print(describe(total))
    return 1 if total.failures or total.passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
