# Generated from aio/_lookout.py by client/python/generate.sh. Do not edit.
"""Notices a node that has frozen or vanished, long before an attempt times out [L-35].

Each link with calls has one timer, so that a call needs none.
"""

import functools
import time

from rasputin import _protocol as protocol
from rasputin._endpoints import Address
from rasputin._failure import Failure
from rasputin._outages import logger
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._nodes import Link, Nodes
from rasputin.blocking._scope import Scope
from rasputin.errors import Code

_QUIET_SECONDS_MIN = 0.5
_LAST_CHANCE_SECONDS = 0.05
_STANDBYS_MAX = 5


class Lookout:
    """Watches the calls of a client in one process."""

    def __init__(self, nodes: Nodes, scope: Scope, attempt_timeout: float) -> None:
        self._nodes = nodes
        self._scope = scope
        self._patience = max(attempt_timeout / 6, _QUIET_SECONDS_MIN)
        self._lock = runtime.Lock()
        self._timed: set[Link] = set()

    def watch(self, link: Link, call: object) -> None:
        """Adds a call to the link's `watched`. The caller takes it out when it has ended."""
        if not link.watched:
            link.quiet_since = time.monotonic()
        link.watched.add(call)
        if link not in self._timed and len(self._nodes.rotation.addresses) > 1:
            self._set_timer(link)

    def _set_timer(self, link: Link) -> None:
        with self._lock:
            if link in self._timed or self._scope.ended:
                return
            self._timed.add(link)
        look = functools.partial(self._look, link, link.quiet_since)
        seconds = link.quiet_since + self._patience - time.monotonic()
        try:
            runtime.start_later(self._scope, seconds, look, "lookout")
        except RuntimeError:
            # A process that is ending, or has too many threads, gets no further one.
            self._timed.discard(link)

    def _look(self, link: Link, since: float) -> None:
        if link.watched and _is_quiet(link, since):
            scope = Scope(self._scope)
            try:
                self._examine(link, since, scope)
            except Exception as error:
                # It may be that of an interceptor.
                logger.debug("the silence of %s stays unexplained: %r", link.address, error)
            finally:
                scope.end()
        if link.quiet_since == since:
            link.quiet_since = time.monotonic()
        self._timed.discard(link)
        if link.watched:
            self._set_timer(link)

    def _examine(self, link: Link, since: float, scope: Scope) -> None:
        """Leaves the node if it is silent while another one answers.

        Without that standby, the cause may be this process, its network, or a load on all nodes.
        """
        others = self._nodes.rotation.others_than(link.address)[:_STANDBYS_MAX]
        if not others or link.is_kept():
            return
        afresh = functools.partial(self._connect_afresh, link, scope)
        runtime.start_later(scope, self._patience / 2, afresh, "lookout")
        if not _is_silent(link, since, self._patience):
            return
        # Any of them may be a further address of the silent node, so none waits for the former.
        race = Scope(scope)
        answers: list[tuple[Address, float]] = []
        for rank, other in enumerate(others):
            ask = functools.partial(self._ask, other, race, answers)
            runtime.start_later(race, rank * self._patience / _STANDBYS_MAX, ask, "lookout")
        race.pause(3 * self._patience)
        if answers:
            standby, seconds = answers[0]
            if _is_silent(link, since, seconds + _LAST_CHANCE_SECONDS):
                self._nodes.abandon(link, standby)

    def _ask(self, other: Address, race: Scope, answers: list[tuple[Address, float]]) -> None:
        """Ends the race if this address answers, and notes how long that took."""
        began = time.monotonic()
        try:
            link = self._nodes.link(other)
            if not link.established:
                link.establish(self._scope, self._patience)
            # With the second check, the fresh connection has had time for four round trips.
            for _ in range(2):
                link.connection.call(protocol.HEALTH_CHECK_PATH, b"", self._patience)
        except Exception as error:
            # It may be that of an interceptor.
            logger.debug("%s is no standby: %r", other, error)
            return
        answers.append((other, time.monotonic() - began))
        race.end()

    def _connect_afresh(self, link: Link, scope: Scope) -> None:
        """Ends the quiet if the node answers on a new connection.

        The checks on the old one may wait behind a large response, which no request foretells.
        """
        fresh = runtime.Connection(link.address, link.credentials, (), link.cluster)
        try:
            check = fresh.open(protocol.HEALTH_CHECK_PATH, b"", None)
            scope.at_end(check.cancel)
            try:
                check.read()
            except Failure as failure:
                # These lead back to the call, and that cycle would keep its connection open.
                failure.__traceback__ = failure.__context__ = None
            if fresh.is_ready():
                link.quiet_since = time.monotonic()
        except Failure:
            pass  # A fork has closed the connection.
        finally:
            fresh.close()


def _is_quiet(link: Link, since: float) -> bool:
    return link.quiet_since == since and not link.transfers


def _is_silent(link: Link, since: float, seconds: float) -> bool:
    try:
        link.connection.call(protocol.HEALTH_CHECK_PATH, b"", seconds)
    except Failure as failure:
        return failure.code is Code.DEADLINE_EXCEEDED and _is_quiet(link, since)
    return False
