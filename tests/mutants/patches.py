#!/usr/bin/python3 -B
"""Edits and checks the patches that hold the mutants.

SOURCE is a path from the root of the repository, such as consensus/core/voter.cc. No command
changes the source itself.
"""

import argparse
import os
import pathlib
import re
import sys

import unified_diff
from unified_diff import PATCHES, PatchError

_LIST = pathlib.Path("tests/mutants/list.cc")
_PRODUCT_FOLDERS = ("api", "client", "consensus", "kv", "range", "server")
_REJECTED = "#error Make the following changes above, then delete this line and the rest.\n"


def patched_sources() -> list[str]:
    """Returns the sources that have a patch."""
    return sorted(str(path.relative_to(PATCHES).with_suffix(""))
                  for path in PATCHES.rglob("*.patch"))


def listed_mutants() -> dict[str, str]:
    """Returns what each mutant of list.cc breaks, by its number."""
    table = _LIST.read_text().partition("kMutants[] = {")[2].partition("\n};")[0]
    return dict(re.findall(r'\{(\d+),\s+"((?:\\.|[^"\\])*)"', table))


def switches() -> dict[str, set[str]]:
    """Returns the sources whose patches call IsOn(), by the argument of the call."""
    found: dict[str, set[str]] = {}
    for source in patched_sources():
        added = "".join(line for hunk in unified_diff.read_hunks(source) for line in hunk.side("+"))
        for argument in re.findall(r"\bIsOn\(\s*([^)]*)\)", re.sub(r"//.*", "", added)):
            found.setdefault(argument, set()).add(source)
    return found


def check() -> None:
    """Checks that all patches fit and agree with list.cc, and that the product has no switch."""
    problems = []
    for source in patched_sources():
        try:
            unified_diff.patched_text(source)
        except PatchError as error:
            problems.append(str(error))
    listed, switched = listed_mutants(), switches()
    for number in sorted(listed.keys() - switched.keys(), key=int):
        problems.append(f"Mutant {number} has no switch. Add mutants::IsOn({number}) to a patch, "
                        f"or remove the mutant from {_LIST}.")
    for argument in sorted(switched.keys() - listed.keys()):
        problems.append(f"IsOn({argument}) in the patch of {min(switched[argument])} is not "
                        f"listed. Pass a literal number and add it to {_LIST}.")
    for folder in _PRODUCT_FOLDERS:
        for path in sorted(pathlib.Path(folder).rglob("*")):
            if path.suffix in (".cc", ".h") and re.search(r"(?i)mutants(::|\.h)", path.read_text()):
                problems.append(f"{path} uses a mutant's switch. Move the fault into a patch with "
                                f"`tests/mutants/patches.py edit {path}`.")
    if problems:
        raise PatchError("\n".join(problems))
    print(f"{len(patched_sources())} patches fit and hold {len(listed)} mutants.")


def print_list() -> None:
    """Prints each mutant with the sources whose patches hold its switches."""
    switched = switches()
    for number, breaks in listed_mutants().items():
        print(f"{number:>3} {breaks}: {', '.join(sorted(switched.get(number, ())))}")


def edit(source: str) -> None:
    """Writes a patched working copy of SOURCE next to its patch."""
    copy = PATCHES / source
    if copy.exists():
        raise PatchError(f"{copy} is already being edited. Run `tests/mutants/patches.py save "
                         f"{source}`, or delete the copy to start again.")
    original = pathlib.Path(source).read_text()
    text, rejected = unified_diff.apply_hunks(original, unified_diff.read_hunks(source))
    if rejected:
        text += _REJECTED + "\n".join("".join(hunk.lines) for hunk in rejected)
        print("The hunks that no longer fit are at the end of the copy. Work them in.")
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(text)
    # The source may change before `save`. A diff against the new text would undo that change.
    (PATCHES / f"{source}.base").write_text(original)
    print(f"Edit {copy}, then run `tests/mutants/patches.py save {source}`.")


def save(source: str) -> None:
    """Turns the working copy of SOURCE into its patch and deletes the copy."""
    copy, base = PATCHES / source, PATCHES / f"{source}.base"
    if not copy.exists() or not base.exists():
        raise PatchError(f"There is no working copy. Run `tests/mutants/patches.py edit {source}`.")
    text = copy.read_text().rstrip("\n") + "\n"
    if _REJECTED in text:
        raise PatchError(f"{copy} still ends with hunks that did not fit. Work them in first.")
    patch = unified_diff.patch_path(source)
    if diff := unified_diff.make_diff(source, base.read_text(), text):
        patch.write_text(diff)
        print(f"Wrote {patch}.")
    else:
        patch.unlink(missing_ok=True)
        print(f"The copy equals {source}, which now has no patch.")
    copy.unlink()
    base.unlink()


def source_path(argument: str) -> str:
    """Returns a SOURCE argument as a normalised path inside the repository."""
    path = os.path.relpath(argument)
    if path.startswith("..") or not path.endswith((".cc", ".h")) or not os.path.isfile(path):
        raise PatchError(f"{argument} is not a source. Name a .cc or .h file by its path from the "
                         "root of the repository.")
    return path


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    for name, run in (("check", check), ("list", print_list), ("edit", edit), ("save", save)):
        command = commands.add_parser(name, help=run.__doc__)
        command.set_defaults(run=run, sources=[])
        if name in ("edit", "save"):
            command.add_argument("sources", nargs=1, metavar="SOURCE")
    arguments = parser.parse_args()
    os.chdir(pathlib.Path(__file__).resolve().parents[2])
    try:
        arguments.run(*map(source_path, arguments.sources))
    except PatchError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
