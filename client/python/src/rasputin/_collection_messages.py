"""Turns the options of collections into the API's messages, and back."""

import dataclasses
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._kv_messages import Fields
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin.collection import (
    CollectionInfo,
    CollectionOptions,
    KeyspaceOptions,
    Level,
    SplitThresholds,
)
from rasputin.errors import InvalidArgumentError

_DURABILITIES = {"quorum": protocol.DURABILITY_QUORUM, "async": protocol.DURABILITY_ASYNC}


def _milliseconds(name: str, duration: Duration) -> int:
    """Keeps 0, which switches an option off."""
    return arguments.milliseconds(name, duration) if arguments.seconds(name, duration) else 0


def _level_fields(level: Level) -> Fields:
    return {
        "interval_ms": _milliseconds("interval", level.interval),
        "keep_ms": _milliseconds("keep", level.keep),
        "buckets_joined": arguments.number("buckets_joined", level.buckets_joined, bits=32),
    }


def _field(name: str, given: Any) -> tuple[str, object]:
    match name:
        case "history_retention" | "retention" | "keep":
            return f"{name}_ms", _milliseconds(name, given)
        case "split" | "keyspace":
            return name, dict(_field(*part) for part in dataclasses.asdict(given).items())
        case "required_labels" | "leader_labels":
            return name, dict(given)
        case "levels":
            return name, list(map(_level_fields, given))
        case "resource_attributes" | "client_urls":
            return name, arguments.listed(name, given)
        case "real_time_order" | "no_record_isolation":
            return name, given
        case "durability":
            if given not in _DURABILITIES:
                raise InvalidArgumentError(f"durability is 'quorum' or 'async', not {given!r}")
            return name, _DURABILITIES[given]
        case "replication_factor" | "partitions" | "slot_number" | "operations_max":
            return name, arguments.number(name, given, bits=32)
    return name, arguments.number(name, given)


def option_fields(options: CollectionOptions) -> Fields:
    """Returns the fields of a CollectionOptions for the options that are given."""
    known = CollectionOptions.__optional_keys__
    if unknown := options.keys() - known:
        raise TypeError(f"{min(unknown)!r} is no option; choose from {', '.join(sorted(known))}")
    fields = dict(_field(name, given) for name, given in options.items() if given is not None)
    if labels := fields.keys() & {"required_labels", "leader_labels"}:
        fields["placement"] = {name: fields.pop(name) for name in labels}
    return fields


def changed_fields(options: CollectionOptions) -> Fields:
    """Does the same for an update, where None could mean both "keep" and "switch off"."""
    fields = option_fields(options)
    for name, given in options.items():
        if given is None and name not in ("partitions", "keyspace"):
            raise TypeError(
                f"{name} must not be None; leave it out to keep it, or give a value, "
                "such as 0 to lift a limit"
            )
    return fields


def _unmet(asked: Message, stored: Message) -> Iterator[str]:
    for field, value in asked.ListFields():
        if hasattr(value, "ListFields"):
            yield from _unmet(value, getattr(stored, field.name))
        elif value != getattr(stored, field.name):
            yield field.name


def warn_of_unmet_options(request: Message, stored: Message) -> None:
    """Compares the options of a CreateCollectionRequest with those of its answer."""
    stored.durability = stored.durability or protocol.DURABILITY_QUORUM
    if names := ", ".join(_unmet(request.options, stored)):
        logger.warning(
            "the Rasputin collection %s exists already, and keeps its own %s; "
            "update it, or choose another name",
            request.name,
            names,
        )


def _options(message: Message) -> CollectionOptions:
    split, keyspace = message.split, message.keyspace
    return CollectionOptions(
        replication_factor=message.replication_factor,
        split=SplitThresholds(
            **{one.name: getattr(split, one.name) for one in dataclasses.fields(SplitThresholds)}
        ),
        required_labels=dict(message.placement.required_labels),
        leader_labels=dict(message.placement.leader_labels),
        history_retention=timedelta(milliseconds=message.history_retention_ms),
        real_time_order=message.real_time_order,
        durability="async" if message.durability == protocol.DURABILITY_ASYNC else "quorum",
        quota_bytes=message.quota_bytes,
        retention=timedelta(milliseconds=message.retention_ms),
        retention_bytes=message.retention_bytes,
        partitions=message.partitions,
        no_record_isolation=message.no_record_isolation,
        keep=timedelta(milliseconds=message.keep_ms),
        levels=tuple(
            Level(
                timedelta(milliseconds=one.interval_ms),
                timedelta(milliseconds=one.keep_ms),
                one.buckets_joined,
            )
            for one in message.levels
        ),
        resource_attributes=tuple(message.resource_attributes),
        keyspace=KeyspaceOptions(
            slot_number=keyspace.slot_number,
            client_urls=tuple(keyspace.client_urls),
            request_bytes_max=keyspace.request_bytes_max,
            operations_max=keyspace.operations_max,
        )
        if message.HasField("keyspace")
        else None,
    )


def collection_info(message: Message) -> CollectionInfo:
    """Reads a Collection."""
    return CollectionInfo(
        message.id,
        message.name,
        protocol.COLLECTION_TYPE_NAMES.get(message.type, "unknown").lower(),
        _options(message.options),
        message.ready,
        message.dropping,
        message.over_quota,
    )
