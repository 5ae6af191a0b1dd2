"""Describes the collections of a cluster that was killed in the middle of its work."""

import base64
import contextlib
import hashlib
import json
from typing import Any

from tests.harness import nodes
from tests.harness.callers import Caller, insist
from tests.harness.gateway import FAILURES, Gateway
from tests.harness.waiting import PATIENCE_SECONDS, until

BASE_PORT = 28000
KINDS = {"keys": "kv", "fast": "kv", "events": "log", "files": "object", "series": "timeseries"}
RESTORED = {"saved-keys": "kv", "saved-events": "log", "saved-files": "object",
            "saved-series": "timeseries"}
FILLED = {"lost-keys": "kv", "lost-series": "timeseries"}
# Each transaction sets one key below each of these prefixes, which have ranges of their own.
SIDES = (b"a/", b"m/", b"z/")


def restore(folder: str) -> tuple[str, ...]:
    return "restore", f"{folder}/backup", "--collection=" + ",".join(RESTORED)


def fill(folder: str) -> tuple[str, ...]:
    return "restore", f"{folder}/backup", "--collection=" + ",".join(FILLED), "--lost"


class Calls:
    """Calls the nodes that run now, and repeats each call until it is answered."""

    def __init__(self, cluster: nodes.Nodes) -> None:
        self._callers = [Caller(cluster.endpoint(node)) for node in cluster.running()]

    def __enter__(self) -> "Calls":
        return self

    def __exit__(self, *_: object) -> None:
        for caller in self._callers:
            caller.close()

    def __call__(self, rpc: str, collection: str = "", **fields: Any) -> list[Any]:
        fields.update({"collection": collection} if collection else {})
        return list(insist(self._callers, rpc, 20, **fields))

    def items(self, collection: str, kind: str = "kv") -> list[Any]:
        """Returns all that a restore keeps of a collection."""
        if kind == "kv":
            return [(row.key, row.value) for page in self("KvService/Scan", collection)
                    for row in page.rows]
        if kind == "log":
            return [record.value for page in self("LogService/Read", collection, stream=b"s")
                    for batch in page.batches for record in batch.records]
        if kind == "object":
            return [(one.name, b"".join(page.data for page in
                                        self("ObjectService/Get", collection, name=one.name)))
                    for one in self("ObjectService/List", collection)[0].objects]
        sums: dict[Any, tuple[int, float]] = {}
        token = None
        while token != b"":
            (page,) = self("TimeseriesService/Scan", collection, page_token=token)
            for cell in page.cells:
                series = (cell.metric, *sorted(cell.labels.items()))
                count, total = sums.get(series, (0, 0))
                sums[series] = count + cell.histogram.count, total + cell.histogram.sum
            token = page.next_page_token
        return sorted(sums.items())

    def describe(self, kinds: dict[str, str]) -> dict[str, str]:
        """Returns the number and a hash of the items of each collection."""
        found = {name: self.items(name, kind) for name, kind in kinds.items()}
        return {name: f"{len(items)} {hashlib.sha256(repr(items).encode()).hexdigest()}"
                for name, items in found.items()}

    def transactions(self) -> list[list[int]]:
        """Returns the numbers of the transactions that each side shows."""
        keys = [key for key, _ in self.items("pairs")]
        return [sorted(int(key[len(side):]) for key in keys if key.startswith(side))
                for side in SIDES]


def etcd(endpoint: str, path: str, **fields: Any) -> Any:
    """Calls the keyspace through etcd's JSON, and returns the answer without its header."""
    host, port = endpoint.split(":")
    gateway = Gateway([(host, int(port))], None, PATIENCE_SECONDS)
    body = json.loads(json.dumps(fields, default=lambda data: base64.b64encode(data).decode()))
    with contextlib.closing(gateway):
        return {name: value for name, value in gateway.post(f"/v3/{path}", body).items()
                if name != "header"}


def keyspace(endpoint: str) -> Any:
    """Returns all keys with their revisions and leases, once the keyspace serves."""
    def read() -> Any:
        with contextlib.suppress(*FAILURES):
            return [etcd(endpoint, "kv/range", key=b"\0", range_end=b"\0").get("kvs", [])]
    return until(read, "the keyspace")[0]
