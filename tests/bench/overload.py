#!/usr/bin/python3
"""Measures the rate and the memory at one, three and ten times the load that saturates.

    tests/bench/overload.py bazel-bin
    tests/bench/overload.py bazel-bin --loads sets,scans --dead with

It needs root, and takes a minute for each load. README.md has the method. The exit code is 1 if
a rate falls under 80% of its best, a node leaves its budget, or a quiet collection waits 2 s.
"""

import argparse
import contextlib
import json
import random
import sys
import tempfile
import time
from typing import NamedTuple, Optional, Sequence, Union

from clusters import Failure
import control_groups
import open_loop
from open_loop import Connection, Method
from results import number, table
from tests.harness import network
from tests.harness.nodes import Nodes
from tests.harness.programs import Programs
from tests.harness.remote_write import varint
from tests.harness.waiting import until

_BUDGET_MIB = 512
_SHARE_MIN = 0.8
_WAIT_SECONDS_MAX = 2
_FACTORS = (1, 3, 10)
_DEAD_SHARE = 0.1
_DEADLINE_SECONDS = 3
_SATURATING_CALLS = (128, 512)  # At each node.
_KEYS = 4096
_ROWS = 32  # A scan or a subscription reads so many.
_VALUE = random.Random(1).randbytes(1024)
_WRITTEN_BYTES = 100  # With larger values, the compactions would make the rates uneven.
_SET = "/rasputin.kv.v1.KvService/Set"
_LOADS = ("sets", "commits", "keyed-writes", "appends", "scans", "subscriptions")


def _field(place: int, value: Union[int, bytes]) -> bytes:
    if isinstance(value, int):
        return bytes([place << 3]) + varint(value)
    return bytes([place << 3 | 2]) + varint(len(value)) + value


def _request_id(client: int, sequence: int, oldest: int) -> bytes:
    return b"\x08%b\x10%b\x18%b\x20%b" % (varint(client), varint(sequence), varint(oldest),
                                          varint(time.time_ns() // 1_000_000))


def _method(load: str, collection: bytes, after: int = 0) -> Method:
    """A subscription begins behind the version `after`."""
    name, value = _field(1, collection), _field(4, _VALUE[:_WRITTEN_BYTES])
    records = _field(5, _field(2, _VALUE[:_WRITTEN_BYTES]))

    def key(side: bytes, client: int, call: int) -> bytes:
        return _field(2, b"%b%d/%d" % (side, client, call % _KEYS))

    def rows(client: int, call: int) -> bytes:
        return b"r%03d/" % ((client * 11 + call) % (_KEYS // _ROWS))

    def plain(client: int, call: int, oldest: int) -> bytes:
        return name + key(b"a", client, call) + _field(3, _request_id(client, call, oldest)) + value

    def keyed(client: int, call: int, _: int) -> bytes:
        return name + key(b"a", client, call) + value + _field(9, b"%d/%d" % (client, call))

    def commit(client: int, call: int, oldest: int) -> bytes:
        return (_field(1, _request_id(client, call, oldest)) +
                _field(3, b"\x0a\x04load" + _field(3, key(b"a", client, call) + b"\x22\x011")) +
                _field(3, name + _field(3, key(b"z", client, call) + value)))

    def append(client: int, call: int, oldest: int) -> bytes:
        return (name + _field(2, b"%d" % client) + _field(3, _request_id(client, call, oldest)) +
                records)

    def scan(client: int, call: int, _: int) -> bytes:
        return name + _field(14, rows(client, call))

    def subscribe(client: int, call: int, _: int) -> bytes:
        return name + _field(4, after) + _field(8, rows(client, call))

    return {"sets": Method(_SET, plain),
            "commits": Method("/rasputin.txn.v1.TxnService/Commit", commit),
            "keyed-writes": Method(_SET, keyed),
            "appends": Method("/rasputin.log.v1.LogService/Append", append),
            "scans": Method("/rasputin.kv.v1.KvService/Scan", scan, _ROWS * len(_VALUE)),
            "subscriptions": Method("/rasputin.change.v1.ChangeService/Subscribe", subscribe,
                                    _ROWS * len(_VALUE), endless=True)}[load]


def _range_of(nodes: Nodes, collection: str) -> tuple[int, list[int]]:
    """Returns the id and the stores of the collection's first range."""
    first = json.loads(nodes.check("range", "ls", "--collection", collection, "--output",
                                   "json").stdout)[0]
    return int(first["range_id"]), [int(replica["store_id"]) for replica in first["replicas"]]


def _add_dead_range(nodes: Nodes, options: Sequence[str]) -> None:
    """Moves the only replica of the collection `dead` to a fourth node, and kills that."""
    nodes.check("collection", "create", "dead", "--replicas=1", *options)
    until(lambda: len(_range_of(nodes, "dead")[1]) == 1, "one replica of `dead`")
    nodes.check("plan", "pause")
    nodes.start(3)
    nodes.await_page(3, "readyz")
    range_id, [store] = _range_of(nodes, "dead")
    until(lambda: nodes.cli("--timeout=20s", "range", "replicas", range_id, "replace", store,
                            4).returncode == 0, "a move to the fourth node")
    nodes.kill(3)


def _fill(nodes: Nodes) -> int:
    """Writes the rows that are read, and returns a version before them."""
    def row(_: int, call: int, __: int) -> bytes:
        return _field(1, b"load") + _field(2, b"r%03d/%d" % divmod(call - 1, _ROWS)) + _field(
            4, _VALUE)
    first = json.loads(nodes.check("kv", "set", "first", "1", "--collection=load", "--output",
                                   "json").stdout)
    writer = Connection((nodes.host(0), nodes.client_ports[0]), 1, Method(_SET, row), 60)
    with writer.socket:
        while writer.started < _KEYS or writer.calls:
            open_loop.run([writer], 0.1, lambda now: writer.start(
                min(256 - len(writer.calls), _KEYS - writer.started), now))
    if writer.succeeded != _KEYS:
        raise Failure(f"only {writer.succeeded} of {_KEYS} rows were written:\n{nodes.log_tails()}")
    return int(first["version"])


def _found(nodes: Nodes, load: str) -> int:
    """Makes a cluster for the load, and returns a version before the rows that it reads."""
    nodes.seeds = range(3)
    nodes.start_cluster()
    kind = {"appends": ["--type=log"], "subscriptions": ["--history=1h"]}.get(load, [])
    nodes.check("collection", "create", "load", *kind)
    nodes.check("collection", "create", "quiet")
    if load != "appends":
        nodes.check("range", "split", "m", "--collection=load")
    if load == "keyed-writes":
        nodes.check("kv", "set", "first", "1", "--idempotency-key=first")
    after = _fill(nodes) if load in ("scans", "subscriptions") else 0
    if load == "scans":
        # A stop moves the rows into tables. Otherwise that would slow the scans at some later time.
        for node in range(3):
            nodes.stop(node)
            nodes.start(node)
            nodes.await_page(node, "readyz")
    _add_dead_range(nodes, kind)
    return after


class _Neighbour:
    """Sets a key of the quiet collection every 100 ms, and repeats a set that has failed."""

    def __init__(self, connection: Connection) -> None:
        self.longest_wait = 0.0
        self._connection = connection
        self._succeeded = 0
        self._next_try = 0.0
        self._waits_since: Optional[float] = None

    def step(self, now: float) -> None:
        if self._waits_since is not None:
            self.longest_wait = max(self.longest_wait, now - self._waits_since)
        if self._connection.succeeded > self._succeeded:
            self._succeeded, self._waits_since = self._connection.succeeded, None
        if not self._connection.calls and now >= self._next_try:
            self._connection.start(1, now)
            self._next_try, self._waits_since = now + 0.1, self._waits_since or now


class _Cluster:
    """Three slow nodes, and the clients of one load."""

    def __init__(self, stack: contextlib.ExitStack, load: str, options: argparse.Namespace) -> None:
        groups = stack.enter_context(contextlib.ExitStack())  # They must outlive the nodes.
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        self.nodes = nodes = stack.enter_context(Nodes(
            folder, count=4, programs=Programs.of(options.programs),
            flags=[f"--memory-bytes={_BUDGET_MIB}MiB", "--autopilot=false", *options.flag]))
        after = _found(nodes, load)
        self.connections: list[Connection] = []
        self.live = self._connect(stack, _method(load, b"load", after), options.connections)
        self.dead = self._connect(stack, _method(load, b"dead", after), options.connections)
        self.neighbours = list(map(_Neighbour, self._connect(stack, _method("sets", b"quiet"), 1)))
        self.memory_bytes, self._next_sample = 0, 0.0
        for node in range(3):
            groups.enter_context(control_groups.limit_running(nodes.pid(node), options.cores))

    def _connect(self, stack: contextlib.ExitStack, method: Method, each: int) -> list[Connection]:
        new = [Connection((self.nodes.host(node), self.nodes.client_ports[node]),
                          len(self.connections) + place + 1, method, _DEADLINE_SECONDS)
               for place, node in enumerate(list(range(3)) * each)]
        open_loop.run(new, 0.1)
        for connection in new:
            stack.enter_context(connection.socket)
            connection.start(1, time.monotonic())  # A node ends a connection without any call.
        self.connections += new
        return new

    def in_turn(self, calls: int) -> open_loop.Step:
        """Keeps so many calls under way at each node."""
        return open_loop.in_turn(self.live, max(3 * calls // len(self.live), 1))

    def watch(self, now: float) -> None:
        for neighbour in self.neighbours:
            neighbour.step(now)
        if now >= self._next_sample:
            self._next_sample = now + 0.1
            self.memory_bytes = max(self.memory_bytes, *(
                self.nodes.memory_bytes(node, "RssAnon") for node in range(3)))


class _Cell(NamedTuple):
    rate: float  # Successes a second.
    twin_rate: float
    sent: float  # Calls a second that the connections have taken.
    memory_mib: int
    wait_seconds: float
    generator_cores: float  # Near 1, this program limits the rates.


def _run(cluster: _Cluster, twin: _Cluster, seconds: float, *steps: open_loop.Step) -> _Cell:
    def count() -> list[int]:
        return [sum(one.succeeded for one in cluster.live), sum(one.succeeded for one in twin.live),
                sum(one.started for one in cluster.live)]
    cluster.memory_bytes = 0
    for neighbour in cluster.neighbours:
        neighbour.longest_wait = 0
    connections = cluster.connections + twin.connections
    open_loop.run(connections, seconds / 4, cluster.watch, twin.watch, *steps)
    before, used = count(), time.process_time()
    open_loop.run(connections, seconds * 3 / 4, cluster.watch, twin.watch, *steps)
    rate, twin_rate, sent = ((now - was) / (seconds * 3 / 4) for was, now in zip(before, count()))
    cluster.nodes.expect_alive()
    if twin_rate == 0:
        raise Failure(f"a closed loop gets no answers; give more --cores\n{twin.nodes.log_tails()}")
    return _Cell(rate, twin_rate, sent, cluster.memory_bytes >> 20,
                 max(neighbour.longest_wait for neighbour in cluster.neighbours),
                 (time.process_time() - used) / (seconds * 3 / 4))


def _measure(load: str, options: argparse.Namespace) -> tuple[list[list[str]], bool]:
    """Returns the rows of the table, and whether they keep all bounds."""
    rows, holds = [], True
    with contextlib.ExitStack() as stack:
        cluster, twin = _Cluster(stack, load, options), _Cluster(stack, load, options)
        # The twin stays in the better closed loop, and shows how the machine's speed changes.
        calls, full = max(((calls, _run(cluster, twin, options.seconds / 2, cluster.in_turn(calls),
                                        twin.in_turn(calls))) for calls in _SATURATING_CALLS),
                          key=lambda one: one[1].rate)
        for dead in options.dead:
            while any(connection.calls for connection in cluster.live):
                open_loop.run(cluster.connections + twin.connections, 0.2, cluster.watch,
                              twin.watch)
            row, best, cells = [load, dead, number(full.rate)], full.rate / full.twin_rate, []
            for factor in _FACTORS:
                rate = factor * full.rate
                cell = _run(cluster, twin, options.seconds, twin.in_turn(calls),
                            open_loop.at_rate(cluster.live, rate),
                            open_loop.at_rate(cluster.dead, rate * _DEAD_SHARE * (dead == "with")))
                print(f"{load}, {dead} a dead range, {factor} times {full.rate:.0f}:",
                      *(f"{name}={number(value)}" for name, value in cell._asdict().items()),
                      file=sys.stderr)
                # No rate can exceed the offer, even if the machine has become faster.
                share = min(cell.rate / min(best * cell.twin_rate, rate), 1)
                best = max(best, cell.rate / cell.twin_rate)
                row.append(f"{number(cell.rate)} ({share:.0%})")
                holds &= (share >= _SHARE_MIN and cell.memory_mib <= _BUDGET_MIB and
                          cell.wait_seconds < _WAIT_SECONDS_MAX)
                cells.append(cell)
            rows.append([*row, f"{cells[-1].sent / full.rate:.1f}",
                         ", ".join(str(cell.memory_mib) for cell in cells),
                         f"{max(cell.wait_seconds for cell in cells):.1f}"])
    return rows, holds


def main() -> None:
    def words(text: str) -> list[str]:
        return text.split(",")
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", help="a folder with rasputind and rasputin")
    parser.add_argument("--loads", type=words, default=_LOADS, help="of " + ",".join(_LOADS))
    parser.add_argument("--dead", type=words, default=("without", "with"),
                        help="whether calls also go to a dead range (default: without,with)")
    parser.add_argument("--seconds", type=float, default=7, help="of each step (default: 7)")
    parser.add_argument("--cores", type=float, default=0.1, help="of each node (default: 0.1)")
    parser.add_argument("--connections", type=int, default=4, help="to each node (default: 4)")
    parser.add_argument("--flag", action="append", default=[], help="a further flag of the nodes")
    options = parser.parse_args()
    if not set(options.loads) <= set(_LOADS) or not set(options.dead) <= {"without", "with"}:
        parser.error(f"give --loads out of {','.join(_LOADS)}, and --dead out of without,with")
    if not network.enter_own_network():
        raise Failure("this needs the right to make network namespaces; run it as root")
    results = [_measure(load, options) for load in options.loads]
    print(table(["load", "dead range", "saturates at", *(f"{factor}×" for factor in _FACTORS),
                 "sent at 10×", "MiB", "quiet wait, s"],
                [row for rows, _ in results for row in rows]))
    sys.exit(0 if all(holds for _, holds in results) else 1)


if __name__ == "__main__":
    main()
