#!/usr/bin/python3
"""An idle node exports all that the alerts watch, and no series grows with ranges or clients."""

import collections
import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.callers import Caller
from tests.harness.programs import RASPUTIND
from tests.harness.waiting import until
from tests.system.monitoring.pages import complaints_about, families_of, values_of
from tests.system.monitoring.prometheus import PROBLEM_IDS, read_rules

MANY = 80
RANGES_SHOWN = 20


def names_in(page):
    """Returns the values of each label, and under "__name__" the names of the series."""
    found = collections.defaultdict(set, __name__=families_of(page))
    for label, value in re.findall(r'(\w+)="(.*?)"', "\n".join(values_of(page))):
        found[label].add(value)
    del found["le"]  # These are the bounds of histograms.
    return found


class IdleTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))

    def await_ready(self, cluster):
        for node in range(cluster.count):
            cluster.await_page(node, "readyz")
            cluster.await_page(node, "metrics", text="\nrasputin_replicas 2\n")

    def add_range_and_client(self, cluster, number):
        key = f"key{number:03}"
        cluster.check("range", "split", key)
        client = Caller(cluster.endpoint(0))
        self.addCleanup(client.close)
        return lambda: client.call("KvService/Set", key=key.encode(), value=b"v").code == "OK"

    def test_no_series_grows_with_ranges_or_clients(self):
        cluster = self.enterContext(nodes.Nodes(self.folder))
        cluster.start_cluster()
        until(self.add_range_and_client(cluster, 0))
        before = [names_in(cluster.read_page(node, "metrics/all")) for node in range(3)]
        writers = [self.add_range_and_client(cluster, 1 + number) for number in range(MANY)]

        def busy_pages():
            written = all(write() for write in writers)
            pages = [cluster.read_page(node, "metrics") for node in range(3)]
            shown = max(len(names_in(page)["range"]) for page in pages)
            return pages if written and shown >= RANGES_SHOWN else None

        for known, page in zip(before, until(busy_pages, "busy ranges")):
            self.assertEqual(complaints_about(page), "")
            # One node has all clients, and one leads at least a third of the ranges.
            for label, values in names_in(page).items():
                self.assertLessEqual(len(values - known[label]), RANGES_SHOWN, (label, values))

    def test_all_that_alerts_watch_is_there_before_anything_happens(self):
        cluster = self.enterContext(nodes.Nodes(self.folder, count=1))
        cluster.use_tls()
        cluster.start_cluster()
        self.await_ready(cluster)
        page, full_page = cluster.read_page(0, "metrics"), cluster.read_page(0, "metrics/all")
        self.assertEqual(complaints_about(page), "")
        self.assertEqual(complaints_about(full_page), "")

        expressions = " ".join(rule["expr"] for rule in read_rules())
        names = {series.partition("{")[0] for series in values_of(page)}
        watched = set(re.findall(r"\b(?:rasputin|process)_\w+", expressions))
        # Only a node with several stores has the first series, and stores_test finds it there.
        # An alert watches for the absence of the second.
        self.assertEqual(watched - names,
                         {"rasputin_store_up", "rasputin_backup_last_mark_seconds"})
        self.assertCountEqual(re.findall(r'^rasputin_problem{id="(.*)"}', page, re.MULTILINE),
                              PROBLEM_IDS)

        methods = set(re.findall(r'method="(.*?)"', full_page))
        for pattern in re.findall(r'method[=!]~"(.*?)"', expressions):
            for word in re.findall(r"\w+", pattern):
                self.assertTrue(any(word in method for method in methods), word)
        self.assertLess(families_of(page), families_of(full_page))

    def test_node_describes_its_program_process_and_disk(self):
        before = time.time()
        cluster = self.enterContext(nodes.Nodes(self.folder, count=1))
        cluster.start(0)
        # A node that waits for its cluster has no store, but it is a process already.
        values = values_of(until(lambda: cluster.read_page(0, "metrics"), "the node"))
        said = subprocess.check_output([RASPUTIND, "--version"], text=True)
        version, commit = re.match(r"rasputind (\S+) \(commit ([\w-]+)", said).groups()
        self.assertEqual(values[f'rasputin_build_info{{version="{version}",commit="{commit}"}}'], 1)
        self.assertTrue(before <= values["process_start_time_seconds"] <= time.time())
        self.assertTrue(3 < values["process_open_fds"] < values["process_max_fds"])

        cluster.initialize()
        self.await_ready(cluster)
        values = values_of(cluster.read_page(0, "metrics"))
        self.assertEqual(values["rasputin_disk_size_bytes"], shutil.disk_usage(self.folder).total)
        self.assertTrue(0 < values["rasputin_disk_free_bytes"] < values["rasputin_disk_size_bytes"])


if __name__ == "__main__":
    network.main()
