# Generated from aio/pipeline.py by client/python/generate.sh. Do not edit.
"""Many operations on one stream, each with a future."""

from typing import Self

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._signatures import check_options, checked, checks_itself
from rasputin.blocking._pump import Pump
from rasputin.blocking._runtime import Future
from rasputin.results import CompareAndSetResult, DeleteResult, Entry, SetResult


@checked
class Pipeline:
    """Carries gets, sets, compare-and-sets and deletes at a fraction of the cost of single calls.

    Each method takes the arguments of the client's method, starts the operation, and returns a
    future with its result or its error. It waits only while 4,096 operations or 16 MiB have no
    result. A callback of a future holds up all results for as long as it runs.

    The operations on one key take effect in the order of the program, unless the pipeline is
    `unordered`. If a write fails, those that wait behind it fail with `FailedPreconditionError`.
    After an `OutcomeUnknownError`, so do all later operations on that key. The timeout of an
    operation that waits begins anew with each success ahead of it.

    `flush` and `close` raise an error that the program has not read from its future. As a context
    manager, the pipeline is closed at the end of the block, but does not wait if the block was
    cancelled or interrupted. If it is not closed, the end of the program or of its event loop waits
    up to five seconds for it, and logs such an error. So does a block that ends with `sys.exit`, or
    with the generator that it is in.
    """

    def __init__(self, pump: Pump) -> None:
        self._pump = pump

    @checks_itself
    def get(
        self,
        key: Data,
        *,
        collection: str = "",
        at: int | None = None,
        staleness: Duration | None = None,
        read_index: bool = False,
        at_least_version: int | None = None,
        timeout: Duration | None = None,
    ) -> Future[Entry | None]:
        """Starts to read a key."""
        key, request = arguments.key(key), None
        # Only a message tells at once whether a name beyond ASCII can be encoded.
        if not (
            at is staleness is at_least_version is None
            and read_index is False
            and (timeout is None or type(timeout) in (int, float))
            and type(collection) is str
            and collection.isascii()
        ):
            check_options(
                Pipeline.get,
                collection=collection,
                at=at,
                staleness=staleness,
                read_index=read_index,
                at_least_version=at_least_version,
                timeout=timeout,
            )
            request = protocol.GET.request(collection=collection, key=key)
            messages.set_read_options(request, at, staleness, read_index, at_least_version)
        future = self._pump.offer("get", collection, key, request, timeout)
        return future or self._pump.submit("get", collection, key, request, timeout)

    def set(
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
    ) -> Future[SetResult]:
        """Starts to write a key."""
        fields = messages.set_fields(key, value, expires_after, lease, keep_expiry)
        if idempotency_key is not None:
            fields["idempotency_key"] = arguments.idempotency_key(idempotency_key)
        request = messages.set_request(fields, collection, quorum)
        future = self._pump.offer("set", collection, fields["key"], request, timeout)
        return future or self._pump.submit("set", collection, fields["key"], request, timeout)

    def compare_and_set(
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
    ) -> Future[CompareAndSetResult]:
        """Starts to write a key on a condition."""
        fields = messages.set_fields(key, value, expires_after, lease, keep_expiry)
        messages.cas_fields(fields, expected_value, expected_version, expected_absent)
        request = protocol.CAS.request(collection=collection, **fields)
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return self._pump.submit("cas", collection, fields["key"], request, timeout)

    def delete(
        self,
        key: Data,
        *,
        collection: str = "",
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> Future[DeleteResult]:
        """Starts to remove a key."""
        key = arguments.key(key)
        request = protocol.DELETE.request(collection=collection, key=key)
        request.idempotency_key = arguments.idempotency_key(idempotency_key)
        return self._pump.submit("delete", collection, key, request, timeout)

    def flush(self) -> None:
        """Waits for the operations that have started, and raises an error that nobody has read.

        That is the first such error, or the first `OutcomeUnknownError` if there is one. Its
        message counts the others, and none of them is raised again.
        """
        self._pump.flush()
        self._pump.raise_unread()

    def close(self) -> None:
        """Flushes, and ends the pipeline."""
        self._pump.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._pump.close(kind)
