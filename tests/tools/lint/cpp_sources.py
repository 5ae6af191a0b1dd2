"""Reads C++ files as text: what they include, and which names are local to them.

It relies on the layout of clang-format. It is no parser, so a caller must survive a wrong answer.
"""

import functools
import os
import pathlib
import re

_UNNAMED_NAMESPACE = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.MULTILINE | re.DOTALL)
_TYPE = re.compile(r"(?:class|struct|union|enum class|enum|using) ([A-Z]\w*)\b(?!::)")
_FUNCTION_OR_CONSTANT = re.compile(r"(?:[\w:*&]+ )*?(k[A-Z]\w*|[A-Z]\w*[a-z]\w*)(?:[(\[{;]| =)")


class Sources:
    """The files below one root. Each is read once."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.text = functools.cache(self._text)
        self.includes = functools.cache(self._includes)
        self._own_includes = functools.cache(self._find_own_includes)

    def _text(self, path: str) -> str:
        return (self.root / path).read_text("utf-8")

    def _includes(self, path: str) -> list[str]:
        return re.findall(r'^#include ["<](.*?)[">]', self.text(path), re.MULTILINE)

    def _find_own_includes(self, path: str) -> list[str]:
        found = []
        for name in self.includes(path):
            places = (name, os.path.join(os.path.dirname(path), name), f"client/c/include/{name}")
            found += [os.path.normpath(one) for one in places if (self.root / one).is_file()][:1]
        return found

    def closure(self, path: str) -> set[str]:
        """Returns a file and all files of the project that it includes, directly or not."""
        seen, waiting = {path}, [path]
        while waiting:
            fresh = set(self._own_includes(waiting.pop())) - seen
            seen |= fresh
            waiting += fresh
        return seen

    def outermost(self, paths: list[str]) -> list[str]:
        """Returns the sources, and those headers that none of the other files includes."""
        included = {header for path in paths for header in self._own_includes(path)}
        return [path for path in paths if path not in included]


def _local_names(text: str) -> set[str]:
    names = set()
    for block in _UNNAMED_NAMESPACE.findall(text):
        for line in re.findall(r"^\w.*", block, re.MULTILINE):
            while (shorter := re.sub(r"<[^<>]*>", "", line)) != line:
                line = shorter
            if declared := _TYPE.match(line) or _FUNCTION_OR_CONSTANT.match(line):
                names.add(declared[1])
    return names


def rename_locals(text: str, suffix: str) -> str:
    """Appends a suffix to main, to aliases of namespaces, and to names in unnamed namespaces."""
    # A name that also follows a class or an object may mean two things, so it stays.
    names = _local_names(text) - set(re.findall(r"(?:\.|->|::)(\w+)", text))
    patterns = [r"main(?=\()", *(rf"{name}\b" for name in sorted(names))]
    for alias in re.findall(r"^namespace (\w+) =", text, re.MULTILINE):
        patterns += [rf"(?<=namespace ){alias}(?= =)", rf"{alias}(?=::)"]
    return re.sub(rf"(?<![\w:])(?:{'|'.join(patterns)})", rf"\g<0>{suffix}", text)
