"""The load that judges what every run of a transaction's function has read."""

import itertools
from typing import Any, Optional, Sequence

from tests.harness.outcomes import expect
from tests.swarm.clients import Client, expect_any, may_have_happened
from tests.swarm.load import Load
from tests.swarm.tally import Tally

_INDEX, _COUNT = b"0000/index", b"count"
_ROWS = (b"0400/row", b"0800/row")
_SCANNED = b"0"  # All keys but the count have this prefix.


def state_of(edition: int) -> dict[bytes, bytes]:
    """Each commit replaces the index, and its row may move to another range."""
    return {_INDEX: b"index %d" % edition, _ROWS[edition % 2]: b"row %d" % edition}


def check_runs(steps: Sequence[dict[str, Any]], all_reads: Sequence[Any]) -> None:
    """Each run begins with a get of the index, and may end after any step."""
    run: list[Any] = []
    state: dict[bytes, bytes] = {}
    for read in all_reads:
        if isinstance(read, bytes) and read.startswith(b"index "):
            run, state = [], state_of(int(read.split()[1]))
        run.append({row["key"]: row["value"] for row in read} if isinstance(read, list) else read)
        wanted = [state if step["op"] == "scan" else state.get(step["key"])
                  for step in steps if step["op"] in ("get", "scan")]
        expect(bool(state) and run == wanted[:len(run)], f"a run has read {run}")


class Runs(Load):
    """Transactions read an index and its row, while commits replace both.

    Some only read, some fail, and some count themselves and so run again.
    """

    writers, step_seconds_min = 2, 0.7
    clients, keys, value_bytes = (1, 3, 8), (2, 3), (8,)  # So many reads follow the index.

    def prepare(self, client: Client) -> None:
        self._editions = itertools.count()
        self._tally = Tally()
        self._outcomes: list[tuple[bool, bool]] = []
        client.call("commit", operations=self._replacement())
        for key in ("0300", "0700"):
            self.cluster.ask("range split", key, "--collection", self.collection)

    def _replacement(self) -> list[dict[str, Any]]:
        state = state_of(next(self._editions))
        return [{"op": "set", "key": key, "value": state[key], "collection": self.collection}
                if key in state else {"op": "delete", "key": key, "collection": self.collection}
                for key in (_INDEX, *_ROWS)]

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
        return {"op": "transaction",
                "steps": [{"collection": self.collection, **step} for step in steps]}

    def _slow_replacement(self) -> dict[str, Any]:
        return {"op": "transaction", "steps": [
            {"op": "sleep", "wait_ms": self.dice.randrange(30)}, *self._replacement()]}

    def write(self, client: Client) -> int:
        endings = self.dice.choices((None, "fail", "add"), k=self.width)
        commands = [self._transaction(ending) for ending in endings]
        answers = client.together(commands + [self._slow_replacement() for _ in range(3)])
        for ending, command, answer in zip(endings, commands, answers):
            if ending == "add":
                self._outcomes.append(("ok" in answer, may_have_happened(answer)))
            if "ok" in answer:
                expect(len(answer.ok.all_reads) > self.work.keys, "a run's reads are missing")
                check_runs(command["steps"], answer.ok.all_reads)
        expect_any(answers[:self.width])
        expect_any(answers[self.width:])
        return self.width + 9

    def audit(self, client: Client) -> None:
        while self._outcomes:
            self._tally.note(*self._outcomes.pop())
        self._tally.check(int(client.rows().get(_COUNT.decode(), 0)))
        self.check_copy(client)

    def check_copy(self, client: Client) -> None:
        rows = {key.encode(): value
                for key, value in client.rows(prefix=_SCANNED, snapshot=True).items()}
        edition = int(rows.get(_INDEX, b"index 0").split()[1])
        expect(not rows or rows == state_of(edition), f"the index and its row are {rows}")
