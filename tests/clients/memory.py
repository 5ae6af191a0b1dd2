"""Remembers the results of a step that has passed, under a hash of all that the step reads."""

import functools
import hashlib
import os
import pathlib
import subprocess
import sys

from tests.clients import hosts
from tests.clients.languages import CACHE, ROOT, run

# Debian's packages have the compilers and libraries. The other tools may come from elsewhere.
_VERSIONS = ("dpkg-query --show; for tool in node npm java ruby python3 g++ protoc; do "
             "$tool --version; done; go version; readlink -f $(command -v mvn)")
_VARIABLES = ("RASPUTIN_CLIENT_LONG", "RASPUTIN_GO_RACE", "JAVA_HOME", "RASPUTIN_TEST_PATH")
# These are patterns of git. Every library is built from or checked against these files.
_SHARED = ("ADDRESS", "VERSION", ".clang-format", "*.proto", "client/spec",
           "tests/clients/excused.txt", "third_party/linters.txt")


@functools.cache
def _digest(path, *_stamp):
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _describe(path):
    if not path.is_file():
        return ""
    stat = path.stat()
    name = path.relative_to(ROOT) if path.is_relative_to(ROOT) else path.name
    return f"{name} {stat.st_mode & 0o100} {_digest(path, stat.st_mtime_ns, stat.st_size)}"


def _own_modules():
    """Returns the files of this process's modules: the suite, its scenarios and the harness."""
    files = {pathlib.Path(file).resolve() for module in list(sys.modules.values())
             if (file := getattr(module, "__file__", None))}
    return sorted(file for file in files if file.is_relative_to(ROOT))


class Memory:
    """Thread-safe. If it is `fresh`, it recalls nothing but still keeps new results."""

    def __init__(self, fresh):
        self._fresh = fresh
        self._folder = CACHE / "passed"
        self._folder.mkdir(parents=True, exist_ok=True)
        versions = subprocess.run(["sh", "-c", _VERSIONS], stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, check=False).stdout
        self._common = [versions, str(hosts.permitted()), *map(_describe, _own_modules()),
                        *(os.environ.get(name, "") for name in _VARIABLES)]

    def key(self, words, language, patterns=(), programs=()):
        """`words` name the step. Beyond its language, it reads `patterns` and runs `programs`."""
        listed = run("git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others",
                     "--exclude-standard", language.library, language.script.parent, *_SHARED,
                     *patterns, cwd=ROOT).split("\0")
        files = [*(ROOT / path for path in sorted(set(listed))),
                 *map(pathlib.Path, language.built), *programs]
        parts = [*words, *self._common, *map(_describe, files)]
        return hashlib.sha256("\0".join(parts).encode()).hexdigest()

    def recall(self, key):
        """Returns the lines of the results, or None."""
        file = self._folder / key
        return file.read_text().splitlines() if file.exists() and not self._fresh else None

    def keep(self, key, lines):
        draft = self._folder / f"{key}.{os.getpid()}"
        draft.write_text("".join(line + "\n" for line in lines))
        draft.replace(self._folder / key)

    def forget(self, key):
        (self._folder / key).unlink(missing_ok=True)
