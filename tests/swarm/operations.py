"""What operators do during the load.

An operation gives up when a command fails, as commands may under faults. It insists only on undoing
what it has begun. A trial never has two operations of one kind at once.
"""

import contextlib
import json
import pathlib
import shutil
import tempfile
import time
from typing import Iterator

from tests.harness.outcomes import Failed, expect
from tests.harness.programs import TODAY, Programs, released
from tests.swarm import faults, judges
from tests.swarm.backups import Excused, FollowedBackup
from tests.swarm.clients import Client
from tests.swarm.cluster import ABSENT
from tests.swarm.load import Load
from tests.swarm.machines import wipe
from tests.swarm.options import TYPES, draw_options, flags_of
from tests.swarm.plan import STORES_MAX, Shape
from tests.swarm.record import META, PULSE
from tests.swarm.scene import Kind, Scene, by_name


@contextlib.contextmanager
def _undoing(scene: Scene, command: str, *words: object) -> Iterator[None]:
    try:
        yield
    finally:
        with scene.cluster.record.judging(scene.name):
            scene.cluster.insist(command, *words, unless=ABSENT)


@contextlib.contextmanager
def _collection(scene: Scene, kind: str) -> Iterator[str]:
    """Yields the flag that names a new collection, and drops it afterwards."""
    cluster = scene.cluster
    options = draw_options(scene.dice, cluster.shape, kind, True, ("slot",))
    with _undoing(scene, "collection drop", scene.name, "--yes"):
        cluster.ask("collection create", scene.name, *flags_of(options), seconds=20)
        for one in cluster.list_ranges():
            if one.collection == scene.name:
                for text in judges.misplaced(one, options, cluster.shape, cluster.nodes_of):
                    cluster.record.find("placement", f"the new {text}")
        yield f"--collection={scene.name}"
        time.sleep(scene.event.seconds)


def create(scene: Scene) -> None:
    with _collection(scene, scene.dice.choice(TYPES)):
        scene.cluster.ask("collection describe", scene.name)


def use_keys(scene: Scene) -> None:
    ask = scene.cluster.ask
    with _collection(scene, "kv") as place:
        lease = scene.cluster.read("client-lease grant", "30s")["lease_id"]
        ask("kv set", "leased", "1", "--lease", lease, place)
        ask("client-lease keep-alive", lease, "--once")
        ask("kv cas", "key", "1", "--absent", place)
        ask("txn", place, data=b"if key value 1\nset key 2\n")
        expect(ask("kv get", "key", place, codes=(0, 1)) == b"2\n", "a transaction is lost")
        ask("client-lease revoke", lease)
        expect(not ask("kv get", "leased", place, codes=(0, 1)), "a key has outlived its lease")
        ask("lock", "lock", place, "--", "true")
        ask("elect", "office", "name", place, "--", "true")
        if "kv add" in scene.cluster.commands:
            expect(ask("kv add", "key", -5, place) == b"-3\n", "an add has a wrong sum")


def use_log(scene: Scene) -> None:
    ask = scene.cluster.ask
    with _collection(scene, "log") as place:
        ask("log append", "s", "--partition=0", "--durability=quorum", place, data=b"a\nb\nc\n")
        ask("log set-position", "s", 2, "--group=g", place)
        ask("log trim", "s", "--before=1", place)
        got = ask("log read", "s", "--group=g", "--at-most-once", place)
        expect(got == b"c\n", f"the group has read {got!r}")


def use_objects(scene: Scene) -> None:
    ask, data = scene.cluster.ask, scene.dice.randbytes(3 << 20)
    with _collection(scene, "object") as place:
        ask("object put", "name", "-", place, data=data)
        expect(ask("object get", "name", "-", place, codes=(0, 1)) == data, "an object differs")
        ask("object rm", "name", place)


def use_metrics(scene: Scene) -> None:
    with _collection(scene, "timeseries") as place:
        scene.cluster.ask("metrics record", "metric", 1, "--durability=quorum", place)
        scene.cluster.ask("metrics delete", "metric", "--yes", place)


def copy_keyspace(scene: Scene) -> None:
    """Imports an idle keyspace over etcd's API: a restored copy of the load's, or an empty one."""
    cluster, copy, slot = scene.cluster, f"{scene.name}-copy", 15
    sources = [load for load in scene.loads if load.type == "etcd"]
    root = cluster.certs / "root"
    tls = [f"--cacert={root}/ca.crt", f"--cert={root}/tls.crt", f"--key={root}/tls.key"]
    url = (f"http{'s' * cluster.shape.tls}://{cluster.host(scene.node)}:"
           f"{cluster.etcd_port(scene.node) + slot}")
    with _restored(scene, sources[0]) if sources else _collection(scene, "etcd"):
        cluster.ask("collection update", scene.name, f"--slot={slot}")
        time.sleep(scene.event.seconds)
        with _undoing(scene, "collection drop", copy, "--yes"):
            cluster.ask("collection create", copy, "--type=etcd")
            cluster.ask("etcd import", copy, "--without-users", "--from", url,
                        *tls * cluster.shape.tls)
            cluster.ask("etcd export", copy, pathlib.Path(cluster.folder, copy))
            cluster.ask("etcd delete", copy, "key/", "--yes")


@contextlib.contextmanager
def _copy_from(scene: Scene, load: Load, *backup: str) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for suffix in load.suffixes:
            stack.enter_context(_undoing(scene, "collection drop", scene.name + suffix, "--yes"))
            scene.cluster.ask("restore", *backup, "--collection", load.collection + suffix,
                              "--into", scene.name + suffix, "--with-retention", seconds=30)
        yield


@contextlib.contextmanager
def _restored(scene: Scene, load: Load) -> Iterator[None]:
    cluster = scene.cluster
    with tempfile.TemporaryDirectory(dir=cluster.folder) as folder:
        cluster.ask("backup", folder, *(f"--collection={one}" for one in load.all_collections),
                    seconds=30)
        with cluster.record.judging(scene.name, failed="data"):
            cluster.ask("verify-backup", folder, seconds=120)
        with _copy_from(scene, load, folder):
            yield


def _load_to_restore(scene: Scene) -> Load:
    """Prefers a load whose collections must agree with each other."""
    return scene.dice.choices(scene.loads, [len(one.suffixes) ** 3 for one in scene.loads])[0]


def _check_copy(scene: Scene, load: Load) -> None:
    with contextlib.closing(Client(scene.cluster, "cpp", scene.name, True)) as client:
        load.check_copy(client)
    scene.cluster.record.say(f"the restored copy of {load.collection} is sound")


def back_up(scene: Scene) -> None:
    with _restored(scene, load := _load_to_restore(scene)):
        _check_copy(scene, load)


def follow(scene: Scene) -> None:
    """The backup must outlast all faults. backups.py has the bits of `level`."""
    with scene.cluster.record.judging(scene.name), contextlib.ExitStack() as stack:
        backup = FollowedBackup(scene, stack)
        try:
            backup.run()
        except Excused as cause:
            scene.cluster.record.say(str(cause))
            return
        at, load = backup.check(), _load_to_restore(scene)
        with contextlib.suppress(Failed), _copy_from(scene, load, *backup.words, f"--at={at}"):
            _check_copy(scene, load)


def hold_history(scene: Scene) -> None:
    load = scene.dice.choice([one for one in scene.loads if one.type == "kv"])
    scene.cluster.ask("snapshot", f"--hold={scene.event.seconds}s", "--collection", load.collection)
    scene.cluster.ask("subscribe", "--limit=1", "--keys-only", "--collection", load.collection)
    if "collection holds" in scene.cluster.commands and scene.dice.random() < 0.5:
        scene.cluster.ask("collection holds", load.collection)
        scene.cluster.may_lack_history = True
        scene.cluster.ask("collection end-holds", load.collection, "--yes")


def update(scene: Scene) -> None:
    cluster, load = scene.cluster, scene.dice.choice(scene.loads)
    # These may need allow_deletion, which the last release does not know.
    deleting = () if cluster.is_upgraded else ("history", "retention", "retention-bytes")
    options = draw_options(scene.dice, cluster.shape, load.type, False,
                           load.shunned_options + deleting)
    load.options.update(options)
    with cluster.record.judging(scene.name):
        cluster.insist("collection update", load.collection, "--yes", *flags_of(options))


def lower_quota(scene: Scene) -> None:
    name = scene.dice.choice(scene.loads[1:] or scene.loads).collection
    with (scene.cluster.harming(scene.event.number, services=[name]),
          _undoing(scene, "collection update", name, "--quota-bytes=0")):
        scene.cluster.ask("collection update", name, "--quota-bytes=1")
        scene.linger()


def split(scene: Scene) -> None:
    """Splits a collection `level` times."""
    load = scene.dice.choice([one for one in scene.loads if one.type in ("kv", "object")])
    for key in scene.dice.sample(range(1000), scene.event.level):
        scene.cluster.ask("range split", f"{key:04}", "--collection", load.collection)


def merge(scene: Scene) -> None:
    ranges = scene.cluster.list_ranges()
    pairs = [(left.id, right.id) for left, right in zip(ranges, ranges[1:])
             if (left.collection, left.voters) == (right.collection, right.voters)]
    for pair in scene.dice.sample(pairs, min(4, len(pairs))):
        with contextlib.suppress(Failed):
            scene.cluster.ask("range merge", *pair)


def transfer(scene: Scene) -> None:
    for one in scene.dice.choices(scene.cluster.list_ranges(), k=4):
        scene.cluster.ask("lease transfer", one.id, scene.dice.choice(one.voters))


def move(scene: Scene) -> None:
    cluster = scene.cluster
    with cluster.redundancy:
        one = scene.dice.choice([one for one in cluster.list_ranges()
                                 if one.collection in (META, *cluster.options)])
        if others := [store for store in cluster.list_stores() if store not in one.roles]:
            change = scene.dice.choice((["add"], ["replace", str(scene.dice.choice(one.voters))]))
            cluster.ask("range replicas", one.id, *change, scene.dice.choice(others), seconds=20)


def verify(scene: Scene) -> None:
    if "range verify" in scene.cluster.commands:
        scene.cluster.ask("range verify")


def drain(scene: Scene) -> None:
    name = scene.cluster.name_of(scene.node)
    with (scene.cluster.harming(scene.event.number, scene.nodes),
          _undoing(scene, "store undrain", name)):
        scene.cluster.ask("store drain", name, "--wait")
        scene.linger()


def pause_plan(scene: Scene) -> None:
    with _undoing(scene, "plan", "resume"):
        scene.cluster.ask("plan", "pause")
        scene.linger()


def change_setting(scene: Scene) -> None:
    with _undoing(scene, "cluster settings", "autopilot", "--reset"):
        scene.cluster.ask("cluster settings", "autopilot", "false")
        scene.linger()


def add_and_remove(scene: Scene) -> None:
    cluster, spare = scene.cluster, scene.cluster.spare
    with cluster.redundancy, cluster.record.judging(scene.name):
        former = dict(enumerate(cluster.stores_of(spare), 1))
        cluster.release([spare])
        cluster.await_new_stores(spare, former)
        time.sleep(2 * scene.event.seconds)
        cluster.excuses[spare].add("removed")
        stores = set(cluster.stores_of(spare))
        # A node that is gone has no name, so a repetition looks first.
        cluster.persist(lambda: stores.isdisjoint(cluster.list_stores()) or cluster.ask(
            "store decommission", cluster.name_of(spare), "--wait", seconds=30))
        expect(stores.isdisjoint(cluster.persist(cluster.list_stores)),
               "a store of the decommissioned node is still listed")
        cluster.hold_down([spare])
        wipe(*cluster.disks(spare))


def withdraw(scene: Scene) -> None:
    """Forces the failover from a node that some fault has killed, which stays down meanwhile."""
    cluster = scene.cluster
    for _ in range(scene.event.seconds):
        if dead := sorted(set(cluster.seeds) - set(cluster.running()))[:1]:
            store = cluster.store_of(dead[0])
            with cluster.down(dead):
                cluster.ask("store withdraw", store, f"--i-proved-that-this-store-is-dead={store}")
            return
        time.sleep(1)


def _restart_with(scene: Scene, node: int, programs: Programs) -> None:
    scene.cluster.programs_of[node] = programs
    with scene.cluster.harming(scene.event.number, [node]):
        faults.stop_nodes(scene.cluster, [node], 0)
        scene.cluster.linger(3)


def gain_store(scene: Scene) -> None:
    cluster = scene.cluster
    with cluster.redundancy, cluster.record.judging(scene.name):
        for node in [one for one in scene.nodes if cluster.store_counts[one] < STORES_MAX][:1]:
            number = cluster.store_counts[node] + 1
            former = cluster.store_of(node, number)
            cluster.store_counts[node] = number
            _restart_with(scene, node, TODAY)
            cluster.await_new_stores(node, {number: former})


def give_up_store(scene: Scene) -> None:
    """In the end the store is off the list, and its process and its files are gone."""
    cluster = scene.cluster
    with cluster.redundancy, cluster.record.judging(scene.name):
        for node in [one for one in scene.nodes if cluster.store_counts[one] > 1][:1]:
            number = cluster.store_counts[node]
            store = cluster.store_of(node, number)
            cluster.store_counts[node] = number - 1
            _restart_with(scene, node, TODAY)
            cluster.await_none(lambda: (
                f"store {store}, which node {node} has given up, still has its {what}"
                for what, is_there in (
                    ("place on the list", store in cluster.list_stores()),
                    ("process", f"rasputind-{number}" in cluster.processes(node).values()),
                    ("files", any(cluster.store_dir(node, number).glob("*/*")))) if is_there))


def upgrade(scene: Scene) -> None:
    """Replaces one node after the other, goes back with one, and with `level` finishes."""
    cluster = scene.cluster
    old = [node for node in cluster.seeds if cluster.programs_of[node] != TODAY]
    for node in scene.dice.sample(old, len(old) if scene.event.level else (len(old) + 1) // 2):
        _restart_with(scene, node, TODAY)
    if scene.event.level:
        cluster.ask("cluster upgrade", "--finish")
        cluster.is_upgraded = True
    elif old:
        _restart_with(scene, scene.node, released())


def hold_upgrade(scene: Scene) -> None:
    with _undoing(scene, "cluster upgrade", "--release"):
        scene.cluster.ask("cluster upgrade", "--hold")
        scene.cluster.ask("cluster init")


def change_rights(scene: Scene) -> None:
    """A token works from its confirmed creation to its confirmed revocation."""
    ask, name = scene.cluster.ask, scene.name
    token = pathlib.Path(scene.cluster.folder, name)
    ask("role create", name, "--allow=inspect")
    ask("role update", name, f"--allow=read:{PULSE}")
    ask("user create", name)
    ask("user limit", name, "--operations=100")
    ask("user update", name, "--role", name)
    made = json.loads(ask("token create", name, "--out", token, "--wait", "--output=json"))
    ask("kv get", "none", "--token-file", token, codes=(1,))
    ask("token revoke", made["id"], "--wait")
    expect(not ask("whoami", "--token-file", token, codes=(0, 4)), "a revoked token works")
    folder = token.with_name(name + "-credential")
    ask("credential create", name, "--out", folder)
    ask("kv get", "none", "--token-file", folder / "token", codes=(1,))
    ask("certs user", name, "--dir", scene.cluster.certs)
    ask("certs refuse", scene.cluster.certs / name)
    ask("user delete", name)
    ask("role delete", name)
    shutil.rmtree(scene.cluster.certs / name)


def renew_certificate(scene: Scene) -> None:
    scene.cluster.ask("certs node", f"node{scene.node}", "--renew", "--dir", scene.cluster.certs)


def bench(scene: Scene) -> None:
    """Sends a burst over `level` connections to each node."""
    with _collection(scene, "kv") as place:
        scene.cluster.ask("bench", place, "--operations=set,cas,txn", "--request-ids", "--warmup=0",
                          "--seconds=0.3", "--keys=2000", "--outstanding=1000",
                          f"--connections={scene.event.level}", "--allow-errors")


def look(scene: Scene) -> None:
    scene.cluster.ask("cluster status")
    scene.cluster.ask("top")
    scene.cluster.ask("plan")
    scene.cluster.ask("collection ls")
    scene.cluster.ask("client-lease ls")
    scene.cluster.ask("store audit")
    scene.cluster.ask("explain", "0500")
    scene.cluster.ask("range describe", scene.dice.choice(scene.cluster.ranges).id)


def _has_tls(shape: Shape) -> bool:
    return shape.tls


_NOBODY = ("",)
OPERATIONS = by_name(
    *(Kind(play, targets=_NOBODY) for play in (
        create, use_keys, use_log, use_objects, use_metrics, copy_keyspace, back_up, hold_history,
        update, merge, transfer, verify, pause_plan, hold_upgrade, look)),
    Kind(split, targets=_NOBODY, levels=(1, 3, 12)),
    Kind(follow, lambda shape: not shape.has_small_disks, _NOBODY,
         tuple(range(16)), is_lasting=True),
    Kind(change_setting, targets=_NOBODY),
    Kind(bench, targets=_NOBODY, levels=(1, 100)),
    Kind(lower_quota, targets=_NOBODY, is_lasting=True),
    Kind(withdraw, lambda shape: shape.nodes >= 3, _NOBODY, is_lasting=True),
    Kind(move, lambda shape: shape.nodes > min(shape.replicas), _NOBODY),
    Kind(drain, lambda shape: shape.nodes > 1),
    Kind(add_and_remove, lambda shape: shape.nodes >= 3, _NOBODY),
    Kind(upgrade, lambda shape: shape.mixed, levels=(0, 0, 1)),
    Kind(change_rights, _has_tls, _NOBODY),
    Kind(renew_certificate, _has_tls),
    Kind(gain_store, lambda shape: bool(shape.stores), ("all",)),
    Kind(give_up_store, lambda shape: bool(shape.stores) and not shape.has_small_disks, ("all",)),
)
