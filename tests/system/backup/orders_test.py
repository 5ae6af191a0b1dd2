#!/usr/bin/python3
"""Orders, their counters and their events stay together in backups that are taken under load."""

import concurrent.futures
import itertools
import random
import threading
import time

from tests.harness import network
from tests.harness.orders import STREAM, adds_of, check_shop, key_of
from tests.harness.registers import number_in, value_of
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark

PARTITIONS = 2
CLIENTS = 4
FULL_BACKUPS = 3
WRITES_OF_A_BURST = 100


class OrdersTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)
        self.cluster.run("collection", "create", "log", "--type=log", f"--partitions={PARTITIONS}")
        self.cluster.run("range", "split", "0500")
        self.versions = {}  # The keys are the numbers of acknowledged writes.
        self.numbers, self.copies = itertools.count(1), itertools.count()

    def write(self, number):
        value = value_of(number, 40_000 if number % 25 == 0 else 100)  # Large rows pack small ones.
        once = dict(client_id=number, sequence=1, issued_at_ms=int(time.time() * 1000))
        append = dict(collection="log", stream=STREAM, partition=random.randrange(PARTITIONS),
                      records=[dict(value=value)])
        if number % 2 == 0:
            return self.cluster.call("LogService/Append", request_id=once, **append)[0].version
        adds = [dict(add=dict(key=key, amount=amount)) for key, amount in adds_of(number).items()]
        return self.cluster.call(
            "TxnService/Commit", request_id=once, appends=[append],
            operations=[dict(set=dict(key=key_of(number), value=value)), *adds])[0].version

    def under_load(self, call):
        """The load slows down after a burst, so that a slow machine has little more to restore."""
        ended, before = threading.Event(), len(self.versions)

        def keep_writing():
            while not ended.wait(0.1 * (len(self.versions) > before + WRITES_OF_A_BURST)):
                number = next(self.numbers)
                self.versions[number] = self.write(number)

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(keep_writing) for _ in range(CLIENTS)]
            try:
                until(lambda: len(self.versions) > before + 10 or clients[0].done())
                return call()
            finally:
                ended.set()
                for client in clients:
                    client.result()

    def events(self, cluster, collection):
        return [(partition, offset, number_in(record.value)) for partition in range(PARTITIONS)
                for page in cluster.call("LogService/Read", collection=collection, stream=STREAM,
                                         partition=partition, from_offset=0)
                for batch in page.batches
                for offset, record in enumerate(batch.records, batch.first_offset)]

    def check_restore(self, target, *arguments):
        copy = next(self.copies)
        (mark,) = {int(target.run("restore", *arguments, "--collection", name,
                                  "--into", f"{name}{copy}")["mark"])
                   for name in ("default", "log")}
        events = self.events(target, f"log{copy}")
        self.assertTrue(check_shop(target.rows(f"default{copy}"), events))
        self.assertEqual(events, [event for event in self.events(self.cluster, "log")
                                  if self.versions[event[2]] <= mark])

    def follow(self):
        follower = self.cluster.start("backup", self.backup, "--follow", "--timeout=60s")
        return follower, await_mark(follower)

    def test_full_and_followed_backups_restore_whole_orders(self):
        follower, first_mark = self.under_load(self.follow)
        fulls = [self.folder / f"full{number}" for number in range(FULL_BACKUPS)]
        for folder in fulls:
            self.under_load(lambda: self.cluster.run("backup", folder))
        follower.terminate()
        self.ends(follower)
        self.assertEqual(check_shop(self.cluster.rows(), self.events(self.cluster, "log")),
                         set(self.versions))
        target = Cluster(self)
        for folder in (*fulls, self.backup):
            self.check_restore(target, folder)
        commit = random.choice([version for number, version in self.versions.items()
                                if number % 2 and version > first_mark])
        for mark in (commit - 1, commit):
            self.check_restore(target, self.backup, "--at", mark)


if __name__ == "__main__":
    network.main()
