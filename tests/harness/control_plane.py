"""Runs a real control plane of Kubernetes on the loopback, on top of given endpoints of etcd.

    with ControlPlane(install(), folder, ["http://127.0.0.1:2379"]) as plane:
        plane.start()
        plane.check("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})

No pod runs. The packages also hold a kubelet, kube-proxy and kubeadm, which would change the host,
so never start those, except as `make_etcd_certificates` does. A program ends with the thread that
has started it at the latest. Any thread may send requests.
"""

import collections
import contextlib
import http.client
import json
import pathlib
import secrets
import select
import ssl
import subprocess
import unittest
from typing import Any, Iterator, Optional, Sequence

from tests.harness import network, nodes
from tests.harness.programs import Path
from tests.harness.waiting import until

VERSION = "1.34.3"

_CONDA = pathlib.Path(__file__).resolve().parents[2] / "third_party/conda.sh"
_START_SECONDS = 300


def install() -> pathlib.Path:
    """Returns the folder of Kubernetes' programs. The first call needs the machine's network."""
    done = subprocess.run([_CONDA, f"kubernetes-server={VERSION}", f"kubernetes-client={VERSION}"],
                          capture_output=True, text=True, check=False)
    if done.returncode == 77:
        raise unittest.SkipTest(done.stderr.strip())
    assert done.returncode == 0, done.stderr
    return pathlib.Path(done.stdout.strip(), "bin")


def make_etcd_certificates(programs: Path, folder: pathlib.Path) -> None:
    """Has kubeadm write the certificates for etcd and its clients, as in /etc/kubernetes/pki."""
    folder.mkdir()
    kind = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
    # With all of these given, kubeadm looks for no version, route or container runtime.
    start = {**kind, "kind": "InitConfiguration",
             "localAPIEndpoint": {"advertiseAddress": "198.51.100.1"},
             "nodeRegistration": {"name": "control", "criSocket": f"unix://{folder}/none"}}
    cluster = {**kind, "kind": "ClusterConfiguration", "kubernetesVersion": f"v{VERSION}",
               "certificatesDir": str(folder)}
    config = folder / "kubeadm.yaml"
    config.write_text(f"{json.dumps(start)}\n---\n{json.dumps(cluster)}\n")
    for phase in ("etcd-ca", "etcd-server", "etcd-healthcheck-client", "apiserver-etcd-client"):
        done = subprocess.run([pathlib.Path(programs, "kubeadm"), "init", "phase", "certs", phase,
                               "--config", config], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr


def _is_readable(connection: ssl.SSLSocket) -> bool:
    poller = select.poll()
    poller.register(connection, select.POLLIN)
    return bool(poller.poll(0))


class ControlPlane:
    """An API server, a controller manager and, if wanted, a scheduler. Their logs are in `folder`.

    `etcd_certs` is a folder with ca.crt, tls.crt and tls.key. `gates` is a list of feature gates,
    as in "A=true,B=true". `flags` go to the API server. Requests have every permission.
    """

    def __init__(self, programs: Path, folder: Path, etcd_servers: Sequence[str], *,
                 etcd_certs: Optional[Path] = None, scheduler: bool = False, gates: str = "",
                 flags: Sequence[str] = ()) -> None:
        self.programs, self.folder = pathlib.Path(programs), pathlib.Path(folder).resolve()
        [self.port] = network.free_ports(1)
        self.token = secrets.token_hex(16)
        self.certificate = self.folder / "api.crt"  # It is its own authority.
        self.kubeconfig = self.folder / "kubeconfig"
        self._scheduler, self._gates = scheduler, gates
        self.etcd_servers = etcd_servers  # The next start of the API server takes these.
        self._flags = list(flags)
        if etcd_certs:
            self._flags += [f"--etcd-cafile={etcd_certs}/ca.crt",
                            f"--etcd-certfile={etcd_certs}/tls.crt",
                            f"--etcd-keyfile={etcd_certs}/tls.key"]
        self._processes: dict[str, nodes.Process] = {}
        self._idle: collections.deque[http.client.HTTPSConnection] = collections.deque()
        self._write_credentials()
        self._tls = ssl.create_default_context(cafile=self.certificate)

    def __enter__(self) -> "ControlPlane":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _write_credentials(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        for command in (
                "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 7 -subj /CN=api"
                f" -addext subjectAltName=IP:{network.LOOPBACK} -keyout api.key -out api.crt",
                "ecparam -name prime256v1 -genkey -noout -out accounts.key"):
            subprocess.run(["openssl", *command.split()], cwd=self.folder, capture_output=True,
                           check=True)
        (self.folder / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        cluster = {"server": f"https://{network.LOOPBACK}:{self.port}",
                   "certificate-authority": str(self.certificate)}
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))

    def _spawn(self, name: str, *flags: str) -> None:
        if name not in self._processes:
            with open(self.folder / f"{name}.log", "ab") as log:
                self._processes[name] = nodes.spawn(
                    [self.programs / name, f"--bind-address={network.LOOPBACK}",
                     f"--feature-gates={self._gates}", *flags],
                    cwd=self.folder, stdout=log, stderr=log)

    def start(self) -> None:
        """Starts the programs that were not started, and waits until the API server is ready."""
        self.start_api_server()
        client = (f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false")
        # Without the controller of their life cycle, Nodes that no kubelet renews stay ready.
        self._spawn("kube-controller-manager", *client, "--root-ca-file=api.crt",
                    "--service-account-private-key-file=accounts.key",
                    f"--flex-volume-plugin-dir={self.folder}/flex",
                    "--controllers=*,-node-lifecycle-controller,"
                    "-persistentvolume-attach-detach-controller")
        if self._scheduler:
            self._spawn("kube-scheduler", *client)

    def start_api_server(self) -> None:
        # An address of the loopback may be advertised only without the endpoint reconciler.
        self._spawn("kube-apiserver", f"--advertise-address={network.LOOPBACK}",
                    "--endpoint-reconciler-type=none", f"--secure-port={self.port}",
                    "--tls-cert-file=api.crt", "--tls-private-key-file=api.key", "--cert-dir=.",
                    "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                    "--service-cluster-ip-range=192.0.2.0/24",
                    "--service-account-key-file=accounts.key",
                    "--service-account-signing-key-file=accounts.key",
                    f"--service-account-issuer=https://{network.LOOPBACK}",
                    f"--etcd-servers={','.join(self.etcd_servers)}", *self._flags)

        def is_ready() -> bool:
            self.expect_alive()
            return self.request("GET", "/readyz")[0] == 200
        until(is_ready, lambda: f"the API server: {self.request('GET', '/readyz')}", _START_SECONDS)

    def kill(self) -> None:
        """Ends all programs at once. They keep no state, and can be started again."""
        while self._processes:
            _, process = self._processes.popitem()
            process.kill()
            process.wait()
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()

    def expect_alive(self) -> None:
        """Fails if a program has ended by itself. The next start then replaces it."""
        for name, process in list(self._processes.items()):
            if process.poll() is not None:
                del self._processes[name]
                said = (self.folder / f"{name}.log").read_text(errors="replace")
                raise AssertionError(f"{name} has ended:\n{said[-2000:]}")

    def _connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(network.LOOPBACK, self.port, context=self._tls,
                                           timeout=90)

    def _send(self, connection: http.client.HTTPSConnection, method: str, path: str,
              body: Any = None) -> http.client.HTTPResponse:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection.request(method, path, None if body is None else json.dumps(body).encode(),
                           {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
        return connection.getresponse()

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Returns the status and the answer's JSON, in which plain text becomes a "message".

        The status is 0 without an answer. A request is never repeated.
        """
        try:
            connection = self._idle.pop()
        except IndexError:
            connection = self._connect()
        try:
            if connection.sock and _is_readable(connection.sock):
                connection.close()  # The server has ended it, so the request opens a new one.
            answer = self._send(connection, method, path, body)
            data = answer.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return 0, {"message": str(error)}
        self._idle.append(connection)
        if answer.headers.get_content_type() == "application/json":
            return answer.status, json.loads(data)
        return answer.status, {"message": data.decode(errors="replace")}

    def check(self, method: str, path: str, body: Any = None) -> Any:
        """Returns the answer to a request that must succeed."""
        status, answer = self.request(method, path, body)
        assert 200 <= status < 300, f"{method} {path}: {status} {answer}"
        return answer

    def watch(self, path: str, version: int) -> Iterator[Any]:
        """Yields the events behind a version until the watch ends. A refusal is an ERROR event."""
        with contextlib.closing(self._connect()) as connection, \
                contextlib.suppress(OSError, http.client.HTTPException):
            answer = self._send(connection, "GET", f"{path}?watch=1&allowWatchBookmarks=true"
                                                   f"&resourceVersion={version}")
            if answer.status != 200:
                yield {"type": "ERROR", "object": {"code": answer.status}}
            else:
                yield from (json.loads(line) for line in answer if line.endswith(b"\n"))
