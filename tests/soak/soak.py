"""Looks for leaks: three secured nodes carry a steady load on bounded data, with a fault a minute.

The loads use every type of collection, and check their answers. A followed backup runs throughout,
and is restored and compared at the end. SIGINT or SIGTERM ends the run early, with a verdict.
judge.py states the rule for growth. The folder gets samples.jsonl, failures.log and soak.svg.

Exit code: 0 all is right and level; 1 it is not; 3 the run was right but too short to judge
growth; 77 there is no right to make network namespaces. The programs come from $RASPUTIN_BIN.
"""

import argparse
import contextlib
import functools
import pathlib
import shutil
import signal
import sys
import threading
import time
import traceback
from typing import Callable, Iterator, Sequence, TypeVar

from tests.harness.network import LOOPBACK
from tests.harness.outcomes import Failed, Wrong, expect
from tests.harness.programs import TODAY, Programs
from tests.soak import collection_loads, judge, key_loads, plot, samples
from tests.soak.cluster import FAILURES, PATIENCE_SECONDS, Backup, Cluster
from tests.soak.faults import Faults
from tests.soak.load import Load
from tests.soak.samples import Journal
from tests.system.partition import network

_LOADS = (key_loads.Keys, key_loads.Expiry, key_loads.Async, key_loads.Bank, key_loads.Subscriber,
          key_loads.Leases, key_loads.Locks, key_loads.Locks, key_loads.Ranges,
          key_loads.Collections, key_loads.Connections, collection_loads.Log,
          collection_loads.Group, collection_loads.Objects, collection_loads.Series,
          collection_loads.Otlp, collection_loads.Etcd, collection_loads.Watch)
_SAMPLE_SECONDS = 10
_BACKUPS = 6  # Each third of a run then has two whole ones.
_SKIPPED = 77
_Result = TypeVar("_Result")


def _insist(call: Callable[[], _Result]) -> _Result:
    end = time.monotonic() + 120
    while time.monotonic() < end:
        with contextlib.suppress(*FAILURES):
            return call()
        time.sleep(1)
    return call()


@contextlib.contextmanager
def _noting(journal: Journal, what: str) -> Iterator[None]:
    """Lets the run go on after any error, which the verdict then names."""
    try:
        yield
    except (Wrong, AssertionError, *FAILURES) as error:
        journal.write(wrong=f"{what}: {error}")
    except Exception:
        journal.write(died=f"{what}: {traceback.format_exc()}")


def _keep_sampling(journal: Journal, cluster: Cluster, backup: Backup,
                   stop: threading.Event) -> None:
    with _noting(journal, "the sampler"):
        while not stop.wait(_SAMPLE_SECONDS - journal.seconds() % _SAMPLE_SECONDS):
            samples.sample(journal, cluster, backup)


def _revive(journal: Journal, cluster: Cluster, backup: Backup, faults: Faults) -> None:
    """Notes and starts again what has ended by itself."""
    for node in cluster.seeds:
        if node not in cluster.running() or cluster.ended(node) is not None:
            journal.write(wrong=f"node {node} has ended: {cluster.said(node)[-1500:]}")
            with _noting(journal, f"the start of node {node}"):
                faults.revive(node)
    if backup.process.poll() is not None:
        with _noting(journal, "the backup"):
            backup.expect_alive()
        with _noting(journal, "a new backup"):
            backup.renew()


def _disturb(options: argparse.Namespace, journal: Journal, cluster: Cluster, backup: Backup,
             stop: threading.Event) -> None:
    """Makes faults and renews the backup until the time is over."""
    faults = Faults(cluster, backup, options.seed, min(10, options.fault_seconds / 2))
    seconds, pace, backups = 60 * options.minutes, options.fault_seconds, 1
    for fault, node in faults.draw():
        stop.wait(min(pace - journal.seconds() % pace, seconds - journal.seconds()))
        _revive(journal, cluster, backup, faults)
        if stop.is_set() or journal.seconds() >= seconds:
            return
        if journal.seconds() >= backups * seconds / _BACKUPS:
            backups += 1
            with _noting(journal, "the renewal of the backup"):
                backup.renew()
        with _noting(journal, f"{fault.__name__} {node}"):
            try:
                journal.write(fault=f"{fault.__name__} {node}")
                fault(node)
            except Failed as error:
                journal.count_failure("faults", error)


def _compare(journal: Journal, loads: Sequence[Load], cluster: Cluster, backup: Backup) -> None:
    """Audits the cluster, and then a new node into which the backup is restored."""
    contents = {}
    for load in loads:
        with _noting(journal, f"the audit of {load.name}"):
            if (content := _insist(functools.partial(load.audit, cluster))) is not None:
                contents[load] = content
    folder = pathlib.Path(cluster.folder).with_name("restored")
    with _noting(journal, "the restore"), Cluster(folder, cluster.programs, [LOOPBACK],
                                                  [[]]) as restored:
        backup.close()
        restored.open()
        restored.ask("restore", backup.folder, seconds=PATIENCE_SECONDS)
        for load, content in contents.items():
            with _noting(journal, f"the restored {load.name}"):
                expect(_insist(functools.partial(load.audit, restored)) == content, "it differs")
        journal.write(restored=[load.name for load in contents])


def _soak(options: argparse.Namespace, cluster: Cluster) -> None:
    cluster.open()
    loads = [kind(cluster, options.seed + number) for number, kind in enumerate(_LOADS)]
    for load in loads:
        if load.flags is not None:
            cluster.insist("collection", "create", load.collection, *load.flags.split())
        _insist(load.prepare)
    backup = Backup(cluster)
    journal = Journal(options.folder / "samples.jsonl")
    interrupted, stop = threading.Event(), threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: interrupted.set())
    # The readers go on to the end of the process, so that they catch up with the last writes.
    awaited = [threading.Thread(target=_keep_sampling, args=(journal, cluster, backup, stop),
                                name="sampler", daemon=True)]
    awaited[0].start()
    for load in loads:
        thread = threading.Thread(target=load.run, name=load.name, daemon=True, args=(
            journal, stop if load.period_seconds else threading.Event()))
        thread.start()
        if load.period_seconds:
            awaited.append(thread)
    _disturb(options, journal, cluster, backup, interrupted)
    stop.set()
    for thread in awaited:
        thread.join(120)
        if thread.is_alive():
            journal.write(died=f"{thread.name}: it hangs")
    _compare(journal, loads, cluster, backup)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/soak/run.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--folder", type=lambda text: pathlib.Path(text).absolute(),
                        default="_rasputin_long/soak",
                        help="needs about 4 GB; an earlier run in it moves to FOLDER.old")
    parser.add_argument("--seed", type=int, default=1, help="chooses the faults and the keys")
    parser.add_argument("--fault-seconds", type=float, default=60, help="from fault to fault")
    parser.add_argument("--judge", action="store_true",
                        help="only judges and plots the folder's samples, also during a run")
    options = parser.parse_args()
    if not options.judge:
        if (options.folder / "cluster/soak.token").exists():
            shutil.rmtree(f"{options.folder}.old", ignore_errors=True)
            options.folder.rename(f"{options.folder}.old")
        try:
            network.isolate()
        except network.NoRight as error:
            print(f"SKIPPED: {error}")
            return _SKIPPED
        links = network.Network(3)
        (options.folder / "bin").mkdir(parents=True)
        programs = Programs(*(shutil.copy(path, options.folder / "bin") for path in TODAY))
        with Cluster(options.folder / "cluster", programs, list(map(network.address, range(3))),
                     list(map(links.entry, range(3)))) as cluster:
            _soak(options, cluster)
    lines = judge.read(options.folder / "samples.jsonl")
    report, code = judge.judge(lines)
    print(report, flush=True)
    plot.plot(lines, options.folder / "soak.svg")
    return code


if __name__ == "__main__":
    sys.exit(main())
