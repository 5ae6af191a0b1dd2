# Generated from aio/objects.py by client/python/generate.sh. Do not edit.
"""The calls on a collection of objects."""

import io
from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar

from rasputin import _arguments as arguments
from rasputin import _kv_messages as messages
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration
from rasputin._protocol import Message, Method
from rasputin._signatures import checked
from rasputin.blocking import _runtime as runtime
from rasputin.blocking import _upload
from rasputin.blocking._bookmark import Bookmark
from rasputin.blocking._caller import Caller
from rasputin.blocking._download import Download, object_info
from rasputin.blocking._runtime import Sink, Source
from rasputin.blocking._scope import Scope
from rasputin.blocking.cursor import Cursor, paged
from rasputin.errors import InvalidArgumentError
from rasputin.objects import ObjectDeleteResult, ObjectFolder, ObjectInfo, PutResult, StoredObject

_T = TypeVar("_T")


def _objects_and_folders(page: Message) -> Iterable[ObjectInfo | ObjectFolder]:
    entries: list[ObjectInfo | ObjectFolder] = [*map(object_info, page.objects)]
    entries += map(ObjectFolder, page.folders)
    return sorted(entries, key=lambda entry: entry.name)


def _write_all(sink: Sink, data: bytes, patient: bool) -> None:
    while data:
        taken = runtime.write(sink, data, patient)
        # A file without a buffer may take only a part, or nothing.
        if not taken and isinstance(sink, io.RawIOBase):
            raise BlockingIOError("the file takes no bytes now; pass one that blocks")
        data = data[taken:] if type(taken) is int and taken > 0 else b""


@checked
class Objects:
    """The objects in one collection. The timeout of a transfer applies to each of its steps.

    The options `at` and `read_index` are those of `Client.get`.
    """

    def __init__(self, caller: Caller, collection: str) -> None:
        self._caller = caller
        self._collection = collection

    def put(
        self,
        name: Data,
        data: Data | Source,
        *,
        content_type: str = "",
        metadata: Mapping[str, str] | None = None,
        expected_version: int | None = None,
        expected_absent: bool = False,
        expires_after: Duration | None = None,
        allow_empty: bool = False,
        timeout: Duration | None = None,
    ) -> PutResult:
        """Writes an object, which appears as a whole or not at all.

        Args:
            name: The name, of up to 1 KiB.
            data: The bytes, a binary file, or an iterable of bytes. An error of the file or the
                iterable comes out unchanged, and nothing is written. A source that gives no byte is
                refused unless it is an empty file, and so is a file that changes meanwhile.
                A file that only grows gives its initial length. Unless the put succeeds, a file
                goes back to its position. What cannot do so is refused from then on.
            content_type: The kind of content, such as "image/png".
            metadata: Any further texts.
            expected_version: Writes only if the object has this version.
            expected_absent: Writes only if there is no such object.
            expires_after: The object expires after this time.
            allow_empty: Stores an empty object if the source gives no byte.
            timeout: Replaces the client's timeout.
        """
        if expected_version is not None and expected_absent:
            raise InvalidArgumentError("give only one of expected_version and expected_absent")
        request = self._request(protocol.OBJECT_PUT, name)
        options = request.options
        options.attributes.content_type = content_type
        options.attributes.metadata.update(metadata or {})
        options.expires_after_ms = arguments.milliseconds("expires_after", expires_after)
        if expected_version is not None:
            options.expected_version = arguments.version("expected_version", expected_version)
        elif expected_absent:
            options.expected_absent = True
        response = _upload.put(
            self._caller, request, data, self._caller.seconds(timeout), allow_empty
        )
        return PutResult(response.success, response.version or None, response.size, response.crc32c)

    def get(
        self,
        name: Data,
        *,
        offset: int = 0,
        length: int | None = None,
        at: int | None = None,
        read_index: bool = False,
        timeout: Duration | None = None,
    ) -> StoredObject | None:
        """Returns an object or a part of it in memory, or None if there is no such object."""
        download = self._download(name, offset, length, at, read_index, timeout)
        data = io.BytesIO()
        while (chunks := download.next()) is not None:
            data.writelines(chunks)
        return None if download.info is None else StoredObject(download.info, data.getvalue())

    def download(
        self,
        name: Data,
        into: Sink,
        *,
        offset: int = 0,
        length: int | None = None,
        at: int | None = None,
        read_index: bool = False,
        timeout: Duration | None = None,
    ) -> ObjectInfo | None:
        """Writes an object or a part of it into a binary file. Returns None if there is none.

        All bytes are of one version. After an error, the file has its former position and length.
        One that has taken bytes and cannot seek is refused from then on.
        """
        download = self._download(name, offset, length, at, read_index, timeout)
        with Bookmark(into) as bookmark:
            while (chunks := download.next()) is not None:
                for chunk in chunks:
                    bookmark.note_write(len(chunk))
                    _write_all(into, chunk, bookmark.seeks)
            bookmark.moved = False
        return download.info

    def stat(
        self,
        name: Data,
        *,
        at: int | None = None,
        read_index: bool = False,
        timeout: Duration | None = None,
    ) -> ObjectInfo | None:
        """Describes an object, or returns None if there is no such object."""
        request = self._request(protocol.OBJECT_STAT, name)
        messages.set_read_options(request, at, None, read_index, None)
        response = self._caller.call(protocol.OBJECT_STAT, request, timeout)
        return object_info(response.info) if response.HasField("info") else None

    def delete(
        self, name: Data, *, expected_version: int | None = None, timeout: Duration | None = None
    ) -> ObjectDeleteResult:
        """Removes an object, with `expected_version` only if it has that version."""
        request = self._request(protocol.OBJECT_DELETE, name)
        request.expected_version = arguments.version("expected_version", expected_version)
        response = self._caller.write(protocol.OBJECT_DELETE, request, timeout)
        return ObjectDeleteResult(
            response.success, response.previous_version or None, response.version or None
        )

    def list(
        self,
        *,
        prefix: Data = b"",
        start: Data = b"",
        at: int | None = None,
        read_index: bool = False,
        timeout: Duration | None = None,
    ) -> Cursor[ObjectInfo]:
        """Describes the objects whose names have the prefix, in order and from `start` on."""
        request = self._list_request(prefix, start, at, read_index)
        return self._pages(request, timeout, lambda page: map(object_info, page.objects))

    def list_by_folder(
        self,
        *,
        prefix: Data = b"",
        delimiter: Data = b"/",
        start: Data = b"",
        at: int | None = None,
        read_index: bool = False,
        timeout: Duration | None = None,
    ) -> Cursor[ObjectInfo | ObjectFolder]:
        """Works like `list`, but shows one level, with objects and folders in one order.

        Names that agree up to the first delimiter behind the prefix give one folder.
        """
        request = self._list_request(prefix, start, at, read_index)
        request.delimiter = arguments.as_bytes(delimiter)
        return self._pages(request, timeout, _objects_and_folders)

    def _list_request(self, prefix: Data, start: Data, at: int | None, read_index: bool) -> Message:
        request = protocol.OBJECT_LIST.request(collection=self._collection)
        request.prefix, request.start = arguments.as_bytes(prefix), arguments.as_bytes(start)
        messages.set_read_options(request, at, None, read_index, None)
        return request

    def _pages(
        self, request: Message, timeout: Duration | None, items: Callable[[Message], Iterable[_T]]
    ) -> Cursor[_T]:
        def fetch(scope: Scope) -> tuple[Iterable[_T], bool]:
            page = self._caller.call(protocol.OBJECT_LIST, request, timeout, scope=scope)
            request.start = page.next_start
            return items(page), bool(page.next_start)

        return paged(self._caller, fetch)

    def _request(self, method: Method, name: Data) -> Message:
        return method.request(collection=self._collection, name=arguments.as_bytes(name))

    def _download(
        self,
        name: Data,
        offset: int,
        length: int | None,
        at: int | None,
        read_index: bool,
        timeout: Duration | None,
    ) -> Download:
        request = self._request(protocol.OBJECT_GET, name)
        request.offset = arguments.number("offset", offset)
        arguments.number("length", length or 0)
        messages.set_read_options(request, at, None, read_index, None)
        return Download(self._caller, request, length, self._caller.seconds(timeout))
