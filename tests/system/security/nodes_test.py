#!/usr/bin/python3
"""Checks whom nodes trust, and what they enforce while other nodes are away."""

import os
import shutil
import socket
import ssl

from cryptography.hazmat.primitives.asymmetric import rsa

from tests.harness import network
from tests.harness.callers import DENIED, NO_CONNECTION, PATIENCE_SECONDS, UNKNOWN_CALLER
from tests.harness.waiting import until
from tests.system.security import certificates
from tests.system.security.cluster import META_RANGE, SecurityCase, grant, main

EMPTY_SETTINGS_FRAME = bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])


def first_bytes_sent_to(endpoint, folder):
    """Stands in for a stopped node, and returns what the next caller says after the handshake."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
    context.set_alpn_protocols(["h2"])
    host, port = endpoint.split(":")
    with socket.create_server((host, int(port))) as listener:
        listener.settimeout(PATIENCE_SECONDS)
        connection, _ = listener.accept()
        connection.settimeout(PATIENCE_SECONDS)
        try:
            with context.wrap_socket(connection, server_side=True) as secured:
                secured.sendall(EMPTY_SETTINGS_FRAME)
                return secured.recv(14)
        except (ssl.SSLError, ConnectionError):
            return b""


class NodesTest(SecurityCase):

    def founded(self, seeds, *flags):
        cluster = self.new_cluster(seeds)
        cluster.found(*flags)
        return cluster

    def test_a_client_that_drops_its_handshake_is_counted_and_not_logged(self):
        cluster = self.founded(1)
        host, port = cluster.endpoint(0).split(":")
        before = cluster.metric(0, "tls_refusals_total")
        for first_bytes in (b"\x16\x03", b"GET / HTTP/1.1\r\n\r\n"):
            with socket.create_connection((host, int(port))) as connection:
                connection.sendall(first_bytes)
            before += 1
            until(lambda count=before: cluster.metric(0, "tls_refusals_total") >= count, "a count")
        self.assertIn("speaks plaintext", cluster.await_log(0, "event=handshake-failed"))

    def test_a_removed_store_learns_of_it_at_the_client_port_of_another(self):
        cluster = self.founded(1)
        cluster.launch(1)
        cluster.await_page(1, "readyz")
        store = cluster.store_id(1)
        cluster.kill(1)
        cluster.rasputin("store", "forget", store, endpoints=cluster.endpoint(0))
        cluster.await_log(0, "event=store-removed")  # From now on the peer port refuses the store.
        cluster.launch(1)
        self.show("it logs", cluster.await_log(1, "event=store-retired"))

    def test_rights_hold_after_a_restart_without_the_meta_range_etcd_14355_and_7165(self):
        cluster = self.founded(2, "--first-replicas=1")
        token = cluster.add_user("web", grant("read", "default", b"m", b"n"))
        revoked = cluster.add_user("gone", grant("read", "default"))
        cluster.rasputin("token", "revoke", revoked.split("_")[1], "--wait")
        cluster.rasputin("range", "replicas", META_RANGE, "replace", *map(cluster.store_id, (0, 1)))
        cluster.kill(1)
        cluster.kill(0)
        cluster.launch(0)
        web = cluster.caller(token=token)
        self.expect("web, his key", web.get(b"m"), "OK")
        self.expect("web, another key", web.get(b"n"), DENIED)
        self.expect("a revoked token", cluster.caller(token=revoked).get(b"m"), UNKNOWN_CALLER)
        self.expect("nobody", cluster.caller(0, cluster.public).get(b"m"), UNKNOWN_CALLER)

        cluster.kill(0)
        cluster.launch(0, "--rights-age-max-seconds=5")
        web = cluster.caller(token=token)
        self.expect("root, with --rights-age-max-seconds=5", cluster.caller().get(b"m"), "OK")
        until(lambda: web.get(b"m").code != "OK", "the copy to grow old")
        self.expect("web, with an old copy", web.get(b"m"), "UNAVAILABLE")
        self.expect("root, with an old copy", cluster.caller().get(b"m"), "OK")
        cluster.launch(1)
        until(lambda: web.get(b"m").code == "OK", "a fresh copy")
        self.show("web, when the meta range is back", "OK")

    def test_errors_hide_the_bounds_of_a_range_without_a_leader(self):
        cluster = self.founded(2)
        token = cluster.add_user("web", *(grant(action, "default", b"m", b"n")
                                          for action in ("read", "write")))
        for key in ("a-hidden", "x-hidden"):
            cluster.rasputin("range", "split", key)
        cluster.lead_all_at(1)
        cluster.kill(1)
        root, web = cluster.caller(), cluster.caller(token=token)
        get = [{"get": {"key": b"m"}}]
        for rpc, fields in dict(Get=dict(key=b"m"), Scan=dict(start=b"m", end=b"n"),
                                Batch=dict(operations=get), Pipeline=dict(operations=get)).items():
            def error_of(caller):
                """Returns nothing if the client's own deadline came before the node's answer."""
                answer = caller.call("KvService/" + rpc, seconds=0.5, **fields)
                return (answer.details or answer.responses) and answer.all_bytes()
            seen = [b"hidden" in until(lambda: error_of(one), "an error")
                    for one in (root, web)]
            self.show(f"the error of {rpc} shows the bounds to root, to web", seen)
            self.assertEqual(seen, [True, False])

    def test_a_new_node_knows_all_rights_etcd_9629_and_13134(self):
        cluster = self.founded(1)
        token = cluster.add_user("web", grant("read", "default", b"m", b"n"))
        cluster.launch(1)
        cluster.await_page(1, "readyz")
        web = cluster.caller(1, token=token)
        self.expect("as soon as it is ready", web.get(b"m"), "OK")
        cluster.rasputin("store", "replace", *map(cluster.store_id, (0, 1)))
        cluster.kill(0)
        users = cluster.caller(1).ok("AuthService/ListUsers").users
        self.assertEqual([user.name for user in users], ["web"])
        self.expect("when it has replaced the only other node", web.get(b"m"), "OK")
        self.expect("another key", web.get(b"n"), DENIED)

    def test_wait_names_a_stopped_store_which_catches_up_later(self):
        cluster = self.founded(3)
        token, store = cluster.add_user("web", grant("read", "default")), cluster.store_id(2)
        cluster.stop(2)
        output = cluster.rasputin("user", "delete", "web", "--wait", code=1)
        self.show("user delete web --wait", output)
        self.assertRegex(output, rf"[Ss]tores?:? {store}\b")
        for node in (0, 1):
            self.assertEqual(cluster.caller(node, token=token).get(b"m").code, UNKNOWN_CALLER)
        cluster.launch(2)
        web = cluster.caller(2, token=token)
        until(lambda: web.get(b"m").code == UNKNOWN_CALLER, "the store to catch up")

    def test_a_node_checks_whom_it_has_called_consul_cve_2019_9764(self):
        cluster = self.founded(2)
        cluster.kill(1)
        sign, host = cluster.authority.sign, cluster.host(1)
        other = certificates.Certificate.new_authority("other")
        for name, certificate in (
                ("another host", sign(certificates.NODE, host=cluster.host(2), common_name=host)),
                ("a user", sign(certificates.user("root"), host=host)),
                ("another cluster", sign("spiffe://other/node", host=host)),
                ("another authority", other.sign(certificates.NODE, host=host)),
                ("the right node", sign(certificates.NODE, host=host))):
            sent = first_bytes_sent_to(cluster.peer_endpoint(1), cluster.folder_with(certificate))
            self.show("it sends to the certificate of " + name, sent)
            self.assertEqual(sent, b"PRI * HTTP/2.0" if name == "the right node" else b"")

    def test_the_key_of_a_node_serves_for_its_own_store_only(self):
        cluster = self.founded(3)
        status = cluster.caller().ok("ClusterService/GetStatus")
        hello = dict(cluster_id=status.cluster_id, store_id=cluster.store_id(1), format=1,
                     to_store_id=status.store_id, known_version=status.upgrade.cluster_version,
                     lease_duration_us=2_000_000, clock_rate_error_max_ppb=10_000_000)
        cluster.stop(1)
        owner, other = (cluster.connect(cluster.peer_endpoint(0), cluster.certs_of(node))
                        for node in (1, 2))
        for rpc in ("PeerService/Replicate", "PeerService/Leases"):
            self.expect(rpc + " with its own key", owner.call(rpc, hello=hello), "OK")
            self.expect("with another node's key", other.call(rpc, hello=hello), DENIED)
            self.expect("which says that the store has moved", other.call(
                rpc, hello=dict(hello, peer_address=cluster.peer_endpoint(2))), DENIED)

    def test_a_refused_node_is_cut_off_until_it_has_a_new_key(self):
        cluster = self.founded(3)
        root, store = cluster.caller(), cluster.store_id(2)
        cluster.lead_all_at(0)

        def is_reached():
            return any(one.reachable for one in root.ok("ClusterService/GetStatus").stores
                       if one.store.store_id == store)

        old = cluster.connect(cluster.peer_endpoint(0), cluster.certs_of(2))
        old.ok("PeerService/Probe")
        # The node may be cut off before it can confirm that.
        self.assertIn("is refused", cluster.rasputin("certs", "refuse", cluster.certs_of(2),
                                                     code=None, endpoints=cluster.endpoint(0)))
        until(lambda: not is_reached(), "the refused node to be cut off")
        self.expect("its open connection", old.call("PeerService/Probe"), NO_CONNECTION,
                    UNKNOWN_CALLER, DENIED)
        self.expect("the client port", cluster.caller(0, cluster.certs_of(2)).call(
            "ClusterService/GetStatus"), UNKNOWN_CALLER)
        self.show("log", cluster.await_log(0, "refused a connection from"))
        root.ok("KvService/Set", key=b"meanwhile")
        cluster.make_certs("node", "node2", "--renew")
        self.show("log", cluster.reload(2, lambda: cluster.copy_certs(2)))
        until(is_reached, "the node to come back")
        self.assertTrue(cluster.caller(2).ok("KvService/Get", key=b"meanwhile").found)

    def test_a_shared_key_without_a_subject_as_from_cert_manager_is_renewed_then_refused(self):
        cluster = self.new_cluster(3)
        sign, key = cluster.authority.sign, certificates.read_key(cluster.certs_of(3) / "tls.key")
        sign(certificates.user("root"), common_name="").save(cluster.root)
        for node in cluster.seeds:
            sign(certificates.NODE, host=cluster.host(node), common_name="",
                 key=key).save(cluster.certs_of(node))
        cluster.found()
        stolen = cluster.folder_with(sign(certificates.NODE, host=cluster.host(0), key=key))
        declined = cluster.rasputin("certs", "refuse", stolen, code=4)
        self.show("certs refuse", declined)
        self.assertIn("this node still uses that key", declined)
        for node in cluster.seeds:
            cluster.reload(node, lambda: cluster.copy_certs(node))
        cluster.rasputin("certs", "refuse", stolen, "--wait")
        self.assertIn("refused", cluster.rasputin("whoami", folder=stolen, code=4))
        for node in cluster.seeds:
            cluster.rasputin("kv", "set", "k", "v", endpoints=cluster.endpoint(node))

    def test_the_command_line_warns_before_its_certificate_expires(self):
        cluster = self.founded(1)
        old = cluster.folder_with(cluster.authority.sign(certificates.user("root"), seconds=7200))
        self.assertIn("certs user root --renew", cluster.rasputin("whoami", folder=old))
        self.assertNotIn("warning", cluster.rasputin("whoami"))

    def test_optional_tls_beyond_the_loopback_brings_a_warning(self):
        network.require_own_network()  # Elsewhere, the port would be open to others.
        cluster, warning = self.new_cluster(1), "anybody who reaches"
        flags = ["--listen-host=0.0.0.0", f"--http-host={cluster.host(0)}"]
        cluster.found(*flags, "--tls=optional")
        self.show("log", cluster.await_log(0, warning))
        self.assertIn(warning + " 0.0.0.0", cluster.rasputin("cluster", "status", folder=""))
        self.expect("another address", cluster.connect(cluster.endpoint(1)).get(b"k"), "OK")
        self.assertEqual(cluster.http(1, "healthz")[0], 0, "HTTP must keep to --http-host")
        cluster.restart(0, *flags, "--tls=off", tls=False)
        self.assertNotIn(warning, cluster.rasputin("cluster", "status", folder=""))
        self.assertEqual(cluster.said(0).count(warning), 1)

    def test_client_auth_certificate_takes_no_token_alone(self):
        cluster = self.founded(1, "--client-auth=certificate")
        token = cluster.add_user("web", grant("read", "default"))
        self.expect("a token", cluster.caller(token=token).get(b"m"), NO_CONNECTION)
        self.expect("plaintext", cluster.connect(cluster.endpoint(0)).get(b"m"), NO_CONNECTION)
        self.expect("a certificate", cluster.caller(0, cluster.user_folder("web")).get(b"m"), "OK")

    def test_the_authority_of_clients_makes_only_ordinary_users(self):
        cluster = self.new_cluster(1)
        company = certificates.Certificate.new_authority("company")
        (cluster.certs_of(0) / "client-ca.crt").write_bytes(company.chain)
        cluster.found()
        cluster.add_user("web", grant("read", "default"))
        web = company.sign(certificates.user("web"), key=rsa.generate_private_key(65537, 2048))
        node = cluster.folder_with(company.sign(certificates.NODE, host=cluster.host(0)))
        for name, folder, code in (
                ("web of client-ca.crt, with RSA", cluster.folder_with(web), "OK"),
                ("web of ca.crt", cluster.user_folder("web"), NO_CONNECTION),
                ("root of client-ca.crt",
                 cluster.folder_with(company.sign(certificates.user("root"))), NO_CONNECTION),
                ("a node of client-ca.crt", node, NO_CONNECTION)):
            self.expect(name, cluster.caller(0, folder).get(b"m"), code)
        self.expect("that node on the peer port", cluster.connect(
            cluster.peer_endpoint(0), node).call("PeerService/Probe"), NO_CONNECTION)

    def test_files_behind_links_are_read_again_postgres_operator_2353(self):
        cluster = self.new_cluster(1)
        folder = cluster.certs_of(0)

        def publish(version):
            """Replaces the files as Kubernetes does, and without changing their dates."""
            shutil.copytree(cluster.certs / "node0", folder / version)
            for file in (folder / version).iterdir():
                os.utime(file, (0, 0))
            (folder / "..next").symlink_to(version)
            (folder / "..next").rename(folder / "..data")

        for file in list(folder.iterdir()):
            file.unlink()
            file.symlink_to("..data/" + file.name)
        publish("..1")
        cluster.found()
        cluster.make_certs("node", "node0", "--renew")
        self.show("log, without a signal", cluster.reload(0, lambda: publish("..2"), hurry=False))
        context = ssl.create_default_context(cafile=cluster.public / "ca.crt")
        context.set_alpn_protocols(["h2"])
        host, port = cluster.endpoint(0).split(":")
        with context.wrap_socket(socket.create_connection((host, port)),
                                 server_hostname=host) as secured:
            self.assertEqual(secured.getpeercert(binary_form=True),
                             ssl.PEM_cert_to_DER_cert((folder / "tls.crt").read_text()))


if __name__ == "__main__":
    main()
