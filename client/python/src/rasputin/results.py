"""The results of calls on keys, changes and leases.

A version is an integer that grows with each write of a key. Its upper 48 bits are milliseconds
since 1970.
"""

import datetime
from dataclasses import dataclass, field, fields

from rasputin.errors import ValueOmittedError


@dataclass(frozen=True, slots=True, init=False)
class Entry:
    """A key that exists.

    Attributes:
        key: The key.
        value_or_none: The value, or None if the answer did not contain it. That happens only with
            `keys_only`, and in a repeated commit that read too much for the cluster to remember.
        version: The version of the last write.
        expires: The key is absent from this version on. It is None if the key does not expire.
        lease: The key is deleted when the lease with this id ends. It is None without a lease.
    """

    key: bytes
    value_or_none: bytes | None
    version: int
    expires: int | None = None
    lease: int | None = None

    def __init__(
        self,
        key: bytes,
        value_or_none: bytes | None,
        version: int,
        expires: int | None = None,
        lease: int | None = None,
    ) -> None:
        # The generated method looks each slot up by its name, which slows pipelines and scans.
        _set_key(self, key)
        _set_value(self, value_or_none)
        _set_version(self, version)
        _set_expires(self, expires)
        _set_lease(self, lease)

    @property
    def value(self) -> bytes:
        """The value. This raises `ValueOmittedError` if the answer did not contain it."""
        if self.value_or_none is None:
            raise ValueOmittedError("the answer did not contain the value, so get the key")
        return self.value_or_none


_set_key, _set_value, _set_version, _set_expires, _set_lease = (
    getattr(Entry, one.name).__set__ for one in fields(Entry)
)


@dataclass(frozen=True, slots=True, init=False)
class SetResult:
    """A key was written.

    Attributes:
        version: The version of the write.
        early: Only the leader has the write so far, as its collection allows.
    """

    version: int
    early: bool = False

    def __init__(self, version: int, early: bool = False) -> None:
        _set_written_version(self, version)
        _set_early(self, early)


_set_written_version, _set_early = (
    getattr(SetResult, one.name).__set__ for one in fields(SetResult)
)


@dataclass(frozen=True, slots=True)
class Conditional:
    """The result of a call with a condition. It is true if the condition held."""

    success: bool

    def __bool__(self) -> bool:
        return self.success


@dataclass(frozen=True, slots=True)
class CompareAndSetResult(Conditional):
    """Whether the key was written, and what it holds now.

    Attributes:
        found: The key exists.
        version: The version of the key, or None if it is absent.
        value: The value of the key, or None if it is absent or the value was omitted.
        value_omitted: The key has a value, but the answer did not contain it.
    """

    found: bool
    version: int | None
    value: bytes | None
    value_omitted: bool


@dataclass(frozen=True, slots=True)
class DeleteResult:
    """What was removed. The result is true if the key existed.

    Attributes:
        found: The key existed. Otherwise the versions and the value are None.
        version: The version of the removal.
        previous_version: The version of the removed value.
        previous_value: The removed value, or None if it was omitted.
        value_omitted: The key had a value, but the answer did not contain it.
    """

    found: bool
    version: int | None
    previous_version: int | None
    previous_value: bytes | None
    value_omitted: bool

    def __bool__(self) -> bool:
        return self.found


@dataclass(frozen=True, slots=True)
class AddResult:
    """The number that a key holds after an add, and the version of that write."""

    sum: int
    version: int


@dataclass(frozen=True, slots=True)
class Appended:
    """Says where the records of a commit begin in one partition."""

    collection: str
    stream: bytes
    partition: int
    first_offset: int


OperationResult = Entry | SetResult | CompareAndSetResult | DeleteResult | AddResult | None
"""The result of one operation of a batch or a commit."""


@dataclass(frozen=True, slots=True)
class CommitResult(Conditional):
    """What a commit did. Without success, its `otherwise` ran.

    Attributes:
        version: The version of all its writes.
        results: One result for each operation of the branch that ran.
        failed_comparison: The index of a comparison that failed, or None with success. Positions
            count behind the comparisons.
        appended: One item for each partition that got records.
        repeated: The idempotency key was used before, and this is the answer of that commit.
    """

    version: int
    results: tuple[OperationResult, ...]
    failed_comparison: int | None
    appended: tuple[Appended, ...] = ()
    repeated: bool = False


@dataclass(frozen=True, slots=True)
class Change:
    """One write or deletion.

    Attributes:
        key: The key.
        value: The new value, or None after a deletion and with `keys_only`.
        version: The version of the change. The changes of a transaction share it, and others may.
        deleted: The key was deleted.
        expires: The key is absent from this version on. Its deletion is delivered a little later.
        lease: The id of the key's lease, or None.
        position: Which part of a stream, object or metric has changed. It is empty for keys.
        expired: The key was deleted because it had expired.
        transaction: The changes of one transaction have the same number, and all others another.
            It is None for a change that belongs to no transaction.
        previous: What the key held before, if the subscription has `previous`. It is None for a
            new key.
    """

    key: bytes
    value: bytes | None
    version: int
    deleted: bool
    expires: int | None
    lease: int | None
    position: bytes
    expired: bool = False
    transaction: int | None = None
    previous: Entry | None = None


@dataclass(frozen=True, slots=True)
class ChangeBatch:
    """Some changes of a subscription, or none.

    Attributes:
        changes: The changes.
        complete_to: Every change up to this version has been delivered.
        position: Save this text, and pass it as `after` to go on in a new subscription. It stands
            for `complete_to`, and also names the cluster, the collection and its history.
    """

    changes: tuple[Change, ...]
    complete_to: int
    position: str
    # With a name, this identifies the subscription, and has the number of the batch in it.
    _receipt: tuple[int, int] = field(default=(-1, 0), repr=False, compare=False)


@dataclass(frozen=True, slots=True)
class SubscriberInfo:
    """A subscriber whose position the cluster stores.

    Attributes:
        name: Its name.
        user: The user who has made it. It is empty in a cluster without users.
        start: Its first key. Both bounds are empty for a subscriber of another user.
        end: Its keys lie before this one. It is empty at the end of the collection.
        complete_to: It has acknowledged every change up to this version.
        lag: The age of that version.
    """

    name: str
    user: str
    start: bytes
    end: bytes
    complete_to: int
    lag: datetime.timedelta


@dataclass(frozen=True, slots=True)
class WaitResult:
    """How a wait for a change has ended. The result is true if something may have changed.

    Attributes:
        changed: Something may have changed, so read again.
        version: Pass this as `after` to wait on.
    """

    changed: bool
    version: int

    def __bool__(self) -> bool:
        return self.changed


@dataclass(frozen=True, slots=True)
class LeasedKey:
    """A key that was set with a lease, and the name of its collection."""

    collection: str
    key: bytes


@dataclass(frozen=True, slots=True)
class LeaseInfo:
    """A lease that has not ended.

    Attributes:
        ttl: The time to live that was granted.
        remaining: The lease ends after this time unless it is renewed.
        keys: Up to 1,000 of its keys.
        more_keys: It has more keys than are listed.
        user: The user who granted it. It is empty without TLS.
    """

    ttl: datetime.timedelta
    remaining: datetime.timedelta
    keys: tuple[LeasedKey, ...]
    more_keys: bool
    user: str


@dataclass(frozen=True, slots=True)
class ListedLease:
    """A lease that has not ended, with its time to live and the user who granted it."""

    id: int
    ttl: datetime.timedelta
    user: str


@dataclass(frozen=True, slots=True)
class Leader:
    """The winner of an election. The term is the token of its lock."""

    name: bytes
    term: int
