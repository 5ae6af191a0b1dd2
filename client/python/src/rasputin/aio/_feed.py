"""A stream of responses that goes on at another node when it breaks or falls silent.

Subscriptions and readers of logs use it. They keep the request up to date with what they have seen.
"""

import time

from rasputin import _failure
from rasputin._attempts import next_wait
from rasputin._failure import Closed, Failure, Interrupted
from rasputin._protocol import Message, Method
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller, encode
from rasputin.aio._nodes import Link
from rasputin.aio._scope import Scope
from rasputin.errors import Code

# Any other refusal may concern only the old stream, whose credentials have since been renewed.
_FINAL_CODES = (Code.OUT_OF_RANGE, Code.NOT_FOUND, Code.INVALID_ARGUMENT)


class Feed:
    """One request over as many streams as it takes."""

    def __init__(self, caller: Caller, method: Method, request: Message, timeout: float) -> None:
        self.scope = Scope(caller.scope)
        self.request = request
        self._caller = caller
        self._method = method
        self._timeout = timeout
        self._open: tuple[runtime.Stream, Link, int] | None = None
        self._breaks = 0
        # The search for a node may take this long. Time that the user spends does not count.
        self._patience = timeout

    def note_progress(self) -> None:
        """Notes that a node serves the feed. A first response alone does not show that."""
        self._breaks = 0
        self._patience = self._timeout

    async def read(self) -> tuple[Message, bool]:
        """Returns the next response, and whether it is the first of a new stream."""
        failure = None
        if self._open is not None:
            stream, link, turn = self._open
            began = time.monotonic()
            try:
                response = await stream.read(self._caller.silence_timeout)
                if response is None:
                    raise _failure.early_end()
                return self._method.response.FromString(response), False
            except BaseException as error:
                self._open = None
                self._drop(stream)
                if not isinstance(error, Failure):
                    raise
                failure = error
            if self._breaks:
                self._patience -= min(time.monotonic() - began, self._timeout / 2)
            self._judge(link, turn, failure)
        began = time.monotonic()
        try:
            return self._method.response.FromString(await self._reopen(failure)), True
        finally:
            if failure is not None:
                self._patience -= time.monotonic() - began

    def _judge(self, link: Link, turn: int, failure: Failure) -> None:
        if self.scope.ended:
            raise Closed().error()
        if failure.code in _FINAL_CODES and failure.detail is not None:
            raise failure.error()
        if isinstance(failure, Interrupted):
            self.note_progress()
        self._caller.nodes.blame(link, turn, failure)

    async def _reopen(self, failure: Failure | None) -> bytes:
        attempts = self._caller.attempts(self._timeout)
        if failure is not None:
            attempts.deadline -= self._timeout - self._patience
            attempts.note(failure)
            wait = next_wait(self._breaks, failure.retry_after, self._patience)
            if wait is None:
                raise attempts.error()
            self._breaks += 1
            await self.scope.pause(wait)
        return await self._caller.run_waiting(attempts, self._attempt, self.scope)

    async def _attempt(self, link: Link, seconds: float) -> bytes:
        turn = self._caller.nodes.rotation.present[1]
        stream = link.connection.open(self._method.path, encode(self.request), None)
        try:
            self.scope.at_end(stream.cancel)
            response = await stream.read(min(seconds, self._caller.silence_timeout))
            if response is None:
                raise _failure.early_end()
        except BaseException:
            self._drop(stream)
            raise
        self._open = stream, link, turn
        return response

    def _drop(self, stream: runtime.Stream) -> None:
        self.scope.forget(stream.cancel)
        stream.cancel()
