#!/usr/bin/python3
"""What a backup keeps, and how both commands meet kills, full disks, damage and mistakes."""

import datetime
import os
import pathlib
import re
import time
import unittest
import urllib.request
import zlib

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.programs import RASPUTIN
from tests.harness.remote_write import HEADERS, varint, write_of
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark
from tests.system.security import cluster as secure

UNFINISHED = b"!rasputin-restore-unfinished"


class FaultsTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)

    def follow(self, **options):
        follower = self.cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms",
                                      "--timeout=60s", **options)
        await_mark(follower)
        return follower

    def fill(self, rows, value_bytes):
        for number in range(rows):
            self.cluster.set(b"%04d" % number, os.urandom(value_bytes))

    def scrape(self, hosts, value, time_ms):
        body = write_of([({"__name__": "m", "host": str(one)}, value) for one in hosts], time_ms)
        urllib.request.urlopen(urllib.request.Request(
            f"http://{self.cluster.endpoints[0]}/api/v1/write?collection=t", body, HEADERS)).close()

    def delete_series(self, **fields):
        token = b""
        while token := self.cluster.call("TimeseriesService/DeleteSeries", collection="t",
                                         metric="m", page_token=token, **fields)[0].next_page_token:
            pass

    def count_samples(self, cluster, collection):
        pages = cluster.call("TimeseriesService/Query", collection=collection, metric="m")
        return sum(one.histogram.count for page in pages for one in page.points)

    def test_options_expiry_and_odd_rows_are_kept_but_leased_keys_are_not(self):
        self.cluster.run("collection", "create", "..", "--history=1h", "--real-time-order")
        self.cluster.run("collection", "update", "default", "--split-size-bytes=123456789")
        kept = {bytes(range(256)): b"", b"\xff" * 4096: b"\0\r\n", UNFINISHED: b"mine",
                b"large": os.urandom(4_000_000)}
        for key, value in {**kept, b"leased": b"old", b"brief": b"old"}.items():
            self.cluster.set(key, value)
        follower = self.follow()
        lease = self.cluster.call("LeaseService/Grant", ttl_ms=3_600_000)[0].lease_id
        self.cluster.set(b"leased", lease_id=lease)
        self.cluster.set(b"brief", expires_after_ms=1)
        await_mark(follower, self.cluster.set(b"hour", expires_after_ms=3_600_000))

        empty = Cluster(self)
        began = time.time()
        result = empty.run("restore", self.backup)
        self.assertEqual((result["expired"], result["leased"]), (1, 1))
        self.assertTrue(empty.rows() == {**kept, b"hour": b"v"})
        self.assertAlmostEqual(empty.get(b"hour").expires >> 16,
                               self.cluster.get(b"hour").expires >> 16,
                               delta=(time.time() - began) * 1000)
        for name in ("..", "default"):
            self.assertEqual(*(one.call("CollectionService/GetCollection", name=name)[0]
                               .collection.options for one in (self.cluster, empty)))
        empty.run("restore", self.backup, "--collection=default", "--into=all",
                  "--with-leased-keys", "--without-options")
        self.assertEqual(empty.get(b"leased", collection="all").value, b"v")
        (got,) = empty.call("CollectionService/GetCollection", name="all")
        self.assertEqual(got.collection.options.split.size_bytes, 0)
        follower.kill()
        follower.wait()
        for path in (self.backup, *self.backup.iterdir()):
            self.assertEqual(path.stat().st_mode & 0o077, 0)

    def test_nothing_is_overwritten(self):
        self.cluster.set(b"key", b"old")
        self.cluster.run("collection", "create", "another")
        self.cluster.fails(4, "named 'typo'", "backup", self.backup, "--collection=default, typo")
        self.cluster.fails(2, "must name", "backup", self.backup, "--collection=")
        self.cluster.fails(4, "is not empty", "backup", self.folder)
        self.cluster.run("backup", self.backup)
        self.cluster.fails(4, "already holds a backup", "backup", self.backup)
        self.cluster.fails(4, "other collections", "backup", self.backup, "--follow",
                           "--collection=another")
        other = Cluster(self)
        other.fails(4, "another cluster", "backup", self.backup, "--follow")
        other.set(b"key", b"new")
        other.fails(4, "overwrites nothing", "restore", self.backup)
        other.fails(4, "--into renames one", "restore", self.backup, "--into=x")
        self.assertEqual(other.rows(), {b"key": b"new"})
        self.assertNotEqual(other.start("collection", "describe", "another").wait(), 0)
        self.follow()
        self.cluster.fails(4, "another backup", "backup", self.backup, "--follow")

    def test_any_damage_is_found_before_anything_is_written(self):
        self.fill(3, 600_000)
        follower = self.follow()
        # Each of these values fills a file of the journal.
        before = self.cluster.set(b"early", bytes(150_000))
        await_mark(follower, before)
        await_mark(follower, self.cluster.set(b"later", bytes(150_000)))
        follower.kill()
        follower.wait()
        empty = Cluster(self)
        files = sorted(self.backup.glob("*-*.?"))
        self.assertEqual([file.name.split("-")[1] for file in files],
                         ["base"] * 2 + ["journal"] * 2)
        for number, file in enumerate(files):
            name, good = file.name, file.read_bytes()
            faults = [good[:at] + bytes([good[at] ^ 1]) + good[at + 1:]
                      for at in (0, 3, 5, len(good) // 2, len(good) - 2)] + [b"", good[:-2]]
            for bad in (*faults, files[number - 2].read_bytes()):
                file.write_bytes(bad)
                empty.fails(1, name, "verify-backup", self.backup)
            empty.fails(1, name, "restore", self.backup)
            file.unlink()
            empty.fails(1, name, "restore", self.backup)
            file.write_bytes(good)
        self.assertEqual(empty.rows(), {})

        manifest = self.backup / "MANIFEST"
        text = manifest.read_bytes()
        newer = text[:text.rindex(b"checksum")].replace(b"backup 7", b"backup 8")
        manifest.write_bytes(newer + b"checksum %d\n" % zlib.crc32(newer))
        empty.fails(4, "use a newer rasputin", "restore", self.backup)
        manifest.write_bytes(text.decode().encode("utf-16"))
        empty.fails(1, "UTF-16", "verify-backup", self.backup)
        manifest.write_bytes(b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
        file.write_bytes(good[:-1])
        empty.fails(1, "or restore with --at", "restore", self.backup)
        empty.run("restore", self.backup, "--at", before)
        self.assertEqual(list(empty.rows())[3:], [b"early"])

    def test_a_full_disk_or_a_kill_never_leaves_a_false_backup(self):
        self.fill(4, 50_000)
        self.ends(self.cluster.start("backup", self.backup, before=["prlimit", "--fsize=99999"]),
                  4, "make room")
        self.assertEqual(list(self.backup.iterdir()), [])
        for stop, code in (("terminate", 4), ("kill", -9)):
            slow = self.cluster.start("backup", self.backup, "--bytes-per-second=1")
            until((self.backup / "MANIFEST.unfinished").exists)
            getattr(slow, stop)()
            self.ends(slow, code)
            self.cluster.fails(1, "not finished", "verify-backup", self.backup)
        follower = self.follow(before=["prlimit", "--fsize=300000"])
        self.fill(1, 400_000)
        self.ends(follower, 4, "the same command continues it")
        self.cluster.run("verify-backup", self.backup)
        await_mark(self.follow(), self.cluster.set(b"last"))
        self.cluster.run("restore", self.backup, "--into=copy")
        self.assertTrue(self.cluster.rows("copy") == self.cluster.rows())

    def test_an_interrupted_restore_shows_and_is_finished_by_a_repeat(self):
        self.fill(3, 100)
        self.cluster.set(b"large", bytes(2 << 20))
        follower = self.follow()
        await_mark(follower, self.cluster.set(b"0000", b"changed"))
        empty = Cluster(self, flags=["--message-bytes-max=1MiB"])
        empty.fails(5, "the restore is unfinished", "restore", self.backup)
        self.assertIn("is closed", Caller(empty.endpoints[0]).get(b"0000").message)
        self.assertEqual(empty.unfinished_restores(), ["default: restoring has closed it"])
        self.cluster.call("KvService/Delete", key=b"0001")
        await_mark(follower, self.cluster.set(b"last"))
        empty.restart(0, "--message-bytes-max=20MiB")
        empty.run("restore", self.backup)
        self.assertTrue(empty.rows() == self.cluster.rows())
        self.assertEqual(empty.unfinished_restores(), [])

    def test_a_name_passes_to_a_new_collection_at_all_nodes(self):
        three = Cluster(self, size=3)
        for _ in range(3):
            three.nodes.check("collection", "create", "orders", endpoints=three.endpoints[0])
            for endpoint in three.endpoints:
                three.nodes.check("kv", "set", "k", "v", "--collection=orders", endpoints=endpoint)
            three.nodes.check("collection", "drop", "orders", "--yes", endpoints=three.endpoints[0])
            time.sleep(0.3)  # A follower applies the drop a little later than the leader.

    def test_collections_that_come_and_go_are_followed(self):
        follower = self.follow()
        versions = []
        for value in (b"first", b"second"):
            self.cluster.run("collection", "create", "orders")
            versions.append(await_mark(follower, self.cluster.set(value, collection="orders")))
            if value == b"first":
                self.cluster.run("collection", "drop", "orders", "--yes")
        saved = self.cluster.run("verify-backup", self.backup)["collections"]
        self.assertEqual([one["dropped"] for one in saved], [False, True, False])
        restore = ("restore", self.backup, "--collection=orders")
        for name, version in zip(("first", "second"), versions):
            self.cluster.run(*restore, "--into", name, "--at", version)
            self.assertEqual(list(self.cluster.rows(name)), [name.encode()])
        self.cluster.fails(4, "has no collection", *restore,
                           "--at", int(saved[1]["first_mark"]) - 1)

    def test_a_restore_names_a_collection_whose_last_changes_were_lost_with_its_drop(self):
        self.cluster.run("collection", "create", "orders")
        saved = self.cluster.run("backup", self.backup)["last_mark"]
        unsaved = self.cluster.set(b"k", collection="orders")
        self.cluster.run("collection", "drop", "orders", "--yes")
        await_mark(self.follow(), self.cluster.set(b"k"))
        restore = ("restore", self.backup, "--at", unsaved)
        advice = f"--collection orders --at {saved}"
        self.cluster.fails(4, advice, *restore, "--collection=orders")
        self.cluster.fails(4, "choose it with --collection", *restore, "--into=other")
        empty = Cluster(self)
        self.ends(empty.start(*restore), 1, advice)
        self.assertEqual(empty.run("restore", self.backup, "--dry-run")["dropped"], ["orders"])
        self.assertEqual(empty.run("restore", self.backup, *advice.split())["collections"],
                         ["orders"])

    def test_a_pause_in_which_a_collection_came_and_went_is_restored_as_incomplete(self):
        def catch_up():
            follower = self.follow()
            await_mark(follower, self.cluster.set(b"k"))
            follower.kill()
            follower.wait()

        self.cluster.run("collection", "create", "drill")
        self.cluster.run("collection", "drop", "drill", "--yes")
        catch_up()
        whole = self.cluster.set(b"k")
        self.cluster.run("collection", "create", "seen")
        catch_up()
        self.cluster.run("collection", "create", "unseen")
        lacking = self.cluster.set(b"k", collection="unseen")
        self.cluster.run("collection", "drop", "unseen", "--yes")
        catch_up()
        empty, restore = Cluster(self), ("restore", self.backup, "--dry-run")
        empty.fails(1, "a collection may be missing", *restore, "--at", lacking)
        for flags in (["--at", lacking, "--collection=default"], ["--at", whole], []):
            empty.run(*restore, *flags)

    def test_a_closed_collection_that_is_opened_and_dropped_in_a_pause_is_missed(self):
        self.cluster.call("BackupService/CreateClosedCollection", name="copy", type=1, token=5)
        follower = self.follow()
        await_mark(follower, self.cluster.set(b"k"))
        follower.kill()
        follower.wait()
        self.cluster.run("collection", "open", "copy", "--yes")
        lacking = self.cluster.set(b"k", collection="copy")
        self.cluster.run("collection", "drop", "copy", "--yes")
        await_mark(self.follow(), self.cluster.set(b"k"))
        Cluster(self).fails(1, "a collection may be missing", "restore", self.backup, "--dry-run",
                            "--at", lacking)

    def test_a_collection_that_is_dropped_during_the_first_copy_is_missed(self):
        self.cluster.run("collection", "create", "orders")
        for key in range(40):
            self.cluster.set(b"%d" % key, os.urandom(500_000), collection="orders")
        follower = self.cluster.start("backup", self.backup, "--follow", "--timeout=60s",
                                      "--bytes-per-second=1000000")
        until(lambda: any(self.backup.glob("*-base-*")))
        lacking = self.cluster.set(b"k")
        self.cluster.run("collection", "drop", "orders", "--yes")
        await_mark(follower, self.cluster.set(b"k"))
        empty, restore = Cluster(self), ("restore", self.backup, "--dry-run")
        empty.fails(1, "a collection may be missing", *restore, "--at", lacking)
        empty.run(*restore)

    def test_an_interrupted_backup_is_replaced_only_if_it_has_the_present_format(self):
        self.backup.mkdir()
        (self.backup / "MANIFEST.new").touch()
        self.cluster.fails(4, "name a new or an empty folder", "backup", self.backup)
        (self.backup / "MANIFEST.new").rename(self.backup / "MANIFEST.unfinished")
        self.cluster.run("backup", self.backup)
        self.cluster.run("verify-backup", self.backup)

    def test_deleted_samples_stay_deleted_when_their_cell_is_written_again(self):
        hour = (int(time.time()) // 3600 - 240) * 3_600_000

        def only(host):
            return dict(conditions=[dict(label="host", values=[host])])

        self.cluster.run("collection", "create", "t", "--type=timeseries")
        for step in range(3):  # The restore needs more than one request for so many series.
            self.scrape(range(1100), 1000, hour + 15_000 * step)
        follower = self.follow()
        self.delete_series(**only("0"))
        self.cluster.call("TimeseriesService/Record", collection="t", cells=[
            dict(metric="m", labels={"host": "0"}, time_ms=hour + 1000, values=[1])])
        self.scrape([0, 5], 1, hour + 2000)
        self.delete_series(**only("5"))  # This hands the journal over.
        follower.terminate()
        self.ends(follower)
        self.cluster.run("restore", self.backup, "--collection=t", "--into=copy")
        for name in ("t", "copy"):
            pages = self.cluster.call("TimeseriesService/Query", collection=name, metric="m",
                                      from_ms=hour, to_ms=hour + 3_600_000, **only("0"))
            self.assertEqual(sum(one.histogram.sum for page in pages for one in page.points), 2)

    def test_a_sample_that_overtakes_its_copy_in_the_journal_stays_deleted(self):
        now = int(time.time()) * 1000
        self.cluster.run("collection", "create", "t", "--type=timeseries")
        for time_ms in (now - 86_400_000, now):  # Only the second one goes to the journal.
            self.scrape([0], 1, time_ms)
        self.cluster.run("backup", self.backup)
        self.cluster.run("restore", self.backup, "--collection=t", "--into=early")
        self.assertEqual(self.count_samples(self.cluster, "early"), 2)
        follower = self.follow()
        # Beside a snapshot, samples go straight into the finest cells.
        self.cluster.call("TxnService/Snapshot", intervals=[dict(collection="t")], hold_ms=60_000)
        self.scrape([0], 1, now)
        self.delete_series()
        follower.terminate()
        self.ends(follower)
        self.cluster.run("restore", self.backup, "--collection=t", "--into=late")
        self.assertEqual(self.count_samples(self.cluster, "late"), 0)

    def test_series_of_the_journal_are_restored_beyond_the_limit(self):
        now = int(time.time()) * 1000
        self.cluster.run("collection", "create", "t", "--type=timeseries")
        self.scrape(range(4), 1, now)
        self.delete_series()
        self.scrape(range(4), 1, now + 1)
        self.cluster.run("backup", self.backup)
        small = Cluster(self, flags=["--metric-series-max=2"])
        small.run("restore", self.backup)
        self.assertEqual(self.count_samples(small, "t"), 4)

    def test_a_small_request_that_makes_very_many_cells_goes_in_slices_and_counts_once(self):
        count, step_ms, now = 4000, 3_600_000, int(time.time()) * 1000
        # These are samples of the value 1, an hour apart.
        packed = (varint(count) + varint(2 * (now - (count - 1) * step_ms)) + varint(2 * step_ms) +
                  b"\0\0\2\0\0")
        histogram = dict(count=count, sum=count, min=1, max=1, last=1, last_time_ms=now,
                         buckets=[69], counts=[count],
                         exact=b"\x65\x80" + varint(len(packed)) + packed)
        self.cluster.run("collection", "create", "t", "--type=timeseries")
        cells = [dict(metric="m", labels={"i": str(i)}, time_ms=now, histogram=histogram)
                 for i in range(27)]
        (route,) = self.cluster.call("DirectoryService/ListRanges", collection="t")[0].routes

        def last_index():
            return self.cluster.call("ClusterService/DescribeRange",
                                     range_id=route.range.range_id)[0].last_index

        for _ in range(2):
            before = last_index()
            (answer,) = self.cluster.call(
                "TimeseriesService/Record", collection="t", keep_samples=True, cells=cells,
                request_id=dict(client_id=7, sequence=1, issued_at_ms=now))
            self.assertFalse(answer.refusals)
            self.assertGreaterEqual(last_index() - before, 3)
        token, counted = None, 0
        while token != b"":
            (page,) = self.cluster.call("TimeseriesService/Scan", collection="t", page_token=token)
            token = page.next_page_token
            counted += sum(cell.histogram.count for cell in page.cells)
        self.assertEqual(counted, len(cells) * count)

    def test_the_forecast_counts_the_samples_of_the_journal(self):
        self.cluster.run("collection", "create", "t", "--type=timeseries",
                         "--levels=1s:2s:1,2s:4s:2")
        now = int(time.time()) * 1000
        for time_ms in (now + 2000, now + 4000):
            self.scrape([0], 1, time_ms)
        self.cluster.run("backup", self.backup)
        restore = ("restore", self.backup, "--collection=t", "--into=copy", "--dry-run")
        until(lambda: b"2 cells that are older" in self.cluster.nodes.cli(*restore).stderr)

    def test_the_waiters_of_a_lock_never_become_plain_keys(self):
        follower = self.follow()
        holder, waiter = (self.cluster.call("LeaseService/Grant", ttl_ms=600_000)[0].lease_id
                          for _ in range(2))
        self.cluster.call("LockService/Acquire", key=b"job", lease_id=holder)
        caller = Caller(self.cluster.endpoints[0])
        self.addCleanup(caller.close)
        queue = dict(start=b"job\0queue/", end=b"job\0queue0")
        until(lambda: caller.call("LockService/Acquire", 1, key=b"job", lease_id=waiter) and
              self.cluster.call("KvService/Scan", **queue)[0].rows)
        await_mark(follower, self.cluster.set(b"k"))
        self.cluster.run("restore", self.backup, "--into=copy", "--with-leased-keys")
        self.assertEqual(list(self.cluster.rows("copy")), [b"job", b"k"])

    def test_a_date_chooses_the_moment(self):
        follower = self.follow()
        after = (self.cluster.set(b"early") >> 16) + 1
        until(lambda: time.time() * 1000 > after + 1)
        await_mark(follower, self.cluster.set(b"late"))
        follower.kill()
        date = datetime.datetime.fromtimestamp(
            after / 1000, datetime.timezone(datetime.timedelta(hours=2))).isoformat()
        first = self.cluster.run("verify-backup", self.backup)["first_time"]
        for name, at, keys in (("then", date, [b"early"]), ("first", first, [])):
            self.cluster.run("restore", self.backup, "--into", name, "--at", at)
            self.assertEqual(list(self.cluster.rows(name)), keys)
        for outside in ("2002-01-01T00:00:00Z", "2200-01-01T00:00:00Z"):
            self.cluster.fails(4, "choose a restore point from",
                               "restore", self.backup, "--at", outside)

    def test_a_slow_backup_outlasts_its_hold_but_an_absent_one_does_not(self):
        self.cluster = Cluster(self, flags=["--subscription-hold-seconds=3"])
        self.cluster.run("collection", "create", "second")
        self.fill(5, 1000)
        follower = self.cluster.start("backup", self.backup, "--follow", "--hold=3s",
                                      "--bytes-per-second=1000", "--mark-interval=50ms")
        while not (self.backup / "MANIFEST").exists() and follower.poll() is None:
            self.cluster.set(b"moves the horizon", collection="second")
            time.sleep(0.05)
        mark = await_mark(follower, self.cluster.set(b"last"))
        follower.kill()
        until(lambda: self.cluster.set(b"last") and time.sleep(0.2)
              or self.cluster.start("kv", "get", "last", "--at", mark).wait() != 0)
        self.cluster.fails(4, "cannot be continued", "backup", self.backup, "--follow",
                           "--mark-interval=50ms")
        self.cluster.run("verify-backup", self.backup)

    @unittest.skipIf("ASAN_OPTIONS" in os.environ, "the sanitizer keeps freed memory")
    def test_memory_does_not_grow_with_the_backup(self):
        megabytes = int(os.environ.get("BACKUP_MEGABYTES", "128"))
        self.fill(megabytes, 1 << 20)
        for command in (["backup"], ["verify-backup"], ["restore", "--into=copy"]):
            process = self.cluster.start(*command, self.backup)
            peak = 0
            while process.poll() is None:
                status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
                peak = max([peak, *(int(kb) >> 10 for kb in re.findall(r"VmHWM:(.*)kB", status))])
                time.sleep(0.005)
            self.ends(process)
            print(f"{command[0]} of {megabytes} MiB: {peak} MiB of memory")
            self.assertLess(peak, 128)


class RightsTest(Test):
    def test_a_reader_saves_what_he_sees_and_a_lost_right_is_no_drop(self):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        cluster.rasputin("collection", "create", "orders")
        cluster.add_user("saver", secure.grant("read", "orders"))
        follower = self.spawn([RASPUTIN, "--endpoints", cluster.endpoints(), "--certs-dir",
                               cluster.user_folder("saver"), "--output=json", "backup",
                               self.backup, "--follow", "--mark-interval=50ms"])
        root = cluster.caller()
        await_mark(follower, root.ok("KvService/Set", collection="orders", key=b"k").version)
        root.ok("AuthService/PutUser", user=dict(name="saver"))
        self.ends(follower, 4, "the same command continues it")
        self.assertNotRegex(cluster.rasputin("verify-backup", self.backup), "default|dropped")


if __name__ == "__main__":
    network.main()
