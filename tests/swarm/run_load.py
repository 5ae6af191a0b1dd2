"""The load that judges whether runs of transactions, scans and counts see one state."""

import itertools
import threading
from typing import Any, Mapping, Optional, Sequence

from tests.harness.outcomes import Failed, expect
from tests.swarm.clients import Client, expect_any, may_have_happened
from tests.swarm.load import Load
from tests.swarm.tally import Tally

_INDEX, _COUNT, _TICK = b"0000/index", b"count", b"tick"
_ROWS = (b"0400/row", b"0800/row")
_SCANNED = b"0"  # All keys but the count and the tick have this prefix.
# These rows never change. They give each range several pages.
_STEADY = {b"%04d/steady" % place: b"steady" for place in range(50, 1000, 100)}
_VERSIONED = ("go", "c", "cpp")  # These libraries return the version of a transaction [L-31].
_SCANS_PER_STEP = 4


def state_of(edition: int) -> dict[bytes, bytes]:
    """Each commit replaces the index, and its row may move to another range."""
    return {_INDEX: b"index %d" % edition, _ROWS[edition % 2]: b"row %d" % edition, **_STEADY}


def _reads_of(steps: Sequence[dict[str, Any]], state: Mapping[bytes, bytes]) -> list[Any]:
    scanned = {key: value for key, value in state.items() if key.startswith(_SCANNED)}
    return [scanned if step["op"] == "scan" else state.get(step["key"])
            for step in steps if step["op"] in ("get", "scan")]


def _plain(read: Any) -> Any:
    return {row["key"]: row["value"] for row in read} if isinstance(read, list) else read


def _brief(read: Any) -> Any:
    """Leaves out the steady rows if they are all there."""
    if isinstance(read, dict) and _STEADY.items() <= read.items():
        return {key: value for key, value in read.items() if key not in _STEADY}
    return read


def check_runs(steps: Sequence[dict[str, Any]], all_reads: Sequence[Any]) -> None:
    """Each run begins with a get of the index, and may end after any step."""
    run: list[Any] = []
    state: dict[bytes, bytes] = {}
    for read in all_reads:
        if isinstance(read, bytes) and read.startswith(b"index "):
            run, state = [], state_of(int(read.split()[1]))
        run.append(_plain(read))
        expect(bool(state) and run == _reads_of(steps, state)[:len(run)],
               f"a run has read {list(map(_brief, run))}")


def check_version(steps: Sequence[dict[str, Any]], reads: Sequence[Any], rows: list[Any]) -> None:
    """The rows were read at the version that a transaction with these reads has returned."""
    seen, shown = list(map(_plain, reads)), _reads_of(steps, _plain(rows))
    expect(seen == shown, f"a transaction has read {list(map(_brief, seen))}, "
           f"but its version shows {list(map(_brief, shown))}")


def check_scan(rows: list[Any], reverse: bool = False) -> None:
    """A scan has all rows of one edition, each once and in order [L-8]."""
    found = _plain(rows)
    state = state_of(int(found.get(_INDEX, b"index 0").split()[1]))
    expect(found == state, f"a scan shows no single state: {_brief(found)}")
    keys = [row["key"] for row in rows]
    expect(keys == sorted(state, reverse=reverse), f"a scan repeats or swaps rows: {keys}")


def check_count(count: int) -> None:
    expect(count == len(state_of(0)), f"a count gives {count}, but each state has "
           f"{len(state_of(0))} rows")


class Runs(Load):
    """Transactions read an index and its row, while commits replace both.

    Some only read, some fail, and some count themselves and so run again. Meanwhile the reader
    scans and counts with the default options.
    """

    writers, has_reader, step_seconds_min = 2, True, 0.7
    needs_new_nodes = True
    shunned_options = ("history",)  # Only a load that reads at versions has it.
    clients, keys, value_bytes = (1, 3, 8), (2, 3), (8,)  # So many reads follow the index.

    def prepare(self, client: Client) -> None:
        self._editions, self._ticks = itertools.count(), itertools.count()
        self._tally = Tally()
        self._outcomes: list[tuple[bool, bool]] = []
        self._is_replacing = threading.Event()
        if self.work.library in _VERSIONED and "history" not in self.options:
            self.cluster.ask("collection update", self.collection, "--history=10m")
        client.call("commit", operations=self._replacement(*_STEADY))
        for key in ("0300", "0700"):
            self.cluster.ask("range split", key, "--collection", self.collection)

    def _replacement(self, *further_keys: bytes) -> list[dict[str, Any]]:
        state = state_of(next(self._editions))
        return [{"op": "set", "key": key, "value": state[key], "collection": self.collection}
                if key in state else {"op": "delete", "key": key, "collection": self.collection}
                for key in (_INDEX, *_ROWS, *further_keys)]

    def _transaction(self, ending: Optional[str]) -> dict[str, Any]:
        reads: list[dict[str, Any]] = [{"op": "scan", "prefix": _SCANNED},
                                       *({"op": "get", "key": key} for key in _ROWS)]
        steps: list[dict[str, Any]] = [{"op": "get", "key": _INDEX}]
        for read in self.dice.sample(reads, self.work.keys):
            steps += [{"op": "sleep", "wait_ms": self.dice.choice((0, 3, 20))}, read]
        if ending == "add":
            steps.append({"op": "add", "key": _COUNT, "amount": 1})
        elif ending == "fail":
            steps.append({"op": "fail"})
        return self._with_steps(steps)

    def _with_steps(self, steps: Sequence[dict[str, Any]]) -> dict[str, Any]:
        return {"op": "transaction",
                "steps": [{"collection": self.collection, **step} for step in steps]}

    def _slow_replacement(self) -> dict[str, Any]:
        return self._with_steps([self._pause(30), *self._replacement()])

    def _pause(self, ms_max: int) -> dict[str, Any]:
        return {"op": "sleep", "wait_ms": self.dice.randrange(ms_max)}

    def _race_for_versions(self, client: Client) -> None:
        """Reads an idle range and a busy one, whose key may change before a version is found."""
        idle, tick = {"op": "get", "key": min(_STEADY)}, {"op": "get", "key": _TICK}
        readers = [self._with_steps([self._pause(40), *gets, self._pause(40)])
                   for gets in ([idle, tick], [tick, idle])]
        ticks = [self._with_steps([self._pause(60), {**tick, "op": "set", "value": b"%d" % one}])
                 for one in itertools.islice(self._ticks, 3)]
        for command, answer in zip(readers, client.together(readers + ticks)):
            self._read_at_version(client, command, answer)

    def write(self, client: Client) -> int:
        endings = self.dice.choices((None, "fail", "add"), k=self.width)
        commands = [self._transaction(ending) for ending in endings]
        lone_get = self._with_steps([self._pause(30), {"op": "get", "key": _ROWS[0]}])
        self._is_replacing.set()
        *answers, lone_answer = client.together(
            [*commands, *(self._slow_replacement() for _ in range(3)), lone_get])
        for ending, command, answer in zip(endings, commands, answers):
            if ending == "add":
                self._outcomes.append(("ok" in answer, may_have_happened(answer)))
            if "ok" in answer:
                expect(len(answer.ok.all_reads) > self.work.keys, "a run's reads are missing")
                check_runs(command["steps"], answer.ok.all_reads)
        expect_any(answers[:self.width])
        expect_any(answers[self.width:])
        if self.work.library in _VERSIONED:
            for ending, command, answer in zip(endings, commands, answers):
                if not ending:
                    self._read_at_version(client, command, answer)
            self._read_at_version(client, lone_get, lone_answer)
            self._race_for_versions(client)
        return self.width + 9

    def _read_at_version(self, client: Client, command: dict[str, Any], answer: Any) -> None:
        if not (done := answer.ok):
            return
        expect(done.version, "a transaction that has read returns no version")
        try:
            rows = list(client.items("scan", at=done.version))
        except Failed as error:
            if str(error).startswith("OUT_OF_RANGE") and self.cluster.may_lack_history:
                return
            raise
        check_version(command["steps"], done.reads, rows)

    def read(self, client: Client) -> None:
        """Begins together with a writer's commits, because only then can a scan go wrong."""
        self._is_replacing.clear()
        for _ in range(_SCANS_PER_STEP if self._is_replacing.wait(2) else 1):
            options = self.dice.choice(({}, {"page_size": 1}, {"page_size": 2}))
            reverse = self.dice.random() < 0.3
            check_scan(list(client.items("scan", prefix=_SCANNED, reverse=reverse, **options)),
                       reverse)
            check_count(client.call("count", prefix=_SCANNED).count or 0)

    def audit(self, client: Client) -> None:
        while self._outcomes:
            self._tally.note(*self._outcomes.pop())
        self._tally.check(int(client.rows().get(_COUNT.decode(), 0)))
        self.check_copy(client)

    def check_copy(self, client: Client) -> None:
        if rows := list(client.items("scan", prefix=_SCANNED, snapshot=True)):
            check_scan(rows)
