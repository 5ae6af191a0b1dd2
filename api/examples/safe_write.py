"""Sets a key, repeats that write safely, and gets the key.

The arguments are the client addresses of the nodes.
"""

import itertools
import secrets
import sys
import time
from typing import Any

import grpc
from rasputin.kv.v1 import kv_pb2, kv_pb2_grpc
from rasputin.type.v1 import request_pb2

OPTIONS = [("grpc.enable_retries", 0), ("grpc.max_receive_message_length", 20 << 20)]
FINAL_CODES = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.NOT_FOUND)


def call(nodes: list[kv_pb2_grpc.KvServiceStub], request: Any, method: str) -> Any:
    """Sends the same request to one node after another until one answers.

    That is safe for reads, and for writes that carry a RequestId.
    """
    for attempt, node in enumerate(itertools.cycle(nodes)):
        try:
            return getattr(node, method)(request, timeout=5)
        except grpc.RpcError as error:
            if error.code() in FINAL_CODES or attempt == 9:
                raise
            time.sleep(attempt * 0.1)


if len(sys.argv) < 2:
    sys.exit("usage: safe_write.py HOST:PORT...")
nodes = [kv_pb2_grpc.KvServiceStub(grpc.insecure_channel(address, OPTIONS))
         for address in sys.argv[1:]]

# Choose the client id once. Each new write takes the next sequence and the current time.
client_id = secrets.randbits(64) | 1
write = kv_pb2.SetRequest(key=b"greeting", value=b"hello", request_id=request_pb2.RequestId(
    client_id=client_id, sequence=1, issued_at_ms=int(time.time() * 1000)))

print("set: version", call(nodes, write, "Set").version)
print("repeat: version", call(nodes, write, "Set").version)
got = call(nodes, kv_pb2.GetRequest(key=write.key), "Get")
print("get: version", got.version, "value", got.value.decode())
