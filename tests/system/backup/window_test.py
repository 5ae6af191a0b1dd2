#!/usr/bin/python3
"""A backup that runs for ever: its window, its key, pauses, laggards and changing tenants."""

import concurrent.futures
import json
import os
import signal
import time

from tests.harness import network
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark, marks_of
from tests.system.security import cluster as secure

KV = 1


class WindowTest(Test):
    def follow(self, cluster, *flags):
        follower = cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms",
                                 "--timeout=60s", *flags)
        await_mark(follower)
        return follower

    def stop(self, follower):
        follower.terminate()
        self.ends(follower)

    def first_mark(self):
        process = self.spawn([RASPUTIN, "verify-backup", self.backup, "--output=json"])
        self.ends(process)
        return int(json.loads(process.out.read_text())["first_mark"])

    def test_old_files_go_unless_a_reader_needs_them_and_the_window_stays_exact(self):
        cluster = Cluster(self)
        history = []

        def write():
            number = len(history)
            history.append(cluster.call("TxnService/Commit", operations=[
                dict(set=dict(key=b"%d" % number, value=bytes(20_000))),
                dict(delete=dict(key=b"%d" % (number - 1)))])[0].version)

        write()
        self.stop(self.follow(cluster))
        first = self.first_mark()
        (base,) = self.backup.glob("*-base-*")
        reader = self.backup / f"{first}-reader-0-{2 * first}-{'0' * 20}.0"
        foreign = self.backup / "1-base-notes.txt"
        for file in (reader, foreign):
            file.touch()
        follower = self.follow(cluster, "--window=1s", "--shorten-window")
        for _ in range(2):
            before = self.first_mark()
            until(lambda: write() or self.first_mark() > before, follower.err.read_text)
        self.assertTrue(base.exists())
        reader.unlink()
        until(lambda: write() or not base.exists(), follower.err.read_text)
        self.stop(follower)
        self.assertTrue(foreign.exists())

        saved = cluster.run("verify-backup", self.backup)
        first, last = int(saved["first_mark"]), int(saved["last_mark"])
        self.assertGreaterEqual(last - first, 1000 << 16)
        for step in range(7):
            at = first + (last - first) * step // 6
            restored = cluster.run("restore", self.backup, "--at", at, "--into", f"at{step}")
            number = sum(version <= int(restored["mark"]) for version in history) - 1
            self.assertEqual(list(cluster.rows(f"at{step}")), [b"%d" % number])
        cluster.fails(4, "does not reach", "restore", self.backup, "--at", history[1])

    def test_tenants_come_and_go_during_the_copy_and_between_two_marks(self):
        cluster = Cluster(self)
        cluster.run("collection", "create", "doomed")
        cluster.set(b"k", bytes(2000), collection="doomed")
        follower = cluster.start("backup", self.backup, "--follow", "--bytes-per-second=1000",
                                 "--timeout=60s")
        until(lambda: cluster.call("BackupService/ListBackups")[0].backups)
        cluster.run("collection", "drop", "doomed", "--yes")
        await_mark(follower)
        follower.send_signal(signal.SIGSTOP)
        cluster.run("collection", "create", "tenant")
        versions = {value: cluster.set(b"k", value, collection="tenant") for value in (b"a", b"b")}
        follower.send_signal(signal.SIGCONT)
        self.stop(follower)
        for value, version in versions.items():
            cluster.run("restore", self.backup, "--collection=tenant", "--at", version,
                        "--into", value.decode())
            self.assertEqual(cluster.rows(value.decode()), {b"k": value})

    def test_a_wrong_key_is_named_and_changes_nothing(self):
        cluster = Cluster(self)
        secret = os.urandom(500)
        cluster.set(b"k", secret)
        key, other = self.folder / "key", self.folder / "other"
        for file in (key, other):
            file.write_text(os.urandom(32).hex() + "\n")
        cluster.run("backup", self.backup, "--key-file", key)
        cluster.run("backup", self.folder / "plain")
        files = {file: file.read_bytes() for file in self.backup.iterdir()}
        self.assertNotIn(secret, b"".join(files.values()))
        for command in (["verify-backup"], ["restore"], ["backup", "--window=1s"]):
            cluster.fails(4, "the key is wrong", *command, self.backup, "--key-file", other)
            cluster.fails(4, "is encrypted", *command, self.backup)
            cluster.fails(4, "is not encrypted", *command, self.folder / "plain", "--key-file", key)
            cluster.fails(2, "key file", *command, self.backup, "--key-file=")
        self.assertEqual({file: file.read_bytes() for file in self.backup.iterdir()}, files)
        cluster.run("restore", self.backup, "--key-file", key, "--into=copy")
        self.assertEqual(cluster.rows("copy"), {b"k": secret})

    def test_after_a_long_pause_there_is_a_gap_and_the_backup_goes_on(self):
        cluster = Cluster(self, flags=["--subscription-hold-seconds=2"])
        cluster.set(b"old")
        follower = self.follow(cluster, "--window=1h", "--hold=2s")
        self.stop(follower)
        mark = marks_of(follower)[-1]
        cluster.call("KvService/Delete", key=b"old")
        until(lambda: cluster.set(b"new") and time.sleep(0.2)
              or cluster.start("kv", "get", "old", "--at", mark).wait() != 0)
        unsaved = cluster.set(b"new")
        follower = self.follow(cluster, "--window=1h")
        await_mark(follower, cluster.set(b"new"))
        self.assertIn("copied anew", follower.err.read_text())
        self.stop(follower)
        cluster.fails(4, "had paused", "restore", self.backup, "--into=gap", "--at", unsaved)
        for name, flags in (("old", ["--at", mark]), ("new", [])):
            cluster.run("restore", self.backup, "--into", name, *flags)
            self.assertEqual(list(cluster.rows(name)), [name.encode()])

    def test_a_lost_base_is_replaced(self):
        cluster = Cluster(self)
        cluster.set(b"k")
        cluster.run("backup", self.backup)
        next(self.backup.glob("*-base-*")).unlink()
        cluster.fails(1, "is missing", "backup", self.backup, "--follow")
        await_mark(self.follow(cluster, "--window=1h"), cluster.set(b"l"))
        cluster.run("restore", self.backup, "--into=copy")
        self.assertEqual(list(cluster.rows("copy")), [b"k", b"l"])

    def test_a_changed_file_of_a_large_collection_is_noticed_and_replaced(self):
        cluster = Cluster(self)
        cluster.set(b"k", os.urandom(1 << 20))
        cluster.run("backup", self.backup)
        max(self.backup.iterdir(), key=lambda file: file.stat().st_size).write_bytes(b"changed")
        follower = self.follow(cluster, "--window=1h")
        until(lambda: "was changed" in follower.err.read_text())
        await_mark(follower, cluster.set(b"l"))
        cluster.run("restore", self.backup, "--into=copy")
        self.assertEqual(list(cluster.rows("copy")), [b"k", b"l"])
        cluster.fails(1, "is sound", "verify-backup", self.backup)

    def test_a_new_collection_stays_held_while_the_follower_is_busy(self):
        cluster = Cluster(self, flags=["--subscription-hold-seconds=3"])
        cluster.set(b"k", bytes(1000))
        follower = cluster.start("backup", self.backup, "--follow", "--bytes-per-second=100",
                                 "--hold=5s")
        until(lambda: cluster.call("BackupService/ListBackups")[0].backups)
        time.sleep(1)
        cluster.run("collection", "create", "tenant")
        version = cluster.set(b"k", b"first", collection="tenant")
        until(lambda: cluster.set(b"k", collection="tenant") and marks_of(follower))
        self.stop(follower)
        cluster.run("restore", self.backup, "--collection=tenant", "--into=copy", "--at", version)
        self.assertEqual(cluster.rows("copy"), {b"k": b"first"})

    def test_a_lost_right_to_one_tenant_does_not_stop_the_others(self):
        self.lose_a_tenant()

    def test_a_tenant_that_is_seen_but_not_read_does_not_stop_the_others(self):
        self.lose_a_tenant(secure.grant("manage", "*"))

    def lose_a_tenant(self, *grants):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        cluster.rasputin("collection", "create", "tenant")
        cluster.add_user("saver", secure.grant("read", "default"), secure.grant("read", "tenant"),
                         *grants)
        follower = self.spawn([RASPUTIN, "--endpoints", cluster.endpoints(), "--certs-dir",
                               cluster.user_folder("saver"), "--output=json", "backup",
                               self.backup, "--window=1s", "--overdue-after=1s"])
        await_mark(follower)
        root = cluster.caller()
        cluster.rasputin("role", "update", "saver", "--remove=read:tenant", "--wait")
        await_mark(follower, root.ok("KvService/Set", collection="tenant", key=b"k").version)
        self.assertIn("'tenant' is not saved any more", follower.err.read_text())
        lost = marks_of(follower)[-1]
        await_mark(follower, lost + (4000 << 16))
        self.assertLess(self.first_mark(), lost)
        self.assertIn("tenant", root.ok("BackupService/ListBackups").backups[0].problem)
        cluster.rasputin("role", "update", "saver", "--allow=read:tenant", "--wait")
        until(lambda: not root.ok("BackupService/ListBackups").backups[0].problem)
        self.stop(follower)
        cluster.rasputin("restore", self.backup, "--collection=tenant", "--into=copy")
        self.assertTrue(root.ok("KvService/Get", collection="copy", key=b"k").found)

    def test_keep_renames_a_folder_before_it_removes_files_so_that_no_rival_can_name_it(self):
        for name in ("unfinished-backup-2", "half-deleted-backup-7", "half-deleted-backup-mine"):
            (self.backup / name).mkdir(parents=True)
            (self.backup / name / "file").touch()
        unfinished = os.open(self.backup / "unfinished-backup-2", os.O_RDONLY)
        self.addCleanup(os.close, unfinished)
        Cluster(self).run("backup", self.backup, "--keep=1")
        self.assertRegex(os.readlink(f"/proc/self/fd/{unfinished}"), r"half-deleted-backup-\d+")
        self.assertEqual(sorted(os.listdir(self.backup))[1:], ["half-deleted-backup-mine"])

    def test_keep_removes_what_a_killed_run_has_left(self):
        cluster = Cluster(self)
        cluster.set(b"k", bytes(1000))
        slow = cluster.start("backup", self.backup, "--keep=1", "--bytes-per-second=1")
        until(lambda: any(self.backup.glob("*/0-commit-*")))
        slow.kill()
        slow.wait()
        cluster.run("backup", self.backup, "--keep=1")
        self.assertEqual(len(os.listdir(self.backup)), 1)

    def test_a_follower_reports_that_it_may_not_save_the_users_of_a_keyspace(self):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        root = cluster.caller()
        cluster.rasputin("collection", "create", "space", "--type=etcd")
        users = dict(enabled=True, users=[b"\x0a\x04root\x1a\x04root"])  # Its name and its role.
        for step in (dict(begin=True), dict(users=users), dict(end_revision=5)):
            root.ok("KeyspaceService/Load", collection="space", **step)
        cluster.add_user("saver", secure.grant("read", "space"))
        folder = cluster.user_folder("saver")
        for flags, expected in (([], True), (["--without-rights"], False)):
            follower = self.spawn([
                RASPUTIN, "backup", self.backup, "--collection=space", "--window=1h",
                "--mark-interval=50ms", "--overdue-after=1s", "--output=json", *flags,
                "--endpoints", cluster.endpoints(), "--certs-dir", folder])
            await_mark(follower, await_mark(follower) + (500 << 16))
            until(lambda: expected == ("keyspace 'space'" in root.ok(
                "BackupService/ListBackups").backups[0].problem))
            self.stop(follower)

    def test_a_run_by_hand_keeps_the_time_after_which_a_series_is_overdue(self):
        cluster = Cluster(self)
        for flags, ms in ((["--overdue-after=1m"], 60000), ([], 60000), (["--overdue-after=0"], 0)):
            cluster.run("backup", self.backup, "--keep=1", *flags)
            (listed,) = cluster.call("BackupService/ListBackups")[0].backups
            self.assertEqual(listed.overdue_after_ms, ms)

    def test_a_collection_that_takes_long_holds_up_no_other(self):
        cluster = Cluster(self)
        cluster.run("backup", self.backup)
        cluster.run("collection", "create", "slow")
        cluster.set(b"k", bytes(1000), collection="slow")
        follower = self.follow(cluster, "--bytes-per-second=1")
        version = cluster.set(b"k")
        until(lambda: int(cluster.run("verify-backup", self.backup)["collections"][0]["last_mark"])
              >= version and "still copying 'slow'" in follower.err.read_text())
        follower.kill()
        self.assertLess(marks_of(follower)[-1], version)
        empty = Cluster(self)
        empty.run("restore", self.backup, "--collection=default", "--into=copy")
        self.assertEqual(list(empty.rows("copy")), [b"k"])
        partial = empty.start("restore", self.backup, "--at", version)
        self.ends(partial, 1, "'slow' is not restored")
        self.assertEqual(json.loads(partial.out.read_text())["behind"], ["slow"])
        self.stop(self.follow(cluster))
        empty.run("restore", self.backup, "--collection=slow")
        self.assertEqual(list(empty.rows("slow")), [b"k"])

    def test_a_shorter_window_warns_and_keeps_the_old_restore_points(self):
        cluster = Cluster(self)
        self.stop(self.follow(cluster, "--window=180d"))
        first = self.first_mark()
        follower = self.follow(cluster, "--window=1s", "--overdue-after=1s")
        await_mark(follower, cluster.set(b"k") + (3000 << 16))
        until(lambda: "shorter" in cluster.call("BackupService/ListBackups")[0].backups[0].problem)
        self.assertIn("--shorten-window", follower.err.read_text())
        self.assertEqual(self.first_mark(), first)

    def test_more_collections_than_a_list_a_snapshot_or_a_commit_can_have(self):
        cluster = Cluster(self)
        names = [f"c{number}" for number in range(1100)]

        def for_all(step, chosen):
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                return list(pool.map(step, chosen))

        for_all(lambda name: cluster.call("CollectionService/CreateCollection", name=name, type=KV),
                names)
        follower = self.follow(cluster)
        mark = max(for_all(lambda name: cluster.set(name.encode(), collection=name), names))
        await_mark(follower, mark)
        for_all(lambda name: cluster.call("CollectionService/DropCollection", name=name),
                names[:600])
        self.stop(follower)
        self.assertTrue(any(self.backup.glob("*-retired-*")))
        empty = Cluster(self)
        empty.run("restore", self.backup, "--at", mark)
        self.assertEqual(for_all(empty.rows, names), [{name.encode(): b"v"} for name in names])


if __name__ == "__main__":
    network.main()
