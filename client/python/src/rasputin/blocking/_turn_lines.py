# Generated from aio/_turn_lines.py by client/python/generate.sh. Do not edit.
"""Lets only the oldest transactions of a client ask a node for their turn [L-21].

Each of them asks again and again, so a thousand would starve the one that has the turn. The
younger ones cannot be next anyway, and sleep here.
"""

import bisect
import contextlib
from collections.abc import Iterator

from rasputin.blocking import _runtime as runtime
from rasputin.blocking._scope import Scope

_ASKING_MAX = 4


class TurnLines:
    """The transactions of one client that wait in each queue, the oldest first."""

    def __init__(self) -> None:
        self._lock = runtime.Lock()
        self._lines: dict[bytes, list[tuple[float, Scope]]] = {}

    @contextlib.contextmanager
    def place(self, queue: bytes, began: float, scope: Scope) -> Iterator[Scope]:
        """Stands in line during the block. It gives a scope that ends when the caller may ask."""
        behind = Scope(scope)
        try:
            with self._changing(queue) as line:
                bisect.insort(line, (began, behind), key=lambda waiter: waiter[0])
            yield behind
        finally:
            # A KeyboardInterrupt may have come before the insertion.
            with self._changing(queue) as line, contextlib.suppress(ValueError):
                line.remove((began, behind))
            behind.end()

    @contextlib.contextmanager
    def _changing(self, queue: bytes) -> Iterator[list[tuple[float, Scope]]]:
        with self._lock:
            line = self._lines.setdefault(queue, [])
            yield line
            for _, behind in line[:_ASKING_MAX]:
                behind.end()
            if not line:
                del self._lines[queue]
