"""Compares many concurrent transactions on one key with as many in a row [L-21]."""

import pathlib
import tempfile
import time

import clusters

from tests.clients import servers
from tests.clients.driver import Driver, result_of
from tests.clients.scene import same

_COUNT = 300
# Each needs a run that conflicts and one in its turn. On a busy machine some turns lapse.
_RUNS_MAX = 4 * _COUNT
_WAIT_SECONDS = 330


def _increment(key):
    return dict(op="transaction", steps=[dict(op="add", key=key, amount=1)])


def _timed(action):
    began = time.monotonic()
    return action(), time.monotonic() - began


def run(language, name):
    """The times depend on the machine, and so are only printed."""
    with tempfile.TemporaryDirectory() as folder, Driver(language, name) as driver, \
            clusters.Rasputin(servers.programs(), pathlib.Path(folder)) as cluster:
        def in_a_row():
            return [driver.call(**_increment(b"row")) for _ in range(_COUNT)]

        def at_once():
            driver.send("parallel", commands=[_increment(b"crowd")] * _COUNT)
            return result_of(driver.receive(_WAIT_SECONDS))

        driver.call("connect", endpoints=cluster.endpoints, routing=True)
        in_a_row()  # This warms the runtime up.
        (_, alone), (answers, together) = _timed(in_a_row), _timed(at_once)
        errors = [answer.error for answer in answers if answer.error]
        runs = sum(answer.ok.runs for answer in answers if answer.ok)
        print(f"{name}: {_COUNT} transactions at once: {runs} runs, {len(errors)} failures, "
              f"{together:.2f} s; in a row: {alone:.2f} s; ratio {together / alone:.1f}",
              flush=True)
        same(errors, [])
        same(int(driver.call("get", key=b"crowd").value), _COUNT)
        assert runs <= _RUNS_MAX, f"{runs} runs are more than {_RUNS_MAX}"
