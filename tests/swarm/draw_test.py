#!/usr/bin/python3
"""The seeds reach all commands, options and dimensions, and their plans can be replayed."""

import ast
import inspect
import re
import unittest

from tests.swarm.backups import KEY, S3, TENANTS, WINDOW, FollowedBackup
from tests.swarm.clients import DRIVERS
from tests.swarm.cluster import Cluster, help_of, known_commands
from tests.swarm.draw import LOADS, draw
from tests.swarm.faults import FAULTS
from tests.swarm.operations import OPERATIONS
from tests.swarm.plan import Plan

PLANS = [draw(seed) for seed in range(1, 501)]
WORKS = [work for plan in PLANS for work in plan.loads]
EXCUSES = {
    "It only reads.": (
        "watch", "client-lease get", "log describe", "log ls", "object stat", "object ls",
        "metrics query", "metrics series", "role ls", "user ls", "token ls", "console",
        "store ok-to-stop", "subscriber ls"),
    "It calls no cluster.": (
        "help", "version", "completion bash", "completion zsh", "completion fish", "certs create",
        "certs show", "secret create", "secret ca"),
    "Each step must wait for all nodes and clients; tests/system/security does that.": (
        "certs rotate", "secret rotate"),
    "It gives up data on purpose; tests/system/backup has it.": ("collection open",),
    "It undoes what the loads have written; the careless operator does it.": ("collection swap",),
    "It joins `kv export` to `kv import`; tests/system/backup has it.": ("kv copy",),
    "The simulator has named subscribers under faults.": ("subscriber create", "subscriber remove"),
    "It needs Kubernetes; tests/packaging has it.": ("kubernetes start", "kubernetes stop"),
}
EXCUSED = {name for names in EXCUSES.values() for name in names}


def typed_by(code):
    """Returns the commands that a function or class gives to the cluster, or has others give."""
    found = set()
    for call in ast.walk(ast.parse(inspect.getsource(code))):
        if not isinstance(call, ast.Call):
            continue
        name = ast.unparse(call.func)
        if re.search(r"(^|\.|_)(ask|insist|read|undoing)$", name):
            first = call.args[name == "_undoing"]
            found.update(re.findall(r"^'(.*)'$", ast.unparse(first)))
        elif (inspect.isfunction(called := getattr(inspect.getmodule(code), name, None)) and
              called is not code):
            found |= typed_by(called)
    return found


class DrawTest(unittest.TestCase):
    def test_every_command_is_either_drawn_or_excused(self):
        drawn = {Cluster, FollowedBackup, *(LOADS[work.kind] for work in WORKS),
                 *((FAULTS | OPERATIONS)[event.kind].play
                   for plan in PLANS for event in plan.faults + plan.operations)}
        typed = set().union(*map(typed_by, drawn))
        self.assertEqual(known_commands(), typed | EXCUSED,
                         "give a new command to an operation in operations.py, or excuse it here")
        self.assertEqual(typed & EXCUSED, set())

    def test_every_option_of_a_collection_is_drawn(self):
        known = {name for verb in ("create", "update") for name in re.findall(
            r"^  --([a-z-]+)", help_of("collection", verb).split("Flags of every")[0], re.M)}
        self.assertEqual(known - {"yes"}, {name for work in WORKS for name in work.options},
                         "list a new option in options.py")

    def test_every_kind_is_drawn_and_left_out_by_most_seeds(self):
        for name in (*LOADS, *FAULTS, *OPERATIONS):
            seeds = sum(any(one.kind == name for one in plan.loads + plan.faults + plan.operations)
                        for plan in PLANS)
            self.assertTrue(10 <= seeds <= 0.6 * len(PLANS), f"{name} is in {seeds} plans")

    def test_shapes_and_loads_reach_their_extremes(self):
        self.assertEqual({plan.shape.nodes for plan in PLANS}, set(range(1, 8)))
        for field in ("hosts", "zones", "tls", "memory_mib", "disk_mib", "mixed", "has_disk_each"):
            self.assertGreater(len({getattr(plan.shape, field) for plan in PLANS}), 1, field)
        self.assertEqual({count for plan in PLANS for count in plan.shape.stores}, {1, 2, 3})
        self.assertEqual({work.library for work in WORKS}, set(DRIVERS))
        self.assertLessEqual({1, 1000}, {work.clients for work in WORKS})
        self.assertLessEqual({8, 4_000_000}, {work.value_bytes for work in WORKS})

    def test_backups_and_zones_are_drawn_in_all_their_forms(self):
        levels = {one.level for plan in PLANS for one in plan.operations if one.kind == "follow"}
        self.assertEqual(levels, set(range((WINDOW | KEY | S3 | TENANTS) + 1)))
        self.assertEqual({work.options.get("prefer-leaders", "none") for work in WORKS},
                         {"none", "zone=z0", "zone=z1", "zone=z2"})

    def test_a_mixed_cluster_gets_no_load_that_the_last_release_refuses(self):
        self.assertEqual({work.kind for plan in PLANS if plan.shape.mixed for work in plan.loads},
                         {name for name, load in LOADS.items() if not load.needs_new_nodes})

    def test_up_to_two_faults_overlap(self):
        self.assertEqual({sum(other.at <= one.at <= other.at + other.seconds
                              for other in plan.faults)
                          for plan in PLANS for one in plan.faults}, {1, 2})

    def test_a_plan_comes_back_from_its_seed_and_from_its_file(self):
        for plan in PLANS[:20]:
            self.assertEqual(draw(plan.seed), plan)
            self.assertEqual(Plan.from_json(plan.to_json()), plan)

    def test_a_part_of_a_plan_keeps_its_lines(self):
        plan = PLANS[0]
        numbers = (1, plan.faults[-1].number, plan.operations[2].number)
        lines = str(plan).splitlines()
        self.assertEqual(str(plan.part(numbers)).splitlines(), [lines[n] for n in (0, *numbers)])


if __name__ == "__main__":
    unittest.main()
