"""Moves 30 from account/a to account/b in one transaction, and sees that in the stream of changes.

The arguments are the client addresses of the nodes. A new account has 100.
"""

import itertools
import secrets
import sys
import time
from typing import Any, Callable

import grpc
from rasputin.change.v1 import change_pb2, change_pb2_grpc
from rasputin.txn.v1 import txn_pb2, txn_pb2_grpc

OPTIONS = [("grpc.enable_retries", 0), ("grpc.max_receive_message_length", 20 << 20)]
PASSING_CODES = ("UNAVAILABLE", "DEADLINE_EXCEEDED", "UNKNOWN", "ABORTED", "RESOURCE_EXHAUSTED")
ACCOUNTS = {"start": b"account/", "end": b"account0"}

if len(sys.argv) < 2:
    sys.exit("usage: transfer.py HOST:PORT...")
channels = [grpc.insecure_channel(address, OPTIONS) for address in sys.argv[1:]]
client_id, sequences = secrets.randbits(64) | 1, itertools.count(1)


def at_any_node(call: Callable[[Any], Any]) -> Any:
    """Makes the call at one node after another until one answers."""
    for attempt, channel in enumerate(itertools.cycle(channels)):
        try:
            return call(channel)
        except grpc.RpcError as error:
            if error.code().name not in PASSING_CODES or attempt == 9:
                raise
            time.sleep(attempt * 0.1)


def commit(**fields: Any) -> Any:
    """Each commit takes a new sequence, and its repeats keep it."""
    request = txn_pb2.CommitRequest(**fields, request_id={
        "client_id": client_id, "sequence": next(sequences),
        "issued_at_ms": int(time.time() * 1000)})
    return at_any_node(lambda node: txn_pb2_grpc.TxnServiceStub(node).Commit(request, timeout=5))


def transfer(amounts: dict[bytes, int]) -> int:
    """Reads the accounts, and writes them if they are unchanged. Returns the version."""
    while True:
        read = commit(operations=[{"get": {"key": key}} for key in amounts])
        unchanged, writes = [], []
        for key, result in zip(amounts, read.results):
            old = result.get
            balance = (int(old.value) if old.found else 100) + amounts[key]
            if balance < 0:
                sys.exit("there is not enough money")
            unchanged.append({"key": key, "version": old.version} if old.found else
                             {"key": key, "absent": True})
            writes.append({"set": {"key": key, "value": b"%d" % balance}})
        written = commit(comparisons=unchanged, operations=writes)
        if written.success:
            return int(written.version)


def print_changes(after: int, until: int) -> None:
    """Goes on after the last mark when a stream breaks."""
    request = change_pb2.SubscribeRequest(**ACCOUNTS, after=after)

    def follow(node: Any) -> None:
        changes: list[Any] = []
        for response in change_pb2_grpc.ChangeServiceStub(node).Subscribe(request, timeout=30):
            changes += response.changes
            if response.partial:
                continue
            for change in changes:
                print(change.key.decode(), change.value.decode())
            changes.clear()
            request.after = response.complete_to
            if request.after >= until:
                return

    at_any_node(follow)


# The snapshot keeps the history from its version on for a minute.
snapshot = at_any_node(lambda node: txn_pb2_grpc.TxnServiceStub(node).Snapshot(
    txn_pb2.SnapshotRequest(intervals=[ACCOUNTS]), timeout=5))
print_changes(snapshot.version, transfer({b"account/a": -30, b"account/b": 30}))
