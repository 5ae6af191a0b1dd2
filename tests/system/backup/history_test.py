#!/usr/bin/python3
"""Marks, versions, offsets and backups meet recoveries, other clusters and wrong clocks."""

import os
import re
import shutil
import struct
import time

from tests.harness import network
from tests.harness.callers import Caller
from tests.harness.programs import RASPUTIN, RASPUTIND
from tests.harness.waiting import until
from tests.system.backup.harness import Cluster, Test, await_mark
from tests.system.security import cluster as secure

PLACE = dict(collection="events", stream=b"s")


def move(cluster, **balances):
    sets = [dict(set=dict(key=key.encode(), value=b"%d" % value))
            for key, value in balances.items()]
    return cluster.call("TxnService/Commit", operations=sets)[0].version


def append(cluster, *values):
    cluster.call("LogService/Append", records=[dict(value=value) for value in values], **PLACE)


class HistoryTest(Test):
    def follow(self, cluster):
        follower = cluster.start("backup", self.backup, "--follow", "--mark-interval=50ms",
                                 "--timeout=60s")
        await_mark(follower)
        return follower

    def refused(self, cluster, cause, rpc, **fields):
        caller = Caller(cluster.endpoints[0])
        self.addCleanup(caller.close)
        answers = []
        until(lambda: answers.append(caller.call(rpc, **fields))
              or answers[-1].code != "UNAVAILABLE")
        self.assertEqual(answers[-1].code, "OUT_OF_RANGE", answers[-1])
        self.assertIn(cause, answers[-1].message)

    def replace(self, old, new):
        """Gives the address of one single node to another."""
        old.stop(0)
        new.restart(0, "--cli-port=" + old.endpoints[0].split(":")[1])

    def test_a_follower_writes_nothing_of_the_cluster_that_takes_the_address(self):
        old, new = Cluster(self), Cluster(self)
        for name in ("users", "orders"):
            old.run("collection", "create", name)
            old.set(name.encode(), collection=name)
        follower = self.follow(old)
        await_mark(follower, old.set(b"k"))
        new.run("restore", self.backup)
        old.set(b"last")
        self.replace(old, new)
        self.ends(follower, 4, "another cluster")
        empty = Cluster(self)
        empty.run("restore", self.backup)
        for name in ("users", "orders"):
            self.assertEqual(list(empty.rows(name)), [name.encode()])

    def test_a_follower_ends_on_an_older_disk_although_other_backups_run_there(self):
        cluster = Cluster(self)
        follower = self.follow(cluster)
        await_mark(follower, move(cluster, a=100, b=100, c=100))
        cluster.stop(0)
        shutil.copytree(cluster.nodes.storage(0), self.folder / "snapshot")
        cluster.restart(0)
        await_mark(follower, move(cluster, a=50, b=150))
        nightly = ("backup", self.folder / "nightly", "--keep=1")
        cluster.run(*nightly)
        cluster.stop(0)
        shutil.rmtree(cluster.nodes.storage(0))
        os.rename(self.folder / "snapshot", cluster.nodes.storage(0))
        cluster.restart(0)
        move(cluster, a=90, c=110)
        self.ends(follower, 4, "older disks")
        cluster.fails(0, "last copy of writes", *nightly)
        self.assertEqual(len(os.listdir(self.folder / "nightly")), 2)
        cluster.fails(4, "older disks", "backup", self.backup, "--window=1s", "--shorten-window")
        cluster.run("restore", self.backup, "--into=copy")
        self.assertEqual(cluster.rows("copy"), {b"a": b"50", b"b": b"150", b"c": b"100"})

    def test_a_refused_start_keeps_the_files_behind_a_missing_one(self):
        cluster = Cluster(self)
        cluster.set(b"first")
        cluster.stop(0)
        shutil.copytree(cluster.nodes.storage(0), self.folder / "snapshot")
        cluster.restart(0)
        follow = ("backup", self.backup, "--window=1h")
        follower = cluster.start(*follow)
        await_mark(follower)
        for key in b"abcd":  # Such a value gets a file of its own.
            await_mark(follower, cluster.set(bytes([key]), os.urandom(200_000)))
        follower.kill()
        follower.wait()
        sorted(self.backup.glob("*-commit-*"))[-3].unlink()
        files = set(os.listdir(self.backup))
        cluster.stop(0)
        shutil.rmtree(cluster.nodes.storage(0))
        os.rename(self.folder / "snapshot", cluster.nodes.storage(0))
        cluster.restart(0)
        cluster.fails(4, "older disks", *follow)
        self.assertEqual(files - set(os.listdir(self.backup)), set())

    def test_a_new_cluster_disowns_bare_positions(self):
        version = Cluster(self).set(b"k")
        self.refused(Cluster(self), "cluster was created or restored later",
                     "ChangeService/Subscribe", after=version)
        (woken,) = Cluster(self).call("ChangeService/Watch", key=b"k", after=version)
        self.assertTrue(woken.changed)

    def test_an_older_cluster_disowns_named_positions(self):
        older, first = Cluster(self), Cluster(self)
        for cluster in (older, first):
            cluster.run("collection", "update", "default", "--history=1h")
            cluster.run("collection", "create", "events", "--type=log")
            append(cluster, b"one")
        subscriber = first.start("subscribe", "--timeout=10m")
        until(subscriber.out.read_text)
        (begun,) = first.call("ChangeService/Subscribe")
        read = first.call("LogService/Read", **PLACE)[-1]
        self.refused(older, "another cluster", "LogService/Read", from_offset=read.next_offset,
                     history=read.history, **PLACE)
        (woken,) = older.call("ChangeService/Watch", key=b"k", after=begun.complete_to,
                              history=begun.history)
        self.assertTrue(woken.changed and woken.history not in ("", begun.history))
        header = [("rasputin-cluster", begun.history.split("/")[0])]
        first.call("KvService/Get", key=b"k", headers=header)
        older.get(b"k")  # The next get could be answered without the front end.
        self.refused(older, "another cluster", "KvService/Get", key=b"k", headers=header)
        self.replace(first, older)
        self.ends(subscriber, 4, "another cluster")

    def test_a_collection_disowns_the_offsets_of_its_predecessor(self):
        cluster = Cluster(self)
        cluster.run("collection", "create", "events", "--type=log")
        read = cluster.call("LogService/Read", **PLACE)[-1]
        cluster.run("collection", "drop", "events", "--yes")
        cluster.run("collection", "create", "events", "--type=log")
        self.refused(cluster, "earlier collection", "LogService/Read", history=read.history,
                     **PLACE)

    def test_a_name_that_has_passed_to_another_type_is_no_mistake(self):
        cluster = Cluster(self, 3)
        callers = [Caller(endpoint) for endpoint in cluster.endpoints]
        cluster.run("collection", "create", "events", "--type=log")
        for caller in callers:
            self.addCleanup(caller.close)
            caller.ok("LogService/Describe", **PLACE)
        callers[0].ok("CollectionService/DropCollection", name="events")
        callers[0].ok("CollectionService/CreateCollection", name="events", type=1)
        write = dict(collection="events", set=dict(key=b"k"))
        for answer in (callers[1].call("KvService/Set", collection="events", key=b"k"),
                       callers[2].call("TxnService/Commit", operations=[write])):
            self.assertNotIn("type", answer.message)

    def test_a_recovery_disowns_all_older_positions(self):
        cluster = Cluster(self, 3)
        cluster.run("collection", "create", "events", "--type=log")
        cluster.run("range", "split", "b")
        append(cluster, b"kept")
        follower = self.follow(cluster)
        await_mark(follower, move(cluster, a=100, b=100, c=100))
        cluster.stop(0)
        append(cluster, b"lost")
        read = cluster.call("LogService/Read", **PLACE)[-1]
        lost = move(cluster, a=50, b=150)
        mark = await_mark(follower, lost)
        for node in (1, 2):
            cluster.stop(node)
        inspected = self.spawn([RASPUTIND, "recover", "inspect", cluster.storage(0)])
        self.ends(inspected)
        survivor = re.search(r"store (\d) of cluster", inspected.out.read_text())[1]
        self.ends(self.spawn([RASPUTIND, "recover", "lost-majority", cluster.storage(0),
                              "--lost-stores=" + ",".join("123".replace(survivor, "")),
                              "--accept-loss-of-acknowledged-writes"]))
        cluster.restart(0)
        move(cluster, a=90, c=110)
        append(cluster, b"new", b"newer")

        cause = "recovered from a lost majority"
        self.ends(follower, 4, cause)
        self.assertIn("cannot be continued", follower.err.read_text())
        cluster.run("range", "split", "bb")
        cluster.restart(0)
        self.refused(cluster, cause, "ChangeService/Subscribe", after=mark)
        self.refused(cluster, cause, "ChangeService/Subscribe", start=b"c", after=mark)
        self.refused(cluster, cause, "TxnService/Snapshot", intervals=[{}], at=mark)
        self.refused(cluster, cause, "KvService/Get", key=b"b", at=mark)
        self.refused(cluster, cause, "LogService/Read", from_offset=read.next_offset,
                     history=read.history, **PLACE)
        self.assertTrue(cluster.call("ChangeService/Watch", key=b"b", after=lost)[0].changed)
        now = cluster.get(b"b").read_version
        self.ends(cluster.start("watch", "b", "--after", now, "--timeout=2s"), 1)

        # The backup holds the writes that the recovery has given up.
        empty = Cluster(self)
        empty.run("restore", self.backup)
        self.assertEqual(empty.rows(), {b"a": b"50", b"b": b"150", b"c": b"100"})

    def test_backups_from_the_future_push_out_no_real_one(self):
        cluster = Cluster(self)
        faults = self.folder / "faults"
        faults.write_bytes(struct.pack("3q", 7200, 0, 0))
        shim = os.path.abspath("tests/system/problems/fault_shim.so")
        cluster.restart(0, before=["env", f"LD_PRELOAD={shim}", f"RASPUTIN_TEST_FAULTS={faults}"])
        ahead = cluster.set(b"k")
        nightly = ("backup", self.backup, "--keep=2")
        cluster.run(*nightly)
        today = time.strftime("%Y-%m-%d", time.gmtime())
        cluster.restart(0, "--rewind-versions", f"--confirm-date={today}")
        until(lambda: cluster.set(b"k") < ahead)
        for _ in range(3):
            cluster.fails(0, "is dated in the future", *nightly)
        self.assertEqual(len(list(self.backup.iterdir())), 3)

    def test_a_clock_that_is_behind_is_not_the_callers_mistake(self):
        cluster = Cluster(self)
        version = cluster.set(b"k")
        faults = self.folder / "faults"
        faults.write_bytes(struct.pack("3q", -7200, 0, 0))
        shim = os.path.abspath("tests/system/problems/fault_shim.so")
        cluster.restart(0, before=["env", f"LD_PRELOAD={shim}", f"RASPUTIN_TEST_FAULTS={faults}"])
        cluster.get(b"k")
        caller = Caller(cluster.endpoints[0])
        self.addCleanup(caller.close)
        for rpc, fields in (("ChangeService/Subscribe", dict(after=version)),
                            ("ChangeService/Watch", dict(key=b"k", after=version - 1)),
                            ("TxnService/Snapshot", dict(intervals=[{}], at=version)),
                            ("KvService/Get", dict(key=b"k", at=version)),
                            ("KvService/Get", dict(key=b"k", at_least_version=version))):
            with self.subTest(rpc):
                answer = caller.call(rpc, 20, **fields)
                self.assertEqual(answer.code, "UNAVAILABLE", answer)
                self.assertIn("clock", answer.message)

    def test_a_backup_knows_its_cluster_without_the_right_to_inspect(self):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        cluster.add_user("saver", secure.grant("read", "default"))
        self.ends(self.spawn([RASPUTIN, "--endpoints", cluster.endpoints(), "--certs-dir",
                              cluster.user_folder("saver"), "backup", self.backup]))
        cluster_id = cluster.caller().ok("ClusterService/GetStatus").cluster_id
        self.assertIn(f"\ncluster {cluster_id}\n", (self.backup / "MANIFEST").read_text())


if __name__ == "__main__":
    network.main()
