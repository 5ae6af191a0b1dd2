"""Tests when outages are logged, and what interceptors may do."""

import concurrent.futures
import logging
import threading
import types

import grpc
import pytest

import rasputin
from rasputin import _outages, _protocol
from rasputin._failure import Failure, NoConnection


@pytest.mark.parametrize("others_succeed", [False, True])
def test_an_outage_is_told_after_3_and_every_30_seconds(monkeypatch, caplog, others_succeed):
    caplog.set_level(logging.INFO)
    outages, told = _outages.Outages(["127.0.0.1:1"]), []
    monkeypatch.setattr(_outages, "time", types.SimpleNamespace(monotonic=lambda: now))
    for now in range(70):
        if now < 65:
            outages.note_failure("node", NoConnection("refused"), 0 if others_succeed else now)
        if others_succeed or now >= 65:
            outages.note_success(repeated=now == 65)
        told += [(now, record.levelname) for record in caplog.records]
        caplog.clear()
    assert told == [(3, "WARNING"), (33, "WARNING"), (63, "WARNING"), (65, "INFO")]


def test_a_busy_key_is_no_outage(caplog):
    detail = _protocol.ErrorDetail(reason="ERROR_REASON_CONFLICT")
    conflict = Failure(rasputin.Code.ABORTED, "busy", detail)
    _outages.Outages(["127.0.0.1:1"]).note_failure("node", conflict, since=-60)
    assert not caplog.records


def test_an_interceptor_that_waits_holds_up_neither_other_calls_nor_closing(endpoint):
    polling = threading.Event()

    class Waiting(grpc.UnaryUnaryClientInterceptor):
        def intercept_unary_unary(self, continuation, details, request):
            call = continuation(details, request)
            if details.method.endswith("/Poll"):
                polling.set()
            call.exception()
            return call

    options = {"timeout": 600, "attempt_timeout": 600, "interceptors": [Waiting()]}
    with (
        concurrent.futures.ThreadPoolExecutor() as pool,
        rasputin.Client(endpoint, **options) as client,
    ):
        member = client.logs("log").member("stream", "group", ttl=60)
        deliveries = pool.submit(list, member)
        assert polling.wait(60)
        assert next(client.scan(limit=1))
        member.close()
        assert deliveries.result() == []
    with pytest.raises(TypeError, match="asyncio"):
        rasputin.aio.Client(endpoint, **options)
