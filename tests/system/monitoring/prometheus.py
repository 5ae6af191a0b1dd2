"""A real Prometheus on the loopback, which scrapes nodes and evaluates the project's alerts.

    with Prometheus(folder, ["127.0.0.1:9090"], wait="0s") as prometheus:
        prometheus.await_alert("disk-full")

It ends with this process at the latest. Threads may share it.
"""

import json
import pathlib
import urllib.parse

import yaml

from tests.harness import network, nodes
from tests.harness.waiting import until

MONITORING = pathlib.Path("deploy/monitoring")


def read_rules():
    """Returns the rules of all groups of alerts.yaml."""
    groups = yaml.safe_load((MONITORING / "alerts.yaml").read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


# idle_test.py compares these with the ids that a node exports.
PROBLEM_IDS = [rule["labels"]["id"] for rule in read_rules() if "id" in rule["labels"]]


class Prometheus:
    """Runs the sample configuration with other targets, and scrapes and evaluates each second."""

    def __init__(self, folder, targets, wait=None, rules=None):
        """`targets` are HTTP ports as HOST:PORT. `wait` replaces the `for` of every alert.

        `rules` replace those of alerts.yaml.
        """
        self._folder = pathlib.Path(folder, "prometheus")
        self._folder.mkdir()
        rules = [rule if wait is None else {**rule, "for": wait} for rule in rules or read_rules()]
        (self._folder / "alerts.yaml").write_text(
            json.dumps({"groups": [{"name": "rasputin", "rules": rules}]}))
        config = yaml.safe_load((MONITORING / "prometheus.yaml").read_text())
        config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config["scrape_configs"][0]["static_configs"] = [{"targets": list(targets)}]
        (self._folder / "prometheus.yaml").write_text(json.dumps(config))
        self.address = f"127.0.0.1:{network.free_ports(1)[0]}"
        with open(self._folder / "log", "wb") as log:
            self._process = nodes.spawn(
                ["prometheus", f"--config.file={self._folder}/prometheus.yaml",
                 f"--storage.tsdb.path={self._folder}/data",
                 f"--web.listen-address={self.address}"],
                stdout=log, stderr=log)
        self.until(lambda: network.http_get(f"http://{self.address}/-/ready")[0] == 200,
                   "Prometheus")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()

    def until(self, condition, what):
        """Returns the first true result of `condition`."""
        def holds():
            assert self._process.poll() is None, (self._folder / "log").read_text()
            return condition()
        return until(holds, what)

    def api(self, path, **parameters):
        """Returns the field `data` of an answer of the HTTP API."""
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        status, body = network.http_get(url)
        assert status == 200, f"{path} {parameters}: {body.decode()}"
        return json.loads(body)["data"]

    def query(self, expression):
        """Returns the labels and the present value of each series."""
        return [(series["metric"], float(series["value"][1]))
                for series in self.api("query", query=expression)["result"]]

    def firing(self, name=None):
        """Returns the alerts that fire, each with `labels` and `annotations`.

        `name` is the name of an alert or the id of a problem. None stands for all.
        """
        return [alert for alert in self.api("alerts")["alerts"] if alert["state"] == "firing" and
                (name is None or name in (alert["labels"]["alertname"], alert["labels"].get("id")))]

    def await_alert(self, name):
        """Returns the alerts of this name or id as soon as one fires."""
        return self.until(lambda: self.firing(name), f"the alert {name}")
