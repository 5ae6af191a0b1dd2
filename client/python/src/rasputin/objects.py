"""The results of calls on objects."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from rasputin.results import Conditional


@dataclass(frozen=True, slots=True)
class ObjectInfo:
    """Describes an object. It is absent from the version `expires` on, unless that is None."""

    name: bytes
    version: int
    size: int
    crc32c: int
    content_type: str
    metadata: Mapping[str, str]
    expires: int | None


@dataclass(frozen=True, slots=True)
class ObjectFolder:
    """Stands for the objects whose names begin with `name`, which ends in the delimiter."""

    name: bytes


@dataclass(frozen=True, slots=True)
class StoredObject:
    """An object with the bytes that were asked for."""

    info: ObjectInfo
    data: bytes = field(repr=False)


@dataclass(frozen=True, slots=True)
class PutResult(Conditional):
    """Whether an object was written.

    Attributes:
        version: The version of the new object, or else of the present one, or else None.
        size: With success, the size of the object.
        crc32c: With success, its checksum.
    """

    version: int | None
    size: int
    crc32c: int


@dataclass(frozen=True, slots=True)
class ObjectDeleteResult(Conditional):
    """Whether an object was removed.

    Attributes:
        previous_version: The version of the object that was found, or None.
        version: With success, the version of the removal.
    """

    previous_version: int | None
    version: int | None
