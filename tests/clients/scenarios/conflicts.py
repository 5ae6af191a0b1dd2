"""A conflict names its key, but only in a field [L-46]."""

from tests.clients import faults
from tests.clients.driver import error_of
from tests.clients.scenarios.observing import lines
from tests.clients.scenarios.runs import TOO_SLOW, get, get_many, put
from tests.clients.scenarios.turns import COMMIT
from tests.clients.scene import same, scenario, until

HOUR = 3600000


def check_names(s, error, key, end=None, collection="default"):
    same((error.reason, error.outcome_unknown), ("CONFLICT", False))
    assert error.conflict, f"the error names no key: {error}"
    same(error.conflict.pick("collection", "key", "end"), (collection, key, end))
    assert "conflict" in error.message.lower(), f"the message points to no field: {error}"
    same([text for text in (error.message, *lines(s)) if s.prefix.decode() in text], [])


def last_conflict(s, steps):
    """Returns the error of a transaction that loses until its timeout."""
    def attempt():
        error = error_of(s.driver.ask("transaction", steps=steps, timeout_ms=1000))
        # On a busy machine the last call may run out of time.
        return error.code != "DEADLINE_EXCEEDED" and not error.outcome_unknown and error
    return until(attempt, "a transaction that ends between two runs")


def keep_changing(s, key, within_runs=False, too_slow="", **fields):
    """Writes the key before each commit. The answers name no queue, whose turn would block that."""
    def edit(response):
        response.queue = b""
        if not response.success:
            response.too_slow = too_slow

    def fault(call):
        if within_runs or not call.request.within_run:
            s.put(key, **fields)
        return faults.edited(edit)(call)
    s.always(COMMIT, fault)


@scenario
def a_transaction_that_keeps_losing_on_one_of_30_keys_names_it(s):
    s.connect(observed=True)
    keys = s.put_rows(30)
    keep_changing(s, keys[17])
    check_names(s, last_conflict(s, [*map(get, keys), put(s.key)]), keys[17])


@scenario
def a_slow_reader_names_the_key_behind_its_failed_summary(s):
    s.connect(observed=True)
    *many, changed, last = s.put_rows(50)
    keep_changing(s, changed, within_runs=True, too_slow=TOO_SLOW)
    error = last_conflict(s, [get_many(many), get(changed), get(last)])
    check_names(s, error, changed)
    assert TOO_SLOW in error.message, error
    assert any(one.unchanged for request in s.requests(COMMIT) for one in request.comparisons), \
        "no read has sent a summary"


@scenario
def a_lost_transaction_names_its_interval_or_the_beginning_of_a_long_key(s):
    s.connect(observed=True)
    keep_changing(s, s.prefix + b"new")
    error = last_conflict(s, [dict(op="scan", prefix=s.prefix), put(b"sum" + s.key)])
    check_names(s, error, s.prefix, end=s.prefix[:-1] + b"0")
    long_key = s.prefix.ljust(8192, b"\xff")
    keep_changing(s, long_key, collection="other")
    error = last_conflict(s, [get(long_key, collection="other"), put(s.key)])
    check_names(s, error, long_key[:1024], collection="other")


@scenario
def each_kind_of_call_takes_the_key_from_a_refusal(s):
    def refuse_each(call):
        ids = [dict(id=one.id) if call.name == "Kv/Pipeline" else {}
               for one in call.request.operations]
        return [call.response_type(results=[dict(error=error, **one) for one in ids])]

    s.connect(observed=True)
    # The interval reaches to the end of its collection, and the advice ends each call at once.
    key = s.prefix + b"\xff\x00"
    named = dict(collection="other", key=key, is_interval=True)
    error = faults.operation_error("CONFLICT")
    error["detail"].update(conflict=named, retry_after=dict(seconds=3600))
    for name in ("Kv/Get", "Kv/Set", COMMIT):
        s.always(name, faults.refuse("CONFLICT", retry_after_ms=HOUR, conflict=named))
    for name in ("Kv/Batch", "Kv/Pipeline"):
        s.always(name, refuse_each)
    writes = [put(s.key), put(s.key + b"2")]
    answers = [s.driver.ask(**get(s.key)), s.driver.ask(**put(s.key)),
               s.driver.ask("commit", operations=writes), *s.call("batch", operations=writes),
               *s.call("pipeline", operations=writes)]
    if s.language != "cpp":  # Each operation there has a callback, so no error is unread.
        answers.append(s.driver.ask("pipeline", operations=writes, unread=True))
    for one in (*map(error_of, answers), last_conflict(s, writes)):
        check_names(s, one, key, end=b"", collection="other")

    s.on("Kv/Set", faults.broken)
    same(s.unknown(**put(s.key)).conflict, None)
    s.on("Kv/Set", faults.refuse("CONFLICT", retry_after_ms=HOUR))
    same(s.refused("CONFLICT", **put(s.key)).conflict, None)
