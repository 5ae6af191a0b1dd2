"""A program that writes to every collection type, and remembers each state that has existed.

It makes one write at a time, so the states form a line. After a recovery the line forks.
"""

import itertools
import random
import time
from typing import NamedTuple

from tests.harness.callers import PASSING, Caller
from tests.harness.waiting import PATIENCE_SECONDS

COLLECTIONS = {"accounts": "", "events": "--type log --retention 30d", "files": "--type object",
               "metrics": "--type timeseries"}
ACCOUNTS = (b"a", b"b", b"c")  # Each lies in a range of its own.
_DAY_MS = 86_400_000
_PASSING_REFUSALS = (*PASSING, "UNAUTHENTICATED")  # A new node may lack its copy of the rights.


class State(NamedTuple):
    balances: tuple = ()
    coupon: bool = False  # A key that has 30 days to live.
    events: tuple = ()
    files: frozenset = frozenset()
    measured: int = 0  # The sum of all recorded values.


def _content(name):
    """Every third object is large enough for a bulk file."""
    return random.Random(name).randbytes(40_000 if int(name) % 3 == 0 else 100)


class Connection:
    """Calls any of the hosts as the user `shop`."""

    def __init__(self, site, hosts):
        token = (site.folder / "shop.token").read_text().strip()
        self._callers = [Caller(f"{host}:8880", site.folder / "certs/public", token)
                         for host in hosts]

    def call(self, rpc, **fields):
        end = time.monotonic() + PATIENCE_SECONDS
        while (answer := random.choice(self._callers).call(rpc, 10, **fields)).code != "OK":
            assert answer.code in _PASSING_REFUSALS and time.monotonic() < end, f"{rpc}: {answer}"
            time.sleep(0.05)
        return answer.responses

    def state(self):
        """Reads all collections. Nobody may write meanwhile."""
        rows = {row.key: row.value for page in self.call("KvService/Scan", collection="accounts")
                for row in page.rows}
        events = [record.value
                  for page in self.call("LogService/Read", collection="events", stream=b"sales")
                  for batch in page.batches for record in batch.records]
        (listed,) = self.call("ObjectService/List", collection="files")
        for one in listed.objects:
            pages = self.call("ObjectService/Get", collection="files", name=one.name)
            assert b"".join(page.data for page in pages) == _content(one.name), one.name
        now = int(time.time() * 1000)
        pages = self.call("TimeseriesService/Query", collection="metrics", metric="sales",
                          from_ms=now - 3_600_000, to_ms=now + 60_000)
        return State(tuple(int(rows[key]) for key in ACCOUNTS if key in rows), b"coupon" in rows,
                     tuple(events), frozenset(one.name for one in listed.objects),
                     int(sum(point.histogram.sum for page in pages for point in page.points)))


class Shop:
    """One thread may write while others look at the states."""

    def __init__(self, connection):
        self.connection = connection
        self.states = [State()]  # The last one is the cluster's.
        self.version = 0  # That of the last write.
        self._numbers = itertools.count(1)
        self._client_id = random.SystemRandom().getrandbits(62) + 1
        self._sequences = itertools.count(1)
        coupon = dict(key=b"coupon", value=b"1", expires_after_ms=30 * _DAY_MS)
        self._write("KvService/Set", dict(coupon=True), collection="accounts", **coupon)
        self._set_balances((100, 100, 100))

    def _write(self, rpc, change, **fields):
        request_id = dict(client_id=self._client_id, sequence=next(self._sequences),
                          issued_at_ms=int(time.time() * 1000))
        (response,) = self.connection.call(rpc, request_id=request_id, **fields)
        self.version = response.version
        self.states.append(self.states[-1]._replace(**change))

    def _set_balances(self, balances):
        changed = itertools.zip_longest(ACCOUNTS, balances, self.states[-1].balances)
        self._write("TxnService/Commit", dict(balances=balances), operations=[
            dict(collection="accounts", set=dict(key=key, value=b"%d" % new))
            for key, new, old in changed if new != old])

    def sell(self):
        """Writes once to each collection. No two sales write the same."""
        number = next(self._numbers)
        name, state = b"%d" % number, self.states[-1]
        balances = list(state.balances)
        balances[number % 3] -= number
        balances[(number + 1) % 3] += number
        self._set_balances(tuple(balances))
        self._write("LogService/Append", dict(events=(*state.events, name)), collection="events",
                    stream=b"sales", records=[dict(value=name)])
        self._write("ObjectService/Put", dict(files=state.files | {name}), collection="files",
                    name=name, data=_content(name))
        self._write("TimeseriesService/Record", dict(measured=state.measured + number),
                    collection="metrics", cells=[dict(metric="sales", values=[number])])

    def go_on_from(self, state):
        """Accepts that the cluster has gone back to an earlier state."""
        assert state in self.states, f"the cluster holds a state that never existed: {state}"
        self.states.append(state)
