#!/usr/bin/python3
"""Takes a cluster from the last release to today's version and back, while its engines compact.

The flags, the loads and the last line are those of upgrade.py. Here the tables are small, and a
further load keeps overwriting rows and dropping collections, which deletes spans of keys. Replicas
are copied between the versions. In the first round, each node is killed on both ways. A released
node must then serve from the store that it finds [C-36]. This shows most with packaged programs,
whose RocksDB differs from Debian's.
"""

import concurrent.futures
import random
import re
import sys
import threading
from typing import Dict

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
import upgrade
from tests.harness import nodes

_KEYS = 1500
_ROWS_PER_BATCH = 100
_VALUE_BYTES = 6000  # Such values stay in the tables.
_PAUSE_SECONDS = 0.3


class Rollback(upgrade.Upgrade):
    """A cluster that ends with the released version."""

    def begin(self) -> None:
        self._cluster.flags += ["--table-bytes=1048576", "--flush-bytes=1048576"]
        super().begin()
        self._do("collection", "create", "churn")
        self._random = random.Random(1)
        self._churned: Dict[str, str] = {}
        self._drops = 0

    def play(self, rounds: int) -> None:
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as threads:
            churn = threads.submit(self._churn, done)
            try:
                for number in range(rounds):
                    self.round(kill=number % 2 == 0)
            finally:
                done.set()
            churn.result()
        for store in self._stores:  # Each reads from its own tables.
            for collection in ("churn", "rows"):
                for one in self._json("range", "ls", "--collection", collection):
                    self._do("lease", "transfer", str(one["range_id"]), store)
            for collection, right in (("churn", self._churned), ("rows", upgrade.ROWS)):
                rows = self._json("kv", "scan", "--collection", collection)
                if {row["key"]: row["value"] for row in rows} != right:
                    self._fail(f"store {store} has other rows in {collection}")
        print(f"{self._drops} collections dropped, {len(self._churned)} large rows compared")

    def _churn(self, done: threading.Event) -> None:
        while not done.wait(_PAUSE_SECONDS):
            doomed = f"doomed{self._drops}"
            self._cluster.check("collection", "create", doomed)
            self._write(doomed)
            self._churned.update(self._write("churn"))
            self._cluster.check("collection", "drop", doomed, "--yes")
            self._drops += 1

    def _write(self, collection: str) -> Dict[str, str]:
        rows = {f"key{number}": self._random.randbytes(_VALUE_BYTES // 2).hex()
                for number in self._random.sample(range(_KEYS), _ROWS_PER_BATCH)}
        lines = "".join('{"key": "%s", "value": "%s"}\n' % row for row in rows.items())
        self._cluster.check("kv", "import", "--collection", collection, data=lines.encode())
        return rows

    def _use_both(self, node: int) -> None:
        """Has the node send a snapshot, and waits until its engine has compacted."""
        one = str(self._json("range", "ls", "--collection", "churn")[0]["range_id"])
        self._do("lease", "transfer", one, self._stores[node])
        for change in ("remove", "add"):
            self._do("range", "replicas", one, change, self._stores[node - 1])
        self._await(f"node {node} does not compact", lambda: self._compactions(node) > 0)

    def _replace(self, node: int, programs: nodes.Programs, kill: bool) -> None:
        version = re.findall(r"RocksDB version: (\S+)", self._engine_notes(node))[0]
        print(f"node {node} leaves RocksDB {version} after {self._compactions(node)} compactions")
        super()._replace(node, programs, kill)

    def _engine_notes(self, node: int) -> str:
        return (self._cluster.storage(node) / "state/LOG").read_text(errors="replace")

    def _compactions(self, node: int) -> int:
        return self._engine_notes(node).count(" OK, records in")


if __name__ == "__main__":
    upgrade.main(Rollback, __doc__)
