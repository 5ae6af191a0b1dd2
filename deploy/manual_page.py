#!/usr/bin/python3
"""Prints the manual page of rasputin or rasputind: manual_page.py PROGRAM DATE

The text comes from the program's own --help, so that the two cannot differ.
"""

import os
import re
import subprocess
import sys
from typing import List

# A row of a table in --help has a term, at least two blanks or a line break, and a sentence.
_ROW = re.compile(r"^  (\S.*?)(?:  +|\n {6})(\S.*)$", re.MULTILINE)


def _output(*command: str) -> str:
    return subprocess.check_output(command, encoding="utf-8")


def _text(text: str) -> str:
    """Escapes one line for roff."""
    return r"\&" + text.replace("\\", r"\e").replace("-", r"\-").replace("`", r"\(ga")


def _item(term: str, sentence: str) -> str:
    return ".TP\n\\fB%s\\fR\n%s" % (_text(term), _text(sentence))


def _items(table: str) -> List[str]:
    return [_item(term, sentence) for term, sentence in _ROW.findall(table)]


def _paragraph(text: str) -> List[str]:
    if text.startswith("Examples:"):
        return [".PP", ".nf", *map(_text, text.splitlines()), ".fi"]
    return _items(text) or [".PP", _text(text)]


def _client_page(program: str) -> List[str]:
    usage, description, examples, *groups, flags = _output(program, "--help").split("\n\n")
    lines = [r"rasputin \- command line of the Rasputin key-value store",
             ".SH SYNOPSIS", _text(usage.removeprefix("Usage: ")),
             ".SH DESCRIPTION", _text(description.replace("\n", " ")),
             *_paragraph(examples),
             ".SH OPTIONS", *_items(flags), ".SH COMMANDS"]
    for command, _ in _ROW.findall("\n".join(groups)):
        name = re.split(r" (?![a-z-]+(?: |$))", command)[0]
        _, *paragraphs, _ = _output(program, *name.split(), "--help").split("\n\n")
        lines.append(".SS " + _text(command))
        for paragraph in paragraphs:
            lines += _paragraph(paragraph)
    return lines + [".SH SEE ALSO", ".BR rasputind (1)"]


def _server_page(program: str) -> List[str]:
    _, usages, flags = _output(program, "--help-all").split("\n\n")
    return [r"rasputind \- server of the Rasputin key-value store",
            ".SH SYNOPSIS", "\n.br\n".join(_text(usage.strip()) for usage in usages.splitlines()),
            ".SH OPTIONS", *_items(flags), ".SH ENVIRONMENT",
            _item("RASPUTIND_FLAGS", "Further flags, separated by spaces. The command line wins."),
            ".SH FILES",
            _item("/etc/rasputin/rasputind.conf", "The settings of the service rasputin-server."),
            _item("/var/lib/rasputin/data", "The data of that service."),
            ".SH SEE ALSO", ".BR rasputin (1)"]


def main() -> None:
    """Prints the page."""
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    program, date = sys.argv[1:]
    name = os.path.basename(program)
    version = _output(program, "--version").split()[1]
    print('.TH %s 1 %s "Rasputin %s"\n.ad l\n.nh\n.SH NAME' % (name.upper(), date, version))
    print("\n".join(_server_page(program) if name == "rasputind" else _client_page(program)))


if __name__ == "__main__":
    main()
