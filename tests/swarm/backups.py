"""A continuous backup of the whole cluster, while tenants come and go."""

import contextlib
import itertools
import pathlib
import signal
import tempfile
import time
from typing import Iterator

from tests.harness import s3
from tests.harness.followers import Follower
from tests.harness.outcomes import Failed, Wrong, expect
from tests.swarm.cluster import ABSENT
from tests.swarm.plan import Plan
from tests.swarm.scene import Scene

# These are the bits of an event's level.
WINDOW, KEY, S3, TENANTS = 1, 2, 4, 8
_WINDOW_SECONDS = 10


def needs_s3(plan: Plan) -> bool:
    return any(one.kind == "follow" and one.level & S3 for one in plan.operations)


class Excused(Exception):
    """The backup has ended for a cause that the manual names."""


class FollowedBackup:
    """Writes to tenants of its own, so that their keys at each version are known."""

    def __init__(self, scene: Scene, stack: contextlib.ExitStack) -> None:
        self._scene, self._cluster = scene, scene.cluster
        level, cluster = scene.event.level, scene.cluster
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=cluster.folder)))
        self._server = stack.enter_context(s3.Server(folder)) if level & S3 else None
        self.words = [self._server.url(scene.name) if self._server else f"{folder}/backup"]
        if self._server:
            cluster.environment = self._server.environment()
        if level & KEY:
            (folder / "key").write_text(scene.dice.randbytes(32).hex())
            self.words.append(f"--key-file={folder}/key")
        self._tenants: list[str] = []
        self._numbers = itertools.count()
        self._writes: dict[bytes, int] = {}  # These keys of the newest tenant have these versions.
        stack.callback(self._drop_tenants, 0)
        stack.callback(lambda: cluster.insist("backups forget", scene.name, unless="no backup"))
        self._add_tenant()
        plain = ["--unencrypted"] if self._server and not level & KEY else []
        self._follower = Follower(
            cluster.command_line("--timeout=10m", "backup", *self.words, *plain,
                                 f"--name={scene.name}",
                                 f"--window={_WINDOW_SECONDS}s" if level & WINDOW else "--follow"),
            pathlib.Path(cluster.folder, f"{scene.name}.log"), environment=cluster.environment)
        stack.callback(self._follower.kill)

    def _add_tenant(self) -> None:
        self._tenants.append(f"{self._scene.name}-tenant{next(self._numbers)}")
        self._writes.clear()
        self._cluster.insist("collection create", self._tenants[-1])

    def _drop_tenants(self, kept: int) -> None:
        while len(self._tenants) > kept:
            self._cluster.insist("collection drop", self._tenants.pop(0), "--yes", unless=ABSENT)

    def _write(self) -> None:
        """Each attempt has a new key, because one that has failed may still take effect."""
        key = f"key{next(self._numbers)}"
        self._writes[key.encode()] = int(self._cluster.read(
            "kv set", key, "value", "--collection", self._tenants[-1])["version"])

    def _expect_code(self, code: object, wanted: object) -> None:
        if code != wanted:
            text = self._follower.obituary()
            raise (Excused if self._cluster.may_lack_history and "history" in text else Wrong)(text)

    def _lag(self, version: int) -> Iterator[str]:
        self._expect_code(self._follower.process.poll(), None)
        if self._follower.last_mark < version:
            yield f"the backup has no restore point at {version}"

    def _disturb(self) -> None:
        if self._server and self._scene.dice.random() < 0.6:
            self._cluster.record.say("the S3 server is killed")
            self._server.kill()
            time.sleep(self._scene.dice.uniform(0, 3))
            self._server.start()
        else:
            self._cluster.record.say("the follower is killed")
            self._expect_code(self._follower.kill(), -signal.SIGKILL)
            self._follower.start()

    def run(self) -> None:
        """Ends the follower when it has saved all writes of the tenants."""
        cluster, event = self._cluster, self._scene.event
        cluster.await_none(lambda: self._lag(1))
        end = time.monotonic() + event.seconds
        for turn in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
            if turn % 5 == 0:
                self._disturb()
            if event.level & TENANTS:
                self._add_tenant()
                self._drop_tenants(2)
            for _ in range(3):
                cluster.persist(self._write)
                time.sleep(0.6)
        cluster.await_none(lambda: self._lag(max(self._writes.values())))
        listed = cluster.persist(lambda: cluster.read("backups ls"))
        expect(self._scene.name in [one["name"] for one in listed], "the backup is not listed")
        self._expect_code(self._follower.kill(), -signal.SIGKILL)

    def check(self) -> int:
        """Returns a random moment. An upgraded cluster restores the newest tenant to it."""
        cluster, dice, marks = self._cluster, self._scene.dice, self._follower.marks
        try:
            saved = cluster.read("verify-backup", *self.words, seconds=120)
        except Failed as error:
            raise Wrong(str(error)) from error
        first, last = int(saved["first_mark"]), int(saved["last_mark"])
        prunable = last - (1000 * _WINDOW_SECONDS << 16) if self._scene.event.level & WINDOW else 0
        expect(first <= max(marks[0].version, prunable) and marks[-1].version <= last,
               f"the restore points from {first} to {last} lack some that were printed")
        at = max(first, dice.choice(list(self._writes.values())) - dice.randrange(2))
        if not cluster.is_upgraded:
            cluster.record.say("the restore is left out, since the last release refuses it")
            return at
        tenant, copy = self._tenants[-1], f"{self._scene.name}-copy"
        self._tenants.append(copy)
        cluster.insist("restore", *self.words, f"--at={at}", "--collection", tenant, "--into", copy,
                       unless="not empty")
        found = cluster.persist(lambda: cluster.ask("kv scan", "--keys-only", "--collection", copy))
        for key, version in self._writes.items():
            expect((key in found.split()) == (version <= at),
                   f"the restore to {at} is wrong about {key!r}, which was written at {version}")
        cluster.record.say(f"the restore to {at} is exact; the first restore point has advanced "
                           f"by {(first - marks[0].version >> 16) / 1000} s")
        return at
