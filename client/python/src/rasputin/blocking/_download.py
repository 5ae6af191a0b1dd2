# Generated from aio/_download.py by client/python/generate.sh. Do not edit.
"""Reads an object in steps, and checks its bytes.

No stream is open while the user takes the bytes, so a slow user meets no timeout.
"""

import google_crc32c

from rasputin import _protocol as protocol
from rasputin._protocol import Message
from rasputin.blocking._caller import Caller
from rasputin.errors import DataLossError
from rasputin.objects import ObjectInfo

_STEP_BYTES = 8 << 20


def object_info(info: Message) -> ObjectInfo:
    """Reads an ObjectInfo."""
    attributes = info.attributes
    return ObjectInfo(
        info.name,
        info.version,
        info.size,
        info.crc32c,
        attributes.content_type,
        dict(attributes.metadata),
        info.expires or None,
    )


def _damaged(offset: int) -> DataLossError:
    return DataLossError(
        f"the bytes of the object are missing or fail their checksum at offset {offset}; "
        "read it again through another node, and check the network and the memory"
    )


class Download:
    """The state of one download. Its request always says where the next step begins."""

    def __init__(
        self, caller: Caller, request: Message, length: int | None, timeout: float
    ) -> None:
        self.info: ObjectInfo | None = None
        self._caller = caller
        self._request = request
        self._timeout = timeout
        self._first: int = request.offset
        self._end = 2**64 if length is None else self._first + length
        self._crc = 0

    def next(self) -> list[bytes] | None:
        """Returns the next bytes, or None at the end. `info` stays None if there is no object."""
        request = self._request
        began = request.offset
        if self.info is not None and began >= self._end:
            return None
        # The API takes a length of 0 for all bytes.
        request.length = max(1, min(self._end - began, _STEP_BYTES - began % _STEP_BYTES))
        responses, _ = self._caller.collect(
            protocol.OBJECT_GET,
            request,
            self._timeout,
            self._caller.scope,
            has_data=lambda response: bool(response.data),
            bytes_max=2 * _STEP_BYTES,
            attempt_timeout=self._caller.patience(self._timeout),
        )
        if not responses:
            raise _damaged(began)
        if self.info is None:
            if not responses[0].HasField("info"):
                return None
            self.info = object_info(responses[0].info)
            self._end = min(self._end, self.info.size)
            self._pin(self.info.version)
        if began >= self._end:
            return None
        chunks = [self._take(response) for response in responses]
        is_whole = self._first == 0 and request.offset == self.info.size
        if request.offset == began or (is_whole and self._crc != self.info.crc32c):
            raise _damaged(began)
        return chunks

    def _pin(self, version: int) -> None:
        self._request.at, self._request.version = 0, version

    def _take(self, response: Message) -> bytes:
        data: bytes = response.data
        offset = self._request.offset
        fits = not data or (response.offset == offset and offset + len(data) <= self._end)
        if not fits or google_crc32c.value(data) != response.crc32c:
            raise _damaged(offset)
        self._crc = google_crc32c.extend(self._crc, data)
        self._request.offset += len(data)
        return data
