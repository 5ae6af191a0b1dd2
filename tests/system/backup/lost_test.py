#!/usr/bin/python3
"""Loses all replicas of some ranges, and follows "When a zone is lost" in the manual."""

import contextlib
import json
import os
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
            self.assertIn("lost all its replicas", answers[-1].message)
        # An idempotency key tells of the past too, so it must not vouch for a write that is gone.
        until(lambda: "recovered or restored since" in
              cluster.caller(1).call("KvService/Set", **LOST_ORDER).message)
        self.assertEqual(cluster.set(b"order", idempotency_key="survives"), self.ordered_at)

    def assert_no_backup_vouches_for_the_lost_order(self, cluster):
        cluster.run("backup", self.folder / "anew",
                    "--collection=default,users,_rasputin_idempotency")
        other = Cluster(self, 1)
        other.run("restore", self.folder / "anew")
        repeat = other.caller(1).call("KvService/Set", **LOST_ORDER)
        self.assertIn("without its data", repeat.message)
        self.assertEqual(other.set(b"order", idempotency_key="survives"), self.ordered_at)

    def assert_keys_are_filled_once(self, cluster, fill):
        self.assertEqual(cluster.rows("users"), {b"a": b"after the backup", b"m-changed": b"new",
                                                 b"m-kept": b"old", b"m-rewritten": b"since"})
        cluster.call("KvService/Delete", collection="users", key=b"m-kept")
        fill = [*fill, "--collection=users"]
        cluster.fails(0, "users were filled before", *fill)
        newer = self.folder / "newer"
        for other in ([*fill, "--with-leased-keys"], ["restore", newer, *fill[2:]]):
            cluster.fails(1, "nothing is restored into users", *other)
        self.assertNotIn(b"m-kept", cluster.rows("users"))
        self.assertEqual(cluster.unfinished_restores(), [])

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
        cluster.run("backup", self.folder / "newer", "--collection=users")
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

        self.assertEqual(cluster.rows("users"), {b"a": b"after the backup"})
        until(lambda: cluster.rows("healthy") == {})  # Neither the lease nor the vote holds a key.
        cluster.fails(0, "last copy of writes", *nightly)
        cluster.set(b"m-txn", collection="healthy")
        cluster.set(b"m-rewritten", b"since", collection="users")
        self.assertEqual(cluster.append(b"used", b"since"), 0)
        self.assertEqual(cluster.records(b"tail"), [b"0"])
        self.assert_readers_are_refused(cluster, reads)
        fill = ["restore", self.backup, "--lost", cluster.directory(2) / "LOST.json"]
        process = cluster.start("--timeout=60s", *fill)
        self.ends(process, 1, "'gap' of events keeps a gap")
        self.ends(process, 1, "'used' of events has new records")
        cluster.fails(1, " in part; ", *fill)
        self.assert_keys_are_filled_once(cluster, fill)
        for stream in (b"tail", b"whole"):
            self.assertEqual(cluster.append(stream, b"3"), 3)
            self.assertEqual(cluster.records(stream), [b"0", b"1", b"2", b"3"])
        self.assertEqual(cluster.records(b"whole", from_group="g"), [b"2", b"3"])
        self.assertEqual(cluster.records(b"used"), [b"since"])
        self.assertEqual(cluster.records(b"gap", from_offset=2), [b"2"])
        # The old offsets exist again, and the new range has had a split.
        cluster.append(b"used", b"1", b"2", b"3")
        cluster.split("events", offset_key(b"used", 0))
        self.assert_readers_are_refused(cluster, reads)
        self.assertEqual(cluster.object(b"large"), self.large)
        self.assertEqual(cluster.object(b"small"), b"bytes")
        self.assertEqual(cluster.cells(), cells)
        (metrics,) = cluster.call("CollectionService/GetCollection", name="metrics")
        self.assertTrue(all(level.keep_ms for level in metrics.collection.options.levels))
        cluster.call("LeaseService/Grant", ttl_ms=60_000)
        cluster.run("collection", "create", "later")
        cluster.run("collection", "drop", "last", "--yes")
        self.assert_no_backup_vouches_for_the_lost_order(cluster)

    def test_a_filled_idempotency_key_vouches_only_for_a_surviving_write(self):
        cluster = Cluster(self, 3)
        cluster.run("collection", "create", "users")
        cluster.set(**LOST_ORDER)
        version = cluster.set(b"order", idempotency_key="survives")
        for name in ("users", "_rasputin_idempotency"):
            cluster.move(cluster.ranges(name)[0], {3})
        cluster.run("backup", self.backup)
        cluster.kill([1, 2, 3])
        cluster.use_only([1, 2])
        recover = ["lost-majority", "--lost-stores=3", cluster.inspect([1, 2]), ACCEPT]
        for store in (1, 2):
            cluster.recover(store, *recover)
        cluster.launch([1, 2])
        # The filled rows must be younger than the history of the recovered range.
        begun = cluster.set(b"since", collection="users")
        until(lambda: cluster.set(b"k") > begun + (2000 << 16))
        cluster.run("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json",
                    "--collection=_rasputin_idempotency")
        for generation in ("second", "third"):
            cluster.run("backup", self.folder / generation)
            cluster = Cluster(self, 1)
            cluster.run("restore", self.folder / generation)
            self.assertIn("without its data",
                          cluster.caller(1).call("KvService/Set", **LOST_ORDER).message)
            self.assertEqual(cluster.set(b"order", idempotency_key="survives"), version)

    def test_a_backup_without_a_history_fills_keys_unless_it_may_have_done_so(self):
        cluster, names = Cluster(self, 3), ("untouched", "written", "emptied", "filled")
        for name in names:
            cluster.run("collection", "create", name)
            cluster.set(b"job", b"1", collection=name)
            cluster.move(cluster.ranges(name)[0], {3})
        cluster.run("backup", self.backup)
        harness.remove_history(self.backup)
        cluster.kill([1, 2, 3])
        cluster.use_only([1, 2])
        recover = ["lost-majority", "--lost-stores=3", cluster.inspect([1, 2]), ACCEPT]
        for store in (1, 2):
            cluster.recover(store, *recover)
        cluster.launch([1, 2])
        for name, value in zip(names[1:], (b"2", b"1", b"1")):
            cluster.set(b"job", value, collection=name)
        cluster.call("KvService/Delete", collection="emptied", key=b"job")
        fill = ("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json",
                "--timeout=60s")
        cluster.fails(1, "filled, because its lost ranges have", *fill, "--dry-run")
        cluster.fails(1, "into emptied, because its lost ranges cannot", *fill)
        self.assertEqual([cluster.rows(name) for name in names[:3]],
                         [{b"job": b"1"}, {b"job": b"2"}, {}])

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
        self.assertEqual((cluster.rows(), cluster.rows("orders")), ({b"kept": b"v"}, {}))
        cluster.run("restore", self.backup, "--lost", cluster.directory(5) / "LOST.json")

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


class LostJournalTest(harness.Test):
    def test_a_recent_single_backup_gives_a_surviving_series_its_samples(self):
        cluster = Cluster(self, 2)
        cluster.run("collection", "create", "metrics", "--type=timeseries")
        cluster.split("metrics", b"n")
        for one in cluster.ranges(""):
            cluster.move(one, {1})
        cluster.move(cluster.ranges("metrics")[1], {2})
        cluster.use_only([1])
        for step in range(5):
            cluster.scrape({"__name__": "a"}, step)
        cluster.run("backup", self.backup)
        cluster.kill([1, 2])
        cluster.recover(1, "lost-majority", "--lost-stores=2", cluster.inspect([1]), ACCEPT)
        cluster.launch([1])
        self.assertEqual(sum(cell.histogram.count for cell in cluster.cells()), 1)
        cluster.run("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json")
        self.assertEqual(sum(cell.histogram.count for cell in cluster.cells()), 5)

    def cluster_with_series_on_store_2(self):
        cluster = Cluster(self, 2)
        cluster.run("collection", "create", "metrics", "--type=timeseries")
        for one in cluster.ranges(""):
            cluster.move(one, {1})
        cluster.move(cluster.ranges("metrics")[0], {2})
        cluster.use_only([1])
        return cluster

    def record(self, cluster, metric, value, time_ms):
        cluster.call("TimeseriesService/Record", collection="metrics",
                     cells=[dict(metric=metric, time_ms=time_ms, values=[value])])

    @contextlib.contextmanager
    def loss_after_backup(self, cluster):
        """A backup follows the block, and then store 2 is lost."""
        follower = cluster.start("backup", self.backup, "--follow", "--timeout=60s")
        harness.await_mark(follower)
        yield
        follower.terminate()
        self.ends(follower)
        cluster.kill([1, 2])
        cluster.recover(1, "lost-majority", "--lost-stores=2", cluster.inspect([1]), ACCEPT)
        cluster.launch([1])
        self.assertEqual(cluster.cells(), [])

    def test_samples_that_a_replacement_has_taken_away_stay_away(self):
        cluster = self.cluster_with_series_on_store_2()
        hour = (int(time.time()) // 3600 - 2) * 3_600_000
        cluster.scrape({"__name__": "a"}, 1, hour)
        corrected = cluster.cells()
        for step in (666, 667):
            cluster.scrape({"__name__": "a"}, step, hour)
        with self.loss_after_backup(cluster):
            cluster.call("TimeseriesService/Record", collection="metrics", replace=True,
                         cells=corrected)
        cluster.run("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json")
        self.assertEqual(cluster.cells(), corrected)
        cluster.run("collection", "drop", "metrics", "--yes")
        cluster.run("restore", self.backup, "--collection=metrics")
        self.assertEqual(cluster.cells(), corrected)

    def test_an_unfinished_fill_of_series_goes_on_only_from_its_restore_point(self):
        def note_unfinished(ending, pauses=True):
            note = f"restoring the ranges that were lost at {lost_at}{ending}"
            options = cluster.call("CollectionService/GetCollection",
                                   name="metrics")[0].collection.options
            options.restore_note = note
            for level in options.levels if pauses else ():
                level.keep_ms = 0
            cluster.call("CollectionService/UpdateCollection", name="metrics", options=options)

        cluster = self.cluster_with_series_on_store_2()
        cluster.scrape({"__name__": "a"}, 1)
        written = cluster.cells()
        with self.loss_after_backup(cluster):
            cluster.run("metrics", "delete", "a", "--yes")
        loss = cluster.directory(1) / "LOST.json"
        lost_at = json.loads(loss.read_text())["ranges"][0]["version"]
        fill = ("restore", self.backup, "--lost", loss)
        cluster.call("TimeseriesService/Record", collection="metrics", replace=True, cells=written)
        note_unfinished(" at-7", pauses=False)
        cluster.fails(1, "have got times during the fill", *fill)
        note_unfinished(" at-7")
        cluster.fails(4, "twice", "collection", "update", "metrics",
                      "--levels=10s:1h:1,5m:2h:2,1h:0:4")
        cluster.fails(1, "--at 7", *fill, "--senders-stopped")
        note_unfinished("")
        cluster.fails(1, "an older fill is unfinished", *fill)
        cluster.run(*fill, "--senders-stopped")
        self.assertEqual(cluster.cells(), [])

    def test_giving_a_fill_up_gives_the_levels_their_times_back(self):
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

    def test_a_fill_that_was_given_up_is_not_done_again(self):
        cluster = self.cluster_with_series_on_store_2()
        with self.loss_after_backup(cluster):
            self.record(cluster, "a", 1, int(time.time()) * 1000)
        loss = cluster.directory(1) / "LOST.json"
        options = cluster.call("CollectionService/GetCollection",
                               name="metrics")[0].collection.options
        options.restore_note = "restoring the ranges that were lost at %s at-7" % (
            json.loads(loss.read_text())["ranges"][0]["version"])
        cluster.call("CollectionService/UpdateCollection", name="metrics", options=options)
        cluster.run("collection", "open", "metrics", "--yes")
        cluster.fails(1, "an earlier command", "restore", self.backup, "--lost", loss)
        with self.assertRaisesRegex(Exception, "has ended the fill"):
            cluster.call("TimeseriesService/Record", collection="metrics", replace=True,
                         keep_recorded=True, cells=[dict(metric="a", values=[1])])
        self.assertEqual(cluster.cells(), [])

    def test_a_fill_keeps_the_values_that_were_recorded_since_the_loss(self):
        cluster = self.cluster_with_series_on_store_2()
        now = int(time.time()) * 1000
        with self.loss_after_backup(cluster):
            for metric in ("kept", "filled", "filled"):
                self.record(cluster, metric, 1, now)
        self.record(cluster, "kept", 50, now)
        fill = ("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json")
        cluster.fails(1, "such as kept{}", *fill)
        cluster.fails(1, "in part", *fill)
        self.assertEqual({cell.metric: cell.histogram.sum for cell in cluster.cells()},
                         dict(kept=50, filled=2))

    def test_a_saved_cell_of_plain_values_keeps_a_sample_that_came_after_the_loss(self):
        cluster = self.cluster_with_series_on_store_2()
        hour = (int(time.time()) // 3600 - 2) * 3_600_000
        cluster.scrape({"__name__": "a"}, 1, hour)
        (cell,) = cluster.cells()
        cell.ClearField("histogram")
        cell.values.append(100)
        with self.loss_after_backup(cluster):
            cluster.call("TimeseriesService/Record", collection="metrics", replace=True,
                         cells=[cell])
        cluster.scrape({"__name__": "a"}, 2, hour)
        cluster.run("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json")
        self.assertEqual([one.histogram.sum for one in cluster.cells()], [102])

    def test_a_saved_deletion_takes_no_sample_that_came_after_the_loss(self):
        cluster = self.cluster_with_series_on_store_2()
        hour = (int(time.time()) // 3600 - 2) * 3_600_000
        cluster.scrape({"__name__": "a"}, 1, hour)
        with self.loss_after_backup(cluster):
            cluster.run("metrics", "delete", "a", "--yes")
        cluster.scrape({"__name__": "a"}, 2, hour)
        live = cluster.cells()
        cluster.run("restore", self.backup, "--lost", cluster.directory(1) / "LOST.json")
        self.assertEqual(cluster.cells(), live)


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
