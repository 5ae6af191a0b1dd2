"""Finds commands in the operators' manual, so that a drill fails when its steps are changed."""

import pathlib
import re


class Section:
    """The text below one heading, up to the next heading. `page` may be a pattern of pages."""

    def __init__(self, page, heading):
        pattern = re.compile(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", re.M | re.S)
        found = [text for path in pathlib.Path().glob(page)
                 for text in pattern.findall(path.read_text("utf-8"))]
        assert len(found) == 1, f"{page} must have the heading '{heading}' once"
        self._name = f"{page}, '{heading}'"
        joined = re.sub(r" *\\\n *", " ", found[0])
        lines = re.findall(r"^ *(?:\$ )?((?:rasputind?|export) .*?)(?: +#.*)?$", joined, re.M)
        inline = re.findall(r"`((?:rasputind? |--)[^`]*)`", joined)
        self._commands = lines + [" ".join(command.split()) for command in inline]

    def __getitem__(self, part):
        """Returns the first command or flags with `part`. Blocks come before running text."""
        matching = [command for command in self._commands if part in command]
        assert matching, f"{self._name} has no command with '{part}'"
        return matching[0]
