#!/usr/bin/python3
"""A node advertises an address that leads to another cluster, as behind a tunnel [L-18]."""

import json
import os
import pathlib
import tempfile
import unittest

import grpc

from tests.harness import callers, nodes
from tests.harness.waiting import until

COMMANDS = """
kv del --prefix old/ --yes
kv import FOLDER/rows.csv
txn --file FOLDER/script
log append clicks home --collection events
object put report FOLDER/script --collection files
backup FOLDER/backup --collection default
restore FOLDER/backup --into again
bench --operations=set --outstanding=1 --keys=9 --seconds=1 --warmup=0 --rounds=1 --collection=load
"""


def content(cluster):
    """Returns the keys of three collections, and the names of the streams and objects."""
    def first_column(*command):
        return [line.split()[0] for line in cluster.check(*command).stdout.decode().splitlines()]
    found = {name: first_column("kv", "scan", "--keys-only", "--collection", name)
             for name in ("default", "again", "load")}
    return found | {"log": first_column("log", "ls", "--collection=events"),
                    "object": first_column("object", "ls", "--collection=files")}


def flag_of(cluster):
    status = json.loads(cluster.check("cluster", "status", "--output=json").stdout)
    return "--cluster-id=" + status["cluster_id"]


def set_in_cluster(cluster, flag):
    """Returns the code of a set whose method has the name that demands a check of the id."""
    path = f"/{callers.RPCS['KvService/Set'].service}/SetInCluster"
    request = callers.request_of("KvService/Set", key=b"checked", value=b"1")
    headers = [("rasputin-cluster", flag.partition("=")[2])] if flag else []
    with grpc.insecure_channel(cluster.endpoint(0), [("grpc.enable_http_proxy", 0)]) as channel:
        call = channel.unary_unary(path).future(request.SerializeToString(), 60, headers)
        return call.code().name


class OtherClusterTest(unittest.TestCase):
    def start(self, tls=False):
        """Both advertise the local one's client address. With TLS they share an authority."""
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        remote, local = (self.enterContext(nodes.Nodes(tempfile.mkdtemp(dir=self.folder), count=1))
                         for _ in range(2))
        remote.hosts, remote.advertised = ["127.0.0.2"], local.hosts
        remote.client_ports = local.client_ports
        if tls:
            local.check("certs", "create", "--nodes=node0+127.0.0.1+127.0.0.2", "--dir",
                        local.certs)
        for cluster in (remote, local):
            if tls:
                cluster.flags.append(f"--certs-dir={local.certs_of(0)}")
                cluster.client_flags.append(f"--certs-dir={local.certs}/root")
            cluster.seeds = range(0)
            cluster.start(0, flags=["--single-node"])
            cluster.await_page(0, "readyz")
            cluster.check("kv", "set", "old/key", "value")
        return remote, local

    def expect_commands_to_stay(self, remote, local):
        for cluster in (remote, local):
            for name, kind in (("events", "log"), ("files", "object"), ("load", "kv")):
                cluster.check("collection", "create", name, "--type", kind)
        local.check("collection", "create", "again")
        (self.folder / "rows.csv").write_text("key,value\nimported,1\n")
        (self.folder / "script").write_text("set committed 1\n")
        before = content(local)
        self.assertEqual(before["default"], ["old/key"])
        for command in COMMANDS.strip().splitlines():
            remote.check(*(word.replace("FOLDER", str(self.folder)) for word in command.split()))
        self.assertEqual(content(local), before)
        found = content(remote)
        self.assertEqual([found["default"], found["again"]], [["committed", "imported"]] * 2)
        self.assertEqual(len(found["load"]), 9)
        self.assertIn("clicks", found["log"])
        self.assertIn("report", found["object"])

    def test_commands_stay_with_their_endpoint(self):
        self.expect_commands_to_stay(*self.start())

    def test_a_shared_authority_changes_nothing(self):
        self.expect_commands_to_stay(*self.start(tls=True))

    def test_every_kind_of_call_with_another_clusters_id_is_refused(self):
        remote, local = self.start()
        flag = flag_of(remote)
        for command in ("kv get old/key", "kv del --prefix old/ --yes", "cluster init", "whoami",
                        "store audit", "plan pause"):
            with self.subTest(command):
                local.check("kv", "get", "old/key")  # The next get could skip the event loop.
                remote.check(*command.split(), flag)
                self.assertIn(b"another cluster",
                              local.check(*command.split(), flag, code=4).stderr)

    def test_the_longer_name_of_a_method_needs_the_right_id(self):
        remote, local = self.start()
        self.assertEqual(set_in_cluster(local, ""), "UNIMPLEMENTED")
        self.assertEqual(set_in_cluster(local, flag_of(remote)), "OUT_OF_RANGE")
        local.check("kv", "get", "checked", code=1)
        self.assertEqual(set_in_cluster(local, flag_of(local)), "OK")
        local.check("kv", "get", "checked")

    def test_a_get_with_the_right_id_skips_the_event_loop(self):
        remote, _ = self.start()
        flag = flag_of(remote)
        until(lambda: remote.check("kv", "get", "old/key", flag)
              and remote.metrics(0).get("rasputin_direct_gets_total"), "a direct get")


if __name__ == "__main__":
    nodes.enter_own_network()
    unittest.main(verbosity=2)
