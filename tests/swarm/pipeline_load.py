"""The load that judges the order of each key in a pipeline [L-38]."""

import collections
import itertools
from typing import Any, Mapping, Sequence

from tests.harness.outcomes import expect
from tests.harness.registers import number_in, value_of
from tests.swarm.clients import Client, expect_any
from tests.swarm.load import Load

_OPERATIONS_PER_KEY = 6
_HASTY_MS = 400  # With this timeout, even a brief fault leaves outcomes unknown.


class ProgramOrder:
    """Replays pipelines in the order of the program. Writes have numbers, and 0 is absence.

    A write with an unknown outcome may take effect at any later time, so no later pipeline may
    use its key.
    """

    def __init__(self) -> None:
        self.numbers: collections.Counter[bytes] = collections.Counter()
        self.unknown: dict[bytes, int] = {}  # These keys may hold these numbers instead.

    def check(self, commands: Sequence[Mapping[str, Any]], answers: Sequence[Any]) -> None:
        """Takes one pipeline. What follows a refused write may have begun after it, and succeed."""
        failed: set[bytes] = set()
        for place, (command, answer) in enumerate(zip(commands, answers, strict=True)):
            key, error = command["key"], answer.error
            name = f"operation {place} of a pipeline, a {command['op']} of {key.decode()},"
            if not error or error.outcome_unknown:
                expect(key not in self.unknown, f"{name} was sent behind an unknown outcome")
                self._replay(name, command, answer)
            elif (error.reason or error.code) == "FAILED_PRECONDITION":
                expect(key in failed, f"{name} was refused behind no failed write: {error.message}")
            if error and command["op"] != "get":
                failed.add(key)

    def _replay(self, name: str, command: Mapping[str, Any], answer: Any) -> None:
        key, op, got = command["key"], command["op"], answer.ok or {}
        before = self.numbers[key]
        writes = op != "get" and (op != "cas" or number_in(command.get("expected_value")) == before)
        after = number_in(command.get("value")) if writes else before
        if answer.error:
            self.unknown[key] = after
            return
        if op == "cas":
            expect(bool(got.get("success")) == writes,
                   f"{name} has {'failed' if writes else 'succeeded'} behind write {before}")
        if (op == "delete" or not writes) and not got.get("value_omitted"):
            found = number_in(got.get("previous_value" if op == "delete" else "value"))
            expect(found == before, f"{name} found write {found} instead of {before}")
        self.numbers[key] = after

    def check_all(self, rows: Mapping[bytes, bytes]) -> None:
        for key in {*rows, *self.numbers}:
            found = number_in(rows.get(key))
            expect(found in (self.numbers[key], self.unknown.get(key)),
                   f"{key.decode()} ends with write {found} instead of {self.numbers[key]}")


class Pipelines(Load):
    """Each pipeline gives several operations to each of its keys, and does not wait between them.

    It has keys of its own in two ranges, so the program alone decides each result.
    """

    shunned_options = ("durability",)
    clients, keys, value_bytes = (1, 3, 8), (2, 8), (8, 3000)

    def prepare(self, client: Client) -> None:
        self._order = ProgramOrder()
        self._numbers = itertools.count(1)
        self._values: dict[bytes, Any] = {}  # The program expects these, unless a write has failed.
        self.cluster.ask("range split", "0500", "--collection", self.collection)

    def _key(self, owner: int, place: int) -> bytes:
        keys = (b"%04d/%d/%d" % (place * 1000 // self.work.keys, owner, successor)
                for successor in itertools.count())
        return next(key for key in keys if key not in self._order.unknown)

    def _command(self, key: bytes, op: str) -> dict[str, Any]:
        command: dict[str, Any] = {"op": op, "key": key}
        if op in ("set", "cas"):
            command["value"] = value_of(next(self._numbers), self.work.value_bytes)
        if op == "cas":
            expected = self._values.get(key) if self.dice.random() < 0.7 else None
            command |= {"expected_value": expected} if expected else {"expected_absent": True}
        if op != "get" and (op != "cas" or expected == self._values.get(key)):
            self._values[key] = command.get("value")
        return command

    def _pipeline(self, owner: int) -> dict[str, Any]:
        keys = [self._key(owner, place) for place in range(self.work.keys)] * _OPERATIONS_PER_KEY
        self.dice.shuffle(keys)
        ops = ["set", *self.dice.choices(("set", "cas", "delete", "get", "get"), k=len(keys) - 1)]
        haste = {"timeout_ms": _HASTY_MS} if self.dice.random() < 0.3 else {}
        return {"op": "pipeline", "operations": list(map(self._command, keys, ops)), **haste}

    def write(self, client: Client) -> int:
        pipelines = [self._pipeline(owner) for owner in range(self.width)]
        writes = []
        for pipeline, answer in zip(pipelines, client.together(pipelines), strict=True):
            expect("ok" in answer, f"a pipeline whose results were all read gave {answer.error}")
            self._order.check(pipeline["operations"], answer.ok)
            writes += [one for command, one in zip(pipeline["operations"], answer.ok)
                       if command["op"] != "get"]
        if unknown := sum(bool(one.error and one.error.outcome_unknown) for one in writes):
            self.cluster.record.say(f"{unknown} writes of {self.collection} have unknown outcomes")
        expect_any(writes)
        return len(writes)

    def audit(self, client: Client) -> None:
        self._order.check_all({one.key: one.value for one in client.items("scan")})

    def check_copy(self, client: Client) -> None:
        for value in client.rows().values():
            number_in(value)
