#!/usr/bin/python3
"""Opens the port of a keyspace of etcd, without TLS and with it."""

import socket

from tests.harness import network
from tests.harness.callers import DENIED, UNKNOWN_CALLER, read_stream
from tests.harness.waiting import until
from tests.system.security.cluster import SecurityCase, grant, main
from tests.system.security.etcd_caller import Etcd, read_etcd_protos


class KeyspacesTest(SecurityCase):
    def begin(self, tls):
        self.cluster = self.new_cluster(1)
        self.protos = read_etcd_protos(self.cluster.home)
        [self.port] = network.free_ports(1)
        self.flags = [f"--etcd-ports={self.port}", "--etcd-keyspace=k8s"]
        self.cluster.found(*self.flags, tls=tls)
        until(self.listens, "the port of the keyspace")

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex((self.cluster.host(0), self.port)) == 0

    def connect(self, folder=None, endpoint="", **metadata):
        etcd = Etcd(self.protos, endpoint or f"{self.cluster.host(0)}:{self.port}", folder,
                    **metadata)
        self.addCleanup(etcd.channel.close)
        return etcd

    def refused(self, answer, code, text):
        self.assertIn(text, self.expect(text, answer, code).message)

    def test_each_api_is_served_only_at_its_own_port(self):
        self.begin(tls=False)
        etcd = self.connect()
        self.expect("Put", etcd.call("KV/Put", key=b"a", value=b"1"), "OK")
        self.assertEqual(etcd.call("KV/Range", key=b"a").responses[0].kvs[0].value, b"1")
        self.refused(etcd.call("KV/Put", key=b"a", value=bytes(1600 << 10)), "INVALID_ARGUMENT",
                     "etcdserver: request is too large")
        self.refused(etcd.call("KV/Put", key=b"a", value=bytes(3 << 20)), "RESOURCE_EXHAUSTED",
                     "grpc: received message larger than max")
        self.refused(etcd.call("Auth/Authenticate", name="a", password="b"), "FAILED_PRECONDITION",
                     "etcdserver: authentication is not enabled")
        self.refused(etcd.call("Cluster/MemberRemove"), "UNIMPLEMENTED", "rasputin store")
        self.refused(self.connect(endpoint=self.cluster.endpoint(0)).call("KV/Range", key=b"a"),
                     "UNIMPLEMENTED", "--etcd-ports")
        own = self.cluster.connect(f"{self.cluster.host(0)}:{self.port}")
        self.refused(own.get(b"a"), "UNIMPLEMENTED", "--cli-port")
        self.expect("health", own.call("grpc.health.v1.Health/Check"), "OK")

    def test_the_port_follows_restarts_and_the_drop(self):
        self.begin(tls=False)
        etcd = self.connect()
        stream = etcd.watch(b"a")
        self.expect("Put", etcd.call("KV/Put", key=b"a", value=b"1"), "OK")
        self.assertEqual(next(stream).events[0].kv.value, b"1")
        self.assertEqual(self.cluster.stop(0), 0)
        self.expect("a watch at a node that stops", read_stream(stream), "UNAVAILABLE")

        with socket.create_server((self.cluster.host(0), self.port)):
            self.cluster.launch(0, *self.flags, tls=False)
            self.cluster.await_log(0, "k8s is not served.*the port is in use")
        until(self.listens, "the port that was taken")
        self.assertEqual(self.connect().call("KV/Range", key=b"a").responses[0].count, 1)

        self.cluster.connect(self.cluster.endpoint(0)).ok("CollectionService/DropCollection",
                                                          name="k8s")
        until(lambda: not self.listens(), "the port to close")

    def test_a_password_is_a_token_and_grants_hold(self):
        self.begin(tls=True)
        cluster = self.cluster
        token = cluster.add_user("web", *(grant(one, "k8s", b"a", b"d")
                                          for one in ("read", "write")))
        nobody = self.connect(cluster.public)
        self.refused(nobody.call("KV/Range", key=b"a"), "INVALID_ARGUMENT", "user name is empty")
        self.assertTrue(nobody.call("Auth/AuthStatus").responses[0].enabled)
        stale = self.connect(cluster.public, token="stale")
        self.refused(stale.call("KV/Range", key=b"a"), UNKNOWN_CALLER, "invalid auth token")
        for name, password in (("root", token), ("web", "wrong")):
            self.refused(stale.call("Auth/Authenticate", name=name, password=password),
                         "INVALID_ARGUMENT", "authentication failed")
        login = stale.call("Auth/Authenticate", name="web", password=token)
        self.assertEqual(self.expect("Authenticate", login, "OK").responses[0].token, token)

        self.expect("root", self.connect(cluster.root).call("KV/Put", key=b"z"), "OK")
        for web in (self.connect(cluster.public, token=token),
                    self.connect(cluster.public, authorization=token),
                    self.connect(cluster.user_folder("web"))):
            self.expect("Put", web.call("KV/Put", key=b"a"), "OK")
            self.expect("Range", web.call("KV/Range", key=b"a"), "OK")
            for rpc in ("KV/Put", "KV/Range"):
                self.refused(web.call(rpc, key=b"z"), DENIED, "etcdserver: permission denied")
        rows = cluster.caller(token=token).call("ChangeService/Subscribe", collection="k8s",
                                                start=b"c", end=b"d")
        self.refused(rows, DENIED, "the whole collection")

        stream = web.watch(b"a")
        cluster.caller().ok("AuthService/PutRole", role=dict(name="web"), wait=True)
        self.connect(cluster.root).call("KV/Put", key=b"a", value=b"hidden")
        self.assertEqual(self.expect("Watch", read_stream(stream), "UNAVAILABLE").responses, [])


if __name__ == "__main__":
    main()
