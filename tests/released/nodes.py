"""Real nodes of any version, in a network that belongs to whoever starts them.

Store directories hold the addresses of their cluster. In a network of one's own these are free,
whatever else runs on the machine. Not responsible for judging anything. Not thread-safe.
"""

import ctypes
import fcntl
import os
import signal
import socket
import struct
import subprocess
import tarfile
from typing import List, NamedTuple, Optional, Sequence

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWUSER, _CLONE_NEWNET = 0x10000000, 0x40000000
_SIOCGIFFLAGS, _SIOCSIFFLAGS, _IFF_UP = 0x8913, 0x8914, 1
# A preexec_fn would make Python fork, and gRPC's handlers of a fork can crash the child.
_DIES_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL")
_STOP_SECONDS = 60

# What the nodes of every recorded directory are started with besides their places.
FLAGS = ("--log-segment-bytes=1048576", "--log-reserve-bytes=2097152")


class Programs(NamedTuple):
    """The two programs of one version."""

    rasputind: str
    rasputin: str

    @staticmethod
    def of(folder: str) -> "Programs":
        """Those of a folder that holds both."""
        return Programs(os.path.join(folder, "rasputind"), os.path.join(folder, "rasputin"))


def enter_own_network() -> bool:
    """Gives this process, and those it starts, a network with nothing but a loopback.

    False: the system does not permit it; ports are then shared with everybody.
    """
    user, group = os.getuid(), os.getgid()
    if _LIBC.unshare(_CLONE_NEWNET) != 0:
        if _LIBC.unshare(_CLONE_NEWUSER | _CLONE_NEWNET) != 0:
            return False
        for name, line in (("setgroups", "deny"), ("uid_map", "0 %d 1" % user),
                           ("gid_map", "0 %d 1" % group)):
            with open("/proc/self/" + name, "w", encoding="ascii") as out:
                out.write(line)
    with socket.socket() as any_socket:
        request = struct.pack("16sh22x", b"lo", 0)
        flags = struct.unpack("16sh22x", fcntl.ioctl(any_socket, _SIOCGIFFLAGS, request))[1]
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", flags | _IFF_UP))
    return True


class Nodes:
    """Nodes 0, 1, ... at fixed ports: between nodes `base` + i, clients + 10, HTTP + 20.

    The data of node i lie in FOLDER/ni, where an unpacked directory of a release has them.
    """

    def __init__(self, folder: str, base: int, count: int = 3, flags: Sequence[str] = FLAGS):
        self.folder = folder
        self.count = count
        self._base = base
        self._flags = list(flags)
        self._processes: List[Optional[subprocess.Popen]] = [None] * count

    def __enter__(self) -> "Nodes":
        return self

    def __exit__(self, *_: object) -> None:
        for node in range(self.count):
            self.kill(node)

    def endpoint(self, node: int) -> str:
        """Where clients find the node."""
        return "127.0.0.1:%d" % (self._base + 10 + node)

    def endpoints(self) -> str:
        """Of all nodes, as the command line takes them."""
        return ",".join(self.endpoint(node) for node in range(self.count))

    def page(self, node: int, name: str) -> str:
        """Address of a page of the node's HTTP port."""
        return "http://127.0.0.1:%d/%s" % (self._base + 20 + node, name)

    def command(self, node: int) -> List[str]:
        """The released flags that every node needs."""
        seeds = ",".join("127.0.0.1:%d" % (self._base + one) for one in range(self.count))
        return ["--listen-host=127.0.0.1", "--advertise-host=127.0.0.1",
                "--peer-port=%d" % (self._base + node), "--cli-port=%d" % (self._base + 10 + node),
                "--http-port=%d" % (self._base + 20 + node), "--seed-peers=" + seeds,
                "--storage-dir=" + os.path.join(self.folder, "n%d" % node)] + self._flags

    def start(self, node: int, programs: Programs, flags: Sequence[str] = (),
              prefix: Sequence[str] = ()) -> None:
        """Starts the node through the command `prefix`. It ends with this process at the latest."""
        assert self._processes[node] is None
        with open(self.log(node), "ab") as output:
            self._processes[node] = subprocess.Popen(
                [*_DIES_WITH_PARENT, *prefix, programs.rasputind, *self.command(node), *flags],
                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)

    def stop(self, node: int) -> int:
        """Asks the node to stop, and returns its exit code; CHECK: within a minute."""
        process = self._processes[node]
        assert process is not None
        process.send_signal(signal.SIGTERM)
        code = process.wait(_STOP_SECONDS)
        self._processes[node] = None
        return code

    def kill(self, node: int) -> None:
        """Ends the node at once, if it runs."""
        process, self._processes[node] = self._processes[node], None
        if process is not None:
            process.kill()
            process.wait()

    def ended(self, node: int) -> Optional[int]:
        """The exit code of a node that has ended by itself."""
        process = self._processes[node]
        return None if process is None else process.poll()

    def log(self, node: int) -> str:
        """The file with all that the node has said."""
        return os.path.join(self.folder, "log%d" % node)

    def run(self, programs: Programs, arguments: Sequence[str],
            endpoints: str = "") -> subprocess.CompletedProcess:
        """Runs the command line against the given or all nodes."""
        return subprocess.run([programs.rasputin, "--endpoints", endpoints or self.endpoints()] +
                              list(arguments), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, check=False)


def unpack(archive: str, folder: str) -> None:
    """Unpacks the recorded directory of a node."""
    with tarfile.open(archive) as files:
        files.extractall(folder)
