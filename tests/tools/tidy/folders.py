"""Checks the product's C++ against the tables of folders in ARCHITECTURE.md.

A row names the folders of the same top folder that its code may include. These must stand above it,
so that includes have one direction. A row may also name single headers of the top folder itself.
layers.py checks the includes between top folders.
"""

import os
import re

from source_file import Finding, SourceFile

_DOCUMENT = "ARCHITECTURE.md"
_TOP_FOLDERS = ("consensus/", "kv/", "range/", "server/", "client/")
_ROW = re.compile(r"\| \[`([\w/]+)`\]\(\1\) \|[^|]+\|([^|]*)\|$")
_INCLUDE = re.compile(r'#include "(.*)"')
_TEST_CODE = re.compile(r"/testing/|^consensus/model/|/fake_|_(test|benchmark)\.cc$")


def is_product(path: str) -> bool:
    """Tells whether the path is that of a C++ file that ships."""
    return (path.startswith(_TOP_FOLDERS) and path.endswith((".h", ".cc"))
            and not _TEST_CODE.search(path))


def _read_table(document: SourceFile, findings: list[Finding]) -> dict[str, set[str]]:
    """Returns for each folder what it may include."""
    table: dict[str, set[str]] = {}
    for number, line in enumerate(document.lines, 1):
        row = _ROW.match(line)
        if not row:
            continue
        top = row[1].split("/")[0]
        allowed = {name if name == top else f"{top}/{name}"
                   for name in re.findall(r"`([\w/]+)`", row[2])}
        findings += [Finding(_DOCUMENT, number, "folder", f"{folder} must stand above {row[1]}")
                     for folder in sorted(allowed - set(table))]
        allowed |= {f"{top}/{name}" for name in re.findall(r"`(\w+\.h)`", row[2])}
        table[row[1]] = allowed | {row[1]} | (set(table) if "all above" in row[2] else set())
    return table


def _check_source(source: SourceFile, allowed: set[str]) -> list[Finding]:
    findings = []
    top = source.path.split("/")[0] + "/"
    for number, line in enumerate(source.lines, 1):
        include = _INCLUDE.match(line)
        header = include[1] if include else ""
        listed = header in allowed or os.path.dirname(header) in allowed
        if _TEST_CODE.search(header) or (header.startswith(top) and not listed):
            findings.append(Finding(source.path, number, "folder",
                                    f"{_DOCUMENT} does not let this folder include {header}"))
        if "mutant" in line.lower():
            findings.append(Finding(source.path, number, "mutant",
                                    "deliberate faults belong in tests/mutants/patches"))
    return findings


def check_folders(sources: list[SourceFile]) -> list[Finding]:
    """Finds folders without a row, includes against the table, and test code in the product."""
    findings: list[Finding] = []
    document = next((source for source in sources if source.path == _DOCUMENT), None)
    table = _read_table(document, findings) if document else {}
    for source in sources:
        if not is_product(source.path):
            continue
        if source.folder in table:
            findings += _check_source(source, table[source.folder])
        else:
            findings.append(Finding(source.path, 0, "folder",
                                    f"give {source.folder} a row in {_DOCUMENT}"))
    return findings
