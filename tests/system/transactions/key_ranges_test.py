"""Real nodes count keys [T-126], delete intervals [T-127], and take all options in batches."""

import itertools
import time

from tests.harness import network
from tests.harness.callers import Caller
from tests.system.backup.harness import Cluster, Test

DELETE = "KvService/DeleteInterval"
KEYS = 20_000


def key_of(number):
    return b"k/%06d" % number


class KeyRangesTest(Test):
    def start(self, size=1, keys=KEYS):
        self.cluster = Cluster(self, size)
        self.caller = Caller(self.cluster.endpoints[-1])
        self.addCleanup(self.caller.close)
        self.sequences = itertools.count(1)
        for first in range(0, keys, 1000):
            sets = [dict(set=dict(key=key_of(number), value=b"v"))
                    for number in range(first, min(first + 1000, keys))]
            self.cluster.call("KvService/Batch", operations=sets)

    def new_id(self):
        return dict(client_id=7, sequence=next(self.sequences),
                    issued_at_ms=int(time.time() * 1000))

    def split(self, *keys):
        for key in keys:
            self.cluster.call("ClusterService/SplitRange", split_key=key)

    def count(self, **fields):
        pages = self.cluster.call("KvService/Scan", count_only=True, **fields)
        self.assertFalse(any(page.rows for page in pages))
        self.assertEqual([page.more for page in pages], [True] * (len(pages) - 1) + [False])
        return sum(page.count for page in pages), pages

    def refused(self, code, text, rpc, **fields):
        answer = self.caller.call(rpc, **fields)
        self.assertEqual(answer.code, code, answer)
        self.assertIn(text, answer.message)

    def test_a_count_shows_one_moment_and_a_small_one_logs_nothing(self):
        self.start()
        self.split(key_of(50), key_of(15_000))
        floor = self.cluster.get(key_of(0)).read_version
        for keys in (40, 100):
            count, pages = self.count(end=key_of(keys))
            self.assertEqual((count, len(pages)), (keys, 1))
        self.assertEqual(self.cluster.get(key_of(0)).read_version, floor, "a command was logged")

        count, pages = self.count(prefix=b"k/", snapshot=True)
        (version,) = {page.read_version for page in pages}
        self.assertEqual(count, KEYS)
        self.cluster.call("KvService/Delete", key=key_of(19_000))
        rest = self.count(start=pages[0].resume_key, end=b"k0", at=version)[0]
        self.assertEqual(pages[0].count + rest, KEYS)
        self.assertEqual(self.count(prefix=b"k/")[0], KEYS - 1)
        self.assertEqual(self.count(prefix=b"k/", each_page=True)[0], KEYS - 1)
        self.assertIn(self.count(prefix=b"k/", staleness_max_ms=5000)[0], (KEYS - 1, KEYS))
        self.assertEqual(self.count(prefix=b"nothing/")[0], 0)
        for option in (dict(limit=5), dict(reverse=True)):
            self.refused("INVALID_ARGUMENT", "count_only", "KvService/Scan", count_only=True,
                         **option)

    def test_a_deletion_is_exact_under_repeats_splits_and_a_kill(self):
        self.start(size=3)
        for key in (b"j", b"l"):
            self.cluster.set(key)
        self.split(b"k/+", b"k/-", key_of(9_000))
        (step,) = self.cluster.call(DELETE, prefix=b"k/")
        self.assertEqual((step.deleted, self.count(prefix=b"k/")[0]), (0, KEYS))
        survivors = [key_of(5), key_of(15_000), b"k/new"]
        for key in survivors:
            self.assertGreater(self.cluster.set(key), step.version)

        deleted = []
        while step.continuation:
            request = dict(prefix=b"k/", continuation=step.continuation, request_id=self.new_id())
            (step,) = self.cluster.call(DELETE, **request)
            deleted.append(step.deleted)
            if sum(map(bool, deleted)) == 1 and step.deleted:
                self.split(key_of(1), key_of(2_000))
                self.cluster.stop(0)
            self.assertEqual(self.cluster.call(DELETE, **request), [step])
        self.assertEqual(sum(deleted), KEYS - 2)
        self.assertLessEqual(max(deleted), 4096)
        self.assertEqual(list(self.cluster.rows()), [b"j", *survivors, b"l"])

    def test_a_continuation_fits_nothing_else(self):
        self.start(keys=10)
        token = self.caller.ok(DELETE, prefix=b"k/").continuation
        self.cluster.call("CollectionService/CreateCollection", name="other",
                          type="COLLECTION_TYPE_KV")
        self.cluster.call("CollectionService/CreateCollection", name="events",
                          type="COLLECTION_TYPE_LOG")
        for code, text, fields in (
                ("INVALID_ARGUMENT", "no bound", dict()),
                ("INVALID_ARGUMENT", "damaged", dict(prefix=b"k/", continuation=token[:-1])),
                ("INVALID_ARGUMENT", "damaged", dict(prefix=b"k/", continuation=b"x")),
                ("INVALID_ARGUMENT", "another interval", dict(prefix=b"k", continuation=token)),
                ("OUT_OF_RANGE", "another collection",
                 dict(collection="other", prefix=b"k/", continuation=token)),
                ("INVALID_ARGUMENT", "of type log", dict(collection="events", prefix=b"k/")),
                ("NOT_FOUND", "", dict(collection="absent", prefix=b"k/"))):
            with self.subTest(text, code=code):
                self.refused(code, text, DELETE, **fields)
        self.assertEqual(self.caller.ok(DELETE, start=b"z", end=b"a").continuation, b"")
        self.assertEqual(self.count()[0], 10)

        self.start(keys=10)
        self.refused("OUT_OF_RANGE", "another cluster", DELETE, prefix=b"k/", continuation=token)
        self.assertEqual(self.count()[0], 10)

    def test_a_batch_reads_a_snapshot_and_keeps_expiries(self):
        self.start(keys=10)
        self.split(key_of(5))
        self.cluster.set(key_of(1), expires_after_ms=3_600_000)
        expires = self.cluster.get(key_of(1)).expires
        (snapshot,) = self.cluster.call("TxnService/Snapshot", intervals=[dict(prefix=b"k/")])
        keys = [key_of(1), key_of(7), key_of(99)]
        sets = [dict(set=dict(key=key, value=b"new", keep_expiry=True)) for key in keys]
        results = self.caller.ok("KvService/Batch", operations=sets).results
        self.assertEqual([one.WhichOneof("result") for one in results], ["set", "set", "error"])
        self.assertEqual([self.cluster.get(key).expires for key in keys], [expires, 0, 0])

        gets = [dict(get=dict(key=key)) for key in keys]
        results = self.caller.ok("KvService/Batch", at=snapshot.version, operations=gets).results
        self.assertEqual([one.get.value for one in results], [b"v", b"v", b""])
        self.refused("INVALID_ARGUMENT", "may only get", "KvService/Batch", at=snapshot.version,
                     operations=gets + sets)
        self.refused("OUT_OF_RANGE", "history", "KvService/Batch", at=1 << 20,
                     operations=gets[:1])
        self.refused("INVALID_ARGUMENT", "use Set, Pipeline or Commit", "KvService/Batch",
                     operations=[dict(set=dict(key=b"a", lease_id=1))])

    def test_a_pipeline_takes_the_options_of_single_calls(self):
        self.start(keys=0)
        lease = self.caller.ok("LeaseService/Grant", ttl_ms=600_000).lease_id

        def send(**operation):
            (result,) = self.caller.ok("KvService/Pipeline",
                                       operations=[dict(id=1, **operation)]).results
            self.assertFalse(result.HasField("error"), result)
            return result

        send(set=dict(key=b"a", value=b"1", lease_id=lease))
        once = dict(key=b"a", value=b"2", keep_expiry=True, idempotency_key="once")
        self.assertEqual(send(set=once), send(set=once))
        self.assertTrue(send(cas=dict(key=b"a", expected_value=b"2", keep_expiry=True)).cas.success)
        self.assertEqual(send(get=dict(key=b"a")).get.lease_id, lease)
        once = dict(key=b"a", idempotency_key="delete once")
        self.assertEqual([send(delete=once).delete.found for _ in range(2)], [True, True])


if __name__ == "__main__":
    network.main()
