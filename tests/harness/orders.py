"""Judges a shop whose transactions set an order, add to two counters and append an event.

Orders have odd numbers, and records that were appended alone have even ones.
"""

import collections
from typing import Iterable, Mapping

from tests.harness.outcomes import expect
from tests.harness.registers import number_in

STREAM = b"events"
Event = tuple[int, int, int]  # These are the partition, the offset and the number.


def key_of(order: int) -> bytes:
    return b"%04d/order/%d" % (order * 617 % 1000, order)


def adds_of(order: int) -> dict[bytes, int]:
    return {b"0000/count": 1, b"%04d/sum" % (order % 3 * 400): order % 101 - 60}


def check_shop(rows: Mapping[bytes, bytes], events: Iterable[Event]) -> set[int]:
    """Takes all keys and records of one moment, and returns the numbers of the records."""
    ends: collections.Counter[int] = collections.Counter()
    numbers: set[int] = set()
    for partition, offset, number in events:
        expect(offset == ends[partition],
               f"partition {partition} has a gap: offset {offset} came for {ends[partition]}")
        expect(number not in numbers, f"record {number} is there twice")
        ends[partition] += 1
        numbers.add(number)
    orders = {number_in(value) for key, value in rows.items() if b"/order/" in key}
    announced = {number for number in numbers if number % 2}
    expect(announced <= orders, f"the events {sorted(announced - orders)[:9]} have no order")
    expect(orders <= announced, f"the orders {sorted(orders - announced)[:9]} have no event")
    sums: collections.Counter[bytes] = collections.Counter()
    for order in orders:
        sums.update(adds_of(order))
    counters = {key: int(value) for key, value in rows.items() if b"/order/" not in key}
    expect(counters == dict(sums), f"the counters hold {counters} instead of {dict(sums)}")
    return numbers
