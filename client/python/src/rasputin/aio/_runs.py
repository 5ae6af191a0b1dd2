"""Runs the function of a transaction until it commits [L-21] [L-31] [L-32] [L-33].

A Runs belongs to one call of `Client.transaction`.
"""

import time
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar

from rasputin import _protocol as protocol
from rasputin import _spent
from rasputin._arguments import Duration, finished
from rasputin._attempts import next_wait
from rasputin._failure import conflict_error
from rasputin._protocol import Message
from rasputin.aio._caller import Caller
from rasputin.aio._commits import RunCommits, send_commit
from rasputin.aio._partitions import check_sole_partition
from rasputin.aio._run_reads import CheckedReads, SnapshotReads
from rasputin.aio.transaction import Transaction
from rasputin.errors import (
    AlreadyExistsError,
    ClosedError,
    ConflictError,
    FailedPreconditionError,
    OutcomeUnknownError,
    PermissionDeniedError,
    RasputinError,
)

T = TypeVar("T")

# A longer wait would leave a busy key to those who have just won it.
_WAIT_MAX = 0.064
_USED_KEY = (
    "a transaction with this idempotency key was committed before, so nothing was done again; "
    "treat it as done, or give other work another key"
)


class Runs:
    """The deadlines and the idempotency key of one transaction."""

    def __init__(self, caller: Caller, timeout: Duration | None, idempotency_key: str) -> None:
        self._caller = caller
        self._key = idempotency_key
        self._seconds = caller.seconds(timeout)
        self._began = time.monotonic()
        self._deadline = self._began + self._seconds
        self._queued_deadline = self._began + caller.delivery_seconds(timeout)
        self._conflicts = 0

    async def read_only(
        self, function: Callable[[Transaction], Awaitable[T]], collections: Sequence[str]
    ) -> T:
        """Runs the function once, on a snapshot."""
        reads = SnapshotReads(self._caller, self._seconds, collections)
        await reads.hold()
        transaction = Transaction(reads)
        try:
            return finished(await function(transaction), transaction)
        finally:
            reads.ended = True

    async def until_committed(self, function: Callable[[Transaction], Awaitable[T]]) -> T:
        """Runs the function again after each conflict."""
        await self._refuse_used_key()
        turn = b""
        while True:
            commits = RunCommits(self._caller, self._seconds, turn, self._queued_deadline)
            with _spent.Call() as call:
                try:
                    results = await self._run(function, commits)
                except Exception:
                    await commits.end_turn()
                    raise
                call.succeeded = bool(results)
            await commits.end_turn()
            if results:
                return results[0]
            turn = await self._wait_after(commits.conflict)

    async def _run(
        self, function: Callable[[Transaction], Awaitable[T]], commits: RunCommits
    ) -> list[T]:
        """Returns the result of the function, or nothing after a conflict."""
        reads = CheckedReads(commits)
        transaction = Transaction(reads)
        try:
            result = finished(await function(transaction), transaction)
        except OutcomeUnknownError:
            raise
        except Exception:
            if commits.conflict is not None:
                return []
            # The function may have failed on what its own twin has written.
            await self._refuse_used_key()
            raise
        finally:
            reads.ended = True
        if commits.conflict is None and await self._commit(transaction, reads, commits):
            return [result]
        return []

    async def _commit(
        self, transaction: Transaction, reads: CheckedReads, commits: RunCommits
    ) -> bool:
        """Returns False after a conflict."""
        required, changes = transaction._required, transaction._changes()
        if not (required or any(changes.values())):
            return True
        for name in transaction._without_partition:
            await check_sole_partition(self._caller, name, self._seconds)
        comparisons = [*required, *reads.comparisons]
        try:
            response = await commits.commit(
                comparisons=comparisons, idempotency_key=self._key, **changes
            )
        except AlreadyExistsError:
            raise AlreadyExistsError(_USED_KEY) from None
        if response.repeated:
            raise AlreadyExistsError(_USED_KEY)
        if response.success:
            return True
        if response.failed_comparison < len(required):
            unmet = (
                f"required condition {response.failed_comparison + 1} does not hold, so nothing "
                "was written; if it guards a lock, acquire that again"
            )
        elif changes["positions"] and response.failed_comparison >= len(comparisons):
            unmet = (
                "the claim or the position of a partition has changed, so nothing was written; "
                "join the group anew"
            )
        else:
            commits.lose(response)
            return False
        await self._refuse_used_key()
        raise FailedPreconditionError(unmet)

    async def _refuse_used_key(self) -> None:
        if not self._key:
            return
        request = protocol.COMMIT.request(idempotency_key=self._key)
        try:
            answer = await send_commit(self._caller, request, self._seconds, self._queued_deadline)
        except AlreadyExistsError:
            raise AlreadyExistsError(_USED_KEY) from None
        if answer.repeated:
            raise AlreadyExistsError(_USED_KEY)

    async def _wait_after(self, conflict: Message) -> bytes:
        """Returns the turn of the next run, if it has one."""
        self._conflicts += 1
        if conflict.too_slow and time.monotonic() >= self._began + self._seconds:
            raise self._lost(conflict)
        turn = await self._await_turn(conflict.queue) if conflict.queue else b""
        wait = next_wait(self._conflicts - 1, 0, self._deadline - time.monotonic(), _WAIT_MAX)
        if wait is None:
            raise self._lost(conflict)
        if not turn:
            await self._caller.scope.pause(wait)
        return turn

    async def _await_turn(self, queue: bytes) -> bytes:
        """Returns a turn, or nothing if the time has passed or the cluster gives none."""
        caller, method, turn = self._caller, protocol.AWAIT_TURN, b""
        with caller.turn_lines.place(queue, self._began, caller.scope) as behind:
            await behind.pause(self._queued_deadline - time.monotonic())
            while not turn and (now := time.monotonic()) < self._queued_deadline:
                request = method.request(queue=queue, waited_ms=round((now - self._began) * 1000))
                seconds = min(caller.timeout, self._queued_deadline - now)
                try:
                    turn = (await caller.call_waiting(method, request, seconds, caller.scope)).turn
                except ClosedError:
                    raise
                except PermissionDeniedError:
                    return b""
                except RasputinError:
                    break
        self._deadline = self._queued_deadline
        return turn

    def _lost(self, conflict: Message) -> ConflictError:
        return conflict_error(
            f"others changed what the transaction read in each of its {self._conflicts} runs, so "
            f"nothing was written; {conflict.too_slow or 'try again'}",
            conflict,
        )
