#!/usr/bin/python3
"""Copies files and folders to objects and back, with the command line."""

import contextlib
import json
import os
import pathlib
import random
import signal
import subprocess
import tempfile

from tests.harness import network
from tests.system.collections import long_tree
from tests.system.collections.cluster import ClusterCase

MIB = 1 << 20
LARGE = random.Random(1).randbytes(40 * MIB)


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


class TreeCase(ClusterCase):
    """Each test has a collection of its own, and works in a folder of its own."""

    def setUp(self):
        self.collection = self._testMethodName[-60:].strip("_")
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.folder))
        self.cluster.rasputin("collection", "create", self.collection, "--type", "object")

    def words(self, words):
        """A word that begins with @ is a path in the test's folder."""
        return ["object", *(str(word).replace("@", f"{self.folder}/") for word in words),
                "--collection", self.collection]

    def cli(self, *words, **more):
        return self.cluster.rasputin(*self.words(words), **more).decode()

    def counts(self, *words, code=0):
        return json.loads(self.cluster.check(*self.words(words), "--output=json", code=code).stdout)

    def stepped(self, *words):
        return long_tree.stepped(self.cluster.command_line("--timeout=60s", *self.words(words)))

    def call(self, method, **fields):
        return self.cluster.call("ObjectService/" + method, collection=self.collection, **fields)[0]

    def store(self, *names):
        for name in names:
            self.call("Put", name=name, data=b"" if name.endswith(b"/") else name)

    def write(self, *paths):
        for path in paths:
            (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / path).write_text(path)

    def names(self, *words):
        return [line.split("\t")[0] for line in self.cli("ls", *words).splitlines()]

    def files(self, path=""):
        found = long_tree.describe(os.fsencode(self.folder / path))
        return sorted(os.fsdecode(path) for path, kind in found.items() if kind != "folder")

    def total(self, name):
        return sum(self.cluster.metric(node, "rasputin_object_" + name) for node in range(3))


class FolderTest(TreeCase):
    def test_a_target_that_ends_in_a_slash_is_a_folder(self):
        self.write("a", "b", "d/a", "d/e/f")
        self.assertRegex(self.cli("put", "docs/", "@a"), r"^version \d+\n$")
        self.cli("put", "docs/", "@b")
        self.cli("put", "two/", "@a", "@d/e/", "-r")
        self.cli("put", "named/", "@d", "-r")
        self.cli("put", "contents/", "@d/", "-r")
        self.cli("put", "renamed", "@d", "-r")
        self.cli("put", "ff2f", "@a", "--hex")
        self.assertEqual(self.names(), [
            "contents/a", "contents/e/f", "docs/a", "docs/b", "named/d/a", "named/d/e/f",
            "renamed/a", "renamed/e/f", "two/a", "two/e/f", "\\xff/"])
        self.cli("get", "docs/a", "@out/")
        self.cli("get", "docs/b", "two/e/f", "@out")
        self.cli("get", "two", "@out/", "-r")
        self.cli("get", "named/", "@out/", "-r")
        self.cli("get", "docs", "@out/other", "-r")
        self.cli("get", "docs/a", "@out/one", "-r")
        self.assertEqual(self.files("out"), ["a", "b", "d/a", "d/e/f", "f", "one/a", "other/a",
                                             "other/b", "two/a", "two/e/f"])
        self.assertEqual((self.folder / "out/d/a").read_text(), "d/a")

    def test_mistakes_are_named_before_anything_is_copied(self):
        self.write("a", "d/a")
        self.store(b"d/a")
        for words, code, text in (
                (("put", "x/", "@a", "@d/a"), 2, "replace each other"),
                (("put", "x", "@a", "@d/a"), 2, "end it in a slash"),
                (("put", "x/", "@d"), 2, "--recursive"),
                (("put", "x/", "-", "--recursive"), 2, "no name"),
                (("put", "x/", "@a", "@no"), 2, "No such"), (("put", "@a", "x/"), 2, "comes first"),
                (("put", "x/", "@d", "-r", "--size", 1), 2, "one object"),
                (("put", ".", "@d", "-r"), 2, "for the top"), (("rm", "d/*"), 1, "wildcards"),
                (("get", "d/*", "@x", "-r"), 1, "wildcards"),
                (("get", "x", "y", "@a"), 2, "a folder"), (("get", "d", "-r"), 2, "a folder"),
                (("get", "d", "-", "-r"), 2, "a folder"), (("get", "d", "@a", "-r"), 2, "Not a"),
                (("get", "d", "@x/"), 1, "--recursive"), (("rm", "d"), 1, "--recursive"),
                (("get", "x", "@x", "-r"), 1, "no such"), (("rm", "", "-r", "--yes"), 2, "--all"),
                (("rm", "d", "-r", "--yes", "--all"), 2, "--all")):
            self.assertIn(text, self.cli(*words, code=code), words)
        self.cli("put", "x/", "@d", "-r", "--dry-run")
        self.cli("get", "d", "@x", "-r", "--dry-run")
        self.assertEqual((self.names(), self.files()), (["d/a"], ["a", "d/a"]))
        self.assertFalse((self.folder / "x").exists())

    def test_removing_a_folder_spares_names_that_only_begin_like_it(self):
        """s3cmd and MinIO's client remove them too (their issues 470 and 16880)."""
        self.store(b"t", b"t-1/a", b"t/", b"t/a", b"t/b/c", b"t0", b"u/", b"u/a")
        self.assertEqual(self.cli("rm", "t/", "-r", "--dry-run"),
                         "t/\nt/a\nt/b/c\n3 objects to be removed\n")
        self.assertRegex(self.cli("rm", "t", "-r", code=2), "remove 4 objects .* add --yes")
        self.assertEqual(self.cli("rm", "t", "-r", "--yes"), "4 objects removed\n")
        self.assertIn("'no': no such", self.cli("rm", "u/", "no", "t0", code=1))
        self.assertEqual(self.names(), ["t-1/a", "u/a"])
        self.cli("rm", "", "-r", "--yes", "--all")
        self.assertEqual(self.names(), [])

    def test_a_folder_is_listed_once_and_only_while_it_holds_an_object(self):
        self.store(b"a", b"a.b", b"a/", b"a/1", b"a/2/x", b"a/3", b"a0", b"b/1", b"c//d", b"gone/1",
                   b"\xff/\xff", b"\xff\xff")
        self.call("BeginUpload", name=b"b/0")
        self.call("BeginUpload", name=b"unfinished/1")
        at = int(self.cluster.rasputin("snapshot", "--collection", self.collection))
        self.cli("rm", "gone/1")
        for key in ("a/2", "a/3", "b/1"):
            self.cluster.rasputin("range", "split", key, "--collection", self.collection)
        top = ["a", "a.b", "a/", "a0", "b/", "c/", "\\xff/", "\\xff\\xff"]
        self.assertEqual(self.names("--folders"), top)
        self.assertEqual(self.names("--folders", "--at", at), top[:6] + ["gone/"] + top[6:])
        self.assertEqual(self.names("a/", "--folders"), ["a/", "a/1", "a/2/", "a/3"])
        self.assertEqual(self.counts("ls", "c/", "--folders"), [{"name": "c//", "folder": True}])
        start, entries = b"", []
        while (page := self.call("List", delimiter=b"/", limit=1, start=start)).next_start:
            start, entries = page.next_start, entries + [*page.folders, *page.objects]
        self.assertEqual(len(entries + [*page.folders, *page.objects]), len(top))
        last = self.call("List", prefix=b"\xff", delimiter=b"\xff")
        self.assertEqual((last.folders, last.next_start), ([b"\xff/\xff", b"\xff\xff"], b""))

    def test_no_name_and_no_link_leads_out_of_the_target(self):
        self.write("outside/kept", "out/file", "out/folder/x")
        (self.folder / "out/link").symlink_to("../outside")
        (self.folder / "out/last").symlink_to("../outside/kept")
        os.mkfifo(self.folder / "out/pipe")
        refused = [b"../x", b"..", b"a/../../x", b"./x", b"a//x", os.fsencode(self.folder / "x"),
                   b"..\0/x", b"link/x", b"link/new/x", b"last", b"pipe", b"file/x", b"folder",
                   b"both/x", b"n" * 256, b"n" * 256 + b"/x"]
        self.store(*(b"t/" + name for name in refused + [b"both", b"both.txt", b"empty/", b"\xff"]))
        self.call("Put", name=b"t/full/", data=b"bytes")
        result = self.counts("get", "t/", "@out", "-r", code=4)
        self.assertCountEqual([one["source"].encode()[2:] for one in result["failures"]],
                              refused + [b"full/"])
        self.assertEqual((result["received"], result["complete"]), (4, False))
        self.cli("get", "t/..", "@out/", code=2)
        self.cli("get", "t/last", "@out/", code=2)
        os.remove(self.folder / "out/pipe")
        self.assertEqual(self.files(), ["out/both", "out/both.txt", "out/file", "out/folder/x",
                                        "out/last", "out/link", "out/\udcff", "outside/kept"])
        self.assertEqual((self.folder / "outside/kept").read_text(), "outside/kept")
        self.assertEqual(os.listdir(self.folder / "outside"), ["kept"])
        self.assertTrue((self.folder / "out/empty").is_dir())

    def test_what_cannot_be_put_is_named_and_the_rest_goes_on(self):
        self.write("d/good", "d/" + ("n" * 250 + "/") * 4 + "n" * 30, "d/huge",
                   "d/.rasputin-1.part")
        os.truncate(self.folder / "d/huge", 1100 << 30)
        os.mkfifo(self.folder / "d/pipe")
        for name, target in (("loop", "."), ("dangling\x1b", "no"), ("link", "good")):
            (self.folder / "d" / name).symlink_to(target)
        complaint = self.cli("put", "t", "@d", "-r", code=4)
        for text in ("at most 1024", "huge': refused", "pipe'", "loop'", "dangling\\x1b'",
                     "unfinished"):
            self.assertIn(text, complaint)
        self.assertEqual(self.names(), ["t/good", "t/link"])

    def test_a_second_run_copies_only_what_differs(self):
        self.write("d/a", "d/b", "d/c")
        put, get = ("put", "t", "@d", "-r"), ("get", "t", "@out", "-r")
        self.assertEqual(self.cli(*put), "3 objects sent (9 B)\n")
        self.cli(*get)
        self.assertEqual(self.counts("put", "t", "@out", "-r")["unchanged"], 3)
        for path in ("d/a", "out/b"):
            before = os.stat(self.folder / path)
            (self.folder / path).write_text("new")
            os.utime(self.folder / path, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.assertIn("has version", self.cli(*put, "--absent", code=1))
        self.assertEqual(self.cli(*put), "1 object sent (3 B), 2 unchanged\n")
        self.assertEqual(self.cli(*get), "2 objects received (6 B), 1 unchanged\n")
        self.assertEqual([(self.folder / "out" / name).read_text() for name in "abc"],
                         ["new", "d/b", "d/c"])
        for flag in ("--meta=a=b", "--ttl=1d", "--ttl=1d", "--parallel=1"):
            self.assertEqual(self.counts(*put, flag)["sent"], 3, flag)

    def test_an_older_folder_with_equal_checksums_is_sent(self):
        pages = [data + crc32c(data).to_bytes(4, "little") for data in (b"older", b"newer")]
        for name, page in zip(("older", "site"), pages):
            (self.folder / name).mkdir()
            (self.folder / name / "table").write_bytes(page)
        self.cli("put", "t", "@site", "-r")
        os.rename(self.folder / "site", self.folder / "gone")
        os.rename(self.folder / "older", self.folder / "site")
        self.assertEqual(self.counts("put", "t", "@site", "-r")["unchanged"], 0)
        self.assertEqual(self.call("Get", name=b"t/table").data, pages[0])

    def test_a_download_changes_only_the_content_of_a_file(self):
        self.store(b"new")
        self.write("private", "linked", "log")
        with contextlib.suppress(OSError):  # Only root can give a file away.
            os.chown(self.folder / "private", 1234, 1234)
        owner = (self.folder / "private").stat()[4:6]
        os.chmod(self.folder / "private", 0o640)
        os.link(self.folder / "linked", self.folder / "twin")
        for name in ("private", "linked"):
            self.cli("get", "new", f"@{name}")
        private = (self.folder / "private").stat()
        self.assertEqual((private.st_uid, private.st_gid, private.st_mode & 0o777), (*owner, 0o640))
        before = (self.folder / "log").read_bytes()
        with open(self.folder / "log", "ab") as log:
            subprocess.run(self.cluster.command_line(*self.words(["get", "new", "/dev/stderr"])),
                           stdout=subprocess.DEVNULL, stderr=log, check=True)
        self.assertEqual([(self.folder / name).read_bytes() for name in ("private", "twin", "log")],
                         [b"new", b"linked", before + b"new"])
        self.assertEqual(len(list(self.folder.iterdir())), 4)

    def test_a_failure_that_would_hit_every_file_ends_the_command(self):
        self.write(*(f"d/{number}" for number in range(100)))
        for self.collection in ("missing", "default"):
            result = self.counts("put", "t", "@d", "-r", code=4)
            self.assertTrue(result["failed"] < 50 and not result["complete"], result)


class LargeFileTest(TreeCase):
    def setUp(self):
        super().setUp()
        self.file = self.folder / "large"

    def sent(self):
        before = self.total("put_bytes_total")
        return lambda: self.total("put_bytes_total") - before

    def test_a_file_that_changes_during_its_upload_is_not_published(self):
        def rewrite():
            with self.file.open("r+b") as file:
                file.write(b"new")
            os.utime(self.file, (1, 1))

        for change in (lambda: os.truncate(self.file, 30 * MIB), rewrite,
                       lambda: self.file.write_bytes(bytes(41 * MIB))):
            self.file.write_bytes(LARGE)
            os.utime(self.file, (1, 1))
            sent = self.sent()
            with self.stepped("put", "o", self.file) as (client, advance):
                advance(sent)
                change()
                client.send_signal(signal.SIGCONT)
                self.assertIn(b"has changed", client.communicate()[1])
            self.assertEqual((client.returncode, self.names()), (4, []))

    def test_the_node_holds_an_upload_to_its_declared_size(self):
        upload = dict(name=b"o", upload_id=self.call("BeginUpload", name=b"o", size=3).upload_id)
        self.call("PutPiece", data=b"12", **upload)
        answer = self.cluster.callers[0].call("ObjectService/Publish", collection=self.collection,
                                              size=2, **upload)
        self.assertEqual(answer.code, "FAILED_PRECONDITION")
        self.assertIn("3 were announced", answer.message)

    def test_only_the_same_key_and_size_continue_an_upload(self):
        terms = dict(name=b"o", size=3 * MIB, resume_key=b"k")
        upload = dict(name=b"o", upload_id=self.call("BeginUpload", **terms).upload_id)
        for offset in (0, 2 * MIB):
            self.call("PutPiece", offset=offset, data=LARGE[:MIB], **upload)
        again = self.call("BeginUpload", **terms)
        self.assertEqual((again.upload_id, again.present_bytes, again.present_crc32c), (
            upload["upload_id"], MIB, self.call("Put", name=b"p", data=LARGE[:MIB]).crc32c))
        for other in (dict(size=MIB), dict(resume_key=b"l"), dict(resume_key=b""), dict(name=b"p")):
            self.assertEqual(self.call("BeginUpload", **{**terms, **other}).present_bytes, 0)
        self.call("AbortUpload", **upload)
        self.assertNotEqual(self.call("BeginUpload", **terms).upload_id, upload["upload_id"])

    def test_a_second_run_goes_on_within_a_file(self):
        self.file.write_bytes(LARGE)
        sent = self.sent()
        with self.stepped("put", "o", self.file) as (_, advance):
            advance(lambda: sent() >= 16 * MIB)
        begun = self.total("uploads_begun_total")
        self.assertEqual(self.names(), [])
        sent = self.sent()
        self.cli("put", "o", self.file)
        self.assertEqual(self.total("uploads_begun_total"), begun)
        self.assertLess(sent(), len(LARGE))

        draft = self.break_off_get()
        before = self.total("get_bytes_total")
        self.cli("get", "o", "@out/copy")
        self.assertLess(self.total("get_bytes_total") - before, len(LARGE))
        self.expect_copy(LARGE)
        self.break_off_get()
        with draft.open("r+b") as file:
            file.write(b"damage")
        self.cli("get", "o", "@out/copy")
        self.expect_copy(LARGE)
        self.break_off_get()
        self.cli("put", "o", "-", stdin=b"newer")
        self.cli("get", "o", "@out/copy")
        self.expect_copy(b"newer")

    def break_off_get(self):
        """Returns the draft of a killed client."""
        def drafts():
            return [path for path in self.folder.glob("out/.rasputin-*")
                    if not path.is_symlink() and path.stat().st_size > 2 * MIB]

        (self.folder / "out").mkdir(exist_ok=True)
        with self.stepped("get", "o", "@out/copy") as (_, advance):
            advance(drafts)
        self.assertFalse((self.folder / "out/copy").exists())
        return drafts()[0]

    def expect_copy(self, data):
        self.assertEqual(self.files("out"), ["copy"])
        self.assertTrue((self.folder / "out/copy").read_bytes() == data)
        os.remove(self.folder / "out/copy")


class KillTest(TreeCase):
    def test_a_tree_goes_in_and_out_through_kills(self):
        long_tree.Trial(self.cluster, self.collection, str(self.folder), 400, large_mib=9).run()


class FullSizeTest(TreeCase):
    FLAGS = ("--autopilot=true",)

    def test_ten_thousand_files_go_in_and_out_through_kills(self):
        long_tree.Trial(self.cluster, self.collection, str(self.folder), 10_000, large_mib=64).run()


if __name__ == "__main__":
    network.main()
