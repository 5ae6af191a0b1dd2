"""Times a count, a resumed subscription and the deletion of a prefix, beside etcd and --before.

Each system has one node, and gets --keys and ten times as many. The older server is asked as its
libraries did: a count reads all keys, and a deletion sends a batch for each page of a scan.
"""

import contextlib
import functools
import itertools
import time
from typing import Any, Callable, Iterator

import grpc

import builds
import clusters
from clusters import Failure, Json
import keyspace_clusters
from results import Results, cell, ratio, table
from runner import Runner
from tests.harness.protos import Protos

_START, _END = b"bench-", b"bench."
_CHANGED = b"bench-0000000000"
_CALL_SECONDS = 600
_RESTARTS_MAX = 3
_STEPS = "rasputin_change_search_steps_total"
_FIGURES = (("count", "ms"), ("resume", "ms"), ("resume", "steps"), ("delete", "ms"))


class _System:
    """Calls a node through plain stubs. Each job returns the number of keys that it has met."""

    def __init__(self, cluster: clusters.Cluster, protos: Protos, *services: str) -> None:
        self.cluster = cluster
        self._protos, self._services = protos, services
        self._methods: Json = {}

    @contextlib.contextmanager
    def connected(self) -> Iterator[None]:
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(self.cluster.endpoints[0], options) as channel:
            for service in self._services:
                self._methods.update(self._protos.methods(service, channel))
            self.cluster.wait_until("a get", self._serves, _CALL_SECONDS)
            yield

    def call(self, method: str, **fields: object) -> Any:
        send, request = self._methods[method]
        return send(request(**fields), timeout=_CALL_SECONDS)

    def _serves(self) -> bool:
        with contextlib.suppress(grpc.RpcError):
            return bool(self.call("Get" if "Get" in self._methods else "Range", key=_CHANGED))
        return False


class _Today(_System):
    def __init__(self, cluster: clusters.Cluster) -> None:
        super().__init__(cluster, Protos(f"{builds.ROOT}/client/python/src/rasputin/api.binpb"),
                         "rasputin.kv.v1.KvService", "rasputin.change.v1.ChangeService")

    def count(self) -> int:
        return sum(page.count for page in self.call("Scan", prefix=_START, count_only=True))

    def change(self) -> Callable[[], int]:
        """Changes one key behind a subscriber's back, and returns how that resumes."""
        with contextlib.closing(self._subscribe()) as responses:
            first = next(responses)
        self.call("Set", key=_CHANGED, value=b"changed")
        place = {"position": first.position} if first.position else {"after": first.complete_to}
        return lambda: next(len(one.changes) for one in self._subscribe(**place) if one.changes)

    def _subscribe(self, **place: object) -> Any:
        stream = self.call("Subscribe", prefix=_START, **place)
        try:
            yield from stream
        finally:
            stream.cancel()

    def delete(self) -> int:
        deleted, continuation = 0, b""
        while True:
            step = self.call("DeleteInterval", prefix=_START, continuation=continuation)
            deleted, continuation = deleted + step.deleted, step.continuation
            if not continuation:
                return deleted


class _Older(_Today):
    def count(self) -> int:
        return sum(len(page.rows) for page in self.call("Scan", prefix=_START, keys_only=True))

    def delete(self) -> int:
        deleted = 0
        for page in self.call("Scan", prefix=_START, keys_only=True):
            if deletes := [{"delete": {"key": row.key}} for row in page.rows]:
                results = self.call("Batch", operations=deletes).results
                deleted += sum(one.delete.found for one in results)
        return deleted


class _Etcd(_System):
    def __init__(self, cluster: clusters.Cluster) -> None:
        super().__init__(cluster, keyspace_clusters.protos(), "etcdserverpb.KV",
                         "etcdserverpb.Watch")

    def count(self) -> int:
        return int(self.call("Range", key=_START, range_end=_END, count_only=True).count)

    def change(self) -> Callable[[], int]:
        revision = self.call("Put", key=_CHANGED, value=b"changed").header.revision
        return functools.partial(self._watch, revision)

    def _watch(self, revision: int) -> int:
        send, request = self._methods["Watch"]
        create = {"key": _START, "range_end": _END, "start_revision": revision}
        stream = send(iter([request(create_request=create)]), timeout=_CALL_SECONDS)
        try:
            return next(len(one.events) for one in stream if one.events)
        finally:
            stream.cancel()

    def delete(self) -> int:
        return int(self.call("DeleteRange", key=_START, range_end=_END).deleted)


def _timed(job: Callable[[], int], expected: int) -> Json:
    began = time.monotonic()
    if (met := job()) != expected:
        raise Failure(f"the job has met {met} keys instead of {expected}")
    return {"ms": 1000 * (time.monotonic() - began)}


def _resumed(cluster: clusters.Cluster, resume: Callable[[], int]) -> Json:
    timed = _timed(resume, 1)
    if isinstance(cluster, clusters.Rasputin):
        timed["steps"] = cluster.metrics()[_STEPS]
    return timed


def _measure(runner: Runner, name: str, system: _Today | _Etcd, keys: int) -> None:
    cluster = system.cluster
    runner.fill(cluster, f"--pipeline --keys {keys} --value-size 100")
    with system.connected():
        for _ in runner.rounds():
            runner.measure(f"{name}/count", _timed, system.count, keys)
    for _ in itertools.islice(runner.rounds(), _RESTARTS_MAX):
        with system.connected():
            resume = system.change()
        # After a kill, the node would replay its log, and then have the change in memory.
        cluster.stop(0)
        cluster.start(0)
        cluster.await_ports()
        with system.connected():
            runner.measure(f"{name}/resume", _resumed, cluster, resume)
    if isinstance(cluster, clusters.Rasputin):
        # The subscribers have left, but the node would keep the deleted values for them.
        cluster.cli("collection", "end-holds", "default", "--yes")
    with system.connected():
        runner.measure(f"{name}/delete", _timed, system.delete, keys)


def _sizes(options: Json) -> tuple[int, int]:
    return options["keys"], 10 * options["keys"]


def measure(runner: Runner) -> None:
    options = runner.options
    sides: dict[str, Callable[[], _Today | _Etcd]] = {
        "now": lambda: _Today(runner.rasputin(nodes=1)),
        "before": lambda: _Older(runner.rasputin(nodes=1, programs=options.before[0])),
        "etcd": lambda: _Etcd(clusters.Etcd(options.etcd_program or builds.etcd(), runner.client,
                                            runner.folder, nodes=1))}
    if not options.before:
        del sides["before"]
    for keys, (side, make) in itertools.product(_sizes(vars(options)), sides.items()):
        with runner.attempt(f"{side}/{keys}"), (system := make()).cluster:
            _measure(runner, f"{side}/{keys}", system, keys)


def report(results: Results) -> str:
    rows = []
    for (job, field), keys in itertools.product(_FIGURES, _sizes(results.named("options")[0])):
        now, before, etcd = (results.series(f"{side}/{keys}/{job}", field)
                             for side in ("now", "before", "etcd"))
        rows.append([f"{job}, {field}", f"{keys:,}", cell(now), cell(before),
                     cell(ratio(now, before)), cell(etcd), cell(ratio(now, etcd))])
    return table(("figure", "keys", "now", "before", "ratio", "etcd", "ratio"), rows)
