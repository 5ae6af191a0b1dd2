"""Decides whether a call is repeated, after which wait, and how it ends [L-2] [L-5] [L-6].

This module sends nothing and does not wait. An Attempts belongs to one call.
"""

import math
import random
import time

from rasputin._endpoints import Address, Rotation
from rasputin._failure import Failure, NoConnection, Repeat
from rasputin._protocol import Message
from rasputin.errors import Code, RasputinError, Reason

_FIRST_WAIT = 0.004
_WAIT_MAX = 0.4
_ATTEMPT_MIN = 0.05
_OVERLOADS_MAX = 5
# A node takes a second to tell a stream of a lost majority, and a wait precedes the attempt.
_EXPLANATION_SECONDS = 2.0

# The generator of the module `random` belongs to the program, and its state survives a fork.
_random = random.SystemRandom()


def next_wait(waits: int, advice: float, left: float, most: float = _WAIT_MAX) -> float | None:
    """Returns the seconds to wait after this many earlier waits, or None if the call ends."""
    if advice >= left:
        return None
    backoff: float = min(_FIRST_WAIT * 2 ** min(waits, 16), most) * _random.uniform(0.5, 1)
    advised = advice * _random.uniform(1, 1.5)
    return max(advice, min(max(backoff, advised), left / 2))


class Attempts:
    """The deadline of a call, and what its attempts have met so far."""

    # Most calls never fail, so these begin as attributes of the class.
    last: Failure | None = None
    # The calls ahead in the queue have got no connection, which explains a wait in vain [L-2].
    failure_ahead: Failure | None = None
    failing_since = math.inf
    unknown = False
    # Request ids count for each user, so the write must not be repeated as another one [L-10].
    bound_to: bytes | None = None
    # Refusals for overload end the call only at its timeout [L-16].
    outlasts_overload = False
    # A conflict or a burst moves the deadline on to this time [L-21].
    queued_deadline = -math.inf
    # The program has named no timeout, so a queue that advances may add this many seconds [L-2].
    queue_seconds = 0.0
    # The first attempt goes to the leader of this request's key [L-17].
    target: Message = None
    # The first attempt ends early if its node falls silent [L-35].
    watched = False
    # The call ends after its first attempt [L-45].
    single = False
    # A node has said why it cannot serve, and so many attempts have got no connection since [L-2].
    _explanation: Failure | None = None
    _unanswered = 0
    _answered_at = -math.inf
    _waits = 0
    _overloads = 0
    _refusals = 0
    _unreached: frozenset[Address] = frozenset()
    _failed_handshakes: frozenset[str] = frozenset()

    def __init__(self, rotation: Rotation, timeout: float, write: bool) -> None:
        self._rotation = rotation
        self.write = write
        self.deadline = time.monotonic() + timeout
        self.attempt_min = _ATTEMPT_MIN if timeout > 8 * _ATTEMPT_MIN else timeout / 8

    def note(self, failure: Failure, identity: bytes = b"") -> None:
        """Remembers the failure of an attempt that was made with this identity."""
        # The traceback leads back here, and that cycle would keep the user's cursor alive.
        self.last = failure.with_traceback(None)
        self.failing_since = min(self.failing_since, time.monotonic())
        if isinstance(failure, NoConnection):
            self._unanswered += 1
        elif not self._is_cut_short(failure):
            self._answered_at = time.monotonic()
            explains = failure.code is Code.UNAVAILABLE and failure.reason is not None
            self._explanation, self._unanswered = failure if explains else None, 0
        if failure.reason is Reason.CONFLICT:
            self.note_queue()
        if self.write and failure.verdict.unknown:
            self.unknown = True
            self.bound_to = identity

    def _is_cut_short(self, failure: Failure) -> bool:
        """Tells whether a read ran out of time before its node could explain itself again."""
        is_silence = failure.code is Code.DEADLINE_EXCEEDED and failure.reason is None
        now = time.monotonic()
        is_last = now + self.attempt_min >= self.deadline
        is_short = now - self._answered_at < _EXPLANATION_SECONDS
        return is_silence and is_last and is_short and not self.write

    @property
    def may_queue(self) -> bool:
        """Tells whether this is the commit of a transaction."""
        return self.queued_deadline > -math.inf

    def note_queue(self) -> None:
        """Gives the commit of a transaction the time of one that has queued."""
        self.deadline = max(self.deadline, self.queued_deadline)

    def wait_after(self, failure: Failure, address: Address, *, renewed: bool) -> float | None:
        """Returns the seconds before the next attempt, or None if the call ends.

        `renewed` says that the attempt was refused for credentials that have since been replaced.
        """
        if self.single or not (renewed or self._allows(failure, address)):
            return None
        wait = next_wait(self._waits, failure.retry_after, self.deadline - time.monotonic())
        self._waits += 1
        return wait

    def _allows(self, failure: Failure, address: Address) -> bool:
        rotation = self._rotation
        if isinstance(failure, NoConnection):
            self._unreached |= {address}
            if failure.handshake:
                # Each name needs a failed handshake, but a node need not listen at all addresses.
                self._failed_handshakes |= {address.endpoint}
                everywhere = self._failed_handshakes.issuperset(rotation.endpoints)
                return not (everywhere and self._unreached.issuperset(rotation.addresses))
        repeat = failure.verdict.repeat
        if repeat is Repeat.OVERLOAD:
            self._overloads += 1
            return self.outlasts_overload or self._overloads < _OVERLOADS_MAX
        if repeat is Repeat.EACH_ENDPOINT:
            self._refusals += 1
            return self._refusals < len(rotation.addresses)
        return repeat is Repeat.YES

    def may_use(self, identity: bytes) -> bool:
        """Tells whether the next attempt may be made with this identity."""
        return self.bound_to is None or self.bound_to == identity

    def error(self) -> RasputinError:
        """Returns the error with which the call ends."""
        failure = self.last or self.failure_ahead
        if self._explanation is not None and self._unanswered < len(self._rotation.addresses):
            failure = self._explanation
        elif failure is None:
            failure = Failure(
                Code.DEADLINE_EXCEEDED,
                "the time ran out before the call was sent; make fewer calls at once, or give "
                "them a longer timeout",
            )
        elif isinstance(failure, NoConnection):
            problem = "the TLS handshake failed" if failure.handshake else "no node answered"
            advice = "check certs_dir and the nodes' names" if failure.handshake else "check them"
            failure = NoConnection(
                f"{problem} at {', '.join(self._rotation.endpoints)}, so {advice}; "
                f"the last cause: {failure.message}"
            )
        return failure.error(unknown=self.unknown)
