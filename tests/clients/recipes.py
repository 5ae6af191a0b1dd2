"""Lets all libraries share one lock and one group, while nodes and drivers are killed and paused.

Each library has two processes. One takes the lock, writes under its guard, and produces records.
The other is a member of the group, and notes each delivery in a key. The verdict rests on what the
cluster has stored, so it also covers what a killed driver could not report.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import signal
import tempfile
import threading
import time

import clusters

from tests.clients import servers, verdicts
from tests.clients.driver import ENDED, Driver, result_of
from tests.clients.scene import until
from tests.harness.callers import Caller, read_stream, request_of

_TTL_SECONDS = 4
_WAIT_SECONDS = 600
_LOCK = b"lock"
_STREAM = dict(collection="log", stream=b"work")
_PAUSE_SECONDS = 0.05  # It keeps the drivers from starving the nodes.
# With this timeout every call outlasts a change of leader.
_OPTIONS = dict(timeout_ms=45000, routing=True)


class Actor:
    """Repeats a step with a driver, which it starts again after a kill."""

    def __init__(self, language, name, endpoints):
        self.name, self.steps = name, 0
        self._language, self._endpoints = language, endpoints
        self._guard = threading.Lock()
        self._driver, self._killed, self._stopping = None, False, False

    def begin(self, driver):
        driver.call("connect", endpoints=self._endpoints, **_OPTIONS)

    def run(self):
        while not self._stopping:
            with Driver(self._language, self.name) as driver:
                with self._guard:
                    self._driver, self._killed = driver, False
                try:
                    self.begin(driver)
                    while not self._stopping:
                        self.step(driver)
                        self.steps += 1
                except (AssertionError, OSError) as error:
                    has_ended = isinstance(error, OSError) or str(error) == ENDED
                    if not (self._killed and has_ended):
                        raise AssertionError(
                            f"{self.name}: {error}\n{driver.complaints()}") from error
                finally:
                    with self._guard:
                        self._driver = None

    def signal(self, number):
        with self._guard:
            if self._driver:
                self._killed |= number == signal.SIGKILL
                self._driver.signal(number)

    def stop(self, at_once=True):
        self._stopping = True
        if at_once:
            self.signal(signal.SIGKILL)


class Contender(Actor):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.tokens, self.produced, self.fenced = [], [], 0
        self.interlude = None  # It is called once, while the lock is held.
        self._numbers = itertools.count()

    def step(self, driver):
        holder = f"{self.name} {time.time_ns() // 10 ** 6}".encode()
        driver.send("lock", key=_LOCK, holder=holder, ttl_ms=_TTL_SECONDS * 1000)
        token = result_of(driver.receive(_WAIT_SECONDS)).token
        self.tokens.append(token)
        for number in range(2):
            done = driver.call("lock_set", key=b"guarded/%d/%d" % (token, number), value=b"")
            self.fenced += not done.success
            if interlude := self.interlude:
                interlude()
                self.interlude = None
            time.sleep(_PAUSE_SECONDS)
        # A lease that cannot be revoked in its time ends by itself.
        driver.ask("unlock")
        values = [b"%s %d" % (holder, next(self._numbers)) for _ in range(5)]
        driver.call("produce", records=[dict(value=value) for value in values], **_STREAM)
        self.produced += values


class Member(Actor):
    def begin(self, driver):
        super().begin(driver)
        driver.call("member", group="workers", ttl_ms=_TTL_SECONDS * 1000, limit=8, **_STREAM)

    def step(self, driver):
        driver.send("next", count=1)
        got = result_of(driver.receive(_WAIT_SECONDS))
        assert got["items"] and not got.error, got
        (delivery,) = got["items"]
        first, last = (delivery.records[index].offset or 0 for index in (0, -1))
        key = f"done/{delivery.partition or 0}/{first}/{last + 1}/{self.name}"
        time.sleep(_PAUSE_SECONDS)
        error = driver.ask("member_commit", key=key.encode(), amount=1).error
        assert not error or error.code == "FAILED_PRECONDITION", error


class Contest:
    """The cluster, its actors, and what can be done to them."""

    def __init__(self, drivers, stack):
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self._cluster = cluster = stack.enter_context(servers.Cluster(
            folder, flags=["--autopilot=false"]))
        cluster.cli("collection", "create", "log", "--type=log", "--partitions", 2 * len(drivers))
        cluster.cli("collection", "update", "default", "--history", "1h")
        cluster.cli("range", "split", "h")  # Guarded writes then span two ranges.
        self._direct = stack.enter_context(contextlib.closing(Caller(cluster.endpoints[0])))
        self._began = self._direct.ok("KvService/Set", key=_LOCK + b"!").version
        self.contenders = [Contender(*driver, cluster.endpoints) for driver in drivers]
        self.members = [Member(*driver, cluster.endpoints) for driver in drivers]
        actors = self.contenders + self.members
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(actors)))
        for actor in actors:
            stack.callback(actor.stop)
        self._running = {actor: pool.submit(actor.run) for actor in actors}

    def _until(self, condition, what):
        def holds():
            for future in self._running.values():
                if future.done():
                    future.result()
            return condition()
        until(holds, what, pause=0.05)

    def await_progress(self):
        """Waits until each actor has made a further step."""
        for actor, steps in [(actor, actor.steps) for actor in self._running]:
            self._until(lambda: actor.steps > steps, f"a {type(actor).__name__} of {actor.name}")

    def _tokens(self):
        return sum(len(contender.tokens) for contender in self.contenders)

    def _await_next_holder(self):
        before = self._tokens()
        self._until(lambda: self._tokens() > before, "the next holder")

    def _as_holder(self, turn, action):
        contender = self.contenders[turn % len(self.contenders)]
        contender.interlude = lambda: action(contender)
        self._until(lambda: contender.interlude is None, f"{contender.name} to hold the lock")

    def kill_node(self, turn):
        node = turn % len(self._cluster.nodes)
        self._cluster.kill(node)
        time.sleep(random.uniform(0.2, 2.5))
        self._cluster.start(node)
        self._until(lambda: clusters.read_page(self._cluster.http_ports[node], "/readyz"), "a node")

    def pause_node(self, turn):
        pid = random.choice(self._cluster.pids)
        os.kill(pid, signal.SIGSTOP)
        time.sleep(random.uniform(1, 3))
        os.kill(pid, signal.SIGCONT)

    def kill_holder(self, turn):
        self._as_holder(turn, lambda holder: holder.signal(signal.SIGKILL))

    def pause_holder(self, turn):
        """The holder wakes when its lock has passed on, and then tries to write."""
        def pause(holder):
            before = self._tokens()
            holder.signal(signal.SIGSTOP)
            until(lambda: self._tokens() > before, "a successor")
            holder.signal(signal.SIGCONT)
        self._as_holder(turn + 1, pause)

    def kill_member(self, turn):
        self.members[turn % len(self.members)].signal(signal.SIGKILL)

    def pause_member(self, turn):
        member = self.members[(turn + 1) % len(self.members)]
        member.signal(signal.SIGSTOP)
        time.sleep(_TTL_SECONDS + 1)
        member.signal(signal.SIGCONT)

    def disturb(self, count):
        kinds = (self.kill_node, self.pause_holder, self.kill_member, self.pause_node,
                 self.kill_holder, self.pause_member)
        first = random.randrange(100)
        for number in range(count):
            kinds[number % len(kinds)](first + number // len(kinds))
            self._await_next_holder()

    def finish(self):
        """Ends the actors, and returns the end of each partition."""
        def ends_if_processed():
            stream = self._direct.ok("LogService/Describe", **_STREAM)
            ends = {one.partition: one.end_offset for one in stream.partitions if one.end_offset}
            return ends == {one.partition: one.next_offset for one in stream.positions} and ends
        for contender in self.contenders:
            contender.stop(at_once=False)
        self._until(lambda: all(self._running[one].done() for one in self.contenders), "the end")
        self._until(ends_if_processed, "the group to process all records")
        for member in self.members:
            member.stop()
        for future in self._running.values():
            future.result()
        return ends_if_processed()

    def _read(self, rpc, is_last=lambda response: False, **fields):
        answer = read_stream(self._direct.start(rpc, request_of(rpc, **fields)), is_last)
        assert answer.code == "OK", answer
        return answer.responses

    def rows(self, folder):
        return [row for page in self._read("KvService/Scan", start=folder + b"/", end=folder + b"0")
                for row in page.rows]

    def values(self, partitions):
        return [record.value for partition in partitions
                for page in self._read("LogService/Read", partition=partition, **_STREAM)
                for batch in page.batches for record in batch.records]

    def changes_of_the_lock(self):
        last = self._direct.ok("KvService/Set", key=_LOCK + b"!").version
        pages = self._read("ChangeService/Subscribe", lambda page: page.complete_to >= last,
                           start=_LOCK, end=_LOCK + b"!", after=self._began)
        return [change for page in pages for change in page.changes]


def _judge(contest, ends):
    terms = verdicts.terms_of(_LOCK, contest.changes_of_the_lock())
    writes = [(int(row.key.split(b"/")[1]), row.version) for row in contest.rows(b"guarded")]
    done = [verdicts.Done(*map(int, parts[1:4]), parts[4], int(row.value))
            for row in contest.rows(b"done") for parts in [row.key.decode().split("/")]]
    verdicts.check_with_controls(terms, writes, done, ends)
    holders = {term.token: term.name for term in terms}
    stored = collections.Counter(contest.values(ends))
    assert set(stored.values()) == {1}, f"produced twice: {stored.most_common(3)}"
    for one in contest.contenders:
        assert all(holders.get(token) == one.name for token in one.tokens), \
            f"{one.name} has reported a token that it never held"
        assert stored.keys() >= set(one.produced), f"records of {one.name} are lost"
    for name in dict.fromkeys(one.name for one in contest.contenders):
        own = [one for one in contest.contenders if one.name == name]
        print(f"{name}: held the lock {sum(term.name == name for term in terms)} times, "
              f"{sum(term.name == name and term.has_waited for term in terms)} after a wait in "
              f"order; {sum(holders[token] == name for token, _ in writes)} guarded writes, "
              f"{sum(one.fenced for one in own)} fenced off; produced "
              f"{sum(len(one.produced) for one in own)} records, and processed "
              f"{sum(one.end - one.first for one in done if one.name == name)} exactly once",
              flush=True)


def run(drivers, count):
    """Takes pairs of a language and a driver, and disturbs them so many times."""
    with contextlib.ExitStack() as stack:
        # Fewer than three contenders have no order to keep.
        contest = Contest(drivers * 3 if len(drivers) < 3 else drivers, stack)
        contest.await_progress()
        contest.disturb(count)
        contest.await_progress()
        _judge(contest, contest.finish())
