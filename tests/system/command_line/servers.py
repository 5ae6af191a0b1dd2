"""Real servers and the command line, for the tests of this folder.

Servers listen on the loopback at free ports, with data under the test's own folder, and are gone
when a test ends. Not thread-safe.
"""

import os
import signal
import socket
import subprocess
import tempfile
import time
from typing import List, Optional, Sequence

RASPUTIND = os.path.abspath("server/rasputind")
RASPUTIN = os.path.abspath("client/rasputin")
STOP_SECONDS = 60


def free_ports(count: int) -> List[int]:
    """Different ports, free at this moment."""
    held = [socket.socket() for _ in range(count)]
    for one in held:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in held]
    for one in held:
        one.close()
    return ports


class Server:
    """One node that is a cluster by itself."""

    def __init__(self, *flags: str, client_flags: Sequence[str] = (),
                 initialize: bool = True) -> None:
        self.client_flags = client_flags
        self.folder = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        peer, client, http = free_ports(3)
        self.port = client
        self.endpoint = "127.0.0.1:%d" % client
        self.command = [RASPUTIND, "--listen-host=127.0.0.1", "--advertise-host=127.0.0.1",
                        "--peer-port=%d" % peer, "--cli-port=%d" % client, "--http-port=%d" % http,
                        "--seed-peers=127.0.0.1:%d" % peer,
                        "--storage-dir=" + os.path.join(self.folder.name, "data"), *flags]
        self.process: Optional[subprocess.Popen] = None
        self.start()
        if not initialize:
            return
        started = self.run("--timeout", "60s", "cluster", "init")
        if started.returncode != 0:
            self.stop()
            raise AssertionError(started.stderr)

    def start(self) -> None:
        """Starts the process; whoever asks it waits until it listens."""
        with open(os.path.join(self.folder.name, "output"), "ab") as output:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=output,
                                            stderr=subprocess.STDOUT)

    def kill(self) -> None:
        """Ends the process at once."""
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        """Asks the process to end and removes its data."""
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        try:
            self.process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.kill()
        self.folder.cleanup()

    def listens(self) -> bool:
        """Whether the client port takes connections."""
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def command_line(self, *arguments: str, endpoint: Optional[str] = None) -> List[str]:
        """The program with its arguments."""
        return [RASPUTIN, "--endpoints", endpoint or self.endpoint, *self.client_flags, *arguments]

    def run(self, *arguments: str, data: bytes = b"",
            endpoint: Optional[str] = None) -> subprocess.CompletedProcess:
        """Runs the program to its end."""
        return subprocess.run(self.command_line(*arguments, endpoint=endpoint), input=data,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False)

    def fill(self, rows: int, value_bytes: int) -> None:
        """Writes so many rows."""
        lines = "".join('{"key":"row-%08d","value":"%s"}\n' % (i, "v" * value_bytes)
                        for i in range(rows))
        filled = self.run("kv", "import", data=lines.encode())
        if filled.returncode != 0:
            raise AssertionError(filled.stderr)


def await_true(condition, seconds: float = 30) -> float:
    """Waits until the condition holds; returns how long."""
    begun = time.monotonic()
    while not condition():
        if time.monotonic() - begun > seconds:
            raise AssertionError("still not so after %d s" % seconds)
        time.sleep(0.005)
    return time.monotonic() - begun
