"""Writes an object: a small one with one call, and a large one in chunks.

The caller reads the source, and a few workers send the pieces. So memory does not grow with the
object.
"""

import contextlib
from collections.abc import AsyncIterator, Mapping, Set

import google_crc32c

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._failure import Closed
from rasputin._protocol import Message, Method
from rasputin._source_file import SourceFile, is_device
from rasputin.aio import _runtime as runtime
from rasputin.aio._bookmark import Bookmark
from rasputin.aio._caller import Caller
from rasputin.aio._scope import Scope
from rasputin.errors import FailedPreconditionError, RasputinError

_SMALL_BYTES_MAX = 1 << 20
_PIECES_UNDER_WAY = 4
# An upload that cannot be aborted ends by itself.
_ABORT_SECONDS = 1.0


class _Reader:
    """Cuts the chunks of a source into parts of given sizes."""

    def __init__(self, chunks: AsyncIterator[bytes | None]) -> None:
        self._chunks = chunks
        self._rest = memoryview(b"")

    async def read(self, size: int) -> bytes:
        """Returns this many bytes, or fewer at the end."""
        data = bytearray()
        while len(data) < size:
            if not self._rest:
                chunk = await anext(self._chunks, self)
                if isinstance(chunk, _Reader):
                    break
                if chunk is None:
                    raise BlockingIOError("the source has no bytes now; pass one that blocks")
                self._rest = memoryview(arguments.as_bytes(chunk))
            wanted = size - len(data)
            data += self._rest[:wanted]
            self._rest = self._rest[wanted:]
        return bytes(data)


async def put(
    caller: Caller, request: Message, source: object, timeout: float, allow_empty: bool
) -> Message:
    """Writes the object of a PutRequest without data, and returns the PutResponse."""
    if isinstance(source, Mapping | Set):
        raise TypeError(f"a {type(source).__name__} is no source; pass bytes, such as its JSON")
    if isinstance(source, str | bytes | bytearray | memoryview):
        source, allow_empty = [source], True
    async with Bookmark(source) as bookmark:
        response = await _put(caller, request, source, bookmark, timeout, allow_empty)
        bookmark.moved &= not response.success
        return response


async def _put(
    caller: Caller,
    request: Message,
    source: object,
    bookmark: Bookmark,
    timeout: float,
    allow_empty: bool,
) -> Message:
    file = SourceFile.of(source)
    reader = _Reader(runtime.chunks_of(file or source, _SMALL_BYTES_MAX, bookmark.seeks))
    bookmark.moved = True
    head = await reader.read(_SMALL_BYTES_MAX + 1)
    bookmark.moved = bool(head)
    if not (head or allow_empty) and (not bookmark.is_at_beginning() or is_device(source)):
        raise FailedPreconditionError(
            "the source is already at its end, and nothing was stored; seek to its start or make "
            "it anew, or pass allow_empty for an empty object"
        )
    if len(head) > _SMALL_BYTES_MAX:
        return await _Upload(caller, request, timeout).run(head, reader, file.size if file else 0)
    request.data, request.size, request.crc32c = head, len(head), google_crc32c.value(head)
    # A stream of one request is the same on the wire as a single call.
    return await caller.write(protocol.OBJECT_PUT, request, timeout, caller.patience(timeout))


class _Upload:
    """One upload in chunks."""

    def __init__(self, caller: Caller, put_request: Message, timeout: float) -> None:
        self._caller = caller
        self._options = put_request.options
        self._names = {"collection": put_request.collection, "name": put_request.name}
        self._timeout = timeout
        self._scope = Scope(caller.scope)
        self._changed = runtime.Condition()
        self._offered: Message = None
        self._unanswered = 0
        self._error: Exception | None = None
        self._prolong_every = 0.0

    async def run(self, head: bytes, reader: _Reader, size: int) -> Message:
        """Uploads the head and the rest of the source. A size of 0 is not known."""
        result = None
        try:
            begin = protocol.UPLOAD_BEGIN.request(**self._names, options=self._options, size=size)
            upload = await self._caller.call(protocol.UPLOAD_BEGIN, begin, self._timeout)
            self._names["upload_id"] = upload.upload_id
            self._prolong_every = upload.prolong_every_ms / 1000
            publish = await self._send_pieces(head, reader, upload.piece_bytes)
            self._scope.end()
            response = await self._caller.write(protocol.UPLOAD_PUBLISH, publish, self._timeout)
            result = response.result
            return result
        finally:
            await self._scope.close()
            if "upload_id" in self._names and (result is None or not result.success):
                await self._tell(protocol.UPLOAD_ABORT, min(self._timeout, _ABORT_SECONDS), None)

    async def _send_pieces(self, head: bytes, reader: _Reader, piece_bytes: int) -> Message:
        self._scope.at_end(self._wake)
        self._scope.start(self._prolong, "upload-prolong")
        for _ in range(_PIECES_UNDER_WAY):
            self._scope.start(self._send, "upload")
        size = crc = 0
        while True:
            data, head = head[:piece_bytes], head[piece_bytes:]
            data += await reader.read(piece_bytes - len(data))
            if not data:
                break
            piece = protocol.UPLOAD_PIECE.request(
                **self._names, offset=size, data=data, crc32c=google_crc32c.value(data)
            )
            size, crc = size + len(data), google_crc32c.extend(crc, data)
            await self._offer(piece)
        await self._offer(None)
        return protocol.UPLOAD_PUBLISH.request(
            **self._names, options=self._options, size=size, crc32c=crc
        )

    async def _offer(self, piece: Message) -> None:
        """Hands a chunk to a worker. With None, it waits for the answers to all chunks."""

        def may_go_on() -> bool:
            return self._offered is None if piece is not None else not self._unanswered

        with self._changed:
            await self._changed.wait_for(lambda: self._scope.ended or may_go_on())
            if self._scope.ended:
                raise self._error or Closed().error()
            if piece is not None:
                self._offered = piece
                self._unanswered += 1
                self._changed.notify_all()

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()

    async def _send(self) -> None:
        while True:
            with self._changed:
                await self._changed.wait_for(lambda: self._scope.ended or self._offered is not None)
                if self._scope.ended:
                    return
                piece, self._offered = self._offered, None
                self._changed.notify_all()
            try:
                await self._caller.call(
                    protocol.UPLOAD_PIECE,
                    piece,
                    self._timeout,
                    scope=self._scope,
                    attempt_timeout=self._caller.patience(self._timeout),
                )
            except Exception as error:
                self._error = self._error or error
                self._scope.end()
                return
            with self._changed:
                self._unanswered -= 1
                self._changed.notify_all()

    async def _prolong(self) -> None:
        while True:
            await self._scope.pause(self._prolong_every)
            if self._scope.ended:
                return
            await self._tell(protocol.UPLOAD_PROLONG, self._timeout, self._scope)

    async def _tell(self, method: Method, timeout: float, scope: Scope | None) -> None:
        """Makes a call whose failure the next step will show, if it matters."""
        with contextlib.suppress(RasputinError):
            await self._caller.call(method, method.request(**self._names), timeout, scope=scope)
