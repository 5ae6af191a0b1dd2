#!/usr/bin/python3
"""`promtool test rules` shows when each alert begins, when it ends, and when it must not begin.

A case gives series with one sample a minute, in promtool's notation: `1x9` is ten times 1, and
`0+5x2` is 0, 5, 10. It then says for some minutes which alerts fire. No other alert may fire then.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest
from typing import NamedTuple

import yaml

from tests.harness import installed
from tests.system.monitoring.prometheus import MONITORING, PROBLEM_IDS, read_rules

RULES = {rule["alert"].removeprefix("Rasputin"): rule for rule in read_rules()}
NODES = ("a", "b", "c")
CRITICAL_IDS = ("range-without-leader", "disk-full", "disk-stalled", "shard-hung",
                "replica-damaged", "store-silent", "clock-unconfirmed", "range-in-the-future",
                "replica-halted", "replicas-differ", "split-brain", "clients-suffer",
                "collection-damaged")
# A problem must last so many minutes, or else one.
WAITS = {"store-silent": 10, "range-short-of-replicas": 30, "disk-nearly-full": 15,
         "range-badly-spread": 30, "requirement-unmet": 30, "preference-unmet": 30,
         "flags-differ": 60, "clock-differs": 10, "open-to-network": 15, "too-few-files": 15,
         "certificate-expires": 15, "placement-paused": 4 * 60, "versions-differ": 12 * 60,
         "upgrade-not-finished": 26 * 60, "store-quarantined": 15, "collection-over-quota": 15,
         "replica-replaced": 15, "messages-damaged": 5, "clients-suffer": 0,
         "store-sick": 5, "compactions-behind": 5,
         "metric-at-series-limit": 5, "metric-many-series": 15, "samples-slow": 15,
         "log-group-stuck": 5, "log-group-behind": 5, "log-stream-lopsided": 15,
         "metrics-refused": 15, "creation-stuck": 15, "collection-set-aside": 24 * 60,
         "collection-near-quota": 15, "etcd-not-compacted": 15, "etcd-port-closed": 5,
         "etcd-open-elsewhere": 15, "etcd-tls-differs": 60, "backup-failing": 15,
         "metrics-doubled": 30}
OWN_GAUGES = {"disk-full": "disk_full", "disk-stalled": "disk_stalled", "shard-hung": "shard_hung",
              "replica-damaged": "store_damaged", "store-quarantined": "quarantined_stores",
              "certificate-expires": "tls_expires_soon"}


class Case(NamedTuple):
    """`firing` maps minutes to the alerts that fire. Unless the case says more, node a is up."""

    name: str
    series: dict
    firing: dict


def of(metric, node="a", job="rasputin", **labels):
    """Returns the name of a series."""
    prefix = "" if metric.startswith(("up", "process_")) else "rasputin_"
    return prefix + metric + braces({"job": job, "instance": node, **labels})


def braces(labels):
    return "{" + ",".join(f'{name}="{value}"' for name, value in labels.items()) + "}"


def alert(name, job="rasputin", **labels):
    return name, {**({"job": job} if job else {}), **labels}


def during(one, begin, end):
    """Says that an alert fires from minute `begin` on, and no longer in minute `end`."""
    return {begin - 1: [], begin: [one], end - 1: [one], end: []}


def ones(minutes):
    """Returns a gauge that is 1 for so many minutes from minute 2 on."""
    return "0 0" + " 1" * minutes + " 0x5"


def problem_cases():
    for id_ in PROBLEM_IDS:
        if id_ == "tls-folder-refused":
            continue  # Its alert names the node, so node_cases has it.
        wait = WAITS.get(id_, 1)
        firing = during(alert(id_.title().replace("-", "")), 2 + wait, 4 + wait)
        yield Case(f"{id_}, seen by all nodes, is one alert",
                   {of("problem", node, id=id_): ones(wait + 2) for node in NODES}, firing)
        if id_ in OWN_GAUGES:
            yield Case(f"{id_} of an older program", {of(OWN_GAUGES[id_]): ones(wait + 2)}, firing)
    yield Case("problems that pass by themselves",
               {of("problem", id=id_): ones(1) for id_ in PROBLEM_IDS if WAITS.get(id_, 1)},
               {2: [], 3: [], 4: []})
    yield Case("a node's gauge and the problem are one alert",
               {of("problem", id="disk-full"): ones(3), of("disk_full", "b"): ones(3)},
               during(alert("DiskFull"), 3, 5))
    yield Case("each cluster has its own alert",
               {of("problem", job=job, id="disk-full"): ones(3) for job in ("rasputin", "other")},
               {3: [alert("DiskFull"), alert("DiskFull", job="other")]})
    yield Case("a restart of one node does not interrupt the wait",
               {of("problem", "a", id="clock-differs"): "1x4 stale _ 0 1x9",
                of("problem", "b", id="clock-differs"): "1x15"}, {10: [alert("ClockDiffers")]})


def rolling_upgrade():
    """Each node is away for five minutes, and catches up for two."""
    minutes = range(40)
    away = {node: range(2 + 7 * i, 7 + 7 * i) for i, node in enumerate(NODES)}
    lasts = {"store-silent": [minute for node in NODES for minute in away[node]],
             "range-short-of-replicas": range(2, 23), "placement-paused": range(1, 30),
             "versions-differ": range(7, 21), "flags-differ": range(7, 21),
             "upgrade-not-finished": range(7, 40)}
    series = {}
    for node in NODES:
        def samples(value):
            return " ".join("stale" if m in away[node] else str(int(value(m))) for m in minutes)
        series[of("up", node)] = " ".join(str(int(m not in away[node])) for m in minutes)
        series[of("process_start_time_seconds", node)] = samples(lambda m: m > away[node][0])
        series[of("async_lost_total", node)] = samples(lambda m: 31)
        for id_, span in lasts.items():
            series[of("problem", node, id=id_)] = samples(span.__contains__)
    return Case("a slow rolling upgrade wakes nobody", series, {minute: [] for minute in minutes})


def node_cases():
    gone = alert("ClusterUnreachable")
    yield Case("one node fails", {of("up", "b"): "1 1 0x11 1"},
               during(alert("NodeUnreachable", instance="b"), 12, 14))
    yield Case("all nodes fail", {of("up", node): "1 1 0x14 1" for node in NODES},
               during(gone, 5, 17))
    yield Case("the targets of one cluster vanish",
               {of("up", job="old/rasputin"): "1 1 stale _x4 1 1"},
               during(alert("ClusterUnreachable", job="old/rasputin"), 5, 7))
    yield Case("no target was ever found", {of("up"): "_x6 1"},
               during(alert("ClusterUnreachable", job=None), 3, 6))
    yield Case("all nodes restart together", {of("up", node): "1 1 0 0 1x3" for node in NODES},
               {3: [], 4: [], 5: []})
    yield Case("other programs fail",
               {of("up", job="web"): "0x20", of("process_start_time_seconds", job="web"): "0+1x20"},
               {20: []})
    yield Case("a node keeps restarting", {of("process_start_time_seconds"): "0+60x5 300x40"},
               {4: [], 5: [alert("NodeKeepsRestarting", instance="a")], 32: []})
    yield Case("the first backup starts after more than a night",
               {of("backup_last_mark_seconds", "b", backup="nightly"): "_x1802 0 0"},
               during(alert("BackupMissing"), 1800, 1802))
    yield Case("one of two stores is down",
               {of("store_up", store_number=1): "1x12",
                of("store_up", store_number=2): "1 1 0x6 1"},
               during(alert("StoreDown", instance="a", store_number="2"), 7, 9))
    of_all_stores = {"process_start_time_seconds": "0+60x20", "tls_folder_refused": "1x20",
                     "access_log_failing": "1x20", "async_lost_total": "0 1x19",
                     "async_unknown_total": "0 1x19"}
    yield Case("the stores of a node give one alert",
               {of(name, store_number=number): values
                for name, values in of_all_stores.items() for number in (1, 2)},
               {20: [alert(name, instance="a")
                     for name in ("NodeKeepsRestarting", "TlsFolderRefused", "AccessLogFailing",
                                  "EarlyWritesLost", "EarlyWritesUnknown")]})
    for name, gauge, wait in (("TlsFolderRefused", "tls_folder_refused", 15),
                              ("AccessLogFailing", "access_log_failing", 5)):
        yield Case(gauge, {of(gauge): ones(wait + 2)},
                   during(alert(name, instance="a"), 2 + wait, 4 + wait))


def loss_cases():
    def an_hour(one, begin):
        return {begin - 1: [], begin: [one], begin + 58: [one], begin + 61: []}

    for one, series in (
            (alert("DataUnreadable"), of("requests_total", method="KvService/Get", code="15")),
            (alert("AccessLogLostLines", instance="a"), of("access_log_lost_lines_total"))):
        yield Case(f"{series} grows", {series: "0x69 1x70"}, an_hour(one, 70))
        yield Case(f"{series} appears with its only event", {series: "_x5 1x70"}, an_hour(one, 5))
        yield Case(f"{series} is not scraped for a while", {series: "1x69 stale _x20 1x70"},
                   {minute: [] for minute in (65, 95, 140, 155)})
    for name, counter in (("EarlyWritesLost", "async_lost_total"),
                          ("EarlyWritesUnknown", "async_unknown_total")):
        one = alert(name, instance="a")
        yield Case(f"{counter} grows", {of(counter): "7x4 9x70"}, an_hour(one, 5))
        yield Case(f"{counter} has grown after a long outage",
                   {of(counter): "7 7 stale _x147 9x70"}, an_hour(one, 150))
        yield Case(f"{counter} is old", {of(counter): "_x5 7x70"}, {5: [], 6: [], 70: []})


def call_cases():
    def calls(code, method="KvService/Set", node="a"):
        return of("requests_total", node, method=method, code=code)

    def seconds(method, slow, fast):
        """Returns 20 minutes with so many calls a minute, and then ten without slow ones."""
        fast_ones = f"0+{fast}x30"
        all_ = f"0+{slow + fast}x20 {20 * slow + 21 * fast}+{fast}x9"
        bounds = {"0.001024": fast_ones, "0.524288": fast_ones, "1.048576": all_, "+Inf": all_}
        return {of("request_seconds_count", method=method): all_,
                **{of("request_seconds_bucket", method=method, le=bound): values
                   for bound, values in bounds.items()}}

    def lasting(name):
        return {10: [], 11: [alert(name)], 20: [alert(name)], 26: []}

    never = {minute: [] for minute in range(30)}
    good = {calls(0): "0+900x30"}
    for code in (2, 4, 13, 14):
        yield Case(f"a tenth fails with code {code}", {**good, calls(code): "0+100x20 2000x9"},
                   lasting("CallsFail"))
    yield Case("the series of the errors appear late, on two nodes, and nothing succeeds",
               {calls(14, node=node): "_x5 100+100x15 1600x9" for node in ("a", "b")},
               {15: [], 16: [alert("CallsFail")], 26: []})
    yield Case("few calls fail", {**good, calls(14): "0+30x30"}, never)
    yield Case("calls fail for a minute", {**good, calls(14): "0 0 5000x28"}, never)
    yield Case("the only caller of an idle cluster fails", {calls(14): "0+0.5x30"}, never)
    yield Case("the callers are wrong",
               {calls(code): "0+100x30" for code in (1, 3, 5, 6, 7, 8, 9, 10, 11, 12, 16)}, never)
    waiting = ("ChangeService/Subscribe", "ChangeService/Watch", "LogService/Read", "Health/Watch",
               "DirectoryService/FollowRanges", "KvService/Pipeline", "ClusterService/DrainStore",
               "Watch/Watch", "Lease/LeaseKeepAlive", "Lock/Lock", "Election/Campaign",
               "Election/Observe", "LockService/Acquire", "LogService/Poll")
    yield Case("streams end", {calls(14, method): "0+100x30" for method in waiting}, never)

    yield Case("slow writes among many fast reads",
               {**seconds("KvService/Set", 50, 450), **seconds("KvService/Cas", 50, 450),
                **seconds("KvService/Get", 0, 1000000)}, lasting("CallsSlow"))
    yield Case("slow writes to a keyspace", seconds("KV/Txn", 50, 450), lasting("CallsSlow"))
    for method in ("RemoteStorage/Write", "MetricsService/Export"):
        yield Case(f"slow calls of {method}", seconds(method, 50, 450), lasting("CallsSlow"))
    yield Case("few calls are slow", seconds("KvService/Set", 5, 995), never)
    yield Case("a rare method is slow", seconds("KvService/Set", 2, 0), never)
    long = (*waiting, "KvService/Scan", "ObjectService/Get", "ObjectService/Put")
    yield Case("long calls", {series: values for method in long
                              for series, values in seconds(method, 500, 0).items()}, never)

    for series in (of("refused_total", limit="calls"),
                   of("connections_refused_total", port="clients")):
        yield Case(f"{series} grows", {series: "0+100x20 2000x9"}, lasting("Overloaded"))
        yield Case(f"{series} has a burst", {series: "0 0 5000x28"}, never)


CASES = [*problem_cases(), rolling_upgrade(), *node_cases(), *loss_cases(), *call_cases()]


def expected_alert(name, labels):
    def fill(text):
        text = text.partition(" {{- range")[0]  # The scene of clients-suffer checks that list.
        text = text.replace('{{ or $labels.job "Rasputin" }}', labels.get("job", "Rasputin"))
        return re.sub(r"{{ \$labels\.(\w+) }}", lambda match: labels[match[1]], text)

    return {"exp_labels": {**labels, **RULES[name]["labels"]},
            "exp_annotations": {key: fill(text)
                                for key, text in RULES[name]["annotations"].items()}}


def promtool_test(case):
    series = {of("up"): f"1x{max(case.firing)}", **case.series}
    return {
        "name": case.name,
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "alert_rule_test": [
            {"eval_time": f"{minute}m", "alertname": rule["alert"],
             "exp_alerts": [expected_alert(*one) for one in alerts if one[0] == name]}
            for minute, alerts in case.firing.items() for name, rule in RULES.items()]}


def promtool(*words):
    return subprocess.run([installed.require("promtool"), *map(str, words)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)


def run_case(case):
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"rule_files": [str((MONITORING / "alerts.yaml").absolute())],
                   "evaluation_interval": "1m", "tests": [promtool_test(case)]}, file)
        file.flush()
        return promtool("test", "rules", file.name)


class AlertsTest(unittest.TestCase):
    def test_alerts_fire_exactly_when_the_cases_say(self):
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            for case, run in zip(CASES, pool.map(run_case, CASES)):
                with self.subTest(case.name):
                    self.assertEqual(run.returncode, 0, run.stdout)

    def test_each_alert_has_a_case_in_which_it_begins_and_ends(self):
        tested = set()
        for case in CASES:
            names = [{name for name, _ in case.firing[minute]} for minute in sorted(case.firing)]
            tested |= set.union(*names) - names[0] - names[-1]
        self.assertEqual(tested, set(RULES))
        self.assertEqual(len(RULES), len(read_rules()), "two rules have the same name")

    def test_each_problem_has_its_severity(self):
        self.assertEqual(
            {rule["labels"]["id"]: rule["labels"]["severity"]
             for rule in RULES.values() if "id" in rule["labels"]},
            {id_: "critical" if id_ in CRITICAL_IDS else "warning" for id_ in PROBLEM_IDS})

    def test_each_alert_says_what_to_do_and_is_documented(self):
        manual = pathlib.Path("docs/operate/monitoring.md").read_text()
        for name, rule in RULES.items():
            with self.subTest(name):
                self.assertEqual(set(rule["annotations"]), {"summary", "description", "runbook"})
                # Other tests check the links of the manual, and the heading of each problem.
                runbook = os.path.relpath(rule["annotations"]["runbook"], "docs/operate")
                if "id" in rule["labels"]:
                    self.assertEqual(runbook, "troubleshooting.md#" + rule["labels"]["id"])
                    continue
                link = f"[`{rule['alert']}`]({runbook})"
                row = f"| {link} | {rule['labels']['severity']} | {rule.get('for', '-')} |"
                self.assertIn(row.replace("(monitoring.md", "("), manual)
        critical = manual.split("all others are warnings:")[1].split("\n\n")[0]
        self.assertCountEqual(re.findall("`(.*?)`", critical), CRITICAL_IDS)

    def test_sample_configurations_are_valid(self):
        run = promtool("check", "config", *MONITORING.glob("prometheus*.yaml"))
        self.assertEqual(run.returncode, 0, run.stdout)

    def test_configuration_for_kubernetes_fits_the_manifests(self):
        config = yaml.safe_load((MONITORING / "prometheus_kubernetes.yaml").read_text())
        (job,) = config["scrape_configs"]
        port_name, _, service = job["dns_sd_configs"][0]["names"][0].split(".")[:3]
        services = {one["metadata"]["name"]: one["spec"] for one in yaml.safe_load_all(
            pathlib.Path("deploy/base/services.yaml").read_text())}
        ports = {port["name"]: port["port"] for one in services.values() for port in one["ports"]}
        self.assertTrue(services[service]["publishNotReadyAddresses"])
        self.assertIn(port_name, ["_" + port["name"] for port in services[service]["ports"]])
        address, instance = job["relabel_configs"]
        self.assertEqual(address["regex"], f"(.+):{ports[port_name[1:]]}")
        self.assertEqual(address["replacement"], f"$1:{ports['http']}")
        self.assertEqual(re.fullmatch(instance["regex"], f"rasputin-0.{service}.a.svc:9090")[1],
                         "rasputin-0")


if __name__ == "__main__":
    unittest.main()
