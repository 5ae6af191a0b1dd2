"""The log handler and the interceptors of a client that the suite observes."""

import logging

import grpc

_HEADER = ("x-driver", "observed")


class Lines(logging.Handler):
    def __init__(self):
        super().__init__()
        self.lines = []

    def emit(self, record):
        self.lines.append({"severity": record.levelname.lower(), "message": record.getMessage()})


def collect_lines(observed):
    """Returns the list that gets the library's lines. Unobserved, logging has no set-up."""
    logger, handler = logging.getLogger("rasputin"), Lines()
    logger.handlers = [handler] if observed else []
    logger.setLevel(logging.DEBUG if observed else logging.NOTSET)
    return handler.lines


def _marked(details):
    return details._replace(metadata=(*(details.metadata or ()), _HEADER))


class Blocking(
    grpc.UnaryUnaryClientInterceptor,
    grpc.UnaryStreamClientInterceptor,
    grpc.StreamStreamClientInterceptor,
):
    """It waits for answers and wraps streams, as one does that measures calls."""

    def intercept_unary_unary(self, continuation, details, request):
        call = continuation(_marked(details), request)
        call.exception()
        return call

    def intercept_unary_stream(self, continuation, details, request):
        yield from continuation(_marked(details), request)

    intercept_stream_stream = intercept_unary_stream


async def _mark(self, continuation, details, request):
    return await continuation(_marked(details), request)


# grpc.aio uses an interceptor for only one kind of call.
class UnaryUnary(grpc.aio.UnaryUnaryClientInterceptor):
    intercept_unary_unary = _mark


class UnaryStream(grpc.aio.UnaryStreamClientInterceptor):
    intercept_unary_stream = _mark


class StreamStream(grpc.aio.StreamStreamClientInterceptor):
    intercept_stream_stream = _mark
