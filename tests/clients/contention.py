"""Many transactions on one key, a burst of orders, and slow transactions on a busy key [L-21]."""

import contextlib
import os
import pathlib
import tempfile
import time

import clusters

from tests.clients import servers
from tests.clients.driver import Driver, error_of, result_of
from tests.clients.scenarios.runs import get, order, put, sleep, steady_writes
from tests.clients.scene import same
from tests.harness.callers import Caller

_COUNT = 300
# Each needs a run that conflicts and one in its turn. On a busy machine some turns lapse.
_RUNS_MAX = 4 * _COUNT
_WAIT_SECONDS = 330
_ORDERS, _ORDERS_LONG = 1200, 6000


def _increment(key):
    return dict(op="transaction", steps=[dict(op="add", key=key, amount=1)])


def _timed(action):
    began = time.monotonic()
    return action(), time.monotonic() - began


def _at_once(driver, commands):
    driver.send("parallel", commands=commands)
    return result_of(driver.receive(_WAIT_SECONDS))


def _crowd(driver, name):
    """The times depend on the machine, and so are only printed."""
    def in_a_row():
        return [driver.call(**_increment(b"row")) for _ in range(_COUNT)]

    in_a_row()  # This warms the runtime up.
    _, alone = _timed(in_a_row)
    answers, together = _timed(lambda: _at_once(driver, [_increment(b"crowd")] * _COUNT))
    errors = [answer.error for answer in answers if answer.error]
    runs = sum(answer.ok.runs for answer in answers if answer.ok)
    print(f"{name}: {_COUNT} transactions at once: {runs} runs, {len(errors)} failures, "
          f"{together:.2f} s; in a row: {alone:.2f} s; ratio {together / alone:.1f}", flush=True)
    same(errors, [])
    same(int(driver.call("get", key=b"crowd").value), _COUNT)
    assert runs <= _RUNS_MAX, f"{runs} runs are more than {_RUNS_MAX}"


def _burst(driver, name, count):
    answers, seconds = _timed(
        lambda: _at_once(driver, [order(b"shop/", number) for number in range(count)]))
    errors = [answer.error for answer in answers if answer.error]
    print(f"{name}: {count} orders at once: {len(errors)} failures, "
          f"{sum(error.outcome_unknown for error in errors)} of them unknown, {seconds:.2f} s",
          flush=True)
    same(errors, [])
    same(int(driver.call("get", key=b"shop/count").value), count)
    same(driver.call("count", prefix=b"shop/orders/").count, count)
    stream = driver.call("log_describe", collection="log", stream=b"shop/")
    same(sum(partition.end_offset or 0 for partition in stream.partitions), count)


def _slow_transactions(driver, name, endpoint):
    def writer(milliseconds):
        return _timed(lambda: driver.ask(
            "transaction", steps=[get(b"busy"), sleep(milliseconds), put(b"busy", b"0")]))

    direct = Caller(endpoint)
    with steady_writes(lambda _: direct.ok("TxnService/Commit", operations=[
            {"add": dict(key=b"busy", amount=1)}])):
        same(driver.call("transaction", steps=[get(b"busy"), sleep(500)]).runs, 1)
        (slow, slow_seconds), (slower, slower_seconds) = writer(1200), writer(2500)
    print(f"{name}: a run of 1.2 s on a busy key commits in run {result_of(slow).runs}, after "
          f"{slow_seconds:.1f} s; one of 2.5 s ends after {slower_seconds:.1f} s with: "
          f"{error_of(slower).message}", flush=True)
    assert slower.error.reason == "CONFLICT" and slower_seconds < 30, slower


def run(language, name):
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        driver = stack.enter_context(Driver(language, name))
        cluster = stack.enter_context(clusters.Rasputin(servers.programs(), folder))
        cluster.cli("collection", "create", "log", "--type=log", "--partitions", servers.PARTITIONS)
        driver.call("connect", endpoints=cluster.endpoints, routing=True)
        _crowd(driver, name)
        is_long = os.environ["RASPUTIN_CLIENT_LONG"] == "true"
        _burst(driver, name, _ORDERS_LONG if is_long else _ORDERS)
        _slow_transactions(driver, name, cluster.endpoints[0])
