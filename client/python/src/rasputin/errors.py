"""The errors of the library [L-6].

A missing key and a failed comparison are results, not errors.
"""

import dataclasses
import enum
from typing import Any


class Code(enum.IntEnum):
    """The gRPC status code of an error."""

    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class Reason(enum.IntEnum):
    """Why a call failed. The table of outcomes in the API's manual explains each reason."""

    NOT_LEADER = 1
    RANGE_MISMATCH = 2
    OVERLOADED = 3
    OUTCOME_UNKNOWN = 4
    INVALID_ARGUMENT = 5
    NOT_FOUND = 6
    ALREADY_EXISTS = 7
    FAILED_PRECONDITION = 8
    SESSION_EXPIRED = 9
    DEADLINE_EXCEEDED = 10
    DATA_LOSS = 11
    STORE_UNREACHABLE = 12
    NOT_INITIALIZED = 13
    UNAUTHENTICATED = 14
    PERMISSION_DENIED = 15
    CONFLICT = 16
    HISTORY_GONE = 17
    CLOCKS_DIFFER = 18
    OFFSET_OUT_OF_RANGE = 19
    OBJECT_GONE = 20
    QUOTA_EXCEEDED = 21


@dataclasses.dataclass(frozen=True)
class ConflictKey:
    """The key or interval on which a call has met another transaction.

    Attributes:
        collection: The name of its collection.
        key: The key, or the first key of the interval. It is cut after 1 KiB.
        end: None for a single key. Otherwise the interval ends before this key, which is cut in
            the same way, and is empty at the end of the collection.
    """

    collection: str
    key: bytes
    end: bytes | None = None


class RasputinError(Exception):
    """A call has failed. Unless this is an `OutcomeUnknownError`, the call has changed nothing.

    Only `delete_interval` can fail halfway, and its message then says so.

    Attributes:
        code: The gRPC status code.
        reason: The cluster's reason. It is None if the error has none that this library knows.
        message: A sentence for people. It contains no keys, values or tokens.
        outcome_unknown: The write may have been executed, or may still be.
        oldest_version: With `HistoryGoneError`, the lowest version that can still be read.
        oldest_offset: With `OffsetOutOfRangeError`, the offset at which the partition begins.
        end_offset: With `OffsetOutOfRangeError`, the offset that the next record gets.
        conflict: With `ConflictError`, the key that was in the way, if a node has named one.
    """

    code: Code = Code.UNKNOWN
    reason: Reason | None = None
    outcome_unknown: bool = False
    oldest_version: int | None = None
    oldest_offset: int | None = None
    end_offset: int | None = None
    conflict: ConflictKey | None = None

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.message,), self.__dict__


class OutcomeUnknownError(RasputinError):
    """A write may have been executed, or may still be. Read before you write again."""

    code, reason = Code.UNKNOWN, Reason.OUTCOME_UNKNOWN
    outcome_unknown = True


class InvalidArgumentError(RasputinError, ValueError):
    """An argument breaks a rule or a limit."""

    code, reason = Code.INVALID_ARGUMENT, Reason.INVALID_ARGUMENT


class UnavailableError(RasputinError):
    """No node could serve the call within its timeout."""

    code, reason = Code.UNAVAILABLE, Reason.STORE_UNREACHABLE


class DeadlineExceededError(RasputinError):
    """The timeout passed before the answer came."""

    code, reason = Code.DEADLINE_EXCEEDED, Reason.DEADLINE_EXCEEDED


class NotFoundError(RasputinError):
    """The collection or the subscriber does not exist, or the lease has ended."""

    code, reason = Code.NOT_FOUND, Reason.NOT_FOUND


class AlreadyExistsError(RasputinError):
    """A subscriber or a collection of another type has the name, or an idempotency key is used."""

    code, reason = Code.ALREADY_EXISTS, Reason.ALREADY_EXISTS


class FailedPreconditionError(RasputinError):
    """A required condition does not hold, or the state of the cluster forbids the call."""

    code, reason = Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION


class UnauthenticatedError(RasputinError):
    """The client has no valid certificate or token."""

    code, reason = Code.UNAUTHENTICATED, Reason.UNAUTHENTICATED


class PermissionDeniedError(RasputinError):
    """No grant of the user covers the call."""

    code, reason = Code.PERMISSION_DENIED, Reason.PERMISSION_DENIED


class ConflictError(RasputinError):
    """Other transactions were in the way until the timeout. `conflict` says where."""

    code, reason = Code.ABORTED, Reason.CONFLICT


class OverloadedError(RasputinError):
    """The cluster has too much work, or a disk is full."""

    code, reason = Code.RESOURCE_EXHAUSTED, Reason.OVERLOADED


class QuotaExceededError(RasputinError):
    """The collection holds more than its quota."""

    code, reason = Code.RESOURCE_EXHAUSTED, Reason.QUOTA_EXCEEDED


class HistoryGoneError(RasputinError):
    """The history does not reach back to the version. Begin with a new snapshot."""

    code, reason = Code.OUT_OF_RANGE, Reason.HISTORY_GONE


class OffsetOutOfRangeError(RasputinError):
    """The offset is trimmed, or lies beyond the end of its partition."""

    code, reason = Code.OUT_OF_RANGE, Reason.OFFSET_OUT_OF_RANGE


class ObjectGoneError(RasputinError):
    """The upload has ended, or the object was removed while it was read. Begin again."""

    code, reason = Code.ABORTED, Reason.OBJECT_GONE


class DataLossError(RasputinError):
    """A replica is damaged, or bytes have failed their checksum."""

    code, reason = Code.DATA_LOSS, Reason.DATA_LOSS


class CacheTooLargeError(RasputinError):
    """The keys of a cache take more than its `bytes_max`."""

    code = Code.RESOURCE_EXHAUSTED


class ClosedError(RasputinError):
    """The client, pipeline or iterator is closed."""

    code = Code.CANCELLED


class ValueOmittedError(RasputinError):
    """The value of an entry was asked for, but the answer did not contain it."""

    code = Code.FAILED_PRECONDITION
