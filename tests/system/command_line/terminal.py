"""Runs a program on a pseudo-terminal, and tells what a person would see there.

The screen knows carriage returns and line feeds, and wraps long lines. Not thread-safe.
"""

import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
import time
from typing import Any, List, Sequence

PATIENCE_SECONDS = 90


class Terminal:
    """One program. Its three streams are the terminal, unless `options` of Popen say otherwise."""

    def __init__(self, command: Sequence[str], columns: int = 160, **options: Any) -> None:
        self._master, slave = pty.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        self._columns = columns
        self.received = b""
        self.process = subprocess.Popen(
            command, **{"stdin": slave, "stdout": slave, "stderr": slave, **options})
        os.close(slave)

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        for stream in (self.process.stdin, self.process.stdout):
            if stream is not None:
                stream.close()
        os.close(self._master)

    def _receive(self, end: float) -> bool:
        """Waits for more bytes. Returns False if the program has closed the terminal."""
        left = end - time.monotonic()
        if left <= 0 or not select.select([self._master], [], [], left)[0]:
            raise AssertionError(f"the terminal has received only {self.received[-2000:]!r}")
        try:
            self.received += os.read(self._master, 1 << 16)
        except OSError:
            return False
        return True

    def expect(self, pattern: str) -> None:
        """Waits until the terminal has received a text that matches."""
        end = time.monotonic() + PATIENCE_SECONDS
        while not re.search(pattern, self.received.decode(errors="replace")):
            if not self._receive(end):
                raise AssertionError(f"{pattern} is not in {self.received[-2000:]!r}")

    def type(self, text: str) -> None:
        """Presses these keys."""
        os.write(self._master, text.encode())

    def finish(self) -> int:
        """Waits for the end of the program, and returns its exit code."""
        end = time.monotonic() + PATIENCE_SECONDS
        while self._receive(end):
            pass
        return self.process.wait()

    def screen(self) -> List[str]:
        """Returns all lines as they are now, without a last one that is empty."""
        lines: List[List[str]] = [[]]
        column = 0
        for character in self.received.decode():
            if character == "\r":
                column = 0
            elif character == "\n":
                lines.append([" "] * column)
            else:
                if column == self._columns:
                    lines.append([])
                    column = 0
                lines[-1][column:column + 1] = character
                column += 1
        texts = ["".join(line).rstrip() for line in lines]
        return texts if texts[-1] else texts[:-1]
