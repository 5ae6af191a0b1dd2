"""Tests that waiting calls begin a few at a time, and that none is held up for long."""

import asyncio

import pytest

import rasputin
from rasputin import _protocol
from rasputin._attempts import Attempts
from rasputin._endpoints import Rotation
from rasputin._failure import Failure
from rasputin.aio._gate import Gate
from rasputin.aio._scope import Scope


def new_call():
    return Attempts(Rotation(["127.0.0.1:8880"]), 10, False)


def test_calls_begin_a_few_at_a_time_and_get_their_time_back():
    gate, scope, inside, crowds = Gate(), Scope(), set(), []

    async def begin():
        call = new_call()
        deadline = call.deadline
        await gate.enter(call, scope, 60)
        inside.add(call)
        crowds.append(len(inside))
        await asyncio.sleep(0.001)
        inside.remove(call)
        gate.leave(call, begun=True)
        return call.deadline > deadline

    async def main():
        return await asyncio.gather(*(begin() for _ in range(200)))

    assert asyncio.run(main()) == [False] * 32 + [True] * 168
    assert max(crowds) == 32


def test_calls_that_hang_hold_the_others_up_only_for_their_patience():
    async def main():
        gate, calls = Gate(), [new_call() for _ in range(40)]
        deadlines = [call.deadline for call in calls]
        await asyncio.wait_for(asyncio.gather(*(gate.enter(c, Scope(), 0.01) for c in calls)), 30)
        assert [call.deadline for call in calls] == deadlines

    asyncio.run(main())


@pytest.mark.parametrize(
    ("of_client", "of_call", "answered", "gains"),
    [
        (None, None, True, True),
        (None, None, False, False),
        (10, None, True, False),
        (None, 10, True, False),
    ],
)
def test_the_default_timeout_waits_for_a_queue_that_advances(of_client, of_call, answered, gains):
    async def main():
        async with rasputin.aio.Client("127.0.0.1:1", timeout=of_client) as client:
            gate, first, call = Gate(1), new_call(), client._caller.attempts(of_call)
            deadline = call.deadline
            await gate.enter(first, Scope(), None)
            waiting = asyncio.create_task(gate.enter(call, Scope(), None))
            await asyncio.sleep(0.01)
            if answered:
                gate.note_answer(first)
            gate.leave(first)
            await waiting
            assert (call.deadline > deadline) == gains

    asyncio.run(main())


def test_only_a_transaction_outlasts_its_timeout_in_a_burst():
    async def main():
        gate, first = Gate(1), new_call()
        plain, queued = (Attempts(Rotation(["127.0.0.1:8880"]), 0.05, True) for _ in range(2))
        deadline = plain.deadline
        first.queued_deadline = queued.queued_deadline = deadline + 300
        await gate.enter(first, Scope(), None)
        waiting = asyncio.create_task(gate.enter(queued, Scope(), None))
        await gate.enter(plain, Scope(), None)
        await asyncio.sleep(0.2)
        assert not waiting.done()
        gate.leave(first)
        await waiting
        assert plain.deadline == deadline
        assert first.deadline == queued.deadline == deadline + 300

    asyncio.run(main())


@pytest.mark.parametrize(("advice_ms", "keeps_place"), [(1, False), (1001, True)])
def test_a_call_keeps_its_place_after_long_advice(endpoint, advice_ms, keeps_place):
    detail = _protocol.ErrorDetail(reason="ERROR_REASON_OVERLOADED")
    detail.retry_after.FromMilliseconds(advice_ms)

    async def main():
        async with rasputin.aio.Client(endpoint, timeout=600) as client:
            caller, refusals = client._caller, [Failure(8, "limited", detail)]
            call = caller.attempts(None)

            async def attempt(_link, _seconds):
                if refusals:
                    raise refusals.pop()
                return call in caller.nodes.first_attempts._inside

            return await caller.run(call, attempt)

    assert asyncio.run(main()) == keeps_place
