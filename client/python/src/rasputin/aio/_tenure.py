"""The lease of a lock or a member, and the waiting calls that are made with it [L-14] [L-16]."""

import contextlib
import copy

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._failure import Closed, is_outage
from rasputin._protocol import Message, Method
from rasputin.aio._caller import Caller
from rasputin.aio._scope import Scope
from rasputin.aio.lease import Lease, grant
from rasputin.errors import ClosedError, NotFoundError, RasputinError

PAUSE_SECONDS = 0.2


class Tenure:
    """One lease after another. Ending its scope stops the renewals and the call under way."""

    def __init__(self, caller: Caller, ttl: Duration) -> None:
        self._ttl_ms = arguments.milliseconds("ttl", ttl)
        self._caller = caller
        self.scope = Scope(caller.scope)
        self.lease: Lease | None = None
        # This is the last error that a patient call has kept to itself.
        self.outage: RasputinError | None = None

    async def call(
        self, method: Method, request: Message, timeout: float, *, patient: bool = True
    ) -> Message | None:
        """Sends the request with a living lease, which it grants if need be.

        Returns None if the lease was lost, and if it is `patient` also after an outage.
        """
        try:
            return await self._call(method, request, timeout)
        except RasputinError as error:
            if not (patient and is_outage(error)):
                raise
            self.outage = copy.copy(error)  # A traceback would keep the user's cursor alive.
        await self.scope.pause(PAUSE_SECONDS)
        return None

    async def _call(self, method: Method, request: Message, timeout: float) -> Message | None:
        if self.scope.ended:
            raise Closed().error()
        lease = self.lease
        if lease is None or lease.lost:
            await self.revoke(timeout)
            try:
                lease = self.lease = await grant(self._caller, self._ttl_ms, timeout, self.scope)
            except NotFoundError:
                return None  # The lease has ended before its first renewal.
        request.lease_id = lease.id
        try:
            response = await self._caller.call_waiting(method, request, timeout, lease._scope)
        except ClosedError:
            return None
        except NotFoundError:
            # The same code says that the collection is missing.
            if await self._exists(lease, timeout):
                raise
            await lease.abandon()
            return None
        return None if lease.lost else response

    async def _exists(self, lease: Lease, timeout: float) -> bool:
        request = protocol.LEASE_GET.request(lease_id=lease.id)
        try:
            await self._caller.call(protocol.LEASE_GET, request, timeout, scope=self.scope)
        except NotFoundError:
            return False
        return True

    async def revoke(self, timeout: float) -> None:
        """Gives the present lease up. One that cannot be revoked ends by itself."""
        lease, self.lease = self.lease, None
        await self.revoke_former(lease, timeout)

    async def revoke_former(self, lease: Lease | None, timeout: float) -> None:
        """Gives up a lease that is no longer the present one."""
        if lease is not None and not self.scope.inherited:
            with contextlib.suppress(RasputinError):
                await lease.revoke(timeout=min(timeout, self._ttl_ms / 1000))
