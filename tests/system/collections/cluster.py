"""Three real nodes for the tests of logs, objects, time series and early answers."""

import itertools
import os
import pathlib
import random
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.released import nodes
from tests.system.transactions import cluster as transactions


class Cluster(transactions.Cluster):
    """Ranges split only on request, unless the flags hold --autopilot=true."""

    def __init__(self, bin_folder, folder, flags=()):
        self._client_id = random.SystemRandom().getrandbits(62) + 1
        self._sequences = itertools.count(1)
        super().__init__(bin_folder, folder, flags)

    def command_line(self, *words):
        return [self.programs.rasputin, "--endpoints", self.endpoints(), *map(str, words)]

    def rasputin(self, *words, stdin=b"", code=0):
        """Returns the output of a command, or its complaint if `code` says that it must fail."""
        run = subprocess.run(self.command_line("--timeout", "60s", *words), input=stdin,
                             capture_output=True, check=False)
        assert run.returncode == code, f"{words}: exit code {run.returncode}, {run.stderr}"
        return run.stderr if code else run.stdout

    def request_id(self):
        return dict(client_id=self._client_id, sequence=next(self._sequences),
                    issued_at_ms=int(time.time() * 1000))

    def storage(self, node):
        return pathlib.Path(self.folder, f"n{node}")

    def pid(self, node):
        return self._processes[node].pid

    def peak_resident_bytes(self, node):
        status = pathlib.Path(f"/proc/{self.pid(node)}/status").read_text("ascii")
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) << 10


class ClusterCase(unittest.TestCase):
    """The tests of one class share a cluster."""

    FLAGS = ()

    @classmethod
    def setUpClass(cls):
        folder = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.cluster = cls.enterClassContext(Cluster(bin_folder(), folder, cls.FLAGS))


def bin_folder():
    """Returns the folder with server/rasputind and client/rasputin."""
    return os.environ.get("RASPUTIN_BIN", "." if "TEST_TMPDIR" in os.environ else "bazel-bin")


def main():
    nodes.enter_own_network()
    unittest.main(module="__main__")
