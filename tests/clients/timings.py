"""Times the calls on key ranges and the subscriptions of each driver, on small and large inputs.

A time includes the driver's JSON, but not that of the suite. Each result is checked.
"""

import contextlib
import pathlib
import statistics
import tempfile
import time

import results

from tests.clients import servers
from tests.clients.driver import Driver
from tests.clients.scene import same
from tests.harness.callers import Caller

_INTERVAL_KEYS, _MANY_KEYS, _CHANGES = (100, 100000), (10, 1000), (100, 20000)
_VALUE = b"v" * 100
_FEED = dict(collection="feed")


def _fill(direct, prefix, count, **fields):
    keys = [prefix + b"%06d" % number for number in range(count)]
    for first in range(0, count, 1000):
        written = direct.ok("KvService/Batch", **fields, operations=[
            {"set": dict(key=key, value=_VALUE)} for key in keys[first:first + 1000]])
        assert all(result.HasField("set") for result in written.results), written
    return keys


def _milliseconds(action, expected):
    began = time.monotonic() - time.thread_time()
    found = action()
    ended = time.monotonic() - time.thread_time()
    same(found, expected)
    return 1000 * (ended - began)


def _intervals(driver, direct, prefix):
    for count in _INTERVAL_KEYS:
        _fill(direct, prefix, count)
        for op in ("count", "delete_interval"):
            yield f"{op}, {count:,} keys", _milliseconds(
                lambda: driver.call(op, prefix=prefix)["count"], count)


def _many_keys(driver, direct, prefix):
    for count in _MANY_KEYS:
        steps = [dict(op="get_many", keys=_fill(direct, prefix, count))]
        for name, read_only in (("get_many", False), ("read-only get_many", True)):
            yield f"{name}, {count:,} keys", _milliseconds(
                lambda: driver.call("transaction", steps=steps, read_only=read_only).reads,
                [_VALUE] * count)


def _catch_up(driver, count, **fields):
    driver.call("subscribe", **fields, **_FEED)
    seen = 0
    while seen < count:
        got = driver.call("next", count=1)
        assert not got.error, got.error
        seen += len(got["items"][0].changes or [])
        if "subscriber" in fields:
            driver.call("acknowledge")
    driver.call("stop")
    return seen


def _subscriptions(driver, direct, prefix):
    for count in _CHANGES:
        _fill(direct, prefix, count, **_FEED)
        position = direct.ok("ChangeService/Subscribe", prefix=prefix, **_FEED).position
        driver.call("create_subscriber", subscriber="timed", prefix=prefix, after=position, **_FEED)
        _fill(direct, prefix, count, **_FEED)
        for name, fields in (("subscribe", dict(after=position)),
                             ("subscribe with previous", dict(after=position, previous=True)),
                             ("subscribe with a name", dict(subscriber="timed"))):
            yield f"{name}, {count:,} changes", _milliseconds(
                lambda: _catch_up(driver, count, prefix=prefix, **fields), count)
        driver.call("remove_subscriber", subscriber="timed", **_FEED)


def _measure(language, name, rounds):
    """Returns the median time of each call. Each driver has a new node."""
    times = {}
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        node = stack.enter_context(servers.Cluster(folder, nodes=1))
        node.cli("collection", "create", _FEED["collection"], "--history", "1h")
        direct = stack.enter_context(contextlib.closing(Caller(node.endpoints[0])))
        driver = stack.enter_context(Driver(language, name))
        driver.call("connect", endpoints=node.endpoints, timeout_ms=60000)
        driver.call("get", key=b"connect")
        for number in range(rounds):
            for calls in (_intervals, _many_keys, _subscriptions):
                for call, milliseconds in calls(driver, direct, b"%d/" % number):
                    times.setdefault(call, []).append(milliseconds)
    return {call: statistics.median(some) for call, some in times.items()}


def run(drivers, rounds):
    """Takes pairs of a language and the name of its driver."""
    columns = {name: _measure(language, name, rounds) for language, name in drivers}
    print(results.table(["milliseconds", *columns], [
        [call, *(f"{times[call]:.1f}" for times in columns.values())]
        for call in next(iter(columns.values()))]))
