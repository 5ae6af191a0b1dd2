#!/usr/bin/python3
"""Tests that samples count once on their way through the journal, and are never thinned."""

import contextlib
import json
import os
import re
import signal
import subprocess
import time

from tests.harness import network
from tests.harness.callers import Caller, request_of
from tests.harness.waiting import until
from tests.system.collections.prometheus_case import HOUR, WRITE, PrometheusCase, series_of
from tests.system.collections.prometheus_server import post_write

LEVELS = "10s:6h:1,5m:7d:2,1h:400d:4"
HOSTS = 300


class JournalTest(PrometheusCase):
    def setUp(self):
        self.create(LEVELS)
        self.begin = (int(time.time()) // HOUR - 1) * HOUR
        self.scrapes = self.copies = 0

    def write(self, series):
        post_write(self.url(0, "write"), request_of(WRITE, timeseries=series).SerializeToString())

    def scrape(self, times):
        for _ in range(times):
            self.write([series_of("up", dict(host=str(host)), [(self.begin + self.scrapes, 1)])
                        for host in range(HOSTS)])
            self.scrapes += 1

    def count(self, collection=None):
        answer = json.loads(self.cluster.rasputin(
            "metrics", "query", "up", "--last=3h", "--output=json", "--collection",
            collection or self.name))
        return sum(int(point["count"]) for point in answer["points"])

    def total(self, name):
        return sum(self.cluster.metrics(node).get(f"rasputin_timeseries_{name}", 0)
                   for node in range(3))

    def restored(self, folder, *flags):
        self.copies += 1
        copy = f"{self.name}-{self.copies}"
        self.cluster.rasputin("restore", folder, "--collection", self.name, "--into", copy, *flags)
        return self.count(copy)

    @contextlib.contextmanager
    def following(self, folder, *flags):
        """Runs a continuous backup. Its value returns a restore point that has all writes."""
        program = [self.cluster.programs.rasputin, "--endpoints", self.cluster.endpoints()]
        with subprocess.Popen([*program, "backup", folder, "--collection", self.name, *flags],
                              stdout=subprocess.PIPE, text=True) as follower:
            def await_mark():
                least = int(time.time() * 1000 + 1) << 16
                marks = (re.search(r"\b\d{18}\b", line) for line in follower.stdout)
                return next(mark[0] for mark in marks if mark and int(mark[0]) > least)
            try:
                await_mark()
                yield await_mark
            finally:
                follower.send_signal(signal.SIGINT)
                follower.communicate()
        self.assertEqual(follower.returncode, 0)

    def delete(self, host):
        self.cluster.rasputin("metrics", "delete", "up", f"--label=host={host}", "--yes",
                              "--collection", self.name)

    def test_samples_outlast_a_kill_of_all_nodes_and_are_in_a_backup(self):
        before = self.total("samples_journaled_total")
        self.scrape(5)
        until(lambda: self.total("samples_journaled_total") == before + 4 * HOSTS, "the journal")
        self.cluster.restart(range(3))
        self.assertEqual(self.count(), 5 * HOSTS)
        folder = os.path.join(self.cluster.folder, self.name)
        self.cluster.rasputin("backup", folder, "--collection", self.name)
        self.assertEqual(self.restored(folder), 5 * HOSTS)

    def test_a_continuous_backup_leaves_the_journal_open_and_has_each_restore_point(self):
        self.scrape(3)
        folder = os.path.join(self.cluster.folder, self.name)
        before = self.total("samples_journaled_total")
        counts = {}
        with self.following(folder, "--follow") as await_mark:
            self.scrape(3)
            counts[await_mark()] = 6 * HOSTS
            self.delete(7)  # This has the run handed over.
            counts[await_mark()] = 6 * (HOSTS - 1)
            self.scrape(2)
        self.scrape(1)  # No backup is running, and its series have ids already.
        with self.following(folder, "--follow") as await_mark:
            counts[await_mark()] = 6 * (HOSTS - 1) + 3 * HOSTS
            self.scrape(1)
        until(lambda: self.total("samples_journaled_total") == before + 7 * HOSTS, "the journal")
        self.assertEqual({mark: self.restored(folder, "--at", mark) for mark in counts}, counts)
        self.assertEqual(self.restored(folder), 6 * (HOSTS - 1) + 4 * HOSTS)

    def test_an_end_of_holds_opens_the_journal_also_beside_a_backup(self):
        def await_growth(name):
            before = self.total(name)
            until(lambda: self.scrape(1) or self.total(name) > before, name)
        with self.following(os.path.join(self.cluster.folder, self.name), "--follow"):
            for node in range(3):
                Caller(self.cluster.endpoint(node)).ok("ChangeService/Subscribe",
                                                       collection=self.name)
            until(lambda: b"subscription" not in self.cluster.rasputin("collection", "holds",
                                                                       self.name), "the release")
            await_growth("journal_bypasses_total")
            self.cluster.rasputin("collection", "end-holds", self.name, "--yes")
            await_growth("samples_journaled_total")

    def test_a_new_base_has_the_series_of_the_open_run(self):
        self.scrape(2)
        folder = os.path.join(self.cluster.folder, self.name)

        def first_mark():
            with open(os.path.join(folder, "MANIFEST"), encoding="ascii") as manifest:
                return int(re.search(r"^marks (\d+)", manifest.read(), re.MULTILINE)[1])
        with self.following(folder, "--window=1s") as await_mark:
            self.scrape(1)
            mark = int(await_mark())
            until(lambda: first_mark() > mark, "the first base to go")
            self.scrape(2)
        self.assertEqual(self.restored(folder), 5 * HOSTS)

    def test_a_deletion_takes_the_samples_of_the_journal_too(self):
        self.scrape(3)
        self.delete(7)
        self.assertEqual(self.count(), 3 * (HOSTS - 1))
        self.scrape(2)
        self.assertEqual(self.count(), 3 * (HOSTS - 1) + 2 * HOSTS)

    def test_peaks_and_a_downtime_are_the_same_after_more_than_a_week(self):
        begin = self.begin - 9 * 24 * HOUR
        for hour in range(3):
            times = {i: begin + 15 * i for i in range(240 * hour + 1, 240 * hour + 241)}
            load = [(at, 100 if i % 60 == 37 else i % 5) for i, at in times.items()]
            up = [(at, 0 if i % 120 == 50 else 1) for i, at in times.items()]
            self.write([series_of("load", {}, load), series_of("up", {}, up)])
        reader = self.start_reader()

        def check():
            for query, wanted in (("count_over_time((load > 50)[3h:15s])", 12),
                                  ("1 - avg_over_time(up[3h])", 6 / 720)):
                (found,) = reader.ask("query", query=query, time=begin + 3 * HOUR)["result"]
                print(query, "=", found["value"][1], flush=True)
                self.assertAlmostEqual(float(found["value"][1]), wanted)
        check()
        pieces = self.total("pieces_handed_over_total")
        self.cluster.rasputin("collection", "update", self.name, "--history", "1s")
        until(lambda: self.total("pieces_handed_over_total") > pieces, "the handover")
        self.cluster.rasputin("collection", "update", self.name, "--history", "0", "--yes")
        check()


if __name__ == "__main__":
    network.main()
