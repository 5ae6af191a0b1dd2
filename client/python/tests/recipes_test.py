"""Tests the bounds and the ends of locks, caches, producers and members."""

import asyncio
import concurrent.futures
import threading
import time

import pytest

import rasputin
from rasputin._cached_rows import CachedRows


def await_hanging(client, count):
    while client.get("hanging").version != count:
        time.sleep(0.01)


def batch(version, *changes):
    whole = [rasputin.Change(*one[:2], version, not one[1], one[2], None, b"") for one in changes]
    return rasputin.ChangeBatch(tuple(whole), version, "position")


def test_a_cache_hides_a_value_by_the_clock_and_frees_it_by_the_mark():
    rows, second = CachedRows(bytes_max=1000), 1000 << 16
    rows.apply(batch(1, (b"b", bytes(900), second), (b"a", b"old", second)))
    rows.apply(batch(2, (b"a", b"new", None)))
    assert list(rows.with_prefix(b"", now=0.999)) == [b"a", b"b"]
    assert rows.get(b"b", now=1) is None
    with pytest.raises(rasputin.CacheTooLargeError):
        rows.check_size()
    rows.apply(batch(second))
    rows.check_size()
    assert rows.with_prefix(b"", now=0) == {b"a": b"new"}


def test_renewed_values_do_not_pile_up_their_expiries():
    rows = CachedRows(bytes_max=1000)
    for version in range(1, 100):
        rows.apply(batch(version, (b"key", b"value", 1000 + version)))
    assert len(rows._expiries) <= 2


def test_a_producer_flushes_when_it_closes(endpoint):
    with rasputin.Client(endpoint) as client:
        with client.logs("log").producer("produced") as producer:
            for _ in range(3000):
                producer.send("record")
        assert producer.appended == client.get("produced").version == 3000
        with pytest.raises(rasputin.ClosedError):
            producer.send("late")


def test_a_full_producer_waits_and_then_keeps_its_failure(endpoint, monkeypatch, caplog):
    monkeypatch.setattr("rasputin._exit.SECONDS", 0.1)

    async def main():
        client = rasputin.aio.Client(endpoint, timeout=600, attempt_timeout=600)
        producer = client.logs("log").producer("hang")
        for _ in range(16):
            await producer.send(bytes(1 << 20))
        waiting = asyncio.create_task(producer.send(""))
        while not (await client.get("hanging")).version:
            await asyncio.sleep(0.01)
        assert not waiting.done()
        await client.__aexit__(KeyboardInterrupt)
        for call in (waiting, producer.flush(), producer.send(""), producer.close()):
            with pytest.raises(rasputin.OutcomeUnknownError):
                await call
        assert len(producer.unconfirmed) == 16
        assert "has given up" in caplog.text

    with rasputin.Client(endpoint) as other:
        await_hanging(other, 0)
    asyncio.run(main())


def test_closing_ends_a_waiter_and_a_member(endpoint):
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        with rasputin.Client(endpoint, timeout=600, attempt_timeout=600) as client:
            await_hanging(client, 0)
            member = client.logs("log").member("stream", "group", ttl=60)
            waiter, deliveries = pool.submit(client.lock, "hang", ttl=60), pool.submit(list, member)
            await_hanging(client, 2)
            member.close()
            assert deliveries.result() == []
            assert client.lock("replaced", ttl=600).wait_lost()
        assert isinstance(waiter.exception(), rasputin.ClosedError)
    assert "rasputin-lock" not in [thread.name for thread in threading.enumerate()]


def test_a_delivery_is_not_marked_if_asyncio_has_timed_a_transaction_out(endpoint):
    async def main():
        async with (
            rasputin.aio.Client(endpoint) as client,
            client.logs("log").member("busy", "group") as member,
        ):
            await anext(member)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(client.transaction(lambda tx: tx.get("hang")), 0.1)
            await anext(member)
            assert (await client.get("processed")).version == 0
            await anext(member)
            assert (await client.get("processed")).version == 1

    asyncio.run(main())
