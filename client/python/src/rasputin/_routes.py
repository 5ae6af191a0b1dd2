"""Remembers which node leads the range of a key, and reads that from a lookup [L-17].

This module uses no network. Any thread may read the routes while one thread learns.
"""

import bisect
from typing import NamedTuple

from rasputin import _endpoints
from rasputin._protocol import Message
from rasputin.errors import InvalidArgumentError

_TRUST_SECONDS = 0.5
# Beyond this size the client forgets all routes, and learns anew those that it uses.
_BYTES_MAX = 16 << 20
_ROUTE_BYTES = 128
_COLLECTION_ID_BYTES = 8


class Route(NamedTuple):
    """The address of a leader, which is empty if it is unknown, and when to ask for it again."""

    address: str
    due: float


# A route reaches from its start to the next one, and the first start is empty.
_Table = tuple[list[bytes], list[Route]]
_UNKNOWN: _Table = ([b""], [Route("", 0.0)])


class Routes:
    """The routes of all collections."""

    def __init__(self) -> None:
        self._tables: dict[str, _Table] = {}
        self._bytes = 0

    def find(self, collection: str, key: bytes) -> Route:
        """Returns the route of a key."""
        starts, routes = self._tables.get(collection, _UNKNOWN)
        return routes[bisect.bisect_right(starts, key) - 1]

    def learn(self, collection: str, start: bytes, end: bytes, address: str, now: float) -> bool:
        """Gives an interval its leader. Returns whether that is news."""
        if self._bytes > _BYTES_MAX:
            self._tables, self._bytes = {}, 0
        table = starts, routes = self._tables.get(collection, _UNKNOWN)
        first = bisect.bisect_left(starts, start)
        last = bisect.bisect_right(starts, end) if end else len(starts)
        bounds = [start, end] if end else [start]
        fresh = [Route(address, now + _TRUST_SECONDS), routes[last - 1]][: len(bounds)]
        if table is not _UNKNOWN and starts[first:last] == bounds:
            former, routes[first] = routes[first], fresh[0]
            return former.address != address
        self._tables[collection] = (
            starts[:first] + bounds + starts[last:],
            routes[:first] + fresh + routes[last:],
        )
        self._bytes += _ROUTE_BYTES + len(start) + len(end)
        return True


def interval_of(lookup: Message) -> tuple[bytes, bytes]:
    """Returns the keys of the range. A bound in another collection does not limit this one."""
    described = lookup.route.range
    prefix = described.collection_id.to_bytes(_COLLECTION_ID_BYTES, "big")
    start, end = (
        full.removeprefix(prefix) if full.startswith(prefix) else b""
        for full in (described.start_key, described.end_key)
    )
    return start, end


def _client_address(store: Message) -> str:
    try:
        return _endpoints.parse(store.client_address)[0]
    except InvalidArgumentError:
        return ""


def leader_of(lookup: Message) -> str:
    """Returns the address of the leader, or nothing if the answer has none."""
    leaders = (one for one in lookup.stores if one.store_id == lookup.route.leader_store_id)
    return next(map(_client_address, leaders), "")


def addresses_in(lookup: Message) -> list[str]:
    """Returns the addresses of the stores and of their nodes, whose stores' ports are adjacent."""
    addresses = []
    for store in lookup.stores:
        if not (address := _client_address(store)):
            continue
        addresses.append(address)
        host, _, port = address.rpartition(":")
        number = store.locality.get("rasputin/store-number", "")
        if "rasputin/node" in store.locality and number.isdecimal():
            addresses.append(f"{host}:{int(port) - int(number) + 1}")
    return addresses
