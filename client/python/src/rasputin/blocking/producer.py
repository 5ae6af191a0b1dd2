# Generated from aio/producer.py by client/python/generate.sh. Do not edit.
"""Appends records in the background, many in one call [L-16]."""

import collections
from collections.abc import Callable
from typing import Self, TypeVar

from rasputin import _arguments as arguments
from rasputin import _exit, _forks, _log_messages
from rasputin import _protocol as protocol
from rasputin._arguments import Data
from rasputin._failure import Closed
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._scope import Scope
from rasputin.errors import OutcomeUnknownError
from rasputin.logs import NewRecord

T = TypeVar("T")

# These two limits are those of rasputin/log/v1/log.proto.
_CALL_RECORDS_MAX = 1024
_CALL_BYTES_MAX = 1 << 20
_UNANSWERED_BYTES_MAX = 16 << 20
# Each record counts with this many further bytes, so that empty ones cannot pile up without end.
_RECORD_BYTES = 128


def _size(record: Message) -> int:
    headers: int = protocol.LogRecord(headers=record.headers).ByteSize() if record.headers else 0
    return len(record.key) + len(record.value) + headers


@checked
class Producer:
    """Appends each record once. Those with one key share a partition, and keep their order.

    After a failure it sends nothing more, and every call raises that error. As a context manager,
    it flushes at the end of the block, unless the block was cancelled or interrupted. If it is
    not closed, the end of the program or of its event loop waits up to five seconds for it. So does
    a block that ends with `sys.exit`, or with the generator that it is in.
    """

    def __init__(self, caller: Caller, template: Message, timeout: float) -> None:
        self._caller = caller
        self._template = template
        self._timeout = timeout
        self._scope = Scope(caller.scope)
        self._changed = runtime.Condition()
        # A record stays here, with its size, until its call is answered.
        self._queue: collections.deque[tuple[Message, int]] = collections.deque()
        self._bytes = 0
        self._appended = 0
        self._error: Exception | None = None
        self._started = False
        self._closing = False
        self._cancelled = False
        self._reported = 0

    @property
    def appended(self) -> int:
        """This many of the first records are known to be appended."""
        return self._appended

    @property
    def unconfirmed(self) -> list[NewRecord]:
        """After a failure, this has the other accepted records in their order. Else it is empty.

        After an `OutcomeUnknownError`, up to 1,024 of the first may be appended all the same.
        """
        return [
            NewRecord(one.value, key=one.key, headers=tuple((h.name, h.value) for h in one.headers))
            for one, _ in (self._queue if self._error else ())
        ]

    def send(self, record: NewRecord | Data) -> None:
        """Takes a record of up to 1 MiB. It waits only while 16 MiB have no answer."""
        message = protocol.LogRecord(**_log_messages.record_fields(record))
        size = _size(message)
        if size > _CALL_BYTES_MAX:
            raise arguments.too_large("record", size, _CALL_BYTES_MAX)
        if self._scope.inherited:
            self._adopt()
        with self._changed:
            self._changed.wait_for(
                lambda: self._bytes < _UNANSWERED_BYTES_MAX or self._error is not None
            )
            if self._error or self._closing or self._scope.ended:
                raise self._reported_error()
            if not self._started:
                self._start()
            # The record enters last, so that no signal leaves it with a sleeping worker.
            if not self._queue:
                self._changed.notify_all()
            self._bytes += size + _RECORD_BYTES
            self._queue.append((message, size))

    def flush(self) -> None:
        """Waits until the records that were sent so far are appended."""
        if self._scope.inherited:
            return
        self._finish(None)
        if self._error:
            raise self._reported_error()

    def close(self) -> None:
        """Flushes, and ends the producer."""
        self._closing = True
        try:
            self.flush()
        except runtime.ENDINGS as error:
            if seconds := self._scope.patience(type(error)):
                self._finish_at_exit(seconds)
            raise
        finally:
            self._caller.senders.pop(self, None)
            self._scope.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        seconds = self._scope.patience(kind)
        try:
            if seconds is None and not (kind and self._error):
                self.close()
            elif seconds:
                self._finish_at_exit(seconds)
        finally:
            self._caller.senders.pop(self, None)
            self._scope.close()

    def _adopt(self) -> None:
        """Fails in the child of a fork, unless its parent had not used the producer."""
        with _forks.lock:
            if self._scope.inherited and not (self._started or self._closing):
                self._scope = Scope(self._caller.scope)
        if self._scope.inherited:
            raise Closed().error()

    def _reported_error(self) -> Exception:
        """Returns the error of a call. Closing the client does not report it again."""
        if self._error is None:
            return Closed().error()
        self._caller.senders.pop(self, None)
        return self._error

    def _start(self) -> None:
        try:
            self._scope.at_end(self._wake)
            self._scope.start(self._run, "producer")
            self._caller.producers.add(self._finish)
            self._caller.senders[self] = None
            runtime.at_exit(self._report, self._finish_at_exit)
            self._started = True
        except (KeyboardInterrupt, SystemExit):
            # The worker may be running, and a second one would append the same records again.
            self._scope.end()
            raise

    def _finish(self, seconds: float | None) -> None:
        with self._changed:
            wanted = self._appended + len(self._queue)
            self._changed.wait_for(
                lambda: self._appended >= wanted or self._error is not None, seconds
            )

    def _finish_at_exit(self, seconds: float) -> None:
        if not self._scope.inherited:
            self._finish(seconds)

    def _report(self, last: bool) -> None:
        """The producer stays open, because a later handler of the exit may still flush it."""
        count = 0 if self._scope.inherited else len(self._queue)
        if count not in (0, self._reported):
            self._reported = count
            _exit.warn(count, "producer")

    def _outlast_loop(self, step: Callable[[], T]) -> T:
        """Repeats a cancelled step. A loop cancels all tasks at its end, and waits for them."""
        try:
            return step()
        except runtime.CANCELLATIONS:
            if self._cancelled or self._scope.ended:
                raise
        self._cancelled = self._closing = True
        self._scope.start(self._end_soon, "producer-end")
        return step()

    def _end_soon(self) -> None:
        try:
            self._finish(_exit.SECONDS)
        finally:
            self._scope.end()

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()

    def _run(self) -> None:
        failure: Exception | None = None
        try:
            while (request := self._outlast_loop(self._next_request)) is not None:
                self._produce(request)
        except Exception as error:
            failure = error
        except runtime.CANCELLATIONS:
            self._cancelled = True
            raise
        finally:
            with self._changed:
                self._scope.end()
                if self._cancelled:
                    # A cancelled attempt may have been executed.
                    cause = f": {failure}" if failure else ""
                    failure = OutcomeUnknownError(f"the producer's task was cancelled{cause}")
                if self._queue:
                    self._error = failure or Closed().error()
                self._caller.producers.discard(self._finish)
                self._changed.notify_all()
            if self._error:
                logger.warning(
                    "a Rasputin producer has given up %d records; see `unconfirmed`: %s",
                    len(self._queue),
                    self._error,
                )
            _exit.forget(self._report)

    def _next_request(self) -> Message | None:
        request, total = protocol.LOG_PRODUCE.request(), 0
        request.CopyFrom(self._template)
        with self._changed:
            self._changed.wait_for(lambda: bool(self._queue) or self._scope.ended)
            for record, size in self._queue:
                total += size
                if total > _CALL_BYTES_MAX or len(request.records) == _CALL_RECORDS_MAX:
                    break
                request.records.add().CopyFrom(record)
        return None if self._scope.ended else request

    def _produce(self, request: Message) -> None:
        ids, count = self._caller.ids, len(request.records)
        ticket = ids.begin(request.request_id, count)
        try:
            self._outlast_loop(
                lambda: self._caller.call(
                    protocol.LOG_PRODUCE,
                    request,
                    self._timeout,
                    write=True,
                    scope=self._scope,
                    outlasts_overload=True,
                )
            )
        finally:
            ids.end(ticket)
        with self._changed:
            self._bytes -= sum(self._queue.popleft()[1] + _RECORD_BYTES for _ in range(count))
            self._appended += count
            self._changed.notify_all()
