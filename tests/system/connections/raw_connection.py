"""A client that writes HTTP/2 frame by frame, so that a test can send what no library would.

It blocks, reads only while it waits for something, and opens no window by itself. nghttp2 decodes
the headers of the answers. It is not thread-safe.
"""

import collections
import ctypes
import dataclasses
import socket
import ssl
import struct
import typing

from tests.system.connections import frames

PATIENCE_SECONDS = 60
_FRAME_BYTES = 16384
_INITIAL_WINDOW_SIZE = 4
_INFLATE_FINAL, _INFLATE_EMIT = 1, 2
_NGHTTP2 = ctypes.CDLL("libnghttp2.so.14")

Headers = list[tuple[bytes, bytes]]


class _Field(ctypes.Structure):
    _fields_ = [("name", ctypes.c_char_p), ("value", ctypes.c_char_p),
                ("rest", ctypes.c_size_t * 3)]


@dataclasses.dataclass
class Stream:
    """What the server has sent. The headers include the trailers."""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    data: bytes = b""
    reset: typing.Optional[int] = None
    ended: bool = False

    def status(self) -> typing.Optional[str]:
        return self.headers.get("grpc-status")


def request_headers(path: bytes, *more: tuple[bytes, bytes]) -> Headers:
    return [(b":method", b"POST"), (b":scheme", b"http"), (b":path", path),
            (b"content-type", b"application/grpc"), *more]


def message(body: bytes, compressed: bool = False) -> bytes:
    return struct.pack(">?I", compressed, len(body)) + body


def header_frames(stream: int, headers: Headers, flags: int = 0) -> bytes:
    block = b"".join(frames.header_field(name, value) for name, value in headers)
    starts = range(0, len(block), _FRAME_BYTES)
    return b"".join(
        frames.frame(frames.CONTINUATION if at else frames.HEADERS,
                     (0 if at else flags) | (frames.END_HEADERS if at == starts[-1] else 0),
                     stream, block[at:at + _FRAME_BYTES]) for at in starts)


class RawConnection:
    """With the file of an `authority`, it uses TLS and shows no certificate."""

    def __init__(self, endpoint: str, authority: str = "", window: int = 65535):
        host, port = endpoint.split(":")
        self._socket = socket.create_connection((host, int(port)), PATIENCE_SECONDS)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if authority:
            context = ssl.create_default_context(cafile=authority)
            self._socket = context.wrap_socket(self._socket, server_hostname=host)
        self._reader = self._socket.makefile("rb")
        self._inflater = ctypes.c_void_p()
        _NGHTTP2.nghttp2_hd_inflate_new(ctypes.byref(self._inflater))
        self._next_stream = 1
        self._pings_answered = 0
        self.streams: dict[int, Stream] = collections.defaultdict(Stream)
        self.goaways: list[tuple[int, bytes]] = []  # Each has the error code and the text.
        self.send(frames.GREETING + frames.frame(
            frames.SETTINGS, payload=struct.pack(">HI", _INITIAL_WINDOW_SIZE, window)))

    def close(self) -> None:
        self._reader.close()
        self._socket.close()
        _NGHTTP2.nghttp2_hd_inflate_del(self._inflater)

    def send(self, data: bytes) -> None:
        self._socket.sendall(data)

    def open(self, headers: Headers) -> int:
        stream, self._next_stream = self._next_stream, self._next_stream + 2
        self.send(header_frames(stream, headers))
        return stream

    def data(self, stream: int, data: bytes, end: bool = True) -> None:
        self.send(frames.frame(frames.DATA, frames.END_STREAM if end else 0, stream, data))

    def call(self, headers: Headers, data: bytes) -> Stream:
        stream = self.open(headers)
        self.data(stream, data)
        return self.await_end(stream)

    def await_end(self, number: int) -> Stream:
        stream = self.streams[number]
        self.read_until(lambda: stream.ended or stream.reset is not None)
        return stream

    def ping(self) -> bool:
        """Returns whether the server answers. It has then read all that was sent before."""
        before = self._pings_answered
        self.send(frames.frame(frames.PING, payload=bytes(8)))
        return self.read_until(lambda: self._pings_answered > before)

    def read_until(self, condition: typing.Callable[[], object]) -> bool:
        """Returns False if the connection ends first."""
        while not condition():
            header = self._reader.read(9)
            if len(header) < 9:
                return False
            size_and_kind, flags, number = struct.unpack(">IBI", header)
            self._take(size_and_kind & 0xff, flags, self.streams[number],
                       self._reader.read(size_and_kind >> 8))
        return True

    def _take(self, kind: int, flags: int, stream: Stream, payload: bytes) -> None:
        if kind == frames.DATA:
            stream.data += payload
        elif kind == frames.HEADERS:
            stream.headers.update(self._inflate(payload))
            stream.ended = bool(flags & frames.END_STREAM)
        elif kind == frames.RST_STREAM:
            stream.reset = int.from_bytes(payload, "big")
        elif kind == frames.GOAWAY:
            self.goaways.append((int.from_bytes(payload[4:8], "big"), payload[8:]))
        elif kind == frames.PING and flags & frames.ACK:
            self._pings_answered += 1

    def _inflate(self, block: bytes) -> typing.Iterator[tuple[str, str]]:
        field, flags = _Field(), ctypes.c_int()
        while not flags.value & _INFLATE_FINAL:
            used = _NGHTTP2.nghttp2_hd_inflate_hd2(
                self._inflater, ctypes.byref(field), ctypes.byref(flags), block,
                ctypes.c_size_t(len(block)), 1)
            assert used >= 0, "the server's headers cannot be decoded"
            block = block[used:]
            if flags.value & _INFLATE_EMIT:
                yield field.name.decode(), field.value.decode()
        _NGHTTP2.nghttp2_hd_inflate_end_headers(self._inflater)
