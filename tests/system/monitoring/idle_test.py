#!/usr/bin/python3
"""An idle node exports few lines, and among them all that the alerts watch.

The test prints the number of lines. RASPUTIN_BIN names a folder with other programs.
"""

import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.programs import RASPUTIND
from tests.harness.waiting import until
from tests.system.monitoring.pages import complaints_about, families_of, values_of
from tests.system.monitoring.prometheus import PROBLEM_IDS, read_rules

LINES_MAX = 262  # Comments count too.
LINES_OF_EVENTS = 20  # A type of event appears when it first happens, which depends on elections.
LINES_OF_A_METHOD = 31
LINES_OF_A_LEADER = 30  # The meta range is never idle, so its leader shows it as busy.


class IdleTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))

    def await_ready(self, cluster):
        for node in range(cluster.count):
            cluster.await_page(node, "readyz")
            cluster.await_page(node, "metrics", text="\nrasputin_replicas 2\n")

    def test_node_of_an_idle_cluster_exports_few_lines(self):
        cluster = self.enterContext(nodes.Nodes(self.folder))
        for node in range(3):
            cluster.start(node)
        until(lambda: cluster.cli("cluster", "init", endpoints=cluster.endpoint(0)).returncode == 0)
        self.await_ready(cluster)
        pages = [cluster.read_page(node, "metrics") for node in range(3)]
        methods = [len(set(re.findall(r'^rasputin_requests_total{method="(.*?)".* [1-9]', page,
                                      re.MULTILINE))) for page in pages]
        for node, page in enumerate(pages):
            print(f"node {node}, with {methods[node]} methods called: {len(page.splitlines())} "
                  f"lines, {len(values_of(page))} without comments")
        events = [page.count("\nrasputin_protocol_events_total{") for page in pages]
        others = [len(page.splitlines()) - count for page, count in zip(pages, events)]
        self.assertLessEqual(max(events), LINES_OF_EVENTS)
        self.assertLessEqual(min(others), LINES_MAX)
        for page, lines, called in zip(pages, others, methods):
            self.assertLessEqual(lines, LINES_MAX + LINES_OF_A_LEADER + called * LINES_OF_A_METHOD)
            self.assertEqual(complaints_about(page), "")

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
        # Only a node with several stores has this series, and stores_test finds it there.
        self.assertEqual(watched - names, {"rasputin_store_up"})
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
