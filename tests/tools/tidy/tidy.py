#!/usr/bin/python3
"""Checks the source tree against those rules of STYLE.md that a test can measure.

Usage: tidy.py [--fix] [--changed | PATH_PREFIX...], from anywhere; without prefixes, everything.
With --changed, the rules for single files look only at what differs from the upstream branch.
Prints one line for each finding, `path:line: [rule] message`, and exits with 1 if there was any;
--fix lets clang-format rewrite C++ first. The rules are in the other files of this folder; this
file only applies them.

Under `bazel test` it checks the real tree, not a copy: it finds itself through its symbolic link.
"""

import os
import sys

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../lint"))
# pylint: disable=wrong-import-position
import awaits
import determinism
import documents
import folders
import formatting
import layers
import name_clashes
import new_files
import reasons
import references
import shape
import source_file

_RULES = (
    shape.check_file_size,
    shape.check_function_length,
    shape.check_columns,
    shape.check_text,
    shape.check_include_guard,
    shape.check_words,
    shape.check_names,
    awaits.check_awaits,
    reasons.check_reasons,
    layers.check_includes,
    layers.check_build_file,
    layers.check_package_groups,
    determinism.check_purity,
    determinism.check_banned_calls,
)


def has_header(path, paths):
    """Whether a source is part of what a header of its folder declares: store_test.cc, store.h."""
    stem = os.path.splitext(path)[0]
    while "_" in os.path.basename(stem) and stem + ".h" not in paths:
        stem = stem.rsplit("_", 1)[0]
    return stem + ".h" in paths


def check(sources, prefixes=""):
    """The findings of every rule that needs no tool and no file system.

    The rules that look at a single file leave out those that begin with none of the prefixes.
    """
    texts = {source.path: source.text for source in sources}
    existing = set(texts)
    for path in texts:
        while "/" in path:
            path = path.rsplit("/", 1)[0]
            existing.add(path)
    findings = []
    for source in sources:
        findings += shape.check_links(source, existing)
        if not source.path.startswith(prefixes):
            continue
        for rule in _RULES:
            findings += rule(source)
        header = source.path[:-len(".cc")] + ".h" if source.path.endswith(".cc") else ""
        findings += shape.check_head(source, has_header(source.path, texts))
        findings += determinism.check_hash_order(source, texts.get(header, ""))
    return findings


def main(arguments):
    root = os.path.realpath(os.path.join(os.path.realpath(__file__), "../../../.."))
    prefixes = tuple(argument for argument in arguments if argument not in ("--fix", "--changed"))
    looked_at = tuple(new_files.changed_files(root)) if "--changed" in arguments else prefixes or ""
    if "--fix" in arguments:
        formatting.fix_formatting(root, [source for source in source_file.read_tree(root)
                                         if source.path.startswith(looked_at)])
    sources = source_file.read_tree(root)
    chosen = [source for source in sources if source.path.startswith(looked_at)]
    findings = check(sources, looked_at) + formatting.check_formatting(root, chosen)
    findings += folders.check_folders(sources) + folders.check_order(sources)
    findings += references.check_references(sources) + documents.check_documents(sources)
    findings += name_clashes.check_name_clashes(sources)
    if prefixes:
        findings = [finding for finding in findings if finding.path.startswith(prefixes)]
    for finding in sorted(findings):
        print("%s:%d: [%s] %s" % finding)
    print("tidy: %d files, %d findings" % (len(sources), len(findings)))
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
