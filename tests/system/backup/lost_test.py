#!/usr/bin/python3
"""Loses all replicas of some ranges, and follows "When a zone is lost" in the manual."""

import json
import os
import re
import shutil
import signal
import struct
import time
import urllib.request

from tests.harness import network
from tests.harness.callers import PASSING
from tests.harness.programs import RASPUTIND
from tests.harness.remote_write import HEADERS, write_of
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.backup import harness

ACCEPT = "--accept-loss-of-acknowledged-writes"
PIECE = 64 << 10
LOST_ORDER = dict(key=b"m-order", value=b"v", collection="users", idempotency_key="lost")


class Cluster(harness.Cluster):
    """Its methods name nodes by their stores. Replicas move only when a test asks for it."""

    def __init__(self, test, size):
        super().__init__(test, size, ["--lease-duration-ms=1000", f"--object-piece-bytes={PIECE}",
                                      "--placement=false"])
        self._node_of = {}
        for node, caller in enumerate(self._callers):
            until(lambda: caller.call("ClusterService/GetStatus").code == "OK" and
                  caller.ok("ClusterService/GetStatus").store_id)
            self._node_of[caller.ok("ClusterService/GetStatus").store_id] = node
        self._all_callers = list(self._callers)
        self._all_endpoints = list(self.endpoints)

    def directory(self, store):
        return self.nodes.storage(self._node_of[store])

    def process(self, store):
        return self.nodes.process(self._node_of[store])

    def said(self, store):
        return self.nodes.said(self._node_of[store])

    def metrics(self, store):
        return self.nodes.metrics(self._node_of[store])

    def caller(self, store):
        return self._all_callers[self._node_of[store]]

    def use_only(self, stores):
        self._callers = [self.caller(store) for store in stores]
        self.endpoints = [self._all_endpoints[self._node_of[store]] for store in stores]

    def kill(self, stores):
        for store in stores:
            self.stop(self._node_of[store])

    def launch(self, stores, *flags):
        for store in stores:
            self.restart(self._node_of[store], *flags)

    def ranges(self, collection):
        return [route.range for route in
                self.call("DirectoryService/ListRanges", collection=collection)[0].routes]

    def split(self, collection, key):
        self.call("ClusterService/SplitRange", collection=collection, split_key=key)

    def move(self, descriptor, stores):
        present = {replica.store_id for replica in descriptor.replicas}
        for verb, changed in (("add", stores - present), ("remove", present - stores)):
            for store in changed:
                self.run("range", "replicas", descriptor.range_id, verb, store)
        # A recovery would go on from a replica whose store has not yet noticed the removal.
        for store in present - stores:
            until(lambda: self._has_only_listed_replicas(store), f"store {store} to let go")

    def _has_only_listed_replicas(self, store):
        listed = sum(replica.store_id == store
                     for one in self.ranges("") for replica in one.replicas)
        return self.metrics(store).get("rasputin_replicas") == listed

    def recover(self, store, *arguments, code=0, message=""):
        process = self._test.spawn([RASPUTIND, "recover", *arguments,
                                    f"--storage-dir={self.directory(store)}"])
        self._test.ends(process, code, message)
        return process.out.read_text()

    def inspect(self, stores, *flags):
        """Returns the flag that names the reports."""
        paths = [str(self._test.folder / f"store{store}.json") for store in stores]
        for store, path in zip(stores, paths):
            self.recover(store, "inspect", f"--report={path}", *flags)
        return "--reports=" + ",".join(paths)

    def split_for_loss(self, collection, keys=(), lost=(0,)):
        """Splits the collection, and leaves the ranges at the places `lost` only on store 2."""
        for key in keys:
            self.split(collection, key)
        for place in lost:
            self.move(self.ranges(collection)[place], {2})

    def lose_store_2(self):
        self.kill([1, 2])
        self.recover(1, "lost-majority", "--lost-stores=2", self.inspect([1]), ACCEPT)
        self.launch([1])

    def collection(self, name):
        return self.call("CollectionService/GetCollection", name=name)[0].collection

    def append(self, stream, *values):
        return self.call("LogService/Append", collection="events", stream=stream,
                         records=[dict(value=value) for value in values])[0].first_offset

    def records(self, stream, **fields):
        return [record.value for page in self.call("LogService/Read", collection="events",
                                                   stream=stream, **fields)
                for batch in page.batches for record in batch.records]

    def object(self, name):
        return b"".join(page.data for page in
                        self.call("ObjectService/Get", collection="files", name=name))

    def scrape(self, labels, step, time_ms=None):
        body = write_of([(labels, step)], (time_ms or int(time.time() * 1000)) + step)
        urllib.request.urlopen(urllib.request.Request(
            f"http://{self.endpoints[0]}/api/v1/write?collection=metrics", body, HEADERS)).close()

    def cells(self):
        cells, token = [], b""
        while True:
            (page,) = self.call("TimeseriesService/Scan", collection="metrics", page_token=token)
            cells += page.cells
            if not (token := page.next_page_token):
                return cells


def offset_key(stream, offset):
    return stream + b"\0\1" + struct.pack(">HQ", 0, offset)


class LostRangesTest(harness.Test):
    def fill_all_types(self, cluster):
        """Writes to all types, and leaves a range of each only on store 3."""
        self.ordered_at = cluster.set(b"order", idempotency_key="survives")
        for name, *flags in (["users"], ["events", "--type=log"], ["files", "--type=object"],
                             ["metrics", "--type=timeseries"], ["healthy"]):
            cluster.run("collection", "create", name, *flags)
        for key in (b"a", b"m-changed", b"m-deleted", b"m-kept", b"m-rewritten", b"z"):
            cluster.set(key, b"old", collection="users")
        for stream in (b"gap", b"tail", b"used", b"whole"):
            for value in (b"0", b"1", b"2"):
                cluster.append(stream, value)
        cluster.call("LogService/SetPosition", collection="events", stream=b"whole", group="g",
                     next_offset=2)
        self.large = os.urandom(3 * PIECE)
        for name, data in ((b"large", self.large), (b"small", b"bytes")):
            cluster.call("ObjectService/Put", collection="files", name=name, data=data)
        cluster.call("TimeseriesService/Record", collection="metrics", cells=[
            dict(metric=metric, time_ms=int(time.time() * 1000), values=[1, 2])
            for metric in ("load", "speed")])
        lease = cluster.call("LeaseService/Grant", ttl_ms=3_600_000)[0].lease_id
        cluster.set(b"lock", collection="healthy", lease_id=lease)
        cluster.run("collection", "create", "last")
        for name, keys, lost in (
                ("users", [b"m", b"n"], [1]),
                ("events", [offset_key(b"gap", 2), offset_key(b"tail", 1)], [0, 2]),
                ("files", [b"large\0\1\3" + bytes(16)], [1]), ("metrics", [b"speed"], [1]),
                ("last", [], [0])):
            for key in keys:
                cluster.split(name, key)
            for place in lost:
                cluster.move(cluster.ranges(name)[place], {3})
        (listed,) = cluster.call("CollectionService/ListCollections")
        (leases,) = [one.id for one in listed.collections if one.name == "@client-leases"]
        (descriptor,) = [one for one in cluster.ranges("") if one.collection_id == leases]
        cluster.move(descriptor, {3})

    def lose_store_3(self, cluster):
        """Leaves a transaction unfinished, and waits until the doctor names the loss."""
        cluster.use_only([1, 2])
        for descriptor in (cluster.ranges("")[0], *cluster.ranges("healthy")):
            cluster.run("lease", "transfer", descriptor.range_id, 1)
        for name in ("users", "healthy"):
            until(lambda: cluster.caller(1).get(b"m-kept", name).code == "OK")
        # The home's vote stays unknown, so nobody may undo the lock in the healthy collection.
        cluster.process(3).send_signal(signal.SIGSTOP)
        cluster.caller(1).call("TxnService/Commit", 3, operations=[
            dict(collection=name, set=dict(key=b"m-txn", value=b"v"))
            for name in ("users", "healthy")])
        cluster.kill([3])

        def doctor():
            process = cluster.start("doctor")
            process.wait()
            return json.loads(process.out.read_text() or "{}")
        until(lambda: len(doctor().get("ranges_without_replicas", [])) == 7)
        self.assertIn("No working store has a replica of ranges", str(doctor()["problems"]))

    def assert_readers_are_refused(self, cluster, reads):
        for stream, read in reads.items():
            answers = []
            until(lambda: answers.append(cluster.caller(2).call(
                "LogService/Read", collection="events", stream=stream, history=read.history,
                from_offset=read.next_offset)) or answers[-1].code not in PASSING)
            self.assertEqual(answers[-1].code, "OUT_OF_RANGE", answers[-1])
        # An idempotency key tells of the past too, so it must not vouch for a write that is gone.
        until(lambda: "recovered or restored since" in
              cluster.caller(1).call("KvService/Set", **LOST_ORDER).message)
        self.assertEqual(cluster.set(b"order", idempotency_key="survives"), self.ordered_at)

    def test_ranges_of_all_types_with_one_replica(self):
        cluster = Cluster(self, 3)
        self.fill_all_types(cluster)
        follower = cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms")
        harness.await_mark(follower)
        cluster.call("KvService/Delete", collection="users", key=b"m-deleted")
        cluster.set(b"m-changed", b"new", collection="users")
        for step in range(3):  # The later samples wait in the journal, which is in a lost range.
            cluster.scrape({"__name__": "scraped"}, step)
        follower.terminate()
        self.ends(follower)
        cluster.set(b"a", b"after the backup", collection="users")
        cluster.set(**LOST_ORDER)
        cluster.call("KvService/Delete", collection="users", key=b"z")
        cells = cluster.cells()
        reads = {stream: cluster.call("LogService/Read", collection="events", stream=stream)[-1]
                 for stream in (b"tail", b"used")}
        nightly = ("backup", self.folder / "nightly", "--keep=1", "--collection=users")
        cluster.run(*nightly)
        cluster.run("backups", "forget", self.folder / "nightly")
        self.lose_store_3(cluster)

        cluster.kill([1, 2])
        lost = ["lost-majority", "--lost-stores=3"]
        cluster.recover(1, *lost, ACCEPT, code=4, message="store 2 may hold newer ones")
        cluster.recover(1, *lost, ACCEPT, cluster.inspect([1, 2], "--quick"), code=4,
                        message="without --quick")
        reports = cluster.inspect([1, 2])
        shown = cluster.recover(1, *lost, reports)
        for words in ("gone: collection users, from 'm' to 'n'", "NOTHING WAS CHANGED",
                      "from 'tail' partition 0 offset 1 to its end", "has a write lock on"):
            self.assertIn(words, shown)
        for store in (2, 1, 1):
            cluster.recover(store, *lost, reports, ACCEPT)
        self.assertNotIn("'m'", (cluster.directory(1) / "AUDIT").read_text())
        cluster.launch([1, 2])

        until(lambda: cluster.rows("healthy") == {})  # Neither the lease nor the vote holds a key.
        cluster.set(b"m-txn", collection="healthy")
        until(lambda: all(cluster.collection(name).HasField("loss") for name in ("users", "last")))
        self.assertEqual(cluster.caller(1).get(b"m-kept", "users").code, "UNAVAILABLE")
        cluster.fails(4, "restore --lost", "restore", self.backup, "--collection=users")
        restore = ("restore", self.backup, "--lost")
        cluster.fails(2, "takes no file", *restore, "LOST.json")
        cluster.run(*restore, "--dry-run")
        self.assertFalse(cluster.collection("users").sealed)
        self.assertEqual(cluster.run(*restore)["collections"],
                         ["events", "files", "last", "metrics", "users"])
        self.assertEqual(cluster.rows("users"), {b"a": b"after the backup", b"m-changed": b"new",
                                                 b"m-kept": b"old", b"m-rewritten": b"old"})
        cluster.call("KvService/Delete", collection="users", key=b"m-kept")
        self.assertEqual(cluster.run(*restore)["collections"], [])
        self.assertNotIn(b"m-kept", cluster.rows("users"))
        self.assertEqual(cluster.unfinished_restores(), [])
        for stream in (b"gap", b"tail", b"used", b"whole"):
            self.assertEqual(cluster.append(stream, b"3"), 3)
            self.assertEqual(cluster.records(stream), [b"0", b"1", b"2", b"3"])
        self.assertEqual(cluster.records(b"whole", from_group="g"), [b"2", b"3"])
        self.assert_readers_are_refused(cluster, reads)
        self.assertEqual(cluster.object(b"large"), self.large)
        self.assertEqual(cluster.object(b"small"), b"bytes")
        self.assertEqual(cluster.cells(), cells)
        self.assertTrue(all(one.keep_ms for one in cluster.collection("metrics").options.levels))
        cluster.call("LeaseService/Grant", ttl_ms=60_000)
        cluster.run("collection", "create", "later")
        cluster.run("collection", "drop", "last", "--yes")
        self.assert_no_backup_vouches_for_the_lost_order(cluster)

    def assert_no_backup_vouches_for_the_lost_order(self, cluster):
        cluster.run("backup", self.folder / "anew",
                    "--collection=default,users,_rasputin_idempotency")
        other = Cluster(self, 1)
        other.run("restore", self.folder / "anew")
        repeat = other.caller(1).call("KvService/Set", **LOST_ORDER)
        self.assertIn("without its data", repeat.message)
        self.assertEqual(other.set(b"order", idempotency_key="survives"), self.ordered_at)

    def test_a_zone_with_the_majority_of_the_meta_range(self):
        cluster = Cluster(self, 6)
        cluster.run("collection", "create", "orders")
        cluster.set(b"k", collection="orders")
        cluster.set(b"kept")
        cluster.move(cluster.ranges("orders")[0], {2, 3, 4})
        for descriptor in cluster.ranges("")[:2]:
            cluster.run("lease", "transfer", descriptor.range_id, 1)
        cluster.run("backup", self.backup)
        survivors = [1, 5, 6]
        cluster.process(4).send_signal(signal.SIGSTOP)
        cluster.kill([2, 3, *survivors])
        cluster.use_only(survivors)
        recover = ["lost-majority", "--lost-stores=2,3,4", cluster.inspect(survivors), ACCEPT]
        for store in survivors:
            self.assertIn("gone: collection orders, from its start to its end",
                          cluster.recover(store, *recover))
        cluster.launch(survivors, "--placement=true")
        self.assertEqual(cluster.rows(), {b"kept": b"v"})
        cluster.run("restore", self.backup, "--lost")

        cluster.launch([2])
        self.assertEqual(cluster.process(2).wait(PATIENCE_SECONDS), 1)
        self.assertIn("declared lost for good", cluster.said(2))
        cluster.process(4).send_signal(signal.SIGCONT)
        until(lambda: "event=store-retired" in cluster.said(4))
        until(lambda: all(sorted(replica.store_id for replica in one.replicas) == survivors
                          for one in cluster.ranges("")))
        cluster.run("store", "decommission", 2, "--wait")
        for store in (3, 4):
            cluster.run("store", "forget", store)
        cluster.run("collection", "create", "later")

        # A late repetition with the old reports empties nothing.
        cluster.kill([1])
        self.assertIn("Done", cluster.recover(1, *recover))
        cluster.launch([1])
        self.assertEqual(cluster.rows("orders"), {b"k": b"v"})


class LaggingJournalTest(harness.Test):
    def test_a_fence_from_the_lost_writes_shuts_out_no_new_sample(self):
        def delete(metric):
            token = b""
            while token := cluster.call("TimeseriesService/DeleteSeries", collection="metrics",
                                        metric=metric, page_token=token)[0].next_page_token:
                pass

        def journal_bytes():
            return cluster.metrics(1)["rasputin_timeseries_journal_bytes"]

        cluster = Cluster(self, 4)
        cluster.run("collection", "create", "metrics", "--type=timeseries")
        cluster.split("metrics", b"n")
        for one in cluster.ranges(""):
            cluster.move(one, {1, 2, 3})
        cluster.move(cluster.ranges("metrics")[0], {4})
        cluster.use_only([4])
        for step in range(3):
            cluster.scrape({"__name__": "m"}, step)
        cluster.run("lease", "transfer", cluster.ranges("metrics")[1].range_id, 1)
        cluster.kill([1])  # It keeps the run open, which the others now seal.
        delete("m")
        cluster.kill([2, 3, 4])
        recover = ["lost-majority", "--lost-stores=2,3", cluster.inspect([1, 4]), ACCEPT]
        for store in (1, 4):
            cluster.recover(store, *recover)
        cluster.launch([1, 4])
        cluster.cells()
        for step in range(10, 20):
            cluster.scrape({"__name__": "m"}, step)
        until(lambda: journal_bytes() > 0)
        cluster.call("TxnService/Snapshot", intervals=[dict(collection="metrics")], hold_ms=60_000)
        until(lambda: journal_bytes() == 0, "the handover")
        self.assertEqual(sum(cell.histogram.sum for cell in cluster.cells()), sum(range(10, 20)))


class OneLostStoreTest(harness.Test):
    """Store 1 has all ranges, except for those that a test moves to store 2 before it is lost."""

    def begin(self, name, *flags):
        cluster = Cluster(self, 2)
        cluster.run("collection", "create", name, *flags)
        cluster.use_only([1])
        for one in cluster.ranges(""):
            cluster.move(one, {1})
        self.restore = ("restore", self.backup, "--lost")
        return cluster


class KeysTest(OneLostStoreTest):
    def test_survivors_stay_as_they_are_and_the_newest_backup_is_needed(self):
        cluster = self.begin("users")
        for key in (b"deleted", b"m", b"z"):
            cluster.set(key, b"monday", collection="users")
        cluster.split_for_loss("users", [b"m", b"n"], [1])
        monday = self.folder / "monday"
        cluster.run("backup", monday)
        cluster.set(b"m", b"tuesday", collection="users")
        cluster.run("backup", self.backup)
        cluster.call("KvService/Delete", collection="users", key=b"deleted")
        cluster.set(b"z", b"later", collection="users", expires_after_ms=3_600_000)
        lease = cluster.call("LeaseService/Grant", ttl_ms=3_600_000)[0].lease_id
        cluster.set(b"lock", collection="users", lease_id=lease)
        expires = cluster.get(b"z", collection="users").expires
        cluster.run("collection", "update", "users", "--quota-bytes=50000000")
        before = cluster.collection("users")
        cluster.lose_store_2()

        cluster.fails(4, f"'{self.backup}' reaches to", "restore", monday, "--lost")
        result = cluster.run(*self.restore)
        self.assertEqual(cluster.rows("users"), {b"m": b"tuesday", b"z": b"later"})
        self.assertAlmostEqual(cluster.get(b"z", collection="users").expires >> 16, expires >> 16,
                               delta=5000)
        self.assertEqual(cluster.collection("users").options, before.options)
        self.assertEqual((result["lost"][0]["set_aside"], result["leases_revoked"]),
                         (f"users.lost-{before.id}", 1))

        # The other backup can still be tried, and the first result stays.
        cluster.run("collection", "swap", "users", f"users.lost-{before.id}", "--yes",
                    "--revoke-leases")
        cluster.run("backups", "forget", self.backup)
        cluster.run("restore", monday, "--lost")
        self.assertEqual(cluster.rows("users"), {b"m": b"monday", b"z": b"later"})
        self.assertEqual(cluster.rows(f"users.lost-{before.id}")[b"m"], b"tuesday")

    def test_backups_of_another_cluster_or_an_earlier_collection_are_refused(self):
        cluster, other = self.begin("users"), harness.Cluster(self)
        other.run("collection", "create", "users")
        other.run("backup", self.folder / "other")
        cluster.run("backup", self.backup)
        cluster.run("collection", "drop", "users", "--yes")
        cluster.run("collection", "create", "users")
        cluster.split_for_loss("users")
        cluster.lose_store_2()
        cluster.fails(4, "of another cluster", "restore", self.folder / "other", "--lost")
        cluster.fails(4, "another collection of that name", *self.restore)
        self.assertFalse(cluster.collection("users").sealed)

    def test_a_collection_whose_id_was_given_out_again_is_not_mistaken(self) -> None:
        cluster = self.begin("first")
        cluster.kill([1])
        shutil.copytree(cluster.directory(1), self.folder / "disk")
        cluster.kill([2])
        cluster.launch([1])
        cluster.run("collection", "create", "secrets", "--replicas=1")
        cluster.set(b"key", collection="secrets")
        saved_id = cluster.collection("secrets").id
        cluster.run("backup", self.backup)
        cluster.kill([1])
        shutil.rmtree(cluster.directory(1))
        shutil.move(self.folder / "disk", cluster.directory(1))
        cluster.launch([1, 2])
        cluster.run("collection", "create", "users", "--replicas=1")
        self.assertEqual(cluster.collection("users").id, saved_id)
        cluster.split_for_loss("users")
        cluster.lose_store_2()
        cluster.fails(4, "the backup lacks it", *self.restore)

    def test_writes_that_were_given_up_with_newer_disks_need_a_restore_point(self) -> None:
        cluster = self.begin("users")
        cluster.set(b"key", b"kept", collection="users")
        cluster.split_for_loss("users")
        cluster.kill([1, 2])
        for store in (1, 2):
            shutil.copytree(cluster.directory(store), self.folder / f"disk{store}")
        cluster.launch([1, 2])
        cluster.set(b"key", b"given up", collection="users")
        cluster.run("backup", self.backup)
        cluster.kill([1, 2])
        for store in (1, 2):
            shutil.rmtree(cluster.directory(store))
            shutil.move(self.folder / f"disk{store}", cluster.directory(store))
        cluster.launch([1, 2])
        cluster.lose_store_2()
        refused = cluster.start(*self.restore)
        self.ends(refused, 4, "writes that the cluster gave up")
        self.assertFalse(cluster.collection("users").sealed)
        cluster.run(*self.restore, *re.findall(r"--at \d+", refused.err.read_text())[0].split())
        self.assertEqual(cluster.rows("users"), {b"key": b"given up"})

    def test_a_series_that_goes_on_after_the_loss_still_demands_its_newest_member(self) -> None:
        cluster = self.begin("users")
        cluster.split_for_loss("users")
        series = ("backup", self.backup, "--keep=5")
        for day in (b"monday", b"tuesday"):
            cluster.set(b"key", day, collection="users")
            cluster.run(*series)
        cluster.lose_store_2()
        until(lambda: cluster.collection("users").HasField("loss"))
        for _ in range(2):
            cluster.fails(1, "is damaged", *series)
        self.assertEqual(len(cluster.run("backups", "ls")), 2)
        monday, tuesday, *_ = sorted(self.backup.glob("backup-*"))
        cluster.fails(4, "reaches to", "restore", monday, "--lost")
        cluster.run("restore", tuesday, "--lost")
        self.assertEqual(cluster.rows("users"), {b"key": b"tuesday"})

    def test_a_collection_is_restored_beyond_the_common_restore_point(self):
        cluster = self.begin("slow")
        cluster.split_for_loss("slow")
        follower = cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms")
        harness.await_mark(follower)
        cluster.kill([2])
        written = cluster.set(b"late")
        until(lambda: int(cluster.run("restore", self.backup, "--collection=default", "--into=c",
                                      "--dry-run")["mark"]) >= written)
        follower.kill()
        cluster.launch([2])
        cluster.split_for_loss("default")
        cluster.lose_store_2()
        marks = {one["name"]: int(one["mark"]) for one in cluster.run(*self.restore)["lost"]}
        self.assertLess(marks["slow"], written)
        self.assertEqual(cluster.rows(), {b"late": b"v"})

    def test_a_killed_restore_is_repeated(self):
        cluster = self.begin("users")
        rows = {b"%c%d" % (side, one): bytes(100_000) for side in b"az" for one in range(40)}
        for key, value in rows.items():
            cluster.set(key, value, collection="users")
        cluster.split_for_loss("users", [b"m"])
        cluster.run("backup", self.backup)
        target = f"users.lost-{cluster.collection('users').id}"
        cluster.lose_store_2()
        process = cluster.start(*self.restore)
        until(lambda: cluster.caller(1).call("CollectionService/GetCollection",
                                             name=target).code == "OK")
        process.kill()
        process.wait()
        cluster.run(*self.restore)
        self.assertEqual(cluster.rows("users"), rows)
        self.assertEqual(cluster.unfinished_restores(), [])

    def test_rebuilt_idempotency_keys_vouch_for_nothing(self):
        cluster = self.begin("users")
        cluster.set(**LOST_ORDER)
        cluster.split_for_loss("_rasputin_idempotency")
        cluster.run("backup", self.backup)
        cluster.lose_store_2()
        cluster.fails(0, "is executed again", *self.restore)
        until(lambda: "without its data" in
              cluster.caller(1).call("KvService/Set", **LOST_ORDER).message)
        self.assertEqual(cluster.set(b"k", idempotency_key="new"),
                         cluster.set(b"k", idempotency_key="new"))

    def test_a_keyspace_keeps_its_options_also_after_an_interrupted_attempt(self):
        cluster = self.begin("k", "--type=etcd", "--slot=3")
        cluster.call("KeyspaceService/Load", collection="k", begin=True, end_revision=9, keys=[
            dict(key=b"a", value=b"1", version=1, create_revision=2, mod_revision=2)])
        cluster.split_for_loss("k")
        cluster.run("backup", self.backup)
        cluster.run("collection", "update", "k", "--quota-bytes=50000000")
        options = cluster.collection("k").options
        cluster.lose_store_2()
        process = cluster.start(*self.restore)
        until(lambda: "after the loss" in cluster.collection("k").options.restore_note)
        process.kill()
        process.wait()
        cluster.run(*self.restore)
        (state,) = cluster.call("KeyspaceService/Describe", collection="k")
        self.assertEqual((state.keys, state.loading), (1, False))
        self.assertGreater(state.revision, 9)
        options.restore_note = cluster.collection("k").options.restore_note
        self.assertEqual(cluster.collection("k").options, options)


class ItemsTest(OneLostStoreTest):
    def test_partitions_that_reach_into_a_lost_range(self):
        def write(stream, offsets, position):
            for offset in offsets:
                self.assertEqual(cluster.append(stream, b"%d" % offset), offset)
            cluster.call("LogService/SetPosition", collection="events", stream=stream, group="g",
                         next_offset=position)

        def read(stream, **fields):
            return b"".join(cluster.records(stream, **fields))

        cluster = self.begin("events", "--type=log")
        for stream, end in ((b"filled", 4), (b"gap", 2), (b"newer", 1), (b"trimmed", 3)):
            write(stream, range(end), 1)
        cluster.call("LogService/Trim", collection="events", stream=b"trimmed", before=1)
        cluster.run("backup", self.backup)
        for stream, offsets, position in ((b"filled", [4], 3), (b"gap", [2, 3, 4], 1),
                                          (b"newer", [1, 2, 3], 4), (b"zebra", [0], 1)):
            write(stream, offsets, position)
        cluster.split_for_loss("events", [
            offset_key(b"filled", 2), offset_key(b"gap", 1), offset_key(b"gap", 4),
            offset_key(b"newer", 3), b"o", offset_key(b"trimmed", 2), b"u"], [0, 2, 4, 6])
        cluster.lose_store_2()
        for flags in (["--dry-run"], []):
            process = cluster.start("--timeout=60s", *self.restore, *flags)
            self.ends(process, 1, "'gap' of events has lost records from offset 2 to 3")
            self.ends(process, 1, "'newer' of events keeps records that are newer")
            self.assertEqual(process.err.read_text().count("of the stream"), 3)
        self.assertEqual([read(one) for one in (b"filled", b"gap", b"newer", b"trimmed", b"zebra")],
                         [b"01234", b"4", b"012", b"12", b"0"])
        self.assertEqual([read(one, from_group="g") for one in (b"filled", b"newer", b"zebra")],
                         [b"34", b"12", b""])
        self.assertEqual(cluster.caller(1).call("LogService/Read", collection="events",
                                                stream=b"gap", from_group="g").code, "OUT_OF_RANGE")

    def test_objects_that_have_lost_their_bytes(self):
        def put(name):
            data = os.urandom(3 * PIECE)
            cluster.call("ObjectService/Put", collection="files", name=name, data=data)
            return data

        cluster = self.begin("files", "--type=object")
        wanted = {name: put(name) for name in (b"a-same", b"c-replaced", b"g-deleted", b"h")}
        cluster.run("backup", self.backup)
        put(b"c-replaced")
        put(b"e-new")
        wanted[b"h"] = put(b"h")
        cluster.call("ObjectService/Delete", collection="files", name=b"g-deleted")
        del wanted[b"g-deleted"]
        pieces = b"\0\1\3" + bytes(16)
        cluster.split_for_loss("files", [b"a-same" + pieces, b"b", b"c-replaced" + pieces, b"d",
                                         b"e-new" + pieces, b"f"], [1, 3, 5])
        cluster.lose_store_2()
        process = cluster.start("--timeout=60s", *self.restore)
        self.ends(process, 1)
        self.assertRegex(process.err.read_text(),
                         "^[^']*'c-replaced'.* is back at .*\n.*'e-new'.* is gone[^']*$")
        (listed,) = cluster.call("ObjectService/List", collection="files")
        self.assertEqual({one.name: cluster.object(one.name) for one in listed.objects}, wanted)
        cluster.run("backup", self.folder / "next")


class SeriesTest(OneLostStoreTest):
    def begin(self):
        cluster = super().begin("metrics", "--type=timeseries")
        self.hour = (int(time.time()) // 3600 - 2) * 3_600_000
        return cluster

    def scrape(self, cluster, metric, steps):
        for step in steps:
            cluster.scrape({"__name__": metric}, step, self.hour)

    def totals(self, cluster):
        totals = {}
        for cell in cluster.cells():
            count, total = totals.get(cell.metric, (0, 0))
            totals[cell.metric] = count + cell.histogram.count, total + cell.histogram.sum
        return totals

    def test_a_lost_journal_gives_samples_only_to_series_that_were_not_deleted(self):
        cluster = self.begin()
        cluster.split_for_loss("metrics", [b"n"], [1])
        for metric in ("again", "deleted", "kept", "z"):
            self.scrape(cluster, metric, range(5))
        cluster.run("backup", self.backup)
        for metric in ("again", "deleted"):
            cluster.run("metrics", "delete", metric, "--yes")
        # A hold keeps the next sample out of the journal.
        cluster.call("TxnService/Snapshot", intervals=[dict(collection="metrics")], hold_ms=60_000)
        self.scrape(cluster, "again", [10])
        cluster.lose_store_2()
        cluster.fails(0, "journal of metrics is lost", *self.restore)
        self.assertEqual(self.totals(cluster), dict(again=(1, 10), kept=(5, 10), z=(5, 10)))

    def test_a_surviving_series_gets_the_samples_that_waited_in_a_lost_journal(self):
        cluster = self.begin()
        cluster.split_for_loss("metrics", [b"n"], [1])
        self.scrape(cluster, "a", range(5))
        cluster.run("backup", self.backup)
        cluster.lose_store_2()
        cluster.run(*self.restore)
        self.assertEqual(self.totals(cluster), dict(a=(5, 10)))

    def test_a_surviving_journal_adds_to_the_saved_cells_of_a_lost_series(self):
        cluster = self.begin()
        cluster.split_for_loss("metrics", [b"n"], [0])
        cluster.call("TimeseriesService/Record", collection="metrics", cells=[
            dict(metric=metric, time_ms=self.hour, values=[100]) for metric in ("a", "z")])
        for metric in ("a", "z"):
            self.scrape(cluster, metric, range(3))
        cluster.run("backup", self.backup)
        for metric in ("a", "z"):
            self.scrape(cluster, metric, range(3, 6))
        cluster.lose_store_2()
        cluster.run(*self.restore)
        self.assertEqual(self.totals(cluster), dict(a=(7, 115), z=(7, 115)))

    def test_samples_that_a_replacement_has_taken_away_stay_away(self):
        cluster = self.begin()
        cluster.split_for_loss("metrics")
        self.scrape(cluster, "a", [1])
        corrected = cluster.cells()
        self.scrape(cluster, "a", [666, 667])
        follower = cluster.start("backup", self.backup, "--follow", "--timeout=60s")
        harness.await_mark(follower)
        cluster.call("TimeseriesService/Record", collection="metrics", replace=True,
                     cells=corrected)
        follower.terminate()
        self.ends(follower)
        cluster.lose_store_2()
        cluster.run(*self.restore)
        self.assertEqual(cluster.cells(), corrected)

    def test_giving_up_the_fill_of_an_earlier_release_gives_the_levels_their_times_back(self):
        def options():
            return cluster.call("CollectionService/GetCollection", name="t")[0].collection.options

        cluster = harness.Cluster(self)
        cluster.run("collection", "create", "t", "--type=timeseries")
        before, filling = options(), options()
        filling.restore_note = "restoring the ranges that were lost at 5 %s at-7" % " ".join(
            str(level.keep_ms) for level in before.levels)
        for level in filling.levels:
            level.keep_ms = 0
        cluster.call("CollectionService/UpdateCollection", name="t", options=filling)
        cluster.run("collection", "open", "t", "--yes")
        before.restore_note = "restored the ranges that were lost at 5 in part"
        self.assertEqual(options(), before)
        with self.assertRaisesRegex(Exception, "has ended the fill"):
            cluster.call("TimeseriesService/Record", collection="t", replace=True,
                         keep_recorded=True, cells=[dict(metric="a", values=[1])])


class LateListTest(harness.Test):
    def test_a_collection_that_is_dropped_between_a_poll_and_its_list_is_missed(self):
        self.drop_before_the_list(is_tracked=False)

    def test_so_is_one_that_the_backup_had_already(self):
        self.drop_before_the_list(is_tracked=True)

    def drop_before_the_list(self, is_tracked):
        cluster = Cluster(self, 3)
        for one in cluster.ranges(""):
            cluster.move(one, {1})
        cluster.move(cluster.ranges("default")[0], {2})
        cluster.use_only([1])

        def create():
            cluster.run("collection", "create", "brief")
            cluster.move(cluster.ranges("brief")[0], {1})

        if is_tracked:
            create()
        follower = cluster.start("backup", self.backup, "--follow", "--timeout=60s")
        harness.await_mark(follower, cluster.set(b"k"))
        follower.send_signal(signal.SIGSTOP)
        if not is_tracked:
            create()
        cluster.process(2).send_signal(signal.SIGSTOP)  # The next poll waits for it.
        follower.send_signal(signal.SIGCONT)
        time.sleep(1.5)
        lacking = cluster.set(b"k", collection="brief")
        cluster.call("CollectionService/DropCollection", name="brief")
        cluster.process(2).send_signal(signal.SIGCONT)
        harness.await_mark(follower, cluster.set(b"k"))
        harness.Cluster(self).fails(1, "brief" if is_tracked else "may be missing", "restore",
                                    self.backup, "--dry-run", "--at", lacking)


if __name__ == "__main__":
    network.main()
