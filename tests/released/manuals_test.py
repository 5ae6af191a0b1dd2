#!/usr/bin/python3
"""Runs the examples of each release's own manual with today's programs, and accounts for all."""

import collections
import pathlib
import re
import unittest

from tests.harness import network
from tests.released import manual_examples, manual_scenes
from tests.released.manual_desk import MACHINES, Desk
from tests.released.manual_examples import RELEASES

# Other tests run the code of these files. A block whose "PAGE LANGUAGE" has the pattern counts as
# theirs only while one of the files holds it word for word.
ELSEWHERE = (
    (r"^client/\w+/", ("tests/released/*/samples/*.txt", "tests/released/fragments/*.txt"),
     "the step `install` of tests/clients"),
    (r" cpp$", ("client/examples/*.cc",), "tests/system/examples or timeseries_test"),
    (r" (cpp|python)$", ("docs/operate/install.md",), "workspace_test of tests/packaging"),
    (r"^(api/README|docs/reference/grpc)", ("docs/reference/grpc.md", "api/examples/*.go"),
     "tests/system/stubs"),
)
# These say why no test runs a block. The first pattern found in "PAGE LANGUAGE TEXT" counts.
NOT_RUN = (
    (r"^client/\w+/(?!.*package\.sh)(?s:.*)(rasputin\.git.*v0\.2\.0|v0\.2\.0 https|<version>)",
     "It installs that release's own library by its version, and so uses nothing of today."),
    (r"^client/\w+/(?s:.*)(install|go get)",
     "It installs a library, which tests/clients does with the commands of today's README."),
    (r"ofMillis\(200\)", "Its first call has 200 ms, so it depends on the machine's speed."),
    (r"pip install rasputin_server-", "It installs that release's own server by its version."),
    (r"arn:aws:|DESTINATION=s3:", "It holds settings for an account at Amazon."),
    (r"event=|^\S+ (json|text) |^\S+  (\[3 s\]|The cluster can lose|at store 1,)",
     "It shows output, and has nothing to run."),
    (r"toolchain\.sh install", "It builds that release's sources."),
    (manual_examples.BEYOND_CONTROL_PLANE, "A line needs a kubelet, a registry or cert-manager."),
    (r"^\S+ cpp |@rasputin//",
     "It needs a Bazel workspace of its own; the release's program.cc makes the same calls."),
    (r"tests/|test\.sh", "It runs the tests or benchmarks of that release's sources."),
    (r"package\.sh|image/build\.sh|apt install|docker |systemctl |ssh root@",
     "It changes the machine as root; tests/packaging does the like in systems of its own."),
    (r"pkill ", "It signals every rasputind of the machine."),
)
# These pass only with a change. Each has its reason, and pairs of the text then and now.
CHANGED = {
    "8a8308a LOGS.md:85": (
        "The table of groups has two more columns at its end, as the manual of 0.3.0 shows.",
        ("MEMBER\n", "MEMBER EXPIRING LOST\n"), (" -\n", " - 0 0\n")),
    "8a8308a TIMESERIES.md:7": (
        "Relative buckets give other estimates, within the error that is shown.",
        ("501.7  991.3", "497.7  992.3")),
    "8a8308a TIMESERIES.md:38": (
        "Standard error may carry a note that the span was widened.",
        ("--quantile 0.5\n", "--quantile 0.5 2>/dev/null\n")),
}
# This block of a guide waits through the pauses of a partition, so only the long tier plays it.
SLOW = "def ship_or_set_aside"


def setUpModule():
    network.require_own_names(MACHINES.items())
    network.NameServer()


def other_test(example):
    if re.search("|".join(manual_examples.WITH_TOOLS.values()), example.labelled()):
        return "manual_tools.py"
    if (re.search(manual_examples.FOR_KUBERNETES, example.text) and
            not re.search(manual_examples.BEYOND_CONTROL_PLANE, example.text)):
        return "overlays_test of tests/packaging"
    wanted = "".join(example.text.split())
    for pattern, files, test in ELSEWHERE:
        if re.search(pattern, f"{example.page} {example.language}") and any(
                wanted in "".join(path.read_text("utf-8").split())
                for name in files for path in pathlib.Path().glob(name)):
            return test
    return None


def why_not_run(example):
    return next((why for pattern, why in NOT_RUN if re.search(pattern, example.labelled())), None)


class ManualsTest(unittest.TestCase):

    def play(self, commit, examples, scenes):
        """Returns the examples that ran, and the others."""
        examples, results, changed = list(examples), {}, {}
        for index, example in enumerate(examples):
            if change := CHANGED.get(f"{commit} {example}"):
                for old, new in change[1:]:
                    example = example._replace(text=example.text.replace(old, new))
                examples[index], changed[example] = example, change[0]
        for scene in scenes:
            with self.subTest(f"{commit} {scene.__name__}"), Desk(examples, results) as desk:
                scene(desk)
        passed = [one for one, wrong in results.items() if not wrong and one not in changed]
        print(f"\n{commit}: {len(examples)} examples, {len(results)} ran, {len(passed)} passed")
        for example, wrong in results.items():
            if example in changed:
                print(f"  {example} ran with a change. {changed[example]}")
            with self.subTest(f"{commit} {example}"):
                self.assertTrue(not wrong, f"\n{example.text}{wrong}")
        return list(results), [one for one in examples if one not in results]

    def test_the_guides_print_what_they_show(self):
        """The blocks of a page build on each other, so it is played whole if any is new."""
        texts, pages = set(), set()
        guides = {commit: [one for one in manual_examples.load(commit)
                           if manual_scenes.is_of_guide(one) and SLOW not in one.text]
                  for commit in RELEASES}
        for commit, examples in sorted(guides.items(), key=lambda pair: -len(pair[1])):
            if new := {one.page for one in examples if one.text not in texts}:
                ran, _ = self.play(commit, [one for one in examples if one.page in new],
                                   [manual_scenes.guides])
                texts.update(one.text for one in ran)
                pages.update(one.page for one in ran)
        self.assertLessEqual({"LOGS.md", "docs/guide/logs.md"}, pages)

    def test_each_example_passes_or_has_a_reason(self):
        self.assertGreaterEqual(len(RELEASES), 4)
        for commit in RELEASES:
            others, exceptions = collections.defaultdict(list), collections.defaultdict(list)
            for example in self.play(commit, manual_examples.load(commit), manual_scenes.ALL)[1]:
                if test := other_test(example):
                    others[test].append(str(example))
                else:
                    exceptions[why_not_run(example)].append(str(example))
            for test, places in others.items():
                print(f"  {len(places)} are run by {test}.\n    {' '.join(places)}")
            for why, places in exceptions.items():
                print(f"  {len(places)} did not run. {why}\n    {' '.join(places)}", flush=True)
            with self.subTest(commit):
                self.assertEqual(exceptions[None], [], "give these a scene or a reason")


if __name__ == "__main__":
    unittest.main(verbosity=2)
