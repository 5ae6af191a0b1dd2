"""The careless operator: each seed is one shift on a new cluster. See ../README.md.

Exit code: 0 nothing was found; 1 something was; 77 there is no right to make a network namespace.
"""

import argparse
import contextlib
import multiprocessing
import pathlib
import random
import shutil
import sys
import tempfile
from functools import partial
from typing import Callable

from tests.harness import network
from tests.harness.outcomes import Failed, expect
from tests.swarm.careless import backup_chores, loss_chores
from tests.swarm.careless.chores import Operator
from tests.swarm.careless.ledger import KEYS, Ledger
from tests.swarm.careless.site import Site, copy
from tests.swarm.record import Record

_CHORES = 3
_HEALING_SECONDS = 90


def _count_voters(site: Site) -> set[int]:
    return {sum(replica["role"] != "learner" for replica in one["replicas"])
            for one in site.read("range", "ls")}


def _found(site: Site, name: str, rounds: int) -> Ledger:
    """Makes and fills a cluster, stops it, and keeps a copy of its disks under the name."""
    ledger = Ledger(site, name)
    for node in site.members:
        site.boot(node)
    site.wait(60, lambda: site.cli("cluster", "init", endpoints=site.endpoint(0)).returncode == 0)
    _await_health(site)
    if ledger.for_all(ledger.write, KEYS * rounds, 30):
        raise Failed("a new cluster takes no writes")
    pathlib.Path(site.folder, name).mkdir()
    for node in site.members:
        site.halt(node)
        copy(site.storage(node), pathlib.Path(site.folder, name))
    return ledger


def _follow_advice(site: Site) -> bool:
    """Does what `doctor` and the nodes advise. Returns whether all is well."""
    problems = set(site.problems())
    if "placement-paused" in problems:
        site.type("plan", "resume")
    if problems == {"store-quarantined"}:
        for folder in pathlib.Path(site.folder).glob("n*/quarantined-*"):
            shutil.rmtree(folder)
    for node in site.members:
        if b"off the list of stores" in site.http(node, "readyz")[1]:
            _rejoin(site, node)
    with contextlib.suppress(Failed):
        for store in site.read("store", "ls") if "store-silent" in problems else ():
            if not store["reachable"] and not site.type("store", "forget", store["store_id"]):
                site.type("store", "decommission", store["store_id"])
    if problems:
        site.record.say(f"doctor: {sorted(problems)}")
        site.wait(1)
    return not problems and all(map(site.is_ready, site.members))


def _rejoin(site: Site, node: int) -> None:
    listed = [f"store {one['store_id']} " for one in site.read("store", "ls")]
    site.halt(node)
    for disk in site.disks(node):
        owner = disk / "state/OWNER"
        if not (owner.exists() and owner.read_text().startswith(tuple(listed))):
            site.shelve(disk)
    site.own_flags[node] += ["--join-as-new-store",
                             "--seed-peers=" + ",".join(map(site.peer_endpoint, site.members))]
    site.boot(node)
    site.wait(10, partial(site.is_ready, node))


def _await_health(site: Site) -> None:
    site.wait(15, lambda: all(map(site.is_ready, site.members)))
    if not site.wait(_HEALING_SECONDS, partial(_follow_advice, site)):
        raise Failed(f"doctor says {site.problems()}, and the nodes say "
                     f"{[site.http(node, 'readyz')[1] for node in site.members]}")


def _undo(site: Site, operator: Operator) -> None:
    site.record.say("he undoes what he can")
    touched = sorted({node for node, _ in operator.undos})
    for node in touched:
        site.halt(node)
    while operator.undos:
        operator.undos.pop()[1].run()
    for node in site.members:
        if any((disk / "DAMAGED").exists() for disk in site.disks(node)):
            site.halt(node)
            site.offline(node, "verify", "--clear")
    for node in site.members:
        site.boot(node)


def _work(site: Site) -> None:
    record = site.record
    record.say(f"{len(site.members)} nodes, {len(site.seeds)} seeds, {len(site.disks(0))} disks")
    _found(site, "staging", site.dice.choice((1, 3)))
    for disk in (disk for node in site.members for disk in site.disks(node)):
        shutil.rmtree(disk)
    ledger = _found(site, "early", 1)
    operator = Operator(site, ledger)
    _undo(site, operator)
    _await_health(site)
    for _ in range(_CHORES):
        chore = site.dice.choice(operator.list_chores())
        record.say(f"BEGIN {chore.__name__}")
        with ledger.working(), record.judging(chore.__name__, wrong="command", failed="healing"):
            with contextlib.suppress(Failed):
                chore()
                if chore != operator.recover:
                    expect(min(_count_voters(site)) >= min(len(site.members), 3),
                           "a range has given up replicas that nobody has named")
        _undo(site, operator)
        with record.judging(f"after {chore.__name__}", failed="healing"):
            _await_health(site)
        if left := ledger.for_all(ledger.read, KEYS, 15):
            record.find("data", f"after {chore.__name__}, {left[0]} cannot be read")
        if record.findings:
            return
        ledger.for_all(ledger.write, ledger.list_excused(), 15)


def play(parent: pathlib.Path, work: Callable[[Site], None], seed: int) -> tuple[str, bool, float]:
    """Returns the report, whether it has findings, and the seconds. A process can do that once."""
    network.require_own_network()
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{seed}-", dir=parent)).absolute()
    with open(folder / "journal", "w", buffering=1, encoding="utf-8") as journal:
        record = Record(journal)
        with record.judging("the shift"), Site(folder, record, random.Random(seed)) as site:
            work(site)
    lines = [f"seed {seed}: {len(record.findings)} findings in {record.now():.0f} s",
             *(f"  {one.judge.upper()}: {one.text}" for one in record.findings[:5])]
    if record.findings:
        lines.append(f"The journal and the nodes' logs are in {folder}.")
    else:
        shutil.rmtree(folder, ignore_errors=True)
    return "\n".join(lines), bool(record.findings), record.now()


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/swarm/run.sh --careless", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="how many; each takes 3 minutes")
    parser.add_argument("--jobs", type=int, default=1, help="how many run side by side")
    parser.add_argument("--backups", dest="work", action="store_const", const=backup_chores.work,
                        default=_work, help="he works with backups, not stores")
    parser.add_argument("--losses", dest="work", action="store_const", const=loss_chores.work,
                        help="he loses ranges, and swaps collections")
    parser.add_argument("--folder", type=pathlib.Path, default="_rasputin_long/careless")
    options = parser.parse_args()
    if not network.enter_own_network():
        print("SKIPPED: there is no right to make a network namespace")
        return 77
    options.folder.mkdir(parents=True, exist_ok=True)
    failed, seconds = 0, 0.0
    with multiprocessing.get_context("spawn").Pool(options.jobs, maxtasksperchild=1) as pool:
        for report, has_findings, taken in pool.imap_unordered(
                partial(play, options.folder, options.work),
                range(options.seed, options.seed + options.seeds)):
            print(report, flush=True)
            failed, seconds = failed + has_findings, seconds + taken
    print(f"careless: {options.seeds} seeds, {failed} failed, {seconds / 60:.0f} minutes")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
