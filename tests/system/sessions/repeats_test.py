#!/usr/bin/python3
"""Reused request ids, idempotency keys and writes that keep an expiry, through plain stubs."""

import time

from tests.harness import network
from tests.harness.callers import PASSING, Caller
from tests.harness.remote_write import varint
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test
from tests.system.security import cluster as secure

KEYS = "_rasputin_idempotency"
COMMIT = "TxnService/Commit"
STREAM = dict(collection="log", stream=b"s")
ADD = dict(add=dict(key=b"count", amount=1))


def request_id(client, sequence=1, acked_below=0):
    return dict(client_id=client, sequence=sequence, acked_below=acked_below,
                issued_at_ms=int(time.time() * 1000))


def order(number, collection=""):
    """Returns the fields of a commit whose repeat fails its own comparison."""
    key = b"order %d" % number
    return dict(idempotency_key=key.decode(),
                comparisons=[dict(collection=collection, key=key, absent=True)],
                operations=[dict(collection=collection, set=dict(key=key)),
                            dict(collection=collection, **ADD)])


def split_field(message):
    """Returns the payload of the first field, whose tag has one byte, and the further fields."""
    end = next(at for at in range(1, 6) if message[at] < 128) + 1
    size = sum((byte & 127) << 7 * place for place, byte in enumerate(message[1:end]))
    return message[end:end + size], message[end + size:]


class RepeatsTest(Test):
    def setUp(self):
        super().setUp()
        self.cluster, self.caller = self.new_cluster()

    def new_cluster(self):
        cluster = Cluster(self)
        caller = Caller(cluster.endpoints[0])
        self.addCleanup(caller.close)
        return cluster, caller

    def create(self, name, kind, **options):
        self.caller.ok("CollectionService/CreateCollection", name=name,
                       type="COLLECTION_TYPE_" + kind.upper(), options=options)

    def refused(self, code, message, rpc, **fields):
        answer = self.caller.call(rpc, **fields)
        self.assertEqual(answer.code, code, f"{rpc} {fields}: {answer}")
        self.assertIn(message, answer.message)

    def pipeline(self, **operation):
        return self.caller.ok("KvService/Pipeline", operations=[operation]).results[0]

    def test_each_kind_of_write_refuses_a_reused_id_and_answers_a_repeat(self):
        for name in ("log", "object", "timeseries"):
            self.create(name, name)
        self.create("early", "kv", durability="DURABILITY_ASYNC")
        self.create("early-log", "log", durability="DURABILITY_ASYNC")
        record = dict(records=[dict(value=b"a")])
        other = dict(records=[dict(value=b"b")])
        cases = [
            ("KvService/Set", dict(key=b"a"), dict(key=b"b")),
            ("KvService/Set", dict(key=b"a", value=bytes(99_999)), dict(value=b"b" * 99_999)),
            ("KvService/Set", dict(collection="early", key=b"a"), dict(value=b"b")),
            ("KvService/Set", dict(key=b"a", keep_expiry=True), dict(key=b"b")),
            ("KvService/Cas", dict(key=b"a", expected_version=1), dict(expected_version=2)),
            ("KvService/Delete", dict(key=b"a"), dict(key=b"b")),
            (COMMIT, dict(operations=[ADD]), dict(operations=[dict(set=dict(key=b"b"))])),
            (COMMIT, dict(operations=[ADD], appends=[dict(STREAM, **record)]),
             dict(appends=[dict(STREAM, **other)])),
            ("LogService/Append", dict(STREAM, **record), other),
            ("LogService/Append", dict(STREAM, collection="early-log", **record), other),
            ("LogService/Produce", dict(STREAM, **record), other),
            ("LogService/SetPosition", dict(STREAM, group="g", next_offset=1), dict(group="h")),
            ("ObjectService/Put", dict(collection="object", name=b"a"), dict(name=b"b")),
            ("ObjectService/Put", dict(collection="object", name=b"a", data=b"a"), dict(data=b"b")),
            ("ObjectService/Delete", dict(collection="object", name=b"a"), dict(name=b"b")),
            ("TimeseriesService/Record",
             dict(collection="timeseries", cells=[dict(metric="m", values=[1])]),
             dict(cells=[dict(metric="m", values=[2])])),
        ]
        for acked_below in (0, 1):
            for client, (rpc, first, change) in enumerate(cases, 1 + 100 * acked_below):
                with self.subTest(rpc=rpc, client=client):
                    first = dict(first, request_id=request_id(client, 1, acked_below))
                    answer = self.caller.ok(rpc, **first)
                    self.refused("INVALID_ARGUMENT", "client_id at each start", rpc,
                                 **dict(first, **change))
                    repeat = self.caller.ok(rpc, **first)
                    # Cells are remembered without their version.
                    if not getattr(answer, "early", False) and "cells" not in first:
                        self.assertEqual(repeat, answer)
        self.assertNotIn(b"b", self.cluster.rows())

    def test_sets_may_be_regrouped_and_a_batch_refuses_only_what_differs(self):
        first = request_id(7, 1, 1)
        sets = [dict(set=dict(key=b"%d" % number, value=b"v")) for number in range(3)]
        version = self.caller.ok("KvService/Batch", request_id=first,
                                 operations=sets).results[0].set.version
        alone = dict(sets[1]["set"], request_id=dict(first, sequence=2))
        self.assertEqual(self.caller.ok("KvService/Set", **alone).version, version)
        self.assertEqual(self.pipeline(set=alone).set.version, version)
        self.assertIn("changed nothing", self.pipeline(set=dict(alone, key=b"x")).error.message)
        sets[1]["set"]["key"] = b"x"
        results = self.caller.ok("KvService/Batch", request_id=first, operations=sets).results
        self.assertEqual([one.WhichOneof("result") for one in results], ["set", "error", "set"])

    def test_each_kind_of_write_takes_effect_once_for_its_key(self):
        self.create("log", "log", partitions=2)
        self.cluster.set(b"old", b"value")
        cases = [
            ("KvService/Set", dict(key=b"k", value=b"1"), dict(value=b"2")),
            ("KvService/Cas", dict(key=b"c", value=b"1", expected_absent=True), dict(value=b"2")),
            ("KvService/Delete", dict(key=b"old"), dict(key=b"k")),
            ("LogService/Append", dict(STREAM, partition=1, records=[{}]), dict(partition=0)),
            ("LogService/Append", dict(STREAM, partition=1, records=[{}]), dict(stream=b"t")),
        ]
        answers = []
        for number, (rpc, fields, change) in enumerate(cases, 1):
            fields["idempotency_key"] = f"key {number}"
            answers.append(self.caller.ok(rpc, **fields))
            self.assertEqual(self.caller.ok(rpc, request_id=request_id(number), **fields),
                             answers[-1])
            self.refused("ALREADY_EXISTS", "with other operations", rpc, **dict(fields, **change))
        self.assertEqual(self.pipeline(set=cases[0][1]).set, answers[0])
        self.assertEqual(self.pipeline(delete=cases[2][1]).delete.previous_value, b"value")
        self.assertEqual(answers[4].first_offset, 1)
        self.assertEqual(self.cluster.rows(), {b"k": b"1", b"c": b"1"})
        row = self.cluster.get(min(self.cluster.rows(KEYS)), collection=KEYS)
        self.assertEqual((row.expires >> 16) - (row.version >> 16), 24 * 3_600_000)

    def test_a_commit_says_repeated_unless_it_is_the_same_request(self):
        self.create("log", "log")
        ask = dict(idempotency_key="order 1")
        self.assertFalse(self.caller.ok(COMMIT, **ask).repeated)
        self.assertEqual(self.caller.call("KvService/Get", collection=KEYS, key=b"k").code,
                         "NOT_FOUND")
        commit = dict(order(1), appends=[dict(STREAM, records=[{}])])
        named = dict(commit, request_id=request_id(7))
        first = self.caller.ok(COMMIT, **named)
        self.assertTrue(first.success and not first.repeated)
        self.assertEqual((len(first.results), first.appended[0].stream), (2, b"s"))
        self.assertEqual(self.caller.ok(COMMIT, **named), first)
        first.repeated = True
        self.assertEqual(self.caller.ok(COMMIT, **commit), first)
        asked = self.caller.ok(COMMIT, **ask)
        self.assertEqual((asked.repeated, asked.version), (True, first.version))
        self.cluster.set(b"count", b"no number")
        self.assertEqual(self.caller.ok(COMMIT, **dict(commit, comparisons=[])), first)

    def test_a_failure_does_not_use_the_key_up(self):
        self.cluster.set(b"order 1")
        commit = order(1)
        commit["comparisons"].insert(0, dict(key=b"other", absent=True))
        failed = self.caller.ok(COMMIT, otherwise=[dict(get=dict(key=b"order 1"))], **commit)
        self.assertEqual((failed.success, failed.failed_comparison, failed.results[0].get.value),
                         (False, 1, b"v"))
        self.assertTrue(self.caller.ok(COMMIT, **dict(commit, comparisons=[])).success)

    def test_a_burst_of_first_uses_and_repeats_adds_once_for_each_key(self):
        calls = [self.caller.begin(COMMIT, idempotency_key=str(number % 100), operations=[ADD])
                 for number in range(300)]
        answers = [call.result() for call in calls]
        self.assertEqual(sum(not answer.repeated for answer in answers), 100)
        self.assertEqual([one.results[0].add.sum for one in answers[:100]] * 3,
                         [one.results[0].add.sum for one in answers])
        self.assertEqual(self.cluster.get(b"count").value, b"100")

    def test_wrong_requests_are_refused_with_their_cause(self):
        self.create("log", "log")
        write = dict(set=dict(key=b"k"))
        keeping = dict(key=b"k", keep_expiry=True)
        append = dict(STREAM, records=[{}], idempotency_key="k")
        for message, rpc, fields in [
                ("the limit is 256", "KvService/Set", dict(key=b"k", idempotency_key="k" * 257)),
                ("key is empty", "KvService/Delete", dict(idempotency_key="k")),
                ("no condition", "KvService/Cas", keeping),
                ("`otherwise`", COMMIT, dict(otherwise=[write], idempotency_key="k")),
                ("within_run", COMMIT, dict(within_run=True, idempotency_key="k")),
                ("expected_offset", "LogService/Append", dict(append, expected_offset=0)),
                ("time_ms", "LogService/Append", dict(append, time_ms=1)),
                ("lease_id", "KvService/Set", dict(keeping, lease_id=1)),
                ("no lease_id", "KvService/Batch",
                 dict(operations=[dict(set=dict(key=b"k", lease_id=1))]))]:
            self.refused("INVALID_ARGUMENT", message, rpc, **fields)
        self.caller.ok("KvService/Set", key=b"k", idempotency_key="k" * 256)

    def test_a_write_keeps_expiry_and_lease(self):
        self.create("other", "kv")
        lease = self.caller.ok("LeaseService/Grant", ttl_ms=600_000).lease_id
        with self.assertRaisesRegex(Exception, "no expiry to keep"):
            self.cluster.set(b"k", keep_expiry=True)
        self.assertFalse(self.cluster.get(b"k").found)
        self.cluster.set(b"k", expires_after_ms=600_000, keep_expiry=True)
        self.cluster.set(b"leased", lease_id=lease)
        for key in (b"k", b"leased"):
            before = self.cluster.get(key)
            self.assertTrue(before.expires or before.lease_id)
            keep = dict(key=key, keep_expiry=True, expires_after_ms=1)
            self.cluster.set(value=b"1", **keep)
            self.assertTrue(
                self.caller.ok("KvService/Cas", expected_value=b"1", value=b"2", **keep).success)
            self.caller.ok(COMMIT, operations=[dict(set=dict(keep, value=b"3")),
                                               dict(collection="other", **ADD)])
            after = self.cluster.get(key)
            self.assertEqual((after.value, after.expires, after.lease_id),
                             (b"3", before.expires, before.lease_id))
        self.caller.ok("LeaseService/Revoke", lease_id=lease)
        until(lambda: not self.cluster.get(b"leased").found)

    def test_no_commit_makes_a_missing_key_permanent_by_keeping_its_expiry(self):
        self.create("other", "kv")
        self.cluster.set(b"there")
        keep = dict(set=dict(key=b"gone", keep_expiry=True))
        for number, place in enumerate(("default", "other")):  # One range, and then two.
            operations = [dict(collection=place, **ADD), keep]
            holds = dict(collection=place, key=b"never", absent=True)
            fails = dict(collection=place, key=b"never", present=True)
            for more in ({}, dict(comparisons=[holds]), dict(idempotency_key=f"order {number}"),
                         dict(comparisons=[dict(key=b"gone", absent=True)]),
                         dict(request_id=request_id(7 + number), comparisons=[holds])):
                for _ in range(2):
                    self.refused("FAILED_PRECONDITION", "no expiry to keep", COMMIT,
                                 operations=operations, **more)
            lost = self.caller.ok(COMMIT, comparisons=[holds, fails], operations=operations,
                                  otherwise=[dict(get=dict(key=b"there"))])
            self.assertEqual((lost.success, lost.failed_comparison, lost.results[0].get.found),
                             (False, 1, True))
        self.refused("FAILED_PRECONDITION", "no expiry to keep", "KvService/Cas",
                     expected_absent=True, **keep["set"])
        for branches in (dict(otherwise=[keep]), dict(operations=[keep], otherwise=[ADD])):
            self.refused("INVALID_ARGUMENT", "time to live of a new key", COMMIT, **branches)
        self.assertEqual([self.cluster.get(key).found for key in (b"gone", b"count")], [False] * 2)
        self.caller.ok(COMMIT, comparisons=[dict(key=b"gone", present=True)], operations=[keep],
                       otherwise=[ADD])
        self.assertTrue(self.cluster.get(b"count").found)

    def test_a_restore_neither_doubles_an_order_nor_skips_one(self):
        self.cluster.run("backup", self.folder / "early", f"--collection=default,{KEYS}")
        self.caller.ok(COMMIT, **order(0))
        self.create("shop", "kv")
        saved = self.caller.ok(COMMIT, **order(1, "shop"))
        self.cluster.run("backup", self.backup)
        self.cluster.fails(0, "keys are not saved", "backup", self.folder / "part",
                           "--collection=shop")
        self.caller.ok(COMMIT, **order(2, "shop"))

        def restore_the_shop_alone():
            self.caller.ok("CollectionService/DropCollection", name="shop")
            self.cluster.fails(4, "idempotency keys of its own", "restore", self.backup,
                               f"--collection=shop,{KEYS}")
            self.cluster.fails(0, "keys are not restored", "restore", self.backup,
                               "--collection=shop")
            for fields in (order(2, "shop"), dict(idempotency_key="order 2")):
                self.refused("FAILED_PRECONDITION", "restored since", COMMIT, **fields)
            self.assertTrue(self.caller.ok(COMMIT, **order(0)).repeated)

        restore_the_shop_alone()
        self.cluster, self.caller = self.new_cluster()
        self.cluster.run("restore", self.backup)
        saved.repeated = True
        self.assertEqual(self.caller.ok(COMMIT, **order(1, "shop")), saved)
        self.assertFalse(self.caller.ok(COMMIT, **order(2, "shop")).repeated)
        self.assertEqual(self.cluster.get(b"count", collection="shop").value, b"2")
        restore_the_shop_alone()
        self.refused("FAILED_PRECONDITION", "restored since", COMMIT, **order(1, "shop"))

        self.cluster, self.caller = self.new_cluster()
        self.cluster.run("restore", self.backup, f"--collection=shop,{KEYS}", "--without-retention")
        self.refused("FAILED_PRECONDITION", "without its data", COMMIT, **order(0))
        self.assertEqual(self.caller.ok(COMMIT, **order(1, "shop")), saved)
        asked = self.caller.ok(COMMIT, idempotency_key="order 1")
        self.assertEqual((asked.repeated, len(asked.results)), (True, 0))
        rows = self.caller.ok("KvService/Scan", collection=KEYS).rows
        self.assertTrue(rows and all(row.expires for row in rows))


class DeadRangeTest(Test):
    """[T-116] In each of two collections, one range has its only replica on a dead node."""

    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self, size=3, flags=["--placement=false"])
        self.caller = Caller(self.cluster.endpoints[0])
        self.addCleanup(self.caller.close)
        self.cluster.run("collection", "create", "shop")
        self.cluster.run("collection", "create", "log", "--type=log")

    def isolate(self, collection, place):
        """Leaves one range only on the last node."""
        routes = self.cluster.call("DirectoryService/ListRanges", collection=collection)[0].routes
        for store in (1, 2):
            self.cluster.run("range", "replicas", routes[place].range.range_id, "remove", store)

    def commit(self, key, keys=(), records=0):
        commit = dict(
            idempotency_key=key,
            operations=[dict(collection="shop", set=dict(key=one)) for one in keys],
            appends=[dict(STREAM, records=[dict(value=bytes(40_000))] * records)][:records])
        return commit, self.cluster.call(COMMIT, **commit)[0]

    def forget_keys(self):
        """Gives the only row the form of 0.5.0, which lists neither long keys nor those of logs."""
        (key, value), = self.cluster.rows(KEYS).items()
        head, answer = split_field(value)
        rest = head
        while rest and rest[0] >> 3 <= 5:
            rest = split_field(rest)[1]
        head = head[:len(head) - len(rest)]
        self.cluster.set(key, b"\x0a" + varint(len(head)) + head + answer, collection=KEYS)

    def test_a_repeat_needs_its_own_ranges_and_no_others(self):
        long_keys = [b"%s%03d" % (side, number) + bytes(1000)
                     for side in (b"a", b"z") for number in range(500)]
        old = self.commit("old", long_keys[:2], records=1)
        self.forget_keys()
        own = [self.commit("own key", [*long_keys, b"m"]), self.commit("own records", records=2)]
        other = [self.commit("other keys", long_keys), self.commit("other records", [b"a"], 2)]
        for key in (b"m", b"n"):
            self.cluster.call("ClusterService/SplitRange", collection="shop", split_key=key)
        for offset in (1, 3):
            self.cluster.call("ClusterService/SplitRange", collection="log",
                              split_key=b"s\0\1\0\0" + offset.to_bytes(8, "big"))
        self.expect_repeats([old, *own, *other])
        self.isolate("shop", 1)
        self.isolate("log", 1)
        self.cluster.stop(2)
        self.expect_repeats(other)
        for commit, _ in [old, *own]:
            answer = self.caller.call(COMMIT, 1, idempotency_key=commit["idempotency_key"])
            self.assertIn(answer.code, PASSING, commit["idempotency_key"])

    def expect_repeats(self, commits):
        for commit, first in commits:
            first.repeated = True
            self.assertEqual(self.cluster.call(COMMIT, **commit)[0], first)
            asked = self.cluster.call(COMMIT, idempotency_key=commit["idempotency_key"])[0]
            self.assertEqual((asked.repeated, asked.version), (True, first.version))


class UsersTest(Test):
    def test_each_user_has_keys_of_his_own_and_cannot_read_the_rows(self):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        for name in ("ann", "bob"):
            grants = [secure.grant(action, "*", b"a", b"p") for action in ("read", "write")]
            user = cluster.caller(token=cluster.add_user(name, *grants))
            write = dict(key=name.encode(), idempotency_key="1")
            self.assertEqual(user.ok("KvService/Set", **write), user.ok("KvService/Set", **write))
            for rpc, fields in [("KvService/Set", dict(write, key=b"z")),
                                ("KvService/Get", dict(collection=KEYS, key=b"b"))]:
                self.assertEqual(user.call(rpc, **fields).code, "PERMISSION_DENIED")


if __name__ == "__main__":
    network.main()
