"""Real nodes with names or addresses of the test's choice, all of one machine.

Ports are fixed: a test has a network of its own (inside.py).
"""

import os
import subprocess
import time
import urllib.error
import urllib.request

import inside

PATIENCE_SECONDS = 60


def ports(number):
    """Those for peers, clients and HTTP of a node."""
    return 7770 + number, 8880 + number, 9090 + number


class Node:
    """One rasputind."""

    def __init__(self, number, host, seeds, flags=()):
        """`host`: as advertised; `seeds`: the hosts of the first nodes, in order."""
        self.number = number
        home = os.path.join(inside.FOLDER, "node%d" % number)
        peer, client, http = ports(number)
        self._arguments = [
            "server/rasputind", "--advertise-host=" + host, "--peer-port=%d" % peer,
            "--seed-peers=" + ",".join("%s:%d" % (seed, ports(i)[0])
                                       for i, seed in enumerate(seeds)),
            "--cli-port=%d" % client, "--http-port=%d" % http,
            "--storage-dir=" + home, "--logfile=%s.log" % home, *flags]
        self._process = None

    def start(self):
        """Begins; see await_ready."""
        # pylint: disable-next=consider-using-with
        self._process = subprocess.Popen(self._arguments)

    def kill(self):
        """As a machine that goes."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    def ready(self, host="127.0.0.1"):
        """Code and text of /readyz."""
        url = "http://%s:%d/readyz" % (host, ports(self.number)[2])
        try:
            with urllib.request.urlopen(url, timeout=5) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def await_ready(self, code, text, host="127.0.0.1"):
        """Asks until /readyz says that; returns the last answer."""
        end = time.monotonic() + PATIENCE_SECONDS
        answer = self.ready(host)
        while (answer[0] != code or text not in answer[1]) and time.monotonic() < end:
            time.sleep(0.05)
            answer = self.ready(host)
        return answer


def rasputin(endpoint, *words):
    """What the command line prints."""
    return subprocess.run(["client/rasputin", "--endpoints", endpoint, "--timeout", "60s", *words],
                          check=True, capture_output=True, text=True).stdout
