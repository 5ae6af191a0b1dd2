"""Single keys and batches, with their sizes [L-7] and values [L-9]."""

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import edited, lose_answer
from tests.clients.scene import same, scenario, until

MIB = 1 << 20


@scenario
def sets_gets_and_deletes_any_bytes(s):
    key, value = s.prefix + bytes(range(256)), bytes(reversed(range(256)))
    same(s.call("get", key=key), None)
    version = s.call("set", key=key, value=value).version
    same(version, s.direct.ok("KvService/Get", key=key).version)
    same(s.call("get", key=key).pick("key", "value", "version"), (key, value, version))
    deleted = s.call("delete", key=key)
    same(deleted.pick("found", "previous_value", "previous_version"), (True, value, version))
    assert deleted.version > version and not s.call("delete", key=key).found


@scenario
def an_empty_value_is_not_a_missing_key(s):
    s.call("set", key=s.key, value=b"")
    same(s.call("get", key=s.key).value, b"")
    assert s.call("cas", key=s.key, value=b"v", expected_value=b"").success
    assert not s.call("cas", key=s.prefix + b"none", value=b"v", expected_value=b"").success


@scenario
def versions_keep_all_bits(s):
    for version in (2 ** 53 + 1, 2 ** 63 - 1):
        s.on("Kv/Get", faults.answer(dict(found=True, version=version, lease_id=2 ** 64 - 3)))
        same(s.call("get", key=s.key).pick("version", "lease"), (version, 2 ** 64 - 3))
        s.call("cas", key=s.key, value=b"v", expected_version=version)
        same(s.requests("Kv/Cas")[-1].expected_version, version)


@scenario
def a_failed_comparison_is_a_result(s):
    missed = s.call("cas", key=s.key, value=b"a", expected_value=b"x")
    assert not missed.success and not missed.found
    version = s.call("cas", key=s.key, value=b"a", expected_absent=True).version
    for condition in (dict(expected_absent=True), dict(expected_value=b"x"),
                      dict(expected_version=version - 1)):
        same(s.call("cas", key=s.key, value=b"b", **condition).pick(
            "success", "found", "value", "version"), (False, True, b"a", version))
    assert s.call("cas", key=s.key, value=b"b", expected_version=version).success


@scenario
def a_condition_of_version_zero_is_refused(s):
    s.refused("INVALID_ARGUMENT", "cas", key=s.key, value=b"v", expected_version=0)
    same(s.stored(s.key), None)


@scenario
def an_omitted_value_is_not_empty(s):
    s.put(s.key, bytes(5000))
    s.on("Kv/Cas", lose_answer)
    same(s.call("cas", key=s.key, value=b"v", expected_absent=True).pick(
        "found", "value", "value_omitted"), (True, None, True))
    s.on("Kv/Delete", lose_answer)
    same(s.call("delete", key=s.key).pick("found", "previous_value", "value_omitted"),
         (True, None, True))


@scenario
def values_expire(s):
    s.call("set", key=s.key, value=b"v", expires_after_ms=3600000)
    entry = s.call("get", key=s.key)
    assert abs((entry.expires - entry.version >> 16) - 3600000) < 1000, entry
    s.call("cas", key=s.key, value=b"w", expected_value=b"v", expires_after_ms=50)
    until(lambda: s.call("get", key=s.key) is None, "the expiry")


@scenario
def options_reach_the_node(s):
    s.on("Kv/Set", faults.answer(dict(version=7, early=True)))
    assert s.call("set", key=s.key, value=b"v", quorum=True).early
    same(s.requests("Kv/Set")[0].durability, 1)
    version = s.put(s.key)
    s.call("get", key=s.key, read_index=True)
    s.call("get", key=s.key, staleness_ms=5000, at_least_version=version)
    strict, stale = s.requests("Kv/Get")
    same((strict.consistency, stale.staleness_max_ms, stale.at_least_version), (2, 5000, version))


@scenario
def collections_are_created_used_and_dropped(s):
    name = s.prefix[:-1].decode()
    s.refused("NOT_FOUND", "get", collection=name, key=s.key)
    for _ in range(2):
        s.call("create_collection", collection=name, type="kv")
    s.refused("ALREADY_EXISTS", "create_collection", collection=name, type="object")
    s.call("set", collection=name, key=s.key, value=b"v")
    same((s.call("get", collection=name, key=s.key).value, s.stored(s.key)), (b"v", None))
    s.call("drop_collection", collection=name)
    s.call("create_collection", collection=name, type="log", partitions=3)
    same(s.call("log_describe", collection=name, stream=b"s").partition_count, 3)


@scenario
def takes_the_largest_key_and_value_and_an_answer_of_five_mib(s):
    key = s.prefix.ljust(8192, b"k")
    s.call("set", key=key, value=b"v" * 4 * MIB)
    s.put(s.key, bytes(MIB))
    answers = s.call("batch", operations=[dict(op="get", key=one) for one in (key, s.key)])
    same([len(result_of(answer).value) for answer in answers], [4 * MIB, MIB])


@scenario
def refuses_what_is_too_large_before_sending(s):
    secret = s.prefix.ljust(8193, b"k")
    for numbers, command in (
            ((8193, 8192), dict(op="set", key=secret, value=b"")),
            ((8193, 8192), dict(op="get", key=secret)),
            ((4 * MIB + 1, 4 * MIB), dict(op="set", key=s.key, value=bytes(4 * MIB + 1))),
            ((1025, 1024), dict(op="batch", operations=[dict(op="get", key=s.key)] * 1025))):
        message = s.refused("INVALID_ARGUMENT", **command).message.replace(",", "")
        assert all(str(number) in message for number in numbers) and "kkk" not in message, message
    same([s.calls(name) for name in ("Kv/Set", "Kv/Get", "Kv/Batch")], [[], [], []])
    s.refused("INVALID_ARGUMENT", "set", key=b"", value=b"v")


def _creations(s):
    return [dict(op="cas", key=s.prefix + name, value=name, expected_absent=True)
            for name in (b"a", b"b")]


def _fail_operation(index, reason):
    def edit(response):
        error = type(response.results[index])(error=faults.operation_error(reason))
        response.results[index].CopyFrom(error)
    return edited(edit)


@scenario
def a_batch_has_a_result_for_each_operation(s):
    for name in (b"get", b"delete", b"cas"):
        s.put(s.prefix + name, name)
    got, missing, written, deleted, swapped = map(result_of, s.call("batch", operations=[
        dict(op="get", key=s.prefix + b"get"), dict(op="get", key=s.prefix + b"none"),
        dict(op="set", key=s.key, value=b"v", expires_after_ms=3600000),
        dict(op="delete", key=s.prefix + b"delete"),
        dict(op="cas", key=s.prefix + b"cas", value=b"v", expected_value=b"x")]))
    same((got.value, missing, deleted.previous_value, swapped.success, swapped.value),
         (b"get", None, b"delete", False, b"cas"))
    entry = s.call("get", key=s.key)
    assert entry.version == written.version and entry.expires


@scenario
def a_batch_with_a_lost_answer_takes_effect_once(s):
    s.on("Kv/Batch", lose_answer)
    assert all(result_of(one).success for one in s.call("batch", operations=_creations(s)))


@scenario
def a_batch_repeats_an_operation_of_unknown_outcome(s):
    s.on("Kv/Batch", _fail_operation(1, "OUTCOME_UNKNOWN"), _fail_operation(0, "SESSION_EXPIRED"))
    assert all(result_of(one).success for one in s.call("batch", operations=_creations(s)))


@scenario
def a_batch_reports_a_refused_operation(s):
    s.on("Kv/Batch", _fail_operation(1, "QUOTA_EXCEEDED"))
    first, second = s.call("batch", operations=_creations(s))
    assert result_of(first).success
    s.check_refused("QUOTA_EXCEEDED", second)


@scenario
def an_operation_refused_after_a_lost_batch_is_unknown(s):
    s.on("Kv/Batch", lose_answer)
    s.always("Kv/Batch", _fail_operation(1, "QUOTA_EXCEEDED"))
    first, second = s.call("batch", operations=_creations(s))
    assert result_of(first).success
    s.check_unknown(second)


@scenario
def a_batch_keeps_its_successes_when_the_repeat_fails(s):
    s.on("Kv/Batch", _fail_operation(1, "OUTCOME_UNKNOWN"))
    s.always("Kv/Batch", faults.refuse("PERMISSION_DENIED"))
    first, second = s.call("batch", operations=_creations(s))
    assert result_of(first).success
    s.check_unknown(second)
