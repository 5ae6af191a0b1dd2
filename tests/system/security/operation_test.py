#!/usr/bin/python3
"""Follows the procedures of docs/operate/security.md while our client keeps calling.

$RASPUTIN_OPEN_BIN may name a folder with the last release, whose nodes are then upgraded before
they get a secret.
"""

import os
import shutil
import subprocess
import time

from tests.harness.callers import DENIED, NO_CONNECTION, PATIENCE_SECONDS, UNKNOWN_CALLER
from tests.harness.programs import TODAY, Programs
from tests.harness.waiting import until
from tests.system.security import certificates
from tests.system.security.cluster import SecurityCase, grant, main

KEEPS = "keeps the old certificates"


class Load:
    """One process of steady_load."""

    def __init__(self, cluster, name, folder, token_file, secret_file):
        self.name = name
        self._output = cluster.home / (name + ".load")
        with open(self._output, "wb") as output:
            self.process = subprocess.Popen(
                ["tests/system/security/steady_load", cluster.endpoints(), name, folder,
                 token_file, secret_file],
                stdin=subprocess.PIPE, stdout=output)

    def lines(self, word):
        return [line.split(b" ", 1)[1] for line in self._output.read_bytes().splitlines()
                if line.startswith(word + b" ")]

    def await_progress(self):
        for kind in (b"/single/", b"/pipeline/"):
            goal = self._output.read_bytes().count(kind) + 5
            until(lambda: self._output.read_bytes().count(kind) >= goal or
                  self.lines(b"failed"), "writes of " + self.name)
        assert not self.lines(b"failed"), (self.name, self.lines(b"failed")[:3])

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(PATIENCE_SECONDS) == 0


class LoadCase(SecurityCase):
    """A subclass makes the cluster."""

    def setUp(self):
        super().setUp()
        self.cluster = None
        self.loads = []

    def start_load(self, name, folder="", token_file="", secret_file=""):
        load = Load(self.cluster, name, folder, token_file, secret_file)
        self.addCleanup(load.process.kill)
        self.loads.append(load)
        load.await_progress()
        return load

    def await_progress(self):
        for load in self.loads:
            if not load.process.stdin.closed:
                load.await_progress()

    def roll(self, *flags, tls=True):
        for node in self.cluster.seeds:
            self.cluster.restart(node, *flags, tls=tls)
            self.await_progress()
        self.show("restarted node by node with",
                  " ".join([self.cluster.node_flag(0).partition("=")[0]] * tls + list(flags)))

    def judge(self, reader):
        self.await_progress()
        for load in self.loads:
            load.stop()
        rows = {row.key: row.value for page in reader.call("KvService/Scan").responses
                for row in page.rows}
        written = [key for load in self.loads for key in load.lines(b"acknowledged")]
        failed = [why for load in self.loads for why in load.lines(b"failed")]
        lost = [key for key in written if rows.get(key) != key]
        self.show("load", f"{len(written)} writes acknowledged, {len(failed)} calls failed, "
                  f"{len(lost)} writes lost")
        self.assertEqual(failed[:3] + lost[:3], [])
        self.assertEqual([self.cluster.ended(node) for node in self.cluster.seeds], [None] * 3)


class SecretOperationTest(LoadCase):

    def setUp(self):
        super().setUp()
        self.cluster = self.new_secret_cluster(3)

    def start_secure_loads(self):
        """Returns the application's token."""
        token_file = self.cluster.application("web") / "token"
        self.start_load("token", self.cluster.public, token_file)
        self.start_load("root", secret_file=self.cluster.secret)
        return token_file.read_text().strip()

    def test_an_open_cluster_gets_a_secret(self):
        cluster, release = self.cluster, os.environ.get("RASPUTIN_OPEN_BIN")
        cluster.programs = Programs.of(release) if release else TODAY
        cluster.found(tls=False)
        cluster.programs = TODAY
        plain = self.start_load("plaintext")
        if release:
            self.roll("--tls=off", tls=False)
        self.roll("--tls=optional")
        token = self.start_secure_loads()
        plain.stop()
        self.roll()
        for node in cluster.seeds:
            self.expect("plaintext", cluster.connect(cluster.endpoint(node)).get(b"k"),
                        UNKNOWN_CALLER, NO_CONNECTION)
        self.judge(cluster.caller(token=token))

    def test_the_secret_is_replaced(self):
        cluster = self.cluster
        cluster.found()
        token = self.start_secure_loads()
        old = shutil.copy(cluster.secret, cluster.home / "old")
        job = cluster.application("job", "--certificate")
        connected = cluster.caller(0, job)
        for step in ("add", "switch", "finish"):
            self.assertEqual(connected.get(b"k").code, "OK")
            # The loads read their files in place, so they get each step before the nodes do.
            cluster.rotate(step)
            time.sleep(1.1)  # A client reads its files once a second, and does not tell when.
            for node in cluster.seeds:
                line = cluster.reload(node, lambda: cluster.copy_secret(node), "new content")
                self.await_progress()
            self.show(f"log after `secret rotate {step}`", line)
        until(lambda: connected.get(b"k").code != "OK", "a connection of the old secret to end")
        shutil.copy(cluster.public / "ca.crt", job)
        for node in cluster.seeds:
            cluster.rasputin(f"--secret-file={old}", "whoami", folder="", code=4,
                             endpoints=cluster.endpoint(node))
            self.expect("a certificate of the old secret", cluster.caller(node, job).get(b"k"),
                        NO_CONNECTION)
        shutil.copy(old, cluster.secret_of(3))
        cluster.launch(3)
        self.show("a node with the old secret", cluster.await_log(3, "the same --secret-file"))
        self.roll()  # All connections are now made with the new secret.
        self.assertNotIn(cluster.host(3), cluster.rasputin("store", "ls"))
        self.judge(cluster.caller(token=token))


class OperationTest(LoadCase):

    def setUp(self):
        super().setUp()
        self.cluster = self.new_cluster(3)

    def start_secure_loads(self):
        cluster, token_file = self.cluster, self.cluster.home / "web.token"
        cluster.add_user("web", grant("read", "default"), grant("write", "default"))
        cluster.rasputin("token", "create", "web", "--out", token_file, "--wait")
        return [self.start_load("certificate", cluster.user_folder("web")),
                self.start_load("token", cluster.public, token_file)]

    def test_from_plaintext_to_tls_and_back(self):
        cluster, endpoint = self.cluster, self.cluster.endpoint(0)
        cluster.found(tls=False)
        plain = self.start_load("plaintext")
        self.roll("--tls=optional")
        secure = self.start_secure_loads()
        self.expect("an anonymous caller makes a user", cluster.connect(endpoint).call(
            "AuthService/PutUser", user=dict(name="later")), DENIED)
        token = (cluster.home / "web.token").read_text().strip()
        self.expect("a token in plaintext", cluster.connect(endpoint, None, token).get(b"k"),
                    UNKNOWN_CALLER)
        callers = [line for line in cluster.rasputin("cluster", "status").splitlines()
                   if "plaintext" in line and "127.0.0.1" in line]
        self.show("cluster status", callers[0])
        plain.stop()
        self.roll()
        self.expect("plaintext", cluster.connect(endpoint).get(b"k"), UNKNOWN_CALLER, NO_CONNECTION)
        self.roll("--tls=optional")
        self.start_load("plaintext-again")
        for load in secure:
            load.stop()
        self.roll("--tls=off", tls=False)
        self.judge(cluster.connect(endpoint))

    def test_a_new_authority(self):
        cluster = self.cluster
        cluster.found()
        self.start_secure_loads()
        for step in ("add", "switch", "finish"):
            # The loads read their folders in place, so they get each step before the nodes do.
            cluster.make_certs("rotate", step)
            time.sleep(1.1)  # A client reads its files once a second, and does not tell when.
            self.await_progress()
            old_root = cluster.folder_with(cluster.authority.sign(certificates.user("root")))
            connected = cluster.caller(0, old_root)
            self.assertEqual(connected.get(b"k").code, "OK")
            for node in cluster.seeds:
                line = cluster.reload(node, lambda: cluster.copy_certs(node))
                self.await_progress()
            self.show(f"log after `certs rotate {step}`", line)
        self.expect("root of the old authority", cluster.caller(0, old_root).get(b"k"),
                    NO_CONNECTION)
        until(lambda: connected.get(b"k").code != "OK", "his open connection to end")
        self.roll()  # All connections are now made with the new files.
        self.judge(cluster.caller())

    def test_doctor_names_a_node_that_has_missed_a_new_authority(self):
        cluster = self.cluster
        cluster.found()
        for step in ("add", "switch", "finish"):
            cluster.make_certs("rotate", step)
            for node in (0, 1):
                cluster.reload(node, lambda: cluster.copy_certs(node))

        def report():
            return cluster.rasputin("doctor", code=None, endpoints=cluster.endpoint(0))

        until(lambda: "runs, but has no TLS with store" in report(), "the cause")
        self.assertIn("can lose 0 nodes", report())
        cluster.await_page(2, "readyz", 503)
        cluster.reload(2, lambda: cluster.copy_certs(2))
        until(lambda: "No problems" in report(), "the cure")
        cluster.await_page(2, "readyz")

    def test_unusable_files_stop_nothing(self):
        cluster = self.cluster
        cluster.found()
        cluster.lead_all_at(0)
        self.start_secure_loads()
        folder, sign, host = cluster.certs_of(0), cluster.authority.sign, cluster.host(0)
        other = certificates.Certificate.new_authority("other")
        for name, change, cause in (
                ("a key that does not fit",
                 lambda: shutil.copy(cluster.certs_of(1) / "tls.key", folder), "tls.key"),
                ("an expired certificate",
                 lambda: sign(certificates.NODE, host=host, seconds=-60).save(folder), "expired"),
                ("another authority",
                 lambda: other.sign(certificates.NODE, host=host).save(folder), "ca.crt"),
                ("another node's files",
                 lambda: sign(certificates.NODE, host=cluster.host(1)).save(folder), host),
                ("another cluster",
                 lambda: sign("spiffe://other/node", host=host).save(folder), "cluster"),
                ("an empty file", lambda: (folder / "tls.crt").write_bytes(b""), "tls.crt")):
            self.show(name, cluster.reload(0, change, f"{KEEPS}.*{cause}"))
            self.assertEqual(cluster.caller().get(b"k").code, "OK")
            self.await_progress()
        self.assertEqual(cluster.metric(0, "tls_folder_refused"), 1)
        shutil.copy(cluster.certs_of(1) / "tls.key", cluster.certs_of(3))
        cluster.start(3, TODAY, [f"--certs-dir={cluster.certs_of(3)}"])
        until(lambda: cluster.ended(3), "a node with a wrong key to give up")
        self.show("a start with a key that does not fit", cluster.await_log(3, "tls.key"))
        self.judge(cluster.caller())

    def test_the_certificate_of_the_leader_expires_and_is_renewed(self):
        cluster = self.cluster
        cluster.found()
        cluster.lead_all_at(0)
        self.start_secure_loads()
        brief = cluster.authority.sign(certificates.NODE, host=cluster.host(0), seconds=6)
        cluster.reload(0, lambda: brief.save(cluster.certs_of(0)))
        self.show("log", cluster.await_log(0, "tls.crt.* expires on"))
        self.assertEqual(cluster.metric(0, "tls_expires_soon"), 1)
        self.show("log", cluster.await_log(0, "expired on"))
        self.expect("a new connection to it", cluster.caller().get(b"k"), NO_CONNECTION)
        self.start_load("newcomer", cluster.root)
        cluster.make_certs("node", "node0", "--renew")
        self.show("log", cluster.reload(0, lambda: cluster.copy_certs(0)))
        self.judge(cluster.caller())


if __name__ == "__main__":
    main()
