"""Logs the repeats and outages of one client [L-23]. It decides nothing, and is thread-safe."""

import logging
import math
import threading
import time
from collections.abc import Sequence

from rasputin._failure import Failure, Interrupted, Repeat
from rasputin.errors import Reason

# It has no NullHandler, so that a program without any set-up prints the warnings.
logger = logging.getLogger("rasputin")

_WARN_AFTER_SECONDS = 3.0
_WARN_AGAIN_SECONDS = 30.0
# A call that still fails is repeated within this time.
_CALM_SECONDS = 1.0


class Outages:
    """Knows since when calls fail, and what was said about it."""

    def __init__(self, endpoints: Sequence[str]) -> None:
        self._endpoints = ", ".join(endpoints)
        self._lock = threading.Lock()
        self._since = math.inf
        self._failed_at = -math.inf
        self._warned_at = -math.inf
        self._announced = False

    def note_failure(self, address: object, failure: Failure, since: float = math.inf) -> None:
        """Notes an attempt of a call that has been failing `since` then, whatever others did."""
        if failure.verdict.repeat is Repeat.NO or isinstance(failure, Interrupted):
            return
        cause = f"{(failure.reason or failure.code).name}: {failure.message}"
        logger.debug("an attempt at %s has failed, and may be repeated: %s", address, cause)
        if failure.reason is Reason.CONFLICT:
            self.note_success(repeated=False)
            return
        now = time.monotonic()
        with self._lock:
            if self._since > now or now - self._failed_at > _WARN_AGAIN_SECONDS:
                self._since = now
            self._failed_at = now
            seconds = now - min(self._since, since)
            # Calls that fail between the answers to others do not make a new outage.
            is_new = not self._announced and now - self._since >= _WARN_AFTER_SECONDS
            is_said = not is_new and now - self._warned_at < _WARN_AGAIN_SECONDS
            if seconds < _WARN_AFTER_SECONDS or is_said:
                return
            self._warned_at, self._announced = now, True
        logger.warning(
            "calls to Rasputin at %s have failed for %.0f s, so check the endpoints and the "
            "nodes; the last cause: %s",
            self._endpoints,
            seconds,
            cause,
        )

    def note_success(self, *, repeated: bool) -> None:
        """Notes an answer. That of a first attempt says little while other calls still fail."""
        self._since = math.inf
        if not self._announced:
            return
        if repeated or time.monotonic() - self._failed_at > _CALM_SECONDS:
            with self._lock:
                announced, self._announced = self._announced, False
            if announced:
                logger.info("calls to Rasputin at %s succeed again", self._endpoints)
