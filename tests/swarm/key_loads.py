"""The loads on keys, transactions, subscriptions, leases and locks."""

import base64
import collections
import contextlib
import itertools
import json
import pathlib
import time
from typing import Any, Iterable

from tests.harness.outcomes import Failed, expect
from tests.harness.registers import Registers, number_in, value_of
from tests.swarm.clients import Client, expect_any, may_have_happened
from tests.swarm.history import History
from tests.swarm.load import STEP_BYTES_MAX, Load
from tests.swarm.record import DELETIONS, PULSE
from tests.swarm.tally import Tally

_CLOCK_SLACK_MS = 50  # Versions may run a little ahead of the clock.


class Pulse(Load):
    """Sets small keys of three ranges through the sound nodes, each until it succeeds."""

    step_seconds_min, shunned_options = 0.15, ("durability",)

    @property
    def collection(self) -> str:
        return PULSE

    def prepare(self, client: Client) -> None:
        self._registers = Registers()
        self._key = "0000"
        for key in ("0500", "0750"):
            self.cluster.ask("range split", key)

    def write(self, client: Client) -> int:
        if client.endpoints != (sound := self.cluster.sound_endpoints()):
            client.connect(sound)
        value = self._registers.value(self.work.value_bytes)
        with self._registers.writing({self._key: value}):
            client.call("set", key=self._key.encode(), value=value)
        self._key = f"{self.dice.randrange(self.work.keys):04}"
        return 1

    def audit(self, client: Client) -> None:
        self._registers.check_all(client.rows())


class Hot(Load):
    """Two processes contend for a few keys. Their history must be linearizable."""

    writers, shunned_options = 2, ("durability",)
    clients, keys, value_bytes = (1, 4), (1, 4), (8, 3000)

    def prepare(self, client: Client) -> None:
        self._history = History()
        self._numbers = itertools.count(1)
        self._seen: dict[bytes, Any] = {}
        self._unknown = 0

    def _command(self, *ops: str) -> dict[str, Any]:
        # Each unknown outcome doubles the checker's work, so the load moves on to other keys.
        key = b"%04d/%d" % (self.dice.randrange(self.work.keys) * 250, self._unknown // 4)
        command: dict[str, Any] = {"op": self.dice.choice(ops), "key": key}
        if command["op"] in ("set", "cas"):
            command["value"] = value_of(next(self._numbers), self.work.value_bytes)
        if command["op"] == "cas":
            seen = self._seen.get(key)
            command |= {"expected_value": seen} if seen else {"expected_absent": True}
        return command

    def _run(self, client: Client, commands: list[dict[str, Any]]) -> list[Any]:
        called = time.monotonic_ns()
        answers = client.together(commands)
        for command, answer in zip(commands, answers, strict=True):
            self._history.note(command, answer, called, time.monotonic_ns())
            self._seen[command["key"]] = (answer.ok or {}).get("value") or command.get("value")
            self._unknown += bool(answer.error and answer.error.outcome_unknown)
        return answers

    def write(self, client: Client) -> int:
        writes = [self._command("set", "cas", "cas", "delete") for _ in range(self.width)]
        expect_any(self._run(client, [self._command("get"), *writes])[1:])
        return self.width

    def audit(self, client: Client) -> None:
        for key in list(self._seen):
            expect_any(self._run(client, [{"op": "get", "key": key}]))
        self._history.check(pathlib.Path(self.cluster.folder, f"{self.collection}.history"))


class Past:
    """Knows when the writes of one key were acknowledged. Times are seconds."""

    def __init__(self) -> None:
        self._writes: dict[int, tuple[float, int]] = {}  # Versions have a time and a number.

    def note(self, version: int, number: int, acknowledged: float) -> None:
        self._writes[version] = acknowledged, number

    def check(self, version: int, number: int, fresh_to: float) -> None:
        """The read must include all that was acknowledged before `fresh_to`."""
        due = max((one for one, (at, _) in self._writes.items() if at < fresh_to), default=0)
        expect(version >= due, f"a stale read got the version {version}, but {due} was due")
        expect(self._writes.get(version, (0, number))[1] == number,
               f"a stale read got write {number} at the version {version} of another")


class Stale(Load):
    """Reads with bounded staleness after each write, which any replica may answer."""

    step_seconds_min, shunned_options = 0.3, ("durability",)
    clients, keys, value_bytes = (1, 4), (1, 4), (8, 3000)

    def prepare(self, client: Client) -> None:
        self._registers = Registers()
        self._pasts = {b"%04d" % (250 * one): Past() for one in range(self.work.keys)}

    def write(self, client: Client) -> int:
        key, past = self.dice.choice(list(self._pasts.items()))
        value = self._registers.value(self.work.value_bytes)
        with self._registers.writing({key.decode(): value}):
            version = client.call("set", key=key, value=value).version
        past.note(version, number_in(value), time.monotonic())
        for bound_ms in self.dice.choices((100, 1000, 5000), k=self.width):
            fresh_to = time.monotonic() - (bound_ms + _CLOCK_SLACK_MS) / 1000
            got = client.call("get", key=key, staleness_ms=bound_ms)
            past.check(got.version if got else 0, number_in(got and got.value),
                       fresh_to if self.cluster.has_true_clocks else 0)
        return 1

    def audit(self, client: Client) -> None:
        self._registers.check_all(client.rows())


class Crowd(Load):
    """Many clients work at once, each on keys of its own, and then make way for new ones.

    A client is a pipeline, which has its own client id and stream.
    """

    clients, keys = (1, 10, 100, 1000), (1, 16, 128)
    value_bytes = (8, 300, 3000, 3000, 70_000, 4_000_000)

    def prepare(self, client: Client) -> None:
        self._registers = Registers()
        self._versions: dict[str, int] = {}
        self._ops = [self.dice.choice(("set", "cas")),
                     *self.dice.sample(("set", "cas", "get", "delete"), self.dice.randrange(4))]
        values = min(2000, STEP_BYTES_MAX // self.work.value_bytes)
        self._depth = max(1, min(self.work.keys, values // self.width))

    def _command(self, key: str, op: str) -> dict[str, Any]:
        command: dict[str, Any] = {"op": op, "key": key.encode()}
        if op in ("set", "cas"):
            command["value"] = self._registers.value(self.work.value_bytes)
        if op == "cas":
            version = self._versions.get(key)
            command |= {"expected_version": version} if version else {"expected_absent": True}
        return command

    def _note(self, command: dict[str, Any], answer: Any) -> None:
        key, op, got = command["key"].decode(), command["op"], answer.ok
        if "ok" not in answer:
            if op != "get" and may_have_happened(answer):
                self._registers.note(key, command.get("value"), False)
            return
        self._versions[key] = got.version if got and op != "delete" else 0
        if op == "get" or (op == "cas" and not got.success):
            if not (got and got.value_omitted):
                self._registers.check(key, got and got.value)
        else:
            if op == "delete" and not got.value_omitted:
                self._registers.check(key, got.previous_value)
            self._registers.note(key, command.get("value"), not got.early)

    def write(self, client: Client) -> int:
        lists = [[self._command(f"{(owner * 617 + key * 61) % 1000:04}/{owner}/{key}",
                                self.dice.choice(self._ops) if owner + key else self._ops[0])
                  for key in range(self._depth)] for owner in range(self.width)]
        op = "batch" if self.dice.random() < 0.2 else "pipeline"
        additions = []
        for commands, answer in zip(lists, client.together(
                [{"op": op, "operations": commands} for commands in lists]), strict=True):
            for command, one in zip(commands, answer.ok or [answer] * len(commands), strict=True):
                self._note(command, one)
                if "value" in command:
                    additions.append(one)
        expect_any(additions)
        return self.width * self._depth

    def audit(self, client: Client) -> None:
        self._registers.check_all(client.rows())

    def check_copy(self, client: Client) -> None:
        for value in client.rows().values():
            number_in(value)


def transfers_in(rows: dict[str, bytes]) -> int:
    total = sum(int(value) for key, value in rows.items() if key.endswith("/account"))
    expect(total == 0, f"the accounts hold {total} instead of 0")
    return sum(int(value) for key, value in rows.items() if key.endswith("/count"))


def apply_transfers(copy: dict[str, bytes], changes: Iterable[Any]) -> dict[str, bytes]:
    """Returns the copy after a batch, in which each transaction must be one transfer."""
    copy = dict(copy)
    moved: dict[int, dict[str, int]] = collections.defaultdict(dict)
    for change in changes:
        key = change.key.decode()
        previous = change.previous.value if change.previous else None
        expect(previous == copy.get(key),
               f"the subscriber had {copy.get(key)!r} for {key}, and is told of {previous!r}")
        moved[change.transaction][key] = int(change.value) - int(previous or 0)
        copy[key] = change.value
    for number, amounts in moved.items():
        counts = [amount for key, amount in amounts.items() if key.endswith("/count")]
        expect(bool(number) and len(amounts) == 3 and counts == [1] and sum(amounts.values()) == 1,
               f"the transaction {number} is no transfer: {amounts}")
    return copy


class Bank(Load):
    """Moves money between ranges. A subscriber must see every transfer once and whole.

    It begins only after an upgrade, because the last release gives no positions.
    """

    has_reader, step_seconds_min = True, 0.7
    clients, keys, value_bytes = (1, 3, 8), (4, 100), (8,)

    def prepare(self, client: Client) -> None:
        self._tally = Tally()
        self.cluster.ask("range split", "0500", "--collection", self.collection)
        self._copy: dict[str, bytes] = {}
        self._start: dict[str, object] = {}  # It is empty until there is a copy.
        if self.cluster.is_upgraded:
            self._copy_anew(client)

    def _copy_anew(self, client: Client) -> None:
        mark = client.call("snapshot", hold_ms=600_000).version
        self._copy, self._start = client.rows(at=mark), {"after_version": mark}

    def _transfer(self, teller: int) -> dict[str, Any]:
        amount = self.dice.randint(1, 50)
        keys = [b"%04d/account" % (one * 1000 // self.work.keys)
                for one in self.dice.sample(range(self.work.keys), 2)] + [b"%04d/count" % teller]
        return {"op": "transaction", "steps": [
            {"op": "add", "collection": self.collection, "key": key, "amount": change}
            for key, change in zip(keys, (amount, -amount, 1))]}

    def write(self, client: Client) -> int:
        answers = client.together([self._transfer(teller) for teller in range(self.width)])
        for answer in answers:
            self._tally.note("ok" in answer, may_have_happened(answer))
        expect_any(answers)
        if self.dice.random() < 0.2:
            self._tally.check(transfers_in(client.rows(snapshot=True)))
        return 3 * self.width

    def read(self, client: Client) -> None:
        if not self.cluster.is_upgraded:
            time.sleep(1)
            return
        if not self._start:
            self._copy_anew(client)
        try:
            if not (batch := client.follow("subscribe", previous=True, **self._start)):
                return
        except Failed as error:
            if str(error).startswith("OUT_OF_RANGE"):
                expect(self.cluster.may_lack_history, f"the subscriber got {error}")
                self._copy_anew(client)
            raise
        self._copy = apply_transfers(self._copy, batch.changes or ())
        self._start = {"after": batch.position}

    def audit(self, client: Client) -> None:
        rows = client.rows(snapshot=True)
        self._tally.check(transfers_in(rows))
        if self.cluster.is_upgraded and rows != self._copy:
            raise Failed("the subscriber has not got all transfers")

    def check_copy(self, client: Client) -> None:
        transfers_in(client.rows())


class Locks(Load):
    """Two processes contend for a lock. Tokens rise with the versions of guarded writes.

    The writers also leave keys behind that must end with a lease or a time to live.
    """

    writers, step_seconds_min = 2, 2
    clients, keys, value_bytes = (1,), (1,), (8,)

    def prepare(self, client: Client) -> None:
        self._tokens: dict[int, int] = {}  # The keys are versions.

    def write(self, client: Client) -> int:
        key = b"brief/%d" % self.dice.randrange(1000)
        lease = client.call_plain("lease_grant", ttl_ms=5000).lease
        try:
            life = self.dice.choice(({"lease": lease}, {"expires_after_ms": 3000}))
            client.call("set", key=key, value=b"brief", **life)
        finally:
            client.call_plain(self.dice.choice(("lease_revoke", "lease_abandon")))
        if not (lock := client.call("lock", key=b"lock", ttl_ms=5000, wait_ms=10_000)):
            raise Failed("the lock stayed taken")
        try:
            if (done := client.call("lock_set", key=b"fence", value=b"%d" % lock.token)).success:
                self._tokens[done.version] = lock.token
        finally:
            client.call_plain("unlock")
        return 2

    def audit(self, client: Client) -> None:
        tokens = [token for _, token in sorted(self._tokens.items())]
        expect(tokens == sorted(set(tokens)), f"the fencing tokens do not rise: {tokens}")
        rows = client.rows()
        expect(int(rows.get("fence", 0)) >= max(tokens, default=0), "a guarded write is lost")
        if left := [key for key in rows if key.startswith("brief/")]:
            raise Failed(f"{left} have outlived their time")


class Backlog(Load):
    """Imports chunks of rows through the command line, and lists them.

    With `keys` chunks, or when an import fails beside a full disk, it deletes the older half.
    """

    shunned_options, needs_new_nodes = ("durability", "history"), True
    clients, keys, value_bytes = (1,), (8, 40, 400), (100, 3000, 3000, 70_000)

    def prepare(self, client: Client) -> None:
        chunk_bytes = max(2 << 20, self.work.bytes_per_second // 2)
        self._rows = min(5000, chunk_bytes // self.work.value_bytes)
        self._numbers = itertools.count(1)
        self._is_whole: dict[int, bool] = {}  # The keys are the chunks that may exist.
        self._deleted: list[int] = []
        self._doomed: collections.deque[int] = collections.deque()

    def _ask(self, command: str, *words: str, data: bytes = b"") -> bytes:
        return self.cluster.ask(command, *words, "--collection", self.collection, data=data,
                                seconds=20, is_quiet=True)

    def _import(self) -> None:
        chunk = next(self._numbers)
        self._is_whole[chunk] = False
        self._ask("kv import", data=b"".join(
            b'{"key":"%04d/%d","value_base64":"%s"}\n' % (
                chunk, row, base64.b64encode(value_of(chunk, self.work.value_bytes)))
            for row in range(self._rows)))
        self._is_whole[chunk] = True

    def _doom_half(self) -> None:
        with contextlib.suppress(Failed):
            count = int(self._ask("kv count").split()[0])
            expect(count >= self._rows * sum(self._is_whole.values()), f"only {count} rows exist")
        self._doomed.extend(list(self._is_whole)[:(len(self._is_whole) + 1) // 2])

    def write(self, client: Client) -> int:
        while self._doomed:
            chunk = self._doomed[0]
            was_whole = self._is_whole.pop(chunk, False)
            with self.step("deleter", DELETIONS):
                self._ask("kv del", f"--prefix={chunk:04}/", "--yes")
            self._doomed.popleft()
            if was_whole:
                self._deleted.append(chunk)
        try:
            self._import()
        except Failed:
            if not all(map(self.cluster.has_room, self.cluster.seeds)):
                self._doom_half()
            raise
        if len(self._is_whole) >= self.work.keys:
            self._doom_half()
        return self._rows

    def audit(self, client: Client) -> None:
        counts = collections.Counter(
            line[:4] for line in self._ask("kv scan", "--keys-only").splitlines())
        whole = [chunk for chunk, is_whole in self._is_whole.items() if is_whole]
        for chunk in whole + self._deleted:
            found, wanted = counts[b"%04d" % chunk], self._rows * (chunk in whole)
            expect(found == wanted, f"chunk {chunk} has {found} rows instead of {wanted}")
        for chunk in self.dice.sample(whole, min(4, len(whole))):
            for line in self._ask("kv export", f"--prefix={chunk:04}/").splitlines():
                expect(number_in(base64.b64decode(json.loads(line)["value_base64"])) == chunk,
                       f"chunk {chunk} has a row of another")
