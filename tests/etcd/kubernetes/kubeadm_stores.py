"""Runs etcd as kubeadm does, or three nodes of Rasputin with a secret and its certificates."""

import base64
import hashlib
import json
import pathlib
import subprocess
from typing import Any

from stores import Tools
from tests.harness import network
from tests.harness.nodes import Nodes
from tests.harness.waiting import until

KEYSPACE = "k8s"
MEMORY_BYTES = 2 << 30
# For each key, these are its revisions, its version, its lease and the hash of its value.
Keys = dict[bytes, tuple[object, ...]]


class Store(Nodes):
    """`pki` is kubeadm's folder of certificates."""

    def __init__(self, tools: Tools, folder: pathlib.Path, pki: pathlib.Path, count: int) -> None:
        folder.mkdir()
        super().__init__(folder, count=count, flags=())
        self.tools, self.pki = tools, pki
        self.etcd_ports = network.free_ports(count)
        self.urls = [f"https://{network.LOOPBACK}:{port}" for port in self.etcd_ports]
        self.tls = [f"--cacert={pki}/etcd/ca.crt", f"--cert={pki}/etcd/healthcheck-client.crt",
                    f"--key={pki}/etcd/healthcheck-client.key"]

    def _attempt(self, url: str, *words: object) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([self.tools.etcdctl, f"--endpoints={url}", *self.tls,
                               "--command-timeout=600s", *map(str, words)],
                              capture_output=True, check=False)

    def etcdctl(self, *words: object) -> bytes:
        done = self._attempt(self.urls[0], *words)
        assert done.returncode == 0, f"etcdctl {words}: {done.stderr[-600:]!r}"
        return done.stdout

    def await_service(self) -> None:
        def serves(url: str) -> bool:
            self.expect_alive()
            return self._attempt(url, "--command-timeout=5s", "get", "x").returncode == 0
        for url in self.urls:
            until(lambda: serves(url), self.log_tails, 300)

    def keys(self, revision: int = 0) -> Keys:
        """Reads all keys at one revision, by default the present one."""
        found: Keys = {}
        start = ""
        while True:
            page: Any = json.loads(self.etcdctl("get", "--from-key", start, "--limit=200",
                                                f"--rev={revision}", "--write-out=json"))
            revision = revision or page["header"]["revision"]
            for pair in page["kvs"]:
                key = base64.b64decode(pair["key"])
                found[key] = (pair["create_revision"], pair["mod_revision"], pair["version"],
                              pair.get("lease"),
                              hashlib.sha256(pair.get("value", "").encode()).digest())
            if not page.get("more"):
                return found
            start = key.decode()


class Etcd(Store):
    def __init__(self, tools: Tools, folder: pathlib.Path, pki: pathlib.Path) -> None:
        super().__init__(tools, folder, pki, count=1)
        peer = f"http://{self.peer_endpoint(0)}"
        self._member = ["--name=control", f"--data-dir={self.storage(0)}",
                        f"--initial-advertise-peer-urls={peer}",
                        f"--initial-cluster=control={peer}"]

    def serve(self) -> None:
        own = self.pki / "etcd"
        self.spawn(0, [self.tools.etcd, *self._member,
                       f"--listen-peer-urls=http://{self.peer_endpoint(0)}",
                       f"--listen-client-urls={self.urls[0]}",
                       f"--advertise-client-urls={self.urls[0]}", f"--cert-file={own}/server.crt",
                       f"--key-file={own}/server.key", f"--trusted-ca-file={own}/ca.crt",
                       "--client-cert-auth", "--watch-progress-notify-interval=5s"])
        self.await_service()

    def restore(self, file: pathlib.Path) -> None:
        done = subprocess.run([self.tools.etcdutl, "snapshot", "restore", file, *self._member,
                               "--bump-revision=1000000000", "--mark-compacted"],
                              capture_output=True, check=False)
        assert done.returncode == 0, f"etcdutl: {done.stderr[-600:]!r}"
        self.serve()


class Rasputin(Store):
    def __init__(self, tools: Tools, folder: pathlib.Path, pki: pathlib.Path) -> None:
        super().__init__(tools, folder, pki, count=3)
        self.check("secret", "create", folder / "secret")
        self.client_flags = [f"--secret-file={folder}/secret"]
        self.flags = [f"--etcd-keyspace={KEYSPACE}", f"--etcd-tls={KEYSPACE}={pki}/etcd",
                      f"--memory-bytes={MEMORY_BYTES}", *self.client_flags]

    def serve(self) -> None:
        for node in self.seeds:
            self.start(node, flags=[f"--etcd-ports={self.etcd_ports[node]}"])
        self.initialize()
        self.await_service()

    def restore(self, file: pathlib.Path) -> None:
        self.check("collection", "drop", KEYSPACE, "--yes")
        self.check("collection", "create", KEYSPACE, "--type=etcd")
        self.check("etcd", "import", KEYSPACE, file)
        self.await_service()

    def peak_bytes(self) -> list[int]:
        return [self.memory_bytes(node, "VmHWM") for node in self.seeds]
