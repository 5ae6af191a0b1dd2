"""Fair locks between processes, and elections [L-14]."""

import math
import time
from typing import Self, overload

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration
from rasputin._failure import is_outage
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.aio import _runtime as runtime
from rasputin.aio._caller import Caller
from rasputin.aio._changes import Watch
from rasputin.aio._scope import Scope
from rasputin.aio._tenure import PAUSE_SECONDS, Tenure
from rasputin.aio.cursor import Cursor
from rasputin.aio.lease import Lease
from rasputin.errors import RasputinError, Reason, UnavailableError
from rasputin.operations import Compare
from rasputin.results import Leader

# The answer of a far node may miss a call that is shorter than this [L-13].
_ASK_SECONDS_MIN = 1.0
_PASSING_REASONS = (Reason.UNAUTHENTICATED, Reason.NOT_INITIALIZED)


@checked
class Lock:
    """A lock that was acquired. As a context manager, it is released at the end of the block.

    Its holder may pause and lose it unawares, so let each write depend on `guard` or `token`.

    Attributes:
        token: The fencing token, which is higher for each later holder.
        guard: A condition for commits and transactions, which holds while the lock is held.
    """

    def __init__(
        self, caller: Caller, scope: Scope, lease: Lease, request: Message, token: int
    ) -> None:
        self.token = token
        self.guard = Compare(request.key, version=token, collection=request.collection)
        self._lease = lease
        self._scope = scope
        self._watch = Watch(caller, request.collection, request.key, caller.timeout)
        lease._scope.at_end(self._watch.scope.end)
        scope.start(self._watch_key, "lock")

    @property
    def lost(self) -> bool:
        """Whether the lock is gone or may go soon. Then stop what it protects, for good."""
        return self._lease.lost

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until the lock is lost or the timeout has passed, and returns whether it is."""
        return await self._lease.wait_lost(timeout)

    async def release(self, *, timeout: Duration | None = None) -> None:
        """Frees the lock. After an error, it is free when its time to live has passed."""
        await self._scope.close()
        await self._lease.revoke(timeout=timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._scope.close()
        await self._lease.__aexit__()

    def __repr__(self) -> str:
        return f"<Lock token={self.token} lost={self.lost}>"

    async def _watch_key(self) -> None:
        held = self._lease._scope
        try:
            while not held.ended:
                try:
                    states = await self._watch.next()
                except RasputinError as error:
                    # The renewals meet the passing troubles too, so the lease decides on those.
                    if not is_outage(error) and error.reason not in _PASSING_REASONS:
                        return
                    await held.pause(PAUSE_SECONDS)
                    continue
                if any(state is None or state.version != self.token for state in states):
                    return
        finally:
            self._scope.end()


async def acquire(
    caller: Caller, collection: str, key: Data, holder: Data, ttl: Duration, wait: Duration | None
) -> Lock | None:
    """Returns the lock, or None if a node has said that another holds it and the wait has ended."""
    seconds = math.inf if wait is None else arguments.seconds("wait", wait)
    until = time.monotonic() + seconds
    request = protocol.LOCK_ACQUIRE.request(
        collection=collection,
        key=arguments.key(key),
        holder=arguments.value(holder),
        no_wait=not seconds,
    )
    tenure, lock, timeout = Tenure(caller, ttl), None, caller.timeout
    answered = False
    try:
        while True:
            if not request.no_wait:
                timeout = min(timeout, max(until - time.monotonic(), _ASK_SECONDS_MIN))
            answer = await tenure.call(protocol.LOCK_ACQUIRE, request, timeout, patient=seconds > 0)
            if answer is not None and answer.acquired and tenure.lease is not None:
                lock = Lock(caller, tenure.scope, tenure.lease, request, answer.token)
                return lock
            answered |= answer is not None
            if time.monotonic() < until:
                continue
            if answered:
                return None
            if seconds:
                if request.no_wait or tenure.lease is None:
                    raise UnavailableError(
                        "no node has said whether the lock is free, so try again: "
                        f"{tenure.outage or 'the lease has ended'}"
                    )
                # A node is there, but the wait may have been too short for its answer.
                request.no_wait, timeout = True, min(caller.timeout, caller.attempt_timeout)
    finally:
        if lock is None:
            tenure.scope.end()
            await tenure.revoke(caller.timeout)


@checked
class Election:
    """Chooses one leader at a time. The leader is whoever holds the lock of a key."""

    def __init__(self, caller: Caller, collection: str, key: Data) -> None:
        self._caller = caller
        self._collection = collection
        self._key = arguments.key(key)

    @overload
    @runtime.enterable
    async def campaign(self, name: Data, *, ttl: Duration = ..., wait: None = None) -> Lock: ...

    @overload
    @runtime.enterable
    async def campaign(self, name: Data, *, ttl: Duration = ..., wait: Duration) -> Lock | None: ...

    @runtime.enterable
    async def campaign(
        self, name: Data, *, ttl: Duration = 10.0, wait: Duration | None = None
    ) -> Lock | None:
        """Waits to become the leader, as `Client.lock` does. Releasing the lock resigns."""
        return await acquire(self._caller, self._collection, self._key, name, ttl, wait)

    async def leader(self, *, timeout: Duration | None = None) -> Leader | None:
        """Returns the present leader, or None."""
        request = protocol.GET.request(collection=self._collection, key=self._key)
        response = await self._caller.call(protocol.GET, request, timeout)
        return Leader(response.value, response.version) if response.found else None

    def observe(self, *, timeout: Duration | None = None) -> Cursor[Leader | None]:
        """Returns the present leader or None, and then each change. It may skip short terms."""
        watch = Watch(self._caller, self._collection, self._key, self._caller.seconds(timeout))

        async def fetch() -> list[Leader | None]:
            states = await watch.next()
            return [None if one is None else Leader(one.value, one.version) for one in states]

        return Cursor(watch.scope, fetch)
