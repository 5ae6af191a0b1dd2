"""What became of one attempt, and what the table of [L-5] says about it.

A Failure never reaches the user. `Failure.error` turns the last one of a call into a public error.
"""

import enum
import re
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError

from rasputin import _protocol, errors
from rasputin.errors import Code, RasputinError, Reason

# It begins the error of a node that does not know a call or a field [L-36].
UPGRADE_ADVICE = "upgrade the cluster, because this client needs at least version 0.6.0"


class Repeat(enum.Enum):
    """Whether a call is repeated."""

    YES = "yes"
    NO = "no"
    OVERLOAD = "overload"
    EACH_ENDPOINT = "each_endpoint"


class Verdict(NamedTuple):
    """A row of the table of [L-5]."""

    repeat: Repeat
    unknown: bool
    move_on: bool


_ELSEWHERE = Verdict(Repeat.YES, unknown=False, move_on=True)
_AGAIN = Verdict(Repeat.YES, unknown=False, move_on=False)
_LOST = Verdict(Repeat.YES, unknown=True, move_on=True)
_STRANGER = Verdict(Repeat.EACH_ENDPOINT, unknown=False, move_on=True)
_REFUSED = Verdict(Repeat.NO, unknown=False, move_on=False)

_VERDICTS = {
    Reason.NOT_LEADER: _ELSEWHERE,
    Reason.STORE_UNREACHABLE: _ELSEWHERE,
    Reason.DEADLINE_EXCEEDED: _ELSEWHERE,
    Reason.RANGE_MISMATCH: _AGAIN,
    Reason.CLOCKS_DIFFER: _AGAIN,
    Reason.CONFLICT: _AGAIN,
    Reason.OVERLOADED: Verdict(Repeat.OVERLOAD, unknown=False, move_on=False),
    Reason.OUTCOME_UNKNOWN: _LOST,
    Reason.SESSION_EXPIRED: Verdict(Repeat.NO, unknown=True, move_on=False),
    Reason.NOT_INITIALIZED: _STRANGER,
    Reason.UNAUTHENTICATED: _STRANGER,
}
_VAGUE_CODES = (Code.CANCELLED, Code.DEADLINE_EXCEEDED, Code.UNKNOWN, Code.INTERNAL)
_CODES = {code.value: code for code in Code}
_REASONS = {reason.value: reason for reason in Reason}

_ERRORS_BY_CODE = {
    kind.code: kind
    for kind in (
        errors.AlreadyExistsError,
        errors.DataLossError,
        errors.DeadlineExceededError,
        errors.FailedPreconditionError,
        errors.InvalidArgumentError,
        errors.NotFoundError,
        errors.PermissionDeniedError,
        errors.UnauthenticatedError,
        errors.UnavailableError,
    )
}
_ERRORS_BY_REASON: dict[Reason | None, type[RasputinError]] = {
    kind.reason: kind
    for kind in (
        errors.HistoryGoneError,
        errors.ObjectGoneError,
        errors.OffsetOutOfRangeError,
        errors.OverloadedError,
        errors.QuotaExceededError,
    )
}

# gRPC says so when it fails a call for which it has no connection.
_NOT_CONNECTED = re.compile(
    r"failed to connect to all addresses|DNS resolution failed|errors resolving", re.IGNORECASE
)
_HANDSHAKE = re.compile(r"handshake failed|certificate|verification|SSL routines", re.IGNORECASE)
# From such a clause on, a message denies a write or advises a repeat [L-6].
_DENIAL = re.compile(r"[:;]?[^:;]*\b(executed|again|retry|repeat|nothing)\b.*", re.DOTALL)


def _judge(code: Code, reason: Reason | None, has_detail: bool) -> Verdict:
    if reason is not None:
        return _VERDICTS.get(reason, _REFUSED)
    if code in _VAGUE_CODES:
        return _LOST
    if code is Code.UNAVAILABLE:
        return _ELSEWHERE if has_detail else _LOST
    if has_detail or code is Code.PERMISSION_DENIED:
        return _REFUSED
    if code in (Code.UNAUTHENTICATED, Code.UNIMPLEMENTED):
        return _STRANGER
    return Verdict(Repeat.NO, unknown=True, move_on=True)


class Failure(Exception):
    """An attempt has failed."""

    def __init__(self, code: int, message: str, detail: _protocol.Message = None) -> None:
        super().__init__(message)
        self.code = _CODES.get(code, Code.UNKNOWN)
        self.message = message
        self.detail = detail
        self.reason = None if detail is None else _REASONS.get(detail.reason)
        self.verdict = _judge(self.code, self.reason, detail is not None)
        self.retry_after: float = 0.0
        if detail is not None:
            self.retry_after = detail.retry_after.seconds + detail.retry_after.nanos / 1e9

    def error(self, *, unknown: bool = False) -> RasputinError:
        """Returns what the user sees. `unknown` says that a write may have been executed [L-6]."""
        error: RasputinError
        if unknown and self.reason is not Reason.INVALID_ARGUMENT:
            cause = _DENIAL.sub("", f"{(self.reason or self.code).name}: {self.message}")
            error = errors.OutcomeUnknownError(
                "the write may have been executed, so read before you write again; "
                f"the last attempt ended with {cause}"
            )
            if self.reason is Reason.SESSION_EXPIRED:
                error.reason = self.reason
            return error
        if self.reason is Reason.CONFLICT:
            return conflict_error(self.message, self.detail)
        too_old = self.code is Code.UNIMPLEMENTED or self.message.endswith("is the client newer?")
        error = self._kind()(f"{UPGRADE_ADVICE}: {self.message}" if too_old else self.message)
        error.code, error.reason = self.code, self.reason
        if self.reason is Reason.HISTORY_GONE:
            error.oldest_version = self.detail.oldest_version
        elif self.reason is Reason.OFFSET_OUT_OF_RANGE:
            error.oldest_offset = self.detail.oldest_offset
            error.end_offset = self.detail.end_offset
        return error

    def _kind(self) -> type[RasputinError]:
        return _ERRORS_BY_REASON.get(self.reason) or _ERRORS_BY_CODE.get(self.code, RasputinError)


class NoConnection(Failure):
    """The request was not sent, because the node gave no connection."""

    def __init__(self, cause: str) -> None:
        super().__init__(Code.UNAVAILABLE, cause)
        self.reason = Reason.STORE_UNREACHABLE
        self.verdict = _ELSEWHERE
        self.handshake = bool(_HANDSHAKE.search(cause))


class Interrupted(Failure):
    """This process has ended the attempt or its connection, so the node is not to blame."""

    def __init__(self, *, sent: bool) -> None:
        super().__init__(Code.CANCELLED, "the client has closed the connection")
        self.verdict = Verdict(Repeat.YES, unknown=sent, move_on=False)


class TurnedAway(Failure):
    """A leader has refused the client itself, and executed nothing. The endpoints decide [L-18]."""

    def __init__(self, cause: str) -> None:
        super().__init__(Code.UNAVAILABLE, f"the leader has refused the client: {cause}")
        self.reason = Reason.STORE_UNREACHABLE
        self.verdict = _ELSEWHERE


class Closed(Failure):
    """The call ends, because its client, pipeline or iterator is closed."""

    def __init__(self) -> None:
        super().__init__(
            Code.CANCELLED,
            "the client, pipeline or iterator is closed, or was opened before a fork",
        )
        self.verdict = _REFUSED

    def _kind(self) -> type[RasputinError]:
        return errors.ClosedError


def conflict_error(message: str, source: _protocol.Message) -> errors.ConflictError:
    """Returns an error with the key that an error's detail or a commit's answer names [L-46]."""
    if not source.HasField("conflict"):
        return errors.ConflictError(message)
    named = source.conflict
    error = errors.ConflictError(f"{message}; the error's attribute `conflict` has the key")
    error.conflict = errors.ConflictKey(
        named.collection, named.key, named.end if named.is_interval else None
    )
    return error


def is_outage(error: RasputinError) -> bool:
    """Tells whether a call that has used up its time may succeed later as it is."""
    passing = error.code in (*_VAGUE_CODES, Code.UNAVAILABLE)
    if error.reason in (Reason.OVERLOADED, Reason.CONFLICT):
        return True
    return passing and not isinstance(error, errors.ClosedError)


def silence(seconds: float) -> Failure:
    """Returns the failure of a node that has said nothing for so long."""
    return Failure(Code.DEADLINE_EXCEEDED, f"the node has not answered for {seconds:.3g} s")


def early_end() -> Failure:
    """Returns the failure of a stream that ends although it owes a response."""
    return Failure(Code.UNAVAILABLE, "the node has ended the stream early")


def of_operation(error: _protocol.Message) -> Failure:
    """Returns the failure of one operation of a batch or a pipeline."""
    return Failure(error.code, error.message, error.detail if error.HasField("detail") else None)


def of_leader(failure: Failure) -> Failure:
    """Weighs a leader's failure. It gets no old reads, so HISTORY_GONE is another cluster's."""
    if failure.verdict == _STRANGER or failure.reason is Reason.HISTORY_GONE:
        return TurnedAway(failure.message)
    return failure


def of_pipeline(failure: Failure) -> Failure:
    """Returns what the end of a pipeline's stream means for its open writes [L-11]."""
    turned_away = failure.verdict == _STRANGER or failure.code is Code.PERMISSION_DENIED
    is_exact = isinstance(failure, NoConnection | Interrupted | TurnedAway)
    if failure.verdict.unknown or turned_away or is_exact:
        return failure
    # The reason concerns the stream, and the node may have executed earlier messages.
    lost = Failure(Code.UNKNOWN, failure.message)
    lost.verdict, lost.retry_after = failure.verdict._replace(unknown=True), failure.retry_after
    return lost


def of_rpc(error: Any) -> Failure:
    """Returns the failure that a grpc.RpcError stands for."""
    code = error.code().value[0]
    message = error.details() or error.code().name
    detail = None
    for name, value in error.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            detail = _detail_of(value)
    if detail is None and code == Code.UNAVAILABLE and _NOT_CONNECTED.match(message):
        return NoConnection(message)
    return Failure(code, message, detail)


def _detail_of(trailer: bytes) -> _protocol.Message:
    try:
        for packed in _protocol.Status.FromString(trailer).details:
            if packed.type_url.endswith("/rasputin.v1.ErrorDetail"):
                return _protocol.ErrorDetail.FromString(packed.value)
    except DecodeError:
        pass
    return None
