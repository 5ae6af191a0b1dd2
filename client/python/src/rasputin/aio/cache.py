"""A copy in memory of the keys with a prefix [L-15]."""

import copy
import time
from collections.abc import Iterable
from typing import Self

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration
from rasputin._cached_rows import CachedRows
from rasputin._failure import Closed, is_outage
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller
from rasputin.aio._changes import Batches
from rasputin.aio._feed import Feed
from rasputin.aio._scope import Scope
from rasputin.aio.scan import Pages, Scan
from rasputin.errors import (
    CacheTooLargeError,
    ClosedError,
    HistoryGoneError,
    NotFoundError,
    RasputinError,
)
from rasputin.results import ChangeBatch

_PAUSE_SECONDS = 0.5


@checked
class Cache:
    """Shows whole transactions and never goes back, but may lag. Close it after use.

    During an outage it keeps its state. If the history is gone by then, it loads a new snapshot.
    A value that expires is hidden from then on by this machine's clock.

    Reads raise the cause while the cluster refuses the cache, as after the loss of a right or of
    the collection. They do so for good once it has stopped, as with `CacheTooLargeError`.
    """

    def __init__(self, caller: Caller, collection: str, prefix: Data, bytes_max: int) -> None:
        start, end = arguments.interval(prefix, None, None)
        self._interval = {"collection": collection, "start": start, "end": end}
        self._rows = CachedRows(arguments.number("bytes_max", bytes_max))
        self._caller = caller
        self._changed = runtime.Condition()
        self._error: RasputinError | None = None
        # Reads raise this. An outage that follows does not clear it [L-30].
        self._fault: RasputinError | None = None
        self._stopped = False
        self._scope = Scope(caller.scope)

    def get(self, key: Data) -> bytes | None:
        """Returns the value of a key, or None."""
        self._check_open()
        with self._changed:
            self._check_sound()
            return self._rows.get(arguments.as_bytes(key), time.time())

    def rows(self, prefix: Data = b"") -> dict[bytes, bytes]:
        """Returns the keys with this prefix and their values in order, all of one state."""
        self._check_open()
        with self._changed:
            self._check_sound()
            return self._rows.with_prefix(arguments.as_bytes(prefix), time.time())

    @property
    def version(self) -> int:
        """The cache has every change up to this version."""
        return self._rows.version

    @property
    def error(self) -> RasputinError | None:
        """Why the cache does not follow at present. It keeps trying unless it has stopped."""
        return self._error

    async def wait_for(self, version: int, timeout: Duration | None = None) -> bool:
        """Waits until the cache has the write of this version, and returns whether it has."""
        self._check_open()
        seconds = None if timeout is None else arguments.seconds("timeout", timeout)
        with self._changed:
            await self._changed.wait_for(
                lambda: self.version >= version or self._has_stopped(), seconds
            )
        return self.version >= version

    async def close(self) -> None:
        """Stops following. Reads then raise `ClosedError`."""
        await self._scope.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _check_open(self) -> None:
        if self._scope.inherited or self._scope.ended:
            raise Closed().error()

    def _check_sound(self) -> None:
        if self._fault is not None:
            raise copy.copy(self._fault)

    def _has_stopped(self) -> bool:
        return self._scope.ended or self._stopped

    def _note(self, error: RasputinError) -> None:
        with self._changed:
            self._error = error
            if not (is_outage(error) or isinstance(error, HistoryGoneError)):
                self._fault = error
            self._stopped |= isinstance(error, CacheTooLargeError | ClosedError)
            self._changed.notify_all()

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()

    async def _open(self) -> None:
        try:
            self._request = await self._load()
            self._scope.at_end(self._wake)
            self._scope.start(self._run, "cache")
        except BaseException:
            self._scope.end()
            raise

    async def _load(self) -> Message:
        """Replaces the state by a snapshot, and returns the subscription that continues it."""
        rows, caller = CachedRows(self._rows.bytes_max), self._caller
        request = protocol.SCAN.request(snapshot=True, **self._interval)
        pages = Pages(caller, request, caller.timeout)
        try:
            self._scope.at_end(pages.scope.end)
            async for entry in Scan(pages):
                rows.put(entry.key, entry.value, entry.expires)
                rows.check_size()
        finally:
            self._scope.forget(pages.scope.end)
            pages.scope.end()
        rows.version = request.at
        with self._changed:
            self._rows, self._error, self._fault = rows, None, None
            self._changed.notify_all()
        return protocol.SUBSCRIBE.request(after=rows.version, **self._interval)

    async def _follow(self) -> None:
        feed = Feed(self._caller, protocol.SUBSCRIBE, self._request, self._caller.timeout)
        batches = Batches(feed)
        try:
            self._scope.at_end(feed.scope.end)
            while True:
                self._apply(await batches.next())
        finally:
            self._scope.forget(feed.scope.end)
            feed.scope.end()

    def _apply(self, batches: Iterable[ChangeBatch]) -> None:
        with self._changed:
            for batch in batches:
                self._rows.apply(batch)
            self._error = self._fault = None
            self._changed.notify_all()
            try:
                self._rows.check_size()
            except CacheTooLargeError as error:
                self._note(error)
                raise

    async def _run(self) -> None:
        try:
            await self._keep_following()
        except BaseException as error:
            self._note(ClosedError(f"the cache has stopped after {error!r}; make a new one"))
            raise

    async def _keep_following(self) -> None:
        must_load = False
        while not self._has_stopped():
            try:
                if must_load:
                    self._request, must_load = await self._load(), False
                await self._follow()
            except RasputinError as error:
                # A collection that was dropped may come back with other keys.
                must_load |= isinstance(error, HistoryGoneError | NotFoundError)
                self._note(error)
            await self._scope.pause(_PAUSE_SECONDS)
