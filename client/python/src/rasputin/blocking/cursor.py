# Generated from aio/cursor.py by client/python/generate.sh. Do not edit.
"""The iterator over results that come in pages or in a stream."""

import collections
import contextlib
import sys
from collections.abc import Callable, Iterable
from typing import Generic, Self, TypeVar

from rasputin._failure import Closed
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._scope import Scope

T = TypeVar("T")


class Cursor(Generic[T]):
    """An iterator that holds calls to the cluster. It serves one reader at a time.

    It begins with the first item that is asked for, or when it is entered as a context manager.
    One that reads from now on begins when it is made. Leaving the block, closing the cursor or
    dropping it ends its calls. If a task is cancelled while it waits for an item, the cursor goes
    on from there when it is asked again. An error ends it, and each later read raises that error
    again. After a `KeyboardInterrupt` during a wait, it raises `ClosedError`.
    """

    def __init__(self, scope: Scope, fetch: Callable[[], Iterable[T] | None]) -> None:
        # `fetch` returns the next items, or None at the end. It must not refer to the cursor.
        self._scope = scope
        self._fetch = fetch
        self._items: collections.deque[T] = collections.deque()
        self._started = False
        self._finished = False
        self._failure: Exception | None = None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        while not self._items or self._scope.ended:
            if self._failure is not None:
                raise self._failure
            if self._finished:
                raise StopIteration
            try:
                self._fill()
            except (KeyboardInterrupt, SystemExit):
                # These arrive between any two steps, so items may have been lost on their way.
                self._scope.end()
                raise
        return self._items.popleft()

    def _fill(self) -> None:
        try:
            if self._scope.ended:
                raise Closed().error()
            items = self._fetch()
        except Exception as error:
            closed_by_user = self._finished
            if not closed_by_user:
                self._failure = error
            self.close()
            if closed_by_user:
                return
            raise
        self._started = True
        if items is None:
            self.close()
        else:
            self._items.extend(items)

    def close(self) -> None:
        """Ends the iteration and its calls, also while somebody waits for an item."""
        self._finished = True
        self._scope.close()

    def __enter__(self) -> Self:
        if not self._started:
            self._fill()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        # At its exit Python stops all workers where they are, so one may keep a lock for ever.
        if not is_finalizing():
            self._scope.end()


def begun(scope: Scope, fetch: Callable[[], Iterable[T] | None]) -> Cursor[T]:
    """Returns a cursor whose first fetch runs in the background at once [L-29]."""
    worker: runtime.Worker | None = None
    first: list[Iterable[T] | Exception | None] = []

    def begin() -> None:
        try:
            first.append(fetch())
        except Exception as error:
            first.append(error)

    def go_on() -> Iterable[T] | None:
        nonlocal worker
        if worker is None:
            return fetch()
        runtime.join(worker)
        worker, outcome = None, first.pop() if first else Closed().error()
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    cursor = Cursor(scope, go_on)
    # Without an event loop or a further thread, it begins with its first read.
    with contextlib.suppress(RuntimeError):
        worker = scope.start(begin, "beginning")
    return cursor


def paged(caller: Caller, fetch_page: Callable[[Scope], tuple[Iterable[T], bool]]) -> Cursor[T]:
    """Returns a cursor over pages. `fetch_page` also says whether more may follow."""
    scope = Scope(caller.scope)
    more = True

    def fetch() -> Iterable[T] | None:
        nonlocal more
        if not more:
            return None
        items, more = fetch_page(scope)
        return items

    return Cursor(scope, fetch)
