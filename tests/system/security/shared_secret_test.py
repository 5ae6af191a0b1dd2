#!/usr/bin/python3
"""Runs nodes that share a secret, and checks who gets in and what the others are told."""

import json
import shutil
import socket
import ssl
import tempfile
import time

from tests.harness import nodes
from tests.harness.callers import NO_CONNECTION, PATIENCE_SECONDS, UNKNOWN_CALLER
from tests.harness.waiting import until
from tests.system.security.cluster import SecurityCase, main


def handshake(endpoint, authorities, host):
    """Calls a node by any name, as strictly as OpenSSL can."""
    context = ssl.create_default_context(cafile=authorities)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    address, port = endpoint.split(":")
    with socket.create_connection((address, int(port)), PATIENCE_SECONDS) as connection:
        context.wrap_socket(connection, server_hostname=host).close()


class SharedSecretTest(SecurityCase):

    def test_a_stranger_can_neither_call_nor_join(self):
        cluster = self.new_secret_cluster(1)
        cluster.found()
        cluster.rasputin("kv", "set", "key", "value")
        self.assertRegex(cluster.rasputin("whoami"), r"user\s+root")
        endpoint, wrong = cluster.endpoint(0), cluster.home / "wrong"
        cluster.rasputin("secret", "create", wrong)
        for flag, advice in ((f"--secret-file={wrong}", "does not have the secret that is in"),
                             ("--secret-file=", "rasputin credential create")):
            self.assertIn(advice, cluster.rasputin(flag, "kv", "get", "key", folder="", code=4))
        self.expect("plaintext", cluster.connect(endpoint).get(b"key"), UNKNOWN_CALLER,
                    NO_CONNECTION)
        self.expect("ca.crt alone", cluster.connect(endpoint, cluster.public).get(b"key"),
                    UNKNOWN_CALLER)
        self.expect("root of another authority", cluster.caller(
            folder=cluster.foreign_root()).get(b"key"), NO_CONNECTION)

        shutil.copy(wrong, cluster.secret_of(1))
        for tls, witness, advice in ((False, 0, "peers refused .* speaks plaintext"),
                                     (True, 1, "the same --secret-file")):
            cluster.launch(1, tls=tls)
            self.show("log", cluster.await_log(witness, advice))
            cluster.kill(1)
            shutil.rmtree(cluster.storage(1))
        self.assertNotIn(cluster.host(1), cluster.rasputin("store", "ls"))

        cluster.copy_secret(1)
        cluster.launch(1)
        cluster.await_page(1, "readyz")
        self.assertEqual(cluster.rasputin("kv", "get", "key", endpoints=cluster.endpoint(1)),
                         "value")
        for node in (0, 1):
            self.assertNotIn(cluster.secret.read_text().strip(), cluster.said(node))

    def test_the_secret_never_falls_back_to_plaintext(self):
        cluster = self.new_secret_cluster(1)
        cluster.found(tls=False)
        self.assertIn("an empty --secret-file=", cluster.rasputin("kv", "set", "k", "v", code=4))
        cluster.rasputin("--secret-file=", "kv", "get", "k", folder="", code=1)

    def test_a_node_answers_to_any_name_and_to_its_addresses(self):
        cluster = self.new_secret_cluster(1)
        cluster.found("--tls-hosts=192.0.2.7")
        endpoint, authorities = cluster.endpoint(0), cluster.public / "ca.crt"
        for host in (cluster.host(0), "127.0.0.1", "localhost", "192.0.2.7", "db.example.test"):
            handshake(endpoint, authorities, host)
        with self.assertRaisesRegex(ssl.SSLCertVerificationError, "mismatch"):
            handshake(endpoint, authorities, "192.0.2.8")

    def test_a_node_moves_to_another_address(self):
        cluster = self.new_secret_cluster(2)
        cluster.found()
        cluster.hosts[1] = "127.0.0.21"
        cluster.restart(1)
        cluster.rasputin("kv", "set", "key", "value", endpoints=cluster.endpoint(1))

    def test_a_token_outlives_the_secret_that_made_it(self):
        cluster = self.new_secret_cluster(1)
        cluster.found()
        token = cluster.application("web", "--days=1000").joinpath("token").read_text().strip()
        # The certificate that root signs for itself lasts one year.
        self.assertGreater(cluster.caller(token=token).ok("AuthService/WhoAmI").expires_at_seconds,
                           time.time() + 999 * 86400)
        job = cluster.application("job", "--certificate")
        old = shutil.copy(cluster.secret, cluster.home / "old")
        self.show("log", cluster.reload(
            0, lambda: cluster.secret_of(0).write_text("5a" * 32), "keeps the old secret"))
        for step in ("add", "switch", "finish"):
            cluster.rotate(step)
            self.show("log", cluster.reload(0, lambda: cluster.copy_secret(0), "new content"))
            self.expect(f"the token after {step}", cluster.caller(token=token).get(b"k"), "OK")
            cluster.restart(0)  # The store knows one of the secrets in each step.
        cluster.rasputin(f"--secret-file={old}", "whoami", folder="", code=4)
        shutil.copy(cluster.public / "ca.crt", job)
        self.expect("a certificate of the old secret", cluster.caller(folder=job).get(b"k"),
                    NO_CONNECTION)

    def test_the_stores_of_a_node_share_its_secret(self):
        with nodes.Nodes(self.enterContext(tempfile.TemporaryDirectory()), count=1,
                         stores=2) as node:
            flag = f"--secret-file={node.folder}/secret"
            node.seeds, node.client_flags = range(0), [flag]
            node.start(0, flags=["--single-node", flag])
            node.await_page(0, "readyz")
            until(lambda: len(json.loads(node.check("store", "ls", "--output=json").stdout)) == 2,
                  "the second store")


if __name__ == "__main__":
    main()
