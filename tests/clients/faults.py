"""What a node of proxy.py can do to a call. Each function here is a fault or returns one."""

import itertools

import grpc

from tests.clients.proxy import Call, Refusal
from tests.harness.callers import PROTOS

MESSAGE = "the scenario refuses: größer als 100% ✓"
_CODES = {
    "NOT_LEADER": "UNAVAILABLE", "RANGE_MISMATCH": "UNAVAILABLE", "CLOCKS_DIFFER": "UNAVAILABLE",
    "STORE_UNREACHABLE": "UNAVAILABLE", "OVERLOADED": "RESOURCE_EXHAUSTED", "CONFLICT": "ABORTED",
    "QUOTA_EXCEEDED": "RESOURCE_EXHAUSTED", "OUTCOME_UNKNOWN": "UNKNOWN", "OBJECT_GONE": "ABORTED",
    "SESSION_EXPIRED": "UNKNOWN", "NOT_INITIALIZED": "FAILED_PRECONDITION",
    "HISTORY_GONE": "OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE": "OUT_OF_RANGE"}

forward = Call.forward


def code_of(reason):
    return _CODES.get(reason, reason)


def operation_error(reason, message=MESSAGE):
    return dict(code=grpc.StatusCode[code_of(reason)].value[0], message=message,
                detail=dict(reason="ERROR_REASON_" + reason))


def refuse(reason, code=None, retry_after_ms=0, message=MESSAGE, **fields):
    """`reason` is a name, a number that no library knows, or None for no detail."""
    status = grpc.StatusCode[code or code_of(reason)]
    details = b""
    if reason is not None:
        detail = PROTOS.message("rasputin.v1.ErrorDetail")(
            reason="ERROR_REASON_" + reason if isinstance(reason, str) else reason, **fields)
        if retry_after_ms:
            detail.retry_after.seconds, milliseconds = divmod(retry_after_ms, 1000)
            detail.retry_after.nanos = milliseconds * 1000000
        details = PROTOS.message("google.rpc.Status")(
            code=status.value[0], message=message, details=[dict(
                type_url="type.googleapis.com/rasputin.v1.ErrorDetail",
                value=detail.SerializeToString())]).SerializeToString()

    def fault(call):
        raise Refusal(status, message, details)
    return fault


def hang(call):
    call.ended.wait()
    return []


def cut(call):
    call.node.relay.cut()
    return hang(call)


def executed(then):
    """Lets the server execute the call, and keeps its answer from the client."""
    def fault(call):
        list(call.forward())
        return then(call)
    return fault


lose_answer = executed(cut)


def after(count, then, source=forward):
    """Passes so many responses on. A status that follows them cannot overtake them."""
    def fault(call):
        yield from itertools.islice(source(call), count)
        yield from then(call)
    return fault


def broken(call):
    """Ends a stream as a stopping node does. Unlike `cut`, it loses nothing that was sent."""
    return refuse(None, "UNAVAILABLE")(call)


def answer(*responses, then=lambda call: []):
    """Answers without the server. Each response is a dictionary of fields."""
    def fault(call):
        for fields in responses:
            yield call.response_type(**fields)
        yield from then(call)
    return fault


def edited(edit):
    """Lets `edit` change each response of the server."""
    def fault(call):
        for response in call.forward():
            edit(response)
            yield response
    return fault


def preceded(action, then=forward):
    def fault(call):
        action()
        return then(call)
    return fault


def followed(action):
    """Lets the action happen after the server has answered, and before the client knows that."""
    def fault(call):
        responses = list(call.forward())
        action()
        return responses
    return fault


def at(nodes, fault):
    """Applies the fault only at these nodes."""
    return lambda call: (fault if call.node in nodes else forward)(call)
