"""Subscriptions, watches, and the wait for a change."""

import functools
import math
import time

from rasputin import _kv_messages
from rasputin import _protocol as protocol
from rasputin._attempts import Attempts
from rasputin._failure import UPGRADE_ADVICE, Failure
from rasputin._protocol import Message
from rasputin.aio._caller import Caller, encode
from rasputin.aio._feed import Feed
from rasputin.aio._nodes import Link
from rasputin.aio._scope import Scope
from rasputin.errors import Code, FailedPreconditionError
from rasputin.results import Change, ChangeBatch, Entry, WaitResult

_ASK_SECONDS_MIN = 0.05
# The answer of a far node may miss a call that is shorter than this [L-13].
_FAR_ASK_SECONDS = 1.0
# A version has this many bits below its milliseconds.
_COUNTER_BITS = 16


class Batches:
    """Turns responses into batches that contain whole transactions."""

    def __init__(self, feed: Feed) -> None:
        self._feed = feed
        self._mark = 0
        # These changes of partial responses lie above the mark.
        self._held: list[Change] = []

    async def next(self) -> list[ChangeBatch]:
        """Returns the batch that the next response completes, if it does."""
        response, is_first = await self._feed.read()
        request = self._feed.request
        if not response.position:
            raise FailedPreconditionError(f"{UPGRADE_ADVICE}: the node gives no positions")
        if is_first:
            self._held = []
        self._held.extend(_change(change, request.keys_only) for change in response.changes)
        if response.partial and response.complete_to <= self._mark:
            return []
        if not is_first:
            self._feed.note_progress()
        mark = self._mark = response.complete_to
        request.position, request.after = response.position, 0
        ready, self._held = self._held, []
        if response.partial:
            self._held = [change for change in ready if change.version > mark]
            ready = [change for change in ready if change.version <= mark]
        return [ChangeBatch(tuple(ready), mark, response.position)]


def _change(change: Message, keys_only: bool) -> Change:
    key, previous = change.key, None
    if change.HasField("previous"):
        old = change.previous
        value = None if keys_only else old.value
        previous = Entry(key, value, old.version, old.expires or None, old.lease_id or None)
    return Change(
        key,
        None if change.deleted or keys_only else change.value,
        change.version,
        change.deleted,
        change.expires or None,
        change.lease_id or None,
        change.position,
        change.expired,
        change.transaction or None,
        previous,
    )


class Wait:
    """One wait for a change, over as many calls as it takes."""

    def __init__(self, caller: Caller, scope: Scope, request: Message, seconds: float) -> None:
        self._caller = caller
        self._scope = scope
        self._request = request
        self._until = time.monotonic() + seconds
        self._ask_min = _ASK_SECONDS_MIN

    async def run(self, timeout: float) -> WaitResult:
        """Asks until something has changed or the time has passed."""
        answer = None
        while True:
            attempts = self._caller.attempts(timeout)
            ask = functools.partial(self._ask, attempts)
            newer = await self._caller.run_waiting(attempts, ask, self._scope)
            answer = answer if newer is None else newer
            if answer is None:
                continue
            left = self._until - time.monotonic()
            if answer.changed:
                return answer
            if left < _ASK_SECONDS_MIN:
                await self._scope.pause(left)
                return answer

    async def _ask(self, attempts: Attempts, link: Link, most: float) -> WaitResult | None:
        """A short call that times out has no answer, and is no failure of its node."""
        self._caller.nodes.gate.leave(attempts, begun=True)
        request = self._request
        seconds = min(most, max(self._until - time.monotonic(), self._ask_min))
        try:
            encoded = await link.call(self._scope, protocol.WATCH.path, encode(request), seconds)
        except Failure as failure:
            # "From now on" must not begin again, which could hide a change.
            request.after = max(request.after, 1)
            if failure.code is not Code.DEADLINE_EXCEEDED or seconds >= min(most, _FAR_ASK_SECONDS):
                raise
            self._ask_min = _FAR_ASK_SECONDS
            return None
        response = protocol.WATCH.response.FromString(encoded)
        request.after = max(request.after, response.version, 1)
        request.history = response.history or request.history
        return WaitResult(response.changed, response.version)


class Watch:
    """Finds the states of one key."""

    def __init__(self, caller: Caller, collection: str, key: bytes, timeout: float) -> None:
        self.scope = Scope(caller.scope)
        self._caller = caller
        self._key = key
        self._get = protocol.GET.request(collection=collection, key=key)
        self._watch = protocol.WATCH.request(collection=collection, key=key)
        self._timeout = timeout
        self._state: Entry | None = None
        self._is_read = False
        self._is_current = False

    async def next(self) -> list[Entry | None]:
        """Returns the key's state if that is the first one or a new one."""
        if self._is_current:
            # A cancelled wait may have seen a change, so the next try reads first.
            self._is_current = False
            wait = Wait(self._caller, self.scope, self._watch, self._seconds_to_expiry())
            await wait.run(self._timeout)
        response = await self._caller.call(protocol.GET, self._get, self._timeout, scope=self.scope)
        self._watch.after = response.read_version or max(self._watch.after, response.version, 1)
        state = _kv_messages.entry(self._key, response)
        is_new = not self._is_read or state != self._state
        self._state, self._is_read, self._is_current = state, True, True
        return [state] if is_new else []

    def _seconds_to_expiry(self) -> float:
        """A key expires without a change, so the watch must look by itself."""
        if self._state is None or self._state.expires is None:
            return math.inf
        return max((self._state.expires >> _COUNTER_BITS) / 1000 - time.time(), 0.2)
