#!/usr/bin/python3
"""Takes a cluster under load from the last release to today's and back, node by node.

Usage: upgrade.py [--rounds N] [--released DIR] [--bin DIR] [--programs DIR] [--folder DIR]

A round replaces the program of each of three nodes by today's, then by the released one again: in
an orderly way in the first round, by a kill in the next, and so on. After each replacement, with
both versions in the cluster, rows are scanned through every node, leaderships and replicas go from
one version to the other, ranges split and merge, collections come and go, all by the command lines
of both versions. Today's program would finish the upgrade after a second, but one hold, placed at
the first replacement, must keep the way back open. After the last round the upgrade is made again,
and finished. The cluster has TLS. Counters are incremented all the while, and types_load.py runs.

Last line: `N replacements, M wrong`; exit code 1 if anything was.
"""

import argparse
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from typing import Any, Callable, Dict, List, Optional, Type

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
# pylint: disable=wrong-import-position
import stubs
from tests.harness import nodes
from tests.harness.programs import RELEASE, released as released_programs

_HERE = os.path.dirname(os.path.abspath(__file__))
_ROOT = os.path.join(_HERE, "../..")
_BASE = 26400
ROWS = {"row%04d" % number: "value %d" % number for number in range(3000)}  # Three pages of a scan.
_BATCH = 1000
# A queue: behind so many deleted jobs are the few that wait.
_DONE, _WAITING = 6000, 3
_READY_SECONDS = 120
_SOON = ["--finish-upgrade-after-seconds=1"]
_HELD_SECONDS = 25  # The meta range's leader looks at an unfinished upgrade every ten seconds.


def _build_of(programs: nodes.Programs) -> str:
    """Returns the version and the commit, which the doctor compares."""
    return subprocess.check_output([programs.rasputind, "--version"], text=True).split(";")[0]


def _version_of(programs: nodes.Programs) -> str:
    return re.findall(r"\d+\.\d+\.\d+", _build_of(programs))[0]


class Upgrade:
    """One cluster, whose nodes run either version."""

    def __init__(self, cluster: nodes.Nodes, released: nodes.Programs, today: nodes.Programs,
                 certs: str):
        self._cluster = cluster
        self._certs = certs
        self._released = released
        self._today = today
        self._runs = [released] * cluster.count
        self._versions = {programs: _version_of(programs) for programs in (released, today)}
        self._stores: List[str] = []
        self._commands = 0
        self._first_version = 0
        self.replacements = 0
        self.wrong = 0

    def begin(self) -> None:
        """A cluster of the released version with something in it."""
        for node, programs in enumerate(self._runs):
            self._cluster.start(node, programs)
        self._do("cluster", "init")
        self._first_version = self._ask(0, "cluster", "upgrade")["cluster_version"]
        self._do("collection", "create", "rows")
        self._do("collection", "create", "queue")
        self._batch("rows", [{"set": {"key": key.encode(), "value": value.encode()}}
                             for key, value in ROWS.items()])
        self._do("range", "split", "row1500", "--collection", "rows")
        listed = {one["client_address"]: str(one["store_id"]) for one in self._json("store", "ls")}
        self._stores = [listed[self._cluster.endpoint(node)]
                        for node in range(self._cluster.count)]

    def _batch(self, collection: str, operations: List[Dict[str, Any]]) -> None:
        """Many operations, by the stubs of the released version."""
        protos = stubs.Protos(os.path.join(_HERE, RELEASE, "protos.binpb"))
        with stubs.connect(self._cluster.endpoint(0), self._certs) as channel:
            call, request = protos.methods("rasputin.kv.v1.KvService", channel)["Batch"]
            for first in range(0, len(operations), _BATCH):
                answer = call(request(collection=collection,
                                      operations=operations[first:first + _BATCH]), timeout=60)
                if any(one.HasField("error") for one in answer.results):
                    self._fail("a batch has errors")

    def play(self, rounds: int) -> None:
        """Does all that happens under load."""
        for number in range(rounds):
            self.round(kill=number % 2 == 1)
        self.finish()

    def check_stores(self) -> None:
        """A node that takes its store for damaged builds a new one, which no client would see."""
        for node in range(self._cluster.count):
            said = re.search(r".*(event=\S*damaged|DATA_LOSS|Corruption).*",
                             self._cluster.said(node))
            if said:
                raise RuntimeError("node %d speaks of damage: %s" % (node, said[0]))
        self._cluster.expect_alive()
        stores = [str(one["store_id"]) for one in self._json("store", "ls")]
        if sorted(stores) != sorted(self._stores):
            raise RuntimeError("the stores were %s, and are %s" % (self._stores, stores))

    def round(self, kill: bool) -> None:
        """To today's version and back."""
        for programs in (self._today, self._released):
            for node in range(self._cluster.count):
                self._replace(node, programs, kill)
                if self.replacements == 1:
                    self._hold(node)
                self._check_versions()
                self._use_both(node)
            if programs is self._today:
                self._check_held()

    def finish(self) -> None:
        """Goes to today's version for good."""
        for node in range(self._cluster.count):
            self._replace(node, self._today, kill=False)
        self._check_held()
        done = self._cluster.run(self._today, ["--timeout=60s", "cluster", "upgrade", "--finish"])
        print((done.stdout + done.stderr).decode(errors="replace"), end="", flush=True)
        if b"older programs cannot run" not in done.stdout:
            self._fail("the upgrade was not finished")
        self._use_both(0)
        self._await("the doctor still speaks of versions", lambda: not self._version_problems(0))

    def _ask(self, node: int, *words: str) -> Any:
        """Returns what today's command line prints as JSON, whatever its exit code is."""
        done = self._cluster.run(self._today, ["--timeout=60s", "--output=json", *words],
                                 self._cluster.endpoint(node))
        return json.loads(done.stdout or "{}")

    def _await(self, complaint: str, condition: Callable[[], bool]) -> None:
        end = time.monotonic() + _READY_SECONDS
        while not condition():
            if time.monotonic() > end:
                self._fail(complaint)
                return
            time.sleep(0.5)

    def _holders(self, node: int) -> List[str]:
        upgrade = self._ask(node, "cluster", "upgrade")
        return sorted(str(store) for store in upgrade.get("holding_store_ids", []))

    def _hold(self, node: int) -> None:
        done = self._cluster.run(self._today, ["--timeout=60s", "cluster", "upgrade", "--hold"],
                                 self._cluster.endpoint(node))
        print((done.stdout + done.stderr).decode(errors="replace"), end="", flush=True)
        self._await("the hold is not saved", lambda: self._stores[node] in self._holders(node))

    def _check_held(self) -> None:
        """All nodes run today's program, and would long have finished without the hold."""
        time.sleep(_HELD_SECONDS)
        self._await("not all stores hold", lambda: self._holders(0) == sorted(self._stores))
        upgrade = self._ask(0, "cluster", "upgrade")
        if upgrade["cluster_version"] != self._first_version or upgrade["prepared_store_ids"]:
            self._fail("the way back has closed in spite of the hold: %s" % upgrade)
        print("held at cluster version %d by stores %s" % (
            self._first_version, ", ".join(self._holders(0))), flush=True)

    def _version_problems(self, node: int) -> List[str]:
        found = {one["id"] for one in self._ask(node, "doctor")["problems"]}
        return sorted(found & {"versions-differ", "upgrade-not-finished"})

    def _check_versions(self) -> None:
        """Asks a node with today's program what an operator sees."""
        if self._today not in self._runs:
            return
        node = self._runs.index(self._today)
        problems = ["upgrade-not-finished"]
        if len(set(map(_build_of, self._runs))) > 1:
            problems = ["versions-differ"]
        self._await("the doctor does not say just %s" % problems,
                    lambda: self._version_problems(node) == problems)
        wanted = {store: self._versions[programs]
                  for store, programs in zip(self._stores, self._runs)}

        def shown() -> bool:
            table = self._cluster.run(self._today, ["cluster", "status"],
                                      self._cluster.endpoint(node)).stdout.decode()
            rows = [line.split() for line in table.splitlines()]
            return all(any(row[:1] == [store] and version in row for row in rows)
                       for store, version in wanted.items())
        self._await("cluster status does not show the versions %s" % wanted, shown)

    def _replace(self, node: int, programs: nodes.Programs, kill: bool) -> None:
        begin = time.monotonic()
        if kill:
            self._cluster.kill(node)
        elif self._cluster.stop(node) != 0:
            self._fail("node %d did not stop in an orderly way" % node)
        self._runs[node] = programs
        self._cluster.start(node, programs, _SOON if programs is self._today else [])
        self._await_ready(node)
        self.check_stores()
        self.replacements += 1
        print("node %d runs %s after %s, ready in %.1f s" % (
            node, "today's program" if programs is self._today else "the released one",
            "a kill" if kill else "a stop", time.monotonic() - begin), flush=True)

    def _await_ready(self, node: int) -> None:
        end = time.monotonic() + _READY_SECONDS
        while time.monotonic() < end and self._cluster.ended(node) is None:
            try:
                with urllib.request.urlopen(self._cluster.page(node, "readyz"), timeout=5):
                    return
            except (urllib.error.URLError, OSError):
                time.sleep(0.05)
        with open(self._cluster.log(node), encoding="utf-8", errors="replace") as log:
            raise RuntimeError("node %d is not ready:\n%s" % (node, log.read()[-3000:]))

    def _use_both(self, node: int) -> None:
        """What nodes do with each other, from and to the node whose program is new."""
        other = (node + 1) % self._cluster.count
        jobs = [b"job%05d" % number for number in range(_DONE + _WAITING)]
        self._batch("queue", [{"set": {"key": job}} for job in jobs])
        self._batch("queue", [{"delete": {"key": job}} for job in jobs[:_DONE]])
        ranges = [str(one["range_id"]) for one in self._json("range", "ls", "--collection", "rows")]
        queue = str(self._json("range", "ls", "--collection", "queue")[0]["range_id"])
        for leader in (node, other):
            for one in ranges + [queue]:
                self._do("lease", "transfer", one, self._stores[leader])
            self._do("kv", "set", "moved", "by %d" % leader)
            self._check_rows()
            # A snapshot from this version to the other.
            follower = other if leader == node else node
            self._do("range", "replicas", ranges[0], "remove", self._stores[follower])
            self._do("range", "replicas", ranges[0], "add", self._stores[follower])
        halves = self._json("range", "split", "row0700", "--collection", "rows")
        self._do("range", "merge", str(halves["left"]["range_id"]),
                 str(halves["right"]["range_id"]))
        self._do("collection", "create", "short-lived")
        self._do("kv", "set", "key", "value", "--collection", "short-lived")
        self._do("collection", "drop", "short-lived", "--yes")
        self._check_rows()

    def _check_rows(self) -> None:
        for node in range(self._cluster.count):
            rows = self._json("kv", "scan", "--collection", "rows",
                              endpoints=self._cluster.endpoint(node))
            if [(row["key"], row["value"]) for row in rows] != list(ROWS.items()):
                self._fail("a scan through node %d gives %d rows, or others" % (node, len(rows)))
            waiting = [row["key"] for row in self._json("kv", "scan", "--collection", "queue",
                                                        endpoints=self._cluster.endpoint(node))]
            if waiting != ["job%05d" % (_DONE + number) for number in range(_WAITING)]:
                self._fail("a queue seen through node %d has %s" % (node, waiting))
            first = self._json("kv", "scan", "--collection", "queue", "--limit", "1",
                               endpoints=self._cluster.endpoint(node))
            if [row["key"] for row in first] != ["job%05d" % _DONE]:
                self._fail("the head of a queue seen through node %d is %s" % (node, first))

    def _json(self, *words: str, endpoints: str = "") -> Any:
        return json.loads(self._do(*words, "--output", "json", endpoints=endpoints) or "[]")

    def _do(self, *words: str, endpoints: str = "") -> str:
        """Runs a command by the versions in turn."""
        self._commands += 1
        programs = (self._released, self._today)[self._commands % 2]
        # Today's command line refuses a long scan that an old node cannot show at one moment.
        if words[:2] == ("kv", "scan") and "rows" in words and self._released in self._runs:
            programs = self._released
        done = self._cluster.run(programs, ["--timeout=60s", *words], endpoints)
        if done.returncode != 0:
            self._fail("rasputin %s: exit code %d, %s" % (
                " ".join(words), done.returncode, done.stderr.decode(errors="replace").strip()))
        return done.stdout.decode()

    def _fail(self, what: str) -> None:
        print("WRONG with %s: %s" % (", ".join(
            "today's" if one is self._today else "released" for one in self._runs), what),
              flush=True)
        self.wrong += 1


def _released_python(folder: str) -> List[str]:
    """Returns the command of a Python that imports the library of the release."""
    tools = subprocess.check_output([os.path.join(_ROOT, "tests/clients/python/run.sh"), "tools"],
                                    text=True).strip()
    archive = subprocess.check_output(["git", "archive", RELEASE + ":client/python/src"], cwd=_ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return ["env", "PYTHONPATH=" + folder, os.path.join(tools, "python"), "-B"]


def run(arguments: argparse.Namespace, kind: Type[Upgrade]) -> int:
    """All rounds; the number of what was wrong."""
    released = nodes.Programs.of(arguments.released) if arguments.released else released_programs()
    today = nodes.Programs.of(arguments.programs or arguments.bin)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=arguments.folder))
        python = _released_python(folder)
        nodes.enter_own_network()  # After all downloads, and before anything starts a thread.
        cluster = stack.enter_context(nodes.Nodes(folder, _BASE, programs=released))
        cluster.use_tls()
        certs = str(cluster.certs / "root")
        commands = [[os.path.join(arguments.bin, "tests/released/upgrade_load"),
                     cluster.endpoints(), certs],
                    [*python, os.path.join(_HERE, "types_load.py"), cluster.endpoints(), certs,
                     folder, released.rasputin, today.rasputin]]
        upgrade = kind(cluster, released, today, certs)
        upgrade.begin()
        with contextlib.ExitStack() as running:  # It closes the input of each load, and waits.
            loads = [running.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))
                     for command in commands]
            upgrade.play(arguments.rounds)
        upgrade.check_stores()
        upgrade.wrong += sum(load.returncode != 0 for load in loads)
        print("%d replacements, %d wrong" % (upgrade.replacements, upgrade.wrong))
        return upgrade.wrong


def main(kind: Type[Upgrade] = Upgrade, about: Optional[str] = __doc__) -> None:
    """Reads the command line."""
    parser = argparse.ArgumentParser(description=(about or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--released", help="folder with the released programs, if they are built")
    parser.add_argument("--bin", default="bazel-bin", help="where bazel puts today's programs")
    parser.add_argument("--programs", help="folder with packaged programs to use instead of those")
    parser.add_argument("--folder", help="for data; it is emptied again")
    sys.exit(1 if run(parser.parse_args(), kind) else 0)


if __name__ == "__main__":
    main()
