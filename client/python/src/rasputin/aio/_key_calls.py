"""The client's calls on keys: single ones, scans, batches and pipelines."""

from collections.abc import Iterable

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin import _spent
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._batch import BatchOutcomes
from rasputin._failure import Failure
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.aio._caller import Caller, encode
from rasputin.aio._draining import draining
from rasputin.aio._nodes import Link
from rasputin.aio._pump import Pump
from rasputin.aio.pipeline import Pipeline
from rasputin.aio.scan import PAGE_ROWS_MAX, Pages, Scan
from rasputin.errors import InvalidArgumentError, RasputinError
from rasputin.operations import CompareAndSet, Delete, Get, Set
from rasputin.results import CompareAndSetResult, DeleteResult, Entry, OperationResult, SetResult


@checked
class KeyCalls:
    """The part of `Client` that reads and writes keys."""

    _caller: Caller

    async def get(
        self,
        key: Data,
        *,
        collection: str = "",
        at: int | None = None,
        staleness: Duration | None = None,
        read_index: bool = False,
        at_least_version: int | None = None,
        timeout: Duration | None = None,
    ) -> Entry | None:
        """Returns the entry of a key, or None if it is absent. The read is linearizable.

        Args:
            key: The key, of 1 byte to 8 KiB.
            collection: The name of the collection. Without it, that is "default".
            at: Reads the state at this version, such as that of a snapshot.
            staleness: Lets any replica answer from a state that is at most this old.
            read_index: Asks a quorum instead of relying on the leader's clock.
            at_least_version: Waits until this version has passed, such as that of an earlier write.
            timeout: Replaces the client's timeout.
        """
        key = arguments.key(key)
        request = protocol.GET.request(collection=collection, key=key)
        messages.set_read_options(request, at, staleness, read_index, at_least_version)
        return messages.entry(key, await self._caller.get(request, timeout))

    async def set(
        self,
        key: Data,
        value: Data,
        *,
        collection: str = "",
        expires_after: Duration | None = None,
        lease: LeaseOrId | None = None,
        keep_expiry: bool = False,
        quorum: bool = False,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> SetResult:
        """Writes a key, whatever was there.

        Args:
            key: The key, of 1 byte to 8 KiB.
            value: The value, of up to 4 MiB.
            collection: The name of the collection. Without it, that is "default".
            expires_after: The key expires after this time.
            lease: The key is deleted when this lease ends.
            keep_expiry: An existing key keeps its expiry and its lease. `expires_after` then
                applies only to a new key. Without it, an absent key raises
                `FailedPreconditionError`.
            quorum: Rules out a leader-only acknowledgement.
            idempotency_key: Your own name for this write, of up to 256 bytes. For 24 hours, a
                repeat from any process changes nothing and gets the first answer. Another write
                with this name raises `AlreadyExistsError`.
            timeout: Replaces the client's timeout.
        """
        fields = messages.set_fields(key, value, expires_after, lease, keep_expiry)
        request = messages.set_request(fields, collection, quorum)
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return messages.set_result(await self._caller.write(protocol.SET, request, timeout))

    async def compare_and_set(
        self,
        key: Data,
        value: Data,
        *,
        expected_value: Data | None = None,
        expected_version: int | None = None,
        expected_absent: bool = False,
        collection: str = "",
        expires_after: Duration | None = None,
        lease: LeaseOrId | None = None,
        keep_expiry: bool = False,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> CompareAndSetResult:
        """Writes a key on exactly one of the `expected_` conditions. The result is true if so.

        The other options are as for `set`.
        """
        fields = messages.set_fields(key, value, expires_after, lease, keep_expiry)
        messages.cas_fields(fields, expected_value, expected_version, expected_absent)
        request = protocol.CAS.request(collection=collection, **fields)
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return messages.cas_result(await self._caller.write(protocol.CAS, request, timeout))

    async def delete(
        self,
        key: Data,
        *,
        collection: str = "",
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> DeleteResult:
        """Removes a key. The result is true if it existed. The options are as for `set`."""
        request = protocol.DELETE.request(collection=collection, key=arguments.key(key))
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return messages.delete_result(await self._caller.write(protocol.DELETE, request, timeout))

    def scan(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        snapshot: bool = False,
        each_page: bool = False,
        page_size: int = PAGE_ROWS_MAX,
        collection: str = "",
        at: int | None = None,
        staleness: Duration | None = None,
        read_index: bool = False,
        at_least_version: int | None = None,
        timeout: Duration | None = None,
    ) -> Scan:
        """Returns the entries whose keys have the prefix, and lie from `start` to before `end`.

        They come in the order of their keys, and at most `limit` of them. With `reverse` they
        descend from the end. They show one moment, whose old values the cluster keeps for as long
        as the scan is open. With `each_page` or `staleness`, each page has a moment of its own
        instead. `snapshot` keeps the scan's `version` readable for ten minutes after its end, for
        `subscribe`. The timeout applies to each page. The other options are as for `get`.
        """
        if snapshot and (at is not None or staleness or at_least_version):
            raise InvalidArgumentError("snapshot excludes at, staleness and at_least_version")
        if each_page and (at is not None or staleness or snapshot):
            raise InvalidArgumentError("each_page excludes at, staleness and snapshot")
        first, last = arguments.interval(prefix, start, end)
        request = protocol.SCAN.request(
            collection=collection, start=first, end=last, keys_only=keys_only, reverse=reverse
        )
        request.snapshot, request.each_page = snapshot, each_page
        messages.set_read_options(request, at, staleness, read_index, at_least_version)
        arguments.number("limit", limit or 0)
        if arguments.number("page_size", page_size, least=1) < PAGE_ROWS_MAX:
            request.page_rows_max = page_size
        return Scan(Pages(self._caller, request, self._caller.seconds(timeout), limit=limit))

    async def count(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        snapshot: bool = False,
        each_page: bool = False,
        collection: str = "",
        at: int | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Counts the keys that `scan` would return. The cluster counts, and sends no keys."""
        scan = self.scan(
            prefix=prefix,
            start=start,
            end=end,
            snapshot=snapshot,
            each_page=each_page,
            collection=collection,
            at=at,
            timeout=timeout,
        )
        scan._pages.request.count_only = True
        async with scan:
            await anext(scan, None)  # A count has no entries, so this reads to its end.
        return scan._pages.count

    async def delete_interval(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        collection: str = "",
        timeout: Duration | None = None,
    ) -> int:
        r"""Removes the keys that `scan` would return, and counts them.

        It is not atomic: the cluster works in steps, which each have the timeout, and readers see
        the progress. Keys that are written meanwhile stay. After an error some keys may be gone,
        and the call can be repeated. An empty prefix is refused; `start=b"\0"` means all keys.
        """
        first, last = arguments.interval(prefix, start, end)
        if prefix is not None and not arguments.as_bytes(prefix):
            raise InvalidArgumentError("prefix is empty, and all keys have that; give a longer one")
        if not (first or last):
            raise InvalidArgumentError(r'give a prefix, start or end; start=b"\0" deletes all keys')
        if b"" < last <= first:
            return 0
        request = protocol.DELETE_INTERVAL.request(collection=collection, start=first, end=last)
        response, count = await self._delete_step(request, timeout), 0
        while response.continuation:
            request.continuation = response.continuation
            try:
                response = await self._delete_step(request, timeout)
            except RasputinError as error:
                error.message = f"some keys may be gone, and others not: {error.message}"
                error.args = (error.message,)
                raise
            count += response.deleted
        return count

    @draining
    async def batch(
        self,
        operations: Iterable[Get | Set | CompareAndSet | Delete],
        *,
        collection: str = "",
        at: int | None = None,
        read_index: bool = False,
        quorum: bool = False,
        timeout: Duration | None = None,
    ) -> list[OperationResult | RasputinError]:
        """Carries out up to 1,024 operations of one collection, in any order and not atomically.

        Returns the result or the error of each operation. It raises an error only if the batch got
        no answer at all. With `at`, it may have only gets, which read the state at that version.
        """
        operations = _spent.drain(operations)
        if not operations:
            return []
        request = messages.batch_request(operations, collection)
        messages.set_read_options(request, at, None, read_index, None)
        if quorum:
            request.durability = protocol.DURABILITY_QUORUM
        outcomes = BatchOutcomes(request)
        ids = self._caller.ids
        ticket = ids.begin(request.request_id, len(operations)) if outcomes.writes else None
        try:
            await self._send_batch(request, outcomes, timeout)
        except RasputinError:
            if not outcomes.answered:
                raise
        finally:
            if ticket is not None:
                ids.end(ticket)
        return outcomes.results()

    def pipeline(self, *, unordered: bool = False, timeout: Duration | None = None) -> Pipeline:
        """Returns a new pipeline, whose operations have this timeout. Close it after use.

        With `unordered`, the operations on one key do not wait for each other, and may run in any
        order. Otherwise each write of a busy key takes a round trip.
        """
        return Pipeline(Pump(self._caller, self._caller.delivery_seconds(timeout), unordered))

    async def _delete_step(self, request: Message, timeout: Duration | None) -> Message:
        """The first step removes nothing, so its outcome is never unknown [L-43]."""
        ids, removes = self._caller.ids, bool(request.continuation)
        ticket = ids.begin(request.request_id, 1)
        try:
            return await self._caller.call(
                protocol.DELETE_INTERVAL, request, timeout, write=removes
            )
        finally:
            ids.end(ticket)

    async def _send_batch(
        self, request: Message, outcomes: BatchOutcomes, timeout: Duration | None
    ) -> None:
        encoded = encode(request)
        attempts = self._caller.attempts(timeout, write=outcomes.writes)

        async def attempt(link: Link, seconds: float) -> None:
            try:
                response = await link.call_unscoped(protocol.BATCH.path, encoded, seconds)
                reason_to_repeat = outcomes.take_response(
                    protocol.BATCH.response.FromString(response)
                )
            except Failure as failure:
                outcomes.take_failure(failure)
                raise
            if reason_to_repeat is not None:
                # Another user's repeat would execute the successful writes again [L-10].
                if outcomes.writes:
                    attempts.bound_to = link.credentials.identity
                raise reason_to_repeat

        await self._caller.run(attempts, attempt)
