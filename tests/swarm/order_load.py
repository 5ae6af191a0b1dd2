"""The load whose transactions write both keys and a log."""

import collections
import itertools
from typing import Any

from tests.harness.orders import STREAM, Event, adds_of, check_shop, key_of
from tests.harness.outcomes import Failed, expect
from tests.harness.registers import number_in, value_of
from tests.swarm.clients import Client, expect_any, may_have_happened
from tests.swarm.collection_loads import Places
from tests.swarm.load import Load
from tests.swarm.options import draw_options, flags_of

_LOG = ".log"
_RUSH_ORDERS, _RUSH_BYTES = 200, 600_000


class Orders(Load):
    """Commits orders with their counters and events, beside plain appends to the same partitions.

    A member of a group must find the order of each event at once. Every eighth step is a rush of
    orders, which the nodes commit in groups [T-95].
    """

    writers, has_reader, step_seconds_min = 2, True, 1
    suffixes = ("", _LOG)
    clients, value_bytes = (1, 3, 8), (8, 3000, 70_000)
    keys = (1, 4)  # These are the partitions.

    def prepare(self, client: Client) -> None:
        self._log = self.collection + _LOG
        self._places = Places()
        self._orders, self._others = itertools.count(1, 2), itertools.count(2, 2)
        self._steps = itertools.count()
        self._certain: set[int] = set()
        self._refused: set[int] = set()
        self._read_to: collections.Counter[int] = collections.Counter()
        options = self.cluster.options.setdefault(self._log, draw_options(
            self.dice, self.cluster.shape, "log", True,
            ("durability", "retention", "retention-bytes")) | {"partitions": str(self.work.keys)})
        self.cluster.insist("collection create", self._log, *flags_of(options))
        self.cluster.ask("range split", "0500", "--collection", self.collection)

    def _command(self, number: int) -> dict[str, Any]:
        key, value = key_of(number), value_of(number, self.work.value_bytes)
        append: dict[str, Any] = {"op": "log_append", "collection": self._log, "stream": STREAM,
                                  "records": [{"key": key, "value": value}]}
        if number % 4 != 1:  # Otherwise the server places the record by its key.
            append["partition"] = self.dice.randrange(self.work.keys)
        if number % 2 == 0:
            return append
        return {"op": "transaction", "steps": [
            {"op": "set", "collection": self.collection, "key": key, "value": value}, append,
            *({"op": "atomic_add", "collection": self.collection, "key": counter, "amount": amount}
              for counter, amount in adds_of(number).items())]}

    def write(self, client: Client) -> int:
        count = self.width
        if next(self._steps) % 8 == 1:
            count = max(count, min(_RUSH_ORDERS, _RUSH_BYTES // self.work.value_bytes))
        numbers = [*itertools.islice(self._orders, count), next(self._others)]
        commands = [self._command(number) for number in numbers]
        answers = client.together(commands)
        for number, answer in zip(numbers, answers, strict=True):
            if "ok" in answer:
                self._certain.add(number)
            elif not may_have_happened(answer):
                self._refused.add(number)
        expect_any(answers[-1:])
        self._places.see(commands[-1]["partition"], answers[-1].ok.first_offset or 0, numbers[-1])
        expect_any(answers[:-1])
        return 2 * count + 1

    def read(self, client: Client) -> None:
        if not (got := client.follow("member", collection=self._log, stream=STREAM, group="mail")):
            return
        partition, numbers = got.partition or 0, [number_in(one.value) for one in got.records]
        for record, number in zip(got.records, numbers):
            offset, wanted = record.offset or 0, self._read_to[partition]
            expect(offset <= wanted, f"the member got {offset} for {wanted}")
            self._places.see(partition, offset, number)
            self._read_to[partition] = max(wanted, offset + 1)
        for order in (number for number in reversed(numbers) if number % 2):
            expect(client.call("get", key=key_of(order)), f"event {order} came before its order")

    def _events(self, client: Client) -> list[Event]:
        return [(partition, record.offset or 0, number_in(record.value))
                for partition in range(self.work.keys)
                for record in client.items("log_read", collection=client.collection + _LOG,
                                           stream=STREAM, partition=partition, from_offset=0)]

    def _check(self, client: Client) -> set[int]:
        events = self._events(client)
        rows = {one.key: one.value for one in client.items("scan", reverse=True)}
        if events != self._events(client):
            raise Failed("a write with an unknown outcome has just taken effect")
        for event in events:
            self._places.see(*event)
        numbers = check_shop(rows, events)
        expect(not numbers & self._refused, f"{numbers & self._refused} were refused, but exist")
        return numbers

    def audit(self, client: Client) -> None:
        known = self._certain | set(self._places.numbers.values())
        numbers = self._check(client)
        expect(known <= numbers, f"the records {sorted(known - numbers)[:9]} are lost")
        if self._read_to.total() < len(numbers):
            raise Failed("the member has not got all records")

    def check_copy(self, client: Client) -> None:
        self._check(client)
