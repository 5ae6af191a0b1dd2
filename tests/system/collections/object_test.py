#!/usr/bin/python3
"""Uses objects through plain stubs and the command line."""

import concurrent.futures
import io
import json
import os
import pathlib
import queue
import random
import re
import subprocess
import tempfile
import types

import grpc

from tests.harness import installed, network
from tests.harness.callers import PROTOS, read_stream, request_of
from tests.harness.waiting import until
from tests.system.collections import long_upload
from tests.system.collections.cluster import ClusterCase

MIB = 1 << 20
DATA = random.Random(1).randbytes(2 * MIB + 5)
PUT = "ObjectService/Put"


class ObjectCase(ClusterCase):
    """Each test has a collection and a folder of its own."""

    def setUp(self):
        self.collection = self._testMethodName[-60:].strip("_")
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.folder))
        self.cluster.rasputin("collection", "create", self.collection, "--type", "object")

    def cli(self, *words, **more):
        return self.cluster.rasputin("object", *words, "--collection", self.collection, **more)

    def call(self, method, node=0, **fields):
        named = {} if method == "List" else {"name": b"o"}
        return self.cluster.callers[node].call(
            "ObjectService/" + method, **{"collection": self.collection, **named, **fields})

    def ok(self, method, **fields):
        answer = self.call(method, **fields)
        self.assertEqual(answer.code, "OK", answer)
        return answer.responses[0]

    def refused(self, code, text, method, **fields):
        answer = self.call(method, **fields)
        self.assertEqual(answer.code, code, answer.message)
        self.assertIn(text, answer.message)

    def get(self, **fields):
        answer = self.call("Get", node=1, **fields)
        self.assertEqual(answer.code, "OK", answer.message)
        return b"".join(response.data for response in answer.responses)

    def open_put(self, messages, compression=None, **first):
        """Returns the future of a stream. Each of `messages` holds the fields of a later one."""
        def requests():
            yield request_of(PUT, collection=self.collection, **{"name": b"o", **first})
            yield from (request_of(PUT, **fields) for fields in messages)

        channel = self.enterContext(grpc.insecure_channel(
            self.cluster.endpoint(0), [("grpc.enable_http_proxy", 0)], compression))
        stub, _ = PROTOS.methods("rasputin.object.v1.ObjectService", channel)["Put"]
        return stub.future(requests())

    def held_put(self, **first):
        """Returns a stream that stays open until its queue gets None."""
        messages = queue.SimpleQueue()
        self.addCleanup(messages.put, None)
        return self.open_put(iter(messages.get, None), **first), messages

    def total(self, name):
        return sum(self.cluster.metric(node, "rasputin_object_" + name) for node in range(3))

    def keep(self, time):
        self.cluster.rasputin("collection", "update", self.collection, "--keep", time)


class ObjectTest(ObjectCase):
    FLAGS = ("--object-memory-bytes=33554432",)

    def test_any_size_survives_any_division_into_messages(self):
        for size, step, packing in ((0, 1, None), (300, 1, None), (MIB, 4000, None),
                                    (MIB + 1, MIB, grpc.Compression.Gzip),
                                    (2 * MIB, 3 * MIB, None)):
            data = DATA[:size]
            messages = ({"data": data[at:at + step]} for at in range(0, size, step))
            put = self.open_put(messages, packing).result()
            self.assertTrue(put.size == size and self.cli("get", "o") == data, size)
            again = json.loads(self.cli("put", "o", "-", "--allow-empty", "--output", "json",
                                        stdin=data))
            self.assertTrue(int(again["crc32c"], 16) == put.crc32c and self.get() == data, size)

    def test_parts_are_cut_at_any_byte(self):
        for data in (DATA, DATA[:9]):
            self.ok("Put", data=data)
            for offset, length in ((0, 1), (3, 2**64 - 1), (MIB - 1, 2), (MIB, MIB), (len(data), 1),
                                   (2**64 - 1, 7)):
                part = self.cli("get", "o", "--offset", offset, "--length", length)
                self.assertTrue(part == data[offset:offset + length], (offset, length))

    def test_a_cancelled_stream_leaves_the_old_object(self):
        self.ok("Put", data=b"old")
        before = self.total("put_bytes_total")
        stream, _ = self.held_put(data=DATA)
        until(lambda: self.total("put_bytes_total") >= before + 2 * MIB, "two pieces")
        stream.cancel()
        until(lambda: self.total("stream_bytes") == 0, "the end of the stream")
        self.assertEqual(self.get(), b"old")

    def test_a_stream_with_a_wrong_message_changes_nothing(self):
        for later, text in (({"name": b"other"}, "only the first"), ({"size": 3}, "announced"),
                            ({"collection": "other"}, "only the first"), ({"crc32c": 0}, "CRC"),
                            ({"options": {"expires": 1}}, "only the first"),
                            ({"size": 1}, "announced"), ({"size": 2**40 + 1}, "at most"),
                            ({"data": bytes(21 * MIB)}, "larger than max")):
            self.assertIn(text, self.open_put([later], data=b"12").exception().details())
        self.assertEqual(self.cli("ls"), b"")
        self.assertTrue(self.open_put([{"crc32c": 0xe3069283}], data=b"123456789").result().success)

    def test_a_node_takes_no_more_than_it_can_write(self):
        stream = self.open_put({"data": DATA[:MIB]} for _ in range(40))
        self.assertEqual(stream.result().size, 40 * MIB)  # This exceeds --object-memory-bytes.

    def test_streams_beyond_the_memory_are_refused(self):
        streams = [self.held_put(data=DATA[:MIB])[0] for _ in range(33)]
        (refused,) = until(lambda: [one for one in streams if one.done()], "a refusal")
        self.assertIn("--object-memory-bytes", refused.details())
        for stream in streams:
            stream.cancel()
        until(lambda: self.total("stream_bytes") == 0, "the end of the streams")

    def test_a_repeated_stream_gets_the_first_answer(self):
        fields = dict(data=DATA, request_id=self.cluster.request_id())
        first = self.ok("Put", **fields)
        self.ok("Put", data=b"later")
        self.assertEqual(self.ok("Put", node=2, **fields), first)
        self.assertEqual(self.get(), b"later")

    def test_only_a_whole_upload_is_published(self):
        """SeaweedFS has acknowledged uploads with missing chunks (its issue 4408)."""
        upload = {"upload_id": self.ok("BeginUpload").upload_id}
        self.ok("PutPiece", node=2, offset=2 * MIB, data=DATA[2 * MIB:], **upload)
        self.ok("PutPiece", node=1, data=DATA[:MIB], **upload)
        for size in (MIB, MIB + 5, len(DATA)):
            self.refused("FAILED_PRECONDITION", f"offset {MIB}", "Publish", size=size, **upload)
        self.refused("ALREADY_EXISTS", "other bytes", "PutPiece", data=bytes(MIB), **upload)
        self.refused("INVALID_ARGUMENT", "multiple", "PutPiece", offset=1, data=b"x", **upload)
        self.refused("INVALID_ARGUMENT", "CRC", "PutPiece", data=b"x", crc32c=1, **upload)
        self.refused("ABORTED", "not open", "PutPiece", name=b"other", data=b"x", **upload)
        for node in (0, 1):
            self.ok("PutPiece", node=node, offset=MIB, data=DATA[MIB:2 * MIB], **upload)
        self.refused("FAILED_PRECONDITION", "size", "Publish", size=MIB, **upload)
        whole = dict(upload, size=len(DATA))
        self.refused("FAILED_PRECONDITION", "checksum", "Publish", crc32c=1, **whole)
        self.assertEqual(self.ok("Publish", **whole), self.ok("Publish", node=1, **whole))
        self.ok("AbortUpload", **upload)
        self.assertTrue(self.get() == DATA)

    def test_conditions_are_judged_when_the_last_byte_has_come(self):
        stream, messages = self.held_put(data=DATA, options={"expected_absent": True})
        version = self.ok("Put", data=b"first").version
        messages.put(None)
        self.assertEqual((stream.result().success, stream.result().version), (False, version))
        self.assertIn(b"%d" % version, self.cli("put", "o", "/dev/zero", "--absent", code=1))
        self.cli("put", "o", "-", "--expect-version", version, stdin=DATA)
        self.cli("rm", "o", "--expect-version", version, code=1)

    def test_pieces_stay_for_their_readers_and_for_snapshots(self):
        large = DATA * 8
        version = self.ok("Put", name=b"z", data=DATA).version
        self.cli("put", "o", "-", stdin=large)
        self.cluster.rasputin("range", "split", "z", "--collection", self.collection)
        at = int(self.cluster.rasputin("snapshot", "a", "p", "--collection", self.collection))
        reader = self.cluster.callers[2].start("ObjectService/Get", request_of(
            "ObjectService/Get", collection=self.collection, name=b"o"))
        next(reader)
        self.get(name=b"z", length=1)
        self.cli("rm", "o")
        self.cli("rm", "z")
        rest = dict(name=b"z", version=version, offset=1)
        self.assertTrue(self.get(**rest) == DATA[1:])
        self.keep("1ms")
        until(lambda: self.call("Get", **rest).code == "ABORTED", "removal")
        self.assertTrue(b"".join(one.data for one in read_stream(reader).responses) == large)
        self.assertTrue(self.cli("get", "o", "--at", at) == large)
        self.assertEqual(self.cli("ls", "o", "--at", at).split()[0], b"o")

    def test_after_its_end_an_object_goes_only_to_downloads_that_had_begun(self):
        def refuse(version, offset):
            self.refused("ABORTED", "had begun", "Get", version=version, offset=offset)

        for end in (lambda: self.ok("Delete"), lambda: self.ok("Put", data=b"new")):
            for data in (DATA, b"small"):
                version = self.ok("Put", data=data).version
                self.ok("Stat")
                end()
                refuse(version, 0)
                refuse(version, 1)
            version = self.ok("Put", data=DATA).version
            self.ok("Get", node=2, length=1)
            end()
            self.assertTrue(self.get(version=version, offset=1) == DATA[1:])
            refuse(version, 0)
        for data in (DATA, b"small"):
            expired = self.ok("Put", data=data, options={"expires": 1}).version
            until(lambda: not self.ok("Stat").HasField("info"), "the expiry")
            refuse(expired, 1)

    def test_deleting_cures_a_quota_without_waiting_for_keep(self):
        self.cluster.rasputin("collection", "update", self.collection, "--quota-bytes", MIB)
        self.call("Put", data=DATA)
        until(lambda: self.call("Put", name=b"p").code == "RESOURCE_EXHAUSTED", "the quota")
        self.ok("Delete")
        until(lambda: self.call("Put", name=b"p").code == "OK", "room")

    def test_replaced_objects_go_early_when_they_exceed_the_quota(self):
        self.cluster.rasputin("collection", "update", self.collection, "--quota-bytes", 6 * MIB)
        rest = dict(version=self.ok("Put", data=DATA).version, offset=1)
        self.get(length=1)
        self.ok("Put", data=DATA)
        self.assertTrue(self.get(**rest) == DATA[1:])
        for _ in range(3):
            self.ok("Put", data=DATA)
        until(lambda: self.call("Get", **rest).code == "ABORTED", "the removal")

    def test_what_only_the_history_keeps_is_read_by_its_version_and_fills_no_quota(self):
        self.cluster.rasputin("collection", "update", self.collection, "--history=1h")
        versions = {size: self.ok("Put", data=DATA[:size]).version for size in (0, MIB, MIB + 1)}
        self.ok("Put", name=b"expired", data=DATA[:MIB], options={"expires": 1})
        self.ok("Put", data=DATA)
        self.cluster.rasputin("collection", "update", self.collection, "--quota-bytes", MIB // 2)
        until(lambda: self.call("Put", name=b"p").code == "RESOURCE_EXHAUSTED", "the quota")
        self.ok("Delete")
        until(lambda: self.call("Put", name=b"p").code == "OK", "room")
        for size, version in versions.items():
            self.assertTrue(self.cli("get", "o", "--of-version", version) == DATA[:size], size)
        self.assertEqual(self.call("Get", version=versions[MIB] + 1).code, "ABORTED")
        shown = self.cluster.rasputin("subscribe", "--collection", self.collection, "--limit=1",
                                      "--after-version", versions[0])
        self.assertIn(b"%d\to\t00\t1048576 bytes\n" % versions[MIB], shown)

    def test_lists_go_through_pages_and_ranges(self):
        names = sorted([b"a", b"a\0", b"a\0\1", b"a/\n", b"b", b"\xff", b"x" * 1024])
        for name in names:
            self.ok("Put", name=name, data=DATA if len(name) in (2, 1024) else b"")
        self.ok("BeginUpload", name=b"a/unfinished")
        self.ok("Put", name=b"a/expired", options={"expires": 1})
        for key in (b"b", b"x" * 1024 + b"\0\1\3" + bytes(16)):
            self.cluster.call("ClusterService/SplitRange", collection=self.collection,
                              split_key=key)
        for prefix in (b"", b"a", b"a\0", b"c"):
            lines = self.cli("ls", prefix.hex(), "--hex").decode().splitlines()
            self.assertEqual([bytes.fromhex(line.split()[0]) for line in lines],
                             [name for name in names if name.startswith(prefix)])
        page = self.ok("List", limit=2)
        self.assertEqual([one.name for one in page.objects] + [page.next_start], names[:3])
        self.assertFalse(self.ok("List", prefix=b"a", start=b"b").objects)

    def test_a_failed_get_leaves_the_file_as_it_was(self):
        file = self.folder / "file"
        file.write_bytes(b"mine")
        file.chmod(0o600)
        self.cli("get", "o", file, code=1)
        self.ok("Put", data=DATA)
        self.cli("get", "o", file, "--of-version", 1, code=4)
        self.assertEqual((list(self.folder.iterdir()), file.read_bytes()), ([file], b"mine"))
        self.assertIn(b"No space", self.cli("get", "o", "/dev/full", code=4))
        self.cli("get", "o", file)
        self.assertTrue(file.read_bytes() == DATA and file.stat().st_mode & 0o777 == 0o600)

    def test_a_get_to_dev_stdout_adds_to_the_file_behind_it(self):
        self.ok("Put", data=b"new")
        file = self.folder / "all"
        file.write_bytes(b"old ")
        with file.open("ab") as output:
            subprocess.run(self.cluster.command_line("object", "get", "o", "/dev/stdout",
                                                     "--collection", self.collection),
                           stdout=output, check=True)
        self.assertEqual(file.read_bytes(), b"old new")

    def test_the_client_refuses_bytes_that_are_damaged_or_missing(self):
        self.ok("Put", data=b"123456789")
        good, sent = self.ok("Get"), []
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [
            grpc.method_handlers_generic_handler("rasputin.object.v1.ObjectService", {
                "Get": grpc.unary_stream_rpc_method_handler(lambda *_: iter(sent))})])
        endpoint = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(server.stop, None)
        for damage in ({}, {"data": b"123456780"}, {"offset": 1}, {"info": {"crc32c": 1}},
                       {"info": {"size": 10}}):
            sent[:] = [good.SerializeToString() + type(good)(**damage).SerializeToString()]
            run = self.cluster.run(self.cluster.programs,
                                   ["object", "get", "o", "--collection", "any"], endpoint)
            self.assertEqual((run.returncode, b"checksum" in run.stderr),
                             (4, True) if damage else (0, False), run)

    def test_mistakes_are_named(self):
        for words, code, text in (
                (("o", self.folder), 2, b"directory"), (("o", self.folder / "no"), 2, b"No such"),
                (("o", "-", "--meta", "x"), 2, b"KEY=VALUE"), (("x" * 1025, "-"), 4, b"1024"),
                (("o", "-", "--meta", os.fsdecode(b"a=\xe9")), 2, b"UTF-8"),
                (("o", "/dev/zero", "--meta", "a=" + "x" * 17000), 4, b"16384"),
                (("o", "/dev/zero", "--size", 2 * MIB), 4, b"announced"),
                (("o", "-", "--size", 3 * MIB), 4, b"announced")):
            self.assertIn(text, self.cli("put", *words, stdin=DATA, code=code))
        self.refused("INVALID_ARGUMENT", "type", "Stat", collection="default")
        self.assertEqual(self.cli("ls"), b"")

    def test_the_manual_shows_what_happens(self):
        manual = pathlib.Path("docs/guide/objects.md").read_text("utf-8")

        def blocks(language):
            return "".join(re.findall(rf"^```{language}\n(.*?)^```$", manual, re.M | re.S))

        def words(text):
            return re.sub(r"\d{9,}|\S+T\S+Z", "VARIES", text).split()

        lines = blocks("console").splitlines()
        programs = os.path.dirname(os.path.abspath(self.cluster.programs.rasputin))
        output = subprocess.check_output(
            ["bash", "-c", "\n".join(line[2:] for line in lines if line.startswith("$ "))],
            env={"PATH": programs + ":" + installed.PATH,
                 "RASPUTIN_ENDPOINTS": self.cluster.endpoints()},
            cwd=self.folder, stderr=subprocess.STDOUT, text=True)
        shown = "\n".join(line for line in lines if not line.startswith("$ "))
        self.assertEqual(words(output), words(shown), output)

        with grpc.insecure_channel(self.cluster.endpoint(0), [("grpc.enable_http_proxy", 0)]) as to:
            methods = PROTOS.methods("rasputin.object.v1.ObjectService", to)
            names = {name: PROTOS.message("rasputin.object.v1." + name)
                     for name in ("PutRequest", "GetRequest")}
            stub = types.SimpleNamespace(Put=methods["Put"][0], Get=methods["Get"][0])
            target = io.BytesIO()
            reference = pathlib.Path("docs/reference/grpc.md").read_text("utf-8")
            sample = re.search(r"## Streaming an object\s+```python\n(.*?)```", reference, re.S)[1]
            exec(sample, dict(names, stub=stub, source=io.BytesIO(DATA), target=target))
        self.assertTrue(target.getvalue() == DATA)


class SmallPiecesTest(ObjectCase):
    FLAGS = ("--object-piece-bytes=65536",)

    def test_objects_of_any_size_come_back_whole(self):
        self.assertEqual(self.ok("BeginUpload").piece_bytes, 65536)
        for size in (65536, 65537, MIB, len(DATA)):
            self.cli("put", "o", "-", stdin=DATA[:size])
            self.assertTrue(self.cli("get", "o") == DATA[:size], size)


class FailureTest(ObjectCase):
    FLAGS = ("--object-upload-seconds=8",)

    def test_a_download_of_a_removed_object_survives_the_death_of_every_node(self):
        version = self.ok("Put", data=DATA).version
        self.get(length=1)
        self.ok("Delete")
        self.cluster.restart(range(3))
        self.assertTrue(self.cli("get", "o", "--of-version", version, "--offset=1",
                                 "--timeout=60s") == DATA[1:])

    def test_transfers_survive_the_death_of_every_node_and_idle_uploads_stay_open(self):
        client = self.enterContext(subprocess.Popen(
            self.cluster.command_line("object", "put", "idle", "-",
                                      "--collection", self.collection),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        client.stdin.write(DATA)
        trial = long_upload.Trial(self.cluster, mib=32, kills=3)
        trial.transfer()
        stream, messages = self.held_put(data=DATA)
        until(lambda: self.total("stream_bytes") == 5, "two pieces")
        trial.kill_client()  # This lasts until a later upload has run out.
        messages.put(None)
        self.assertTrue(stream.result().success)
        client.communicate()
        self.assertTrue(self.cli("get", "idle") == DATA)


if __name__ == "__main__":
    network.main()
