"""Reads keys in order from one stream, and goes on at the same version when that breaks [L-8]."""

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._attempts import Attempts
from rasputin._failure import UPGRADE_ADVICE, Closed, Failure
from rasputin._protocol import Message
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller, encode
from rasputin.aio._nodes import Link
from rasputin.aio._scope import Scope
from rasputin.aio.cursor import Cursor
from rasputin.errors import FailedPreconditionError
from rasputin.results import Entry

PAGE_ROWS_MAX = 1000


class Pages:
    """The state of a scan. Its request always says how the rest is to be read.

    Only gRPC reads ahead, as far as its flow control allows.
    """

    def __init__(
        self, caller: Caller, request: Message, timeout: float, *, limit: int | None = None
    ) -> None:
        self.scope = Scope(caller.scope)
        self.request = request
        request.limit = limit or 0
        self._caller = caller
        self._timeout = timeout
        self._open: tuple[runtime.Stream, Link, int] | None = None
        self._responses = 0
        # With `count_only`, the responses so far stand for this many keys.
        self.count = 0
        # If there has been a single response, it has read these keys at one instant.
        self.covered: Message | None = None
        self._more = limit != 0 and not (request.end and request.start >= request.end)

    async def next(self) -> list[Entry] | None:
        """Returns the rows of the next response, or None at the end."""
        caller, attempts = self._caller, self._caller.attempts(self._timeout)
        if self._open is not None:
            stream, link, turn = self._open
            try:
                return await self._read(stream, min(self._timeout, caller.attempt_timeout))
            except Failure as failure:
                if self.scope.ended:
                    raise Closed().error() from None
                if not self._more:
                    return None
                wait = self._wait_after(attempts, link, turn, failure)
            await self.scope.pause(wait)
        if not self._more:
            return None
        if self.request.staleness_max_ms:
            caller.nearest.seek()
        # The call stays open while the program pauses, so it must not take the place of others.
        return await caller.run(attempts, self._attempt, self.scope, waiting=True)

    def _wait_after(self, attempts: Attempts, link: Link, turn: int, failure: Failure) -> float:
        attempts.note(failure)
        renewed = self._caller.nodes.blame(link, turn, failure)
        wait = attempts.wait_after(failure, link.address, renewed=renewed)
        if wait is None:
            raise attempts.error() from None
        return wait

    async def _attempt(self, link: Link, seconds: float) -> list[Entry] | None:
        turn = self._caller.nodes.rotation.present[1]
        stream = link.connection.open(protocol.SCAN.path, encode(self.request), None)
        self._open = stream, link, turn
        self.scope.at_end(stream.cancel)
        return await self._read(stream, seconds)

    async def _read(self, stream: runtime.Stream, seconds: float) -> list[Entry] | None:
        page = None
        try:
            if (encoded := await stream.read(seconds)) is None:
                self._more = False
            elif self._more:
                page = self._take(protocol.SCAN.response.FromString(encoded))
            return page
        finally:
            if page is None:
                self._open = None
                self.scope.forget(stream.cancel)
                stream.cancel()

    def _take(self, response: Message) -> list[Entry]:
        request = self.request
        if not (request.each_page or request.staleness_max_ms):
            self._pin(response.read_version)
        self._responses += 1
        self.count += response.count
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
            for row in response.rows
        ]
        self._more = response.more and not 0 < request.limit <= len(page)
        if self._more and page:
            request.limit -= request.limit and len(page)
            self._go_to(page[-1].key if request.reverse else arguments.key_after(page[-1].key))
        elif self._more and self._is_ahead(response.resume_key):
            self._go_to(response.resume_key)
        return page

    def _pin(self, version: int) -> None:
        request = self.request
        if not request.at:
            request.at, request.snapshot = version, False
            request.at_least_version = request.consistency = 0
        elif self._responses and version != request.at:
            raise FailedPreconditionError(
                f"{UPGRADE_ADVICE}: the node reads the pages of a scan at different moments"
            )

    def _is_ahead(self, bound: bytes) -> bool:
        if self.request.reverse:
            return bool(bound) and (not self.request.end or bound < self.request.end)
        return bool(bound > self.request.start)

    def _go_to(self, bound: bytes) -> None:
        if self.request.reverse:
            self.request.end = bound
        else:
            self.request.start = bound
        if not bound or b"" < self.request.end <= self.request.start:
            self._more = False


class Scan(Cursor[Entry]):
    """An iterator over entries in the order of their keys, or in reverse."""

    def __init__(self, pages: Pages) -> None:
        super().__init__(pages.scope, pages.next)
        self._pages = pages

    @property
    def version(self) -> int | None:
        """The version that the scan shows, once it has begun and unless each page has its own."""
        return int(self._pages.request.at) or None
