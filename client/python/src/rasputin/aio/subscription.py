"""A subscription, and the acknowledgements of one that has a name [L-45]."""

import contextlib
import dataclasses
import secrets
import threading
import time
from collections.abc import Awaitable

from rasputin import _protocol as protocol
from rasputin._failure import Repeat
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.aio._caller import Caller, encode
from rasputin.aio._changes import Batches
from rasputin.aio._feed import Feed
from rasputin.aio._nodes import Link
from rasputin.aio.cursor import LiveCursor
from rasputin.errors import FailedPreconditionError, InvalidArgumentError, RasputinError
from rasputin.results import ChangeBatch

_ACKNOWLEDGE_EVERY_SECONDS = 1.0


class _Progress:
    """Hands out the batches of a named subscriber, and stores how far the program has come."""

    def __init__(self, caller: Caller, feed: Feed, timeout: float) -> None:
        self._caller = caller
        self._feed = feed
        self._batches = Batches(feed)
        self._timeout = timeout
        self._identity = secrets.randbits(64)
        # Batches are numbered from 1. These are the last one, the last one with changes, and the
        # last one that the cluster has confirmed.
        self._given = self._changed = self._stored = 0
        # This is the number and the position of the newest marked batch.
        self._mark = 0, ""
        self._marking = threading.Lock()
        self._sent_at = time.monotonic()

    async def next(self) -> list[ChangeBatch]:
        """Returns the next batch, if a response completes one."""
        await self.offer_mark()
        return [self._issue(batch) for batch in await self._batches.next()]

    def _issue(self, batch: ChangeBatch) -> ChangeBatch:
        self._given += 1
        batch = dataclasses.replace(batch, _receipt=(self._identity, self._given))
        if batch.changes:
            self._changed = self._given
        elif self._mark[0] >= self._changed:
            self.mark(batch)
        return batch

    def mark(self, batch: ChangeBatch) -> None:
        """Notes that this batch and all earlier ones are processed."""
        if not isinstance(batch, ChangeBatch):
            raise TypeError(f"batch must be a ChangeBatch, not {type(batch).__name__}")
        identity, number = batch._receipt
        if identity != self._identity:
            raise InvalidArgumentError(
                "the batch is from another subscription; acknowledge it there, or let it come again"
            )
        with self._marking:
            self._mark = max(self._mark, (number, batch.position))

    async def store_mark(self) -> None:
        """Stores a mark that is left, like any other write."""
        number, position = self._mark
        if number > self._stored:
            request = self._request(position)
            await self._caller.call(protocol.ACKNOWLEDGE, request, self._timeout, write=True)

    async def offer_mark(self) -> None:
        """Tries once to store a mark that is due. Raises only an error that no repeat cures."""
        (number, position), now = self._mark, time.monotonic()
        if number <= self._stored or now - self._sent_at < _ACKNOWLEDGE_EVERY_SECONDS:
            return
        self._sent_at = now
        encoded, scope = encode(self._request(position)), self._feed.scope

        def attempt(link: Link, seconds: float) -> Awaitable[bytes]:
            return link.call(scope, protocol.ACKNOWLEDGE.path, encoded, seconds)

        attempts = self._caller.attempts(self._timeout)
        attempts.single = attempts.watched = True
        try:
            await self._caller.run_at_once(attempts, attempt, scope)
            self._stored = max(self._stored, number)
        except RasputinError:
            if attempts.last is not None and attempts.last.verdict.repeat is Repeat.NO:
                raise

    def _request(self, position: str) -> Message:
        subscribed = self._feed.request
        return protocol.ACKNOWLEDGE.request(
            collection=subscribed.collection, name=subscribed.name, position=position
        )


@checked
class Subscription(LiveCursor[ChangeBatch]):
    """An endless iterator over batches of changes.

    With a name, call `acknowledge` for each batch that you have processed. All other changes come
    again in the next subscription. The cluster learns of your progress about once a second, and
    when the subscription is closed, so use it in a `with` block. If another subscription takes the
    name, this one ends with `FailedPreconditionError`.
    """

    def __init__(self, caller: Caller, request: Message, timeout: float) -> None:
        feed = Feed(caller, protocol.SUBSCRIBE, request, timeout)
        self._caller = caller
        self._progress = _Progress(caller, feed, timeout) if request.name else None
        from_now = not (request.name or request.position or request.after)
        super().__init__(feed.scope, (self._progress or Batches(feed)).next, from_now=from_now)

    async def acknowledge(self, batch: ChangeBatch) -> None:
        """Marks this batch and all earlier ones as processed.

        Any thread or task may call it while the subscription is open. It waits for the cluster at
        most once a second, so after a crash the batches of the last second can come again.
        """
        if self._progress is None:
            raise FailedPreconditionError(
                "only a subscription with a name can acknowledge; pass one, or save the `position` "
                "of the batch yourself"
            )
        if self._failure is not None:
            raise self._failure
        self._check_usable()
        self._progress.mark(batch)
        try:
            await self._progress.offer_mark()
        except RasputinError as error:
            if not self._finished:
                self._failure = error
                await self.close()
            raise

    async def close(self) -> None:
        """Ends the subscription. With a name, it stores what was acknowledged."""
        is_first = not self._finished and self._failure is None and not self._scope.inherited
        await super().close()
        if is_first and self._progress is not None and not self._caller.scope.ended:
            await self._progress.store_mark()

    async def __aexit__(self, *ending: object) -> None:
        # A block that ends with an error of its own keeps that one.
        with contextlib.suppress(*[RasputinError] if ending[0] else []):
            await self.close()
