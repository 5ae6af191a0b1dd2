#!/usr/bin/python3
"""Copies the manual into a folder of a package: copy_manual.py FOLDER

The files keep their paths, so that links between them and the runbooks of alerts work. The copy
also has each file that the manual links to. A link that leads further into the sources becomes
text with the path.
"""

import os
import pathlib
import re
import sys

_ROOT = pathlib.Path(__file__).resolve().parents[1]
_MANUAL = ("README.md", "CHANGELOG.md", "SECURITY.md", "docs/**/*.md")
# The pattern also matches code, so that what looks like a link in there is left alone.
_CODE_OR_LINK = re.compile(
    r"(?ms)^ *```.*?^ *```|`[^`\n]*`|!?\[(?P<text>[^][]*)\]\((?P<path>[^):#\s]+)(?:#[^)\s]*)?\)")


def _target(page: pathlib.Path, link: re.Match[str]) -> pathlib.Path:
    """Returns the page itself if the match is code."""
    return pathlib.Path(os.path.normpath(page.parent / (link["path"] or page.name)))


def _rewrite(page: pathlib.Path, shipped: set[pathlib.Path]) -> str:
    def replace(link: re.Match[str]) -> str:
        target = _target(page, link)
        # A link that is dead in the sources stays, so that the test of the packages finds it.
        if target in shipped or target.is_relative_to(_ROOT / "docs") or not target.exists():
            return link[0]
        return f"{link['text']} (`{target.relative_to(_ROOT)}` in the sources)"

    return _CODE_OR_LINK.sub(replace, page.read_text("utf-8"))


def main() -> None:
    """Writes the copy."""
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    manual = {path for pattern in _MANUAL for path in _ROOT.glob(pattern)}
    linked = {_target(page, link) for page in manual
              for link in _CODE_OR_LINK.finditer(page.read_text("utf-8"))}
    shipped = manual | {path for path in linked if path.is_file()}
    for path in shipped:
        copy = sys.argv[1] / path.relative_to(_ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(_rewrite(path, shipped).encode() if path.suffix == ".md"
                         else path.read_bytes())


if __name__ == "__main__":
    main()
