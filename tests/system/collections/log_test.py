#!/usr/bin/python3
"""Streams of records on three real nodes, through plain gRPC and the command line."""

import concurrent.futures
import json
import resource
import select
import signal
import subprocess
import tempfile
import time
import zlib

import grpc

from tests.harness import network
from tests.harness.callers import PROTOS, request_of
from tests.harness.waiting import until
from tests.system.collections import cluster, long_log

PARTITIONS = 4


def values(responses):
    return [record.value for page in responses for batch in page.batches
            for record in batch.records]


class LogTest(cluster.ClusterCase):
    """Each test has a stream of its own."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.rasputin("collection", "create", "events", "--type", "log",
                             "--partitions", PARTITIONS)

    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1]
        self.place = dict(collection="events", stream=self.name.encode())

    def use_new_collection(self, name, **options):
        self.cluster.call("CollectionService/CreateCollection", name=name,
                          type="COLLECTION_TYPE_LOG", options=options)
        self.place["collection"] = name

    def call(self, method, **fields):
        if method in ("Append", "SetPosition", "Claim"):
            fields.setdefault("request_id", self.cluster.request_id())
        return self.cluster.call("LogService/" + method, **{**self.place, **fields})[0]

    def append(self, *texts, **fields):
        return self.call("Append", records=[dict(value=text) for text in texts], **fields)

    def read(self, **fields):
        return values(self.cluster.call("LogService/Read", **self.place, **fields))

    def assert_refused(self, code, words, method, **fields):
        answer = self.cluster.callers[0].call("LogService/" + method, **{**self.place, **fields})
        self.assertEqual(answer.code, code, answer)
        self.assertIn(words, answer.message)

    def cli(self, verb, *words, **options):
        return self.cluster.rasputin("log", verb, self.name, *words, "--collection", "events",
                                     **options)

    def follow(self, *flags):
        process = self.enterContext(subprocess.Popen(self.cluster.command_line(
            "log", "read", self.name, "--collection", "events", "--follow", "--timeout", "2m",
            *flags), stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def lease(self):
        return self.cluster.call("LeaseService/Grant", ttl_ms=600_000)[0].lease_id

    def split(self, offset):
        self.cluster.call("ClusterService/SplitRange", collection=self.place["collection"],
                          split_key=long_log.offset_key(self.place["stream"], 0, offset))

    def test_reads_begin_and_end_exactly_where_they_are_asked_to(self):
        self.append(b"a", b"b", b"c", time_ms=1000)
        self.append(b"d", time_ms=3000)
        self.append(b"e", time_ms=2000)
        self.append(b"f", time_ms=1 << 60)
        self.split(3)
        self.call("SetPosition", group="g", next_offset=2)
        (snapshot,) = self.cluster.call("TxnService/Snapshot",
                                        intervals=[dict(collection="events")])
        self.append(b"g")
        tomorrow = int(time.time() + 86_400) * 1000
        for fields, expected in [
                ({}, b"abcdefg"), (dict(from_offset=1, limit=1), b"b"), (dict(from_end=True), b""),
                (dict(from_offset=2, limit=2), b"cd"), (dict(from_time_ms=1001), b"defg"),
                (dict(from_time_ms=3000), b"defg"), (dict(from_time_ms=3001), b"fg"),
                (dict(from_time_ms=tomorrow), b""), (dict(from_group="g"), b"cdefg"),
                (dict(from_group="new"), b"abcdefg"), (dict(at=snapshot.version), b"abcdef"),
                (dict(from_offset=7, staleness_max_ms=60_000), b""), (dict(partition=1), b"")]:
            self.assertEqual(b"".join(self.read(**fields)), expected, fields)

    def test_concurrent_and_repeated_appends_get_each_offset_once_and_are_packed(self):
        work = [(b"%02000d" % i, self.cluster.request_id()) for i in range(200)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            offsets = list(pool.map(lambda one: self.append(one[0], request_id=one[1]).first_offset,
                                    work + work[:20]))
        self.assertEqual(offsets[200:], offsets[:20])
        self.assertEqual(dict(enumerate(self.read())), dict(zip(offsets, dict(work))))
        until(lambda: sum(self.cluster.metric(node, "rasputin_records_appended_total")
                          for node in range(3)) >= len(work), "the metric")
        for node in range(3):
            until(lambda: any(work[50][0] in path.read_bytes()
                              for path in self.cluster.storage(node).glob("**/bulk/*/*")), "a pack")

    def test_a_repeat_gets_its_first_answer_after_its_records_are_trimmed(self):
        """Redpanda once failed such repeats, and clients then wrote duplicates."""
        request_id = self.cluster.request_id()
        first = self.append(b"a", request_id=request_id, expected_offset=0)
        self.call("Trim", before=1)
        self.assertEqual(self.append(b"a", request_id=request_id, expected_offset=0), first)
        late = self.append(b"a", expected_offset=0)
        self.assertEqual((late.success, late.first_offset, self.read()), (False, 1, []))

    def test_offsets_outside_the_bounds_are_refused(self):
        """Consumers of JetStream have hung in silence at a position beyond the end."""
        self.append(b"a", b"b", b"c")
        self.call("Trim", before=2)
        self.assert_refused("OUT_OF_RANGE", "the oldest is 2", "Read", from_offset=1)
        self.assertEqual(self.read(from_offset=1, skip_trimmed=True), [b"c"])
        self.call("SetPosition", group="g", next_offset=4)
        self.assert_refused("OUT_OF_RANGE", "which is 3", "Read", from_group="g", follow=True)
        self.assert_refused("OUT_OF_RANGE", "which is 3", "Trim", before=4)
        self.call("Trim", before=500, beyond_end=True)
        self.assertEqual((self.append(b"d").first_offset, self.read()), (500, [b"d"]))

    def test_retention_trims_over_ranges_by_age_and_by_size(self):
        self.use_new_collection("kept", retention_ms=3_600_000, retention_bytes=2500)
        self.append(b"old", time_ms=1000)
        self.split(1)
        self.append(b"new")
        until(lambda: self.read(skip_trimmed=True) == [b"new"], "the trim by age")
        for letter in b"x", b"y", b"z":
            self.append(letter * 1000)
        until(lambda: self.read(skip_trimmed=True) == [b"y" * 1000, b"z" * 1000],
              lambda: f"the trim by size: {self.call('Describe')}")

    def test_wrong_requests_name_their_cause(self):
        full = [dict(value=b"x" * 1024)] * 1024
        self.call("Append", records=full)
        self.assertEqual(len(self.read()), 1024)
        newer = PROTOS.message("rasputin.log.v1.Record").FromString(b"\x78\x01")
        for words, method, fields in [
                ("0 records", "Append", {}), ("1025 records", "Append", dict(records=[{}] * 1025)),
                ("1048577 bytes", "Append", dict(records=[dict(key=b"k", value=bytes(1 << 20))])),
                ("records[1]", "Append", dict(records=[{}, newer])),
                ("no partition 65536", "Append", dict(records=[{}], partition=65536)),
                ("no partition 4", "Read", dict(partition=4)),
                ("name one", "Read", dict(all_partitions=True, from_offset=0)),
                ("either partition", "Read", dict(all_partitions=True, partition=1)),
                ("each partition", "Read", dict(all_partitions=True, places=[{}])),
                ("set all_partitions", "Read", dict(places=[{}])),
                ("comes alone", "SetPosition", dict(group="g", baseline=0, next_offset=1)),
                ("1025 bytes", "Trim", dict(stream=bytes(1025))),
                ("zero byte", "SetPosition", dict(group="a\0")),
                ("lease_id", "Claim", dict(group="g")),
                ("page_token", "Describe", dict(page_token=b"x")),
                ("type", "Describe", dict(collection="default"))]:
            self.assert_refused("INVALID_ARGUMENT", words, method, **fields)

    def test_lists_and_descriptions_reach_all_streams_and_partitions(self):
        self.use_new_collection("wide", partitions=1024)
        for stream in b"a", b"b", b"b\0", b"b\xff", b"c":
            for partition in 0, 1023:
                self.append(b"", stream=stream, partition=partition)
        self.place["stream"] = b"b"
        self.split(1)
        self.assertEqual([one.partition for one in self.call("Describe").partitions], [0, 1023])
        del self.place["stream"]
        page = self.call("List", prefix=b"b", limit=2)
        self.assertEqual((page.streams, page.more), ([b"b", b"b\0"], True))
        page = self.call("List", prefix=b"b", after=b"b\0")
        self.assertEqual((page.streams, page.more), ([b"b\xff"], False))

    def test_a_read_of_1024_partitions_has_each_once_and_resumes(self):
        self.use_new_collection("all", partitions=1024)
        sent = [b"%d" % partition for partition in range(0, 1024, 31)]
        for value in sent:
            self.append(value, partition=int(value))
        self.assertEqual(self.read(all_partitions=True), sent)
        self.assertEqual(self.read(all_partitions=True, from_time_ms=1), sent)
        first, *pages = self.cluster.call("LogService/Read", **self.place, all_partitions=True,
                                          limit=10)
        for page in pages:
            first.places[page.partition].next_offset = page.next_offset
        self.append(b"late", partition=1000)
        rest = self.read(all_partitions=True, places=list(first.places), history=first.history)
        self.assertEqual((values(pages), rest), (sent[:10], sent[10:]))

    def test_a_follower_of_all_partitions_lets_none_starve(self):
        self.use_new_collection("fair", partitions=1024)
        for _ in range(6):
            self.append(bytes(1 << 20))
        self.append(b"small", partition=7)
        self.cluster.call("ClusterService/SplitRange", collection="fair",
                          split_key=long_log.offset_key(self.place["stream"], 500, 0))
        stream = self.cluster.callers[0].start("LogService/Read", request_of(
            "LogService/Read", **self.place, all_partitions=True, follow=True))
        self.addCleanup(stream.cancel)
        partitions = (page.partition for page in stream if page.batches)
        self.assertIn(7, [next(partitions) for _ in range(7)][:4])
        for unused in 1023, 499, 500, 8:
            self.append(b"first", partition=unused)
            self.assertEqual(next(partitions), unused)

    def stall_and_trim(self, **fields):
        """Begins a read of 12 partitions, and trims the others while it stands in the first."""
        for _ in range(24):
            self.append(bytes(1 << 20))
        for partition in range(1, 12):
            for _ in range(2):
                self.append(bytes(200_000), partition=partition)
        channel = self.enterContext(grpc.insecure_channel(
            self.cluster.endpoint(0), [("grpc.http2.bdp_probe", 0)]))
        request = request_of("LogService/Read", **self.place, all_partitions=True, **fields)
        stream = channel.unary_stream(
            "/rasputin.log.v1.LogService/Read", type(request).SerializeToString,
            PROTOS.message("rasputin.log.v1.ReadResponse").FromString)(request, timeout=120)
        first = next(stream)
        for partition in range(8 if fields else 1, 12):
            self.call("Trim", partition=partition, before=2)
        return first, stream

    def test_retention_takes_no_record_from_a_partition_that_waits_for_its_turn(self):
        self.use_new_collection("held", partitions=12, retention_ms=86_400_000)
        first, stream = self.stall_and_trim()
        self.assertEqual(len(values(stream)), 24 + 11 * 2)
        rest = self.read(all_partitions=True, places=list(first.places), history=first.history,
                         limit=27)
        self.assertEqual(len(rest), 27)

    def test_a_trim_that_overtakes_a_waiting_partition_ends_the_read(self):
        self.use_new_collection("overtaken", partitions=12)
        with self.assertRaisesRegex(grpc.RpcError, "offset 0 of partition 8 is trimmed"):
            values(self.stall_and_trim(limit=100)[1])

    def test_a_member_that_stays_at_0_keeps_the_baseline(self):
        claim = self.call("Claim", group="g", lease_id=self.lease()).claim
        self.assertTrue(self.call("SetPosition", group="g", claim=claim, expected_offset=0).success)
        self.assertEqual(len(self.baselines()), PARTITIONS)

    def baselines(self):
        return [one.offset for one in self.call("Describe", group="g").baselines]

    def test_a_stopped_group_skips_nothing_in_a_partition_that_it_never_claimed(self):
        self.append(b"old", b"old", partition=2)
        self.call("Release", group="g", claim=self.call("Claim", group="g",
                                                        lease_id=self.lease()).claim)
        self.assertEqual(self.baselines(), [0, 0, 2, 0])
        self.append(b"a", b"b", b"c", partition=2)
        self.call("Trim", partition=2, before=2)
        self.assertEqual(self.read(partition=2, from_group="g"), [b"a", b"b", b"c"])
        self.call("Trim", partition=2, before=4)
        self.assert_refused("OUT_OF_RANGE", "offset 2 of partition 2 is trimmed", "Read",
                            all_partitions=True, from_group="g")
        self.assertIn(b"lost 2 unread", self.cli("read", "--group", "g", "--at-most-once", code=4))
        self.assertEqual(self.standing(), (1, 0, 2))
        until(lambda: self.warnings() == [("log-group-stuck", "has lost 2 unread records.")],
              "the loss")
        self.assertEqual(self.cli("set-position", "--group", "g", "--skip-trimmed"),
                         b"skipped 2 trimmed records\n")
        self.assertEqual(self.cli("read", "--group", "g", "--at-most-once"), b"c\n")
        self.cli("set-position", "--group", "g", "--remove-group", "--partition", 1)
        self.assertEqual(self.baselines(), [0, 2, 0])
        self.cli("set-position", "--group", "g", "--remove-group")
        self.assertEqual(self.baselines(), [])

    def test_a_rewound_group_is_owed_the_records_from_the_oldest_on(self):
        self.append(b"a", b"b", b"c", b"d")
        self.call("SetPosition", group="g", next_offset=4)
        self.call("Trim", before=1)
        self.assertEqual(self.cli("set-position", 0, "--group", "g"), b"position 0\n")
        self.assertEqual(self.read(from_group="g"), [b"b", b"c", b"d"])
        self.call("Trim", before=2)
        self.call("SetPosition", group="g")
        self.cluster.call("TxnService/Commit", request_id=self.cluster.request_id(),
                          positions=[dict(**self.place, group="g")])
        self.assert_refused("OUT_OF_RANGE", "offset 1 ", "Read", from_group="g")

    def test_a_group_that_only_commits_is_owed_all_records_that_are_left(self):
        for partition in 0, 3:
            self.append(b"a", b"b", partition=partition)
        self.call("Trim", partition=3, before=1)
        self.cluster.call("TxnService/Commit", request_id=self.cluster.request_id(),
                          positions=[dict(**self.place, group="g", next_offset=1)])
        until(lambda: self.baselines() == [0, 0, 0, 1], "the baselines")

    def test_a_member_on_the_command_line_confirms_only_what_a_file_has(self):
        def read_into(file, size_max):
            def limit():
                signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
                resource.setrlimit(resource.RLIMIT_FSIZE, (size_max, size_max))

            return subprocess.run(self.cluster.command_line(
                "log", "read", self.name, "--collection", "events", "--group", "g"), stdout=file,
                stderr=subprocess.DEVNULL, preexec_fn=limit, check=False).returncode

        self.append(b"first")
        self.append(b"second", partition=1)
        self.assertIn(b"--at-most-once", self.cli("read", "--group", "g", code=2))
        with tempfile.TemporaryFile() as file:
            self.assertEqual(read_into(file, len(b"first\n")), 4)
            self.assertEqual(len(self.baselines()), PARTITIONS)
            self.assertEqual(read_into(file, 100), 0)
            file.seek(0)
            self.assertEqual(file.read(), b"first\nsecond\n")

    def test_the_command_line_guesses_no_partition_and_asks_before_a_large_trim(self):
        self.append(*[b"a"] * 300)
        self.assertIn(b"remove 200 records", self.cli("trim", "--before", 200, code=2))
        self.assertIn(b"--partition", self.cli("read", "--from", 0, "--follow", code=2))
        self.append(b"b", partition=1)
        for words in (("trim", "--before", 1), ("set-position", 1, "--group", "g"),
                      ("read", "--from", 0)):
            self.assertIn(b"add --partition", self.cli(*words, code=2))
        self.assertEqual(len(self.read()), 300)
        self.cli("trim", "--before", 200, "--partition", 0, "--yes")
        self.assertEqual(len(self.read()), 100)

    def test_a_commit_moves_a_position_with_its_keys_only_under_the_newest_claim(self):
        def commit(value, **position):
            (response,) = self.cluster.call(
                "TxnService/Commit", request_id=self.cluster.request_id(),
                comparisons=[dict(key=b"none", absent=True)],
                operations=[dict(set=dict(key=b"sum", value=value))],
                positions=[dict(**self.place, group="other", expected_offset=0),
                           dict(**self.place, group="g", next_offset=int(value), **position)])
            return "done" if response.success else response.failed_comparison

        first, second = self.lease(), self.lease()
        old = self.call("Claim", group="g", lease_id=first)
        self.assertEqual(self.call("Claim", group="g", lease_id=first), old)
        self.assertFalse(self.call("Claim", group="g", lease_id=second).success)
        self.assertEqual(commit(b"5", claim=old.claim), "done")
        self.cluster.call("LeaseService/Revoke", lease_id=first)
        self.assert_refused("NOT_FOUND", "lease", "Claim", group="g", lease_id=first)
        new = self.call("Claim", group="g", lease_id=second)
        self.assertEqual((new.next_offset, new.claim > old.claim), (5, True))
        self.call("Release", group="g", claim=old.claim)
        for wrong in {}, dict(claim=old.claim), dict(claim=new.claim, expected_offset=4):
            self.assertEqual(commit(b"9", **wrong), 2)
        refused = self.call("SetPosition", group="g", next_offset=9, claim=old.claim)
        self.assertEqual((refused.success, refused.next_offset, refused.claim),
                         (False, 5, new.claim))
        self.assertEqual(self.cluster.call("KvService/Get", key=b"sum")[0].value, b"5")

    def test_subscribers_get_batches_trims_and_positions(self):
        def subscribe(**fields):
            stream = self.cluster.callers[0].start("ChangeService/Subscribe", request_of(
                "ChangeService/Subscribe", collection="events", start=self.place["stream"],
                end=self.place["stream"] + b"\0", **fields))
            self.addCleanup(stream.cancel)
            next(stream)
            return (change for page in stream for change in page.changes)

        changes, plain = subscribe(baselines=True), subscribe()
        self.append(b"a", b"b", partition=2)
        self.call("Trim", partition=2, before=1)
        for fields in dict(next_offset=2), dict(baseline=2**64 - 1):
            self.call("SetPosition", partition=2, group="g", **fields)
        batch, trim, *begun, position = (PROTOS.message("rasputin.log.v1.Event").FromString(
            next(changes).value) for _ in range(3 + PARTITIONS))
        self.assertEqual([event.baseline.offset for event in begun], [0, 0, 2, 0])
        self.assertEqual((batch.partition, len(batch.batch.records), trim.oldest_offset,
                          position.position.next_offset), (2, 2, 1, 2))
        for row in b"\0", b"\4":
            self.assertEqual(next(changes).position, b"\0\2" + b"\xff" * 8 + b"\1g\0" + row)
        self.append(b"c", partition=2)
        self.assertEqual([PROTOS.message("rasputin.log.v1.Event").FromString(
            next(plain).value).WhichOneof("event") for _ in range(5)],
            ["batch", "oldest_offset", "position", None, "batch"])

    def test_an_async_collection_answers_early_unless_there_is_a_condition(self):
        self.use_new_collection("fast", durability="DURABILITY_ASYNC")
        self.assertFalse(self.append(b"a", expected_offset=0).early)
        self.assertFalse(self.append(b"b", durability="DURABILITY_QUORUM").early)
        answers = []
        until(lambda: answers.append(self.append(b"c")) or answers[-1].early, "an early answer")
        self.assertEqual(len(self.read(at_least_version=answers[-1].version)), 2 + len(answers))

    def test_lines_give_the_same_records_in_any_encoding(self):
        text = "é\n\nlast"
        forms = [text.encode(), (text + "\n").replace("\n", "\r\n").encode("utf-8-sig"),
                 text.replace("\n", "\r").encode("utf-16")]
        for form in forms:
            self.cli("append", "--partition", 0, stdin=form)
        self.cli("append", "--partition", 0, "--encoding", "latin1", stdin=text.encode("latin1"))
        self.assertIn(b"--encoding", self.cli("append", stdin=text.encode("utf-16-le"), code=1))
        self.assertIn(b"--encoding", self.cli("append", stdin="я 1\n".encode("utf-16-le"), code=1))
        self.assertEqual(self.cli("read").decode(), (text + "\n") * 4)

    def test_a_dash_is_standard_input_and_keyed_input_may_have_empty_lines(self):
        self.cli("append", "-", "--partition", 0, stdin=b"a\n-\n")
        self.cli("append", "2d", "--hex", "--partition", 0)
        self.cli("append", "-", "--partition", 0, "--key-separator", ":", stdin=b"k:b\n\n \nk:c")
        self.assertEqual(self.read(), [b"a", b"-", b"-", b"b", b"c"])

    def test_each_line_of_a_live_pipe_is_appended_when_it_arrives(self):
        forms = [("latin1", "\n"), ("utf-16le", "\r\n"), ("utf-16le", "\r", "--split-at-cr")]
        for count, (encoding, end, *flags) in enumerate(forms, 1):
            with subprocess.Popen(self.cluster.command_line(
                    "log", "append", self.name, "--collection", "events", "--partition", "0",
                    "--encoding", encoding, *flags), stdin=subprocess.PIPE, bufsize=0) as process:
                process.stdin.write(("é" + end).encode(encoding))
                until(lambda: self.read() == ["é".encode()] * count, "the line")
            self.assertEqual(process.returncode, 0)

    def warnings(self):
        """Returns the doctor's lines about this test's stream."""
        problems = self.cluster.call("ClusterService/ListProblems")[0].problems
        return [(one.id, line.split("' ")[-1]) for one in problems for line in one.details
                if self.name in line]

    def standing(self):
        (group,) = json.loads(self.cluster.rasputin(
            "log", "describe", self.name, "--collection", self.place["collection"],
            "--output", "json"))["groups"]
        return group["unread"], group["expiring"], group["lost"]

    def test_a_group_is_warned_by_age_even_in_an_older_range(self):
        self.use_new_collection("ageing", retention_ms=10 * 3_600_000)
        self.append(b"a", b"b", b"c", time_ms=int((time.time() - 9 * 3600) * 1000))
        self.split(3)
        self.append(b"new")
        self.call("SetPosition", group="g", next_offset=1)
        self.assertEqual(self.standing(), (3, 2, 0))
        until(lambda: self.warnings() == [("log-group-behind", "will soon lose 2 unread records.")],
              "the warning")
        self.call("SetPosition", group="g", next_offset=3)
        self.assertEqual(self.standing(), (1, 0, 0))
        until(lambda: not self.warnings(), "its end")

    def test_a_group_learns_what_it_will_lose_and_has_lost_and_goes_on(self):
        self.use_new_collection("small", retention_bytes=10_500)
        words = self.name, "--collection", "small", "--group", "g"
        for _ in range(10):
            self.append(b"x" * 1000)
        self.call("SetPosition", group="g", next_offset=1)
        self.assertEqual(self.standing(), (9, 1, 0))
        until(lambda: self.warnings() == [("log-group-behind", "will soon lose 1 unread record.")],
              "the warning")
        for _ in range(3):
            self.append(b"x" * 1000)
        until(lambda: self.warnings() == [("log-group-stuck", "has lost 2 unread records.")],
              "the loss")
        self.assertEqual(self.standing(), (10, 2, 2))
        read = "log", "read", *words, "--at-most-once"
        self.assertIn(b"--skip-trimmed", self.cluster.rasputin(*read, code=4))
        self.assertEqual(self.cluster.rasputin("log", "set-position", *words, "--skip-trimmed"),
                         b"skipped 2 trimmed records\n")
        self.assertEqual(len(self.cluster.rasputin(*read).splitlines()), 10)
        until(lambda: not self.warnings(), "the end of the problem")

    def test_the_command_line_sets_no_position_beyond_the_end(self):
        self.append(b"a", b"b")
        self.assertIn(b"ends at offset 2", self.cli("set-position", 3, "--group", "g", code=1))
        self.assertEqual(self.cli("set-position", 2, "--group", "g"), b"position 2\n")

    def test_keys_choose_partitions_and_keep_their_order(self):
        lines = [(f"k{i % 7}", str(i)) for i in range(3000)]
        text = "".join(f"{key}\t{value}\n" for key, value in lines) + "no key\n"
        self.assertIn(b"line 3001", self.cli("append", "--key-separator", "tab", "--header", "a=b",
                                             stdin=text.encode(), code=1))
        rows = [json.loads(line) for line in self.cli("read", "--output", "json").splitlines()]
        self.assertEqual([(row["key"], row["value"]) for row in rows],
                         sorted(lines, key=lambda line: zlib.crc32(line[0].encode()) % PARTITIONS))
        self.assertEqual(rows[0]["headers"], [dict(name="a", value="b")])

    def test_members_share_the_partitions_and_take_over_without_repeating(self):
        def holders():
            return sorted(claim.lease_id for claim in self.call("Describe", group="g").claims)

        def deliver(prefix, *members):
            sent = [b"%s%d" % (prefix, partition) for partition in range(PARTITIONS)]
            for partition, value in enumerate(sent):
                self.append(value, partition=partition)
            self.assertCountEqual(sent, [member.stdout.readline().strip() for member in members
                                         for _ in range(PARTITIONS // len(members))])

        first = self.follow("--group", "g", "--at-most-once")
        deliver(b"a", first)
        second = self.follow("--group", "g", "--at-most-once")
        until(lambda: len(now := holders()) == PARTITIONS and now[1] != now[2], "equal shares")
        deliver(b"b", first, second)
        first.send_signal(signal.SIGINT)
        self.assertEqual(first.communicate()[0], b"")
        deliver(b"c", second)

    def test_a_long_partition_is_read_in_order_while_it_splits(self):
        self.assertIn("over 4 splits", long_log.LongLog(self.cluster, 30_000, 40).run(4))

    def test_z_offsets_and_a_follower_survive_the_kill_of_all_nodes(self):
        """JetStream once began an emptied stream at 0 again, and skipped records "from new"."""
        follower = self.follow("--from-end", "--partition", 0)
        until(lambda: self.append(b"old") and select.select([follower.stdout], [], [], 0)[0],
              "the follower")
        end = self.append(b"last").first_offset + 1
        self.assertIn(b"last\n", follower.stdout)
        self.call("Trim", before=end)
        follower.send_signal(signal.SIGSTOP)
        self.cluster.restart(range(3))
        self.assertEqual(self.append(b"new").first_offset, end)
        follower.send_signal(signal.SIGCONT)
        self.assertEqual(follower.stdout.readline(), b"new\n")


if __name__ == "__main__":
    network.main()
