"""A node for the unit tests. It runs as a process of its own, so that tests can fork.

It stores nothing, and its scans and subscriptions have no end. It never answers for the key "hang".
Its pipelines refuse keys that begin with "refuse", lose those that begin with "lose", and take a
tenth of a second for the key "slow".
The version of a set is its client id, and that of a get is the counter that the key names.
A lookup knows only a key that is an address, and names that as the leader.
"""

import collections
import concurrent.futures
import itertools
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import google_crc32c
import grpc

from rasputin import _protocol as protocol

_MIB = 1 << 20
_OBJECT_BYTES = 96 * _MIB
_counters: collections.Counter[bytes] = collections.Counter()
_counting = threading.Lock()


def _hang(context: Any) -> None:
    ended = threading.Event()
    _counters[b"hanging"] += 1
    if context.add_callback(ended.set):
        ended.wait()
    _counters[b"hanging"] -= 1


def _get(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.key == b"hang":
        _hang(context)
    yield {"found": True, "version": _counters[request.key]}


def _set(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.key == b"hang":
        _hang(context)
    yield {"version": request.request_id.client_id}


def _scan(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    _counters[b"scans"] += 1
    size, value = request.page_rows_max or 1000, bytes(_MIB * (request.end == b"large"))
    for first in itertools.count(int(request.start.rstrip(b"\0") or 0) + 1, size):
        _counters[b"pages"] += 1
        rows = [{"key": b"%09d" % row, "value": value} for row in range(first, first + size)]
        yield {"rows": rows, "more": True, "read_version": 1}


def _subscribe(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    mark = int(request.position or request.after or 1)
    yield {"complete_to": mark, "position": str(mark)}
    while request.start == b"flood":
        mark += 1
        _counters[b"flooded" + request.name.encode()] = mark
        changes = [{"version": mark, "value": bytes(_MIB)}]
        yield {"complete_to": mark, "position": str(mark), "changes": changes}
    _hang(context)


def _acknowledge(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.name == "denied":
        context.abort(grpc.StatusCode.PERMISSION_DENIED, "the name is denied")
    _counters[request.name.encode()] = int(request.position)
    yield {}


def _download(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    data = bytes(_MIB)
    info = {"version": 1, "size": _OBJECT_BYTES + 1}
    for offset in range(request.offset, request.offset + request.length, _MIB):
        yield {"info": info, "offset": offset, "data": data, "crc32c": google_crc32c.value(data)}


def _produce(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.stream == b"hang":
        _hang(context)
    _counters[request.stream] += len(request.records)
    yield {}


def _record(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.collection == "hang":
        _hang(context)
    assert len(request.cells) <= 1024 and request.ByteSize() <= 2 * _MIB
    with _counting:
        for cell in request.cells:
            _counters[cell.metric.encode()] += cell.histogram.count
    yield {}


def _acquire(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.key == b"hang":
        _hang(context)
    # The key has the version 0 here, so the lock's watch finds it replaced.
    yield {"acquired": True, "token": 5}


def _poll(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.stream != b"busy":
        _hang(context)
    _counters[b"processed"] += len(request.processed)
    yield {"deliveries": [{"progress": {"claim": 1, "next_offset": 1}}]}


def _outcome(write: Any) -> dict[str, Any]:
    if write.key == b"slow":
        time.sleep(0.1)
    if write.key.startswith(b"refuse"):
        return {"error": {"code": 8, "message": "full", "detail": {"reason": 21}}}
    if write.key.startswith(b"lose"):
        return {"error": {"code": 2, "message": "lost", "detail": {"reason": 9}}}
    return {"set": {"version": write.request_id.client_id}}


def _pipeline(requests: Iterator[Any], context: Any) -> Iterator[Any]:
    for request in requests:
        results = [
            {"id": one.id, **_outcome(one.set)}
            for one in request.operations
            if one.set.key != b"hang"
        ]
        yield protocol.PIPELINE.response(results=results)


def _look_up(request: Any, context: Any) -> Iterator[dict[str, Any]]:
    if request.key == b"hang in the lookup":
        _hang(context)
    if b":" not in request.key:
        context.abort(grpc.StatusCode.NOT_FOUND, "the key is no address")
    _counters[b"checks"] += "rasputin-cluster" in dict(context.invocation_metadata())
    store = {"store_id": 1, "client_address": request.key.decode()}
    yield {"cluster_id": 7, "route": {"leader_store_id": 1}, "stores": [store]}


def _always(**fields: Any) -> Callable[[Any, Any], list[dict[str, Any]]]:
    return lambda request, context: [fields]


_ANSWERS: dict[protocol.Method, Any] = {
    protocol.GET: _get,
    protocol.SET: _set,
    protocol.SCAN: _scan,
    protocol.LOOKUP_RANGE: _look_up,
    protocol.SUBSCRIBE: _subscribe,
    protocol.ACKNOWLEDGE: _acknowledge,
    protocol.LEASE_GRANT: _always(lease_id=7),
    protocol.LEASE_KEEP_ALIVE: _always(ttl_ms=60000),
    protocol.LEASE_REVOKE: _always(),
    protocol.LOCK_ACQUIRE: _acquire,
    protocol.LOG_PRODUCE: _produce,
    protocol.TIMESERIES_RECORD: _record,
    protocol.LOG_POLL: _poll,
    protocol.OBJECT_GET: _download,
    protocol.OBJECT_PUT: _always(success=True),
    protocol.UPLOAD_BEGIN: _always(upload_id=1, piece_bytes=_MIB, prolong_every_ms=1000),
    protocol.UPLOAD_PIECE: _always(),
    protocol.UPLOAD_PUBLISH: _always(result={"success": True}),
}


def _handler(method: protocol.Method) -> Any:
    def answer(request: Any, context: Any) -> Iterator[Any]:
        return (method.response(**fields) for fields in _ANSWERS[method](request, context))

    codecs = method.request.FromString, method.response.SerializeToString
    if method is protocol.PIPELINE:
        return grpc.stream_stream_rpc_method_handler(_pipeline, *codecs)
    return grpc.unary_stream_rpc_method_handler(answer, *codecs)


def main() -> None:
    """Prints the port, and serves until the input ends."""
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(32))
    for method in (*_ANSWERS, protocol.PIPELINE):
        _, service, name = method.path.split("/")
        handlers = grpc.method_handlers_generic_handler(service, {name: _handler(method)})
        server.add_generic_rpc_handlers([handlers])
    print(server.add_insecure_port("127.0.0.1:0"), flush=True)
    server.start()
    sys.stdin.read()
    server.stop(None)


if __name__ == "__main__":
    main()
