#!/usr/bin/python3
"""What client/cli/storage/storage.h promises, in a folder and on a real server of S3."""

import concurrent.futures
import os
import pathlib
import resource
import tempfile
import threading

from tests.harness import network, s3
from tests.harness.waiting import until
from tests.system.storage import driven


class Contract:
    def test_any_part_of_a_file_can_be_read(self):
        storage = self.locked()
        for size in (0, 10, 5 << 20):
            data = os.urandom(size)
            storage("write", size, data)
            for offset, count in ((0, 2**64 - 1), (3, 4), (3, 0), (max(size - 2, 0), 9), (size, 1),
                                  (2**64 - 1, 2**64 - 1)):
                self.assertTrue(storage.read(size, offset, count) == data[offset:offset + count],
                                (size, offset, count))
        with self.refused("/absent", "NOT_FOUND"):
            storage.read("absent")

    def test_more_names_than_a_page_are_listed_and_removed(self):
        storage = self.locked()
        names = [f"{number:04}" for number in range(1010)]
        self.fill(storage, names)
        self.assertEqual(storage.names(), names)
        self.assertEqual(storage.names("100"), names[1000:])
        storage("remove", "absent", *names[1:])
        self.assertEqual(storage.names(), names[:1])

    def test_children_and_files_may_have_odd_names(self):
        parent = self.locked()
        names = ["a b+c", "100%41", "ü€", "x&y=<z>'\"", "?#~*:;,@$(!)"]
        for name in names:
            child = self.locked(f"{self.location}/{name}//")
            self.assertEqual(child("location"), [f"{self.location}/{name}".encode()])
            child("swap", name, "text")
            child("write", "stays", "text")
            self.assertEqual((child.read(name), child.names(name[:2])), (b"text", [name]))
            child("remove", name)
            self.assertEqual(parent("list_child", name), [b"stays"])
        self.assertEqual(parent.names(), sorted(name + "/" for name in names))

    def test_a_swap_needs_the_expected_content_and_can_be_repeated(self):
        storage = self.locked()
        for call in (["1"], ["1"], ["2", "1"], ["2", "1"]):
            storage("swap", "M", *call)
        for call in (["M", "3"], ["M", "3", "1"], ["absent", "3", "1"]):
            with self.refused("", "ALREADY_EXISTS"):
                storage("swap", *call)
        self.assertEqual((storage.read("M"), storage.names()), (b"2", ["M"]))


class FolderTest(Contract, driven.Test):
    def fill(self, _, names):
        for name in names:
            pathlib.Path(self.location, name).touch()

    def test_a_second_writer_is_refused_until_the_first_has_left(self):
        first, second = self.locked(), self.open()
        with self.refused("is being written by another backup; stop that first"):
            second("lock")
        with self.refused(""):
            second("swap", "M", "lost")
        first.close()
        second("lock")
        second("swap", "M", "text")

    def test_files_are_private_and_links_and_pipes_do_no_harm(self):
        storage, place = self.locked(), pathlib.Path(self.location)
        storage("write", "file", "text")
        self.assertEqual([path.stat().st_mode & 0o77 for path in (place, place / "file")], [0, 0])
        (place / "lost+found").mkdir()
        (place / "link").symlink_to("file")
        os.mkfifo(place / "pipe")
        for name in ("link", "pipe"):
            with self.refused("cannot open"):
                storage("write", name, "other")
        self.assertEqual([storage.read(name) for name in storage.names()], [b"text", b"text", b""])

    def test_a_failed_write_leaves_nothing(self):
        storage = self.locked()
        storage("swap", "M", "old")
        resource.prlimit(storage.process.pid, resource.RLIMIT_FSIZE, (10, 10))
        for method, name in (("write", "file"), ("swap", "M")):
            with self.refused("make room"):
                storage(method, name, "x" * 11)
        self.assertEqual((storage.names(), storage.read("M")), (["M"], b"old"))

    def test_a_writer_whose_folder_was_moved_leaves_its_successor_alone(self):
        first = self.locked()
        os.rename(self.location, self.folder / "moved")
        with self.refused("No such file"):
            first.read("M")
        self.locked()
        with self.refused("was replaced"):
            first("swap", "M", "text")


class BucketTest(Contract, driven.Test):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        cls.server = cls.enterClassContext(s3.Server(cls.enterClassContext(folder)))

    def setUp(self):
        super().setUp()
        self.location = self.server.url(self.id())
        self.environment = self.server.environment()

    def fill(self, storage, names):
        for name in names:
            storage("write", name, "")

    def test_a_wrong_key_and_a_missing_bucket_are_named(self):
        with self.refused("SignatureDoesNotMatch.*AWS_SECRET_ACCESS_KEY"):
            self.open(AWS_SECRET_ACCESS_KEY="wrong").names()
        with self.refused("create the bucket"):
            self.open("s3://absent").read("M")

    def test_one_of_several_simultaneous_creations_wins(self):
        writers = [self.locked() for _ in range(4)]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            calls = [pool.submit(one, "swap", "M", number) for number, one in enumerate(writers)]
        self.assertEqual([b"%d" % number for number, call in enumerate(calls)
                          if not call.exception()], [writers[0].read("M")])

    def test_kills_of_the_server_cost_no_file(self):
        storage, written, done = self.locked(), [], threading.Event()

        def write():
            while not done.is_set():
                try:
                    storage(("write", "swap")[len(written) % 2], len(written), len(written))
                    self.assertEqual(len(storage.names()), len(written) + 1)
                    written.append(storage.read(len(written)))
                except driven.Refusal as refusal:
                    self.assertRegex(str(refusal), "^UNAVAILABLE")

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                for round_ in range(4):
                    if round_:
                        self.server.kill()
                        self.server.start()
                    goal = len(written) + 20
                    until(lambda: len(written) > goal or writer.done())
            finally:
                done.set()
        writer.result()
        self.assertEqual([storage.read(number) for number in range(len(written))], written)


if __name__ == "__main__":
    network.main()
