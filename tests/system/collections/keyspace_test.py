#!/usr/bin/python3
"""A keyspace of etcd as a collection: its options, its slot, and what is refused for it."""

import json

from tests.harness import network
from tests.system.collections import cluster

REFUSED = 4


class KeyspaceTest(cluster.ClusterCase):
    def collection(self, words):
        return json.loads(self.cluster.rasputin("collection", *words.split(), "--output", "json"))

    def test_a_keyspace_is_created_changed_and_dropped(self):
        self.collection("create first --type etcd --slot 1")
        self.collection("create second --type etcd --retention 10m")
        described = self.collection("describe second")
        wanted = dict(slot=0, quota_bytes=64 << 30, retention_ms=600_000,
                      request_bytes_max=3 << 19, operations_max=128)
        self.assertEqual({name: described["options"][name] for name in wanted}, wanted)
        self.assertEqual([described["keyspace"][name] for name in ("revision", "keys", "ports")],
                         [1, 0, []])
        options = self.collection(
            "update second --operations-max 1024 --client-url https://a:1,https://b:1")["options"]
        self.assertEqual([options[name] for name in ("slot", "operations_max", "client_urls")],
                         [0, 1024, ["https://a:1", "https://b:1"]])
        self.assertIn(b"slot 1 belongs to the keyspace first", self.cluster.rasputin(
            "collection", "update", "second", "--slot", "1", code=REFUSED))
        self.collection("drop first --yes")
        self.assertEqual(self.collection("update second --slot 1")["options"]["slot"], 1)

    def test_refusals_say_what_to_use(self):
        self.collection("create whole --type etcd --slot 9")
        for words, complaint in (
                ("kv set a 1 --collection whole", "use etcdctl"),
                ("kv get a --collection whole", "use etcdctl"),
                ("range split m --collection whole", "stays in one range"),
                ("collection update whole --durability async", "has no async"),
                ("collection update whole --operations-max 131073", "at most 131072"),
                ("collection update whole --client-url node:2379", "https://HOST:PORT"),
                ("collection update default --slot 0", "belongs to the type etcd")):
            self.assertIn(complaint, self.cluster.rasputin(*words.split(), code=REFUSED).decode())
        self.assertIn(b"use etcdctl", self.cluster.rasputin(
            "txn", stdin=b"collection whole\nset a 1\n", code=REFUSED))


if __name__ == "__main__":
    network.main()
