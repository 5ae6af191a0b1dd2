"""What the code of this folder needs from threads and from grpc.

`rasputin/aio/_runtime.py` offers the same with asyncio. Both are written by hand.
"""

import concurrent.futures
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Protocol, TypeVar

import grpc

from rasputin import _channels, _exit, _failure, _forks
from rasputin._credentials import Credentials
from rasputin._endpoints import Address
from rasputin._failure import Failure, Interrupted
from rasputin._intercepted_call import InterceptedCall
from rasputin._protocol import GET, Message

T = TypeVar("T")
Future = concurrent.futures.Future
Lock = threading.RLock
Mutex = threading.Lock
# Nobody can cancel a thread.
CANCELLATIONS: tuple[type[BaseException], ...] = ()
# The end of a program may interrupt a wait with these.
ENDINGS = (SystemExit,)

INTERCEPTOR_KINDS = (
    grpc.UnaryUnaryClientInterceptor,
    grpc.UnaryStreamClientInterceptor,
    grpc.StreamUnaryClientInterceptor,
    grpc.StreamStreamClientInterceptor,
)

_LEAVE_SECONDS = 2.0
_READY: int = grpc.ChannelConnectivity.READY.value[0]


class _Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


class Sink(Protocol):
    """Takes the bytes of an object, as a binary file does."""

    def write(self, data: bytes, /) -> object:
        """Takes the next bytes."""


Source = _Readable | Iterable[bytes]


class Condition(threading.Condition):
    """Lets `with` call the lock itself, and no function that is written in Python.

    A signal's exception may arrive in any such function. The thread would then keep the lock.
    """

    __slots__ = ("__enter__", "__exit__")

    def __init__(self, lock: Any = None) -> None:
        lock = lock or Lock()
        super().__init__(lock)
        self.__enter__, self.__exit__ = lock.__enter__, lock.__exit__  # type: ignore[method-assign]


class Worker(threading.Thread):
    """A thread that does not keep a program from ending."""

    def __init__(self, function: Callable[[], None], name: str) -> None:
        super().__init__(target=function, name=name, daemon=True)
        # Before Python 3.13, an interrupted Thread.join marks a running thread as ended.
        self.ended = threading.Event()

    def run(self) -> None:
        try:
            super().run()
        finally:
            self.ended.set()


def enterable(function: T) -> T:
    """Marks a function whose result is a context manager. Only asyncio needs help with that."""
    return function


class Beginning:
    """Lets a cursor begin within the call that makes it [L-40]."""

    _is_late = False

    def _begin(self) -> None:
        raise NotImplementedError

    def _ensure_beginning(self) -> None:
        self._begin()


def start(function: Callable[[], None], name: str) -> Worker:
    """Runs a function in the background."""
    worker = Worker(function, name)
    worker.start()
    return worker


def start_later(scope: Any, seconds: float, function: Callable[[], None], name: str) -> None:
    """Runs a worker of the scope after a while."""

    def run() -> None:
        scope.pause(seconds)
        if not scope.ended:
            function()

    scope.start(run, name)


def in_event_loop() -> bool:
    """Tells whether workers would run in an event loop of this thread."""
    return False


def can_start() -> bool:
    """Tells whether threads can start, which gRPC needs too. Python 3.12 forbids it at its exit."""
    try:
        join(start(lambda: None, "rasputin-probe"))
    except RuntimeError:
        return False
    return True


at_exit = _exit.add


def end_at_exit(end: Callable[[], None], worker: Worker | None) -> None:
    """Tells a worker to end, and waits for it."""
    end()
    if worker is not None:
        join(worker)


def let_others_run() -> None:
    """Does nothing, because threads take turns by themselves."""


def join(worker: Worker) -> None:
    """Waits for the end of a worker."""
    if worker is not threading.current_thread():
        worker.ended.wait()
        worker.join()


def current_worker() -> object:
    """Returns the thread that is running."""
    return threading.current_thread()


def is_running(worker: Worker) -> bool:
    """Tells whether a worker has not ended yet."""
    return worker.is_alive()


def is_cancelled(worker: Worker) -> bool:
    """Tells whether a worker was cancelled."""
    return False


class _Future(concurrent.futures.Future[Any]):
    """Notes whether the program has asked for the outcome [L-39]."""

    is_unread = True

    def result(self, timeout: float | None = None) -> Any:
        if self._state == "FINISHED" and self._exception is None:
            return self._result
        return self._ask(Future.result, timeout)

    def exception(self, timeout: float | None = None) -> Any:
        return self._ask(Future.exception, timeout)

    def add_done_callback(self, fn: Callable[[Any], object]) -> None:
        self.is_unread = False
        super().add_done_callback(fn)

    def _ask(self, method: Callable[[Any, float | None], Any], timeout: float | None) -> Any:
        was_unread, self.is_unread = self.is_unread, False
        try:
            return method(self, timeout)
        except (TimeoutError, KeyboardInterrupt, SystemExit):
            self.is_unread = was_unread
            raise


def future_maker() -> Callable[[], concurrent.futures.Future[Any]]:
    """Returns a function that makes futures."""
    return _new_future


def _new_future() -> concurrent.futures.Future[Any]:
    future = _Future()
    # A user's thread that kept the future's lock would stop the worker that settles it.
    future._condition = Condition()
    return future


def settle(future: concurrent.futures.Future[Any], outcome: object) -> bool:
    """Gives a future its result or its error. Returns whether that may be an unread error."""
    if not future.set_running_or_notify_cancel():
        return False
    if not isinstance(outcome, Exception):
        future.set_result(outcome)
        return False
    future.set_exception(outcome)
    return True


def is_unread(future: Any) -> bool:
    """Tells whether nobody has asked a failed future for its error, or given it a callback."""
    return bool(future.is_unread)


def use_file(method: Callable[..., Any], *arguments: object, patient: bool = False) -> Any:
    """Calls a method of a file. Only asyncio needs to be `patient`."""
    return method(*arguments)


def chunks_of(source: Any, size: int, patient: bool) -> Iterator[bytes]:
    """Yields the bytes of a Source. It reads a file in parts of this size."""
    if hasattr(source, "read"):
        while (chunk := source.read(size)) not in (b"", ""):
            yield chunk
    else:
        yield from source


def write(sink: Sink, data: bytes, patient: bool) -> object:
    """Writes to a sink, and returns what that answers."""
    return sink.write(data)


class _Alarm:
    """Cancels the streams of a connection whose reads take too long, which gRPC cannot do.

    Its thread ends when it wakes and finds no read, so a series of short scans shares one.
    """

    def __init__(self, streams: set["Stream"]) -> None:
        self._streams = streams
        self._changed = Condition()
        self._running = False
        self._wakes = math.inf

    def look_by(self, moment: float) -> None:
        """Lets the thread look at the streams no later than this."""
        with self._changed:
            if not self._running:
                start(self._run, "rasputin-silence")
                self._running, self._wakes = True, moment
            elif moment < self._wakes:
                self._wakes = moment
                self._changed.notify()

    def stop(self) -> None:
        """Ends the thread, once the streams have ended."""
        with self._changed:
            self._wakes = -math.inf
            self._changed.notify()

    def _run(self) -> None:
        running = True
        while running:
            with self._changed:
                while (left := self._wakes - time.monotonic()) > 0:
                    self._changed.wait(left)
                now, ends = time.monotonic(), {one: one.read_ends for one in list(self._streams)}
                self._wakes = min((end for end in ends.values() if end > now), default=math.inf)
                running = self._running = self._wakes < math.inf
                if not running:
                    self._wakes = -math.inf
            for stream, end in ends.items():
                if end <= now:
                    stream.cancel(_failure.silence(stream.timeout))


class Stream:
    """A call whose responses are read one by one. Whoever opens it must cancel it in the end."""

    def __init__(self, call: Any, streams: set["Stream"], alarm: _Alarm) -> None:
        self._call = call
        self._streams = streams
        self._alarm = alarm
        self._cause: Failure | None = None
        self.timeout = 0.0
        self.read_ends = math.inf
        streams.add(self)

    def read(self, timeout: float | None = None) -> bytes | None:
        """Returns the next response, or None at the end. Silence for the timeout is a Failure."""
        if timeout is not None:
            self.timeout, self.read_ends = timeout, time.monotonic() + timeout
            self._alarm.look_by(self.read_ends)
        try:
            response: bytes | None = next(self._call, None)
        except grpc.RpcError as error:
            # The call raises itself. That cycle would keep the user's cursor alive.
            error.__traceback__ = None
            raise self._cause or _failure.of_rpc(error) from None
        except ValueError:
            if self._cause is None and isinstance(self._call, InterceptedCall):
                raise
            raise self._cause or Interrupted(sent=True) from None
        finally:
            self.read_ends = math.inf
        return response

    def cancel(self, cause: Failure | None = None) -> None:
        """Ends the call. A read then fails with this cause."""
        self._cause = self._cause or cause or Interrupted(sent=True)
        self._call.cancel()
        self._streams.discard(self)


class Connection:
    """A channel to one node. Its calls take and give encoded messages, and raise Failure."""

    def __init__(
        self,
        address: Address,
        credentials: Credentials,
        interceptors: Sequence[Any],
        cluster: int,
        *,
        sole: bool = False,
    ) -> None:
        self._interceptors = interceptors
        self.closed = False
        self._address = address
        self._credentials = credentials
        self._metadata = _channels.metadata(credentials, cluster)
        self._methods: dict[str, Any] = {}
        # This has one item for each thread in a call. Appending and popping need no lock.
        self._callers: list[None] = []
        self._streams: set[Stream] = set()
        self._alarm = _Alarm(self._streams)
        with _forks.opening():
            self._channel = _channels.open_channel(grpc, address, credentials, sole)
            _forks.connections.add(self)

    def has_calls(self) -> bool:
        """Tells whether a thread is inside a single call."""
        return bool(self._callers)

    def streams(self) -> int:
        """Counts the calls that were begun with `open` and are under way."""
        return len(self._streams)

    def is_idle(self) -> bool:
        """Tells whether no call and no stream is under way."""
        return not self._callers and not self._streams

    def is_ready(self) -> bool:
        """Tells whether the channel has a connection. Asking makes none."""
        # The public way, `subscribe`, takes a thread for each channel and tells of a change later.
        try:
            state: int = self._channel._channel.check_connectivity_state(False)
        except (AttributeError, ValueError):
            return False
        return state == _READY and not self.closed

    def call(self, path: str, request: bytes, timeout: float, cluster: str = "") -> bytes:
        """Makes a call with one request and one response. It may name a cluster of its own."""
        metadata = _channels.metadata(self._credentials, cluster) if cluster else self._metadata
        self._callers.append(None)
        try:
            if self.closed:
                raise Interrupted(sent=False)
            method = self._methods.get(path)
            if method is None:
                channel = grpc.intercept_channel(self._channel, *self._interceptors)
                method = self._methods[path] = channel.unary_unary(path)
            response: bytes = method(request, timeout=timeout, metadata=metadata)
        except grpc.RpcError as error:
            raise Interrupted(sent=True) if self.closed else _failure.of_rpc(error) from None
        except ValueError:
            if not self.closed:
                raise
            raise Interrupted(sent=False) from None
        finally:
            self._callers.pop()
        return response

    def get(self, request: bytes, timeout: float, *, alone: bool) -> Message:
        """Makes the attempt of a get. Threads share no call, so each get is `alone`."""
        return GET.response.FromString(self.call(GET.path, request, timeout))

    def open(self, path: str, request: bytes, timeout: float | None) -> Stream:
        """Begins a call with one request."""
        options = {"timeout": timeout, "metadata": self._metadata}
        return self._open(lambda channel: channel.unary_stream(path)(request, **options))

    def open_single(self, path: str, request: bytes, timeout: float) -> Stream:
        """Begins a call with one response. Only interceptors can tell it from a stream."""
        if not self._interceptors:
            return self.open(path, request, timeout)
        options = {"timeout": timeout, "metadata": self._metadata}
        return self._open(
            lambda channel: [channel.unary_unary(path).future(request, **options).result()]
        )

    def open_duplex(self, path: str, requests: Iterator[bytes]) -> Stream:
        """Begins a call that takes the next request whenever it can send one."""
        return self._open(
            lambda channel: channel.stream_stream(path)(requests, metadata=self._metadata)
        )

    def _open(self, begin: Callable[[Any], Any]) -> Stream:
        with _forks.lock:
            if self.closed:
                raise Interrupted(sent=False)
            if self._interceptors:
                call = InterceptedCall(self._channel, self._interceptors, begin)
            else:
                call = begin(self._channel)
            return Stream(call, self._streams, self._alarm)

    def close(self) -> None:
        """Ends all calls, and the connection."""
        with _forks.lock:
            if self.closed:
                return
            self.closed = True
            _forks.connections.discard(self)
            # gRPC shuts down with its last channel, and stalls if calls are still inside it then.
            # So a spare one, which never connects, is closed last.
            with _channels.open_channel(grpc, self._address, Credentials()):
                for stream in list(self._streams):
                    stream.cancel()
                self._alarm.stop()
                self._channel.close()
                _forks.await_calls([self], _LEAVE_SECONDS)
            _forks.closed_at = time.monotonic()
