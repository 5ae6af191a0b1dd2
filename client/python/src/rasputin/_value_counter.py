"""Counts the values of one cell, and writes them as a histogram [L-26]."""

import collections
import math
import struct
from collections.abc import Mapping

from rasputin._kv_messages import Fields

VALUE_MAX = 2.0**64
_MAGNITUDE_MIN = 2.0**-64
# This is the relative bucket of the magnitude 1, and a half for rounding.
_OFFSET = 4437.5


def _varints(*numbers: int) -> bytearray:
    out = bytearray()
    for number in numbers:
        while number >= 0x80:
            out.append(number & 0x7F | 0x80)
            number >>= 7
        out.append(number)
    return out


def _exact_buckets(counts: Mapping[int, int]) -> bytearray:
    """Writes the buckets of one sign for the field `exact`."""
    numbers = []
    if buckets := sorted(counts):
        numbers += [buckets[0], buckets[-1] - buckets[0]]
        for before, bucket in zip([buckets[0], *buckets], buckets, strict=False):
            numbers += [bucket - before, counts[bucket]]
    part = _varints(*numbers)
    return _varints(len(part)) + part


class ValueCounter:
    """Counts values of each sign by their magnitude. The class is not thread-safe."""

    def __init__(self, start_ms: int) -> None:
        self.start_ms = start_ms
        self.count = self.last_ms = self._zeros = 0
        self._sum = self._last = 0.0
        self._min, self._max = math.inf, -math.inf
        self._positive: dict[int, int] = collections.defaultdict(int)
        self._negative: dict[int, int] = collections.defaultdict(int)

    def add(self, value: float, time_ms: int) -> None:
        """Takes a value that is at most VALUE_MAX away from 0."""
        magnitude = abs(value)
        relative = 0
        if magnitude >= _MAGNITUDE_MIN:
            relative = math.floor(100.0 * math.log(magnitude) + _OFFSET)
        # No call follows, so a KeyboardInterrupt cannot leave the counts in disagreement.
        if value > 0.0:
            self._positive[relative] += 1
        elif value < 0.0:
            self._negative[relative] += 1
        else:
            self._zeros += 1
        if value < self._min:
            self._min = value
        if value > self._max:
            self._max = value
        self.count += 1
        self._sum += value
        self._last = value
        self.last_ms = time_ms

    def histogram_fields(self) -> Fields:
        """Returns the fields of a Histogram. There must be a value."""
        summary = {"sum": self._sum, "min": self._min, "max": self._max, "last": self._last}
        exact = _varints(0x60, 0x06, self.count, 0)
        for number in summary.values():
            exact += struct.pack(">Bd", 3, number)
        exact += _varints(self.last_ms, self._zeros)
        exact += _exact_buckets(self._positive) + _exact_buckets(self._negative)
        return {"count": self.count, **summary, "exact": bytes(exact)}
