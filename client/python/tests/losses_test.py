"""Tests that no argument, buffer or worker loses data silently [L-27] [L-28] [L-30] [L-40]."""

import asyncio
import concurrent.futures
import gzip
import io
import os
import sys
import threading
import time

import pytest

import rasputin
from rasputin import _endpoints
from rasputin.blocking import _runtime

MIB = 1 << 20


@pytest.fixture
def client(endpoint):
    with rasputin.Client(endpoint) as client:
        yield client


def check_refused_again(call):
    with pytest.raises(rasputin.RasputinError) as first:
        call()
    assert not isinstance(first.value, rasputin.FailedPreconditionError)
    with pytest.raises(rasputin.FailedPreconditionError, match="earlier call"):
        call()


def test_a_text_may_list_several_endpoints():
    assert _endpoints.parse("a:1, [::1]:2,b") == ("a:1", "[::1]:2", "b:8880")
    with pytest.raises(rasputin.InvalidArgumentError):
        rasputin.Client("a:1,")


# The fake node knows none of these calls.
@pytest.mark.parametrize("make", [iter, lambda items: (one for one in items)])
@pytest.mark.parametrize(
    ("item", "call"),
    [
        ("value", lambda client, items: client.logs("l").append("s", items)),
        (rasputin.Set("k", ""), lambda client, items: client.batch(items)),
        (rasputin.Set("k", ""), lambda client, items: client.commit(items)),
        (rasputin.Compare("k", version=1), lambda client, items: client.commit(when=items)),
        ("value", lambda client, items: client.commit(appends=[rasputin.Append("l", "s", items)])),
        ("value", lambda client, items: client.transaction(lambda t: t.append("l", "s", items))),
        ("label", lambda client, items: client.timeseries("t").query("m", group_by=items)),
        (
            rasputin.LabelCondition("host", ["a"]),
            lambda client, items: client.timeseries("t").delete_series("m", where=items),
        ),
    ],
)
def test_an_iterator_of_a_failed_call_is_refused(client, make, item, call):
    items = make([item])
    check_refused_again(lambda: call(client, items))


def test_an_iterator_of_measurements_is_refused_only_after_a_failure(client):
    failed, stored = (iter([rasputin.Measurement("m", [1])]) for _ in range(2))
    check_refused_again(lambda: client.timeseries("hang").record(failed, timeout=0.1))
    for _ in range(2):
        client.timeseries("t").record(stored)


def test_a_source_that_only_claims_to_seek_is_refused(client):
    reading, writing = os.pipe()
    os.write(writing, gzip.compress(bytes(MIB)))
    os.close(writing)
    client.close()
    with open(reading, "rb") as pipe, gzip.open(pipe) as source:
        check_refused_again(lambda: client.objects("o").put("name", source))


def test_a_cancelled_put_goes_back_after_its_last_read(endpoint):
    reading = threading.Event()

    class Slow(io.BytesIO):
        def read(self, size):
            reading.set()
            time.sleep(0.1)
            return super().read(size)

    async def main():
        async with rasputin.aio.Client(endpoint) as client:
            put = asyncio.create_task(client.objects("o").put("name", source))
            await asyncio.to_thread(reading.wait)
            put.cancel()
            await asyncio.wait([put])

    source = Slow(b"data")
    source.seek(1)
    asyncio.run(main())
    assert source.tell() == 1


class Failing:
    """A file whose second write fails."""

    def __init__(self, file):
        self._file, self._writes = file, 0

    def write(self, data):
        self._writes += 1
        if self._writes == 2:
            raise OSError("the disk is full")
        return self._file.write(data)

    def __getattr__(self, name):
        return getattr(self._file, name)


@pytest.mark.parametrize(("mode", "size"), [("ab", 4), ("r+b", 4), ("r+b", 3 * MIB)])
def test_a_failed_download_leaves_the_position_and_the_length(client, tmp_path, mode, size):
    (tmp_path / "sink").write_bytes(bytes(size))
    with open(tmp_path / "sink", mode) as file:
        file.seek(2)
        with pytest.raises(OSError, match="full"):
            client.objects("o").download("name", Failing(file), length=2 * MIB)
        assert file.tell() == 2
    assert (tmp_path / "sink").stat().st_size == size


def test_downloads_into_one_file_do_not_overwrite_each_other(client, tmp_path):
    with open(tmp_path / "sink", "wb") as file, concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: client.objects("o").download("name", file, length=MIB), range(32)))
    assert (tmp_path / "sink").stat().st_size == 32 * MIB


def test_a_used_sink_that_cannot_seek_is_refused(client):
    with gzip.open(io.BytesIO(), "wb") as file:
        sink = Failing(file)
        with pytest.raises(OSError, match="full"):
            client.objects("o").download("name", sink, length=2 * MIB)
        with pytest.raises(rasputin.FailedPreconditionError):
            client.objects("o").download("name", sink, length=2 * MIB)


@pytest.mark.parametrize("ending", [SystemExit, GeneratorExit])
def test_a_block_that_is_left_by_an_exit_sends_what_it_has_accepted(client, ending):
    with pytest.raises(ending), client.logs("l").producer(ending.__name__) as producer:
        for _ in range(100):
            producer.send("record")
        raise ending
    assert producer.appended == 100
    with pytest.raises(ending), client.pipeline() as pipeline:
        futures = [pipeline.set("k", "v") for _ in range(100)]
        raise ending
    assert not any(future.exception() for future in futures)


def test_closing_a_client_lets_its_pipeline_finish(client):
    pipeline = client.pipeline()
    futures = [pipeline.set("k", "v") for _ in range(1000)]
    client.close()
    assert not any(future.exception() for future in futures)


@pytest.mark.parametrize("closed", ["producer", "pipeline", "recorder", "client"])
def test_an_exit_while_closing_sends_what_was_accepted(client, monkeypatch, closed):
    def exit_once(*_):
        if threading.current_thread() is threading.main_thread():
            monkeypatch.undo()
            raise SystemExit
        return wait_for(*_)

    wait_for = _runtime.Condition.wait_for
    producer, pipeline = client.logs("l").producer("closing"), client.pipeline()
    recorder = client.timeseries("t").recorder()
    futures = [pipeline.set("k", "v") for _ in range(100)]
    for _ in range(100):
        producer.send("record")
    recorder.series("closing").add(1)
    monkeypatch.setattr(_runtime.Condition, "wait_for", exit_once)
    with pytest.raises(SystemExit):
        locals()[closed].close()
    client.close()
    assert (producer.appended, recorder.lost) == (100, 0)
    assert not any(future.exception() for future in futures)


def test_blocks_finish_at_the_end_of_a_loop_but_not_after_a_cancellation(endpoint):
    async def main(end):
        async with rasputin.aio.Client(endpoint) as client:
            producer, pipeline = client.logs("l").producer("ending loop"), client.pipeline()
            async with producer, pipeline:
                await producer.send("record")
                made[:] = producer, await pipeline.set("k", "v")
                asyncio.get_running_loop().call_soon(end or asyncio.current_task().cancel)
                await asyncio.Event().wait()

    made = []
    with pytest.raises(SystemExit):
        asyncio.run(main(sys.exit))
    assert made[0].appended == 1 and made[1].result()
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main(None))
    assert made[1].exception()


def test_a_signal_at_any_moment_leaves_no_lock_and_no_record_behind(run_program):
    run_program("""
        import contextlib, faulthandler, signal, sys, rasputin

        def until_a_signal(step):
            step()
            signal.setitimer(signal.ITIMER_REAL, 0.0001 + turn * 0.00001)
            while signal.getitimer(signal.ITIMER_REAL)[0]:
                step()

        faulthandler.dump_traceback_later(100, exit=True)
        signal.signal(signal.SIGALRM, lambda *_: sys.exit())
        sys.unraisablehook = id  # Python drops an exception that arrives in a finalizer.
        client = rasputin.Client(ENDPOINT)
        for turn in range(50):
            with contextlib.suppress(SystemExit), client.logs("l").producer("s") as producer:
                until_a_signal(lambda: producer.send("record"))
            assert not producer.unconfirmed
            with contextlib.suppress(SystemExit), client.pipeline() as pipeline:
                until_a_signal(pipeline.set("k", "v").done)
    """)


def test_an_interrupted_pipeline_says_what_it_loses(client, caplog):
    with pytest.raises(KeyboardInterrupt), client.pipeline() as pipeline:
        pipeline.set("hang", "v")
        raise KeyboardInterrupt
    assert "ends with 1 operations" in caplog.text


def test_each_process_sends_its_own_records_at_its_exit(client, run_program):
    run_program("""
        import multiprocessing, rasputin

        def send(count):
            producer = client.logs("l").producer("at the exit")
            for _ in range(count):
                producer.send("record")

        client = rasputin.Client(ENDPOINT)
        idle = client.logs("l").producer("at the exit")
        idle.send("record")
        idle.flush()
        child = multiprocessing.get_context("fork").Process(target=send, args=[10])
        child.start()
        child.join()
        send(100)
    """)
    assert client.get("at the exit").version == 111


def test_the_end_of_a_loop_sends_what_waits_and_counts_the_rest(client, endpoint, caplog):
    async def main():
        client = rasputin.aio.Client(endpoint)
        await client.get("key")
        for name in ("hang", "at the end of a loop"):
            await client.logs("l").producer(name).send("record")
        pipeline = client.pipeline()
        return [await pipeline.set(key, "") for key in ("key", "hang", "hang")]

    assert asyncio.run(main())[0].result()
    assert client.get("at the end of a loop").version >= 1
    assert "given up 1 records" in caplog.text and "with 2 operations" in caplog.text


def test_an_interrupted_client_counts_what_its_pipeline_loses(client, caplog, monkeypatch):
    monkeypatch.setattr("rasputin._exit.SECONDS", 0.1)
    with pytest.raises(KeyboardInterrupt), client:
        client.pipeline().set("hang", "")
        raise KeyboardInterrupt
    assert "with 1 operations" in caplog.text


def test_a_subscription_of_asyncio_begins_at_once_or_fails(endpoint):
    async def main():
        async with rasputin.aio.Client(endpoint) as client:
            assert await anext(client.subscribe())
            awaited = await asyncio.wait_for(client.subscribe(), 20)
            forgotten, resumed = client.subscribe(), client.subscribe(after_version=5)
            await client.set("key", "")
            assert await anext(awaited) and await anext(resumed)
            with pytest.raises(rasputin.FailedPreconditionError, match="await"):
                await anext(forgotten)

    asyncio.run(main())


def test_an_unread_subscription_does_not_disturb_the_exit(run_program):
    run_program("""
        import asyncio, rasputin
        kept = rasputin.Client(ENDPOINT).subscribe(), rasputin.aio.Client(ENDPOINT).subscribe()

        async def main():
            return rasputin.aio.Client(ENDPOINT).subscribe()

        asyncio.run(main())
    """)


def test_a_worker_that_is_stopped_with_a_lock_does_not_disturb_the_exit(run_program):
    run_program("""
        import threading, rasputin
        kept = rasputin.Client(ENDPOINT).subscribe()
        worker = threading.Thread(target=kept._scope._changed.acquire)
        worker.start()
        worker.join()
    """)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_a_lease_and_a_cache_fail_with_their_workers(client, monkeypatch):
    def fail(*_):
        raise LookupError

    monkeypatch.setattr(rasputin.blocking.Lease, "_renew_until_lost", fail)
    assert client.grant_lease(600).wait_lost(20)
    monkeypatch.setattr(rasputin.blocking.Cache, "_load", lambda _: None)
    monkeypatch.setattr(rasputin.blocking.Cache, "_follow", fail)
    cache = client.cache("")
    assert not cache.wait_for(1, 20)
    with pytest.raises(rasputin.ClosedError, match="LookupError"):
        cache.get("key")
