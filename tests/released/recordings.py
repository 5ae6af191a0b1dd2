"""Starts today's nodes on recorded directories, and checks what holds for every recording."""

import json
import os
import pathlib
import struct
import tempfile
import time
import unittest
from typing import Any, Callable

from tests.harness import nodes
from tests.harness.programs import NEWEST_CLUSTER_VERSION, RELEASE, TODAY, bin_folder
from tests.harness.waiting import until

FOLDER = pathlib.Path(__file__).absolute().parent
_SHIM = os.path.join(bin_folder(), "tests/system/problems/fault_shim.so")


def scratch(test: unittest.TestCase) -> pathlib.Path:
    """Returns a folder that ends with the test."""
    return pathlib.Path(test.enterContext(
        tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))


def at_time(folder: pathlib.Path, seconds: int) -> nodes.Programs:
    """Returns today's programs with a wall clock that now shows so many seconds since 1970."""
    faults = folder / "faults"
    faults.write_bytes(struct.pack("q", seconds - int(time.time())).ljust(64, b"\0"))
    for name, path in TODAY._asdict().items():
        (folder / name).write_text(
            f'#!/bin/sh\nLD_PRELOAD={_SHIM} RASPUTIN_TEST_FAULTS={faults} exec {path} "$@"\n')
        (folder / name).chmod(0o755)
    return nodes.Programs.of(folder)


class Cluster(nodes.Nodes):
    """The nodes of a recording, whose directories name the ports from `base` on."""

    def __init__(self, folder: pathlib.Path, base: int, count: int = 3,
                 programs: nodes.Programs = TODAY) -> None:
        super().__init__(folder, base, count, programs=programs)
        self.etcd_ports = range(base + 30, base + 30 + count)
        self._is_older = False

    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"--etcd-ports={self.etcd_ports[node]}"]

    def unpack(self, recording: pathlib.Path, archive: str = "node") -> None:
        self._is_older = recording.relative_to(FOLDER).parts[0] != RELEASE
        for node in range(self.count):
            nodes.unpack(recording / f"{archive}{node}.tar.xz", self.folder)

    def restart(self) -> None:
        for node in range(self.count):
            self.kill(node)
        for node in range(self.count):
            self.start(node)

    def json(self, *words: object) -> Any:
        return json.loads(self.check(*words, "--output=json").stdout)

    def etcd_endpoint(self) -> str:
        node = self.running()[0]
        return f"{self.host(node)}:{self.etcd_ports[node]}"

    def _succeed(self, *words: str) -> None:
        until(lambda: self.cli(*words).returncode == 0, lambda: f"{words}\n{self.log_tails()}")

    def reach_newest_version(self) -> None:
        """An older cluster gets there by itself, but the supported release waits to be told."""
        if not self._is_older:
            self._succeed("cluster", "upgrade", "--finish")
        until(lambda: json.loads(self.cli("cluster", "upgrade", "--output=json").stdout or "{}")
              .get("cluster_version") == NEWEST_CLUSTER_VERSION, self.log_tails)

    def verify(self) -> None:
        """Compares until all replicas have taken part and are equal."""
        self._succeed("range", "verify")

    def halted(self) -> set[tuple[int, int]]:
        """Returns the node and the range of each file of evidence."""
        return {(node, int(file.name.split("-")[1])) for node in range(self.count)
                for file in self.storage(node).glob("evidence/*")}

    def start_with_a_late_node(self, late: int, expect_content: Callable[[], None]) -> None:
        """Two nodes serve all and take meta commands. The third then catches up with them."""
        first, second = (node for node in range(self.count) if node != late)
        for node in (first, second):
            self.start(node)
        expect_content()
        (setting,) = self.json("cluster", "settings", "autopilot", "true")
        assert setting["pinned"], setting
        self.check("collection", "create", "meanwhile")
        self.check("kv", "set", "missed", "yes", "--collection=meanwhile")
        if self._is_older:
            self.reach_newest_version()

        self.start(late)
        self.await_page(late, "readyz")
        self.reach_newest_version()
        self.verify()
        assert not self.halted(), "a replica differed from the others"
        stores = sorted(one["client_address"] for one in self.json("store", "ls")
                        if one["state"] != "forgotten")
        assert stores == self.endpoints().split(","), f"a store was replaced: {stores}"
        self.kill(first)
        expect_content()
