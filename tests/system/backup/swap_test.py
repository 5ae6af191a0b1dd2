#!/usr/bin/python3
"""Swaps collections under running clients, none of which may reach the wrong one [R-38]."""

import concurrent.futures
import contextlib
import itertools
import queue
import shlex
import signal
import threading
from typing import Any, Callable, Iterator, NamedTuple, Optional

import grpc

from tests.harness import network
from tests.harness.callers import PASSING, Caller, read_stream, request_of
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.backup import harness


class Outcome(NamedTuple):
    """A call that has succeeded. The phases say when it began and ended."""

    began: str
    ended: str
    value: bytes


class Clients:
    """Repeats each kind of call at each node, under the names `default` and `events`."""

    KINDS = ("get", "pipelined_get", "set", "pipelined_set", "produce")

    def __init__(self, endpoints: list[str]):
        self.phase = "before"
        self.outcomes: dict[tuple[str, int], list[Outcome]] = {
            (kind, node): [] for kind in self.KINDS for node in range(len(endpoints))}
        self._endpoints = endpoints
        self._numbers = itertools.count()
        self._ends = threading.Event()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with concurrent.futures.ThreadPoolExecutor(len(self.outcomes)) as threads:
            loops = [threads.submit(self._repeat, *one) for one in self.outcomes]
            try:
                yield
            finally:
                self._ends.set()
            for loop in loops:
                loop.result()

    def await_all(self) -> None:
        """Waits until each has succeeded with a call that began in the present phase."""
        def waiting() -> list[tuple[str, int]]:
            return [who for who, seen in self.outcomes.items()
                    if not seen or seen[-1].began != self.phase]
        until(lambda: not waiting(), lambda: f"{waiting()} {self.phase} the swap")

    def values(self, kinds: str, fits: Callable[[Outcome], bool]) -> set[bytes]:
        return {one.value for (kind, _), seen in self.outcomes.items() if kind.endswith(kinds)
                for one in seen if fits(one)}

    def _repeat(self, kind: str, node: int) -> None:
        with contextlib.closing(Caller(self._endpoints[node])) as caller:
            requests: queue.SimpleQueue = queue.SimpleQueue()
            pipeline = None
            if kind.startswith("pipelined"):
                pipeline = caller.start("KvService/Pipeline", iter(requests.get, None), None)

            def send(**operation: Any) -> Any:
                requests.put(request_of("KvService/Pipeline", operations=[operation]))
                return next(pipeline).results[0]
            while not self._ends.wait(0.02):
                began = self.phase
                if (value := self._call(kind, caller, send)) is not None:
                    self.outcomes[kind, node].append(Outcome(began, self.phase, value))
            requests.put(None)

    def _call(self, kind: str, caller: Caller, send: Callable[..., Any]) -> Optional[bytes]:
        mark = b"w%d" % next(self._numbers)
        if kind == "get":
            return next((one.value for one in caller.get(b"side").responses), None)
        if kind == "pipelined_get":
            result = send(get=dict(key=b"side"))
            return result.get.value if result.HasField("get") else None
        if kind == "pipelined_set":
            return mark if send(set=dict(key=mark)).HasField("set") else None
        answer = (caller.call("KvService/Set", key=mark) if kind == "set" else caller.call(
            "LogService/Produce", collection="events", stream=b"s", records=[dict(value=mark)]))
        return mark if answer.code == "OK" else None


def records_of(pages: list[Any]) -> set[bytes]:
    return {record.value for page in pages for batch in page.batches for record in batch.records}


class SwapTest(harness.Test):
    def prepare(self, size: int) -> harness.Cluster:
        cluster = harness.Cluster(self, size, ["--lease-duration-ms=1000"])
        cluster.run("collection", "create", "copy", "--quota-bytes=1GiB")
        for name in ("events", "events-copy"):
            cluster.run("collection", "create", name, "--type=log", "--partitions=1")
        cluster.set(b"side", b"old")
        cluster.set(b"side", b"new", collection="copy")
        return cluster

    def follow(self, caller: Caller) -> list[Any]:
        """Returns a subscription and a follower of the log, which have begun."""
        streams = [caller.start(rpc, request_of(rpc, **fields), PATIENCE_SECONDS)
                   for rpc, fields in (("ChangeService/Subscribe", {}), ("LogService/Read", dict(
                       collection="events", stream=b"s", follow=True)))]
        for stream in streams:
            self.addCleanup(stream.cancel)
            next(stream)
        return streams

    def assert_each_write_went_to_its_side(self, clients: Clients, kinds: str, old: set[bytes],
                                           new: set[bytes]) -> None:
        self.assertEqual(clients.values(kinds, lambda one: one.ended == "before") - old, set())
        self.assertEqual(clients.values(kinds, lambda one: one.began == "after") - new, set())
        self.assertEqual(clients.values(kinds, lambda one: True) - (old ^ new), set())

    def test_no_client_reaches_the_wrong_side_although_a_node_is_paused(self) -> None:
        cluster = self.prepare(3)
        cluster.call("ClusterService/SplitRange", collection="default", split_key=b"t")
        callers = [self.enterContext(contextlib.closing(Caller(one))) for one in cluster.endpoints]
        holder, *waiters = (cluster.call("LeaseService/Grant", ttl_ms=600_000)[0].lease_id
                            for _ in range(4))
        cluster.call("LockService/Acquire", key=b"lock", lease_id=holder)
        clients = Clients(cluster.endpoints)
        with clients.running():
            clients.await_all()
            streams = [self.follow(caller) for caller in callers]
            place = cluster.call("LogService/Read", collection="events", stream=b"s")[0]
            version = cluster.get(b"side").version
            watches = [caller.begin("ChangeService/Watch", key=b"side", after=version)
                       for caller in callers]
            locks = [caller.begin("LockService/Acquire", key=b"lock", lease_id=lease)
                     for caller, lease in zip(callers, waiters)]
            until(lambda: all(cluster.call("LeaseService/Get", lease_id=lease)[0].keys
                              for lease in waiters))
            swap = ["collection", "swap", "default", "copy", "events", "events-copy", "--yes"]
            cluster.fails(4, "--revoke-leases", *swap)

            clients.phase = "during"
            cluster.nodes.process(2).send_signal(signal.SIGSTOP)
            cluster.endpoints = cluster.endpoints[:2]
            try:
                self.assertEqual(cluster.run(*swap, "--revoke-leases")["leases_revoked"], 4)
                clients.phase = "after"
                # These wait at the paused node, which still knows the old names when it wakes.
                late_get = callers[2].begin("KvService/Get", key=b"side")
                late_set = callers[2].begin("KvService/Set", key=b"late")
                until(lambda: callers[0].call("KvService/Set", collection="copy",
                                              key=b"stray").code == "OK")
                until(lambda: callers[0].call("LogService/Append", collection="events-copy",
                                              stream=b"s",
                                              records=[dict(value=b"stray")]).code == "OK")
            finally:
                cluster.nodes.process(2).send_signal(signal.SIGCONT)
            clients.await_all()

        self.assertEqual(clients.values("get", lambda one: one.ended == "before"), {b"old"})
        self.assertEqual(clients.values("get", lambda one: one.began == "after"), {b"new"})
        self.assertTrue(late_get.exception() or late_get.result().value == b"new")
        self.assertTrue(late_set.exception() or cluster.get(b"late").found)
        self.assertFalse(cluster.get(b"late", collection="copy").found)
        self.assert_each_write_went_to_its_side(clients, "set", set(cluster.rows("copy")),
                                                set(cluster.rows("default")))
        self.assert_each_write_went_to_its_side(clients, "produce", *(
            records_of(cluster.call("LogService/Read", collection=name, stream=b"s"))
            for name in ("events-copy", "events")))
        for caller, followers in zip(callers, streams):
            self.assert_followers_must_begin_anew(caller, followers, place)
        for watch in watches:
            self.assertTrue(watch.exception() or watch.result().changed)
        self.assert_no_lock_has_survived(cluster, callers[2], holder, locks)

    def assert_followers_must_begin_anew(self, caller: Caller, streams: list[Any],
                                         place: Any) -> None:
        """After UNAVAILABLE, a library goes on from its place."""
        for answer in map(read_stream, streams):
            self.assertIn(answer.code, ("OUT_OF_RANGE", "UNAVAILABLE"), answer.message)
            self.assertNotIn(b"stray", answer.all_bytes())
        resumed = until(lambda: (one := caller.call(
            "LogService/Read", collection="events", stream=b"s", from_offset=place.next_offset,
            history=place.history)).code not in PASSING and one)
        self.assertEqual(resumed.code, "OUT_OF_RANGE")
        self.assertIn("begin with a new snapshot", resumed.message)

    def assert_no_lock_has_survived(self, cluster: harness.Cluster, caller: Caller, holder: int,
                                    locks: list[grpc.Future]) -> None:
        for lock in locks:
            self.assertTrue(lock.exception() or not lock.result().acquired)
        until(lambda: caller.call("LeaseService/KeepAlive", lease_id=holder).code == "NOT_FOUND")
        lease = cluster.call("LeaseService/Grant", ttl_ms=600_000)[0].lease_id
        self.assertTrue(cluster.call("LockService/Acquire", key=b"lock", lease_id=lease,
                                     no_wait=True)[0].acquired)

    def test_a_swap_of_default_outlasts_a_restart_and_is_undone_only_on_purpose(self) -> None:
        cluster = self.prepare(1)
        swap = ["collection", "swap"]
        cluster.fails(2, "pairs", *swap, "default", "copy", "events", "--yes")
        cluster.fails(4, "no collection cop", *swap, "default", "cop", "--yes")
        cluster.fails(4, "another type", *swap, "default", "events", "--yes")
        cluster.run("collection", "create", "wide", "--type=log", "--partitions=2")
        cluster.fails(4, "number of partitions", *swap, "events", "wide", "--yes")
        cluster.fails(4, "named twice", *swap, "default", "copy", "copy", "events", "--yes")
        copy = f"copy@{cluster.run('collection', 'describe', 'copy')['id']}"
        cluster.fails(2, f"make default hold what is now {copy} (about ", *swap, "default", "copy")
        (mark,) = cluster.call("ChangeService/Subscribe")

        undo = cluster.run(*swap, "default", "copy", "--yes")["undo"]
        cluster.fails(0, "swapped already", *swap, "default@2", copy, "--yes")
        cluster.restart(0)
        self.assertEqual(cluster.get(b"side").value, b"new")
        self.assertEqual(cluster.get(b"side", collection="copy").value, b"old")
        options = cluster.run("collection", "describe", "default")["options"]
        self.assertEqual(options["quota_bytes"], 1 << 30)
        for start in (f"--after={mark.position}", f"--after-version={mark.complete_to}"):
            cluster.fails(4, "swap", "subscribe", start)

        for _ in range(2):
            cluster.run(*shlex.split(undo)[1:], "--yes")
            self.assertEqual(cluster.get(b"side").value, b"old")


if __name__ == "__main__":
    network.main()
