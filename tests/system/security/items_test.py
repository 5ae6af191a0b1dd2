#!/usr/bin/python3
"""Checks that users of logs, objects and time series stay within the names of their grants."""

import time

from tests.harness.callers import DENIED, read_stream, request_of
from tests.system.security.cluster import Cluster, SecurityCase, grant, main

OWN, HIDDEN = b"m.own", (b"a.hidden", b"z.hidden")
TYPES = ("log", "object", "timeseries")


def write_all(caller, name, **more):
    return [
        caller.ok("LogService/Append", collection="log", stream=name, records=[dict(value=name)],
                  **more),
        caller.ok("ObjectService/Put", collection="object", name=name, data=name, **more),
        caller.ok("TimeseriesService/Record", collection="timeseries",
                  cells=[dict(metric=name, values=[1])], **more)]


class ItemsTest(SecurityCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.found()
        cls.root = cls.cluster.caller()
        for name in TYPES:
            cls.cluster.rasputin("collection", "create", name, "--type", name)
        for name in (OWN, *HIDDEN):
            write_all(cls.root, name)

    def user(self, name, start=b"m", end=b"n"):
        return self.cluster.caller(token=self.cluster.add_user(name, *(
            grant(action, one, start, end) for action in ("read", "write") for one in TYPES)))

    def test_no_start_or_page_token_leads_out_of_a_prefix(self):
        user = self.user("lister")
        for rpc, collection, field in (("LogService/List", "log", "after"),
                                       ("ObjectService/List", "object", "start"),
                                       ("TimeseriesService/Scan", "timeseries", "page_token")):
            self.assertIn(OWN, user.call(rpc, collection=collection, prefix=b"m").all_bytes())
            for start in (b"", b"a", b"z", b"a\0\1", b"z\0\1"):
                answer = user.call(rpc, collection=collection, prefix=b"m", **{field: start})
                self.assertNotIn(b"hidden", answer.all_bytes(), rpc)

    def test_request_ids_count_for_each_user(self):
        same = dict(client_id=7, sequence=1, issued_at_ms=int(time.time() * 1000))
        first, second = (write_all(self.user(name), b"m.shared", request_id=same)
                         for name in ("first", "second"))
        for one, other in zip(first, second):
            self.assertLess(one.version, other.version)

    def test_a_later_message_of_a_put_cannot_name_another_object(self):
        parts = [request_of("ObjectService/Put", collection="object", name=name, data=b"new")
                 for name in (b"m.put", HIDDEN[0])]
        with self.assertRaisesRegex(Exception, "INVALID_ARGUMENT"):
            self.user("putter").start("ObjectService/Put", iter(parts))

    def test_only_its_own_user_goes_on_with_a_download_of_a_removed_object(self):
        reader, other = self.user("reader"), self.user("other")
        place = dict(collection="object", name=b"m.removed")
        version = self.root.ok("ObjectService/Put", data=bytes(2 << 20), **place).version
        reader.ok("ObjectService/Get", length=1, **place)
        self.root.ok("ObjectService/Delete", **place)
        codes = [one.call("ObjectService/Get", version=version, offset=1, **place).code
                 for one in (reader, other, self.root)]
        self.assertEqual(codes, ["OK", "ABORTED", "ABORTED"])

    def test_a_follower_of_a_log_ends_with_its_right(self):
        stream = self.user("follower").start("LogService/Read", request_of(
            "LogService/Read", collection="log", stream=OWN, follow=True, from_end=True))
        next(stream)
        self.root.ok("AuthService/PutRole", role=dict(name="follower"), wait=True)
        self.root.ok("LogService/Append", collection="log", stream=OWN,
                     records=[dict(value=b"hidden")])
        self.assertNotIn(b"hidden", self.expect("Read", read_stream(stream), DENIED).all_bytes())

    def test_a_grant_on_one_name_is_enough_for_the_commands(self):
        self.user("single", OWN, OWN + b"\0")
        folder, file = self.cluster.user_folder("single"), self.cluster.home / "file"
        file.write_bytes(b"large" * 500_000)

        def run(collection, *words):
            return self.cluster.rasputin(*words, "--collection", collection, folder=folder)

        run("object", "object", "put", "m.own", file)
        self.assertEqual(run("object", "object", "get", "m.own").count("large"), 500_000)
        self.assertIn("m.own", run("log", "log", "read", "m.own"))
        run("timeseries", "metrics", "record", "m.own", "5")


if __name__ == "__main__":
    main()
