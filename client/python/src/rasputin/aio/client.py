"""The client, with its calls for leases, locks, caches and collections."""

import datetime
import itertools
from collections.abc import Iterable
from typing import Literal, Self, Unpack, overload

from rasputin import _arguments as arguments
from rasputin import _endpoints
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._collection_messages import (
    changed_fields,
    collection_info,
    option_fields,
    warn_of_unmet_options,
)
from rasputin._credentials import CredentialFiles, Path
from rasputin._failure import UPGRADE_ADVICE
from rasputin._signatures import checked_with_init
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller
from rasputin.aio._change_calls import ChangeCalls
from rasputin.aio._draining import draining
from rasputin.aio._key_calls import KeyCalls
from rasputin.aio._scope import Scope
from rasputin.aio._transaction_calls import TransactionCalls
from rasputin.aio.cache import Cache
from rasputin.aio.cursor import Cursor, paged
from rasputin.aio.lease import Lease, grant, timed_call
from rasputin.aio.lock import Election, Lock, acquire
from rasputin.aio.logs import Logs
from rasputin.aio.objects import Objects
from rasputin.aio.timeseries import TimeSeries
from rasputin.collection import CollectionInfo, CollectionList, CollectionOptions
from rasputin.errors import FailedPreconditionError, InvalidArgumentError
from rasputin.results import LeasedKey, LeaseInfo, ListedLease


@checked_with_init
class Client(KeyCalls, TransactionCalls, ChangeCalls):
    """A client of one cluster. Make one, and share it among the tasks of one event loop.

    It connects at its first call, and repeats calls so that a write takes effect once. Text is
    taken as UTF-8, and a duration is a number of seconds or a timedelta. A call that fails raises a
    `RasputinError`. Repeats and outages go to the logger "rasputin".

    Args:
        endpoints: One "host:port", or several in a list or with commas. The default port is 8880.
        timeout: The time of a call with all its attempts. The default is 10 s, but five minutes
            for the batches of a producer, the operations of a pipeline, and a transaction that
            waits for its turn.
        attempt_timeout: The time of one attempt.
        silence_timeout: A subscription or a read of a log leaves a node that is silent so long.
        certs_dir: Switches TLS on. The folder holds ca.crt, and tls.crt with tls.key unless a
            token is used. Renewed files are noticed.
        token_file: The file holds a token. It needs `certs_dir`.
        tag: Names the program in `rasputin top` and among slow calls. It has 1 to 64 letters,
            digits, dots, hyphens and underscores.
        interceptors: Client interceptors of gRPC. They see each attempt, with messages as bytes.
        routing: Says whether calls on single keys go straight to the node that leads the key. By
            default they do if an endpoint is a node's own address, and so not a proxy's.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str],
        *,
        timeout: Duration | None = None,
        attempt_timeout: Duration = 3.0,
        silence_timeout: Duration = 10.0,
        certs_dir: Path | None = None,
        token_file: Path | None = None,
        tag: str | None = None,
        interceptors: Iterable[object] = (),
        routing: bool | None = None,
    ) -> None:
        if not isinstance(routing, bool | None):
            raise TypeError(f"routing must be True, False or None, not {type(routing).__name__}")
        interceptors = tuple(interceptors)
        if not all(isinstance(one, runtime.INTERCEPTOR_KINDS) for one in interceptors):
            raise TypeError(
                "pass interceptors of grpc, or those of grpc.aio to a client for asyncio"
            )
        self._caller = Caller(
            _endpoints.parse(endpoints),
            CredentialFiles(certs_dir, token_file, arguments.tag(tag)),
            None if timeout is None else arguments.timeout("timeout", timeout),
            arguments.timeout("attempt_timeout", attempt_timeout),
            arguments.timeout("silence_timeout", silence_timeout),
            interceptors,
            routing,
        )
        self._turns = itertools.count()

    async def close(self) -> None:
        """Ends all calls, iterators and pipelines, and stops renewing leases.

        Before that, it closes producers and pipelines, which waits for their results, and gives
        recorders five seconds. At the end it raises the first failure of a producer or a pipeline
        that no call has reported. A block that ends with an error of its own keeps that one.
        """
        await self._caller.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._caller.close(kind)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {', '.join(self._caller.endpoints)}>"

    @runtime.enterable
    async def grant_lease(self, ttl: Duration, *, timeout: Duration | None = None) -> Lease:
        """Creates a lease that lives for at least a second, and keeps it alive."""
        ttl_ms = arguments.milliseconds("ttl", ttl)
        return await grant(self._caller, ttl_ms, timeout, self._caller.scope)

    @runtime.enterable
    async def keep_lease(self, lease_id: int, *, timeout: Duration | None = None) -> Lease:
        """Keeps an existing lease alive. Raises `NotFoundError` if it has ended."""
        request = protocol.LEASE_KEEP_ALIVE.request(lease_id=arguments.lease_id(lease_id))
        response, sent = await timed_call(self._caller, protocol.LEASE_KEEP_ALIVE, request, timeout)
        return Lease(self._caller, self._caller.scope, lease_id, response.ttl_ms, sent)

    async def revoke_lease(self, lease: LeaseOrId, *, timeout: Duration | None = None) -> None:
        """Ends a lease, and returns when its keys are deleted. It may have ended before."""
        if isinstance(lease, Lease):
            await lease.abandon()
        request = protocol.LEASE_REVOKE.request(lease_id=arguments.lease_id(lease))
        await self._caller.call(protocol.LEASE_REVOKE, request, timeout, write=True)

    async def describe_lease(
        self, lease: LeaseOrId, *, timeout: Duration | None = None
    ) -> LeaseInfo:
        """Describes a lease without renewing it. Raises `NotFoundError` if it has ended."""
        request = protocol.LEASE_GET.request(lease_id=arguments.lease_id(lease))
        response = await self._caller.call(protocol.LEASE_GET, request, timeout)
        return LeaseInfo(
            datetime.timedelta(milliseconds=response.ttl_ms),
            datetime.timedelta(milliseconds=response.remaining_ms),
            tuple(LeasedKey(one.collection, one.key) for one in response.keys),
            response.more_keys,
            response.user,
        )

    def list_leases(self, *, timeout: Duration | None = None) -> Cursor[ListedLease]:
        """Returns the leases that the caller may describe, ordered by id."""
        caller, request = self._caller, protocol.LEASE_LIST.request()

        async def fetch(scope: Scope) -> tuple[Iterable[ListedLease], bool]:
            response = await caller.call(protocol.LEASE_LIST, request, timeout, scope=scope)
            request.after = response.next_after
            leases = [
                ListedLease(one.lease_id, datetime.timedelta(milliseconds=one.ttl_ms), one.user)
                for one in response.leases
            ]
            return leases, bool(response.next_after)

        return paged(caller, fetch)

    @overload
    @runtime.enterable
    async def lock(
        self,
        key: Data,
        holder: Data = ...,
        *,
        ttl: Duration = ...,
        wait: None = None,
        collection: str = ...,
    ) -> Lock: ...

    @overload
    @runtime.enterable
    async def lock(
        self,
        key: Data,
        holder: Data = ...,
        *,
        ttl: Duration = ...,
        wait: Duration,
        collection: str = ...,
    ) -> Lock | None: ...

    @runtime.enterable
    async def lock(
        self,
        key: Data,
        holder: Data = b"",
        *,
        ttl: Duration = 10.0,
        wait: Duration | None = None,
        collection: str = "",
    ) -> Lock | None:
        """Waits for a lock behind those who asked earlier, also through outages.

        Args:
            key: The key of the lock. Waiters have further keys that begin with it.
            holder: The key gets this value, of up to 64 KiB.
            ttl: The lock of a dead holder is free after this time.
            wait: Returns None after this time, or raises `UnavailableError` if no node has
                answered. With 0 it asks once.
            collection: The name of the collection. Without it, that is "default".
        """
        return await acquire(self._caller, collection, key, holder, ttl, wait)

    def election(self, key: Data, *, collection: str = "") -> Election:
        """Returns the calls on the election that this key holds."""
        return Election(self._caller, collection, key)

    @runtime.enterable
    async def cache(self, prefix: Data, *, collection: str = "", bytes_max: int = 1 << 30) -> Cache:
        """Loads the keys with a prefix into memory, and keeps them up to date.

        Beyond about `bytes_max`, this raises `CacheTooLargeError`, or later reads of the cache do.
        """
        cache = Cache(self._caller, collection, prefix, bytes_max)
        await cache._open()
        return cache

    @draining
    async def create_collection(
        self,
        name: str,
        type: Literal["kv", "log", "object", "timeseries", "etcd"] = "kv",
        *,
        timeout: Duration | None = None,
        **options: Unpack[CollectionOptions],
    ) -> None:
        """Creates a collection, unless there is one of this name and type.

        `rasputin.CollectionOptions` explains the options. An existing collection keeps its own, and
        a warning is logged if they differ.
        """
        if type not in protocol.COLLECTION_TYPES:
            known = ", ".join(protocol.COLLECTION_TYPES)
            raise InvalidArgumentError(f"the type of a collection is one of {known}, not {type!r}")
        request = protocol.COLLECTION_CREATE.request(
            name=name, type=protocol.COLLECTION_TYPES[type], options=option_fields(options)
        )
        self._caller.partition_counts.pop(name, None)
        response = await self._caller.call(protocol.COLLECTION_CREATE, request, timeout, write=True)
        warn_of_unmet_options(request, response.collection.options)

    @draining
    async def update_collection(
        self,
        name: str,
        *,
        allow_deletion: bool = False,
        timeout: Duration | None = None,
        **options: Unpack[CollectionOptions],
    ) -> CollectionInfo:
        """Changes the given options, and keeps the others.

        Raises `FailedPreconditionError` if another update changes one of them at the same time. So
        does an update that shortens a retention or the levels, unless it has `allow_deletion`.
        """
        fields, method = changed_fields(options), protocol.COLLECTION_UPDATE
        found = await self._read_collection(name, timeout)
        request = method.request(name=name, options=found.collection.options, basis=found.basis)
        request.allow_deletion = allow_deletion
        for field in fields.keys() - {"placement"}:
            request.options.ClearField(field)
        for field in options.keys() & {"required_labels", "leader_labels"}:
            request.options.placement.ClearField(field)
        request.MergeFrom(method.request(options=fields))
        response = await self._caller.call(method, request, timeout, write=True)
        return collection_info(response.collection)

    async def get_collection(self, name: str, *, timeout: Duration | None = None) -> CollectionInfo:
        """Describes a collection. Raises `NotFoundError` if there is none."""
        return collection_info((await self._read_collection(name, timeout)).collection)

    async def list_collections(self, *, timeout: Duration | None = None) -> CollectionList:
        """Describes the collections."""
        method = protocol.COLLECTION_LIST
        page = await self._caller.call(method, method.request(), timeout)
        found = list(page.collections)
        while page.more and page.collections:
            page = await self._caller.call(method, method.request(after_id=found[-1].id), timeout)
            if page.collections and page.collections[0].id <= found[-1].id:
                raise FailedPreconditionError(f"{UPGRADE_ADVICE}: the node repeats a page")
            found.extend(page.collections)
        return CollectionList(tuple(map(collection_info, found)), more=False)

    async def drop_collection(self, name: str, *, timeout: Duration | None = None) -> None:
        """Drops a collection with all its data. Raises `NotFoundError` if there is none."""
        self._caller.partition_counts.pop(name, None)
        request = protocol.COLLECTION_DROP.request(name=name)
        await self._caller.call(protocol.COLLECTION_DROP, request, timeout, write=True)

    def logs(self, collection: str) -> Logs:
        """Returns the calls on a collection of the type "log"."""
        return Logs(self._caller, collection, self._turns)

    def objects(self, collection: str) -> Objects:
        """Returns the calls on a collection of the type "object"."""
        return Objects(self._caller, collection)

    def timeseries(self, collection: str) -> TimeSeries:
        """Returns the calls on a collection of the type "timeseries"."""
        return TimeSeries(self._caller, collection)

    async def _read_collection(self, name: str, timeout: Duration | None) -> protocol.Message:
        request = protocol.COLLECTION_GET.request(name=name)
        return await self._caller.call(protocol.COLLECTION_GET, request, timeout)
