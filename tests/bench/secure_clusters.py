"""Runs the clusters of clusters.py with TLS on their client and peer ports.

Both systems get their certificates from `rasputin certs`, unless Rasputin has a secret. With
`restricted`, the load comes from a user who may read and write only the benchmark's keys.
"""

import pathlib
import ssl
from typing import Any, Optional, Sequence

import grpc

import clusters


def _make_certificates(cluster: clusters.Cluster) -> pathlib.Path:
    folder = cluster.folder / "certs"
    nodes = ",".join(f"node{node}+127.0.0.1" for node in cluster.nodes)
    clusters.run(cluster.client, "certs", "create", "--nodes", nodes, "--dir", folder)
    return folder


def _common_name(certificate: pathlib.Path) -> bytes:
    """The subject follows the issuer. In both, a tag and a length follow the name's identifier."""
    rest = ssl.PEM_cert_to_DER_cert(certificate.read_text()).split(b"\x06\x03\x55\x04\x03")[2]
    return rest[2:2 + rest[1]]


def _field(number: int, value: bytes) -> bytes:
    """Encodes a field of Protocol Buffers that has fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


class SecureRasputin(clusters.Rasputin):
    """The restricted user has a token. Without him, root shows its certificate."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, flags: Sequence[str], *,
                 restricted: bool) -> None:
        super().__init__(programs, folder)
        self._certs = _make_certificates(self)
        self._restricted = restricted
        self.flags = [*flags, f"--certs-dir={self._certs}/node{{node}}"]

    def cli(self, *words: object, timeout: Optional[float] = 600) -> Any:
        return super().cli(f"--certs-dir={self._certs}/root", *words, timeout=timeout)

    def _initialise(self) -> None:
        super()._initialise()
        if self._restricted:
            self.cli("role", "create", "bench", "--allow", "read,write:default/bench-")
            self.cli("user", "create", "bench", "--role", "bench")
            self.cli("token", "create", "bench", "--out", self._certs / "token", "--wait")

    def _bench_flags(self) -> list[str]:
        if not self._restricted:
            return []
        return [f"--certs-dir={self._certs}/public", f"--token-file={self._certs}/token"]


class SecretRasputin(clusters.Rasputin):
    """The nodes share a secret, and the load comes from an application with its credential."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, flags: Sequence[str]) -> None:
        super().__init__(programs, folder)
        clusters.run(self.client, "secret", "create", self.folder / "secret")
        self._secret_flag = f"--secret-file={self.folder}/secret"
        self.flags = [*flags, self._secret_flag]

    def cli(self, *words: object, timeout: Optional[float] = 600) -> Any:
        return super().cli(self._secret_flag, *words, timeout=timeout)

    def _initialise(self) -> None:
        super()._initialise()
        self.cli("credential", "create", "bench", "--allow", "read,write:default/bench-", "--out",
                 self.folder / "bench")

    def _bench_flags(self) -> list[str]:
        return [f"--certs-dir={self.folder}/bench", f"--token-file={self.folder}/bench/token"]


class SecureEtcd(clusters.Etcd):
    """etcd finds the user's name in the common name of his certificate."""

    scheme = "https"

    def __init__(self, server: pathlib.Path, client: pathlib.Path, folder: pathlib.Path, *,
                 restricted: bool) -> None:
        super().__init__(server, client, folder)
        self._certs = _make_certificates(self)
        self._restricted = restricted
        clusters.run(client, "certs", "user", "bench", "--dir", self._certs)

    def _command(self, node: int) -> list[str]:
        own = self._certs / f"node{node}"
        flags = (f"cert-file={own}/tls.crt", f"key-file={own}/tls.key",
                 f"trusted-ca-file={own}/ca.crt", "client-cert-auth")
        return super()._command(node) + [port + flag
                                         for port in ("--", "--peer-") for flag in flags]

    def _initialise(self) -> None:
        super()._initialise()
        if not self._restricted:
            return
        root = grpc.ssl_channel_credentials(*((self._certs / "root" / name).read_bytes()
                                              for name in ("ca.crt", "tls.key", "tls.crt")))
        with grpc.secure_channel(self.endpoints[0], root,
                                 [("grpc.enable_http_proxy", 0)]) as channel:
            def call(method: str, request: bytes) -> None:
                channel.unary_unary(f"/etcdserverpb.Auth/{method}")(request, timeout=30)

            no_password, read_and_write = b"\x08\x01", b"\x08\x02"
            for user, role in ((b"root", b"root"),
                               (_common_name(self._certs / "bench/tls.crt"), b"bench")):
                call("RoleAdd", _field(1, role))
                call("UserAdd", _field(1, user) + _field(3, no_password))
                call("UserGrantRole", _field(1, user) + _field(2, role))
            permission = read_and_write + _field(2, b"bench-") + _field(3, b"bench.")
            call("RoleGrantPermission", _field(1, b"bench") + _field(2, permission))
            call("AuthEnable", b"")

    def _bench_flags(self) -> list[str]:
        return [*super()._bench_flags(), f"--etcd-certs-dir={self._certs}/bench"]
