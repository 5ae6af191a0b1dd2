"""Passes TCP connections on with a delay, which needs neither root nor the kernel's netem."""

import asyncio
import contextlib
import functools
import threading
from typing import Iterator, Sequence


async def _pass_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                   seconds: float) -> None:
    loop = asyncio.get_running_loop()
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while data := await reader.read(1 << 20):
            loop.call_later(seconds, writer.write, data)
        await asyncio.sleep(seconds)


async def _serve(host: str, port: int, seconds: float, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.CancelledError):
        far_reader, far_writer = await asyncio.open_connection(host, port)
        await asyncio.gather(_pass_on(reader, far_writer, seconds),
                             _pass_on(far_reader, writer, seconds))


@contextlib.contextmanager
def delaying(front: str, back: str, ports: Sequence[int], round_trip: float) -> Iterator[None]:
    """Leads each port of the host `front` to the same port of `back`. The time is in seconds."""
    with asyncio.Runner() as runner, contextlib.ExitStack() as stack:
        for port in ports:
            serve = functools.partial(_serve, back, port, round_trip / 2)
            stack.callback(runner.run(asyncio.start_server(serve, front, port)).close)
        loop = runner.get_loop()
        thread = threading.Thread(target=loop.run_forever, name="relay")
        thread.start()
        stack.callback(thread.join)
        stack.callback(loop.call_soon_threadsafe, loop.stop)
        yield
