"""Checks the documents as a whole: their index of rules, and the manual's links and words.

The functions are pure.
"""

import os
import re

from references import RULE_DEFINITION
from source_file import Finding, SourceFile

# The index links into the server's insides, so it cannot be a part of the manual.
_INDEX_PAGE = "tests/RULES.md"
_INDEXED_RULE = re.compile(r"\b[A-Z]-\d+\b")
_LINK = re.compile(r"(?:\]\(|^\[[^\]]+\]: +)([^)\s#]+)")
# A link to a folder shows its README too.
_INSIDES = re.compile(r"(consensus|kv|range|server)(/\w+)*(/README\.md)?$")
_CHANGELOG = "CHANGELOG.md"
_RELEASE = re.compile(r"(?m)^## (\d+\.\d+\.\d+)")
# These are the users' pages. The calls' reference copies the protos, which name a new version.
_TIMELESS_PAGE = re.compile(r"README\.md|client/((c|go|java|node|python|ruby)/)?README\.md|"
                            r"docs/(?!operate/upgrades\.md|reference/calls/).*")


def _link_target(document: SourceFile, link: str) -> str:
    return os.path.normpath(os.path.join(document.folder, link)).lstrip("/")


def _check_manual(document: SourceFile) -> list[Finding]:
    return [document.finding(number, "manual", f"'{link}' sends a user into the server's insides")
            for number, line in enumerate(document.lines, 1) for link in _LINK.findall(line)
            if _INSIDES.match(_link_target(document, link))]


def _check_past(documents: list[SourceFile]) -> list[Finding]:
    """Users' pages name no release before the changelog's first two, and no cluster version."""
    releases = [release for document in documents if document.path == _CHANGELOG
                for release in _RELEASE.findall(document.text)]
    numbers = [rf"(?<![\d.]){re.escape(release)}(?!\.?\d)" for release in releases[2:]]
    past = re.compile("|".join([r"[Cc]luster versions? \d+", *numbers]))
    return [document.finding(number, "past", f"move what concerns '{words}' into {_CHANGELOG}")
            for document in documents if _TIMELESS_PAGE.fullmatch(document.path)
            for number, line in enumerate(document.lines, 1) for words in past.findall(line)]


def _check_index(documents: list[SourceFile]) -> list[Finding]:
    """Each rule must stand in a row of the index that links to the page which defines it."""
    indexed = set()
    for document in documents:
        for row in document.lines if document.path == _INDEX_PAGE else []:
            indexed |= {(rule, _link_target(document, link))
                        for rule in _INDEXED_RULE.findall(row) for link in _LINK.findall(row)}
    return [document.finding(number, "index", f"list {rule} with this page in {_INDEX_PAGE}")
            for document in documents for number, line in enumerate(document.lines, 1)
            for rule in RULE_DEFINITION.findall(line) if (rule, document.path) not in indexed]


def check_documents(sources: list[SourceFile]) -> list[Finding]:
    """Finds rules that the index lacks, old versions, and links from docs/ into the insides."""
    documents = [source for source in sources if source.language == "markdown"]
    findings = _check_index(documents) + _check_past(documents)
    for document in documents:
        if document.path.startswith("docs/"):
            findings += _check_manual(document)
    return findings
