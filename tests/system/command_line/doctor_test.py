#!/usr/bin/python3
"""What `rasputin doctor` says of endpoints that give no answer, with real nodes and sockets.

tests/system/problems causes the problems of a cluster.
"""

import json
import os
import signal
import socket
import subprocess
import tempfile
import unittest

from tests.harness import network, servers
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until


def doctor(endpoints, *flags):
    return subprocess.run([RASPUTIN, "doctor", "--endpoints", ",".join(endpoints), *flags],
                          capture_output=True, text=True, check=False)


class DoctorTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        subprocess.run([RASPUTIN, "certs", "create", "--dir", cls.folder + "/certs",
                        "--nodes=127.0.0.1"], check=True, capture_output=True)
        cls.as_root = f"--certs-dir={cls.folder}/certs/root"
        cls.plain = servers.Server()
        cls.addClassCleanup(cls.plain.stop)
        cls.secure = servers.Server(f"--certs-dir={cls.folder}/certs/127.0.0.1",
                                    client_flags=[cls.as_root])
        cls.addClassCleanup(cls.secure.stop)

    def bound(self, backlog=None):
        """Returns a port of this test. With a backlog it listens, but never accepts."""
        port = self.enterContext(socket.socket())
        port.bind(("127.0.0.1", 0))
        if backlog is not None:
            port.listen(backlog)
        return port.getsockname()

    def expect(self, cases, *flags, code=3):
        """Each case is an endpoint, with the id and some words of its problem."""
        done = doctor([case[0] for case in cases], "--output=json", *flags)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        found = [one for one in json.loads(done.stdout)["problems"]
                 if one["id"].startswith("endpoint-")]
        self.assertEqual([one["id"] for one in found], [case[1] for case in cases], done.stdout)
        for problem, (endpoint, _, words) in zip(found, cases):
            self.assertIn(endpoint, problem["text"])
            self.assertIn(words, problem["text"])
            self.assertTrue(problem["advice"])

    def test_each_endpoint_gets_its_own_diagnosis(self):
        new = servers.Server(initialize=False)
        self.addCleanup(new.stop)
        until(new.listens)
        # Linux drops attempts to connect once the backlog is full.
        full = self.bound(backlog=0)
        self.enterContext(socket.create_connection(full))
        self.expect([
            # A name with an empty label fails before any name server is asked.
            ("no..name:8880", "endpoint-unknown-name", "does not resolve"),
            ("%s:%d" % self.bound(), "endpoint-refused", "Nothing listens"),
            ("%s:%d" % full, "endpoint-timeout", "timed out"),
            ("%s:%d" % self.bound(backlog=100), "endpoint-hangs", "says nothing"),
            (self.plain.nodes.http_address(0), "endpoint-wrong-port", "HTTP port"),
            (self.plain.nodes.peer_endpoint(0), "endpoint-wrong-port", "peer port"),
            (self.secure.endpoint, "endpoint-tls", "takes only TLS"),
            (new.endpoint, "endpoint-not-initialized", "no cluster yet")])

    def test_a_client_with_tls_gets_a_diagnosis_too(self):
        self.expect([(self.plain.endpoint, "endpoint-tls", "speaks plaintext"),
                     (self.secure.nodes.http_address(0), "endpoint-wrong-port", "HTTP port"),
                     (self.secure.nodes.peer_endpoint(0), "endpoint-tls", "refuses")],
                    self.as_root)

    def test_a_user_without_the_right_is_told_which_one_he_needs(self):
        token = self.folder + "/token"
        for words in (["user", "create", "web"], ["token", "create", "web", "--out", token]):
            self.assertEqual(self.secure.run(*words, "--wait").returncode, 0)
        self.expect([(self.secure.endpoint, "endpoint-denies-access", "inspect")],
                    f"--certs-dir={self.folder}/certs/public", "--token-file=" + token, code=4)

    def test_a_stopped_process_does_not_hold_up_the_answer(self):
        self.secure.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.secure.process.send_signal, signal.SIGCONT)
        # If it waited for the first endpoint, the test would run out of time.
        done = doctor([self.secure.endpoint, self.plain.endpoint], "--timeout=1h", "--output=json")
        self.assertEqual(json.loads(done.stdout)["endpoint"], self.plain.endpoint)

    def test_the_command_that_it_prints_ends_the_problem(self):
        self.assertEqual(self.plain.run("plan", "pause").returncode, 0)
        until(lambda: "placement-paused" in doctor([self.plain.endpoint]).stdout)
        done = doctor([self.plain.endpoint])
        self.assertEqual(done.returncode, 1)
        words = next(line for line in done.stdout.splitlines() if "plan resume" in line).split()
        self.assertEqual(words[-2:], ["--endpoints", self.plain.endpoint])
        subprocess.run([RASPUTIN, *words[1:]], check=True, capture_output=True)
        until(lambda: "placement-paused" not in doctor([self.plain.endpoint]).stdout)


if __name__ == "__main__":
    network.main()
