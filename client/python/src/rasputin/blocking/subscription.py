# Generated from aio/subscription.py by client/python/generate.sh. Do not edit.
"""A subscription, and the acknowledgements of one that has a name [L-45]."""

import contextlib
import time

from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._failure import Repeat
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.blocking._caller import Caller, encode
from rasputin.blocking._changes import Batches
from rasputin.blocking._feed import Feed
from rasputin.blocking._nodes import Link
from rasputin.blocking._scope import Scope
from rasputin.blocking.cursor import LiveCursor
from rasputin.errors import FailedPreconditionError, RasputinError
from rasputin.results import ChangeBatch

_ACKNOWLEDGE_EVERY_SECONDS = 1.0


class _Progress:
    """Hands out the batches of a named subscriber, and stores how far the program has come."""

    def __init__(self, caller: Caller, feed: Feed, timeout: float) -> None:
        self._caller = caller
        self._feed = feed
        self._batches = Batches(feed)
        self._timeout = timeout
        # These are the positions of the program's batch, of the last one that it has processed,
        # and of the last one that the cluster has confirmed.
        self._in_hand = self._marked = self._stored = ""
        self._sent_at = time.monotonic()

    def next(self) -> list[ChangeBatch]:
        """A cursor calls this only when the program asks for more than it has been given."""
        self._marked = self._in_hand
        if time.monotonic() - self._sent_at >= _ACKNOWLEDGE_EVERY_SECONDS:
            self.offer_mark(self._feed.scope)
        batches = self._batches.next()
        if batches:
            self._in_hand = batches[-1].position
        return batches

    def acknowledge(self, timeout: Duration | None) -> None:
        """Marks the batch in hand, and stores its position."""
        position = self._marked = self._in_hand
        if position:
            request, scope = self._begin_call(position), self._feed.scope
            seconds = self._timeout if timeout is None else timeout
            self._caller.call(protocol.ACKNOWLEDGE, request, seconds, write=True, scope=scope)
            self._stored = position

    def offer_mark(self, scope: Scope) -> None:
        """Tries once to store the mark. Raises only an error that no repeat would cure."""
        position = self._marked
        if position == self._stored:
            return
        encoded = encode(self._begin_call(position))

        def attempt(link: Link, seconds: float) -> bytes:
            return link.call(scope, protocol.ACKNOWLEDGE.path, encoded, seconds)

        attempts = self._caller.attempts(self._timeout)
        attempts.single = attempts.watched = True
        try:
            self._caller.run_at_once(attempts, attempt, scope)
            self._stored = position
        except RasputinError:
            if attempts.last is not None and attempts.last.verdict.repeat is Repeat.NO:
                raise

    def _begin_call(self, position: str) -> Message:
        self._sent_at, subscribed = time.monotonic(), self._feed.request
        return protocol.ACKNOWLEDGE.request(
            collection=subscribed.collection, name=subscribed.name, position=position
        )


@checked
class Subscription(LiveCursor[ChangeBatch]):
    """An endless iterator over batches of changes.

    With a name, asking for a batch marks the former one as processed. The cluster learns of that
    about once a second, and when the subscription is closed, so use it in a `with` block. The batch
    in hand comes again in the next subscription, unless the program calls `acknowledge`. If another
    subscription takes the name, this one ends with `FailedPreconditionError`.
    """

    def __init__(self, caller: Caller, request: Message, timeout: float) -> None:
        feed = Feed(caller, protocol.SUBSCRIBE, request, timeout)
        self._caller = caller
        self._progress = _Progress(caller, feed, timeout) if request.name else None
        from_now = not (request.name or request.position or request.after)
        super().__init__(feed.scope, (self._progress or Batches(feed)).next, from_now=from_now)

    def acknowledge(self, *, timeout: Duration | None = None) -> None:
        """Stores that the batch in hand is processed, so that it does not come again."""
        if self._progress is None:
            raise FailedPreconditionError(
                "only a subscription with a name can acknowledge; pass one, or save the `position` "
                "of the batch yourself"
            )
        if self._failure is not None:
            raise self._failure
        self._check_usable()
        self._progress.acknowledge(timeout)

    def close(self) -> None:
        """Ends the subscription. With a name, it tries once to store what was processed."""
        is_first = not self._finished and self._failure is None and not self._scope.inherited
        super().close()
        if is_first and self._progress is not None and not self._caller.scope.ended:
            self._progress.offer_mark(self._caller.scope)

    def __exit__(self, *ending: object) -> None:
        # A block that ends with an error of its own keeps that one.
        with contextlib.suppress(*[RasputinError] if ending[0] else []):
            self.close()
