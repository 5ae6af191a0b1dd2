"""Measures the wall and processor time of steps that run side by side, each in its thread."""

import contextlib
import os
import threading
import time


class _Account(threading.local):
    seconds = 0.0


_ACCOUNT = _Account()


def charge(seconds):
    """Adds the processor time of an ended process to the step of the calling thread."""
    _ACCOUNT.seconds += seconds


def of_thread():
    return _ACCOUNT.seconds + time.thread_time()


def of_process():
    """Returns the processor time of this process and of all that it has waited for."""
    return sum(os.times()[:4])


class Costs:
    """Thread-safe."""

    def __init__(self):
        self._began, self._rows = time.monotonic(), []

    @contextlib.contextmanager
    def step(self, name, clock=of_thread):
        """A step that runs alone may use the clock `of_process`, which also counts its servers."""
        began, used = time.monotonic(), clock()
        yield
        self._rows.append((name, time.monotonic() - began, clock() - used))

    def table(self):
        """The servers count only after they have ended."""
        total = of_process()
        rest = total - sum(used for _, _, used in self._rows)
        return "\n".join([
            "wall s  processor s  step",
            *(f"{wall:6.0f} {used:12.1f}  {name}" for name, wall, used in sorted(self._rows)),
            f"{'':6} {rest:12.1f}  the other servers, and the suite itself",
            f"{time.monotonic() - self._began:6.0f} {total:12.1f}  in all"])
