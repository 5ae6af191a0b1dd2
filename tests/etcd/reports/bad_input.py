"""Sends bad input to one guarded node. It must give etcd's error, quickly and in bounded memory."""

import base64
import contextlib
import functools
import json
import os
import pathlib
import time

import grpc

from tests.etcd.reports.client import encode, prefix
from tests.harness.waiting import until

REFUSAL_SECONDS_MAX = 2
GROWTH_BYTES_MAX = 256 << 20
TOO_LARGE = "etcdserver: request is too large"
TOO_MANY = "etcdserver: too many operations in txn request"
DENIED = "etcdserver: permission denied"
BAD_TOKEN = "etcdserver: invalid auth token"
NO_USER = "etcdserver: user name is empty"
OVER_MAX = "received message larger than max"
UNKNOWN_FIELD = b"\x98\x06\x01"
UNKNOWN_GROUP = b"\x9b\x06\x9c\x06"


def _head(tag, size):
    head = bytearray([tag])
    while size >= 0x80:
        head.append(size & 0x7f | 0x80)
        size >>= 7
    return bytes([*head, size])


def _nested(levels):
    """Returns a TxnRequest that is nested more deeply than protobuf would encode it."""
    message = b""
    for tag in (0x22, 0x12) * levels:
        message = _head(tag, len(message)) + message
    return message


def _nested_json(levels):
    return '{"success":[{"request_txn":' * levels + "{}" + "}]}" * levels


def _put_json(size):
    return json.dumps(dict(key="YQ==", value=base64.b64encode(bytes(size)).decode()))


class BadInput:
    """The cases for one store. Its attributes hold the worst figures so far."""

    def __init__(self, store):
        self._store = store
        self.slowest = (0.0, "")
        self.peak_bytes = 0

    def cases(self):
        cases = {**self._grpc_cases(), **self._json_cases(),
                 "gRPC: a watch without rights": self._denied_watch,
                 "gRPC: fields of a newer client": self._newer_client}
        for name, begin in (("Range", self._begin_grpc), ("RangeStream", self._begin_grpc),
                            ("JSON", self._begin_json)):
            cases[f"unread lists: {name}"] = functools.partial(self._unread_lists, begin, name)
        return {name: functools.partial(self._bounded, case) for name, case in cases.items()}

    def _callers(self):
        return (("without rights", self._store.weak_token, "PERMISSION_DENIED", 403, DENIED),
                ("with a bad token", "stale.1", "UNAUTHENTICATED", 401, BAD_TOKEN),
                ("without a token", "", "INVALID_ARGUMENT", 400, NO_USER))

    def _grpc_cases(self):
        put = functools.partial(encode, "PutRequest", key=b"a")
        invalid = "INVALID_ARGUMENT"
        rows = [
            ("a value of 1.6 MiB", "KV/Put", put(value=bytes(1600 << 10)), invalid, TOO_LARGE),
            ("a value of 32 MiB", "KV/Put", put(value=bytes(32 << 20)), "RESOURCE_EXHAUSTED",
             OVER_MAX),
            ("a watch of 3 MiB", "Watch/Watch",
             encode("WatchRequest", create_request=dict(key=bytes(3 << 20))), "RESOURCE_EXHAUSTED",
             OVER_MAX),
            ("500,000 operations", "KV/Txn", b"\x12\x00" * 500_000, invalid, TOO_MANY),
            ("operations behind a group", "KV/Txn", UNKNOWN_GROUP + b"\x12\x00" * 500_000, invalid,
             TOO_MANY),
            ("200 levels", "KV/Txn", _nested(200), invalid, TOO_MANY),
            ("no key", "KV/Put", b"", invalid, "etcdserver: key is not provided"),
            # The text of these two is that of the library for protobuf, and so is etcd's code.
            ("no message: 20,000 levels", "KV/Txn", _nested(20_000), ("INTERNAL", invalid), ""),
            ("no message: cut short", "KV/Put", put(value=b"abc")[:-2], ("INTERNAL", invalid), ""),
            *((f"a put {who}", "KV/Put", put(), code, text, token)
              for who, token, code, _, text in self._callers())]
        return {f"gRPC: {row[0]}": functools.partial(self._refuses_grpc, *row) for row in rows}

    def _json_cases(self):
        rows = [
            ("a value of 1.6 MiB", "kv/put", _put_json(1600 << 10), 400, TOO_LARGE),
            ("a value of 8 MiB", "kv/put", _put_json(8 << 20), 429, OVER_MAX),
            ("200 operations", "kv/txn", json.dumps(dict(success=[{}] * 200)), 400, TOO_MANY),
            ("100,000 operations", "kv/txn", json.dumps(dict(success=[{}] * 100_000)), 400, ""),
            ("200 levels", "kv/txn", _nested_json(200), 400, ""),
            ("50,000 levels", "kv/txn", _nested_json(50_000), 400, "exceeded max depth"),
            ("a million brackets", "kv/put", '{"a":' + "[" * 10**6, 400, "exceeded max depth"),
            ("cut short", "kv/put", '{"key":"YQ', 400, "unexpected EOF"),
            ("no JSON", "kv/put", "key=a", 400, "invalid character"),
            ("a comma too many", "kv/put", '{"key":"YQ==",}', 400, "invalid character"),
            ("no base64", "kv/put", '{"key":"!"}', 400, "invalid value"),
            ("no UTF-8", "kv/put", b'{"key":"\xff"}', 400, ""),
            ("a number out of range", "kv/range", '{"key":"YQ==","limit":1e99}', 400,
             "invalid value"),
            *((f"a put {who}", "kv/put", _put_json(1), status, text, token)
              for who, token, _, status, text in self._callers())]
        return {f"JSON: {row[0]}": functools.partial(self._refuses_json, *row) for row in rows}

    def _bounded(self, case):
        """Runs a case, and checks the node's memory and that it still serves."""
        pathlib.Path(f"/proc/{self._store.pid(0)}/clear_refs").write_text("5")  # Resets VmHWM.
        self._before_bytes = self._store.memory_bytes(0)
        case()
        self._check_memory()
        self._store.connect().put(b"alive")

    def _check_memory(self):
        peak = self._store.memory_bytes(0, "VmHWM")
        self.peak_bytes = max(self.peak_bytes, peak)
        growth = peak - self._before_bytes
        assert growth < GROWTH_BYTES_MAX, f"the node has grown by {growth >> 20} MiB"

    @contextlib.contextmanager
    def _timed(self, name):
        """Judges the node's processor time, which other work on the machine does not prolong."""
        begun, ticks = time.monotonic(), self._ticks()
        yield
        self.slowest = max(self.slowest, (time.monotonic() - begun, name))
        seconds = (self._ticks() - ticks) / os.sysconf("SC_CLK_TCK")
        assert seconds < REFUSAL_SECONDS_MAX, f"the refusal took {seconds:.1f} s of a processor"
        assert time.monotonic() - begun < 10 * REFUSAL_SECONDS_MAX, "the refusal has waited"

    def _refuses_grpc(self, name, rpc, message, codes, text, token=None):
        with self._timed("gRPC: " + name):
            call = self._store.connect(token=token).send(rpc, message)
            with contextlib.suppress(grpc.RpcError):
                next(call, None)
        assert call.code().name in codes and text in call.details(), (call.code(), call.details())

    def _refuses_json(self, name, path, body, status, text, token=None):
        with self._timed("JSON: " + name):
            got, answer = self._store.connect(token=token).post(path, body)
        assert got == status and answer["message"] and text in answer["message"], (got, answer)

    def _denied_watch(self):
        created = self._store.connect(token=self._store.weak_token).watch(key=b"a").created
        assert created.canceled and created.cancel_reason.endswith(DENIED), created

    def _newer_client(self):
        client = self._store.connect()
        operation = encode("PutRequest", key=b"newer/a") + UNKNOWN_FIELD
        for tag in (0x12, 0x12):
            operation = _head(tag, len(operation)) + operation + UNKNOWN_FIELD
        next(client.send("KV/Txn", operation + UNKNOWN_FIELD * 100_000))
        assert client.count(b"newer/") == 1
        watch = encode("WatchRequest", create_request=dict(key=b"a")) + UNKNOWN_FIELD
        next(client.send("Watch/Watch", watch))

    def _begin_grpc(self, name):
        client = self._store.connect()
        request = encode("RangeRequest", **prefix(b"large/"))
        calls = [client.send("KV/" + name, request) for _ in range(20)]
        self._store.cleanups.callback(calls.clear)  # A call that nobody keeps is cancelled.

    def _begin_json(self, _):
        client = self._store.connect()
        body = json.dumps({field: base64.b64encode(key).decode()
                           for field, key in prefix(b"large/").items()})
        for _ in range(5):
            self._store.cleanups.callback(client.begin_post("kv/range", body).close)

    def _ticks(self):
        return sum(map(int, pathlib.Path(f"/proc/{self._store.pid(0)}/stat").read_text()
                       .split()[13:15]))

    def _await_rest(self):
        def rests():
            before = self._ticks()
            time.sleep(0.15)
            return self._ticks() - before <= 1
        until(rests, "the node to come to rest")

    def _unread_lists(self, begin, name):
        """Asks for lists of 6 MiB that add up to several times the bound, and reads none."""
        client = self._store.connect()
        for number in range(client.count(b"large/"), 6):
            client.put(b"large/%d" % number, bytes(1 << 20))
        for _ in range(5):
            for _ in range(3):
                begin(name)
            self._await_rest()
            self._check_memory()
        # This list may have to wait until the node has ended some of those.
        assert len(client.call("KV/Range", 60, limit=2, **prefix(b"large/")).kvs) == 2
