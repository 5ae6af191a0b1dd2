"""Tests that watching a silent node costs nothing while it must be spared [L-35]."""

import concurrent.futures
import time

import rasputin
from rasputin.blocking import _runtime


def test_the_lookout_waits_anew_while_a_transfer_explains_the_silence(endpoint, monkeypatch):
    looks, start_later = [], _runtime.start_later

    def counted(*arguments):
        looks.append(time.monotonic())
        start_later(*arguments)

    monkeypatch.setattr(_runtime, "start_later", counted)
    endpoints = [endpoint, "127.0.0.1:1"]
    with (
        concurrent.futures.ThreadPoolExecutor() as pool,
        rasputin.Client(endpoints, timeout=600, attempt_timeout=600, routing=False) as client,
    ):
        client._caller._lookout._patience = 0.2
        client.get("key")
        client._caller.nodes.established_link().transfers.add(object())
        hanging = pool.submit(client.get, "hang")
        while len(looks) < 8:
            assert not hanging.done()
            time.sleep(0.01)
    assert looks[7] - looks[3] >= 0.2
