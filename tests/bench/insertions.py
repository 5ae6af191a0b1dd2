"""Compares insertions of new keys with an older server's: alone, and while somebody follows."""

import contextlib
import itertools
import shutil
import subprocess
from typing import Iterator

from clusters import Cluster, Failure
import plain
from results import Results
from runner import LOADS, Runner
from tests.harness import nodes

_UNARY = f"{LOADS['set']} --lean-client"
_CALLS = {"insertion": _UNARY, "pipelined insertion": LOADS["pipelined set"]}
# `rasputin bench` has no subscribers for a pipeline.
_COMPANY = {"alone": _CALLS, "beside a subscriber": {"insertion": f"{_UNARY} --subscribers 1"},
            "beside a backup": _CALLS}
# Each loop begins this many keys behind the start of the last one, so all its keys are new.
_KEYS_APART = 2_000_000


@contextlib.contextmanager
def _backup(cluster: Cluster) -> Iterator[None]:
    folder = cluster.folder / "backup"
    with nodes.spawn([cluster.client, "--endpoints", ",".join(cluster.endpoints), "backup", folder,
                      "--follow"], stdout=subprocess.PIPE) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise Failure("the backup has printed no restore point")
            yield
            if process.poll() is not None:
                raise Failure(f"the backup has ended early, with {process.returncode}")
        finally:
            process.kill()
            process.wait()
            shutil.rmtree(folder, ignore_errors=True)


def measure(runner: Runner) -> None:
    # A follower's history outlasts it, so each company gets new clusters.
    for company, calls in _COMPANY.items():
        with runner.attempt(f"insertions {company}"), contextlib.ExitStack() as stack:
            sides = plain.start_sides(runner, stack, "--keys 1")
            if company == "beside a backup":
                for _, cluster in sides:
                    stack.enter_context(_backup(cluster))
            firsts = itertools.count(_KEYS_APART, _KEYS_APART)
            for call, flags in calls.items():
                for _, first in zip(runner.rounds(), firsts):
                    for side, cluster in runner.in_turn(sides):
                        runner.measure(f"{side}/{call} {company}", runner.loop, cluster,
                                       f"{flags} --distribution tail --keys {first}")


def report(results: Results) -> str:
    return plain.report(results, [f"{call} {company}" for company, calls in _COMPANY.items()
                                  for call in calls])
