"""Values that prove their own integrity, and the memory of what a writer has written."""

import collections
import contextlib
import random
import zlib
from typing import Iterator, Mapping, Optional

from tests.harness.outcomes import expect


def value_of(number: int, size_bytes: int) -> bytes:
    """Returns at least 8 bytes: a checksum, the number, and noise that does not compress."""
    rest = number.to_bytes(4, "big") + random.randbytes(max(0, size_bytes - 8))
    return zlib.crc32(rest).to_bytes(4, "big") + rest


def number_in(value: Optional[bytes]) -> int:
    """Returns the number of a whole value, or 0 for none."""
    if not value:
        return 0
    number = int.from_bytes(value[4:8], "big")
    expect(zlib.crc32(value[4:]).to_bytes(4, "big") == value[:4],
           f"write {number} has come back with other bytes")
    return number


class Registers:
    """Knows what the keys of one writer may hold. Writes have numbers, and 0 is absence.

    A write with an unknown outcome may take effect at any later time.
    """

    def __init__(self) -> None:
        self._last = 0
        self._acknowledged: dict[str, int] = {}
        self._unknown: dict[str, set[int]] = collections.defaultdict(set)

    def value(self, size_bytes: int) -> bytes:
        self._last += 1
        return value_of(self._last, size_bytes)

    def note(self, key: str, value: Optional[bytes], acknowledged: bool) -> None:
        if acknowledged:
            self._acknowledged[key] = number_in(value)
        else:
            self._unknown[key].add(number_in(value))

    @contextlib.contextmanager
    def writing(self, values: Mapping[str, Optional[bytes]]) -> Iterator[None]:
        """The writes are acknowledged unless the block raises an error."""
        acknowledged = False
        try:
            yield
            acknowledged = True
        finally:
            for key, value in values.items():
                self.note(key, value, acknowledged)

    def check(self, key: str, value: Optional[bytes]) -> None:
        number, wanted = number_in(value), self._acknowledged.get(key, 0)
        expect(number == wanted or number in self._unknown.get(key, ()),
               f"{key} holds write {number} instead of {wanted}")

    def check_all(self, rows: dict[str, bytes]) -> dict[str, bytes]:
        for key in {*rows, *self._acknowledged}:
            self.check(key, rows.get(key))
        return rows
