# Generated from aio/recorder.py by client/python/generate.sh. Do not edit.
"""Counts values in memory, and sends one cell for each series and interval [L-26]."""

import contextlib
import math
import time
from collections.abc import Mapping
from typing import Self

from rasputin import _exit, _failure, _forks
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin._tally import Series, Tally
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._scope import Scope
from rasputin.errors import (
    ClosedError,
    FailedPreconditionError,
    OutcomeUnknownError,
    RasputinError,
)

# A range knows a request id for ten minutes.
_REQUEST_SECONDS = 540.0
_WARNING_SECONDS = 60.0


@checked
class Recorder:
    """Counts values in memory, and sends them in the background.

    While the cluster cannot be reached, the cells wait in bounded memory, and none counts twice.
    The end of a `with` block, of the client or of the program sends the last values. The child of
    a fork goes on with the same recorder and series, but without its parent's values.
    """

    def __init__(
        self, caller: Caller, collection: str, interval_ms: int, bytes_max: int, series_max: int
    ) -> None:
        _forks.notice()
        self._caller = caller
        self._collection = collection
        self._tally = Tally(interval_ms, bytes_max, series_max, self._start)
        self._scope: Scope | None = None
        self._sender: runtime.Worker | None = None
        # This says why the first cells had to be sent anew.
        self._stall: Exception | None = None
        self._changed = runtime.Condition()
        self._warned_of, self._warned_at = 0, -math.inf
        with _forks.lock:
            _forks.clients.add(self._tally)
        caller.producers.add(self._finish)
        # Other threads cannot start a task, and they may be the only ones that add values.
        if runtime.in_event_loop():
            self._start()

    @property
    def lost(self) -> int:
        """This many values were refused, dropped, or given up with an unknown outcome."""
        return self._tally.lost

    def series(self, metric: str, labels: Mapping[str, str] | None = None) -> Series:
        """Returns a series, without a call.

        Keeping the result saves this lookup. It stays valid although the recorder forgets idle
        series.
        """
        return self._tally.series(metric, labels or {})

    def flush(self, *, timeout: Duration | None = None) -> None:
        """Sends all values so far.

        If some still wait at the timeout, they go on, and it raises `OutcomeUnknownError`. Any
        other error says why values were lost since the last such report.
        """
        if not self._send_all(self._caller.seconds(timeout)):
            cause = f"; the last cause: {self._stall}" if self._stall else ""
            raise OutcomeUnknownError(
                f"values of the recorder still wait for the cluster: check that it serves{cause}"
            )
        if (loss := self._tally.take_cause()) is not None:
            raise loss

    def close(self, *, timeout: Duration | None = None) -> None:
        """Flushes, and gives up the values that still wait. Later values are lost."""
        self._tally.closed = True
        try:
            self.flush(timeout=timeout)
        except runtime.ENDINGS as error:
            if self._scope is not None and (seconds := self._scope.patience(type(error))):
                self._finish_at_exit(seconds)
            raise
        finally:
            self._caller.producers.discard(self._finish)
            if self._scope is not None:
                self._scope.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        # An error of the block says more than one of the recorder, which is logged anyway.
        with contextlib.suppress(*([RasputinError] if kind else [])):
            self.close()

    def _start(self) -> None:
        """Each process starts workers with its first value, so one that only forks has none."""
        if self._tally.sends or not runtime.can_start():
            return
        with self._tally.lock:
            if self._tally.sends:
                return
            self._changed = runtime.Condition()
            self._stall, self._warned_of, self._warned_at = None, 0, -math.inf
            scope = self._scope = Scope(self._caller.scope)
            self._tally.sends = True
        scope.at_end(self._wake)
        self._caller.producers.add(self._finish)
        runtime.at_exit(self._report, self._finish_at_exit)
        self._sender = scope.start(lambda: self._send_cells(scope), "recorder")
        scope.start(lambda: self._end_intervals(scope), "intervals")

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()

    def _finish(self, seconds: float) -> None:
        self._send_all(seconds)

    def _finish_at_exit(self, seconds: float) -> None:
        if self._tally.sends and runtime.can_start():
            self._send_all(seconds)

    def _report(self, last: bool) -> None:
        """Other threads may go on adding values until the last run."""
        if not self._tally.sends or self._scope is None:
            return
        if last:
            runtime.end_at_exit(self._scope.end, self._sender)
            self._give_up()
        elif waiting := sum(values for _, values in list(self._tally.cells)):
            logger.warning("a Rasputin recorder has %d values unconfirmed at the exit", waiting)

    def _give_up(self) -> None:
        tally = self._tally
        tally.closed = True
        tally.hand_over_all()
        tally.settle(len(tally.cells), ClosedError("the recorder is closed"))
        self._warn()

    def _send_all(self, seconds: float) -> bool:
        _forks.notice()
        tally = self._tally
        tally.hand_over_all()
        with tally.lock:
            goal = tally.settled + len(tally.cells)
        if not tally.cells:
            return True
        self._start()
        with self._changed:
            self._changed.notify_all()
            return self._changed.wait_for(lambda: tally.settled >= goal, seconds)

    def _end_intervals(self, scope: Scope) -> None:
        """The rounds are not aligned with the intervals, so programs do not all send at once."""
        scope.pause(self._tally.interval_ms / 1000)
        while not scope.ended:
            for _ in self._tally.hand_over_ended():
                runtime.let_others_run()
            self._wake()
            if time.monotonic() - self._warned_at >= _WARNING_SECONDS:
                self._warn()
            scope.pause(self._tally.interval_ms / 1000)

    def _warn(self) -> None:
        if (lost := self._tally.lost) > self._warned_of:
            self._warned_of, self._warned_at = lost, time.monotonic()
            logger.warning("a Rasputin recorder has lost %d values: %s", lost, self._tally.latest)

    def _send_cells(self, scope: Scope) -> None:
        tally = self._tally
        try:
            while not scope.ended:
                if tally.cells:
                    self._send_request(scope, _REQUEST_SECONDS)
                with self._changed:
                    self._changed.wait_for(lambda: bool(tally.cells) or scope.ended)
        except runtime.CANCELLATIONS:
            # An event loop cancels all tasks at its end, and waits for them.
            tally.closed = True
            tally.hand_over_all()
            deadline = time.monotonic() + _exit.SECONDS
            while tally.cells and not scope.ended and (left := deadline - time.monotonic()) > 0:
                self._send_request(scope, left)
            raise
        finally:
            self._give_up()
            self._caller.producers.discard(self._finish)
            _exit.forget(self._report)
            scope.end()
            self._wake()

    def _send_request(self, scope: Scope, seconds: float) -> None:
        tally = self._tally
        cells = tally.first_cells()
        request = protocol.TIMESERIES_RECORD.request(collection=self._collection)
        request.MergeFromString(b"".join(encoded for encoded, _ in cells))
        failure: Exception | None = None
        try:
            for refusal in (self._record(request, scope, seconds)).refusals:
                values = sum(cells[place][1] for place in refusal.cells if place < len(cells))
                tally.lose(values, FailedPreconditionError(refusal.message))
        except RasputinError as error:
            if _failure.is_outage(error) and not error.outcome_unknown:
                # None of the cells has counted, so they may take a new id.
                self._stall = error
                scope.pause(1.0)
                return
            failure = error
        except Exception as error:
            failure = error
        except runtime.CANCELLATIONS:
            tally.settle(len(cells), OutcomeUnknownError("the recorder's task was cancelled"))
            raise
        self._stall = None
        tally.settle(len(cells), failure)
        self._wake()

    def _record(self, request: Message, scope: Scope, seconds: float) -> Message:
        ids = self._caller.ids
        ticket = ids.begin(request.request_id, 1)
        try:
            method = protocol.TIMESERIES_RECORD
            return self._caller.call(
                method, request, seconds, write=True, scope=scope, outlasts_overload=True
            )
        finally:
            ids.end(ticket)
