"""Tests that concurrent gets share calls, and that each keeps its own meaning [L-42]."""

import asyncio
import functools
import time

import grpc
import pytest

import rasputin
from rasputin import _protocol as protocol

ERRORS = {b"denied": {"code": 7, "message": "denied"}, b"again": {"code": 14, "message": "lost"}}


class Shared:
    """A call of Pipeline. It sends the operations in `answers`, and ends with None or a code."""

    def __init__(self, request):
        self.request = request
        self.keys = b"".join(one.get.key for one in request.operations)
        self.answers = asyncio.Queue()
        self.ended = asyncio.Event()

    def answer_all(self):
        self.answers.put_nowait(self.request.operations)
        self.answers.put_nowait(None)


class Node:
    """Each value is its key. A get of the key "busy" stays under way."""

    def __init__(self):
        self.singles, self.shared = [], []
        self.serve = Shared.answer_all
        self.arrived = asyncio.Queue()

    def hold(self):
        self.serve = self.arrived.put_nowait

    async def get(self, request, context):
        if request.key == b"busy":
            self.arrived.put_nowait(None)
            await asyncio.Event().wait()
        self.singles.append(request.key)
        yield protocol.GET.response(found=True, value=request.key)

    async def pipeline(self, request, context):
        call = Shared(request)
        self.shared.append(call)
        self.serve(call)
        try:
            while (answer := await call.answers.get()) is not None:
                if isinstance(answer, grpc.StatusCode):
                    await context.abort(answer, "refused")
                yield protocol.PIPELINE.response(results=[result_of(one) for one in answer])
        finally:
            call.ended.set()

    def handlers(self):
        methods = {
            method.path.rpartition("/")[2]: grpc.unary_stream_rpc_method_handler(
                serve, method.request.FromString, method.response.SerializeToString
            )
            for method, serve in ((protocol.GET, self.get), (protocol.PIPELINE, self.pipeline))
        }
        return [grpc.method_handlers_generic_handler("rasputin.kv.v1.KvService", methods)]


def result_of(operation):
    if error := ERRORS.get(operation.get.key):
        return {"id": operation.id, "error": error}
    return {"id": operation.id, "get": {"found": True, "value": operation.get.key}}


def run(test, *, idle=False, **options):
    """Unless the client is `idle`, no get of the test is alone."""

    async def main():
        node = Node()
        server = grpc.aio.server(handlers=node.handlers())
        endpoint = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        await server.start()
        make = functools.partial(rasputin.aio.Client, timeout=600, attempt_timeout=300)
        async with make(endpoint, routing=False, **options) as client:
            first = asyncio.create_task(client.get("first" if idle else "busy"))
            await (first if idle else node.arrived.get())
            node.singles.clear()
            await test(client, node)
            first.cancel()
        assert not [one for one in asyncio.all_tasks() if one.get_name() == "rasputin-gets"]
        await server.stop(None)

    asyncio.run(asyncio.wait_for(main(), 120))


def start(client, keys, **options):
    return [asyncio.create_task(client.get(key, **options)) for key in keys]


async def values(gets):
    return b"".join(entry.value for entry in await asyncio.gather(*gets))


def test_a_lone_get_has_a_call_of_its_own_and_those_beside_it_share_one():
    async def test(client, node):
        assert await values(start(client, "abcd")) == b"abcd"
        assert (node.singles, [one.keys for one in node.shared]) == ([b"a"], [b"bcd"])

    run(test, idle=True)


def test_a_get_joins_no_call_that_was_sent_and_waits_for_no_other_result():
    async def test(client, node):
        node.hold()
        earlier, first = start(client, "abc"), await node.arrived.get()
        later, second = start(client, "abc"), await node.arrived.get()
        second.answer_all()
        assert await values(later) == b"abc"
        first.answers.put_nowait(first.request.operations[1:2])
        assert await values(earlier[1:2]) == b"b"
        await client.close()
        for get in earlier[::2]:
            with pytest.raises(rasputin.ClosedError):
                await get

    run(test)


def test_each_get_has_its_own_options_error_and_repeats():
    async def test(client, node):
        denied, *others = start(client, ["denied", "again"])
        others += start(client, "o", collection="other", at=5)
        others += start(client, "w", at_least_version=6)
        with pytest.raises(rasputin.PermissionDeniedError):
            await denied
        assert await values(others) == b"againow"
        old = node.shared[0].request.operations[2].get
        assert (old.collection, old.at, sorted(node.singles)) == ("other", 5, [b"again", b"w"])

    run(test)


def test_a_shared_call_has_the_time_of_its_gets_and_bounded_size(monkeypatch):
    async def test(client, node):
        now = time.monotonic()
        with monkeypatch.context() as patch:
            patch.setattr(time, "monotonic", lambda: now)
            gets = start(client, "abc") + start(client, "def", timeout=99.9995)
            await asyncio.sleep(0)
        await values(gets)
        times = {one.keys: one.request.timeout_ms for one in node.shared}
        assert times == {b"abc": 300_000, b"def": 100_000}
        await values(start(client, "k" * 300))
        await values(start(client, ["k" * 8192] * 10))
        assert {len(one.request.operations) for one in node.shared[2:]} == {16, 12, 7, 3}

    run(test)


def test_a_cancellation_ends_one_get_and_the_last_one_ends_the_call():
    async def test(client, node):
        node.hold()
        gets, call = start(client, "abc"), await node.arrived.get()
        for get in gets[:2]:
            get.cancel()
        await asyncio.wait(gets[:2])
        call.answers.put_nowait(call.request.operations[1:])
        assert await values(gets[2:]) == b"c"
        await call.ended.wait()

    run(test)


@pytest.mark.parametrize("code", ["UNIMPLEMENTED", "PERMISSION_DENIED"])
def test_gets_go_singly_if_a_proxy_refuses_their_call(code):
    async def test(client, node):
        node.serve = lambda call: call.answers.put_nowait(grpc.StatusCode[code])
        for keys in ("abc", "def"):
            assert await values(start(client, keys)) == keys.encode()
        assert (len(node.singles), len(node.shared)) == (6, 1)

    run(test)


@pytest.mark.parametrize("end", [grpc.StatusCode.UNAVAILABLE, None])
def test_the_gets_of_a_broken_call_are_repeated_singly(end):
    async def test(client, node):
        node.serve = lambda call: call.answers.put_nowait(end)
        assert await values(start(client, "abc")) == b"abc"
        assert (len(node.singles), len(node.shared)) == (3, 1)

    run(test)


def test_a_shared_call_counts_as_a_single_one_when_its_node_is_silent():
    async def test(client, node):
        node.hold()
        gets, _ = start(client, "abc"), await node.arrived.get()
        nodes = client._caller.nodes
        link = nodes.established_link()
        await nodes.abandon(link, link.address)
        assert await values(gets) == b"abc"

    run(test)


def test_interceptors_see_a_call_for_each_get():
    class Passing(grpc.aio.UnaryUnaryClientInterceptor):
        async def intercept_unary_unary(self, continuation, details, request):
            return await continuation(details, request)

    async def test(client, node):
        await values(start(client, "abcd"))
        assert len(node.singles) == 4

    run(test, interceptors=[Passing()])
