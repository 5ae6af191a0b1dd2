# Generated from aio/_caller.py by client/python/generate.sh. Do not edit.
"""Makes calls: it finds a node, repeats attempts, and numbers writes [L-2] [L-3] [L-5].

All parts of a client share its Caller. It knows nothing about the meaning of a call.
"""

import math
import time
from collections.abc import Callable, Sequence
from typing import Protocol, TypeVar

from rasputin import _arguments as arguments
from rasputin import _exit, _failure, _forks
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._attempts import Attempts
from rasputin._credentials import CredentialFiles
from rasputin._failure import Closed, Failure
from rasputin._outages import logger
from rasputin._protocol import Message, Method
from rasputin._request_ids import RequestIds
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._leaders import Leaders
from rasputin.blocking._lookout import Lookout
from rasputin.blocking._nearest import Nearest
from rasputin.blocking._nodes import WATCHED_BYTES_MAX, Link, Nodes
from rasputin.blocking._roll_call import RollCall
from rasputin.blocking._scope import Scope
from rasputin.blocking._turn_lines import TurnLines

T = TypeVar("T")
# It waits for the results of a producer, a pipeline or a recorder, at most for this many seconds.
Finish = Callable[[float], None]

_CALL_SECONDS = 10.0
# A range knows a request id for ten minutes, so it recognises each repeat in this time [L-19].
_DELIVERY_SECONDS = 300.0
# After longer advice a call keeps its place, or a whole burst would queue for its user's limit.
_SHORT_ADVICE_SECONDS = 1.0
_ROUTED = {one.path for one in (protocol.GET, protocol.SET, protocol.CAS, protocol.DELETE)}


def encode(request: Message) -> bytes:
    """Returns the bytes of a request that is not too large [L-7]."""
    encoded: bytes = request.SerializeToString()
    if len(encoded) > arguments.REQUEST_BYTES_MAX:
        raise arguments.too_large("request", len(encoded), arguments.REQUEST_BYTES_MAX)
    return encoded


class Sender(Protocol):
    """A producer or the pump of a pipeline."""

    def _finish(self, seconds: float | None) -> None: ...
    def close(self) -> None: ...


class Caller:
    """The settings of a client, and its state in this process."""

    def __init__(
        self,
        endpoints: Sequence[str],
        files: CredentialFiles,
        timeout: float | None,
        attempt_timeout: float,
        silence_timeout: float,
        interceptors: Sequence[object],
        routing: bool | None,
    ) -> None:
        self.endpoints = endpoints
        self.timeout = timeout or _CALL_SECONDS
        self._delivery_timeout = timeout or _DELIVERY_SECONDS
        self.attempt_timeout = attempt_timeout
        self.silence_timeout = silence_timeout
        self._files = files
        self._interceptors = interceptors
        self._routing = routing
        # For each collection, this has the number of partitions and when it was learnt.
        self.partition_counts: dict[str, tuple[int, float]] = {}
        _forks.notice()
        self._begin()
        with _forks.lock:
            _forks.clients.add(self)

    def _begin(self) -> None:
        """Makes all that belongs to one process."""
        self._scope = Scope()
        self.nodes: Nodes = Nodes(self.endpoints, self._files, self._interceptors)
        self.roll_call: RollCall = RollCall(self.nodes, self._scope)
        self._lookout = Lookout(self.nodes, self._scope, self.attempt_timeout)
        self.nearest = Nearest(self.nodes, self._scope)
        self.leaders: Leaders | None = self._new_leaders()
        self._ids = RequestIds()
        self.turn_lines = TurnLines()
        self.producers: set[Finish] = set()
        # These producers and pipelines have begun, and are not closed or have a failure to report.
        self.senders: dict[Sender, None] = {}

    @property
    def scope(self) -> Scope:
        """The scope of the client in this process."""
        _forks.notice()
        return self._scope

    @property
    def ids(self) -> RequestIds:
        """The request ids of the client in this process."""
        _forks.notice()
        return self._ids

    def _new_leaders(self) -> Leaders | None:
        if self._routing is False:
            return None
        return Leaders(self.nodes, self.roll_call, self._scope, forced=bool(self._routing))

    def start_afresh(self) -> None:
        """Replaces all that the child of a fork must not share with its parent [L-4]."""
        closed = self._scope.ended
        self._scope.disown()
        _forks.heirlooms += self.nodes, self.leaders, self.nearest
        self._begin()
        self._scope.ended = closed

    def close(self, block_error: type[BaseException] | None = None) -> None:
        """Closes the `senders`, ends everything else, and raises their first failure [L-16].

        After an error of the program's block, their failures are only logged.
        """
        scope, failures = self.scope, []
        deadline = None
        try:
            if scope.patience(block_error) is None:
                failures = self._close_senders()
            deadline = time.monotonic() + _exit.SECONDS
            self._finish_by(deadline)
        except runtime.ENDINGS as error:
            if scope.patience(type(error)):
                self._finish_by(deadline or time.monotonic() + _exit.SECONDS)
            raise
        finally:
            scope.end()
            self.nodes.close()
            scope.close()
            self.senders.clear()
        for failure in failures[1:] if block_error is None else failures:
            logger.warning("closing a Rasputin client has found a failure: %s", failure)
        if failures and block_error is None:
            raise failures[0]

    def _close_senders(self) -> list[Exception]:
        failures = []
        # The wait comes first, so that an exit during it gives all of them one deadline [L-28].
        for sender in list(self.senders):
            sender._finish(None)
        for sender in list(self.senders):
            try:
                sender.close()
            except Exception as error:
                failures.append(error)
        return failures

    def _finish_by(self, deadline: float) -> None:
        # All begin to send before the first one is awaited.
        for end in (time.monotonic(), deadline):
            for finish in list(self.producers):
                finish(max(end - time.monotonic(), 0))

    def seconds(self, timeout: Duration | None) -> float:
        """Returns the timeout of a call."""
        return self.timeout if timeout is None else arguments.timeout("timeout", timeout)

    def delivery_seconds(self, timeout: Duration | None) -> float:
        """Returns the timeout in a producer, a pipeline, or a transaction that has queued."""
        return self._delivery_timeout if timeout is None else self.seconds(timeout)

    def patience(self, timeout: Duration | None) -> float:
        """Returns the time of an attempt that carries the data of an object."""
        return max(self.attempt_timeout, self.seconds(timeout) / 2)

    def attempts(self, timeout: Duration | None, *, write: bool = False) -> Attempts:
        """Begins the time of a call."""
        _forks.notice()
        attempts = Attempts(self.nodes.rotation, self.seconds(timeout), write)
        if timeout is None:
            attempts.queue_seconds = self._delivery_timeout - self.timeout
        return attempts

    def run(
        self,
        attempts: Attempts,
        attempt: Callable[[Link, float], T],
        scope: Scope | None = None,
        attempt_timeout: float | None = None,
        *,
        waiting: bool = False,
    ) -> T:
        """Is like `run_at_once`, but in a burst the call first waits for its place [L-2]."""
        gate, scope = self.nodes.first_attempts, scope or self._scope
        try:
            if attempts.may_queue:
                self.nodes.first_commits.enter(attempts, scope, None)
            gate.enter(attempts, scope, None)
            attempts.failure_ahead = gate.outage
            result = self.run_at_once(attempts, attempt, scope, attempt_timeout, waiting=waiting)
            gate.note_answer(attempts)
            return result
        finally:
            self._leave_gates(attempts)

    def _leave_gates(self, attempts: Attempts) -> None:
        self.nodes.first_attempts.leave(attempts)
        if attempts.may_queue:
            self.nodes.first_commits.leave(attempts)

    def run_at_once(
        self,
        attempts: Attempts,
        attempt: Callable[[Link, float], T],
        scope: Scope | None = None,
        attempt_timeout: float | None = None,
        *,
        waiting: bool = False,
    ) -> T:
        """Calls `attempt` with a link and its time, until it raises no Failure or the call ends.

        With `waiting`, it takes a link for the calls that stay open for long [L-12].
        """
        scope = scope or self._scope
        if not self.nodes.rotation.settled:
            self.nodes.await_names(scope, (attempts.deadline - time.monotonic()) / 2)
        while not scope.ended:
            left = attempts.deadline - time.monotonic()
            if left < attempts.attempt_min:
                raise attempts.error()
            address, turn = self.nodes.rotation.present
            link = None if attempts.target is None else self._leader_of(attempts)
            try:
                link = link or self.nodes.link(address, attempts if waiting else None)
                if not attempts.may_use(link.credentials.identity):
                    raise attempts.error()
                if not link.established or not self.roll_call.admits(link):
                    self._prepare(link, scope, attempts, attempt_timeout)
                    left = attempts.deadline - time.monotonic()
                    if left < attempts.attempt_min:
                        raise attempts.error()
                if attempts.watched and attempts.last is None:
                    self._lookout.watch(link, attempts)
                result = attempt(link, min(left, attempt_timeout or self.attempt_timeout))
                link.quiet_since = time.monotonic()
                self.nodes.outages.note_success(repeated=attempts.last is not None)
                return result
            except Failure as failure:
                if link is not None and link.direct:
                    failure, address = _failure.of_leader(failure), link.address
                attempts.note(failure, link.credentials.identity if link else b"")
                if scope.ended:
                    break
                renewed = self.nodes.blame(link, turn, failure, attempts.failing_since)
                wait = attempts.wait_after(failure, address, renewed=renewed)
                if wait is None:
                    raise attempts.error() from None
            finally:
                if link is not None:
                    (link.waiters if waiting else link.watched).discard(attempts)
            # A burst that waits for its connection must not arrive there all at once.
            if isinstance(attempts.last, _failure.NoConnection):
                self.nodes.first_attempts.outage = attempts.last
            elif attempts.last is None or attempts.last.retry_after <= _SHORT_ADVICE_SECONDS:
                self._leave_gates(attempts)
            scope.pause(wait)
        raise Closed().error(unknown=attempts.unknown)

    def _prepare(
        self, link: Link, scope: Scope, attempts: Attempts, attempt_timeout: float | None
    ) -> None:
        """Raises a Failure unless the link can take a request."""
        if not link.established:
            left = attempts.deadline - time.monotonic()
            link.establish(scope, min(left, attempt_timeout or left))
        if not self.roll_call.admits(link):
            left = attempts.deadline - time.monotonic()
            self.roll_call.admit(link, scope, min(left, self.attempt_timeout))

    def _leader_of(self, attempts: Attempts) -> Link | None:
        """Only the first attempt gets a leader."""
        leaders, request, attempts.target = self.leaders, attempts.target, None
        if leaders is None or (link := leaders.find_for(request)) is None:
            return None
        return link if leaders.serves(link) else None

    def run_waiting(
        self, attempts: Attempts, attempt: Callable[[Link, float], T], scope: Scope
    ) -> T:
        """Runs a call that may stay open for long. It has begun when it ends, or says so before."""
        gate, begun = self.nodes.gate, False
        try:
            patience = min(self.attempt_timeout, (attempts.deadline - time.monotonic()) / 2)
            gate.enter(attempts, scope, patience)
            result = self.run_at_once(attempts, attempt, scope, waiting=True)
            begun = True
        finally:
            gate.leave(attempts, begun=begun)
        return result

    def call_waiting(
        self, method: Method, request: Message, timeout: float, scope: Scope
    ) -> Message:
        """Makes a single call that is safe to repeat, and that its node may hold back [L-12]."""
        encoded, attempts = encode(request), self.attempts(timeout)

        def attempt(link: Link, seconds: float) -> bytes:
            self.nodes.gate.leave(attempts, begun=True)
            return link.call(scope, method.path, encoded, seconds)

        return method.response.FromString(self.run_waiting(attempts, attempt, scope))

    def call(
        self,
        method: Method,
        request: Message,
        timeout: Duration | None,
        *,
        write: bool = False,
        scope: Scope | None = None,
        attempt_timeout: float | None = None,
        outlasts_overload: bool = False,
        queued_deadline: float = -math.inf,
    ) -> Message:
        """Makes a single call that is safe to repeat as it is."""
        path, encoded = method.path, encode(request)

        def attempt(link: Link, seconds: float) -> bytes:
            if scope is None:
                return link.call_unscoped(path, encoded, seconds)
            return link.call(scope, path, encoded, seconds)

        attempts = self.attempts(timeout, write=write)
        attempts.outlasts_overload = outlasts_overload
        attempts.queued_deadline = queued_deadline
        attempts.watched = len(encoded) <= WATCHED_BYTES_MAX
        if path in _ROUTED:
            attempts.target = request
        elif method is protocol.COMMIT and request.within_run and request.operations:
            pivot = request.operations[0]
            attempts.target = protocol.GET.request(collection=pivot.collection, key=pivot.get.key)
        if method is protocol.GET and request.staleness_max_ms:
            self.nearest.seek()
        return method.response.FromString(self.run(attempts, attempt, scope, attempt_timeout))

    def get(self, request: Message, timeout: Duration | None) -> Message:
        """Reads a key. Its first attempt may share a call with those of other gets [L-42]."""
        encoded, attempts = encode(request), self.attempts(timeout)
        attempts.watched, attempts.target = True, request
        if request.staleness_max_ms:
            self.nearest.seek()

        def attempt(link: Link, seconds: float) -> Message:
            alone = attempts.last is not None or request.at_least_version != 0
            return link.connection.get(encoded, seconds, alone=alone)

        return self.run(attempts, attempt)

    def write(
        self,
        method: Method,
        request: Message,
        timeout: Duration | None,
        attempt_timeout: float | None = None,
        queued_deadline: float = -math.inf,
    ) -> Message:
        """Gives a write its request id, and makes the call."""
        ids = self.ids
        ticket = ids.begin(request.request_id, 1)
        try:
            return self.call(
                method,
                request,
                timeout,
                write=True,
                attempt_timeout=attempt_timeout,
                queued_deadline=queued_deadline,
            )
        finally:
            ids.end(ticket)

    def collect(
        self,
        method: Method,
        request: Message,
        timeout: Duration | None,
        scope: Scope,
        *,
        has_data: Callable[[Message], bool],
        bytes_max: int,
        attempt_timeout: float | None = None,
    ) -> tuple[list[Message], bool]:
        """Reads a part of a stream that a further call can continue.

        Returns the responses, and whether the stream has ended. It is cut off at `bytes_max`. If it
        breaks after a response with data, that counts as a success, unless it advises a wait.
        """
        encoded = encode(request)

        def attempt(link: Link, seconds: float) -> tuple[list[Message], bool]:
            turn = self.nodes.rotation.present[1]
            responses: list[Message] = []
            size = 0
            try:
                with link.stream(scope, method.path, encoded, seconds) as stream:
                    while (response := stream.read()) is not None:
                        responses.append(method.response.FromString(response))
                        size += len(response)
                        if size >= bytes_max:
                            return responses, False
            except Failure as failure:
                if scope.ended or failure.retry_after or not any(map(has_data, responses)):
                    raise
                self.nodes.blame(link, turn, failure)
                return responses, False
            return responses, True

        return self.run(self.attempts(timeout), attempt, scope, attempt_timeout)
