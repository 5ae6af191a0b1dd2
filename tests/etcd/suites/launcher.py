"""Starts rasputind as a member that etcd's flags describe. The script `etcd` calls it."""

import argparse
import ctypes
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.parse

_PR_SET_PDEATHSIG = 1
# These are etcd's flags, and the names of their files in a folder for --etcd-tls.
_TLS_FILES = {"cert-file": "tls.crt", "key-file": "tls.key", "trusted-ca-file": "ca.crt",
              "client-crl-file": "ca.crl"}


def _port(urls: str) -> int:
    url = urllib.parse.urlsplit(urls.split(",")[0])
    if url.scheme not in ("http", "https") or url.port is None:
        sys.exit(f"Rasputin cannot listen at {urls}")
    return url.port


def _program(path: str) -> str:
    return os.path.join(os.path.dirname(sys.argv[0]), "programs", path)


class _Member:
    def __init__(self, arguments: list[str]) -> None:
        parser = argparse.ArgumentParser(allow_abbrev=False)
        for name in ("data-dir", "listen-client-urls", "listen-peer-urls", "initial-cluster"):
            parser.add_argument(f"--{name}", required=True)
        for name in ("quota-backend-bytes", "max-concurrent-streams", *_TLS_FILES):
            parser.add_argument(f"--{name}")
        parser.add_argument("--auto-tls", action="store_true")
        self._flags = flags = parser.parse_known_args(arguments)[0]
        self._certs = self._gather_certificates()
        self._peers = [_port(one.partition("=")[2]) for one in flags.initial_cluster.split(",")]
        self._store = os.path.join(flags.data_dir, "store")
        self._restarts = os.path.exists(self._store)
        self._founds = _port(flags.listen_peer_urls) == self._peers[0] and not self._restarts
        with socket.create_server(("127.0.0.1", 0)) as cli:
            with socket.create_server(("127.0.0.1", 0)) as status:
                self._cli_port, self._http_port = cli.getsockname()[1], status.getsockname()[1]

    def _gather_certificates(self) -> str | None:
        if not (self._flags.cert_file or self._flags.auto_tls):
            return None
        folder = tempfile.mkdtemp(prefix="tls-")
        for flag, name in _TLS_FILES.items():
            if path := getattr(self._flags, flag.replace("-", "_")):
                shutil.copyfile(path, os.path.join(folder, name))
        if self._flags.auto_tls:
            subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj=/O=etcd", "-newkey=ec",
                            "-pkeyopt=ec_paramgen_curve:P-256", "-keyout=tls.key", "-out=tls.crt"],
                           cwd=folder, check=True)
        return folder

    def command(self) -> list[str]:
        flags = self._flags
        seeds = ",".join(f"localhost:{port}" for port in self._peers)
        command = [_program("server/rasputind"), f"--storage-dir={self._store}",
                   "--single-node" if len(self._peers) == 1 else f"--seed-peers={seeds}",
                   "--advertise-host=localhost", "--listen-host=127.0.0.1", "--tls=off",
                   f"--etcd-ports={_port(flags.listen_client_urls)}",
                   f"--peer-port={_port(flags.listen_peer_urls)}", f"--cli-port={self._cli_port}",
                   f"--http-port={self._http_port}", "--log-segment-bytes=1048576",
                   "--log-reserve-bytes=2097152", "--bulk-reserve-bytes=1048576"]
        if flags.max_concurrent_streams:
            command.append(f"--connection-streams-max={flags.max_concurrent_streams}")
        if self._certs:
            command.append(f"--etcd-tls=judged={self._certs}")
            if not flags.trusted_ca_file:
                command.append("--etcd-tls=judged:ca=none")
        return command

    def _administer(self, *arguments: str) -> None:
        subprocess.run([_program("client/rasputin"), *arguments, "--timeout=1m",
                        f"--endpoints=localhost:{self._cli_port}"], check=True)

    def _serves(self, tls: ssl.SSLContext | None) -> bool:
        port = _port(self._flags.listen_client_urls)
        connection = (http.client.HTTPSConnection("localhost", port, context=tls) if tls
                      else http.client.HTTPConnection("localhost", port))
        try:
            if self._restarts:  # The keyspace may demand credentials.
                connection.request("GET", "/health")
                return connection.getresponse().status == 200
            connection.request("POST", "/v3/cluster/member/list", '{"linearizable": true}')
            return len(json.load(connection.getresponse()).get("members", ())) == len(self._peers)
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def make_ready(self) -> None:
        """Creates the keyspace on the first member, and waits until all members hold it."""
        while self._founds:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self._cli_port)) == 0:
                    break
            time.sleep(0.01)
        if self._founds:
            if len(self._peers) > 1:
                self._administer("cluster", "init")
            quota = self._flags.quota_backend_bytes
            self._administer("collection", "create", "judged", "--type=etcd",
                             *([f"--quota-bytes={quota}"] if quota else []))
        tls = None
        if self._certs:
            tls = ssl.create_default_context()
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
            tls.load_cert_chain(f"{self._certs}/tls.crt", f"{self._certs}/tls.key")
        while not self._serves(tls):
            time.sleep(0.02)


def launch(arguments: list[str]) -> None:
    """The server takes this process, so that it gets the signals. A child reports it as ready."""
    member, server = _Member(arguments), os.getpid()
    command = member.command()
    if os.fork() != 0:
        os.execv(command[0], command)
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != server:
        return
    try:
        member.make_ready()
    except subprocess.CalledProcessError:
        os.kill(server, signal.SIGTERM)
        raise
    print("ready to serve client requests", flush=True)
