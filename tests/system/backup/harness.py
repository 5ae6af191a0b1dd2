"""Real clusters and running backups, which end with their test.

The tests read and write through plain gRPC, so they share no code with the backup.
"""

import json
import os
import pathlib
import random
import subprocess
import tempfile
import time
import unittest

from tests.system.command_line import servers
from tests.released import nodes
from tests.system.security.callers import Caller

PATIENCE_SECONDS = 120
PASSING = ("UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "ABORTED", "RESOURCE_EXHAUSTED")


def until(condition):
    servers.await_true(condition, PATIENCE_SECONDS)


class Test(unittest.TestCase):
    """A test with a folder and processes of its own."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.backup = self.folder / "backup"

    def spawn(self, command):
        """Returns the process, with the paths of its output in `out` and `err`."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        with open(folder / "out", "wb") as out, open(folder / "err", "wb") as err:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, command)],
                                       stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        process.out, process.err = folder / "out", folder / "err"
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def ends(self, process, code=0, message=""):
        self.assertEqual(process.wait(PATIENCE_SECONDS), code, process.err.read_text())
        self.assertIn(message, process.err.read_text())


def marks_of(follower):
    return [int(json.loads(line)["mark"]) for line in follower.out.read_text().split("\n")[:-1]]


def await_mark(follower, version=1):
    """Returns the follower's last mark, once that has reached the version."""
    def reached():
        assert follower.poll() is None, follower.err.read_text()
        return max(marks_of(follower), default=0) >= version
    until(reached)
    return marks_of(follower)[-1]


class Cluster:
    """A new, empty cluster at free ports of the loopback."""

    def __init__(self, test, size=1, flags=()):
        self._test = test
        ports = servers.free_ports(3 * size)
        seeds = ",".join(f"127.0.0.1:{port}" for port in ports[::3])
        self.endpoints = [f"127.0.0.1:{port}" for port in ports[1::3]]
        self._commands = [
            [servers.RASPUTIND, "--listen-host=127.0.0.1", "--advertise-host=127.0.0.1",
             f"--peer-port={peer}", f"--cli-port={client}", f"--http-port={http}",
             f"--seed-peers={seeds}", f"--storage-dir={tempfile.mkdtemp(dir=test.folder)}",
             "--autopilot=false", *nodes.FLAGS, *flags]
            for peer, client, http in zip(ports[::3], ports[1::3], ports[2::3])]
        self.nodes = [test.spawn(command) for command in self._commands]
        until(lambda: self.start("cluster", "init").wait() == 0)
        self._callers = [Caller(endpoint) for endpoint in self.endpoints]

    def stop(self, node):
        self.nodes[node].kill()
        self.nodes[node].wait()

    def restart(self, node, *flags, before=()):
        self.stop(node)
        self.nodes[node] = self._test.spawn([*before, *self._commands[node], *flags])

    def storage(self, node):
        """Returns the flag that names the node's directory."""
        return next(flag for flag in self._commands[node] if flag.startswith("--storage-dir"))

    def start(self, *arguments, before=()):
        """Starts the command line, behind the program `before`."""
        return self._test.spawn([*before, servers.RASPUTIN, "--output=json",
                                 "--endpoints", ",".join(self.endpoints), *arguments])

    def run(self, *arguments):
        process = self.start("--timeout=60s", *arguments)
        self._test.ends(process)
        return json.loads(process.out.read_text())

    def fails(self, code, message, *arguments):
        self._test.ends(self.start(*arguments), code, message)

    def call(self, rpc, **fields):
        """Repeats the call until it is answered, and returns all responses."""
        end = time.monotonic() + PATIENCE_SECONDS
        while (answer := random.choice(self._callers).call(rpc, 20, **fields)).code != "OK":
            assert answer.code in PASSING and time.monotonic() < end, f"{rpc}: {answer}"
            time.sleep(0.02)
        return answer.responses

    def set(self, key, value=b"v", **fields):
        return self.call("KvService/Set", key=key, value=value, **fields)[0].version

    def get(self, key, **fields):
        return self.call("KvService/Get", key=key, **fields)[0]

    def rows(self, collection=""):
        pages = self.call("KvService/Scan", collection=collection)
        return {row.key: row.value for page in pages for row in page.rows}
