"""The state of a cache: values, their expiries and their size. It is not thread-safe."""

import heapq

from rasputin.errors import CacheTooLargeError
from rasputin.results import ChangeBatch

# The objects of a row take about this many bytes beside its key and value.
_ROW_BYTES = 200
# A version has this many bits below its milliseconds.
_COUNTER_BITS = 16


def _lives(expires: int | None, now: float) -> bool:
    return expires is None or int(now * 1000) << _COUNTER_BITS < expires


class CachedRows:
    """The keys of one version. `now` is in seconds since 1970."""

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max = bytes_max
        self.version = 0
        self._bytes = 0
        self._rows: dict[bytes, tuple[bytes, int | None]] = {}
        # This heap may also hold the expiries of values that were replaced.
        self._expiries: list[tuple[int, bytes]] = []

    def get(self, key: bytes, now: float) -> bytes | None:
        """Returns a value that has not expired."""
        value, expires = self._rows.get(key, (None, None))
        return value if _lives(expires, now) else None

    def with_prefix(self, prefix: bytes, now: float) -> dict[bytes, bytes]:
        """Returns the rows that have not expired, in the order of their keys."""
        rows = sorted(row for row in self._rows.items() if row[0].startswith(prefix))
        return {key: value for key, (value, expires) in rows if _lives(expires, now)}

    def put(self, key: bytes, value: bytes | None, expires: int | None) -> None:
        """Replaces a row. A value of None removes it."""
        if old := self._rows.pop(key, None):
            self._bytes -= _ROW_BYTES + len(key) + len(old[0])
        if value is not None:
            self._rows[key] = value, expires
            self._bytes += _ROW_BYTES + len(key) + len(value)
            if expires:
                heapq.heappush(self._expiries, (expires, key))

    def apply(self, batch: ChangeBatch) -> None:
        """Goes on to the batch's version, and frees what has expired by then."""
        for change in batch.changes:
            self.put(change.key, change.value, change.expires)
        self.version = batch.complete_to
        if len(self._expiries) > 2 * len(self._rows):
            self._expiries = sorted((row[1], key) for key, row in self._rows.items() if row[1])
        while self._expiries and self._expiries[0][0] <= self.version:
            expires, key = heapq.heappop(self._expiries)
            if key in self._rows and self._rows[key][1] == expires:
                self.put(key, None, None)

    def check_size(self) -> None:
        """Raises an error if the rows take too much memory."""
        if self._bytes > self.bytes_max:
            raise CacheTooLargeError(
                f"the cache needs more than {self.bytes_max} bytes; raise bytes_max, or choose a "
                "longer prefix"
            )
