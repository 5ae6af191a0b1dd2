"""Remembers the iterators and streams of which a failed call has used a part [L-27].

A program would pass them again, and the rest would be taken for the whole. All threads share this.
"""

import contextlib
import contextvars
import sys
import weakref
from collections.abc import Iterable, Iterator
from typing import Self, TypeVar

from rasputin.errors import FailedPreconditionError

T = TypeVar("T")

_spent: weakref.WeakValueDictionary[int, object] = weakref.WeakValueDictionary()
# These allow no weak reference, as the result of `map` does not.
_held: dict[int, object] = {}
_drained: contextvars.ContextVar[list[object]] = contextvars.ContextVar("rasputin-drained")


def mark(argument: object) -> None:
    """Lets `check` refuse the argument from now on."""
    try:
        _spent[id(argument)] = argument
    except TypeError:
        for key in list(_held):
            # The two references are those of the dict and of this call.
            if sys.getrefcount(_held.get(key)) <= 2:
                _held.pop(key, None)
        _held[id(argument)] = argument


def check(argument: object) -> None:
    """Fails if the argument is marked."""
    if id(argument) in _held or id(argument) in _spent:
        raise FailedPreconditionError(
            f"an earlier call has used a part of this {type(argument).__name__}, which cannot go "
            "back; make it anew, or pass a list or a file that can seek"
        )


def drain(items: Iterable[T]) -> list[T]:
    """Returns the items. If that uses them up, it tells the present `Call`."""
    if isinstance(items, list | tuple) or not isinstance(items, Iterator):
        return list(items)
    check(items)
    drained = _drained.get([])
    drained.append(items)
    if not (found := list(items)):
        drained.pop()
    return found


class Call:
    """Marks the iterators that its block has drained, unless the block sets `succeeded`."""

    succeeded = False

    def __enter__(self) -> Self:
        self._iterators: list[object] = []
        self._token = _drained.set(self._iterators)
        return self

    def __exit__(self, *_: object) -> None:
        # The garbage collector ends an abandoned coroutine in another context.
        with contextlib.suppress(ValueError):
            _drained.reset(self._token)
        if not self.succeeded:
            for iterator in self._iterators:
                mark(iterator)
        self._iterators.clear()
