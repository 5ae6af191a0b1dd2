#!/usr/bin/python3
"""Backs logs, objects and time series up, follows them, and compares what is restored."""

import hashlib
import json
import os
import pathlib
import subprocess
import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.collections import cluster

REFUSED = 4
OBJECT_MIB = int(os.environ.get("BACKUP_OBJECT_MIB", "6"))


class BackupTest(cluster.ClusterCase):
    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1]
        self.folder = pathlib.Path(self.cluster.folder, self.name)

    def create(self, *flags):
        self.cluster.rasputin("collection", "create", self.name, *flags)

    def write(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.name, request_id=self.cluster.request_id(),
                                 **fields)[0]

    def options(self, name):
        return self.cluster.call("CollectionService/GetCollection", name=name)[0].collection.options

    def note(self, name, text):
        options = self.options(name)
        options.restore_note = text
        self.cluster.call("CollectionService/UpdateCollection", name=name, options=options)

    def follow(self):
        """Returns the process and its first mark."""
        process = self.enterContext(subprocess.Popen(
            self.cluster.command_line("backup", self.folder, "--collection", self.name, "--follow",
                                      "--mark-interval", "50ms", "--timeout", "60s"),
            stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process, int(process.stdout.readline().split()[1])

    def stop(self, process):
        process.terminate()
        process.communicate()
        self.assertEqual(process.returncode, 0)

    def restore(self, into, *flags, code=0):
        return self.cluster.rasputin("restore", self.folder, "--into", into, *flags, code=code)

    def check_both_marks(self, state_of, change):
        """The second restore finds the first one as if it had broken off without being closed."""
        before = state_of(self.name)
        process, first_mark = self.follow()
        change()
        self.stop(process)
        after = state_of(self.name)
        self.assertNotEqual(before, after)
        copy = self.name + "-copy"
        self.restore(copy, "--at", first_mark)
        self.assertEqual(state_of(copy), before)
        self.assertIn(b"is not empty", self.restore(copy, "--at", first_mark, code=REFUSED))
        for _ in range(2):
            self.note(copy, self.options(copy).restore_note.replace("restored", "restoring"))
            self.assertIn(f"{copy}: restoring".encode(), self.cluster.cli("doctor").stdout)
            self.assertIn(b"clients may have written", self.restore(copy, code=REFUSED))
            self.cluster.rasputin("collection", "drop", copy, "--yes")
            self.restore(copy)
            self.assertNotIn(f"{copy}: restoring".encode(), self.cluster.cli("doctor").stdout)
            self.assertEqual(state_of(copy), after)
        options = self.options(copy)
        options.restore_note = ""
        self.assertEqual(options, self.options(self.name))
        self.assertIn(b"another type", self.restore("default", code=REFUSED))

    def log_state(self, name):
        state = []
        for stream in self.cluster.call("LogService/List", collection=name)[0].streams:
            (described,) = self.cluster.call("LogService/Describe", collection=name, stream=stream)
            state += [*described.positions, *described.baselines]
            for one in described.partitions:
                state.append((stream, one.partition, one.oldest_offset, one.end_offset))
                pages = self.cluster.call("LogService/Read", collection=name, stream=stream,
                                          partition=one.partition)
                state += [(batch.first_offset + i, batch.time_ms, record) for page in pages
                          for batch in page.batches for i, record in enumerate(batch.records)]
        return state

    def test_log(self):
        def append(stream, partition, count, size=10, **fields):
            self.write("LogService/Append", stream=stream, partition=partition, **fields, records=[
                dict(key=b"k", value=os.urandom(size), headers=[dict(name=b"h", value=b"%d" % i)])
                for i in range(count)])

        def trim(stream, partition, before):
            self.cluster.call("LogService/Trim", collection=self.name, stream=stream,
                              partition=partition, before=before)

        def place(group, offset):
            self.write("LogService/SetPosition", stream=b"a\0", partition=299, group=group,
                       next_offset=offset)

        def change():
            append(b"a\0", 299, 2, time_ms=same_ms)
            append(b"emptied", 0, 1)
            append(b"new", 1, 2)
            trim(b"a\0", 299, 5)
            place("stays", 7)
            place("goes", 0)

        self.create("--type", "log", "--partitions", 300, "--retention", "7d")
        same_ms = int(time.time() * 1000) - 60_000
        for count, size in ((3, 10), (600, 10), (600, 10), (1, 700_000), (1, 700_000)):
            append(b"a\0", 299, count, size, time_ms=same_ms)
        append(b"emptied", 0, 4)
        trim(b"emptied", 0, 4)
        trim(b"a\0", 299, 2)
        place("stays", 3)
        place("goes", 4)
        self.check_both_marks(self.log_state, change)

    def object_state(self, name):
        state = []
        for info in self.cluster.call("ObjectService/List", collection=name)[0].objects:
            pages = self.cluster.call("ObjectService/Get", collection=name, name=info.name)
            info.version = 0
            state.append((info, hashlib.sha256(b"".join(page.data for page in pages)).digest()))
        return state

    def put(self, name, size, **options):
        self.write("ObjectService/Put", name=name, data=os.urandom(size), options=options)

    def test_objects(self):
        def change():
            self.put(b"replaced", 1_500_000)
            self.put(b"replaced", 5)
            self.put(b"expired", 1_500_000, expires=1)
            self.put(b"new", 2 << 20)
            self.write("ObjectService/Delete", name=b"deleted")

        self.create("--type", "object", "--keep", "2h")
        self.put(b"empty", 0)
        self.put(b"deleted", 100)
        self.put(b"replaced", 2_500_000)
        self.put(b"\xff\0", 70_000, expires_after_ms=86_400_000,
                 attributes=dict(content_type="image/png", metadata={"a": "b", "ü": ""}))
        self.check_both_marks(self.object_state, change)

    def cells(self, name):
        cells, token = [], b""
        while True:
            (page,) = self.cluster.call("TimeseriesService/Scan", collection=name, page_token=token)
            cells += page.cells
            if not (token := page.next_page_token):
                return cells

    def test_timeseries(self):
        def record(age_minutes, count):
            self.assertFalse(self.write("TimeseriesService/Record", cells=[
                dict(metric="rtt", labels={"zone": "a\0b", "host": str(i)}, values=[i, -2.5, 1e6],
                     time_ms=now_ms - 60_000 * age_minutes) for i in range(count)]).refusals)

        def change():
            record(0, 3)
            record(40, 5)
            self.cluster.rasputin("collection", "update", self.name,
                                  "--levels", "10s:20m:1,5m:7d:2", "--yes")
            until(lambda: sum(cell.level == 0 for cell in self.cells(self.name)) == 600, "roll-ups")

        self.create("--type", "timeseries", "--levels", "10s:1h:1,5m:7d:2")
        now_ms = int(time.time() * 1000)
        record(0, 600)
        record(200, 600)
        self.check_both_marks(self.cells, change)

    def test_a_backup_that_broke_off_within_an_object_is_continued(self):
        self.create("--type", "object")
        self.stop(self.follow()[0])

        def index():
            return [self.folder / "MANIFEST", *self.folder.glob("0-commit-*")]
        older = {file: file.read_bytes() for file in index()}
        process, _ = self.follow()
        source = self.folder.with_suffix(".data")
        with source.open("wb") as file:
            for _ in range(OBJECT_MIB):
                file.write(os.urandom(1 << 20))
        self.cluster.rasputin("object", "put", "large", source, "--collection", self.name)
        self.stop(process)
        # A kill leaves the older manifest, and only some of the object's files.
        for file in index():
            file.unlink()
        for file, content in older.items():
            file.write_bytes(content)
        *orphans, last = sorted(self.folder.glob("*-piece-*"))
        last.unlink()
        self.stop(self.follow()[0])
        self.assertEqual({file.exists() for file in orphans}, {False})
        self.restore("large")
        infos = [self.cluster.call("ObjectService/Stat", collection=name, name=b"large")[0].info
                 for name in (self.name, "large")]
        self.assertEqual((infos[1].size, infos[1].crc32c), (OBJECT_MIB << 20, infos[0].crc32c))

    def test_a_restore_that_has_finished_only_some_collections_is_finished(self):
        names = ("first", "second")
        for name in names:
            self.cluster.rasputin("collection", "create", name, "--type", "log")
            self.cluster.call("LogService/Append", collection=name, stream=b"s", records=[{}])
        saved = json.loads(self.cluster.rasputin("backup", self.folder, "--collection",
                                                 ",".join(names), "--output", "json"))
        mark = saved["last_mark"]
        self.note("first", f"restored first of backup {mark} at {mark}")
        self.note("second", f"restoring second of backup {mark} at {mark}")
        repeat = ("restore", self.folder)
        self.cluster.rasputin("collection", "drop", "second", "--yes")
        self.cluster.rasputin(*repeat, code=REFUSED)
        self.cluster.rasputin(*repeat, "--collection=second")
        self.assertTrue(self.options("second").restore_note.startswith("restored "))
        self.cluster.rasputin("restore", self.folder, code=REFUSED)


if __name__ == "__main__":
    network.main()
