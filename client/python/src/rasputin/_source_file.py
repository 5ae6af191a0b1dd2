"""Notices that a file changes while it is put."""

import io
import os
import stat
import zlib
from typing import Any

from rasputin.errors import FailedPreconditionError

_CHUNK_BYTES = 1 << 20


def is_device(source: Any) -> bool:
    """Tells whether a source is such as /dev/null, which can seek but is no empty file."""
    try:
        return stat.S_ISCHR(os.fstat(source.fileno()).st_mode)
    except (AttributeError, OSError, TypeError, ValueError):
        return False


class SourceFile:
    """Reads a file up to its initial length, and fails at the end if those bytes have changed."""

    def __init__(self, file: io.FileIO | io.BufferedReader | io.BufferedRandom) -> None:
        file.flush()
        self._file = file
        self._first = self._state()
        self._start = file.tell()
        self.size = self._left = max(self._first[0] - self._start, 0)
        self._crc = 0

    @classmethod
    def of(cls, source: object) -> "SourceFile | None":
        """Returns None unless the source gives the bytes of a regular file as they are."""
        is_wrapped = type(source).__module__ == "tempfile"
        file: Any = getattr(source, "file", None) if is_wrapped else source
        # A subclass may give other bytes.
        raw = file.raw if type(file) in (io.BufferedReader, io.BufferedRandom) else file
        if type(raw) is not io.FileIO:
            return None
        return cls(file) if stat.S_ISREG(os.fstat(file.fileno()).st_mode) else None

    def read(self, size: int) -> bytes:
        """Returns up to this many bytes."""
        if not self.size:  # The files of /proc have content but no size.
            return self._file.read(size)
        data = self._file.read(min(size, self._left))
        self._left -= len(data)
        self._crc = zlib.crc32(data, self._crc)
        if not data and self._state() != self._first and not self._has_only_grown():
            raise FailedPreconditionError(
                "the file has changed while it was read, and nothing was stored; put it again "
                "when its writer has finished, or put a copy"
            )
        return data

    def _has_only_grown(self) -> bool:
        """Reads the file again, since a longer one may have been written anew."""
        self._file.seek(0, os.SEEK_END)  # This drops what is buffered.
        self._file.seek(self._start)
        crc, left = 0, self.size
        while data := self._file.read(min(_CHUNK_BYTES, left)):
            crc, left = zlib.crc32(data, crc), left - len(data)
        return crc == self._crc and self._state()[0] > self._first[0]

    def _state(self) -> tuple[int, int]:
        now = os.fstat(self._file.fileno())
        return now.st_size, now.st_mtime_ns
