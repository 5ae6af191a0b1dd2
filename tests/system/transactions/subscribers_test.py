#!/usr/bin/python3
"""Named subscribers on real nodes, through plain stubs [T-125]."""

import itertools
import os
import tempfile
import time
import unittest

from tests.harness import nodes
from tests.harness.callers import request_of
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.transactions.cluster import Cluster

CREATE, SUBSCRIBE, ACKNOWLEDGE, LIST, REMOVE = ("ChangeService/" + name for name in (
    "CreateSubscriber", "Subscribe", "Acknowledge", "ListSubscribers", "RemoveSubscriber"))
HOUR_MS = 3_600_000
NUMBERS = itertools.count(1)


def start_cluster(enter):
    folder = enter(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
    return enter(Cluster(bin_folder(), folder, [*nodes.FLAGS, "--lease-duration-ms=1000"]))


def new_request_id():
    return dict(client_id=7, sequence=next(NUMBERS), issued_at_ms=int(time.time() * 1000))


class SubscribersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = start_cluster(cls.enterClassContext)

    def setUp(self):
        self.collection = f"c{next(NUMBERS)}"
        self.make_collection(self.cluster)
        self.addCleanup(self.call, REMOVE, name="mailer")

    def make_collection(self, cluster, history_ms=HOUR_MS):
        cluster.call("CollectionService/CreateCollection", name=self.collection,
                     type="COLLECTION_TYPE_KV", options=dict(history_retention_ms=history_ms))

    def remake_collection(self, history_ms):
        self.cluster.call("CollectionService/DropCollection", name=self.collection)
        self.make_collection(self.cluster, history_ms)

    def call(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.collection, **fields)[0]

    def create(self, **fields):
        return self.call(CREATE, name="mailer", request_id=new_request_id(), **fields).subscriber

    def set(self, key):
        self.call("KvService/Set", key=key, value=b"v", request_id=new_request_id())

    def stored(self):
        (subscriber,) = self.call(LIST).subscribers
        return subscriber.complete_to

    def read(self, count, **fields):
        """Returns the keys of a stream's first changes, and the response with the last of them."""
        stream = self.cluster.callers[next(NUMBERS) % 3].start(SUBSCRIBE, request_of(
            SUBSCRIBE, **{"collection": self.collection, "name": "mailer", **fields}))
        self.addCleanup(stream.cancel)
        keys = []
        for response in stream:
            keys += [change.key for change in response.changes]
            if len(keys) >= count:
                return keys, response
        self.fail("the stream has ended")

    def expect_refusal(self, code, words, rpc, cluster=None, **fields):
        fields = {"collection": self.collection, "name": "mailer", **fields}
        for caller in (cluster or self.cluster).callers:
            def answered(caller=caller):
                answer = caller.call(rpc, **fields)
                return answer.code != "UNAVAILABLE" and answer
            answer = until(answered, "an answer")
            self.assertEqual((answer.code, answer.responses), (code, []), answer.message)
            self.assertRegex(answer.message, words)

    def warnings(self):
        problems = self.cluster.call("ClusterService/ListProblems")[0].problems
        return " ".join(line for one in problems if one.id == "subscriber-behind"
                        for line in one.details)

    def lags(self):
        return [value for node in range(3) for series, value in self.cluster.metrics(node).items()
                if series.startswith("rasputin_subscriber_lag_seconds{")]

    def test_only_acknowledged_changes_stay_away_even_after_all_nodes_die(self):
        self.set(b"a/before")
        self.create(prefix=b"a/")
        for key in (b"a/1", b"b/outside"):
            self.set(key)
        self.assertEqual(self.read(1, prefix=b"a/")[0], [b"a/1"])
        keys, last = self.read(1, start=b"a/", end=b"a0")
        self.assertEqual(keys, [b"a/1"])
        self.call(ACKNOWLEDGE, name="mailer", position=last.position)
        self.set(b"a/2")
        self.cluster.restart(range(3))
        self.assertEqual(self.stored(), last.complete_to)
        for node in range(3):
            until(lambda: self.cluster.callers[node].call(
                SUBSCRIBE, collection=self.collection).code == "OK", "a node that serves")
        self.assertEqual(self.read(1, prefix=b"a/", position=last.position)[0], [b"a/2"])
        self.assertEqual(self.read(1, prefix=b"a/")[0], [b"a/2"])

    def test_a_new_stream_fences_the_former_one(self):
        created = self.create().complete_to
        self.set(b"k")
        _, former = self.read(1)
        begun = self.call(SUBSCRIBE, name="mailer")
        self.assertEqual(begun.complete_to, created)
        for rpc in (ACKNOWLEDGE, SUBSCRIBE):
            self.expect_refusal("FAILED_PRECONDITION", "taken .* over", rpc,
                                position=former.position)
        self.assertEqual(self.stored(), created)
        _, last = self.read(1, position=begun.position)
        for position in (last.position, begun.position):
            self.call(ACKNOWLEDGE, name="mailer", position=position)
            self.assertEqual(self.stored(), last.complete_to)
        # A stream without the name could have other keys.
        self.expect_refusal("FAILED_PRECONDITION", "not one of its own", ACKNOWLEDGE,
                            position=self.call(SUBSCRIBE, position=last.position).position)
        self.assertTrue(self.call(REMOVE, name="mailer", request_id=new_request_id()).found)
        self.expect_refusal("NOT_FOUND", "create it", ACKNOWLEDGE, position=last.position)
        self.create()
        self.call(SUBSCRIBE, name="mailer")
        self.expect_refusal("FAILED_PRECONDITION", "taken", ACKNOWLEDGE, position=last.position)

    def test_mistakes_are_refused_and_leave_the_running_stream_alone(self):
        self.expect_refusal("NOT_FOUND", "create it", SUBSCRIBE)
        created = self.create(prefix=b"secret").complete_to
        position = self.call(SUBSCRIBE, name="mailer", prefix=b"secret").position
        self.expect_refusal("ALREADY_EXISTS", "keeps its position", CREATE)
        self.expect_refusal("FAILED_PRECONDITION", "^(?!.*secret).*for other keys", SUBSCRIBE)
        self.expect_refusal("INVALID_ARGUMENT", "without `after`", SUBSCRIBE, after=created)
        self.expect_refusal("INVALID_ARGUMENT", "limit", CREATE, name="b", prefix=b"k" * 513)
        for name in ("", "a b", "n" * 65):
            for rpc in (CREATE, REMOVE):
                self.expect_refusal("INVALID_ARGUMENT", "1 to 64", rpc, name=name)
        for rpc in (CREATE, SUBSCRIBE, ACKNOWLEDGE):
            for malformed in (str(created), position[:-2]):
                self.expect_refusal("INVALID_ARGUMENT", "position", rpc, position=malformed)
        self.assertEqual(self.stored(), created)
        self.call(ACKNOWLEDGE, name="mailer", position=position)

    def test_repeats_with_a_request_id_change_nothing(self):
        creation, removal = (dict(name="mailer", request_id=new_request_id()) for _ in range(2))
        created = self.call(CREATE, **creation).subscriber.complete_to
        self.assertEqual(self.call(CREATE, **creation).subscriber.complete_to, created)
        self.assertTrue(self.call(REMOVE, **removal).found)
        successor = self.create().complete_to
        self.assertTrue(self.call(REMOVE, **removal).found)
        self.assertEqual(self.stored(), successor)

    def test_a_subscriber_can_begin_at_a_position_but_not_of_another_cluster(self):
        position = self.call(SUBSCRIBE).position
        self.set(b"k")
        self.create(position=position)
        keys, last = self.read(1)
        self.assertEqual(keys, [b"k"])
        other = start_cluster(self.enterContext)
        self.make_collection(other)
        self.expect_refusal("NOT_FOUND", "another cluster", SUBSCRIBE, other)
        for rpc in (CREATE, SUBSCRIBE, ACKNOWLEDGE):
            self.expect_refusal("OUT_OF_RANGE", "cluster", rpc, other, position=last.position)

    def test_a_subscriber_outlives_its_collection_and_says_so(self):
        self.create()
        self.remake_collection(HOUR_MS)
        self.expect_refusal("OUT_OF_RANGE", "remove it and create it anew", SUBSCRIBE)
        self.cluster.call("CollectionService/DropCollection", name=self.collection)
        until(lambda: "dropped or replaced" in self.warnings(), "a warning")
        self.assertTrue(self.call(REMOVE, name="mailer", request_id=new_request_id()).found)
        until(lambda: not self.warnings() and not self.lags(), "the end of the warning")
        self.make_collection(self.cluster, history_ms=0)
        self.expect_refusal("FAILED_PRECONDITION", "--history", CREATE)

    def test_the_lag_is_measured_and_the_end_of_the_history_is_announced(self):
        self.remake_collection(history_ms=10_000)
        self.create()
        until(lambda: [lag >= 1 for lag in self.lags()] == [True], "one node that shows the lag")
        until(lambda: "keeps 10s of history" in self.warnings(), "a warning")
        self.assertGreaterEqual(self.call(LIST).subscribers[0].lag_ms, 8000)
        self.set(b"k")
        _, last = self.read(1)
        self.call(ACKNOWLEDGE, name="mailer", position=last.position)
        until(lambda: not self.warnings(), "the end of the warning")

    def test_a_position_beyond_the_retention_fails_with_advice(self):
        self.remake_collection(history_ms=1000)
        created = self.create().complete_to

        def is_gone():
            self.set(b"k")
            self.cluster.call("CollectionService/EndHolds", name=self.collection)
            answer = self.cluster.callers[0].call(
                "KvService/Get", collection=self.collection, key=b"k", at=created)
            return answer.code == "OUT_OF_RANGE"
        until(is_gone, "the end of the history")
        self.expect_refusal("OUT_OF_RANGE", "remove it and create it anew", SUBSCRIBE)
        self.assertEqual(self.stored(), created)


if __name__ == "__main__":
    unittest.main()
