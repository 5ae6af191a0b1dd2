"""Keeps clients at work while a test looks at the cluster."""

import concurrent.futures
import contextlib
import threading
from typing import Callable, Iterator


@contextlib.contextmanager
def repeating(*actions: Callable[[], object]) -> Iterator[None]:
    """Repeats each action in a thread of its own, with pauses. Their exceptions come at the end."""
    over = threading.Event()

    def repeat(action: Callable[[], object]) -> None:
        action()
        while not over.wait(0.5):
            action()
    with concurrent.futures.ThreadPoolExecutor(len(actions)) as threads:
        runs = [threads.submit(repeat, action) for action in actions]
        try:
            yield
        finally:
            over.set()
            for run in runs:
                run.result()
