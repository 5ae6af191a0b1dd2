"""Notes which deliveries of members have had their position given to a commit [L-16].

All clients of a process share this, because another one may make the commit.
"""

import asyncio
import time
import weakref

from rasputin._arguments import as_bytes
from rasputin.errors import (
    ConflictError,
    DeadlineExceededError,
    OverloadedError,
    UnavailableError,
)
from rasputin.operations import SetPosition

_Claim = tuple[str, bytes, str, int, int | None]
# These pass by themselves, so a record cannot be their cause for ever. The timeouts of asyncio
# reach a transaction as a cancellation.
OUTAGES = (
    UnavailableError,
    DeadlineExceededError,
    OverloadedError,
    ConflictError,
    asyncio.CancelledError,
)


def _claim_of(position: SetPosition) -> _Claim:
    stream = as_bytes(position.stream)
    return position.collection, stream, position.group, position.partition or 0, position.claim


class InHand:
    """A delivery that the program works on. It counts for as long as its member keeps this."""

    def __init__(self, position: SetPosition) -> None:
        self.given_to_commit = False
        self.since = time.monotonic()
        _in_hand[_claim_of(position)] = self


_in_hand: weakref.WeakValueDictionary[_Claim, InHand] = weakref.WeakValueDictionary()


def note_given(position: SetPosition) -> None:
    """Leaves it to a commit to move the group past the delivery in hand, if there is one."""
    if (delivery := _in_hand.get(_claim_of(position))) is not None:
        delivery.given_to_commit = True


def note_outage(began: float) -> None:
    """Takes the positions as given that a failed transaction may have been about to set."""
    for reference in _in_hand.valuerefs():
        if (delivery := reference()) is not None and delivery.since <= began:
            delivery.given_to_commit = True
