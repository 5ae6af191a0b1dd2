"""Clients that each make 1,024 compare-and-sets on the same 128 values of 3 KB, in batches."""

import os
import time

from tests.harness.callers import Caller, insist

KEYS = [b"key-%03d" % number for number in range(128)]


def swap(endpoint, clients, acknowledge):
    """Returns the last client's batches, each as its fields and its results."""
    caller = Caller(endpoint)
    expected = [{"expected_absent": True}] * len(KEYS)
    for client in range(1, clients + 1):
        batches = []
        for sequence in range(1, 1024, len(KEYS)):
            fields = {
                "request_id": {"client_id": client, "sequence": sequence,
                               "acked_below": sequence if acknowledge else 0,
                               "issued_at_ms": int(time.time() * 1000)},
                "operations": [{"cas": {"key": key, "value": os.urandom(3000), **condition}}
                               for key, condition in zip(KEYS, expected)]}
            results = insist([caller], "KvService/Batch", 30, **fields)[0].results
            assert all(result.cas.success for result in results), results[0]
            expected = [{"expected_version": result.cas.version} for result in results]
            batches.append((fields, list(results)))
    caller.close()
    return batches


def repeat(endpoint, fields):
    caller = Caller(endpoint)
    results = insist([caller], "KvService/Batch", 30, **fields)[0].results
    caller.close()
    return list(results)
