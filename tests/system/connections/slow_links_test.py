#!/usr/bin/python3
"""Real nodes whose links need seconds for one value [H-27], [H-28], [R-39]."""

import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.callers import Caller
from tests.harness.waiting import until

VALUE_BYTES = 3 << 20
RATE = "8mbit"  # The value needs three seconds for a hop, which outlasts every timer.
IP, TC = (shutil.which(tool, path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin")
          for tool in ("ip", "tc"))


def limit_input(ports):
    """Gives what each of these ports receives the rate, with a queue of 20 ms."""
    lines = ["qdisc add dev lo root handle 1: htb"]
    for number, port in enumerate(ports, 1):
        lines += [f"class add dev lo parent 1: classid 1:{number} htb rate {RATE} quantum 65536",
                  f"qdisc add dev lo parent 1:{number} tbf rate {RATE} burst 32k latency 20ms",
                  f"filter add dev lo parent 1: protocol ip u32 match ip dport {port} 0xffff "
                  f"flowid 1:{number}"]
    subprocess.run([IP, "link", "set", "lo", "mtu", "9000"], check=True)
    return subprocess.run([TC, "-batch", "-"], input="\n".join(lines) + "\n", text=True,
                          check=False).returncode == 0


class SlowLinksTest(unittest.TestCase):
    def setUp(self):
        network.require_own_network()
        if IP is None or TC is None:
            self.skipTest("there is no program `ip` or `tc` (package iproute2)")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(nodes.Nodes(folder))
        self.cluster.flags += ["--tls=off", "--autopilot=false", "--placement=false"]
        self.cluster.start_cluster()
        self.cluster.check("range", "split", "m")
        until(self.gather_leaders, "store 1 to lead both ranges")
        if not limit_input(self.cluster.peer_ports):
            self.skipTest("the kernel cannot limit the rate of a link")

    def gather_leaders(self):
        ranges = json.loads(self.cluster.check("range", "ls", "--output", "json").stdout)
        others = [one for one in ranges if int(one.get("leader_store_id", 0)) != 1]
        for one in others:
            self.cluster.cli("lease", "transfer", one["range_id"], 1)
        return not others

    def sent_bytes(self):
        return sum(self.cluster.metrics(node)["rasputin_peer_sent_bytes_total"]
                   for node in range(3))

    def test_a_large_write_crosses_each_link_once_and_lets_another_range_pass(self):
        writer, neighbour = (Caller(self.cluster.endpoint(1)) for _ in range(2))
        self.addCleanup(writer.close)
        self.addCleanup(neighbour.close)
        before = self.sent_bytes()
        write = writer.begin("KvService/Set", key=b"a", value=os.urandom(VALUE_BYTES), request_id={
            "client_id": 1, "sequence": 1, "issued_at_ms": int(time.time() * 1000)})
        seen = [before]
        while not write.done():
            neighbour.ok("KvService/Set", key=b"z", value=b"1")
            seen.append(self.sent_bytes())
            time.sleep(0.1)
        write.result()
        until(lambda: self.sent_bytes() - before > 3 * VALUE_BYTES, "both followers to get it")
        self.assertLess(self.sent_bytes() - before, 3.5 * VALUE_BYTES)
        # A small write that had waited behind the value would have seen all of it pass.
        self.assertLess(max(b - a for a, b in zip(seen, seen[1:])), VALUE_BYTES)


if __name__ == "__main__":
    network.main()
