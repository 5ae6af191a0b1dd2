#!/usr/bin/python3
"""Backups, restores, imports and exports of keyspaces, as clients of etcd see them."""

import contextlib
import hashlib
import itertools
import json
import pathlib
import signal
import struct
import threading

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
            grpc.insecure_channel(self.address, [("grpc.enable_http_proxy", 0),
                                                 ("grpc.max_receive_message_length", -1)]))
        self._metadata = []

    def call(self, service, method, **fields):
        stub, request = ETCD.methods("etcdserverpb." + service, channel=self._channel)[method]
        return stub(request(**fields), timeout=PATIENCE_SECONDS, metadata=self._metadata)

    def enable_authentication(self):
        self.call("Auth", "UserAdd", name="root", password="secret")
        self.call("Auth", "UserGrantRole", user="root", role="root")
        self.call("Auth", "AuthEnable")
        self.log_in()

    def log_in(self):
        token = self.call("Auth", "Authenticate", name="root", password="secret").token
        self._metadata = [("token", token)]

    def leases(self):
        return {one.ID: self.call("Lease", "LeaseTimeToLive", ID=one.ID).grantedTTL
                for one in self.call("Lease", "LeaseLeases").leases}

    def save(self, file):
        file.write_bytes(b"".join(one.blob for one in self.call("Maintenance", "Snapshot")))

    def content(self):
        return self.keys(), self.leases()

    def put(self, key, value=b"v", **fields):
        return self.call("KV", "Put", key=key, value=value, **fields).header.revision

    def keys(self):
        return list(self.call("KV", "Range", **ALL).kvs)

    def watch(self, metadata=(), **fields):
        stub, _ = ETCD.methods("etcdserverpb.Watch", channel=self._channel)["Watch"]
        request = ETCD.message("etcdserverpb.WatchRequest")(create_request=ALL | fields)
        stream = stub(iter([request]), timeout=PATIENCE_SECONDS, metadata=metadata)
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
        self.cluster = harness.Cluster(self, flags=["--etcd-ports=2379-2389", "--tls=off"])
        self.first = self.create("first", 2379)
        self.first.call("Lease", "LeaseGrant", ID=7, TTL=3600)
        self.first.put(b"leased", lease=7)
        for number in range(30):
            self.first.put(b"a/%d" % (number * 7 % 20), b"%d" % number * 1000)

    def create(self, name, port):
        self.cluster.run("collection", "create", name, "--type=etcd")
        return Keyspace(self, port)

    def test_a_finished_backup_does_not_keep_a_keyspace_over_its_quota(self):
        def is_full():
            return bool(self.first.call("Maintenance", "Alarm").alarms)

        self.cluster.run("backup", self.backup)
        for _ in range(8):
            revision = self.first.put(b"large", bytes(500_000))
        self.cluster.run("collection", "update", "first", "--quota-bytes=2000000")
        until(is_full)
        self.first.call("KV", "Compact", revision=revision, physical=True)
        self.assertTrue(is_full())
        until(lambda: not is_full(), seconds=150)  # The hold would last for 300 s.
        self.first.put(b"more")

    def test_a_restore_keeps_revisions_ends_watches_and_goes_on_above(self):
        before = self.first.keys()
        follower = self.cluster.start("backup", self.backup, "--follow")
        mark = harness.await_mark(follower)
        self.first.put(b"a/0", b"new")
        follower.terminate()
        self.ends(follower)
        counted = self.cluster.run("etcd", "delete", "first", "a/1", "--dry-run")
        self.assertEqual(counted, {"keys": 11})
        self.cluster.fails(2, "add --all", "etcd", "delete", "first", "", "--yes")
        self.cluster.fails(2, "delete 11 keys of keyspace first", "etcd", "delete", "first", "a/1")
        self.assertEqual(self.cluster.run("etcd", "delete", "first", "a/1", "--yes")["deleted"], 11)
        seen = self.first.put(b"b")
        follower = self.cluster.start("backup", self.backup, "--follow")
        harness.await_mark(follower)
        follower.terminate()
        self.ends(follower)
        self.cluster.run("verify-backup", self.backup)

        restore = ("restore", self.backup, "--collection=first")
        self.cluster.fails(4, "is not empty", *restore)
        second = self.create("second", 2380)
        watch = second.watch()
        self.cluster.run(*restore, "--into=second")
        self.assertEqual(watch.code().name, "UNAVAILABLE")  # A client then resumes it.
        second = Keyspace(self, 2380)
        watch = second.watch(start_revision=2)
        self.assertEqual(second.keys(), self.first.keys())
        self.assertGreater(next(one for one in watch if one.canceled).compact_revision, SKIPPED)
        used = second.put(b"c")
        self.assertGreater(used, seen + SKIPPED)
        of_lost_history = second.watch(start_revision=used + SKIPPED)
        self.assertGreater(next(of_lost_history).compact_revision, SKIPPED)
        of_proxy = second.watch(start_revision=2**63 - 3)
        patient = second.watch(start_revision=used + 2)
        for _ in range(2):
            used = second.put(b"c")
        self.assertEqual(next(patient).events[0].kv.mod_revision, used)
        threading.Timer(0.3, of_proxy.cancel).start()
        self.assertRaises(grpc.RpcError, next, of_proxy)  # The node has not cancelled it.

        self.cluster.run(*restore, "--into=third", f"--at={mark}")
        third = Keyspace(self, 2381)
        self.assertEqual(third.keys(), before)
        self.assertGreater(third.put(b"c"), used)

    def test_an_import_replaces_a_failed_one_and_reaches_a_running_backup(self):
        second = self.create("second", 2380)
        follower = self.cluster.start("backup", self.backup, "--follow")
        harness.await_mark(follower)
        self.cluster.call(
            "KeyspaceService/Load", collection="second", begin=True,
            leases=[dict(id=8, ttl_ms=9000)],
            keys=[dict(key=key, create_revision=2, mod_revision=2, version=1, lease=8)
                  for key in (b"a/1", b"a/1x", b"stale")])
        command = ("etcd", "import", "second", "--from", "http://" + self.first.address)
        self.assertEqual(self.cluster.run(*command)["leases"], 1)
        self.assertEqual(second.content(), self.first.content())
        self.cluster.fails(4, "has been written", *command)
        follower.terminate()
        self.ends(follower)
        self.cluster.run("restore", self.backup, "--collection=second", "--into=third")
        self.assertEqual(Keyspace(self, 2381).keys(), self.first.keys())

    def test_a_restore_keeps_the_leases_and_users_of_its_point_in_time(self):
        before = self.first.content()
        follower = self.cluster.start("backup", self.backup, "--follow")
        mark = harness.await_mark(follower)
        self.first.call("Lease", "LeaseRevoke", ID=7)
        for lease in (8, 9):
            self.first.call("Lease", "LeaseGrant", ID=lease, TTL=100 * lease)
        self.first.put(b"a/0", lease=8)
        self.first.enable_authentication()
        follower.terminate()
        self.ends(follower)

        restore = ("restore", self.backup, "--collection=first")
        self.cluster.run(*restore, "--into=second", f"--at={mark}")
        self.assertEqual(Keyspace(self, 2380).content(), before)
        self.cluster.run(*restore, "--into=third")
        third = Keyspace(self, 2381)
        self.assertRaisesRegex(grpc.RpcError, "user name is empty", third.keys)
        third.log_in()
        self.assertEqual(third.content(), self.first.content())
        self.assertTrue(
            self.cluster.run("collection", "describe", "third")["keyspace"]["authenticates"])
        self.cluster.run(*restore, "--into=fourth", "--without-keyspace-users")
        self.assertEqual(Keyspace(self, 2382).content(), self.first.content())

    def test_an_empty_keyspace_with_users_of_its_own_keeps_them(self):
        self.cluster.run("backup", self.backup)
        second = self.create("second", 2380)
        second.enable_authentication()
        self.cluster.run("restore", self.backup, "--collection=first", "--into=second")
        self.assertRaisesRegex(grpc.RpcError, "user name is empty", Keyspace(self, 2380).keys)
        second.log_in()
        self.assertEqual(second.content(), self.first.content())
        self.assertEqual(self.cluster.unfinished_restores(), [])

    def test_a_moment_within_a_pause_does_not_get_the_users_of_its_end(self):
        def catch_up():
            follower = self.cluster.start("backup", self.backup, "--follow")
            harness.await_mark(follower, self.cluster.set(b"k"))
            follower.terminate()
            self.ends(follower)

        catch_up()
        moments = [self.cluster.set(b"k")]
        self.first.enable_authentication()
        catch_up()
        unchanged = self.cluster.set(b"k")
        catch_up()
        moments.append(self.cluster.set(b"k"))
        self.first.call("Auth", "AuthDisable")
        catch_up()
        restore = ("restore", self.backup, "--collection=first")
        for port, at in enumerate(moments, 2380):
            self.cluster.fails(0, "may differ from those", *restore, f"--into={port}", f"--at={at}")
            self.assertRaisesRegex(grpc.RpcError, "user name is empty", Keyspace(self, port).keys)
        for flags, names in (([f"--at={unchanged}"], ["copy"]), ([], [])):
            process = self.cluster.start(*restore, "--into=copy", "--dry-run", *flags)
            self.ends(process)
            self.assertNotIn("may differ", process.err.read_text())
            self.assertEqual(json.loads(process.out.read_text())["authenticating"], names)

    def test_keyspaces_keep_their_ports_without_options_unless_those_are_taken(self):
        self.create("early", 2380).put(b"early")
        self.cluster.run("backup", self.backup, "--collection=early,first")
        restore = ("restore", self.backup, "--without-options")
        saved = [Keyspace(self, port).keys() for port in (2379, 2380)]

        def drop_both():
            for name in ("early", "first"):
                self.cluster.run("collection", "drop", name, "--yes")

        def slots():
            return [self.cluster.call("CollectionService/GetCollection", name=name)[0]
                    .collection.options.keyspace.slot_number for name in ("first", "early")]

        drop_both()
        self.cluster.run(*restore)
        self.assertEqual(slots(), [1, 2])
        self.assertEqual([Keyspace(self, port).keys() for port in (2379, 2380)], saved)
        drop_both()
        self.cluster.run("collection", "create", "other", "--type=etcd", "--slot=1")
        self.cluster.fails(0, "'early' has slot 2, and so ANOTHER PORT", *restore)
        self.assertEqual(slots(), [1, 3])
        drop_both()
        self.cluster.fails(0, "'copy' has slot 2", *restore, "--collection=early", "--into=copy")
        harness.Cluster(self).fails(0, "'copy' has slot 0", *restore, "--collection=early",
                                    "--into=copy")

    def test_an_export_keeps_a_key_that_moves_from_lease_to_lease(self):
        def move(lease):
            self.first.call("Lease", "LeaseGrant", ID=lease, TTL=3600)
            self.first.put(b"leased", lease=lease)
            self.first.call("Lease", "LeaseRevoke", ID=lease - 1)

        for number in range(20):
            self.first.put(b"large%d" % number, bytes(1 << 20))
        keys, leases = len(self.first.keys()), itertools.count(8)
        export = self.cluster.start("etcd", "export", "first", self.folder / "busy.db")
        while export.poll() is None:
            move(next(leases))
        self.ends(export)
        self.create("second", 2380)
        imported = self.cluster.run("etcd", "import", "second", self.folder / "busy.db")
        self.assertEqual(imported["keys"], keys)

    def test_an_import_brings_users_unless_it_is_told_otherwise(self):
        self.first.enable_authentication()
        second, third = self.create("second", 2380), self.create("third", 2381)
        source = ("--from", self.first.address, "--user=root:secret")
        self.cluster.fails(0, "WILL NOT ASK FOR ETCD'S PASSWORDS", "etcd", "import", "second",
                           *source, "--without-users")
        self.assertEqual(second.content(), self.first.content())
        self.assertEqual(self.cluster.run("etcd", "import", "third", *source)["users"], 1)
        self.assertRaisesRegex(grpc.RpcError, "user name is empty", third.keys)
        third.log_in()
        self.assertEqual(third.content(), self.first.content())

    def test_an_import_replaces_the_users_of_a_keyspace_only_on_request(self):
        self.first.enable_authentication()
        self.create("second", 2380).call("Auth", "UserAdd", name="own", password="secret")
        command = ("etcd", "import", "second", "--from", self.first.address, "--user=root:secret")
        self.cluster.fails(4, "--with-users", *command)
        self.assertTrue(self.cluster.run(*command, "--with-users")["authenticates"])

    def test_an_import_that_cannot_get_the_passwords_copies_no_key(self):
        self.first.call("Auth", "RoleAdd", name="reader")
        self.first.call("Auth", "RoleGrantPermission", name="reader", perm=ALL)
        self.first.call("Auth", "UserAdd", name="reader", password="secret")
        self.first.call("Auth", "UserGrantRole", user="reader", role="reader")
        self.first.enable_authentication()
        second = self.create("second", 2380)
        self.cluster.fails(4, "--without-users", "etcd", "import", "second", "--from",
                           self.first.address, "--user=reader:secret")
        self.assertEqual(second.keys(), [])

    def test_an_import_shows_no_key_without_a_password_at_any_time(self):
        self.first.enable_authentication()
        second = self.create("second", 2380)
        early = second.watch()
        command = ("etcd", "import", "second", "--from", self.first.address, "--user=root:secret")
        importer = self.cluster.start(*command, "--follow")
        until(lambda: importer.poll() is not None or "caught_up" in importer.out.read_text())
        importer.kill()
        importer.wait()
        for attempt in (second.keys, lambda: second.save(self.folder / "stolen.db"),
                        lambda: second.call("Auth", "AuthDisable")):
            self.assertRaises(grpc.RpcError, attempt)
        self.assertTrue(self.cluster.run(*command)["authenticates"])
        self.assertRaisesRegex(grpc.RpcError, "user name is empty", second.keys)
        second.log_in()
        second.put(b"later")
        with contextlib.suppress(grpc.RpcError):
            answer = next(early)
            self.assertTrue(answer.canceled and not answer.events, answer)

    def test_a_following_import_serves_only_after_the_order_and_the_last_write(self):
        second = self.create("second", 2380)

        def follow(*flags):
            process = self.cluster.start("etcd", "import", "second", "--follow", "--from",
                                         f"{network.LOOPBACK}:2389,{self.first.address}", *flags)
            until(lambda: process.poll() is not None or "caught_up" in process.out.read_text())
            return process

        importer = follow()
        importer.terminate()
        self.ends(importer, 4, "refuses its clients")
        self.assertTrue(self.cluster.run("collection", "describe", "second")["keyspace"]["loading"])
        self.first.call("KV", "DeleteRange", key=b"a/1", range_end=b"a/2")

        importer = follow("--timeout=2s", "--quiet-time=1m")
        importer.send_signal(signal.SIGUSR1)
        until(lambda: self.first.put(b"busy") and importer.poll() is not None)
        self.ends(importer, 4, "still being written")

        importer = follow("--quiet-time=200ms")
        self.first.call("Lease", "LeaseRevoke", ID=7)
        for lease in (8, 9):
            self.first.call("Lease", "LeaseGrant", ID=lease, TTL=100 * lease)
        last = self.first.put(b"a/0", lease=8)
        importer.send_signal(signal.SIGUSR1)
        self.ends(importer)
        result = json.loads(importer.out.read_text().splitlines()[-1])
        self.assertEqual(int(result["source_revision"]), last)
        self.assertEqual(second.content(), self.first.content())

    def test_a_value_of_12_mib_passes_import_export_backup_and_restore(self):
        self.cluster.run("collection", "update", "first", "--request-bytes-max=16MiB")

        def takes_it():
            try:
                return self.first.put(b"large", b"x" * (12 << 20))
            except grpc.RpcError:
                return False
        until(takes_it)
        second, third = self.create("second", 2380), self.create("third", 2381)
        self.cluster.fails(0, "--request-bytes-max 16777216", "etcd", "import", "second", "--from",
                           self.first.address)
        self.cluster.run("etcd", "export", "second", self.folder / "large.db")
        self.cluster.run("etcd", "import", "third", self.folder / "large.db")
        self.cluster.run("backup", self.backup, "--collection=third")
        self.cluster.run("restore", self.backup, "--into=fourth")
        for copy in (second, third, Keyspace(self, 2382)):
            self.assertTrue(copy.content() == self.first.content())

    def test_a_saved_snapshot_is_imported_with_its_leases_and_users(self):
        for number in range(20):  # That is more than the node sorts in memory.
            self.first.put(b"large/%d" % (number * 7 % 20), b"x" * (1 << 20))
        revision = self.first.call("KV", "DeleteRange", key=b"a/3").header.revision
        self.first.enable_authentication()
        file = self.folder / "saved.db"
        with self.assertRaisesRegex(grpc.RpcError, "user name is empty"):
            Keyspace(self, 2379).save(file)
        self.first.save(file)
        self.cluster.run("etcd", "export", "first", self.folder / "exported.db")
        for name, port, source in (("second", 2380, "saved.db"), ("third", 2381, "exported.db")):
            copy = self.create(name, port)
            result = self.cluster.run("etcd", "import", name, self.folder / source)
            self.assertEqual(int(result["source_revision"]) % SKIPPED, revision)
            self.assertRaisesRegex(grpc.RpcError, "user name is empty", copy.keys)
            copy.log_in()
            self.assertTrue(copy.content() == self.first.content())
        reached = copy.put(b"later")
        self.cluster.run("collection", "create", "again", "--type=etcd")
        result = self.cluster.run("etcd", "import", "again", self.folder / source)
        self.assertGreater(int(result["revision"]), reached)

    def test_a_file_of_real_etcd_is_imported_unless_it_is_damaged(self):
        second = self.create("second", 2380)
        file, command = self.folder / "etcd.db", ("etcd", "import", "second")
        sound = pathlib.Path("api/etcd_snapshot/testdata/3.4.snapshot").read_bytes()
        for data, code, cause in (
                (sound[:-1] + bytes([sound[-1] ^ 1]), 1, "checksum does not match"),
                (sound[:-32], 4, "--skip-hash-check")):
            file.write_bytes(data)
            self.cluster.fails(code, cause, *command, file)
        self.assertEqual(second.keys(), [])
        self.cluster.run(*command, file, "--skip-hash-check")
        second.log_in()
        self.assertEqual((len(second.keys()), list(second.leases().values())), (104, [3600]))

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


class LeaderlessWatchTest(harness.Test):
    def test_a_watch_far_ahead_is_cancelled_once_a_leader_answers(self):
        network.require_own_network()
        cluster = harness.Cluster(self, 3)
        cluster.restart(0, "--etcd-ports=2379-2380")
        cluster.run("collection", "create", "ks", "--type=etcd")
        cluster.run("backup", self.backup)
        cluster.run("restore", self.backup, "--collection=ks", "--into=copy")
        keyspace = Keyspace(self, 2380)
        revision = keyspace.put(b"b")
        healthy = keyspace.watch()
        with_leader = keyspace.watch(metadata=[("hasleader", "true")])
        cluster.stop(1)
        cluster.stop(2)
        self.assertRaises(grpc.RpcError, next, with_leader)
        of_lost_history = keyspace.watch(start_revision=revision + SKIPPED)
        cluster.restart(1)
        self.assertGreater(next(of_lost_history).compact_revision, SKIPPED)
        keyspace.put(b"c")
        self.assertEqual(next(healthy).events[0].kv.key, b"c")


if __name__ == "__main__":
    network.main()
