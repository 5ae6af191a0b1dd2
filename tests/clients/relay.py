"""A TCP port that passes bytes on to another one, unless a scenario cuts, stalls or delays them."""

import contextlib
import queue
import socket
import struct
import threading
import time

_RESET_ON_CLOSE = struct.pack("ii", 1, 0)


def _bound(host, port):
    listener = socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    listener.bind((host, port))
    return listener


def _chunks(source):
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 18):
            yield data


def _delayed(chunks, seconds):
    """Yields each chunk so long after it came, however many are on their way."""
    on_the_way = queue.SimpleQueue()

    def take():
        for data in chunks:
            on_the_way.put((time.monotonic() + seconds, data))
        on_the_way.put(None)
    threading.Thread(target=take, daemon=True).start()
    for due, data in iter(on_the_way.get, None):
        time.sleep(max(due - time.monotonic(), 0))
        yield data


class Relay:
    """Thread-safe. It begins closed."""

    def __init__(self, target_port, host="127.0.0.1", port=0, round_trip=0):
        self.target_port = target_port  # Changing it concerns only later connections.
        self._host, self._round_trip = host, round_trip
        # This socket never listens. It keeps others from taking the port while the relay is closed.
        self._reservation = _bound(host, port)
        self.port = self._reservation.getsockname()[1]
        self.address = f"{host}:{self.port}"
        self.stalled = False  # While it is set, bytes vanish and connections stay.
        self._listener = None
        self._holds = lambda source: False
        self._sockets = set()

    def open(self):
        self._listener = _bound(self._host, self.port)
        self._listener.listen(64)
        threading.Thread(target=self._accept, args=[self._listener], daemon=True).start()

    def cut(self):
        """Breaks all present connections."""
        for one in list(self._sockets):
            with contextlib.suppress(OSError):
                one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
                one.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def congested(self, later_ones):
        """Holds back the bytes of the present connections, and perhaps those of later ones."""
        present = set(self._sockets)
        self._holds = lambda source: later_ones or source in present
        try:
            yield
        finally:
            self._holds = lambda source: False

    def close(self):
        listener, self._listener = self._listener, None
        if listener is not None:
            listener.shutdown(socket.SHUT_RDWR)
        self.cut()

    def release(self):
        self.close()
        self._reservation.close()

    def _accept(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[listener.accept()[0]],
                                 daemon=True).start()

    def _serve(self, near):
        target = ("127.0.0.1", self.target_port)
        with near, contextlib.suppress(OSError), socket.create_connection(target) as far:
            self._sockets |= {near, far}
            back = threading.Thread(target=self._copy, args=[far, near], daemon=True)
            back.start()
            self._copy(near, far)
            back.join()
            self._sockets -= {near, far}

    def _copy(self, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            chunks = _chunks(source)
            for data in _delayed(chunks, self._round_trip / 2) if self._round_trip else chunks:
                while self._holds(source):
                    time.sleep(0.05)
                if not self.stalled:
                    sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
