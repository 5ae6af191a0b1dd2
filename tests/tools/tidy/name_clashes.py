"""Finds names whose meaning depends on how files are compiled together or linked.

Neither compiler nor linker reports these. Of two classes or inline values with one name, the linker
keeps parts of either. And in a joined translation unit, a local name of one source can hide or
overload what a later source means. The functions are pure.
"""

import collections
import functools
import os
import re
from typing import Any, Iterator, Optional

from declarations import Declaration, declarations
from source_file import Finding, SourceFile

_TABLE = "third_party/cc/units/table.bzl"
_INCLUDE = re.compile(r'^#include "(.*)"', re.MULTILINE)
# No program links two of these folders.
_OWN_PROGRAM = re.compile(r"tests/(clients|released)/\w+/|")


class _Tree:
    """The C++ files with their declarations, headers and translation units."""

    def __init__(self, sources: list[SourceFile]) -> None:
        self._texts: dict[str, str] = {source.path: source.text for source in sources}
        self.declared = {source.path: list(declarations(source.text))
                         for source in sources if source.language == "c++"}
        table: dict[str, Any] = {"UNITS": {}}
        exec(self._texts.get(_TABLE, ""), table)
        self._units: dict[str, str] = {
            label[2:].partition(":")[0]: name
            for name, unit in table["UNITS"].items() for label in unit["folders"]}
        self._includes = functools.cache(lambda path: _INCLUDE.findall(self._texts[path]))

    def headers(self, paths: list[str]) -> set[str]:
        """Returns all that these files include, directly or not."""
        seen: set[str] = set()
        waiting = list(paths)
        while waiting:
            fresh = {one for one in self._includes(waiting.pop()) if one in self.declared} - seen
            seen |= fresh
            waiting += fresh
        return seen

    def unit(self, path: str) -> Optional[str]:
        """Names the unit into which a source or a test is joined, if there is one."""
        package = os.path.dirname(path)
        while package and f"{package}/BUILD.bazel" not in self._texts:
            package = os.path.dirname(package)
        rules = self._texts.get(f"{package}/BUILD.bazel", "")
        is_program = any(one.name == "main" for one in self.declared[path])
        if "cc_folder(" not in rules or is_program or path.endswith((".h", "_shim.cc")):
            return None
        return self._units.get(package, package)


def _defined_twice(tree: _Tree) -> Iterator[Finding]:
    first: dict[tuple[str, ...], str] = {}
    for path, declared in tree.declared.items():
        program = _OWN_PROGRAM.match(path)
        for one in declared:
            if one.is_merged and not one.is_local:
                key = (program[0] if program else "", one.namespace, one.name, one.detail)
                if first.setdefault(key, path) != path:
                    yield Finding(path, one.line, "name", f"{first[key]} also defines "
                                  f"{one.namespace}{one.name}; rename one of the two")


def _disturbs(local: Declaration, other: Declaration) -> bool:
    if local.kind == "alias" and (local.detail == other.detail or
                                  f"::{other.namespace}{other.name}".endswith(f"::{local.detail}")):
        return False
    return (local.is_local or local.kind == "alias") and local.namespace.startswith(other.namespace)


def _clashes_of_sources(tree: _Tree, paths: list[str]) -> Iterator[Finding]:
    by_name = collections.defaultdict(list)
    for path in sorted(tree.headers(paths)) + paths:
        for one in tree.declared[path]:
            by_name[one.name].append((path, one))
    for path in paths:
        for one in tree.declared[path]:
            for other_path, other in by_name[one.name]:
                if other_path != path and _disturbs(one, other):
                    yield Finding(path, one.line, "name", f"{other_path} is compiled with this "
                                  f"file, and also declares {one.name}; rename the newer one")
                    break


def _clashes_of_tests(tree: _Tree, paths: list[str]) -> Iterator[Finding]:
    """GoogleTest refuses a suite whose cases have different fixtures."""
    first: dict[str, tuple[str, str]] = {}
    for path in paths:
        own_types = {one.name for one in tree.declared[path] if one.kind == "type"}
        suites = {one.name: one for one in tree.declared[path] if one.kind == "test suite"}
        for name, suite in suites.items():
            fixture = path if name in own_types and suite.detail != "TEST" else suite.detail
            if first.setdefault(name, (fixture, path))[0] != fixture:
                yield Finding(path, suite.line, "name", f"{first[name][1]} is in the same program, "
                              f"and has another suite {name}; rename the newer one")


def check_name_clashes(sources: list[SourceFile]) -> list[Finding]:
    """Finds what is defined twice, and local names that meet in a translation unit."""
    tree = _Tree(sources)
    joined = collections.defaultdict(list)
    for path in tree.declared:
        if unit := tree.unit(path):
            joined[unit, path.endswith("_test.cc")].append(path)
    findings = list(_defined_twice(tree))
    for (_, are_tests), paths in joined.items():
        findings += (_clashes_of_tests if are_tests else _clashes_of_sources)(tree, paths)
    return findings
