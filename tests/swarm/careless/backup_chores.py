"""The careless operator's work with backups, beside live clients of all five types."""

import contextlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading
import time
from typing import Callable, Iterator, Optional, Sequence

from tests.harness import nodes
from tests.harness.outcomes import Failed, expect
from tests.swarm.careless.site import Site, copy
from tests.swarm.careless.tenants import ETCD_PORT, KINDS, Keyspace, Tenant

_CHORES = 5
# This stands for a machine that shares a folder, but not its locks.
_LOCAL_LOCKS = b"int flock(int descriptor, int how) { return 0; }"


def time_of(mark: object) -> float:
    return (int(str(mark)) >> 16) / 1000


def _mark_of(moment: float) -> int:
    return int(moment * 1000) << 16


class Archivist:
    def __init__(self, site: Site, more: Sequence[str] = ()) -> None:
        """The collections in `more` are created and saved too, but have no tenant."""
        self._site, self._dice, self._folder = site, site.dice, pathlib.Path(site.folder)
        self._tenants = [kind(site) for kind in KINDS]
        self._keyspace = next(one for one in self._tenants if isinstance(one, Keyspace))
        self._all = "--collection=" + ",".join([*more, *(one.name for one in self._tenants)])
        self._numbers = itertools.count()
        self._processes: list[nodes.Process] = []
        self._place = self._new_path("followed")
        self._promised: list[int] = []  # The followed backup has had these restore points.
        for name in more:
            self._must("collection", "create", name)
        for tenant in self._tenants:
            self._must("collection", "create", tenant.name, *tenant.flags)
        with self._working():
            site.wait(30, lambda: all(len(one.histories[0].certain(time.time(), 0)) > 20
                                      for one in self._tenants))
        self._service = self._follow()

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()

    def list_chores(self) -> list[Callable[[], None]]:
        return [self.take_nightly, self.pause_service, self.start_second_service, self.put_back,
                self.restore_under_clients, self.restore_under_clients, self.lose_file,
                self.mistype_window, self.import_keyspace]

    def _new_path(self, name: str) -> pathlib.Path:
        return self._folder / f"{name}{next(self._numbers)}"

    def _must(self, *words: object) -> None:
        if not any(self._site.type(*words, seconds=40) for _ in range(2)):
            raise Failed(f"{words} fails")

    def _start(self, *words: object, **variables: str) -> nodes.Process:
        self._site.record.say(f"he starts {words} {variables}")
        with open(self._folder / "marks", "ab") as out, open(self._folder / "notes", "ab") as err:
            self._processes.append(nodes.spawn(self._site.command_line("--timeout=40s", *words),
                                               stdout=out, stderr=err, env=os.environ | variables))
        return self._processes[-1]

    def _follow(self, window: str = "7d", **variables: str) -> nodes.Process:
        return self._start("backup", self._place, self._all, "--window", window, **variables)

    def _end(self, process: nodes.Process) -> None:
        process.send_signal(self._dice.choice((signal.SIGTERM, signal.SIGKILL)))
        process.wait(120)

    def _next_mark(self) -> Optional[int]:
        """Returns a restore point from after the call. The service is restarted twice at most."""
        now = _mark_of(time.time() + 0.02)

        def marks() -> list[int]:
            lines = (self._folder / "marks").read_text().split("\n")[:-1]
            return [mark for line in lines
                    if line.startswith("mark ") and (mark := int(line.split()[1])) > now]
        for _ in range(3):
            if self._service.poll() is not None:
                self._service = self._follow()
            self._site.wait(40, lambda: marks() or self._service.poll() is not None)
            if marks():
                return marks()[0]
        return None

    @contextlib.contextmanager
    def _working(self) -> Iterator[None]:
        stop = threading.Event()

        def work(tenant: Tenant) -> None:
            with self._site.record.judging(tenant.name):
                while not stop.wait(0.1):
                    with contextlib.suppress(Failed):
                        tenant.step()
        threads = [threading.Thread(target=work, args=(one,)) for one in self._tenants]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def _let_work(self, least: float = 2, most: float = 8) -> None:
        with self._working():
            self._site.wait(self._dice.uniform(least, most))

    def _judge_restore(self, place: pathlib.Path, at: Optional[int], tenants: Sequence[Tenant],
                       may_refuse: bool = False) -> None:
        """A restore that ends with 0 equals the cluster at its restore point."""
        for tenant in tenants:
            name = f"copy{next(self._numbers)}"
            done = self._site.cli("--timeout=40s", "--output=json", "restore", place,
                                  "--into", name, "--collection", tenant.name,
                                  "--without-retention", *([f"--at={at}"] if at else []))
            what = f"the restore of {tenant.name} from {place.name} at {at}"
            self._site.record.say(f"{what} ended with {done.returncode} {done.stderr[-300:]!r}")
            if done.returncode != 0:
                expect(may_refuse and done.returncode in (1, 4), f"{what} says {done.stderr!r}")
                continue
            moment = time_of(json.loads(done.stdout)["mark"])
            if wrong := tenant.facts_at(moment).judge(tenant.read(name), moment, moment):
                self._site.record.find("command", f"{what} ended with 0, but {wrong}")
            self._must("collection", "drop", name, "--yes")

    def _judge_live(self) -> None:
        for tenant in self._tenants:
            began, found = time.time(), tenant.read(tenant.name)
            if wrong := tenant.histories[-1].judge(found, began, time.time()):
                self._site.record.find("data", f"in the live {tenant.name}, {wrong}")

    def do_chores(self, count: int) -> None:
        self.judge(time.time())
        for chore in self._dice.choices(self.list_chores(), k=count):
            self._site.record.say(f"BEGIN {chore.__name__}")
            began = time.time()
            with self._site.record.judging(chore.__name__, wrong="command", failed="healing"):
                chore()
                self.judge(began)
            if self._site.record.findings:
                return

    def judge(self, since: float) -> None:
        """Looks at the live collections, and at the followed backup up to the present."""
        mark = self._next_mark()
        if mark is None:
            raise Failed("the service does not follow: " +
                         (self._folder / "notes").read_text()[-600:])
        self._judge_live()
        self._promised.append(mark)
        with self._working():
            self._judge_restore(self._place, mark, self._tenants)
            self._judge_restore(self._place, self._promised[0], [self._dice.choice(self._tenants)])
            self._judge_restore(self._place, self._dice.randint(_mark_of(since), mark),
                                self._tenants, may_refuse=True)

    def _begin_elsewhere(self) -> None:
        self._end(self._service)
        self._place, self._promised = self._new_path("followed"), []

    def take_nightly(self) -> None:
        place = self._folder / "nightly"
        words = ("backup", place, self._all, "--keep=2", "--bytes-per-second=150000")
        with self._working():
            if self._dice.random() < 0.5:
                interrupted = self._start(*words)
                self._site.wait(self._dice.random())
                self._end(interrupted)
            self._must(*words)
        self._judge_restore(max(place.glob("backup-*")), None, self._tenants)

    def pause_service(self) -> None:
        self._end(self._service)
        self._let_work(5, 14)

    def start_second_service(self) -> None:
        shim = self._new_path("local_locks")
        subprocess.run(["cc", "-shared", "-xc", "-o", shim, "-"], input=_LOCAL_LOCKS, check=True)
        for _ in range(2):
            if self._dice.random() < 0.7:
                self._service.send_signal(signal.SIGSTOP)
            second = self._follow(LD_PRELOAD=str(shim))
            self._let_work(1, 4)
            self._service.send_signal(signal.SIGCONT)
            self._let_work(2, 5)
            self._end(second)

    def _halt_all(self) -> None:
        for node in self._site.members:
            self._site.kill(node)

    def _boot_all(self) -> None:
        for node in self._site.members:
            self._site.boot(node)
        self._site.wait(60, lambda: all(map(self._site.is_ready, self._site.members)))

    def put_back(self) -> None:
        """All nodes go back to snapshots of their disks, and the service is left running."""
        disks = {disk: self._new_path("snapshot")
                 for node in self._site.members for disk in self._site.disks(node)}
        self._halt_all()
        moment = time.time()
        for disk, snapshot in disks.items():
            copy(disk, snapshot)
        self._boot_all()
        self._let_work()
        last = self._next_mark()
        self._halt_all()
        for disk, snapshot in disks.items():
            shutil.rmtree(disk)
            snapshot.rename(disk)
        for tenant in self._tenants:
            tenant.go_back(moment)
        self._keyspace.revision = 0  # A whole cluster cannot know that it went back.
        self._boot_all()
        self._let_work()
        if self._next_mark() is None:
            self._judge_restore(self._place, last, self._tenants)
            self._begin_elsewhere()

    def restore_under_clients(self) -> None:
        """He restores in place while clients keep trying, and interrupts and repeats that."""
        mark = self._dice.choice(self._promised)
        tenants = self._dice.sample(self._tenants, self._dice.randint(2, len(self._tenants)))
        for tenant in tenants:
            self._must("collection", "drop", tenant.name, "--yes")
            tenant.go_back(time_of(mark))
        words = ("restore", self._place, f"--at={mark}", "--with-retention",
                 "--collection=" + ",".join(one.name for one in tenants))
        with self._working():
            first = self._start(*words)
            time.sleep(self._dice.expovariate(3))
            first.send_signal(self._dice.choice((signal.SIGKILL, signal.SIGSTOP)))
            self._site.wait(self._dice.uniform(0, 3))
            second = self._start(*words)
            time.sleep(self._dice.expovariate(2))
            first.send_signal(signal.SIGCONT)
            codes = [first.wait(120), second.wait(120)]
            self._site.record.say(f"the two restores have ended with {codes}")
            if 0 not in codes:
                self._site.type(*words, seconds=40)
            self._site.wait(2)

    def lose_file(self) -> None:
        files = sorted(self._place.iterdir())
        file = self._dice.choice((self._place / "MANIFEST", self._dice.choice(files)))
        self._end(self._service)
        self._site.record.say(f"he deletes {file.name}")
        file.unlink(missing_ok=True)
        self._let_work()
        self._judge_restore(self._place, None, self._tenants, may_refuse=file.name != "MANIFEST")
        if not self._site.type("verify-backup", self._place):
            self._begin_elsewhere()

    def mistype_window(self) -> None:
        self._end(self._service)
        self._service = self._follow("2s")
        self._let_work(7, 10)
        self._end(self._service)

    def import_keyspace(self) -> None:
        """He takes the keyspace back to a snapshot, perhaps while the service is down."""
        file, name = self._new_path("etcd"), self._keyspace.name
        self._must("etcd", "export", name, file)
        moment = time.time()
        self._let_work(1, 2)
        self._must("collection", "drop", name, "--yes")
        self._keyspace.go_back(0)
        self._must("collection", "create", name, *self._keyspace.flags)
        self._next_mark()
        if self._dice.random() < 0.7:
            self._end(self._service)
        self._keyspace.go_back(moment)
        self._must("etcd", "import", name, file)
        for life in self._keyspace.histories[-1].lives.values():
            life.has_come = max(life.has_come, time.time())
        self._let_work(5, 12)


def found_with_ports(site: Site) -> None:
    for node in site.members:
        site.own_flags[node] += [f"--etcd-ports={ETCD_PORT}-{ETCD_PORT + 3}"]
        site.boot(node)
    site.wait(60, lambda: site.cli("cluster", "init", endpoints=site.endpoint(0)).returncode == 0)
    site.wait(60, lambda: all(map(site.is_ready, site.members)))


def work(site: Site) -> None:
    """Is one shift."""
    found_with_ports(site)
    with contextlib.closing(Archivist(site)) as archivist:
        archivist.do_chores(_CHORES)
