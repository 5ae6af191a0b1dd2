# Generated from aio/_bookmark.py by client/python/generate.sh. Do not edit.
"""Takes a source or a sink back to where a failed transfer has found it [L-27]."""

import contextlib
import io
import os
from collections.abc import Iterator
from typing import Any, Self

from rasputin import _spent
from rasputin.blocking import _runtime as runtime


def _size_of(sink: Any) -> int:
    if isinstance(sink, io.BytesIO):
        with sink.getbuffer() as view:
            return view.nbytes
    sink.flush()
    return os.fstat(sink.fileno()).st_size


class Bookmark:
    """Surrounds a transfer. What cannot go back is refused by later transfers.

    Attributes:
        moved: The end of the block must go back. A transfer that has succeeded clears this.
        seeks: The stream has told its position, and claims that it can seek.
    """

    def __init__(self, stream: Any) -> None:
        self.moved = self.seeks = False
        self._stream = stream
        self._start: object = None
        # A sink had this size, and was offered this many bytes since.
        self._size: int | None = None
        self._offered = 0

    def __enter__(self) -> Self:
        stream = self._stream
        if hasattr(stream, "tell"):
            # Whatever a stream raises here says that it cannot seek.
            with contextlib.suppress(Exception):
                self._start = runtime.use_file(stream.tell)
                self.seeks = not hasattr(stream, "seekable") or runtime.use_file(stream.seekable)
        # The program may have found its own way back to the beginning.
        if self._start != 0:
            _spent.check(stream)
        return self

    def is_at_beginning(self) -> bool:
        """Tells whether the stream can seek, and the transfer has found it at its first byte."""
        return self.seeks and self._start == 0

    def note_write(self, size: int) -> None:
        """Precedes each write to a sink."""
        is_first, self.moved = not self.moved, True
        self._offered += size
        # Others may write to the same file, so nothing here moves it.
        if self.seeks and is_first:
            with contextlib.suppress(Exception):
                self._start = runtime.use_file(self._stream.tell, patient=True)
                self._size = runtime.use_file(_size_of, self._stream, patient=True)

    def __exit__(self, *_: object) -> None:
        stream, is_back = self._stream, False
        # Each use of a list or the like begins anew.
        has_place = hasattr(stream, "read") or isinstance(stream, Iterator | Iterator)
        if not self.moved or not (has_place or self._offered):
            return
        try:
            with contextlib.suppress(Exception):
                is_back = self.seeks and self._go_back()
        finally:
            if not is_back:
                _spent.mark(stream)

    def _go_back(self) -> bool:
        if self._offered:
            if self._size is None or not isinstance(self._start, int):
                return False
            kept = max(self._size, self._start)
            position = runtime.use_file(self._stream.tell)
            if position > kept + self._offered:
                return False  # Another writer has written in between.
            # Bytes beyond the position are those of another writer.
            if runtime.use_file(_size_of, self._stream) == position > kept:
                runtime.use_file(self._stream.truncate, kept)
        runtime.use_file(self._stream.seek, self._start)
        return True
