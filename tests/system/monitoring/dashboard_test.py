#!/usr/bin/python3
"""A real Prometheus scrapes three nodes under load, and answers each query of the dashboard."""

import itertools
import json
import math
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.system.collections.cluster import Cluster
from tests.system.monitoring.pages import complaints_about, rows_of
from tests.system.monitoring.prometheus import MONITORING, Prometheus

DASHBOARD = json.loads((MONITORING / "dashboard.json").read_text())
PANELS = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]
VARIABLES = {variable["name"]: variable for variable in DASHBOARD["templating"]["list"]}
# The load overloads nothing, so this panel has values of 0. All others must show more.
QUIET_PANEL = "Refused for overload"


def fill(expression, instance=VARIABLES["instance"]["allValue"]):
    """Replaces the variables as Grafana does."""
    for name, value in (("$job", "rasputin"), ("$instance", instance), ("$__rate_interval", "5m")):
        expression = expression.replace(name, value)
    return expression


class LayoutTest(unittest.TestCase):
    def test_panels_have_their_own_ids_and_places(self):
        ids = [panel["id"] for panel in DASHBOARD["panels"]]
        self.assertEqual(len(ids), len(set(ids)))
        cells = [cell for place in (panel["gridPos"] for panel in DASHBOARD["panels"])
                 for cell in itertools.product(range(place["x"], place["x"] + place["w"]),
                                               range(place["y"], place["y"] + place["h"]))]
        self.assertEqual(len(cells), len(set(cells)))
        self.assertLess(max(x for x, _ in cells), 24)

    def test_panels_follow_the_variables_and_invent_no_data(self):
        self.assertEqual(VARIABLES["datasource"]["type"], "datasource")
        for panel in PANELS:
            with self.subTest(panel["title"]):
                self.assertEqual(panel["datasource"]["uid"], "${datasource}")
                self.assertTrue(panel["description"] and panel["fieldConfig"]["defaults"]["unit"])
                names = [target["refId"] for target in panel["targets"]]
                self.assertTrue(names and len(names) == len(set(names)))
                for target in panel["targets"]:
                    self.assertNotRegex(target["expr"], r"\b(vector|absent|or)\b")
                    self.assertNotRegex(target["expr"],
                                        r'\b(rasputin_\w+|process_\w+|up)\b(?!{job="\$job")')


class DataTest(unittest.TestCase):
    drained = 1

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        cls.cluster = cls.enterClassContext(Cluster(bin_folder(), folder, ["--autopilot=true"]))
        cls.targets = [cls.cluster.page(node, "").split("/")[2] for node in range(3)]
        cls.prometheus = cls.enterClassContext(Prometheus(folder, cls.targets, wait="0s"))

    def create_collections(self):
        run = self.cluster.rasputin
        for name in ("log", "object", "timeseries"):
            run("collection", "create", name, "--type", name)
        run("collection", "create", "early", "--durability", "async")
        run("collection", "create", "growing", "--split-size-bytes", 1 << 20)
        run("range", "split", "m")

    def start(self, *words):
        process = subprocess.Popen(self.cluster.command_line(*words), stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def use_all_features(self):
        run = self.cluster.rasputin
        run("kv", "set", "a", "1")
        run("kv", "get", "a")
        self.assertEqual(self.cluster.callers[0].get(b"a", "missing").code, "NOT_FOUND")
        run("kv", "set", "a", "1", "--collection", "early")
        run("txn", stdin=b"set a 1\nset b 2\n")
        run("txn", stdin=b"set a 1\nset z 2\n")
        run("client-lease", "grant", "--ttl", "10m")
        run("log", "append", "stream", "record", "--collection", "log")
        run("log", "read", "stream", "--collection", "log")
        run("object", "put", "name", "-", "--collection", "object", stdin=bytes(100000))
        run("object", "get", "name", "--collection", "object")
        run("metrics", "record", "metric", "1", "--collection", "timeseries")

    def cause_splits_and_moves(self):
        for _ in range(30):
            self.cluster.call("KvService/Set", collection="growing", key=os.urandom(8),
                              value=os.urandom(20000))
        self.cluster.rasputin("store", "undrain", self.drained)
        self.drained = self.drained % 3 + 1
        self.cluster.rasputin("store", "drain", self.drained)

    def problem_of(self, panel, target):
        """Says what is wrong with the answer to one query, or returns None."""
        answer = self.prometheus.query(fill(target["expr"]))
        values = [value for _, value in answer]
        if not values or not all(map(math.isfinite, values)):
            return f"its values are {values}"
        if max(values) <= 0 and panel["title"] != QUIET_PANEL:
            return "all its values are 0"
        legends = [tuple(labels.get(name) for name in re.findall(r"{{(\w+)}}",
                                                                 target["legendFormat"]))
                   for labels, _ in answer]
        if len(set(legends)) < len(legends) or any(None in legend for legend in legends):
            return f"its legend does not tell the series apart: {legends}"
        return None

    def await_data(self, queries, *steps):
        """Repeats the steps until all queries have data. A rate needs two events for that."""
        problems = {}

        def answered():
            for step in steps:
                step()
            problems.clear()
            problems.update({target["expr"]: problem for panel, target in queries
                             if (problem := self.problem_of(panel, target))})
            return not problems
        self.prometheus.until(answered, problems)

    def test_each_query_has_data_and_each_rule_works(self):
        self.create_collections()
        self.start("subscribe")
        self.start("watch", "unchanged")
        self.prometheus.until(lambda: len(self.prometheus.query("rasputin_replicas")) == 3, "data")
        queries = [(panel, target) for panel in PANELS for target in panel["targets"]]
        of_problems = [one for one in queries if "rasputin_problem" in one[1]["expr"]]
        self.await_data([one for one in queries if one not in of_problems],
                        self.use_all_features, self.cause_splits_and_moves)
        self.cluster.rasputin("plan", "pause")
        (alert,) = self.prometheus.await_alert("placement-paused")
        self.assertEqual(alert["labels"]["job"], "rasputin")
        self.await_data(of_problems)
        print(f"{len(queries)} queries of {len(PANELS)} panels have data")

        (group,) = self.prometheus.api("rules")["groups"]
        self.assertEqual([rule["name"] for rule in group["rules"] if rule["health"] != "ok"], [])
        self.check_variables()
        self.check_pages()

    def check_variables(self):
        for name, expected in (("job", ["rasputin"]), ("instance", self.targets)):
            series, label = re.fullmatch(r"label_values\((.*), (\w+)\)",
                                         fill(VARIABLES[name]["query"])).groups()
            self.assertEqual(self.prometheus.api(f"label/{label}/values", **{"match[]": series}),
                             expected)
        for panel in PANELS:
            for target in panel["targets"]:
                for labels, _ in self.prometheus.query(fill(target["expr"], self.targets[0])):
                    self.assertEqual(labels.get("instance", self.targets[0]), self.targets[0])

    def check_pages(self):
        manual = pathlib.Path("docs/reference/metrics.md").read_text()
        for node in range(3):
            self.assertEqual(complaints_about(self.cluster.read_page(node, "metrics")), "")
            rows = rows_of(self.cluster.read_page(node, "metrics/all"))
            self.assertGreater(len(rows), 100)
            self.assertEqual([row for row in rows if row not in manual], [],
                             "mend the types and labels in deploy/reference_pages.py, and run it")


if __name__ == "__main__":
    network.main()
