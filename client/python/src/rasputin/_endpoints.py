"""Reads endpoints, and chooses the one that a client talks to [L-1].

This module makes no connections. A Rotation is thread-safe.
"""

import ipaddress
import re
import secrets
import threading
import time
from collections.abc import Iterable, Sequence

from rasputin.errors import InvalidArgumentError

_DEFAULT_PORT = 8880
_AVOID_SECONDS = 10.0
_ENDPOINT = re.compile(r"(?P<host>[\w.-]+|\[(?P<v6>[^\]]+)\])(?::(?P<port>\d{1,5}))?", re.ASCII)


def _is_ipv6(text: str) -> bool:
    try:
        ipaddress.IPv6Address(text)
    except ValueError:
        return False
    return True


def _address_of(typed: str) -> str:
    match = _ENDPOINT.fullmatch(typed.strip())
    if match and (match["v6"] is None or _is_ipv6(match["v6"])):
        port = int(match["port"] or _DEFAULT_PORT)
        if 0 < port < 65536:
            return f"{match['host']}:{port}"
    raise InvalidArgumentError(
        f"{typed!r} is no endpoint; write host:port, put an IPv6 address in brackets, "
        "and pass several endpoints as a list"
    )


def parse(endpoints: str | Iterable[str]) -> tuple[str, ...]:
    """Returns each endpoint once, as host:port."""
    typed = [endpoints] if isinstance(endpoints, str) else endpoints
    addresses = tuple(dict.fromkeys(map(_address_of, typed)))
    if not addresses:
        raise InvalidArgumentError("a client needs at least one endpoint")
    return addresses


class Rotation:
    """The present endpoint, and those that are avoided."""

    def __init__(self, endpoints: Sequence[str]) -> None:
        self._endpoints = endpoints
        self._lock = threading.Lock()
        self._avoided_until = dict.fromkeys(endpoints, 0.0)
        # The turn counts the moves, so that calls which fail together move on once.
        self.present = (secrets.choice(endpoints), 0)

    def move_on(self, turn: int) -> None:
        """Leaves the endpoint of this turn, unless that has happened already."""
        with self._lock:
            endpoint, present_turn = self.present
            if turn != present_turn:
                return
            now = time.monotonic()
            self._avoided_until[endpoint] = now + _AVOID_SECONDS
            behind = self._endpoints.index(endpoint) + 1
            following = [*self._endpoints[behind:], *self._endpoints[:behind]]
            best = min(following, key=lambda other: max(self._avoided_until[other], now))
            self.present = (best, turn + 1)
