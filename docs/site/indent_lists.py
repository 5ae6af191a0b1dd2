"""Adapts the numbered lists in a copy of the manual to the generator: indent_lists.py FOLDER

The pages are CommonMark, in which the paragraphs and code of a step are indented by three spaces.
Zensical needs four, and an empty line before the next step. Otherwise it runs the steps together.
"""

import pathlib
import re
import sys

# The pattern also matches code, so that what looks like a step in there is left alone.
_CODE_OR_STEP = re.compile(r"(?m)^```(?s:.*?)^```|^(?P<head>\d\. .*\n)(?P<body>(?:\n*   .*\n)*)")


def _indent(match: re.Match[str]) -> str:
    if not match["head"]:
        return match[0]
    return match["head"] + re.sub(r"(?m)^ ", "  ", match["body"]) + "\n"


def main() -> None:
    """Rewrites the pages."""
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for page in pathlib.Path(sys.argv[1]).rglob("*.md"):
        page.write_text(_CODE_OR_STEP.sub(_indent, page.read_text("utf-8")), "utf-8")


if __name__ == "__main__":
    main()
