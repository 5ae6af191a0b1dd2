#!/usr/bin/python3
"""Records the code blocks of a release's manual in its manual.json, and reads them from there.

Usage: manual_examples.py COMMIT
"""

import json
import pathlib
import re
import subprocess
import sys
import textwrap
from typing import NamedTuple

FOLDER = pathlib.Path(__file__).absolute().parent
RELEASES = [path.parent.name for path in FOLDER.glob("*/manual.json")]  # Only the last has one.
# The cases of manual_tools.py run the blocks whose labelled text has these patterns.
WITH_TOOLS = {
    "etcd": r"kube-apiserver|etcdutl|--from https://etcd1",
    "grpcurl": r"^docs/guide/grpcurl",
    "metrics": r"OTEL_|remote_(write|read):|prometheus --",
    "s3": r"rasputin backup s3://|credential_process",
    "tarball": r"tar -xf",
    "fixtures": r"rasputin\.testing|rasputintest\.",
}
# tests/packaging/kubernetes/overlays_test.py runs each block with only the first of these patterns.
FOR_KUBERNETES = r"kubectl |^(resources|components|patches):"
BEYOND_CONTROL_PLANE = r"buildah push|kubectl .*\b(exec|logs|port-forward) |cert_manager"
_PAGE = re.compile(r"README\.md|(docs|deploy)/.*\.md|"
                   r"(api|client(/(c|go|java|node|python|ruby))?)/README\.md")
_BLOCK = re.compile(r"(?m)^( *)```(\w*)\n((?s:.*?))^\1```$|(?<=\n\n)((?: {4,}\S.*\n)+)")


class Example(NamedTuple):
    """A fenced or indented block."""

    page: str
    line: int
    language: str
    text: str

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"

    def labelled(self) -> str:
        return f"{self.page} {self.language} {self.text}"


def load(commit: str) -> list[Example]:
    return [Example(*row) for row in json.loads((FOLDER / commit / "manual.json").read_text())]


def _git(*words: str) -> str:
    return subprocess.check_output(["git", *words], cwd=FOLDER, encoding="utf-8")


def _record(commit: str) -> None:
    rows = []
    paths = _git("ls-tree", "-r", "--full-tree", "--name-only", commit).splitlines()
    for page in filter(_PAGE.fullmatch, paths):
        text = _git("show", f"{commit}:{page}")
        for block in _BLOCK.finditer(text):
            rows.append(json.dumps(Example(page, text.count("\n", 0, block.start()) + 1,
                                           block[2] or "", textwrap.dedent(block[3] or block[4]))))
    (FOLDER / commit / "manual.json").write_text("[\n" + ",\n".join(rows) + "\n]\n")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    _record(sys.argv[1])
