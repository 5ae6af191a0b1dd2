"""Turns a seed into a plan. Each seed leaves most kinds out, so that the others meet often."""

import dataclasses
import itertools
import random
from typing import Iterator, Mapping

from tests.swarm import collection_loads, key_loads
from tests.swarm.faults import FAULTS
from tests.swarm.load import Load
from tests.swarm.operations import OPERATIONS
from tests.swarm.options import draw_options
from tests.swarm.order_load import Orders
from tests.swarm.pipeline_load import Pipelines
from tests.swarm.plan import STORES_MAX, Event, Plan, Shape, Work
from tests.swarm.run_load import Runs
from tests.swarm.scene import Kind

LOADS: dict[str, type[Load]] = {
    "hot": key_loads.Hot, "crowd": key_loads.Crowd, "bank": key_loads.Bank,
    "locks": key_loads.Locks, "backlog": key_loads.Backlog, "log": collection_loads.Log,
    "objects": collection_loads.Objects, "series": collection_loads.Series,
    "etcd": collection_loads.Etcd, "orders": Orders, "stale": key_loads.Stale,
    "samples": collection_loads.Samples, "runs": Runs, "pipelines": Pipelines}

_SECONDS, _SHORT_SECONDS = 150, 14
_LASTING_SECONDS = 58  # This is enough for a handover, 30 s of suffering, and the samples.
_SMALL_DISK_MIB = 640
_LIBRARIES = ("cpp", "cpp", "go", "go", "go", "c", "java", "node", "python", "ruby")
# With these, work that takes a real cluster hours happens within a trial.
_FLAGS = {
    "flush-bytes": ("1MiB", "4MiB"), "table-bytes": ("1MiB",), "block-cache-bytes": ("1MiB",),
    "log-live-bytes-max": ("64MiB",), "log-cache-bytes": ("1MiB",), "change-ring-bytes": ("1MiB",),
    "store-dead-after-seconds": ("20",), "merge-age-seconds": ("10",), "executors": ("3",),
    "split-pause-seconds": ("10",), "object-piece-bytes": ("64KiB",),
    "range-requests-max": ("256",), "lease-duration-ms": ("1000", "3000")}


def _shape(dice: random.Random, is_short: bool) -> Shape:
    nodes = 3 if is_short else dice.choice((1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 6, 7))
    hosts = dice.choice((nodes, nodes, min(nodes, 3), dice.randint(1, nodes)))
    mixed = not is_short and dice.random() < 0.1
    is_small = not is_short and not mixed and nodes <= 3 and dice.random() < 0.15
    flags = [f"--{name}={dice.choice(values)}" for name, values in _FLAGS.items()
             if dice.random() < (0.7 if name == "flush-bytes" else 0.25)]
    if not is_small:  # The disks take memory, and so do their reserves.
        flags += ["--log-segment-bytes=1MiB", "--log-reserve-bytes=8MiB",
                  "--bulk-reserve-bytes=32MiB"]
    factors = [one for one, chance in ((1, 0.25), (3, 1), (5, 0.7), (7, 0.7))
               if one <= max(3, nodes) and dice.random() < chance]
    return Shape(nodes, hosts, dice.choice((1, min(hosts, 3))), dice.random() < 0.3,
                 2048 if mixed else dice.choice((512, 512, 512, 2048)),
                 _SMALL_DISK_MIB if is_small else 8192, mixed, factors, flags)


def _with_stores(dice: random.Random, shape: Shape) -> Shape:
    """A small disk has room for the reserves of only one store."""
    if shape.mixed or shape.nodes > 5 or dice.random() < 0.5:
        return shape
    stores = [dice.randint(1, STORES_MAX) for _ in range(shape.nodes + 1)]
    stores[dice.randrange(shape.nodes)] = dice.randint(2, STORES_MAX)
    return dataclasses.replace(shape, stores=stores,
                               has_disk_each=shape.has_small_disks or dice.random() < 0.5)


def _loads(dice: random.Random, shape: Shape, is_short: bool,
           numbers: Iterator[int]) -> Iterator[Work]:
    fitting = [name for name, load in LOADS.items() if not (shape.mixed and load.needs_new_nodes)]
    names = dice.sample(fitting, len(fitting) if is_short else dice.randint(1, 3))
    # The first load may be heavy. On small disks, it fills them.
    rate = 100_000 if is_short else dice.choice((100_000, 1_500_000, 9_000_000 // shape.nodes))
    if shape.has_small_disks:
        yield Work(next(numbers), "backlog", "cpp", 1, 1000, dice.choice((3000, 70_000)),
                   20_000_000, 1, 0, {"type": "kv", "replicas": "3"})
        rate = 100_000
    elif rate > 100_000:
        names.insert(0, dice.choice([one for one in ("crowd", "crowd", "backlog")
                                     if one in fitting]))
    for name in names:
        load = LOADS[name]
        sizes = [one for one in load.value_bytes if one <= 100 * rate and
                 (one >= 3000 or rate <= 100_000)]
        yield Work(next(numbers), name,
                   "cpp" if is_short or name in ("backlog", "etcd") else dice.choice(_LIBRARIES),
                   dice.choice(load.clients[:2 if is_short else None]), dice.choice(load.keys),
                   dice.choice(sizes[:2 if is_short else None]), rate, dice.choice((1, 1, 20)),
                   dice.choice((0, 0, 3)) * load.has_reader,
                   draw_options(dice, shape, load.type, True, load.shunned_options))
        rate = 100_000


def _subset(dice: random.Random, kinds: Mapping[str, Kind], shape: Shape, count: int) -> list[str]:
    names = [name for name, kind in kinds.items() if kind.fits(shape)]
    return dice.sample(names, min(count, len(names)))


def _event(dice: random.Random, number: int, kind: Kind, at: int, seconds_left: int) -> Event:
    lasts = seconds_left > _LASTING_SECONDS - 20 and dice.random() < (
        0.8 if kind.is_lasting else 0.1 * (kind in FAULTS.values()))
    seconds = _LASTING_SECONDS if lasts else dice.randint(2, max(2, min(12, seconds_left // 4)))
    return Event(number, kind.play.__name__, at, seconds, dice.choice(kind.targets),
                 dice.choice(kind.levels))


def _faults(dice: random.Random, shape: Shape, seconds: int,
            numbers: Iterator[int]) -> Iterator[Event]:
    names = _subset(dice, FAULTS, shape, dice.randint(2, 6))
    pairing = dice.choice((0, 0.3, 0.8))
    at = seconds // 10
    if shape.has_small_disks:
        seconds //= 3  # Afterwards the full disks are the fault.
    while at < seconds:
        pair = [FAULTS[name] for name in dice.sample(names, 2)]
        if dice.random() >= pairing or any(kind.is_alone for kind in pair):
            pair.pop()
        events = [_event(dice, next(numbers), kind, at + second * dice.randint(0, 3), seconds - at)
                  for second, kind in enumerate(pair)]
        yield from events
        at = max(one.at + one.seconds for one in events) + dice.randint(1, 1 + seconds // 20)


def _operations(dice: random.Random, shape: Shape, seconds: int,
                numbers: Iterator[int]) -> Iterator[Event]:
    names = _subset(dice, OPERATIONS, shape, dice.randint(3, 10)) + ["upgrade"] * 2 * shape.mixed
    for at in sorted(dice.choices(range(seconds), k=min(dice.randint(8, 24), seconds // 2))):
        yield _event(dice, next(numbers), OPERATIONS[dice.choice(names)], at, seconds - at)


def draw(seed: int, is_short: bool = False) -> Plan:
    """A short plan has three nodes and all loads, uses only the C++ library, and is not timed."""
    dice, numbers = random.Random(seed), itertools.count(1)
    seconds = _SHORT_SECONDS if is_short else _SECONDS
    shape = _shape(dice, is_short)
    if not is_short:
        shape = _with_stores(random.Random(f"{seed} stores"), shape)
    return Plan(seed, seconds, not is_short, shape, list(_loads(dice, shape, is_short, numbers)),
                list(_faults(dice, shape, seconds, numbers)),
                list(_operations(dice, shape, seconds, numbers)))
