"""Tests that a burst waits, and that a slow client does not blame its nodes."""

import asyncio
import socket
import time

import grpc
import pytest

import rasputin
from rasputin._failure import Failure
from rasputin.blocking._nodes import Link


def test_a_burst_waits_within_its_timeout_and_renewals_pass_it(endpoint):
    sent, full, renewed, released = [], asyncio.Event(), asyncio.Event(), asyncio.Event()

    class Holding(grpc.aio.UnaryUnaryClientInterceptor):
        async def intercept_unary_unary(self, continuation, details, request):
            if details.method.endswith(b"/Get"):
                sent.append(request)
                if len(sent) == 500:
                    full.set()
                await released.wait()
            elif details.method.endswith(b"/KeepAlive") and full.is_set():
                renewed.set()
            return await continuation(details, request)

    async def main():
        options = {"timeout": 600, "attempt_timeout": 600, "interceptors": [Holding()]}
        async with rasputin.aio.Client(endpoint, **options) as client, client.grant_lease(9):
            burst = asyncio.gather(*(client.get("key") for _ in range(600)))
            await renewed.wait()
            with pytest.raises(rasputin.DeadlineExceededError, match="fewer calls"):
                await client.set("key", "value", timeout=0.01)
            assert len(sent) == 500
            released.set()
            assert all(await burst)

    asyncio.run(asyncio.wait_for(main(), 120))


def test_calls_that_wait_behind_an_outage_report_it():
    async def main(port):
        async with rasputin.aio.Client(f"127.0.0.1:{port}", timeout=5) as client:
            gets = (client.get("key") for _ in range(600))
            return await asyncio.gather(*gets, return_exceptions=True)

    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        errors = asyncio.run(main(deaf.getsockname()[1]))
    assert set(map(type, errors)) == {rasputin.UnavailableError}


@pytest.mark.parametrize(
    ("delay", "wanted", "failures"), [(0, [1, 2, 4, 4], 3), (2, [1, 3, 2, 4], 1)]
)
def test_the_time_for_a_connection_grows_and_omits_own_delays(
    endpoint, monkeypatch, caplog, delay, wanted, failures
):
    limits = []

    def check(link, scope, path, request, timeout):
        limits.append(timeout)
        if len(limits) < len(wanted):
            raise Failure(rasputin.Code.DEADLINE_EXCEEDED, "late")

    caplog.set_level("DEBUG", "rasputin")
    monkeypatch.setattr(Link, "call", check)
    monkeypatch.setattr(time, "monotonic", lambda: sum(limits) + delay * len(limits))
    with rasputin.Client(endpoint, timeout=600, attempt_timeout=600) as client:
        assert client.get("key")
    assert (limits, caplog.text.count("may be repeated")) == (wanted, failures)
