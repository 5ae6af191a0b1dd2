#!/usr/bin/python3
"""The rates of clients and the limits of users, at a real node with TLS.

A limit is judged only by the least time that work must take, which no slow machine can break.
"""

import http.client
import json
import ssl
import time
from typing import Any

from google.protobuf import empty_pb2, unknown_fields

from tests.harness import network
from tests.harness.waiting import until
from tests.system.security.cluster import SecretCluster, SecurityCase, main

RESERVES_FIELD = 11  # This is storage.v1.TxnTurn.reserves.


class LimitsTest(SecurityCase):

    cluster: SecretCluster
    etcd_port: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = SecretCluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.etcd_port = network.free_ports(1)[0]
        cls.cluster.found(f"--etcd-ports={cls.etcd_port}", "--etcd-keyspace=k8s")

    def application(self, name: str, *flags: str) -> Any:
        folder = self.cluster.application(name, *flags)
        return self.cluster.caller(token=(folder / "token").read_text().strip())

    def command_of(self, name: str, *words: str, data: bytes = b"") -> bytes:
        folder = self.cluster.home / name
        return self.cluster.check(f"--certs-dir={folder}", f"--token-file={folder}/token", *words,
                                  data=data).stdout

    def limit_of(self, name: str) -> Any:
        return json.loads(self.cluster.rasputin("user", "ls", name, "--output=json"))[0]["limit"]

    def test_a_limit_outlives_other_changes_until_it_is_removed(self) -> None:
        self.cluster.rasputin("user", "create", "kept", "--operations=500")
        self.cluster.rasputin("user", "limit", "kept", "--bytes=10MiB")
        self.cluster.rasputin("role", "create", "kept", "--allow=read,write:default")
        self.cluster.rasputin("user", "update", "kept", "--role=kept")
        self.application("kept")
        self.assertEqual(self.limit_of("kept"),
                         dict(operations_per_second=500, bytes_per_second=10 << 20))
        for shown in (self.cluster.rasputin("user", "ls"), str(self.command_of("kept", "whoami"))):
            self.assertIn("500 operations/s, 10.0 MiB/s", shown)
        self.cluster.rasputin("user", "limit", "kept", code=2)
        self.cluster.rasputin("user", "limit", "kept", "--operations=0", "--bytes=0")
        self.assertIsNone(self.limit_of("kept"))

    def test_a_pipeline_and_a_scan_run_slowly_and_succeed(self) -> None:
        slow = self.application("slow", "--operations=100", "--bytes=1MiB")
        sets = [dict(id=number, set=dict(key=b"slow/%d" % number)) for number in range(200)]
        began = time.monotonic()
        answer = self.expect("sets", slow.call("KvService/Pipeline", operations=sets), "OK")
        self.assertGreater(time.monotonic() - began, 0.9)
        self.assertEqual([one.WhichOneof("result") for page in answer.responses
                          for one in page.results], ["set"] * 200)
        writer = self.application("writer")
        for number in range(12):
            writer.ok("KvService/Set", key=b"large/%d" % number, value=bytes(256 << 10))
        began = time.monotonic()
        pages = slow.call("KvService/Scan", prefix=b"large/", page_rows_max=1).responses
        self.assertGreater(time.monotonic() - began, 1.5)
        self.assertEqual(sum(len(page.rows) for page in pages), 12)

    def test_a_call_that_cannot_wait_is_refused_and_is_no_trouble(self) -> None:
        hasty = self.application("hasty", "--operations=1")
        lease = hasty.ok("LeaseService/Grant", ttl_ms=600_000).lease_id
        waiting = [hasty.begin("KvService/Get", key=b"none") for _ in range(50)]
        refused = until(lambda: (answer := hasty.call("KvService/Get", 5, key=b"none")).code
                        == "RESOURCE_EXHAUSTED" and answer, "a refusal")
        self.assertIn("rasputin user limit", refused.message)
        hasty.ok("LeaseService/KeepAlive", lease_id=lease)
        self.application("beside").ok("KvService/Get", key=b"none")
        self.assertFalse(all(call.done() for call in waiting))
        for call in waiting:
            call.cancel()
        self.assertEqual(self.cluster.metric(0, "client_trouble"), 0)

    def test_a_limited_user_reserves_no_keys(self) -> None:
        def reserves(caller: Any, key: bytes) -> bool:
            caller.ok("KvService/Set", key=key)
            turn = b""
            for _ in range(2):
                time.sleep(0.06)  # [T-71] So much of an attempt with a ticket must be lost.
                lost = caller.ok("TxnService/Commit", comparisons=[dict(key=key, absent=True)],
                                 operations=[dict(set=dict(key=key))], turn=turn)
                turn = until(lambda: caller.ok("TxnService/AwaitTurn", queue=lost.queue).turn)
            fields = unknown_fields.UnknownFieldSet(empty_pb2.Empty.FromString(turn))
            return any(field.field_number == RESERVES_FIELD for field in fields)
        self.assertTrue(reserves(self.application("free"), b"free"))
        self.assertFalse(reserves(self.application("bound", "--operations=100"), b"bound"))

    def test_the_deletion_of_a_prefix_pays_for_its_keys(self) -> None:
        self.application("filler").ok("KvService/Batch", operations=[
            dict(set=dict(key=b"old/%d" % number)) for number in range(250)])
        cleaner = self.application("cleaner", "--operations=50")
        began = time.monotonic()
        steps = [cleaner.ok("KvService/DeleteInterval", prefix=b"old/")]
        while steps[-1].continuation:
            steps.append(cleaner.ok("KvService/DeleteInterval", prefix=b"old/",
                                    continuation=steps[-1].continuation))
        self.assertGreater(time.monotonic() - began, 2.5)
        self.assertEqual([step.deleted for step in steps if step.deleted], [50] * 5)

    def test_uploads_adapt_to_a_limit_of_bytes(self) -> None:
        self.cluster.rasputin("collection", "create", "files", "--type=object")
        for name in ("large", "many"):
            self.cluster.rasputin("credential", "create", name, "--allow=read,write:files",
                                  "--out", self.cluster.home / name, "--bytes=512KiB")
        large = self.cluster.caller(token=(self.cluster.home / "large/token").read_text().strip())
        begun = large.ok("ObjectService/BeginUpload", collection="files", name=b"unfinished")
        self.assertEqual(begun.piece_bytes, 128 << 10)
        data = bytes(range(251)) * 6000
        self.command_of("large", "object", "put", "--collection=files", "one", "-", data=data)
        self.assertEqual(self.command_of("many", "object", "get", "--collection=files", "one", "-"),
                         data)
        tree = self.cluster.home / "tree"
        tree.mkdir()
        for number in range(16):
            (tree / str(number)).write_bytes(data[:256 << 10])
        self.assertIn(b"16 objects sent", self.command_of(
            "many", "object", "put", "--collection=files", "--timeout=3s", "--recursive", "tree/",
            str(tree)))

    def test_clients_are_counted_by_user_and_tag_after_their_connections_end(self) -> None:
        self.cluster.rasputin("credential", "create", "watcher", "--allow=inspect", "--out",
                              self.cluster.home / "watcher")
        watcher = self.cluster.caller(
            token=(self.cluster.home / "watcher/token").read_text().strip())
        token = (self.cluster.application("tagged") / "token").read_text().strip()
        gets = [dict(get=dict(key=b"%d" % number)) for number in range(1000)]

        def find() -> Any:
            caller = self.cluster.caller(token=token)
            caller.ok("KvService/Batch", headers=[("rasputin-tag", "report")], operations=gets)
            caller.call("KvService/Get", headers=[("rasputin-tag", "no tag")], collection="secret",
                        key=b"a")
            caller.close()
            groups = watcher.ok("ClusterService/GetOverview").stores[0].clients
            rates = [group.operations_per_second for group in groups]
            self.assertEqual(rates, sorted(rates, reverse=True))
            own = [group for group in groups if group.user == "tagged"]
            return len(own) == 2 and not any(group.connections for group in own) and own
        report, untagged = until(find, "both groups without their connections")
        self.assertEqual((report.tag, untagged.tag), ("report", ""))
        self.assertGreaterEqual(report.operations_per_second, 100)
        self.assertGreater(report.bytes_per_second, report.operations_per_second)
        self.assertEqual(report.errors_per_second, 0)
        self.assertEqual(untagged.errors_per_second, untagged.operations_per_second)

    def test_the_gateway_of_a_keyspace_counts_and_limits_too(self) -> None:
        cluster, folder = self.cluster, self.cluster.home / "etcd"
        cluster.rasputin("credential", "create", "etcd", "--allow=read,write:k8s", "--out", folder,
                         "--allow=inspect", "--operations=10")
        token = (folder / "token").read_text().strip()
        connection = http.client.HTTPSConnection(
            cluster.host(0), self.etcd_port, context=ssl.create_default_context(
                cafile=folder / "ca.crt"))
        self.addCleanup(connection.close)
        headers = {"Authorization": token, "Rasputin-Tag": "json"}

        def put() -> bool:
            try:
                connection.request("POST", "/v3/kv/put", '{"key": "YQ=="}', headers)
            except ConnectionRefusedError:
                connection.close()
                return False
            response = connection.getresponse()
            response.read()
            return response.status == 200
        until(put, "the keyspace")
        began = time.monotonic()
        self.assertTrue(all(put() for _ in range(20)))
        self.assertGreater(time.monotonic() - began, 0.8)
        groups = cluster.caller(token=token).ok("ClusterService/GetOverview").stores[0].clients
        self.assertEqual([(group.user, group.connections, group.operations_per_second > 0)
                          for group in groups if group.tag == "json"], [("etcd", 1, True)])


if __name__ == "__main__":
    main()
