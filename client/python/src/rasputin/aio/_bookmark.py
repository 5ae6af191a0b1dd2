"""Takes a source or a sink back to where a failed transfer has found it [L-27]."""

import contextlib
import os
from collections.abc import AsyncIterator, Iterator
from typing import Any, Self

from rasputin import _spent
from rasputin.aio import _runtime as runtime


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
        # A sink had this size, and was offered so many bytes since.
        self._size: int | None = None
        self._offered = 0

    async def __aenter__(self) -> Self:
        stream = self._stream
        if hasattr(stream, "tell"):
            # Whatever a stream raises here says that it cannot seek.
            with contextlib.suppress(Exception):
                self._start = await runtime.use_file(stream.tell)
                self.seeks = not hasattr(stream, "seekable") or await runtime.use_file(
                    stream.seekable
                )
        # The program may have found its own way back to the beginning.
        if self._start != 0:
            _spent.check(stream)
        return self

    async def note_write(self, size: int) -> None:
        """Precedes each write to a sink."""
        is_first, self.moved = not self.moved, True
        self._offered += size
        if self.seeks and is_first:
            self.seeks = False
            with contextlib.suppress(Exception):
                self._size = await self._seek_end()
                await runtime.use_file(self._stream.seek, self._start, patient=True)
                self.seeks = True

    async def __aexit__(self, *_: object) -> None:
        stream, is_back = self._stream, False
        # Each use of a list or the like begins anew.
        has_place = hasattr(stream, "read") or isinstance(stream, Iterator | AsyncIterator)
        if not self.moved or not (has_place or self._offered):
            return
        try:
            with contextlib.suppress(Exception):
                is_back = self.seeks and await self._go_back()
        finally:
            if not is_back:
                _spent.mark(stream)

    async def _go_back(self) -> bool:
        if self._size is not None and isinstance(self._start, int):
            kept = max(self._size, self._start)
            position = await runtime.use_file(self._stream.tell)
            # Bytes beyond the position are those of another writer.
            if await self._seek_end() == position > kept:
                if position > kept + self._offered:
                    return False  # Another writer has appended in between.
                await runtime.use_file(self._stream.truncate, kept)
        await runtime.use_file(self._stream.seek, self._start)
        return True

    async def _seek_end(self) -> int:
        await runtime.use_file(self._stream.seek, 0, os.SEEK_END, patient=True)
        return int(await runtime.use_file(self._stream.tell))
