#!/usr/bin/python3
"""Interrupts scaling, denies the hook its answers, and lets backups fail.

It runs like scenarios_test.py.
"""

import os
import shutil
import sys
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.packaging.install import harness
from tests.packaging.kubernetes.scenario import Scenario, manual_commands


class Interruptions(Scenario):
    def begin_scale_down(self, replicas):
        """Placement is paused, so the pods that are returned wait."""
        leaving = [pod for ordinal, pod in self.scale(replicas).items() if ordinal >= replicas]
        self.wait("the pods say why they wait",
                  lambda: all("ranges. Nothing moves until" in pod.log() for pod in leaving))
        return leaving

    def run_out_of_time(self):
        (pod,) = self.begin_scale_down(4)
        pod.let_grace_period_pass()
        self.settle()
        self.assertIsNone(pod.hook_code)
        self.assertEqual(self.stores()[4]["wanted"], "decommissioning")

    def scale_up(self):
        self.scale(5)
        self.settle()
        self.wait_for_replicas()

    def test_stores_return_after_a_change_of_mind_and_after_the_grace_period(self):
        self.create(replicas=5)
        self.assertEqual(
            {ordinal: one["locality"] for ordinal, one in self.stores().items()},
            {ordinal: {"host": pod.spec["nodeName"]} for ordinal, pod in self.pods.items()})
        ids = self.store_ids()
        self.rasputin("plan", "pause")
        self.move_to_added_stores()  # These ranges would fail if both pods restarted at once.
        with self.load():
            leaving = self.begin_scale_down(3)
            self.scale_up()
            for pod in leaving:
                self.assertIn("event=pod-scale-down-cancelled", pod.log())
            self.run_out_of_time()
            self.scale_up()
            self.assertEqual(self.store_ids(), ids)
            self.run_out_of_time()
            self.rasputin("plan", "resume")
            self.wait("the store has left without its pod", lambda: 4 not in self.stores())
            self.scale_up()
        self.assertGreater(self.store_ids()[4], max(ids.values()))

    def test_no_hook_waits_in_a_namespace_that_is_deleted(self):
        self.create()
        self.kubectl("delete", "namespace", "shop", "--wait=false")
        self.wait("the pods are gone", lambda: not self.pods)

    def test_a_hook_waits_without_its_account_but_not_for_a_cluster_that_is_deleted(self):
        self.create(replicas=4)
        self.rasputin("plan", "pause")
        self.move_to_added_stores()
        (pod,) = self.begin_scale_down(3)
        self.kubectl("delete", "serviceaccount,rolebinding", "rasputin")
        time.sleep(15)  # The API server remembers a valid token for ten seconds.
        self.assertIsNone(pod.hook_code)
        self.kubectl("delete", "-k", "deploy/shop", "--wait=false", "--ignore-not-found")
        self.wait("the pods are gone", lambda: not self.pods)
        self.assertIn("event=pod-stop-abandoned", pod.log())


class NoAnswer(Scenario):
    def refusal(self, pod, *more, code=4):
        with pod.start_hook(*more) as hook:
            output = hook.stdout.read()
        self.assertEqual(hook.returncode, code, output)
        return output

    def check_refusals(self, pod):
        self.assertIn("--account-dir", self.refusal(pod, "--account-dir=/missing"))
        authority = pod.volumes["account"] / "ca.crt"
        self.make_secrets()
        shutil.copyfile(self.folder / "certs/root/ca.crt", authority)
        self.assertIn("does not vouch", self.refusal(pod))
        shutil.copyfile(self.plane.certificate, authority)
        self.kubectl("delete", "rolebinding", "rasputin")
        self.wait("the right is gone", lambda: pod.start_hook().communicate()[0].count("403"))
        self.assertRegex(self.refusal(pod), "answers 403.*Role")
        self.apply()

    def test_no_store_leaves_without_a_clear_answer_or_when_the_set_stops(self):
        self.create(replicas=4)
        ids = self.store_ids()
        self.check_refusals(self.pods[3])
        self.rasputin("kv", "set", "kept", "yes")
        with self.load():
            self.pods[3].lose_api_server()
            pod = self.scale(3)[3]
            self.settle()
            self.assertEqual((pod.hook_code, pod.exit_code), (3, 0))
            self.assertRegex(pod.log(), "does not answer.* event=pod-stop-failed")
            self.scale(4)
            self.settle()
        for replicas in (2, 0):
            self.scale(replicas)
            self.settle()
        self.scale(4)
        self.settle()
        self.assertEqual(self.store_ids(), ids)
        self.assertEqual(self.rasputin("kv", "get", "kept")["value"], "yes")
        pods = self.pods
        self.kubectl("delete", "statefulset", "rasputin")
        self.wait("the pods of the deleted set are gone", lambda: not self.pods)
        for pod in pods.values():
            self.assertIn("event=pod-set-stops", pod.log())
        self.assertEqual(list(self.folder.glob("claims/*/data/LEAVING")), [])


class Backups(Scenario):
    def test_nine_runs_leave_the_last_seven_and_a_failure_deletes_none(self):
        self.create()
        job = self.job()
        folder = job.volumes["backups"] / "backups"
        made = []
        for number in range(9):
            self.rasputin("kv", "set", "run", str(number))
            code, _, complaints = job.complete()
            self.assertEqual(code, 0, complaints)
            made.append(max(os.listdir(folder)))
        self.assertEqual(sorted(os.listdir(folder)), made[2:])
        self.assertEqual(len(set(made)), 9)
        words = [*job.container["command"], "--endpoints=rasputin:8880", *job.container["args"][1:]]
        for more in (["--collection=missing", "--keep=1"], ["--keep=0"], ["--follow"]):
            self.assertNotEqual(job.complete(words + more)[0], 0)
        self.assertEqual(sorted(folder.glob("backup-*")), [folder / name for name in made[2:]])
        self.assertEqual(job.complete([*words[:2], "restore", f"{words[3]}/{made[2]}",
                                       "--collection=default", "--into=old"])[0], 0)
        self.assertEqual(self.rasputin("kv", "get", "run", "--collection=old")["value"], "2")

        # A backup that was renamed stays, and so do those of a cluster that was lost.
        (folder / made[2]).rename(folder / "backup-audit")
        self.assertEqual(job.complete([*words, "--keep=2"])[0], 0)
        kept = sorted(os.listdir(folder))
        self.assertEqual([kept[0], *kept[2:]], [made[8], "backup-audit"])
        self.kubectl(*manual_commands(r"kubectl -n shop (patch configmap .*)")[0])
        self.lose_volumes(0, 1, 2)
        self.settle()
        self.assertEqual(job.complete([*words, "--keep=1"])[0], 0)
        self.assertLess(set(kept), set(os.listdir(folder)))


class Secure(Scenario):
    def test_a_pod_leaves_and_returns_with_only_its_nodes_certificate(self):
        self.create(replicas=4)
        self.make_secrets()
        self.apply(components=["../secure"])
        self.kubectl("delete", "pod", "--all", "--force")
        self.settle()
        self.act_as_root()
        first = self.store_ids()
        with self.load():
            pod = self.scale(3)[3]
            self.settle()
            self.assertIn("event=pod-store-removed", pod.log())
            self.assertEqual(sorted(self.stores()), [0, 1, 2])
            self.scale(4)
            self.settle()
            self.wait_for_replicas()
        self.assertGreater(self.store_ids()[3], first[3])
        for words in manual_commands(r"rasputin --certs-dir=certs/root ((?:role|user) create .*)"):
            self.rasputin(*words, "--wait")
        job = self.job()
        code, output, complaints = job.complete()
        self.assertEqual(code, 0, complaints)
        self.assertRegex(output, r"default +[1-9]")
        self.assertIn("may not", job.complete(
            ["/usr/bin/rasputin", "--endpoints=rasputin:8880", "kv", "set", "a", "b"])[2])


if __name__ == "__main__":
    os.umask(0o022)
    harness.main()
