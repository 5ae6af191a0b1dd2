#!/usr/bin/python3
"""Measures how soon clients stop suffering from a sick leader. It needs root, and four minutes.

    tests/bench/sick_leader.py --programs bazel-bin [FAULT...]

Each fault gets three new nodes, of which the first leads all ranges. Clients at the other two set
and get keys. A second is good if no call fails, and the 90th percentiles of both calls are within
twice those before the fault.
"""

import argparse
import contextlib
import json
import math
import os
import pathlib
import random
import signal
import subprocess
import tempfile
import threading
import time
from typing import Callable, NamedTuple

import builds
from results import table
from tests.harness import network
from tests.system.problems.stage import Stage

_SOUND_SECONDS = 5
_SICK_SECONDS = 30
_LOSSY_GROUP = 54321  # The first node runs in this group, by which its packets are known.


class Call(NamedTuple):
    kind: str
    began: float
    seconds: float  # It is infinite if the call has failed.


def _hang_tables(stage: Stage, _: threading.Event) -> None:
    stage.set_faults(0, tables_hang=True)
    stage.attempt("bench --operations set --request-ids --outstanding 64 --keys 20000 --warmup 0 "
                  "--seconds 0.1 --collection default", node=1)  # This fills the memtables.


def _fill_disk(stage: Stage, end: threading.Event) -> None:
    with open(stage.storage(0) / "filler", "ab", buffering=0) as filler:
        while not end.wait(1):
            room = os.statvfs(stage.storage(0))
            with contextlib.suppress(OSError):
                os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size,
                                   room.f_bavail * room.f_frsize)


def _lose_packets(_: Stage, end: threading.Event) -> None:
    subprocess.run(["nft", "-f", "-"], text=True, check=True, input=f"""table ip loss {{
        chain sent {{ type filter hook output priority 0; meta skgid {_LOSSY_GROUP} mark set 1; }}
        chain got {{ type filter hook input priority 0; mark 1 numgen random mod 10 0 drop; }}
    }}""")
    end.wait()
    subprocess.run(["nft", "delete table ip loss"], check=True)


def _pause(stage: Stage, end: threading.Event) -> None:
    while not end.wait(0.01):
        stage.process(0).send_signal(signal.SIGSTOP)
        time.sleep(0.09)
        stage.process(0).send_signal(signal.SIGCONT)


_FAULTS: dict[str, Callable[[Stage, threading.Event], None]] = {
    "flushes-hang": _hang_tables,
    "disk-full": _fill_disk,
    "syncs-400": lambda stage, _: stage.set_faults(0, sync_delay_ms=400),
    "syncs-1200": lambda stage, _: stage.set_faults(0, sync_delay_ms=1200),
    "loss": _lose_packets,
    "pauses": _pause,
}


def _client(endpoint: str, calls: list[Call], end: threading.Event) -> None:
    from tests.harness.callers import Caller  # It reads the protos below the working directory.
    client_id, sequence = random.getrandbits(62) + 1, 0
    with contextlib.closing(Caller(endpoint)) as caller:
        while not end.wait(random.expovariate(30)):
            sequence += 1
            request_id = {"client_id": client_id, "sequence": sequence, "acked_below": sequence,
                          "issued_at_ms": int(time.time() * 1000)}
            for kind, fields in (("Set", {"value": bytes(2048), "request_id": request_id}),
                                 ("Get", {})):
                began = time.monotonic()
                code = caller.call(f"KvService/{kind}", 10, key=b"%d" % client_id, **fields).code
                seconds = time.monotonic() - began if code == "OK" else math.inf
                calls.append(Call(kind, began, seconds))


def _p90s(calls: list[Call], start: float, seconds: float) -> list[float]:
    """Returns those of the sets and of the gets that began then. A failure makes them infinite."""
    times = [sorted(call.seconds for call in calls
                    if call.kind == kind and start <= call.began < start + seconds)
             for kind in ("Set", "Get")]
    return [one[len(one) * 9 // 10] if one and one[-1] < math.inf else math.inf for one in times]


def _measure(stage: Stage, fault: str) -> list[str]:
    stage.flags += ["--memtable-bytes=1048576"] if fault == "flushes-hang" else []
    for node in range(3):
        stage.restart(node, prefix=["setpriv", f"--regid={_LOSSY_GROUP + node}", "--keep-groups",
                                    "--pdeathsig=KILL"])
    stage.do("cluster init")
    stage.do("plan pause")
    for one in stage.do("range ls"):
        stage.do(f"lease transfer {one['range_id']} 1")
    calls: list[Call] = []
    end = threading.Event()
    threads = [threading.Thread(target=_client, args=(stage.endpoint(1 + number % 2), calls, end))
               for number in range(8)]
    threads.append(threading.Timer(2 + _SOUND_SECONDS, _FAULTS[fault], (stage, end)))
    began = time.monotonic() + 2 + _SOUND_SECONDS
    try:
        for thread in threads:
            thread.start()
        time.sleep(began + _SICK_SECONDS / 2 - time.monotonic())
        stage.attempt("plan resume", node=1, timeout="5s")  # It must give nothing back.
        time.sleep(max(began + _SICK_SECONDS - time.monotonic(), 0))
        doctor = json.loads(stage.attempt("doctor --output json", node=1).stdout)
        ready, _ = network.http_get(stage.page(0, "readyz"))
    finally:
        end.set()
        for thread in threads:
            thread.join()
    sound = _p90s(calls, began - _SOUND_SECONDS, _SOUND_SECONDS)
    bad = [second + 1 for second in range(_SICK_SECONDS)
           if any(now > 2 * was for now, was in zip(_p90s(calls, began + second, 1), sound))]
    sets = [call.seconds for call in calls if call.kind == "Set"]
    last = _p90s(calls, began + _SICK_SECONDS - 10, 10)
    return [fault, f"{max(bad, default=0)} ({len(bad)} bad)",
            f"{1000 * sound[0]:.1f}, {1000 * last[0]:.1f}",
            f"{sets.count(math.inf)} of {len(sets)}", str(ready),
            " ".join(problem["text"] for problem in doctor["problems"])]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=pathlib.Path, required=True,
                        help="a bazel-bin that also has //tests/system/problems:fault_shim.so")
    parser.add_argument("faults", nargs="*", help=", ".join(_FAULTS))
    options = parser.parse_args()
    if unknown := set(options.faults) - set(_FAULTS):
        parser.error(f"there is no fault {min(unknown)}: choose from {', '.join(_FAULTS)}")
    programs = options.programs.absolute()
    os.chdir(builds.ROOT)
    network.require_own_mounts()
    rows = []
    for fault in options.faults or _FAULTS:
        with (tempfile.TemporaryDirectory() as folder,
              Stage(programs, pathlib.Path(folder), 26000, 3) as stage):
            rows.append(_measure(stage, fault))
    print(table(("fault", "good from second", "p90 of sets before and at the end, ms",
                 "failed sets", "/readyz", "doctor"), rows))


if __name__ == "__main__":
    main()
