"""Runs libraries against three real nodes, while nodes are killed and ranges split.

All libraries work at the same time, each on keys of its own. The checker of linearizability
judges their single calls, batches, pipelines and scans. Each also counts by compare-and-set, by
transactions and by appends, and follows its counter with a subscription.

A kill rarely falls between a write and its answer, so each library first loses one answer for sure.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import tempfile
import threading
import time

import clusters

from tests.clients import faults, proxy, servers
from tests.clients.driver import Driver, result_of
from tests.clients.scene import same, until

_KEYS = 8
_WORKERS = 2
# With this timeout every call outlasts a change of leader, so that counters can be exact.
_OPTIONS = dict(timeout_ms=45000, routing=True)
_PAUSE_SECONDS = 0.02  # It keeps the drivers from starving the nodes.
MISCOUNTED = "the counters are not exact"


class Subject:
    """One library, with what its workers did and saw."""

    def __init__(self, language, name):
        self.language, self.name = language, name
        self.prefix = name.encode() + b"/"
        self.keys = [self.prefix + b"key/%d" % number for number in range(_KEYS)]
        self.history = []
        self.counted = []  # It has the name of a counter for each acknowledged increment.
        self.values = itertools.count(1)
        self.followed = []

    def note(self, process, command, answer, called, returned):
        """Adds a line for judge_history."""
        def text(value):
            return "-" if value is None else value.decode()
        got = answer.ok or {}
        outcome = "ok" if "ok" in answer else "unknown" if answer.error.outcome_unknown else "no"
        observed = got.get("previous_value" if command["op"] == "delete" else "value")
        version = got.get("previous_version" if command["op"] == "delete" else "version")
        if got.get("found") is False or got.get("success"):
            observed = None
        self.history.append(" ".join(map(str, (
            process, command["op"], text(command["key"]), text(command.get("value")),
            text(command.get("expected_value")), called, returned, outcome,
            int(bool(got.get("success"))), text(observed), version or 0))))


class Worker:
    """One process of a driver, which makes one call at a time."""

    def __init__(self, subject, number, driver):
        self._subject, self._number, self._driver = subject, number, driver
        self._seen = {}

    def step(self):
        random.choice((self._single, self._single, self._several, self._scan, self._count_by_cas,
                       self._count_by_transaction, self._append, self._keep_order))()

    def lose_an_answer(self, cluster):
        """Appends through a proxy that drops the first answer, and connects to the nodes again."""
        script = proxy.Script()
        script.queued["Log/Append"].append(faults.lose_answer)
        with proxy.connect(cluster.endpoints[0]) as upstream:
            node = proxy.Node(upstream, script)
            try:
                self._driver.call("connect", endpoints=[node.address],
                                  timeout_ms=_OPTIONS["timeout_ms"], attempt_timeout_ms=15000)
                self._append()
                self._driver.call("connect", endpoints=cluster.endpoints, **_OPTIONS)
            finally:
                node.stop()
        assert not script.queued["Log/Append"], "the proxy has lost no answer"

    def _command(self, key):
        op = random.choice(("get", "get", "set", "cas", "cas", "delete"))
        command = dict(op=op, key=key)
        if op in ("set", "cas"):
            command["value"] = b"%d" % next(self._subject.values)
        if op == "cas":
            seen = self._seen.get(key)
            command |= dict(expected_value=seen) if seen else dict(expected_absent=True)
        return command

    def _record(self, commands, ask):
        called = time.monotonic_ns()
        answers = ask()
        returned = time.monotonic_ns()
        for command, answer in zip(commands, answers, strict=True):
            self._subject.note(self._number, command, answer, called, returned)
            self._seen[command["key"]] = (answer.ok or {}).get("value") or command.get("value")

    def _single(self):
        command = self._command(random.choice(self._subject.keys))
        self._record([command], lambda: [self._driver.ask(**command)])

    def _several(self):
        commands = [self._command(key) for key in random.sample(self._subject.keys, 4)]
        op, field = random.choice((("batch", "operations"), ("pipeline", "operations"),
                                   ("parallel", "commands")))
        self._record(commands, lambda: self._driver.call(op, **{field: commands}))

    def _keep_order(self):
        """No other worker has this key, so the order of the program decides each result [L-38]."""
        key = self._subject.prefix + b"order/%d" % self._number
        first, second = (b"%d" % next(self._subject.values) for _ in range(2))
        results = list(map(result_of, self._driver.call("pipeline", operations=[
            dict(op="get", key=key), dict(op="set", key=key, value=first),
            dict(op="set", key=key, value=second), dict(op="get", key=key),
            dict(op="delete", key=key)])))
        same([entry and entry.value for entry in (results[0], results[3])], [None, second])

    def _scan(self):
        def ask():
            self._driver.call("scan", prefix=self._subject.prefix + b"key/", page_size=3)
            got = self._driver.call("next", count=2 * _KEYS)
            rows = {entry.key: entry for entry in got["items"] or []}
            assert got.ended and not got.error and sorted(rows) == [
                entry.key for entry in got["items"] or []], got
            return [type(got)(ok=rows.get(key)) for key in self._subject.keys]
        self._record([dict(op="get", key=key) for key in self._subject.keys], ask)

    def _count_by_cas(self):
        key = self._subject.prefix + b"count/cas"
        entry = self._driver.call("get", key=key)
        if self._driver.call("cas", key=key, value=b"%d" % (int(entry.value) + 1),
                             expected_version=entry.version).success:
            self._subject.counted.append("cas")

    def _count_by_transaction(self):
        self._driver.call("transaction", steps=[
            dict(op="add", key=self._subject.prefix + name, amount=1)
            for name in (b"count/transaction", b"twin")])
        self._subject.counted.append("transaction")

    def _append(self):
        self._driver.call("log_append", collection="log", stream=self._subject.prefix,
                          records=[dict(value=b"%d" % next(self._subject.values))])
        self._subject.counted.append("append")


def _work(subject, number, driver, stop):
    worker = Worker(subject, number, driver)
    while not stop.wait(_PAUSE_SECONDS):
        worker.step()


def _follow(subject, driver, stop):
    """Goes on until the mark has passed the last write."""
    last = None
    while True:
        got = driver.call("next", count=1)
        assert not got.error, got.error
        (batch,) = got["items"]
        subject.followed += [int(change.value) for change in batch.changes or []]
        if stop.is_set():
            last = last or driver.call("get", key=subject.prefix + b"twin").version
            if batch.complete_to >= last:
                return


def _split(cluster, subjects, number):
    """Cuts a range of each library that is in use, just behind one of its keys."""
    for subject in subjects:
        keys = [subject.prefix + b"count/transaction", *subject.keys]
        cut = keys[number % len(keys)].decode() + "+%d" % (1000 - number)
        for attempts_left in (2, 1, 0):
            try:
                clusters.run(cluster.client, "--endpoints", ",".join(cluster.endpoints), "range",
                             "split", "--timeout=60s", cut)
                break
            except clusters.Failure:
                if not attempts_left:
                    raise


def _disturb(cluster, subjects, kills, pool):
    for number in range(kills):
        splits = pool.submit(_split, cluster, subjects, number)
        time.sleep(random.uniform(0, 0.3))
        # Every node leads some ranges and serves some clients, and each is killed in turn.
        node = number % len(cluster.nodes)
        cluster.kill(node)
        time.sleep(random.uniform(0.2, 2.5))
        cluster.start(node)
        until(lambda: clusters.read_page(cluster.http_ports[node], "/readyz"), "the node")
        splits.result()
        time.sleep(1.5)


def _judge(subject, driver, folder):
    counts = collections.Counter(subject.counted)
    stored = {name: int(driver.call("get", key=subject.prefix + b"count/" + name.encode()).value)
              for name in ("cas", "transaction")}
    driver.call("log_read", collection="log", stream=subject.prefix)
    values = [record.value for record in driver.call("next", count=10 ** 6)["items"]]
    stored["append"] = len(values)
    assert stored == dict(counts), f"{MISCOUNTED}: stored {stored}, acknowledged {dict(counts)}"
    same(len(set(values)), len(values))
    same(subject.followed, list(range(1, counts["transaction"] + 1)))
    file = folder / f"{subject.name}.history"
    file.write_text("\n".join(subject.history) + "\n")
    verdict = clusters.run(servers.programs() / "tests/harness/linearizability/judge_history", file)
    failed = sum(line.split()[7] != "ok" for line in subject.history)
    assert not failed, f"{failed} calls failed"
    return (f"{verdict.strip()}; counters exact ({counts['cas']} cas, {counts['transaction']} "
            f"transactions, {counts['append']} appends); each change came once")


def run(drivers, kills):
    """Takes pairs of a language and a driver. Yields each driver's name and its failure or None."""
    subjects = [Subject(*one) for one in drivers]
    stop_work, stop_following = threading.Event(), threading.Event()
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(clusters.Rasputin(
            servers.programs(), folder, flags=["--autopilot=false"]))
        cluster.cli("collection", "create", "log", "--type=log")
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(64))
        stack.callback(stop_work.set)
        work, following, first = {}, {}, {}
        for subject in subjects:
            started = [stack.enter_context(Driver(subject.language, subject.name))
                       for _ in range(_WORKERS + 1)]
            for driver in started:
                driver.call("connect", endpoints=cluster.endpoints, **_OPTIONS)
            first[subject] = started[0]
            Worker(subject, 0, started[1]).lose_an_answer(cluster)
            started[0].call("set", key=subject.prefix + b"count/cas", value=b"0")
            started[0].call("subscribe", prefix=subject.prefix + b"twin")
            result_of(started[0].ask("next", count=1))
            following[subject] = pool.submit(_follow, subject, started[0], stop_following)
            work[subject] = [pool.submit(_work, subject, number, driver, stop_work)
                             for number, driver in enumerate(started[1:])]
        _disturb(cluster, subjects, kills, pool)
        stop_work.set()
        concurrent.futures.wait(sum(work.values(), []))
        stop_following.set()
        for subject in subjects:
            try:
                for future in (*work[subject], following[subject]):
                    future.result()
                print(f"{subject.name}, {kills} kills and splits: "
                      f"{_judge(subject, first[subject], folder)}", flush=True)
                yield subject.name, None
            except (AssertionError, clusters.Failure) as error:
                yield subject.name, str(error)
