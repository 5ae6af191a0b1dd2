#!/usr/bin/python3
"""Checks that a move from etcd lowers no protection, unless a flag says so.

A node with --tls=off stands for the old etcd. Its keyspace `passwords` asks for a password, and its
keyspace `certificates` asks for a certificate.
"""

import os
import pathlib
import tempfile

from tests.harness import network, nodes
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.security.certificates import Certificate
from tests.system.security.cluster import SecurityCase, main
from tests.system.security.etcd_caller import Etcd, read_etcd_protos

OLD_PORT, NEW_PORT = 2379, 2389
VALUE = b"4111-1111"
REMEDY = "--tls=off if that is meant"


class KeyspaceMovesTest(SecurityCase):
    def setUp(self):
        super().setUp()
        network.require_own_network()
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.protos = read_etcd_protos(self.folder)
        self.pki = self.folder / "pki"
        self.pki.mkdir()
        authority = self.authority = Certificate.new_authority("etcd-ca")
        authority.save(self.pki, "ca")
        authority.sign(host=network.LOOPBACK).save(self.pki, "server")
        authority.sign(common_name="root").save(self.pki)
        self.new = self.node("new", NEW_PORT)

    def node(self, name, port):
        (self.folder / name).mkdir()
        return self.enterContext(nodes.Nodes(
            self.folder / name, count=1, flags=[*nodes.FLAGS, f"--etcd-ports={port}-{port + 4}"]))

    def connect(self, port, folder=None):
        until(lambda: network.listens(port), f"a keyspace at port {port}")
        etcd = Etcd(self.protos, f"{network.LOOPBACK}:{port}", folder)
        self.addCleanup(etcd.channel.close)
        return etcd

    def add_root(self, etcd):
        etcd.ok("Auth/UserAdd", name="root", password="secret")
        etcd.ok("Auth/UserGrantRole", user="root", role="root")

    def start_old(self):
        """Returns the flags of `etcd import` for each way to import, and makes a backup."""
        old = self.node("old", OLD_PORT)
        old.flags += ["--tls=off", f"--etcd-tls=certificates={self.pki}"]
        old.start_cluster()
        for name in ("passwords", "certificates"):
            old.check("collection", "create", name, "--type=etcd")
        self.connect(OLD_PORT + 1, self.pki).ok("KV/Put", key=b"card", value=VALUE)
        etcd = self.connect(OLD_PORT)
        etcd.ok("KV/Put", key=b"card", value=VALUE)
        self.add_root(etcd)
        etcd.ok("Auth/AuthEnable")
        old.check("etcd", "export", "passwords", self.folder / "old.db")
        old.check("backup", self.folder / "backup", "--collection=passwords")
        login = [f"--from={network.LOOPBACK}:{OLD_PORT}", "--user=root:secret"]
        return {"from": login, "follow": [*login, "--follow"], "file": [self.folder / "old.db"],
                "certificate": [f"--from={network.LOOPBACK}:{OLD_PORT + 1}",
                                f"--cacert={self.pki}/ca.crt", f"--cert={self.pki}/tls.crt",
                                f"--key={self.pki}/tls.key"]}

    def refused_start(self, *flags):
        """Returns all that the new node has said so far."""
        self.new.start(0, flags=flags)
        self.assertNotEqual(self.new.process(0).wait(PATIENCE_SECONDS), 0)
        self.new.kill(0)
        return self.new.said(0)

    def read_card(self, etcd):
        return [pair.value for answer in etcd.call("KV/Range", key=b"card").responses
                for pair in answer.kvs]

    def test_a_port_that_would_guard_nothing_stops_the_start(self):
        flag = f"--etcd-tls=k8s={self.pki}"
        self.assertIn(REMEDY, self.refused_start(flag))
        (self.pki / "ca.crt").rename(self.pki / "ca.pem")
        self.assertIn("KEYSPACE:ca=FILE", self.refused_start(flag, "--tls=off"))
        (self.pki / "ca.pem").rename(self.pki / "ca.crt")
        (self.pki / "revoked.pem").write_bytes(self.authority.revoke(self.authority.sign()))
        self.assertIn("KEYSPACE:crl=FILE", self.refused_start(flag, "--tls=off"))

    def test_an_open_node_takes_nothing_that_was_guarded(self):
        ways = self.start_old()
        self.new.start_cluster()
        for way, flags in ways.items():
            said = self.new.check("etcd", "import", way, *flags, code=4).stderr.decode()
            self.assertIn(REMEDY, said, way)
            self.assertNotEqual(self.new.cli("collection", "describe", way).returncode, 0)

        self.new.check("etcd", "import", "open", *ways["from"], "--without-users")
        etcd = self.connect(NEW_PORT)
        self.assertEqual(self.read_card(etcd), [VALUE])
        self.add_root(etcd)
        self.assertIn(REMEDY, etcd.call("Auth/AuthEnable").message)

        self.new.check("collection", "drop", "open", "--yes")
        said = self.new.check("restore", self.folder / "backup", code=5).stderr.decode()
        self.assertIn(REMEDY, said)
        self.assertEqual(self.read_card(etcd), [])

    def test_a_node_with_a_secret_keeps_the_passwords_and_certificates(self):
        ways, new = self.start_old(), self.new
        new.check("secret", "create", self.folder / "secret")
        new.client_flags = [f"--secret-file={self.folder}/secret"]
        new.flags += [*new.client_flags, f"--etcd-tls=certificate={self.pki}"]
        new.start_cluster()
        public = self.folder / "public"
        public.mkdir()
        (public / "ca.crt").write_bytes(
            new.check("secret", "ca").stdout + (self.pki / "ca.crt").read_bytes())

        new.check("restore", self.folder / "backup")
        for way in ("from", "file", "certificate"):
            new.check("etcd", "import", way, *ways[way])
        both = self.connect(OLD_PORT + 1, self.pki)
        self.add_root(both)
        both.ok("Auth/AuthEnable")
        words = ["etcd", "import", "both", *ways["certificate"]]
        self.assertIn(b"--etcd-tls=both=DIR", new.check(*words, code=4).stderr)
        new.check(*words, "--with-users")
        for flags in ([], [f"--certs-dir={public}"]):
            new.client_flags = ["--timeout=1s", *flags]
            for words in (["etcd", "export", "from", self.folder / "stolen"],
                          ["backup", self.folder / "copied", "--collection=from"],
                          ["etcd", "delete", "certificate", "card", "--yes"],
                          ["collection", "drop", "file", "--yes"]):
                self.assertNotEqual(new.cli(*words).returncode, 0, (flags, words))

        for port in range(NEW_PORT, NEW_PORT + 3):
            etcd = self.connect(port, public)
            self.assertEqual(self.read_card(etcd), [])
            etcd.show_token(etcd.ok("Auth/Authenticate", name="root", password="secret").token)
            self.assertEqual(self.read_card(etcd), [VALUE])
        self.assertEqual(self.read_card(self.connect(NEW_PORT + 3, public)), [])
        self.assertEqual(self.read_card(self.connect(NEW_PORT + 3, self.pki)), [VALUE])


if __name__ == "__main__":
    main()
