"""Calls the cluster through the real libraries, by their drivers in tests/clients."""

import os
import types
from typing import Any, Iterator, Optional, Sequence

from tests.clients import languages
from tests.clients.driver import Driver
from tests.harness.outcomes import Failed
from tests.harness.programs import bin_folder
from tests.swarm.cluster import CALL_SECONDS, Cluster

DRIVERS = {"cpp": "c++", "c": "c", "go": "go-newest", "java": "java-oldest", "node": "node-newest",
           "python": "python-aio-newest", "ruby": "ruby"}
# The loads of Python then use this wrong variant of tests/clients/python/variants.py.
if VARIANT := os.environ.get("RASPUTIN_VARIANT"):
    DRIVERS["python"] = f"variant-{VARIANT}"


class Closed(Exception):
    """Another thread has closed the client."""


def result_of(answer: Any) -> Any:
    if "ok" not in answer:
        raise Failed(f"{answer.error.code}: {answer.error.message}" if answer.error else "no news")
    return answer.ok


def may_have_happened(answer: Any) -> bool:
    return "ok" in answer or bool(answer.error.outcome_unknown)


def expect_any(answers: Sequence[Any]) -> None:
    """Raises Failed if all these calls have failed."""
    result_of(next((one for one in answers if "ok" in one), answers[0]))


class Client:
    """One process with one collection. Other threads may only close it."""

    def __init__(self, cluster: Cluster, library: str, collection: str, routing: bool) -> None:
        self._cluster, self._library, self._routing = cluster, library, routing
        self.collection = collection
        self.is_reading = self._is_closed = False
        # Bazel builds the driver of C++, which therefore needs no preparation.
        cache = (f"{bin_folder()}/tests/clients/cpp" if library == "cpp" else
                 str(languages.CACHE / library))
        self._driver = Driver(types.SimpleNamespace(
            script=languages.ROOT / "tests/clients" / library / "run.sh",
            environment={"RASPUTIN_CLIENT_CACHE": cache}), DRIVERS[library])
        self.connect(cluster.endpoints().split(","))

    def close(self) -> None:
        self._is_closed = True
        self._driver.kill()

    def connect(self, endpoints: list[str]) -> None:
        self.endpoints, self.is_reading = endpoints, False
        tls = {"certs_dir": f"{self._cluster.certs}/root"} if self._cluster.shape.tls else {}
        result_of(self._exchange("connect", endpoints=endpoints, timeout_ms=1000 * CALL_SECONDS,
                                 routing=self._routing, **tls))

    def _exchange(self, op: str, **fields: object) -> Any:
        try:
            self._driver.send(op, **fields)
            return self._driver.receive(30 * CALL_SECONDS)
        except (AssertionError, BrokenPipeError) as error:
            if self._is_closed:
                raise Closed from error
            raise RuntimeError(f"the library {self._library} has crashed or hangs in {op}: "
                               f"{self._driver.complaints()}") from error

    def ask(self, op: str, **fields: object) -> Any:
        fields.setdefault("collection", self.collection)
        return self._exchange(op, **fields)

    def call(self, op: str, **fields: object) -> Any:
        return result_of(self.ask(op, **fields))

    def call_plain(self, op: str, **fields: object) -> Any:
        """Makes a call that has no collection."""
        return result_of(self._exchange(op, **fields))

    def together(self, commands: Sequence[dict[str, Any]]) -> list[Any]:
        return list(self.call_plain(
            "parallel", commands=[{"collection": self.collection, **one} for one in commands]))

    def items(self, op: str, **fields: object) -> Iterator[Any]:
        self.call(op, **fields)
        while True:
            got = self.call_plain("next", count=100)
            yield from got["items"] or ()
            if got.error:
                result_of(got)
            if got.ended:
                return

    def rows(self, **fields: object) -> dict[str, bytes]:
        return {one.key.decode("latin-1"): one.value for one in self.items("scan", **fields)}

    def follow(self, op: str, **fields: object) -> Optional[Any]:
        """Returns the next item of a stream, which is opened anew after an error or a silence."""
        if not self.is_reading:
            self.call(op, **fields)
        self.is_reading = False
        answer = self._exchange("next", count=1, cancel_after_ms=1000 * CALL_SECONDS)
        if answer.cancelled:
            return None
        got = result_of(answer)
        self.is_reading = bool(got["items"])
        return got["items"][0] if self.is_reading else result_of(got)
