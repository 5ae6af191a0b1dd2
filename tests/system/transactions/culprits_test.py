#!/usr/bin/python3
"""Errors name the key of a conflict, and the stores that a majority lacks, through plain stubs."""

import concurrent.futures
import json
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.callers import Caller
from tests.harness.waiting import until

COMMIT = "TxnService/Commit"
SET = dict(set=dict(key=b"k"))
STREAM = dict(collection="log", stream=b"s")
CALLS = [
    ("KvService/Get", dict(key=b"k")),
    ("KvService/Set", dict(key=b"k")),
    ("KvService/Get", dict(collection="unheard-of", key=b"k")),
    ("KvService/Scan", {}),
    ("KvService/Batch", dict(operations=[SET])),
    (COMMIT, dict(operations=[SET])),
    (COMMIT, dict(operations=[SET], appends=[dict(**STREAM, records=[dict(value=b"v")])])),
    ("TxnService/Snapshot", dict(intervals=[{}])),
    ("LeaseService/Grant", dict(ttl_ms=60000)),
    ("ChangeService/Subscribe", {}),
    ("ChangeService/Watch", dict(key=b"k")),
    ("LogService/Append", dict(**STREAM, records=[dict(value=b"v")])),
    ("CollectionService/ListCollections", {}),
]


class CulpritsTest(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder))
        self.cluster.start_cluster()
        self.cluster.check("collection", "create", "log", "--type=log")
        self.caller = Caller(self.cluster.endpoint(0))
        self.addCleanup(self.caller.close)

    def check_failed_comparison(self):
        key = b"\xff" * 8192
        self.cluster.check("kv", "set", "--hex", key.hex(), "00")
        answer = self.caller.ok(COMMIT, operations=[SET], comparisons=[
            dict(key=b"absent", absent=True), dict(key=key, absent=True)])
        self.assertEqual((answer.success, answer.conflict.collection, answer.conflict.key),
                         (False, "default", key[:1024]))

    def says(self, sentence, rpc, fields):
        seen = []

        def has_said():
            seen[:] = [self.caller.call(rpc, seconds=1, **fields)]
            return sentence in seen[0].message
        until(has_said, lambda: f"{rpc} {fields} to name the missing stores: {seen[0]}")

    def test_errors_name_the_key_and_the_missing_stores(self):
        self.check_failed_comparison()
        status = json.loads(self.cluster.check("cluster", "status", "--output=json").stdout)
        lost = [self.cluster.endpoint(node) for node in (1, 2)]
        stores = sorted((one["store_id"], one["client_address"]) for one in status["stores"]
                        if one["client_address"] in lost)
        (first, first_address), (second, second_address) = stores
        sentence = (f"answers this node, because stores {first} and {second} are missing "
                    f"({first_address}, {second_address})")
        for node in (1, 2):
            self.cluster.kill(node)

        with concurrent.futures.ThreadPoolExecutor(len(CALLS)) as pool:
            list(pool.map(lambda call: self.says(sentence, *call), CALLS))
        get = ("kv", "get", "k", "--timeout=1s")
        until(lambda: sentence.encode() in self.cluster.cli(*get).stderr,
              "the command line to name the missing stores")
        # Libraries make these calls without a deadline, and give up long before a minute.
        for rpc in ("KvService/Scan", "LogService/Read", "ChangeService/Subscribe"):
            known = STREAM if rpc == "LogService/Read" else {}
            for fields in (known, dict(known, collection="unheard-of")):
                began = time.monotonic()
                self.assertIn(sentence, self.caller.call(rpc, seconds=None, **fields).message)
                self.assertLess(time.monotonic() - began, 10, (rpc, fields))


if __name__ == "__main__":
    network.main()
