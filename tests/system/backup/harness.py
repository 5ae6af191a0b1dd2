"""Real clusters and running backups, which end with their test.

The tests read and write through plain gRPC, so they share no code with the backup.
"""

import base64
import ctypes
import json
import os
import pathlib
import subprocess
import tempfile
import unittest
import zlib

from tests.harness import nodes
from tests.harness.callers import PROTOS, Caller, insist
from tests.harness.waiting import PATIENCE_SECONDS, until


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
            process = nodes.spawn(map(str, command), stdout=out, stderr=err)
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


def troubles_of(doctor: subprocess.Popen) -> str:
    """Returns what a running `doctor` says of backups."""
    doctor.wait(PATIENCE_SECONDS)
    return "\n".join(line for one in json.loads(doctor.out.read_text()).get("problems", [])
                     if one["id"].startswith("backup-") for line in one["details"])


def remove_history(backup):
    """Makes the manifest look as if it were of a cluster that could not name its history."""
    head, rest = (backup / "MANIFEST").read_bytes().split(b"body ")
    zstd, content = ctypes.CDLL("libzstd.so.1"), ctypes.create_string_buffer(1 << 20)

    def convert(function, data, *level):
        size = function(content, ctypes.c_size_t(len(content)), data, ctypes.c_size_t(len(data)),
                        *level)
        assert size > 0
        return content.raw[:size]

    manifest = PROTOS.message("rasputin.archive.v1.Manifest").FromString(
        convert(zstd.ZSTD_decompress, base64.b64decode(rest.split()[0])[:-4]))
    manifest.history = ""
    frame = convert(zstd.ZSTD_compress, manifest.SerializeToString(), 1)
    text = b"%sbody %s\n" % (
        head, base64.b64encode(frame + zlib.crc32(head + frame).to_bytes(4, "big")))
    (backup / "MANIFEST").write_bytes(b"%schecksum %d\n" % (text, zlib.crc32(text)))
    for commit in backup.glob("0-commit-*"):
        commit.unlink()


class Cluster:
    """A new, empty cluster at free ports of the loopback."""

    def __init__(self, test, size=1, flags=()):
        self._test = test
        self.nodes = test.enterContext(nodes.Nodes(
            tempfile.mkdtemp(dir=test.folder), count=size,
            flags=["--autopilot=false", *nodes.FLAGS, *flags]))
        self.nodes.start_cluster()
        self.endpoints = self.nodes.endpoints().split(",")
        self._callers = [Caller(endpoint) for endpoint in self.endpoints]

    def stop(self, node):
        self.nodes.kill(node)

    def restart(self, node, *flags, before=()):
        self.stop(node)
        self.nodes.start(node, flags=flags, prefix=before)

    def storage(self, node):
        """Returns the flag that names the node's directory."""
        return f"--storage-dir={self.nodes.storage(node)}"

    def start(self, *arguments, before=()):
        """Starts the command line, behind the program `before`."""
        return self._test.spawn([*before, *self.nodes.command_line(
            "--output=json", *arguments, endpoints=",".join(self.endpoints))])

    def run(self, *arguments):
        process = self.start("--timeout=60s", *arguments)
        self._test.ends(process)
        return json.loads(process.out.read_text())

    def fails(self, code, message, *arguments):
        self._test.ends(self.start(*arguments), code, message)

    def unfinished_restores(self):
        """Returns the lines with which doctor names them."""
        problems = json.loads(self.nodes.cli("doctor", "--output=json").stdout)["problems"]
        return [line for one in problems if one["id"] == "restore-unfinished"
                for line in one["details"]]

    def call(self, rpc, **fields):
        """Repeats the call until it is answered, and returns all responses."""
        return insist(self._callers, rpc, 20, **fields)

    def set(self, key, value=b"v", **fields):
        return self.call("KvService/Set", key=key, value=value, **fields)[0].version

    def get(self, key, **fields):
        return self.call("KvService/Get", key=key, **fields)[0]

    def rows(self, collection=""):
        pages = self.call("KvService/Scan", collection=collection)
        return {row.key: row.value for page in pages for row in page.rows}
