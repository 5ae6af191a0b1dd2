"""Tests what the shared scenarios cannot see of a pipeline's order and errors [L-38] [L-39]."""

import asyncio
import concurrent.futures

import pytest

import rasputin
from rasputin import _backlog


@pytest.fixture
def client(endpoint):
    with rasputin.Client(endpoint, attempt_timeout=60) as client:
        yield client


def test_an_error_is_raised_once_unless_it_was_read(client):
    with client.pipeline() as pipeline:
        asked, called_back, _ = (pipeline.set(f"refuse {number}", "") for number in range(3))
        assert asked.exception()
        called_back.add_done_callback(id)
        with pytest.raises(rasputin.QuotaExceededError, match=r"^full$"):
            pipeline.flush()


def test_asyncio_knows_which_errors_were_read(endpoint):
    async def main():
        async with rasputin.aio.Client(endpoint) as client, client.pipeline() as pipeline:
            first, later, called_back, _ = [await pipeline.set(f"refuse {n}", "") for n in range(4)]
            called_back.add_done_callback(lambda done: done.exception())
            for future in (first, later):
                with pytest.raises(rasputin.QuotaExceededError):
                    await future
            with pytest.raises(rasputin.QuotaExceededError, match=r"^full$"):
                await pipeline.flush()

    asyncio.run(main())


def test_dropped_errors_are_counted_in_bounded_memory(client):
    pipeline = client.pipeline()
    kept = [pipeline.set(f"refuse kept {number}", "") for number in range(1500)]
    for number in range(8000):
        pipeline.set(f"refuse {number}", "")
    concurrent.futures.wait([pipeline.set("lose", "")])
    assert len(pipeline._pump._unread._futures) < 5000
    assert all(future.exception() for future in kept)
    with pytest.raises(rasputin.OutcomeUnknownError, match="8000 further"):
        pipeline.close()


def test_a_block_keeps_its_own_error(client, caplog):
    for block in (pipeline := client.pipeline(), client):
        with pytest.raises(LookupError), block:
            (pipeline if block is pipeline else client.pipeline()).set("refuse", "")
            raise LookupError
    assert caplog.text.count(": full") == 2


def test_an_unknown_outcome_bars_its_key_in_bounded_memory(client, monkeypatch):
    monkeypatch.setattr(_backlog, "_BARRED_BYTES_MAX", 1000)
    with client.pipeline() as pipeline:
        assert pipeline.set("lose", "").exception().outcome_unknown
        assert "new pipeline" in str(pipeline.get("lose", collection="default").exception())
        assert pipeline.set("key", "").result()
        assert pipeline.set("lose again", "").exception().outcome_unknown
        assert "too many" in str(pipeline.set("key", "").exception())


def test_a_write_that_times_out_in_line_fails_those_behind_it(client):
    with client.pipeline() as pipeline:
        first, second, third = (pipeline.set("hang", "", timeout=t) for t in (1, 0.1, 60))
        assert isinstance(second.exception(), rasputin.DeadlineExceededError)
        assert "not executed" in str(third.exception())
        assert first.exception().outcome_unknown


def test_the_length_of_a_line_times_no_operation_out(client):
    with client.pipeline(timeout=2) as pipeline:
        futures = [pipeline.set("slow", "") for _ in range(25)]
    assert all(future.result() for future in futures)


def test_refusals_for_a_barred_key_let_the_event_loop_run(endpoint):
    async def main():
        async with rasputin.aio.Client(endpoint) as client, client.pipeline() as pipeline:
            await asyncio.gather(await pipeline.set("lose", ""), return_exceptions=True)
            futures = [await pipeline.set("lose", "") for _ in range(5000)]
            was_done = futures[0].done()
            await asyncio.gather(*futures, return_exceptions=True)
        assert was_done

    asyncio.run(main())


def test_a_callback_cannot_wait_for_its_own_pipeline(client):
    errors = concurrent.futures.Future()

    def flush(_):
        with pytest.raises(rasputin.FailedPreconditionError):
            pipeline.flush()
        errors.set_result(True)

    with client.pipeline() as pipeline:
        pipeline.set("hang", "", timeout=0.5).add_done_callback(flush)
    assert errors.result(0)
