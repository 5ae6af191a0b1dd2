"""The careless operator loses ranges, restores or gives up their data, and swaps collections.

The clients pause only from the last restore point to the loss. So a restore must bring back all
that was acknowledged, including what the surviving ranges have taken since.
"""

import contextlib
import itertools
import math
import pathlib
import signal
import subprocess
import threading
import time
from functools import partial
from typing import Any, Callable, Iterator, Sequence

from tests.harness import nodes
from tests.harness.callers import Caller
from tests.harness.outcomes import Failed, expect
from tests.swarm.careless.backup_chores import Archivist, found_with_ports, time_of
from tests.swarm.careless.site import Site
from tests.swarm.careless.tenants import Keyspace, Names, Tenant

_CHORES = 3
_WATCHED = "watched"
_SPLIT_BYTES = {"series": "8KiB", "files": "24KiB"}


class Witness:
    """Keeps using the keys from "m" on, through all nodes, and knows what they may hold."""

    def __init__(self, site: Site) -> None:
        self._site, self._stamps = site, itertools.count()
        self._callers = [Caller(site.endpoint(node)) for node in site.members]
        self.allowed: set[bytes] = set()  # With none, no call may succeed.

    def _call(self, rpc: str, **fields: Any) -> Any:
        for caller in self._callers * 10:
            if (answer := caller.call(rpc, 3, **fields)).code in ("OK", "NOT_FOUND"):
                return answer.responses[0] if answer.code == "OK" else None
            self._site.wait(0.3)
        raise Failed(f"{rpc}: {answer}")

    def stamp(self) -> bytes:
        """Gives the watched key a new value. The witness must not be watching."""
        value = b"%d" % next(self._stamps)
        self._call("KvService/Set", collection=_WATCHED, key=b"n", value=value)
        self.allowed = {value}
        return value

    def lock(self) -> int:
        lease = int(self._call("LeaseService/Grant", ttl_ms=3_600_000).lease_id)
        self._call("KvService/Set", collection=_WATCHED, key=b"o", lease_id=lease)
        return lease

    def expect_ended(self, lease: int) -> None:
        expect(self._call("LeaseService/Get", lease_id=lease) is None,
               "a lock is gone, and its holder has kept his lease")

    def _look(self, caller: Caller) -> None:
        before = self.allowed
        read = caller.call("KvService/Get", 1, collection=_WATCHED, key=b"n")
        if read.code == "OK" and (value := read.responses[0].value) not in before | self.allowed:
            self._site.record.find("answer", f"the watched key is {value!r}, not one of {before}")
        written = caller.call("KvService/Set", 1, collection=_WATCHED, key=b"p")
        if written.code == "OK" and not before | self.allowed:
            self._site.record.find("answer", "a lost range has taken a write")

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        stop = threading.Event()

        def watch(caller: Caller) -> None:
            with self._site.record.judging("the witness"):
                while not stop.wait(0.05) and not self._site.record.findings:
                    self._look(caller)
        threads = [threading.Thread(target=watch, args=(one,)) for one in self._callers]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()


class Rescuer(Archivist):
    def __init__(self, site: Site) -> None:
        super().__init__(site, more=[_WATCHED])
        self._witness = Witness(site)
        self._witness.stamp()
        self._must("range", "split", "m", "--collection", _WATCHED)
        for tenant in self._tenants:
            if tenant is not self._keyspace:
                self._must("collection", "update", tenant.name,
                           "--split-size-bytes", _SPLIT_BYTES.get(tenant.name, "64KiB"))
        self._let_work(8, 12)

    def list_chores(self) -> list[Callable[[], None]]:
        return [self.lose_ranges, self.lose_ranges, self.lose_ranges, self.swap_copies]

    def judge(self, since: float) -> None:
        """Looks at the live collections. All of them must fit into a backup."""
        self._let_work(1, 3)
        self._judge_live()
        self._must("backup", self._folder / "whole", "--keep=1")
        self._site.type("backups", "forget", self._folder / "whole")
        damaged = [one for one in self._site.problems() if one.startswith("collection-")]
        expect(not damaged, f"doctor still says {damaged}")

    def _harry(self, line: Sequence[object], between: Callable[[], object] = bool) -> bool:
        """Kills a command a little later each time, until it has ended by itself."""
        seconds = self._dice.uniform(0.01, 0.03)
        while True:
            with open(self._folder / "notes", "ab") as notes:
                process = nodes.spawn(line, stdout=notes, stderr=notes)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(seconds)
            process.kill()
            code = process.wait()
            self._site.record.say(f"after {seconds:.2f} s, {line[1:]} has ended with {code}")
            if code != -signal.SIGKILL:
                if code < 0:
                    self._site.record.find("crash", f"{line} has ended with {code}")
                return code == 0
            if seconds > 120:
                raise Failed(f"{line} does not end")
            between()
            seconds *= self._dice.uniform(1.1, 1.6)

    def _type_harried(self, *words: object, between: Callable[[], object] = bool) -> None:
        if not self._harry(self._site.command_line("--timeout=60s", *words), between):
            self._site.wait(3)
            self._must(*words)

    def _may_restart_node(self) -> None:
        if self._dice.random() < 0.08:
            node = self._dice.choice(self._site.members)
            self._site.kill(node)
            self._site.boot(node)
            self._site.wait(30, partial(self._site.is_ready, node))

    def _confine(self, store: int) -> None:
        """Leaves some ranges with one replica, on the store."""
        ranges, chosen = self._site.read("range", "ls"), []
        for name in (one.name for one in self._tenants if self._dice.random() < 0.7):
            own = [one for one in ranges if one["collection"] == name]
            chosen += self._dice.sample(own, min(len(own), self._dice.randint(1, 3)))
        watched = [one for one in ranges if one["collection"] == _WATCHED]
        for one in (*chosen, watched[-1]):
            self._site.type("range", "replicas", one["range_id"], "add", store, seconds=20)
            for other in {replica["store_id"] for replica in one["replicas"]} - {store}:
                self._site.type("range", "replicas", one["range_id"], "remove", other, seconds=20)
        self._site.wait(3)  # The other stores delete their replicas.

    def _recover(self, store: int) -> None:
        site = self._site
        self._halt_all()
        reports = {node: self._new_path("report") for node in site.members}
        for node, path in reports.items():
            expect(site.offline(node, "recover", "inspect", f"--report={path}"), "no report")
        words = ("recover", "lost-majority", f"--lost-stores={store}",
                 "--reports=" + ",".join(map(str, reports.values())),
                 "--accept-loss-of-acknowledged-writes")
        for node in self._dice.sample(site.members, len(site.members)):
            expect(self._harry(site.offline_line(node, *words)), "a repeated recovery fails")
            if self._dice.random() < 0.3:
                expect(site.offline(node, *words), "a finished recovery cannot be repeated")
        self._boot_all()

    def _list_damaged(self) -> set[str]:
        return {one["name"] for one in self._site.read("collection", "ls")
                if one.get("loss") and one["loss"]["name"] == one["name"]}

    def _blunder(self, older: pathlib.Path, damaged: set[str]) -> None:
        """Takes a wrong step, which must be refused."""
        name = self._dice.choice(sorted(damaged - {self._keyspace.name}))
        words = self._dice.choice((("restore", self._place, "--collection", name),
                                   ("restore", older, "--lost", "--collection", name),
                                   ("collection", "open", name),
                                   ("backup", self._new_path("without"))))
        expect(not self._site.type(*words, seconds=30), f"{words} has ended with 0")
        if words[0] == "backup":
            self._site.type("backups", "forget", words[1])

    def _accept(self, name: str) -> None:
        tenant = next((one for one in self._tenants if one.name == name), None)
        if isinstance(tenant, Names):
            tenant.may_lack_data = True
        if tenant is None:
            self._witness.allowed = {b""}
        notes = self._folder / "notes"
        began, said = time.time(), notes.stat().st_size
        self._type_harried("collection", "open", name, "--yes", between=self._may_restart_node)
        has_lost_trim = b"repeat your last trim" in notes.read_bytes()[said:]
        for life in list(tenant.histories[-1].lives.values()) if tenant else ():
            if life.may_come < began:
                life.may_go = min(life.may_go, began)
            if has_lost_trim and life.has_gone < began:
                life.has_gone = math.inf

    def _await_closing(self, lost: set[str]) -> None:
        """He does nothing for a while, and `doctor` must not let him forget."""
        if not self._site.wait(30, lambda: self._list_damaged() == lost):
            raise Failed(f"{sorted(lost)} have lost ranges, and {self._list_damaged()} are closed")
        self._site.wait(self._dice.uniform(0, 3))
        expect(self._site.wait(30, lambda: "collection-damaged" in self._site.problems()),
               "doctor does not name the loss")

    def _mend(self, lost: set[str], older: pathlib.Path, stamp: bytes) -> None:
        for _ in range(self._dice.randint(0, 3)):
            self._blunder(older, lost)
        accepted = {name for name in sorted(lost) if self._dice.random() < 0.35}
        for name in sorted(accepted):
            self._accept(name)
        if _WATCHED not in accepted:
            self._witness.allowed = {stamp}
        self._type_harried("restore", self._place, "--lost", between=self._may_restart_node)
        if self._dice.random() < 0.5:
            self._must("restore", self._place, "--lost")
        expect(not self._list_damaged(), "a restore has ended with 0, and left a loss")
        for one in self._site.read("collection", "ls"):
            if ".lost-" in one["name"]:
                self._must("collection", "drop", one["name"], "--yes")

    def lose_ranges(self) -> None:
        site, older = self._site, self._new_path("older")
        self._must("plan", "pause")
        self._must("backup", older, self._all)
        victim = site.take_machine()
        site.own_flags[victim] = [*site.own_flags[0], "--seed-peers=" + site.peer_endpoint(0)]
        site.boot(victim)
        site.wait(60, lambda: site.is_ready(victim) and site.stores_of(victim))
        (store,) = site.stores_of(victim)
        with self._working():
            self._confine(store)
        stamp, lease = self._witness.stamp(), self._witness.lock()
        expect(self._next_mark() is not None, "the service does not follow")
        self._service.terminate()
        self._service.wait(120)
        site.kill(victim)
        lost = {one["collection"] for one in site.read("range", "ls")
                if [replica["store_id"] for replica in one["replicas"]] == [store]} - {"(vacant)"}
        expect(_WATCHED in lost, "the watched range has not moved")
        self._witness.allowed = set()
        with self._working(), self._witness.watching():
            site.wait(self._dice.uniform(0, 3))
            self._recover(store)
            self._await_closing(lost)
            self._mend(lost, older, stamp)
            site.wait(2)
        self._witness.expect_ended(lease)
        self._must("plan", "resume")
        site.type("store", "decommission", store, "--wait", seconds=60)
        for place in (self._place, older):
            site.type("backups", "forget", place)
        self._begin_elsewhere()

    def swap_copies(self) -> None:
        """He puts copies in place, while a client goes on using the watched collection."""
        tenants: list[Tenant] = [one for one in self._tenants
                                 if not isinstance(one, Keyspace) and self._dice.random() < 0.6]
        saved, mark = self._witness.stamp(), self._next_mark()
        if mark is None:
            raise Failed("the service does not follow")
        self._let_work(1, 3)
        live, words = self._witness.stamp(), []
        copies = {name: f"copy{next(self._numbers)}"
                  for name in (_WATCHED, *(one.name for one in tenants))}
        for name, copy in copies.items():
            self._must("restore", self._place, f"--at={mark}", "--collection", name, "--into", copy,
                       "--with-retention")
            ids = {one["name"]: one["id"] for one in self._site.read("collection", "ls")}
            words += [f"{name}@{ids[name]}", f"{copy}@{ids[copy]}"]
        with self._witness.watching():
            self._site.wait(1)
            self._witness.allowed = {live, saved}
            self._type_harried("collection", "swap", *words, "--yes",
                               between=self._may_restart_node)
            self._witness.allowed = {saved}
            for tenant in tenants:
                tenant.go_back(time_of(mark))
            self._let_work(2, 4)
            self._must("collection", "swap", *words, "--yes")
        for copy in copies.values():
            self._must("collection", "drop", copy, "--yes")


def work(site: Site) -> None:
    """Is one shift."""
    site.members, site.seeds, site.has_two_disks = [0, 1, 2], range(3), False
    found_with_ports(site)
    with contextlib.closing(Rescuer(site)) as rescuer:
        rescuer.do_chores(_CHORES)
