"""The operator's work: the runbooks of the manual, followed without care."""

import contextlib
import os
import pathlib
import random
import signal
import subprocess
from functools import partial
from typing import Callable

from tests.harness.outcomes import Failed, expect
from tests.swarm.careless import slips
from tests.swarm.careless.ledger import KEYS, Ledger
from tests.swarm.careless.site import Site, copy

Step = Callable[[], object]
_GATE_SECONDS = 20


class Operator:
    def __init__(self, site: Site, ledger: Ledger) -> None:
        self._site, self._ledger, self._dice = site, ledger, site.dice
        self.undos: list[tuple[int, slips.Undo]] = []

    def list_chores(self) -> list[Step]:
        alone: list[Step] = [self.roll, self.roll, self.maintain, self.maintain, self.power_cycle]
        if len(self._site.members) < 3:
            return alone
        return [*alone, self.replace_node, self.recover, self.boot_clone]

    def _follow(self, steps: list[Step]) -> None:
        """Omits, repeats or swaps a step, or breaks off. He then begins again, with care."""
        careless, at = list(steps), self._dice.randrange(len(steps) - 1)
        first, second = steps[at:at + 2]
        careless[at:at + 2] = self._dice.choice(([second], [first, first, second], [second, first]))
        for step in careless[:self._dice.randint(at, 2 * len(steps))]:
            step()
        self._site.record.say("he begins the runbook again")
        for step in steps:
            step()

    def _slip(self, node: int, habit: float) -> None:
        dice = random.Random(habit)
        for slip in dict.fromkeys(dice.choices(slips.SLIPS, k=dice.choice((1, 1, 2)))):
            self.undos.append((node, slip(self._site, node, dice)))
            if slip not in (slips.changed_flag, slips.respelled_path):
                return

    def _routine(self) -> None:
        """Splits and moves ranges."""
        site, dice = self._site, self._dice
        with contextlib.suppress(Failed, IndexError):
            stores = site.stores_of(*site.running())
            for _ in range(dice.randint(1, 4)):
                site.type("range", "split", dice.choice(KEYS), seconds=3)
                one = dice.choice(site.read("range", "ls"))
                site.type("range", "replicas", one["range_id"], "replace",
                          dice.choice(one["replicas"])["store_id"], dice.choice(stores))

    def _lead_from(self, node: int) -> None:
        with contextlib.suppress(Failed):
            stores = self._site.stores_of(node)
            for one in self._site.read("range", "ls")[:4]:
                for store in {replica["store_id"] for replica in one["replicas"]} & set(stores):
                    self._site.type("lease", "transfer", one["range_id"], store, seconds=2)

    def roll(self) -> None:
        """Restarts all nodes with one habit, each as soon as his only check allows it."""
        site, habit = self._site, self._dice.random()
        asks_doctor = self._dice.random() < 0.3
        for node in self._dice.sample(site.members, len(site.members)):
            site.halt(node)
            if len(site.members) >= 3:
                left = self._ledger.for_all(self._ledger.write, KEYS[::4], 6)
                expect(not left, f"{'doctor' if asks_doctor else '/readyz'} let node {node} stop, "
                                 f"but {left[:1]} takes no write")
                if self._dice.random() < 0.4:
                    site.wait(11)
                    self._routine()
            self._slip(node, habit)
            site.boot(node)
            if not site.wait(_GATE_SECONDS, lambda: not site.problems() if asks_doctor else
                             site.is_ready(node)):
                return
            if any(undo.is_latent for _, undo in self.undos):
                return  # No check can know of damage that nobody has read yet.
            if len(site.members) >= 3:  # All is well, so he throws the old volumes away.
                self.undos = [one for one in self.undos if not one[1].needs_old_volume]

    def maintain(self) -> None:
        """Works on one node, and then gives it its work back."""
        site, node = self._site, self._dice.choice(self._site.members)
        site.halt(node)
        self._slip(node, self._dice.random())
        site.boot(node)
        site.wait(8, partial(site.is_ready, node))
        self._lead_from(node)
        site.wait(10)
        self._routine()

    def power_cycle(self) -> None:
        """Stops all nodes. The same mishap meets some of them, and they return in any order."""
        site, habit = self._site, self._dice.random()
        for node in site.members:
            site.halt(node)
        for node in self._dice.sample(site.members, self._dice.randint(1, len(site.members))):
            self._slip(node, habit)
        for node in self._dice.sample(site.members, len(site.members)):
            site.boot(node)
            site.wait(self._dice.choice((0, 3)))
        site.wait(15)

    def _add_node(self) -> int:
        site, node = self._site, self._site.take_machine()
        site.own_flags[node] = ["--seed-peers=" + ",".join(map(site.peer_endpoint, site.members))]
        site.members = [*site.members, node]
        return node

    def _lose(self, lost: list[int]) -> None:
        for node in lost:
            self._site.kill(node)
        self._site.members = [node for node in self._site.members if node not in lost]

    def _retire(self, *words: object) -> None:
        if self._site.type("store", *words, seconds=30):
            listed = [one["store_id"] for one in self._site.read("store", "ls")]
            expect(words[1] not in listed, f"{words} ended with 0, but the store is listed")

    def replace_node(self) -> None:
        site, dead = self._site, self._dice.choice(self._site.members)
        stores = site.stores_of(dead)
        self._lose([dead])
        self._retire("forget", self._dice.choice(site.stores_of(*site.members, dead)))
        node = self._add_node()
        self._follow([partial(site.boot, node), partial(site.wait, 8, partial(site.is_ready, node)),
                      *(partial(self._retire, "decommission", one, "--wait") for one in stores)])

    def recover(self) -> None:
        """Loses two nodes, while a third may be down for maintenance."""
        site = self._site
        site.type("plan", "pause")
        away, *lost = self._dice.sample(site.members, 3)
        if self._dice.random() < 0.7:
            site.halt(away)
        self._routine()
        stores, ranges = site.stores_of(*lost), site.read("range", "ls")
        self._lose(lost)
        for one in ranges:
            members = [replica["store_id"] for replica in one["replicas"]]
            # A range with a fourth member is moving, and may have dropped any of them since.
            if one["collection"] == "default" and len(set(members) & set(stores)) >= 2:
                self._ledger.excuse(one["start_key"], one["end_key"])
        reports = {node: f"{site.folder}/report{node}" for node in site.members}
        flags = ("--lost-stores=" + ",".join(map(str, stores)),
                 "--reports=" + ",".join(reports.values()), "--accept-loss-of-acknowledged-writes")
        self._follow([
            *(partial(site.halt, node) for node in reports),
            *(partial(site.offline, node, "recover", "inspect", f"--report={path}")
              for node, path in reports.items()),
            *(partial(site.offline, node, "recover", "lost-majority", *flags) for node in reports),
            *(partial(site.boot, node) for node in reports)])
        for _ in lost:
            site.boot(self._add_node())

    def boot_clone(self) -> None:
        """Clones all machines, may try them in a sandbox, and mixes one up with its original."""
        site = self._site
        clones = pathlib.Path(site.folder, f"clones{site.record.now():.0f}")
        clones.mkdir()
        self._signal_all(signal.SIGSTOP)
        for disk in (disk for node in site.members for disk in site.disks(node)):
            copy(disk, clones / disk.name)
        self._signal_all(signal.SIGCONT)
        lines = [[site.programs.rasputind,
                  *(flag.replace(site.folder, str(clones)) for flag in site.command(node))]
                 for node in site.members]
        for listed in clones.glob("*/STORE_DIRS"):
            listed.write_text(listed.read_text().replace(site.folder, str(clones)))
        if self._dice.random() < 0.7:
            script = "".join(f"timeout 6 {subprocess.list2cmdline(line)} & " for line in lines)
            subprocess.run(["unshare", "--net", "sh", "-c", f"ip link set lo up; {script} wait"],
                           capture_output=True, check=True)
        if self._dice.random() < 0.3:
            node = self._dice.choice(site.members)
            site.halt(node)
            self.undos.append(
                (node, slips.mount(site, site.storage(node) / "state", clones / f"n{node}/state")))
            site.boot(node)
            site.wait(8, partial(site.is_ready, node))
            return self._lead_from(node)
        done = subprocess.run(["timeout", "8", *self._dice.choice(lines),
                               "--listen-host=127.0.1.1"], capture_output=True, check=False)
        site.record.say(f"the clone has ended: {done.stderr[-300:]!r}")

    def _signal_all(self, number: int) -> None:
        for node in self._site.running():
            for pid in self._site.store_pids(node).values():
                os.kill(pid, number)
