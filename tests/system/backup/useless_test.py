#!/usr/bin/python3
"""A backup that has become useless mends itself, or the doctor says so [T-106]."""

import json
import os

from tests.harness import network
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark, troubles_of
from tests.system.security import cluster as secure


class OpenClusterTest(Test):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self)

    def await_trouble(self, text: str) -> None:
        until(lambda: text in troubles_of(self.cluster.start("doctor")))

    def test_files_that_are_deleted_under_a_running_backup_are_missed(self) -> None:
        self.cluster.set(b"k", os.urandom(1 << 20))
        places = {"--window=7d": self.backup, "--follow": self.folder / "endless"}
        followers = [self.cluster.start("backup", place, flag) for flag, place in places.items()]
        for follower, place in zip(followers, places.values()):
            await_mark(follower, await_mark(follower) + (2500 << 16))
            max(place.iterdir(), key=lambda file: file.stat().st_size).unlink()
        self.await_trouble("endless")
        until(lambda: "a new base" in followers[0].err.read_text())
        await_mark(followers[0], self.cluster.set(b"l"))
        self.cluster.run("restore", self.backup, "--into=copy")
        self.assertEqual(list(self.cluster.rows("copy")), [b"k", b"l"])

    def test_an_empty_mount_point_is_refused_until_the_disk_is_back_or_given_up(self) -> None:
        series = self.folder / "series"
        self.cluster.run("backup", series, "--keep=2")
        follower = self.cluster.start("backup", self.backup, "--window=7d")
        await_mark(follower)
        follower.kill()
        for place, flag in ((series, "--keep=2"), (self.backup, "--window=7d")):
            place.rename(f"{place}.disk")
            self.cluster.fails(4, "mount its disk", "backup", place, flag)
            self.await_trouble(f"{place} holds no backup")
        os.rename(f"{self.backup}.disk", self.backup)
        await_mark(self.cluster.start("backup", self.backup, "--window=7d"), self.cluster.set(b"k"))
        self.cluster.run("backups", "forget", series)
        self.cluster.run("backup", series, "--keep=2")
        until(lambda: not troubles_of(self.cluster.start("doctor")))

    def test_a_backup_that_has_never_worked_is_reported(self) -> None:
        self.cluster.fails(4, "cannot create", "backup", self.backup / "typo", "--keep=7")
        self.await_trouble("cannot create")
        self.cluster.fails(2, "key", "backup", self.backup, "--window=7d", "--key-file=/no/key")
        self.await_trouble("/no/key")
        self.cluster.fails(4, "cannot create", "backup", self.backup / "once")
        self.assertEqual(len(self.cluster.run("backups", "ls")), 2)

    def test_buckets_of_one_name_at_two_servers_are_two_backups(self) -> None:
        for port in (1, 2):
            # The command ends for want of a key, before it asks the server.
            self.ends(self.cluster.start(
                "backup", "s3://backups/shop", "--window=7d",
                before=["env", f"AWS_ENDPOINT_URL_S3=http://127.0.0.1:{port}"]), 2)
        self.assertEqual([one["name"] for one in self.cluster.run("backups", "ls")],
                         ["s3://backups/shop@127.0.0.1:1", "s3://backups/shop@127.0.0.1:2"])

    def test_a_shorter_window_frees_room_before_it_saves_anything(self) -> None:
        follower = self.cluster.start("backup", self.backup, "--window=100s")
        await_mark(follower)
        (oldest,) = self.backup.glob("*-base-*")
        for _ in range(9):
            self.cluster.set(b"k", bytes(1 << 20))
        until(lambda: self.cluster.run("verify-backup", self.backup)["bases"] > 1)
        await_mark(follower, self.cluster.set(b"k") + (1000 << 16))
        follower.terminate()
        self.ends(follower)
        version = self.cluster.set(b"k", os.urandom(400_000))
        shorter = ("backup", self.backup, "--window=1s", "--shorten-window")
        self.ends(self.cluster.start(*shorter, before=["prlimit", "--fsize=60000"]), 4, "make room")
        self.assertFalse(oldest.exists())
        self.cluster.run("verify-backup", self.backup)
        await_mark(self.cluster.start(*shorter), version)


class SecureClusterTest(Test):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = secure.Cluster(1)
        self.addCleanup(self.cluster.close)
        self.cluster.found()

    def start(self, *words: object, folder: object = None):
        return self.spawn(self.cluster.command_line(
            "--certs-dir", folder or self.cluster.root, "--output=json", *words))

    def troubles(self) -> str:
        return troubles_of(self.start("doctor"))

    def test_a_collection_that_no_backup_may_read_is_reported(self) -> None:
        self.cluster.add_user("saver", secure.grant("read", "default"), secure.grant("read", "a*"))
        saver = self.cluster.user_folder("saver")
        await_mark(self.start("backup", self.backup, "--window=7d", folder=saver))
        for name in ("hidden", "accounts"):
            self.cluster.rasputin("collection", "create", name)
        until(lambda: "the collection 'hidden', which" in self.troubles())
        await_mark(self.start("backup", self.folder / "other", "--follow", "--collection=hidden"))
        until(lambda: not self.troubles())
        listed = json.loads(self.cluster.rasputin("backups", "ls", "--output=json", folder=saver))
        self.assertEqual([one["user"] for one in listed], ["saver"])

    def test_lost_rights_are_saved_again_or_reported(self) -> None:
        rights = self.backup / "RIGHTS"
        follower = self.start("backup", self.backup, "--window=7d")
        await_mark(follower)
        rights.unlink()
        follower.terminate()
        self.ends(follower)
        rights.unlink()
        self.start("backup", self.backup, "--window=7d", "--without-rights", "--overdue-after=4s")
        until(lambda: "RIGHTS is missing" in self.troubles())


if __name__ == "__main__":
    network.main()
