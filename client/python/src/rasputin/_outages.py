"""Logs the repeats and outages of one client [L-23]. It decides nothing, and is thread-safe."""

import logging
import math
import threading
import time
from collections.abc import Sequence

from rasputin._failure import Failure, Interrupted, Repeat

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
        self._warned_at: float | None = None

    def note_failure(self, address: object, failure: Failure, since: float = math.inf) -> None:
        """Notes an attempt of a call that has been failing `since` then, whatever others did."""
        if failure.verdict.repeat is Repeat.NO or isinstance(failure, Interrupted):
            return
        cause = f"{(failure.reason or failure.code).name}: {failure.message}"
        logger.debug("an attempt at %s has failed, and may be repeated: %s", address, cause)
        now = time.monotonic()
        with self._lock:
            if self._since > now or now - self._failed_at > _WARN_AGAIN_SECONDS:
                self._since = now
            self._failed_at = now
            seconds = now - min(self._since, since)
            is_said = self._warned_at is not None and now - self._warned_at < _WARN_AGAIN_SECONDS
            if seconds < _WARN_AFTER_SECONDS or is_said:
                return
            self._warned_at = now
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
        if self._warned_at is None:
            return
        if repeated or time.monotonic() - self._failed_at > _CALM_SECONDS:
            with self._lock:
                warned_at, self._warned_at = self._warned_at, None
            if warned_at is not None:
                logger.info("calls to Rasputin at %s succeed again", self._endpoints)
