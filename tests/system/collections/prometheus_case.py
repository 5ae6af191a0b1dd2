"""What the tests with real Prometheus servers share."""

import math
import time

from tests.harness.waiting import until
from tests.system.collections import cluster as collections
from tests.system.collections.prometheus_server import Prometheus

WRITE, READ = ("prometheus.RemoteStorage/" + name for name in ("Write", "Read"))
HOUR = 3600
UNROLLED = "10s:0:1,5m:0:2,1h:0:4"


def yesterday():
    return (int(time.time()) // HOUR - 24) * HOUR


def series_of(name, labels, samples):
    return dict(labels=[dict(name=key.encode(), value=value.encode())
                        for key, value in sorted({"__name__": name, **labels}.items())],
                samples=[dict(timestamp=int(at * 1000), value=value) for at, value in samples])


class PrometheusCase(collections.ClusterCase):
    def create(self, levels):
        self.name = self._testMethodName
        self.cluster.rasputin("collection", "create", self.name, "--type", "timeseries",
                              "--levels", levels)

    def url(self, node, path):
        return f"http://{self.cluster.endpoint(node)}/api/v1/{path}?collection={self.name}"

    def start(self, *flags, **config):
        return self.enterContext(Prometheus(self.cluster.folder, config, flags))

    def start_reader(self, **config):
        return self.start(remote_read=[dict(url=self.url(1, "read"), read_recent=True)], **config)

    def send(self, rpc, **fields):
        return self.cluster.call(rpc, headers=[("rasputin-collection", self.name)], **fields)

    def roll_up(self, levels, level, before=math.inf):
        def is_done():
            token, done = b"", True
            while done and token is not None:
                (page,) = self.cluster.call("TimeseriesService/Scan", collection=self.name,
                                            page_token=token)
                done = all(one.level >= level or one.time_ms >= before * 1000 for one in page.cells)
                token = page.next_page_token or None
            return done
        self.cluster.rasputin("collection", "update", self.name, "--levels", levels, "--yes")
        until(is_done, "the roll-up")

    def compare(self, what, found, wanted, tolerance):
        """Both graphs must have the same series and times. The tolerance is relative."""
        self.assertTrue(wanted, what)
        self.assertEqual({key: list(line) for key, line in found.items()},
                         {key: list(line) for key, line in wanted.items()}, what)
        pairs = [(found[key][at], value) for key in wanted for at, value in wanted[key].items()]
        # The texts are for NaN. Prometheus itself sends -0 as 0.
        errors = [0 if a == b or repr(a) == repr(b) else abs(a - b) / (abs(b) or 1e-300)
                  for a, b in pairs]
        print(f"{len(pairs):5} points, off by at most {max(errors):8.4%}: {what}", flush=True)
        self.assertTrue(all(error <= tolerance for error in errors), (what, max(errors)))
