"""Runs the programs of tests/clients that put a load on a cluster through a client library.

Each is a verb of its language's run.sh, and talks in lines of words.
"""

import subprocess
from typing import Iterable

import builds
from clusters import Failure, run


def _script(language: str) -> str:
    return str(builds.ROOT / "tests/clients" / language / "run.sh")


def prepare(languages: Iterable[str], verb: str) -> None:
    """Builds the programs. That may need the network, so it must precede any namespace."""
    for language in sorted(set(languages)):
        run(_script(language), verb, "prepare", timeout=None)


class LibraryProgram:
    """One process, which is killed at the end of its context."""

    def __init__(self, language: str, verb: str, *words: object) -> None:
        self.language = language
        # Linux shares the processors among sessions first. Within one, a process with hundreds of
        # threads would starve the nodes and the other clients.
        self._process = subprocess.Popen(
            [_script(language), verb, *map(str, words)], text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, start_new_session=True)

    def __enter__(self) -> "LibraryProgram":
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    def tell(self, *words: object) -> None:
        print(*words, file=self._process.stdin, flush=True)

    def hear(self) -> list[str]:
        assert self._process.stdout is not None
        line: str = self._process.stdout.readline()
        if not line:
            raise Failure(f"the program in {self.language} has ended with {self._process.wait()}")
        return line.split()
