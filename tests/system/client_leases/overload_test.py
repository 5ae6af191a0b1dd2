#!/usr/bin/python3
"""Lets 30,000 leases end at once on three slow nodes, while 50 others are renewed [T-61]."""

import contextlib
import os
import pathlib
import tempfile
import threading
import time
import unittest

import grpc

from tests.bench import control_groups
from tests.harness import network
from tests.harness.callers import Caller, insist
from tests.harness.nodes import Nodes
from tests.harness.waiting import until

ENDING = 30_000
LIVE = 50
TTL_SECONDS = 1
CROWD_TTL_SECONDS = 20


class Holders:
    """Sends each renewal in time, whether or not the one before has been answered."""

    def __init__(self, callers):
        self.tokens, self.ended, self.longest_seconds = {}, set(), 0
        self._callers = callers
        self._leases = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._renew, name="holders")
        self._thread.start()

    def add(self):
        lease = self._callers[0].ok("LeaseService/Grant", ttl_ms=TTL_SECONDS * 1000).lease_id
        self._leases.append(lease)
        self.tokens[lease] = self._callers[0].ok("LockService/Acquire", key=b"lock%d" % lease,
                                                 lease_id=lease).token

    def stop(self):
        self._stopped.set()
        self._thread.join()

    def _renew(self):
        calls = []  # gRPC cancels a call to which nothing refers.
        while not self._stopped.wait(TTL_SECONDS / 3):
            calls = [call for call in calls if not call.done()]
            calls += map(self._send, list(self._leases))

    def _send(self, lease):
        def note(call):
            if call.code() == grpc.StatusCode.NOT_FOUND:
                self.ended.add(lease)
            self.longest_seconds = max(self.longest_seconds, time.monotonic() - sent)

        sent = time.monotonic()
        call = self._callers[lease % 3].begin("LeaseService/KeepAlive", lease_id=lease)
        call.add_done_callback(note)
        return call


class OverloadTest(unittest.TestCase):
    def setUp(self):
        undo = contextlib.ExitStack()
        self.addCleanup(undo.close)
        try:
            self.groups = [undo.enter_context(control_groups.limit(0.1, None))[-1] for _ in "abc"]
        except OSError as error:
            self.skipTest(str(error))
        folder = undo.enter_context(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.nodes = undo.enter_context(Nodes(folder, flags=()))
        self.nodes.start_cluster()
        self.callers = [undo.enter_context(contextlib.closing(Caller(self.nodes.endpoint(node))))
                        for node in self.nodes.seeds]

    def count_anew(self):
        """Changes the leader, so that all leases will run out together. Returns when it has."""
        found = self.callers[0].ok("DirectoryService/LookupRange", collection="@client-leases")
        target = next(replica.store_id for replica in found.route.range.replicas
                      if replica.store_id != found.route.leader_store_id)
        insist(self.callers, "ClusterService/TransferLease", 10,
               range_id=found.route.range.range_id, target_store_id=target)
        return time.monotonic()

    def grant_with_keys(self):
        grants = [self.callers[0].begin("LeaseService/Grant", ttl_ms=CROWD_TTL_SECONDS * 1000)
                  for _ in range(500)]
        leases = [grant.result().lease_id for grant in grants]
        self.callers[0].ok("KvService/Pipeline", operations=[
            {"set": {"key": b"ending%d" % lease, "lease_id": lease}} for lease in leases])

    def keys(self, start, end, limit):
        pages = insist(self.callers, "KvService/Scan", 10, start=start, end=end, limit=limit)
        return [row for page in pages for row in page.rows]

    def test_leases_that_are_renewed_outlive_a_crowd_that_ends(self):
        counted_from = time.monotonic()
        for _ in range(ENDING // 500):
            self.grant_with_keys()
            if time.monotonic() > counted_from + CROWD_TTL_SECONDS / 2:
                counted_from = self.count_anew()
        end = self.count_anew() + CROWD_TTL_SECONDS
        holders = Holders(self.callers)
        self.addCleanup(holders.stop)
        for _ in range(LIVE):
            holders.add()
        self.assertTrue(self.keys(b"ending", b"endinh", 1))
        for node, group in enumerate(self.groups):
            pathlib.Path(group).write_text(str(self.nodes.pid(node)), "ascii")
        until(lambda: time.sleep(1) or holders.ended or not self.keys(b"ending", b"endinh", 1),
              "the end of the crowd", 600)
        locks = {row.lease_id: row.version for row in self.keys(b"lock", b"locl", LIVE)}
        print(f"The crowd took {time.monotonic() - end:.0f} s, "
              f"and the slowest renewal {holders.longest_seconds:.1f} s.")
        self.assertEqual(len(holders.ended), 0, "leases have ended although they were renewed")
        self.assertEqual(locks, holders.tokens)


if __name__ == "__main__":
    network.main()
