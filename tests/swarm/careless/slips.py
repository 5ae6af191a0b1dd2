"""Mistakes and mishaps at a stopped node. Each returns what a person would do to undo it.

A slip draws only from the dice that it is given, so equal dice repeat it at another node.
"""

import os
import pathlib
import random
from typing import Callable, NamedTuple, Optional

from tests.swarm.careless.site import Site, copy

_VOLUMES = ("", "", "log", "state", "state/bulk", "state/bulk")
_FLAGS = ("--first-replicas=1", "--first-replicas=5", "--store-dead-after-seconds=1",
          "--placement=false", "--replace-lost-store")


class Undo(NamedTuple):
    run: Callable[[], object] = bool
    needs_old_volume: bool = False
    is_latent: bool = False  # The slip shows only when some bytes are read.


def mount(site: Site, path: pathlib.Path, other: Optional[pathlib.Path]) -> Undo:
    site.record.say(f"{path} gets {other or 'an empty folder'}")
    path.mkdir(parents=True, exist_ok=True)
    own = site.shelve(path)
    copy(other, path) if other and other.exists() else path.mkdir()
    if other and path.name == "state":
        (path / own.name).touch()

    def undo() -> None:
        if any(path.parent.glob(f"quarantined-*/{path.name}/{own.name}")):
            return  # The node has healed itself, and the old volume belongs to a retired store.
        path.mkdir(parents=True, exist_ok=True)
        site.shelve(path)
        own.rename(path)
    return Undo(undo, needs_old_volume=True)


def nothing(site: Site, node: int, dice: random.Random) -> Undo:
    return Undo()


def missing_volume(site: Site, node: int, dice: random.Random) -> Undo:
    return mount(site, dice.choice(site.disks(node)) / dice.choice(_VOLUMES), None)


def foreign_volume(site: Site, node: int, dice: random.Random) -> Undo:
    """It comes from the staging cluster, or is an early copy of some node of this one."""
    volume = dice.choice(("log", "state", "state", "state/bulk"))
    origin = pathlib.Path(site.folder, dice.choice(("staging", "staging", "early")))
    others = sorted(origin.glob("n?"))
    other = others[(node + (origin.name == "early" or dice.random() < 0.3)) % len(others)]
    if origin.name == "early" and len(others) == 1:
        return Undo()  # The manual lists the rollback of a single node as undetectable.
    return mount(site, site.storage(node) / volume, other / volume)


def changed_flag(site: Site, node: int, dice: random.Random) -> Undo:
    flag = dice.choice(_FLAGS)
    site.record.say(f"node {node} gets {flag}")
    site.own_flags[node].append(flag)
    return Undo(lambda: site.own_flags[node].remove(flag))


def respelled_path(site: Site, node: int, dice: random.Random) -> Undo:
    site.path_ends[node] = dice.choice(("/", "/.", "//"))
    site.record.say(f"the paths of node {node} end in {site.path_ends[node]}")
    return Undo()


def loose_cable(site: Site, node: int, dice: random.Random) -> Undo:
    """One bit of each table is wrong, wherever the file moves, until the cable is mended."""
    disk = dice.choice(site.disks(node))
    site.record.say(f"{disk} returns wrong bits")
    tables = [os.open(table, os.O_RDWR) for table in disk.glob("state/*.sst")]

    def flip() -> None:
        for table in tables:
            middle = os.fstat(table).st_size // 2
            os.pwrite(table, bytes(byte ^ 1 for byte in os.pread(table, 1, middle)), middle)
    flip()
    return Undo(flip, is_latent=True)


SLIPS = (nothing, missing_volume, missing_volume, foreign_volume, changed_flag, respelled_path,
         loose_cable)
