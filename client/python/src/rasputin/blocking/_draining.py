# Generated from aio/_draining.py by client/python/generate.sh. Do not edit.
"""Marks the calls that take iterators, so that a repeat does not find those empty [L-27]."""

import functools
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from rasputin import _spent

T = TypeVar("T")
P = ParamSpec("P")


def _has_succeeded(result: object) -> bool:
    """A failed condition and the error of an operation in a batch invite a repeat too."""
    if isinstance(result, list):
        return not any(isinstance(one, Exception) for one in result)
    return getattr(result, "success", True)


def draining(function: Callable[P, T]) -> Callable[P, T]:
    """Lets later calls refuse the iterators that a failed call has passed to `_spent.drain`."""

    @functools.wraps(function)
    def guarded(*arguments: P.args, **options: P.kwargs) -> T:
        with _spent.Call() as call:
            result = function(*arguments, **options)
            call.succeeded = _has_succeeded(result)
            return result

    return guarded
