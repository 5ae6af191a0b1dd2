"""Gives the sections of a comparison their clusters, rounds and quiet gate, and records results."""

import argparse
import contextlib
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, Optional, Sequence, TypeVar

import builds
import clusters
from clusters import Cluster, Failure, Json
import machine
from results import RATE, Results, number

_T = TypeVar("_T")
_Rasputin = TypeVar("_Rasputin", bound=clusters.Rasputin)
QUIET_IDLE_SHARE = 0.9
_QUIET_WINDOW_SECONDS = 0.2
_COMPACTIONS_PATIENCE_SECONDS = 120

# With this flag of the nodes, ranges that were cut by hand do not merge during a long run.
KEEP_RANGES = "--merge-age-seconds=1000000"

# These flags of `rasputin bench` define the loads that several sections use.
LOADS = {
    "set": "--operations set --outstanding 256",
    "get": "--operations get --outstanding 256",
    "pipelined get": "--operations get --pipeline --outstanding 3200",
    "pipelined set": "--operations set --pipeline --outstanding 3200",
}


def new_folder(parent: Optional[pathlib.Path]) -> pathlib.Path:
    """Makes the folder of a run, which from now on also cleans up after SIGTERM."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    parent = (parent or builds.ROOT / "_rasputin_bench").resolve()
    parent.mkdir(parents=True, exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix=time.strftime("%Y%m%d-%H%M%S-"), dir=parent))
    print(f"Results and the output of servers go to {folder}", file=sys.stderr)
    return folder


class Runner:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path, results: Results) -> None:
        self.options = options
        self.folder = folder
        self.results = results
        self.client = clusters.find_program(options.programs, "rasputin")
        self.round = 0
        self._began = time.monotonic()
        self._clusters: list[clusters.Rasputin] = []

    def rasputin(self, *flags: str, nodes: int = 3,
                 programs: Optional[pathlib.Path] = None,
                 stores: Optional[int] = None) -> clusters.Rasputin:
        return self.adopt(clusters.Rasputin(
            programs or self.options.programs, self.folder, nodes=nodes,
            flags=[*self.options.server_flag, *flags], client=self.client, stores=stores))

    def adopt(self, cluster: _Rasputin) -> _Rasputin:
        """Makes later measurements wait for the compactions of this cluster."""
        self._clusters.append(cluster)
        return cluster

    def etcd(self) -> clusters.Etcd:
        return clusters.Etcd(self.options.etcd_program or builds.etcd(), self.client, self.folder)

    def rounds(self) -> Iterator[int]:
        for self.round in range(1, self.options.rounds + 1):
            yield self.round

    def in_turn(self, sides: Sequence[_T]) -> Sequence[_T]:
        """Reverses the order in every other round, so that no side is always the first."""
        return sides if self.round % 2 else sides[::-1]

    @contextlib.contextmanager
    def attempt(self, name: str) -> Iterator[None]:
        """Records any failure of its body, after which the run goes on."""
        try:
            yield
        except Exception as error:
            self.record(name, {"failure": f"{type(error).__name__}: {error}"})

    def record(self, name: str, values: Json) -> None:
        self.results.add(name, self.round, values)
        note = f"{number(values[RATE])}/s" if RATE in values else values.get("failure", "done")
        self.say(f"round {self.round}, {name}: {note}")

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:4.0f} s, {text}", file=sys.stderr, flush=True)

    def await_quiet(self, patience: float) -> bool:
        deadline = time.monotonic() + patience
        while time.monotonic() < deadline:
            if machine.idle_share(_QUIET_WINDOW_SECONDS) >= QUIET_IDLE_SHARE:
                return True
        return False

    def await_compactions(self, patience: float = _COMPACTIONS_PATIENCE_SECONDS) -> None:
        deadline = time.monotonic() + patience
        pids = [pid for cluster in self._clusters for pid in cluster.pids]
        while machine.compacts(pids, _QUIET_WINDOW_SECONDS):
            if time.monotonic() > deadline:
                raise Failure(f"compactions did not settle in {patience} s")

    @contextlib.contextmanager
    def profiled(self, name: str, pids: Sequence[int]) -> Iterator[None]:
        """With --profile, records the processes while its body runs in the first round."""
        if not (self.options.profile and pids and self.round == 1):
            yield
            return
        path = self.folder / f"{'-'.join(re.findall('[A-Za-z0-9]+', name))}.perf"
        with subprocess.Popen(["perf", "record", "--quiet", "--freq=999", "-g", f"--output={path}",
                               "--pid=" + ",".join(map(str, pids))], stdout=2) as recorder:
            try:
                time.sleep(0.5)
                yield
            finally:
                recorder.send_signal(signal.SIGINT)
        path.with_suffix(".txt").write_text("".join(
            clusters.run("perf", "report", f"--input={path}", "--stdio", "--no-children",
                         "--call-graph=none", "--percent-limit=0.3", f"--sort={order}")
            for order in ("comm", "dso", "comm,symbol")))

    def measure(self, name: str, measurement: Callable[..., Json], *arguments: object) -> None:
        with self.attempt(name):
            self.await_compactions()
            quiet = self.await_quiet(self.options.quiet_patience)
            self.record(name, {**measurement(*arguments), "quiet": quiet})

    def _bench(self, cluster: Cluster, flags: str, timeout: float) -> Json:
        words = flags.split()
        for flag, value in (("--collection", "default"), ("--keys", self.options.keys),
                            ("--seconds", self.options.seconds), ("--warmup", self.options.warmup)):
            if flag not in words:
                words += [flag, str(value)]
        output = cluster.bench(*words, timeout=timeout)
        result = output["results"][0]
        rounds = result["rounds"] if len(result["rounds"]) > 1 else result.pop("rounds")
        return {**rounds[0], **result, "flags": flags, "settings": output["settings"]}

    def fill(self, cluster: Cluster, flags: str = "--pipeline") -> None:
        """Writes every key once, and makes the ranges that the flags ask for."""
        self._bench(cluster, f"{flags} --operations get --outstanding 1 --warmup 0 --seconds 0.001",
                    self.options.fill_seconds)

    def loop(self, cluster: Cluster, flags: str, rounds: int = 1) -> Json:
        """Runs loops of one client on keys that are there, and returns their result."""
        ids = " --request-ids" if self.options.request_ids else ""
        given = re.search(r"--seconds (\S+)", flags)
        seconds = max(self.options.seconds, float(given[1]) if given else 0)
        result = self._bench(cluster, f"{flags} --skip-load{ids}"
                             + (f" --rounds {rounds}" if rounds > 1 else ""),
                             rounds * (self.options.warmup + 2 * seconds) + 30)
        if result["operations"] == 0:
            raise Failure(f"nothing succeeded: {result['first_error'] or 'raise --seconds'}")
        return result

    def start_filled(self, stack: contextlib.ExitStack, name: str, cluster: Cluster,
                     flags: str = "--pipeline") -> list[tuple[str, Cluster]]:
        """Returns the named cluster, which ends with the stack, or nothing if it failed."""
        with self.attempt(f"set-up of {name}"), contextlib.ExitStack() as own:
            self.fill(own.enter_context(cluster), flags)
            stack.push(own.pop_all())
            self.say(f"the cluster '{name}' is ready")
            return [(name, cluster)]
        return []
