# Generated from aio/_tenure.py by client/python/generate.sh. Do not edit.
"""The lease of a lock or a member, and the waiting calls that are made with it [L-14] [L-16]."""

import contextlib
import copy

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._failure import Closed, is_outage
from rasputin._protocol import Message, Method
from rasputin.blocking._caller import Caller
from rasputin.blocking._scope import Scope
from rasputin.blocking.lease import Lease, grant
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

    def call(
        self, method: Method, request: Message, timeout: float, *, patient: bool = True
    ) -> Message | None:
        """Sends the request with a living lease, which it grants if need be.

        Returns None if the lease was lost, and if it is `patient` also after an outage.
        """
        try:
            return self._call(method, request, timeout)
        except RasputinError as error:
            if not (patient and is_outage(error)):
                raise
            self.outage = copy.copy(error)  # A traceback would keep the user's cursor alive.
        self.scope.pause(PAUSE_SECONDS)
        return None

    def _call(self, method: Method, request: Message, timeout: float) -> Message | None:
        if self.scope.ended:
            raise Closed().error()
        lease = self.lease
        if lease is None or lease.lost:
            self.revoke(timeout)
            try:
                lease = self.lease = grant(self._caller, self._ttl_ms, timeout, self.scope)
            except NotFoundError:
                return None  # The lease has ended before its first renewal.
        request.lease_id = lease.id
        try:
            response = self._caller.call_waiting(method, request, timeout, lease._scope)
        except ClosedError:
            return None
        except NotFoundError:
            # The same code says that the collection is missing.
            if self._exists(lease, timeout):
                raise
            lease.abandon()
            return None
        return None if lease.lost else response

    def _exists(self, lease: Lease, timeout: float) -> bool:
        request = protocol.LEASE_GET.request(lease_id=lease.id)
        try:
            self._caller.call(protocol.LEASE_GET, request, timeout, scope=self.scope)
        except NotFoundError:
            return False
        return True

    def revoke(self, timeout: float) -> None:
        """Gives the present lease up. One that cannot be revoked ends by itself."""
        lease, self.lease = self.lease, None
        self.revoke_former(lease, timeout)

    def revoke_former(self, lease: Lease | None, timeout: float) -> None:
        """Gives up a lease that is no longer the present one."""
        if lease is not None and not self.scope.inherited:
            with contextlib.suppress(RasputinError):
                lease.revoke(timeout=min(timeout, self._ttl_ms / 1000))
