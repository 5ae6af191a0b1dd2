# Generated from aio/_commits.py by client/python/generate.sh. Do not edit.
"""Sends commits, and keeps the turn of one run of a transaction [L-21].

A RunCommits belongs to one run. Its calls must not overlap, except for the end of the turn.
"""

import contextlib
import math

from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._protocol import Message
from rasputin.blocking._caller import Caller
from rasputin.errors import RasputinError

# A turn ends by itself soon after this time.
_END_TURN_SECONDS = 1.0


def send_commit(
    caller: Caller, request: Message, timeout: Duration | None, queued_deadline: float = -math.inf
) -> Message:
    """Sends a commit. One that cannot write is a read, and has no unknown outcome."""
    operations = (*request.operations, *request.otherwise)
    writes = request.positions or request.appends or not all(o.HasField("get") for o in operations)
    # An idempotency key is written too, unless the commit only asks for it.
    uses_key = request.idempotency_key and (operations or request.comparisons)
    send = caller.write if writes or uses_key else caller.call
    return send(protocol.COMMIT, request, timeout, queued_deadline=queued_deadline)


class RunCommits:
    """The calls of `Commit` that one run makes."""

    def __init__(self, caller: Caller, timeout: float, turn: bytes, queued_deadline: float) -> None:
        self.caller = caller
        self.timeout = timeout
        self._turn = turn
        self._queued_deadline = queued_deadline
        # The answer with which the run has met a conflict. It may name a queue.
        self.conflict: Message | None = None

    def read(self, **fields: object) -> Message:
        """Checks reads, and perhaps makes another. That keeps the turn, unless it is a conflict."""
        request = protocol.COMMIT.request(within_run=True, turn=self._turn, **fields)
        return self.caller.call(protocol.COMMIT, request, self.timeout)

    def commit(self, **fields: object) -> Message:
        """Sends the last commit of the run, which ends the turn."""
        request = protocol.COMMIT.request(turn=self._turn, **fields)
        self._turn = b""
        return send_commit(self.caller, request, self.timeout, self._queued_deadline)

    def lose(self, response: Message) -> None:
        """Notes the conflict with which the run and its turn are over."""
        self.conflict = response
        self._turn = b""

    def end_turn(self) -> None:
        """Lets the next transaction run, if this one still has its turn."""
        turn, self._turn = self._turn, b""
        if turn:
            seconds = min(self.timeout, _END_TURN_SECONDS)
            with contextlib.suppress(RasputinError):
                self.caller.call(protocol.COMMIT, protocol.COMMIT.request(turn=turn), seconds)
