"""Nodes that record each call and pass it on to a real server, unless a fault takes it over.

A fault is a function that takes a Call and yields its responses; faults.py has the usual ones.
Calls have names such as "Kv/Set". Each message of a pipeline counts as one call of "Kv/Pipeline".
"""

import collections
import concurrent.futures
import threading
import time

import grpc

from tests.clients.relay import Relay
from tests.harness.callers import PROTOS, RPCS

_METHODS = {f"/{rpc.service}/{rpc.method.name}": (name.replace("Service/", "/"), rpc.method)
            for name, rpc in RPCS.items()}
_OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0),
            ("grpc.http2.max_ping_strikes", 0), ("grpc.so_reuseport", 0)]
_NO_DEADLINE_SECONDS = 1e6
# The server answers a watch shortly before its deadline. The proxy needs some time of its own.
_MARGIN_SECONDS = 0.05


class Refusal(Exception):
    """Ends a call with this status. `details` is the encoded google.rpc.Status, if any."""

    def __init__(self, code, message, details=b""):
        super().__init__(message)
        self.code, self.details = code, details


class Call:
    def __init__(self, node, path, requests, context, ended):
        self.name, self._method = _METHODS[path]
        self.node = node
        self.requests = requests
        self.request = requests[0]
        self.connection = context.peer()
        self.arrived = time.monotonic()
        self.seconds_left = context.time_remaining()
        self.headers = dict(context.invocation_metadata())
        self.token = self.headers.get("authorization")
        self.cluster = self.headers.get("rasputin-cluster")
        self.ended = ended  # This event is set when the call has ended, also by its client.
        self._path, self._context = path, context
        self.response_type = PROTOS.message(self._method.output_type[1:])

    def __repr__(self):
        return f"<{self.name} at {self.node.address}>"

    def forward(self):
        """Yields the responses of the real server."""
        left = self._context.time_remaining()
        seconds = None if left > _NO_DEADLINE_SECONDS else max(left - _MARGIN_SECONDS, left / 2)
        stream = self.node.upstream.stream_stream(self._path)(
            iter([request.SerializeToString() for request in self.requests]), timeout=seconds)
        if not self._context.add_callback(stream.cancel):
            stream.cancel()
        try:
            yield from map(self.response_type.FromString, stream)
        except grpc.RpcError as error:
            details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
            raise Refusal(error.code(), error.details(), details) from None
        finally:
            stream.cancel()


class Script:
    """The faults and the calls of all nodes of one scenario."""

    def __init__(self):
        self.calls = []
        self.queued = collections.defaultdict(collections.deque)
        self.lasting = {}

    def take(self, call):
        self.calls.append(call)
        try:
            return self.queued[call.name].popleft()
        except IndexError:
            return self.lasting.get(call.name, Call.forward)


class Node(grpc.GenericRpcHandler):
    def __init__(self, upstream, script, certs_dir=None, streams_max=None):
        """With a node's `certs_dir` it speaks TLS, and takes any token."""
        self.upstream = upstream
        self._script = script
        self.serves = None  # Health checks get this answer. With None, they are not implemented.
        self.health_checks = 0
        limit = [("grpc.max_concurrent_streams", streams_max)] if streams_max else []
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(64), [self],
                                   options=_OPTIONS + limit)
        if certs_dir is None:
            port = self._server.add_insecure_port("127.0.0.1:0")
        else:
            pair = [(certs_dir / name).read_bytes() for name in ("tls.key", "tls.crt")]
            port = self._server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([pair]))
        self.relay = Relay(port)
        self.address = self.relay.address
        self._server.start()
        self.relay.open()

    def stop(self):
        self.relay.release()
        self._server.stop(0).wait()

    def service(self, handler_call_details):
        path = handler_call_details.method
        if path == "/grpc.health.v1.Health/Check" and self.serves is not None:
            self.health_checks += 1
            return grpc.unary_unary_rpc_method_handler(
                lambda *_: b"\x08\x01" if self.serves else b"\x08\x02")
        if path not in _METHODS:
            return None
        request_type = PROTOS.message(_METHODS[path][1].input_type[1:])
        return grpc.stream_stream_rpc_method_handler(
            lambda requests, context: self._serve(path, requests, context),
            request_type.FromString, lambda response: response.SerializeToString())

    def _serve(self, path, requests, context):
        ended = threading.Event()
        if not context.add_callback(ended.set):
            return
        parts = ([one] for one in requests) if path.endswith("/Pipeline") else [list(requests)]
        try:
            for part in filter(None, parts):
                call = Call(self, path, part, context, ended)
                yield from self._script.take(call)(call)
        except Refusal as refusal:
            if refusal.details:
                context.set_trailing_metadata([("grpc-status-details-bin", refusal.details)])
            context.abort(refusal.code, str(refusal))


def connect(endpoint):
    return grpc.insecure_channel(endpoint, _OPTIONS)
