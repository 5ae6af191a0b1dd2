# Generated from aio/transaction.py by client/python/generate.sh. Do not edit.
"""Transactions: a function reads and writes, and commits if nothing that it read has changed."""

import re
from collections.abc import Iterable
from typing import TypeVar

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._kv_messages import Fields
from rasputin._log_messages import append_fields
from rasputin._signatures import checked
from rasputin.blocking._run_reads import CheckedReads, SnapshotReads
from rasputin.errors import FailedPreconditionError
from rasputin.logs import Append, NewRecord
from rasputin.operations import Compare, CompareInterval, SetPosition

T = TypeVar("T")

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


@checked
class Transaction:
    """One run of the function that was given to `Client.transaction`.

    It sees one state of the store, and its own writes. Nothing is written before the function has
    returned. If a read raises `ConflictError`, the run is over, and the function runs again.
    """

    def __init__(self, reads: CheckedReads | SnapshotReads) -> None:
        self._reads = reads
        self._required: list[Fields] = []
        self._positions: list[Fields] = []
        # A position names no partition in these collections.
        self._without_partition: list[str] = []
        self._appends: list[Fields] = []
        # These have the name of the collection and the key. A write of None is a deletion.
        self._writes: dict[tuple[str, bytes], Fields | None] = {}
        # No key is both here and among the writes.
        self._adds: dict[tuple[str, bytes], Fields] = {}

    def get(self, key: Data, *, collection: str = "") -> bytes | None:
        """Returns the value of a key, or None if it is absent."""
        return (self._get(collection, [arguments.key(key)]))[0]

    def get_many(self, keys: Iterable[Data], *, collection: str = "") -> list[bytes | None]:
        """Returns what `get` would return for each key, in their order, with one round trip.

        A transaction may name 1,024 keys in all, unless it is `read_only`.
        """
        return self._get(collection, list(map(arguments.key, arguments.listed("keys", keys))))

    def _get(self, collection: str, keys: list[bytes]) -> list[bytes | None]:
        name = self._name(collection)
        unwritten = [key for key in keys if (name, key) not in self._writes]
        stored = self._reads.get(name, unwritten) if unwritten else {}
        return [self._with_own_writes((name, key), stored.get(key)) for key in keys]

    def _with_own_writes(self, place: tuple[str, bytes], stored: bytes | None) -> bytes | None:
        if place in self._writes:
            write = self._writes[place]
            return None if write is None else bytes(write["value"])
        if place in self._adds:
            return _sum(stored, self._adds[place]["amount"])
        return stored

    def scan(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        collection: str = "",
    ) -> dict[bytes, bytes]:
        """Returns keys with their values in order. A new key among them is a conflict too.

        With `reverse` they descend from the end. Keys beyond the `limit` cause no conflict.
        """
        name = self._name(collection)
        first, last = arguments.interval(prefix, start, end)
        if (limit is not None and not arguments.number("limit", limit)) or b"" < last <= first:
            return {}
        with self._reads.reading:
            self._reads.check_running()
            return self._scan(name, first, last, limit, reverse)

    def _scan(
        self, name: str, first: bytes, last: bytes, limit: int | None, reverse: bool
    ) -> dict[bytes, bytes]:
        def within(places: dict[tuple[str, bytes], T]) -> dict[bytes, T]:
            return {
                key: change
                for (other, key), change in places.items()
                if other == name and first <= key and (not last or key < last)
            }

        own, adds = within(self._writes), within(self._adds)
        deletions = list(own.values()).count(None)
        seen = self._reads.scan(name, first, last, limit and limit + deletions, reverse)
        rows = {entry.key: entry.value for entry in seen if entry.key not in own}
        rows.update((key, write["value"]) for key, write in own.items() if write is not None)
        keys = sorted({*rows, *adds}, reverse=reverse)[:limit]
        # What lies beyond the last row has no effect on the result, and may change.
        if len(keys) == limit and reverse:
            first = keys[-1]
            seen = [entry for entry in seen if entry.key >= first]
        elif len(keys) == limit:
            last = arguments.key_after(keys[-1])
            seen = [entry for entry in seen if entry.key <= keys[-1]]
        self._reads.protect(name, first, last, seen[::-1] if reverse else seen)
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
        keep_expiry: bool = False,
    ) -> None:
        """Writes a key when the transaction commits. The options are those of `Client.set`."""
        fields = messages.set_fields(key, value, expires_after, lease, keep_expiry)
        place = self._name(collection), fields["key"]
        if keep_expiry and place in self._adds:
            fields["expires_after_ms"] = self._adds[place]["expires_after_ms"]
        elif keep_expiry and place in self._writes:
            del fields["keep_expiry"]
            fields = (self._writes[place] or fields) | {"value": fields["value"]}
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
        self._check_writable()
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
        self._check_writable()
        records = arguments.listed("records", records)
        self._appends += append_fields([Append(collection, stream, records, partition=partition)])

    def require(self, condition: Compare | CompareInterval) -> None:
        """Adds a condition. If it fails, `FailedPreconditionError` ends the transaction."""
        self._check_writable()
        self._required.append(messages.comparison_fields(condition))

    def set_position(self, position: SetPosition) -> None:
        """Sets the position of a group of readers. Its conditions count as required ones."""
        self._check_writable()
        self._positions.append(messages.position_fields(position))
        if position.partition is None:
            self._without_partition.append(position.collection)

    def _check_writable(self) -> None:
        self._reads.check_running()
        self._reads.check_writable()

    def _name(self, collection: str) -> str:
        self._reads.check_running()
        return collection or "default"

    def _write(self, collection: str, key: bytes, fields: Fields | None) -> None:
        self._check_writable()
        place = self._name(collection), key
        self._adds.pop(place, None)
        self._writes[place] = fields

    def _changes(self) -> dict[str, list[Fields]]:
        """Returns the lists of the commit that write."""
        operations = [
            {"collection": name, **({"set": write} if write else {"delete": {"key": key}})}
            for (name, key), write in self._writes.items()
        ]
        operations += [{"collection": name, "add": add} for (name, _), add in self._adds.items()]
        return {"operations": operations, "positions": self._positions, "appends": self._appends}
