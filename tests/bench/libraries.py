#!/usr/bin/python3
"""Measures the time that the libraries for Python and Node take for gets of keys and for objects.

    tests/bench/libraries.py bazel-bin

Today's libraries and those of the last release take turns at one cluster of three nodes. Each cell
is the median of the rounds, and each ratio is taken within a round. Python uses asyncio.

Keys are random among 10,000 with values of 100 bytes. A pipeline has 1,024 gets under way. Objects
are put from memory and got into memory, one at a time, and Go's library of today does the same.
"""

import argparse
import collections
import contextlib
import pathlib
import tempfile
from typing import NamedTuple

import builds
import clusters
import library_programs
import results
from library_programs import LibraryProgram

from tests.harness.programs import RELEASE

_LANGUAGES = ("python", "node")
_TODAY = "today"
_KEYS = 10_000


class Load(NamedTuple):
    """A program takes the last three in a line, and answers its processor time and the duration."""

    title: str
    verb: str
    size: int  # This is the number of gets under way, or the bytes of the object.
    repeats: int


_PIPELINE = Load("pipeline", "pipeline", 1024, 30_000)
_GETS = (_PIPELINE, Load("1 at a time", "single", 1, 500), Load("8 at a time", "single", 8, 800),
         Load("64 at a time", "single", 64, 4000))
_OBJECTS = tuple(
    Load(f"{verb} of {name}", verb, size, repeats)
    for name, size, repeats in (("4 KiB", 4 << 10, 150), ("1 MiB", 1 << 20, 12),
                                ("32 MiB", 32 << 20, 1))
    for verb in ("put", "get"))

# The key is a language, a version and a load. The values are microseconds for one operation.
Times = dict[tuple[str, str, Load], results.Series]


def _fill(cluster: clusters.Rasputin) -> None:
    rows = cluster.folder / "rows.csv"
    rows.write_text("key,value\n" + "".join(f"bench/{n:06},{'v' * 100}\n" for n in range(_KEYS)))
    cluster.cli("kv", "import", rows)
    cluster.cli("collection", "create", "objects", "--type=object")


def _released_libraries(folder: pathlib.Path) -> pathlib.Path:
    archive = folder / "released.tar"
    clusters.run("git", "-C", builds.ROOT, "archive", "-o", archive, RELEASE, "client/python",
                 "client/node")
    clusters.run("tar", "-C", folder, "-xf", archive)
    return folder / "client"


def _measure(programs: dict[tuple[str, str], LibraryProgram], loads: tuple[Load, ...],
             rounds: int) -> tuple[Times, Times]:
    """Returns the processor times and the durations. A first round only warms up."""
    spent: Times = collections.defaultdict(dict)
    lasted: Times = collections.defaultdict(dict)
    for number in range(rounds + 1):
        for load in loads:
            for (language, version), program in sorted(programs.items(), reverse=number % 2 == 1):
                if language == "go" and load in _GETS:
                    continue
                program.tell(*load[1:])
                for times, seconds in zip((spent, lasted), program.hear()):
                    if number > 0:
                        times[language, version, load][number] = float(seconds) * 1e6 / load.repeats
    return spent, lasted


def _table(title: str, times: Times, loads: tuple[Load, ...], base: str) -> str:
    rows = []
    for language in (*_LANGUAGES, "go"):
        for load in loads:
            if (language, _TODAY, load) not in times:
                continue
            cells = []
            for version in (RELEASE, _TODAY):
                own = times[language, version, load]
                other = (language, version, _PIPELINE) if load in _GETS else ("go", _TODAY, load)
                cells += [results.cell(own), results.cell(results.ratio(own, times[other]))]
            rows.append([f"{language}, {load.title}", *cells])
    return results.table([title, RELEASE, f"over {base}", _TODAY, f"over {base}"], rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("programs", type=pathlib.Path, help="has rasputind and rasputin")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=("keys", "objects"))
    parser.add_argument("--folder", type=pathlib.Path, help="gets the data of the nodes")
    options = parser.parse_args()
    keys, objects = options.only != "objects", options.only != "keys"
    library_programs.prepare([*_LANGUAGES, "go"] if objects else _LANGUAGES, "speed")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
        cluster = stack.enter_context(clusters.Rasputin(options.programs, folder))
        _fill(cluster)
        endpoints = ",".join(cluster.endpoints)
        versions = {RELEASE: _released_libraries(folder), _TODAY: builds.ROOT / "client"}
        programs = {
            (language, name): stack.enter_context(
                LibraryProgram(language, "speed", endpoints, path))
            for language in _LANGUAGES for name, path in versions.items()}
        if keys:
            spent, lasted = _measure(programs, _GETS, options.rounds)
            print(_table("processor time of a get, µs", spent, _GETS, "the pipeline"))
            print(_table("duration for each get, µs", lasted, _GETS, "the pipeline"), flush=True)
        if objects:
            programs["go", _TODAY] = stack.enter_context(LibraryProgram("go", "speed", endpoints))
            spent, lasted = _measure(programs, _OBJECTS, options.rounds)
            print(_table("processor time, µs", spent, _OBJECTS, "Go"))
            print(_table("duration, µs", lasted, _OBJECTS, "Go"))


if __name__ == "__main__":
    main()
