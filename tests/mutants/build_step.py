#!/usr/bin/env python3
"""The two build actions of defs.bzl. Bazel runs them in the root of the workspace."""

import argparse
import pathlib
import re
import sys

sys.dont_write_bytecode = True
import unified_diff  # noqa: E402

_INCLUDE = re.compile(r'^#include "([^"]+)"', re.MULTILINE)


def copy(folder: pathlib.Path, sources: list[str]) -> None:
    """Writes patched copies below `folder`. The copies include each other, not the originals."""
    def redirect(include: re.Match[str]) -> str:
        return f'#include "{folder / include[1]}"' if include[1] in sources else include[0]

    for source in sources:
        (folder / source).parent.mkdir(parents=True, exist_ok=True)
        (folder / source).write_text(_INCLUDE.sub(redirect, unified_diff.patched_text(source)))


def check_includes(headers: list[str], files: list[str]) -> None:
    """Fails if one of `files` includes the original of one of the patched `headers`."""
    for file in files:
        for header in _INCLUDE.findall(pathlib.Path(file).read_text()):
            if header in headers:
                raise unified_diff.PatchError(
                    f"{file} includes the unpatched {header}, so one program would have two "
                    "definitions of its classes. Include it only from .cc files and patched "
                    "headers of its folder and subfolders, or move the fault into the "
                    "patch of a .cc file.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    copying = commands.add_parser("copy")
    copying.add_argument("folder", type=pathlib.Path)
    copying.add_argument("sources", nargs="+")
    checking = commands.add_parser("check-includes")
    checking.add_argument("stamp", type=pathlib.Path)
    checking.add_argument("--headers", nargs="*", default=[])
    checking.add_argument("--files", nargs="*", default=[])
    arguments = parser.parse_args()
    try:
        if arguments.command == "copy":
            copy(arguments.folder, arguments.sources)
        else:
            check_includes(arguments.headers, arguments.files)
            arguments.stamp.touch()
    except unified_diff.PatchError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
