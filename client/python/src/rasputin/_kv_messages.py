"""Turns calls on keys into the API's messages, and the answers into results.

Single calls, batches, pipelines and commits share these functions.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from rasputin import _arguments as arguments
from rasputin import _deliveries
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration, LeaseOrId
from rasputin._protocol import Message
from rasputin.errors import InvalidArgumentError
from rasputin.operations import (
    Add,
    Compare,
    CompareAndSet,
    CompareInterval,
    Delete,
    Get,
    Interval,
    Set,
    SetPosition,
)
from rasputin.results import (
    AddResult,
    CompareAndSetResult,
    DeleteResult,
    Entry,
    OperationResult,
    SetResult,
)

Operation = Get | Set | CompareAndSet | Delete
Fields = dict[str, Any]


def set_read_options(
    request: Message,
    at: int | None,
    staleness: Duration | None,
    read_index: bool,
    at_least_version: int | None,
) -> None:
    """Sets the options that gets, scans and the reads of other types share."""
    if at is not None:
        request.at = arguments.version("at", at)
    if staleness:
        request.staleness_max_ms = arguments.milliseconds("staleness", staleness)
    if read_index:
        request.consistency = protocol.CONSISTENCY_READ_INDEX
    if at_least_version:
        request.at_least_version = arguments.number("at_least_version", at_least_version)


def set_fields(
    key: Data,
    value: Data,
    expires_after: Duration | None,
    lease: LeaseOrId | None,
    keep_expiry: bool = False,
) -> Fields:
    """Returns the fields that SetRequest and SetOperation share."""
    fields: Fields = {"key": arguments.key(key), "value": arguments.value(value)}
    if expires_after is not None:
        fields["expires_after_ms"] = arguments.milliseconds("expires_after", expires_after)
    if lease is not None:
        fields["lease_id"] = arguments.lease_id(lease)
    if keep_expiry:
        if lease is not None:
            raise InvalidArgumentError("keep_expiry keeps the key's own lease; leave out lease")
        fields["keep_expiry"] = True
    return fields


def set_request(fields: Fields, collection: str, quorum: bool) -> Message:
    """Returns a SetRequest without its id."""
    if collection:
        fields["collection"] = collection
    if quorum:
        fields["durability"] = protocol.DURABILITY_QUORUM
    return protocol.SET.request(**fields)


def cas_fields(
    fields: Fields, value: Data | None, version: int | None, absent: bool = False
) -> Fields:
    """Adds the condition of a compare-and-set to the fields of a set."""
    if (value is not None) + (version is not None) + bool(absent) != 1:
        raise InvalidArgumentError(
            "give exactly one of expected_value, expected_version and expected_absent"
        )
    if value is not None:
        fields["expected_value"] = arguments.value(value)
    elif version is not None:
        fields["expected_version"] = arguments.version("expected_version", version)
    else:
        fields["expected_absent"] = True
    return fields


def add_fields(key: Data, amount: int, expires_after: Duration | None) -> Fields:
    """Returns the fields of an AddOperation."""
    return {
        "key": arguments.key(key),
        "amount": arguments.number("amount", amount, least=-(1 << 63), bits=63),
        "expires_after_ms": arguments.milliseconds("expires_after", expires_after),
    }


def operation_fields(operation: Operation) -> Fields:
    """Returns the fields of a BatchOperation."""
    if isinstance(operation, Get):
        return {"get": {"key": arguments.key(operation.key)}}
    if isinstance(operation, Delete):
        return {"delete": {"key": arguments.key(operation.key)}}
    if isinstance(operation, Add):
        raise InvalidArgumentError("a batch takes no Add; pass it to `commit`")
    if not isinstance(operation, Set | CompareAndSet):
        raise TypeError(f"expected an operation, not {type(operation).__name__}")
    fields = set_fields(
        operation.key,
        operation.value,
        operation.expires_after,
        operation.lease,
        operation.keep_expiry,
    )
    if isinstance(operation, Set):
        return {"set": fields}
    expected = operation.expected_value, operation.expected_version, operation.expected_absent
    return {"cas": cas_fields(fields, *expected)}


def batch_request(operations: Sequence[Operation], collection: str) -> Message:
    """Returns a BatchRequest without its id."""
    if len(operations) > arguments.BATCH_OPERATIONS_MAX:
        raise InvalidArgumentError(
            f"the batch has {len(operations)} operations, "
            f"but the limit is {arguments.BATCH_OPERATIONS_MAX}"
        )
    fields = [operation_fields(operation) for operation in operations]
    if any(getattr(operation, "lease", None) is not None for operation in operations):
        raise InvalidArgumentError(
            "a batch takes no lease, because that needs a commit for each key; use `commit`, a "
            "pipeline or a single call"
        )
    names = {operation.collection or collection or "default" for operation in operations}
    if len(names) > 1:
        raise InvalidArgumentError("the operations of a batch must be in one collection")
    name = operations[0].collection or collection
    return protocol.BATCH.request(collection=name, operations=fields)


def interval_fields(interval: Interval) -> Fields:
    """Returns the fields of an Interval."""
    start, end = arguments.interval(interval.prefix, interval.start, interval.end)
    return {"collection": interval.collection, "start": start, "end": end}


def comparison_fields(comparison: Compare | CompareInterval) -> Fields:
    """Returns the fields of a Comparison."""
    if isinstance(comparison, CompareInterval):
        bounds = interval_fields(comparison.interval)
        rows = [
            {"key": arguments.key(key), "version": arguments.version("version", version)}
            for key, version in sorted(comparison.versions.items())
        ]
        content = {"end": bounds["end"], "rows": rows}
        return {"collection": bounds["collection"], "key": bounds["start"], "interval": content}
    if (comparison.value, comparison.version, comparison.exists).count(None) != 2:
        raise InvalidArgumentError("a comparison needs exactly one of value, version and exists")
    fields: Fields = {"collection": comparison.collection, "key": arguments.key(comparison.key)}
    if comparison.value is not None:
        fields["value"] = arguments.value(comparison.value)
    elif comparison.version is not None:
        fields["version"] = arguments.version("version", comparison.version)
    else:
        fields["present" if comparison.exists else "absent"] = True
    return fields


def position_fields(position: SetPosition) -> Fields:
    """Returns the fields that LogPosition and SetPositionRequest share."""
    _deliveries.note_given(position)
    fields = {
        "collection": position.collection,
        "stream": arguments.as_bytes(position.stream),
        "partition": arguments.partition(position.partition or 0),
        "group": position.group,
        "next_offset": arguments.number("next_offset", position.next_offset),
        "claim": arguments.number("claim", position.claim or 0),
    }
    if position.expected_offset is not None:
        fields["expected_offset"] = arguments.number("expected_offset", position.expected_offset)
    return fields


def branch_fields(operations: Iterable[Operation | Add]) -> list[Fields]:
    """Returns the fields of each Operation of a commit."""
    branch = []
    for operation in operations:
        if isinstance(operation, CompareAndSet):
            raise InvalidArgumentError("a commit takes a Compare and a Set, not a CompareAndSet")
        if isinstance(operation, Add):
            fields = {"add": add_fields(operation.key, operation.amount, operation.expires_after)}
        else:
            fields = operation_fields(operation)
        branch.append({**fields, "collection": operation.collection})
    return branch


def entry(key: bytes, response: Message) -> Entry | None:
    """Reads a GetResponse."""
    if not response.found:
        return None
    value = None if response.value_omitted else response.value
    return Entry(key, value, response.version, response.expires or None, response.lease_id or None)


def set_result(response: Message) -> SetResult:
    """Reads a SetResponse."""
    return SetResult(response.version, response.early)


def cas_result(response: Message) -> CompareAndSetResult:
    """Reads a CasResponse."""
    found, omitted = response.found, response.value_omitted
    value = response.value if found and not omitted else None
    return CompareAndSetResult(response.success, found, response.version or None, value, omitted)


def delete_result(response: Message) -> DeleteResult:
    """Reads a DeleteResponse."""
    found, omitted = response.found, response.value_omitted
    value = response.previous_value if found and not omitted else None
    return DeleteResult(
        found, response.version or None, response.previous_version or None, value, omitted
    )


def operation_result(kind: str, request: Message, result: Message) -> OperationResult:
    """Reads a BatchResult or PipelineResult that has the field `kind`. The request has its key."""
    if kind == "get":
        return entry(request.key, result.get)
    if kind == "set":
        return set_result(result.set)
    if kind == "add":
        return AddResult(result.add.sum, result.add.version)
    return cas_result(result.cas) if kind == "cas" else delete_result(result.delete)
