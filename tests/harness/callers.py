"""Calls any RPC of the protos through the stock gRPC client, with any credentials."""

import functools
import glob
import os
import queue
import random
import subprocess
import tempfile
import time
from typing import NamedTuple

import grpc
from google.protobuf import descriptor_pb2

from tests.harness.protos import Protos

DENIED = "PERMISSION_DENIED"
UNKNOWN_CALLER = "UNAUTHENTICATED"
NO_CONNECTION = "UNAVAILABLE"  # A stock client reports a failed handshake with this code.
# After these codes, a read or a write with a request id may be sent again.
PASSING = ("UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "ABORTED", "RESOURCE_EXHAUSTED")
PATIENCE_SECONDS = 60


class Rpc(NamedTuple):
    service: str  # The full name.
    method: descriptor_pb2.MethodDescriptorProto


def _read_protos():
    """Returns all messages, and all RPCs under names such as "KvService/Get"."""
    sources = glob.glob("api/**/*.proto", recursive=True)
    sources += glob.glob("third_party/grpc/**/*.proto", recursive=True)
    sources += ["third_party/otlp/otlp.proto", "third_party/prometheus/remote.proto"]
    with tempfile.NamedTemporaryFile(dir=os.environ.get("TEST_TMPDIR")) as out:
        subprocess.run(["protoc", "-Iapi", "-Ithird_party", "--include_imports",
                        "-o" + out.name, *sources], check=True)
        rpcs = {}
        for file in descriptor_pb2.FileDescriptorSet.FromString(out.read()).file:
            for service in file.service:
                full = f"{file.package}.{service.name}"
                short = service.name if full.startswith("rasputin.") else full
                rpcs.update({f"{short}/{one.name}": Rpc(full, one) for one in service.method})
        return Protos(out.name), rpcs


PROTOS, RPCS = _read_protos()


def request_of(rpc, **fields):
    return PROTOS.message(RPCS[rpc].method.input_type[1:])(**fields)


class Answer(NamedTuple):
    """How a call ended, and all that the server sent."""

    code: str
    responses: list
    message: str = ""
    details: bytes = b""

    def __str__(self):
        return self.code + (f" ({self.message})" if self.message else "")

    def all_bytes(self):
        return b"".join([self.message.encode(), self.details,
                         *(response.SerializeToString() for response in self.responses)])


def _failure(error, responses):
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    return Answer(error.code().name, responses, error.details() or "", details)


def read_stream(stream, is_last=lambda response: False):
    """Reads until the stream ends or `is_last` accepts a response."""
    responses = []
    try:
        for response in stream:
            responses.append(response)
            if is_last(response):
                break
    except grpc.RpcError as error:
        return _failure(error, responses)
    return Answer("OK", responses)


class Caller:
    """One connection. It uses TLS if it has a folder, and a certificate if that holds one."""

    def __init__(self, endpoint, folder=None, token=None, response_bytes_max=4 << 20):
        self._response_bytes_max = response_bytes_max
        self._endpoint, self._credentials = endpoint, None
        if folder is not None:
            files = [folder / name for name in ("ca.crt", "tls.key", "tls.crt")]
            self._credentials = grpc.ssl_channel_credentials(
                *(file.read_bytes() for file in files if file.exists()))
        self.headers = [] if token is None else [("authorization", "Bearer " + token)]
        self._open()

    def _open(self):
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0),
                   ("grpc.max_receive_message_length", self._response_bytes_max),
                   ("grpc.http2.bdp_probe", 0)]  # An unread stream then stalls soon.
        if self._credentials is None:
            self._channel = grpc.insecure_channel(self._endpoint, options)
        else:
            self._channel = grpc.secure_channel(self._endpoint, self._credentials, options)
        self._methods = functools.cache(functools.partial(PROTOS.methods, channel=self._channel))

    def close(self):
        self._channel.close()

    def start(self, rpc, request, seconds=PATIENCE_SECONDS, headers=()):
        """Returns what a generated stub would return."""
        stub, _ = self._methods(RPCS[rpc].service)[RPCS[rpc].method.name]
        return stub(request, timeout=seconds, metadata=[*self.headers, *headers])

    def begin(self, rpc, **fields):
        """Sends a unary request, and returns its future."""
        stub, _ = self._methods(RPCS[rpc].service)[RPCS[rpc].method.name]
        return stub.future(request_of(rpc, **fields), PATIENCE_SECONDS, self.headers)

    def call(self, rpc, seconds=PATIENCE_SECONDS, headers=(), **fields):
        """Sends one request. An endless stream is read until it has shown the present state."""
        answer = self._call(rpc, seconds, headers, fields)
        if answer.code == "UNAVAILABLE" and "failed to connect to all addresses" in str(answer):
            self._open()  # Python's gRPC 1.51 can take a minute to notice that the node is back.
        return answer

    def _call(self, rpc, seconds, headers, fields):
        request, method = request_of(rpc, **fields), RPCS[rpc].method
        try:
            result = self.start(rpc, iter([request]) if method.client_streaming else request,
                                seconds, headers)
        except grpc.RpcError as error:
            return _failure(error, [])
        if not method.server_streaming:
            return Answer("OK", [result])
        answer = read_stream(result, lambda response: method.name in ("Watch", "Subscribe") or (
            method.name == "FollowRanges" and response.complete))
        result.cancel()
        return answer

    def ok(self, rpc, **fields):
        """Returns the first response of a call that must succeed."""
        answer = self.call(rpc, **fields)
        assert answer.code == "OK", f"{rpc}: {answer}"
        return answer.responses[0]

    def get(self, key, collection=""):
        return self.call("KvService/Get", collection=collection, key=key)

    def get_encoded(self, request):
        """Sends bytes as a GetRequest, for encodings that a stub does not produce."""
        stub = self._channel.unary_unary(
            "/rasputin.kv.v1.KvService/Get",
            response_deserializer=PROTOS.message("rasputin.kv.v1.GetResponse").FromString)
        try:
            return Answer("OK", [stub(request, timeout=PATIENCE_SECONDS, metadata=self.headers)])
        except grpc.RpcError as error:
            return _failure(error, [])

    def open_pipeline(self, key):
        """Returns a pipeline that has answered a get of `key`, and that the client leaves open."""
        requests = queue.SimpleQueue()
        requests.put(request_of("KvService/Pipeline", operations=[{"get": {"key": key}}]))
        stream = self.start("KvService/Pipeline", iter(requests.get, None))
        stream.add_callback(lambda: requests.put(None))
        assert next(stream).results[0].HasField("get")
        return stream


def insist(callers, rpc, seconds, /, **fields):
    """Repeats a call through random callers until it is answered, and returns all responses."""
    end = time.monotonic() + 2 * PATIENCE_SECONDS
    while (answer := random.choice(callers).call(rpc, seconds, **fields)).code != "OK":
        assert answer.code in PASSING and time.monotonic() < end, f"{rpc}: {answer}"
        time.sleep(0.03)
    return answer.responses
