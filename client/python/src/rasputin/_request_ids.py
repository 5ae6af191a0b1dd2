"""The numbers that make writes safe to repeat [L-3].

A Numbering is one `client_id`, and is not thread-safe. RequestIds is, and keeps all that it draws.
"""

import secrets
import threading
import time

from rasputin._protocol import Message

_WINDOW = 1024


def now_ms() -> int:
    """Returns the milliseconds since 1970."""
    return time.time_ns() // 1_000_000


class Numbering:
    """One `client_id` with the writes that have not ended."""

    def __init__(self) -> None:
        # The first write draws it, so that the clones of a memory snapshot differ.
        self._client_id = 0
        self._next = 1
        self._lowest_open = 1
        # For each ended write above the lowest open one, this has the sequence that follows it.
        self._ended: dict[int, int] = {}

    def has_room(self, count: int) -> bool:
        """Tells whether the cluster would still remember the oldest open write."""
        return self._next + count - self._lowest_open <= _WINDOW

    def begin(self, request_id: Message, count: int, issued_at_ms: int) -> int:
        """Fills the RequestId of a write that takes so many numbers, and returns the first."""
        sequence = self._next
        if sequence == 1:
            self._client_id = secrets.randbelow(2**64 - 1) + 1
        request_id.client_id = self._client_id
        request_id.sequence = sequence
        request_id.acked_below = self._lowest_open
        request_id.issued_at_ms = issued_at_ms
        self._next += count
        return sequence

    def end(self, sequence: int, count: int) -> None:
        """Notes that a write will not be repeated."""
        self._ended[sequence] = sequence + count
        while self._lowest_open in self._ended:
            self._lowest_open = self._ended.pop(self._lowest_open)


Ticket = tuple[Numbering, int, int]


class RequestIds:
    """The request ids of a client."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._numberings = [Numbering()]

    def begin(self, request_id: Message, count: int) -> Ticket:
        """Fills the RequestId of a write that takes so many numbers. Pass the result to `end`."""
        with self._lock:
            for numbering in self._numberings:
                if numbering.has_room(count):
                    break
            else:
                numbering = Numbering()
                self._numberings.append(numbering)
            return numbering, numbering.begin(request_id, count, now_ms()), count

    def end(self, ticket: Ticket) -> None:
        """Notes that a write will not be repeated."""
        numbering, sequence, count = ticket
        with self._lock:
            numbering.end(sequence, count)
