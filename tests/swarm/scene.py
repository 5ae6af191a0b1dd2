"""What faults and operations have in common."""

import random
from typing import Callable, NamedTuple, Sequence

from tests.swarm.cluster import Cluster
from tests.swarm.load import Load
from tests.swarm.plan import Event, Shape
from tests.swarm.record import META, PULSE

ONE_NODE = ("leader", "leader", "meta-leader", "node")


class Scene:
    """One event while it happens. Its choices do not depend on those of other events."""

    def __init__(self, cluster: Cluster, loads: Sequence[Load], event: Event, seed: int) -> None:
        self.cluster, self.loads, self.event = cluster, loads, event
        self.dice = random.Random(f"{seed} {event.number}")
        self.name = f"{event.kind}{event.number}"  # What the event creates gets this name.
        self.nodes = self._find_target()
        self.node = self.nodes[0]

    def _find_target(self) -> list[int]:
        cluster, shape, target = self.cluster, self.cluster.shape, self.event.target
        order = self.dice.sample(cluster.seeds, shape.nodes)
        led = META if target == "meta-leader" else PULSE
        leaders = [cluster.nodes_of.get(one.leader) for one in cluster.ranges
                   if one.collection == led and "leader" in target]
        order.sort(key=lambda node: node not in leaders[:1])
        if target == "siblings":
            order.sort(key=lambda node: cluster.store_counts[node] == 1)
        if target in ("host", "leader-host", "zone"):
            count = shape.zones if target == "zone" else shape.hosts
            return [node for node in order
                    if shape.host_of(node) % count == shape.host_of(order[0]) % count]
        counts = {"all": shape.nodes, "minority": max(1, (shape.nodes - 1) // 2)}
        return order[:counts.get(target, 1)]

    def linger(self) -> None:
        self.cluster.linger(self.event.seconds)


class Kind(NamedTuple):
    """A kind of fault or operation. A plan chooses among its targets and levels."""

    play: Callable[[Scene], None]
    fits: Callable[[Shape], bool] = lambda _: True
    targets: tuple[str, ...] = ONE_NODE
    levels: tuple[int, ...] = (0,)
    is_lasting: bool = False  # It usually lasts long enough for the judges of suffering.
    is_alone: bool = False  # No other fault goes with it.


def by_name(*kinds: Kind) -> dict[str, Kind]:
    return {kind.play.__name__: kind for kind in kinds}
