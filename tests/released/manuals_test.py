#!/usr/bin/python3
"""Runs the examples of the last release's manual with today's programs, and accounts for all."""

import collections
import pathlib
import re
import unittest

from tests.harness import network
from tests.harness.programs import RELEASE
from tests.released import manual_examples, manual_scenes
from tests.released.manual_desk import MACHINES, Desk

# Other tests run the code of these files. A block whose "PAGE LANGUAGE" has the pattern counts as
# theirs only while one of the files holds it word for word.
ELSEWHERE = (
    (r"^client/\w+/", ("tests/released/*/samples/*.txt",), "the step `install` of tests/clients"),
    (r" cpp$", ("client/examples/*.cc",), "tests/system/examples or timeseries_test"),
    (r" (cpp|python)$", ("docs/operate/install.md",), "workspace_test of tests/packaging"),
    (r"^(api/README|docs/reference/grpc)", ("docs/reference/grpc.md", "api/examples/*.go"),
     "tests/system/stubs"),
)
# These say why no test runs a block. The first pattern found in "PAGE LANGUAGE TEXT" counts.
NOT_RUN = (
    (r"^client/java/\S+ xml ",
     "It installs that release's own library by its version, and so uses nothing of today."),
    (r"^client/\w+/(?s:.*)(install|go get)",
     "It installs a library, which tests/clients does with the commands of today's README."),
    (r"pip install rasputin_server-", "It installs that release's own server by its version."),
    (r"arn:aws:|DESTINATION=s3:", "It holds settings for an account at Amazon."),
    (r"event=|^\S+ (json|text) |^\S+  (\[3 s\]|The cluster can lose|at store 1,)",
     "It shows output, and has nothing to run."),
    (r"build_programs\.sh", "It builds that release's sources."),
    (manual_examples.BEYOND_CONTROL_PLANE, "A line needs a kubelet, a registry or cert-manager."),
    (r"@rasputin//",
     "It needs a Bazel workspace of its own; the release's program.cc makes the same calls."),
    (r"package\.sh|image/build\.sh|apt install|docker |systemctl |ssh root@",
     "It changes the machine as root; tests/packaging does the like in systems of its own."),
)
# The blocks of this page wait through timeouts and pauses, so only the long tier plays them.
SLOW = "docs/reference/collections.md"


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

    def play(self, examples, scenes):
        """Returns the examples that ran."""
        results = {}
        for scene in scenes:
            with self.subTest(scene.__name__), Desk(examples, results) as desk:
                scene(desk)
        print(f"\n{len(examples)} examples, {len(results)} ran")
        for example, wrong in results.items():
            with self.subTest(str(example)):
                self.assertTrue(not wrong, f"\n{example.text}{wrong}")
        return list(results)

    def test_the_guides_print_what_they_show(self):
        guides = [one for one in manual_examples.load(RELEASE)
                  if manual_scenes.is_of_guide(one) and one.page != SLOW]
        ran = self.play(guides, [manual_scenes.guides])
        self.assertIn("docs/guide/logs.md", {one.page for one in ran})

    def test_each_example_passes_or_has_a_reason(self):
        examples = manual_examples.load(RELEASE)
        ran = self.play(examples, manual_scenes.ALL)
        others, exceptions = collections.defaultdict(list), collections.defaultdict(list)
        for example in (one for one in examples if one not in ran):
            if test := other_test(example):
                others[test].append(str(example))
            else:
                exceptions[why_not_run(example)].append(str(example))
        for test, places in others.items():
            print(f"  {len(places)} are run by {test}.\n    {' '.join(places)}")
        for why, places in exceptions.items():
            print(f"  {len(places)} did not run. {why}\n    {' '.join(places)}", flush=True)
        self.assertEqual(exceptions[None], [], "give these a scene or a reason")


if __name__ == "__main__":
    unittest.main(verbosity=2)
