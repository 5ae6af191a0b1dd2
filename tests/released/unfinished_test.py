#!/usr/bin/python3
"""Backups and restores guard their data in a cluster of 0.4.0 whose upgrade is not finished."""

import json
import os
import pathlib
import re
import shutil
import signal
import tempfile
import time
from contextlib import closing

from google.protobuf import json_format

from tests.harness import network, nodes
from tests.harness.callers import Caller, insist
from tests.harness.gateway import Gateway
from tests.harness.programs import RASPUTIND
from tests.harness.waiting import until
from tests.system.backup.harness import Test, await_mark

RECORDING = pathlib.Path("tests/released/56288b8/types").absolute()
ONLY = "--collection=accounts"


def take_copy(folder):
    shutil.copytree(folder, f"{folder}.old")


def put_back(folder):
    shutil.rmtree(folder)
    shutil.copytree(f"{folder}.old", folder)


def write_loss(caller, collection, folder):
    """Returns a report which says that all ranges of the collection are lost."""
    routes = insist([caller], "DirectoryService/ListRanges", 20, collection=collection)[0].routes
    lost = folder / "LOST.json"
    lost.write_text(json.dumps(dict(
        cluster_id=str(insist([caller], "ClusterService/GetStatus", 20)[0].cluster_id),
        ranges=[dict(range=json_format.MessageToDict(route.range), collection=collection,
                     version=str(1 << 62)) for route in routes])))
    return lost


class UnfinishedUpgradeTest(Test):
    def setUp(self):
        super().setUp()
        self.nodes = self.enterContext(nodes.Nodes(
            self.folder, 27600, flags=[*nodes.FLAGS, "--finish-upgrade-after-seconds=0"]))
        for node in range(3):
            nodes.unpack(RECORDING / f"node{node}.tar.xz", self.folder)
        self.restart()
        self.run_cli("collection", "create", "accounts")

    def restart(self, while_stopped=lambda folder: None):
        for node in range(3):
            self.nodes.kill(node)
        for node in range(3):
            while_stopped(self.nodes.storage(node))
        for node in range(3):
            self.nodes.start(node, flags=[f"--etcd-ports={27630 + node}"])
        for node in range(3):
            self.nodes.await_page(node, "readyz")

    def back_up_and_lose(self, *names):
        """Makes collections with the key `job`, and returns the command that fills them."""
        self.run_cli("plan", "pause")
        with closing(Caller(self.nodes.endpoint(2))) as last:
            store = insist([last], "ClusterService/GetStatus", 20)[0].store_id
            for name in names:
                self.run_cli("collection", "create", name)
                self.set("job", "1", name)
                (route,) = insist([last], "DirectoryService/ListRanges", 20,
                                  collection=name)[0].routes
                for other in {replica.store_id for replica in route.range.replicas} - {store}:
                    self.run_cli("range", "replicas", route.range.range_id, "remove", other)
        only = "--collection=" + ",".join(names)
        self.run_cli("backup", self.backup, only)
        for node in range(3):
            self.nodes.kill(node)
        reports = [str(self.folder / f"report{node}.json") for node in range(2)]
        for words in (lambda node: ["inspect", f"--report={reports[node]}"],
                      lambda node: ["lost-majority", f"--lost-stores={store}",
                                    "--reports=" + ",".join(reports),
                                    "--accept-loss-of-acknowledged-writes"]):
            for node in range(2):
                self.ends(self.spawn([RASPUTIND, "recover", *words(node),
                                      f"--storage-dir={self.nodes.storage(node)}"]))
        for node in range(2):
            self.nodes.start(node, flags=[f"--etcd-ports={27630 + node}"])
        for node in range(2):
            self.nodes.await_page(node, "readyz")
        return "restore", self.backup, only, "--lost", self.nodes.storage(0) / "LOST.json"

    def start(self, *words):
        return self.spawn(self.nodes.command_line("--output=json", "--timeout=60s", *words))

    def run_cli(self, *words, code=0, message=""):
        process = self.start(*words)
        self.ends(process, code, message)
        return json.loads(process.out.read_text() or "{}")

    def set(self, key, value, collection="accounts"):
        return int(self.run_cli("kv", "set", key, value, "--collection", collection)["version"])

    def get(self, key, collection):
        return self.nodes.check("kv", "get", key, "--collection", collection).stdout.strip()

    def test_a_fill_that_the_released_program_may_have_done_is_not_repeated(self):
        nodes.unpack(RECORDING / "backup.tar.xz", self.folder)
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)
        fill = ("restore", self.backup, "--lost", write_loss(caller, "fast", self.folder))
        keys = self.nodes.check("kv", "scan", "--keys-only", "--collection=fast").stdout.decode()
        for first in {key[0] for key in keys.splitlines()}:
            self.run_cli("kv", "del", "--prefix", first, "--yes", "--collection=fast")
        for flags in ([], ["--dry-run"]):
            self.run_cli(*fill, *flags, code=1, message="may have been filled before")
        self.run_cli(*fill, "--senders-stopped")
        listed = self.nodes.check("backups", "ls", "--output=json").stdout.decode()
        self.assertNotIn("restoring", listed)
        (note,) = re.findall('"(fast: restored [^"]*)"', listed)
        self.run_cli("backups", "forget", note, code=2, message="--yes")
        self.run_cli("backups", "forget", note, "--yes")

    def test_a_fill_of_keys_needs_no_flag_unless_there_may_have_been_one(self):
        names = ("untouched", "written", "emptied", "filled")
        fill = self.back_up_and_lose(*names)
        for name, value in zip(names[1:], "211"):
            self.set("job", value, name)
        self.run_cli("kv", "del", "job", "--collection=emptied")
        self.run_cli(*fill, "--dry-run", code=1, message="filled, because its lost ranges have")
        self.run_cli(*fill, code=1, message="into emptied, because its lost ranges cannot")
        self.assertEqual([self.get("job", name) for name in names[:2]], [b"1", b"2"])
        self.run_cli("kv", "get", "job", "--collection=emptied", code=1)

    def test_a_fill_of_series_cannot_spare_senders_yet(self):
        self.run_cli("collection", "create", "fresh", "--type=timeseries")
        self.run_cli("backup", self.backup, "--collection=fresh")
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)
        fill = ("restore", self.backup, "--lost", write_loss(caller, "fresh", self.folder))
        self.run_cli(*fill, code=1, message="finish the upgrade first")
        self.run_cli(*fill, "--senders-stopped")

    def test_a_fill_leaves_out_what_a_resumed_sender_has_counted_again(self):
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)
        host, port = self.nodes.endpoint(0).split(":")
        gateway = Gateway([(host, int(port))], None, 30)
        self.addCleanup(gateway.close)
        now = int(time.time())

        def call(name, **fields):
            return insist([caller], f"TimeseriesService/{name}", 20, **fields)[0]

        def export(collection, total, age):
            metrics = [dict(name=name, sum=dict(
                aggregationTemporality=2, isMonotonic=True, dataPoints=[dict(
                    startTimeUnixNano=str((now - ran) * 10**9), asDouble=total,
                    timeUnixNano=str((now - age) * 10**9))]))
                for name, ran in (("young", 50), ("old", 9999))]
            gateway.post(f"/v1/metrics?collection={collection}",
                         dict(resourceMetrics=[dict(scopeMetrics=[dict(metrics=metrics)])]))

        def sums(collection):
            cells = call("Scan", collection=collection).cells
            return [sum(cell.histogram.sum for cell in cells if cell.metric == name)
                    for name in ("young", "old")]

        for name in ("resumed", "interrupted", "upgraded"):
            self.run_cli("collection", "create", name, "--type=timeseries")
            for total, age in ((10, 45), (20, 30), (30, 15)):
                export(name, total, age)
        self.run_cli("backup", self.backup, "--collection=resumed,interrupted,upgraded")
        call("Record", collection="resumed", replace=True, cells=[
            dict(metric=cell.metric, time_ms=cell.time_ms, level=cell.level)
            for cell in call("Scan", collection="resumed").cells])
        export("resumed", 35, 0)
        self.assertEqual(sums("resumed"), [35, 0])
        fill = ("restore", self.backup, "--senders-stopped", "--lost")
        self.run_cli(*fill, write_loss(caller, "resumed", self.folder), code=1,
                     message="counted from zero")
        self.assertEqual(sums("resumed"), [35, 20])
        self.run_cli(*fill, write_loss(caller, "interrupted", self.folder))
        self.assertEqual(sums("interrupted"), [30, 20])
        self.run_cli("cluster", "upgrade", "--finish")
        self.run_cli("restore", self.backup, "--lost", write_loss(caller, "upgraded", self.folder),
                     code=1, message="resumed before the upgrade")

    def test_a_fill_that_cannot_be_noted_in_a_full_list_writes_nothing(self):
        fill = self.back_up_and_lose("fresh")
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)
        for number in range(1001):
            caller.call("BackupService/ReportBackup",
                        backup=dict(name=str(number), overdue_after_ms=86_400_000))
        done = self.nodes.cli(*fill)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(b"backups forget", done.stderr)
        self.run_cli("kv", "get", "job", "--collection=fresh", code=1)

    def test_a_follower_outlasts_restarts_and_the_upgrade_but_ends_on_older_disks(self):
        follow = ("backup", self.backup, ONLY, "--follow")
        stranger = self.enterContext(nodes.Nodes(tempfile.mkdtemp(dir=self.folder), count=1))
        stranger.start(0)  # It belongs to no cluster, so it proves nothing by running on.
        follower = self.spawn(self.nodes.command_line(
            "--output=json", "--timeout=60s", *follow,
            endpoints=f"{self.nodes.endpoints()},{stranger.endpoint(0)}"))
        await_mark(follower, self.set("a", "1"))
        follower.send_signal(signal.SIGSTOP)  # It would end if only the stranger answered.
        self.restart(take_copy)
        follower.send_signal(signal.SIGCONT)
        await_mark(follower, self.set("a", "2"))
        follower.send_signal(signal.SIGSTOP)
        self.restart(put_back)
        self.set("b", "3")
        follower.send_signal(signal.SIGCONT)
        self.ends(follower, 4, "older disks")
        other = self.start("backup", self.folder / "other", ONLY, "--follow")
        await_mark(other)
        until(lambda: self.nodes.cli("cluster", "upgrade", "--finish").returncode == 0)
        await_mark(other, self.set("c", "4"))
        self.run_cli(*follow, code=4, message="older disks")
        self.run_cli("restore", self.backup, "--into=copy")
        self.assertEqual(self.get("a", "copy"), b"2")
        self.nodes.check("kv", "get", "b", "--collection=copy", code=1)

    def test_plain_backups_notice_older_disks(self):
        self.run_cli("collection", "update", "accounts", "--history=1h")
        self.restart(take_copy)
        self.set("lost", "1")
        series = ("backup", self.folder / "series", ONLY, "--keep=1")
        self.run_cli(*series)
        self.run_cli(*series)
        self.assertEqual(len(list((self.folder / "series").glob("backup-*"))), 1)
        self.run_cli("backup", self.backup, ONLY)
        self.nodes.check("kv", "import", ONLY, data="".join(
            json.dumps(dict(key=str(i), value="x" * 20_000)) + "\n" for i in range(600)).encode())
        slow = self.start("backup", self.folder / "slow", ONLY, "--bytes-per-second=2MiB")
        until(lambda: any((self.folder / "slow").glob("*base*")))
        self.restart(put_back)
        self.ends(slow, 4, "older disks")
        self.run_cli(*series, message="put back")
        self.assertEqual(len(list((self.folder / "series").glob("backup-*"))), 2)
        paused = self.set("b", "2")
        follower = self.start("backup", self.backup, ONLY, "--follow")
        await_mark(follower, paused)
        self.assertEqual(self.restored("lost", "b", at=paused), [b"", b"2"])

    def restored(self, *keys, at=None):
        name = f"copy-{os.urandom(4).hex()}"
        self.run_cli("restore", self.backup, "--into", name, *(["--at", at] if at else []))
        return [self.nodes.cli("kv", "get", key, "--collection", name).stdout.strip()
                for key in keys]

    def test_changes_that_no_lease_covers_are_read_again_after_a_restart(self):
        follower = self.start("backup", self.backup, ONLY, "--follow", "--mark-interval=1m")
        first = await_mark(follower)
        until(lambda: int(self.run_cli("verify-backup", self.backup)["last_mark"]) > first)
        for node in range(3):
            self.nodes.process(node).send_signal(signal.SIGSTOP)
        for node in range(3):
            take_copy(self.nodes.storage(node))
        for node in range(3):
            self.nodes.process(node).send_signal(signal.SIGCONT)
        self.nodes.check("kv", "import", ONLY, data="".join(
            json.dumps(dict(key=f"lost{i}", value=os.urandom(50_000).hex())) + "\n"
            for i in range(60)).encode())
        files = set(self.backup.glob("[0-9]*"))
        until(lambda: set(self.backup.glob("[0-9]*")) - files)
        self.restart(put_back)
        self.set("b", "2")
        follower.terminate()
        self.ends(follower)
        self.assertEqual(self.restored("lost0", "b"), [b"", b"2"])

    def log_in(self, *rights):
        """Returns the flags of a user with these rights."""
        self.nodes.use_tls()
        self.restart()
        self.run_cli("role", "create", "reader", *(f"--allow={right}" for right in rights))
        self.run_cli("user", "create", "saver", "--role=reader")
        token = self.folder / "token"
        self.run_cli("token", "create", "saver", "--out", token, "--wait")
        return f"--token-file={token}", f"--certs-dir={self.nodes.certs}/public"

    def test_a_user_without_leases_copies_all_again_after_a_restart_of_all_nodes(self):
        user = self.log_in("read:accounts")
        self.run_cli("collection", "update", "accounts", "--history=1h")
        self.restart(take_copy)
        follower = self.start("backup", self.backup, ONLY, "--follow", *user)
        await_mark(follower)
        before = self.set("lost", "1")
        await_mark(follower, before)
        self.assertNotIn("all rows again", follower.err.read_text())
        self.restart(put_back)
        after = self.set("b", "2")
        await_mark(follower, after)
        self.assertEqual(self.restored("lost", "b", at=before), [b"1", b""])
        self.assertEqual(self.restored("lost", "b", at=after), [b"", b"2"])
        self.run_cli("verify-backup", self.backup)

    def test_a_user_without_leases_repeats_a_copy_that_a_restart_has_interrupted(self):
        user = self.log_in("read:accounts")
        self.run_cli("collection", "update", "accounts", "--history=1h")

        def fill(value):
            self.nodes.check("kv", "import", ONLY, data="".join(
                json.dumps(dict(key=f"{i:03}", value=value * 20_000)) + "\n"
                for i in range(600)).encode())

        fill("a")
        self.restart(take_copy)
        fill("b")
        slow = self.start("backup", self.backup, ONLY, "--bytes-per-second=2MiB", *user)
        until(lambda: any(self.backup.glob("*base*")))
        self.restart(put_back)
        self.ends(slow, 0, "does not count")
        self.assertEqual({value[:1] for value in self.restored("000", "599")}, {b"a"})

    def test_a_collection_that_joins_late_has_changes_from_before_the_base(self):
        user = self.log_in("read:accounts", "inspect")
        await_mark(self.start("backup", self.folder / "other", "--follow"))
        self.run_cli("collection", "create", "late")
        for key, value in (("gone", "1"), ("kept", "old"), ("kept", "new")):
            self.set(key, value, "late")
        self.run_cli("kv", "del", "gone", "--collection=late")
        follower = self.start("backup", self.backup, "--follow", *user)
        await_mark(follower)
        self.run_cli("role", "update", "reader", "--allow=read:late")
        restore = ("restore", self.backup, "--collection=late")
        until(lambda: self.nodes.cli(*restore, "--into=before").returncode == 0)
        until(lambda: self.nodes.cli("cluster", "upgrade", "--finish").returncode == 0)
        self.run_cli(*restore, "--into=after")
        for name in ("before", "after"):
            self.assertEqual(self.get("kept", name), b"new")
            self.nodes.check("kv", "get", "gone", "--collection", name, code=1)

    def test_a_restore_overwrites_no_write_of_a_client(self):
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)

        def call(rpc, **fields):
            return insist([caller], rpc, 20, **fields)[0]

        self.run_cli("collection", "create", "files", "--type=object")
        for name in (b"changed", b"deleted", b"last"):
            call("KvService/Set", collection="accounts", key=name, value=b"first")
            call("ObjectService/Put", collection="files", name=name, data=b"first")
        follower = self.start("backup", self.backup, "--collection=accounts,files", "--follow")
        await_mark(follower)
        for _ in range(200):  # These keep the restore busy.
            call("KvService/Batch", collection="accounts",
                 operations=[dict(set=dict(key=os.urandom(8))) for _ in range(200)])
            call("ObjectService/Put", collection="files", name=os.urandom(8), data=b"x" * 100_000)
        call("KvService/Delete", collection="accounts", key=b"deleted")
        call("ObjectService/Delete", collection="files", name=b"deleted")
        for name in (b"changed", b"last"):
            call("KvService/Set", collection="accounts", key=name, value=b"saved")
            call("ObjectService/Put", collection="files", name=name, data=b"saved")
        follower.terminate()
        self.ends(follower)

        def put(rpc, collection, **fields):
            restore = self.start("restore", self.backup, "--collection", collection,
                                 f"--into={collection}-copy")
            scan, rows = ("ObjectService/List", "objects") if "name" in fields else (
                "KvService/Scan", "rows")
            until(lambda: any(getattr(page, rows) for page in caller.call(
                scan, collection=f"{collection}-copy", limit=1).responses))
            restore.send_signal(signal.SIGSTOP)
            call(rpc, collection=f"{collection}-copy", **fields)
            restore.send_signal(signal.SIGCONT)
            return restore.wait(), restore.err.read_text()

        for code, said in (put("KvService/Set", "accounts", key=b"last", value=b"live"),
                           put("ObjectService/Put", "files", name=b"last", data=b"live")):
            self.assertEqual((code, "their writes stay" in said), (1, True), said)
        for name, value in ((b"changed", b"saved"), (b"deleted", b""), (b"last", b"live")):
            self.assertEqual(call("KvService/Get", collection="accounts-copy", key=name).value,
                             value)
            self.assertEqual(call("ObjectService/Get", collection="files-copy", name=name).data,
                             value)

    def test_time_series_and_trimmed_logs_wait_for_the_word_that_their_senders_are_stopped(self):
        caller = Caller(self.nodes.endpoint(0))
        self.addCleanup(caller.close)
        self.run_cli("collection", "create", "sensors", "--type=timeseries")
        self.run_cli("collection", "create", "trimmed", "--type=log")
        insist([caller], "LogService/Trim", 20, collection="trimmed", stream=b"s", before=5,
               beyond_end=True)
        self.run_cli("backup", self.backup, "--collection=sensors,trimmed")
        for name in ("sensors", "trimmed"):
            restore = ("restore", self.backup, "--collection", name)
            self.run_cli("collection", "drop", name, "--yes")
            self.run_cli(*restore, f"--into={name}-copy")
            self.run_cli(*restore, "--dry-run", message="--senders-stopped")
            self.run_cli(*restore, code=4, message="--senders-stopped")
            self.run_cli(*restore, "--senders-stopped")


class WithoutListOfBackupsTest(Test):
    def test_a_fill_of_keys_waits_for_the_word_that_clients_are_stopped(self):
        cluster = self.enterContext(nodes.Nodes(
            self.folder, 27200, flags=[*nodes.FLAGS, "--finish-upgrade-after-seconds=0"]))
        for node in range(3):
            nodes.unpack(RECORDING.parents[1] / f"8a8308a/types/node{node}.tar.xz", self.folder)
            cluster.start(node)
        for node in range(3):
            cluster.await_page(node, "readyz")
        caller = Caller(cluster.endpoint(0))
        self.addCleanup(caller.close)

        def call(rpc, **fields):
            return insist([caller], rpc, 20, **fields)[0]

        cluster.check("collection", "create", "jobs")
        job = dict(collection="jobs", key=b"job")
        call("KvService/Set", **job)
        cluster.check("backup", self.backup, "--collection=jobs")
        call("KvService/Delete", **job)
        fill = ("restore", self.backup, "--lost", write_loss(caller, "jobs", self.folder))
        self.assertIn(b"give --senders-stopped", cluster.check(*fill, code=1).stderr)
        self.assertFalse(call("KvService/Get", **job).found)
        cluster.check(*fill, "--senders-stopped")
        self.assertTrue(call("KvService/Get", **job).found)


if __name__ == "__main__":
    network.main()
