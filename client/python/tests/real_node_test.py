"""Tests the fixtures for pytest, and with them `async with`."""

import asyncio
import datetime
import time
from unittest import mock

import pytest

import rasputin
from rasputin import _protocol
from rasputin.blocking._caller import Caller
from rasputin.testing import dev_node


@pytest.mark.parametrize("_", range(2))
def test_each_test_gets_an_empty_node(rasputin_client, _):
    assert rasputin_client.add("tests") == 1


def test_a_node_leaves_nothing_behind(monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with dev_node():
        assert list(tmp_path.iterdir())
    assert not list(tmp_path.iterdir())


def test_a_node_that_does_not_start_says_why(monkeypatch, tmp_path):
    with pytest.raises(RuntimeError, match="nonsense"), dev_node("--nonsense"):
        pass
    monkeypatch.setenv("RASPUTIND", str(tmp_path / "none"))
    with pytest.raises(FileNotFoundError, match="RASPUTIND"), dev_node():
        pass


def test_the_options_of_a_collection_make_another(rasputin_client):
    client, week = rasputin_client, datetime.timedelta(days=7)
    for kind in ("kv", "object", "timeseries", "log"):
        client.create_collection(kind, kind)
        options = client.get_collection(kind).options
        client.create_collection(f"{kind}2", kind, **options)
        assert client.get_collection(f"{kind}2").options == options
    assert (
        client.update_collection("log", retention=week, allow_deletion=True).options["retention"]
        == week
    )
    with pytest.raises(TypeError, match="retention_bytes"):
        client.update_collection("log", retension=week)
    with pytest.raises(TypeError, match="retention must not be None"):
        client.update_collection("log", retention=None)
    for text in ("7d", ""):
        with pytest.raises(TypeError, match="retention must be int, float, timedelta"):
            client.update_collection("log", retention=text)
    assert not client.update_collection("log", retention=0).options["retention"]


def test_async_with_takes_locks_leases_and_caches(rasputin_endpoints):
    async def main():
        async with rasputin.aio.Client(rasputin_endpoints) as client:
            for acquiring in (client.lock("key"), client.election("key").campaign("me")):
                async with acquiring as lock:
                    assert (await client.get("key")).version == lock.token
                    assert await client.lock("key", wait=0) is None
                    with pytest.raises(rasputin.DeadlineExceededError):
                        async with client.lock("key", wait=0):
                            pytest.fail("the block runs without its lock")
                assert await client.get("key") is None
            async with client.grant_lease(60) as lease, client.keep_lease(lease.id) as kept:
                await client.set("key", "value", lease=kept)
                async with client.cache("k") as cache:
                    assert cache.get("key") == b"value"
            assert await client.get("key") is None
            with pytest.raises(rasputin.ClosedError):
                cache.get("key")

    asyncio.run(main())


def test_acquiring_a_lock_is_still_a_coroutine(rasputin_endpoints):
    async def main():
        async with (
            rasputin.aio.Client(rasputin_endpoints) as client,
            await asyncio.create_task(client.lock("key", ttl=60)),
        ):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(client.lock("key"), 0.05)
        double = mock.create_autospec(rasputin.aio.Client, instance=True)
        await double.lock("key")
        double.lock.assert_awaited_once()

    asyncio.run(main())


def test_a_read_only_transaction_prolongs_its_snapshot(rasputin_client, monkeypatch):
    requests, call, now = [], Caller.call, time.monotonic

    def note(caller, method, request, *arguments, **options):
        if method is _protocol.SNAPSHOT:
            requests.append((bool(request.at), request.hold_ms))
        return call(caller, method, request, *arguments, **options)

    def function(transaction):
        rasputin_client.set("key", "new")
        for late in (0, 25, 35, 40):
            monkeypatch.setattr(time, "monotonic", lambda late=late: now() + late)
            assert transaction.get("key") is None

    monkeypatch.setattr(Caller, "call", note)
    rasputin_client.transaction(function, read_only=True, timeout=90)
    assert requests == [(False, 90000), (True, 90000)]
