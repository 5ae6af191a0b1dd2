#!/usr/bin/python3
"""Sends requests with extreme values to collections that exist, so that ranges apply them.

FUZZ_RUNS sets the number of requests.
"""

import math
import os
import random
import time

from tests.harness import network
from tests.harness.callers import RPCS, request_of
from tests.system.collections.cluster import ClusterCase

TYPES = ("log", "object", "timeseries")
NAMES = ("a", "a", "a", "b", "a\0", "a\0\1", "\0", "\u00ff\n", "x" * 1024, "x" * 40_000)
DOUBLES = (0, 1, -1, 1e308, -1e308, 5e-324, 0.5, 0.5, math.inf, math.nan)
NEEDED = ("stream", "name", "metric", "records", "cells", "values", "group", "split_key")
CALLERS_FAULT = ("OK", "INVALID_ARGUMENT", "NOT_FOUND", "OUT_OF_RANGE", "FAILED_PRECONDITION",
                 "ABORTED", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED", "UNAVAILABLE",
                 "ALREADY_EXISTS")


class Inputs(random.Random):
    def __init__(self, seed):
        super().__init__(seed)
        self.known = {}  # Numbers that the cluster has given out, by the name of their field.

    def fields(self, message):
        return {field.name: self.field(field) for field in message.fields
                if field.name not in ("request_id", "follow", "at_least_version") and (
                    field.name in NEEDED or field.name in self.known or self.random() < 0.3)}

    def field(self, field):
        if field.message_type and field.message_type.GetOptions().map_entry:
            return {self.choice(NAMES): self.choice(NAMES)}
        if field.label == field.LABEL_REPEATED:
            return [self.value(field) for _ in range(self.randint(1, 2))]
        return self.value(field)

    def value(self, field):
        if field.message_type:
            return self.fields(field.message_type)
        if field.name in self.known and self.random() < 0.8:
            return self.known[field.name]
        now = int(time.time() * 1000)
        return self.choice({
            field.TYPE_STRING: NAMES, field.TYPE_BYTES: [name.encode() for name in NAMES],
            field.TYPE_BOOL: [True], field.TYPE_DOUBLE: DOUBLES, field.TYPE_ENUM: (1, 2, 99),
            field.TYPE_UINT32: (0, 1, 2, 2**16, 2**32 - 1),
            field.TYPE_UINT64: (1, 2, 2**20, now, now << 16, 2**48, 2**63, 2**64 - 2, 2**64 - 1),
        }.get(field.type, (0, 1, -2**31, 2**31 - 1)))


class OddInputTest(ClusterCase):
    def test_no_request_stops_a_node_or_blames_it(self):
        cluster, inputs, served = self.cluster, Inputs(1), set()
        for name in TYPES:
            cluster.rasputin("collection", "create", name, "--type", name)
        inputs.known["lease_id"] = cluster.call("LeaseService/Grant", ttl_ms=3_600_000)[0].lease_id
        calls = [(rpc, name) for name in TYPES for rpc in RPCS if rpc.startswith(name.title())]
        splits = [("ClusterService/SplitRange", name) for name in TYPES]
        for run in range(int(os.environ.get("FUZZ_RUNS", 2000))):
            rpc, collection = inputs.choice(splits if run % 100 == 99 else calls)
            fields = {**inputs.fields(request_of(rpc).DESCRIPTOR), "collection": collection}
            answer = cluster.callers[run % 3].call(rpc, 10, **fields)
            story = f"run {run}: {rpc} {str(fields).replace('x' * 64, 'X')}: {answer}"
            self.assertEqual([cluster.ended(node) for node in range(3)], [None] * 3, story)
            self.assertIn(answer.code, CALLERS_FAULT, story)
            if answer.code == "OK":
                served.add(rpc)
                if rpc == "ObjectService/BeginUpload":
                    inputs.known["upload_id"] = answer.responses[0].upload_id
        self.assertGreater(len(served), len(calls) * 0.8)
        cluster.restart(range(3))
        cluster.call("LogService/List", collection="log")
        cluster.call("ObjectService/List", collection="object")
        cluster.call("TimeseriesService/Scan", collection="timeseries")


if __name__ == "__main__":
    network.main()
