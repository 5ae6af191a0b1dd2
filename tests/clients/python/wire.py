"""Converts between the JSON of the driver's protocol and the library's arguments and results."""

import base64
import dataclasses
import datetime
from collections.abc import Mapping

import rasputin

_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
_MILLISECOND = datetime.timedelta(milliseconds=1)
_BYTES = {
    "key",
    "keys",
    "value",
    "expected_value",
    "start",
    "end",
    "prefix",
    "delimiter",
    "stream",
    "name",
    "holder",
    "data",
    "headers",
}
_LONG = {"version", "expected_version", "at", "after_version", "at_least_version", "lease", "claim"}
_TIMES = {"time_ms": "time", "from_time_ms": "from_time", "from_ms": "start", "to_ms": "end"}
_MAPS = {"labels", "metadata", "required_labels", "leader_labels"}
_OPERATIONS = {
    "get": rasputin.Get,
    "set": rasputin.Set,
    "cas": rasputin.CompareAndSet,
    "delete": rasputin.Delete,
    "atomic_add": rasputin.Add,
}
_RENAMED = {"value_or_none": "value", "indexes": "cells"}
_LEFT_OUT = {"position", "user", "_history", "_receipt"}


def arguments(command):
    """Returns the fields of a command under the names and with the types of the library."""
    result = {}
    for name, value in command.items():
        if value is None or name == "cancel_after_ms":
            continue
        if name in _TIMES:
            result[_TIMES[name]] = _EPOCH + value * _MILLISECOND
        elif name.endswith("_ms"):
            result[name.removesuffix("_ms")] = value / 1000
        else:
            result[name] = _argument(name, value)
    return result


def _argument(name, value):
    if isinstance(value, list):
        return [_argument(name, one) for one in value]
    if isinstance(value, dict):
        return value if name in _MAPS else arguments(value)
    if name in _BYTES:
        return base64.b64decode(value)
    return int(value) if name in _LONG else value


def operation(op, **fields):
    return _OPERATIONS[op](**fields)


def comparison(absent=False, present=False, **fields):
    return rasputin.Compare(exists=present if absent or present else None, **fields)


def records(given):
    return [rasputin.NewRecord(**{"value": b""} | record) for record in given]


def with_records(fields):
    return fields | {"records": records(fields["records"])}


def measurement(histogram=None, **fields):
    if histogram:
        buckets = dict(zip(histogram.pop("buckets"), histogram.pop("counts"), strict=True))
        histogram = rasputin.Histogram(buckets=buckets, **histogram)
    return rasputin.Measurement(histogram=histogram, **fields)


def options(placement=(), split=None, keyspace=None, levels=None, durability=None, **others):
    converted = dict(
        placement,
        split=split and rasputin.SplitThresholds(**split),
        keyspace=keyspace and rasputin.KeyspaceOptions(**keyspace),
        levels=levels and [rasputin.Level(**level) for level in levels],
        durability=durability and durability.removeprefix("DURABILITY_").lower(),
    )
    return others | {name: given for name, given in converted.items() if given is not None}


def collection(info):
    given = dict(info.options)
    for name in ("history_retention", "retention", "keep"):
        given[name + "_ms"] = given.pop(name) // _MILLISECOND
    return {"collection": info.name, "type": info.type, "options": given}


def with_position(item):
    return result(item) | {"position": item.position}


def subscriber(info):
    fields = result(info)
    return {"subscriber": fields.pop("name"), "user": info.user, **fields}


def result(value):
    """Returns the JSON of whatever the library has returned."""
    if value is None or isinstance(value, int | float | str):
        return value
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, Mapping):
        return {name: result(one) for name, one in value.items()}
    if isinstance(value, list | tuple):
        return [result(one) for one in value]
    if isinstance(value, rasputin.LeasedKey):
        return result(value.key)
    fields = {}
    for field in dataclasses.fields(value):
        name, one = field.name, getattr(value, field.name)
        if isinstance(one, datetime.datetime):
            one -= _EPOCH
        if isinstance(one, datetime.timedelta):
            fields[name + "_ms"] = one // _MILLISECOND
        elif isinstance(one, rasputin.Histogram):
            fields |= result(dataclasses.replace(one, buckets={}))
        elif name not in _LEFT_OUT:
            fields[_RENAMED.get(name, name)] = result(one)
    return fields


def error(raised):
    names = ("message", "outcome_unknown", "oldest_version", "oldest_offset", "end_offset")
    fields = {name: getattr(raised, name) for name in names}
    fields["conflict"] = result(raised.conflict)
    return {"code": raised.code.name, "reason": raised.reason and raised.reason.name, **fields}


def outcome(value):
    if isinstance(value, rasputin.RasputinError):
        return {"error": error(value)}
    return {"ok": value}
