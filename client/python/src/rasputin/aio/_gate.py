"""Lets the calls of a burst begin a few at a time [L-2] [L-12].

Thousands that begin together would keep the interpreter busy for seconds. Renewals of leases and
the calls themselves would then run out of time, again and again.
"""

import math
import time

from rasputin._attempts import Attempts
from rasputin._failure import Failure
from rasputin.aio import _runtime as runtime
from rasputin.aio._scope import Scope

_BEGINNING_MAX = 32


class Gate:
    """The calls that are beginning, and those that stand in line."""

    def __init__(self, places: int = _BEGINNING_MAX) -> None:
        self._places = places
        self._lock = runtime.Lock()
        self._inside: set[Attempts] = set()
        # These came in without waiting, and nobody has had to wait since.
        self._early: set[Attempts] = set()
        self._line: dict[Attempts, Scope] = {}
        self._last_begun = -math.inf
        # A call has kept its place after this failure, and none has succeeded since.
        self.outage: Failure | None = None

    async def enter(self, call: Attempts, scope: Scope, patience: float | None) -> None:
        """Waits for the call's turn, or until no call has begun for `patience` seconds.

        The call gets the time back in which others began. It must leave, even after an exception.
        Without a patience, it waits until its deadline, and gets back at most its `queue_seconds`.
        When a call has to wait, it and those inside count as queued [L-21].
        """
        came = time.monotonic()
        with self._lock:
            if len(self._inside) < self._places:
                self._inside.add(call)
                self._early.add(call)
                return
            call.note_queue()
            while self._early:
                self._early.pop().note_queue()
            turn = self._line[call] = Scope(scope)
        try:
            while not turn.ended:
                if patience is None:
                    end = self._deadline_of(call, came)
                else:
                    end = max(came, self._last_begun) + patience
                left = end - time.monotonic()
                if left <= 0:
                    break
                await turn.pause(left)
        finally:
            with self._lock:
                self._line.pop(call, None)
            turn.end()
        if patience is not None:
            call.deadline += max(self._last_begun - came, 0)
        else:
            call.deadline = self._deadline_of(call, came)

    def _deadline_of(self, call: Attempts, came: float) -> float:
        if call.may_queue:
            return call.deadline
        return call.deadline + min(max(self._last_begun - came, 0), call.queue_seconds)

    def note_answer(self, call: Attempts) -> None:
        """Notes that the line advances. Failures do not count, or it would hide an outage."""
        self.outage = None
        if self._line and call in self._inside:
            self._last_begun = time.monotonic()

    def leave(self, call: Attempts, *, begun: bool = False) -> None:
        """Gives the call's place to the next one, if it has one."""
        with self._lock:
            if begun:
                self._last_begun = time.monotonic()
            self._inside.discard(call)
            self._early.discard(call)
            if not self._line or len(self._inside) >= self._places:
                return
            following = next(iter(self._line))
            self._inside.add(following)
            turn = self._line.pop(following)
        turn.end()
