#!/usr/bin/python3
"""Fills disks with each type of collection, and brings writes back by the steps of the manual.

The disks have 256 MiB and the logs are small. With RASPUTIN_DISK_MIB, the nodes get disks of that
size and their default flags.
"""

import itertools
import json
import os
import random
import re
import shutil
import subprocess
import tempfile
import time
import unittest

import grpc

from tests.harness import network, nodes
from tests.harness.callers import Answer, Caller, insist, read_stream, request_of
from tests.harness.protos import Protos
from tests.harness.waiting import PATIENCE_SECONDS, until

ETCD = Protos("third_party/etcd/rpc.descriptor_set")
DISK_MIB = int(os.environ.get("RASPUTIN_DISK_MIB", 256))
FLAGS = () if "RASPUTIN_DISK_MIB" in os.environ else (
    "--log-segment-bytes=2097152", "--log-reserve-bytes=8388608")
WRITE_BYTES = 400_000
NAME = "data"
SECOND = 1000 << 16  # Versions grow by this much.


class Cluster(nodes.Nodes):
    """Each node has a disk of its own."""

    def __init__(self, test, disks_mib, flags):
        folder = test.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        super().__init__(folder, count=len(disks_mib), flags=(*FLAGS, *flags))
        self.etcd_ports = network.free_ports(self.count)
        for node, mib in enumerate(disks_mib):
            self.storage(node).mkdir()
            subprocess.run(["mount", "-t", "tmpfs", f"-osize={mib}m", "tmpfs", self.storage(node)],
                           check=True)
            test.addCleanup(subprocess.run, ["umount", "--lazy", self.storage(node)], check=True)
        test.enterContext(self)
        self.start_cluster()
        self.caller = Caller(self.endpoint(self.count - 1))

    def command(self, node):
        return [*super().command(node), f"--etcd-ports={self.etcd_ports[node]}"]

    def restart(self):
        self.expect_alive()
        for node in self.seeds:
            self.kill(node)
        for node in self.seeds:
            self.start(node)
        # A store is not ready while it is the only full one.
        until(lambda: (page := self.http(self.count - 1, "readyz"))[0] == 200
              or b"its disk is full" in page[1], self.describe)
        self.caller = Caller(self.endpoint(self.count - 1))

    def json(self, *words):
        return json.loads(self.check(*words, "--output=json").stdout)

    def free_mib(self):
        return [shutil.disk_usage(self.storage(node)).free >> 20 for node in self.seeds]

    def is_full(self, node):
        return self.metrics(node).get("rasputin_disk_full") != 0

    def describe(self):
        sizes = subprocess.run(["du", "-md3", self.folder], capture_output=True, text=True).stdout
        engine = (self.storage(0) / "state/LOG").read_text(errors="replace")[-6000:]
        return f"{self.free_mib()} MiB are free\n{sizes}{self.log_tails()}\n{engine}"


class Load:
    """Writes to the halves `a` and `b` of a collection in turns. A write has `items` items."""

    TYPE = "kv"
    ITEM_BYTES = WRITE_BYTES

    def __init__(self, cluster, *flags):
        self.cluster = cluster
        self.items = WRITE_BYTES // self.ITEM_BYTES
        self.numbers = itertools.count()
        self.acknowledged = self.unknown = 0  # They count the items of `b`.
        cluster.check("collection", "create", NAME, "--type", self.TYPE, *flags)

    def run(self, *words):
        """The timeout bounds a whole command, so a deletion is repeated while it advances."""
        while True:
            done = self.cluster.check(*words, "--collection", NAME, code=None)
            if done.returncode != 3 or not re.match(rb"[1-9]\d* keys removed", done.stdout):
                break
        assert done.returncode == 0, f"{done.stdout} {done.stderr}\n{self.cluster.describe()}"
        return done.stdout

    def attempt(self, rpc, **fields):
        return self.cluster.caller.call(rpc, 10, collection=NAME, **fields)

    def call(self, rpc, **fields):
        return insist([self.cluster.caller], rpc, PATIENCE_SECONDS, collection=NAME, **fields)

    def choose_half(self):
        return b"b" if next(self.numbers) % 2 else b"a"

    def write(self):
        half = self.choose_half()
        answer = self.send(half, [(half + random.randbytes(8).hex().encode(),
                                   random.randbytes(self.ITEM_BYTES)) for _ in range(self.items)])
        if half == b"b" and answer.code == "OK":
            self.acknowledged += self.items
        elif half == b"b":
            self.unknown += self.items
        return answer

    def fill(self):
        """Writes until all is refused for three seconds, and returns the last refusal."""
        refusals = 0
        while refusals < 30:
            answer = until(
                lambda: (one := self.write()).code in ("OK", "RESOURCE_EXHAUSTED") and one,
                self.cluster.describe)
            refusals = refusals + 1 if "disk" in answer.message or "space" in answer.message else 0
            time.sleep(0.1 if refusals else 0)
        return answer


class SmallValues(Load):
    ITEM_BYTES = 1000

    def send(self, half, items):
        return self.batch([dict(set=dict(key=key, value=value)) for key, value in items])

    def batch(self, operations):
        answer = self.attempt("KvService/Batch", operations=operations)
        for result in answer.responses[0].results if answer.responses else ():
            if result.HasField("error"):
                return Answer("RESOURCE_EXHAUSTED", [], result.error.message)
        return answer

    def delete_a(self):
        self.run("kv", "del", "--prefix=a", "--yes")

    def count(self, half):
        return int(self.run("kv", "count", "--prefix", half))


class LargeValues(SmallValues):
    ITEM_BYTES = 200_000


class ScatteredValues(SmallValues):
    """The halves are mixed, so no table loses all of its rows."""

    def send(self, half, items):
        return super().send(half, [(key[::-1], value) for key, value in items])

    def keys(self, half):
        return [row.key for page in self.call("KvService/Scan", keys_only=True)
                for row in page.rows if row.key.endswith(half.encode())]

    def delete_a(self):
        keys = self.keys("a")
        for first in range(0, len(keys), 1000):
            self.call("KvService/Batch",
                      operations=[dict(delete=dict(key=key)) for key in keys[first:first + 1000]])

    def count(self, half):
        return len(self.keys(half))


class ScatteredKeys(ScatteredValues):
    """All data is in the keys, so a tombstone is as large as the row that it deletes."""

    def send(self, half, items):
        return super().send(half, [(key + value, b"") for key, value in items])


class Records(Load):
    TYPE = "log"
    ITEM_BYTES = 25_000

    def send(self, half, items):
        for _, value in items:
            answer = self.attempt("LogService/Append", stream=half, records=[dict(value=value)])
            if answer.code != "OK":
                break
        return answer

    def delete_a(self):
        end = self.call("LogService/Describe", stream=b"a")[0].partitions[0].end_offset
        self.run("log", "trim", "a", "--before", end, "--yes")

    def count(self, half):
        return sum(len(batch.records) for page in self.call("LogService/Read", stream=half.encode())
                   for batch in page.batches)


class Objects(Load):
    TYPE = "object"

    def send(self, half, items):
        return self.attempt("ObjectService/Put", name=items[0][0], data=items[0][1])

    def names(self, half):
        start = None
        while start != b"":
            (page,) = self.call("ObjectService/List", prefix=half.encode(), start=start)
            yield from (one.name.decode() for one in page.objects)
            start = page.next_start

    def delete_a(self):
        self.run("object", "rm", *self.names("a"))

    def count(self, half):
        return len(list(self.names(half)))


class Series(Load):
    """Nearly all of the data is in the keys, so a deletion takes as much space as it frees."""

    TYPE = "timeseries"
    ITEM_BYTES = 1600

    def send(self, half, items):
        return self.attempt("TimeseriesService/Record", cells=[
            dict(metric=half.decode(), values=[1], labels=dict(pad=value[:400].hex()))
            for _, value in items])

    def delete_a(self):
        self.run("metrics", "delete", "a", "--yes")

    def count(self, half):
        now = int(time.time() * 1000)
        pages = self.call("TimeseriesService/Query", metric=half, from_ms=now - 3_600_000,
                          to_ms=now + 60_000)
        return sum(point.histogram.count for page in pages for point in page.points)


class Samples(Series):
    """These are Prometheus's, so they wait in the journal."""

    ITEM_BYTES = 20

    def __init__(self, cluster):
        super().__init__(cluster)
        self.next_ms = int(time.time() - 3000) * 1000

    def send(self, half, items):
        first_ms, self.next_ms = self.next_ms, self.next_ms + len(items) // 1000
        answer = self.cluster.caller.call(
            "prometheus.RemoteStorage/Write", 10, headers=[("rasputin-collection", NAME)],
            timeseries=[dict(labels=[dict(name=b"__name__", value=half),
                                     dict(name=b"pod", value=b"%d" % pod)],
                             samples=[dict(timestamp=at, value=random.random())
                                      for at in range(first_ms, self.next_ms)])
                        for pod in range(1000)])
        # A sender must try again, so its refusals have another code.
        return answer._replace(code="RESOURCE_EXHAUSTED") if "disk" in answer.message else answer


class Flood(Samples):
    def choose_half(self):
        return b"a" if next(self.numbers) % 50 else b"b"


class Keyspace(Load):
    TYPE = "etcd"
    ITEM_BYTES = 4000

    def etcd(self, method, **fields):
        port = self.cluster.etcd_ports[-1]
        until(lambda: network.listens(port))
        with grpc.insecure_channel(f"{network.LOOPBACK}:{port}",
                                   [("grpc.enable_http_proxy", 0)]) as channel:
            stub, request = ETCD.methods("etcdserverpb.KV", channel=channel)[method]
            return stub(request(**fields), timeout=PATIENCE_SECONDS)

    def send(self, half, items):
        try:
            self.etcd("Txn", success=[dict(request_put=dict(key=key, value=value))
                                      for key, value in items])
        except grpc.RpcError as error:
            return Answer(error.code().name, [], error.details())
        return Answer("OK", [])

    def delete_a(self):
        self.cluster.check("etcd", "delete", NAME, "a", "--yes")
        self.etcd("Compact", revision=self.etcd("Range", key=b"a").header.revision, physical=True)

    def count(self, half):
        return self.etcd("Range", key=half.encode(), range_end=half.encode() + b"~",
                         count_only=True).count


class FewEtcdKeys(Keyspace):
    """One revision deletes them all, and the compaction names that revision."""

    ITEM_BYTES = WRITE_BYTES


class Case(unittest.TestCase):
    DISKS_MIB = [DISK_MIB]
    FLAGS = ()

    def setUp(self):
        network.require_own_mounts()
        self.cluster = Cluster(self, self.DISKS_MIB, self.FLAGS)

    def fill(self, load):
        refusal = load.fill()
        print(f"\n  full after {load.acknowledged * 2 * load.ITEM_BYTES >> 20} MiB, with "
              f"{self.cluster.free_mib()} MiB free: {refusal}", flush=True)
        return load

    def expect_room(self, load):
        """An eighth of a disk can be written, and no disk stays full."""
        cluster, begun = self.cluster, time.monotonic()
        for _ in range((DISK_MIB << 17) // WRITE_BYTES):
            until(lambda: load.write().code == "OK",
                  lambda: f"{load.write()}: {cluster.describe()}")
        until(lambda: not any(map(cluster.is_full, cluster.seeds)), cluster.describe)
        print(f"  an eighth is written after {time.monotonic() - begun:.0f} s", flush=True)

    def delete_half(self, load, restarts=False):
        load.delete_a()
        if restarts:
            self.cluster.restart()
        self.assertEqual(load.count("a"), 0)
        self.expect_room(load)
        self.assertIn(load.count("b") - load.acknowledged, range(load.unknown + 1))

    def drop(self):
        self.cluster.check("collection", "drop", NAME, "--yes")

    def subscribe(self, seconds=3600, **fields):
        request = request_of("ChangeService/Subscribe", collection=NAME, **fields)
        stream = self.cluster.caller.start("ChangeService/Subscribe", request, seconds)
        self.addCleanup(stream.cancel)
        next(stream)
        return stream


class OneNodeTest(Case):
    def follow_the_manual(self, kind):
        """Deletes half after a restart. Then fills the disks again, drops all and restarts."""
        load = self.fill(kind(self.cluster))
        load.run("snapshot", "--hold=10m")
        self.cluster.restart()
        self.assertIn(NAME, [one["collection"] for one in self.cluster.json("collection", "holds")])
        self.fill(load)
        self.cluster.check("collection", "end-holds", NAME, "--yes")
        self.assertEqual(self.cluster.json("collection", "holds", NAME), [])
        self.delete_half(load)
        self.fill(load)
        self.drop()
        self.cluster.restart()
        self.expect_room(kind(self.cluster))

    def test_small_values(self):
        self.follow_the_manual(SmallValues)

    def test_large_values(self):
        self.follow_the_manual(LargeValues)

    def test_log(self):
        self.follow_the_manual(Records)

    def test_objects(self):
        self.follow_the_manual(Objects)

    def test_time_series(self):
        self.follow_the_manual(Series)

    def test_samples_in_the_journal(self):
        load = self.fill(Samples(self.cluster))
        load.delete_a()
        self.cluster.restart()
        self.assertEqual(load.count("a"), 0)
        self.assertIn(load.count("b") - load.acknowledged, range(load.unknown + 1))
        load.run("metrics", "delete", "b", "--yes")
        self.expect_room(load)

    def test_a_flood_of_samples_beside_a_few_others(self):
        self.delete_half(self.fill(Flood(self.cluster)))

    def test_keyspace(self):
        self.follow_the_manual(Keyspace)

    def test_keyspace_with_one_deletion(self):
        self.delete_half(self.fill(FewEtcdKeys(self.cluster)))

    def test_deleting_after_a_count(self):
        load = self.fill(SmallValues(self.cluster))
        load.count("a")
        self.delete_half(load)

    def test_deleting_under_a_retention_and_a_subscriber(self):
        load = self.fill(LargeValues(self.cluster, "--history=1h"))
        self.subscribe()
        self.delete_half(load)

    def test_scattered_deletions_before_a_restart(self):
        self.delete_half(self.fill(ScatteredValues(self.cluster)), restarts=True)

    def test_tombstones_leave_room_for_a_drop(self):
        load = self.fill(ScatteredKeys(self.cluster))
        keys = load.keys("a")
        random.shuffle(keys)
        while keys:
            answer = load.batch([dict(delete=dict(key=key)) for key in keys[-500:]])
            if answer.code != "OK":
                self.assertIn("drop a collection", answer.message)
                break
            del keys[-500:]
        print(f"  {len(keys)} keys are left, with {self.cluster.free_mib()} MiB free", flush=True)
        self.drop()
        self.expect_room(SmallValues(self.cluster))

    def test_the_hold_of_a_stopped_subscriber_yields(self):
        load = self.fill(Objects(self.cluster))
        self.subscribe().cancel()
        self.delete_half(load)


class ThreeNodesTest(OneNodeTest):
    DISKS_MIB = [DISK_MIB] * 3


class KeptHistoryTest(Case):
    FLAGS = ("--history-yields=false",)

    def test_deletions_leave_the_old_values(self):
        load = self.fill(SmallValues(self.cluster, "--history=1h"))
        count = load.count("a0")
        version = json.loads(load.run("snapshot", "--output=json"))["version"]
        self.assertGreater(count * load.ITEM_BYTES, 2 << 20)
        load.run("kv", "del", "--prefix=a0", "--yes")
        self.assertEqual(int(load.run("kv", "count", "--prefix=a0", "--at", version)), count)


class ExpiriesTest(Case):
    """[T-123] The values are large enough that a deletion of them would end the history."""

    KEYS = [b"brief%02d" % number for number in range(30)]

    def fill_before_expiries(self, load, filler):
        """Returns the version of the first write, and one at which all keys have expired."""
        def is_full():
            subprocess.run(["dd", "if=/dev/zero", f"of={filler}", "bs=1M", "oflag=append",
                            "conv=notrunc"], capture_output=True, check=False)
            self.cluster.caller.call("KvService/Set", key=b"pad", value=random.randbytes(200_000))
            return self.cluster.is_full(0)

        for seconds in (4, 16, 64):  # A slow machine tries again with later expiries.
            versions = [load.call("KvService/Set", key=key, value=random.randbytes(50_000),
                                  expires_after_ms=seconds * 1000)[0].version for key in self.KEYS]
            until(is_full, self.cluster.describe)
            if load.call("KvService/Get", key=self.KEYS[0])[0].found:
                return versions[0], versions[-1] + seconds * SECOND
            filler.unlink()
        self.fail("the keys expired before the disk was full")

    def test_they_wait_for_room_and_leave_the_history(self):
        load, filler = Load(self.cluster, "--history=1h"), self.cluster.storage(0) / "filler"
        stream = self.subscribe(2 * PATIENCE_SECONDS, keys_only=True)
        first, end = self.fill_before_expiries(load, filler)

        def expired_in(response):
            return [one.key for one in response.changes if one.expired and one.version > first]

        # With room, an expiry comes within a second.
        while_full = read_stream(stream, lambda one: one.complete_to > end + 3 * SECOND)
        self.assertEqual(while_full.code, "OK", while_full.message)
        self.assertEqual([key for one in while_full.responses for key in expired_in(one)], [])
        filler.unlink()
        expired = []
        while len(expired) < len(self.KEYS):
            expired += expired_in(next(stream))
        self.assertEqual(sorted(expired), self.KEYS)
        self.assertTrue(load.call("KvService/Get", key=self.KEYS[0], at=first)[0].found)


class UnequalDisksTest(Case):
    """The first disk is full long before the second, and the third never."""

    DISKS_MIB = [DISK_MIB, DISK_MIB * 2, DISK_MIB * 4]

    def test_a_drop_frees_a_store_that_has_fallen_behind(self):
        self.assertIn("needs for a majority", SmallValues(self.cluster).fill().message)
        self.drop()
        self.expect_room(SmallValues(self.cluster))

    def test_a_store_that_has_fallen_behind_gets_new_replicas(self):
        cluster = self.cluster
        load = self.fill(SmallValues(cluster))
        load.run("kv", "del", "--prefix=b", "--yes")
        for digit in "0123456789ab":
            load.run("kv", "del", f"--prefix=a{digit}", "--yes")
        (store,) = [one.store_id for one in cluster.caller.ok("ClusterService/ListStores").stores
                    if one.client_address == cluster.endpoint(0)]
        for route in cluster.caller.ok("DirectoryService/ListRanges", collection=NAME).routes:
            cluster.check("range", "replicas", route.range.range_id, "remove", store)
        self.expect_room(load)
        until(lambda: all(len(route.range.replicas) == 3 for route in cluster.caller.ok(
            "DirectoryService/ListRanges", collection=NAME).routes), "new replicas")
        until(lambda: cluster.cli("range", "verify").returncode == 0, cluster.describe)


if __name__ == "__main__":
    network.main()
