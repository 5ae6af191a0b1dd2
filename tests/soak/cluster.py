"""The secured cluster of the soak test, the ways to call it, and its followed backup.

Only the main thread may start nodes and followers, because they end with their thread.
"""

import json
import pathlib
import shutil
import ssl
import subprocess
from typing import Any, Sequence

import rasputin

from tests.harness import gateway, nodes
from tests.harness.outcomes import Failed, expect
from tests.harness.programs import Programs
from tests.harness.waiting import until

# This is the least memory that the manual allows, so that the caches are full early.
MEMORY_BYTES = 512 << 20
ETCD_PORT = 2379
CALL_SECONDS = 15
PATIENCE_SECONDS = 600
FAILURES = (*gateway.FAILURES, rasputin.RasputinError)


class Cluster(nodes.Nodes):
    """Nodes with mutual TLS. Commands act as root, and all other calls as the user `soak`."""

    def __init__(self, folder: pathlib.Path, programs: Programs, hosts: Sequence[str],
                 entries: Sequence[Sequence[str]]) -> None:
        """`entries` has the words before each node's command."""
        folder.mkdir()
        super().__init__(folder, count=len(hosts), programs=programs,
                         flags=[f"--memory-bytes={MEMORY_BYTES}", f"--etcd-ports={ETCD_PORT}"])
        self.hosts = list(hosts)
        self._entries = entries
        self.token = folder / "soak.token"
        self.use_tls()
        self.ask("certs", "user", "soak", "--dir", self.certs)
        self.tls = ssl.create_default_context(cafile=self.certs / "soak/ca.crt")
        self.tls.load_cert_chain(self.certs / "soak/tls.crt", self.certs / "soak/tls.key")
        self.client = rasputin.Client(self.endpoints().split(","), timeout=CALL_SECONDS,
                                      certs_dir=self.certs / "soak")

    def launch(self, node: int, *flags: str) -> None:
        """Starts a node, out of the reach of a terminal's Ctrl-C."""
        self.start(node, flags=flags, prefix=["setsid", *self._entries[node]])

    def open(self) -> None:
        for node in self.seeds:
            self.launch(node)
        self.initialize()
        self.insist("role", "create", "soak", "--allow=read,write:soak-*")
        self.insist("user", "create", "soak", "--role=soak")
        self.insist("token", "create", "soak", "--out", self.token, "--wait")

    def ask(self, *words: object, data: bytes = b"", codes: Sequence[int] = (0,),
            seconds: int = CALL_SECONDS) -> bytes:
        """Returns the output of a command, or raises Failed."""
        try:
            done = subprocess.run(self.command_line(f"--timeout={seconds}s", *words), input=data,
                                  capture_output=True, check=False, timeout=4 * seconds)
        except subprocess.TimeoutExpired as error:
            raise Failed(f"{words} did not end") from error
        if done.returncode not in codes:
            raise Failed(f"{words}: exit code {done.returncode}, {done.stderr[-500:]!r}")
        return done.stdout

    def gateway(self, ports: Sequence[int]) -> gateway.Gateway:
        return gateway.Gateway(zip(self.hosts, ports), self.tls, CALL_SECONDS)

    def ask_json(self, *words: object) -> Any:
        return json.loads(self.ask("--output=json", *words))

    def insist(self, *words: object) -> None:
        """Repeats a command until it succeeds, or until what it creates exists."""
        errors = []

        def succeeds() -> bool:
            try:
                self.ask(*words, seconds=60)
            except Failed as error:
                errors.append(str(error))
                return "exists" in errors[-1]
            return True
        until(succeeds, lambda: errors[-1])


class Backup:
    """A followed backup. Its folder only grows, so it is renewed as the manual advises."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._number = 0
        self.follow()

    @property
    def folder(self) -> pathlib.Path:
        return pathlib.Path(self._cluster.folder, f"backup{self._number}")

    def follow(self) -> None:
        """Starts the follower, and waits for its first mark."""
        marks = self.folder.with_suffix(".marks")
        with open(marks, "wb") as out, open(self.folder.with_suffix(".log"), "ab") as log:
            self.process = nodes.spawn(
                self._cluster.command_line("--output=json", "backup", self.folder, "--follow"),
                stdout=out, stderr=log, start_new_session=True)
        until(lambda: b'"mark"' in marks.read_bytes() or self.process.poll() is not None,
              "a mark of the backup", PATIENCE_SECONDS)
        self.expect_alive()

    def expect_alive(self) -> None:
        expect(self.process.poll() is None,
               f"the backup has ended with {self.process.returncode}: "
               f"{self.folder.with_suffix('.log').read_text()[-500:]}")

    def _close(self, process: nodes.Process, folder: pathlib.Path) -> None:
        process.terminate()
        code = process.wait(PATIENCE_SECONDS)
        expect(code == 0, f"the follower of {folder.name} has stopped with {code}")
        self._cluster.ask("verify-backup", folder, seconds=PATIENCE_SECONDS)

    def close(self) -> None:
        """Lets the follower save all that was acknowledged, and verifies the folder."""
        self._close(self.process, self.folder)

    def renew(self) -> None:
        """Begins a new backup. The old one is deleted, unless something is wrong with it."""
        process, folder = self.process, self.folder
        self._number += 1
        try:
            self.follow()
        finally:
            if process.poll() is None:
                self._close(process, folder)
                shutil.rmtree(folder)
