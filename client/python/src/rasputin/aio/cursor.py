"""The iterator over results that come in pages or in a stream."""

import collections
import sys
from collections.abc import Awaitable, Callable, Iterable
from typing import Generic, Self, TypeVar

from rasputin._failure import Closed
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller
from rasputin.aio._scope import Scope
from rasputin.errors import FailedPreconditionError

T = TypeVar("T")


class Cursor(Generic[T]):
    """An iterator that holds calls to the cluster. It serves one reader at a time.

    It begins with the first item that is asked for, or when it is entered as a context manager.
    Leaving the block, closing the cursor or dropping it ends its calls. If a task is cancelled
    while it waits for an item, the cursor goes on from there when it is asked again. An error ends
    it, and each later read raises that error again. After a `KeyboardInterrupt` during a wait, it
    raises `ClosedError`.
    """

    def __init__(self, scope: Scope, fetch: Callable[[], Awaitable[Iterable[T] | None]]) -> None:
        # `fetch` returns the next items, or None at the end. It must not refer to the cursor.
        self._scope = scope
        self._fetch = fetch
        self._items: collections.deque[T] = collections.deque()
        self._started = False
        self._finished = False
        self._failure: Exception | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while not self._items or self._scope.ended:
            if self._failure is not None:
                raise self._failure
            if self._finished:
                raise StopAsyncIteration
            try:
                await self._fill()
            except (KeyboardInterrupt, SystemExit):
                # These arrive between any two steps, so items may have been lost on their way.
                self._scope.end()
                raise
        return self._items.popleft()

    async def _fill(self) -> None:
        try:
            self._check_usable()
            items = await self._fetch()
        except Exception as error:
            closed_by_user = self._finished
            if not closed_by_user:
                self._failure = error
            await self.close()
            if closed_by_user:
                return
            raise
        self._started = True
        if items is None:
            await self.close()
        else:
            self._items.extend(items)

    def _check_usable(self) -> None:
        if self._scope.inherited or self._scope.ended:
            raise Closed().error()

    async def close(self) -> None:
        """Ends the iteration and its calls, also while somebody waits for an item."""
        self._finished = True
        await self._scope.close()

    async def __aenter__(self) -> Self:
        if not self._started:
            await self._fill()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        # At its exit Python stops all workers where they are, so one may keep a lock for ever.
        if not is_finalizing():
            self._scope.end()


class LiveCursor(Cursor[T], runtime.Beginning):
    """A subscription or a read of a log.

    One that reads from now on has begun when its call returns. With asyncio, await that call, or
    enter or read the cursor at once. A later first read raises `FailedPreconditionError`.
    """

    def __init__(
        self, scope: Scope, fetch: Callable[[], Awaitable[Iterable[T] | None]], *, from_now: bool
    ) -> None:
        super().__init__(scope, fetch)
        self._must_begin = from_now
        if from_now:
            self._ensure_beginning()

    async def _begin(self) -> None:
        if self._must_begin:
            self._must_begin = False
            try:
                await self._fill()
            except BaseException:
                self._scope.end()
                raise

    def _check_usable(self) -> None:
        super()._check_usable()
        if self._must_begin and self._is_late:
            raise FailedPreconditionError(
                "the cursor reads from now on, but was not begun at once and may have missed "
                "changes; write `await` before the call that makes it"
            )
        self._must_begin = False


def paged(
    caller: Caller, fetch_page: Callable[[Scope], Awaitable[tuple[Iterable[T], bool]]]
) -> Cursor[T]:
    """Returns a cursor over pages. `fetch_page` also says whether more may follow."""
    scope = Scope(caller.scope)
    more = True

    async def fetch() -> Iterable[T] | None:
        nonlocal more
        if not more:
            return None
        items, more = await fetch_page(scope)
        return items

    return Cursor(scope, fetch)
