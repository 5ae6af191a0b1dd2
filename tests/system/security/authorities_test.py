#!/usr/bin/python3
"""Runs nodes with certificates that other tools make: intermediate authorities and unusual keys."""

from cryptography.hazmat.primitives.asymmetric import ec, ed25519

from tests.harness.callers import NO_CONNECTION
from tests.system.security import certificates
from tests.system.security.cluster import SecurityCase, main


class AuthoritiesTest(SecurityCase):

    def test_an_intermediate_authority_is_enough_and_its_siblings_do_not_count(self):
        cluster = self.new_cluster(2)
        own, sibling = (cluster.authority.sign(common_name=name, authority=True)
                        for name in ("own", "sibling"))
        for node in cluster.seeds:
            own.sign(certificates.NODE, host=cluster.host(node)).save(cluster.certs_of(node))
        own.sign(certificates.user("root")).save(cluster.root)
        other = cluster.folder_with(sibling.sign(certificates.user("root")))
        for folder in (cluster.root, other, *map(cluster.certs_of, cluster.seeds)):
            (folder / "ca.crt").write_bytes(own.chain)
        cluster.found()
        cluster.rasputin("kv", "set", "key", "value")
        cluster.rasputin("bench", "--lean-client", "--operations=get", "--outstanding=1",
                         "--keys=10", "--seconds=0.1", "--warmup=0")
        self.expect("a stock client", cluster.caller(1).get(b"key"), "OK")
        self.expect("a holder under the same root", cluster.caller(folder=other).get(b"key"),
                    NO_CONNECTION)

    def test_a_node_warns_of_a_key_that_some_clients_cannot_use(self):
        cluster = self.new_cluster(1)
        cluster.launch(0)
        cluster.await_log(0, "serves clients")
        self.assertNotIn("grpcio", cluster.said(0))
        for kind, key in (("ED25519", ed25519.Ed25519PrivateKey.generate()),
                          ("P-521", ec.generate_private_key(ec.SECP521R1()))):
            made = cluster.authority.sign(certificates.NODE, host=cluster.host(0), key=key)
            self.show(kind, cluster.reload(0, lambda: made.save(cluster.certs_of(0)),
                                           f"a key of {kind}, .*Python's grpcio"))


if __name__ == "__main__":
    main()
