"""The operations of a pipeline that have no result: their queues, numbers, repeats and timeouts.

This module sends nothing and does not wait, and a Backlog is not thread-safe. An open operation is
in exactly one place: behind the operation that has its key [L-38], in a queue of its lane, on that
lane's stream, or waiting for its repeat.
"""

import collections
import copy
import math
import time
from collections.abc import Callable
from typing import Any

from rasputin import _failure, _kv_messages
from rasputin import _protocol as protocol
from rasputin._attempts import Attempts
from rasputin._endpoints import Address, Rotation
from rasputin._failure import Closed, Failure, NoConnection
from rasputin._protocol import Message
from rasputin._request_ids import PAUSE_MS_MAX, Numbering, now_ms
from rasputin.errors import FailedPreconditionError, OutcomeUnknownError, RasputinError

_MESSAGE_OPERATIONS_MAX = 256
_MESSAGE_BYTES_MAX = 256 << 10
_OPEN_OPERATIONS_MAX = 4096
_OPEN_BYTES_MAX = 16 << 20
# Beyond this, a pipeline refuses all keys instead of remembering further ones.
_BARRED_BYTES_MAX = 16 << 20
_BARRED_KEY_BYTES = 512
# The id of an operation, its request id and their tags take at most this many bytes.
_ENVELOPE_BYTES = 64
# A look at all timers takes long, so it happens at most this often.
_CHECK_EVERY_SECONDS = 0.004

# This is a key of the default collection, or the name of another one with a key.
Place = bytes | tuple[str, bytes]


class Lane:
    """The operations that wait for the stream to one node, and those whose results it owes."""

    def __init__(self, address: Address, identity: bytes = b"") -> None:
        self.address = address
        self.identity = identity
        # The lane of a leader takes no further operations.
        self.closed = False
        self.unnumbered: collections.deque[Operation] = collections.deque()
        self.ready: collections.deque[Operation] = collections.deque()
        # The oldest comes first. The stream may owe a result whose timeout has passed.
        self.sent: dict[int, Operation] = {}


class Operation(Attempts):
    """A call in a pipeline. A get without options of reading has no request.

    To make a message for it, measure that and copy it would cost more than the rest of sending.
    """

    sequence = 0
    repeat_at = math.inf
    # It was sent last in this lane, or waits for its key to enter it.
    lane: Lane | None = None
    # The last operation ahead of it on its key succeeded at this time.
    moved_at = 0.0

    def __init__(
        self,
        rotation: Rotation,
        timeout: float,
        kind: str,
        collection: str,
        key: bytes,
        request: Message | None,
        future: Any,
    ) -> None:
        Attempts.__init__(self, rotation, timeout, kind != "get")
        self.kind = kind
        self.collection = collection
        self.key = key
        self.place: Place = (collection, key) if collection and collection != "default" else key
        self.request: Any = request
        size = len(collection) + len(key) if request is None else request.ByteSize()
        self.size: int = size + _ENVELOPE_BYTES
        self.future = future
        self.id = 0
        self.done = False
        # These wait for the key while this operation has it, in the order of the program.
        self.behind: collections.deque[Operation] | None = None
        # It waits for its key, and its timeout counts from this time.
        self.queued_at = 0.0
        self.sent_at = 0.0

    def renew_timeout(self, moved_at: float) -> None:
        """Counts the time from a success ahead of it, so that the length of a line fails none."""
        if moved_at > self.queued_at:
            self.deadline += moved_at - self.queued_at
            self.queued_at = moved_at

    def is_owed(self) -> bool:
        """Tells whether a stream owes the result."""
        return self.lane is not None and self.id in self.lane.sent


# It tells the client of a failure, and returns whether there are newer credentials.
Blame = Callable[[Failure], bool]


def _not_executed(cause: object) -> FailedPreconditionError:
    advice = "use a new pipeline" if isinstance(cause, OutcomeUnknownError) else "start both again"
    return FailedPreconditionError(
        f"the operation was not executed, because an earlier write of its key has failed, so "
        f"{advice}; the cause: {cause}"
    )


def _is_same_get(operation: Operation, request: Message | None) -> bool:
    return type(operation.request) is type(request) and bool(operation.request == request)


def _is_own_trouble(outcome: object) -> bool:
    """Tells whether another operation with more time might succeed where this one has failed."""
    return isinstance(outcome, RasputinError) and _failure.is_outage(outcome)


class Backlog:
    """The state of a pipeline."""

    def __init__(self, attempt_timeout: float, unordered: bool) -> None:
        # These operations have their keys. An unordered pipeline has no such thing.
        self._holders: dict[Place, Operation] | None = None if unordered else {}
        # A write with an unknown outcome may still overtake any later operation on these keys.
        self._barred: dict[Place, OutcomeUnknownError] = {}
        self._barred_bytes = 0
        self._attempt_timeout = attempt_timeout
        self._numbering = Numbering()
        self._last_message_ms = 0
        self._count = 0
        self._bytes = 0
        # This lane leads to the endpoints. Any other leads to a leader, and has no repeats [L-17].
        self.home = Lane(Address(""))
        self.lanes = [self.home]
        # An operation stays here, in the order of the ids, until its future is settled.
        self.open: dict[int, Operation] = {}
        # These have ended, and their futures must be settled outside of any lock.
        self.outcomes: list[tuple[Operation, object]] = []
        self.last_id = 0
        self.next_check = math.inf
        self.connecting = False

    def has_room(self) -> bool:
        """Tells whether a further operation may start. A refused one counts until it is settled."""
        count = self._count + len(self.outcomes)
        return count < _OPEN_OPERATIONS_MAX and self._bytes < _OPEN_BYTES_MAX

    def has_work(self, lane: Lane) -> bool:
        """Tells whether there is something to send."""
        return bool(lane.ready or (lane.unnumbered and self._numbering.has_room(1)))

    def add(self, operation: Operation, lane: Lane) -> bool:
        """Starts an operation. Returns whether it is the first in its queue."""
        holders, place = self._holders, operation.place
        queue = lane.unnumbered if operation.write else lane.ready
        if holders is not None and (place in holders or self._barred):
            if self._barred and (refusal := self._refusal(place)):
                operation.id = self.last_id = self.last_id + 1
                operation.done, operation.request, self.open[operation.id] = True, None, operation
                self.outcomes.append((operation, refusal))
                self.next_check = min(self.next_check, time.monotonic())
                return False
            if holder := holders.get(place):
                queue = holder.behind = holder.behind or collections.deque()
                operation.lane, operation.queued_at = lane, time.monotonic()
        # No call stands between these steps, so no signal can come between them.
        if holders is not None and not operation.queued_at:
            holders[place] = operation
        operation.id = self.last_id = self.last_id + 1
        self.open[operation.id] = operation
        self._count += 1
        self._bytes += operation.size
        queue.append(operation)
        if operation.deadline < self.next_check:
            self.next_check = operation.deadline
        return len(queue) == 1 and not operation.queued_at

    def _refusal(self, place: Place) -> FailedPreconditionError | None:
        if self._barred_bytes > _BARRED_BYTES_MAX:
            return FailedPreconditionError(
                "the operation was not executed, because too many writes of its pipeline have an "
                "unknown outcome; use a new pipeline"
            )
        return _not_executed(self._barred[place]) if place in self._barred else None

    def send_home(self, lane: Lane) -> None:
        """Gives the endpoints what a leader's lane has not sent."""
        lane.closed = True
        self.home.ready += lane.ready
        self.home.unnumbered += lane.unnumbered
        lane.ready.clear()
        lane.unnumbered.clear()

    def take_message(self, lane: Lane) -> Message:
        """Returns a PipelineRequest with what is ready. It may have no operations."""
        now, issued_at_ms = time.monotonic(), now_ms()
        if abs(issued_at_ms - self._last_message_ms) > PAUSE_MS_MAX:
            self._numbering.drop_id()
        self._last_message_ms = issued_at_ms
        message = protocol.PIPELINE.request()
        add = message.operations.add
        count = size = 0
        deadline = now
        ready = lane.ready
        while count < _MESSAGE_OPERATIONS_MAX and (ready or self.has_work(lane)):
            queue = ready or lane.unnumbered
            if count and size + queue[0].size > _MESSAGE_BYTES_MAX:
                break
            operation = queue.popleft()
            if operation.done:
                continue
            if (
                operation.deadline - now < operation.attempt_min
                or (operation.write and not operation.may_use(lane.identity))
                or operation.future.cancelled()
            ):
                self._end(operation, operation.error())
                continue
            request, step = operation.request, add()
            step.id = operation.id
            if queue is not ready:
                operation.sequence = self._numbering.begin(request.request_id, 1, issued_at_ms)
            if request is None:
                get = step.get
                get.key = operation.key
                if operation.collection:
                    get.collection = operation.collection
            else:
                getattr(step, operation.kind).CopyFrom(request)
            operation.sent_at, operation.lane = now, lane
            lane.sent[operation.id] = operation
            count += 1
            size += operation.size
            if operation.deadline > deadline:
                deadline = operation.deadline
        message.timeout_ms = min(math.ceil(min(deadline - now, self._attempt_timeout) * 1e3), 2**31)
        self.next_check = min(self.next_check, now + self._attempt_timeout)
        return message

    def take_response(self, lane: Lane, response: Message, blame: Blame) -> None:
        """Ends or repeats the operations that a PipelineResponse answers."""
        for result in response.results:
            operation = lane.sent.pop(result.id, None)
            if operation is None or operation.done:
                continue
            kind = operation.kind
            outcome: object = None
            if kind == "get":
                outcome = _kv_messages.entry(operation.key, result.get)
            if outcome is not None or result.HasField(kind):
                if kind == "set":
                    outcome = _kv_messages.set_result(result.set)
                elif kind != "get":
                    outcome = _kv_messages.operation_result(kind, operation.request, result)
                self._end(operation, outcome)
                continue
            failure = _failure.of_operation(result.error)
            if lane is not self.home:
                failure = _failure.of_leader(failure)
            wait = self._wait_after(operation, lane, failure, blame(failure))
            if wait is not None:
                self._repeat_after(operation, wait)

    def take_failure(self, lane: Lane, failure: Failure, *, renewed: bool, connected: bool) -> None:
        """Notes that the stream broke, or that none could be opened."""
        of_writes = failure
        if connected:
            of_writes = _failure.of_pipeline(failure)
            affected = list(lane.sent.values())
            lane.sent.clear()
        else:
            affected = [*lane.ready, *lane.unnumbered]
        again = [
            one
            for one in affected
            if not one.done
            and self._wait_after(one, lane, of_writes if one.write else failure, renewed)
            is not None
        ]
        if connected:
            self.home.ready.extendleft(reversed(again))

    def _wait_after(
        self, operation: Operation, lane: Lane, failure: Failure, renewed: bool
    ) -> float | None:
        operation.note(failure, lane.identity)
        wait = operation.wait_after(failure, lane.address, renewed=renewed)
        if wait is None:
            self._end(operation, operation.error())
        return wait

    def _repeat_after(self, operation: Operation, wait: float) -> None:
        operation.repeat_at = time.monotonic() + wait
        self.next_check = min(self.next_check, operation.repeat_at)

    def check_timers(self) -> list[Lane]:
        """Ends and repeats what is due. Returns the lanes that owe a result for too long."""
        now = time.monotonic()
        owed_until = {
            lane: next(iter(lane.sent.values())).sent_at + self._attempt_timeout
            for lane in self.lanes
            if lane.sent
        }
        due = min(owed_until.values(), default=math.inf)
        for operation in self.open.values():
            if operation.done:
                continue
            if operation.queued_at and self._holders:
                operation.renew_timeout(self._holders[operation.place].moved_at)
            if operation.deadline <= now:
                if (lane := operation.lane) is not None and operation.is_owed():
                    operation.note(_failure.silence(now - operation.sent_at), lane.identity)
                elif self.connecting and operation.last is None:
                    operation.note(NoConnection(f"{self.home.address} did not answer in time"))
                self._end(operation, operation.error())
                continue
            if operation.repeat_at <= now:
                operation.repeat_at = math.inf
                self.home.ready.append(operation)
            due = min(due, operation.deadline, operation.repeat_at)
        for lane in self.lanes:
            lane.ready = collections.deque(one for one in lane.ready if not one.done)
            lane.unnumbered = collections.deque(one for one in lane.unnumbered if not one.done)
        self.next_check = max(due, now + _CHECK_EVERY_SECONDS)
        return [lane for lane, until in owed_until.items() if until <= now]

    def end_all(self, error: Exception | None = None) -> None:
        """Ends all operations, with an error that is not their own or because of a close."""
        for operation in self.open.values():
            if not operation.done:
                operation.unknown |= operation.write and operation.is_owed()
                closed = Closed().error(unknown=operation.unknown)
                self._end(operation, closed if operation.unknown or error is None else error)

    def _end(self, operation: Operation, outcome: object, has_place: bool = True) -> None:
        holders = self._holders
        if holders is not None and has_place:
            if operation.queued_at or operation.behind or (operation.write and operation.unknown):
                self._give_up_place(holders, operation, outcome)
                return
            del holders[operation.place]
        operation.done = True
        operation.request = None
        self._count -= 1
        self._bytes -= operation.size
        if operation.write and operation.sequence:
            self._numbering.end(operation.sequence, 1)
        self.outcomes.append((operation, outcome))

    def _give_up_place(
        self, holders: dict[Place, Operation], operation: Operation, outcome: object
    ) -> None:
        """Ends an operation that has its key or waits for it, and decides on those behind it."""
        place, request = operation.place, operation.request
        holder = holders[place]
        line = holder.behind or collections.deque()
        self._end(operation, outcome, has_place=False)
        first = 0 if holder is operation else line.index(operation)
        if holder is not operation:
            del line[first]
        unknown = isinstance(outcome, OutcomeUnknownError)
        # The program has withdrawn a write that it has cancelled and that was not executed.
        if (
            operation.write
            and isinstance(outcome, Exception)
            and (unknown or not operation.future.cancelled())
        ):
            for later in reversed([line.pop() for _ in range(len(line) - first)]):
                self._end(later, _not_executed(outcome), has_place=False)
        if holder is not operation:
            return
        if isinstance(outcome, OutcomeUnknownError):
            self._bar(place, outcome)
        # A get may share an answer only if its request has left after the get began.
        if not operation.write and not _is_own_trouble(outcome):
            while line and _is_same_get(line[0], request) and line[0].queued_at < operation.sent_at:
                shared = copy.copy(outcome) if isinstance(outcome, Exception) else outcome
                self._end(line.popleft(), shared, has_place=False)
        if not line:
            del holders[place]
            return
        following = holders[place] = line.popleft()
        if isinstance(outcome, Exception):
            following.failure_ahead = operation.last or operation.failure_ahead
            following.moved_at = operation.moved_at
        else:
            following.moved_at = time.monotonic()
        following.renew_timeout(following.moved_at)
        following.behind, following.queued_at = line, 0.0
        lane = following.lane
        lane = self.home if lane is None or lane.closed else lane
        (lane.unnumbered if following.write else lane.ready).append(following)

    def _bar(self, place: Place, error: OutcomeUnknownError) -> None:
        if self._barred_bytes <= _BARRED_BYTES_MAX:
            key = place if isinstance(place, bytes) else place[1]
            self._barred[place] = copy.copy(error)
            self._barred_bytes += len(key) + len(error.message) + _BARRED_KEY_BYTES
