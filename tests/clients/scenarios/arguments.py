"""A call takes only what it knows [L-41]."""

from tests.clients.driver import result_of
from tests.clients.scenarios.idempotency import named, swap
from tests.clients.scenarios.runs import get, put
from tests.clients.scenarios.scans import hold
from tests.clients.scene import same, scenario


# The compilers of these languages refuse such calls.
@scenario(without=("go", "java", "c", "cpp"))
def an_unknown_option_or_a_further_argument_sends_nothing(s):
    s.put(s.key, b"old")
    for stray in ("option", "argument"):
        s.refused("INVALID_ARGUMENT", "delete_interval", prefix=s.prefix, stray=stray)
        s.refused("INVALID_ARGUMENT", "set", key=s.key, value=b"new", stray=stray)
    same([call.name for call in s.calls() if call.name.startswith("Kv/")], [])
    same(s.stored(s.key), b"old")


@scenario
def an_operation_of_a_pipeline_takes_the_options_of_its_single_call(s):
    a, b, c = s.put_rows(3)
    lease, version = s.direct.ok("LeaseService/Grant", ttl_ms=300000).lease_id, hold(s)
    s.put(c, b"later")
    *_, old = map(result_of, s.call("pipeline", operations=[
        put(a, lease=lease), swap(b, b, b"new", lease=lease), get(c, at=version)]))
    same(([s.call("get", key=key).lease for key in (a, b)], old.value), ([lease] * 2, c))


@scenario
def a_batch_or_a_commit_drops_no_option(s):
    s.put(s.key, b"older")
    lease, version = s.direct.ok("LeaseService/Grant", ttl_ms=300000).lease_id, hold(s)
    s.put(s.key, b"old")
    anywhere = [put(s.key, **named(s)), dict(op="delete", key=s.key, **named(s)),
                get(s.key, at=version)]
    in_batch = [put(s.key, lease=lease), swap(s.key, b"old", b"new", lease=lease)]
    for op, operations in (("batch", anywhere + in_batch), ("commit", anywhere)):
        for operation in operations:
            answer = s.driver.ask(op, operations=[operation])
            # The types of some libraries have no place for such an option.
            if not (isinstance(answer.ok, dict) and answer.ok.not_applicable):
                s.check_refused("INVALID_ARGUMENT", answer)
    same(s.stored(s.key), b"old")
