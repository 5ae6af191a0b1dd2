"""The records of logs, and the results of calls on logs."""

import datetime
import zlib
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass, field

from rasputin._arguments import Data, as_bytes
from rasputin._signatures import checked_with_init
from rasputin.errors import FailedPreconditionError
from rasputin.operations import SetPosition
from rasputin.results import Conditional


def partition_of(key: Data, partition_count: int) -> int:
    """Returns the partition to which records with this key go."""
    return zlib.crc32(as_bytes(key)) % partition_count


@checked_with_init
@dataclass(frozen=True, slots=True)
class NewRecord:
    """A record to append. Its key chooses the partition, and its headers are names with values."""

    value: Data
    _: KW_ONLY
    key: Data = b""
    headers: Sequence[tuple[Data, Data]] = ()


@checked_with_init
@dataclass(frozen=True, slots=True)
class Append:
    """Appends records together with the writes of a commit.

    Without a `partition`, each record goes to that of its key, and one without a key goes to 0.
    """

    collection: str
    stream: Data
    records: Sequence[NewRecord | Data]
    _: KW_ONLY
    partition: int | None = None


@dataclass(frozen=True, slots=True)
class Record:
    """A record that was read, with its partition, and the time and the version of its append."""

    offset: int
    key: bytes
    value: bytes
    headers: tuple[tuple[bytes, bytes], ...]
    time: datetime.datetime
    version: int
    partition: int = 0
    _history: str = field(default="", repr=False, compare=False)

    @property
    def position(self) -> str:
        """Save this text for each partition, and pass it as `after` to read on behind the record.

        Unlike an offset, it also names the cluster, the stream and its history.
        """
        if not self._history:
            raise FailedPreconditionError(
                "only a record of `read` has a position; a member commits that of its delivery"
            )
        return f"{self.partition}-{self.offset + 1}-{self._history}"


@dataclass(frozen=True, slots=True)
class Delivery:
    """Records of one partition. Writes that are committed with `position` happen exactly once.

    `failures` counts the members that have ended with the first record in hand. From some number
    on, move that record to a dead-letter stream.
    """

    partition: int
    records: tuple[Record, ...]
    position: SetPosition
    failures: int = 0


@dataclass(frozen=True, slots=True)
class AppendResult(Conditional):
    """What an append did.

    Attributes:
        partition: The partition.
        first_offset: The offset of the first record, or None before a quorum has it. Without
            success, this is the partition's next offset.
        version: The version of the append.
        early: Only the leader has the records so far, as their collection allows.
    """

    partition: int
    first_offset: int | None
    version: int
    early: bool


@dataclass(frozen=True, slots=True)
class PositionResult(Conditional):
    """Whether a position was set, with the present position and the number of the claim."""

    next_offset: int
    claim: int | None
    version: int


@dataclass(frozen=True, slots=True)
class ClaimResult(Conditional):
    """Whether a partition was taken, with its claim, its owner's lease and the group's position."""

    claim: int
    lease: int
    next_offset: int


@dataclass(frozen=True, slots=True)
class PartitionInfo:
    """The bounds and the size of a partition. The next record gets `end_offset`."""

    partition: int
    oldest_offset: int
    end_offset: int
    size_bytes: int


@dataclass(frozen=True, slots=True)
class PositionInfo:
    """How far a group has read a partition."""

    partition: int
    group: str
    next_offset: int


@dataclass(frozen=True, slots=True)
class ClaimInfo:
    """The right of one member to read a partition for its group."""

    partition: int
    group: str
    claim: int
    lease: int


@dataclass(frozen=True, slots=True)
class MemberInfo:
    """A member of a group."""

    group: str
    lease: int


@dataclass(frozen=True, slots=True)
class StreamInfo:
    """A stream and its groups of readers. Partitions that never had a record are left out."""

    partition_count: int
    partitions: tuple[PartitionInfo, ...]
    positions: tuple[PositionInfo, ...]
    claims: tuple[ClaimInfo, ...]
    members: tuple[MemberInfo, ...]
