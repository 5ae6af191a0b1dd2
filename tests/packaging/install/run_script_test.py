#!/usr/bin/python3
"""./run.sh keeps its data, whatever ports and number of nodes the next start has."""

import re
import shutil
import signal
import socket
import urllib.request

import harness
from harness import run


class RunScriptTest(harness.TestCase):
    def setUp(self):
        super().setUp()
        checkout = self.folder / "a checkout"
        checkout.mkdir()
        self.data = checkout / "_rasputin_test"
        self.programs = harness.programs()
        self.script = (shutil.copy(harness.ROOT / "run.sh", checkout), "--programs", self.programs)

    def cluster(self, *arguments):
        return self.start(*self.script, *arguments, until="Ctrl-C stops", cwd=self.folder)

    def ask(self, port, command, code=0):
        return run(self.programs / "rasputin", f"--endpoints=127.0.0.1:{port}", "--timeout=60s",
                   *command.split(), code=code)

    def test_a_key_survives_ctrl_c_and_other_ports_until_fresh(self):
        cluster = self.cluster()
        self.ask(8880, "kv set greeting kept")
        self.assertEqual(cluster.stop(signal.SIGINT), 130)
        (self.data / "NODES").unlink()  # Version 0.1.0 left the folder like this.
        with self.cluster():
            self.assertEqual(self.ask(8882, "kv get greeting"), "kept")
        with self.cluster("--base-port=20000"):
            self.assertEqual(self.ask(20010, "kv get greeting"), "kept")
            ports = {int(line.split()[3].rpartition(":")[2])
                     for line in run("ss", "-Hltn").splitlines()}
            self.assertEqual(ports, {base + i for base in (20000, 20010, 20020) for i in range(3)})
        (self.data / "node1.backup").mkdir()
        with self.cluster("1", "--fresh"):
            self.assertTrue((self.data / "node1.backup").exists())
            self.ask(8880, "kv get greeting", code=1)
            self.assertFalse((self.data / "node2").exists())

    def test_each_node_serves_the_keyspace_at_its_own_port(self):
        with socket.create_server(("127.0.0.1", 2380)):
            self.assertIn("port 2380 is in use", run(*self.script, "--etcd", code=1))
        with self.cluster("--etcd"):
            harness.put_through_etcd(2379)
            for port in (2380, 2381):
                self.assertIn(harness.ETCD_VALUE, harness.get_through_etcd(port))
        with self.cluster("--etcd", "--base-port=20000"):
            harness.wait_for(harness.ETCD_VALUE, lambda: harness.get_through_etcd(20032))

    def test_the_printed_address_opens_the_data_also_after_a_restart(self):
        with self.cluster("1") as cluster:
            base, secret = re.search(r"Console: (\S+)#secret=(\w{32})\n", cluster.output()).groups()
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.addheaders = [("Rasputin-Console", secret)]
        with self.cluster(), opener.open(base + "console/data?view=keys") as answer:
            self.assertEqual(answer.status, 200)

    def test_a_kept_cluster_grows_and_does_not_shrink(self):
        with self.cluster("1"):
            self.ask(8880, "kv set greeting kept")
        self.assertIn("1 nodes answered", run(*self.script, "--check"))
        with self.cluster("3", "--base-port", "20000"):
            harness.wait_for("kept", lambda: self.ask(20012, "kv get greeting", code=None))
        self.assertIn("so all 3 start", run(*self.script, "1", "--check"))

    def test_a_second_cluster_needs_its_own_folder_and_ports(self):
        self.cluster("1")
        self.ask(8880, "kv set greeting first")
        self.assertIn("its own --dir", run(*self.script, "--fresh", "--base-port=20000", code=1))
        self.assertIn("use --base-port", run(*self.script, "--dir", self.folder / "two", code=1))
        self.cluster("1", "--dir=two", "--base-port=20000")
        self.assertTrue((self.folder / "two/node1/data").is_dir())
        self.ask(20010, "kv get greeting", code=1)
        self.assertEqual(self.ask(8880, "kv get greeting"), "first")

    def test_fresh_spares_a_node_started_by_hand_and_a_foreign_folder(self):
        run(*self.script, "1", "--check")
        with self.start(self.data / "node1/start.sh", until=""):
            self.ask(8880, "kv set greeting kept")
        self.start(self.programs / "rasputind", "--single-node",
                   f"--storage-dir={self.data}/node4/data")
        self.ask(8880, "kv set greeting kept")
        self.assertIn("still runs", run(*self.script, "--fresh", "--base-port=20000", code=1))
        self.assertIn("other files", run(*self.script, "--fresh", "--dir", self.folder, code=1))

    def test_wrong_arguments_change_nothing(self):
        for arguments in ("0", "--base-port", "--base-port=80", "--base-port=65508",
                          "--base-port=08880", "--base-port=x", "--dir=", "--dir --fresh",
                          "--base-port=65498 --etcd"):
            run(*self.script, *arguments.split(), code=2)
        self.assertFalse(self.data.exists())


if __name__ == "__main__":
    harness.main()
