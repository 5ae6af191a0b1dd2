#!/usr/bin/python3
"""Runs Kubernetes on Rasputin and on etcd at the same time, under the same changes and faults.

Each store has three nodes with TLS. The faults are kills of each node, a partial partition, a
rolling upgrade, a full quota and a restore. After each of them, the store must hold all that was
acknowledged, a watch must have shown it, and the controllers must have acted. The restore goes back
to what was acknowledged at the time of its backup.

The exit code is 77 without the downloads, or without the right to make network namespaces.
"""

import argparse
import contextlib
import multiprocessing
import multiprocessing.connection
import multiprocessing.synchronize
import pathlib
import pickle
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path += [str(ROOT), str(ROOT / "tests/bench")]
import builds
import stores
import table
from stack import PHASES, Stack
from tests.etcd import score
from tests.harness import control_plane, programs
from tests.system.partition import network

STORES = {"etcd": stores.Etcd, "Rasputin": stores.Rasputin}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=50_000)
    parser.add_argument("--minutes", type=float, default=20, help="the least time of all phases")
    parser.add_argument("--rate", type=float, default=40, help="changes a second for each store")
    parser.add_argument("--next-programs", metavar="DIR", default=programs.bin_folder(),
                        help="the programs after the upgrade; by default the same ones")
    parser.add_argument("--only", choices=STORES, help="runs one store, without a comparison")
    return parser.parse_args()


def find_tools(next_programs: programs.Path) -> stores.Tools:
    folder = ROOT / "tests/etcd"
    packages = ("./etcdctl", "go.etcd.io/etcd/etcdutl/v3")
    if not shutil.which("go") or subprocess.run(["go", "list", "-deps", *packages], cwd=folder,
                                                stdout=subprocess.DEVNULL, check=False).returncode:
        raise unittest.SkipTest("Go or its modules cannot be had: run third_party/install.sh go")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", "bin/", *packages], cwd=folder,
                   check=True)
    return stores.Tools(builds.etcd(), folder / "bin/etcdctl", folder / "bin/etcdutl",
                        control_plane.install(), programs.Programs.of(next_programs))


def run_stack(name: str, options: argparse.Namespace, tools: stores.Tools, folder: pathlib.Path,
              barrier: multiprocessing.synchronize.Barrier) -> None:
    """Runs in a process of its own, and saves the figures after each phase."""
    def meet() -> None:
        with contextlib.suppress(threading.BrokenBarrierError):
            barrier.wait(900)

    # A short run compacts more often than Kubernetes' 5 minutes, so that it meets compactions.
    interval = min(300, max(10, int(15 * options.minutes)))
    # The quota has room for the objects, and for the history of two such intervals.
    quota_bytes = (16 << 20) + 3072 * int(options.objects + 2 * interval * options.rate)
    network.isolate()
    store = STORES[name](tools, folder, quota_bytes)
    with store.nodes, control_plane.ControlPlane(
            tools.kubernetes, folder, store.urls, etcd_certs=store.client_certs,
            flags=[f"--etcd-compaction-interval={interval}s"]) as plane:
        stack = Stack(name, store, plane, options.rate, meet)
        results = {"load": stack.load(options.objects)}
        for phase, share in PHASES.items():
            (folder / "figures").write_bytes(pickle.dumps(results))
            results[phase] = stack.run(phase, 60 * options.minutes * share)
        (folder / "figures").write_bytes(pickle.dumps(results))
        stack.stop()


def run_stacks(options: argparse.Namespace, tools: stores.Tools,
               folder: pathlib.Path) -> dict[str, table.Results]:
    names = [options.only] if options.only else list(STORES)
    barrier = multiprocessing.Barrier(len(names))
    processes = []
    for name in names:
        (folder / name).mkdir()
        (folder / name / "figures").write_bytes(pickle.dumps({}))
        processes.append(multiprocessing.Process(
            target=run_stack, args=(name, options, tools, folder / name, barrier), daemon=True))
        processes[-1].start()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    multiprocessing.connection.wait([process.sentinel for process in processes])
    barrier.abort()  # If one stack has failed, the other goes on alone.
    for process in processes:
        process.join()
    return {name: pickle.loads((folder / name / "figures").read_bytes()) for name in names}


def main() -> int:
    options = parse_options()
    try:
        tools = find_tools(options.next_programs)
        network.isolate()
    except (unittest.SkipTest, network.NoRight, builds.Failure) as error:
        print(f"SKIPPED: {error}")
        return 77
    same = tools.next_programs == programs.Programs.of(programs.bin_folder())
    print("The upgrade is a graceful rolling restart: of etcd onto the same program, and of "
          f"Rasputin onto {'the same programs' if same else options.next_programs}.", flush=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="rasputin-kubernetes-"))
    try:
        sides = run_stacks(options, tools, folder)
    finally:
        for data in (*folder.glob("*/n[0-9]"), *folder.glob("*/backup")):
            shutil.rmtree(data, ignore_errors=True) if data.is_dir() else data.unlink()
    table.show(sides)
    outcomes = {name: table.outcomes(results) for name, results in sides.items()}
    failed = [(name, case) for name, cases in outcomes.items()
              for case, outcome in cases.items() if outcome is score.Outcome.FAILED]
    for name, case in failed:
        print(f"{name} fails {case}")
    # Rasputin must also pass the cases that etcd fails.
    passed = all(name != (options.only or "Rasputin") for name, _ in failed)
    if not options.only:
        passed &= score.report("kube-apiserver", control_plane.VERSION, *outcomes.values())
    if failed:
        print(f"The logs are in {folder}.")
    else:
        shutil.rmtree(folder)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
