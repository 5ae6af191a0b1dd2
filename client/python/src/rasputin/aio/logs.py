"""The calls on a collection of logs."""

from collections.abc import Iterable, Iterator
from typing import Any

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration, LeaseOrId, Position, Time
from rasputin._log_messages import record_fields
from rasputin._protocol import Message, Method
from rasputin._signatures import checked
from rasputin.aio._caller import Caller
from rasputin.aio._draining import draining
from rasputin.aio._feed import Feed
from rasputin.aio._log_reader import LogReader
from rasputin.aio._partitions import check_sole_partition, partition_count
from rasputin.aio._scope import Scope
from rasputin.aio.cursor import Cursor, LiveCursor, paged
from rasputin.aio.member import Member
from rasputin.aio.producer import Producer
from rasputin.errors import InvalidArgumentError, NotFoundError
from rasputin.logs import (
    AppendResult,
    ClaimInfo,
    ClaimResult,
    MemberInfo,
    NewRecord,
    PartitionInfo,
    PositionInfo,
    PositionResult,
    Record,
    StreamInfo,
    partition_of,
)
from rasputin.operations import SetPosition

# A commit has room for two keys for each of this many records, and for the position.
_DELIVERY_RECORDS = 500


@checked
class Logs:
    """The streams of records in one collection. A stream needs no creation.

    A trim, a position, a claim and a release need a `partition` if the stream has several.
    """

    def __init__(self, caller: Caller, collection: str, turns: Iterator[int]) -> None:
        self._turns = turns
        self._caller = caller
        self._collection = collection

    @draining
    async def append(
        self,
        stream: Data,
        records: Iterable[NewRecord | Data],
        *,
        partition: int | None = None,
        spread: bool = False,
        expected_offset: int | None = None,
        time: Time | None = None,
        quorum: bool = False,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> AppendResult:
        """Adds records to the end of a partition, all or none.

        Args:
            stream: The name of the stream.
            records: Up to 1,024 records with 1 MiB in all. A plain value is a record without a key.
            partition: Without it, the keys choose the partition, and must all choose the same.
                Appends without keys go to partition 0.
            spread: Lets appends without keys and `expected_offset` take the partitions in turn.
            expected_offset: Appends only if the first record gets this offset.
            time: Gives copied records their original time.
            quorum: Rules out a leader-only acknowledgement.
            idempotency_key: See `Client.set`. It excludes `expected_offset` and `time`.
            timeout: Replaces the client's timeout.
        """
        request = self._request(
            protocol.LOG_APPEND,
            stream,
            idempotency_key=arguments.idempotency_key(idempotency_key),
            records=list(map(record_fields, arguments.listed("records", records))),
            time_ms=arguments.time_ms("time", time),
            durability=protocol.DURABILITY_QUORUM if quorum else 0,
        )
        if expected_offset is not None:
            request.expected_offset = arguments.number("expected_offset", expected_offset)
        if partition is None:
            partition = await self._partition_of(request, spread, timeout)
        request.partition = arguments.partition(partition)
        try:
            response = await self._caller.write(protocol.LOG_APPEND, request, timeout)
        except (NotFoundError, InvalidArgumentError):
            self._caller.partition_counts.pop(self._collection, None)
            raise
        offset = None if response.early else response.first_offset
        return AppendResult(response.success, partition, offset, response.version, response.early)

    def producer(
        self, stream: Data, *, quorum: bool = False, timeout: Duration | None = None
    ) -> Producer:
        """Returns a new producer. Close it after use.

        Each batch is repeated through outages until the timeout. That is five minutes, unless this
        call or the client names one.
        """
        durability = protocol.DURABILITY_QUORUM if quorum else 0
        template = self._request(protocol.LOG_PRODUCE, stream, durability=durability)
        return Producer(self._caller, template, self._caller.delivery_seconds(timeout))

    def member(
        self,
        stream: Data,
        group: str,
        *,
        ttl: Duration = 10.0,
        skip_trimmed: bool = False,
        limit: int | None = None,
        processing_timeout: Duration | None = None,
    ) -> Member:
        """Returns a new member of a group, which joins when it is asked for its first delivery.

        Args:
            stream: The name of the stream.
            group: The name of the group. Its members share the partitions evenly.
            ttl: Others take over the partitions of a dead member after this time.
            skip_trimmed: Goes on at the oldest record instead of raising `OffsetOutOfRangeError`.
            limit: The most records in one delivery. The default is 500, which fit into one commit.
            processing_timeout: If a delivery is in hand for longer, others get the partitions. Its
                commit then fails, and the member joins again when it is asked for the next one.
        """
        template = self._request(protocol.LOG_POLL, stream, group=group, skip_trimmed=skip_trimmed)
        limit = _DELIVERY_RECORDS if limit is None else limit
        template.limit = arguments.number("limit", limit, least=1, bits=32)
        if processing_timeout is not None:
            processing_timeout = arguments.timeout("processing_timeout", processing_timeout)
        return Member(self._caller, template, ttl, processing_timeout)

    def read(
        self,
        stream: Data,
        *,
        partition: int | None = None,
        after: Position | Iterable[Position] | None = None,
        from_offset: int | None = None,
        from_time: Time | None = None,
        from_end: bool = False,
        from_group: str | None = None,
        follow: bool = False,
        limit: int | None = None,
        skip_trimmed: bool = False,
        at: int | None = None,
        staleness: Duration | None = None,
        at_least_version: int | None = None,
        timeout: Duration | None = None,
    ) -> LiveCursor[Record]:
        """Returns the records of one partition or of all, by default from the oldest one.

        The records of each partition come in order. `after` goes on behind the saved `position` of
        a record. It takes one for each partition, and the others begin at their oldest record. A
        position of another cluster, stream or history raises `HistoryGoneError`. Instead, one of
        the `from_` arguments may say where to begin. `from_offset` needs a `partition` if there are
        several.

        The read ends at the ends that it saw first, unless it is to `follow` new records. `limit`
        counts offsets. With `skip_trimmed` it goes on at the oldest record instead of raising
        `OffsetOutOfRangeError`. The other options are those of `Client.get`. The read fails when no
        node serves it for the timeout. With `from_end` it has begun when this call returns; with
        asyncio, await the call.
        """
        if (after, from_offset, from_time, from_end or None, from_group).count(None) < 4:
            raise InvalidArgumentError("give at most one of the arguments that say where to begin")
        request = self._request(
            protocol.LOG_READ, stream, partition, follow=follow, skip_trimmed=skip_trimmed
        )
        request.all_partitions = partition is None
        request.limit = arguments.number("limit", limit or 0)
        if isinstance(after, Iterable) and not isinstance(after, str | bytes):
            request.positions.extend(map(arguments.position, arguments.listed("after", after)))
        elif after is not None:
            request.positions.append(arguments.position(after))
        elif from_offset is not None:
            request.from_offset = arguments.number("from_offset", from_offset)
        elif from_time is not None:
            request.from_time_ms = arguments.time_ms("from_time", from_time)
        elif from_group is not None:
            request.from_group = from_group
        elif from_end:
            request.from_end = True
        messages.set_read_options(request, at, staleness, False, at_least_version)
        feed = Feed(self._caller, protocol.LOG_READ, request, self._caller.seconds(timeout))
        return LiveCursor(feed.scope, LogReader(feed, limit).next, from_now=from_end)

    async def trim(
        self,
        stream: Data,
        before: int,
        *,
        partition: int | None = None,
        beyond_end: bool = False,
        timeout: Duration | None = None,
    ) -> int:
        """Removes the records below an offset, and returns the offset of the oldest one.

        With `beyond_end` the offset may lie beyond the end, and the next record then gets it.
        """
        request = self._request(protocol.LOG_TRIM, stream, partition, beyond_end=beyond_end)
        request.before = arguments.number("before", before)
        await self._check_named(partition, timeout)
        response = await self._caller.call(protocol.LOG_TRIM, request, timeout, write=True)
        return int(response.oldest_offset)

    async def describe(
        self,
        stream: Data,
        *,
        group: str = "",
        at: int | None = None,
        timeout: Duration | None = None,
    ) -> StreamInfo:
        """Describes the partitions of a stream, and all its groups of readers or one."""
        method = protocol.LOG_DESCRIBE
        request = self._request(method, stream, group=group, at=arguments.version("at", at))
        whole = page = await self._caller.call(method, request, timeout)
        while page.next_page_token:
            request.page_token = page.next_page_token
            page = await self._caller.call(method, request, timeout)
            whole.MergeFrom(page)
        return StreamInfo(
            whole.partition_count,
            tuple(
                PartitionInfo(one.partition, one.oldest_offset, one.end_offset, one.size_bytes)
                for one in whole.partitions
            ),
            tuple(
                PositionInfo(one.partition, one.group, one.next_offset) for one in whole.positions
            ),
            tuple(
                ClaimInfo(one.partition, one.group, one.number, one.lease_id)
                for one in whole.claims
            ),
            tuple(MemberInfo(one.group, one.lease_id) for one in whole.members),
        )

    def list(self, *, prefix: Data = b"", timeout: Duration | None = None) -> Cursor[bytes]:
        """Returns the names of the streams that are in use, in order."""
        caller, method = self._caller, protocol.LOG_LIST
        request = method.request(collection=self._collection, prefix=arguments.as_bytes(prefix))

        async def fetch(scope: Scope) -> tuple[Iterable[bytes], bool]:
            response = await caller.call(method, request, timeout, scope=scope)
            if response.streams:
                request.after = response.streams[-1]
            return response.streams, response.more

        return paged(caller, fetch)

    async def set_position(
        self,
        stream: Data,
        group: str,
        next_offset: int,
        *,
        partition: int | None = None,
        claim: int | None = None,
        expected_offset: int | None = None,
        timeout: Duration | None = None,
    ) -> PositionResult:
        """Notes how far a group has read. `rasputin.SetPosition` explains the arguments."""
        position = SetPosition(
            self._collection,
            stream,
            group,
            next_offset,
            partition=partition,
            claim=claim,
            expected_offset=expected_offset,
        )
        request = protocol.LOG_SET_POSITION.request(**messages.position_fields(position))
        await self._check_named(partition, timeout)
        response = await self._caller.write(protocol.LOG_SET_POSITION, request, timeout)
        return PositionResult(
            response.success, response.next_offset, response.claim or None, response.version
        )

    async def join(
        self, stream: Data, group: str, lease: LeaseOrId, *, timeout: Duration | None = None
    ) -> None:
        """Makes a lease a member of a group until it ends."""
        request = self._request(protocol.LOG_JOIN, stream, group=group)
        request.lease_id = arguments.lease_id(lease)
        await self._caller.write(protocol.LOG_JOIN, request, timeout)

    async def claim(
        self,
        stream: Data,
        group: str,
        lease: LeaseOrId,
        *,
        partition: int | None = None,
        timeout: Duration | None = None,
    ) -> ClaimResult:
        """Takes a free partition for a member of a group, until `release` or its lease's end."""
        request = self._request(protocol.LOG_CLAIM, stream, partition, group=group)
        request.lease_id = arguments.lease_id(lease)
        await self._check_named(partition, timeout)
        response = await self._caller.write(protocol.LOG_CLAIM, request, timeout)
        return ClaimResult(
            response.success, response.claim, response.lease_id, response.next_offset
        )

    async def release(
        self,
        stream: Data,
        group: str,
        claim: int,
        *,
        partition: int | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Gives a claim up. A claim that has ended is not an error."""
        request = self._request(protocol.LOG_RELEASE, stream, partition, group=group)
        request.claim = arguments.version("claim", claim)
        await self._check_named(partition, timeout)
        await self._caller.write(protocol.LOG_RELEASE, request, timeout)

    async def _check_named(self, partition: int | None, timeout: Duration | None) -> None:
        if partition is None:
            await check_sole_partition(self._caller, self._collection, timeout)

    def _request(
        self, method: Method, stream: Data, partition: int | None = None, **fields: Any
    ) -> Message:
        if partition:
            fields["partition"] = arguments.partition(partition)
        name = arguments.as_bytes(stream)
        return method.request(collection=self._collection, stream=name, **fields)

    async def _partition_of(self, append: Message, spread: bool, timeout: Duration | None) -> int:
        keys = {record.key for record in append.records if record.key}
        if not keys and (not spread or append.HasField("expected_offset")):
            return 0
        count = await partition_count(self._caller, self._collection, timeout)
        if not keys and append.idempotency_key:
            return partition_of(append.idempotency_key, count)
        if not keys:
            return next(self._turns) % count
        partitions = {partition_of(key, count) for key in keys}
        if len(partitions) > 1:
            raise InvalidArgumentError(
                f"the keys of the records belong to {len(partitions)} partitions, but an append "
                "is atomic in one; append them separately"
            )
        return partitions.pop()
