"""Makes gRPC calls at a fixed rate, whatever the server answers. It is not thread-safe.

It writes the frames of HTTP/2 itself, because gRPC's library would cost more than the server that
it must overload. It decodes no headers, and so knows only whether a call has brought its answer.
"""

import select
import socket
import struct
import time
from typing import Callable, NamedTuple, Sequence

from tests.system.connections.frames import (
    ACK, DATA, END_HEADERS, END_STREAM, HEADERS, NEWEST_FIELD, PING, RST_STREAM, SETTINGS,
    UNCONFIRMED_GREETING, WINDOW_UPDATE, frame, header_field)

_FRAME = struct.Struct(">IBI")  # The first number has the length and the type.
_STREAMS_MAX, _STREAM_WINDOW = 3, 4
_CANCEL = struct.pack(">I", 8)
_FIRST_WINDOW = 65_535
_WINDOW = 1 << 30
_UNSENT_BYTES_MAX = 256 << 10
_TICK_SECONDS = 0.004

Step = Callable[[float], None]  # It gets the time.


class Method(NamedTuple):
    """A kind of call. Its request must fit into one frame of 16 KiB."""

    path: str
    # It gets the number of the connection, that of the call, and that of its oldest open call.
    request: Callable[[int, int, int], bytes]
    answer_bytes: int = 1  # A call has succeeded once so many bytes have come.
    endless: bool = False  # The call is cancelled then.


class Connection:
    """Makes the calls of one method. Each has a deadline, after which its answer does not count."""

    def __init__(self, address: tuple[str, int], number: int, method: Method,
                 deadline_seconds: float) -> None:
        self.started = self.succeeded = 0
        self.calls: dict[int, list[float]] = {}  # Each stream has its deadline and missing bytes.
        self.socket = socket.create_connection(address)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self._number, self._method, self._deadline_seconds = number, method, deadline_seconds
        self._streams_max = self._unconfirmed_bytes = 0
        self._window = _FIRST_WINDOW
        self._input = b""
        self._output = bytearray(
            UNCONFIRMED_GREETING +
            frame(SETTINGS, 0, 0, struct.pack(">HI", _STREAM_WINDOW, _WINDOW)) +
            frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", _WINDOW)))
        headers = {":method": "POST", ":scheme": "http", ":path": method.path,
                   ":authority": address[0], "content-type": "application/grpc", "te": "trailers",
                   "grpc-timeout": f"{deadline_seconds * 1000:.0f}m"}
        # The first call puts its headers into the table of HPACK, and the others name them there.
        self._headers = b"".join(header_field(name.encode(), value.encode())
                                 for name, value in headers.items())
        self._indexed_headers = bytes(reversed(range(NEWEST_FIELD, NEWEST_FIELD + len(headers))))

    def start(self, count: int, now: float) -> None:
        """Starts so many calls, or fewer if the server takes no more streams or bytes."""
        oldest = next(iter(self.calls), 2 * self.started + 1) // 2 + 1
        for _ in range(min(count, self._streams_max - len(self.calls))):
            if len(self._output) > _UNSENT_BYTES_MAX or self._window < 16 << 10:
                return
            stream = 2 * self.started + 1
            self.started += 1
            request = self._method.request(self._number, self.started, oldest)
            self._output += frame(HEADERS, END_HEADERS, stream, self._headers)
            self._output += frame(DATA, END_STREAM, stream,
                                  len(request).to_bytes(5, "big") + request)
            self._window -= 5 + len(request)
            self._headers = self._indexed_headers
            self.calls[stream] = [now + self._deadline_seconds, self._method.answer_bytes]

    def write(self, now: float) -> None:
        """Cancels the calls whose deadline has passed, and sends what the socket takes."""
        while self.calls and self.calls[stream := next(iter(self.calls))][0] < now:
            self._cancel(stream)
        if self._output:
            try:
                del self._output[:self.socket.send(self._output)]
            except BlockingIOError:
                pass

    def read(self) -> None:
        received = self.socket.recv(1 << 18)
        if not received:
            raise ConnectionError("the node has closed the connection; read its log")
        data, at = self._input + received, 0
        while at + _FRAME.size <= len(data):
            head, flags, stream = _FRAME.unpack_from(data, at)
            kind, end = head & 255, at + _FRAME.size + (head >> 8)
            if end > len(data):
                break
            if stream == 0:
                self._on_control(kind, flags, data[at + _FRAME.size:end])
            elif kind == DATA:
                self._on_data(stream, head >> 8)
            elif kind == RST_STREAM or kind == HEADERS and flags & END_STREAM:
                self.calls.pop(stream, None)
            at = end
        self._input = data[at:]

    def _cancel(self, stream: int) -> None:
        del self.calls[stream]
        self._output += frame(RST_STREAM, 0, stream, _CANCEL)

    def _on_data(self, stream: int, size: int) -> None:
        self._unconfirmed_bytes += size
        if self._unconfirmed_bytes > _WINDOW // 2:
            self._output += frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", self._unconfirmed_bytes))
            self._unconfirmed_bytes = 0
        call = self.calls.get(stream)
        if call is None or call[1] <= 0:
            return
        call[1] -= size
        if call[1] <= 0:
            self.succeeded += 1
            if self._method.endless:
                self._cancel(stream)

    def _on_control(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE:
            self._window += int.from_bytes(payload, "big")
        elif kind == PING and not flags & ACK:
            self._output += frame(PING, ACK, 0, payload)
        elif kind == SETTINGS and not flags & ACK:
            self._streams_max = dict(struct.iter_unpack(">HI", payload))[_STREAMS_MAX]
            self._output += frame(SETTINGS, ACK, 0, b"")


def at_rate(connections: Sequence[Connection], rate: float) -> Step:
    """Spreads calls evenly. One that its connection cannot take when it is due is left out."""
    began, due = time.monotonic(), 0

    def step(now: float) -> None:
        nonlocal due
        before, due = due, int((now - began) * rate)
        for place, connection in enumerate(connections):
            if count := (due + place) // len(connections) - (before + place) // len(connections):
                connection.start(count, now)
    return step


def in_turn(connections: Sequence[Connection], calls: int) -> Step:
    """Keeps so many calls under way on each connection."""
    def step(now: float) -> None:
        for connection in connections:
            connection.start(calls - len(connection.calls), now)
    return step


def run(connections: Sequence[Connection], seconds: float, *steps: Step) -> None:
    """Serves the connections for a time. Each step is called every few milliseconds."""
    by_socket = {connection.socket.fileno(): connection for connection in connections}
    poll = select.poll()
    for descriptor in by_socket:
        poll.register(descriptor, select.POLLIN)
    end = time.monotonic() + seconds
    while (now := time.monotonic()) < end:
        for descriptor, _ in poll.poll(0):
            by_socket[descriptor].read()
        for step in steps:
            step(now)
        for connection in connections:
            connection.write(now)
        time.sleep(max(0, now + _TICK_SECONDS - time.monotonic()))
