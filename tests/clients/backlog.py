"""Takes a producer and two workers of each library through a bad day on one cluster.

The workers meet a backlog, an outage of all nodes, a record at which a handler hangs, and one that
kills each worker that handles it. The producer goes on through the outage. With its position, a
worker commits the values to a stream of results and adds them to a count. The verdict reads those.
"""

import collections
import concurrent.futures
import contextlib
import pathlib
import signal
import tempfile
import threading
import time

import clusters

from tests.clients import servers
from tests.clients.driver import result_of
from tests.clients.recipes import Actor
from tests.clients.scene import same
from tests.harness.callers import Caller, insist

_RECORDS = 100000
_HANG, _POISON = b"50000", b"70000"
_OUTAGE_SECONDS = 60
_OUTAGE_AFTER_RECORDS = 10000
_FAILURES_MAX = 2
_WAIT_SECONDS = 600


class Teammate(Actor):
    def __init__(self, team, *arguments):
        super().__init__(*arguments)
        self._team = team

    def begin(self, driver):
        """The client keeps its default timeouts."""
        driver.call("connect", endpoints=self._endpoints, routing=True)


class Producer(Teammate):
    produced = longest_wait = 0

    def step(self, driver):
        count, began = 10000 if self.produced < _RECORDS else 100, time.monotonic()
        records = [dict(key=b"%d" % (number % 997), value=b"%d" % number)
                   for number in range(self.produced, self.produced + count)]
        driver.send("produce", records=records, **self._team.stream("work"))
        same(result_of(driver.receive(_WAIT_SECONDS)).appended, count)
        self.produced += count
        self.longest_wait = max(self.longest_wait, time.monotonic() - began)
        time.sleep(0.5)


class Worker(Teammate):
    processed = crashes = 0

    def begin(self, driver):
        super().begin(driver)
        driver.call("member", group="workers", ttl_ms=6000, processing_timeout_ms=10000,
                    **self._team.stream("work"))

    def step(self, driver):
        team = self._team
        driver.send("next", count=1)
        got = result_of(driver.receive(_WAIT_SECONDS))
        assert got["items"] and not got.error, got
        (delivery,) = got["items"]
        values = [record.value for record in delivery.records]
        if (delivery.failures or 0) >= _FAILURES_MAX:
            self._commit(driver, delivery, "dead")
        elif _POISON in values:
            self.crashes += 1
            self.signal(signal.SIGKILL)
            driver.receive()
        elif _HANG in values and team.hang.acquire(blocking=False):
            assert team.relieved.wait(_WAIT_SECONDS), "nobody took over from the hung handler"
            assert not self._commit(driver, delivery, "done"), "the hung handler could commit"
            team.fenced = True
        elif self._commit(driver, delivery, "done"):
            self.processed += len(values)
            if _HANG in values:
                team.relieved.set()
        if team.processed() >= _OUTAGE_AFTER_RECORDS:
            team.outage.wait(3)  # A quick team keeps most of its backlog for the outage.

    def _commit(self, driver, delivery, kind):
        """Tries until the outcome is known. The position keeps a second try from counting."""
        target, count = self._team.stream(kind), len(delivery.records)
        result = dict(value=b" ".join(record.value for record in delivery.records))
        steps = [dict(op="log_append", records=[result], **target),
                 dict(op="atomic_add", key=target["stream"], amount=count)]
        key = b"%s/%d" % (target["stream"], delivery.partition or 0)
        while error := driver.ask("member_commit", key=key, amount=count, steps=steps).error:
            if error.code == "FAILED_PRECONDITION":
                return False
            assert error.outcome_unknown or error.code in (
                "UNAVAILABLE", "DEADLINE_EXCEEDED", "ABORTED"), error
        return True


class Team:
    """The processes of one library, and what they know of each other."""

    def __init__(self, language, name, endpoints, outage):
        self.name, self.outage = name, outage
        # The first worker that takes `hang` hangs, until the other one has done that record.
        self.hang, self.relieved, self.fenced = threading.Lock(), threading.Event(), False
        self.producer = Producer(self, language, name, endpoints)
        self.workers = [Worker(self, language, name, endpoints) for _ in range(2)]

    def stream(self, kind):
        return dict(collection="log", stream=f"{self.name}/{kind}".encode())

    def processed(self):
        return sum(worker.processed for worker in self.workers)

    def has_finished(self, read):
        (stream,) = read("LogService/Describe", **self.stream("work"))
        return self.fenced and (sum(one.next_offset for one in stream.positions)
                                == sum(one.end_offset for one in stream.partitions))

    def judge(self, read):
        def values(kind):
            return [value for page in read("LogService/Read", **self.stream(kind))
                    for batch in page.batches for record in batch.records
                    for value in record.value.split()]
        good = {b"%d" % number for number in range(self.producer.produced)} - {_POISON}
        surplus = collections.Counter(values("done"))
        surplus.subtract(good)
        same((self.name, {value: count for value, count in surplus.items() if count},
              values("dead")), (self.name, {}, [_POISON]))
        same(int(read("KvService/Get", key=self.stream("done")["stream"])[0].value), len(good))
        shares = [worker.processed for worker in self.workers]
        assert all(shares) and self.producer.longest_wait > _OUTAGE_SECONDS / 2, self.name
        print(f"{self.name}: {len(good)} good records once each (the workers report {shares[0]} "
              f"and {shares[1]}); the producer waited {self.producer.longest_wait:.0f} s; the hung "
              f"handler was fenced off; the poison record is a dead letter after "
              f"{sum(worker.crashes for worker in self.workers)} crashes", flush=True)


def run(drivers):
    """Takes pairs of a language and a driver."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(clusters.Rasputin(servers.programs(), folder))
        cluster.cli("collection", "create", "log", "--type=log", "--partitions", 8)
        direct = stack.enter_context(contextlib.closing(Caller(cluster.endpoints[0])))
        outage, running = threading.Event(), {}
        teams = [Team(*driver, cluster.endpoints, outage) for driver in drivers]
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(3 * len(teams)))

        def read(rpc, **fields):
            return insist([direct], rpc, 30, **fields)

        def start(actor):
            stack.callback(actor.stop)
            running[actor] = pool.submit(actor.run)

        def await_all(what, condition):
            end = time.monotonic() + _WAIT_SECONDS
            while True:
                late = [team.name for team in teams if not condition(team)]
                for future in concurrent.futures.wait(running.values(), 0.5).done:
                    future.result()
                if not late:
                    return
                assert time.monotonic() < end, f"waited in vain for {what} of {late}"

        for team in teams:
            stack.callback(team.relieved.set)
            start(team.producer)
        await_all("the backlog", lambda team: team.producer.produced >= _RECORDS)
        for worker in (worker for team in teams for worker in team.workers):
            start(worker)
        await_all("the first work", lambda team: team.processed() >= _OUTAGE_AFTER_RECORDS)
        outage.set()
        time.sleep(0.1)  # The nodes then die while commits are under way.
        for node in cluster.nodes:
            cluster.kill(node)
        time.sleep(_OUTAGE_SECONDS)
        for node in cluster.nodes:
            cluster.start(node)
        for team in teams:
            team.producer.stop(at_once=False)
        await_all("the last record", lambda team: running[team.producer].done())
        await_all("the end", lambda team: team.has_finished(read))
        for team in teams:
            team.judge(read)
