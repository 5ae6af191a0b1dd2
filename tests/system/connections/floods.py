"""The floods of flood_table.py, and the limit that each must meet.

Every function that takes an Order runs in a worker process, and connects only to 127.0.0.1.
"""

import concurrent.futures
import contextlib
import dataclasses
import functools
import select
import socket
import ssl
import struct
import time
import typing

import frames
from frames import GREETING, MEBIBYTE, frame

PATIENCE_SECONDS = 60
WORKERS = 4
GET = b"/rasputin.kv.v1.KvService/Get"
PROBE = b"/rasputin.peer.v1.PeerService/Probe"
# Thousands of admitted gets overload their range, so they get a collection of their own.
LARGE_COLLECTION = "unread"
LARGE_KEY = frames.proto_field(1, LARGE_COLLECTION.encode()) + frames.proto_field(2, b"large")


@dataclasses.dataclass
class Order:
    """One worker's part of a flood."""
    worker: int
    port: int
    path: bytes  # The port knows this method.
    tls: bool
    certs_dir: typing.Optional[str]  # The connections show this folder's certificate.
    connections: int
    seconds: float
    awaits_an_end: bool  # Connections are held until the server has ended one, however slow it is.


@functools.cache
def _context(certs_dir):
    """The server is the test's own, so the time for verifying it is saved."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    context.set_ecdh_curve("prime256v1")  # The default of the system may cost a second hello.
    if certs_dir:
        context.load_cert_chain(certs_dir + "/tls.crt", certs_dir + "/tls.key")
    return context


def _connect(order, handshake=True):
    """Each worker has its own address, since one address gets only half of a port's places."""
    connection = socket.socket()
    connection.settimeout(PATIENCE_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    # Closing with a reset leaves no port in TIME_WAIT, where other tests would miss it.
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.setsockopt(socket.IPPROTO_IP, socket.IP_BIND_ADDRESS_NO_PORT, 1)
    connection.bind((f"127.0.1.{order.worker + 1}", 0))
    connection.connect(("127.0.0.1", order.port))
    if order.tls and handshake:
        return _context(order.certs_dir).wrap_socket(connection)
    return connection


def _client_hello():
    output = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        _context(None).wrap_bio(ssl.MemoryBIO(), output).do_handshake()
    return output.read()


def _ended_by_server():
    return contextlib.suppress(ConnectionError, ssl.SSLError)


def _hold(order, first, trickle=b"", handshake=False):
    """Opens all connections with `first`, and then sends each a byte of `trickle` a second."""
    with contextlib.ExitStack() as stack:
        held = []
        for _ in range(order.connections):
            with _ended_by_server():
                held.append(stack.enter_context(_connect(order, handshake)))
                held[-1].sendall(first)
        end = time.monotonic() + order.seconds
        while (left := end - time.monotonic()) > 0:
            for connection in held if trickle else []:
                with _ended_by_server():
                    connection.send(trickle[:1])
            trickle = trickle[1:]
            time.sleep(min(1, left))
        if order.awaits_an_end:
            ends = select.poll()
            for connection in held:
                ends.register(connection, select.POLLRDHUP)
            ends.poll(PATIENCE_SECONDS * 1000)
    return len(held)


def _repeat(order, script, answers=0, deaf=False):
    """Sends `script` on one connection after another, in several threads. Returns their number.

    A connection lasts until it has got `answers`, or else until the server has read or ended it.
    """
    end = time.monotonic() + order.seconds

    def play():
        with _ended_by_server(), _connect(order) as connection:
            connection.sendall(script)
            if answers:
                frames.read_answers(connection, answers)
                return
            if deaf:
                time.sleep(order.seconds)
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_WR)
            while connection.recv(65536):
                pass

    def loop(_):
        count = 0
        while count == 0 or time.monotonic() < end:
            play()
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor(order.connections) as threads:
        return sum(threads.map(loop, range(order.connections)))


def _streams(count):
    return range(1, 2 * count, 2)


def _repeat_frame(order, one):
    """Begins with a call, so that a port without TLS has admitted the connection."""
    return _repeat(order, GREETING + frames.headers(1, order.path) + one * 10000)


def silence(order):
    return _hold(order, b"")


def slow_handshakes(order):
    """With TLS, half of the workers stall within their hello, and the others after it."""
    if not order.tls:
        return _hold(order, GREETING[:10], GREETING[10:])
    opening = _client_hello() + b"\x17\x03\x03\x3f\xff" + bytes(100)
    cut = 50 if order.worker % 2 else -100
    return _hold(order, opening[:cut], opening[cut:])


def unfinished_headers(order):
    """Fills the memory for strangers. With TLS each counts more, so fewer are needed."""
    if order.tls:
        order.connections = order.connections * 2 // 3
    block = frames.header_field(b"n" * 64000, b"v" * 64000)
    return _hold(order, GREETING + frame(frames.HEADERS, 0, 1, block[:-1]), handshake=True)


@functools.cache
def _reset_calls(path):
    return b"".join(frames.headers(stream, path) + frame(frames.RST_STREAM, 0, stream, b"\0\0\0\10")
                    for stream in _streams(60000))


def rapid_resets(order):
    return _repeat(order, GREETING + _reset_calls(order.path))


def pings(order):
    return _repeat_frame(order, frame(frames.PING, payload=bytes(8)))


def settings(order):
    return _repeat_frame(order, frame(frames.SETTINGS, payload=struct.pack(">HI", 4, 70000)))


def idle_frames(order):
    return _repeat_frame(order, [frame(frames.DATA, 0, 1), frame(frames.PRIORITY, 0, 3, bytes(5)),
                                 frame(frames.WINDOW_UPDATE, payload=b"\0\0\0\1"),
                                 frame(0x7f)][order.worker])


def endless_headers(order):
    """Half of the workers send empty continuations."""
    block = frames.header_field(b"n", b"v" * 20000) if order.worker % 2 else b""
    more = frame(frames.CONTINUATION, 0, 1, block)
    return _repeat(order, GREETING + frame(frames.HEADERS, 0, 1) + more * (200000 // len(more)))


def hpack_bombs(order):
    block = frames.header_field(b"n", b"v" * 4000) + bytes([frames.NEWEST_FIELD]) * 100000
    return _repeat(order, GREETING + frame(frames.HEADERS, frames.END_HEADERS, 1, block))


def early_calls(order):
    calls = b"".join(frames.headers(stream, order.path) for stream in _streams(20000))
    return _repeat(order, frames.UNCONFIRMED_GREETING + calls)


def refused_calls(order):
    calls = b"".join(frames.call(stream, b"/none", b"") for stream in _streams(1000))
    return _repeat(order, GREETING + calls)


def unread_answers(order):
    calls = b"".join(frames.call(stream, GET, LARGE_KEY) for stream in _streams(1000))
    return _repeat(order, GREETING + calls, deaf=True)


def large_messages(order):
    return _repeat(order, GREETING + frames.call(1, order.path, bytes(16 * MEBIBYTE)), answers=1)


def zeros(order):
    script = frames.call(1, order.path, frames.packed_zeros(800), compressed=True)
    return _repeat(order, GREETING + script, answers=1)


def newcomers(order):
    """Connects at an even pace, with a full handshake and one get. Returns how many were served."""
    script = GREETING + frames.call(1, GET, frames.proto_field(2, b"newcomer"))
    began = time.monotonic()

    def come(number):
        due = began + (number + order.worker / WORKERS) * order.seconds / order.connections
        time.sleep(max(0, due - time.monotonic()))
        with _ended_by_server(), _connect(order) as connection:
            connection.sendall(script)
            return frames.read_answers(connection, 1)
        return False

    # Many are under way at a time, so that the latency of one does not set the pace.
    with concurrent.futures.ThreadPoolExecutor(16) as threads:
        return sum(threads.map(come, range(order.connections)))


@dataclasses.dataclass
class Flood:
    """One row of the table, for each port and transport."""
    name: str
    send: typing.Callable[[Order], int]
    reactions: str  # The node's metrics must show one of these, or the flood has missed its aim.
    connections: int = 16  # So many are open at a time.
    seconds: float = 1
    as_root: bool = False  # With TLS, it also runs with root's certificate.
    needs_http2: bool = True  # With TLS, nobody gets that far on the peer port.
    at_peers: bool = True
    one_message: bool = False  # The memory must stay within the limit for one message.


# The floods that take most memory come last, because a process keeps what it has once used.
FLOODS = [
    Flood("800 MiB of zeros", zeros, "RESOURCE_EXHAUSTED UNAUTHENTICATED", connections=1,
          seconds=0, as_root=True, at_peers=False, one_message=True),
    Flood("800 MiB of zeros, 32 at once", zeros, "RESOURCE_EXHAUSTED UNAUTHENTICATED",
          connections=32, as_root=True),
    Flood("rapid resets", rapid_resets, "too_many_resets wasted_calls too_many_refusals",
          connections=4, as_root=True),
    Flood("pings", pings, "too_many_pings"),
    Flood("SETTINGS", settings, "too_many_frames"),
    Flood("empty, PRIORITY, WINDOW_UPDATE, unknown", idle_frames, "too_many_frames"),
    Flood("endless headers", endless_headers, "headers_too_large"),
    Flood("HPACK bombs", hpack_bombs, "headers_too_large"),
    Flood("calls before settings are confirmed", early_calls,
          "too_many_refusals wasted_calls too_many_frames"),
    Flood("refused calls", refused_calls, "too_many_refusals"),
    Flood("16 MiB without credentials", large_messages, "UNAUTHENTICATED INVALID_ARGUMENT",
          connections=4),
    Flood("answers never read", unread_answers, "", connections=4, as_root=True, at_peers=False),
    Flood("slow handshakes", slow_handshakes, "no_room silence handshake", connections=2000,
          seconds=5.5, needs_http2=False),
    Flood("silent connections", silence, "no_room silence handshake", connections=20000,
          needs_http2=False),
    Flood("unfinished headers", unfinished_headers, "stranger_memory no_room", connections=3600),
]
