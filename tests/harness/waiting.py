"""Waits for a condition, so that no test depends on the machine's speed."""

import time
from typing import Callable, Optional, TypeVar, Union

PATIENCE_SECONDS = 120

_Result = TypeVar("_Result")


def until(condition: Callable[[], Optional[_Result]],
          what: Union[str, Callable[[], str]] = "a condition",
          seconds: float = PATIENCE_SECONDS) -> _Result:
    """Returns the first true result of `condition`, or raises an AssertionError that says `what`.

    The pauses grow with the wait, because many conditions start a process each time.
    """
    begun = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - begun
        assert waited < seconds, f"waited in vain for {what() if callable(what) else what}"
        time.sleep(min(0.005 + waited / 10, 0.25))
    return result
