# Generated from aio/_caller.py by client/python/generate.sh. Do not edit.
"""Makes calls: it finds a node, repeats attempts, and numbers writes [L-2] [L-3] [L-5].

All parts of a client share its Caller. It knows nothing about the meaning of a call.
"""

import math
import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from rasputin import _arguments as arguments
from rasputin import _failure, _forks
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._attempts import Attempts
from rasputin._credentials import CredentialFiles
from rasputin._failure import Closed, Failure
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

_CALL_SECONDS = 10.0
# A range knows a request id for ten minutes, so it recognises each repeat in this time [L-19].
_DELIVERY_SECONDS = 300.0
# Closing waits so long for the producers.
_GRACE_SECONDS = 5.0
_ROUTED = {one.path for one in (protocol.GET, protocol.SET, protocol.CAS, protocol.DELETE)}


def encode(request: Message) -> bytes:
    """Returns the bytes of a request that is not too large [L-7]."""
    encoded: bytes = request.SerializeToString()
    if len(encoded) > arguments.REQUEST_BYTES_MAX:
        raise arguments.too_large("request", len(encoded), arguments.REQUEST_BYTES_MAX)
    return encoded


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
        # Each of these waits at most so many seconds for a producer, a pipeline or a recorder.
        self.producers: set[Callable[[float], None]] = set()
        self.attempt_timeout = attempt_timeout
        self.silence_timeout = silence_timeout
        self._files = files
        self._interceptors = interceptors
        self._routing = routing
        self.scope = Scope()
        self.nodes = Nodes(endpoints, files, interceptors)
        self.roll_call = RollCall(self.nodes, self.scope)
        self._lookout = Lookout(self.nodes, self.scope, self.attempt_timeout)
        self._nearest = Nearest(self.nodes, self.scope)
        self.leaders = self._new_leaders()
        self.ids = RequestIds()
        self.turn_lines = TurnLines()
        with _forks.lock:
            _forks.clients.add(self)

    def _new_leaders(self) -> Leaders | None:
        if self._routing is False:
            return None
        return Leaders(self.nodes, self.roll_call, self.scope, forced=bool(self._routing))

    def start_afresh(self) -> None:
        """Replaces all that the child of a fork must not share with its parent [L-4]."""
        closed = self.scope.ended
        self.scope.disown()
        _forks.heirlooms += self.nodes, self.leaders, self._nearest
        self.scope = Scope()
        self.nodes = Nodes(self.endpoints, self._files, self._interceptors)
        self.roll_call = RollCall(self.nodes, self.scope)
        self._lookout = Lookout(self.nodes, self.scope, self.attempt_timeout)
        self._nearest = Nearest(self.nodes, self.scope)
        self.leaders = self._new_leaders()
        self.ids = RequestIds()
        self.turn_lines = TurnLines()
        self.producers = set()
        if closed:
            self.scope.end()

    def close(self) -> None:
        """Lets the `producers` finish, and ends all calls, workers and connections."""
        deadline = time.monotonic() + _GRACE_SECONDS
        try:
            self._finish_by(deadline)
        except runtime.ENDINGS as error:
            if self.scope.patience(type(error)):
                self._finish_by(deadline)
            raise
        finally:
            self.scope.end()
            self.nodes.close()
            self.scope.close()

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
    ) -> T:
        """Is like `run_at_once`, but in a burst the call first waits for its place [L-2]."""
        gate = self.nodes.first_attempts
        try:
            if attempts.may_queue:
                self.nodes.first_commits.enter(attempts, scope or self.scope, None)
            gate.enter(attempts, scope or self.scope, None)
            attempts.failure_ahead = gate.outage
            result = self.run_at_once(attempts, attempt, scope, attempt_timeout)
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
        scope = scope or self.scope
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
            else:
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
            self._nearest.seek()
        return method.response.FromString(self.run(attempts, attempt, scope, attempt_timeout))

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
        if method is protocol.SCAN and request.staleness_max_ms:
            self._nearest.seek()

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
