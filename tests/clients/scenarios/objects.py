"""Objects [L-11]."""

import os
import random

from tests.clients import faults
from tests.clients.driver import result_of
from tests.clients.faults import after, broken, forward, lose_answer
from tests.clients.scene import same, scenario, until
from tests.harness.callers import request_of

MIB = 1 << 20


def place(s):
    return dict(collection="object", name=s.key)


def source(s, size):
    data = random.randbytes(size)
    (s.folder / "source").write_bytes(data)
    return data, dict(path=str(s.folder / "source"), **place(s))


def sink(s):
    return dict(path=str(s.folder / "sink"), **place(s))


def check_download(s, expected, **fields):
    info = s.call("object_get", **sink(s), **fields)
    got = (s.folder / "sink").read_bytes()
    assert got == expected, f"got {len(got)} other bytes than the {len(expected)} that were put"
    return info


def put_past_library(s, size):
    data = random.randbytes(size)
    pieces = [dict(data=data[at:at + MIB]) for at in range(0, size, MIB)]
    s.direct.start("ObjectService/Put", (request_of("ObjectService/Put", **fields)
                                         for fields in (place(s), *pieces)))
    return data


@scenario
def a_small_object_keeps_its_attributes(s):
    same((s.call("object_stat", **place(s)), s.call("object_get", **sink(s))), (None, None))
    metadata = {"Größe": "✓", "__proto__": "x", "constructor": ""}
    s.on("Object/Put", lose_answer)
    put = s.call("object_put", data=b"123456789", content_type="text/plain", metadata=metadata,
                 expected_absent=True, **place(s))
    expected = (s.key, put.version, 9, 0xE3069283, "text/plain", metadata)
    for info in (check_download(s, b"123456789"), s.call("object_stat", **place(s)),
                 *s.drain("object_list", collection="object", prefix=s.prefix)):
        same(info.pick("name", "version", "size", "crc32c", "content_type", "metadata"), expected)
    same(s.calls("Object/Put")[0].requests[-1].crc32c, 0xE3069283)


@scenario
def objects_and_folders_are_listed_in_one_order(s):
    def in_pages_of_three(call):
        call.request.limit = 3
        return forward(call)

    def listed(prefix, delimiter):
        entries = s.drain("object_list", collection="object", prefix=s.prefix + prefix,
                          delimiter=delimiter)
        return [(one.name.removeprefix(s.prefix), bool(one.version)) for one in entries]

    for name in (b"a", b"a/", b"a/b/c", b"a/d", b"a0", b"b::c", b"c/d", b"\xff/\xff"):
        s.call("object_put", collection="object", name=s.prefix + name, data=b"x")
    s.on("Object/List", in_pages_of_three, lose_answer, in_pages_of_three)
    same(listed(b"", b"/"), [(b"a", True), (b"a/", False), (b"a0", True), (b"b::c", True),
                             (b"c/", False), (b"\xff/", False)])
    assert len(s.calls("Object/List")) >= 3
    same(listed(b"a/", b"/"), [(b"a/", True), (b"a/b/", False), (b"a/d", True)])
    same(listed(b"b", b"::"), [(b"b::", False)])


@scenario
def objects_have_conditions(s):
    version = s.call("object_put", data=b"", expires_after_ms=3600000, **place(s)).version
    same(s.requests("Object/Put")[0].options.expires_after_ms, 3600000)
    check_download(s, b"")
    same(s.call("object_put", data=b"x", expected_absent=True, **place(s)).pick(
        "success", "version"), (False, version))
    assert not s.call("object_put", expected_version=version - 1, **source(s, MIB + 1)[1]).success
    assert not s.call("object_delete", expected_version=version - 1, **place(s)).success
    s.on("Object/Delete", lose_answer)
    assert s.call("object_delete", expected_version=version, **place(s)).success


@scenario(without=("cpp",))
def deleting_an_object_of_version_zero_is_refused(s):
    s.call("object_put", data=b"x", **place(s))
    s.refused("INVALID_ARGUMENT", "object_delete", expected_version=0, **place(s))
    assert s.call("object_stat", **place(s))


@scenario
def a_source_at_its_end_does_not_empty_an_object(s):
    data, fields = source(s, 1000)
    s.call("object_put", **fields)
    s.refused("FAILED_PRECONDITION", "object_put", skip=len(data), **fields)
    pipe = s.folder / "pipe"
    os.mkfifo(pipe)
    s.driver.send("object_put", path=str(pipe), **place(s))
    pipe.write_bytes(b"")
    s.check_refused("FAILED_PRECONDITION", s.driver.receive())
    check_download(s, data)
    assert s.call("object_put", skip=len(data), allow_empty=True, **fields).success
    check_download(s, b"")
    assert s.call("object_put", **source(s, 0)[1]).success


@scenario
def an_upload_survives_failures(s):
    data, fields = source(s, 3 * MIB + 17)
    s.on("Object/BeginUpload", lose_answer)
    s.on("Object/PutPiece", forward, lose_answer, faults.refuse("NOT_LEADER"))
    s.on("Object/Publish", lose_answer)
    same(s.call("object_put", expected_absent=True, **fields).pick("success", "size"),
         (True, len(data)))
    assert all(request.HasField("crc32c")
               for request in s.requests("Object/PutPiece") + s.requests("Object/Publish"))
    check_download(s, data)


@scenario
def objects_at_the_size_of_a_piece_are_whole(s):
    for size in (MIB, 2 * MIB):
        data, fields = source(s, size)
        s.call("object_put", **fields)
        check_download(s, data)


@scenario
def an_upload_is_prolonged_while_its_source_is_slow(s):
    data, path = random.randbytes(3 * MIB), s.folder / "pipe"
    os.mkfifo(path)
    s.driver.send("object_put", path=str(path), **place(s))
    with open(path, "wb") as pipe:
        pipe.write(data[:-1000])
        pipe.flush()
        until(lambda: len(s.calls("Object/ProlongUpload")) >= 2, "the upload to be prolonged")
        pipe.write(data[-1000:])
    assert result_of(s.driver.receive()).success
    check_download(s, data)


@scenario
def a_failed_source_leaves_no_object(s):
    for size in (1000, 2 * MIB + 1000):
        assert s.call("object_put", fail_after=size, **source(s, 3 * MIB)[1]).failed
        same(s.call("object_stat", **place(s)), None)
    same(len(s.calls("Object/AbortUpload")), 1)


@scenario
def a_file_that_changes_meanwhile_is_not_published(s):
    path = s.folder / "source"

    def rewrite():
        with open(path, "r+b") as file:
            file.write(b"new")

    for change in (lambda: os.truncate(path, 2 * MIB), rewrite,
                   lambda: path.write_bytes(bytes(4 * MIB))):
        fields = source(s, 3 * MIB)[1]
        os.utime(path, (1, 1))
        s.on("Object/BeginUpload", faults.preceded(change))
        s.refused("FAILED_PRECONDITION", "object_put", **fields)
    same((s.calls("Object/Publish"), len(s.calls("Object/AbortUpload"))), ([], 3))


@scenario
def a_file_that_grows_gives_its_initial_length(s):
    data, fields = source(s, 3 * MIB + 5)
    s.on("Object/BeginUpload", faults.preceded(lambda: os.truncate(fields["path"], 5 * MIB)))
    same(s.call("object_put", **fields).size, len(data))
    check_download(s, data)


@scenario
def a_file_above_the_limit_is_refused_at_once(s):
    fields = source(s, 0)[1]
    os.truncate(fields["path"], 1100 << 30)
    s.refused("INVALID_ARGUMENT", "object_put", **fields)
    os.remove(fields["path"])
    same(s.calls("Object/PutPiece"), [])


@scenario
def a_failed_piece_is_not_an_unknown_outcome(s):
    s.on("Object/PutPiece", faults.executed(broken))
    s.always("Object/PutPiece", faults.refuse("QUOTA_EXCEEDED"))
    s.refused("QUOTA_EXCEEDED", "object_put", **source(s, MIB + 1)[1])
    same(s.calls("Object/Publish"), [])


@scenario
def a_broken_download_stays_with_its_version(s):
    data = put_past_library(s, 9 * MIB)
    s.on("Object/Get", after(3, faults.preceded(lambda: put_past_library(s, 9 * MIB), broken)),
         faults.cut)
    check_download(s, data)
    assert all(0 < request.length <= 8 * MIB for request in s.requests("Object/Get"))


@scenario
def a_download_takes_a_part(s):
    data = put_past_library(s, 2 * MIB)
    same(check_download(s, data[MIB - 5:MIB + 5], offset=MIB - 5, length=10).size, len(data))
    check_download(s, data[-3:], offset=len(data) - 3, length=10)
    check_download(s, b"", offset=len(data) + 1)


@scenario
def damaged_bytes_are_not_delivered(s):
    def flip(response):
        if response.data:
            response.data = bytes([response.data[0] ^ 1]) + response.data[1:]
    put_past_library(s, 1000)
    s.always("Object/Get", faults.edited(flip))
    s.refused("DATA_LOSS", "object_get", **sink(s))
    assert not (s.folder / "sink").exists() or not (s.folder / "sink").read_bytes()
