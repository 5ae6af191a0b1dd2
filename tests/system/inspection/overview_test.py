#!/usr/bin/python3
"""Makes calls of real nodes wait for different things, and finds each in GetOverview."""

import concurrent.futures

from tests.harness import callers, network
from tests.harness.waiting import until
from tests.system.collections import cluster as collections

TRANSACTION, REQUEST, SUBSCRIPTION, WATCH, LOG_READER = 1, 2, 3, 4, 5


class OverviewTest(collections.ClusterCase):

    def overview(self):
        return self.cluster.callers[0].ok("ClusterService/GetOverview")

    def await_wait(self, waiter, words, idle, range_id=None):
        return until(lambda: next((wait for store in self.overview().stores for wait in store.waits
                                   if (wait.waiter, wait.idle) == (waiter, idle)
                                   and words in wait.waits_for
                                   and range_id in (None, wait.range_id)), None), words)

    def open_stream(self, caller, rpc, **fields):
        stream = caller.start(rpc, callers.request_of(rpc, **fields), 120)
        self.addCleanup(stream.cancel)
        return stream

    def own_caller(self, node):
        caller = callers.Caller(self.cluster.endpoints().split(",")[node])
        self.addCleanup(caller.close)
        return caller

    def test_1_idle_streams_and_their_client_are_shown_at_another_node(self):
        self.cluster.rasputin("collection", "create", "events", "--type", "log")
        caller = self.own_caller(1)
        next(self.open_stream(caller, "ChangeService/Subscribe"))
        next(self.open_stream(caller, "LogService/Read", collection="events", stream=b"s",
                              follow=True))
        self.await_wait(SUBSCRIPTION, "new changes", idle=True)
        self.await_wait(LOG_READER, "new records", idle=True)
        groups = [group for store in self.overview().stores for group in store.clients
                  if group.open_calls == 2]
        self.assertEqual(len(groups), 1)
        self.assertIn("grpc-python", groups[0].user_agent)
        self.assertTrue(groups[0].address.startswith("127."), groups[0].address)

    def test_2_a_subscription_waits_for_a_client_that_does_not_read(self):
        next(self.open_stream(self.own_caller(1), "ChangeService/Subscribe"))
        for number in range(30):
            self.cluster.call("KvService/Set", key=b"large%d" % number, value=bytes(1 << 20))
        wait = self.await_wait(SUBSCRIPTION, "its client to read", idle=False)
        self.assertGreaterEqual(wait.longest_ms, 1000)

    def test_3_without_a_quorum_calls_wait_for_their_ranges(self):
        right = self.cluster.call("ClusterService/SplitRange", split_key=b"m")[0].right.range_id
        caller = self.own_caller(0)
        both = [dict(set=dict(key=key, value=b"1")) for key in (b"a", b"z")]
        self.cluster.call("TxnService/Commit", operations=both)
        caller.ok("TxnService/Commit", operations=both)
        self.cluster.kill(1)
        self.cluster.kill(2)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(caller.call, "KvService/Get", 60, key=b"z", consistency=2)
            for _ in range(2):
                pool.submit(caller.call, "TxnService/Commit", 60, operations=both,
                            request_id=self.cluster.request_id())
            try:
                self.await_wait(REQUEST, "a leader", idle=False, range_id=right)
                self.await_wait(TRANSACTION, "a leader", idle=False)
                self.assertEqual([store.reachable for store in self.overview().stores].count(True),
                                 1)
            finally:
                caller.close()


if __name__ == "__main__":
    network.main()
