# Generated from aio/_pump.py by client/python/generate.sh. Do not edit.
"""Moves the operations of a pipeline over its streams [L-11] [L-17].

One worker opens one stream after another to the endpoints and reads them, and one minds the timers.
A stream to a leader has a worker that ends with it. gRPC asks for the next message whenever it can
send one. One lock guards the backlog and the legs. Futures are settled without it.
"""

import contextlib
import dataclasses
import functools
import math
import time
from collections.abc import Iterator
from typing import Any

from rasputin import _exit, _failure, _forks
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._attempts import next_wait
from rasputin._backlog import Backlog, Lane, Operation
from rasputin._connect_limit import CONNECT_SECONDS_MAX
from rasputin._failure import Closed, Failure, Interrupted
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin._unread import UnreadErrors
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._leaders import Leaders
from rasputin.blocking._nodes import Link
from rasputin.blocking._scope import Scope
from rasputin.errors import FailedPreconditionError


@dataclasses.dataclass
class _Leg:
    """One stream. When it is leaving, it takes no more operations but still gives its results."""

    link: Link
    turn: int
    lane: Lane
    work: runtime.Condition
    stream: runtime.Stream | None = None
    leaving: bool = False


class Pump:
    """The workers of a pipeline."""

    def __init__(self, caller: Caller, timeout: float, unordered: bool) -> None:
        self.scope = Scope(caller.scope)
        self._caller = caller
        self._timeout = timeout
        self._backlog = Backlog(caller.attempt_timeout, unordered)
        self._unread = UnreadErrors(runtime.is_unread)
        self._lock = runtime.Lock()
        self._work = runtime.Condition(self._lock)
        self._timers = runtime.Condition(self._lock)
        self._progress = runtime.Condition(self._lock)
        self._legs: dict[Lane, _Leg] = {}
        # These take further operations.
        self._to_leaders: dict[Link, _Leg] = {}
        self._clock_wakes = math.inf
        self._breaks = 0
        self._started = False
        self._closing = False
        # These futures were open when the program, its loop or the client began to end.
        self._last_futures: set[runtime.Future[Any]] = set()
        self._reported = 0

    def offer(
        self, kind: str, name: str, key: bytes, request: Message | None, timeout: Duration | None
    ) -> runtime.Future[Any] | None:
        """Starts an Operation and returns its future, or returns None if there is no room."""
        backlog = self._backlog
        seconds = self._timeout if timeout is None else self._caller.seconds(timeout)
        if self.scope.ended or not _forks.mark[0]:
            self._adopt()
        with self._lock:
            if self._closing or self.scope.ended:
                raise Closed().error()
            if not backlog.has_room():
                return None
            if not self._started:
                self._start()
            future = self._new_future()
            rotation = self._caller.nodes.rotation
            lane, work, leaders = backlog.home, self._work, self._caller.leaders
            if leaders is not None:
                is_plain = request is None or kind != "get"
                link = leaders.find(name, key) if is_plain else leaders.find_for(request)
                if link and (leg := self._to_leaders.get(link) or self._open_leg(leaders, link)):
                    lane, work = leg.lane, leg.work
            try:
                if backlog.add(
                    Operation(rotation, seconds, kind, name, key, request, future), lane
                ):
                    work.notify_all()
            except BaseException:
                # A signal must not leave the operation with a sleeping worker.
                work.notify_all()
                raise
            if backlog.next_check < self._clock_wakes:
                self._timers.notify_all()
        return future

    def _adopt(self) -> None:
        """Fails, unless this is the child of a fork and its parent had not used the pipeline."""
        _forks.notice()
        with _forks.lock:
            if self.scope.inherited and not (self._started or self._closing):
                self.scope = Scope(self._caller.scope)
        if self.scope.ended:
            raise Closed().error()

    def submit(
        self, kind: str, name: str, key: bytes, request: Message | None, timeout: Duration | None
    ) -> runtime.Future[Any]:
        """Starts an operation once there is room, and returns its future."""
        while (future := self.offer(kind, name, key, request, timeout)) is None:
            with self._lock:
                self._progress.wait_for(lambda: self._backlog.has_room() or self.scope.ended)
        return future

    def flush(self, seconds: float | None = None) -> None:
        """Waits for the operations that have started so far."""
        if self.scope.inherited:
            return
        if seconds is None and self.scope.is_own_worker():
            raise FailedPreconditionError(
                "the callback of a future cannot wait for its pipeline; flush or close it elsewhere"
            )
        backlog = self._backlog
        with self._lock:
            last = backlog.last_id
            self._progress.wait_for(lambda: next(iter(backlog.open), math.inf) > last, seconds)

    def raise_unread(self) -> None:
        """Raises an error that the program has not read, if there is one [L-39]."""
        if not self.scope.inherited and (error := self._take_unread()) is not None:
            raise error

    def _take_unread(self) -> Exception | None:
        with self._lock:
            return self._unread.take()

    def close(self, block_error: type[BaseException] | None = None) -> None:
        """Waits for the results, and ends the pipeline. It logs what it does not raise."""
        self._closing = True
        seconds = self.scope.patience(block_error)
        try:
            if seconds != 0:
                self.flush(seconds)
            if block_error is None:
                self.raise_unread()
        except runtime.ENDINGS as error:
            if seconds is None and (seconds := self.scope.patience(type(error))):
                self.flush(seconds)
            raise
        finally:
            if not self.scope.ended:
                self._report(True)
            self._caller.senders.pop(self, None)
            self.scope.close()

    def _start(self) -> None:
        self._new_future = runtime.future_maker()
        self._started = True
        try:
            self.scope.at_end(self._wake_all)
            self.scope.start(self._run_streams, "pipeline")
            self.scope.start(self._run_clock, "pipeline-clock")
            self._caller.producers.add(self._finish)
            self._caller.senders[self] = None
            runtime.at_exit(self._report, self._finish)
        except BaseException:
            # Without both workers, operations would wait for ever.
            self.scope.end()
            raise

    def _finish(self, seconds: float | None) -> None:
        if not self.scope.inherited:
            if seconds is not None:
                self._note_open()
            self.flush(seconds)

    def _note_open(self) -> None:
        with self._lock:
            self._last_futures.update(one.future for one in self._backlog.open.values())

    def _report(self, last: bool) -> None:
        """Counts errors too, since nobody is left to look at the futures [L-28]."""
        if self.scope.inherited:
            return
        if (error := self._take_unread()) is not None:
            logger.warning("a Rasputin pipeline ends with an error that nobody has read: %s", error)
        with self._lock:
            self._note_open()
            count = sum(
                not one.done() or (not one.cancelled() and one.exception() is not None)
                for one in self._last_futures
            )
        if count not in (0, self._reported):
            self._reported = count
            _exit.warn(count, "pipeline")

    def _open_leg(self, leaders: Leaders, link: Link) -> _Leg | None:
        """Begins the stream to a leader, and ends those to nodes that were given up."""
        for other in [leg for leg in self._to_leaders.values() if leg.link.broken]:
            self._leave(other)
        lane = Lane(link.address, link.credentials.identity)
        leg = _Leg(link, 0, lane, runtime.Condition(self._lock))
        self._backlog.lanes.append(lane)
        try:
            self.scope.start(functools.partial(self._run_leader, leaders, leg), "pipeline-leader")
        except RuntimeError:
            # The process gets no further thread.
            self._backlog.lanes.remove(lane)
            return None
        self._to_leaders[link] = leg
        return leg

    def _leave(self, leg: _Leg) -> None:
        leg.leaving = True
        leg.work.notify_all()
        if self._to_leaders.get(leg.link) is leg:
            del self._to_leaders[leg.link]
            self._backlog.send_home(leg.lane)
            self._work.notify_all()

    def _wake_all(self) -> None:
        with self._lock:
            for condition in (self._work, self._timers, self._progress):
                condition.notify_all()

    def _publish(self) -> None:
        """Settles the futures of what has ended, and wakes whoever can go on."""
        backlog = self._backlog
        with self._lock:
            outcomes, backlog.outcomes = backlog.outcomes, []
            if backlog.has_work(backlog.home):
                self._work.notify_all()
            for leg in self._to_leaders.values():
                if backlog.has_work(leg.lane):
                    leg.work.notify_all()
            if backlog.next_check < self._clock_wakes:
                self._timers.notify_all()
        if not outcomes:
            return
        settle = runtime.settle
        failed = [one.future for one, outcome in outcomes if settle(one.future, outcome)]
        with self._lock:
            for future in failed:
                self._unread.add(future)
            for operation, _ in outcomes:
                del backlog.open[operation.id]
            self._progress.notify_all()

    def _run_clock(self) -> None:
        cut_off = False
        try:
            self._mind_timers()
        except runtime.CANCELLATIONS:
            # An event loop cancels all tasks at its end, and waits for them.
            if not self.scope.ended:
                cut_off = self._closing = True
                self._note_open()
                for leg in list(self._to_leaders.values()):
                    self._leave(leg)
                self.scope.start(self._mind_timers, "pipeline-clock")
                self.flush(_exit.SECONDS)
            raise
        finally:
            if self._caller.scope.ended and not self._closing:
                cut_off = True
                self._note_open()
            self.scope.end()
            with self._lock:
                self._backlog.end_all()
            self._publish()
            if cut_off:
                self._report(True)
            self._caller.producers.discard(self._finish)
            _exit.forget(self._report)

    def _mind_timers(self) -> None:
        backlog = self._backlog
        while not self.scope.ended:
            with self._lock:
                wakes = self._clock_wakes = backlog.next_check
                self._timers.wait_for(
                    self._clock_must_look, None if wakes == math.inf else wakes - time.monotonic()
                )
                overdue = backlog.check_timers() if backlog.next_check <= time.monotonic() else []
                streams = [leg.stream for lane, leg in self._legs.items() if lane in overdue]
            for stream in filter(None, streams):
                stream.cancel(_failure.silence(self._caller.attempt_timeout))
            self._publish()

    def _clock_must_look(self) -> bool:
        backlog = self._backlog
        return self.scope.ended or bool(backlog.outcomes) or backlog.next_check < self._clock_wakes

    def _run_streams(self) -> None:
        with contextlib.suppress(*runtime.CANCELLATIONS):
            self._open_streams()
        if not self.scope.ended:
            # The event loop is ending, and the clock bounds the time that is left.
            self._take_back(self._backlog.home)
            self._open_streams()

    def _take_back(self, lane: Lane) -> None:
        """Repeats what the stream of a cancelled worker owes."""
        with self._lock:
            self._backlog.take_failure(lane, Interrupted(sent=True), renewed=False, connected=True)

    def _open_streams(self) -> None:
        home = self._backlog.home
        while True:
            with self._lock:
                self._work.wait_for(lambda: self._backlog.has_work(home) or self.scope.ended)
            if self.scope.ended:
                return
            try:
                advice = self._run_stream()
            except Exception as error:
                advice = 0.0
                with self._lock:
                    self._backlog.end_all(error)
                    home.sent.clear()
            self._publish()
            if advice is not None:
                self._breaks += 1
                self.scope.pause(next_wait(self._breaks - 1, advice, math.inf) or 0.0)

    def _run_stream(self) -> float | None:
        """Returns the node's advice for a wait if the stream failed, and otherwise None."""
        nodes, backlog, home = self._caller.nodes, self._backlog, self._backlog.home
        nodes.await_names(self.scope, math.inf)
        address, turn = nodes.rotation.present
        link = leg = None
        try:
            link = nodes.link(address)
            home.address, home.identity = address, link.credentials.identity
            if not link.established:
                backlog.connecting = True
                link.establish(self.scope, CONNECT_SECONDS_MAX)
            if not self._caller.roll_call.admits(link):
                backlog.connecting = True
                self._caller.roll_call.admit(link, self.scope, self._caller.attempt_timeout)
            backlog.connecting = False
            leg = _Leg(link, turn, home, self._work)
            self._exchange(leg)
        except Failure as failure:
            if self.scope.ended:
                return None
            renewed = nodes.blame(link, turn, failure)
            with self._lock:
                backlog.take_failure(home, failure, renewed=renewed, connected=leg is not None)
            return failure.retry_after
        return None

    def _run_leader(self, leaders: Leaders, leg: _Leg) -> None:
        backlog = self._backlog
        try:
            if leaders.serves(leg.link):
                self._exchange(leg)
        except Failure as failure:
            if not self.scope.ended:
                failure = _failure.of_leader(failure)
                renewed = self._caller.nodes.blame(leg.link, leg.turn, failure)
                with self._lock:
                    backlog.take_failure(leg.lane, failure, renewed=renewed, connected=True)
        except Exception as error:
            with self._lock:
                backlog.end_all(error)
        except runtime.CANCELLATIONS:
            self._take_back(leg.lane)
        with self._lock:
            self._leave(leg)
            backlog.lanes.remove(leg.lane)
        self._publish()

    def _exchange(self, leg: _Leg) -> None:
        backlog, lane = self._backlog, leg.lane
        stream = leg.link.connection.open_duplex(protocol.PIPELINE.path, self._messages(leg))
        leg.stream = stream
        try:
            leg.link.transfers.add(stream)
            with self._lock:
                self._legs[lane] = leg
            self.scope.at_end(stream.cancel)
            while (encoded := stream.read()) is not None:
                response = protocol.PIPELINE.response.FromString(encoded)
                if not all(result.HasField("error") for result in response.results):
                    self._caller.nodes.outages.note_success(repeated=self._breaks > 0)
                if lane is backlog.home:
                    self._breaks = 0
                with self._lock:
                    backlog.take_response(lane, response, lambda failure: self._blame(leg, failure))
                    is_over = leg.leaving and not lane.sent
                self._publish()
                if is_over:
                    return
            with self._lock:
                if lane.sent or not leg.leaving:
                    raise _failure.early_end()
        finally:
            leg.link.transfers.discard(stream)
            with self._lock:
                self._legs.pop(lane, None)
                self._leave(leg)
            self.scope.forget(stream.cancel)
            stream.cancel()

    def _blame(self, leg: _Leg, failure: Failure) -> bool:
        nodes = self._caller.nodes
        renewed = nodes.blame(leg.link, leg.turn, failure)
        is_left = leg.link.broken or nodes.rotation.present[0] != leg.link.address
        if renewed or (failure.verdict.move_on and is_left):
            self._leave(leg)
        return renewed

    def _messages(self, leg: _Leg) -> Iterator[bytes]:
        backlog, link = self._backlog, leg.link
        while True:
            with self._lock:
                leg.work.wait_for(lambda: leg.leaving or backlog.has_work(leg.lane))
                is_unfit = self._caller.nodes.is_outdated(link) or (link.direct and link.broken)
                if leg.leaving or self.scope.ended or is_unfit:
                    self._leave(leg)
                    if not leg.lane.sent and leg.stream is not None:
                        leg.stream.cancel()
                    return
                message = backlog.take_message(leg.lane)
                if self._clock_must_look():
                    self._timers.notify_all()
            if message.operations:
                yield message.SerializeToString()
