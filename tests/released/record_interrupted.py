#!/usr/bin/python3
"""Records three nodes that are killed in the middle of their work.

Usage: RASPUTIN_BIN=PROGRAMS record_interrupted.py tests/released/COMMIT/interrupted

Their logs have entries of every collection type that no table holds yet. Transactions over three
ranges are open, some of them decided. A restore and a fill of lost ranges have each loaded a part.
"""

import concurrent.futures
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from typing import Any, Callable, Sequence

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))
from tests.harness import nodes
from tests.harness.callers import Caller
from tests.harness.gateway import Gateway
from tests.harness.remote_write import HEADERS, write_of
from tests.harness.waiting import until
import interrupted
from interrupted import FILLED, KINDS, RESTORED, SIDES, Calls
from record import pack, write_json
from recordings import Cluster

_YEAR_MS = 365 * 86_400_000
_LOST_STORE = 4
_WRITERS = 24


def _create(cluster: Cluster, kinds: dict[str, str]) -> None:
    for name, kind in kinds.items():
        cluster.check("collection", "create", name, "--type", kind,
                      *(["--durability=async"] if name == "fast" else []))


def _write_saved(call: Calls, kinds: dict[str, str]) -> None:
    """Writes more than one request of a restore can hold."""
    now = int(time.time() * 1000)
    for name, kind in kinds.items():
        for part in range(12):
            value = b"%d" % part * 5000
            if kind == "kv":
                call("KvService/Batch", name, operations=[
                    dict(set=dict(key=b"%d/%d" % (part, one), value=value)) for one in range(20)])
            elif kind == "log":
                call("LogService/Append", name, stream=b"s", records=[dict(value=value)] * 3)
            elif kind == "object":
                call("ObjectService/Put", name, name=b"%d" % part, data=value)
            else:
                call("TimeseriesService/Record", name, cells=[
                    dict(metric=f"m{part}", labels=dict(n=str(one), pad="x" * 700), time_ms=now,
                         values=[one]) for one in range(600)])


def _lose_a_store(cluster: Cluster) -> None:
    """Makes the backup, and then loses the only replicas of the collections to fill."""
    for name in FILLED:
        for one in cluster.json("range", "ls", "--collection", name):
            stores = {int(replica["store_id"]) for replica in one["replicas"]}
            if _LOST_STORE not in stores:
                cluster.check("range", "replicas", one["range_id"], "add", _LOST_STORE)
            for store in stores - {_LOST_STORE}:
                cluster.check("range", "replicas", one["range_id"], "remove", store)
    cluster.check("backup", f"{cluster.folder}/backup",
                  "--collection=" + ",".join(RESTORED | FILLED))
    for name in RESTORED:
        cluster.check("collection", "drop", name, "--yes")
    time.sleep(10)  # The stores delete the replicas that they have given up.
    for node in range(cluster.count):
        assert cluster.stop(node) == 0
    cluster.count = 3
    reports = [f"{cluster.folder}/report{node}.json" for node in range(cluster.count)]
    steps: list[Callable[[int], list[str]]] = [
        lambda node: ["inspect", f"--report={reports[node]}"],
        lambda _: ["lost-majority", f"--lost-stores={_LOST_STORE}",
                   "--reports=" + ",".join(reports), "--accept-loss-of-acknowledged-writes"]]
    for words in steps:
        for node in range(cluster.count):
            subprocess.run([cluster.programs.rasputind, "recover", *words(node),
                            f"--storage-dir={cluster.storage(node)}"], check=True)
    cluster.restart()
    cluster.check("plan", "resume")
    until(lambda: all(len(one["replicas"]) == 3 for one in cluster.json("range", "ls")))
    cluster.check("store", "forget", _LOST_STORE)


def _write_keys(cluster: Cluster, call: Calls, tag: bytes) -> None:
    lease, ended = (call("LeaseService/Grant", ttl_ms=3_600_000)[0].lease_id for _ in range(2))
    for name in ("keys", "fast"):
        for key in (b"kept", b"deleted", b"swapped"):
            call("KvService/Set", name, key=tag + key, value=b"first")
        call("KvService/Set", name, key=tag + b"large", value=tag * 100_000)
        call("KvService/Delete", name, key=tag + b"deleted")
        call("KvService/Cas", name, key=tag + b"swapped", expected_value=b"first", value=b"second")
        call("KvService/Batch", name, operations=[dict(set=dict(key=tag + b"batch", value=b"1"))])
    call("KvService/Set", "keys", key=tag + b"expiring", expires_after_ms=_YEAR_MS)
    call("KvService/Set", "keys", key=tag + b"expiring", value=b"still", keep_expiry=True)
    call("KvService/Set", "keys", key=tag + b"leased", lease_id=lease)
    call("KvService/Set", "keys", key=tag + b"revoked", lease_id=ended)
    call("LeaseService/Revoke", lease_id=ended)
    call("LockService/Acquire", "keys", key=tag + b"lock", lease_id=lease)
    cluster.check("kv", "add", "sum", 5, "--collection=keys", "--idempotency-key", tag.decode())
    call("TxnService/Commit", operations=[dict(collection="keys", add=dict(key=b"sum", amount=1))],
         appends=[dict(collection="events", stream=b"s", partition=0, records=[dict(value=tag)])])


def _write_logs_and_objects(call: Calls, tag: bytes) -> None:
    for value in (b"small", tag * 100_000, b"last"):
        call("LogService/Append", "events", stream=b"s", records=[dict(value=value)])
    call("LogService/SetPosition", "events", stream=b"s", group="g", next_offset=3)
    call("LogService/Trim", "events", stream=b"s", before=1 if tag == b"1" else 2)
    for name, size in ((b"small", 10), (b"pieces", 2_500_000), (b"deleted", 2_500_000)):
        call("ObjectService/Put", "files", name=tag + name, data=tag * size)
    call("ObjectService/Delete", "files", name=tag + b"deleted")


def _write_series(cluster: Cluster, call: Calls, tag: str, began: int) -> None:
    now = int(time.time() * 1000)
    call("TimeseriesService/Record", "series", cells=[
        dict(metric=metric, labels=dict(tag=tag), values=[1, 2, 3]) for metric in ("rtt", "gone")])
    cluster.check("metrics", "delete", "gone", "--collection=series", "--yes")
    for step in range(3):  # The later samples wait in the journal.
        urllib.request.urlopen(urllib.request.Request(
            f"http://{cluster.endpoint(0)}/api/v1/write?collection=series",
            write_of([({"__name__": "scraped"}, step)], now + step), HEADERS)).close()
    total = dict(startTimeUnixNano=str(began), timeUnixNano=str(now * 10**6), asDouble=int(tag))
    metric = dict(name="total", sum=dict(aggregationTemporality=2, isMonotonic=True,
                                         dataPoints=[total]))
    Gateway([(cluster.host(0), cluster.client_ports[0])], None, 60).post(
        "/v1/metrics?collection=series",
        dict(resourceMetrics=[dict(scopeMetrics=[dict(metrics=[metric])])]))


def _write_keyspace(endpoint: str, tag: bytes) -> None:
    def call(path: str, **fields: Any) -> Any:
        return interrupted.etcd(endpoint, path, **fields)
    for lease, key in ((int(tag) * 10, b"leased"), (int(tag) * 10 + 1, b"revoked")):
        call("lease/grant", ID=lease, TTL=_YEAR_MS // 1000)
        call("kv/put", key=tag + key, lease=lease)
    call("lease/revoke", ID=lease)
    call("kv/txn", success=[dict(request_put=dict(key=tag + key, value=tag))
                            for key in (b"kept", b"deleted")])
    call("kv/deleterange", key=tag + b"deleted")
    call("kv/compaction", revision=int(tag) * 3)
    call("auth/role/add", name="role" + tag.decode())


def _write_all_types(cluster: Cluster, tag: str, began: int) -> None:
    with Calls(cluster) as call:
        _write_keys(cluster, call, tag.encode())
        _write_logs_and_objects(call, tag.encode())
        _write_series(cluster, call, tag, began)
    interrupted.keyspace(cluster.etcd_endpoint())
    _write_keyspace(cluster.etcd_endpoint(), tag.encode())
    halves = cluster.json("range", "split", tag + "m", "--collection=keys")
    cluster.check("range", "split", tag + "s", "--collection=keys")
    cluster.check("range", "merge", halves["left"]["range_id"])
    cluster.check("collection", "create", "dropped")
    cluster.check("collection", "drop", "dropped", "--yes")
    cluster.check("cluster", "settings", "store-dead-after-seconds", tag + "h")
    cluster.verify()


def _break_off(cluster: Cluster, words: Sequence[str], has_begun: Callable[[], object]) -> None:
    """Lets a command run for a moment at a time, and kills it once it has loaded something."""
    process = nodes.spawn(cluster.command_line("--timeout=10m", *words))
    try:
        while True:
            process.send_signal(signal.SIGSTOP)
            assert process.poll() is None, f"{words} has ended too early"
            if has_begun():
                return
            process.send_signal(signal.SIGCONT)
            time.sleep(0.002)
    finally:
        process.kill()
        process.wait()


def _begin_restore_and_fill(cluster: Cluster, call: Calls) -> None:
    def closed_items(prefix: str) -> object:
        listed = call("CollectionService/ListCollections")[0].collections
        return any(call.items(f"{one.name}@{one.id}", "timeseries") for one in listed
                   if one.name.startswith(prefix) and one.ready)
    _break_off(cluster, interrupted.restore(cluster.folder), lambda: closed_items("saved-series"))
    _break_off(cluster, interrupted.fill(cluster.folder), lambda: closed_items("lost-series.lost"))


def _kill_amid_transactions(cluster: Cluster) -> list[int]:
    """One node stops answering, and then all are killed. Returns what was acknowledged."""
    stores = [one["store_id"] for one in cluster.json("store", "ls")][:cluster.count]
    for one, store in zip(cluster.json("range", "ls", "--collection=pairs"), stores):
        cluster.check("lease", "transfer", one["range_id"], store)
    acknowledged: list[int] = []

    def write(number: int) -> None:
        caller = Caller(cluster.endpoint(number % cluster.count))
        while caller.call("TxnService/Commit", 10, operations=[
                dict(collection="pairs", set=dict(key=side + b"%d" % number))
                for side in SIDES]).code == "OK":
            acknowledged.append(number)
            number += _WRITERS
    with concurrent.futures.ThreadPoolExecutor(_WRITERS) as threads:
        writers = threads.map(write, range(_WRITERS))
        until(lambda: len(acknowledged) > 200)
        cluster.process(2).send_signal(signal.SIGSTOP)
        time.sleep(0.2)
        for node in range(cluster.count):
            cluster.kill(node)
        list(writers)
    return sorted(acknowledged)


def _tables(cluster: Cluster) -> set[pathlib.Path]:
    return set(pathlib.Path(cluster.folder).glob("n[012]/state/*.sst"))


def _expect_open_transactions(cluster: Cluster) -> None:
    """The same programs must find both decided and undecided attempts after the kill."""
    cluster.restart()
    with Calls(cluster) as call:
        call.transactions()
    finished = {series for node in cluster.running() for series, count in
                cluster.metrics(node).items() if "txn_finished_total" in series and count}
    assert len(finished) >= 2, f"only {finished} were open; record again"


def _record(cluster: Cluster, recording: pathlib.Path) -> None:
    began = time.time_ns()
    cluster.seeds = range(3)
    cluster.start_cluster()
    cluster.check("plan", "pause")
    _create(cluster, KINDS | RESTORED | FILLED | {"pairs": "kv", "space": "etcd"})
    for side in SIDES[1:]:
        cluster.check("range", "split", side.decode(), "--collection=pairs")
    cluster.start(3)
    cluster.await_page(3, "readyz")
    with Calls(cluster) as call:
        _write_saved(call, RESTORED | FILLED)
        saved = call.describe(RESTORED | FILLED)
    _lose_a_store(cluster)
    _write_all_types(cluster, "1", began)
    for node in range(cluster.count):
        assert cluster.stop(node) == 0

    cluster.restart()
    cluster.check("plan", "pause")
    tables = _tables(cluster)
    _write_all_types(cluster, "2", began)
    with Calls(cluster) as call:
        _begin_restore_and_fill(cluster, call)
        content = {"collections": call.describe(KINDS), "saved": saved, "time": int(time.time()),
                   "keyspace": interrupted.keyspace(cluster.etcd_endpoint())}
        assert call.describe(FILLED) != {name: saved[name] for name in FILLED}, "the fill is whole"
    content["acknowledged"] = _kill_amid_transactions(cluster)
    assert _tables(cluster) <= tables, "a node has flushed the entries that it should replay"
    write_json(content, str(recording / "content.json"))
    for node in range(cluster.count):
        pack(str(cluster.storage(node)), str(recording / f"node{node}.tar.xz"))
    pack(f"{cluster.folder}/backup", str(recording / "backup.tar.xz"))
    _expect_open_transactions(cluster)


def main(recording: pathlib.Path) -> None:
    recording.mkdir(parents=True)
    nodes.enter_own_network()
    with tempfile.TemporaryDirectory() as name, Cluster(
            pathlib.Path(name), interrupted.BASE_PORT, count=4) as cluster:
        try:
            _record(cluster, recording)
        except BaseException:
            shutil.rmtree(recording)
            print(cluster.log_tails())
            raise


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]))
