"""The options and descriptions of collections."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, TypedDict

from rasputin._arguments import Duration
from rasputin._signatures import checked_with_init


@checked_with_init
@dataclass(frozen=True, slots=True, kw_only=True)
class SplitThresholds:
    """A range splits beyond any of these. With 0, the flag of its leader's node applies."""

    size_bytes: int = 0
    requests_per_second: int = 0
    cpu_millicores: int = 0
    read_bytes_per_second: int = 0
    written_bytes_per_second: int = 0


@checked_with_init
@dataclass(frozen=True, slots=True)
class Level:
    """One resolution of time series.

    Attributes:
        interval: A cell covers so much time.
        keep: At this age a cell moves to the next level, or is deleted. With 0 it stays.
        buckets_joined: This many buckets of a histogram count as one.
    """

    interval: Duration
    keep: Duration
    buckets_joined: int = 1


@checked_with_init
@dataclass(frozen=True, slots=True, kw_only=True)
class KeyspaceOptions:
    """The port, the announced URLs and the limits of a keyspace of etcd. 0 is the default."""

    slot_number: int = 0
    client_urls: Sequence[str] = ()
    request_bytes_max: int = 0
    operations_max: int = 0


class CollectionOptions(TypedDict, total=False):
    """The keyword arguments of `Client.create_collection` and `Client.update_collection`.

    Attributes:
        replication_factor: The voting replicas of each range: 1, 3, 5 or 7.
        split: When ranges split.
        required_labels: A store needs these labels to hold a replica.
        leader_labels: Stores with these labels, such as one zone, lead whenever they can.
        history_retention: Replaced and deleted values stay readable for so long.
        real_time_order: Answers wait until versions follow real time.
        durability: With "async", writes may be answered before a quorum has them.
        quota_bytes: Beyond this size, writes that add data are refused. 0 is no limit.
        retention: Records of a log are trimmed at this age. With 0 they stay.
        retention_bytes: A partition is trimmed beyond this size. 0 is no limit.
        partitions: Each stream of a log has this many, by default one. It cannot change.
        no_record_isolation: Members get whole batches even after crashes, and no failures count.
        keep: Readers of a replaced or deleted object get so long to finish.
        levels: The resolutions of time series, from fine to coarse.
        resource_attributes: These attributes of OpenTelemetry's resources become labels.
        keyspace: The settings of the type "etcd".
    """

    replication_factor: int
    split: SplitThresholds
    required_labels: Mapping[str, str]
    leader_labels: Mapping[str, str]
    history_retention: Duration
    real_time_order: bool
    durability: Literal["quorum", "async"]
    quota_bytes: int
    retention: Duration
    retention_bytes: int
    partitions: int | None
    no_record_isolation: bool
    keep: Duration
    levels: Sequence[Level]
    resource_attributes: Sequence[str]
    keyspace: KeyspaceOptions | None


@dataclass(frozen=True, slots=True)
class CollectionInfo:
    """Describes a collection.

    Attributes:
        id: It is never reused.
        name: The name.
        type: The type, such as "kv" or "log".
        options: All its options. Durations are timedeltas.
        ready: Its creation has finished.
        dropping: It is being dropped.
        over_quota: Writes that add data are refused.
    """

    id: int
    name: str
    type: str
    options: CollectionOptions
    ready: bool
    dropping: bool
    over_quota: bool


@dataclass(frozen=True, slots=True)
class CollectionList:
    """The collections by id. The list is complete, so `more` is always false."""

    collections: tuple[CollectionInfo, ...]
    more: bool
