#!/usr/bin/python3
"""Runs the usual linter of each language on the files that are new since version 0.1.0.

Older files are left as they are, also after a move. Types are checked in source code, not in tests.
clang-tidy needs a quarter of an hour for all files, and go vet compiles all that a module imports.
So without arguments, these two leave out what is as it was in a commit that passed as a whole. The
exit code is 1 if there is a finding.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
from typing import Callable, NamedTuple

import clang_tidy
import new_files
import pinned

_FIRST_RELEASE = "fef9d64"
# The linters found nothing in this commit. After --all has passed, name that later commit here.
_CLEAN_COMMIT = "c2663727"
_CPP = (".h", ".hpp", ".cc")
# After a change of one of these, a clean file may have findings.
_CPP_RULES = {".clang-tidy", "third_party/linters.txt", "tests/tools/lint/clang_tidy.py"}
# The files of released versions are never edited.
_FROZEN = re.compile(r"tests/released/[0-9a-f]{7}/")
# Its modules import each other by their paths from the root, and all others as siblings.
_SWARM = "tests/swarm/"
# These folders below tests/ hold tools, which count as source code.
_TOOLS = ("tests/tools/lint/", "tests/mutants/", "tests/tools/tidy/", _SWARM)
# These libraries check their types with their own dependencies, in a step of tests/clients.
_LIBRARIES = ("client/go/", "client/node/", "client/python/", "tests/clients/")

Check = Callable[[str, list[str]], str]


class Linter(NamedTuple):
    name: str
    suffixes: tuple[str, ...]
    check: Check  # It takes the root and the files, and returns the findings.
    checks_tests: bool = True
    exempt: tuple[str, ...] = ()


def _command(*words: str) -> Check:
    def check(root: str, paths: list[str]) -> str:
        run = subprocess.run([*words, *paths], cwd=root, check=False, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return run.stdout or (f"{words[0]} ended with {run.returncode}\n" if run.returncode else "")
    return check


def _pinned(name: str, *words: str) -> Check:
    return lambda root, paths: _command(pinned.path(name), *words)(root, paths)


def _mypy(root: str, paths: list[str]) -> str:
    words = ("mypy", "--strict", "--python-version=3.11", "--no-error-summary",
             "--follow-imports=silent", "--ignore-missing-imports", "--allow-untyped-calls",
             "--cache-dir=/dev/null")
    groups = (([path for path in paths if not path.startswith(_SWARM)], ()),
              ([path for path in paths if path.startswith(_SWARM)], ("--explicit-package-bases",)))
    return "".join(_pinned(*words, *flags)(root, some) for some, flags in groups if some)


def _go_vet(root: str, modules: list[str]) -> str:
    """Vets each Go module through its run.sh, which first generates the stubs that it imports."""
    runs = [subprocess.run([os.path.join(root, os.path.dirname(module), "run.sh"), "--vet"],
                           check=False, capture_output=True, text=True) for module in modules]
    return "".join(f"{run.args[0]}: {run.stdout}{run.stderr}" for run in runs if run.returncode)


def _biome(root: str, paths: list[str]) -> str:
    """Lints with the linter and the rules of the Node library, which its run.sh installs."""
    run = subprocess.run([os.path.join(root, "tests/clients/node/run.sh"), "tools"], check=False,
                         capture_output=True, text=True)
    if run.returncode == 0:
        run = subprocess.run([os.path.join(run.stdout.strip(), "biome"), "lint", "--colors=off",
                              "--error-on-warnings", "--config-path=client/node/biome.json",
                              *paths], cwd=root, check=False, capture_output=True, text=True)
    return f"{run.args[0]} failed:\n{run.stdout}{run.stderr}" if run.returncode else ""


LINTERS = (
    Linter("shellcheck", (".sh", ".bash"), _pinned("shellcheck", "--format=gcc", "-x")),
    # E402 is off because tests extend sys.path before they import from other folders.
    Linter("flake8", (".py",), _pinned("flake8", "--max-line-length=100", "--extend-ignore=E402")),
    Linter("mypy", (".py",), _mypy, checks_tests=False, exempt=_LIBRARIES),
    Linter("gofmt", (".go",), _command("gofmt", "-d")),
    # The modules of third_party only pin versions, and have no code to vet. Vetting
    # tests/prometheus would compile Prometheus, so its step of the long runs does that.
    Linter("go vet", (".mod",), _go_vet,
           exempt=(*_LIBRARIES, "third_party/", "tests/prometheus/")),
    Linter("biome", (".js",), _biome, exempt=_LIBRARIES),
    Linter("clang-tidy", _CPP, clang_tidy.check),
)


def _suffix(root: str, path: str) -> str:
    """Returns the suffix of a file. A shell script counts as ".sh" whatever its name is."""
    with open(os.path.join(root, path), "rb") as file:
        is_script = re.match(rb"#!.*\b(ba)?sh\b", file.readline(100))
    return ".sh" if is_script else os.path.splitext(path)[1]


def _is_test(path: str) -> bool:
    return "_test." in path or (path.startswith("tests/") and not path.startswith(_TOOLS))


def without_clean(root: str, paths: list[str], clean_commit: str) -> list[str]:
    if not new_files.has_commit(root, clean_commit):
        return paths
    changed = new_files.changed_since(root, clean_commit)
    if changed & _CPP_RULES:
        return paths

    def is_needed(path: str) -> bool:
        if path.endswith("/go.mod"):
            return any(one.startswith(path.removesuffix("go.mod")) for one in changed)
        return path in changed or not path.endswith(_CPP)

    return list(filter(is_needed, paths))


def lint(root: str, paths: list[str]) -> list[str]:
    """Prints the findings. Returns a line for each linter that begins with passed or failed."""
    results = []
    for linter in LINTERS:
        own = [path for path in paths if _suffix(root, path) in linter.suffixes
               and (linter.checks_tests or not _is_test(path))
               and not path.startswith(linter.exempt)]
        if not own:
            continue
        try:
            findings = linter.check(root, own)
        except FileNotFoundError as error:
            findings = f"{error.filename} is missing: run third_party/install.sh test go\n"
        print(findings, end="", flush=True)
        results.append(f"{'failed' if findings else 'passed'} {linter.name} on {len(own)} files")
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", nargs="*", help="check only the paths that begin like this")
    parser.add_argument("--changed", action="store_true", help="check only the files that differ "
                        "from the upstream branch, or from HEAD if there is none")
    parser.add_argument("--all", action="store_true", help="check all new files")
    parser.add_argument("--events", type=pathlib.Path, help="also write the results to this file")
    options = parser.parse_args()
    root = str(pathlib.Path(__file__).resolve().parents[3])
    if new_files.has_commit(root, _FIRST_RELEASE):
        paths = [path for path in new_files.new_files(root, _FIRST_RELEASE)
                 if path.startswith(tuple(options.prefix) or "") and not _FROZEN.match(path)]
        if options.changed:
            changed = sorted(new_files.changed_files(root).intersection(paths))
            print(f"left out: the linters on {len(paths) - len(changed)} unchanged files")
            paths = changed
        elif not options.all and not options.prefix:
            needed = without_clean(root, paths, _CLEAN_COMMIT)
            print(f"left out: clang-tidy and go vet on {len(paths) - len(needed)} files that "
                  f"passed in {_CLEAN_COMMIT}")
            paths = needed
        results = lint(root, paths)
    else:
        results = [f"skipped the linters need commit {_FIRST_RELEASE}: run git fetch --unshallow"]
    for result in results:
        print("lint: " + result)
    if options.events:
        options.events.write_text("".join(result + "\n" for result in results))
    return int(any(result.startswith("failed") for result in results))


if __name__ == "__main__":
    sys.exit(main())
