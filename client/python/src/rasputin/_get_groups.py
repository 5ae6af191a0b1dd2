"""Lets concurrent gets share one call of Pipeline, which has a single request [L-42].

It carries only their first attempts, so each get keeps its own route, repeats, error and
cancellation. Only the client for asyncio does this.
"""

import asyncio
import math
import time
from typing import TYPE_CHECKING

from rasputin import _failure
from rasputin import _protocol as protocol
from rasputin._failure import Failure, Interrupted, Repeat
from rasputin._protocol import Message

if TYPE_CHECKING:
    from rasputin.aio._runtime import Connection, Stream

# Fewer gets cost less as calls of their own.
_GETS_MIN = 3
# A node at first runs only so many gets of a call for each range. More could wait behind a lock.
_GETS_MAX = 16
# A larger request would count as a transfer [L-35].
_BYTES_MAX = 64 << 10
# A get takes at most so much in a message beside its own request.
_OVERHEAD_BYTES = 16
_PAUSE_SECONDS = 10.0


class _Group:
    """Gets with the same time. Nobody joins once it is sent.

    The future of each gets a GetResponse, a Failure, or None if it must make a call of its own.
    """

    def __init__(self, milliseconds: int) -> None:
        self.milliseconds = milliseconds
        self.request = protocol.PIPELINE.request(timeout_ms=min(milliseconds, 1 << 31))
        self.add = self.request.operations.add
        self.size = 0
        self.futures: list[asyncio.Future[Message]] = []
        self.stream: Stream | None = None
        self.deserted = False

    def settle(self, outcome: Failure | None) -> None:
        for future in self.futures:
            if not future.done():
                future.set_result(outcome)

    def end_if_deserted(self) -> None:
        """Ends the call if it owes only results that nobody waits for."""
        if self.stream and self.deserted and all(future.done() for future in self.futures):
            self.stream.cancel()

    def take(self, response: Message) -> None:
        futures = self.futures
        for result in response.results:
            if (future := futures[result.id]).done():
                continue
            if result.HasField("get"):
                future.set_result(result.get)
            else:
                future.set_result(_failure.of_operation(result.error))
        self.end_if_deserted()


class GetGroups:
    """The gets of one connection."""

    def __init__(self, connection: "Connection", loop: asyncio.AbstractEventLoop) -> None:
        self._connection = connection
        self._loop = loop
        self._under_way = 0
        # These groups take further gets in this turn of the event loop. The key is their time.
        self._gathering: dict[int, _Group] = {}
        self._paused_until = -math.inf
        self.readers: set[asyncio.Task[None]] = set()

    async def attempt(self, request: bytes, timeout: float, alone: bool) -> Message:
        """Returns the GetResponse, or raises a Failure."""
        self._under_way += 1
        try:
            if (
                self._under_way > 1
                and not alone
                and (began := time.monotonic()) >= self._paused_until
            ):
                group = self._group_for(len(request), math.ceil(timeout * 1000))
                future = self._loop.create_future()
                group.add(id=len(group.futures)).get.MergeFromString(request)
                group.futures.append(future)
                try:
                    outcome = await future
                except asyncio.CancelledError:
                    group.deserted = True
                    group.end_if_deserted()
                    raise
                if isinstance(outcome, Failure):
                    raise outcome
                if outcome is not None:
                    return outcome
                if group.stream is not None:
                    timeout -= time.monotonic() - began
            response = await self._connection.call(protocol.GET.path, request, timeout)
            return protocol.GET.response.FromString(response)
        finally:
            self._under_way -= 1

    def _group_for(self, size: int, milliseconds: int) -> _Group:
        size += _OVERHEAD_BYTES
        group = self._gathering.get(milliseconds)
        if group is None or len(group.futures) == _GETS_MAX or group.size + size > _BYTES_MAX:
            group = self._gathering[milliseconds] = _Group(milliseconds)
            self._loop.call_soon(self._send, group)
        group.size += size
        return group

    def _send(self, group: _Group) -> None:
        if self._gathering.get(group.milliseconds) is group:
            del self._gathering[group.milliseconds]
        if self._connection.closed or sum(not one.done() for one in group.futures) < _GETS_MIN:
            group.settle(None)
            return
        reader = self._loop.create_task(self._read(group), name="rasputin-gets")
        self.readers.add(reader)
        reader.add_done_callback(self.readers.discard)
        # The task may be cancelled, even before its first step.
        reader.add_done_callback(lambda _: group.settle(Interrupted(sent=True)))

    async def _read(self, group: _Group) -> None:
        try:
            group.stream = stream = self._connection.open(
                protocol.PIPELINE.path, group.request.SerializeToString(), group.milliseconds / 1000
            )
            group.end_if_deserted()
            while (response := await stream.read()) is not None:
                group.take(protocol.PIPELINE.response.FromString(response))
            if not all(future.done() for future in group.futures):
                group.settle(_failure.early_end())
        except Exception as error:
            if isinstance(error, Failure) and error.verdict.repeat is Repeat.YES:
                group.settle(error)
            else:
                # The node, or a proxy, does not take such a call.
                self._paused_until = time.monotonic() + _PAUSE_SECONDS
                group.settle(None)
        finally:
            if group.stream is not None:
                group.stream.cancel()
