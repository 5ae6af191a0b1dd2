#!/usr/bin/python3
"""What a plain restore brings back from old or damaged backups, and how copies mend mistakes."""

import json
import os
import struct
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.backup import harness

HOUR_MS = 3_600_000


class CopiesTest(harness.Test):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = harness.Cluster(self)

    def restore_later(self, hours: float, code: int, *flags: object) -> tuple[dict, str]:
        """Restores with a clock that is ahead, and returns what will age and the notes."""
        shim = os.path.abspath("tests/system/problems/fault_shim.so")
        faults = self.folder / "faults"
        faults.write_bytes(struct.pack("q", int(hours * 3600)).ljust(64, b"\0"))
        process = self.cluster.start(
            "restore", self.backup, "--into=*-copy", *flags,
            before=["env", f"LD_PRELOAD={shim}", f"RASPUTIN_TEST_FAULTS={faults}"])
        self.ends(process, code)
        return json.loads(process.out.read_text() or "{}").get("aged", {}), process.err.read_text()

    def options_of(self, name: str) -> object:
        return self.cluster.call("CollectionService/GetCollection", name=name)[0].collection.options

    def test_only_a_backup_that_is_old_for_its_retention_needs_a_choice(self) -> None:
        now_ms = int(time.time() * 1000)
        self.cluster.run("collection", "create", "events", "--type=log", "--retention=8h")
        self.cluster.run("collection", "create", "metrics", "--type=timeseries",
                         "--levels=10s:1h:1,1m:20h:1")
        for age in (7, 7, 0):
            self.cluster.call("LogService/Append", collection="events", stream=b"s",
                              records=[dict(value=b"v")], time_ms=now_ms - age * HOUR_MS)
        self.cluster.call("TimeseriesService/Record", collection="metrics",
                          cells=[dict(metric="m", time_ms=now_ms, values=[1])])
        self.cluster.run("backup", self.backup)

        aged = {"events-copy": "2 records that are older than its retention of 8h",
                "metrics-copy": "the detail of 1 cells that move to a coarser level"}
        self.assertEqual(self.restore_later(1.5, 0, "--dry-run")[0], aged)
        notes = self.restore_later(3, 4)[1]
        self.assertRegex(notes, r"(?s)'events-copy' would lose 2 .*--without-retention.*--with-ret")
        self.assertNotIn("metrics", notes)
        self.assertIn("would lose 1 cells that are older than the 20h of its last level",
                      self.restore_later(21, 4, "--dry-run")[1])
        self.assertEqual(len(self.cluster.call("CollectionService/ListCollections")[0].collections),
                         3)
        self.assertEqual(self.restore_later(3, 0, "--with-retention", "--dry-run")[0], aged)
        self.assertEqual(self.restore_later(21, 0, "--without-retention", "--dry-run")[0], {})
        self.restore_later(0, 0, "--without-retention")  # A wrong clock cannot write.
        self.assertEqual(self.options_of("events-copy").retention_ms, 0)
        self.assertFalse(any(level.keep_ms for level in self.options_of("metrics-copy").levels))

    def test_expiries_stay_without_retention(self) -> None:
        self.cluster.run("collection", "create", "files", "--type=object")
        follower = self.cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms")
        harness.await_mark(follower)
        self.cluster.set(b"running", expires_after_ms=HOUR_MS)
        self.cluster.call("ObjectService/Put", collection="files", name=b"o", data=b"v",
                          options=dict(expires_after_ms=HOUR_MS))
        mark = self.cluster.set(b"ended", expires_after_ms=200)
        harness.await_mark(follower, mark)
        until(lambda: not self.cluster.get(b"ended").found)
        result = self.cluster.run("restore", self.backup, "--into=*-copy", "--at", mark,
                                  "--without-retention")
        self.assertEqual(result["aged"],
                         {"default-copy": "1 keys that have expired since the restore point"})
        self.assertEqual(list(self.cluster.rows("default-copy")), [b"running"])
        self.assertTrue(self.cluster.get(b"running", collection="default-copy").expires)
        (found,) = self.cluster.call("ObjectService/Stat", collection="files-copy", name=b"o")
        self.assertTrue(found.info.expires)

    def test_copies_have_the_options_of_their_restore_point_and_can_be_swapped_in(self) -> None:
        self.cluster.run("collection", "create", "events", "--type=log", "--retention=5d")
        self.cluster.run("collection", "create", "space", "--type=etcd")
        self.cluster.set(b"k", b"good", idempotency_key="1")
        self.cluster.call("LogService/Append", collection="events", stream=b"s",
                          records=[dict(value=b"v")],
                          time_ms=int(time.time() * 1000) - 2 * HOUR_MS)
        follower = self.cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms")
        before = harness.await_mark(follower)
        self.cluster.run("collection", "update", "events", "--retention=1h", "--yes")
        harness.await_mark(follower, self.cluster.set(b"k", b"bad"))

        result = self.cluster.run("restore", self.backup, "--at", before, "--into=*-before")
        self.assertEqual(result["collections"], ["default-before", "events-before"])
        self.assertNotIn("aged", result)
        self.cluster.run("restore", self.backup, "--collection=events", "--into=last")
        self.assertEqual(self.options_of("last").retention_ms, HOUR_MS)
        self.cluster.run("collection", "swap", "default", "default-before", "events",
                         "events-before", "--yes")
        self.assertEqual(self.options_of("events").retention_ms, 120 * HOUR_MS)
        self.assertEqual((self.cluster.rows(), self.cluster.rows("default-before")),
                         ({b"k": b"good"}, {b"k": b"bad"}))

    def test_a_wrong_bit_costs_only_its_collection(self) -> None:
        values = {"default": b"small", "other": b"small too", "large": os.urandom(300_000)}
        for name in ("other", "large"):
            self.cluster.run("collection", "create", name)
        for name, value in values.items():
            self.cluster.set(b"k", value, collection=name)
        self.cluster.run("backup", self.backup)
        hit = []
        for number, file in enumerate(self.backup.glob("*-base-*")):
            good = file.read_bytes()
            file.write_bytes(good[:-1] + bytes([good[-1] ^ 1]))
            process = self.cluster.start("restore", self.backup, f"--into=*.{number}")
            self.ends(process, 1, file.name)
            sound = [name.split(".")[0]
                     for name in json.loads(process.out.read_text())["collections"]]
            (damaged,) = values.keys() - sound
            hit.append(damaged)
            self.assertIn(f"'{damaged}' is not restored", process.err.read_text())
            for name in sound:
                self.assertTrue(self.cluster.rows(f"{name}.{number}") == {b"k": values[name]})
            self.cluster.run("restore", self.backup, "--collection", sound[0], "--into=a",
                             "--dry-run")
            file.write_bytes(good)
        self.assertCountEqual(hit, ["default", "other", "large", "large"])

    def test_keys_are_copied_back_exactly(self) -> None:
        self.cluster.run("collection", "create", "before")
        saved = {b"a": b"41", b"a/\xff": b"\0\r\n", b"a/session": b"", b"b": b"old"}
        for key, value in saved.items():
            self.cluster.set(key, value, collection="before",
                             expires_after_ms=HOUR_MS if key == b"a/session" else 0)
        lease = self.cluster.call("LeaseService/Grant", ttl_ms=HOUR_MS)[0].lease_id
        self.cluster.set(b"lock", collection="before", lease_id=lease)
        self.cluster.set(b"b", b"young")
        copy = ("kv", "copy", "--collection=before", "--to=default")

        self.assertEqual(self.cluster.run(*copy, "a")["keys_copied"], 1)
        self.assertEqual(self.cluster.run(*copy, "--prefix=a/")["keys_copied"], 2)
        self.cluster.fails(1, "has no such key", *copy, "missing")
        self.cluster.fails(1, "client lease", *copy, "lock")
        for words in ([], [""], ["--prefix="], ["a", "--prefix=a"]):
            self.cluster.fails(2, "either KEY or --prefix", *copy, *words)
        self.cluster.fails(2, "--to", "kv", "copy", "a", "--collection=before")
        self.cluster.fails(2, "onto themselves", "kv", "copy", "a", "--to=default")
        self.assertEqual(self.cluster.rows(), {**saved, b"b": b"young"})
        self.assertEqual(self.cluster.get(b"a").expires, 0)
        self.assertAlmostEqual(*(self.cluster.get(b"a/session", collection=name).expires >> 16
                                 for name in ("before", "default")), delta=30_000)


if __name__ == "__main__":
    network.main()
