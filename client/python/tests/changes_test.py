"""Tests positions, named subscribers and shared gets where no scenario can reach them."""

import asyncio
import datetime

import pytest

import rasputin
from rasputin import _protocol
from rasputin.aio import subscription
from rasputin.aio._commits import RunCommits


@pytest.fixture
def client(endpoint):
    with rasputin.Client(endpoint) as client:
        yield client


@pytest.mark.parametrize("after", [5, 0, b"p5"])
def test_only_a_text_is_a_position(client, after):
    for call in (
        lambda: client.subscribe(after=after),
        lambda: client.create_subscriber("mailer", after=after),
        lambda: client.logs("events").read("stream", after=after),
        lambda: client.logs("events").read("stream", after=["0-1-1/2/3", after]),
    ):
        with pytest.raises(TypeError, match="save the `position`"):
            call()


def test_an_empty_name_or_position_does_not_mean_from_now(client):
    for start in ({"name": ""}, {"after": ""}, {"after_version": 0}):
        with pytest.raises(rasputin.InvalidArgumentError, match=next(iter(start))):
            client.subscribe(**start)


def test_a_record_without_a_history_has_no_position():
    record = rasputin.Record(4, b"", b"", (), datetime.datetime.now(datetime.UTC), 1)
    with pytest.raises(rasputin.FailedPreconditionError, match="delivery"):
        _ = record.position


def test_an_operation_names_the_call_that_takes_an_option(client):
    with pytest.raises(rasputin.InvalidArgumentError, match="pass it to `commit`"):
        rasputin.Set("key", "value", idempotency_key="order")
    with pytest.raises(rasputin.InvalidArgumentError, match="pipeline"):
        client.batch([rasputin.CompareAndSet("key", "value", expected_absent=True, lease=7)])


def test_only_an_open_subscription_with_a_name_acknowledges(client):
    with client.subscribe() as batches, pytest.raises(rasputin.FailedPreconditionError):
        batches.acknowledge(next(batches))
    with client.subscribe(prefix="flood", name="closed") as batches:
        _, batch = next(batches), next(batches)
    with pytest.raises(rasputin.ClosedError):
        batches.acknowledge(batch)
    assert client.get("closed").version == 1


def test_a_batch_of_another_subscription_is_refused(client):
    with client.subscribe(prefix="flood", name="former") as former:
        _, foreign = next(former), next(former)
    with client.subscribe(prefix="flood", name="former") as batches:
        next(batches), next(batches)
        for batch in (foreign, rasputin.ChangeBatch((), 2, "2")):
            with pytest.raises(rasputin.InvalidArgumentError, match="another subscription"):
                batches.acknowledge(batch)
        with pytest.raises(TypeError, match="ChangeBatch"):
            batches.acknowledge(foreign.position)
    assert client.get("former").version == 1


def test_a_loop_that_goes_on_behind_a_failed_batch_does_not_acknowledge_it(client):
    with client.subscribe(prefix="flood", name="handler") as batches:
        for _ in range(2):
            with pytest.raises(KeyError):
                for batch in batches:
                    if batch.complete_to >= 4:
                        raise KeyError
                    batches.acknowledge(batch)
    assert client.get("handler").version == 3


def test_a_refusal_in_another_task_ends_the_wait_of_the_reader(endpoint, monkeypatch):
    async def main():
        async with (
            rasputin.aio.Client(endpoint) as client,
            client.subscribe(name="denied") as batches,
        ):
            batch = await anext(batches)
            reader = asyncio.ensure_future(anext(batches))
            await asyncio.sleep(0)
            monkeypatch.setattr(subscription, "_ACKNOWLEDGE_EVERY_SECONDS", 0)
            for call in (batches.acknowledge(batch), reader):
                with pytest.raises(rasputin.PermissionDeniedError):
                    await call

    monkeypatch.setattr(subscription, "_ACKNOWLEDGE_EVERY_SECONDS", 3600)
    asyncio.run(main())


def test_a_refusal_at_the_end_is_raised_but_hides_no_error_of_the_block(client):
    for own, raised in ((None, rasputin.PermissionDeniedError), (KeyError, KeyError)):
        with pytest.raises(raised), client.subscribe(prefix="flood", name="denied"):
            if own:
                raise own


def run_with_reads(endpoint, monkeypatch, read, function):
    """Runs a transaction whose calls `within_run` go to `read`, and returns their keys."""
    calls = []

    async def noting(commits, comparisons, operations):
        calls.append([one["get"]["key"] for one in operations])
        await read(len(calls))
        results = [{"get": {"found": True, "value": key, "version": 1}} for key in calls[-1]]
        return _protocol.COMMIT.response(success=True, results=results)

    async def main():
        async with rasputin.aio.Client(endpoint) as client:
            await client.transaction(function)

    monkeypatch.setattr(RunCommits, "read", noting)
    asyncio.run(main())
    return calls


def test_gets_that_share_a_call_share_its_failure(endpoint, monkeypatch):
    async def read(number):
        await asyncio.sleep(0)
        if number == 1:
            raise rasputin.UnavailableError("nobody answers")

    async def function(transaction):
        gets = map(transaction.get, ("first", "a", "b", "first"))
        first, a, b, again = await asyncio.gather(*gets, return_exceptions=True)
        assert (first, again) == (b"", b"")
        assert type(a) is type(b) is rasputin.UnavailableError
        assert await transaction.get("a") == b"a"

    assert run_with_reads(endpoint, monkeypatch, read, function) == [[b"a", b"b"], [b"a"]]


def test_a_cancelled_get_does_not_end_those_that_share_its_call(endpoint, monkeypatch):
    tasks = []

    async def read(number):
        if number == 1:
            tasks[1].cancel()
        await asyncio.sleep(0)

    async def function(transaction):
        tasks.extend(asyncio.create_task(transaction.get(key)) for key in ("first", "a", "b"))
        assert await tasks[2] == b"b"
        assert tasks[1].cancelled()

    assert len(run_with_reads(endpoint, monkeypatch, read, function)) == 2
