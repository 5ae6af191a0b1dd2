#!/usr/bin/python3
"""Checks who may do what at the port of a keyspace, by the table in the manual.

A node serves three keyspaces. One has no TLS of its own, one has a certificate, and one also has an
authority. Their users and the cluster's user have the same name, but rights on different keys.
"""

import base64
import http.client
import json
import pathlib
import re
import socket
import ssl
import tempfile

from cryptography.hazmat.primitives.asymmetric import ec

from tests.harness import network
from tests.harness.callers import DENIED, PATIENCE_SECONDS, UNKNOWN_CALLER, read_stream
from tests.harness.waiting import until
from tests.system.security.certificates import Certificate, rsa_key
from tests.system.security.cluster import SecurityCase, grant, main
from tests.system.security.etcd_caller import Etcd, read_etcd_protos

KEYSPACES = ("nothing", "certificate", "authority")
OF_ROLE, OF_GRANT, OF_NOBODY = b"r", b"g", b"z"
KEYS = {"all": {OF_ROLE, OF_GRANT, OF_NOBODY}, "roles": {OF_ROLE}, "grants": {OF_GRANT},
        "no": set()}
PASSWORD = "correct horse"
FORGED_TOKEN = "rsk_" + "A" * 80


def read_table():
    """Returns the cells of each row by the names of their columns."""
    text = pathlib.Path("docs/reference/operations.md").read_text("utf-8")
    section = text.split("\n### Access at the port of a keyspace\n")[1].split("\n## ")[0]
    head, *rows = (line.split(" | ") for line in re.findall(r"(?m)^\| (.*) \|$", section))
    return {tuple(row[:3]): dict(zip(head[3:], row[3:])) for row in rows}


class KeyspaceAccessTest(SecurityCase):
    @classmethod
    def setUpClass(cls):
        cls.authority = Certificate.new_authority("etcd-ca", rsa_key())
        cls.nameless = cls.authority.sign(common_name="kube-apiserver-etcd-client", key=rsa_key())
        cls.web = cls.authority.sign(common_name="web")

    def begin(self, secured, *flags):
        self.secured = secured
        cluster = self.cluster = self.new_cluster(1)
        self.protos = read_etcd_protos(cluster.home)
        taken = (cluster.peer_ports[0], cluster.client_ports[0], cluster.http_ports[0])
        first = next(port for port in network.free_ports(4)
                     if not any(0 <= other - port < 3 for other in taken))
        self.ports = dict(zip(KEYSPACES, range(first, first + 3)))
        self.pki = cluster.home / "pki"
        self.pki.mkdir()
        self.authority.save(self.pki, "ca", pkcs8=False)
        self.authority.sign(host=cluster.host(0), key=rsa_key()).save(self.pki, "server", False)
        self.flags = [f"--etcd-ports={first}-{first + 2}", f"--etcd-tls=authority={self.pki}"]
        if "--client-auth=certificate" not in flags:
            self.flags.append(f"--etcd-tls=certificate:cert={self.pki}/server.crt,"
                              f"certificate:key={self.pki}/server.key,certificate:ca=none")
        cluster.found(*self.flags, *(flags if secured else ["--tls=off"]), tls=secured)
        cluster.await_log(0, "--etcd-tls names authority, but there is no such keyspace")
        for name in KEYSPACES:
            self.rasputin("collection", "create", name, "--type", "etcd")
            cluster.await_log(0, f"Keyspace {name} is served at port {self.ports[name]}")
        self.of_cluster = Certificate.read(cluster.user_folder("web"), "tls")
        self.token = f"rsp_{'0' * 16}_{'0' * 64}"
        if secured:
            rights = ("read", "write")
            self.token = cluster.add_user("web", *(grant(one, "*", b"g", b"h") for one in rights))
            self.admin_token = cluster.add_user("ops", grant("admin"),
                                                *(grant(one, "*") for one in rights))

    def rasputin(self, *words, **options):
        return self.cluster.rasputin(*words, folder=None if self.secured else "", **options)

    def folder_with(self, certificate):
        """Returns a new folder that trusts the cluster and the keyspaces."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.home))
        (folder / "ca.crt").write_bytes(
            self.authority.chain + (self.cluster.public / "ca.crt").read_bytes())
        if certificate is not None:
            certificate.save(folder)
        return folder

    def open(self, keyspace, folder, token=None):
        etcd = Etcd(self.protos, f"{self.cluster.host(0)}:{self.ports[keyspace]}", folder,
                    **({"token": token} if token else {}))
        self.addCleanup(etcd.channel.close)
        return etcd

    def folder_for(self, keyspace, certificate):
        return self.folder_with(certificate) if self.secured or keyspace != "nothing" else None

    def least_certificate(self, keyspace):
        return self.nameless if keyspace == "authority" else None

    def connect(self, keyspace, token=None, certificate=None):
        certificate = certificate or self.least_certificate(keyspace)
        return self.open(keyspace, self.folder_for(keyspace, certificate), token)

    def log_in(self, keyspace, name):
        """Sends an old token along, as etcd's clients do."""
        return self.connect(keyspace, FORGED_TOKEN).ok("Auth/Authenticate", name=name,
                                                       password=PASSWORD).token

    def enable_users(self, keyspace):
        etcd = self.connect(keyspace, self.admin_token if self.secured else None)
        for name in ("root", "web"):
            etcd.ok("Auth/RoleAdd", name=name)
            etcd.ok("Auth/UserAdd", name=name, password=PASSWORD)
            etcd.ok("Auth/UserGrantRole", user=name, role=name)
        etcd.ok("Auth/RoleGrantPermission", name="web",
                perm=dict(permType="READWRITE", key=OF_ROLE))
        etcd.ok("Auth/AuthEnable")

    def ask_http(self, keyspace, folder, target, body=None, token=None, version=None):
        """Returns the status, or 0 if the handshake fails."""
        address = (self.cluster.host(0), self.ports[keyspace])
        if folder is None:
            connection = http.client.HTTPConnection(*address, timeout=PATIENCE_SECONDS)
        else:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.maximum_version = version or context.maximum_version
            context.load_verify_locations(folder / "ca.crt")
            if (folder / "tls.crt").exists():
                context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
            connection = http.client.HTTPSConnection(*address, timeout=PATIENCE_SECONDS,
                                                     context=context)
        try:
            connection.request("GET" if body is None else "POST", target, body,
                               {"Authorization": token} if token else {})
            return connection.getresponse().status
        except (ssl.SSLError, ConnectionError):
            return 0
        finally:
            connection.close()

    def check_cell(self, what, keyspace, certificate, token, expected):
        folder = self.folder_for(keyspace, certificate)
        etcd = self.open(keyspace, folder, token)

        def watches(key):
            stream = etcd.begin_watch(key)
            answer = read_stream(stream, lambda _: True)
            stream.cancel()
            return answer.code == "OK" and not answer.responses[0].canceled

        ways = {
            "Put": lambda key: etcd.call("KV/Put", key=key).code == "OK",
            # The first get earns the permit with which an executor answers the later ones.
            "Range": lambda key: any([etcd.call("KV/Range", key=key).code == "OK"
                                      for _ in range(3)]),
            "Watch": watches,
            "JSON": lambda key: 200 == self.ask_http(
                keyspace, folder, "/v3/kv/range",
                json.dumps({"key": base64.b64encode(key).decode()}), token),
        }
        for way, succeeds in ways.items():
            self.assertEqual(set(filter(succeeds, KEYS["all"])), KEYS[expected], f"{what}: {way}")
        if self.secured and expected == "no":
            for rpc in ("Maintenance/Status", "Maintenance/Alarm", "Cluster/MemberList",
                        "Lease/LeaseGrant", "Lease/LeaseLeases", "Auth/UserList",
                        "Auth/AuthEnable", "Auth/AuthDisable"):
                self.assertNotEqual(etcd.call(rpc).code, "OK", f"{what}: {rpc}")
        etcd.channel.close()

    def check_row(self, keyspace, auth, keyspace_token):
        row = ("secured" if self.secured else "open", keyspace, auth)
        least = self.least_certificate(keyspace)
        credentials = {"nothing": (None, None), "keyspace's password": (least, keyspace_token),
                       "port's certificate": (self.web, None),
                       "cluster's token": (least, self.token),
                       "cluster's certificate": (self.of_cluster, None)}
        cells = read_table()[row]
        self.assertEqual(list(cells), list(credentials))
        for name, expected in cells.items():
            self.check_cell(f"{row} with {name}", keyspace, *credentials[name], expected)
        self.show(" / ".join(row), " ".join(cells.values()))

    def check_table(self):
        self.assertEqual(len(read_table()), 2 * len(KEYSPACES) * 2)
        for keyspace in KEYSPACES:
            self.enable_users(keyspace)
        tokens = {keyspace: self.log_in(keyspace, "web") for keyspace in KEYSPACES}
        for keyspace, other in zip(KEYSPACES, KEYSPACES[1:] + KEYSPACES[:1]):
            self.check_row(keyspace, "on", tokens[keyspace])
            self.check_cell("a foreign token", keyspace, self.least_certificate(keyspace),
                            tokens[other], "no")
        for keyspace in KEYSPACES:
            self.connect(keyspace, self.log_in(keyspace, "root")).ok("Auth/AuthDisable")
            self.check_row(keyspace, "off", tokens[keyspace])
            login = self.connect(keyspace).call("Auth/Authenticate", name="web", password=PASSWORD)
            locked = self.secured and keyspace != "authority"
            self.assertIn("authentication failed" if locked else "is not enabled", login.message)
            self.assertEqual(self.connect(keyspace).ok("Auth/AuthStatus").enabled, locked)
        self.assertGreater(self.cluster.metric(0, "direct_gets_total"), 0)

    def audited(self, **fields):
        def found():
            path = self.cluster.storage(0) / "access.log"
            lines = path.read_text("utf-8").split("\n")[:-1] if path.exists() else []
            return any(fields.items() <= json.loads(line).items() for line in lines)
        until(found, f"{fields} in the audit log")

    def test_the_table_holds_in_an_open_cluster(self):
        self.begin(False)
        self.check_table()
        for keyspace in KEYSPACES:
            [url] = self.connect(keyspace).ok("Cluster/MemberList").members[0].clientURLs
            scheme = "http" if keyspace == "nothing" else "https"
            self.assertEqual(url, f"{scheme}://{self.cluster.host(0)}:{self.ports[keyspace]}")

    def test_the_table_holds_in_a_secured_cluster(self):
        self.begin(True)
        self.check_table()
        self.audited(principal="ops", call="Auth/UserAdd", collection="nothing",
                     target={"user": "web"}, outcome="OK")
        self.audited(principal="keyspace:root", call="Auth/AuthDisable", outcome="OK")
        self.assertEqual(self.cluster.stop(0), 0)  # This writes the counts of refusals.
        self.audited(principal="keyspace:web", call="KV/Put", outcome=DENIED)
        self.audited(principal="", call="Auth/Authenticate", outcome=UNKNOWN_CALLER)
        said = self.cluster.said(0) + (self.cluster.storage(0) / "access.log").read_text("utf-8")
        self.assertNotIn(PASSWORD, said)
        self.assertNotIn("rsk_", said)

    def test_what_belongs_to_a_keyspace_gives_nothing_outside(self):
        self.begin(True)
        cluster = self.cluster
        self.enable_users("nothing")
        token = self.log_in("nothing", "root")
        self.expect("a token", cluster.caller(token=token).get(b"a"), UNKNOWN_CALLER)
        like_root = self.authority.sign("spiffe://rasputin/user/root", common_name="root")
        for endpoint in (cluster.endpoint(0), cluster.peer_endpoint(0)):
            self.expect("a certificate",
                        cluster.connect(endpoint, self.folder_with(like_root)).get(b"a"),
                        "UNAVAILABLE")
        for keyspace, certificate, shown, status in (
                ("nothing", None, None, 401), ("nothing", None, token, 401),
                ("nothing", None, self.token, 200), ("certificate", self.web, None, 401),
                ("authority", self.nameless, None, 200)):
            self.assertEqual(self.ask_http(keyspace, self.folder_with(certificate), "/metrics",
                                           token=shown), status, keyspace)
        self.assertEqual(self.ask_http("nothing", self.folder_with(None), "/health"), 200)

        writer = cluster.add_user("writer", grant("read", "*"), grant("write", "*"))
        self.expect("UserAdd", self.connect("nothing", writer).call(
            "Auth/UserAdd", name="mine", password=PASSWORD), DENIED)
        for rpc, fields in (("Dump", dict(collection="nothing", users=True)),
                            ("Load", dict(collection="certificate", clear_users=True))):
            self.expect(rpc, cluster.caller(token=writer).call("KeyspaceService/" + rpc, **fields),
                        DENIED)

        stream = self.connect("nothing", token).watch(b"a")
        admin = self.connect("nothing", self.admin_token)
        admin.ok("Auth/AuthDisable")
        admin.ok("KV/Put", key=b"a")
        self.assertEqual(self.expect("Watch", read_stream(stream), UNKNOWN_CALLER,
                                     "UNAVAILABLE").responses, [])

    def test_a_connection_is_a_stranger_until_it_has_proved_a_user(self):
        self.begin(True)
        self.enable_users("nothing")
        token = self.log_in("nothing", "web")

        def ended():
            return sum(value for series, value in self.cluster.metrics(0).items()
                       if "too_many_refusals" in series)

        for proves, expected in ((True, 0), (False, 1)):
            etcd = self.connect("nothing", token)
            if proves:
                etcd.ok("KV/Range", key=OF_ROLE)
            etcd.show_token(FORGED_TOKEN)
            for _ in range(1010):
                self.assertNotEqual(etcd.call("KV/Range", key=OF_ROLE).code, "OK")
            self.assertEqual(ended(), expected)

        # More logins than an executor lets in at once must wait, and none may be lost.
        stub, request = self.protos.methods("etcdserverpb.Auth",
                                            self.connect("nothing").channel)["Authenticate"]
        logins = [stub.future(request(name="web", password=PASSWORD), PATIENCE_SECONDS)
                  for _ in range(20)]
        self.assertTrue(all(login.result().token for login in logins))

    def test_passwords_keep_working_while_a_cluster_moves_to_tls(self):
        self.begin(False)
        self.enable_users("nothing")
        self.cluster.restart(0, *self.flags, "--tls=optional")
        self.check_cell("plaintext", "nothing", None, self.log_in("nothing", "web"), "roles")
        self.check_cell("plaintext", "nothing", None, None, "no")
        self.assertIn("only TLS", self.open("certificate", None).call("KV/Range", key=b"a").message)
        self.secured = True
        self.check_cell("TLS", "nothing", None, self.log_in("nothing", "web"), "roles")
        self.check_cell("TLS", "certificate", None, None, "no")

    def test_a_password_does_not_revive_a_refused_certificate(self):
        self.begin(True, "--client-auth=certificate")
        folder = self.cluster.user_folder("ops")
        holder = Certificate.read(folder, "tls")
        self.least_certificate = lambda keyspace: holder
        self.enable_users("nothing")
        token = self.log_in("nothing", "web")
        self.check_cell("without a certificate", "nothing", None, token, "no")
        self.check_cell("with a certificate", "nothing", holder, token, "roles")
        key_id = re.search("[0-9a-f]{64}", self.cluster.rasputin("certs", "show", folder))[0]
        self.rasputin("certs", "refuse", key_id, "--wait")
        self.check_cell("with a refused one", "nothing", holder, token, "no")
        login = self.connect("nothing").call("Auth/Authenticate", name="web", password=PASSWORD)
        self.assertIn("authentication failed", login.message)

    def test_a_port_takes_the_usual_files_and_follows_their_changes(self):
        self.begin(False)
        cluster = self.cluster
        with socket.create_connection((cluster.host(0), self.ports["authority"])) as plain:
            plain.sendall(b"GET /health HTTP/1.1\r\n\r\n")
            self.assertIn(b"only TLS", plain.recv(1000))

        second = Certificate.new_authority("second")
        middle = second.sign(common_name="middle", authority=True)
        holders = [middle.sign(key=ec.generate_private_key(ec.SECP384R1())),
                   second.sign(common_name=""), self.nameless]

        def statuses():
            return [self.ask_http("authority", self.folder_with(holder), "/health", version=version)
                    for holder in holders
                    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]

        def write(name, data, pattern="authority uses the new certificates"):
            def change():
                (self.pki / "next").write_bytes(data)
                (self.pki / "next").rename(self.pki / name)
            self.show(name, cluster.reload(0, change, pattern))

        self.assertEqual(statuses(), [0, 0, 0, 0, 200, 200])
        write("ca.crt", self.authority.chain + second.chain)
        self.assertEqual(statuses(), [200] * 6)
        kept = self.connect("authority", certificate=self.web).watch(b"a")
        revoked = self.connect("authority").watch(b"a")
        write("ca.crl", self.authority.revoke(self.nameless) + second.revoke(middle))
        self.assertEqual(statuses(), [0, 0, 200, 200, 0, 0])
        self.expect("the watch of a revoked holder", read_stream(revoked), "UNAVAILABLE")

        write("server.key", b"", "authority keeps the old certificates.*server.key")
        chained = self.authority.sign(common_name="signer", authority=True).sign(
            host=cluster.host(0), seconds=86400)
        cluster.reload(0, lambda: chained.save(self.pki, "server", pkcs8=False),
                       "authority uses the new certificates")
        self.connect("authority", certificate=self.web).ok("KV/Put", key=b"a", value=b"1")
        self.assertEqual(next(kept).events[0].kv.value, b"1")
        self.assertEqual(cluster.metric(0, "tls_expires_soon"), 1)
        self.assertIn("pki/server.crt", self.rasputin("doctor", code=None))


if __name__ == "__main__":
    main()
