"""Tests that closing ends calls and threads, and that memory stays bounded."""

import asyncio
import concurrent.futures
import itertools
import threading
import time
import tracemalloc

import pytest

import rasputin

MIB = 1 << 20


def until(condition):
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.01)


@pytest.fixture(autouse=True)
def short_grace(monkeypatch):
    monkeypatch.setattr("rasputin._exit.SECONDS", 0.1)


@pytest.fixture
def counter(endpoint):
    with rasputin.Client(endpoint, routing=False) as observer:
        until(lambda: observer.get("hanging").version == 0)
        yield lambda name: observer.get(name).version


@pytest.fixture
def client(endpoint):
    before = set(threading.enumerate())
    with rasputin.Client(endpoint, timeout=60, attempt_timeout=60) as client:
        yield client
    until(lambda: set(threading.enumerate()) <= before)


def test_closing_ends_everything(client, counter):
    lease, pipeline = client.grant_lease(60), client.pipeline()
    with concurrent.futures.ThreadPoolExecutor() as pool, client.subscribe() as subscription:
        next(subscription)
        reads = [pool.submit(client.get, "hang"), pool.submit(next, subscription)]
        writes = [pool.submit(client.set, "hang", ""), pipeline.set("hang", "")]
        pipeline.set("key", "").result()
        until(lambda: counter("hanging") == 3)
        client.__exit__(KeyboardInterrupt)
        assert all(isinstance(read.exception(), rasputin.ClosedError) for read in reads)
        assert all(write.exception().outcome_unknown for write in writes)
    assert lease.lost
    until(lambda: counter("hanging") == 0)


def test_closing_ends_everything_in_asyncio_without_cancelling_tasks(endpoint, counter):
    async def main():
        client = rasputin.aio.Client(endpoint, timeout=60, attempt_timeout=60)
        lease, pipeline, subscription = (
            await client.grant_lease(60),
            client.pipeline(),
            await client.subscribe(),
        )
        await anext(subscription)
        calls = client.get("hang"), anext(subscription), client.set("hang", "")
        all_calls = asyncio.gather(*calls, await pipeline.set("hang", ""), return_exceptions=True)
        await (await pipeline.set("key", ""))
        await asyncio.to_thread(until, lambda: counter("hanging") == 3)
        await client.__aexit__(KeyboardInterrupt)
        kinds = [type(error) for error in await all_calls]
        assert kinds == [rasputin.ClosedError] * 2 + [rasputin.OutcomeUnknownError] * 2
        assert lease.lost
        assert not [task for task in asyncio.all_tasks() if task.get_name().startswith("rasputin")]

    asyncio.run(main())


def test_closing_ends_a_lookup_at_once(client, counter):
    until(lambda: client.get("hang in the lookup") and counter("hanging") == 1)
    client.close()
    assert "rasputin-leaders" not in [thread.name for thread in threading.enumerate()]
    until(lambda: counter("hanging") == 0)


def test_closing_ends_the_streams_and_links_to_leaders(client, counter, endpoint):
    pipeline = client.pipeline()

    def streams():
        return sum(one.name == "rasputin-pipeline-leader" for one in threading.enumerate())

    until(lambda: pipeline.set(endpoint, "").result() and streams() == 1)
    assert counter("checks") > 0
    links = list(client._caller.nodes._direct_links)
    client.close()
    assert streams() == 0 and [link.connection.closed for link in links] == [True]


def test_another_thread_can_close_a_cursor(client, counter):
    subscription = client.subscribe()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        batches = pool.submit(list, subscription)
        until(lambda: counter("hanging") == 1)
        subscription.close()
        assert len(batches.result()) <= 1


def test_dropping_a_cursor_ends_its_call(client, counter):
    for _ in client.subscribe():
        until(lambda: counter("hanging") == 1)
        break
    until(lambda: counter("hanging") == 0)


def test_a_cursor_goes_on_after_a_cancelled_wait(endpoint):
    async def main():
        async with rasputin.aio.Client(endpoint) as client, client.subscribe(after="5") as batches:
            await anext(batches)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(batches), 0.05)
            assert (await anext(batches)).complete_to == 5

    asyncio.run(main())


def test_a_client_of_asyncio_refuses_a_second_loop(endpoint):
    client = rasputin.aio.Client(endpoint)
    asyncio.run(client.get("key"))
    with pytest.raises(rasputin.FailedPreconditionError, match="event loop"):
        asyncio.run(client.get("key"))
    asyncio.run(client.close())


def test_a_scan_reads_a_bounded_amount_ahead(client, counter):
    before = counter("pages")
    with client.scan(page_size=1, end="large") as scan:
        assert [int(entry.key) for entry in itertools.islice(scan, 3)] == [1, 2, 3]
        time.sleep(0.5)
        assert counter("pages") - before < 40


def test_open_scans_share_one_thread_for_their_timeouts(client):
    scans = [client.scan(page_size=1, end="large") for _ in range(3)]
    assert all(map(next, scans))
    assert [one.name for one in threading.enumerate()].count("rasputin-silence") == 1


def test_a_subscription_reads_a_bounded_amount_ahead(client, counter):
    with client.subscribe(prefix="flood"):
        time.sleep(0.5)
        assert counter("flooded") < 40


def test_a_full_pipeline_lets_its_user_wait(client):
    pipeline = client.pipeline(unordered=True)
    futures = [pipeline.set("hang", bytes(4 * MIB - 1000), timeout=1) for _ in range(5)]
    pipeline.set("key", "").result()
    assert futures[0].done()
    with pytest.raises(rasputin.OutcomeUnknownError):
        pipeline.close()


def test_a_cancelled_future_does_not_disturb_its_pipeline(client):
    with client.pipeline() as pipeline:
        futures = [pipeline.set("key", "") for _ in range(500)]
        for future in futures[::2]:
            future.cancel()
    assert all(future.result().version for future in futures[1::2])


def test_memory_does_not_grow_with_an_object(client):
    class Discard:
        def write(self, data):
            pass

    objects = client.objects("files")
    tracemalloc.start()
    try:
        assert objects.put("large", (bytes(MIB) for _ in range(96)))
        assert objects.download("large", Discard(), length=96 * MIB)
        assert tracemalloc.get_traced_memory()[1] < 48 * MIB
    finally:
        tracemalloc.stop()


def test_a_program_ends_although_nothing_was_closed(run_program):
    run_program("""
        import asyncio, rasputin
        client = rasputin.Client(ENDPOINT)
        kept = client.grant_lease(1), client.subscribe(), client.pipeline().set("hang", "")
        next(kept[1])

        async def main():
            client = rasputin.aio.Client(ENDPOINT)
            await client.grant_lease(1)
            await anext(client.subscribe())
            await (await client.pipeline().set("key", ""))

        asyncio.run(main())
    """)
