"""Nothing is lost on the way to the store, or on the way back [L-16] [L-27] [L-28] [L-30]."""

import contextlib
import os
import random
import threading
import time

from tests.clients import faults
from tests.clients.driver import error_of, result_of
from tests.clients.scenarios import changes, groups, objects
from tests.clients.scenarios.objects import MIB
from tests.clients.scene import NotApplicable, same, scenario, until

REFUSED = faults.refuse("QUOTA_EXCEEDED")
# Its streams cannot seek.
WITHOUT_SEEKING = ("node",)


def repeat(s, op, **fields):
    answer = s.driver.ask(op, attempts=2, **fields)
    if answer.ok and answer.ok.not_applicable:
        raise NotApplicable
    return answer


def check_whole_or_refused(s, answer, data, may_refuse):
    if answer.error and may_refuse:
        s.check_refused("FAILED_PRECONDITION", answer)
        same(s.call("object_stat", **objects.place(s)), None)
        return
    same(result_of(answer).size, len(data))
    objects.check_download(s, data)
    s.call("object_delete", **objects.place(s))


@scenario
def a_repeated_put_begins_where_the_caller_had_put_the_file(s):
    for size, skip, step in ((3 * MIB, 0, "BeginUpload"), (3 * MIB, 1000, "Publish"),
                             (5000, 1000, "Put")):
        data, fields = objects.source(s, size)
        s.on(f"Object/{step}", REFUSED)
        answer = repeat(s, "object_put", skip=skip, **fields)
        check_whole_or_refused(s, answer, data[skip:], s.language in WITHOUT_SEEKING)


@scenario
def a_repeated_put_of_a_pipe_loses_no_bytes(s):
    data, path = random.randbytes(3 * MIB), s.folder / "pipe"
    os.mkfifo(path)

    def feed():
        with contextlib.suppress(BrokenPipeError), open(path, "wb") as pipe:
            pipe.write(data)

    feeder = threading.Thread(target=feed)
    feeder.start()
    s.on("Object/Publish", REFUSED)
    try:
        answer = repeat(s, "object_put", path=str(path), **objects.place(s))
    finally:
        os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK))
        feeder.join()
    check_whole_or_refused(s, answer, data, may_refuse=True)


@scenario
def a_repeated_download_writes_no_byte_twice(s):
    data = objects.put_past_library(s, 9 * MIB)
    denied = faults.refuse("PERMISSION_DENIED")
    s.on("Object/Get", faults.after(2, denied), denied)
    answer = repeat(s, "object_get", **objects.sink(s))
    if answer.error:
        s.check_refused("FAILED_PRECONDITION", answer)
    else:
        assert (s.folder / "sink").read_bytes() == data, "the file differs from the object"


def end_unclosed(s, **fields):
    """Returns what a program says that ends without closing anything, and how long that takes."""
    with s.driver.twin() as driver:
        driver.call("connect", endpoints=[node.address for node in s.nodes])
        driver.call("get", key=s.key)
        began = time.monotonic()
        driver.call("end_unclosed", **fields)
        same(driver.await_end(), 0)
        return driver.complaints().lower(), time.monotonic() - began


def sets(s, count):
    return [dict(op="set", key=s.prefix + b"%d" % number, value=b"v") for number in range(count)]


# Go has no hook at the end of a program.
@scenario(without=("go",))
def the_end_of_a_program_sends_what_waits(s):
    for name in (groups.PRODUCE, "Kv/Pipeline"):
        s.on(name, faults.preceded(lambda: time.sleep(0.5), faults.refuse("NOT_LEADER")))
    end_unclosed(s, records=groups.numbered(777), **groups.place(s))
    same(groups.stored_count(s), 777)
    end_unclosed(s, operations=sets(s, 333))
    same(s.call("count", prefix=s.prefix)["count"], 333)


@scenario(without=("go",))
def the_end_of_a_program_says_what_it_gives_up(s):
    for name in (groups.PRODUCE, "Kv/Pipeline"):
        s.always(name, faults.refuse("STORE_UNREACHABLE"))
    for word, fields in (("777", dict(records=groups.numbered(777), **groups.place(s))),
                         ("333", dict(operations=sets(s, 333)))):
        said, seconds = end_unclosed(s, at_once=True, **fields)
        assert f" {word} " in said and seconds < 30, (said, seconds)


@scenario(without=("go", "node", "ruby", "c"))
def the_end_of_a_program_sends_the_values_of_a_recorder(s):
    series = dict(collection="timeseries", metric=s.prefix[:-1].decode())
    end_unclosed(s, collection="timeseries", cells=[dict(metric=series["metric"], values=[1, 2])])
    same(sum(point["count"] for point in s.call("timeseries_query", **series).points), 2)


# Each operation of a pipeline of C++ has a callback, so no error is unread.
@scenario(without=("go", "cpp"))
def the_end_of_a_program_names_an_error_that_nobody_has_read(s):
    s.always("Kv/Pipeline", lambda call: [call.response_type(results=[
        dict(id=one.id, error=faults.operation_error("QUOTA_EXCEEDED", "the shelf is full"))
        for one in call.request.operations])])
    with s.driver.twin() as driver:
        driver.call("connect", endpoints=[node.address for node in s.nodes])
        driver.call("end_unclosed", operations=sets(s, 3))
        driver.await_end()
        assert "the shelf is full" in driver.complaints(), driver.complaints()


# That client has no call that closes it.
@scenario(without=("cpp",))
def closing_a_client_waits_for_its_pipeline_and_reports_a_failure(s):
    """The delay is longer than the five seconds of the end of a program."""
    s.on("Kv/Pipeline", faults.preceded(lambda: time.sleep(5.3)))
    same(s.call("pipeline", operations=sets(s, 3), unread=True, close_client=True), None)
    same([s.stored(one["key"]) for one in sets(s, 3)], [b"v"] * 3)
    s.connect()
    s.on(groups.PRODUCE, REFUSED)
    s.refused("QUOTA_EXCEEDED", "produce", records=groups.numbered(1), close_client=True,
              **groups.place(s))


def check_forgets(s, key):
    """The cache may fail or recover, but must not go on giving a deleted key."""
    s.direct.ok("KvService/Delete", key=key)
    until(lambda: s.driver.ask("cache_get", key=key).get("ok") is None, "the deletion", pause=0.1)
    rows = s.driver.ask("cache_rows")
    assert rows.error or key not in [row.key for row in rows.ok or []], rows


@scenario
def a_cache_that_has_outgrown_its_limit_gives_no_deleted_key(s):
    version = s.put(s.key)
    s.call("cache_open", prefix=s.prefix, bytes_max=10000)
    s.call("cache_rows", version=version, wait_ms=30000)
    version = s.put(s.prefix + b"large", bytes(20000))
    same(error_of(s.driver.ask("cache_rows", version=version, wait_ms=30000)).code,
         "RESOURCE_EXHAUSTED")
    s.direct.ok("KvService/Delete", key=s.prefix + b"large")
    check_forgets(s, s.key)


@scenario
def a_cache_that_has_lost_its_right_gives_no_deleted_key(s):
    version = s.put(s.key)
    s.call("cache_open", prefix=s.prefix)
    s.call("cache_rows", version=version, wait_ms=30000)
    call = until(lambda: s.calls(changes.SUBSCRIBE), "the subscription")[-1]
    for name in (changes.SUBSCRIBE, "Txn/Snapshot", "Kv/Scan"):
        s.always(name, faults.refuse("PERMISSION_DENIED"))
    call.node.relay.cut()
    check_forgets(s, s.key)


@scenario
def a_cache_forgets_the_keys_of_a_dropped_collection(s):
    name = "cached-" + s.prefix[:-1].decode()
    s.create(name)
    s.direct.ok("KvService/Set", collection=name, key=s.key, value=b"old")
    s.call("cache_open", collection=name, prefix=s.prefix)
    until(lambda: s.calls(changes.SUBSCRIBE), "the subscription")
    s.drop(name)
    s.create(name)
    until(lambda: s.driver.ask("cache_get", key=s.key).get("ok") is None, "the drop", pause=0.05)
    s.drop(name)


@scenario
def a_member_skips_no_record_of_a_collection_that_is_made_anew(s):
    place = dict(collection="grouped-" + s.prefix[:-1].decode(), stream=s.key)

    def create_with(value):
        s.create(place["collection"], "LOG")
        s.direct.ok("LogService/Append", records=[dict(value=value)], **place)

    create_with(b"old")
    groups.join(s, **place)
    same(groups.next_values(s), [b"old"])
    s.drop(place["collection"])
    create_with(b"new")
    got = s.call("next", count=1)
    assert got.error or [one.value for one in got["items"][0].records] == [b"new"], got
    s.driver.ask("stop")
    assert not any(one.next_offset for one in s.direct.ok("LogService/Describe", **place).positions)
    s.drop(place["collection"])
