#!/usr/bin/python3
"""Today's node meets a cluster whose programs are older than the last release.

Usage: [RASPUTIN_BIN=FOLDER] older_test.py [--commit COMMIT] [ARGUMENTS OF UNITTEST]

Without --commit, stand-ins answer probes as the old nodes do. With it, that release runs as well.
"""

import argparse
import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import time
import unittest
import urllib.request

import grpc

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from tests.harness import network, nodes
from tests.harness.callers import PROTOS, Caller
from tests.harness.programs import released
from tests.harness.remote_write import HEADERS, write_of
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
        added = self.enterContext(nodes.Nodes(recordings.scratch(self), count=1))
        advice = "below cluster version 15: upgrade its nodes first"
        for group, node, flag in ((added, 0, f"--seed-peers={cluster.peer_endpoint(0)}"),
                                  (cluster, NEW_NODE, "--join-as-new-store")):
            group.start(node, flags=[flag])
            group.await_page(node, "readyz", 503, advice)
            until(lambda: advice in group.said(node), group.log_tails)
            group.kill(node)
            self.assertFalse((group.storage(node) / "log/MANIFEST").exists())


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
        until(lambda: "start a newer program there" in cluster.said(late), cluster.log_tails)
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


@unittest.skipUnless(ARGUMENTS.commit == "56288b8", "only 0.4.0 saves waiting samples in cells")
class OldBackupTest(unittest.TestCase):
    """The release backs up its own cluster, and today's programs restore that into another."""

    def setUp(self):
        self.old, self.today = (
            self.enterContext(nodes.Nodes(recordings.scratch(self), count=1, **options))
            for options in ({"programs": released(ARGUMENTS.commit)}, {}))
        for cluster in (self.old, self.today):
            cluster.start_cluster()
        self.old.check("collection", "create", "t", "--type=timeseries")
        self.caller = Caller(self.old.endpoint(0))
        self.backup = os.path.join(self.old.folder, "backup")

    def scrape(self, time_ms):
        body = write_of([({"__name__": "m", "host": host}, 1) for host in "ab"], time_ms)
        urllib.request.urlopen(urllib.request.Request(
            f"http://{self.old.endpoint(0)}/api/v1/write?collection=t", body, HEADERS)).close()

    def follow(self, deed):
        with nodes.spawn(self.old.command_line("backup", self.backup, "--follow"),
                         stdout=subprocess.PIPE) as follower:
            try:
                follower.stdout.readline()
                deed()
            finally:
                follower.terminate()
            self.assertEqual(follower.wait(PATIENCE_SECONDS), 0)

    def restore(self, name, code=0):
        return self.today.check("restore", self.backup, "--collection=t", "--into", name,
                                code=code).stderr

    def test_a_restore_tells_of_deleted_samples(self):
        now = int(time.time()) * 1000

        def overtake():  # Beside a snapshot, samples go straight into the finest cells.
            self.caller.ok("TxnService/Snapshot", intervals=[dict(collection="t")], hold_ms=60_000)
            self.scrape(now)

        for time_ms in (now - 86_400_000, now):  # Only the second one goes to the journal.
            self.scrape(time_ms)
        self.follow(overtake)
        self.restore("early")
        self.follow(lambda: self.old.check("metrics", "delete", "m", "--label=host=a",
                                           "--collection=t", "--yes"))
        self.assertIn(b"MAY COME BACK in 1 series of 't', such as m{host=\"a\"}",
                      self.restore("late", code=1))
        cells = Caller(self.today.endpoint(0)).ok("TimeseriesService/Scan", collection="late").cells
        self.assertEqual(sorted(cell.labels["host"] for cell in cells)[:2], ["a", "b"])

    def test_a_restore_tells_of_replaced_samples(self):
        hour, states = (int(time.time()) // 3600 - 30) * 3_600_000, []
        for time_ms in (hour, hour + 1000):
            self.scrape(time_ms)
            states.append(self.caller.ok("TimeseriesService/Scan", collection="t").cells)

        def replace(state):
            self.caller.ok("TimeseriesService/Record", collection="t", replace=True,
                           cells=states[state])

        replace(0)  # It empties the journal, so the backups get none of its entries.
        self.follow(lambda: replace(1))
        self.restore("early")
        self.backup += "-late"
        self.follow(lambda: replace(0))
        self.assertIn(b"REPLACED SAMPLES MAY COME BACK in 't', such as those of m{",
                      self.restore("late", code=1))


if __name__ == "__main__":
    network.enter_own_network()
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2,
                  defaultTest=None if ARGUMENTS.commit else ["StandInTest", "OldRowsTest"])
