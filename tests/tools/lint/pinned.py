"""Finds the pinned linters, and the headers that the pinned clang-tidy can read."""

import functools
import os
import pathlib
import subprocess
import sys

_THIRD_PARTY = pathlib.Path(__file__).resolve().parents[3] / "third_party"
_LOCKED = os.environ.get("RASPUTIN_TEST_TOOLS") == "locked"


@functools.cache
def _output(*command: str) -> str:
    return subprocess.check_output(command, text=True).strip()


def path(name: str) -> str:
    """Returns a file of third_party/linters.txt. The first call may install them."""
    return os.path.join(_output(f"{_THIRD_PARTY}/linters.sh"), name)


def libraries() -> pathlib.Path:
    """Returns the prefix of headers and protoc. Debian's tools bring them for any toolchain."""
    return pathlib.Path(_output("sh", "-c", "command -v g++")).parents[1] if _LOCKED \
        else pathlib.Path("/usr")


def versions() -> str:
    """Returns a text that changes with any linter or library. A lock's prefix holds its hash."""
    packages = _output("dpkg-query", "--show") if libraries() == pathlib.Path("/usr") else ""
    return " ".join([path(""), *header_flags(), packages])


def header_flags() -> list[str]:
    """Returns the flags for the headers of the libraries, and of GCC 12's standard library."""
    compiler = str(libraries() / "bin/g++")
    if _LOCKED:
        (standard,) = pathlib.Path(sys.prefix).glob("lib/gcc/*/12*/include/c++")
        folders = [standard, *standard.glob("*-linux-gnu"), libraries() / "include"]
    else:
        folders = [*libraries().glob("include/c++/12"), *libraries().glob("include/*/c++/12")]
    # The wheel has no stddef.h and the like. Those of GCC will do, except for the intrinsics.
    folders.insert(2, pathlib.Path(_output(compiler, "-print-file-name=include")))
    return ["-nostdinc++", "-U__SSE__", "-U__SSE2__", "-DGLOG_USE_GLOG_EXPORT",
            f"--sysroot={_output(compiler, '-print-sysroot') or '/'}",
            *(f"-isystem{folder}" for folder in folders)]
