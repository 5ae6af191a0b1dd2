"""Encodes Prometheus's remote writes, without a library."""

import struct
from typing import Iterable

HEADERS = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def _field(number: int, payload: bytes) -> bytes:
    return bytes([number << 3 | 2]) + varint(len(payload)) + payload


def write_of(series: Iterable[tuple[dict[str, str], float]], time_ms: int) -> bytes:
    """Returns the body that gives each series, named by its labels, one sample of this time."""
    message = b"".join(_field(1, b"".join((
        *(_field(1, _field(1, name.encode()) + _field(2, text.encode()))
          for name, text in labels.items()),
        _field(2, struct.pack("<BdB", 9, value, 16) + varint(time_ms)))))
        for labels, value in series)
    # Snappy lets a block be one literal.
    return varint(len(message)) + struct.pack("<BI", 63 << 2, len(message) - 1) + message
