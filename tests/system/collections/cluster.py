"""Three real nodes for the tests of logs, objects, time series and early answers."""

import itertools
import os
import random
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.harness import installed
from tests.harness.programs import bin_folder
from tests.system.transactions import cluster as transactions


class Cluster(transactions.Cluster):
    """Ranges split only on request, unless the flags hold --autopilot=true."""

    def __init__(self, bin_folder, folder, flags=()):
        self._client_id = random.SystemRandom().getrandbits(62) + 1
        self._sequences = itertools.count(1)
        super().__init__(bin_folder, folder, flags)

    def rasputin(self, *words, stdin=b"", code=0):
        """Returns the output of a command, or its complaint if `code` says that it must fail."""
        run = self.check(*words, code=code, data=stdin)
        return run.stderr if code else run.stdout

    def type_manual(self, manual):
        """Runs a page's commands. Returns the words that they print, and those that it shows."""
        lines = "".join(re.findall(r"(?ms)^```console\n(.*?)^```$", manual)).splitlines()
        programs = os.path.abspath(os.path.dirname(self.programs.rasputin))
        printed = subprocess.run(
            ["bash", "-ec", "\n".join(line[2:] for line in lines if line.startswith("$ "))],
            env=dict(PATH=programs + ":" + installed.PATH, RASPUTIN_ENDPOINTS=self.endpoints()),
            stdout=subprocess.PIPE, text=True, check=True).stdout
        shown = "\n".join(line for line in lines if not line.startswith("$ "))
        return [re.sub(r"\d{9,}", "N", text).split() for text in (printed, shown)]

    def request_id(self):
        return dict(client_id=self._client_id, sequence=next(self._sequences),
                    issued_at_ms=int(time.time() * 1000))


class ClusterCase(unittest.TestCase):
    """The tests of one class share a cluster."""

    FLAGS = ()

    @classmethod
    def setUpClass(cls):
        folder = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.cluster = cls.enterClassContext(Cluster(bin_folder(), folder, cls.FLAGS))
