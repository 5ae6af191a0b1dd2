#!/usr/bin/python3 -B
"""Lets a real Prometheus watch etcd and Rasputin through the same faults, with the same alerts.

It also compares the metrics, hashes and leaders with what the clients see. Rasputin must pass
every case. The exit code is 77 without Prometheus, or if etcd cannot be built. It takes about two
minutes.
"""

import argparse
import concurrent.futures
import functools
import os
import pathlib
import shutil
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT), str(ROOT / "tests/bench")]
os.chdir(ROOT)  # The harness of Prometheus reads deploy/monitoring.
import builds
from tests.etcd import score
from tests.etcd.alerts import cases, rules
from tests.etcd.reports import stores
from tests.system.monitoring.prometheus import Prometheus

QUOTA_BYTES = 32 << 20


def judge(name, new_store):
    outcomes = {}
    with tempfile.TemporaryDirectory() as folder, new_store(pathlib.Path(folder, name), 3) as store:
        store.found()
        store.await_service()
        if isinstance(store, stores.Rasputin):
            store.check("collection", "update", stores.KEYSPACE, "--quota-bytes", QUOTA_BYTES)
        targets = [cases.address(store, node) for node in range(store.count)]
        with Prometheus(folder, targets, rules=rules.as_rules()) as prometheus:
            for case in cases.CASES:
                with store.cleanups:
                    store.await_service()
                    try:
                        print(f"  {name}, {case.__name__}: {case(store, prometheus)}", flush=True)
                        outcomes[case.__name__] = score.Outcome.PASSED
                    except Exception as error:
                        print(f"  {name} fails {case.__name__}: {error!r:.1500}", flush=True)
                        outcomes[case.__name__] = score.Outcome.FAILED
    return outcomes


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    if not shutil.which("prometheus"):
        print("SKIPPED: there is no prometheus on the PATH")
        return 77
    try:
        etcd = functools.partial(stores.Etcd, builds.etcd())
    except builds.Failure as error:
        print(f"SKIPPED: {error}")
        return 77
    # Only with the second does etcd measure how long its calls take.
    os.environ.update(ETCD_QUOTA_BACKEND_BYTES=str(QUOTA_BYTES), ETCD_METRICS="extensive")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        theirs, ours = threads.map(judge, ("etcd", "Rasputin"), (etcd, stores.Rasputin))
    return 0 if score.report("alerts", builds.ETCD_VERSION, theirs, ours) else 1


if __name__ == "__main__":
    sys.exit(main())
