"""Gives producers, pipelines and recorders their time at the end of a program [L-28].

It waits only for blocking ones. No loop runs at the exit, so those of asyncio take their time when
their workers are cancelled, and only report here.
"""

import atexit
import contextlib
import threading
import time
from collections.abc import Callable

from rasputin import _forks
from rasputin._outages import logger

SECONDS = 5.0

# This sends what waits, and waits at most this many seconds for the answers.
Finish = Callable[[float], None]
# This says what is unconfirmed. It learns whether no later run follows.
Report = Callable[[bool], None]

_buffers: dict[Report, Finish | None] = {}
_seconds_left = SECONDS
_last_run = 0.0


def add(report: Report, finish: Finish | None) -> None:
    """Runs both functions when the process ends in an orderly way, perhaps twice."""
    _buffers[report] = finish


def forget(report: Report) -> None:
    """Takes back an `add`."""
    _buffers.pop(report, None)


def warn(count: int, what: str) -> None:
    """Says what an ending leaves behind."""
    logger.warning(
        "a Rasputin %s ends with %d %s unconfirmed; close it first, which waits for them",
        what,
        count,
        "records" if what == "producer" else "operations",
    )


def _run(last: bool) -> None:
    global _seconds_left, _last_run
    _forks.notice()
    # Threads that have gone on since the first run earn its time back.
    now = time.monotonic()
    deadline = now + min(_seconds_left + now - _last_run, SECONDS)
    buffers = _buffers.copy()
    try:
        # All begin to send before the first one is awaited.
        for end in (now, deadline):
            for finish in filter(None, buffers.values()):
                finish(max(end - time.monotonic(), 0))
    finally:
        _last_run = time.monotonic()
        _seconds_left = max(deadline - _last_run, 0)
        goes_on = sum(not thread.daemon for thread in threading.enumerate()) > 1
        for report, waited in buffers.items():
            if last or (waited and not goes_on):
                report(last)


atexit.register(_run, True)
# This hook of concurrent.futures runs when the main thread ends. Python 3.12 can still start
# threads then, and a child of multiprocessing may end without the actions of atexit.
with contextlib.suppress(KeyError, RuntimeError):
    vars(threading)["_register_atexit"](_run, False)
