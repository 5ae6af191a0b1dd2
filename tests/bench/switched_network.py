"""Hosts at one switch, which can lose all packets between any two of them. It needs `ip`.

Each host is a network namespace. The process itself gets one too, with the switch and the address
CLIENTS. All of them last as long as the process, which must not have started a thread yet.
"""

import ctypes
import os
import subprocess

from clusters import Failure
from tests.harness import network

CLIENTS = "10.79.0.254"

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNET = 0x40000000
_OWN_NAMESPACE = "/proc/thread-self/ns/net"
# Frames for this address vanish. Unlike with a filter or a missing route, no sender gets an error.
_NOBODY = "02:00:00:00:00:00"


class SwitchedNetwork:
    """Threads may work on different hosts."""

    def __init__(self, count: int) -> None:
        if not network.enter_own_network():
            raise Failure("this needs the right to make network namespaces; run it as root")
        self.hosts = [f"10.79.0.{number + 1}" for number in range(count)]
        self._namespaces = {CLIENTS: os.open(_OWN_NAMESPACE, os.O_RDONLY)}
        self._ip(CLIENTS, "link add name lan address 02:00:00:00:00:01 type bridge",
                 "link set lan up", f"address add {CLIENTS}/24 dev lan")
        for number, host in enumerate(self.hosts):
            left = _LIBC.unshare(_CLONE_NEWNET)
            self._namespaces[host] = os.open(_OWN_NAMESPACE, os.O_RDONLY)
            if left != 0 or _LIBC.setns(self._namespaces[CLIENTS], _CLONE_NEWNET) != 0:
                raise Failure(f"no further network namespace: {os.strerror(ctypes.get_errno())}")
            self._ip(host, "link set lo up",
                     f"link add name lan type veth peer name port{number} netns {os.getpid()}",
                     "link set lan up", f"address add {host}/24 dev lan")
            self._ip(CLIENTS, f"link set port{number} master lan up")

    def entry(self, host: str) -> list[str]:
        """Returns the words before a command that runs on the host."""
        return ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self._namespaces[host]}"]

    def cut(self, host: str, others: list[str]) -> None:
        self._change_neighbours(host, others, f"neighbour replace {{}} dev lan lladdr {_NOBODY}")

    def mend(self, host: str, others: list[str]) -> None:
        self._change_neighbours(host, others, "neighbour delete {} dev lan")

    def _change_neighbours(self, host: str, others: list[str], line: str) -> None:
        self._ip(host, *map(line.format, others))
        for other in others:
            self._ip(other, line.format(host))

    def _ip(self, host: str, *lines: str) -> None:
        subprocess.run([*self.entry(host), "ip", "-batch", "-"], input="\n".join(lines), text=True,
                       check=True)
