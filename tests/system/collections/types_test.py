#!/usr/bin/python3
"""What all collection types share: options, quotas, changes, splits, merges and drops."""

import json
import os
import struct
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import cluster

TYPES = ("kv", "log", "object", "timeseries")
USAGE, REFUSED = 2, 4


def write_of(kind, name, data):
    """Returns the call and the fields that write about as much as `data` under a name."""
    now_ms = int(time.time() * 1000)
    cells = [dict(metric=name, time_ms=now_ms - 10_000 * i, values=list(data[i * 64:][:64]))
             for i in range(1 + len(data) // 128)]
    return {"kv": ("KvService/Set", dict(key=name.encode(), value=data)),
            "log": ("LogService/Append", dict(stream=name.encode(), records=[dict(value=data)])),
            "object": ("ObjectService/Put", dict(name=name.encode(), data=data)),
            "timeseries": ("TimeseriesService/Record", dict(cells=cells))}[kind]


class TypesTest(cluster.ClusterCase):
    FLAGS = ("--autopilot=true",)

    def collection(self, *words):
        return json.loads(self.cluster.rasputin("collection", *words, "--output", "json"))

    def create_all(self, prefix, *flags):
        return [(kind, self.collection("create", prefix + kind, "--type", kind, *flags)["name"])
                for kind in TYPES]

    def write(self, kind, collection, name, data=b"v"):
        rpc, fields = write_of(kind, name, data)
        return self.cluster.call(rpc, collection=collection, request_id=self.cluster.request_id(),
                                 **fields)[0].version

    def attempt(self, kind, collection, node=0):
        rpc, fields = write_of(kind, "probe", b"v")
        return self.cluster.callers[node].call(rpc, collection=collection, **fields)

    def test_options_have_defaults_and_limits(self):
        options = {kind: self.collection("describe", name)["options"]
                   for kind, name in self.create_all("o-")}
        self.assertEqual(options["log"]["partitions"], 1)
        self.assertEqual(options["object"]["keep_ms"], 3_600_000)
        self.assertEqual([level["interval_ms"] for level in options["timeseries"]["levels"]],
                         [10_000, 300_000, 3_600_000])
        log = self.collection("update", "o-log", "--retention", "7d", "--durability", "Async",
                              "--yes")
        self.assertEqual([log["options"][name] for name in ("retention_ms", "durability")],
                         [604_800_000, "async"])
        series = self.collection("update", "o-timeseries", "--levels", "10s:1h:1, 5m:0:2, 1h:0:4",
                                 "--yes")
        self.assertEqual([one["keep_ms"] for one in series["options"]["levels"]], [3_600_000, 0, 0])
        levels = "create x --type timeseries --levels "
        for words, code, complaint in (
                ("create x --type queue", USAGE, "kv, log, object, timeseries or etcd"),
                ("create x --type log --retention 7", USAGE, "with its unit"),
                (levels + "10s:1h:1;5m:7d:2", USAGE, "INTERVAL:KEEP"),
                ("create x --retention 7d", REFUSED, "type kv has no --retention"),
                ("update default --retention 1h", REFUSED, "--history says how long"),
                ("update o-object --retention-bytes 9", REFUSED, "belongs to the type log"),
                ("update o-object --real-time-order", REFUSED, "belongs to the type kv"),
                ("create x --type object --durability async", REFUSED, "has no async"),
                ("create x --type log --partitions 1025", REFUSED, "at most 1024"),
                (levels + "0:1h:1", REFUSED, "interval_ms is 0"),
                (levels + "10s:1s:1", REFUSED, "at least the interval"),
                (levels + "10s:1h:0", REFUSED, "from 1 to 64"),
                (levels + "10s:1h:1,15s:2h:1", REFUSED, "multiple of 10000"),
                (levels + "10s:1h:2,20s:2h:3", REFUSED, "multiple of 2"),
                (levels + "10s:1h:1,20s:1h:1", REFUSED, "longer than"),
                ("create o-log --type object", REFUSED, "another type"),
                ("update o-log --real-time-order", REFUSED, "has no --real-time-order"),
                ("update o-timeseries --levels 5s:1h:1", REFUSED, "only the time to keep")):
            self.assertIn(complaint,
                          self.cluster.rasputin("collection", *words.split(), code=code).decode())
        update = "CollectionService/UpdateCollection"
        caller = self.cluster.callers[0]
        self.assertIn("cannot change",
                      caller.call(update, name="o-log", options=dict(partitions=2)).message)
        self.assertEqual(caller.ok(update, name="o-log").collection.options.partitions, 1)

    def test_calls_of_another_type_are_refused(self):
        for kind, name in self.create_all("t-"):
            answers = [self.attempt(other, name) for other in TYPES if other != kind]
            if kind != "kv":
                answers += [self.cluster.callers[0].get(b"k", name), self.cluster.callers[0].call(
                    "TxnService/Commit", operations=[dict(collection=name, set=dict(key=b"k"))])]
            for answer in answers:
                self.assertEqual(answer.code, "INVALID_ARGUMENT")
                self.assertIn(f"but of type {kind}", answer.message)

    def test_a_quota_refuses_data_until_it_is_deleted_or_the_quota_raised(self):
        collections = self.create_all("q-", "--quota-bytes", 20_000)
        for kind, name in collections:
            self.write(kind, name, "large", os.urandom(30_000))
        for kind, name in collections:
            for node in range(3):
                until(lambda: "quota of 20000" in self.attempt(kind, name, node).message, name)
            self.assertTrue(self.collection("describe", name)["over_quota"])
        caller = self.cluster.callers[0]
        for verb, code in (("set", "RESOURCE_EXHAUSTED"), ("get", "OK"), ("delete", "OK")):
            operation = {verb: dict(key=b"k")}
            self.assertEqual(caller.call("KvService/Batch", collection="q-kv",
                                         operations=[operation]).code, code)
            self.assertEqual(caller.call("TxnService/Commit", operations=[
                dict(operation, collection="q-kv"), dict(set=dict(key=b"k"))]).code, code)
        caller.ok("KvService/Delete", collection="q-kv", key=b"large")
        caller.ok("LogService/Trim", collection="q-log", stream=b"large", before=1)
        caller.ok("ObjectService/Delete", collection="q-object", name=b"large")
        raised = self.collection("update", "q-timeseries", "--quota-bytes", 1 << 30)
        self.assertFalse(raised["over_quota"])
        for kind, name in collections:
            until(lambda: self.attempt(kind, name).code == "OK", name)

    def test_changes_go_by_names_across_splits_and_merges(self):
        for kind, name in self.create_all("c-"):
            (snapshot,) = self.cluster.call("TxnService/Snapshot", intervals=[
                dict(collection=name, start=b"b", end=b"d")])
            versions = {item: self.write(kind, name, item) for item in ("a", "b", "d", "c")}
            (split,) = self.cluster.call("ClusterService/SplitRange", collection=name,
                                         split_key=b"c")
            (found,) = self.cluster.call("DirectoryService/LookupRange", collection=name, key=b"c")
            self.assertLessEqual(found.route.range.start_key, split.right.start_key)
            self.assertNotEqual(found.route.range.end_key, split.right.start_key)
            watch = dict(collection=name, key=b"b", after=snapshot.version)
            self.assertTrue(self.cluster.call("ChangeService/Watch", **watch)[0].changed)
            expected = [(item, versions[item], kind != "kv") for item in "bc"]
            self.assertEqual(self.changes(name, snapshot.version), expected)
            self.cluster.call("ClusterService/MergeRanges", range_id=split.left.range_id,
                              right_range_id=split.right.range_id)
            self.assertEqual(self.changes(name, snapshot.version), expected)
            self.collection("drop", name, "--yes")
            self.assertEqual(self.attempt(kind, name).code, "NOT_FOUND")

    def changes(self, collection, after):
        lines = self.cluster.rasputin("subscribe", "b", "d", "--collection", collection,
                                      "--after-version", after, "--limit", 2,
                                      "--output", "json").splitlines()
        return [(one["key"], int(one["version"]), "position" in one)
                for one in map(json.loads, lines) if one["event"] == "set"]

    def test_a_split_beyond_the_end_of_a_partition_is_moved_to_its_end(self):
        self.collection("create", "ends", "--type", "log")
        self.write("log", "ends", "s")
        (split,) = self.cluster.call("ClusterService/SplitRange", collection="ends",
                                     split_key=b"s\0\1" + struct.pack(">HQ", 0, 99))
        self.assertEqual(split.right.start_key[8:], b"s\0\1" + struct.pack(">HQ", 0, 1))

    def test_one_item_is_split_by_size(self):
        collections = self.create_all("s-")[1:]
        for _ in range(8):
            self.write("log", "s-log", "one", os.urandom(300_000))
        self.write("object", "s-object", "one", os.urandom(3 << 20))
        for part in range(3):
            self.cluster.call("TimeseriesService/Record", collection="s-timeseries", cells=[
                dict(metric="one", labels=dict(id=f"{part}{os.urandom(400).hex()}"), values=[1])
                for _ in range(1000)])
        for _, name in collections:
            self.collection("update", name, "--split-size-bytes", 2 << 20)

        def is_split(name):
            (listed,) = self.cluster.call("DirectoryService/ListRanges", collection=name)
            return any(route.range.start_key[8:-1].startswith(b"one\0\1")
                       for route in listed.routes)
        for _, name in collections:
            until(lambda: is_split(name), f"a split of {name}")


if __name__ == "__main__":
    network.main()
