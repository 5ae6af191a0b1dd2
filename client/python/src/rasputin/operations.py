"""The steps and conditions from which batches, commits and snapshots are made."""

import functools
from dataclasses import KW_ONLY, dataclass
from typing import TypeVar

from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._signatures import checked_with_init
from rasputin.errors import InvalidArgumentError

T = TypeVar("T")

# A single call takes these options, and an operation does not. Each has the calls that do [L-41].
_OPTIONS_OF_CALLS = {
    "at": "`batch`",
    "at_least_version": "`get`",
    "idempotency_key": "`commit`",
    "quorum": "`batch`",
    "read_index": "`batch`",
    "staleness": "`get`",
    "timeout": "`batch` or `commit`",
}


def _operation(cls: type[T]) -> type[T]:
    """Checks the arguments of an operation, and says where an option of its single call belongs."""
    init = checked_with_init(cls).__init__

    @functools.wraps(init)
    def refusing(self: T, *arguments: object, **options: object) -> None:
        for name in options:
            if name in _OPTIONS_OF_CALLS:
                raise InvalidArgumentError(
                    f"{name} applies to a whole call, and not to one of its operations; pass it to "
                    f"{_OPTIONS_OF_CALLS[name]}, or use a pipeline"
                )
        init(self, *arguments, **options)

    cls.__init__ = refusing  # type: ignore[method-assign, assignment]
    return cls


@_operation
@dataclass(frozen=True, slots=True)
class Get:
    """Reads a key. Its result is an `Entry`, or None."""

    key: Data
    _: KW_ONLY
    collection: str = ""


@_operation
@dataclass(frozen=True, slots=True)
class Set:
    """Writes a key. Its result is a `SetResult`. A batch refuses `lease`."""

    key: Data
    value: Data
    _: KW_ONLY
    collection: str = ""
    expires_after: Duration | None = None
    lease: LeaseOrId | None = None
    keep_expiry: bool = False


@_operation
@dataclass(frozen=True, slots=True)
class CompareAndSet:
    """Writes a key on exactly one condition. Its result is a `CompareAndSetResult`.

    It belongs into a batch, which refuses `lease`.
    """

    key: Data
    value: Data
    _: KW_ONLY
    expected_value: Data | None = None
    expected_version: int | None = None
    expected_absent: bool = False
    collection: str = ""
    expires_after: Duration | None = None
    lease: LeaseOrId | None = None
    keep_expiry: bool = False


@_operation
@dataclass(frozen=True, slots=True)
class Delete:
    """Removes a key. Its result is a `DeleteResult`."""

    key: Data
    _: KW_ONLY
    collection: str = ""


@_operation
@dataclass(frozen=True, slots=True)
class Add:
    """Adds to the number in a key, in a commit. Its result is an `AddResult`. See `Client.add`."""

    key: Data
    amount: int = 1
    _: KW_ONLY
    collection: str = ""
    expires_after: Duration | None = None


@checked_with_init
@dataclass(frozen=True, slots=True)
class Compare:
    """A condition on a key. Give exactly one of `value`, `version` and `exists`."""

    key: Data
    _: KW_ONLY
    value: Data | None = None
    version: int | None = None
    exists: bool | None = None
    collection: str = ""


@checked_with_init
@dataclass(frozen=True, slots=True)
class Interval:
    """The keys of a collection that have the prefix, and lie from `start` to before `end`."""

    _: KW_ONLY
    prefix: Data | None = None
    start: Data | None = None
    end: Data | None = None
    collection: str = ""


@checked_with_init
@dataclass(frozen=True, slots=True)
class CompareInterval:
    """A condition of a commit: the interval holds exactly these keys, with these versions."""

    interval: Interval
    versions: dict[bytes, int]


@checked_with_init
@dataclass(frozen=True, slots=True)
class SetPosition:
    """Notes how far a group has read a log, together with the writes of a commit.

    Attributes:
        collection: The collection of the log.
        stream: The name of the stream.
        group: The name of the group.
        next_offset: The group reads on at this offset. 0 means the oldest record.
        partition: The partition. Only a stream with a single one needs none.
        claim: The partition's claim must have this number. With None it must be free.
        expected_offset: The position must be this one. With 0 there must be none.
    """

    collection: str
    stream: Data
    group: str
    next_offset: int
    _: KW_ONLY
    partition: int | None = None
    claim: int | None = None
    expected_offset: int | None = None
