"""Stubs made from a descriptor set: what a program has that was generated from the protos of then.

Only what a generated client does: encode the request, call the method by its name, decode the
answer. Fields that came later are unknown here. Thread-safe after construction.
"""

import pathlib
from typing import Any, Callable, List

# Debian's packages; another Python of the user need not have them.
import grpc

from tests.harness.protos import Protos

_SECONDS = 20


def connect(endpoint: str, certs: str = "") -> grpc.Channel:
    """A channel as a program makes it that sets nothing, except for a folder of certificates."""
    if not certs:
        return grpc.insecure_channel(endpoint)
    return grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(
        *(pathlib.Path(certs, name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt"))))


def code_of(call: Callable, request: Any) -> str:
    """The name of the code that a call ends with; the first answer of a stream is enough."""
    try:
        answer = call(request, timeout=_SECONDS)
        if hasattr(answer, "cancel"):
            next(answer, None)
            answer.cancel()
    except grpc.RpcError as error:
        return error.code().name
    return "OK"


def wrong_steps(protos: Protos, channel: grpc.Channel) -> List[str]:
    """Does what a program does with keys, and names what did not come out as it must."""
    service = protos.methods("rasputin.kv.v1.KvService", channel)

    def call(name: str, **fields: Any) -> Any:
        method, request = service[name]
        return method(request(**fields), timeout=_SECONDS)

    written = call("Set", key=b"stub", value=b"1")
    read = call("Get", key=b"stub")
    swapped = call("Cas", key=b"stub", expected_value=b"1", value=b"2")
    refused = call("Cas", key=b"stub", expected_value=b"1", value=b"3")
    by_version = call("Cas", key=b"stub", expected_version=swapped.version, value=b"4")
    rows = [row for page in call("Scan", start=b"stub", end=b"stuc") for row in page.rows]
    removed = call("Delete", key=b"stub")
    steps = {
        "set": written.version > 0,
        "get": read.found and read.value == b"1" and read.version == written.version,
        "cas": swapped.success and swapped.version > written.version,
        "cas that is refused": not refused.success and refused.value == b"2",
        "cas by version": by_version.success,
        "scan": [(row.key, row.value) for row in rows] == [(b"stub", b"4")],
        "delete": removed.found and removed.previous_value == b"4",
        "get of nothing": not call("Get", key=b"stub").found,
    }
    return [name for name, right in steps.items() if not right]
