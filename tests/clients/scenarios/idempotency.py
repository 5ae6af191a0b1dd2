"""Idempotency keys [L-33], and writes that keep an expiry [L-34]."""

import zlib

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.scenarios.runs import get, put
from tests.clients.scenarios.transactions import add
from tests.clients.scenarios.turns import COMMIT
from tests.clients.scene import same, scenario
from tests.clients.servers import PARTITIONS

HOUR = dict(expires_after_ms=3600000)
KEEP = dict(keep_expiry=True)


def named(s, name="order"):
    return dict(idempotency_key=s.prefix.decode() + name)


def writes_of_each_kind(s):
    """Each has the name of its call, and a command."""
    key, value = dict(key=s.key), dict(key=s.key, value=b"1")
    return [
        ("Kv/Set", dict(op="set", **value, **named(s, "set"))),
        ("Kv/Cas", dict(op="cas", expected_value=b"7", **value, **named(s, "cas"))),
        ("Kv/Delete", dict(op="delete", **key, **named(s, "delete"))),
        (COMMIT, dict(op="atomic_add", amount=1, **key, **named(s, "add"))),
        ("Log/Append", dict(op="log_append", collection="log", stream=s.key,
                            records=[dict(value=b"v")], **named(s, "append")))]


def swap(key, old, new, **fields):
    return dict(op="cas", key=key, expected_value=old, value=new, **fields)


def expiry(s, key):
    return s.direct.ok("KvService/Get", key=key).expires


def put_expiring(s, key):
    s.direct.ok("KvService/Set", key=key, value=b"1", **HOUR)
    return expiry(s, key)


@scenario
def a_write_with_a_used_idempotency_key_gets_the_first_answer(s):
    for _, command in writes_of_each_kind(s):
        s.put(s.key, b"7")
        first = s.call(**command)
        s.put(s.key, b"50")
        s.connect()
        fields = ("success", "found", "version", "sum", "partition", "first_offset")
        same((s.call(**command).pick(*fields), s.stored(s.key)), (first.pick(*fields), b"50"))


@scenario
def a_write_of_a_pipeline_takes_an_idempotency_key(s):
    for _, command in writes_of_each_kind(s)[:3]:
        s.put(s.key, b"7")
        first = s.call(**command)
        s.put(s.key, b"50")
        (second,) = map(result_of, s.call("pipeline", operations=[command]))
        fields = ("success", "found", "version")
        same((second.pick(*fields), s.stored(s.key)), (first.pick(*fields), b"50"))


@scenario
def a_spread_append_with_an_idempotency_key_stays_in_its_partition(s):
    key = named(s)
    for _ in range(2):
        done = s.call("log_append", collection="log", stream=s.key, records=[dict(value=b"v")],
                      spread=True, **key)
        same(done.partition or 0, zlib.crc32(key["idempotency_key"].encode()) % PARTITIONS)


@scenario
def a_commit_says_that_its_idempotency_key_was_used(s):
    def commit(amount):
        return dict(op="commit", operations=[dict(op="atomic_add", key=s.key, amount=amount)],
                    **named(s))

    first, second = s.call(**commit(1)), s.call(**commit(1))
    assert second.success and second.repeated and not first.repeated, (first, second)
    same((second.version, result_of(second.results[0]).sum), (first.version, 1))
    s.refused("ALREADY_EXISTS", **commit(2))
    same(s.stored(s.key), b"1")


@scenario
def an_idempotency_key_is_never_dropped_for_an_older_node(s):
    writes = [(COMMIT, dict(op="transaction", steps=[put(s.key)], **named(s))),
              (COMMIT, dict(op="commit", operations=[put(s.key)], **named(s)))]
    for name, command in writes_of_each_kind(s) + writes:
        s.always(name, faults.refuse("INVALID_ARGUMENT", message=(
            "this node does not know field 9 of CommitRequest; upgrade it")))
        s.refused("INVALID_ARGUMENT", **command)
        assert all(request.idempotency_key for request in s.requests(name))


@scenario
def a_transaction_with_a_used_idempotency_key_does_not_run(s):
    s.on(COMMIT, faults.forward, faults.lose_answer)
    same(s.call("transaction", steps=[add(s.key)], **named(s)).runs, 1)
    question = s.requests(COMMIT)[0]
    same([field.name for field, _ in question.ListFields()], ["idempotency_key"])
    s.refused("ALREADY_EXISTS", "transaction", steps=[add(s.key)], **named(s))
    same((s.stored(s.key), len(s.calls("Kv/Get"))), (b"1", 1))


@scenario
def a_transaction_notices_a_twin_that_commits_first(s):
    def twin(name):
        return lambda: s.direct.ok("TxnService/Commit", **named(s, name),
                                   operations=[{"set": dict(key=s.key, value=b"twin")}])

    ends = dict(same=put(s.key, b"twin"), other=put(s.key), fail=dict(op="fail"),
                require=dict(op="require", key=s.key, absent=True))
    for name, end in ends.items():
        s.on(COMMIT, faults.followed(twin(name)))
        steps = [get(s.key), *[put(s.key)] * (name == "require"), end]
        s.refused("ALREADY_EXISTS", "transaction", steps=steps, **named(s, name))
        same(s.stored(s.key), b"twin")


@scenario
def a_transaction_that_writes_nothing_leaves_its_idempotency_key_unused(s):
    s.call("transaction", steps=[get(s.key)], **named(s))
    same(len(s.calls(COMMIT)), 1)
    assert s.call("transaction", steps=[add(s.key), dict(op="fail")], **named(s)).failed
    s.refused("FAILED_PRECONDITION", "transaction", **named(s),
              steps=[add(s.key), dict(op="require", key=s.key, present=True)])
    s.call("transaction", steps=[add(s.key)], **named(s))
    same(s.stored(s.key), b"1")


@scenario
def a_write_can_keep_the_expiry(s):
    expires = put_expiring(s, s.key)
    for value, command in enumerate((
            put(s.key, b"2", **KEEP),
            swap(s.key, b"2", b"3", **KEEP),
            dict(op="commit", operations=[put(s.key, b"4", **KEEP)]),
            dict(op="transaction", steps=[put(s.key, b"5", **KEEP)]),
            dict(op="batch", operations=[put(s.key, b"6", **KEEP)]),
            dict(op="batch", operations=[swap(s.key, b"6", b"7", **KEEP)]),
            dict(op="pipeline", operations=[put(s.key, b"8", **KEEP)]),
            dict(op="pipeline", operations=[swap(s.key, b"8", b"9", **KEEP)])), 2):
        s.call(**command)
        same((s.stored(s.key), expiry(s, s.key)), (b"%d" % value, expires))


@scenario
def a_missing_key_has_no_expiry_to_keep(s):
    other, keep = s.prefix + b"other", put(s.key, **KEEP)
    s.refused("FAILED_PRECONDITION", "commit", operations=[put(other), keep])
    for read in (other, s.key):
        s.refused("FAILED_PRECONDITION", "transaction", steps=[get(read), put(other), keep])
    same((s.stored(s.key), s.stored(other)), (None, None))
    for op in ("batch", "pipeline"):
        written, refused = s.call(op, operations=[put(other, op.encode()), keep])
        s.check_refused("FAILED_PRECONDITION", refused)
        assert result_of(written).version and s.stored(other) == op.encode(), written
    s.call("transaction", steps=[put(s.key), put(s.key, b"2", **KEEP)])
    same(s.stored(s.key), b"2")


@scenario
def a_transaction_keeps_the_expiry_that_its_own_writes_have_left(s):
    a, b, c, d, e = keys = [s.prefix + bytes([letter]) for letter in b"abcde"]
    before = {key: put_expiring(s, key) for key in (a, b, c, d)}
    s.call("transaction", steps=[
        put(a), put(a, b"2", **KEEP),
        dict(op="delete", key=b), put(b, b"2", **KEEP),
        put(c, b"1", **KEEP), dict(op="atomic_add", key=c, amount=1),
        dict(op="atomic_add", key=d, amount=5), put(d, b"2", **KEEP),
        dict(op="atomic_add", key=e, amount=5, **HOUR), put(e, b"2", **KEEP)])
    same(list(map(s.stored, keys)), [b"2"] * 5)
    same([expiry(s, key) for key in (a, b, c, d)], [0, 0, before[c], before[d]])
    assert expiry(s, e)
    s.call("transaction", steps=[put(a, **HOUR), put(a, b"3", **KEEP)])
    assert s.stored(a) == b"3" and expiry(s, a)
