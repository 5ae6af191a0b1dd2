"""Checks that the files, headings and rules which comments and documents cite exist.

The functions are pure.
"""

import os
import re

from source_file import Finding, SourceFile

# These files are never edited, or they are full of made-up examples.
_EXEMPT = re.compile(r"tests/(tools/tidy|tools/lint|released/[0-9a-f]{7})/|third_party/")
_FILE = re.compile(r"(?<![\w/*.}<$-])(?:\.\./)*((?:[a-z]\w*/)*(?:[a-z]\w+\.(?:h|cc)|\w+\.md))\b")
_RULE = re.compile(r"\[([A-Z]-\d+)\]")
RULE_DEFINITION = re.compile(r"\*\*" + _RULE.pattern)
_HEADING_LINK = re.compile(r"\]\(([\w./-]*)#([^)\s]+)\)")


def _prose(source: SourceFile) -> list[tuple[int, str]]:
    """Returns the numbered comments of code, or the lines of a document outside of its samples."""
    lines, fenced = [], False
    for number, line in enumerate(source.lines, 1):
        if source.language == "markdown":
            fenced ^= line.lstrip().startswith("```")
            if not fenced and not line.startswith("    "):
                lines.append((number, line))
        elif source.language in ("c++", "proto") and "// " in line:
            lines.append((number, line.partition("// ")[2]))
    return lines


def _anchors(document: SourceFile) -> set[str]:
    return {re.sub(r"[^\w -]", "", line.lstrip("# ").lower()).replace(" ", "-")
            for _, line in _prose(document) if line.startswith("#")}


def check_references(sources: list[SourceFile]) -> list[Finding]:
    """Finds citations that lead nowhere. A file may be cited by the last parts of its path."""
    names = {source.path.split("/", skipped)[-1]
             for source in sources for skipped in range(source.path.count("/") + 1)}
    names.add("table.md")  # A test writes it.
    documents = [source for source in sources if source.language == "markdown"]
    rules = {rule for document in documents for rule in RULE_DEFINITION.findall(document.text)}
    anchors = {document.path: _anchors(document) for document in documents}
    findings = []
    for source in sources:
        for number, line in [] if _EXEMPT.match(source.path) else _prose(source):
            messages = [f"there is no file '{name}'" for name in _FILE.findall(line)
                        if name not in names]
            messages += [f"no document defines **[{rule}]**" for rule in _RULE.findall(line)
                         if rule not in rules]
            for path, anchor in _HEADING_LINK.findall(line):
                target = os.path.normpath(os.path.join(source.folder, path or source.name))
                if target in anchors and anchor not in anchors[target]:
                    messages.append(f"{target} has no heading '{anchor}'")
            findings += [Finding(source.path, number, "reference", text) for text in messages]
    return findings
