#!/usr/bin/python3
"""What a follower learns from the change feed of real nodes, through plain stubs."""

import itertools
import os
import pathlib
import shutil
import signal
import statistics
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.callers import read_stream, request_of
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.transactions.cluster import Cluster

SUBSCRIBE, READ = "ChangeService/Subscribe", "LogService/Read"
ALL = range(3)
MILLISECOND = 1 << 16  # Versions grow by this much.
HOUR_MS = 3_600_000


def start_cluster(enter):
    folder = enter(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
    flags = [*nodes.FLAGS, "--lease-duration-ms=1000", "--change-ring-bytes=65536"]
    return enter(Cluster(bin_folder(), folder, flags))


def create(cluster, name, kind="KV", **options):
    cluster.call("CollectionService/CreateCollection", name=name, type=f"COLLECTION_TYPE_{kind}",
                 options=options)


def sets(*keys, **fields):
    return [{"set": {"key": key, "value": b"v", **fields}} for key in keys]


class Follower:
    """One stream. `position` is that of its last response."""

    def __init__(self, caller, **fields):
        self.stream = caller.start(SUBSCRIBE, request_of(SUBSCRIBE, **fields))
        self.position = next(self.stream).position

    def take(self, count):
        """Reads until at least `count` changes have come, and returns all that have."""
        changes = []
        while len(changes) < count:
            response = next(self.stream)
            changes += response.changes
            self.position = response.position
        return changes


class FeedCase(unittest.TestCase):
    cluster, collection = None, ""

    def call(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.collection, **fields)[0]

    def set(self, key, value=b"v", **fields):
        return self.call("KvService/Set", key=key, value=value, **fields).version

    def follow(self, node=0, **fields):
        self.call(SUBSCRIBE, after=fields.get("after", 0))  # The node may have just started.
        follower = Follower(self.cluster.callers[node], collection=self.collection, **fields)
        self.addCleanup(follower.stream.cancel)
        return follower

    def expect_refusal(self, code, words, rpc, cluster=None, **fields):
        """Every node must refuse, and send nothing before that."""
        for caller in (cluster or self.cluster).callers:
            def answered(caller=caller):
                answer = caller.call(rpc, **{"collection": self.collection, **fields})
                return answer.code != "UNAVAILABLE" and answer
            answer = until(answered, "an answer")
            self.assertEqual((answer.code, answer.responses), (code, []), answer.message)
            self.assertRegex(answer.message, words)

    def save_log_position(self, cluster):
        """Appends a record, and returns the position behind it."""
        stream = dict(collection="events", stream=b"s")
        offset = cluster.call("LogService/Append", records=[{"value": b"r"}],
                              **stream)[0].first_offset
        responses = cluster.call(READ, from_offset=offset, **stream)
        return f"0-{offset + 1}-{[one.history for one in responses if one.history][-1]}"


class OneCluster(FeedCase):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.cluster = start_cluster(cls.enterClassContext)

    def setUp(self):
        self.collection = f"c{next(self.numbers)}"
        create(self.cluster, self.collection, history_retention_ms=HOUR_MS)
        self.call("ClusterService/SplitRange", split_key=b"m")

    def commit(self, operations):
        return self.cluster.call("TxnService/Commit", operations=[
            {"collection": self.collection, **one} for one in operations])[0].version

    def test_an_expiry_comes_soon_among_many_lasting_keys_and_again_after_a_restart(self):
        for first in range(0, 10_000, 500):
            self.call("KvService/Batch",
                      operations=sets(*(b"k%05d" % (first + i) for i in range(500))))
        self.set(b"older", expires_after_ms=3000)
        follower = self.follow(previous=True)
        start = follower.position
        self.set(b"renewed", expires_after_ms=2000)
        self.set(b"renewed")
        self.set(b"brief", b"session", expires_after_ms=500)
        changes = follower.take(5)
        expiries = {one.key: one for one in changes if one.deleted}
        self.assertEqual((len(changes), sorted(expiries)), (5, [b"brief", b"older"]))
        self.assertEqual(expiries[b"brief"].previous.value, b"session")
        for one in expiries.values():
            self.assertEqual((one.expired, one.transaction), (True, 0))
            self.assertLessEqual(one.previous.expires, one.version)
            # A sweep of so many keys would come only after 100 seconds.
            self.assertLess(one.version - one.previous.expires, 20_000 * MILLISECOND)
        self.cluster.restart(ALL)
        self.assertEqual(self.follow(1, position=start, previous=True).take(5), changes)

    def test_expiries_come_within_about_a_second(self):
        follower, delays = self.follow(previous=True), []
        for _ in range(6):
            self.set(b"brief", expires_after_ms=50)
            expiry = follower.take(2)[-1]
            delays.append((expiry.version - expiry.previous.expires) // MILLISECOND)
        self.assertLess(statistics.median(delays), 2500, delays)

    def test_a_key_that_expires_while_nobody_follows_is_delivered_later(self):
        follower = self.follow()
        self.set(b"brief", expires_after_ms=1500)
        follower.take(1)
        follower.stream.cancel()
        self.cluster.restart(ALL)
        until(lambda: not self.call("KvService/Get", key=b"brief").found, "the expiry")
        (change,) = self.follow(2, position=follower.position, previous=True).take(1)
        self.assertEqual((change.key, change.expired, change.previous.value),
                         (b"brief", True, b"v"))

    def test_previous_is_what_the_follower_had_and_only_comes_on_request(self):
        self.set(b"gone", expires_after_ms=1)
        first = self.set(b"a", b"1", expires_after_ms=HOUR_MS)
        until(lambda: not self.call("KvService/Get", key=b"gone").found, "the expiry")
        plain = self.follow()
        self.set(b"a", b"")
        self.set(b"a", b"3")
        self.call("KvService/Delete", key=b"a")
        self.set(b"a", b"4")
        self.assertFalse(any(one.HasField("previous") for one in plain.take(4)))
        asking = self.follow(after=first, previous=True, end=b"b")
        changes = asking.take(4)
        self.assertEqual([one.previous.value if one.HasField("previous") else None
                          for one in changes], [b"1", b"", b"3", None])
        self.assertEqual((changes[0].previous.version, changes[0].previous.expires),
                         (first, first + HOUR_MS * MILLISECOND))
        late = self.follow(previous=True, prefix=b"gone")
        self.set(b"gone")
        while (change := late.take(1)[-1]).expired:
            self.assertFalse(change.HasField("previous"))
        self.assertFalse(change.HasField("previous"))
        keys = self.follow(after=first, previous=True, keys_only=True, end=b"b").take(4)
        self.assertEqual([(one.previous.version, one.previous.value) for one in keys],
                         [(one.previous.version, b"") for one in changes])

    def test_each_change_names_its_transaction_even_if_others_share_its_version(self):
        create(self.cluster, "second", history_retention_ms=HOUR_MS)
        other = Follower(self.cluster.callers[1], collection="second")
        self.addCleanup(other.stream.cancel)
        self.set(b"doomed")
        follower = self.follow()
        start = follower.position
        futures = [self.cluster.callers[0].begin("TxnService/Commit", operations=[
            {"collection": self.collection, **one}
            for one in sets(b"a/%d" % number, b"%c/%d" % (b"bz"[number % 2], number))])
            for number in range(200)]
        for future in futures:
            self.assertTrue(future.result().success)
        self.commit([{"delete": {"key": b"doomed"}}, {"collection": "second", **sets(b"k")[0]}])
        self.call("KvService/Batch", operations=sets(b"plain1", b"plain2"))
        self.set(b"plain3")
        changes = follower.take(404)
        numbers = {one.key: one.transaction for one in changes}
        named = {(key.split(b"/")[1], number) for key, number in numbers.items() if b"/" in key}
        self.assertEqual((len(named), len({number for _, number in named} - {0})), (200, 200))
        self.assertEqual(numbers[b"doomed"], other.take(1)[0].transaction)
        self.assertNotEqual(numbers[b"doomed"], 0)
        self.assertEqual([numbers[b"plain%d" % i] for i in (1, 2, 3)], [0, 0, 0])
        self.cluster.restart(ALL)
        self.assertEqual(self.follow(2, position=start).take(404), changes)

    def test_resuming_after_a_restart_costs_what_has_changed(self):
        for first in range(0, 40_000, 1000):
            self.call("KvService/Batch",
                      operations=sets(*(b"k%05d" % (first + i) for i in range(1000))))
        position = self.call(SUBSCRIBE).position
        self.set(b"k20000")
        self.set(b"k20000+", bytes(100_000))  # The replayed log would otherwise refill the ring.
        self.cluster.restart(ALL)
        changes = self.follow(position=position).take(2)
        self.assertEqual([one.key for one in changes], [b"k20000", b"k20000+"])
        steps = until(lambda: sum(self.cluster.metric(node, "rasputin_change_search_steps_total")
                                  for node in ALL), "a search")
        self.assertLess(steps, 10_000)

    def test_a_name_goes_on_behind_what_was_acknowledged_and_fences_its_former_stream(self):
        self.call("ChangeService/CreateSubscriber", name="indexer")
        self.expect_refusal("ALREADY_EXISTS", "keeps its position",
                            "ChangeService/CreateSubscriber", name="indexer")
        self.expect_refusal("NOT_FOUND", "create it", SUBSCRIBE, name="misspelt")
        first = self.follow(name="indexer")
        processed = self.set(b"a")
        first.take(1)
        self.call("ChangeService/Acknowledge", name="indexer", position=first.position)
        sent = self.set(b"b")
        first.take(1)
        second = self.follow(1, name="indexer")
        self.assertEqual([one.key for one in second.take(1)], [b"b"])
        self.expect_refusal("FAILED_PRECONDITION", "another stream", "ChangeService/Acknowledge",
                            name="indexer", position=first.position)
        self.cluster.restart(ALL)
        (listed,) = self.call("ChangeService/ListSubscribers").subscribers
        self.assertTrue(processed <= listed.complete_to < sent)
        self.assertEqual([one.key for one in self.follow(2, name="indexer").take(1)], [b"b"])

    def test_a_damaged_position_or_one_of_another_collection_is_refused_and_loses_nothing(self):
        position = self.call(SUBSCRIBE).position
        self.assertRegex(position, r"^[A-Za-z][\w-]{0,127}$")
        self.set(b"a")
        changed = position[:9] + "AB"[position[9] == "A"] + position[10:]
        for text in (position[:-1], position[:12], position + "A", changed, "12345", " "):
            self.expect_refusal("INVALID_ARGUMENT", "malformed", SUBSCRIBE, position=text)
        self.expect_refusal("INVALID_ARGUMENT", "after", SUBSCRIBE, position=position, after=1)
        create(self.cluster, "later", history_retention_ms=HOUR_MS)
        for name in ("default", "later"):
            self.expect_refusal("OUT_OF_RANGE", "collection", SUBSCRIBE, position=position,
                                collection=name)
        self.assertEqual([one.key for one in self.follow(position=position).take(1)], [b"a"])

    def test_a_saved_position_of_a_log_goes_on_only_in_its_stream(self):
        create(self.cluster, "events", "LOG")
        saved = self.save_log_position(self.cluster)
        for stream in (b"s", b"other", b"other"):
            self.cluster.call("LogService/Append", collection="events", stream=stream,
                              records=[{"value": b"next"}])
        read = dict(collection="events", stream=b"s")
        self.assertEqual([record.value for one in self.cluster.call(READ, positions=[saved], **read)
                          for batch in one.batches for record in batch.records], [b"next"])
        self.expect_refusal("OUT_OF_RANGE", "stream", READ, collection="events", stream=b"other",
                            positions=[saved])
        self.expect_refusal("OUT_OF_RANGE", "cut short", READ, positions=[saved[:-1]], **read)
        cut = saved.rsplit(".", 3)[0]
        for texts in (["1"], ["0-1-"], [cut], [saved, saved], ["1" + saved[1:]]):
            self.expect_refusal("INVALID_ARGUMENT", "position", READ, positions=texts, **read)


class OtherHistories(FeedCase):
    collection = "users"

    def start(self):
        cluster = start_cluster(self.enterContext)
        create(cluster, "users", history_retention_ms=HOUR_MS)
        create(cluster, "events", "LOG")
        return cluster

    def expect_refusals(self, words, cluster, position, log_position):
        self.expect_refusal("OUT_OF_RANGE", words, SUBSCRIBE, cluster, position=position)
        self.expect_refusal("OUT_OF_RANGE", words, "ChangeService/CreateSubscriber", cluster,
                            name="indexer", position=position)
        self.expect_refusal("OUT_OF_RANGE", words, READ, cluster, collection="events", stream=b"s",
                            positions=[log_position])

    def test_a_cluster_with_the_same_collections_refuses_the_positions_of_another(self):
        other, self.cluster = self.start(), self.start()
        self.save_log_position(other)
        self.expect_refusals("cluster", other, self.call(SUBSCRIBE).position,
                             self.save_log_position(self.cluster))

    def test_a_cluster_on_older_disks_refuses_the_positions_that_it_has_lost(self):
        cluster = self.cluster = self.start()
        kept = self.call(SUBSCRIBE).position
        self.set(b"kept")
        copies = pathlib.Path(cluster.folder, "copies")
        for node in ALL:
            cluster.process(node).send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, cluster.pid(node), os.WSTOPPED)
        for node in ALL:
            shutil.copytree(cluster.storage(node), copies / str(node))
        for node in ALL:
            cluster.process(node).send_signal(signal.SIGCONT)
        version = self.set(b"lost")
        follower = self.follow()
        # A position exposes disks that are at least ten seconds older than itself.
        lost = read_stream(follower.stream, lambda one: (
            one.complete_to > version + 12_000 * MILLISECOND)).responses[-1].position
        lost_record = self.save_log_position(cluster)
        for node in ALL:
            cluster.kill(node)
        for node in ALL:
            shutil.rmtree(cluster.storage(node))
            shutil.copytree(copies / str(node), cluster.storage(node))
        cluster.restart(ALL)
        for _ in range(2):  # New positions and records must not make the lost ones valid.
            self.save_log_position(cluster)
            self.call(SUBSCRIBE)
            self.expect_refusals("older disks", cluster, lost, lost_record)
        self.assertEqual([one.key for one in self.follow(position=kept).take(1)], [b"kept"])


if __name__ == "__main__":
    network.main()
