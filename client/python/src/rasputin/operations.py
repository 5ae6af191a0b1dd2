"""The steps and conditions from which batches, commits and snapshots are made."""

from dataclasses import KW_ONLY, dataclass

from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._signatures import checked_with_init


@checked_with_init
@dataclass(frozen=True, slots=True)
class Get:
    """Reads a key. Its result is an `Entry`, or None."""

    key: Data
    _: KW_ONLY
    collection: str = ""


@checked_with_init
@dataclass(frozen=True, slots=True)
class Set:
    """Writes a key. Its result is a `SetResult`. Only a commit takes `lease` and `keep_expiry`."""

    key: Data
    value: Data
    _: KW_ONLY
    collection: str = ""
    expires_after: Duration | None = None
    lease: LeaseOrId | None = None
    keep_expiry: bool = False


@checked_with_init
@dataclass(frozen=True, slots=True)
class CompareAndSet:
    """Writes a key on exactly one condition, in a batch. Its result is a `CompareAndSetResult`."""

    key: Data
    value: Data
    _: KW_ONLY
    expected_value: Data | None = None
    expected_version: int | None = None
    expected_absent: bool = False
    collection: str = ""
    expires_after: Duration | None = None


@checked_with_init
@dataclass(frozen=True, slots=True)
class Delete:
    """Removes a key. Its result is a `DeleteResult`."""

    key: Data
    _: KW_ONLY
    collection: str = ""


@checked_with_init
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
