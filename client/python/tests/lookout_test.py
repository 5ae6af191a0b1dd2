"""Tests that watching a silent node wastes neither time nor connections [L-35]."""

import asyncio
import concurrent.futures
import gc
import socket
import time

import rasputin
from rasputin.aio._runtime import Stream
from rasputin.aio._scope import Scope
from rasputin.blocking import _runtime


def test_the_lookout_waits_anew_while_a_transfer_explains_the_silence(endpoint, monkeypatch):
    looks, start_later = [], _runtime.start_later

    def counted(*arguments):
        looks.append(time.monotonic())
        start_later(*arguments)

    monkeypatch.setattr(_runtime, "start_later", counted)
    endpoints = [endpoint, "127.0.0.1:1"]
    with (
        concurrent.futures.ThreadPoolExecutor() as pool,
        rasputin.Client(endpoints, timeout=600, attempt_timeout=600, routing=False) as client,
    ):
        client._caller._lookout._patience = 0.2
        client.get("key")
        client._caller.nodes.established_link().transfers.add(object())
        hanging = pool.submit(client.get, "hang")
        while len(looks) < 8:
            assert not hanging.done()
            time.sleep(0.01)
    assert looks[7] - looks[3] >= 0.2


def test_a_cancelled_check_frees_its_connection_without_the_garbage_collector():
    def streams():
        return sum(type(one) is Stream for one in gc.get_objects())

    async def main(port):
        async with rasputin.aio.Client(f"127.0.0.1:{port}") as client:
            nodes, scope, before = client._caller.nodes, Scope(), streams()
            link = await nodes.link(nodes.rotation.present[0])
            asyncio.get_running_loop().call_later(0.1, scope.end)
            await client._caller._lookout._connect_afresh(link, scope)
            await asyncio.sleep(0)
            assert streams() <= before

    gc.disable()
    try:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            asyncio.run(main(silent.getsockname()[1]))
    finally:
        gc.enable()
