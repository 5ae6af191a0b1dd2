"""Carries clients across forks [L-4].

A child cannot use the threads and sockets of gRPC that it inherits, and gRPC's own support for
forks hangs while other threads make calls. But gRPC shuts down with its last channel. So all
blocking connections are closed before a fork, and both processes open new ones. The parent repeats
the calls that this interrupts, with their request ids.

grpc.aio keeps gRPC running even after its last channel, so a child of its user must not call.

A program such as uWSGI forks from C, and runs no hooks. Its child learns of the fork in `notice`,
and can call unless it has inherited an open connection.
"""

import contextlib
import gc
import mmap
import os
import sys
import threading
import time
import weakref
from collections.abc import Iterator, Sequence
from typing import Any, Protocol

import grpc

from rasputin.errors import FailedPreconditionError

# Single calls get this long to end by themselves.
_GRACE_SECONDS = 0.05
# gRPC may finish its shutdown in a thread of its own, and offers no way to wait for that.
_SHUTDOWN_SECONDS = 0.02
_MADV_WIPEONFORK = 18
# gRPC's core reads these settings when it starts. If its shutdown is late, only the core can start
# its threads again in the child; the newest versions do that by default.
_SETTINGS = {"GRPC_ENABLE_FORK_SUPPORT": "1"}
if tuple(map(int, vars(grpc)["__version__"].split(".")[:2])) < (1, 58):
    # Old versions keep their epoll set, so both processes would get each other's events.
    _SETTINGS["GRPC_POLL_STRATEGY"] = "poll"


class _Connection(Protocol):
    def has_calls(self) -> bool: ...
    def close(self) -> None: ...


class _Client(Protocol):
    def start_afresh(self) -> None: ...


class _PidMark:
    """Stands in for a page that the kernel wipes."""

    _pid = 0

    def __getitem__(self, _: int) -> int:
        return self._pid == os.getpid()

    def __setitem__(self, _: int, value: int) -> None:
        self._pid = os.getpid() if value else 0


def _new_mark() -> mmap.mmap | _PidMark:
    """A page needs no system call, and also tells a child that has its parent's pid."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
            page.madvise(_MADV_WIPEONFORK)
            return page
    return _PidMark()


# Its first byte is 0 in a child that has not noticed its fork.
mark = _new_mark()
mark[0] = 1
# Each process has a lock of its own here, which no thread of its parent can have held.
_noticing: dict[int, Any] = {}
_is_noticing = False
# Whoever opens or closes a blocking channel holds this lock, and so does the thread that forks.
lock = threading.RLock()
connections: weakref.WeakSet[_Connection] = weakref.WeakSet()
clients: weakref.WeakSet[_Client] = weakref.WeakSet()
# A child keeps these for ever, because their finalizers would call into its parent's gRPC.
heirlooms: list[object] = []
asyncio_was_used = False
# This says why the process cannot use gRPC.
_spoiled = ""
_started = False
_forking = False
closed_at = 0.0


def check_usable() -> None:
    """Fails if this process has inherited a gRPC that it cannot use."""
    if _spoiled:
        raise FailedPreconditionError(_spoiled)


def notice() -> None:
    """Lets all clients start afresh if this process is a child that has not done that yet."""
    global _is_noticing
    if mark[0]:
        return
    with _noticing.setdefault(os.getpid(), threading.RLock()):
        if mark[0] or _is_noticing:
            return
        try:
            _is_noticing = True
            _start_afresh()
            mark[0] = 1
        finally:
            _is_noticing = False


def _start_afresh() -> None:
    global lock, _forking, _spoiled
    # The hook before a fork leaves no connection, and the lock with this thread.
    if connections or not lock.acquire(blocking=False):
        _spoiled = (
            "this process was forked without Python's hooks while a client had a connection, which "
            "gRPC does not survive; close each client that is used before the fork, or give uWSGI "
            "the option --lazy-apps"
        )
    elif asyncio_was_used:
        _spoiled = (
            "this process was forked after a call of rasputin.aio, which gRPC does not survive; "
            "fork before the first such call, or use the start method 'spawn'"
        )
    lock, _forking = threading.RLock(), False
    heirlooms.extend(connections)
    connections.clear()
    if _spoiled:
        # Collecting the last call of gRPC would wait for a thread that only the parent has.
        gc.freeze()
    for client in list(clients):
        client.start_afresh()


@contextlib.contextmanager
def opening() -> Iterator[None]:
    """Surrounds the opening of a blocking channel. The first one prepares gRPC for forks."""
    global _started
    with lock:
        if _started or not hasattr(os, "register_at_fork"):
            yield
            return
        names = _SETTINGS.keys() - os.environ.keys()
        os.environ.update({name: _SETTINGS[name] for name in names})
        try:
            yield
        finally:
            for name in names:
                del os.environ[name]
        # The hook that is registered last runs first, and this one must precede those of gRPC.
        # A fork that already waits for the lock misses it, so it is also registered at import.
        os.register_at_fork(before=_before)
        _started = True


def await_calls(open_ones: Sequence[_Connection], seconds: float) -> None:
    """Waits at most so long until no thread is inside a single call."""
    end = time.monotonic() + seconds
    while any(connection.has_calls() for connection in open_ones) and time.monotonic() < end:
        time.sleep(0.001)


def _before() -> None:
    """Takes the lock once for each fork, although it may run twice."""
    global _forking
    notice()
    lock.acquire()
    if _forking:
        lock.release()
        return
    _forking = True
    open_ones = list(connections)
    await_calls(open_ones, _GRACE_SECONDS)
    for connection in open_ones:
        connection.close()
    time.sleep(max(0.0, closed_at + _SHUTDOWN_SECONDS - time.monotonic()))


def _after() -> None:
    global _forking
    _forking = False
    lock.release()


def _in_child() -> None:
    mark[0] = 0
    notice()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_parent=_after, after_in_child=_in_child)
