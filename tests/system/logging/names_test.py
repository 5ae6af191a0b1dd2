#!/usr/bin/python3
"""Checks that each LOG statement of the server has a name, and that the manual lists it."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
STRING = r'"(?:[^"\\\n]|\\.)*"'
# A FATAL line gets its name from the sink.
STATEMENT = re.compile(rf"\b[DPV]?LOG(?!_IS_ON)(?:_[A-Z_]+)?\((?!FATAL)(?:{STRING}|'.'|[^;\"])*;")
NAMED_END = re.compile(r'event=[a-z0-9-]+"\)*;$|" event=" << consensus::ToString\(event\.type\);$')


def sources():
    for path in sorted(ROOT.glob("server/**/*")):
        is_for_tests = re.search(r"_test\.cc|/testing/", str(path.relative_to(ROOT)))
        if path.suffix in (".cc", ".h") and not is_for_tests:
            yield path, re.sub(r"(?m)^\s*//.*", "", path.read_text("utf-8"))


def unnamed_statements(text):
    """PLOG counts as unnamed, because it appends the error behind the name."""
    return [statement for statement in STATEMENT.findall(text)
            if statement.startswith("PLOG") or not NAMED_END.search(statement)]


def names_in_sources():
    names = set()
    for _, text in sources():
        for statement in STATEMENT.findall(text):
            names.update(re.findall(r'event=([a-z0-9-]+)"', statement))
    # These lines are not made by LOG.
    for path in ("server/main.cc", "server/telemetry/logging/message_log.cc",
                 "server/telemetry/logging/log_line.cc", "server/node/supervisor/supervisor.cc"):
        names.update(re.findall(
            r'(?:LogLevel::k\w+,|\blevel,|TellTerminal\(sentence,)\s+"([a-z-]+)"',
            (ROOT / path).read_text("utf-8")))
    protocol = (ROOT / "consensus/core/event.cc").read_text("utf-8")
    wordings = (ROOT / "server/telemetry/logging/event_text.cc").read_text("utf-8")
    for kind, name in re.findall(r'case (EventType::\w+):\s+return "([a-z-]+)"', protocol):
        if not re.search(kind + r",\s+kCounted", wordings):
            names.add(name)
    return names


def names_in_document():
    tables = (ROOT / "docs/reference/operations.md").read_text("utf-8").split("\n## Events\n")[1]
    return {name for cell in re.findall(r"(?m)^\| (`[^|]*) \|", tables)
            for name in re.findall("`([^`]*)`", cell)}


class NamesTest(unittest.TestCase):
    maxDiff = None

    def test_the_check_finds_statements_without_a_name(self):
        for wrong in ('LOG(INFO) << "a; b";', 'VLOG(1) << "a event=b" << c;',
                      'PLOG(ERROR) << "A. event=b";', 'LOG_IF(WARNING, f("x"))\n << text;'):
            self.assertEqual(unnamed_statements(wrong), [wrong])
        self.assertEqual(unnamed_statements('LOG(INFO) << a << "; b. event=c"; LOG(FATAL) << d;'),
                         [])

    def test_every_statement_ends_with_a_name(self):
        self.assertEqual([f"{path.relative_to(ROOT)}: {statement}" for path, text in sources()
                          for statement in unnamed_statements(text)], [],
                         'End each with ". event=NAME".')

    def test_the_document_lists_every_name(self):
        self.assertEqual(sorted(names_in_sources() - names_in_document()), [],
                         "Add these to docs/reference/operations.md.")

    def test_every_listed_or_limited_name_is_logged(self):
        topics = (ROOT / "server/telemetry/logging/repeat_limit.cc").read_text("utf-8")
        limited = set(re.findall(r'(?<=[{ ])"([a-z-]+)"(?=}|, ")', topics))
        self.assertIn("support-lost", limited)
        self.assertEqual(sorted((names_in_document() | limited) - names_in_sources()), [])


if __name__ == "__main__":
    unittest.main()
