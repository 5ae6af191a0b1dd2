"""The faults. Each ends by itself, and stays within what the manual says that a cluster survives.

A trial never has two faults of one kind at once.
"""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
from typing import Collection, Iterator

from tests.swarm.cluster import Cluster
from tests.swarm.machines import resize_disk, wipe
from tests.swarm.plan import Shape
from tests.swarm.record import PULSE
from tests.swarm.scene import ONE_NODE, Kind, Scene, by_name


def _beats(scene: Scene, seconds: float) -> Iterator[None]:
    end = scene.cluster.record.now() + scene.event.seconds
    while scene.cluster.record.now() < end:
        yield
        scene.cluster.linger(seconds)


def kill(scene: Scene) -> None:
    with scene.cluster.down(scene.nodes):
        scene.linger()


def kill_store(scene: Scene) -> None:
    """Kills one store again and again, while its siblings run and its supervisor restarts it."""
    cluster = scene.cluster
    cluster.excuses[scene.node].add("killed")
    victim = f"rasputind-{scene.dice.choice(cluster.store_numbers(scene.node))}"
    for _ in range(3):  # See crash_loop.
        for pid, name in cluster.processes(scene.node).items():
            if name == victim:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        cluster.linger(scene.event.seconds / 3)


def kill_supervisor(scene: Scene) -> None:
    """Kills only the first process of a node. The others must end by themselves."""
    cluster = scene.cluster
    with cluster.down(scene.nodes, kills=False):
        cluster.excuses[scene.node].add("killed")
        cluster.signal(scene.nodes, signal.SIGKILL)
        scene.linger()


def crash_loop(scene: Scene) -> None:
    """Kills nodes again while they start. Four kills at one entry would halt a replica."""
    for _ in range(3):
        scene.cluster.hold_down(scene.nodes)
        scene.cluster.release(scene.nodes)
        scene.cluster.linger(scene.dice.choice((0.05, 0.2, 1, 3)))


def stop_nodes(cluster: Cluster, some: list[int], seconds: float) -> None:
    with cluster.down(some, kills=False):
        for node in some:
            cluster.excuses[node].add("stopped")
        cluster.signal(some, signal.SIGTERM)
        cluster.await_none(lambda: (f"node {node} does not stop" for node in some
                                    if node in cluster.running()))
        cluster.linger(seconds)


def stop(scene: Scene) -> None:
    stop_nodes(scene.cluster, scene.nodes, scene.event.seconds)


def pause(scene: Scene) -> None:
    scene.cluster.signal(scene.nodes, signal.SIGSTOP)
    scene.linger()
    scene.cluster.signal(scene.nodes, signal.SIGCONT)


def stutter(scene: Scene) -> None:
    """The nodes run for a tenth of each period, which lasts `level` ms."""
    for _ in _beats(scene, scene.event.level / 10_000):
        scene.cluster.signal(scene.nodes, signal.SIGSTOP)
        scene.cluster.linger(scene.event.level * 9 / 10_000)
        scene.cluster.signal(scene.nodes, signal.SIGCONT)


def _hosts(scene: Scene) -> set[int]:
    return set(map(scene.cluster.shape.host_of, scene.nodes))


def partition(scene: Scene) -> None:
    """Cuts the hosts off from at most `level` others. Clients still reach all."""
    others = sorted(set(range(scene.cluster.shape.hosts)) - _hosts(scene))
    scene.dice.shuffle(others)
    with scene.cluster.cut({pair for one in _hosts(scene) for other in others[:scene.event.level]
                            for pair in ((one, other), (other, one))}):
        scene.linger()


def lose_packets(scene: Scene) -> None:
    """The hosts lose `level` percent of their packets to and from others."""
    scene.cluster.links.lose(_hosts(scene), scene.event.level)
    scene.linger()
    scene.cluster.links.lose()


def lose_large_packets(scene: Scene) -> None:
    """The hosts have a wrong MTU, and nobody tells them."""
    scene.cluster.links.lose_large(_hosts(scene))
    scene.linger()
    scene.cluster.links.lose_large()


def _through_shim(scene: Scene, field: str) -> None:
    scene.cluster.set_shim(scene.nodes, field, scene.event.level or 1)
    scene.linger()
    scene.cluster.set_shim(scene.nodes, field, 0)


def slow_syncs(scene: Scene) -> None:
    _through_shim(scene, "sync_delay_ms")


def slow_reads(scene: Scene) -> None:
    _through_shim(scene, "table_read_delay_ms")


def hang_syncs(scene: Scene) -> None:
    _through_shim(scene, "syncs_hang")


def hang_tables(scene: Scene) -> None:
    _through_shim(scene, "tables_hang")


def hang_reads(scene: Scene) -> None:
    _through_shim(scene, "reads_hang")


def wrong_clock(scene: Scene) -> None:
    """The clock is `level` seconds ahead. Only plain reads and writes are promised meanwhile."""
    others = [load.collection for load in scene.loads if load.collection != PULSE]
    scene.cluster.has_true_clocks = False
    with scene.cluster.harming(-scene.event.number, services=others):
        _through_shim(scene, "clock_ahead_seconds")


def _flip(scene: Scene, field: str, seconds: float) -> None:
    for _ in _beats(scene, seconds):
        scene.cluster.set_shim(scene.nodes, field, scene.dice.randrange(1, 1 << 40))
    scene.cluster.set_shim(scene.nodes, field, 0)


def flip_messages(scene: Scene) -> None:
    """Twice a second, a bit flips in what the nodes receive from others."""
    for node in scene.nodes:
        scene.cluster.set_shim([node], "garbled_port", scene.cluster.peer_ports[node])
    _flip(scene, "garble", 0.5)


def flip_reads(scene: Scene) -> None:
    """Every few seconds one read is wrong, while the disk is right. That damages no store."""
    for node in scene.nodes:
        scene.cluster.excuses[node].add("misread")
    _flip(scene, "misread", 3)


def fill_disk(scene: Scene) -> None:
    """Another program takes all free space. With `level`, it also takes what the nodes release."""
    cluster = scene.cluster
    cluster.may_lack_history = True
    disks = [disk for node in scene.nodes for disk in cluster.disks(node)]
    for beat, _ in enumerate(_beats(scene, 1)):
        for disk in disks if beat == 0 or scene.event.level else ():
            resize_disk(disk, shutil.disk_usage(disk).used + (64 << 10))
    for disk in disks:
        resize_disk(disk, cluster.shape.disk_mib << 20)


@contextlib.contextmanager
def _losing_stores(scene: Scene) -> Iterator[dict[int, int]]:
    """Yields the node's stores by their numbers, once all ranges can do without them."""
    cluster = scene.cluster
    with cluster.redundancy:
        cluster.await_none(lambda: (
            f"range {one.id} has the replicas {one.roles}" for one in cluster.list_ranges()
            if sum(role == "voter" for role in one.roles.values()) < 3))
        yield dict(enumerate(cluster.stores_of(scene.node), 1))


def _await_successors(scene: Scene, stores: Collection[int]) -> None:
    scene.cluster.await_none(lambda: (f"store {one} of node {scene.node} is not replaced"
                                      for one in scene.cluster.list_stores() if one in stores))


def _lose(scene: Scene, stores: dict[int, int], disks: list[pathlib.Path]) -> None:
    """The node returns with these disks empty. With `level`, an operator replaces their stores."""
    cluster, node = scene.cluster, scene.node
    with cluster.down([node]):
        wipe(*disks)
        cluster.own_flags[node] = [
            "--join-as-new-store" if scene.event.level else "--replace-lost-store"]
        scene.linger()
    cluster.await_new_stores(node, stores)
    for number, store in stores.items() if scene.event.level else ():
        cluster.insist("store replace", store, cluster.store_of(node, number),
                       unless="ended with 4")
        if any(store in one.roles for one in cluster.persist(cluster.list_ranges)):
            cluster.insist("store decommission", store, "--wait")
        cluster.insist("store forget", store)
    _await_successors(scene, stores.values())


def lose_disk(scene: Scene) -> None:
    with _losing_stores(scene) as stores:
        number = 1
        if scene.cluster.shape.has_disk_each:
            number = scene.dice.choice(list(stores))
            stores = {number: stores[number]}
        _lose(scene, stores, [scene.cluster.store_dir(scene.node, number)])


def lose_machine(scene: Scene) -> None:
    with _losing_stores(scene) as stores:
        _lose(scene, stores, scene.cluster.disks(scene.node))


def _holders(cluster: Cluster) -> set[int]:
    return {store for one in cluster.persist(cluster.list_ranges) for store in one.voters}


def old_disk(scene: Scene) -> None:
    """All disks are copied at a restart, and put back once the peers have heard of the next one.

    A store without replicas has no peers, and nothing to lose.
    """
    cluster, node = scene.cluster, scene.node
    copies = {disk: pathlib.Path(cluster.folder, f"{scene.name}-{disk.name}")
              for disk in cluster.disks(node)}
    with _losing_stores(scene) as stores:
        holders = _holders(cluster)
        with cluster.down([node]):
            for disk, copy in copies.items():
                subprocess.run(["cp", "-a", disk, copy], check=True)
        cluster.await_none(lambda: [f"node {node} is not ready"] * (
            not cluster.read_page(node, "readyz")))
        scene.linger()
        holders &= _holders(cluster)
        with cluster.down([node]):
            for disk, copy in copies.items():
                wipe(disk)
                subprocess.run(["cp", "-aT", copy, disk], check=True)
                shutil.rmtree(copy)
            cluster.excuses[node].add("damaged")
        _await_successors(scene, holders.intersection(stores.values()))


def flip_files(scene: Scene) -> None:
    """Bits flip in the files of a running store. Later an operator distrusts it."""
    cluster, node = scene.cluster, scene.node
    with _losing_stores(scene) as stores:
        number = scene.dice.choice(list(stores))
        folder = cluster.store_dir(node, number)
        cluster.excuses[node].add("damaged")
        for path in sorted(folder.glob("state/**/*[0-9]*")):
            with contextlib.suppress(OSError, ValueError), open(path, "r+b", buffering=0) as file:
                place = file.seek(scene.dice.randrange(path.stat().st_size))
                flipped = bytes(byte ^ 1 for byte in file.read(1))
                file.seek(place)
                file.write(flipped)
        scene.linger()
        with cluster.down([node]):
            if not any(folder.glob(f"quarantined-{stores[number]}-*")):
                (folder / "DAMAGED").touch()
        _await_successors(scene, [stores[number]])


def _heals(shape: Shape) -> bool:
    """A store that is set aside needs room beside its successor."""
    return shape.is_redundant and not shape.has_small_disks


_ANY = (*ONE_NODE, "minority", "host", "zone", "all")
_ONE_OR_ALL = (*ONE_NODE, "leader", "all")
FAULTS = by_name(
    Kind(kill, targets=_ANY),
    Kind(crash_loop, targets=_ANY),
    Kind(stop, targets=_ANY),
    Kind(pause, targets=_ANY),
    Kind(stutter, levels=(100, 500), is_lasting=True),
    Kind(partition, lambda shape: shape.hosts > 1, ("host", "leader-host"), (1, 2, 7, 7)),
    Kind(lose_packets, lambda shape: shape.hosts > 1, ("host", "leader-host"),
         (10, 25), is_lasting=True),
    Kind(slow_syncs, targets=_ONE_OR_ALL, levels=(400, 1200), is_lasting=True),
    Kind(hang_syncs, targets=_ONE_OR_ALL),
    Kind(hang_tables, targets=_ONE_OR_ALL, is_lasting=True),
    Kind(hang_reads, targets=_ONE_OR_ALL),
    Kind(fill_disk, targets=_ONE_OR_ALL, levels=(0, 1), is_lasting=True),
    Kind(wrong_clock, lambda shape: shape.nodes >= 3, levels=(-900, -3, 3, 90, 400 * 86400)),
    Kind(flip_messages, lambda shape: shape.nodes > 1, (*ONE_NODE, "all")),
    Kind(flip_reads, targets=(*ONE_NODE, "all")),
    Kind(flip_files, _heals),
    Kind(lose_disk, lambda shape: shape.is_redundant, levels=(0, 1)),
    # Only a peer that is up can notice a rollback.
    Kind(old_disk, _heals, is_alone=True),
    Kind(lose_large_packets, lambda shape: shape.hosts > 1,
         ("host", "leader-host"), is_lasting=True),
    Kind(slow_reads, levels=(150,), is_lasting=True),
    Kind(kill_store, lambda shape: bool(shape.stores), ("siblings",)),
    Kind(kill_supervisor, lambda shape: bool(shape.stores), ("siblings",)),
    Kind(lose_machine, lambda shape: bool(shape.stores) and shape.is_redundant, ("siblings",),
         (0, 1)),
)
