"""Holds the library's decisions to the vectors of client/spec."""

import json
import pathlib

import google_crc32c
import pytest

import rasputin
from rasputin import _arguments, _attempts, _endpoints, _protocol
from rasputin._failure import Failure
from rasputin._request_ids import RequestIds
from rasputin._value_counter import ValueCounter

VECTORS = pathlib.Path(__file__).resolve().parents[2] / "spec/vectors"


def cases(name):
    return pytest.mark.parametrize("case", json.loads((VECTORS / f"{name}.json").read_text()))


@cases("errors")
def test_an_error_is_judged_by_the_table(case):
    detail = None if case["reason"] is None else _protocol.ErrorDetail(reason=case["reason"])
    repeat, unknown, move_on = Failure(case["code"], "", detail).verdict
    assert (repeat.value, unknown, move_on) == (case["repeat"], case["unknown"], case["move_on"])


@cases("waits")
def test_a_wait_stays_within_its_bounds(case):
    advice, left = case["retry_after_ms"] / 1000, case["left_ms"] / 1000
    waits = [_attempts.next_wait(case["waits"], advice, left) for _ in range(200)]
    if case["wait_ms"] is None:
        assert set(waits) == {None}
    else:
        least, most = case["wait_ms"]
        assert least - 1e-6 <= min(waits) * 1000 <= least + (most - least) / 4 + 1e-6
        assert most - (most - least) / 4 - 1e-6 <= max(waits) * 1000 <= most + 1e-6


@cases("request_ids")
def test_writes_get_their_numbers(monkeypatch, case):
    monkeypatch.setattr("rasputin._request_ids.now_ms", lambda: step.get("at_ms", 0))
    ids, tickets, drawn = RequestIds(), {}, []
    for index, step in enumerate(case["steps"]):
        if "end" in step:
            ids.end(tickets[step["end"]])
            continue
        one = _protocol.SET.request().request_id
        tickets[index] = ids.begin(one, step["begin"])
        if one.client_id not in drawn:
            drawn.append(one.client_id)
        found = one.sequence, one.acked_below, drawn.index(one.client_id)
        assert found == (step["sequence"], step["acked_below"], step["ids_before"])


def test_a_stuck_write_costs_one_further_id_until_it_ends():
    ids, drawn = RequestIds(), set()
    first, one = _protocol.SET.request().request_id, _protocol.SET.request().request_id
    stuck = ids.begin(first, 1)
    for _ in range(5000):
        ids.end(ids.begin(one, 1))
        drawn.add(one.client_id)
    assert len(drawn) == 2
    ids.end(stuck)
    ids.begin(one, 1)
    assert (one.client_id, one.sequence) == (first.client_id, 1025)


@cases("limits")
def test_limits_are_checked_before_sending(case):
    client = rasputin.Client("127.0.0.1")
    client.close()
    key, value = b"k" * case["key_bytes"], bytes(case["value_bytes"])
    with pytest.raises(ValueError if case["names"] else rasputin.ClosedError) as caught:
        if case["operations"]:
            client.batch([rasputin.Set(key, value)] * case["operations"])
        else:
            client.set(key, value)
    assert all(str(number) in caught.value.message for number in case["names"] or ())


@cases("keys")
def test_keys_have_their_ends_checksums_and_partitions(case):
    data = bytes.fromhex(case["bytes"])
    assert _arguments.prefix_end(data).hex() == case["prefix_end"]
    assert google_crc32c.value(data) == case["crc32c"]
    assert rasputin.partition_of(data, 7) == case["partition"]


@cases("endpoints")
def test_endpoints_are_completed_or_refused(case):
    if case["address"] is None:
        with pytest.raises(rasputin.InvalidArgumentError):
            rasputin.Client([case["typed"]])
    else:
        assert _endpoints.parse([case["typed"]]) == (case["address"],)


def test_an_ipv6_address_is_spelled_as_in_a_certificate():
    assert _endpoints.Address("[FD00:0::056A]:1").target == "[fd00::56a]:1"
    assert _endpoints.Address("n1:1", "fe80::1%Eth0").target == "[fe80::1%Eth0]:1"


@cases("histograms")
def test_values_give_their_histogram(case):
    counter = ValueCounter(0)
    for value in case["values"]:
        counter.add(float(value), case["time_ms"])
    assert counter.histogram_fields()["exact"].hex() == case["exact"]
