# Generated from aio/_run_reads.py by client/python/generate.sh. Do not edit.
"""The two ways in which a run of a transaction reads one state of the store [L-31] [L-32].

Neither knows the run's own writes. Collections are named in full here.
"""

import copy
import time
from collections.abc import Iterable, Sequence
from contextlib import nullcontext

from rasputin import _protocol as protocol
from rasputin._arguments import BATCH_OPERATIONS_MAX
from rasputin._failure import conflict_error
from rasputin._kv_messages import Fields
from rasputin._protocol import Message
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._commits import RunCommits
from rasputin.blocking.scan import Pages, Scan
from rasputin.errors import FailedPreconditionError, InvalidArgumentError, RasputinError
from rasputin.results import Entry

# These limits are those of rasputin/txn/v1/txn.proto.
_INTERVAL_ROWS_MAX = 1000
_KEY_BYTES_MAX = 1 << 20
_HOLD_SECONDS_MIN = 60.0
_HOLD_SECONDS_MAX = 600.0


def _interval_comparisons(
    name: str, start: bytes, end: bytes, seen: Iterable[Entry]
) -> list[Fields]:
    comparisons = []
    rows: list[Fields] = []
    for entry in seen:
        if len(rows) == _INTERVAL_ROWS_MAX:
            content = {"end": entry.key, "rows": rows}
            comparisons.append({"collection": name, "key": start, "interval": content})
            start, rows = entry.key, []
        rows.append({"key": entry.key, "version": entry.version})
    comparisons.append({"collection": name, "key": start, "interval": {"end": end, "rows": rows}})
    return comparisons


def _includes(span: Message, start: bytes, end: bytes) -> bool:
    return bool(span.start <= start and (not span.end or b"" < end <= span.end))


def _value(response: Message) -> bytes | None:
    return bytes(response.value) if response.found else None


class _Reads:
    """What both ways share."""

    # The function has returned.
    ended = False

    def check_running(self) -> None:
        """Fails if the run is over."""
        if self.ended:
            raise FailedPreconditionError("a transaction can only be used within its function")


class _SharedCall:
    """The keys of the gets that wait for the same call, and the error with which it has failed."""

    def __init__(self) -> None:
        self.places: list[tuple[str, bytes]] = []
        self.error: RasputinError | None = None


class CheckedReads(_Reads):
    """Reads the newest values, and has the cluster check that the earlier ones still hold.

    A scan counts as a read only after `protect`. The caller holds `reading` for both.
    """

    def __init__(self, commits: RunCommits) -> None:
        # Each read must be checked against all before it.
        self.reading = runtime.Mutex()
        self._next_call = _SharedCall()
        self.comparisons: list[Fields] = []
        self._commits = commits
        self._values: dict[tuple[str, bytes], bytes | None] = {}
        # If this is not empty, it stands for all the comparisons.
        self._summary: Sequence[Message] = ()
        # The last scan has read these keys at one instant.
        self._covered: Message | None = None

    def check_running(self) -> None:
        """Also fails if the run has met a conflict."""
        super().check_running()
        if self._commits.conflict is not None:
            raise conflict_error(
                "others have changed what this run has read; let the function end to run it again",
                self._commits.conflict,
            )

    def check_writable(self) -> None:
        """Does nothing, because such a run may write."""

    def get(self, name: str, keys: Sequence[bytes]) -> dict[bytes, bytes | None]:
        """Returns the value of each key, or None if it is absent. Gets that wait share a call."""
        call = self._next_call
        call.places += [(name, key) for key in keys]
        with self.reading:
            self.check_running()
            if call is self._next_call:
                self._next_call = _SharedCall()
            # If the get that made the call was cancelled, the next one makes it again.
            own = [(name, key) for key in keys if (name, key) not in self._values]
            if own and call.error is None:
                places = [one for one in call.places if one not in self._values]
                try:
                    self._read(places)
                    own = []
                except RasputinError as error:
                    call.error = copy.copy(error)
                    if places == own or not isinstance(error, InvalidArgumentError):
                        raise
            if own and call.error is not None:
                if not isinstance(call.error, InvalidArgumentError):
                    raise copy.copy(call.error)
                self._read(own)  # The values may have been too large only together.
        return {key: self._values[name, key] for key in keys}

    def _read(self, places: list[tuple[str, bytes]]) -> None:
        places, commits = list(dict.fromkeys(places)), self._commits
        if self.comparisons or len(places) > 1:
            gets = [{"collection": name, "get": {"key": key}} for name, key in places]
            responses = [result.get for result in (self._check([], gets)).results]
        else:
            request = protocol.GET.request(collection=places[0][0], key=places[0][1])
            responses = [commits.caller.call(protocol.GET, request, commits.timeout)]
        for (name, key), response in zip(places, responses, strict=True):
            seen = {"version": response.version} if response.found else {"absent": True}
            self.comparisons.append({"collection": name, "key": key, **seen})
            self._values[name, key] = _value(response)

    def scan(
        self, name: str, start: bytes, end: bytes, limit: int | None, reverse: bool
    ) -> list[Entry]:
        """Returns rows that the function must not see before `protect`."""
        request = protocol.SCAN.request(
            collection=name, start=start, end=end, reverse=reverse, each_page=True
        )
        pages = Pages(self._commits.caller, request, self._commits.timeout, limit=limit)
        seen = []
        key_bytes = 0
        with Scan(pages) as scan:
            for entry in scan:
                seen.append(entry)
                key_bytes += len(entry.key)
                if key_bytes > _KEY_BYTES_MAX:
                    raise InvalidArgumentError(
                        f"the scan has more than {_KEY_BYTES_MAX} bytes of keys, which a commit "
                        "cannot compare; give it a limit, or use read_only"
                    )
        self._covered = pages.covered
        return seen

    def protect(self, name: str, start: bytes, end: bytes, seen: Iterable[Entry]) -> None:
        """Adds the part of the last scan on which its result depends. Its rows must ascend."""
        further = _interval_comparisons(name, start, end, seen)
        if self.comparisons or self._covered is None or not _includes(self._covered, start, end):
            self._check(further, [])
        self.comparisons += further

    def _check(self, further: list[Fields], gets: list[Fields]) -> Message:
        while True:
            summary, self._summary = self._summary, ()
            response = self._commits.read(
                comparisons=[*(summary or self.comparisons), *further], operations=gets
            )
            if response.success:
                self._summary = response.summary
                return response
            if response.failed_comparison >= len(summary):
                self._commits.lose(response)
                self.check_running()


class SnapshotReads(_Reads):
    """Reads a snapshot of whole collections, and keeps it readable. Reads may overlap."""

    def __init__(self, caller: Caller, timeout: float, names: Sequence[str]) -> None:
        self.reading = nullcontext()
        self._caller = caller
        self._timeout = timeout
        self._names = names
        self._hold_seconds = min(max(timeout, _HOLD_SECONDS_MIN), _HOLD_SECONDS_MAX)
        self._version = 0
        self._held_at = 0.0

    def check_writable(self) -> None:
        """Always fails."""
        raise FailedPreconditionError(
            "a read-only transaction takes no writes or conditions; leave out read_only"
        )

    def hold(self) -> None:
        """Takes the snapshot, or prolongs it if that is due."""
        now = time.monotonic()
        if self._version and now - self._held_at < self._hold_seconds / 3:
            return
        request = protocol.SNAPSHOT.request(
            intervals=[{"collection": name} for name in self._names],
            at=self._version,
            hold_ms=round(self._hold_seconds * 1000),
        )
        self._version = (self._caller.call(protocol.SNAPSHOT, request, self._timeout)).version
        self._held_at = now

    def get(self, name: str, keys: Sequence[bytes]) -> dict[bytes, bytes | None]:
        """Returns the value of each key, or None if it is absent."""
        keys = list(dict.fromkeys(keys))
        values: dict[bytes, bytes | None] = {}
        for first in range(0, len(keys), BATCH_OPERATIONS_MAX):
            end = first + BATCH_OPERATIONS_MAX
            some = keys[first:end]
            if len(some) > 1:
                values |= self._get_in_batch(name, some)
            # A single get has room for any value, and repeats or reports any other error.
            for key in some:
                if key not in values:
                    self._prepare(name)
                    request = protocol.GET.request(collection=name, key=key, at=self._version)
                    response = self._caller.call(protocol.GET, request, self._timeout)
                    values[key] = _value(response)
        return values

    def _get_in_batch(self, name: str, keys: Sequence[bytes]) -> dict[bytes, bytes | None]:
        """Leaves out the keys whose operations have failed."""
        self._prepare(name)
        gets = [{"get": {"key": key}} for key in keys]
        request = protocol.BATCH.request(collection=name, operations=gets, at=self._version)
        response = self._caller.call(protocol.BATCH, request, self._timeout)
        results = zip(keys, response.results, strict=True)
        return {key: _value(result.get) for key, result in results if result.HasField("get")}

    def scan(
        self, name: str, start: bytes, end: bytes, limit: int | None, reverse: bool
    ) -> list[Entry]:
        """Returns the rows of an interval."""
        self._prepare(name)
        request = protocol.SCAN.request(
            collection=name, start=start, end=end, reverse=reverse, at=self._version
        )
        seen = []
        with Scan(Pages(self._caller, request, self._timeout, limit=limit)) as scan:
            for entry in scan:
                seen.append(entry)
                self.hold()
        return seen

    def protect(self, name: str, start: bytes, end: bytes, seen: Iterable[Entry]) -> None:
        """Does nothing, because a snapshot does not change."""

    def _prepare(self, name: str) -> None:
        if name not in self._names:
            raise InvalidArgumentError(
                f"the read-only transaction has no snapshot of the collection {name}; "
                "name it in `collections`"
            )
        self.hold()
