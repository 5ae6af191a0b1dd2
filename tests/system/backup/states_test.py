#!/usr/bin/python3
"""Backups of swapped and damaged collections [T-105], and of items with holes [T-104]."""

import contextlib
import json
import os
import signal
import struct

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.programs import RASPUTIND
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark, troubles_of

PIECE = 64 << 10


def with_id(cluster: Cluster, name: str) -> dict:
    found = cluster.call("CollectionService/GetCollection", name=name)[0].collection
    return dict(name=name, id=found.id)


def swap(cluster: Cluster, *names: str) -> None:
    cluster.call("BackupService/SwapCollections",
                 names=["{name}@{id}".format(**with_id(cluster, name)) for name in names])


class SwapTest(Test):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self)
        for name in ("a", "b"):
            self.cluster.run("collection", "create", name)
            self.cluster.set(name.encode(), bytes(500), collection=name)

    def restored(self, place: object, name: str, *flags: object) -> list[bytes]:
        self.cluster.run("restore", place, "--collection", name, "--into=copy", *flags)
        keys = list(self.cluster.rows("copy"))
        self.cluster.run("collection", "drop", "copy", "--yes")
        return keys

    def test_followers_go_on_and_each_restore_point_has_the_data_of_its_names(self) -> None:
        order = dict(key=b"a", collection="a", idempotency_key="order")
        before = self.cluster.call("KvService/Set", **order)[0].version
        named = self.folder / "named"
        followers = [self.cluster.start("backup", self.backup, "--follow"),
                     self.cluster.start("backup", named, "--window=1h", "--collection=a")]
        for follower in followers:
            await_mark(follower, before)
        before = max(map(await_mark, followers))
        for follower in followers:
            await_mark(follower, before)
        swap(self.cluster, "a", "b")
        later = dict(key=b"c", collection="a", idempotency_key="later")
        after = self.cluster.call("KvService/Set", **later)[0].version
        for follower in followers:
            await_mark(follower, after)
            follower.terminate()
            self.ends(follower)
        self.cluster.run("backup", self.folder / "once")
        for place in (self.backup, named):
            self.assertEqual(self.restored(place, "a", "--at", before), [b"a"])
            self.assertEqual(self.restored(place, "a"), [b"b", b"c"])
        for place in (self.backup, self.folder / "once"):
            empty = Cluster(self)
            empty.run("restore", place)
            self.assertEqual(list(empty.rows("b")), [b"a"])
            caller = self.enterContext(contextlib.closing(Caller(empty.endpoints[0])))
            self.assertEqual(empty.call("KvService/Set", **later)[0].version, after)
            self.assertEqual(caller.call("KvService/Set", **order).code, "FAILED_PRECONDITION")

    def test_a_paused_follower_misses_nothing_of_a_swap_and_a_drop(self) -> None:
        follower = self.cluster.start("backup", self.backup, "--follow")
        await_mark(follower)
        follower.send_signal(signal.SIGSTOP)
        swap(self.cluster, "a", "b")
        self.cluster.run("collection", "drop", "b", "--yes")
        follower.send_signal(signal.SIGCONT)
        await_mark(follower, await_mark(follower, self.cluster.set(b"c", collection="a")) + 1)
        empty = Cluster(self)
        self.assertEqual(empty.run("restore", self.backup)["collections"], ["a", "default"])
        self.assertEqual(list(empty.rows("a")), [b"b", b"c"])

    def test_a_first_copy_begins_anew(self) -> None:
        slow = self.cluster.start("backup", self.backup, "--bytes-per-second=300")
        until(lambda: self.cluster.call("CollectionService/ListHolds", name="a")[0].holds)
        swap(self.cluster, "a", "b")
        self.ends(slow, 0, "begins anew")
        self.assertEqual(self.restored(self.backup, "a"), [b"b"])


class LossTest(Test):
    def fill(self, cluster: Cluster) -> None:
        """Gives each collection three ranges, of which the second has a part of an item."""
        cluster.run("collection", "create", "files", "--type=object")
        cluster.run("collection", "create", "events", "--type=log")
        film = dict(collection="files", name=b"film")
        film["upload_id"] = cluster.call("ObjectService/BeginUpload", **film)[0].upload_id
        for number in range(3):
            cluster.call("ObjectService/PutPiece", **film, offset=number * PIECE,
                         data=os.urandom(PIECE))
        cluster.call("ObjectService/Publish", **film, size=3 * PIECE)
        cluster.call("ObjectService/Put", collection="files", name=b"whole", data=b"bytes")
        for number in range(9):
            cluster.call("LogService/Append", collection="events", stream=b"s",
                         records=[dict(value=b"%d" % number)])
            if number in (1, 6):
                cluster.call("ClusterService/SplitRange", collection="events",
                             split_key=b"s\0\1" + struct.pack(">HQ", 0, number + 1))
        for number in (1, 2):
            cluster.call("ClusterService/SplitRange", collection="files", split_key=(
                b"film\0\1\3" + struct.pack(">QQ", film["upload_id"], number * PIECE)))

    def lose_the_middles(self, cluster: Cluster) -> None:
        caller = self.enterContext(contextlib.closing(Caller(cluster.endpoints[0])))
        survivor = caller.ok("ClusterService/GetStatus").store_id
        for name in ("files", "events"):
            middle = cluster.call("DirectoryService/ListRanges", collection=name)[0].routes[1]
            cluster.run("range", "replicas", middle.range.range_id, "remove", survivor)
        kept = len(cluster.call("DirectoryService/ListRanges")[0].routes) - 2
        until(lambda: cluster.nodes.metrics(0).get("rasputin_replicas") == kept)
        for node in range(3):
            cluster.stop(node)
        self.ends(self.spawn([RASPUTIND, "recover", "lost-majority", cluster.storage(0),
                              "--lost-stores=" + ",".join("123".replace(str(survivor), "")),
                              "--accept-loss-of-acknowledged-writes"]))
        cluster.restart(0)
        for name in ("files", "events"):
            until(lambda: cluster.call("CollectionService/GetCollection",
                                       name=name)[0].collection.HasField("loss"))

    def test_neither_a_damaged_collection_nor_a_hole_passes_for_saved(self) -> None:
        cluster = Cluster(self, 3, [f"--object-piece-bytes={PIECE}", "--placement=false"])
        self.fill(cluster)
        series = ("backup", self.folder / "series", "--keep=1")
        cluster.run(*series)
        window = ("backup", self.backup, "--window=1s", "--collection=files")
        follower = cluster.start(*window)
        await_mark(follower)
        self.lose_the_middles(cluster)
        self.ends(follower, 4, "cannot be continued")
        cluster.fails(4, "cannot be continued", *window)
        cluster.fails(1, "is damaged", *series)
        whole, partial = sorted(series[1].iterdir())
        cluster.fails(1, "is damaged", "verify-backup", partial)

        # These calls leave the holes, as a recovery of an earlier release has done.
        for name in ("files", "events"):
            cluster.call("BackupService/AcceptLoss", **with_id(cluster, name))
            cluster.call("BackupService/OpenCollections",
                         names=["{name}@{id}".format(**with_id(cluster, name))])
        until(lambda: cluster.start("object", "ls", "--collection=files").wait() == 0)
        holes = cluster.start(*series)
        self.ends(holes, 1, "the object 'film' in 'files' lacks")
        self.assertIn("between the offsets 2 and 6", str(json.loads(holes.out.read_text())))
        until(lambda: "broken items" in troubles_of(cluster.start("doctor")))
        self.assertTrue(whole.exists())
        empty = Cluster(self)
        restore = empty.start("restore", max(series[1].iterdir()))
        self.ends(restore, 1, "'film' in 'files' lacks")
        self.assertIn("records before offset 7 are NOT RESTORED", restore.err.read_text())
        self.assertEqual([one.name for one in
                          empty.call("ObjectService/List", collection="files")[0].objects],
                         [b"whole"])
        pages = empty.call("LogService/Read", collection="events", stream=b"s")
        self.assertEqual([record.value for page in pages for batch in page.batches
                          for record in batch.records], [b"7", b"8"])

        # A window keeps the whole items of a name that has got the broken ones.
        cluster.run("collection", "create", "sound", "--type=object")
        cluster.call("ObjectService/Put", collection="sound", name=b"film", data=b"whole")
        follower = cluster.start("backup", self.folder / "w", "--window=1s", "--collection=sound")
        await_mark(follower)
        swap(cluster, "sound", "files")
        until(lambda: "have broken since the last one" in follower.err.read_text())
        follower.terminate()
        follower.wait()
        swap(cluster, "sound", "files")

        # A follower sees that the items are mended.
        follower = cluster.start("backup", self.folder / "new", "--follow")
        await_mark(follower)
        cluster.call("ObjectService/Delete", collection="files", name=b"film")
        cluster.call("LogService/Trim", collection="events", stream=b"s", before=7)
        follower.terminate()
        self.ends(follower)
        Cluster(self).run("restore", self.folder / "new")


if __name__ == "__main__":
    network.main()
