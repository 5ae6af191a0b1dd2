"""The client's calls for transactions and snapshots."""

import time
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

from rasputin import _arguments as arguments
from rasputin import _deliveries, _spent
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration
from rasputin._log_messages import append_fields
from rasputin._signatures import checked
from rasputin.aio._caller import Caller
from rasputin.aio._commits import send_commit
from rasputin.aio._draining import draining
from rasputin.aio._partitions import check_sole_partition
from rasputin.aio._runs import Runs
from rasputin.aio.transaction import Transaction
from rasputin.errors import InvalidArgumentError
from rasputin.logs import Append
from rasputin.operations import (
    Add,
    Compare,
    CompareInterval,
    Delete,
    Get,
    Interval,
    Set,
    SetPosition,
)
from rasputin.results import Appended, CommitResult

T = TypeVar("T")


@checked
class TransactionCalls:
    """The part of `Client` that concerns several keys or several versions."""

    _caller: Caller

    async def transaction(
        self,
        function: Callable[[Transaction], Awaitable[T]],
        *,
        read_only: bool = False,
        collections: Iterable[str] = (),
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> T:
        """Runs a function as one transaction, and returns what the function returns.

        Each run sees one state of the store. If others change what it has read, the function runs
        again, so it must have no other effects. If it raises an error, nothing is written and the
        error comes out.

        Args:
            function: It takes a `Transaction`.
            read_only: Runs the function exactly once, on a snapshot, with no limit on its reads.
            collections: The collections of that snapshot. Without any, that is "default".
            idempotency_key: Your own name for the transaction. For 24 hours after it has
                committed, a call with this name writes nothing and raises `AlreadyExistsError`.
                All collections share these names, so name the step too, as in "shop/place/18".
            timeout: No run begins after this time; `ConflictError` is raised instead. Each read
                and the commit may take it by themselves. A transaction that queues for a busy key
                or in a burst has five minutes, unless this call or the client names a timeout.
        """
        key = arguments.idempotency_key(idempotency_key)
        names = [name or "default" for name in arguments.listed("collections", collections)]
        if read_only and key:
            raise InvalidArgumentError("a reader needs no idempotency_key; leave it out")
        if names and not read_only:
            raise InvalidArgumentError("collections needs read_only; pass both or neither")
        runs = Runs(self._caller, timeout, key)
        began = time.monotonic()
        try:
            if read_only:
                return await runs.read_only(function, names or ["default"])
            return await runs.until_committed(function)
        except _deliveries.OUTAGES:
            _deliveries.note_outage(began)
            raise

    async def add(
        self,
        key: Data,
        amount: int = 1,
        *,
        collection: str = "",
        expires_after: Duration | None = None,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Adds to the number in a key, and returns the sum. Adds do not conflict with each other.

        The value is a decimal integer of 64 bits, and an absent key counts as 0. Any other value,
        or an overflow, raises `FailedPreconditionError`. `expires_after` applies only if the add
        creates the key. See `set` for `idempotency_key`.
        """
        add = Add(key, amount, collection=collection, expires_after=expires_after)
        request = protocol.COMMIT.request(operations=messages.branch_fields([add]))
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return int((await send_commit(self._caller, request, timeout)).results[0].add.sum)

    @draining
    async def commit(
        self,
        operations: Iterable[Get | Set | Delete | Add] = (),
        *,
        when: Iterable[Compare | CompareInterval] = (),
        otherwise: Iterable[Get | Set | Delete | Add] = (),
        positions: Iterable[SetPosition] = (),
        appends: Iterable[Append] = (),
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> CommitResult:
        """Carries out the operations as one if all comparisons hold, and else those of `otherwise`.

        Gets see the state before the writes. The positions and appends go with the operations,
        and the conditions of positions count as further comparisons. Only a commit that succeeds
        uses up its `idempotency_key`; see `set`. With one, `otherwise` must not write.
        """
        positions = _spent.drain(positions)
        request = protocol.COMMIT.request(
            comparisons=[messages.comparison_fields(one) for one in _spent.drain(when)],
            operations=messages.branch_fields(_spent.drain(operations)),
            otherwise=messages.branch_fields(_spent.drain(otherwise)),
            positions=[messages.position_fields(one) for one in positions],
            appends=append_fields(_spent.drain(appends)),
            idempotency_key=arguments.idempotency_key(idempotency_key),
        )
        for name in {one.collection for one in positions if one.partition is None}:
            await check_sole_partition(self._caller, name, timeout)
        response = await send_commit(self._caller, request, timeout)
        branch = request.operations if response.success else request.otherwise
        results = []
        for operation, result in zip(branch, response.results, strict=True):
            kind = operation.WhichOneof("operation")
            results.append(messages.operation_result(kind, getattr(operation, kind), result))
        failed = None if response.success else response.failed_comparison
        appended = tuple(
            Appended(one.collection, one.stream, one.partition, one.first_offset)
            for one in response.appended
        )
        return CommitResult(
            response.success, response.version, tuple(results), failed, appended, response.repeated
        )

    async def snapshot(
        self,
        *intervals: Interval,
        hold: Duration | None = None,
        at: int | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Returns a version at which the intervals stay readable for a while.

        Pass it to reads as `at`, and to `subscribe` as `after_version`.

        Args:
            intervals: The keys to hold. Without any, that is the whole collection "default".
            hold: How long to hold them. The default is a minute, and the most is ten.
            at: Prolongs the snapshot of this version instead of taking a new one.
            timeout: Replaces the client's timeout.
        """
        request = protocol.SNAPSHOT.request(
            intervals=[messages.interval_fields(one) for one in intervals or [Interval()]],
            at=arguments.version("at", at),
            hold_ms=arguments.milliseconds("hold", hold),
        )
        return int((await self._caller.call(protocol.SNAPSHOT, request, timeout)).version)
