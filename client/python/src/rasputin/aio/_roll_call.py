"""Asks the endpoints for their cluster, and keeps requests back while they differ [L-37].

Each question has a worker, which exists only meanwhile.
"""

import dataclasses
import functools
import math
import re
import time

from rasputin import _protocol as protocol
from rasputin._endpoints import Address
from rasputin._failure import Failure, NoConnection, Repeat
from rasputin.aio import _runtime as runtime
from rasputin.aio._nodes import Link, Nodes
from rasputin.aio._scope import Scope
from rasputin.errors import Code, Reason

_QUESTION_SECONDS = 5.0
_GRACE_SECONDS = 0.5
# The other endpoints need three round trips more, because their connections are new.
_ROUND_TRIPS_TO_CONNECT = 3
_ROUND_SECONDS_MIN = 0.05
_POLL_SECONDS_MIN = 0.001
_CLUSTER_IN_REFUSAL = re.compile(r"another cluster answers, (\d+)")


@dataclasses.dataclass
class _Answer:
    asking: bool = False
    # It is None until the node has answered, and empty if that has told no cluster.
    cluster: str | None = None
    # The last question has ended with this.
    error: Exception | None = None
    ended: float = -math.inf


class RollCall:
    """What the endpoints of a client have answered in one process."""

    def __init__(self, nodes: Nodes, scope: Scope) -> None:
        self._nodes = nodes
        self._scope = scope
        self._lock = runtime.Lock()
        self._answers: dict[Address, _Answer] = {}
        self._answered: set[Address] = set()
        # It is the refusal while the endpoints differ.
        self._mixed = ""
        self._open = 0
        self._began = self._others_until = -math.inf
        # An endpoint has told its cluster in this round.
        self._heard = False

    def is_calm(self) -> bool:
        """Returns False while the endpoints differ, or their answers are still awaited."""
        return not self._mixed and not self._awaits_others()

    def admits(self, link: Link) -> bool:
        """Tells whether a request may go on this link without `admit`."""
        if link.direct or link.address in self._answered:
            return self.is_calm()
        return len(self._nodes.rotation.addresses) < 2

    async def admit(self, link: Link, scope: Scope, timeout: float) -> None:
        """Raises a Failure unless a request may go on this established link."""
        since = time.monotonic()
        while not link.direct:
            waited = time.monotonic() - since
            with self._lock:
                own = self._answers.setdefault(link.address, _Answer())
                due = self._begin_round(link.address, own, since)
                if not due and self._is_decided(own, since, hurried=waited >= timeout / 2):
                    self._conclude(link.address, own)
                    return
            if not due and (waited >= timeout or scope.ended):
                raise NoConnection(f"{link.address} did not answer in {max(timeout, 0):.2g} s")
            for address, answer in due.items():
                await self._begin_question(address, answer, link if answer is own else None)
            await scope.pause(min(max(waited / 4, _POLL_SECONDS_MIN), _ROUND_SECONDS_MIN))

    def _awaits_others(self) -> bool:
        return self._open > 0 and time.monotonic() < self._others_until

    def _is_doubtful(self, own: _Answer) -> bool:
        return own.cluster is None or bool(self._mixed)

    def _begin_round(self, address: Address, own: _Answer, since: float) -> dict[Address, _Answer]:
        """Returns the endpoints that the caller must ask."""
        now = time.monotonic()
        is_due = self._is_doubtful(own) and not own.asking and own.ended < since
        if not is_due or now < self._began + _ROUND_SECONDS_MIN or self._scope.ended:
            return {}
        self._began, self._heard = now, False
        addresses = (address, *self._nodes.rotation.addresses)
        self._answers = {one: self._answers.get(one, _Answer()) for one in addresses}
        due = {one: answer for one, answer in self._answers.items() if not answer.asking}
        for answer in due.values():
            answer.asking = True
        self._open += len(due)
        self._compare()
        return due

    def _is_decided(self, own: _Answer, since: float, *, hurried: bool) -> bool:
        if self._is_doubtful(own) and own.asking:
            return self._heard and not self._awaits_others()
        if self._is_doubtful(own) and own.ended < since:
            return False
        return hurried or not self._awaits_others()

    def _conclude(self, address: Address, own: _Answer) -> None:
        if self._mixed:
            detail = protocol.ErrorDetail(reason=Reason.FAILED_PRECONDITION.value)
            raise Failure(Code.FAILED_PRECONDITION, self._mixed, detail)
        if own.cluster is not None:
            return
        if own.asking or own.error is None:
            raise NoConnection(f"{address} did not answer in time")
        if not isinstance(own.error, Failure):
            return  # An interceptor has raised it, and shows it to the caller with the request.
        if own.error.verdict.repeat is Repeat.EACH_ENDPOINT:
            raise Failure(own.error.code, own.error.message, own.error.detail)
        raise NoConnection(own.error.message)

    async def _begin_question(self, address: Address, answer: _Answer, link: Link | None) -> None:
        ask = functools.partial(self._ask, address, answer, link)
        try:
            self._scope.start(functools.partial(ask, _QUESTION_SECONDS), "roll-call")
        except RuntimeError:
            # A process that is ending gets no further thread, but still sends for its producers.
            await ask(_QUESTION_SECONDS if link else _GRACE_SECONDS)

    async def _ask(
        self, address: Address, answer: _Answer, link: Link | None, seconds: float
    ) -> None:
        """Without a link, the question has a connection of its own."""
        spare: Link | None = None
        cluster: str | None = None
        error: Exception | None = None
        try:
            if link is None:
                link = spare = self._nodes.open_direct(address, 0)
            await link.connection.call(protocol.WHO_AM_I_PATH, b"", seconds, "none")
            cluster = ""
        except Failure as failure:
            error = failure.with_traceback(None)
            if found := _CLUSTER_IN_REFUSAL.search(failure.message):
                cluster = found[1]
            elif failure.code in (Code.UNIMPLEMENTED, Code.PERMISSION_DENIED):
                cluster = ""
        except Exception as other:
            error = other.with_traceback(None)
        finally:
            self._note(answer, cluster, error)
            if spare is not None:
                self._nodes.retire_direct(spare)
        await self._nodes.close_retired()

    def _note(self, answer: _Answer, cluster: str | None, error: Exception | None) -> None:
        with self._lock:
            now = time.monotonic()
            answer.asking, answer.error, answer.ended = False, error, now
            # Calls read without the lock, so nothing may look calm in between.
            if cluster and not self._heard:
                self._heard = True
                connecting = _ROUND_TRIPS_TO_CONNECT * (now - self._began)
                self._others_until = now + _GRACE_SECONDS + connecting
            if cluster is not None:
                answer.cluster = cluster
                self._compare()
            self._open -= 1

    def _compare(self) -> None:
        told = {one: answer.cluster for one, answer in self._answers.items() if answer.cluster}
        places = ", ".join(f"{one} to {cluster}" for one, cluster in told.items())
        self._mixed = (
            f"the endpoints lead to different clusters ({places}); name only nodes of one cluster"
            if len(set(told.values())) > 1
            else ""
        )
        self._answered = {one for one, said in self._answers.items() if said.cluster is not None}
