#!/usr/bin/python3
"""Types the examples of docs/etcd.md into a shell, as they stand, on three nodes with a secret.

The first calls, etcdutl, kubeadm's certificates and the real kube-apiserver are left to the judges
in tests/etcd. Here the test calls with the API server's flags, and a second cluster stands in for
the old etcd.
"""

import base64
import json
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import tempfile
import textwrap
import unittest
import urllib.request

from tests.harness import installed, network, nodes
from tests.harness.programs import TODAY
from tests.harness.waiting import PATIENCE_SECONDS, until

PAGE = pathlib.Path("docs/etcd.md").read_text("utf-8")
MACHINES = {"etcd1": "127.0.0.10", **{f"node{one}": f"127.0.0.1{one}" for one in (1, 2, 3)}}
KEY = base64.b64encode(b"greeting").decode()
KUBE_APISERVER = 'kube-apiserver() { printf "%s\\n" "$@" >apiserver-flags; }'
# This types the passwords, and waits longer than etcdctl does by default.
ETCDCTL = """etcdctl() {
  [[ "$1 $2" != "user add" ]] || set -- "$@" --new-user-password=secret
  command etcdctl --dial-timeout=60s --command-timeout=60s "$@"
}"""


def examples():
    """Returns all blocks of commands, except those that are left to the judges."""
    blocks = re.findall(r"^ *```\w*\n(.*?)^ *```$", PAGE, re.MULTILINE | re.DOTALL)
    return [textwrap.dedent(block) for block in blocks
            if not re.match(r"[ $]*etcd[cu]tl |rasputind .*/etc/kubernetes/", block)]


def flag(name):
    """Returns the first flag of this name that the page gives with a value."""
    return re.search(rf"{name}=[^`\s]+", PAGE)[0]


class EtcdTest(unittest.TestCase):
    def setUp(self):
        network.require_own_names(MACHINES.items())
        network.NameServer()
        self.folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        # The node 0 is never started, so that the others have the numbers of their machines.
        self.cluster = self.enterContext(nodes.Nodes(self.folder, count=4, flags=[
            *nodes.FLAGS, flag("--etcd-keyspace"), flag("--etcd-ports")]))
        self.cluster.hosts, self.cluster.seeds = list(MACHINES.values()), range(1, 4)
        self.cluster.check("secret", "create", self.folder / "secret")
        self.cluster.client_flags.append(f"--secret-file={self.folder}/secret")
        self.cluster.flags += self.cluster.client_flags
        self.cluster.start_cluster()

    def type(self, commands):
        """Returns what the commands print. All must succeed."""
        done = subprocess.run(
            ["bash", "-ec", f"{KUBE_APISERVER}\n{commands}"], cwd=self.folder, text=True,
            env={"PATH": os.path.dirname(TODAY.rasputin) + ":" + installed.PATH,
                 "RASPUTIN_ENDPOINTS": self.cluster.endpoints(),
                 "RASPUTIN_SECRET_FILE": "secret"},
            stdin=subprocess.DEVNULL, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, commands + done.stderr)
        return done.stdout

    def client(self, url, authority, certificate, key):
        """Returns a function that makes a call of etcd's KV as soon as the keyspace takes it."""
        tls = ssl.create_default_context(cafile=self.folder / authority)
        tls.load_cert_chain(self.folder / certificate, self.folder / key)
        tls.set_alpn_protocols(["http/1.1"])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=tls))
        errors = []

        def attempt(call, fields):
            try:
                with opener.open(f"{url}/v3/kv/{call}", json.dumps(fields).encode(),
                                 PATIENCE_SECONDS) as answer:
                    return json.load(answer)
            except OSError as error:
                errors.append(error)
        return lambda call, **fields: until(lambda: attempt(call, {"key": KEY, **fields}),
                                            lambda: f"{url}, which says {errors[-1:]}")

    def start_old_etcd(self):
        """Returns a client of etcd1, whose files have the names of the example."""
        (self.folder / "old").mkdir()
        old = self.enterContext(nodes.Nodes(self.folder / "old", count=1))
        old.hosts, old.seeds = [MACHINES["etcd1"]], range(0)
        old.check("certs", "create", "--nodes=etcd1+" + old.host(0), "--dir", old.certs)
        old.start(0, flags=["--single-node", "--etcd-keyspace=old",
                            f"--certs-dir={old.certs}/etcd1"])
        files = {"ca.crt": "ca.crt", "tls.crt": "client.crt", "tls.key": "client.key"}
        for name, copy in files.items():
            shutil.copy(old.certs / "root" / name, self.folder / copy)
        return self.client("https://etcd1:2379", *files.values())

    def test_the_commands_work_as_they_stand(self):
        kubernetes, ports, users, restore, moving_in, moving_out = examples()
        self.type(kubernetes)
        flags = dict(re.findall(r"--etcd-(\w+)=(.*)", self.type("cat apiserver-flags")))
        clients = [self.client(url, flags["cafile"], flags["certfile"], flags["keyfile"])
                   for url in flags["servers"].split(",")]
        for client in clients:
            client("put", value=KEY)
        kube = clients[0]
        written = kube("range")["kvs"]
        self.assertEqual(written[0]["version"], "3")

        self.assertIn("2380", self.type(ports))
        self.type("rasputin credential create ev --allow read:events --certificate --out events")
        events = self.client("https://node2:2380", *(
            "events/" + name for name in ("ca.crt", "tls.crt", "tls.key")))
        self.assertNotIn("kvs", events("range"))

        self.type(f"{ETCDCTL}\n{users}\netcdctl put /app/a 1 --user app:secret")
        self.assertIn("permission denied", self.type(
            f"{ETCDCTL}\nexport ETCDCTL_CACERT=ops/ca.crt\n"
            "! etcdctl get greeting --user app:secret --endpoints https://node3:2379 2>&1"))

        self.type("rasputin backup monday")
        kube("deleterange")
        self.type(restore)
        self.assertEqual(kube("range")["kvs"], written)

        old = self.start_old_etcd()
        value = b"This value has moved."
        old("put", value=base64.b64encode(value).decode())
        self.type("rasputin collection drop k8s --yes; rasputin collection create k8s --type etcd")
        # This etcd wants certificates and passwords, for which the first step names a flag.
        self.assertIn("--with-users", self.type(f"! {moving_in.strip()} 2>&1"))
        self.type(f"{moving_in.strip()} --with-users >following &\n"
                  "until grep -qs 'caught up' following; do kill -0 $!; sleep 0.1; done\n"
                  "kill -USR1 $!; wait $!")
        self.assertEqual(kube("range")["kvs"], old("range")["kvs"])

        self.type(moving_out)
        self.assertIn(value, (self.folder / "k8s.db").read_bytes())


if __name__ == "__main__":
    network.main()
