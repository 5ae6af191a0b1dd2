"""The pipeline [L-11]."""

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
