#!/usr/bin/python3
"""Clients, backups and other restores meet a restore that has not ended."""

import os
import signal

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark

STREAM = dict(stream=b"s")
CELL = dict(metric="m", values=[1])
CALLS = {
    "KV": [("KvService/Get", dict(key=b"k")), ("KvService/Set", dict(key=b"k")),
           ("KvService/Scan", {}), ("ChangeService/Subscribe", {})],
    "LOG": [("LogService/Append", dict(records=[{}], **STREAM)), ("LogService/Read", STREAM)],
    "OBJECT": [("ObjectService/Put", dict(name=b"n")), ("ObjectService/List", {})],
    "TIMESERIES": [("TimeseriesService/Record", dict(cells=[CELL])),
                   ("TimeseriesService/Scan", {})],
    "ETCD": [("KeyspaceService/Describe", {})],
}


class ClosedTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)
        self.caller = Caller(self.cluster.endpoints[0])
        self.addCleanup(self.caller.close)

    def close(self, name, kind="KV", **fields):
        return self.cluster.call("BackupService/CreateClosedCollection", name=name, token=7,
                                 type="COLLECTION_TYPE_" + kind, **fields)[0].collection.id

    def revision(self):
        return self.cluster.call("KeyspaceService/Describe", collection="k")[0].revision

    def test_all_types_tell_clients_to_try_again_until_they_are_opened(self):
        for kind, calls in CALLS.items():
            name = kind.ljust(128, "x")
            number = self.close(name, kind)
            for rpc, fields in calls:
                answer = self.caller.call(rpc, collection=name, **fields)
                self.assertEqual(answer.code, "UNAVAILABLE", f"{rpc}: {answer}")
                self.cluster.call(rpc, collection=f"{name}@{number}", **fields)
            self.cluster.run("collection", "open", name, "--yes")
            for rpc, fields in calls:
                self.caller.ok(rpc, collection=name, **fields)

    def test_a_repeat_shuts_out_its_predecessor(self):
        self.cluster.set(b"saved")
        self.cluster.run("backup", self.backup)
        first = f"copy@{self.close('copy')}"
        self.cluster.set(b"half", collection=first)
        self.cluster.run("restore", self.backup, "--into=copy")
        late = self.caller.call("KvService/Set", collection=first, key=b"k")
        self.assertNotEqual(late.code, "OK")
        self.assertNotEqual(self.caller.call("BackupService/OpenCollections", names=[first]).code,
                            "OK")
        self.assertEqual(list(self.cluster.rows("copy")), [b"saved"])

    def fill_orders(self, *flags):
        self.cluster.run("collection", "create", "orders", *flags)
        for number in range(40):
            self.cluster.set(b"%d" % number, os.urandom(500_000), collection="orders")

    def test_an_update_during_a_restore_wins_over_the_saved_option(self):
        self.fill_orders("--history=1h", f"--quota-bytes={1 << 30}")
        self.cluster.run("backup", self.backup, "--collection=orders")
        restore = self.cluster.start("--timeout=60s", "restore", self.backup, "--into=copy")
        until(lambda: self.caller.call("CollectionService/GetCollection", name="copy").code == "OK")
        restore.send_signal(signal.SIGSTOP)
        self.cluster.run("collection", "update", "copy", "--history=2h")
        restore.send_signal(signal.SIGCONT)
        self.ends(restore)
        options = self.caller.ok("CollectionService/GetCollection", name="copy").collection.options
        self.assertEqual((options.history_retention_ms, options.quota_bytes), (7_200_000, 1 << 30))

    def test_an_update_that_the_running_restore_would_undo_is_refused(self):
        running = dict(restore_note="restoring l of backup 1 at 2")
        self.close("l", "LOG", options=running)
        self.close("t", "TIMESERIES", options=running)
        for words in (["l", "--retention=0"], ["l", "--retention-bytes=0"],
                      ["t", "--levels=10s:0:1,5m:0:2,1h:0:4"]):
            self.cluster.fails(4, "--without-retention", "collection", "update", *words)
        self.cluster.run("collection", "update", "l", "--retention=1h", "--yes")
        self.cluster.run("collection", "open", "l", "--yes")
        self.cluster.run("collection", "update", "l", "--retention=0")

    def test_a_backup_fails_if_a_named_collection_is_dropped_meanwhile(self):
        self.fill_orders()
        nightly = ("backup", self.backup, "--keep=1", "--collection=default,orders")
        self.cluster.run(*nightly)
        (old,) = self.backup.iterdir()
        backup = self.cluster.start(*nightly, "--bytes-per-second=1000000")
        until(lambda: len(list(self.backup.glob("*/*-base-*"))) > len(list(old.glob("*-base-*"))))
        self.cluster.run("collection", "drop", "orders", "--yes")
        self.ends(backup, 4, "was dropped meanwhile")
        self.cluster.run("verify-backup", old)

    def test_a_seal_on_data_is_named_and_lifted_by_the_repeat(self):
        self.cluster.set(b"k")
        self.cluster.run("backup", self.backup)
        self.cluster.call("BackupService/SealCollection", name="default", id=2)
        self.cluster.run("range", "split", "m")
        self.assertNotEqual(self.caller.call("KvService/Set", 0.5, key=b"z").code, "OK")
        self.assertTrue(self.cluster.unfinished_restores())
        self.cluster.fails(4, "is not empty", "restore", self.backup)
        self.cluster.set(b"y")
        self.assertEqual(self.cluster.unfinished_restores(), [])

    def test_default_is_replaced_after_an_unclosed_restore_only_by_a_swap(self):
        self.cluster.set(b"saved")
        self.cluster.run("backup", self.backup)
        self.cluster.set(b"!rasputin-restore-unfinished", b"restoring default of backup 1 at 1")
        self.cluster.fails(4, "clients may have written", "restore", self.backup)
        self.cluster.run("restore", self.backup, "--into=copy")
        self.cluster.run("collection", "swap", "default", "copy", "--yes")
        self.cluster.restart(0)
        self.assertEqual(list(self.cluster.rows()), [b"saved"])
        self.cluster.fails(4, "cannot be dropped", "collection", "drop", "default", "--yes")

    def test_backups_name_a_closed_collection_and_keep_its_last_copy(self):
        self.cluster.run("collection", "create", "orders")
        self.cluster.set(b"k", collection="orders")
        self.cluster.run("backup", self.backup, "--keep=1")
        self.cluster.run("collection", "drop", "orders", "--yes")
        self.close("orders")
        follower = self.cluster.start("backup", self.folder / "followed", "--follow")
        await_mark(follower)
        self.assertIn("'orders' is not saved while it is closed", follower.err.read_text())
        for _ in range(2):
            self.cluster.fails(0, "last copy", "backup", self.backup, "--keep=1")
        old, new = sorted(self.backup.iterdir())
        self.cluster.fails(1, "'orders' is not restored", "restore", new, "--dry-run")
        self.cluster.fails(1, "is not saved", "backup", self.folder / "named",
                           "--collection=default,orders")
        await_mark(follower, await_mark(follower) + 1)
        self.cluster.fails(1, "'orders' is not restored", "restore", self.folder / "followed",
                           "--dry-run")
        self.cluster.run("restore", old, "--collection=orders")
        await_mark(follower, self.cluster.set(b"l", collection="orders"))
        self.cluster.run("restore", self.folder / "followed", "--collection=orders", "--into=copy")
        self.assertEqual(list(self.cluster.rows("copy")), [b"k", b"l"])

    def test_a_window_stands_still_for_the_last_copy_of_a_closed_collection(self):
        self.cluster.run("collection", "create", "orders")
        follower = self.cluster.start("backup", self.backup, "--window=3s")
        await_mark(follower)
        saved = await_mark(follower, self.cluster.set(b"k", collection="orders"))
        old = self.cluster.call("CollectionService/GetCollection", name="orders")[0].collection
        self.cluster.call("BackupService/SealCollection", name="orders", id=old.id)
        self.close("orders", replaces=old.id, seal=1)
        await_mark(follower, saved + (10_000 << 16))
        self.assertIn("may be its last copy", follower.err.read_text())
        self.cluster.run("restore", self.backup, "--collection=orders", "--at", saved)
        self.assertEqual(list(self.cluster.rows("orders")), [b"k"])

    def test_the_history_of_an_emptied_collection_is_not_replaced(self):
        self.cluster.run("collection", "update", "default", "--history=7d")
        self.cluster.run("backup", self.backup)
        self.cluster.run("collection", "create", "unused", "--history=7d")
        self.cluster.run("restore", self.backup, "--into=unused")
        self.cluster.set(b"k")
        self.cluster.run("kv", "del", "k")
        self.cluster.fails(4, "its history has writes", "restore", self.backup)
        self.cluster.run("collection", "update", "default", "--history=0", "--yes")
        self.cluster.run("restore", self.backup)

    def test_a_collection_that_never_got_its_replicas_can_be_opened(self):
        answer = self.caller.call("BackupService/CreateClosedCollection", name="far", token=7,
                                  type="COLLECTION_TYPE_KV",
                                  options=dict(placement=dict(required_labels=dict(zone="moon"))))
        self.assertEqual(answer.code, "FAILED_PRECONDITION")
        self.cluster.run("collection", "open", "far", "--yes")
        self.cluster.set(b"k", collection="far")

    def test_no_way_back_lowers_a_revision(self):
        file = self.folder / "etcd.db"
        self.cluster.run("collection", "create", "k", "--type=etcd")
        self.cluster.run("backup", self.backup, "--collection=k")
        self.cluster.run("etcd", "export", "k", file)
        restore, load = ["restore", self.backup], ["etcd", "import", "k", file]
        revisions = []
        for words in (restore, load, [*restore, f"--revision-min={10**14}"], load, restore):
            self.cluster.run("collection", "drop", "k", "--yes")
            self.cluster.fails(0, "14 digits" if len(revisions) > 1 else "", *words)
            revisions.append(self.revision())
        self.assertEqual(revisions, sorted(set(revisions)))
        self.assertLess(revisions[1], 10**14)
        self.cluster.fails(0, "--etcd-tls=copy=", *restore, "--into=copy", "--dry-run")

    def test_held_records_do_not_count_against_the_quota(self):
        def append(size):
            return self.caller.call("LogService/Append", collection="jobs", **STREAM,
                                    records=[dict(value=os.urandom(size))]).code

        self.cluster.run("collection", "create", "jobs", "--type=log", "--history=1h",
                         "--quota-bytes=100KiB")
        self.assertEqual(append(500_000), "OK")
        until(lambda: append(1) == "RESOURCE_EXHAUSTED")
        self.cluster.call("LogService/Trim", collection="jobs", before=1, **STREAM)
        until(lambda: append(1) == "OK")

    def test_a_restore_has_what_was_trimmed_later_and_refuses_a_smaller_limit(self):
        self.cluster.run("collection", "create", "jobs", "--type=log")
        self.cluster.run("backup", self.backup, "--collection=jobs")
        for _ in range(50):
            (last,) = self.cluster.call("LogService/Append", collection="jobs", **STREAM,
                                        records=[dict(value=os.urandom(1000))])
        self.cluster.call("LogService/Trim", collection="jobs", before=50, **STREAM)
        self.cluster.run("collection", "update", "jobs", "--retention-bytes=10KiB", "--yes")
        self.cluster.restart(0)
        until(lambda: self.cluster.nodes.http(0, "readyz")[0] == 200)
        await_mark(self.cluster.start("backup", self.backup, "--collection=jobs", "--follow"),
                   last.version)
        restore = ("restore", self.backup, "--into=copy", "--at", last.version)
        self.cluster.run("collection", "create", "copy", "--type=log", "--retention-bytes=10KiB")
        self.cluster.fails(4, "exceed its --retention-bytes", *restore, "--without-options")
        self.cluster.run(*restore)
        pages = self.cluster.call("LogService/Read", collection="copy", **STREAM)
        batches = [batch for page in pages for batch in page.batches]
        self.assertEqual((len(batches), len({batch.version for batch in batches})), (50, 1))


if __name__ == "__main__":
    network.main()
