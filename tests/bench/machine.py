"""Measures what the machine allows without Rasputin, and watches processes from outside."""

import contextlib
import multiprocessing
import os
import pathlib
import re
import resource
import signal
import statistics
import subprocess
import tempfile
import time
from typing import Callable, Iterator, Sequence

from clusters import Failure, Json, run
from results import RATE

CORES = len(os.sched_getaffinity(0))
DB_BENCH_FLAGS = ("--num=100000", "--key_size=16", "--value_size=256", "--disable_wal=1",
                  "--compression_type=none", "--write_buffer_size=16777216", "--bloom_bits=10",
                  "--cache_size=134217728")
_DB_BENCH_WRITES = 400_000


def idle_share(seconds: float) -> float:
    """Returns how idle the processors are. Waiting for the disk does not count as idle."""
    def ticks() -> list[int]:
        return [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    before = ticks()
    time.sleep(seconds)
    passed = [now - then for now, then in zip(ticks(), before)]
    return passed[3] / max(sum(passed), 1)


def compacts(pids: Sequence[int], seconds: float) -> bool:
    """Watches the processes, and tells whether a thread of RocksDB works or waits for the disk."""
    def threads() -> dict[pathlib.Path, list[str]]:
        found = {}
        for pid in pids:
            with contextlib.suppress(OSError):  # The process has ended.
                for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
                    with contextlib.suppress(OSError):
                        name, _, rest = (task / "stat").read_text().rpartition(")")
                        if "(rocksdb:" in name:
                            found[task] = [rest.split()[field] for field in (0, 11, 12)]
        return found
    if not (before := threads()):
        return False
    time.sleep(seconds)
    return threads() != before or any(state != "S" for state, *_ in before.values())


def _processor_clocks(pids: Sequence[int]) -> list[int]:
    return [~pid << 3 | 2 for pid in pids]  # This is clock_getcpuclockid on Linux.


@contextlib.contextmanager
def cores_of(pids: Sequence[int]) -> Iterator[Json]:
    """At its end, fills in how long its body took and how many cores the processes kept busy."""
    used: Json = {}
    clocks = _processor_clocks(pids)
    began, before = time.monotonic(), sum(map(time.clock_gettime, clocks))
    yield used
    used["seconds"] = time.monotonic() - began
    used["servers_cores"] = (sum(map(time.clock_gettime, clocks)) - before) / used["seconds"]


def drop_from_page_cache(folder: pathlib.Path) -> None:
    """Makes the next read of each synced file in the folder go to the disk."""
    for path in filter(pathlib.Path.is_file, folder.rglob("*")):
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def busiest_process(pids: Sequence[int], seconds: float) -> Json:
    """Watches processes, and returns the greatest use of a core and of memory."""
    clocks = _processor_clocks(pids)
    before = [time.clock_gettime(clock) for clock in clocks]
    time.sleep(seconds)
    used = max(time.clock_gettime(clock) - then for clock, then in zip(clocks, before))
    pages = max(int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in pids)
    return {"core_percent": 100 * used / seconds, "memory_bytes": pages * resource.getpagesize()}


def _time_syncs(path: str, block_bytes: int, begin: float, end: float) -> list[float]:
    block, size = os.urandom(block_bytes), os.path.getsize(path)
    times: list[float] = []
    with open(path, "r+b", buffering=0) as file:
        time.sleep(max(0, begin - time.monotonic()))
        while (started := time.monotonic()) < end or not times:
            os.pwrite(file.fileno(), block, len(times) * block_bytes % size)
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - started)
    return times


def synced_writes(folder: pathlib.Path, writers: int, block_bytes: int, seconds: float) -> Json:
    """Has each process overwrite a file that was written before, with fdatasync for each block."""
    with tempfile.TemporaryDirectory(dir=folder) as own:
        paths = [f"{own}/{writer}" for writer in range(writers)]
        piece = os.urandom(max(4096, block_bytes))
        for path in paths:
            with open(path, "wb", buffering=0) as file:
                for _ in range(max(8, (4 << 20) // len(piece))):
                    file.write(piece)
                os.fsync(file.fileno())
        with multiprocessing.Pool(writers, signal.signal, (signal.SIGTERM, signal.SIG_DFL)) as pool:
            begin = time.monotonic() + 0.1
            times = pool.starmap(_time_syncs,
                                 [(path, block_bytes, begin, begin + seconds) for path in paths])
    blocks_per_second = sum(len(part) / sum(part) for part in times)
    return {"p50_ms": 1000 * statistics.median(one for part in times for one in part),
            "max_ms": 1000 * max(one for part in times for one in part),
            "megabytes_per_second": blocks_per_second * block_bytes / 1e6}


def db_bench(folder: pathlib.Path) -> Json:
    """Returns RocksDB's processor time for a write, and its reads a second with two threads."""
    def children_seconds() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime
    with tempfile.TemporaryDirectory(dir=folder) as own:
        command = ("db_bench", f"--db={own}", *DB_BENCH_FLAGS)
        before = children_seconds()
        run(*command, "--benchmarks=fillrandom", f"--writes={_DB_BENCH_WRITES}")
        write_seconds = (children_seconds() - before) / _DB_BENCH_WRITES
        # The first pass fills the block cache.
        output = run(*command, "--benchmarks=readrandom,readrandom", "--use_existing_db=1",
                     "--threads=2", "--reads=100000")
    return {"write_us": write_seconds * 1e6, "replicated_per_second": CORES / (3 * write_seconds),
            RATE: float(re.findall(r"(\d+) ops/sec", output)[-1])}


def count_syncs(pids: Sequence[int], folder: pathlib.Path, load: Callable[[], Json]) -> Json:
    """Counts with strace the successful syncs of the processes for each operation of the load."""
    log = folder / "strace"
    command = ["strace", "-f", "-e", "trace=fsync,fdatasync", "-o", str(log),
               *(f"-p{pid}" for pid in pids)]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True,
                          env={**os.environ, "LC_ALL": "C"}) as tracer:
        try:
            assert tracer.stderr is not None
            for _ in pids:
                if "attached" not in (line := tracer.stderr.readline()):
                    raise Failure(f"{line.strip()}; counting syncs needs the right to use ptrace")
            result = load()
        finally:
            tracer.terminate()
            tracer.communicate()
    syncs = len(re.findall(r"= 0$", log.read_text(), re.MULTILINE))
    return {"syncs": syncs / result["operations"], "errors": result["errors"]}
