"""Lets two things happen at once on three nodes. Each function is one case."""

import pathlib
import time

import grpc

from tests.etcd.reports.client import PATIENCE_SECONDS, prefix
from tests.etcd.reports.stores import KEYSPACE
from tests.harness.waiting import until


def physical_compaction_under_a_running_list(store):
    writer, reader = map(store.connect, store.roles()[:2])
    keys = [b"list/%02d" % number for number in range(16)]
    for key in keys:
        writer.put(key, bytes(1 << 20))
    # A sort by value makes the list slow, although its answer is small.
    slow = dict(sort_target="VALUE", sort_order="ASCEND", keys_only=True, **prefix(b"list/"))

    def compact_under_lists():
        alone = [reader.start("KV/Range", **slow) for _ in range(3)]
        within = reader.start("KV/Txn", success=[dict(request_range=slow)] * 6)
        time.sleep(0.01)
        writer.compact(writer.put(keys[-1]))
        for answer in (*(call.result() for call in alone),
                       *(response.response_range for response in within.result().responses)):
            assert sorted(pair.key for pair in answer.kvs) == keys and answer.count == len(keys)
            assert max(pair.mod_revision for pair in answer.kvs) <= answer.header.revision

    # These lists can take a busy machine longer than a call may wait. Three of five must end.
    timeouts = []
    for _ in range(3):
        while True:
            try:
                compact_under_lists()
                break
            except grpc.RpcError as error:
                timeouts.append(error)
                if "request timed out" not in error.details() or len(timeouts) > 2:
                    raise
                store.await_service()
    writer.compact(writer.call("KV/DeleteRange", **prefix(b"list/")).header.revision)


def lost_majority_under_a_new_lock(store):
    """The write of the key takes effect only after its call has timed out."""
    leader, *followers = store.roles()
    client = store.connect(leader)
    assert len(client.call("Cluster/MemberList").members) == store.count
    lease = client.grant(600)
    with store.paused(followers[0]), store.paused(followers[1]):
        attempt = client.start("Lock/Lock", name=b"lost", lease=lease)
        assert attempt.code() == grpc.StatusCode.UNAVAILABLE, attempt
    store.await_service()
    client.call("Lock/Lock", name=b"lost", lease=client.grant(600))


def _replace_keyspace(store):
    store.check("collection", "drop", KEYSPACE, "--yes")
    store.check("collection", "create", KEYSPACE, "--type=etcd", "--slot=0")
    store.await_service()


def drop_under_the_waiter_of_a_lock(store):
    client = store.connect()
    client.call("Lock/Lock", name=b"drop", lease=client.grant(600))
    waiter = store.connect(1).start("Lock/Lock", 600, name=b"drop", lease=client.grant(600))
    # The client learns of a stream's end only behind all events, so this key gets none.
    watch = store.connect(2).watch(600, key=b"unwritten")
    until(lambda: client.count(b"drop/") == 2, "the waiter's key")
    _replace_keyspace(store)
    for name, call in (("waiter", waiter), ("watch", watch.responses)):
        until(call.done, f"the end of the {name}", PATIENCE_SECONDS)
        assert call.code().name in ("UNAVAILABLE", "NOT_FOUND"), (name, call)
    assert store.connect().count(b"drop/") == 0


def restore_under_a_watcher(store):
    backup = pathlib.Path(store.folder, "backup")
    saved = store.connect().put(b"restored", b"saved")
    store.check("backup", backup)
    seen = store.connect().put(b"restored", b"lost")
    _replace_keyspace(store)
    # One client resumes behind what it has seen, and the other one watches from now on.
    watches = [store.connect(1).watch(key=b"restored", start_revision=start)
               for start in (seen + 1, 0)]
    store.check("restore", backup, "--collection", KEYSPACE)
    store.await_service()
    for watch, start in zip(watches, (seen + 1, watches[1].created.header.revision + 1)):
        assert watch.responses.code() == grpc.StatusCode.UNAVAILABLE, watch.responses
        response = next(store.connect(1).watch(key=b"restored", start_revision=start).responses)
        assert response.canceled and response.compact_revision > seen, response
    [pair] = store.connect(1).call("KV/Range", key=b"restored").kvs
    assert (pair.value, pair.mod_revision) == (b"saved", saved), pair


CASES = (physical_compaction_under_a_running_list,)
# etcd leaves such a lock's key to its lease, and cannot drop or restore while it runs.
RASPUTINS_CASES = (lost_majority_under_a_new_lock, drop_under_the_waiter_of_a_lock,
                   restore_under_a_watcher)
