"""Follows three nodes into S3 with a window and a key, under steady writes of every type and kills.

The follower is killed at random and while it prunes, and so are the nodes and the S3 server.
Meanwhile random versions of the window are restored into new clusters, which must hold exactly the
writes up to them. So must the first and the last restore point in the end. The size must level off
by the rule in moments.py, and the kills may leave no files behind.

Exit code: 0 all is right; 1 it is not; 3 the run was right, but shorter than five windows or
without a kill while pruning; 77 it cannot run here. The programs come from $RASPUTIN_BIN.
"""

import argparse
import collections
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
import unittest
from typing import Callable, Optional
from unittest import mock

from tests.harness import network, s3
from tests.harness.followers import Follower
from tests.harness.gateway import FAILURES
from tests.harness.outcomes import expect
from tests.harness.waiting import until
from tests.soak import moments
from tests.soak.moment_loads import LOADS, Cluster, content
from tests.soak.moments import SECOND, clock

_PREFIX = "soak"
_OUTAGE_SECONDS = 180  # Kills may delay the follower for this long on a busy machine.
_WEAK, _SKIPPED = 3, 77


class Soak:
    """The main thread starts and kills all that lasts. The restores have a thread of their own."""

    def __init__(self, options: argparse.Namespace, cluster: Cluster, server: s3.Server) -> None:
        self._options, self._cluster, self._server = options, cluster, server
        self._folder, self._dice = pathlib.Path(cluster.folder), random.Random(options.seed)
        (self._folder / "key").write_text(os.urandom(32).hex())
        self._backup = (server.url(_PREFIX), f"--key-file={self._folder}/key")
        self._moments = moments.Moments()
        self._loads = [load(cluster, self._moments, options.seed) for load in LOADS]
        self._stop, self._begun = threading.Event(), time.monotonic()
        self._findings: list[str] = []
        self._counts: collections.Counter[str] = collections.Counter()
        self._sizes: list[tuple[float, int]] = []
        self._files: dict[str, float] = {}  # Each has the time at which it was first seen.
        self._is_ambushed = True  # The follower is killed when it next prunes.
        self._reading = threading.Lock()  # The S3 server stays up for a restore.
        self._follower = Follower(
            cluster.command_line("--timeout=60s", "backup", *self._backup,
                                 f"--window={options.window_seconds}s"),
            self._folder / "follower.log", self._ambush)

    def _now(self) -> float:
        return time.monotonic() - self._begun

    def _say(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S')} {self._now():5.0f} s  {text}\n", end="", flush=True)

    def _find(self, text: str) -> None:
        self._findings.append(text)
        self._say(f"WRONG: {text}")

    def _judging(self, call: Callable[..., None], *arguments: object) -> None:
        try:
            call(*arguments)
        except Exception:
            self._find(traceback.format_exc())
            self._stop.set()

    def _start(self, call: Callable[..., None], *arguments: object) -> threading.Thread:
        thread = threading.Thread(target=self._judging, args=(call, *arguments), daemon=True)
        thread.start()
        return thread

    def _ambush(self, note: str) -> None:
        """A kill has hit the pruning if some of the announced files outlive the follower."""
        if not (found := re.search(r"removing (\d+) files", note)) or not self._is_ambushed:
            return
        if self._counts["pruning"] % 2:
            time.sleep(self._dice.uniform(0, 0.005))
        self._follower.process.kill()
        self._is_ambushed = False
        with contextlib.suppress(*FAILURES):  # The S3 server may just have been killed too.
            gone = len(set(self._files) - set(self._server.sizes(_PREFIX)))
            self._counts["pruning"] += gone < int(found[1])
            self._say(f"the follower got SIGKILL, and then {gone} of {found[1]} files were pruned")

    def _sample(self) -> None:
        sizes = self._server.sizes(_PREFIX)
        self._files = {name: self._files.get(name, self._now()) for name in sizes}
        self._sizes.append((self._now(), sum(sizes.values())))

    def _kill_follower(self) -> None:
        expect(self._follower.kill() == -signal.SIGKILL, self._follower.obituary())
        self._counts["follower"] += 1
        self._say("killed the follower")
        time.sleep(self._dice.uniform(0, 4))
        self._follower.start()

    def _kill_node(self) -> None:
        node = self._dice.choice(self._cluster.seeds)
        self._cluster.kill(node)
        self._counts["node"] += 1
        self._say(f"killed node {node}")
        time.sleep(self._dice.uniform(0, 8))
        self._cluster.start(node)
        self._cluster.await_page(node, "readyz")

    def _kill_s3(self) -> None:
        with self._reading:
            self._server.kill()
            self._counts["s3"] += 1
            self._say("killed the S3 server")
            time.sleep(self._dice.uniform(0, 8))
            self._server.start()

    def _watch(self, seconds: float) -> None:
        """Returns after this time, once the follower has caught up with the last kill."""
        end, wanted = self._now() + seconds, clock()

        def is_over() -> bool:
            nonlocal wanted
            self._cluster.expect_alive()
            if self._follower.process.poll() is not None:
                self._kill_follower()
                wanted = clock()
            if not self._sizes or self._now() - self._sizes[-1][0] > seconds / 3:
                self._sample()
            return self._stop.is_set() or (self._now() > end and self._follower.last_mark > wanted)
        until(is_over, "a new restore point", seconds + _OUTAGE_SECONDS)
        self._say(f"size {self._sizes[-1][1] / 1e6:.1f} MB in {len(self._files)} files")

    def _restore(self, at: int, may_expire: bool) -> bool:
        """Returns False if the version has left the window before the restore could read it."""
        folder = tempfile.mkdtemp(prefix="restored-", dir=self._folder)
        saved_at = next((int(one.seen_at * SECOND) for one in self._follower.marks
                         if one.version >= at), clock())
        until(lambda: self._stop.is_set() or all(one.noted_to > saved_at for one in self._loads))
        with Cluster(folder, count=1, stores=1) as target:
            target.start_cluster()
            with self._reading:
                begun = self._now()
                done = target.check("restore", *self._backup, f"--at={at}", code=None)
            age = (clock() - at) / SECOND
            text = f"the restore to {at}, {age:.0f} s ago, in {self._now() - begun:.1f} s"
            # The comparison judges a collection that was dropped before the moment was saved.
            if done.returncode != 0 and not (done.returncode == 1 and done.stdout):
                has_expired = may_expire and age > self._options.window_seconds
                (self._say if has_expired else self._find)(f"{text} has failed: {done.stderr!r}")
                return not has_expired
            found = content(target)
        if wrong := list(self._moments.differences(found, at, saved_at)):
            self._find(f"after {text}, {'; '.join(wrong)}; it said {done.stderr!r}")
        else:
            dropped = len(list(self._moments.differences(found, at, 0)))
            self._counts.update(equal=1, lacking=int(dropped > 0))
            self._say(f"{text} is exact: {sum(map(len, found.values()))} items in "
                      f"{len(found)} collections" +
                      f", without {dropped} dropped before the moment was saved" * bool(dropped))
            shutil.rmtree(folder)
        return True

    def _draw_moment(self) -> Optional[int]:
        """Half of the moments are the version of a write, or the one before it."""
        last = self._follower.last_mark
        first = max(self._follower.marks[0].version,
                    clock() - self._options.window_seconds * SECOND)
        if not (edges := [one for one in self._moments.versions() if first < one <= last]):
            return None
        return self._dice.choice((self._dice.randint(first, last),
                                  self._dice.choice(edges) - self._dice.randrange(2)))

    def _keep_restoring(self) -> None:
        share = 60 * self._options.minutes / self._options.restores
        until(lambda: self._follower.marks, "the first restore point")
        for number in range(self._options.restores):
            if self._stop.wait((number + self._dice.random()) * share - self._now()):
                return
            until(lambda: (at := self._draw_moment()) and self._restore(at, True), "a restore", 600)

    def _play(self) -> None:
        window = self._options.window_seconds
        writers = [self._start(load.run, self._stop) for load in self._loads]
        restorer = self._start(self._keep_restoring)
        for kill in itertools.cycle((self._kill_node, self._kill_follower, self._kill_s3)):
            self._watch(max(8, window / 12))
            if self._stop.is_set():
                return
            if self._now() > 60 * self._options.minutes and not restorer.is_alive():
                break
            kill()
            self._is_ambushed |= kill == self._kill_s3
        self._is_ambushed = False
        self._watch(5)
        self._stop.set()
        for thread in writers:
            thread.join()
        expect(self._follower.stop() == 0, self._follower.obituary())
        self._audit()

    def _audit(self) -> None:
        saved = json.loads(self._cluster.check("verify-backup", *self._backup,
                                               "--output=json").stdout)
        first, last = int(saved["first_mark"]), int(saved["last_mark"])
        self._sample()
        age, oldest = max((self._now() - born, name) for name, born in self._files.items()
                          if not name.endswith(("MANIFEST", "RIGHTS", "lock")))
        self._say(f"the restore points span {(last - first) / SECOND:.0f} s, and the oldest file "
                  f"of data is {age:.0f} s old")
        marks = [one.version for one in self._follower.marks]
        for holds, otherwise in (
                (marks == sorted(marks) and marks[-1] <= last, "a restore point was taken back"),
                (first <= max(marks[0], last - self._options.window_seconds * SECOND),
                 "a part of the window was pruned"),
                (age < 2 * self._options.window_seconds + _OUTAGE_SECONDS,
                 f"{oldest} was left behind")):
            if not holds:
                self._find(otherwise)
        for at in (first, last):
            self._restore(at, False)
        for text in self._moments.differences(content(self._cluster), last, 0):
            self._find(f"in the followed cluster, {text}")

    def run(self) -> int:
        self._judging(self._play)
        self._follower.kill()
        window, counts = self._options.window_seconds, self._counts
        print("peak size in each window, MB:", *(
            f"{max(size for _, size in some) / 1e6:.1f}"
            for _, some in itertools.groupby(self._sizes, lambda one: one[0] // window)))
        if peaks := moments.peaks(self._sizes, window):
            (self._find if peaks[1] > moments.GROWTH_MAX * peaks[0] else self._say)(
                f"after two windows, the size peaks at {peaks[0] / 1e6:.1f} MB in the first half "
                f"and at {peaks[1] / 1e6:.1f} MB in the second")
        print(f"backup window: {self._now() // 60:.0f} minutes, {len(self._findings)} wrong; "
              f"{counts['equal']} exact restores, {counts['lacking']} of them without collections "
              f"that were dropped unsaved; {len(self._moments.versions())} writes; "
              f"{counts['node']} kills of nodes, {counts['s3']} of S3, and {counts['follower']} "
              f"of the follower, {counts['pruning']} of them while it pruned")
        return 1 if self._findings else 0 if peaks and counts["pruning"] else _WEAK


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--window-seconds", type=int, default=300)
    parser.add_argument("--restores", type=int, default=10, help="to random moments")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--folder", type=pathlib.Path, default="_rasputin_long/backup-window")
    options = parser.parse_args()
    try:
        s3.install()
        network.require_own_network()
    except unittest.SkipTest as error:
        print(f"SKIPPED: {error}")
        return _SKIPPED
    options.folder.mkdir(parents=True, exist_ok=True)
    folder = tempfile.mkdtemp(dir=options.folder.absolute())
    print(f"The logs are in {folder}.", flush=True)
    with s3.Server(folder) as server, Cluster(folder, stores=1) as cluster:
        with mock.patch.dict(os.environ, server.environment(), clear=True):
            cluster.start_cluster()
            code = Soak(options, cluster, server).run()
    if code != 1:
        for data in (server.folder, *map(cluster.storage, cluster.seeds)):
            shutil.rmtree(data)
    return code


if __name__ == "__main__":
    sys.exit(main())
