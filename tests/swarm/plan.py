"""What one seed does: the shape of a cluster, and numbered parts that can be left out."""

import dataclasses
import json
from typing import Container

STORES_MAX = 3


@dataclasses.dataclass(frozen=True)
class Shape:
    """Nodes are dealt to hosts in turn, and hosts to zones."""

    nodes: int
    hosts: int
    zones: int
    tls: bool
    memory_mib: int  # A node has this much for each store.
    disk_mib: int
    mixed: bool  # The nodes begin with the last release.
    replicas: list[int]  # Collections choose among these factors.
    flags: list[str]
    # Each node begins with so many stores, and the spare comes last. If it is empty, all keep one.
    stores: list[int] = dataclasses.field(default_factory=list)
    has_disk_each: bool = False  # Otherwise the stores of a node share one.

    def host_of(self, node: int) -> int:
        """The spare node, which follows the others, has a host of its own."""
        return node % self.hosts if node < self.nodes else self.hosts

    def labels_of(self, node: int) -> dict[str, str]:
        return {"zone": f"z{self.host_of(node) % self.zones}",
                "disk": "fast" if self.nodes - 3 <= node < self.nodes else "slow"}

    @property
    def has_small_disks(self) -> bool:
        """Tells whether the load fills the disks."""
        return self.disk_mib <= 1024

    @property
    def is_redundant(self) -> bool:
        """Tells whether all data survives the loss of a disk."""
        return min(self.nodes, *self.replicas) >= 3


@dataclasses.dataclass(frozen=True)
class Work:
    """A load on a collection of its own."""

    number: int
    kind: str
    library: str
    clients: int
    keys: int
    value_bytes: int
    bytes_per_second: int
    burst: int  # So many steps follow each other at once, and then take all their pauses.
    reader_pause_seconds: float
    options: dict[str, str]


@dataclasses.dataclass(frozen=True)
class Event:
    """A fault or an operation."""

    number: int
    kind: str
    at: int
    seconds: int
    target: str
    level: int  # Each kind says what it means.


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    seconds: int
    is_timed: bool  # Only then is it judged how long clients suffer.
    shape: Shape
    loads: list[Work]
    faults: list[Event]
    operations: list[Event]

    def numbers(self) -> set[int]:
        return {one.number for one in self.loads} | {
            one.number for one in self.faults + self.operations}

    def part(self, numbers: Container[int]) -> "Plan":
        """Returns the plan with only these parts, which keep their times and their choices."""
        return dataclasses.replace(
            self, loads=[one for one in self.loads if one.number in numbers],
            faults=[one for one in self.faults if one.number in numbers],
            operations=[one for one in self.operations if one.number in numbers])

    def to_json(self) -> str:
        return json.dumps(dataclasses.asdict(self), indent=1)

    @staticmethod
    def from_json(text: str) -> "Plan":
        read = json.loads(text)
        return Plan(read["seed"], read["seconds"], read["is_timed"], Shape(**read["shape"]),
                    [Work(**one) for one in read["loads"]],
                    [Event(**one) for one in read["faults"]],
                    [Event(**one) for one in read["operations"]])

    def __str__(self) -> str:
        lines = [f"seed {self.seed}, {self.seconds} s: {_fields(self.shape)}"]
        lines += [f"{one.number:3} load {one.kind}: {_fields(one)}" for one in self.loads]
        lines += [f"{one.number:3} fault {one.kind}: {_fields(one)}" for one in self.faults]
        lines += [f"{one.number:3} operation {one.kind}: {_fields(one)}" for one in self.operations]
        return "\n".join(lines)


def _fields(part: object) -> str:
    return " ".join(f"{name}={value}".replace("'", "") for name, value in vars(part).items()
                    if value and name not in ("number", "kind"))
