#!/usr/bin/python3
"""Real nodes with two stores each stay one service: in commands, in etcd's API and offline."""

import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import tempfile
import threading
import time
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until

ACCEPT = "--accept-loss-of-acknowledged-writes"


class SetOfThreePods(http.server.BaseHTTPRequestHandler):
    """Stands in for the API server of Kubernetes."""

    def do_GET(self):
        body = json.dumps({"kind": "StatefulSet", "spec": {"replicas": 3}}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class SeveralStoresTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(
            self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.cluster = self.enterContext(nodes.Nodes(self.folder, count=4, stores=2))
        self.cluster.seeds = range(3)

    def start(self, flags_of=lambda node: []):
        for node in range(3):
            self.cluster.start(node, flags=flags_of(node))
        self.cluster.initialize()
        for node in range(3):
            self.cluster.await_page(node, "readyz")
        self.ids = until(self.ids_of_six_stores, "six stores")

    def ids_of_six_stores(self):
        """Returns the ids of the first and the second store of each node."""
        found = {(store.get("node"), store.get("store_number")): store["store_id"]
                 for store in self.ask("store", "ls")}
        ids = [[found.get((self.cluster.peer_endpoint(node), number)) for number in (1, 2)]
               for node in range(3)]
        return ids if all(map(all, ids)) else None

    def ask(self, *words, code=0):
        return json.loads(self.cluster.check(*words, "--output=json", code=code).stdout)

    def wanted(self):
        return {store["store_id"]: store["wanted"] for store in self.ask("store", "ls")
                if store["wanted"] != "active"}

    def rows(self):
        titles, *rows = [re.split(r"  +", line) for line in
                         self.cluster.check("cluster", "status").stdout.decode().splitlines()[1:]]
        return {row[1]: dict(zip(titles, row)) for row in rows}

    def silences(self):
        return [problem["text"] for problem in self.ask("doctor", code=None)["problems"]
                if problem["id"] == "store-silent"]

    def put_on(self, collection, number):
        """Moves the collection's range to the stores of this number, and returns its id."""
        self.cluster.check("plan", "pause")

        def move():  # A move that has begun before the pause may still be under way.
            (found,) = self.ask("range", "ls", "--collection", collection)
            held = {replica["store_id"] for replica in found["replicas"]}
            for ids in self.ids:
                if ids[number - 1] not in held:
                    self.cluster.check("range", "replicas", found["range_id"], "replace",
                                       ids[2 - number], ids[number - 1], code=None)
            return held == {ids[number - 1] for ids in self.ids} and found["range_id"]
        return until(move, f"{collection} on the stores of number {number}")

    def offline(self, *words, node=0, code=0, folders=()):
        flags = [f"--storage-dir={one}" for one in folders or [self.cluster.storage(node)]]
        done = subprocess.run([self.cluster.programs.rasputind, *words, *flags], check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def test_a_node_is_one_row_one_operand_and_one_problem(self):
        self.start()
        cluster, (first, second) = self.cluster, self.ids[2]
        rows = self.rows()
        self.assertCountEqual(rows, map(cluster.endpoint, range(3)))
        self.assertEqual(rows[cluster.endpoint(2)]["STORE"], f"{first},{second}")
        # The disk is that of the machine, which may be nearly full.
        until(lambda: {one["id"] for one in self.ask("doctor", code=None)["problems"]}
              <= {"disk-nearly-full"}, lambda: str(cluster.cli("doctor")))
        self.assertEqual(self.ask("doctor", code=None)["can_lose"]["nodes"], 1)

        self.assertIn(b"fits several nodes",
                      cluster.check("store", "drain", cluster.host(2), code=2).stderr)
        self.assertIn(f"store {first} of the same node stays".encode(),
                      cluster.check("store", "drain", second).stderr)
        cluster.check("store", "decommission", cluster.peer_endpoint(2), code=4)
        self.assertEqual(self.wanted(), {second: "draining"})
        self.assertEqual(self.ask("store", "drain", cluster.endpoint(2), "--wait")["store_ids"],
                         [first, second])
        self.assertEqual(self.rows()[cluster.endpoint(2)]["WANTED"], "draining")
        cluster.check("store", "undrain", cluster.peer_endpoint(2))
        self.assertEqual(self.wanted(), {})

        for finding, count in (("--any-node", 6), (f"--pids=one={cluster.pid(0)}", 2)):
            result = cluster.check("bench", "--operations=get", "--outstanding=1", "--keys=10",
                                   "--seconds=0.1", "--warmup=0", "--output=json", finding).stdout
            self.assertEqual(len(set(re.findall(rb'"(\S+/rasputind-\d)"', result))), count)

        os.kill(cluster.store_pids(2)[2], signal.SIGSTOP)
        self.assertEqual(self.rows()[cluster.endpoint(2)]["REACHABLE"], "1 of 2 down")
        until(lambda: any("silent store's disk" in text for text in self.silences()), "a disk")
        cluster.kill(2)
        whole = f"Node {cluster.peer_endpoint(2)} with stores {first} and {second} does not answer"
        until(lambda: [text.startswith(whole) for text in self.silences()] == [True], "one problem")

    def test_a_keyspace_on_further_stores_has_the_nodes_as_members(self):
        ports = network.free_ports(3)
        self.start(lambda node: [f"--etcd-ports={ports[node]}", "--etcd-keyspace=k8s"])
        until(lambda: all(map(network.listens, ports)), "the ports of the keyspace")
        range_id = self.put_on("k8s", 2)
        self.cluster.check("lease", "transfer", range_id, self.ids[0][1])
        members = [str(ids[0]) for ids in self.ids]

        def call(node, path, **request):
            connection = http.client.HTTPConnection(network.LOOPBACK, ports[node])
            self.addCleanup(connection.close)
            connection.request("POST", "/v3/" + path, json.dumps(request))
            answer = connection.getresponse()
            body = answer.read()
            self.assertEqual(answer.status, 200, body)
            return json.loads(body)

        def gauges(name):
            return [re.findall(rf"(?m)^{name} (\d+)$", self.cluster.read_page(node, "metrics/etcd"))
                    for node in range(3)]

        def await_leader(leader):
            until(lambda: gauges("etcd_server_is_leader") ==
                  [[str(int(node == leader))] for node in range(3)], "the leader in the metrics")
            until(lambda: all(call(node, "maintenance/status").get("leader") == members[leader]
                              for node in range(3)), "the leader in the status")

        await_leader(0)
        self.assertEqual({one["ID"]: one["clientURLs"]
                          for one in call(1, "cluster/member/list")["members"]},
                         {member: [f"http://{network.LOOPBACK}:{port}"]
                          for member, port in zip(members, ports)})
        call(0, "maintenance/transfer-leadership", targetID=members[1])
        await_leader(1)
        self.assertEqual(len({call(node, "maintenance/hashkv")["hash"] for node in range(3)}), 1)
        page = self.cluster.read_page(0, "metrics/etcd")
        self.assertCountEqual(re.findall(r'etcd_network_active_peers{Local="(\w+)",Remote="(\w+)"',
                                         page), [(members[0], other) for other in members[1:]])
        self.assertIn("etcd_disk_wal_fsync_duration_seconds_count", page)
        os.kill(self.cluster.store_pids(2)[2], signal.SIGSTOP)
        self.assertEqual(gauges("etcd_server_has_leader"), [["1"], ["1"], ["0"]])

    def test_verify_and_recover_take_all_stores_of_a_node(self):
        other_disk = self.folder / "disk"
        flags = [[f"--store-dirs={other_disk}"], [], []]
        self.start(flags.__getitem__)
        cluster = self.cluster
        began_ms = int(time.time() * 1000)
        cluster.check("collection", "create", "first")
        for collection, number in (("first", 1), ("default", 2)):
            range_id = self.put_on(collection, number)
            cluster.check("lease", "transfer", range_id, self.ids[0][number - 1])
            cluster.check("kv", "set", "key", collection, "--collection", collection)
        for node in (1, 2, 0):
            cluster.kill(node)
        until(lambda: not any(network.listens(port + step) for port in cluster.peer_ports
                              for step in (0, 1)), "the end of all stores")

        disks = [cluster.storage(0), other_disk]
        self.assertIn("All 2 stores are sound", self.offline("verify", folders=disks))
        second = cluster.storage(1) / "store-2"
        (second / "log/MANIFEST").write_bytes(b"damaged")
        self.assertIn(f"{second}: the store is damaged", self.offline("verify", node=1, code=3))
        shutil.rmtree(second)
        self.assertIn("only 1 of the node's 2 stores", self.offline("verify", node=1, code=1))

        # Node 2 can read the report of node 0, and keeps the majority with it.
        report = self.folder / "report"
        self.offline("recover", "inspect", f"--report={report}", folders=disks)
        shown = self.offline("recover", "inspect", "--lost-stores={},{}".format(*self.ids[1]),
                             f"--reports={report}", node=2)
        self.assertEqual(len(re.findall(r"(?m)^store \d+ of cluster", shown)), 2)
        self.assertNotIn("HAS LOST", shown)

        lost = "--lost-stores={},{},{},{}".format(*self.ids[1], *self.ids[2])
        recover = ["recover", "lost-majority", lost, ACCEPT]
        copies = [shutil.copytree(disk, f"{disk}-copy") for disk in disks]
        self.assertIn(f"another store in {other_disk}",
                      self.offline(*recover, folders=copies[:1], code=4))
        self.assertIn("Done", self.offline(*recover, folders=copies))
        self.assertFalse((other_disk / "AUDIT").exists())

        shown = self.offline(*recover, folders=disks)
        self.assertEqual(shown.count("Done"), 1)
        for version in re.findall(r"(?m)^The newest write on store \d+ is (\S+)", shown) or [0]:
            self.assertGreaterEqual(int(version) >> 16, began_ms)
        cluster.start(0, flags=flags[0])
        for collection in ("first", "default"):
            got = cluster.check("kv", "get", "key", "--collection", collection,
                                endpoints=cluster.endpoint(0))
            self.assertEqual(got.stdout.decode().strip(), collection)

    def test_the_hook_of_a_pod_that_is_scaled_away_waits_for_both_its_stores(self):
        self.start()
        cluster = self.cluster
        cluster.check("plan", "pause")  # The new node's first store must stay empty.
        cluster.start(3)
        cluster.await_page(3, "readyz")
        until(lambda: len(self.ask("store", "ls")) == 8, "eight stores")
        (second,) = [store["store_id"] for store in self.ask("store", "ls")
                     if store["node"] == cluster.peer_endpoint(3) and store["store_number"] == 2]
        range_id = self.put_on("default", 2)
        cluster.check("range", "replicas", range_id, "replace", self.ids[2][1], second)

        cluster.create_certificates()
        account = cluster.certs_of(0)
        for name in ("token", "namespace"):
            (account / name).write_text("shop")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(account / "tls.crt", account / "tls.key")
        api = self.enterContext(http.server.HTTPServer((network.LOOPBACK, 0), SetOfThreePods))
        api.socket = tls.wrap_socket(api.socket, server_side=True)
        threading.Thread(target=api.serve_forever).start()
        self.addCleanup(api.shutdown)
        log = self.folder / "hook"
        log.touch()
        hook = self.enterContext(nodes.spawn(
            cluster.command_line("kubernetes", "stop", f"--storage-dir={cluster.storage(3)}",
                                 f"--account-dir={account}", f"--logfile={log}",
                                 endpoints=cluster.endpoint(3)),
            env={**os.environ, "POD_NAME": "rasputin-3",
                 "KUBERNETES_SERVICE_HOST": network.LOOPBACK,
                 "KUBERNETES_SERVICE_PORT": str(api.server_port)}))
        self.addCleanup(hook.kill)
        until(lambda: len(self.wanted()) == 2, log.read_text)
        (first,) = set(self.wanted()) - {second}
        cluster.check("store", "replace", first, self.ids[2][0])
        cluster.check("store", "forget", first)
        until(lambda: f"Store {second} still has replicas" in log.read_text(), log.read_text)
        self.assertIsNone(hook.poll())
        cluster.check("plan", "resume")
        until(lambda: hook.poll() == 0, log.read_text)
        self.assertEqual(len(self.ask("store", "ls")), 6)


if __name__ == "__main__":
    network.main()
