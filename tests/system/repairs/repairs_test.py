#!/usr/bin/python3
"""Slips of an operator stop at a guard, and lose nothing."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from tests.harness import network, nodes
from tests.harness.waiting import until


class RepairsTest(unittest.TestCase):
    def start(self, *flags, count=3, stores=None):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        flags = [flag.format(folder) for flag in (*nodes.FLAGS, *flags)]
        self.cluster = self.enterContext(nodes.Nodes(folder, None, count, flags, stores=stores))
        self.cluster.start_cluster()
        return self.cluster

    def read(self, *words):
        return json.loads(self.cluster.check(*words, "--output=json", code=None).stdout)

    def restart(self, node, *flags):
        self.cluster.stop(node)
        self.cluster.start(node, flags=flags)
        self.cluster.await_page(node, "readyz")

    def settings(self):
        return {one["name"]: one["value"] for one in self.read("cluster", "settings")}

    def test_a_flag_changes_a_setting_only_when_all_agree_and_no_command_has_set_it(self):
        cluster = self.start()
        until(lambda: self.settings()["moves-max"] == "8")
        cluster.check("cluster", "settings", "Store_Dead_After_Seconds", "15m")
        for node in range(3):
            self.assertEqual(self.settings()["moves-max"], "8")
            self.restart(node, "--moves-max=5", "--first-replicas=1")
        until(lambda: self.settings()["moves-max"] == "5")
        self.assertEqual(self.settings()["replicas"], "3")
        self.assertEqual(self.settings()["store-dead-after-seconds"], "900")
        cluster.check("cluster", "settings", "store-dead-after-seconds", "--reset")
        until(lambda: self.settings()["store-dead-after-seconds"] == "300")
        for count in 0, 2:
            self.assertNotEqual(cluster.cli("cluster", "settings", "replicas", count).returncode, 0)
        cluster.check("cluster", "settings", "replicas", "1")
        until(lambda: {len(one["replicas"]) for one in self.read("range", "ls")} == {1})

    def test_the_state_of_another_cluster_is_refused_also_without_its_mark(self):
        other, own = self.start(count=1), self.start(count=1)
        other.stop(0)
        own.stop(0)
        state = own.storage(0) / "state"
        shutil.rmtree(state)
        shutil.copytree(other.storage(0) / "state", state)
        (own.storage(0) / "log/OWNER").unlink()
        for mark in "OWNER", "bulk/OWNER", "no further mark":
            own.start(0)
            self.assertEqual(own.process(0).wait(60), 1)
            self.assertRegex(own.said(0).splitlines()[-1], r"cluster \d+, but log/ to .*cluster")
            own.kill(0)
            (state / mark).unlink(missing_ok=True)

    def test_the_state_of_a_clone_does_not_serve_and_the_own_one_does_again(self):
        cluster = self.start(count=1)
        cluster.check("kv", "set", "key", "own")
        cluster.stop(0)
        own, clone = cluster.storage(0), cluster.storage(1)
        shutil.copytree(own, clone)
        cluster.start(0, flags=[f"--storage-dir={clone}"])
        cluster.check("kv", "set", "key", "staging")
        cluster.stop(0)
        (own / "state").rename(clone / "kept")
        (clone / "state").rename(own / "state")
        cluster.start(0)
        cluster.await_page(0, "readyz", 503, "stems from a clone")
        cluster.stop(0)
        clear = [cluster.programs.rasputind, "verify", "--clear", f"--storage-dir={own}"]
        self.assertEqual(subprocess.run(clear).returncode, 3)
        shutil.rmtree(own / "state")
        (clone / "kept").rename(own / "state")
        subprocess.run(clear, check=True)
        cluster.start(0)
        self.assertIn(b"own", cluster.check("kv", "get", "key").stdout)

    def test_a_log_without_its_last_segment_does_not_serve_until_that_is_back(self):
        cluster = self.start(count=1)
        log = cluster.storage(0) / "log"
        first = max(log.glob("segment-*")).name
        while max(log.glob("segment-*")).name == first:
            cluster.check("kv", "set", "k", os.urandom(7000).hex())
        until(lambda: (log / "NEWEST").exists() and
              max(log.glob("segment-*")).name in (log / "NEWEST").read_text())
        cluster.kill(0)
        last = max(log.glob("segment-*"))
        kept = last.rename(pathlib.Path(cluster.folder, "kept"))
        cluster.start(0)
        cluster.await_page(0, "readyz", 503, f"{last.name} is missing")
        cluster.stop(0)
        kept.rename(last)
        subprocess.run([cluster.programs.rasputind, "verify", "--clear",
                        f"--storage-dir={cluster.storage(0)}"], check=True)
        cluster.start(0)
        cluster.check("kv", "get", "k")

    def test_no_tool_opens_a_running_log_through_the_link_of_a_copy(self):
        cluster = self.start(count=1)
        cluster.stop(0)
        log = cluster.storage(0) / "log"
        log.symlink_to(log.rename(pathlib.Path(cluster.folder, "disk")))
        shutil.copytree(cluster.storage(0), cluster.storage(1), symlinks=True)
        cluster.start(0)
        cluster.await_page(0, "readyz")
        line = [cluster.programs.rasputind, "recover", "inspect",
                f"--storage-dir={cluster.storage(1)}"]
        done = subprocess.run(line, capture_output=True)
        self.assertIn(b"which you have not named", done.stderr)
        done = subprocess.run([*line, f"--storage-dir={log.resolve()}"], capture_output=True)
        self.assertIn(b"a link to a folder that another rasputind uses", done.stderr)

        cluster.stop(0)
        shutil.copytree(cluster.storage(0), cluster.storage(2), symlinks=True)
        cluster.start(0, flags=[f"--storage-dir={cluster.storage(2)}"])
        self.assertEqual(cluster.process(0).wait(60), 1)
        self.assertIn("is a copy of", cluster.said(0))

    def test_a_damaged_store_heals_on_its_volumes(self):
        network.require_own_mounts()
        cluster = self.start()
        cluster.check("kv", "set", "key", "v" * 50_000)
        cluster.stop(2)
        volumes = [cluster.storage(2) / name for name in ("log", "state", "state/bulk")]
        for volume in volumes:
            (volume / "lost+found").mkdir()
            subprocess.run(["mount", "--bind", volume, volume], check=True)
            self.addCleanup(subprocess.run, ["umount", "--lazy", volume], check=True)
        own = {volume: set(os.listdir(volume)) - {"lost+found", "bulk"} for volume in volumes}
        for volume in volumes:
            (volume / "notes.txt").touch()
        (volumes[0] / "notes.unfinished").touch()
        (cluster.storage(2) / "DAMAGED").touch()
        cluster.start(2)
        cluster.await_page(2, "readyz", 503, "notes.txt is no file of a store")
        cluster.stop(2)
        (volumes[1] / "notes.txt").unlink()
        cluster.start(2)
        until(lambda: {one["store_id"] for one in self.read("store", "ls")} == {1, 2, 4},
              cluster.log_tails)
        self.restart(2)
        for volume in volumes:
            self.assertEqual({one.name for one in volume.glob("quarantined-3-*/*")}, own[volume])
        self.assertTrue(all((volume / "notes.txt").exists() for volume in volumes[::2]))
        self.assertTrue((volumes[0] / "notes.unfinished").exists())

    def test_the_only_copy_stays_and_serves_again_once_its_verdict_is_cleared(self):
        cluster = self.start()
        cluster.check("collection", "create", "lone", "--replicas=1")
        until(lambda: len(self.read("range", "ls", "--collection=lone")[0]["replicas"]) == 1)
        cluster.check("plan", "pause")
        cluster.check("kv", "set", "--collection=lone", "key", "value")
        store = self.read("range", "ls", "--collection=lone")[0]["replicas"][0]["store_id"]
        node = store - 1
        cluster.check("store", "ok-to-stop", store, code=1)
        cluster.stop(node)
        (cluster.storage(node) / "DAMAGED").write_text("reading the engine: a wrong bit")
        cluster.start(node)
        cluster.await_page(node, "readyz", 503, "may hold the only copy")
        until(lambda: b"range-without-leader" in
              cluster.cli("doctor", endpoints=cluster.endpoint(node)).stdout)
        cluster.stop(node)
        subprocess.run([cluster.programs.rasputind, "verify", "--clear",
                        f"--storage-dir={cluster.storage(node)}"], check=True)
        cluster.start(node)
        self.assertIn(b"value", cluster.check("kv", "get", "--collection=lone", "key").stdout)

    def test_a_rolling_restart_that_leaves_out_the_bulk_files_loses_nothing(self):
        cluster = self.start("--scrub-bytes-per-second=0")
        for key in range(20):
            cluster.check("kv", "set", key, "v" * 50_000)
        for node in range(3):
            cluster.stop(node)
            shutil.rmtree(cluster.storage(node) / "state/bulk/2")
            cluster.start(node)
            cluster.await_page(node, "readyz")
        self.assertEqual(cluster.check("kv", "export").stdout.count(b"v" * 50_000), 20)

    def test_a_range_stays_until_its_bulk_files_are_back(self):
        cluster = self.start("--first-replicas=1", count=2)
        cluster.check("plan", "pause")
        cluster.check("kv", "set", "key", "v" * 50_000)
        store = self.read("range", "ls", "--collection=default")[0]["replicas"][0]["store_id"]
        node = store - 1
        files = cluster.storage(node) / "state/bulk/2"
        cluster.stop(node)
        kept = files.rename(pathlib.Path(cluster.folder, "kept"))
        cluster.start(node)
        cluster.check("plan", "resume")
        cluster.check("store", "decommission", store)
        until(lambda: "event=value-lost" in cluster.said(1 - node), cluster.log_tails)
        cluster.stop(node)
        kept.rename(files)
        cluster.start(node)
        cluster.check("store", "decommission", store, "--wait")
        self.assertIn(b"v" * 50_000, cluster.check("kv", "get", "key").stdout)

    def test_a_node_without_its_disk_is_not_ready_and_no_other_may_stop(self):
        cluster = self.start()
        until(lambda: cluster.cli("store", "ok-to-stop", "1").returncode == 0)
        cluster.check("store", "ok-to-stop", "9", code=2)
        cluster.stop(2)
        shutil.rmtree(cluster.storage(2))
        cluster.start(2, flags=["--join-as-new-store"])
        cluster.await_page(2, "readyz", 503, "store replace 3 4")
        cluster.check("store", "ok-to-stop", "1", code=1)
        refusal = cluster.check("store", "decommission", cluster.peer_endpoint(2), code=2)
        self.assertIn(b"its successor, store 4", refusal.stderr)
        for _ in range(2):
            cluster.check("store", "decommission", "3", "--wait")
        cluster.await_page(2, "readyz")

    def test_no_store_begins_under_a_mount_point_whose_path_is_spelled_differently(self):
        cluster = self.start("--store-dirs={}/disk", count=1, stores=2)
        cluster.stop(0)
        disk = pathlib.Path(cluster.folder, "disk")
        disk.rename(disk.with_name("unmounted"))
        cluster.start(0, flags=[f"--store-dirs={disk}/", "--replace-lost-store"])
        until(lambda: "mount its disk" in cluster.said(0), cluster.log_tails)
        self.assertFalse((disk / "log/MANIFEST").exists())


if __name__ == "__main__":
    network.main()
