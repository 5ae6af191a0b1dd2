#!/usr/bin/python3
"""Makes every problem happen on real nodes, and sees it begin and end wherever operators look.

Usage: problems_test.py [--bin DIR] [--plays NAME,...] [--texts]

`rasputin doctor`, the console and the alerts of a real Prometheus must show each problem and its
expected consequences, and nothing else. One more cluster stays healthy under load, and may report
nothing.
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import sys
import tempfile
import time
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.system.monitoring.prometheus import PROBLEM_IDS, Prometheus
from tests.system.problems import scenes
from tests.system.problems.stage import Stage
from tests.system.problems.watch import VIEWS, Watch

PARSER = argparse.ArgumentParser()
PARSER.add_argument("--bin", type=pathlib.Path, default=bin_folder())
PARSER.add_argument("--plays", default=",".join(scenes.PLAYS), help="see scenes.py")
PARSER.add_argument("--texts", action="store_true", help="prints what the doctor says")
ARGUMENTS, REST = PARSER.parse_known_args()


def perform(name, seen):
    play = scenes.PLAYS[name]
    begun = time.monotonic()
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        stage = Stage(ARGUMENTS.bin.absolute(), pathlib.Path(folder), play.base, play.node_count)
        stack.enter_context(stage)
        targets = [stage.http_address(node) for node in range(stage.count)]
        watch = Watch(stage, stack.enter_context(Prometheus(folder, targets, wait="0s")))
        try:
            play.begin(stage, watch)
            for scene in [scenes.SCENES[one] for one in play.ids] or [scenes.no_problem]:
                scene(stage, watch)
        except AssertionError as error:
            error.add_note(stage.log_tails())
            raise
        finally:
            seen.update(watch.seen)
            for one in watch.reports if ARGUMENTS.texts else []:
                print("{id}: {text}\n    {advice}\n    $ {command}".format(**one), flush=True)
    print(f"the play '{name}' took {time.monotonic() - begun:.0f} s", flush=True)


def print_table(seen):
    rows = [["problem", *VIEWS]]
    rows += [[name] + ["yes" if view in seen.get(name, ()) else "-" for view in VIEWS]
             for name in scenes.SCENES]
    for name, *cells in rows:
        print(name.ljust(25) + "".join(cell.ljust(9) for cell in cells).rstrip())


class ProblemsTest(unittest.TestCase):
    def test_every_problem_of_the_manual_and_the_alerts_has_a_scene(self):
        manual = pathlib.Path("docs/operate/troubleshooting.md").read_text()
        played = [name for play in scenes.PLAYS.values() for name in play.ids]
        self.assertCountEqual(re.findall(r"^### ([a-z-]+)$", manual, re.MULTILINE), played)
        self.assertCountEqual(PROBLEM_IDS, played)
        self.assertCountEqual(scenes.SCENES, played)

    def test_each_problem_begins_and_ends_in_all_views(self):
        network.require_own_mounts()
        names, seen = ARGUMENTS.plays.split(","), {}
        with concurrent.futures.ThreadPoolExecutor(len(names)) as threads:
            plays = {name: threads.submit(perform, name, seen) for name in names}
        print_table(seen)
        for name, play in plays.items():
            with self.subTest(name):
                play.result()
                for problem in scenes.PLAYS[name].ids:
                    self.assertEqual(seen.get(problem), set(VIEWS), problem)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2)
