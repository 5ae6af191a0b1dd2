"""Reads endpoints, looks their names up, and chooses the address that a client talks to [L-1].

This module makes no connections. A Rotation is thread-safe.
"""

import concurrent.futures
import ipaddress
import math
import re
import secrets
import socket
import threading
import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from rasputin.errors import InvalidArgumentError

_DEFAULT_PORT = 8880
AVOID_SECONDS = 10.0
_LOOKUP_INTERVAL = 1.0
# After this time, calls go ahead with the address that gRPC chooses for a name.
_FIRST_LOOKUP_SECONDS = 0.5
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
        "and pass several endpoints as a list or as one text with commas"
    )


def parse(endpoints: str | Iterable[str]) -> tuple[str, ...]:
    """Returns each endpoint once, as host:port."""
    typed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
    addresses = tuple(dict.fromkeys(map(_address_of, typed)))
    if not addresses:
        raise InvalidArgumentError("a client needs at least one endpoint")
    return addresses


class Address(NamedTuple):
    """An endpoint, or one IP address of it once its name has been looked up."""

    endpoint: str
    ip: str = ""

    @property
    def target(self) -> str:
        """The host and the port to connect to."""
        host, _, port = self.endpoint.rpartition(":")
        host = self.ip or host.strip("[]")
        if ":" not in host:
            return f"{host}:{port}"
        # gRPC compares this text with the addresses of a certificate, as inet_ntop writes them.
        ip, percent, zone = host.partition("%")
        ip = socket.inet_ntop(socket.AF_INET6, ipaddress.IPv6Address(ip).packed)
        return f"[{ip}{percent}{zone}]:{port}"

    def __str__(self) -> str:
        return f"{self.endpoint} ({self.ip})" if self.ip else self.endpoint


def _has_name(endpoint: str) -> bool:
    return not re.fullmatch(r"(\[.*\]|[\d.]+):\d+", endpoint)


def _look_up(endpoint: str) -> list[Address]:
    """Returns the addresses in a random order, or none if the lookup fails.

    gRPC's own resolver would confuse hosts that share an alias in /etc/hosts.
    """
    try:
        found = socket.getaddrinfo(endpoint.rpartition(":")[0], None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return []
    addresses = list({Address(endpoint, str(one[4][0])) for one in found})
    secrets.SystemRandom().shuffle(addresses)
    return addresses


def begin_lookup(endpoint: str) -> concurrent.futures.Future[list[Address]]:
    """Finds the addresses of an endpoint. For a name that takes a thread, which ends by itself."""
    found: concurrent.futures.Future[list[Address]] = concurrent.futures.Future()
    if _has_name(endpoint):
        threading.Thread(
            None, lambda: found.set_result(_look_up(endpoint)), "rasputin-lookup", daemon=True
        ).start()
    else:
        found.set_result([Address(endpoint)])
    return found


class Rotation:
    """The present address, and those that are avoided.

    Names are looked up at the first call and after failures, on threads that exist only meanwhile.
    """

    def __init__(self, endpoints: Sequence[str]) -> None:
        self.endpoints = endpoints
        self.addresses = tuple(map(Address, endpoints))
        self._names = list(filter(_has_name, endpoints))
        # The first lookups are over, or no longer worth waiting for.
        self.settled = not self._names
        self._lock = threading.Lock()
        self._looking_up: set[str] = set()
        self._looked_up_at = -math.inf
        self._avoided_until = dict.fromkeys(self.addresses, 0.0)
        # The turn counts the moves, so that calls which fail together move on once.
        self.present = (secrets.choice(self.addresses), 0)

    def settle(self) -> bool:
        """Begins the first lookups if that is still to do, and returns `settled`."""
        with self._lock:
            if self._looked_up_at == -math.inf:
                self._begin_lookups()
            if time.monotonic() - self._looked_up_at >= _FIRST_LOOKUP_SECONDS:
                self.settled = True
            return self.settled

    def move_on(self, turn: int) -> None:
        """Leaves the address of this turn, unless that has happened already."""
        with self._lock:
            address, present_turn = self.present
            if turn != present_turn:
                return
            now = time.monotonic()
            self._avoided_until[address] = now + AVOID_SECONDS
            behind = self.addresses.index(address) + 1
            following = [*self.addresses[behind:], *self.addresses[:behind]]
            best = min(following, key=lambda other: max(self._avoided_until[other], now))
            self.present = (best, turn + 1)
            if now - self._looked_up_at >= _LOOKUP_INTERVAL:
                self._begin_lookups()

    def others_than(self, suspect: Address) -> list[Address]:
        """Returns the addresses that are neither this one nor avoided, the next one first."""
        with self._lock:
            first = self.addresses.index(self.present[0])
            return [
                one
                for one in self.addresses[first:] + self.addresses[:first]
                if one.target != suspect.target and self._avoided_until[one] <= time.monotonic()
            ]

    def move_to(self, address: Address) -> None:
        """Makes this address the present one, unless its name has lost it."""
        with self._lock:
            if address in self.addresses:
                self.present = (address, self.present[1] + 1)

    def _begin_lookups(self) -> None:
        self._looked_up_at = time.monotonic()
        for name in self._names:
            if name not in self._looking_up:
                threading.Thread(None, self._renew, "rasputin-lookup", [name], daemon=True).start()
                self._looking_up.add(name)

    def _renew(self, name: str) -> None:
        """The client stays with its address, unless the name has lost it."""
        found = _look_up(name)
        with self._lock:
            self._looking_up.discard(name)
            if found:
                kept = [one for one in self.addresses if one.endpoint != name or one in found]
                self.addresses = tuple(dict.fromkeys([*kept, *found]))
                avoided = {one: self._avoided_until.get(one, 0.0) for one in self.addresses}
                self._avoided_until = avoided
                if self.present[0] not in avoided:
                    self.present = (min(found, key=avoided.__getitem__), self.present[1] + 1)
            self.settled |= not self._looking_up
