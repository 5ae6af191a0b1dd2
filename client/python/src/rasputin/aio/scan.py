"""Reads keys in order, a page at a time [L-8]."""

import time

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._protocol import Message
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller
from rasputin.aio._scope import Scope
from rasputin.aio.cursor import Cursor
from rasputin.results import Entry

PAGE_ROWS_MAX = 1000
_PAGE_BYTES_MAX = 4 << 20
_HOLD_MS = 600_000
_PROLONG_AFTER_SECONDS = 60.0


class Pages:
    """The state of a scan. Its request always says where the next page begins."""

    def __init__(
        self,
        caller: Caller,
        request: Message,
        timeout: float,
        *,
        limit: int | None = None,
        page_size: int = PAGE_ROWS_MAX,
        snapshot: bool = False,
    ) -> None:
        self.scope = Scope(caller.scope)
        self.request = request
        self._caller = caller
        self._timeout = timeout
        self._left = limit
        self._page_size = page_size
        self._interval = None
        if snapshot:
            self._interval = {
                "collection": request.collection,
                "start": request.start,
                "end": request.end,
            }
        self._held_at = 0.0
        self._responses = 0
        # If there has been a single response, it has read these keys at one instant.
        self.covered: Message | None = None
        self._more = limit != 0 and not (request.end and request.start >= request.end)
        # This worker fetches the next page, in a scope that a cancelled reader ends.
        self._ahead: tuple[runtime.Worker, Scope] | None = None
        self._fetched: list[Entry] | Exception | None = None

    async def next(self) -> list[Entry] | None:
        """Returns the next page, or None at the end, and begins to fetch the one behind it."""
        await self._await_page_ahead()
        page, self._fetched = self._fetched, None
        if isinstance(page, Exception):
            raise page
        if page is None:
            if not self._more:
                return None
            page = await self._fetch(self.scope)
        if self._more:
            self._fetch_ahead()
        return page

    async def _await_page_ahead(self) -> None:
        if self._ahead is not None:
            worker, scope = self._ahead
            try:
                await runtime.join(worker)
            finally:
                scope.end()
            self._ahead = None

    def _fetch_ahead(self) -> None:
        scope = Scope(self.scope)

        async def fetch() -> None:
            try:
                self._fetched = await self._fetch(scope)
            except Exception as error:
                self._fetched = None if scope.ended else error

        self._ahead = self.scope.start(fetch, "scan"), scope

    async def _fetch(self, scope: Scope) -> list[Entry]:
        await self._hold_snapshot(scope)
        request = self.request
        request.limit = min(self._page_size, self._left or self._page_size)
        responses, ended = await self._caller.collect(
            protocol.SCAN,
            request,
            self._timeout,
            scope,
            has_data=lambda response: bool(response.rows) or self._is_ahead(response.resume_key),
            bytes_max=_PAGE_BYTES_MAX,
        )
        for response in responses:
            self._responses += 1
            single = self._responses == 1 and response.HasField("covered")
            self.covered = response.covered if single else None
        values = not request.keys_only
        page = [
            Entry(
                row.key,
                row.value if values else None,
                row.version,
                row.expires or None,
                row.lease_id or None,
            )
            for response in responses
            for row in response.rows
        ]
        self._more = not ended or len(page) == request.limit
        if page:
            self._go_behind(page)
        if responses and not responses[-1].rows and self._is_ahead(responses[-1].resume_key):
            self._go_to(responses[-1].resume_key)
        return page

    def _is_ahead(self, bound: bytes) -> bool:
        if self.request.reverse:
            return bool(bound) and (not self.request.end or bound < self.request.end)
        return bool(bound > self.request.start)

    def _go_behind(self, page: list[Entry]) -> None:
        key = page[-1].key
        self._go_to(key if self.request.reverse else arguments.key_after(key))
        if self._left is not None:
            self._left -= len(page)
            self._more &= self._left > 0

    def _go_to(self, bound: bytes) -> None:
        if self.request.reverse:
            self.request.end = bound
        else:
            self.request.start = bound
        if not bound or b"" < self.request.end <= self.request.start:
            self._more = False

    async def _hold_snapshot(self, scope: Scope) -> None:
        now = time.monotonic()
        at = self.request.at
        if self._interval is None or (at and now - self._held_at < _PROLONG_AFTER_SECONDS):
            return
        request = protocol.SNAPSHOT.request(intervals=[self._interval], at=at, hold_ms=_HOLD_MS)
        response = await self._caller.call(protocol.SNAPSHOT, request, self._timeout, scope=scope)
        self.request.at = response.version
        self._held_at = now


class Scan(Cursor[Entry]):
    """An iterator over entries in the order of their keys, or in reverse."""

    def __init__(self, pages: Pages) -> None:
        super().__init__(pages.scope, pages.next)
        self._pages = pages

    @property
    def version(self) -> int | None:
        """The version at which a scan with `snapshot` or `at` reads, once it has begun."""
        return int(self._pages.request.at) or None
