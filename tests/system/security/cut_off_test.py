#!/usr/bin/python3
"""Checks what a revocation means for a node that it does not reach."""

import queue
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from tests.harness import network
from tests.harness.callers import PATIENCE_SECONDS, PROTOS, RPCS, read_stream, request_of
from tests.harness.waiting import until
from tests.system.security.cluster import META_RANGE, SecurityCase, grant, main
from tests.system.security.etcd_caller import Etcd, read_etcd_protos

STALE = "serves no stale read"
DAY_MS = 86_400_000


def age_saved_rights(path):
    """Makes the file say that the node has last read the rights two minutes ago."""
    saved = PROTOS.message("rasputin.storage.v1.AccessFile").FromString(path.read_bytes()[4:])
    saved.read_at_us = int(time.time() - 120) * 1_000_000
    data, crc = saved.SerializeToString(), 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    path.write_bytes(struct.pack("<I", crc ^ 0xffffffff) + data)


class CutOffTest(SecurityCase):

    def test_commands_that_take_a_right_away_name_the_missing_node_and_fail(self):
        cluster = self.new_cluster(1)
        cluster.found()
        token = cluster.add_user("web", grant("read", "default"), grant("inspect"))
        for name in ("gone", "less", "short"):
            cluster.add_user(name, grant("read", "default"))
        cluster.rasputin("role", "create", "unused")
        cluster.launch(1)  # This node holds no replica.
        cluster.await_page(1, "readyz")
        missing = f"store {cluster.store_id(1)} (node {cluster.endpoint(1)})"
        cluster.kill(1)
        lines = {f"token revoke {token.split('_')[1]}": 1, "user delete gone": 1,
                 "role delete unused": 1, "role update web --remove inspect": 1,
                 "user update less --remove less": 1, "certs refuse " + "a" * 64: 1,
                 "user delete short --timeout 10s": 1, "role create waits --wait": 1,
                 f"credential create app --allow inspect --out {cluster.home}/app": 1,
                 "role create more": 0, "role update less --allow inspect": 0,
                 "token create web": 0}
        with ThreadPoolExecutor(len(lines)) as pool:
            for said in pool.map(lambda line: cluster.rasputin(*line.split(), code=lines[line]),
                                 lines):
                self.assertIn(missing, said)
        self.assertTrue((cluster.home / "app/token").exists())

    def test_old_rights_end_all_stale_reads_and_no_other_call(self):
        cluster = self.new_cluster(2)
        [port] = network.free_ports(1)
        flags = ["--first-replicas=1", f"--etcd-ports={port}", "--etcd-keyspace=k8s"]
        cluster.found(*flags)
        token = cluster.add_user("web", grant("read", "*"), grant("write", "*"))
        protos = read_etcd_protos(cluster.home)

        def connect_etcd(folder, **metadata):
            etcd = Etcd(protos, f"{cluster.host(0)}:{port}", folder, **metadata)
            self.addCleanup(etcd.channel.close)
            return etcd

        def await_keyspace():
            until(lambda: connect_etcd(cluster.root).call("KV/Put", key=b"k").code == "OK",
                  "the keyspace")

        await_keyspace()
        cluster.rasputin("range", "replicas", META_RANGE, "replace", *map(cluster.store_id, (0, 1)))
        cluster.kill(1)
        cluster.kill(0)
        age_saved_rights(cluster.storage(0) / "ACCESS")
        cluster.launch(0, *flags)
        web, root = cluster.caller(token=token), cluster.caller()
        await_keyspace()

        version = web.ok("KvService/Set", key=b"k", value=b"v").version
        for rpc, fields in (("KvService/Get", dict(key=b"k")), ("KvService/Scan", {}),
                            ("KvService/Get", dict(key=b"k", at=version)),
                            ("KvService/Scan", dict(snapshot=True)),
                            ("ChangeService/Subscribe", {}),
                            ("ChangeService/Watch", dict(key=b"k", after=version - 1))):
            self.expect(f"{rpc} with {list(fields)}", web.call(rpc, **fields), "OK")

        needed = {"KvService/Get": dict(key=b"k"),
                  "KvService/Batch": dict(operations=[dict(get=dict(key=b"k"))])}
        # A new request with one of these fields must be added to stale_reads.cc.
        for rpc in RPCS.keys() - {"TxnService/Snapshot"}:
            known = request_of(rpc).DESCRIPTOR.fields_by_name
            for field in {"at", "staleness_max_ms"}.intersection(known):
                fields = {field: 1, **needed.get(rpc, {})}
                self.assertIn(STALE, str(web.call(rpc, **fields)), f"{rpc} with {field}")
        stale = dict(key=b"k", staleness_max_ms=DAY_MS)
        self.expect("root, stale", root.call("KvService/Get", **stale), "OK")
        pipeline = web.call("KvService/Pipeline",
                            operations=[dict(id=1, get=stale), dict(id=2, get=dict(key=b"k"))])
        self.assertEqual({result.id: STALE in str(result) for page in pipeline.responses
                          for result in page.results}, {1: True, 2: False})

        etcd = connect_etcd(cluster.public, token=token)
        self.expect("a linearizable range", etcd.call("KV/Range", key=b"k"), "OK")
        self.assertIn(STALE, str(etcd.call("KV/Range", key=b"k", serializable=True)))
        stub, request = protos.methods("etcdserverpb.Watch", etcd.channel)["Watch"]
        requests = queue.SimpleQueue()
        self.addCleanup(requests.put, None)
        stream = stub(iter(requests.get, None), PATIENCE_SECONDS, [("token", token)])
        requests.put(request(create_request=dict(key=b"k")))
        self.assertTrue(next(stream).created)
        etcd.ok("KV/Put", key=b"k", value=b"new")
        self.assertEqual(next(stream).events[0].kv.value, b"new")
        requests.put(request(create_request=dict(key=b"k", start_revision=1)))
        history = read_stream(stream)
        self.assertEqual((STALE in history.message, history.responses), (True, []))

        cluster.launch(1, *flags)
        until(lambda: web.call("KvService/Get", **stale).code == "OK", "fresh rights")


if __name__ == "__main__":
    main()
