"""Keeps tests out of each other's way: namespaces of their own, free ports, and a name server.

A process must enter its namespaces before it starts a thread, which a gRPC channel does. It stays
in them, and all that it starts is in them too.
"""

import contextlib
import ctypes
import fcntl
import functools
import itertools
import os
import random
import socket
import struct
import subprocess
import tempfile
import threading
import unittest
import urllib.request
from http.client import HTTPException
from typing import Iterable, Sequence

from tests.harness.waiting import until

LOOPBACK = "127.0.0.1"

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNS, _CLONE_NEWUSER, _CLONE_NEWNET = 0x20000, 0x10000000, 0x40000000
_SIOCGIFFLAGS, _SIOCSIFFLAGS, _IFF_UP = 0x8913, 0x8914, 1
# Outgoing connections get higher ports, so that none of them takes a port before its server does.
# The gap belongs to the harness in C++.
_PORTS = [*range(10_000, 12_000), *range(18_000, 20_000)]
_UNUSED_PORTS = itertools.cycle(random.SystemRandom().sample(_PORTS, len(_PORTS)))
_UNUSED_BLOCKS = itertools.cycle(random.SystemRandom().sample(range(20_000, 30_000, 16), 625))
_RESERVATIONS: list[int] = []
_RESERVATIONS_MAX = 128  # Each takes a file descriptor.


@functools.cache
def enter_own_network() -> bool:
    """Gives this process a network with nothing but a loopback, unless it has one already.

    Returns False if the system does not permit that. Ports are then shared with everybody.
    """
    user, group = os.getuid(), os.getgid()
    if _LIBC.unshare(_CLONE_NEWNET) != 0:
        if _LIBC.unshare(_CLONE_NEWUSER | _CLONE_NEWNET) != 0:
            return False
        for name, line in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"),
                           ("gid_map", f"0 {group} 1")):
            with open("/proc/self/" + name, "w", encoding="ascii") as out:
                out.write(line)
    with socket.socket() as any_socket:
        request = struct.pack("16sh22x", b"lo", 0)
        flags = struct.unpack("16sh22x", fcntl.ioctl(any_socket, _SIOCGIFFLAGS, request))[1]
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", flags | _IFF_UP))
    return True


def main(verbosity: int = 2) -> None:
    """Runs the tests of the main module, in a network of their own if the system permits it."""
    enter_own_network()
    unittest.main(module="__main__", verbosity=verbosity)


def require_own_network() -> None:
    """Skips the test unless the process can have a network of its own."""
    if not enter_own_network():
        raise unittest.SkipTest("there is no right to make a network namespace")


def require_own_mounts() -> None:
    """Skips the test unless the process can have a network and mounts of its own."""
    require_own_network()
    if (_LIBC.unshare(_CLONE_NEWNS) != 0 or
            subprocess.run(["mount", "--make-rprivate", "/"], check=False).returncode != 0):
        raise unittest.SkipTest("there is no right to make a mount namespace")


def require_own_names(hosts: Iterable[tuple[str, str]] = (), options: str = "") -> None:
    """Also replaces /etc/hosts by these names and addresses, and asks only a NameServer.

    `options` are further lines for /etc/resolv.conf.
    """
    require_own_mounts()
    names = [("localhost", LOOPBACK), ("localhost", "::1"), *hosts]
    for path, text in (("/etc/hosts", "".join(f"{address} {name}\n" for name, address in names)),
                       ("/etc/resolv.conf", f"nameserver {LOOPBACK}\n{options}")):
        with tempfile.NamedTemporaryFile("w", buffering=1) as file:
            file.write(text)
            subprocess.run(["mount", "--bind", file.name, path], check=True)


class NameServer:
    """Knows `names` as 127.0.0.1, and no others (RFC 1035, 4.1). Without it, gRPC would wait."""

    def __init__(self) -> None:
        self.names: Sequence[str] = ()
        self.zone = ""  # A name with another ending gets SERVFAIL.
        self.is_silent = False
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((LOOPBACK, 53))
        threading.Thread(target=self._serve, name="names", daemon=True).start()

    def _serve(self) -> None:
        while True:
            query, client = self._socket.recvfrom(512)
            if self.is_silent:
                continue
            labels = []
            end = 12
            while query[end] != 0:
                labels.append(query[end + 1:end + 1 + query[end]].decode())
                end += query[end] + 1
            name = ".".join(labels).lower()
            known = name in self.names
            code = 0 if known else 3 if name.endswith(self.zone) else 2
            # An address of IPv4 was asked for; a known name has none of IPv6.
            found = known and query[end + 2] == 1
            answer = query[:2] + bytes([0x84, code]) + b"\0\1\0"
            answer += (b"\1" if found else b"\0") + b"\0\0\0\0" + query[12:end + 5]
            if found:
                answer += b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(LOOPBACK)
            self._socket.sendto(answer, client)


def _reserve(port: int) -> int:
    """Keeps other tests off the port, also while its node is down. Raises if one has it."""
    with socket.socket(socket.AF_UNIX) as reservation:
        reservation.bind(f"\0rasputin-tests-port-{port}")
        _RESERVATIONS.append(reservation.detach())
    if len(_RESERVATIONS) > _RESERVATIONS_MAX:
        os.close(_RESERVATIONS.pop(0))
    return port


def free_ports(count: int) -> list[int]:
    """Returns ports in ascending order that are free now, and that no other test gets soon."""
    ports: list[int] = []
    while len(ports) < count:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("", next(_UNUSED_PORTS)))
            ports.append(_reserve(probe.getsockname()[1]))
    return sorted(ports)


def free_port_blocks(count: int) -> list[int]:
    """Works like free_ports, and also leaves the 15 ports after each one to further stores."""
    firsts: list[int] = []
    while len(firsts) < count:
        first = next(_UNUSED_BLOCKS)
        with contextlib.suppress(OSError):
            for port in range(first, first + 16):
                with socket.socket() as probe:
                    probe.bind(("", port))
            firsts.append(_reserve(first))
    return sorted(firsts)


@functools.cache
def claim_ports(base: int) -> socket.socket:
    """Waits until no other process of this network claims the ports from `base` on.

    The claim lasts as long as this process. In a network of its own, a process never waits.
    """
    claim = socket.socket(socket.AF_UNIX)

    def is_claimed() -> bool:
        with contextlib.suppress(OSError):
            claim.bind(f"\0rasputin-tests-{base}")
        return bool(claim.getsockname())
    until(is_claimed, f"another test to leave the ports from {base} on", 900)
    return claim


def listens(port: int) -> bool:
    """Tells whether a port of the loopback takes connections."""
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


def http_get(url: str, headers: Iterable[tuple[str, str]] = (),
             seconds: float = 60) -> tuple[int, bytes]:
    """Returns the status and the body of a page. The status is 0 without an answer."""
    opener = urllib.request.OpenerDirector()  # It uses no proxy, and takes any status.
    opener.add_handler(urllib.request.HTTPHandler())
    opener.addheaders = list(headers)
    try:
        with opener.open(url, timeout=seconds) as answer:
            return answer.status, answer.read()
    except (OSError, HTTPException):
        return 0, b""
