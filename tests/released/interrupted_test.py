#!/usr/bin/python3
"""Opens the directories of nodes that were killed amid transactions, a restore and a fill."""

import json
import pathlib
import unittest

from tests.harness import network, nodes
import interrupted
import recordings

RECORDINGS = sorted(recordings.FOLDER.glob("*/interrupted"))


class InterruptedTest(unittest.TestCase):
    def begin(self, recording):
        """Returns nodes that have not started, a minute after the kill."""
        self.content = json.loads((recording / "content.json").read_text())
        self.committed = None
        folder = recordings.scratch(self)
        cluster = recordings.Cluster(folder, interrupted.BASE_PORT,
                                     programs=recordings.at_time(folder, self.content["time"] + 60))
        cluster.unpack(recording)
        nodes.unpack(recording / "backup.tar.xz", folder)
        return cluster

    def expect_content(self, cluster):
        with interrupted.Calls(cluster) as call:
            self.assertEqual(call.describe(interrupted.KINDS), self.content["collections"])
            sides = call.transactions()
        self.committed = self.committed or sides[0]
        self.assertEqual(sides, [self.committed] * len(sides))
        self.assertLessEqual(set(self.content["acknowledged"]), set(self.committed))
        self.assertEqual(interrupted.keyspace(cluster.etcd_endpoint()), self.content["keyspace"])

    def unfinished(self, call):
        """Returns the collections that a restore has closed, or has begun to fill."""
        return {one.name.partition("@")[0]
                for one in call("CollectionService/ListCollections")[0].collections
                if not one.dropping and
                (one.closed_by or one.options.restore_note.startswith("restoring"))}

    def finish_fill(self, cluster):
        """A recovery that wrote LOST.json has left no marks, so CHANGELOG.md says to swap."""
        loss = pathlib.Path(cluster.folder, "n0", "LOST.json")
        if not loss.exists():
            aside = [one["set_aside"]
                     for one in cluster.json(*interrupted.fill(cluster.folder))["lost"]]
        else:
            refused = cluster.cli(*interrupted.fill(cluster.folder), str(loss))
            self.assertEqual(refused.returncode, 2)
            self.assertIn("takes no file", str(refused.stderr))
            cluster.check(*interrupted.fill(cluster.folder)[:-1], "--into=*-copy")
            aside = [name + "-copy" for name in interrupted.FILLED]
            cluster.reach_newest_version()
            cluster.check("collection", "swap", "--yes",
                          *(name for pair in zip(interrupted.FILLED, aside) for name in pair))
        for name in aside:
            cluster.check("collection", "drop", name, "--yes")

    def finish_restore_and_fill(self, cluster):
        with interrupted.Calls(cluster) as call:
            self.assertLessEqual({*interrupted.RESTORED, "lost-series"}, self.unfinished(call))
            cluster.check(*interrupted.restore(cluster.folder))
            self.finish_fill(cluster)
            self.assertEqual(call.describe(interrupted.RESTORED | interrupted.FILLED),
                             self.content["saved"])
            self.assertEqual(self.unfinished(call), set())

    def test_all_is_replayed_transactions_end_whole_and_repeats_finish_the_restores(self):
        self.assertTrue(RECORDINGS)
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name), self.begin(recording) as cluster:
                cluster.restart()
                self.expect_content(cluster)
                self.finish_restore_and_fill(cluster)
                cluster.verify()
                self.assertEqual(cluster.halted(), set())

    def go_on_without(self, late):
        for recording in RECORDINGS:
            with self.subTest(recording.parent.name, late=late), self.begin(recording) as cluster:
                cluster.start_with_a_late_node(late, lambda: self.expect_content(cluster))
                self.finish_restore_and_fill(cluster)

    def test_the_same_holds_with_one_node_down_and_after_the_upgrade_is_finished(self):
        self.go_on_without(0)

    def test_any_other_node_may_be_down(self):
        for late in (1, 2):
            self.go_on_without(late)


if __name__ == "__main__":
    network.main()
