"""Transactions: a function reads and writes, and commits if nothing that it read has changed."""

import math
import re
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin import _spent
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._attempts import next_wait
from rasputin._kv_messages import Fields
from rasputin._log_messages import append_fields
from rasputin._protocol import Message
from rasputin.aio._caller import Caller
from rasputin.aio.scan import Pages, Scan
from rasputin.errors import (
    ClosedError,
    ConflictError,
    FailedPreconditionError,
    InvalidArgumentError,
    OutcomeUnknownError,
    RasputinError,
)
from rasputin.logs import Append, NewRecord
from rasputin.operations import Compare, CompareInterval, SetPosition
from rasputin.results import Entry

T = TypeVar("T")

# These limits are those of rasputin/txn/v1/txn.proto.
_INTERVAL_ROWS_MAX = 1000
_KEY_BYTES_MAX = 1 << 20
# A longer wait would leave a busy key to those who have just won it.
_WAIT_MAX = 0.064
_NUMBER = re.compile(rb"(-?)0*([0-9]{1,19})")
_INT64 = range(-(1 << 63), 1 << 63)


def _sum(value: bytes | None, amount: int) -> bytes:
    """Adds as the cluster does [L-20]."""
    match = _NUMBER.fullmatch(b"0" if value is None else value)
    if match is None or (number := int(match[1] + match[2])) not in _INT64:
        raise FailedPreconditionError("the value is no decimal integer of 64 bits; set it to one")
    if number + amount not in _INT64:
        raise FailedPreconditionError("the sum does not fit into 64 bits; add a smaller amount")
    return b"%d" % (number + amount)


async def send_commit(
    caller: Caller, request: Message, timeout: Duration | None, queued_deadline: float = -math.inf
) -> Message:
    """Sends a commit. One that cannot write is a read, and has no unknown outcome."""
    operations = (*request.operations, *request.otherwise)
    if request.positions or request.appends or not all(one.HasField("get") for one in operations):
        return await caller.write(
            protocol.COMMIT, request, timeout, queued_deadline=queued_deadline
        )
    return await caller.call(protocol.COMMIT, request, timeout, queued_deadline=queued_deadline)


class Transaction:
    """One run of the function that was given to `Client.transaction`.

    It sees its own writes. Nothing is written before the function has returned.
    """

    def __init__(
        self, caller: Caller, timeout: float, turn: bytes = b"", queued_deadline: float = -math.inf
    ) -> None:
        self._caller = caller
        self._timeout = timeout
        self._turn = turn
        self._queued_deadline = queued_deadline
        # After a conflict, the next run can wait for its turn in this queue [L-21].
        self._queue = b""
        self._ended = False
        self._required: list[Fields] = []
        self._reads: list[Fields] = []
        self._positions: list[Fields] = []
        self._appends: list[Fields] = []
        # These have the name of the collection and the key. A write of None is a deletion.
        self._values: dict[tuple[str, bytes], bytes | None] = {}
        self._writes: dict[tuple[str, bytes], Fields | None] = {}
        # No key is both here and among the writes.
        self._adds: dict[tuple[str, bytes], Fields] = {}

    async def get(self, key: Data, *, collection: str = "") -> bytes | None:
        """Returns the value of a key, or None if it is absent."""
        place = name, key = self._name(collection), arguments.key(key)
        if place not in self._writes and place not in self._values:
            request = protocol.GET.request(collection=name, key=key)
            response = await self._caller.call(protocol.GET, request, self._timeout)
            seen = {"version": response.version} if response.found else {"absent": True}
            self._reads.append({"collection": name, "key": key, **seen})
            self._values[place] = response.value if response.found else None
        if place in self._writes:
            write = self._writes[place]
            return None if write is None else bytes(write["value"])
        if place in self._adds:
            return _sum(self._values[place], self._adds[place]["amount"])
        return self._values[place]

    async def scan(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        collection: str = "",
    ) -> dict[bytes, bytes]:
        """Returns keys with their values in order. A new key among them is a conflict too."""
        name = self._name(collection)
        first, last = arguments.interval(prefix, start, end)
        if (limit is not None and not arguments.number("limit", limit)) or b"" < last <= first:
            return {}

        def within(places: dict[tuple[str, bytes], T]) -> dict[bytes, T]:
            return {
                key: change
                for (other, key), change in places.items()
                if other == name and first <= key and (not last or key < last)
            }

        own, adds = within(self._writes), within(self._adds)
        deletions = list(own.values()).count(None)
        seen = await self._read_interval(name, first, last, limit and limit + deletions)
        rows = {entry.key: entry.value for entry in seen if entry.key not in own}
        rows.update((key, write["value"]) for key, write in own.items() if write is not None)
        keys = sorted({*rows, *adds})[:limit]
        if len(keys) == limit:
            # What lies behind the last row has no effect on the result, and may change.
            last = arguments.key_after(keys[-1])
            seen = [entry for entry in seen if entry.key <= keys[-1]]
        self._protect(name, first, last, seen)
        return {
            key: _sum(rows.get(key), adds[key]["amount"]) if key in adds else rows[key]
            for key in keys
        }

    def set(
        self,
        key: Data,
        value: Data,
        *,
        collection: str = "",
        expires_after: Duration | None = None,
        lease: LeaseOrId | None = None,
    ) -> None:
        """Writes a key when the transaction commits. The options are those of `Client.set`."""
        fields = messages.set_fields(key, value, expires_after, lease)
        self._write(collection, fields["key"], fields)

    def delete(self, key: Data, *, collection: str = "") -> None:
        """Removes a key when the transaction commits."""
        self._write(collection, arguments.key(key), None)

    def add(
        self,
        key: Data,
        amount: int = 1,
        *,
        collection: str = "",
        expires_after: Duration | None = None,
    ) -> None:
        """Adds as `Client.add` does when the transaction commits. It does not read the key."""
        add = messages.add_fields(key, amount, expires_after)
        place, amount = (self._name(collection), add["key"]), add["amount"]
        if place in self._writes:
            write = self._writes[place] or messages.set_fields(key, b"0", expires_after, None)
            self._writes[place] = write | {"value": _sum(write["value"], amount)}
        elif earlier := self._adds.get(place):
            earlier["amount"] = int(_sum(b"%d" % earlier["amount"], amount))
        else:
            self._adds[place] = add

    def append(
        self,
        collection: str,
        stream: Data,
        records: Iterable[NewRecord | Data],
        *,
        partition: int | None = None,
    ) -> None:
        """Appends to a log when the transaction commits. See `rasputin.Append`."""
        self._check_open()
        records = arguments.listed("records", records)
        self._appends += append_fields([Append(collection, stream, records, partition=partition)])

    def require(self, condition: Compare | CompareInterval) -> None:
        """Adds a condition. If it fails, `FailedPreconditionError` ends the transaction."""
        self._check_open()
        self._required.append(messages.comparison_fields(condition))

    def set_position(self, position: SetPosition) -> None:
        """Sets the position of a group of readers. Its conditions count as required ones."""
        self._check_open()
        self._positions.append(messages.position_fields(position))

    def _check_open(self) -> None:
        if self._ended:
            raise FailedPreconditionError("a transaction can only be used within its function")

    def _name(self, collection: str) -> str:
        self._check_open()
        return collection or "default"

    def _write(self, collection: str, key: bytes, fields: Fields | None) -> None:
        place = self._name(collection), key
        self._adds.pop(place, None)
        self._writes[place] = fields

    async def _read_interval(
        self, name: str, start: bytes, end: bytes, limit: int | None
    ) -> list[Entry]:
        request = protocol.SCAN.request(collection=name, start=start, end=end)
        seen = []
        key_bytes = 0
        async with Scan(Pages(self._caller, request, self._timeout, limit=limit)) as scan:
            async for entry in scan:
                seen.append(entry)
                key_bytes += len(entry.key)
                if key_bytes > _KEY_BYTES_MAX:
                    raise InvalidArgumentError(
                        f"the scan has more than {_KEY_BYTES_MAX} bytes of keys, which a commit "
                        "cannot compare; give it a limit, or read a snapshot"
                    )
        return seen

    def _protect(self, name: str, start: bytes, end: bytes, seen: Iterable[Entry]) -> None:
        rows: list[Fields] = []
        for entry in seen:
            if len(rows) == _INTERVAL_ROWS_MAX:
                content = {"end": entry.key, "rows": rows}
                self._reads.append({"collection": name, "key": start, "interval": content})
                start, rows = entry.key, []
            rows.append({"key": entry.key, "version": entry.version})
        content = {"end": end, "rows": rows}
        self._reads.append({"collection": name, "key": start, "interval": content})

    async def _commit(self) -> bool:
        """Returns False after a conflict."""
        comparisons = [*self._required, *self._reads]
        operations = [
            {"collection": name, **({"set": write} if write else {"delete": {"key": key}})}
            for (name, key), write in self._writes.items()
        ]
        operations += [{"collection": name, "add": add} for (name, _), add in self._adds.items()]
        if not (comparisons or operations or self._positions or self._appends):
            return True
        response = await self._send(
            comparisons=comparisons,
            operations=operations,
            positions=self._positions,
            appends=self._appends,
        )
        if response.success:
            return True
        if response.failed_comparison < len(self._required):
            raise FailedPreconditionError(
                f"required condition {response.failed_comparison + 1} does not hold, so nothing "
                "was written; if it guards a lock, acquire that again"
            )
        if self._positions and response.failed_comparison >= len(comparisons):
            raise FailedPreconditionError(
                "the claim or the position of a partition has changed, so nothing was written; "
                "join the group anew"
            )
        return False

    async def _is_out_of_date(self) -> bool:
        return bool(self._reads) and not (await self._send(comparisons=self._reads)).success

    async def _send(self, **fields: object) -> Message:
        request = protocol.COMMIT.request(turn=self._turn, **fields)
        response = await send_commit(self._caller, request, self._timeout, self._queued_deadline)
        self._queue = response.queue
        return response


async def _await_turn(caller: Caller, queue: bytes, began: float, deadline: float) -> bytes:
    """Returns a turn, or nothing if the time has passed or the cluster gives none [L-21]."""
    method, turn = protocol.AWAIT_TURN, b""
    while not turn and (now := time.monotonic()) < deadline:
        request = method.request(queue=queue, waited_ms=round((now - began) * 1000))
        seconds = min(caller.timeout, deadline - now)
        try:
            turn = (await caller.call_waiting(method, request, seconds, caller.scope)).turn
        except ClosedError:
            raise
        except RasputinError:
            break
    return turn


async def run(
    caller: Caller, function: Callable[[Transaction], Awaitable[T]], timeout: Duration | None
) -> T:
    """Runs the function until it commits."""
    began, seconds = time.monotonic(), caller.seconds(timeout)
    deadline, queued_deadline = began + seconds, began + caller.delivery_seconds(timeout)
    waits, turn = 0, b""
    while True:
        transaction = Transaction(caller, seconds, turn, queued_deadline)
        with _spent.Call() as call:
            try:
                result = await function(transaction)
            except Exception as error:
                # Outdated reads may have shown the function a state that never was.
                unknown = isinstance(error, OutcomeUnknownError)
                if unknown or not await transaction._is_out_of_date():
                    raise
            else:
                if await transaction._commit():
                    call.succeeded = True
                    return result
            finally:
                transaction._ended = True
        turn = b""
        if transaction._queue:
            deadline = queued_deadline
            with caller.turn_lines.place(transaction._queue, began, caller.scope) as behind:
                await behind.pause(deadline - time.monotonic())
                turn = await _await_turn(caller, transaction._queue, began, deadline)
        wait = next_wait(waits, 0, deadline - time.monotonic(), _WAIT_MAX)
        if wait is None:
            raise ConflictError(
                f"others changed what the transaction read in each of its {waits + 1} runs, so "
                "nothing was written; try again"
            )
        waits += 1
        if not turn:
            await caller.scope.pause(wait)
