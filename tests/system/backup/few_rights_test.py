#!/usr/bin/python3
"""Backups by a user who has only the rights that they need."""

import json
import shutil
import signal

from tests.harness import network
from tests.harness.callers import insist
from tests.harness.waiting import until
from tests.system.backup.harness import Test, await_mark
from tests.system.security import cluster as secure

ONLY = "--collection=accounts"


def take_copy(folder):
    shutil.copytree(folder, f"{folder}.old")


def put_back(folder):
    shutil.rmtree(folder)
    shutil.copytree(f"{folder}.old", folder)


class FewRightsTest(Test):
    def begin(self, size, *grants):
        """The user `saver` may read the collection `accounts`, and has these grants too."""
        self.cluster = secure.Cluster(size)
        self.addCleanup(self.cluster.close)
        self.cluster.found()
        self.root = self.cluster.caller()
        self.cluster.rasputin("collection", "create", "accounts")
        self.cluster.add_user("saver", secure.grant("read", "accounts"), *grants)
        self.saver = self.cluster.user_folder("saver")

    def start(self, *words):
        return self.spawn(self.cluster.command_line(
            "--certs-dir", self.saver, "--output=json", "--timeout=60s", *words))

    def restart_all(self, while_stopped=lambda folder: None):
        for node in self.cluster.seeds:
            self.cluster.kill(node)
        for node in self.cluster.seeds:
            while_stopped(self.cluster.storage(node))
        for node in self.cluster.seeds:
            self.cluster.launch(node)
        for node in self.cluster.seeds:
            self.cluster.await_page(node, "readyz")

    def call(self, rpc, collection="accounts", **fields):
        return insist([self.root], rpc, 20, collection=collection, **fields)[0]

    def set(self, key, value=b"v", collection="accounts"):
        return self.call("KvService/Set", collection, key=key, value=value).version

    def restored(self, collection, *flags):
        self.cluster.rasputin("restore", self.backup, "--collection", collection, "--into=copy",
                              "--timeout=60s", *flags)
        rows = {row.key: row.value for row in self.call("KvService/Scan", "copy").rows}
        self.cluster.rasputin("collection", "drop", "copy", "--yes")
        return rows

    def test_a_follower_copies_no_row_again_after_restarts_of_all_nodes(self):
        self.begin(3)
        self.set(b"first")
        follower = self.start("backup", self.backup, ONLY, "--follow")
        await_mark(follower)
        self.restart_all()
        await_mark(follower, self.set(b"second"))

        # Beside a node that hangs at its start, the others answer calls long before they are ready.
        for node in self.cluster.seeds:
            self.cluster.kill(node)
        self.cluster.launch(2)
        self.cluster.process(2).send_signal(signal.SIGSTOP)
        for node in (0, 1):
            self.cluster.launch(node)
        await_mark(follower, self.set(b"third"))
        self.assertEqual([self.cluster.http(node, "readyz")[0] for node in (0, 1)], [503, 503])
        self.cluster.process(2).send_signal(signal.SIGCONT)

        follower.terminate()
        self.ends(follower)
        self.assertNotRegex(follower.err.read_text(), "copies|copied|is saved from")
        described = json.loads(self.cluster.rasputin("verify-backup", self.backup, "--output=json"))
        self.assertEqual([(int(one["rows"]), int(one["changes"]), one["interrupted"])
                          for one in described["collections"]], [(1, 2, False)])
        self.assertEqual(list(self.restored("accounts")), [b"first", b"second", b"third"])

    def test_a_follower_ends_on_older_disks_and_keeps_the_lost_write(self):
        self.begin(1)
        follower = self.start("backup", self.backup, ONLY, "--follow")
        await_mark(follower)
        self.restart_all(take_copy)
        await_mark(follower, self.set(b"lost"))
        self.restart_all(put_back)
        self.set(b"later")
        self.ends(follower, 4, "older disks")
        self.assertEqual(self.restored("accounts"), {b"lost": b"v"})

    def test_a_first_copy_fails_if_the_disks_go_back_meanwhile(self):
        self.begin(1)
        self.cluster.rasputin("collection", "update", "accounts", "--history=1h")
        self.cluster.check("kv", "import", ONLY, "--certs-dir", self.cluster.root, data="".join(
            json.dumps(dict(key=str(i), value="x" * 20_000)) + "\n" for i in range(600)).encode())
        self.restart_all(take_copy)
        slow = self.start("backup", self.backup, ONLY, "--bytes-per-second=2MiB")
        until(lambda: any(self.backup.glob("*base*")))
        self.restart_all(put_back)
        self.ends(slow, 4, "older disks")
        self.assertFalse((self.backup / "MANIFEST").exists())

    def test_a_collection_that_joins_late_has_changes_from_before_the_base(self):
        self.begin(1)
        await_mark(self.spawn(self.cluster.command_line(
            "--certs-dir", self.cluster.root, "--output=json", "backup", self.folder / "other",
            "--follow")))
        self.cluster.rasputin("collection", "create", "late")
        for key, value in ((b"gone", b"1"), (b"kept", b"old"), (b"kept", b"new")):
            self.set(key, value, "late")
        self.call("KvService/Delete", "late", key=b"gone")
        follower = self.start("backup", self.backup, "--follow")
        await_mark(follower)
        self.cluster.rasputin("role", "update", "saver", "--allow=read:late", "--wait")
        await_mark(follower, self.set(b"k"))
        self.assertEqual(self.restored("late"), {b"kept": b"new"})


if __name__ == "__main__":
    network.main()
