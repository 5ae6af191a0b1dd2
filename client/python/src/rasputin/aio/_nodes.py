"""The connections of a client, and the choice of the node for an attempt [L-1] [L-10] [L-12].

This module repeats nothing. A connection that has failed is replaced, because gRPC would wait
longer and longer before it connects again, and would keep a dead connection for minutes. A balancer
may also lead the next one to another node.
"""

import contextlib
import functools
import math
import time
from collections.abc import Iterator, Sequence

from rasputin import _failure, _forks, _protocol
from rasputin._connect_limit import CONNECT_SECONDS_MAX, ConnectLimit
from rasputin._credentials import CredentialFiles, Credentials
from rasputin._endpoints import AVOID_SECONDS, Address, Rotation
from rasputin._failure import Failure, Interrupted, NoConnection
from rasputin._outages import Outages
from rasputin.aio import _runtime as runtime
from rasputin.aio._gate import Gate
from rasputin.aio._scope import Scope
from rasputin.errors import Code

# On a slow network, a health check would wait behind a larger request.
WATCHED_BYTES_MAX = 64 << 10
# A process that notices a timeout so late was busy itself, and gives the node another chance.
_LATE_SECONDS = 0.1
# A connection on which a call fails is replaced unless it is younger than this.
_AGE_SECONDS_MIN = 1.0
# One that was slow to make is kept longer. In a burst of handshakes, replacing it would slow down
# the others, whose calls would then time out too.
_KEPT_PER_WAIT = 10
_KEPT_SECONDS_MAX = 10.0
# A node takes 1,024 calls on a connection, and lets further ones wait without a word.
_WAITING_CALLS_MAX = 500
# With more, a busy process would not read the answers in time [L-2].
_FIRST_ATTEMPTS_MAX = 500
# Hundreds of threads hold each other up, so the commits of transactions must queue before that.
_FIRST_COMMITS_MAX = 128
_NAME_POLL_SECONDS = 0.001


class Link:
    """A connection to a node with certain credentials.

    A link to a leader is `direct`. Only such a one has a `cluster` other than 0.
    """

    def __init__(
        self,
        address: Address,
        credentials: Credentials,
        interceptors: Sequence[object],
        limit: ConnectLimit,
        cluster: int = 0,
    ) -> None:
        self.address = address
        self.credentials = credentials
        self.direct = cluster != 0
        self.cluster = cluster
        self.avoided_until = -math.inf
        self.connection = runtime.Connection(
            address, credentials, interceptors, self.cluster, sole=limit.has_sole_address()
        )
        self._kept_until = time.monotonic() + _AGE_SECONDS_MIN
        # These waiting calls have chosen the link, and may not have begun yet.
        self.waiters: set[object] = set()
        # These calls are watched. The link has been quiet since its last answer, or since it got
        # one of them while it had none [L-35].
        self.watched: set[object] = set()
        self.quiet_since = 0.0
        # These streams and large requests are under way. They explain any silence.
        self.transfers: set[object] = set()
        # The node has answered, and no call has failed on the way since.
        self.established = False
        self.was_established = False
        self.broken = False
        # The calls that need the connection at the same time share one health check.
        self._checked = runtime.Condition()
        self._limit = limit
        self._checker: object = None
        self._trouble: str | None = None

    def is_kept(self) -> bool:
        """Tells whether the connection stays although a call fails on it."""
        return time.monotonic() < self._kept_until

    def avoid(self) -> None:
        """Gives a leader up. Other nodes may go on naming one that only this client cannot use."""
        self.avoided_until = time.monotonic() + AVOID_SECONDS
        self.broken = True

    @contextlib.contextmanager
    def stream(
        self, scope: Scope, path: str, request: bytes, timeout: float, *, single: bool = False
    ) -> Iterator[runtime.Stream]:
        """Opens a call that ends with the block or with the scope."""
        begin = self.connection.open_single if single else self.connection.open
        stream = begin(path, request, timeout)
        try:
            if not single or len(request) > WATCHED_BYTES_MAX:
                self.transfers.add(stream)
            scope.at_end(stream.cancel)
            yield stream
        finally:
            self.transfers.discard(stream)
            scope.forget(stream.cancel)
            stream.cancel()

    async def call(self, scope: Scope, path: str, request: bytes, timeout: float) -> bytes:
        """Makes a single call that ends with the scope."""
        with self.stream(scope, path, request, timeout, single=True) as stream:
            response = await stream.read()
            if response is None:
                raise _failure.early_end()
            await stream.read()
            return response

    async def call_unscoped(self, path: str, request: bytes, timeout: float) -> bytes:
        """Makes a single call that ends with the connection, which costs less."""
        if len(request) <= WATCHED_BYTES_MAX:
            return await self.connection.call(path, request, timeout)
        transfer = object()
        try:
            self.transfers.add(transfer)
            return await self.connection.call(path, request, timeout)
        finally:
            self.transfers.discard(transfer)

    async def establish(self, scope: Scope, timeout: float) -> None:
        """Raises NoConnection unless the node answers a health check, even with a refusal.

        The check has a limit of its own, so `timeout` is only the time that the caller can spare.
        """
        turn = object()
        try:
            with self._checked:
                other = self._checker
                if other is None:
                    self._checker, self._trouble = turn, None
            if other is None:
                await self._check(scope, timeout)
            else:
                await self._await_check(other, scope, timeout)
        except NoConnection as failure:
            if self._checker is turn:
                self._trouble = failure.message
            raise
        finally:
            if self._checker is turn:
                self._checker = None
                self._wake()

    def _wake(self) -> None:
        with self._checked:
            self._checked.notify_all()

    async def _await_check(self, other: object, scope: Scope, timeout: float) -> None:
        wake = functools.partial(self._wake)  # A scope tells its actions apart by identity.
        try:
            scope.at_end(wake)
            with self._checked:
                in_time = await self._checked.wait_for(
                    lambda: self._checker is not other or scope.ended, timeout
                )
        finally:
            scope.forget(wake)
        if self.established:
            return
        if not in_time:
            raise NoConnection(f"{self.address} did not answer in {max(timeout, 0):.2g} s")
        trouble = self._trouble
        raise Interrupted(sent=False) if trouble is None else NoConnection(trouble)

    async def _check(self, scope: Scope, timeout: float) -> None:
        began, limit = time.monotonic(), min(timeout, self._limit.seconds())
        answered = await self._answers(scope, limit)
        spent = time.monotonic() - began
        if not answered and limit + _LATE_SECONDS < spent < timeout:
            answered = await self._answers(scope, min(spent, timeout - spent, CONNECT_SECONDS_MAX))
        self._limit.note(silent=not answered)
        if not self.was_established:
            kept = min(_KEPT_PER_WAIT * spent, _KEPT_SECONDS_MAX)
            self._kept_until = max(self._kept_until, time.monotonic() + kept)
        if not answered:
            # A first connection goes on being made.
            self.broken = self.was_established and not self.is_kept()
            raise NoConnection(f"{self.address} did not answer in {max(limit, 0):.2g} s")
        self.established = self.was_established = True

    async def _answers(self, scope: Scope, timeout: float) -> bool:
        try:
            await self.call(scope, _protocol.HEALTH_CHECK_PATH, b"", timeout)
        except Interrupted:
            raise Interrupted(sent=False) from None
        except Failure as failure:
            if failure.detail is None and failure.code in (Code.UNAVAILABLE, Code.CANCELLED):
                self.broken = True
                self._limit.note(silent=False)
                raise NoConnection(failure.message) from None
            return failure.detail is not None or failure.code is not Code.DEADLINE_EXCEEDED
        return True


class Nodes:
    """The links of a client in one process."""

    def __init__(
        self, endpoints: Sequence[str], files: CredentialFiles, interceptors: Sequence[object]
    ) -> None:
        self.rotation = Rotation(endpoints)
        self.gate = Gate()
        self.first_attempts = Gate(_FIRST_ATTEMPTS_MAX)
        self.first_commits = Gate(_FIRST_COMMITS_MAX)
        self.outages = Outages(endpoints)
        self._limit = ConnectLimit(self.rotation)
        self._files = files
        self._interceptors = interceptors
        self._lock = runtime.Lock()
        self._links: dict[Address, Link] = {}
        # Calls that wait have links of their own, and so cannot keep the others out.
        self._waiting_links: list[Link] = []
        self._direct_links: set[Link] = set()
        # These were replaced, and are closed once their calls have ended.
        self._retired: list[Link] = []
        self._closed = False

    async def await_names(self, scope: Scope, seconds: float) -> None:
        """Gives the first lookups of names at most so long."""
        end = time.monotonic() + seconds
        while not self.rotation.settle() and not scope.ended and time.monotonic() < end:
            await scope.pause(_NAME_POLL_SECONDS)

    async def link(self, address: Address, waiter: object = None) -> Link:
        """Returns a link to a node with the newest credentials. It may not be established.

        A call that waits passes a `waiter`, and takes it out of the link's `waiters` afterwards.
        """
        if self._retired:
            await self.close_retired()
        credentials = self._files.present()
        link = self._links.get(address)
        if waiter is not None or link is None or not self._serves(link, credentials):
            link = self._choose(address, credentials, waiter)
        return link

    def established_link(self) -> Link | None:
        """Returns the link to the present endpoint if its node has answered, and makes none."""
        link = self._links.get(self.rotation.present[0])
        if link is not None and link.established and self._serves(link, self._files.present()):
            return link
        return None

    def open_direct(self, address: Address, cluster: int) -> Link:
        """Returns a new link to a leader, or for one question, until `retire_direct` or `close`."""
        credentials = self._files.present()
        with self._lock:
            if self._closed:
                raise _failure.Closed
            link = Link(address, credentials, self._interceptors, self._limit, cluster)
            self._direct_links.add(link)
        return link

    def retire_direct(self, link: Link) -> None:
        """Lets a link to a leader take no further calls."""
        with self._lock:
            link.broken = True
            self._direct_links.remove(link)
            self._retired.append(link)

    @staticmethod
    def _serves(link: Link, credentials: Credentials) -> bool:
        return link.credentials is credentials and not link.broken and not link.connection.closed

    def _choose(self, address: Address, credentials: Credentials, waiter: object) -> Link:
        _forks.check_usable()
        with self._lock:
            if self._closed:
                raise _failure.Closed
            self._retire_unfit(credentials, {address, *self.rotation.addresses})
            if waiter is None:
                if address not in self._links:
                    self._links[address] = self._new_link(address, credentials)
                return self._links[address]
            for link in self._waiting_links:
                calls = len(link.waiters) + link.connection.streams()
                if link.address == address and calls < _WAITING_CALLS_MAX:
                    break
            else:
                link = self._new_link(address, credentials)
                self._waiting_links.append(link)
            link.waiters.add(waiter)
            return link

    def _new_link(self, address: Address, credentials: Credentials) -> Link:
        return Link(address, credentials, self._interceptors, self._limit)

    def _retire_unfit(self, credentials: Credentials, addresses: set[Address]) -> None:
        for link in [*self._links.values(), *self._waiting_links]:
            if link.address not in addresses or not self._serves(link, credentials):
                self._retired.append(link)
                if link in self._waiting_links:
                    self._waiting_links.remove(link)
                else:
                    del self._links[link.address]

    async def close_retired(self) -> None:
        """Closes the links that were replaced, unless they still have calls."""
        with self._lock:
            idle = [link for link in self._retired if link.connection.is_idle()]
            self._retired = [link for link in self._retired if link not in idle]
        for link in idle:
            await link.connection.close()

    def blame(
        self, link: Link | None, turn: int, failure: Failure, since: float = math.inf
    ) -> bool:
        """Draws the consequences of a failure. Returns whether there are newer credentials.

        `since` is the time of the call's first failure.
        """
        if link is None:
            return False
        self.outages.note_failure(link.address, failure, since)
        if failure.code is Code.UNAUTHENTICATED and (
            self._files.present(read_now=True) is not link.credentials
        ):
            return True
        if failure.verdict.move_on and link.direct:
            present, turn = self.rotation.present
            if not link.broken and present.target == link.address.target:
                self.rotation.move_on(turn)
            link.avoid()
        elif failure.verdict.move_on:
            if failure.detail is None:
                link.established = False
            if not isinstance(failure, NoConnection):
                link.broken |= not link.is_kept()
            self.rotation.move_on(turn)
        return False

    async def abandon(self, silent: Link, standby: Address) -> None:
        """Leaves a node as an endpoint and as a leader, and has its short calls repeated."""
        target = silent.address.target
        present, turn = self.rotation.present
        if present.target == target:
            self.rotation.move_on(turn)
        self.rotation.move_to(standby)
        with self._lock:
            links = {silent, *self._links.values(), *self._direct_links}
        links = {link for link in links if link.address.target == target and not link.transfers}
        for link in links:
            link.avoid()
        for link in links:
            await link.connection.close()

    def is_outdated(self, link: Link) -> bool:
        """Tells whether there are newer credentials than those of the link."""
        return self._files.present() is not link.credentials

    async def close(self) -> None:
        """Ends all calls and connections."""
        with self._lock:
            self._closed = True
            links = [*self._links.values(), *self._waiting_links, *self._retired]
            links += self._direct_links
        for link in links:
            await link.connection.close()
