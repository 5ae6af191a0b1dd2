#!/usr/bin/python3
"""Backups, restores, imports and exports of keyspaces, as clients of etcd see them."""

import hashlib
import struct

import grpc

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.protos import Protos
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.backup import harness

ETCD = Protos("third_party/etcd/rpc.descriptor_set")
ALL = dict(key=b"\0", range_end=b"\0")
SKIPPED = 1_000_000_000


class Keyspace:
    """A client of etcd at one port."""

    def __init__(self, test, port):
        self.address = f"{network.LOOPBACK}:{port}"
        until(lambda: network.listens(port))
        self._channel = test.enterContext(
            grpc.insecure_channel(self.address, [("grpc.enable_http_proxy", 0)]))

    def call(self, service, method, **fields):
        stub, request = ETCD.methods("etcdserverpb." + service, channel=self._channel)[method]
        return stub(request(**fields), timeout=PATIENCE_SECONDS)

    def put(self, key, value=b"v", **fields):
        return self.call("KV", "Put", key=key, value=value, **fields).header.revision

    def keys(self):
        return list(self.call("KV", "Range", **ALL).kvs)

    def watch(self):
        stub, _ = ETCD.methods("etcdserverpb.Watch", channel=self._channel)["Watch"]
        request = ETCD.message("etcdserverpb.WatchRequest")(create_request=ALL)
        stream = stub(iter([request]), timeout=PATIENCE_SECONDS)
        assert next(stream).created
        return stream


def read_bucket(data, page):
    """Returns the pairs of the tree of bbolt whose root is this page."""
    kind, count = struct.unpack_from("<HH", data, 4096 * page + 8)
    pairs = []
    for at in range(4096 * page + 16, 4096 * page + 16 + 16 * count, 16):
        if kind == 1:
            pairs += read_bucket(data, struct.unpack_from("<Q", data, at + 8)[0])
        else:
            distance, key_bytes, value_bytes = struct.unpack_from("<III", data, at + 4)
            middle = at + distance + key_bytes
            pairs.append((data[at + distance:middle], data[middle:middle + value_bytes]))
    return pairs


class KeyspaceTest(harness.Test):
    def setUp(self):
        super().setUp()
        network.require_own_network()
        self.cluster = harness.Cluster(self, flags=["--etcd-ports=2379-2389"])
        self.first = self.create("first", 2379)
        self.first.call("Lease", "LeaseGrant", ID=7, TTL=3600)
        self.first.put(b"leased", lease=7)
        for number in range(30):
            self.first.put(b"a/%d" % (number * 7 % 20), b"%d" % number * 1000)

    def create(self, name, port):
        self.cluster.run("collection", "create", name, "--type=etcd")
        return Keyspace(self, port)

    def test_a_restore_keeps_revisions_ends_watches_and_goes_on_above(self):
        before = [key for key in self.first.keys() if not key.lease]
        follower = self.cluster.start("backup", self.backup, "--follow")
        mark = harness.await_mark(follower)
        self.first.put(b"a/0", b"new")
        follower.terminate()
        self.ends(follower)
        self.assertEqual(self.cluster.run("etcd", "delete", "first", "a/1")["deleted"], 11)
        seen = self.first.put(b"b")
        follower = self.cluster.start("backup", self.backup, "--follow")
        harness.await_mark(follower)
        follower.terminate()
        self.ends(follower)
        self.assertIn("rasputin-backup 3\n", (self.backup / "MANIFEST").read_text())
        self.cluster.run("verify-backup", self.backup)

        restore = ("restore", self.backup, "--collection=first")
        self.cluster.fails(4, "is not empty", *restore)
        second = self.create("second", 2380)
        watch = second.watch()
        self.cluster.run(*restore, "--into=second")
        self.assertEqual(second.keys(), [key for key in self.first.keys() if not key.lease])
        self.assertGreater(next(one for one in watch if one.canceled).compact_revision, SKIPPED)
        used = second.put(b"c")
        self.assertGreater(used, seen + SKIPPED)

        self.cluster.run(*restore, "--into=third", f"--at={mark}")
        third = Keyspace(self, 2381)
        self.assertEqual(third.keys(), before)
        self.assertGreater(third.put(b"c"), used)

    def test_an_import_replaces_a_failed_one_and_reaches_a_running_backup(self):
        second = self.create("second", 2380)
        follower = self.cluster.start("backup", self.backup, "--follow")
        harness.await_mark(follower)
        self.cluster.call("KeyspaceService/Load", collection="second", begin=True, keys=[
            dict(key=b"stale", create_revision=2, mod_revision=2, version=1)])
        command = ("etcd", "import", "second", "--from", "http://" + self.first.address)
        self.assertEqual(self.cluster.run(*command)["leases"], 1)
        self.assertEqual(second.keys(), self.first.keys())
        self.cluster.fails(4, "has been written", *command)
        follower.terminate()
        self.ends(follower)
        self.cluster.run("restore", self.backup, "--collection=second", "--into=third")
        self.assertEqual(Keyspace(self, 2381).keys(), self.first.keys()[:-1])

    def test_a_version_whose_revision_is_swept_is_refused(self):
        version = self.cluster.set(b"before")
        revision = self.first.put(b"a/0", b"later")
        self.first.call("KV", "Compact", revision=revision, physical=True)
        caller = Caller(self.cluster.endpoints[0])
        self.addCleanup(caller.close)
        for rpc in ("KeyspaceService/Describe", "KeyspaceService/Dump"):
            until(lambda: caller.call(rpc, collection="first",
                                      at_version=version).code == "OUT_OF_RANGE", rpc)

    def test_an_export_holds_the_keys_in_the_order_of_their_revisions(self):
        file = self.folder / "snapshot.db"
        self.cluster.run("etcd", "export", "first", file)
        data = file.read_bytes()
        self.assertEqual(hashlib.sha256(data[:-32]).digest(), data[-32:])
        buckets = {name: read_bucket(data, struct.unpack_from("<Q", header)[0])
                   for name, header in read_bucket(data, struct.unpack_from("<Q", data, 32)[0])}
        parse = ETCD.message("mvccpb.KeyValue").FromString
        self.assertEqual([parse(value) for _, value in buckets[b"key"]],
                         sorted(self.first.keys(), key=lambda key: key.mod_revision))
        self.assertEqual([key for key, _ in buckets[b"lease"]], [struct.pack(">q", 7)])
        self.cluster.fails(4, "exists", "etcd", "export", "first", file)


if __name__ == "__main__":
    network.main()
