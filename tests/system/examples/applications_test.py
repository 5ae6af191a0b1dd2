#!/usr/bin/python3
"""Runs the code of the guides on indexes, migrations, job queues and changes under faults.

Their programs and the nodes are killed, writers race, rows expire, and a backup from the middle of
the work is restored in another cluster. $MIGRATION_ROWS sets the size of the migration.
"""

import collections
import concurrent.futures
import contextlib
import functools
import json
import os
import random
import signal
import sys
import tempfile
import threading
import time
import unittest

import guide_code
from guide_code import rasputin, record_job, run_job
from tests.harness import network, nodes, servers
from tests.harness.waiting import until

MIGRATION_ROWS = int(os.environ.get("MIGRATION_ROWS", 3000))
# Each application's transactions span several ranges.
SPLITS = ("flags/5", "index/email", "indexes", "job/", "person/", "person/0250", "wallet/0000700",
          "wallets")


@functools.cache
def shared_nodes():
    folder = unittest.enterModuleContext(
        tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
    cluster = unittest.enterModuleContext(nodes.Nodes(folder, flags=["--autopilot-merges-max=0"]))
    cluster.start_cluster()
    for key in SPLITS:
        cluster.check("range", "split", key)
    return cluster


@contextlib.contextmanager
def meanwhile(step, threads=2):
    """Threads repeat the step until the block ends, with pauses that spare the processor."""
    stop = threading.Event()

    def repeat():
        step()
        while not stop.wait(0.02):
            step()

    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        running = [pool.submit(repeat) for _ in range(threads)]
        try:
            yield
        finally:
            stop.set()
            for one in running:
                one.result()


class Application(unittest.TestCase):
    """All cases share three nodes, and each begins without keys."""

    page = ""

    def setUp(self):
        self.nodes = shared_nodes()
        self.client = self.enterContext(guide_code.connect(self.nodes.endpoints()))
        self.guide = guide_code.load(self.page, self.client)
        self.client.delete_interval(start=b"\0")

    def run_until_killed(self, transactions, function, **arguments):
        """Calls a function of the guide in a process that dies in this transaction, or earlier."""
        with nodes.spawn([sys.executable, "-B", guide_code.__file__, self.page,
                          self.nodes.endpoints(), str(transactions), function,
                          json.dumps(arguments)]) as process:
            self.assertEqual(process.wait(), -signal.SIGKILL)

    def kill_leader(self):
        """Kills the node that leads the most ranges, and starts it again."""
        stores = json.loads(self.nodes.check("store", "ls", "--output=json").stdout)
        busiest = max(stores, key=lambda store: store["leaders"] or 0)
        node = list(map(self.nodes.endpoint, range(3))).index(busiest["client_address"])
        self.nodes.kill(node)
        self.nodes.start(node)
        self.nodes.await_page(node, "readyz")

    def back_up(self):
        self.backup = os.path.join(self.nodes.folder, self.id())
        self.nodes.check("backup", self.backup, "--collection=default")

    def restore(self):
        """Returns the guide's code with a client of a new cluster, which has the backup."""
        server = servers.Server()
        self.addCleanup(server.stop)
        server.nodes.check("restore", self.backup)
        return guide_code.load(self.page, self.enterContext(guide_code.connect(server.endpoint)))


class IndexTest(Application):
    page = "indexes.md"

    def find(self, field, value):
        return list(self.client.transaction(lambda one: self.guide.find(one, field, value)))

    def write_at_random(self):
        """Inserts, changes or deletes a row with an odd number. Many want the same address."""
        row = {"email": f"shared {random.randrange(100)}", "city": f"city {random.randrange(5)}"}
        row = random.choice([row, row | {"until": time.time() + random.uniform(0, 0.5)}, None])
        with contextlib.suppress(self.guide.Duplicate):
            self.guide.put(f"person/{random.randrange(101, 700, 2):04}", row)

    @staticmethod
    def finish_build(guide):
        """Deletes each duplicate at which the build stops, and returns their keys."""
        deleted = []
        while True:
            try:
                guide.add_index("email", unique=True)
                return deleted
            except guide.Duplicate as error:
                deleted.append(error.args[1])
                guide.put(deleted[-1], None)

    def test_an_online_build_survives_kills_writers_expiry_and_a_restore(self):
        guide, later = self.guide, {"until": time.time() + 86400}
        for first in range(0, 600, 100):
            rows = {f"person/{number:04}": {"email": f"own {number}", "city": "old"} |
                    (later if number % 4 == 0 else {}) for number in range(first, first + 100)}
            self.client.transaction(lambda one: guide.save(one, rows))
        guide.put("person/0500", {"email": "own 0"})
        with meanwhile(self.write_at_random):
            self.run_until_killed(3, "add_index", field="city")
            self.kill_leader()
            self.run_until_killed(2, "add_index", field="city")
            self.assertRaises(LookupError, self.find, "city", "old")
            self.assertEqual(guide.check(), [])
            self.back_up()
            guide.add_index("city")
            self.assertIn("person/0500", self.finish_build(guide))
            self.assertEqual(guide.check(), [])
        self.assertEqual(self.find("email", "own 0"), ["person/0000"])
        self.assertEqual(len(self.find("city", "old")), guide.BATCH)
        self.assert_exact(self.client)

        restored = self.restore()
        self.assertIsNotNone(restored.client.get("cursor/city"))
        restored.add_index("city")
        self.assertIn("person/0500", self.finish_build(restored))
        self.assertEqual(restored.check(), [])
        self.assert_exact(restored.client)

    def assert_exact(self, client):
        """Compares keys, owners and expiries without the guide's checker."""
        expected, version = [], client.snapshot()
        for stored in client.scan(prefix="person/", at=version):
            row, key = json.loads(stored.value), stored.key.decode()
            self.assertEqual("until" in row, stored.expires is not None)
            for entry in (f'index/email/"{row["email"]}"/', f'index/city/"{row["city"]}"/{key}'):
                expected.append((entry.encode(), stored.key, stored.expires))
        self.assertGreaterEqual(len(expected), 2 * 349)  # No writer touches so many rows.
        self.assertEqual([(one.key, one.value, one.expires)
                          for one in client.scan(prefix="index/", at=version)], sorted(expected))

    def test_one_of_the_writers_that_race_for_a_value_gets_it(self):
        self.guide.add_index("email", unique=True)
        for number in range(5):
            all_have_read = threading.Barrier(4)

            def register(key):
                waits = [all_have_read.wait]

                def function(transaction):
                    self.guide.save(transaction, {key: {"email": number}})
                    while waits:
                        waits.pop()(120)
                with contextlib.suppress(self.guide.Duplicate):
                    self.client.transaction(function)
                    return key

            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                keys = [f"person/{first:04}-{number}" for first in (0, 200, 400, 600)]
                winners = list(filter(None, pool.map(register, keys)))
            self.assertEqual(len(winners), 1)
            self.assertEqual(self.find("email", number), winners)
        self.assertEqual((self.client.count(prefix="person/"), self.guide.check()), (5, []))

    def test_a_writer_that_has_missed_a_whole_build_still_writes_its_entry(self):
        builds = [lambda: self.guide.add_index("city")]

        def slow_writer(transaction):
            self.guide.save(transaction, {"person/1": {"city": "Rome"}})
            while builds:
                builds.pop()()

        self.client.transaction(slow_writer)
        self.assertEqual(self.find("city", "Rome"), ["person/1"])

    def test_mending_a_duplicate_leaves_the_entry_of_the_other_row(self):
        self.guide.put("person/1", {"email": "same"})
        self.guide.put("person/2", {"email": "same"})
        self.assertRaises(self.guide.Duplicate, self.guide.add_index, "email", unique=True)
        self.guide.put("person/1", {"email": "same"})
        self.guide.put("person/2", {"email": "other"})
        self.assertEqual(self.client.get('index/email/"same"/').value, b"person/1")
        self.assertRaises(ValueError, self.guide.add_index, "email")

    def test_an_expired_row_frees_its_value(self):
        self.guide.add_index("email", unique=True)
        self.guide.put("person/1", {"email": "guest", "until": time.time() + 0.1})
        until(lambda: self.client.get("person/1") is None)
        self.guide.put("person/2", {"email": "guest"})
        self.assertEqual((self.find("email", "guest"), self.guide.check()), (["person/2"], []))

    def test_a_build_refuses_a_row_whose_lifetime_it_would_change(self):
        lease = self.enterContext(self.client.grant_lease(600))
        row, later = {"city": "Oslo"}, {"until": time.time() + 86400}
        for value, options in ((row, dict(expires_after=86400)), (row, dict(lease=lease)),
                               (row | later, {})):
            self.client.set("person/1", json.dumps(value), **options)
            before = self.client.get("person/1")
            self.assertRaisesRegex(ValueError, "person/1", self.guide.add_index, "city")
            self.assertEqual(self.client.get("person/1"), before)
        self.guide.put("person/1", row | later)
        self.guide.add_index("city")
        expiries = [self.client.get(key).expires
                    for key in ("person/1", 'index/city/"Oslo"/person/1')]
        self.assertEqual(expiries, [expiries[0] or "an expiry"] * 2)

    def test_an_update_fits_if_rows_and_both_of_their_entries_are_fewer_than_1024(self):
        def move(count, city):
            rows = {f"person/{number:04}": {"city": city} for number in range(count)}
            self.client.transaction(lambda one: self.guide.save(one, rows))

        self.guide.add_index("city")
        move(342, "Oslo")
        self.assertRaises(rasputin.InvalidArgumentError, move, 342, "Rome")
        move(341, "Rome")
        self.assertEqual(self.guide.check(), [])

    def test_the_checker_catches_a_forgotten_and_a_stale_entry_behind_its_first_page(self):
        self.client.batch([rasputin.Set(f"person/{number:04}", '{"city": "Oslo"}')
                           for number in range(1010)])
        self.guide.add_index("city")
        self.client.set("person/1005", '{"city": "Rome"}')
        self.assertEqual(self.guide.check(),
                         [("missing", 'index/city/"Rome"/person/1005', "person/1005"),
                          ("stale", 'index/city/"Oslo"/person/1005', "person/1005")])


class MigrationTest(Application):
    page = "migrations.md"

    def fill(self):
        """Every tenth wallet expires tomorrow, and a further one behind each hundredth at once."""
        for first in range(0, MIGRATION_ROWS, 1000):
            numbers = range(first, min(first + 1000, MIGRATION_ROWS))
            self.client.batch(
                [rasputin.Set(f"wallet/{number:07}", '{"euros": "1.00"}',
                              expires_after=None if number % 10 else 86400) for number in numbers] +
                [rasputin.Set(f"wallet/{number:07}-brief", '{"euros": "1.00"}',
                              expires_after=random.uniform(0.1, 3)) for number in numbers[::100]])

    @staticmethod
    def wallets(client):
        return (one for one in client.scan(prefix="wallet/") if not one.key.endswith(b"-brief"))

    def test_no_deposit_or_expiry_is_lost_through_kills_and_a_restore(self):
        guide, deposits, waits = self.guide, [], []

        def deposit():
            # One wallet is busy, and some are new.
            number = random.choice([600, random.randrange(MIGRATION_ROWS * 11 // 10)])
            key, began = f"wallet/{number:07}", time.monotonic()
            self.client.transaction(lambda one: (guide.deposit(one, key, 1), one.add("paid", 1)))
            deposits.append(key.encode())
            waits.append(time.monotonic() - began)

        self.fill()
        expiries = {one.key: one.expires for one in self.wallets(self.client) if one.expires}
        with meanwhile(deposit):
            until(lambda: deposits)
            self.run_until_killed(2, "migrate")
            self.kill_leader()
            self.run_until_killed(2, "migrate")
            self.assertLess(0, guide.old_rows())
            self.back_up()
            began, earlier = time.monotonic(), len(waits)
            guide.migrate()
            print(f"{MIGRATION_ROWS} rows in {time.monotonic() - began:.1f} s, beside "
                  f"{len(waits) - earlier} deposits of at most "
                  f"{max(waits[earlier:], default=0):.2f} s", file=sys.stderr)
            self.assertEqual(guide.old_rows(), 0)
        cents = collections.Counter({b"wallet/%07d" % one: 100 for one in range(MIGRATION_ROWS)})
        cents.update(deposits)
        for one in self.wallets(self.client):
            self.assertEqual((json.loads(one.value), one.expires),
                             ({"cents": cents.pop(one.key)}, expiries.get(one.key)))
        self.assertFalse(cents)

        restored = self.restore()
        self.assertLess(0, restored.old_rows())
        restored.migrate()
        self.assertEqual(
            sum(json.loads(one.value)["cents"] for one in self.wallets(restored.client)),
            100 * MIGRATION_ROWS + int(restored.client.get("paid").value))

    def test_a_writer_that_has_missed_the_switch_writes_the_new_format(self):
        migrations = [self.guide.migrate]

        def slow_writer(transaction):
            self.guide.deposit(transaction, "wallet/1", 5)
            while migrations:
                migrations.pop()()

        self.client.transaction(slow_writer)
        self.assertEqual(self.client.get("wallet/1").value, b'{"cents": 5}')
        self.client.set(self.guide.FORMAT, "3")
        self.assertRaises(RuntimeError, self.client.transaction, slow_writer)


class JobQueueTest(Application):
    page = "job-queues.md"

    def enqueue(self, *tasks, delay=0):
        self.client.transaction(
            lambda one: [self.guide.enqueue(one, task, delay) for task in tasks])

    @staticmethod
    def drain(guide):
        """Three workers run until only the job of tomorrow is left."""
        with meanwhile(lambda: guide.work(run_job, record_job, backoff=0.01), threads=3):
            until(lambda: guide.client.count(prefix=guide.DUE) == 1)

    @staticmethod
    def outcomes(guide):
        """Returns how often each task was recorded, and the dead jobs."""
        return ({one.key.decode().removeprefix("done/"): int(one.value)
                 for one in guide.client.scan(prefix="done/")},
                [json.loads(one.value) for one in guide.client.scan(prefix=guide.DEAD)])

    def test_each_job_is_recorded_once_through_kills_and_a_restore(self):
        tasks = [f"{kind} {number}" for kind in ("good", "flaky") for number in range(20)]
        self.enqueue("tomorrow", delay=86400)
        self.enqueue(*tasks[:30], "fail")
        self.enqueue(*tasks[30:], delay=0.5)
        # An odd transaction claims a job, and an even one ends the attempt.
        self.run_until_killed(5, "serve", timeout=0.1, backoff=0.01)
        self.kill_leader()
        self.run_until_killed(6, "serve", timeout=0.1, backoff=0.01)
        self.back_up()
        for guide in (self.guide, self.restore()):
            self.drain(guide)
            done, (dead,) = self.outcomes(guide)
            self.assertEqual(done, dict.fromkeys(tasks, 1))
            self.assertEqual((dead["task"], dead["attempts"], dead["error"]),
                             ("fail", 5, "ValueError('it has failed')"))

    def test_a_job_that_kills_its_workers_ends_as_a_dead_letter(self):
        self.enqueue("kill")
        for _ in range(self.guide.ATTEMPTS_MAX):
            self.run_until_killed(2, "serve", timeout=0)
        until(lambda: self.guide.work(self.fail, record_job))
        done, (dead,) = self.outcomes(self.guide)
        self.assertEqual((done, dead["task"], self.client.count(prefix="job/")), ({}, "kill", 1))

    def test_a_slow_worker_neither_records_nor_retries_a_job_that_another_has_taken(self):
        for ending in (lambda: "late", lambda: 1 / 0):
            def slow(job):
                until(lambda: self.guide.work(run_job, record_job))
                return ending()

            self.enqueue("prompt")
            until(lambda: self.guide.work(slow, record_job, timeout=0))
        self.assertEqual(self.outcomes(self.guide), ({"prompt": 2}, []))
        self.assertEqual(self.client.count(prefix="job/"), 0)


class CopyTest(Application):
    page = "changes.md"

    def write_at_random(self):
        key = f"flags/{random.randrange(10)}"
        if random.random() < 0.2:
            self.client.delete(key)
        else:
            self.client.set(key, str(random.random()), expires_after=random.choice([None, 0.05]))

    def test_a_copy_follows_expiries_and_a_kill_and_a_restored_cluster_refuses_its_position(self):
        self.client.set("flags/gone", "on", expires_after=0.001)
        with meanwhile(self.write_at_random):
            copy, position = self.guide.load("flags/")
            self.client.set("flags/brief", "on", expires_after=0.05)
            self.kill_leader()
            self.back_up()
        until(lambda: not any(one.expires for one in self.client.scan(prefix="flags/")))
        last = self.client.set("flags/last", "on").version
        stored = {one.key: one.value for one in self.client.scan(prefix="flags/")}
        with self.client.subscribe(prefix="flags/", after=position) as batches:
            def is_current():
                self.guide.apply(copy, batch := next(batches))
                return batch.complete_to >= last and copy == stored and batch.position

            position = until(is_current, lambda: f"{copy} to become {stored}")
        restored = self.restore()
        with self.assertRaises(rasputin.HistoryGoneError):
            next(restored.client.subscribe(prefix="flags/", after=position))


if __name__ == "__main__":
    network.main()
