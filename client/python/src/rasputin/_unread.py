"""The errors of a pipeline that the program has not read [L-39]. It is not thread-safe."""

import copy
import sys
from collections.abc import Callable
from typing import Any

from rasputin.errors import OutcomeUnknownError, RasputinError

_SWEEP_COUNT_MIN = 1024


def _telling(errors: list[Exception]) -> Exception:
    """Returns the first error. A refusal must not hide that a write may have been executed."""
    return next((one for one in errors if isinstance(one, OutcomeUnknownError)), errors[0])


class UnreadErrors:
    """The failed futures. Of those that the program has dropped, it keeps at most two."""

    def __init__(self, is_unread: Callable[[Any], bool]) -> None:
        self._is_unread = is_unread
        self._futures: list[Any] = []
        self._forgotten = 0
        self._sweep_at = _SWEEP_COUNT_MIN

    def add(self, future: Any) -> None:
        """Notes a future that has got an error."""
        self._futures.append(future)
        if len(self._futures) >= self._sweep_at:
            self._sweep()

    def take(self) -> Exception | None:
        """Returns one error that stands for all unread ones, and forgets them."""
        futures, self._futures = self._futures, []
        forgotten, self._forgotten = self._forgotten, 0
        errors = [one.exception() for one in futures if self._is_unread(one)]
        if not errors:
            return None
        error, further = _telling(errors), forgotten + len(errors) - 1
        if further and isinstance(error, RasputinError):
            error = copy.copy(error)
            error.message += f" ({further} further operations of the pipeline have failed)"
            error.args = (error.message,)
        return error

    def _sweep(self) -> None:
        futures = [one for one in self._futures if self._is_unread(one)]
        # Only the list refers to this object, as it does to a future that the program has dropped.
        futures.append(object())
        self._futures = []
        *references, alone = map(sys.getrefcount, futures)
        kinds: set[bool] = set()
        for future, count in zip(futures, references, strict=False):
            if count <= alone:
                # Both runtimes keep the error here, and asking for it would count as reading it.
                is_unknown = isinstance(future._exception, OutcomeUnknownError)
                if is_unknown in kinds:
                    future.exception()
                    self._forgotten += 1
                    continue
                kinds.add(is_unknown)
            self._futures.append(future)
        self._sweep_at = max(2 * len(self._futures), _SWEEP_COUNT_MIN)
