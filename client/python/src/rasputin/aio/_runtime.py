"""What the code of this folder needs from asyncio and from grpc.aio.

`rasputin/blocking/_runtime.py` offers the same with threads. Both are written by hand.
"""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import sys
from collections.abc import (
    AsyncIterable,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Generator,
    Iterable,
    Sequence,
)
from typing import TYPE_CHECKING, Any, ParamSpec, Protocol, Self, TypeVar

import grpc

from rasputin import _channels, _exit, _failure, _forks
from rasputin._credentials import Credentials
from rasputin._endpoints import Address
from rasputin._failure import Failure, Interrupted
from rasputin._get_groups import GetGroups
from rasputin._protocol import Message
from rasputin.errors import DeadlineExceededError, FailedPreconditionError

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)
P = ParamSpec("P")
Future = asyncio.Future
# Unlike a Lock, this is held while its holder waits.
Mutex = asyncio.Lock
Worker = asyncio.Task[None]
INTERCEPTOR_KINDS = (grpc.aio.ClientInterceptor,)
CANCELLATIONS = (asyncio.CancelledError,)
# The end of a program may interrupt a wait with these.
ENDINGS = (SystemExit, asyncio.CancelledError)

_FILE_SECONDS = 5.0


class _Readable(Protocol):
    def read(self, size: int, /) -> bytes | Awaitable[bytes]: ...


class Sink(Protocol):
    """Takes the bytes of an object, as a binary file does. `write` may be a coroutine."""

    def write(self, data: bytes, /) -> object:
        """Takes the next bytes."""


Source = _Readable | Iterable[bytes] | AsyncIterable[bytes]


class Lock:
    """Marks what must not be interleaved. Tasks only switch where they wait, so it does nothing."""

    if TYPE_CHECKING:

        def __enter__(self) -> None: ...
        def __exit__(self, *_: object) -> None: ...

    else:
        # This takes any arguments and returns nothing true, at a part of the cost of a method.
        __enter__ = __exit__ = "".format


class Condition(Lock):
    """Lets tasks wait for a state, as threading.Condition lets threads."""

    def __init__(self, lock: Lock | None = None) -> None:
        self._waiters: list[asyncio.Future[None]] = []

    def notify_all(self) -> None:
        """Lets all waiting tasks look again."""
        for waiter in self._waiters:
            if not waiter.get_loop().is_closed():
                _wake(waiter)

    async def wait_for(self, predicate: Callable[[], bool], timeout: float | None = None) -> bool:
        """Waits until the predicate holds or the time has passed, and returns whether it holds."""
        loop = asyncio.get_running_loop()
        end = None if timeout is None else loop.time() + timeout
        while not predicate():
            if end is not None and loop.time() >= end:
                return False
            waiter = loop.create_future()
            timer = None if end is None else loop.call_at(end, _wake, waiter)
            self._waiters.append(waiter)
            try:
                await waiter
            finally:
                self._waiters.remove(waiter)
                if timer is not None:
                    timer.cancel()
        return True


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


class Enterable(Coroutine[Any, Any, T_co]):
    """A coroutine that `async with` also takes, to enter its result."""

    def __init__(self, coroutine: Coroutine[Any, Any, T_co]) -> None:
        self._coroutine = coroutine
        self._entered: Any = None

    def __await__(self) -> Generator[Any, None, T_co]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self: "Enterable[T | None]") -> T:
        self._entered = await self._coroutine
        if self._entered is None:
            # The block must not run without its lock.
            raise DeadlineExceededError("another held the lock until the wait ended; try again")
        result: T = await self._entered.__aenter__()
        return result

    async def __aexit__(self, *error: object) -> None:
        await self._entered.__aexit__(*error)


def enterable(function: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, Enterable[T]]:
    """Lets both `await` and `async with` take the calls of a function."""

    @functools.wraps(function)
    def begin(*arguments: P.args, **options: P.kwargs) -> Enterable[T]:
        return Enterable(function(*arguments, **options))

    # A mock of the client must still take it for a coroutine function.
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(begin)
    else:
        vars(begin)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return begin


class Beginning:
    """Lets the program await the beginning of a cursor, since no plain call can wait [L-40]."""

    # Other tasks have run since the cursor was made.
    _is_late = False

    async def _begin(self) -> None:
        raise NotImplementedError

    def _ensure_beginning(self) -> None:
        if in_event_loop():
            asyncio.get_running_loop().call_soon(setattr, self, "_is_late", True)
        else:
            self._is_late = True

    def __await__(self) -> Generator[Any, None, Self]:
        yield from self._begin().__await__()
        return self


def start(function: Callable[[], Coroutine[Any, Any, None]], name: str) -> Worker:
    """Runs a function in the background."""
    return asyncio.get_running_loop().create_task(function(), name=name)


def start_later(
    scope: Any, seconds: float, function: Callable[[], Coroutine[Any, Any, None]], name: str
) -> None:
    """Runs a worker of the scope after a while. A task that waited could outlive its loop."""
    loop = asyncio.get_running_loop()
    loop.call_later(seconds, lambda: scope.ended or scope.start(function, name))


def in_event_loop() -> bool:
    """Tells whether this thread runs an event loop."""
    return asyncio._get_running_loop() is not None


can_start = in_event_loop


def at_exit(report: _exit.Report, finish: Callable[[float], Awaitable[None]]) -> None:
    """Only reports, because no loop runs at the exit. Workers learn of it by their cancellation."""
    _exit.add(report, None)


def end_at_exit(end: Callable[[], None], worker: Worker | None) -> None:
    """Does nothing, because no task runs at the exit."""


async def let_others_run() -> None:
    """Gives the other tasks a turn."""
    await asyncio.sleep(0)


async def join(worker: Worker) -> None:
    """Waits for the end of a worker."""
    if worker is not asyncio.current_task() and not worker.done():
        await asyncio.wait([worker])


def current_worker() -> object:
    """Returns the task that is running."""
    return asyncio.current_task()


def is_running(worker: Worker) -> bool:
    """Tells whether a worker has not ended yet."""
    return not worker.done()


def is_cancelled(worker: Worker) -> bool:
    """Tells whether a worker was cancelled, even if it has not run since."""
    return worker.cancelling() > 0


def future_maker() -> Callable[[], asyncio.Future[Any]]:
    """Returns a function that makes futures. Finding the loop for each would take a system call."""
    return asyncio.get_running_loop().create_future


def settle(future: asyncio.Future[Any], outcome: object) -> bool:
    """Gives a future its result or its error. Returns whether that may be an unread error."""
    if future.done():
        return False
    if not isinstance(outcome, Exception):
        future.set_result(outcome)
        return False
    # A task that awaits the future has a callback too.
    has_callback = bool(future._callbacks)
    future.set_exception(outcome)
    return not has_callback


def is_unread(future: Any) -> bool:
    """Tells whether nobody has asked a failed future for its error.

    A subclass could note that, but tasks would await it more slowly.
    """
    return bool(future._log_traceback)


async def use_file(method: Callable[..., Any], *arguments: object, patient: bool = False) -> Any:
    """Calls a method of a file. An ordinary file may block, so a thread serves it.

    If it is `patient`, a cancellation waits a while, or the thread would move the file later.
    """
    if inspect.iscoroutinefunction(method):
        return await method(*arguments)
    run = contextvars.copy_context().run
    work = asyncio.get_running_loop().run_in_executor(None, lambda: run(method, *arguments))
    try:
        result = await (asyncio.shield(work) if patient else work)
    except asyncio.CancelledError:
        if patient:
            await asyncio.wait([work], timeout=_FILE_SECONDS)
        raise
    return await result if inspect.isawaitable(result) else result


async def chunks_of(source: Any, size: int, patient: bool) -> AsyncIterator[bytes]:
    """Yields the bytes of a Source. It reads a file in parts of this size."""
    if hasattr(source, "read"):
        while (chunk := await use_file(source.read, size, patient=patient)) not in (b"", ""):
            yield chunk
    elif isinstance(source, AsyncIterable):
        async for chunk in source:
            yield chunk
    else:
        for chunk in source:
            yield chunk


async def write(sink: Sink, data: bytes, patient: bool) -> object:
    """Writes to a sink, and returns what that answers."""
    if isinstance(sink, asyncio.StreamWriter):
        sink.write(data)
        await sink.drain()
        return None
    return await use_file(sink.write, data, patient=patient)


def _cancellations() -> int:
    """Counts the requests to cancel this task.

    What grpc.aio raises does not tell: it raises CancelledError if only the call was cancelled, and
    it can swallow the task's cancellation if the call ends at the same time.
    """
    task = asyncio.current_task()
    return 0 if task is None else task.cancelling()


def _keep_cancellation(before: int) -> None:
    if _cancellations() > before and not isinstance(sys.exception(), asyncio.CancelledError):
        raise asyncio.CancelledError


class _SingleCall:
    """Lets a Stream read a call with one response."""

    def __init__(self, call: Any) -> None:
        self._unread = call
        self.cancel = call.cancel

    async def read(self) -> object:
        call, self._unread = self._unread, None
        return None if call is None else await call


class Stream:
    """A call whose responses are read one by one. Whoever opens it must cancel it in the end."""

    def __init__(self, call: Any, calls: set[Any], requests: AsyncIterator[bytes] | None) -> None:
        self._call = call
        self._calls = calls
        self._cause: Failure | None = None
        self._loop = asyncio.get_running_loop()
        self._writer = None if requests is None else asyncio.create_task(self._write(requests))
        calls.add(self)

    async def _write(self, requests: AsyncIterator[bytes]) -> None:
        # The reader learns why the call has ended.
        with contextlib.suppress(grpc.RpcError, asyncio.InvalidStateError):
            async for request in requests:
                await self._call.write(request)
            await self._call.done_writing()

    async def read(self, timeout: float | None = None) -> bytes | None:
        """Returns the next response, or None at the end. Silence for the timeout is a Failure."""
        timer = None
        if timeout is not None:
            timer = self._loop.call_later(timeout, lambda: self.cancel(_failure.silence(timeout)))
        cancellations = _cancellations()
        try:
            response = await self._call.read()
        except StopAsyncIteration:
            return None  # Old versions of gRPC end an intercepted stream in this way.
        except grpc.RpcError as error:
            raise self._cause or _failure.of_rpc(error) from None
        except asyncio.CancelledError:
            if self._cause is None or _cancellations() > cancellations:
                raise
            raise self._cause from None
        finally:
            if timer is not None:
                timer.cancel()
            _keep_cancellation(cancellations)
        return response if isinstance(response, bytes) else None

    def cancel(self, cause: Failure | None = None) -> None:
        """Ends the call. A read then fails with this cause."""
        self._cause = self._cause or cause or Interrupted(sent=True)
        self._calls.discard(self)
        if not self._loop.is_closed():
            self._call.cancel()
            if self._writer is not None:
                self._writer.cancel()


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
        self._intercepted = bool(interceptors)
        self.closed = False
        self._loop = asyncio.get_running_loop()
        self._channel = _channels.open_channel(
            grpc.aio, address, credentials, sole, interceptors=interceptors
        )
        self._credentials = credentials
        self._metadata = _channels.metadata(credentials, cluster)
        self._methods: dict[str, Any] = {}
        self._calls: set[Any] = set()
        self._gets = GetGroups(self, self._loop)
        _forks.asyncio_was_used = True

    def streams(self) -> int:
        """Counts the calls that are under way."""
        return len(self._calls)

    def is_idle(self) -> bool:
        """Tells whether no call and no stream is under way."""
        return not self._calls

    def is_ready(self) -> bool:
        """Tells whether the channel has a connection. Asking makes none."""
        return not self.closed and self._channel.get_state() is grpc.ChannelConnectivity.READY

    def _check(self) -> None:
        if self.closed:
            raise Interrupted(sent=False)
        if asyncio.get_running_loop() is not self._loop:
            raise FailedPreconditionError(
                "the client belongs to the event loop of its first call; make one for each loop"
            )

    async def call(self, path: str, request: bytes, timeout: float, cluster: str = "") -> bytes:
        """Makes a call with one request and one response. It may name a cluster of its own."""
        metadata = _channels.metadata(self._credentials, cluster) if cluster else self._metadata
        self._check()
        method = self._methods.get(path)
        if method is None:
            method = self._methods[path] = self._channel.unary_unary(path)
        call = method(request, timeout=timeout, metadata=metadata)
        self._calls.add(call)
        cancellations = _cancellations()
        try:
            response: bytes = await call
        except grpc.RpcError as error:
            raise _failure.of_rpc(error) from None
        except asyncio.CancelledError:
            if not self.closed or _cancellations() > cancellations:
                raise
            raise Interrupted(sent=True) from None
        finally:
            self._calls.discard(call)
            _keep_cancellation(cancellations)
        return response

    def get(self, request: bytes, timeout: float, *, alone: bool) -> Awaitable[Message]:
        """Makes the attempt of a get. Unless it is `alone`, it may share a call [L-42]."""
        self._check()
        # An interceptor may depend on the context of the get's task, as one for tracing does.
        return self._gets.attempt(request, timeout, alone or self._intercepted)

    def open(self, path: str, request: bytes, timeout: float | None) -> Stream:
        """Begins a call with one request."""
        self._check()
        call = self._channel.unary_stream(path)(request, timeout=timeout, metadata=self._metadata)
        return Stream(call, self._calls, None)

    def open_single(self, path: str, request: bytes, timeout: float) -> Stream:
        """Begins a call with one response. Only interceptors can tell it from a stream."""
        if not self._intercepted:
            return self.open(path, request, timeout)
        self._check()
        call = self._channel.unary_unary(path)(request, timeout=timeout, metadata=self._metadata)
        return Stream(_SingleCall(call), self._calls, None)

    def open_duplex(self, path: str, requests: AsyncIterator[bytes]) -> Stream:
        """Begins a call that takes the next request whenever it can send one."""
        self._check()
        call = self._channel.stream_stream(path)(metadata=self._metadata)
        return Stream(call, self._calls, requests)

    async def close(self) -> None:
        """Ends all calls, and the connection."""
        if self.closed:
            return
        self.closed = True
        if not self._loop.is_closed():
            for call in list(self._calls):
                call.cancel()
        await self._channel.close()
        if self._gets.readers and asyncio.get_running_loop() is self._loop:
            await asyncio.wait(self._gets.readers)
