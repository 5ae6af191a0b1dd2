#!/usr/bin/python3
"""Today's node meets a cluster whose programs are older than the last release.

Usage: [RASPUTIN_BIN=FOLDER] older_test.py [--commit COMMIT] [ARGUMENTS OF UNITTEST]

Without --commit, stand-ins answer probes as the old nodes do. With it, that release runs as well.
"""

import argparse
import concurrent.futures
import os
import pathlib
import re
import shutil
import sys
import time
import unittest

import grpc

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from tests.harness import network
from tests.harness.callers import PROTOS
from tests.harness.programs import released
from tests.harness.waiting import PATIENCE_SECONDS, until
import recordings

PARSER = argparse.ArgumentParser()
PARSER.add_argument("--commit")
ARGUMENTS, REST = PARSER.parse_known_args()
NEW_NODE = 2


def files_of(folder):
    return {path: path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns)
            for path in folder.rglob("*")}


class Case(unittest.TestCase):
    def unpack(self, commit):
        cluster = self.enterContext(recordings.Cluster(recordings.scratch(self), 26000))
        cluster.unpack(recordings.FOLDER / commit)
        return cluster

    def expect_refusal(self, cluster):
        before = files_of(cluster.storage(NEW_NODE))
        pathlib.Path(cluster.log(NEW_NODE)).write_text("")
        cluster.start(NEW_NODE)
        self.assertEqual(cluster.process(NEW_NODE).wait(PATIENCE_SECONDS), 1)
        cluster.kill(NEW_NODE)
        self.assertRegex(cluster.said(NEW_NODE), "still runs an older program; .* stop all nodes")
        after = files_of(cluster.storage(NEW_NODE))
        self.assertEqual([path for path in before | after if before.get(path) != after.get(path)],
                         [])

    def expect_refusal_without_data(self, cluster):
        """Such a node has nothing to lose, so it waits for the others to be upgraded."""
        shutil.rmtree(cluster.storage(NEW_NODE))
        advice = "below cluster version 15: upgrade its nodes first"
        for flags in ([], ["--join-as-new-store"]):
            cluster.start(NEW_NODE, flags=flags)
            cluster.await_page(NEW_NODE, "readyz", 503, advice)
            cluster.kill(NEW_NODE)
            self.assertIn(advice, cluster.said(NEW_NODE))
            self.assertFalse((cluster.storage(NEW_NODE) / "log/MANIFEST").exists())


class StandInTest(Case):
    def stand_in(self, cluster, node, version, known_version):
        """Returns a server at the node's peer port, which only answers probes."""
        answer = PROTOS.message("rasputin.peer.v1.ProbeResponse")(
            cluster_id=self.cluster_id, store_id=node + 1, version=version,
            known_version=known_version, peer_address=cluster.peer_endpoint(node),
            client_address=cluster.endpoint(node),
            seed_peers=map(cluster.peer_endpoint, cluster.seeds))
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [
            grpc.method_handlers_generic_handler("rasputin.peer.v1.PeerService", {
                "Probe": grpc.unary_unary_rpc_method_handler(
                    lambda *_: answer.SerializeToString())})])
        server.add_insecure_port(cluster.peer_endpoint(node))
        server.start()
        self.addCleanup(lambda: server.stop(None).wait())
        return server

    def begin(self, commit):
        with self.unpack(commit) as copy:
            copy.restart()
            self.cluster_id = int(copy.json("cluster", "status")["cluster_id"])
        return self.unpack(commit)

    def test_an_older_directory_stays_as_it_is_while_any_older_program_answers(self):
        cluster = self.begin("56288b8")
        # The last release is such a program too, as long as its upgrade is not finished.
        for node, version, known_version in ((0, "0.1.0", 0), (1, "0.4.0", 11), (0, "0.5.0", 15)):
            with self.subTest(version):
                older = self.stand_in(cluster, node, version, known_version)
                try:
                    self.expect_refusal(cluster)
                finally:
                    older.stop(None).wait()
        cluster.restart()
        cluster.reach_newest_version()

    def test_a_node_with_an_empty_directory_does_not_join(self):
        cluster = self.begin("56288b8")
        for node in (0, 1):
            self.stand_in(cluster, node, "0.4.0", 11)
        self.expect_refusal_without_data(cluster)


class OldRowsTest(Case):
    def test_rows_of_the_first_release_take_part_in_all_later_calls(self):
        cluster = self.unpack("fef9d64")
        cluster.restart()
        old_rows = cluster.check("kv", "scan").stdout
        self.assertNotEqual(old_rows, b"")
        self.assertEqual(cluster.check("kv", "scan", "--snapshot").stdout, old_rows)
        cluster.check("collection", "update", "default", "--history=1h")
        before = cluster.json("snapshot")["version"]
        cluster.check("range", "split", "zz")
        cluster.check("txn", data=b"set a 1\nset zz 2\n")
        cluster.check("kv", "set", "key001", "value", "--ttl=1h")
        self.assertEqual(cluster.check("kv", "scan", "--at", before).stdout, old_rows)


class ReleaseTest(Case):
    def setUp(self):
        self.old = released(ARGUMENTS.commit)
        self.cluster = self.unpack(ARGUMENTS.commit)

    def start_old(self, *which):
        for node in which:
            self.cluster.start(node, self.old)

    def ask_old(self, *words):
        done = self.cluster.run(self.old, ["--timeout=60s", *words])
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_a_node_that_is_upgraded_alone_refuses_and_can_go_back(self):
        self.start_old(0, 1, NEW_NODE)
        self.ask_old("kv", "set", "before", "1")
        self.cluster.kill(NEW_NODE)
        self.expect_refusal(self.cluster)
        self.start_old(NEW_NODE)
        self.cluster.await_page(NEW_NODE, "readyz")
        self.cluster.kill(0)
        self.assertEqual(self.ask_old("kv", "get", "before"), b"1\n")

    def test_a_node_with_an_empty_directory_does_not_join(self):
        self.start_old(0, 1)
        self.ask_old("kv", "set", "before", "1")
        self.expect_refusal_without_data(self.cluster)
        self.assertEqual(len(self.ask_old("store", "ls").splitlines()), 1 + 3)

    def test_an_old_node_that_returns_gets_nothing_until_it_runs_todays_program(self):
        cluster, late, news = self.cluster, 2, os.urandom(16).hex()
        for node in (0, 1):
            cluster.start(node)
        cluster.check("kv", "set", "missed", news)
        cluster.reach_newest_version()
        self.start_old(late)
        until(lambda: re.search("REFUSED", cluster.said(late)), cluster.log_tails)
        for _ in range(50):  # Leaders would long have sent it their entries.
            cluster.check("kv", "set", "missed", news, endpoints=cluster.endpoint(0))
            time.sleep(0.1)
        self.assertNotEqual(cluster.http(late, "readyz")[0], 200)
        for words in (["kv", "get", "key001"], ["kv", "set", "stray", "1"]):
            done = cluster.run(self.old, ["--timeout=3s", *words], cluster.endpoint(late))
            self.assertNotEqual(done.returncode, 0, words)
        cluster.kill(late)
        self.assertEqual([path for path, file in files_of(cluster.storage(late)).items()
                          if file and news.encode() in file[0]], [])

        cluster.start(late)
        cluster.await_page(late, "readyz")
        cluster.verify()
        self.assertEqual(cluster.halted(), set())
        cluster.kill(0)
        self.assertEqual(cluster.json("kv", "get", "missed")["value"], news)
        self.assertEqual(len(cluster.json("store", "ls")), 3)


if __name__ == "__main__":
    network.enter_own_network()
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2,
                  defaultTest=None if ARGUMENTS.commit else ["StandInTest", "OldRowsTest"])
