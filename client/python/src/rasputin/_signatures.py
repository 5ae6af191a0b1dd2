"""Checks the arguments of public calls against their annotations [L-41].

Python refuses unknown options and further arguments by itself. But it would take "no" for true, and
protobuf would take None for the default collection. The check does not look into lists, whose
items are objects of checked classes or are converted one by one.
"""

import collections.abc
import functools
import inspect
import numbers
import types
import typing
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")
Kinds = tuple[type, ...]

# `_arguments` checks these when it converts them, so the usual call has nothing to check here.
_CONVERTED = ("self", "key", "value")
# The numbers of numpy and the like count too.
_NUMBERS: dict[type, Any] = {int: numbers.Integral, float: numbers.Real}
_WIDER: dict[type, type] = {
    collections.abc.Sequence: collections.abc.Iterable,
    dict: collections.abc.Mapping,
}


def _kinds(annotation: Any) -> Kinds:
    """Returns the classes that an annotation allows."""
    origin, parts = typing.get_origin(annotation), typing.get_args(annotation)
    if origin in (typing.Union, types.UnionType):
        return tuple(kind for part in parts for kind in _kinds(part))
    if origin is typing.Annotated:
        return (object,)  # `_arguments` checks it, and gives better advice.
    if origin is typing.Literal:
        return (type(parts[0]),)
    kind = origin or (type(None) if annotation is None else annotation)
    if not isinstance(kind, type) or typing.Protocol in kind.__bases__:
        return (object,)
    return (int, float) if kind is float else (_WIDER.get(kind, kind),)


def _check(name: str, given: object, kinds: Kinds) -> None:
    """Fails unless the argument has one of the classes. A bool is no number."""
    if isinstance(given, bool):
        if bool in kinds or object in kinds:
            return
    elif any(isinstance(given, _NUMBERS.get(kind, kind)) for kind in kinds):
        return
    *others, last = ("None" if kind is type(None) else kind.__name__ for kind in kinds)
    wanted = f"{', '.join(others)} or {last}" if others else last
    raise TypeError(f"{name} must be {wanted}, not {type(given).__name__}")


def _checked_function(function: Callable[..., Any]) -> Callable[..., Any]:
    by_name: dict[str, Kinds] = {}
    by_place: list[tuple[slice, str, Kinds]] = []
    for place, (name, one) in enumerate(inspect.signature(function).parameters.items()):
        if one.kind is one.VAR_KEYWORD:
            # The calls on collections decide for themselves what None means.
            options = typing.get_args(one.annotation)[0].__annotations__
            by_name |= {option: _kinds(hint | None) for option, hint in options.items()}
        elif name not in _CONVERTED:
            by_name[name] = _kinds(one.annotation)
            if one.kind is not one.KEYWORD_ONLY:
                end = None if one.kind is one.VAR_POSITIONAL else place + 1
                by_place.append((slice(place, end), name, by_name[name]))

    def check(arguments: tuple[object, ...], options: dict[str, object]) -> None:
        if by_place:
            for places, name, kinds in by_place:
                for given in arguments[places]:
                    if type(given) not in kinds:
                        _check(name, given, kinds)
        for name in options:
            if name in by_name and type(options[name]) not in by_name[name]:
                _check(name, options[name], by_name[name])

    def call(*arguments: object, **options: object) -> Any:
        if not (options or by_place):
            return function(*arguments)
        check(arguments, options)
        return function(*arguments, **options)

    async def coroutine(*arguments: object, **options: object) -> Any:
        if not (options or by_place):
            return await function(*arguments)
        check(arguments, options)
        return await function(*arguments, **options)

    is_coroutine = function.__code__.co_flags & inspect.CO_COROUTINE
    return functools.wraps(function)(coroutine if is_coroutine else call) if by_name else function


def checks_itself(method: T) -> T:
    """Spares a hot method the wrapper. It calls `check_options` unless they are the usual ones."""
    function: Any = method
    function.check = _checked_function(functools.wraps(function)(lambda **_: None))
    return method


def check_options(method: Any, **options: object) -> None:
    """Checks the options of a method that has `checks_itself`."""
    method.check(**options)


def checked(cls: type[T]) -> type[T]:
    """Lets the public methods of a class refuse arguments of the wrong type."""
    for name, member in list(vars(cls).items()):
        if inspect.isfunction(member) and not (name.startswith("_") or hasattr(member, "check")):
            setattr(cls, name, _checked_function(member))
    return cls


def checked_with_init(cls: type[T]) -> type[T]:
    """Does the same for a class whose objects the program makes."""
    cls.__init__ = _checked_function(cls.__init__)  # type: ignore[method-assign]
    return checked(cls)
