"""Draws the options of collections."""

import random
from typing import Container, Mapping, NamedTuple

from tests.swarm.plan import Shape

TYPES = ("kv", "log", "object", "timeseries", "etcd")
_SPLITTING = TYPES[:-1]


class Option(NamedTuple):
    name: str
    types: tuple[str, ...]
    values: tuple[str, ...]  # A switch has the empty value.
    is_fixed: bool = False  # It is drawn only for a new collection.


OPTIONS = (
    Option("split-size-bytes", _SPLITTING, ("8MiB", "32MiB")),
    Option("split-requests-per-second", _SPLITTING, ("5", "200")),
    Option("split-cpu-millicores", _SPLITTING, ("5", "100")),
    Option("split-read-bytes-per-second", _SPLITTING, ("10000", "1MiB")),
    Option("split-written-bytes-per-second", _SPLITTING, ("10000", "1MiB")),
    Option("history", ("kv", "log", "object", "timeseries"), ("0", "10s", "1h")),
    Option("real-time-order", ("kv",), ("",)),
    Option("no-real-time-order", ("kv",), ("",)),
    Option("durability", ("kv", "log", "timeseries"), ("async", "async", "quorum")),
    Option("quota-bytes", TYPES, ("0", "8GiB")),
    Option("partitions", ("log",), ("2", "16"), is_fixed=True),
    Option("retention", ("log", "etcd"), ("1m", "1h")),
    Option("retention-bytes", ("log",), ("4MiB", "1GiB")),
    Option("record-isolation", ("log",), ("",)),
    Option("no-record-isolation", ("log",), ("",)),
    Option("keep", ("object",), ("10s", "1h")),
    Option("levels", ("timeseries",), ("10s:1m:1,1m:0:2", "1s:1h:1"), is_fixed=True),
    Option("resource-attributes", ("timeseries",), ("default,team",)),
    Option("slot", ("etcd",), ("3", "7"), is_fixed=True),
    Option("client-url", ("etcd",), ("http://localhost:2379",)),
    Option("request-bytes-max", ("etcd",), ("2MiB", "32MiB")),
    Option("operations-max", ("etcd",), ("128", "131072")),
)


def draw_options(dice: random.Random, shape: Shape, kind: str, is_new: bool,
                 shunned: Container[str] = ()) -> dict[str, str]:
    drawn = {one.name: dice.choice(one.values) for one in OPTIONS
             if kind in one.types and (is_new or not one.is_fixed) and one.name not in shunned and
             dice.random() < 0.2}
    if "real-time-order" in drawn:
        drawn.pop("no-real-time-order", None)
    if "record-isolation" in drawn:
        drawn.pop("no-record-isolation", None)
    replicas = dice.choice(shape.replicas)
    requires = replicas <= 3 <= shape.nodes and dice.random() < 0.25
    zones = [labels["zone"] for labels in map(shape.labels_of, range(shape.nodes))
             if not requires or labels["disk"] == "fast"]
    prefers = shape.zones > 1 and dice.random() < 0.5
    drawn["prefer-leaders"] = f"zone={dice.choice(zones)}" if prefers else "none"
    return {**({"type": kind} if is_new else {}), "replicas": str(replicas),
            "require": "disk=fast" if requires else "none", **drawn}


def flags_of(options: Mapping[str, str]) -> list[str]:
    return [f"--{name}={value}" if value else f"--{name}" for name, value in options.items()]
