"""Logs [L-11]."""

import time
import zlib

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import after, broken, preceded
from tests.clients.scene import same, scenario
from tests.clients.servers import PARTITIONS


def place(s):
    return dict(collection="log", stream=s.key)


def append(s, *numbers):
    """Appends past the library."""
    s.direct.ok("LogService/Append", records=[dict(value=b"%d" % n) for n in numbers], **place(s))


def numbers_of(records):
    assert all(int(record.value) == (record.offset or 0) for record in records), records
    return [int(record.value) for record in records]


def batch_by_batch(call):
    for response in call.forward():
        if not response.batches:
            yield response
        for batch in response.batches:
            yield call.response_type(batches=[batch], end_offset=response.end_offset,
                                     next_offset=batch.first_offset + len(batch.records))


@scenario
def records_keep_their_parts_and_order(s):
    headers = [[b"h", b"1"], [b"\xff", b""], [b"h", b"2"]]
    done = s.call("log_append", partition=2, **place(s), records=[
        dict(key=b"\0k", value=b"\xfe", headers=headers), dict(value=b"")])
    assert done.success and done.partition == 2 and not done.first_offset, done
    first, second = s.drain("log_read", partition=2, **place(s))
    same(first.pick("key", "value", "headers"), (b"\0k", b"\xfe", headers))
    assert second.offset == 1 and abs(second.time_ms / 1000 - time.time()) < 60, second
    same([item.stream for item in s.drain("log_list", collection="log", prefix=s.prefix)], [s.key])


@scenario
def a_key_chooses_the_partition(s):
    for key in (b"a", b"b", b"\xff\xfe", b"user 4"):
        done = s.call("log_append", records=[dict(value=b""), dict(key=key, value=b"")], **place(s))
        same(done.partition or 0, zlib.crc32(key) % PARTITIONS)
    s.refused("INVALID_ARGUMENT", "log_append", **place(s),
              records=[dict(key=b"a", value=b""), dict(key=b"b", value=b"")])


@scenario
def a_read_finds_all_appends_without_a_key(s):
    for number in range(PARTITIONS):
        s.call("log_append", records=[dict(value=b"%d" % number)], **place(s))
    same(numbers_of(s.drain("log_read", **place(s))), list(range(PARTITIONS)))


@scenario
def appends_that_are_spread_take_the_partitions_in_turn(s):
    s.on("Log/Append", faults.lose_answer)
    same([s.call("log_append", records=[dict(value=b"")], spread=True, **place(s)).partition or 0
          for _ in range(PARTITIONS + 1)], [*range(PARTITIONS), 0])


@scenario
def an_append_with_a_lost_answer_takes_effect_once(s):
    s.on("Log/Append", faults.lose_answer)
    assert s.call("log_append", records=[dict(value=b"0")], expected_offset=0, **place(s)).success
    same(s.call("log_append", records=[dict(value=b"0")], expected_offset=0, **place(s)).pick(
        "success", "first_offset"), (False, 1))
    same(numbers_of(s.drain("log_read", **place(s))), [0])


@scenario
def a_read_begins_where_it_is_told(s):
    append(s, *range(6))
    same(numbers_of(s.drain("log_read", from_offset=2, limit=3, **place(s))), [2, 3, 4])
    same(s.drain("log_read", from_end=True, **place(s)), [])
    same(s.drain("log_read", from_time_ms=int(time.time() + 60) * 1000, **place(s)), [])
    assert s.call("log_set_position", group="g", next_offset=4, **place(s)).success
    same(numbers_of(s.drain("log_read", from_group="g", **place(s))), [4, 5])


@scenario
def a_broken_read_keeps_its_offset_limit_and_end(s):
    for number in range(6):
        append(s, number)
    s.on("Log/Read", after(3, preceded(lambda: append(s, 6), broken), batch_by_batch))
    same(numbers_of(s.drain("log_read", **place(s))), list(range(6)))
    s.on("Log/Read", after(3, broken, batch_by_batch), faults.cut)
    same(numbers_of(s.drain("log_read", from_offset=1, limit=4, **place(s))), [1, 2, 3, 4])


@scenario
def a_follower_from_the_end_misses_nothing_during_a_failure(s):
    append(s, 0)
    s.connect(silence_timeout_ms=1000)
    s.on("Log/Read", after(1, preceded(lambda: append(s, 1), faults.hang)))
    s.call("log_read", from_end=True, follow=True, **place(s))
    same(numbers_of(s.take(1)), [1])
    append(s, 2)
    same(numbers_of(s.take(1)), [2])
    s.call("stop")
    assert s.calls("Log/Read")[-1].ended.wait(8), "the call is still open"


@scenario
def a_trimmed_offset_names_the_bounds(s):
    append(s, *range(5))
    same(s.call("log_trim", before=3, **place(s)).oldest_offset, 3)
    answer = s.drain_to_error("log_read", from_offset=0, **place(s))[1]
    same(s.check_refused("OFFSET_OUT_OF_RANGE", answer).pick("oldest_offset", "end_offset"), (3, 5))
    same(numbers_of(s.drain("log_read", from_offset=0, skip_trimmed=True, **place(s))), [3, 4])


@scenario
def a_group_claims_and_moves_its_position_with_writes(s):
    append(s, 0, 1)
    lease, group = s.call("lease_grant", ttl_ms=60000).lease, dict(group="g", **place(s))
    s.call("log_join", lease=lease, **group)
    claim = s.call("log_claim", lease=lease, **group)
    assert claim.success and not s.call("log_set_position", next_offset=1, **group).success
    steps = [dict(op="add", key=s.key, amount=1),
             dict(op="log_set_position", next_offset=2, claim=claim.claim, expected_offset=0,
                  **group)]
    s.call("transaction", steps=steps)
    s.refused("FAILED_PRECONDITION", "transaction", steps=steps)
    stream = s.call("log_describe", **place(s))
    same((s.stored(s.key), stream.partitions[0].end_offset, stream.positions[0].next_offset,
          stream.members[0].pick("group", "lease")), (b"1", 2, 2, ("g", lease)))
    s.call("log_release", claim=claim.claim, **group)
    assert result_of(s.driver.ask("log_set_position", next_offset=1, **group)).success
    s.call("lease_revoke")


@scenario
def lists_and_descriptions_have_all_pages(s):
    s.on("Log/List", faults.answer(dict(streams=[b"a"], more=True)),
         faults.answer(dict(streams=[b"b"])))
    same([item.stream for item in s.drain("log_list", collection="log")], [b"a", b"b"])
    same(s.requests("Log/List")[1].after, b"a")
    s.on("Log/Describe", *(faults.answer(dict(
        partition_count=4, partitions=[dict(partition=n, end_offset=n)], next_page_token=token))
        for n, token in ((1, b"next"), (2, b""))))
    same([one.partition for one in s.call("log_describe", **place(s)).partitions], [1, 2])
    same(s.requests("Log/Describe")[1].page_token, b"next")
    s.on("Object/List", faults.answer(dict(next_start=b"m")),
         faults.answer(dict(objects=[dict(name=b"n")])))
    same([info.name for info in s.drain("object_list", collection="object")], [b"n"])
    same(s.requests("Object/List")[1].start, b"m")
