"""Turns the records of logs into the API's messages, and back."""

from collections.abc import Iterable

from rasputin import _arguments as arguments
from rasputin import _spent
from rasputin._arguments import Data, as_bytes
from rasputin._kv_messages import Fields
from rasputin._protocol import Message
from rasputin.logs import Append, NewRecord, Record


def record_fields(record: NewRecord | Data) -> Fields:
    """Returns the fields of a Record."""
    if not isinstance(record, NewRecord):
        return {"value": as_bytes(record)}
    headers = []
    for header in _spent.drain(record.headers):
        # Python would also take a name of two letters for a pair.
        if not isinstance(header, tuple | list):
            raise TypeError("headers must be pairs of a name and a value, such as a dict's items()")
        name, value = header
        headers.append({"name": as_bytes(name), "value": as_bytes(value)})
    return {"key": as_bytes(record.key), "value": as_bytes(record.value), "headers": headers}


def append_fields(appends: Iterable[Append]) -> list[Fields]:
    """Returns the fields of a LogAppend for each append that has records."""
    result = []
    for append in appends:
        fields: Fields = {
            "collection": append.collection,
            "stream": as_bytes(append.stream),
            "records": list(map(record_fields, arguments.listed("records", append.records))),
        }
        if append.partition is not None:
            fields["partition"] = arguments.partition(append.partition)
        if fields["records"]:
            result.append(fields)
    return result


def records(batch: Message, partition: int, history: str = "") -> list[Record]:
    """Reads a Batch."""
    time = arguments.datetime_of(batch.time_ms)
    return [
        Record(
            offset,
            record.key,
            record.value,
            tuple((header.name, header.value) for header in record.headers),
            time,
            batch.version,
            partition,
            history,
        )
        for offset, record in enumerate(batch.records, batch.first_offset)
    ]
