"""A lease that is renewed in the background."""

import contextlib
import datetime
import math
import time
from typing import Self

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._protocol import Message, Method
from rasputin._signatures import checked
from rasputin.aio._caller import Caller, encode
from rasputin.aio._nodes import Link
from rasputin.aio._scope import Scope
from rasputin.errors import NotFoundError, RasputinError

# The last tenth covers the difference between clock rates, and lets the owner stop.
_TRUSTED_PART = 0.9
# Waits do not count a suspension of the machine, so none is longer than this.
_SLEEP_SECONDS_MAX = 1.0
_CLOCK = getattr(time, "CLOCK_BOOTTIME", None)


def _now() -> float:
    return time.monotonic() if _CLOCK is None else time.clock_gettime(_CLOCK)


async def timed_call(
    caller: Caller,
    method: Method,
    request: Message,
    timeout: Duration | None,
    scope: Scope | None = None,
) -> tuple[Message, float]:
    """Returns a response, and when its attempt was sent. With a scope, this is a renewal."""
    attempts = caller.attempts(timeout, write=method is protocol.LEASE_GRANT)

    async def attempt(link: Link, seconds: float) -> tuple[Message, float]:
        if scope is not None:
            seconds = min(seconds, (attempts.deadline - time.monotonic()) / 3)
        sent = _now()
        response = await link.call(scope or caller.scope, method.path, encode(request), seconds)
        return method.response.FromString(response), sent

    third = None if scope is None else caller.seconds(timeout) / 3
    run = caller.run if scope is None else caller.run_at_once
    return await run(attempts, attempt, scope, third and min(third, caller.attempt_timeout))


async def grant(caller: Caller, ttl_ms: int, timeout: Duration | None, parent: Scope) -> "Lease":
    """Creates a lease, which is renewed until the scope ends."""
    request = protocol.LEASE_GRANT.request(ttl_ms=ttl_ms)
    response, sent = await timed_call(caller, protocol.LEASE_GRANT, request, timeout)
    if _now() - sent > ttl_ms / 3000:
        # A slow answer proves little about the time that is left.
        request = protocol.LEASE_KEEP_ALIVE.request(lease_id=response.lease_id)
        _, sent = await timed_call(caller, protocol.LEASE_KEEP_ALIVE, request, timeout)
    return Lease(caller, parent, response.lease_id, ttl_ms, sent)


@checked
class Lease:
    """A lease that the client keeps alive. The keys that are set with it end with it.

    As a context manager, it is revoked at the end of the block. In the child of a fork it counts as
    lost, and the end of the block leaves it to the parent.
    """

    def __init__(
        self, caller: Caller, parent: Scope, lease_id: int, ttl_ms: int, sent: float
    ) -> None:
        self._caller = caller
        self._id = lease_id
        self._ttl = ttl_ms / 1000
        self._renewed = sent
        self._scope = Scope(parent)
        try:
            self._scope.start(self._keep_alive, "lease")
        except BaseException:
            # The user never gets this lease, and so could never stop its renewals.
            self._scope.end()
            raise

    @property
    def id(self) -> int:
        """The id by which the cluster knows the lease."""
        return self._id

    @property
    def ttl(self) -> datetime.timedelta:
        """The lease ends when it was not renewed for this long."""
        return datetime.timedelta(seconds=self._ttl)

    @property
    def lost(self) -> bool:
        """Whether the lease has ended or may end soon. Then stop what it protects, for good."""
        return self._left() <= 0

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until the lease is lost or the timeout has passed, and returns whether it is."""
        end = math.inf if timeout is None else _now() + arguments.seconds("timeout", timeout)
        while (seconds := min(self._left(), end - _now())) > 0:
            await self._scope.pause(min(seconds, _SLEEP_SECONDS_MAX))
        return self.lost

    async def abandon(self) -> None:
        """Stops renewing the lease, so that it ends after its time to live."""
        await self._scope.close()

    async def revoke(self, *, timeout: Duration | None = None) -> None:
        """Ends the lease, and returns when its keys are deleted."""
        await self._scope.close()
        request = protocol.LEASE_REVOKE.request(lease_id=self._id)
        await self._caller.call(protocol.LEASE_REVOKE, request, timeout, write=True)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if not self._scope.inherited:
            # A lease that cannot be revoked ends by itself.
            with contextlib.suppress(RasputinError):
                await self.revoke(timeout=min(self._ttl, self._caller.timeout))

    def __repr__(self) -> str:
        return f"<Lease id={self._id} ttl={self._ttl:g}s lost={self.lost}>"

    def _left(self) -> float:
        if self._scope.inherited:
            return 0.0
        left = self._renewed + self._ttl * _TRUSTED_PART - _now()
        if left <= 0:
            # A late answer must not bring back a lease that the owner has seen as lost.
            self._scope.end()
        return 0.0 if self._scope.ended else left

    async def _keep_alive(self) -> None:
        try:
            await self._renew_until_lost()
        finally:
            self._scope.end()

    async def _renew_until_lost(self) -> None:
        request = protocol.LEASE_KEEP_ALIVE.request(lease_id=self._id)
        while (left := self._left()) > 0:
            due_in = self._renewed + self._ttl / 3 - _now()
            if due_in > 0:
                await self._scope.pause(min(due_in, _SLEEP_SECONDS_MAX))
                continue
            try:
                _, sent = await timed_call(
                    self._caller, protocol.LEASE_KEEP_ALIVE, request, left, self._scope
                )
            except NotFoundError:
                self._scope.end()
            except RasputinError:
                await self._scope.pause(min(self._ttl / 20, _SLEEP_SECONDS_MAX))
            else:
                if not self.lost:
                    self._renewed = sent
