"""Tests that a node is open only by choice, and founds no cluster in the place of another."""

import os
import pathlib
import re
import secrets
import socket
import subprocess
import tempfile
import unittest

from tests.harness import installed, network
from tests.harness.nodes import Nodes
from tests.harness.waiting import until

PRIVATE, PUBLIC = "10.1.0.1", "10.2.0.1"


def files_of(folder):
    return {path: path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns)
            for path in pathlib.Path(folder).rglob("*") if not re.fullmatch(r"log\d", path.name)}


def connects(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.nodes = self.enterContext(Nodes(self.folder, count=2))
        self.nodes.seeds = range(0)
        self.secret = pathlib.Path(self.folder, "secret")
        self.secured = ["--single-node", f"--secret-file={self.secret}"]

    def write_secret(self, text):
        self.secret.write_text(text)
        self.secret.chmod(0o600)

    def serve(self, *flags, node=0):
        self.nodes.start(node, flags=flags)
        self.nodes.await_page(node, "readyz")

    def last_words(self, flags, code):
        """Starts node 0, which must end by itself with the code."""
        done = subprocess.run([self.nodes.programs.rasputind, *self.nodes.command(0), *flags],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def expect_refusal(self, flags, *words):
        before = files_of(self.folder)
        said = self.last_words(flags, 2)
        for word in words:
            self.assertIn(word, said)
        self.assertEqual(files_of(self.folder), before)

    def store_under_secret(self):
        self.serve(*self.secured)
        self.nodes.check(self.secured[1], "kv", "set", "card", "4111")
        self.nodes.stop(0)

    def read_card(self, *flags):
        return self.nodes.check(*flags, "kv", "get", "card").stdout.strip()


class NetworkTest(Case):
    @classmethod
    def setUpClass(cls):
        network.require_own_names([("private", PRIVATE), ("debian", "127.0.1.1")])
        for address in (PRIVATE, PUBLIC):
            subprocess.run([installed.require("ip"), "address", "add", address + "/32", "dev",
                            "lo"], check=True)

    def test_plaintext_beyond_the_loopback_needs_a_word(self):
        for flags in (["--single-node", "--listen-host=0.0.0.0"], [f"--listen-host={PRIVATE}"],
                      ["--dev", "--listen-host=::"]):
            self.expect_refusal(flags, "--secret-file", "--certs-dir", "--tls=off")

    def test_a_node_listens_where_it_advertises_and_on_the_loopback(self):
        ports = [self.nodes.peer_ports[0], self.nodes.client_ports[0], self.nodes.http_ports[0]]
        for host, is_public in ((PRIVATE, False), ("private", False), ("debian", True),
                                ("10.3.0.1", True)):
            with self.subTest(host):
                self.nodes.spawn(0, [self.nodes.programs.rasputind, *self.nodes.port_flags(0),
                                     f"--storage-dir={self.nodes.storage(0)}", "--tls=off",
                                     f"--advertise-host={host}"])
                self.addCleanup(self.nodes.kill, 0)
                self.nodes.await_page(0, "healthz")
                for port in ports:
                    self.assertEqual([connects(at, port) for at in (PRIVATE, "127.0.0.1", PUBLIC)],
                                     [True, True, is_public])
                self.nodes.kill(0)


class MarkTest(Case):
    def test_a_store_with_a_secret_starts_only_with_that_or_with_a_word(self):
        self.store_under_secret()
        own = self.secret.read_text()
        self.expect_refusal(["--single-node"], "would now serve anybody", "--tls=off")
        self.write_secret(secrets.token_hex(32))
        self.expect_refusal(self.secured, "another secret", "--accept-new-secret")
        self.write_secret(secrets.token_hex(8))
        self.expect_refusal(self.secured, str(self.secret), "64")
        self.secret.unlink()
        self.expect_refusal(self.secured, "is missing", "--accept-new-secret")

        self.serve(*self.secured, "--tls=off")
        self.assertEqual(self.read_card(), b"4111")
        self.nodes.stop(0)
        self.expect_refusal(["--single-node"], "would now serve anybody")

        self.serve(*self.secured, "--accept-new-secret")
        self.assertEqual(self.read_card(self.secured[1]), b"4111")
        self.nodes.stop(0)
        self.write_secret(own)
        self.expect_refusal(self.secured, "another secret")

    def test_a_store_with_certificates_is_known_also_by_its_rights(self):
        self.nodes.create_certificates()
        self.serve("--single-node", f"--certs-dir={self.nodes.certs_of(0)}")
        until((self.nodes.storage(0) / "ACCESS").exists, "the copy of the rights")
        self.nodes.stop(0)
        for _ in ("with the mark", "without it"):
            self.expect_refusal(["--single-node"], "--certs-dir", "--tls=off")
            self.expect_refusal(self.secured, "--certs-dir", "is missing")
            (self.nodes.storage(0) / "SECURED").unlink(missing_ok=True)

    def test_a_secret_that_certificates_have_replaced_does_not_come_back_unasked(self):
        self.store_under_secret()
        self.nodes.create_certificates()
        self.serve(*self.secured, f"--certs-dir={self.nodes.certs_of(0)}")
        self.nodes.stop(0)
        self.expect_refusal(self.secured, "--certs-dir", "--accept-new-secret")
        self.serve(*self.secured, "--accept-new-secret")
        self.assertEqual(self.read_card(self.secured[1]), b"4111")

    def test_a_single_node_that_others_have_joined_makes_no_secret_that_cuts_it_off(self):
        self.serve("--single-node")
        self.serve(f"--seed-peers={self.nodes.peer_endpoint(0)}", node=1)
        until(lambda: self.nodes.peer_endpoint(1).encode()
              in (self.nodes.storage(0) / "STORES").read_bytes(), "the list of stores")
        self.nodes.kill(1)
        self.nodes.stop(0)
        self.expect_refusal(self.secured, "cut this node off", "--tls=off")

    def test_only_a_single_node_makes_a_secret_and_its_folder(self):
        flag = f"--secret-file={self.folder}/var/lib/secret"
        self.expect_refusal([flag], "is missing", "rasputin secret create")
        self.serve("--single-node", flag)
        self.nodes.check(flag, "whoami")


class FoundingTest(Case):
    def lose_the_first_disk(self, *flags):
        """Lets node 1 join the single node 0, which then loses its directory."""
        self.serve("--single-node", *flags)
        self.serve(f"--seed-peers={self.nodes.peer_endpoint(0)}", *flags, node=1)
        self.nodes.kill(0)
        self.nodes.storage(0).rename(pathlib.Path(self.folder, "lost"))

    def expect_no_cluster(self, flags, words):
        self.assertIn(words, self.last_words(flags, 1))
        self.assertFalse((self.nodes.storage(0) / "log/MANIFEST").exists())

    def test_an_empty_single_node_founds_nothing_while_its_cluster_calls(self):
        self.lose_the_first_disk()
        self.expect_no_cluster(["--single-node"], "expects store 1 here")
        self.expect_no_cluster(self.secured, "calls the peer port")
        self.nodes.kill(1)
        self.serve("--single-node")

    def test_nor_does_one_that_has_lost_its_secret_too(self):
        self.lose_the_first_disk(self.secured[1])
        self.expect_no_cluster(self.secured, "expects store 1 here")
        self.expect_no_cluster(["--single-node", f"--secret-file={self.secret}.new"],
                               "calls the peer port")


if __name__ == "__main__":
    network.main()
