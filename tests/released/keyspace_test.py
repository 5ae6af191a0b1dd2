#!/usr/bin/python3
"""Opens the recorded directories and backups that hold a keyspace of etcd."""

import json
import os
import pathlib
import tempfile
import unittest

from tests.harness import network, nodes
import keyspace

RECORDINGS = sorted(pathlib.Path("tests/released").absolute().glob("*/keyspace"))


class KeyspaceTest(unittest.TestCase):
    def unpack(self, archive):
        """Returns a node that has not started, and the content that was recorded."""
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        nodes.unpack(archive, folder)
        return (keyspace.single_node(folder),
                json.loads(archive.with_name("content.json").read_text()))

    def test_the_directory_has_its_history_leases_and_compaction_and_goes_on(self):
        self.assertTrue(RECORDINGS)
        for recording in RECORDINGS:
            node, content = self.unpack(recording / "node0.tar.xz")
            with self.subTest(recording.parent.name), node:
                node.start(0)
                keyspace.await_service()
                self.assertEqual(keyspace.describe(), content)
                for lease, _, _ in content["leases"]:
                    keyspace.call("lease/revoke", ID=lease)
                last = len(content["revisions"]) + sum(bool(one[2]) for one in content["leases"])
                self.assertEqual(keyspace.revision(), last)
                keyspace.call("kv/compaction", revision=last, physical=True)
                self.assertEqual(keyspace.keys(),
                                 [key for key in content["revisions"][-1] if "lease" not in key])

    def test_the_backup_gives_all_keys_their_revisions(self):
        for recording in RECORDINGS:
            node, content = self.unpack(recording / "backup.tar.xz")
            with self.subTest(recording.parent.name), node:
                node.start(0)
                node.await_page(0, "readyz")
                for command in ("verify-backup", "restore"):
                    node.check(command, os.path.join(node.folder, "backup"))
                keyspace.await_service()
                self.assertEqual(keyspace.keys(), content["revisions"][-1])
                self.assertGreater(keyspace.revision(), 1_000_000_000)


if __name__ == "__main__":
    network.main()
