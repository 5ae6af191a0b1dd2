#!/usr/bin/python3
"""Accepts the loss of ranges with `collection open`, after which all else works again [R-37]."""

import json
import os
import struct
import time
from typing import Any

from tests.harness import network
from tests.harness.callers import PASSING
from tests.harness.waiting import until
from tests.system.backup import harness
from tests.system.backup.lost_test import PIECE, Cluster, offset_key


def piece_key(name: bytes, upload: int, offset: int) -> bytes:
    return name + b"\0\1\3" + struct.pack(">QQ", upload, offset)


def problems_of(cluster: Cluster) -> set[str]:
    answer = cluster.nodes.cli("doctor", "--output=json", endpoints=cluster.endpoints[0])
    ids = {one["id"] for one in json.loads(answer.stdout)["problems"]}
    return {one for one in ids if one.startswith(("collection-", "restore-"))}


class OpenTest(harness.Test):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self, 2)
        self.cluster.use_only([1])

    def lose(self, *names: str) -> None:
        self.cluster.lose_store_2()
        until(lambda: all(self.cluster.collection(name).HasField("loss") for name in names))

    def open(self, name: str) -> Any:
        return self.cluster.run("collection", "open", name, "--yes")

    def upload(self, name: bytes) -> int:
        """Writes an object of three pieces, and returns the id of its upload."""
        target = dict(collection="files", name=name)
        upload = self.cluster.call("ObjectService/BeginUpload", **target)[0].upload_id
        for piece in range(3):
            self.cluster.call("ObjectService/PutPiece", upload_id=upload, offset=piece * PIECE,
                              data=os.urandom(PIECE), **target)
        self.cluster.call("ObjectService/Publish", upload_id=upload, size=3 * PIECE, **target)
        return upload

    def prepare_objects(self) -> None:
        """The lost keys behind `sound` hold none of its pieces."""
        uploads = {name: self.upload(name) for name in (b"hollow", b"sound", b"torn")}
        self.cluster.split_for_loss("files", [
            piece_key(b"hollow", 0, 0), b"i", piece_key(b"sound", uploads[b"sound"] + 1, 0), b"t",
            piece_key(b"torn", uploads[b"torn"], PIECE),
            piece_key(b"torn", uploads[b"torn"], 2 * PIECE)], [1, 3, 5])

    def prepare_logs(self) -> None:
        """The group `other` has no baseline in the partition that loses its end."""
        for stream in (b"gap", b"tail", b"whole"):
            for value in (b"0", b"1", b"2", b"3"):
                self.cluster.append(stream, value)
        for stream, partition, group, offset in ((b"gap", 0, "slow", 1), (b"gap", 0, "fast", 3),
                                                 (b"tail", 1, "other", 0)):
            self.cluster.call("LogService/SetPosition", collection="events", stream=stream,
                              partition=partition, group=group, next_offset=offset)
        self.cluster.split_for_loss("events", [
            offset_key(b"gap", 1), offset_key(b"gap", 3), offset_key(b"tail", 2),
            b"tail\0\1" + struct.pack(">HQ", 1, 0)], [1, 3])

    def assert_logs_go_on(self) -> None:
        cluster = self.cluster
        self.assertEqual(cluster.records(b"gap", from_group="fast"), [b"3"])
        self.assertEqual(len(cluster.records(b"whole")), 4)
        self.assertEqual(cluster.append(b"tail", b"new"), 2)
        self.assertEqual(cluster.records(b"tail", from_group="other"), [b"0", b"1", b"new"])
        answer = until(lambda: (one := cluster.caller(1).call(
            "LogService/Read", collection="events", stream=b"gap", from_group="slow"))
            and one.code not in PASSING and one)
        self.assertEqual(answer.code, "OUT_OF_RANGE")

    def assert_series_go_on(self, now_ms: int) -> None:
        """A series gets its first sample directly, and the later ones through the journal."""
        for step in (3, 4, 5):
            for metric in ("early", "late"):
                self.cluster.scrape({"__name__": metric}, step, now_ms)
        counts = {cell.metric: cell.histogram.count for cell in self.cluster.cells()}
        self.assertEqual(counts["late"], 3)
        self.assertGreater(counts["early"], 3)

    def test_broken_items_are_named_and_removed_and_a_backup_succeeds(self) -> None:
        cluster, now_ms = self.cluster, int(time.time()) * 1000
        for name, *flags in (["users"], ["events", "--type=log", "--partitions=2"],
                             ["files", "--type=object"], ["metrics", "--type=timeseries"]):
            cluster.run("collection", "create", name, *flags)
        for key in (b"a", b"m", b"z"):
            cluster.set(key, collection="users")
        for step in (0, 1, 2):
            for metric in ("early", "late"):
                cluster.scrape({"__name__": metric}, step, now_ms)
        cluster.split_for_loss("users", [b"m", b"n"], [1])
        cluster.split_for_loss("metrics", [b"late"], [1])
        self.prepare_objects()
        self.prepare_logs()
        cluster.run("backup", self.folder / "before", "--collection=users")
        self.lose("users", "events", "files", "metrics")
        until(lambda: problems_of(cluster) == {"collection-damaged"})

        for name, words in (("users", "from the key 'm' up to the key 'n'"),
                            ("users", "covers users"), ("files", "'torn' lacks"),
                            ("events", "trims the offsets 0 to 2"),
                            ("metrics", "`restore --lost` is no longer possible")):
            cluster.fails(2, words, "collection", "open", name)
        cluster.fails(2, "all that has survived its loss (about", "collection", "drop", "users")
        self.assertFalse(cluster.run("collection", "describe", "users")["loss"]["accepted"])
        # This is what a command leaves behind that was killed after its first step.
        cluster.call("BackupService/AcceptLoss", name="files", id=cluster.collection("files").id)
        self.assertEqual([one["name"] for one in self.open("files")["removed_objects"]],
                         ["hollow", "torn"])
        self.assertEqual([(one["stream"], one["oldest_offset"], one["end_lost"])
                          for one in self.open("events")["broken_partitions"]],
                         [("gap", 3, False), ("tail", 0, True)])
        for name in ("users", "metrics", "events"):
            self.open(name)

        self.assertEqual(set(cluster.rows("users")), {b"a", b"z"})
        self.assertEqual(len(cluster.object(b"sound")), 3 * PIECE)
        self.assert_logs_go_on()
        self.assert_series_go_on(now_ms)
        cluster.run("backup", self.backup)
        until(lambda: not problems_of(cluster))

    def test_a_keyspace_an_unfinished_restore_and_what_is_set_aside_open_too(self) -> None:
        cluster = self.cluster
        for name, *flags in (["keyspace", "--type=etcd"], ["users"]):
            cluster.run("collection", "create", name, *flags)
        (made,) = cluster.call("BackupService/CreateClosedCollection", name="closed", token=1,
                               type="COLLECTION_TYPE_KV")
        for name in ("keyspace", "users", f"closed@{made.collection.id}"):
            cluster.split_for_loss(name)
        cluster.lose_store_2()
        # The cluster has most likely not recorded the loss yet.
        cluster.fails(0, "NO PASSWORD", "collection", "open", "keyspace", "--yes")
        self.assertFalse(cluster.run("collection", "describe", "keyspace")["keyspace"]["loading"])
        self.open("closed")
        cluster.set(b"key", collection="closed")

        until(lambda: cluster.collection("users").HasField("loss"))
        cluster.run("collection", "swap", "users", "closed", "--yes")
        self.assertEqual(set(cluster.rows("users")), {b"key"})
        until(lambda: problems_of(cluster) == {"collection-set-aside"})
        self.assertTrue(cluster.run("collection", "describe", "closed")["loss"]["set_aside"])
        self.open("closed")
        self.assertEqual(cluster.rows("closed"), {})
        until(lambda: not problems_of(cluster))


if __name__ == "__main__":
    network.main()
