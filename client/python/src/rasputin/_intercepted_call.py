"""A blocking call that passes the program's interceptors [L-23].

An interceptor may wait for the answer, or wrap the responses in a generator. So the call begins at
its first read, outside of any lock, and an innermost interceptor keeps the means to cancel it.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import grpc

from rasputin import _forks
from rasputin._failure import Interrupted


class InterceptedCall(
    grpc.UnaryUnaryClientInterceptor,
    grpc.UnaryStreamClientInterceptor,
    grpc.StreamStreamClientInterceptor,
):
    """Gives the responses of the call that `begin` makes on a channel. Any thread may cancel it."""

    def __init__(
        self, channel: Any, interceptors: Sequence[Any], begin: Callable[[Any], Iterable[bytes]]
    ) -> None:
        self._channel = channel
        self._interceptors = interceptors
        self._begin = begin
        self._responses: Iterator[bytes] | None = None
        self._call: Any = None
        self._cancelled = False

    def __next__(self) -> bytes:
        if self._responses is None:
            channel = grpc.intercept_channel(self._channel, *self._interceptors, self)
            try:
                self._responses = iter(self._begin(channel))
            except grpc.FutureCancelledError:
                raise Interrupted(sent=True) from None
        return next(self._responses)

    def cancel(self) -> None:
        """Ends the call, or keeps it from beginning."""
        self._cancelled = True
        if self._call is not None:
            self._call.cancel()

    def _send(self, continuation: Any, details: Any, request: Any) -> Any:
        with _forks.lock:
            if self._cancelled:
                raise Interrupted(sent=self._call is not None)
            self._call = continuation(details, request)
        if self._cancelled:
            self._call.cancel()
        return self._call

    intercept_unary_unary: Any = _send
    intercept_unary_stream: Any = _send
    intercept_stream_stream: Any = _send
