#!/usr/bin/python3
"""Damages the bulk files of real nodes, which must repair them without an operator [C-6]."""

import os
import random

from tests.harness import network
from tests.harness.callers import read_stream, request_of
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.collections import cluster

VALUES = 12
VALUE_BYTES = 100_000
SECOND = 1000 << 16  # Versions grow by this much.


def flip(path, offset):
    with path.open("r+b") as file:
        (byte,) = os.pread(file.fileno(), 1, offset)
        os.pwrite(file.fileno(), bytes([byte ^ 1 << offset % 8]), offset)
        os.fsync(file.fileno())


class DamageCase(cluster.ClusterCase):
    """Each test begins with fresh values, which all members have in their bulk files."""

    def setUp(self):
        self.random = random.Random(self.id())
        self.values = {b"%d" % key: self.random.randbytes(VALUE_BYTES) for key in range(VALUES)}
        for key, value in self.values.items():
            self.set(key, value)
        for value in self.values.values():
            self.await_copies(value)

    def set(self, key, value):
        self.cluster.call("KvService/Set", key=key, value=value,
                          request_id=self.cluster.request_id())

    def find(self, node, part):
        """Returns the file and the offset of the newest intact copy, or None."""
        paths = self.cluster.storage(node).glob("**/bulk/*/*")
        for path in sorted(paths, key=lambda path: -int(path.name)):
            try:
                if (offset := path.read_bytes().rfind(part)) >= 0:
                    return path, offset
            except FileNotFoundError:  # The sweeper has just removed it.
                pass
        return None

    def await_copies(self, value):
        until(lambda: all(self.find(node, value) for node in range(3)), "three intact copies")

    def damage(self, node, part):
        path, offset = self.find(node, part)
        flip(path, offset + self.random.randrange(len(part)))

    def events(self, kind, nodes=range(3)):
        name = f'rasputin_protocol_events_total{{type="value-{kind}"}}'
        return sum(int(self.cluster.metric(node, name)) for node in nodes)

    def read_all(self):
        for key, value in self.values.items():
            self.assertTrue(self.cluster.call("KvService/Get", key=key)[0].value == value, key)


class RequestsTest(DamageCase):
    FLAGS = ("--lease-duration-ms=1000", "--scrub-bytes-per-second=0")

    def test_readers_see_nothing_of_damage_at_two_members_of_three(self):
        before = self.events("repaired")
        for number, value in enumerate(self.values.values()):
            for node in {0, 1, 2} - {number % 3}:
                self.damage(node, value)
        self.read_all()
        # The leader had a third of the values intact. Its questions show the others their damage.
        until(lambda: self.events("repaired") >= before + VALUES, "the repairs")
        print(f"reads: {2 * VALUES} bits flipped, {VALUES} values read intact, "
              f"{self.events('repaired') - before} copies repaired on the way")

    def test_an_object_is_read_whole_while_each_member_has_a_damaged_piece(self):
        # The last 16 MiB would be read from the queue of appends, and not from the files.
        content = self.random.randbytes(20 << 20)
        self.cluster.rasputin("collection", "create", "files", "--type", "object")
        self.cluster.rasputin("object", "put", "a", "-", "--collection", "files", stdin=content)
        for node in range(3):
            part = content[node << 20:][1000:2000]
            self.await_copies(part)
            self.damage(node, part)
        before = self.events("repaired")
        self.assertTrue(content == self.cluster.rasputin("object", "get", "a", "-",
                                                         "--collection", "files"))
        until(lambda: self.events("repaired") > before, "a repair")
        print("object: 3 bits flipped, 20 MiB read intact")

    def test_deletions_meet_damage_at_leader_and_followers(self):
        for node in range(3):
            key = b"%d" % node
            self.damage(node, self.values.pop(key))
            self.cluster.call("KvService/Delete", key=key, request_id=self.cluster.request_id())
            self.values[key] = self.random.randbytes(VALUE_BYTES)
            self.set(key, self.values[key])
            self.await_copies(self.values[key])
        self.read_all()
        print("commands: 3 bits flipped, 3 members went on applying")

    def test_only_a_value_that_nobody_has_is_lost(self):
        for node in range(3):
            self.damage(node, self.values[b"0"])
        for rpc in ("KvService/Get", "KvService/Delete"):
            until(lambda: self.cluster.callers[0].call(rpc, key=b"0").code == "DATA_LOSS", rpc)
        self.set(b"0", self.values[b"0"])
        self.read_all()
        print("all copies damaged: DATA_LOSS for 1 value, which a set replaced")


class ExpiriesTest(DamageCase):
    """[T-123] Logging an expiry reads the value. Here all of its copies are damaged."""

    FLAGS = RequestsTest.FLAGS

    def expect_expiries_beside_damage(self, name, is_known):
        def set_key(key, **fields):
            return self.cluster.call("KvService/Set", collection=name, key=key, **fields)[0].version

        self.cluster.rasputin("collection", "create", name, "--history=1h")
        lost_before = self.events("lost")
        for seconds in (3, 12, 48):  # A slow machine tries again with a later expiry.
            key, value = b"damaged%d" % seconds, self.random.randbytes(VALUE_BYTES)
            end = set_key(key, value=value, expires_after_ms=seconds * 1000) + seconds * SECOND
            self.await_copies(value)
            for node in range(3):
                self.damage(node, value)
            if is_known:
                until(lambda: self.cluster.callers[0].get(key, name).code in ("DATA_LOSS", "OK"))
            start = set_key(b"later", expires_after_ms=seconds * 1000)
            if start < end:
                break
        self.assertLess(start, end, "the value expired before it was damaged")
        if is_known:
            self.assertGreater(self.events("lost"), lost_before)
        rpc = "ChangeService/Subscribe"
        stream = self.cluster.callers[0].start(
            rpc, request_of(rpc, collection=name, after=start), PATIENCE_SECONDS)
        self.addCleanup(stream.cancel)
        feed = read_stream(stream, lambda response: any(
            one.key == b"later" and one.expired for one in response.changes))
        self.assertEqual(feed.code, "OK", feed.message)
        set_key(b"afterwards")

    def test_damage_that_nobody_has_met_does_not_stop_the_range(self):
        self.expect_expiries_beside_damage("unmet", is_known=False)

    def test_a_lost_value_does_not_stop_later_expiries(self):
        self.expect_expiries_beside_damage("lost", is_known=True)


class ScrubberTest(DamageCase):
    FLAGS = ("--lease-duration-ms=1000",)

    def test_it_finds_flipped_bits_and_short_or_missing_files(self):
        first, second, *_ = self.values.values()
        last = self.values[b"%d" % (VALUES - 1)]
        for node in range(3):
            self.assertEqual(self.cluster.stop(node), 0)
        self.damage(0, first)
        path, offset = self.find(0, second)
        flip(path, 3)  # This lies in the header of the file, and the next in that of a value.
        flip(path, offset - offset % 4096 + 5)
        self.find(1, first)[0].unlink()
        os.truncate(*self.find(2, last))
        self.cluster.restart(range(3))
        for value in self.values.values():
            self.await_copies(value)
        repaired = [until(lambda: self.events("repaired", [node]), "a repair") for node in range(3)]
        self.read_all()
        self.assertEqual(self.events("lost"), 0)
        self.assertEqual([self.cluster.ended(node) for node in range(3)], [None] * 3)
        print(f"scrubber: repaired {repaired[0]} after 3 flipped bits (2 in headers), "
              f"{repaired[1]} of a missing file, {repaired[2]} of a short file; 0 lost")


if __name__ == "__main__":
    network.main()
