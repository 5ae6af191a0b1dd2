"""Writes 1,000 keys through a Pipeline stream, and reads them back through another.

The arguments are the client addresses of the nodes.
"""

import secrets
import sys
import time
from typing import Any

import grpc
from rasputin.kv.v1 import kv_pb2, kv_pb2_grpc
from rasputin.type.v1 import request_pb2

OPTIONS = [("grpc.enable_retries", 0), ("grpc.max_receive_message_length", 20 << 20)]
FINAL_CODES = (grpc.StatusCode.INVALID_ARGUMENT.value[0], grpc.StatusCode.NOT_FOUND.value[0])


def run(nodes: list[kv_pb2_grpc.KvServiceStub], operations: list[Any]) -> list[Any]:
    """Returns the results in the order of the operations, which need distinct ids.

    Whatever has no result goes to the next node unchanged. That is safe for reads, and for up to
    1,024 writes with consecutive RequestIds. After an exception, any write may have happened.
    """
    results: dict[int, Any] = {}
    for attempt in range(10):
        time.sleep(attempt * 0.1)
        rest = [operation for operation in operations if operation.id not in results]
        messages = [kv_pb2.PipelineRequest(operations=rest[i:i + 256], timeout_ms=4000)
                    for i in range(0, len(rest), 256)]
        try:
            for response in nodes[attempt % len(nodes)].Pipeline(iter(messages), timeout=5):
                for result in response.results:
                    if not result.HasField("error"):
                        results[result.id] = result
                    elif result.error.code in FINAL_CODES:
                        raise RuntimeError(result.error.message)
                    else:
                        problem = result.error.message
        except grpc.RpcError as error:
            problem = error.details()
        if len(results) == len(operations):
            return [results[operation.id] for operation in operations]
    raise RuntimeError(problem)


if len(sys.argv) < 2:
    sys.exit("usage: pipeline.py HOST:PORT...")
nodes = [kv_pb2_grpc.KvServiceStub(grpc.insecure_channel(address, OPTIONS))
         for address in sys.argv[1:]]

client_id = secrets.randbits(64) | 1
now_ms = int(time.time() * 1000)
sets, gets = [], []
for n in range(1, 1001):
    key = b"square/%d" % n
    request_id = request_pb2.RequestId(client_id=client_id, sequence=n, issued_at_ms=now_ms)
    sets.append(kv_pb2.PipelineOperation(
        id=n, set=kv_pb2.SetRequest(key=key, value=b"%d" % (n * n), request_id=request_id)))
    gets.append(kv_pb2.PipelineOperation(id=n, get=kv_pb2.GetRequest(key=key)))

# The gets begin after the sets have their results. Otherwise they could overtake them.
print("written:", len(run(nodes, sets)))
print("sum:", sum(int(result.get.value) for result in run(nodes, gets)))
