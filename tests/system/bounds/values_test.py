"""A node reads no large value that it would only refuse or leave out [T-115]."""

import pathlib
import re

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test

VALUE_BYTES = 1 << 20
KEYS = [b"%02d" % number for number in range(96)]
ANSWER_BYTES_MAX = 16 << 20


class ValuesTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)
        self.caller = Caller(self.cluster.endpoints[0], response_bytes_max=20 << 20)
        self.addCleanup(self.caller.close)
        self.versions = {key: self.cluster.set(key, key * (VALUE_BYTES // 2)) for key in KEYS}

    def call(self, bytes_max, rpc, **fields):
        """Makes a call, for which the node may read only so much of its files."""
        def read_bytes():
            counters = pathlib.Path(f"/proc/{self.cluster.nodes.pid(0)}/io").read_text()
            return int(re.match(r"rchar: (\d+)", counters)[1])

        def try_call():
            before = read_bytes()
            answer = self.caller.call(rpc, **fields)
            amounts.append(read_bytes() - before)
            return amounts[-1] < bytes_max and [answer]

        # The counter includes the node's background work, which ends. No call's values are cached.
        amounts = []
        return until(try_call, lambda: f"{rpc} to read under {bytes_max} bytes: {amounts}")[0]

    def expect_first_values(self, keys, bytes_max):
        gets = [dict(get=dict(key=key)) for key in keys]
        results = self.call(bytes_max, "KvService/Batch", operations=gets).responses[0].results
        served = [(key, one.get.value) for key, one in zip(keys, results) if one.get.found]
        self.assertEqual(len(served), ANSWER_BYTES_MAX // VALUE_BYTES - 1)
        self.assertTrue(all(value == key * (VALUE_BYTES // 2) for key, value in served))
        self.assertEqual(sum("get this key by itself" in one.error.message for one in results),
                         len(keys) - len(served))

    def test_only_the_values_of_an_answer_are_read(self):
        many = (KEYS * 11)[:1024]
        with self.subTest("a batch"):
            self.expect_first_values(many, 4 * ANSWER_BYTES_MAX)
        gets = [dict(get=dict(key=key)) for key in KEYS]
        versions = [dict(key=key, version=self.versions[key]) for key in KEYS]
        interval = dict(key=b"0", interval=dict(end=b"a", rows=versions))
        for more in ([], [dict(set=dict(key=b"other"))]):
            with self.subTest("a commit", writes=bool(more)):
                answer = self.call(4 * ANSWER_BYTES_MAX, "TxnService/Commit",
                                   operations=gets + more)
                self.assertEqual(answer.code, "INVALID_ARGUMENT", answer)
                for comparisons in (versions, [interval]):
                    answer = self.call(2 * ANSWER_BYTES_MAX, "TxnService/Commit",
                                       comparisons=comparisons, operations=more)
                    self.assertTrue(answer.responses[0].success)
        for reverse in (False, True):
            with self.subTest("a scan of keys", reverse=reverse):
                pages = self.call(4 * VALUE_BYTES, "KvService/Scan", end=b"a", keys_only=True,
                                  reverse=reverse).responses
                self.assertEqual([(row.key, row.version) for page in pages for row in page.rows],
                                 sorted(self.versions.items(), reverse=reverse))
        for key in KEYS[8::8]:
            self.cluster.call("ClusterService/SplitRange", split_key=key)
        with self.subTest("a batch over 12 ranges"):
            self.expect_first_values(many, 6 * ANSWER_BYTES_MAX)
        with self.subTest("values beyond their range's share"):
            keys = KEYS[:8] + [b"x%d" % number for number in range(1000)]
            results = self.caller.ok("KvService/Batch",
                                     operations=[dict(get=dict(key=key)) for key in keys]).results
            self.assertEqual([len(one.get.value) for one in results if one.HasField("get")],
                             [VALUE_BYTES] * 8 + [0] * 1000)


if __name__ == "__main__":
    network.main()
