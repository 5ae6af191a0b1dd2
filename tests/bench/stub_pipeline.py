#!/usr/bin/python3
"""Measures what a Python program gets from plain gRPC stubs, with Pipeline or with single calls.

It overwrites the keys stub-... of the default collection, checks every result, and prints one line
of JSON. Only correct results count as operations. The exit code is 1 if any result was wrong.
"""

import argparse
import importlib
import json
import pathlib
import queue
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any, Callable, Iterator

import grpc

API = pathlib.Path(__file__).resolve().parents[2] / "api"
OPTIONS = [("grpc.enable_retries", 0), ("grpc.max_receive_message_length", 20 << 20),
           ("grpc.enable_http_proxy", 0)]
MESSAGE_OPERATIONS = 256
MESSAGE_BYTES = 256 << 10
MESSAGES_UNDER_WAY = 4
CALLS_UNDER_WAY = 64
TIMEOUT_SECONDS = 10
LOAD_SECONDS_MAX = 300


def generate_stubs() -> tuple[Any, Any]:
    """Returns the modules with the messages and the stub of KvService."""
    plugin = shutil.which("grpc_python_plugin")
    if plugin is None:
        sys.exit("stub_pipeline.py: install the package protobuf-compiler-grpc")
    protos = [str(path) for package in ("v1", "type/v1", "kv/v1")
              for path in (API / "rasputin" / package).glob("*.proto")]
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["protoc", f"-I{API}", f"--plugin=protoc-gen-grpc={plugin}",
                        f"--python_out={folder}", f"--grpc_out={folder}", *protos], check=True)
        sys.path.insert(0, folder)
        return (importlib.import_module("rasputin.kv.v1.kv_pb2"),
                importlib.import_module("rasputin.kv.v1.kv_pb2_grpc"))


class Load:
    """Goes through the keys in a shuffled order. Writes are never repeated and carry no id."""

    def __init__(self, endpoint: str, keys: int, value_size: int) -> None:
        self.messages, services = generate_stubs()
        self.stub = services.KvServiceStub(grpc.insecure_channel(endpoint, OPTIONS))
        self.keys = [b"stub-%09d" % number for number in range(keys)]
        random.shuffle(self.keys)
        self.value = random.randbytes(value_size)

    def pipeline(self, writes: bool, more: Callable[[int], bool],
                 seconds: float) -> tuple[int, int]:
        """Sends while more(number sent) holds. Returns the numbers sent and correctly answered."""
        keys, value = self.keys, self.value
        size = max(1, min(MESSAGE_OPERATIONS, MESSAGE_BYTES // max(1, len(value))))
        room = threading.Semaphore(MESSAGES_UNDER_WAY)
        unanswered: set[int] = set()
        sent = answered = correct = 0

        def requests() -> Iterator[Any]:
            nonlocal sent
            while room.acquire() and more(sent):
                message = self.messages.PipelineRequest(timeout_ms=TIMEOUT_SECONDS * 1000)
                add = message.operations.add
                for number in range(sent, sent + size):
                    operation = add()
                    operation.id = number
                    request = operation.set if writes else operation.get
                    request.key = keys[number % len(keys)]
                    if writes:
                        request.value = value
                unanswered.update(range(sent, sent + size))
                sent += size
                yield message

        for response in self.stub.Pipeline(requests(), timeout=seconds + 2 * TIMEOUT_SECONDS):
            for result in response.results:
                unanswered.remove(result.id)
                correct += result.set.version > 0 if writes else self.holds_value(result.get)
                answered += 1
                if answered % size == 0:
                    room.release()
        return sent, correct

    def unary(self, writes: bool, more: Callable[[int], bool]) -> tuple[int, int]:
        """Works like pipeline(), with a call for each operation."""
        ended: queue.SimpleQueue[Any] = queue.SimpleQueue()
        method = self.stub.Set if writes else self.stub.Get
        sent = answered = correct = 0
        while True:
            while sent - answered < CALLS_UNDER_WAY and more(sent):
                key = self.keys[sent % len(self.keys)]
                request = (self.messages.SetRequest(key=key, value=self.value) if writes
                           else self.messages.GetRequest(key=key))
                method.future(request, timeout=TIMEOUT_SECONDS).add_done_callback(ended.put)
                sent += 1
            if answered == sent:
                return sent, correct
            call = ended.get()
            answered += 1
            if call.exception() is None:
                correct += call.result().version > 0 if writes else self.holds_value(call.result())

    def holds_value(self, response: Any) -> bool:
        return bool(response.found and response.value == self.value)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--endpoint", required=True, metavar="HOST:PORT")
    parser.add_argument("--operation", required=True, choices=("set", "get"))
    parser.add_argument("--mode", required=True, choices=("pipeline", "unary"))
    parser.add_argument("--seconds", required=True, type=float)
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--value-size", type=int, default=256, metavar="BYTES")
    flags = parser.parse_args()
    if flags.seconds <= 0 or flags.keys <= 0 or flags.value_size < 0:
        parser.error("--seconds and --keys must be positive, and --value-size at least 0")
    load = Load(flags.endpoint, flags.keys, flags.value_size)
    writes = flags.operation == "set"

    def in_time(_: int) -> bool:
        return bool(time.monotonic() < begun + flags.seconds)

    try:
        # Gets need their keys. Before sets, one message makes the connection.
        wanted: int = 1 if writes else flags.keys
        sent, correct = load.pipeline(True, lambda count: count < wanted, LOAD_SECONDS_MAX)
        if correct != sent:
            sys.exit("stub_pipeline.py: writing the keys failed; see `rasputin cluster status`")
        begun = time.monotonic()
        sent, correct = (load.pipeline(writes, in_time, flags.seconds) if flags.mode == "pipeline"
                         else load.unary(writes, in_time))
    except grpc.RpcError as error:
        sys.exit(f"stub_pipeline.py: check {flags.endpoint}; its stream failed: {error.details()}")
    print(json.dumps({"operations_per_second": round(correct / (time.monotonic() - begun), 1),
                      "errors": sent - correct}))
    return 0 if correct == sent else 1


if __name__ == "__main__":
    sys.exit(main())
