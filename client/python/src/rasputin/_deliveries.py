"""Notes which deliveries of members have had their position given to a commit [L-16].

All clients of a process share this, because another one may make the commit.
"""

import weakref

from rasputin._arguments import as_bytes
from rasputin.operations import SetPosition

_Claim = tuple[str, bytes, str, int, int | None]


def _claim_of(position: SetPosition) -> _Claim:
    stream = as_bytes(position.stream)
    return position.collection, stream, position.group, position.partition or 0, position.claim


class InHand:
    """A delivery that the program works on. It counts for as long as its member keeps this."""

    def __init__(self, position: SetPosition) -> None:
        self.given_to_commit = False
        _in_hand[_claim_of(position)] = self


_in_hand: weakref.WeakValueDictionary[_Claim, InHand] = weakref.WeakValueDictionary()


def note_given(position: SetPosition) -> None:
    """Leaves it to a commit to move the group past the delivery in hand, if there is one."""
    if (delivery := _in_hand.get(_claim_of(position))) is not None:
        delivery.given_to_commit = True
