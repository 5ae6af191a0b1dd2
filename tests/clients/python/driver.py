"""The driver of the Python library. tests/clients/README.md defines its protocol.

    driver.py aio|blocking [VARIANT]

commands.py is written for asyncio. For the blocking client, it loses its awaits like the library.
This file has what differs: how commands are cancelled, and how they run at the same time.
"""

import asyncio
import concurrent.futures
import ctypes
import json
import os
import pathlib
import signal
import sys
import time
import traceback

import commands
import observers

HERE = pathlib.Path(__file__).resolve().parent


class AsyncioRunner:
    fork_support = "unused"
    interceptors = (observers.UnaryUnary(), observers.UnaryStream(), observers.StreamStream())

    def __init__(self):
        self.commands = commands.Commands(self)
        self.start_afresh()

    def start_afresh(self):
        self._inherited = getattr(self, "_runner", None)
        self._runner = asyncio.Runner()
        self._loop = self._runner.get_loop()

    def end(self):
        """Ends the loop as `asyncio.run` does."""
        self._runner.close()

    def read_line(self):
        """The loop runs meanwhile, so that leases are renewed."""
        return self._loop.run_until_complete(asyncio.to_thread(sys.stdin.readline))

    def answer(self, command):
        return self._loop.run_until_complete(self._answer(command))

    async def _answer(self, command):
        task = asyncio.create_task(self.commands.answer(command))
        if "cancel_after_ms" in command:
            self._loop.call_later(command["cancel_after_ms"] / 1000, task.cancel)
        try:
            return await task
        except asyncio.CancelledError:
            return {"cancelled": True}

    async def in_parallel(self, several):
        return await self.at_once(self._answer, several)

    async def at_once(self, function, several):
        results = await asyncio.gather(*map(function, several), return_exceptions=True)
        for one in results:
            if isinstance(one, BaseException):
                raise one
        return results

    async def outcome(self, future):
        if isinstance(future, Exception):
            return future
        if not future.done():
            await asyncio.wait([future])
        return future.exception() or future.result()

    async def sleep(self, seconds):
        await asyncio.sleep(seconds)


class BlockingRunner:
    fork_support = "full"
    interceptors = (observers.Blocking(),)

    def __init__(self):
        sys.path.append(str(HERE.parents[2] / "client/python"))
        from make_blocking import blocking_text

        twin = {}
        text = blocking_text((HERE / "commands.py").read_text())
        exec(compile(text, commands.__file__, "exec"), twin)
        self.commands = twin["Commands"](self)
        signal.signal(signal.SIGALRM, signal.default_int_handler)

    def start_afresh(self):
        pass

    def end(self):
        pass

    def read_line(self):
        return sys.stdin.readline()

    def answer(self, command):
        try:
            try:
                if "cancel_after_ms" in command:
                    signal.setitimer(signal.ITIMER_REAL, max(command["cancel_after_ms"], 1) / 1000)
                return self.commands.answer(command)
            finally:
                signal.setitimer(signal.ITIMER_REAL, 0)
        except KeyboardInterrupt:
            return {"cancelled": True}

    def in_parallel(self, several):
        return self.at_once(self.commands.answer, several)

    def at_once(self, function, several):
        with concurrent.futures.ThreadPoolExecutor(len(several)) as pool:
            return list(pool.map(function, several))

    def outcome(self, future):
        return future if isinstance(future, Exception) else future.exception() or future.result()

    def sleep(self, seconds):
        time.sleep(seconds)


def in_child(runner, several, raw):
    reading, writing = os.pipe()
    # Unlike CDLL, PyDLL keeps the interpreter's lock, which the child could not get back.
    child = ctypes.PyDLL(None).fork() if raw else os.fork()
    if child == 0:
        try:
            runner.start_afresh()
            with open(writing, "w") as pipe:
                json.dump([runner.answer(command) for command in several], pipe)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writing)
    with open(reading) as pipe:
        answers = json.load(pipe)
    os.waitpid(child, 0)
    return {"ok": answers}


def main(kind, variant=None):
    if variant:
        import variants

        variants.VARIANTS[variant].apply()
    runner = AsyncioRunner() if kind == "aio" else BlockingRunner()
    while line := runner.read_line():
        command = json.loads(line)
        if command["op"] == "fork":
            answer = in_child(runner, command["commands"], command.get("raw"))
        else:
            answer = runner.answer(command)
        print(json.dumps(answer), flush=True)
        if command["op"] == "end_unclosed":
            runner.end()
            return
    runner.answer({"op": "close"})


if __name__ == "__main__":
    main(*sys.argv[1:])
