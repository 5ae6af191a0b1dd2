"""The pipeline, its order and its errors [L-11] [L-38] [L-39]."""

import copy

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scene import same, scenario


def creations(s, count):
    """A second execution of any of these operations would fail."""
    return [dict(op="cas", key=s.prefix + b"%d" % number, value=b"v", expected_absent=True)
            for number in range(count)]


def check_created(s, count):
    answers = s.call("pipeline", operations=creations(s, count))
    same([result_of(answer).success for answer in answers], [True] * count)


def refuse_all(reason):
    def fault(call):
        yield call.response_type(results=[dict(id=one.id, error=faults.operation_error(reason))
                                          for one in call.request.operations])
    return fault


def forward_together(total):
    """A library may send a thousand tiny messages. The proxy would wait for the sync of each."""
    held, seen = {}, []

    def fault(call):
        requests = held.setdefault(call.ended, [])
        requests.append(call.request)
        seen.extend(call.request.operations)
        if len(seen) >= total or sum(len(one.operations) for one in requests) >= 256:
            together = copy.copy(call)
            together.requests = held.pop(call.ended)
            yield from together.forward()
    return fault


def backwards(call):
    results = [result for response in call.forward() for result in response.results]
    for result in reversed(results):
        yield call.response_type(results=[result])


@scenario
def a_pipeline_gives_each_operation_its_result(s):
    keys = s.put_rows(40)
    s.always("Kv/Pipeline", backwards)
    *got, missing, written, deleted = map(result_of, s.call("pipeline", operations=[
        *(dict(op="get", key=key) for key in keys[1:]), dict(op="get", key=s.key + b"none"),
        dict(op="set", key=s.key, value=b"v"), dict(op="delete", key=keys[0])]))
    same(([entry.value for entry in got], missing, deleted.previous_value),
         (keys[1:], None, keys[0]))
    same(written.version, s.call("get", key=s.key).version)


@scenario
def a_pipeline_sends_batches_within_its_window(s):
    s.always("Kv/Pipeline", forward_together(5000))
    check_created(s, 5000)
    messages = [request.operations for request in s.requests("Kv/Pipeline")]
    assert max(map(len, messages)) <= 256, max(map(len, messages))
    ids = {one.cas.request_id.client_id for message in messages for one in message}
    assert len(ids) <= (8 if s.language in ("c", "cpp") else 1), ids


@scenario
def a_pipeline_waits_for_its_oldest_write(s):
    """A later write with its slot would turn the repeat of the oldest into SESSION_EXPIRED."""
    def withhold_first_result(call):
        first = s.calls("Kv/Pipeline")[0]
        on_first_stream = call.ended is first.ended
        for response in call.forward():
            yield call.response_type(results=[
                one for one in response.results
                if not on_first_stream or one.id != first.request.operations[0].id])
    s.connect(s.nodes[:1], attempt_timeout_ms=2000)
    s.always("Kv/Pipeline", withhold_first_result)
    check_created(s, 1500)


@scenario
def a_broken_pipeline_takes_effect_once(s):
    s.on("Kv/Pipeline", faults.lose_answer, faults.forward, faults.executed(faults.broken))
    check_created(s, 600)


@scenario
def a_pipeline_leaves_a_silent_node(s):
    s.connect(attempt_timeout_ms=700)
    s.on("Kv/Pipeline", faults.executed(faults.hang))
    check_created(s, 20)
    assert len({call.node for call in s.calls("Kv/Pipeline")}) > 1


@scenario
def a_pipeline_repeats_refused_operations(s):
    s.on("Kv/Pipeline", refuse_all("RANGE_MISMATCH"), refuse_all("OVERLOADED"),
         faults.executed(refuse_all("OUTCOME_UNKNOWN")))
    check_created(s, 20)


@scenario
def a_pipeline_leaves_a_node_that_is_cut_off(s):
    s.always("Kv/Pipeline", lambda call: (
        refuse_all("STORE_UNREACHABLE") if call.node is s.calls(call.name)[0].node
        else faults.forward)(call))
    check_created(s, 20)


@scenario
def a_bad_operation_does_not_disturb_its_pipeline(s):
    first, bad, last = s.call("pipeline", operations=[
        creations(s, 1)[0], dict(op="set", key=bytes(8193), value=b""), dict(op="get", key=s.key)])
    s.check_refused("INVALID_ARGUMENT", bad)
    assert result_of(first).success and result_of(last) is None


@scenario
def a_pipeline_reports_unknown_writes_and_failed_reads(s):
    s.connect(timeout_ms=3000)
    s.always("Kv/Pipeline", faults.executed(faults.broken))
    write, read = s.call("pipeline", operations=[creations(s, 1)[0], dict(op="get", key=s.key)])
    s.check_unknown(write)
    assert read.error and not read.error.outcome_unknown, read


@scenario
def a_refusal_after_a_broken_pipeline_is_unknown(s):
    s.on("Kv/Pipeline", faults.lose_answer)
    s.always("Kv/Pipeline", refuse_all("PERMISSION_DENIED"))
    s.check_unknown(s.call("pipeline", operations=creations(s, 1))[0])


@scenario
def the_refusal_of_a_stream_says_nothing_about_its_writes(s):
    for reason, operation in zip(("INVALID_ARGUMENT", "OVERLOADED", "STORE_UNREACHABLE"),
                                 creations(s, 3)):
        s.on("Kv/Pipeline", faults.executed(faults.refuse(reason)))
        s.always("Kv/Pipeline", refuse_all("QUOTA_EXCEEDED"))
        (answer,) = s.call("pipeline", operations=[operation])
        assert answer.ok.success if answer.ok else s.check_unknown(answer)


@scenario
def a_pipeline_without_a_node_executes_nothing(s):
    for node in s.nodes:
        node.relay.close()
    s.connect(timeout_ms=700)
    for answer in s.call("pipeline", operations=creations(s, 3)):
        s.check_refused("STORE_UNREACHABLE", answer)


def put(key, value=b"v", **fields):
    return dict(op="set", key=key, value=value, **fields)


def get(key):
    return dict(op="get", key=key)


def content(operation):
    return getattr(operation, operation.WhichOneof("operation"))


def sent(s):
    """Returns the operations that the nodes have received, with their repeats."""
    return [one for request in s.requests("Kv/Pipeline") for one in request.operations]


def run_at_once(s, operations, refusals, **fields):
    """Lets no operation end before all have started. `refusals` has reasons for some values."""
    last = s.prefix + b"last"

    def fault(call):
        if not any(content(one).key == last for one in sent(s)):
            yield from refuse_all("RANGE_MISMATCH")(call)
            return
        twin = copy.copy(call)
        twin.requests = [type(call.request)()]
        for one in call.request.operations:
            if reason := refusals.get(one.set.value):
                yield call.response_type(
                    results=[dict(id=one.id, error=faults.operation_error(reason))])
            else:
                twin.requests[0].operations.append(one)
        if twin.requests[0].operations:
            yield from twin.forward()

    s.always("Kv/Pipeline", fault)
    return s.call("pipeline", operations=[*operations, get(last)], **fields)[:-1]


@scenario
def a_pipeline_keeps_the_order_of_each_key(s):
    keys = [s.prefix + b"%d" % number for number in range(40)]
    s.on("Kv/Pipeline", refuse_all("RANGE_MISMATCH"), faults.lose_answer, backwards,
         faults.executed(faults.broken), faults.executed(refuse_all("OUTCOME_UNKNOWN")))
    results = [result_of(answer) for answer in s.call("pipeline", operations=[
        one for key in keys for one in (
            get(key), put(key, b"1"), get(key),
            dict(op="cas", key=key, value=b"no", expected_absent=True),
            put(key, b"2", collection="default"), dict(op="delete", key=key), get(key))])]
    for first in range(0, len(results), 7):
        before, _, between, swap, _, deleted, after = results[first:first + 7]
        same((before, between and between.value, swap.success, deleted.previous_value, after),
             (None, b"1", False, b"2", None))
    for request in s.requests("Kv/Pipeline"):
        same(len({content(one).key for one in request.operations}), len(request.operations))


@scenario
def gets_that_wait_in_a_pipeline_share_a_request(s):
    gets = [get(s.key)] * 20
    answers = run_at_once(s, [put(s.key, b"1"), *gets, put(s.key, b"2"), *gets], {})
    same([result_of(one).value for one in answers[1:21] + answers[22:]], [b"1"] * 20 + [b"2"] * 20)
    same(sum(one.get.key == s.key for one in sent(s)), 2)


@scenario
def a_failed_write_fails_what_waits_behind_it(s):
    refused, unknown = s.prefix + b"refused", s.prefix + b"unknown"
    first, second, elsewhere, *behind = run_at_once(s, [
        put(refused, b"over"), put(unknown, b"lost"), put(refused, collection="other"),
        put(refused), get(refused), put(unknown), get(unknown)],
        {b"over": "QUOTA_EXCEEDED", b"lost": "SESSION_EXPIRED"})
    s.check_refused("QUOTA_EXCEEDED", first)
    s.check_unknown(second)
    result_of(elsewhere)
    for answer in behind:
        s.check_refused("FAILED_PRECONDITION", answer)
    assert faults.MESSAGE in behind[0].error.message, behind[0]
    same((s.stored(refused), s.stored(unknown)), (None, None))


@scenario
def an_unordered_pipeline_lets_no_operation_wait_for_another(s):
    first, second = run_at_once(s, [put(s.key, b"over"), put(s.key)], {b"over": "QUOTA_EXCEEDED"},
                                unordered=True)
    s.check_refused("QUOTA_EXCEEDED", first)
    same(result_of(second).version, s.call("get", key=s.key).version)


# Each operation of a pipeline of C++ has a callback, so no error is unread.
@scenario(without=("cpp",))
def closing_a_pipeline_reports_an_error_that_nobody_has_read(s):
    s.always("Kv/Pipeline", refuse_all("QUOTA_EXCEEDED"))
    for answer in s.call("pipeline", operations=creations(s, 3)):
        s.check_refused("QUOTA_EXCEEDED", answer)
    for close_client in (False, True):
        error = s.refused("QUOTA_EXCEEDED", "pipeline", operations=creations(s, 38), unread=True,
                          close_client=close_client)
        assert "37" in error.message, error
    s.connect()
    s.refused("INVALID_ARGUMENT", "pipeline", operations=[put(bytes(8193))], unread=True)


@scenario
def closing_a_pipeline_or_its_client_waits_for_all_operations(s):
    for close_client in (False, True):
        s.on("Kv/Pipeline", refuse_all("RANGE_MISMATCH"), faults.lose_answer)
        values = [b"%d/%d" % (close_client, number) for number in range(5)]
        same(s.call("pipeline", operations=[put(s.key, value) for value in values], unread=True,
                    close_client=close_client), None)
        same(s.stored(s.key), values[-1])
