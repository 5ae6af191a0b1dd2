"""A real Prometheus on the loopback, which scrapes nodes and evaluates the project's alerts.

    with Prometheus(folder, ["127.0.0.1:9090"], wait="0s") as prometheus:
        prometheus.await_alert("disk-full")

It ends with this process at the latest. Threads may share it.
"""

import json
import pathlib
import socket
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

import yaml

MONITORING = pathlib.Path("deploy/monitoring")
PATIENCE_SECONDS = 120


def read_rules():
    """Returns the rules of all groups of alerts.yaml."""
    groups = yaml.safe_load((MONITORING / "alerts.yaml").read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


# idle_test.py compares these with the ids that a node exports.
PROBLEM_IDS = [rule["labels"]["id"] for rule in read_rules() if "id" in rule["labels"]]


class Prometheus:
    """Runs the sample configuration with other targets, and scrapes and evaluates each second."""

    def __init__(self, folder, targets, wait=None):
        """`targets` are HTTP ports as HOST:PORT. `wait` replaces the `for` of every alert."""
        self._folder = pathlib.Path(folder, "prometheus")
        self._folder.mkdir()
        rules = [rule if wait is None else {**rule, "for": wait} for rule in read_rules()]
        (self._folder / "alerts.yaml").write_text(
            json.dumps({"groups": [{"name": "rasputin", "rules": rules}]}))
        config = yaml.safe_load((MONITORING / "prometheus.yaml").read_text())
        config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config["scrape_configs"][0]["static_configs"] = [{"targets": list(targets)}]
        (self._folder / "prometheus.yaml").write_text(json.dumps(config))
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = "127.0.0.1:%d" % free.getsockname()[1]
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with open(self._folder / "log", "wb") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "prometheus",
                 f"--config.file={self._folder}/prometheus.yaml",
                 f"--storage.tsdb.path={self._folder}/data",
                 f"--web.listen-address={self.address}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        self.until(self._ready, "Prometheus")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()

    def _ready(self):
        try:
            self._opener.open(f"http://{self.address}/-/ready", timeout=PATIENCE_SECONDS).close()
        except OSError:
            return False
        return True

    def until(self, condition, what):
        """Returns the first true result of `condition`."""
        end = time.monotonic() + PATIENCE_SECONDS
        while not (result := condition()):
            assert self._process.poll() is None, (self._folder / "log").read_text()
            assert time.monotonic() < end, f"waited in vain for {what}"
            time.sleep(0.25)
        return result

    def api(self, path, **parameters):
        """Returns the field `data` of an answer of the HTTP API."""
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        try:
            with self._opener.open(url, timeout=PATIENCE_SECONDS) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path} {parameters}: {error.read().decode()}") from None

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

    def await_end_of_alert(self, name):
        self.until(lambda: not self.firing(name), f"the end of the alert {name}")
