"""Makes and applies the unified diff of one file.

A hunk may have moved, but all its lines must match exactly and its place must be unambiguous. A
fault that lands in the wrong place would be worse than a patch that fails.
"""

import dataclasses
import difflib
import pathlib
import re

PATCHES = pathlib.Path("tests/mutants/patches")
_HUNK_HEADER = re.compile(r"@@ -(\d+)(?:,\d+)? \+\d+(?:,\d+)? @@")


class PatchError(Exception):
    """A problem with a patch. The message says what to do about it."""


@dataclasses.dataclass
class Hunk:
    """One change. `start` counts from 0, and each line begins with " ", "-" or "+"."""

    start: int
    lines: list[str]

    def side(self, marks: str) -> list[str]:
        """Returns the text of the lines that begin with one of `marks`."""
        return [line[1:] for line in self.lines if line[0] in marks]


def patch_path(source: str) -> pathlib.Path:
    """Returns the path of a source's patch, relative to the root of the repository."""
    return PATCHES / f"{source}.patch"


def read_hunks(source: str) -> list[Hunk]:
    """Returns the hunks of a source's patch, or none if the source has no patch."""
    path = patch_path(source)
    if not path.exists():
        return []
    hunks: list[Hunk] = []
    for number, line in enumerate(path.read_text().splitlines(keepends=True), 1):
        if header := _HUNK_HEADER.match(line):
            hunks.append(Hunk(int(header[1]) - 1, []))
        elif hunks and line[0] in " +-\n":
            # Editors strip the space from an empty line of context.
            hunks[-1].lines.append(" \n" if line == "\n" else line)
        elif hunks:
            raise PatchError(f"{path}:{number} is not a line of a unified diff. Correct the line, "
                             "or restore the file from git.")
    if not hunks:
        raise PatchError(f"{path} has no hunk. Delete the file, or restore it from git.")
    return hunks


def apply_hunks(text: str, hunks: list[Hunk]) -> tuple[str, list[Hunk]]:
    """Returns the text with every hunk that fits applied, and the hunks that do not fit."""
    lines = text.splitlines(keepends=True)
    result: list[str] = []
    rejected = []
    done = offset = 0
    for hunk in hunks:
        old = hunk.side(" -")
        places = [at for at in range(done, len(lines)) if lines[at:at + len(old)] == old]
        if hunk.start + offset in places:
            places = [hunk.start + offset]
        if len(places) != 1:
            rejected.append(hunk)
            continue
        result += lines[done:places[0]] + hunk.side(" +")
        done, offset = places[0] + len(old), places[0] - hunk.start
    return "".join(result + lines[done:]), rejected


def patched_text(source: str) -> str:
    """Returns the text of a source with its whole patch applied, if it has one."""
    if not pathlib.Path(source).is_file():
        raise PatchError(f"{patch_path(source)} has no source {source}. Move the patch along with "
                         "the source, or delete it.")
    text, rejected = apply_hunks(pathlib.Path(source).read_text(), read_hunks(source))
    if rejected:
        raise PatchError(f"{patch_path(source)} no longer fits near line {rejected[0].start + 1}. "
                         f"Run `tests/mutants/patches.py edit {source}` and follow its advice.")
    return text


def make_diff(source: str, old: str, new: str) -> str:
    """Returns the patch that turns the text `old` into `new`. It is empty if they are equal."""
    return "".join(difflib.unified_diff(old.splitlines(keepends=True),
                                        new.splitlines(keepends=True),
                                        f"a/{source}", f"b/{source}"))
