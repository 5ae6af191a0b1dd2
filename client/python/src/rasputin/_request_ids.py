"""The numbers that make writes safe to repeat [L-3].

A Numbering is one `client_id`, and is not thread-safe. RequestIds is, and has several.
"""

import secrets
import threading
import time

from rasputin._protocol import Message

_WINDOW = 1024
# After a longer pause between two writes, the process may be a clone of a memory snapshot.
PAUSE_MS_MAX = 5000


def now_ms() -> int:
    """Returns the milliseconds since 1970."""
    return time.time_ns() // 1_000_000


class Numbering:
    """One `client_id` with the writes that have not ended."""

    def __init__(self) -> None:
        # While it is 0, the next write draws it.
        self._client_id = 0
        self._next = 1
        self._lowest_open = 1
        # For each ended write above the lowest open one, this has the sequence that follows it.
        self._ended: dict[int, int] = {}

    def has_room(self, count: int) -> bool:
        """Tells whether the cluster would still remember the oldest open write."""
        return self._next + count - self._lowest_open <= _WINDOW

    def begin(self, request_id: Message, count: int, issued_at_ms: int) -> int:
        """Fills the RequestId of a write that takes this many numbers, and returns the first."""
        sequence = self._next
        if not self._client_id:
            self._client_id = secrets.randbelow(2**64 - 1) + 1
        request_id.client_id = self._client_id
        request_id.sequence = sequence
        request_id.acked_below = self._lowest_open
        request_id.issued_at_ms = issued_at_ms
        self._next += count
        return sequence

    def drop_id(self) -> None:
        """Lets the next write draw a new `client_id`, under which the numbers go on."""
        self._client_id = 0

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
        self._numberings: list[Numbering] = []
        self._last_ms = 0

    def begin(self, request_id: Message, count: int) -> Ticket:
        """Fills the RequestId of a write that takes this many numbers. Pass the result to `end`."""
        with self._lock:
            now = now_ms()
            if not -PAUSE_MS_MAX <= now - self._last_ms <= PAUSE_MS_MAX:
                self._numberings = []
            self._last_ms = now
            for numbering in self._numberings:
                if numbering.has_room(count):
                    break
            else:
                numbering = Numbering()
                self._numberings.append(numbering)
            return numbering, numbering.begin(request_id, count, now), count

    def end(self, ticket: Ticket) -> None:
        """Notes that a write will not be repeated."""
        numbering, sequence, count = ticket
        with self._lock:
            numbering.end(sequence, count)
