"""Checks the user's arguments, and converts them to what the API takes [L-7] [L-9]."""

import datetime
import math
import operator
import re
import types
from collections.abc import Iterable, Mapping
from typing import Annotated, Protocol, TypeVar

from rasputin import _spent
from rasputin.errors import InvalidArgumentError

T = TypeVar("T")

KEY_BYTES_MAX = 8 << 10
VALUE_BYTES_MAX = 4 << 20
REQUEST_BYTES_MAX = 16 << 20
BATCH_OPERATIONS_MAX = 1024

_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
_MILLISECOND = datetime.timedelta(milliseconds=1)
# Longer timeouts overflow the clocks of gRPC and of locks.
_TIMEOUT_MAX = 365 * 86400.0


class _HasId(Protocol):
    @property
    def id(self) -> int: ...


Data = str | bytes | bytearray | memoryview
"""Bytes, or text that is taken as UTF-8."""
Duration = float | datetime.timedelta
"""Seconds, or a timedelta."""
Time = float | datetime.datetime
"""Seconds since 1970, or a datetime. One without a time zone is local time."""
LeaseOrId = int | _HasId
"""A lease, or its id."""
Position = Annotated[str, "position"]
"""The `position` of a batch of changes or of a record."""


def as_bytes(data: Data) -> bytes:
    """Returns bytes that the user cannot change any more."""
    if isinstance(data, bytes):
        return data
    if isinstance(data, str):
        try:
            return data.encode()
        except UnicodeEncodeError:
            raise InvalidArgumentError("the text is not valid Unicode; pass bytes") from None
    if isinstance(data, bytearray | memoryview):
        return bytes(data)
    raise TypeError(f"expected str or bytes, not {type(data).__name__}")


def listed(name: str, items: Iterable[T]) -> list[T]:
    """Returns a list. Text and bytes are refused, because Python would take them apart."""
    if isinstance(items, str | bytes | bytearray | memoryview):
        raise TypeError(f"{name} must be a list, also if there is only one")
    if isinstance(items, Mapping):
        raise TypeError(
            f"{name} must be a list, because a {type(items).__name__} gives only its keys"
        )
    return _spent.drain(items)


def idempotency_key(given: str | None) -> str:
    """Returns the field. The API would take an empty key as none, and repeat the write [L-33]."""
    if given is None:
        return ""
    if not isinstance(given, str):
        raise TypeError(f"idempotency_key must be a str, not {type(given).__name__}")
    if not given:
        raise InvalidArgumentError("idempotency_key is empty; give it a name, or pass None")
    return given


def position(given: object) -> str:
    """Returns the option `after`. The API would take an empty text for another start [L-44]."""
    if not isinstance(given, str):
        raise TypeError(
            f"after must be a str, not {type(given).__name__}: save the `position` of each batch "
            "or record, which also names its cluster; to continue a snapshot, use after_version"
        )
    if not given:
        raise InvalidArgumentError("after is empty; pass a saved `position`, or None")
    return given


def subscriber_name(given: str) -> str:
    """Returns a name. The API would take an empty one for a subscription without a name."""
    if not given:
        raise InvalidArgumentError("the name of the subscriber is empty; give it one")
    return given


def too_large(what: str, size: int, limit: int) -> InvalidArgumentError:
    """Returns the error that names a size and its limit."""
    return InvalidArgumentError(f"the {what} has {size} bytes, but the limit is {limit} bytes")


def key(data: Data) -> bytes:
    """Returns a key."""
    if type(data) is not bytes:
        data = as_bytes(data)
    if not data:
        raise InvalidArgumentError(f"the key has 0 bytes, but needs 1 to {KEY_BYTES_MAX} bytes")
    if len(data) > KEY_BYTES_MAX:
        raise too_large("key", len(data), KEY_BYTES_MAX)
    return data


def value(data: Data) -> bytes:
    """Returns a value."""
    if type(data) is not bytes:
        data = as_bytes(data)
    if len(data) > VALUE_BYTES_MAX:
        raise too_large("value", len(data), VALUE_BYTES_MAX)
    return data


def prefix_end(prefix: bytes) -> bytes:
    """Returns the first key behind all keys with this prefix. It is empty if there is none."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b""


def key_after(present: bytes) -> bytes:
    """Returns the next possible key. It is empty if there is none."""
    return present + b"\0" if len(present) < KEY_BYTES_MAX else prefix_end(present)


def interval(prefix: Data | None, start: Data | None, end: Data | None) -> tuple[bytes, bytes]:
    """Returns the bounds of the keys that have the prefix and lie from start to before end."""
    stem, first, last = (b"" if part is None else as_bytes(part) for part in (prefix, start, end))
    if end is not None and not last:
        raise InvalidArgumentError("end is empty, and no key lies before that; None means no end")
    for part in (stem, first, last):
        if len(part) > KEY_BYTES_MAX:
            raise too_large("key", len(part), KEY_BYTES_MAX)
    return max(stem, first), min(filter(None, (prefix_end(stem), last)), default=b"")


def number(name: str, given: int, *, least: int = 0, bits: int = 64) -> int:
    """Returns a number of the API. None is refused, because protobuf would send 0 for it."""
    try:
        given = operator.index(given)
    except TypeError:
        raise TypeError(f"{name} must be an integer, not {type(given).__name__}") from None
    if not least <= given < 1 << bits:
        raise InvalidArgumentError(f"{name} is {given}, but must be {least} to {(1 << bits) - 1}")
    return given


def version(name: str, given: int | None) -> int:
    """Returns a version. The API would take 0 for no condition, so that is refused [L-9]."""
    return 0 if given is None else number(name, given, least=1)


def partition(given: int) -> int:
    """Returns the number of a partition."""
    return number("partition", given, bits=32)


def lease_id(lease: LeaseOrId | None) -> int:
    """Returns the id of a lease."""
    if isinstance(lease, bool) or not (isinstance(lease, int | None) or hasattr(lease, "id")):
        raise TypeError(f"lease must be a Lease or its id, not {type(lease).__name__}")
    return version("lease", lease if lease is None or isinstance(lease, int) else lease.id)


def seconds(name: str, duration: Duration) -> float:
    """Returns a time to wait."""
    return min(_seconds(name, duration), _TIMEOUT_MAX)


def timeout(name: str, duration: Duration) -> float:
    """Returns a timeout in seconds."""
    result = seconds(name, duration)
    if not result:
        raise InvalidArgumentError(f"{name} must be more than 0")
    return result


def _seconds(name: str, duration: Duration) -> float:
    result = duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration
    try:
        valid = result >= 0
    except TypeError:
        kind = type(duration).__name__
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {kind}") from None
    if not valid:
        raise InvalidArgumentError(f"{name} must not be negative")
    return result


def milliseconds(name: str, duration: Duration | None) -> int:
    """Rounds a duration up. Only None gives 0, which the API takes for "never" or a default."""
    if duration is None:
        return 0
    # The inner rounding removes the error of binary fractions: 0.07 * 1000 is more than 70.
    return max(1, math.ceil(round(min(_seconds(name, duration) * 1000, 2.0**63), 6)))


def time_ms(name: str, time: Time | None) -> int:
    """Returns the milliseconds since 1970. Only None gives 0."""
    if time is None:
        return 0
    if isinstance(time, datetime.datetime):
        return max(1, number(name, (time.astimezone(datetime.UTC) - _EPOCH) // _MILLISECOND))
    return max(1, math.floor(round(min(_seconds(name, time) * 1000, 2.0**63), 2)))


def datetime_of(since_1970_ms: int) -> datetime.datetime:
    """Returns a time of the API in UTC."""
    return _EPOCH + since_1970_ms * _MILLISECOND


def finished(result: T, transaction: object) -> T:
    """Refuses a coroutine or a generator that would use the transaction after its end."""
    if isinstance(result, types.CoroutineType):
        frame = result.cr_frame
    elif isinstance(result, types.GeneratorType):
        frame = result.gi_frame
    elif isinstance(result, types.AsyncGeneratorType):
        frame = result.ag_frame
    else:
        return result
    for value in frame.f_locals.values() if frame else ():
        # A decorator's wrapper holds its arguments in a tuple.
        if any(one is transaction for one in (value if isinstance(value, tuple) else (value,))):
            if isinstance(result, types.CoroutineType):
                result.close()
            raise TypeError(
                "the function returned a coroutine or a generator instead of doing its work, so "
                "nothing was written; do not yield in it, and use rasputin.aio to await in it"
            )
    return result


def tag(given: str | None) -> str | None:
    """Checks the tag of a client [L-47]."""
    if not isinstance(given, str | None):
        raise TypeError(f"tag must be str or None, not {type(given).__name__}")
    if given is not None and not re.fullmatch(r"[A-Za-z0-9._-]{1,64}", given):
        raise InvalidArgumentError(
            "tag must have 1 to 64 ASCII letters, digits, dots, hyphens and underscores"
        )
    return given
