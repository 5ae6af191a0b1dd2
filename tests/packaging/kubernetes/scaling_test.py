#!/usr/bin/python3
"""Scales, updates and backs up a cluster from the rendered manifests, as the manual says.

$RASPUTIN_BIN names the folder bazel-bin outside of Bazel. With $RASPUTIN_PATIENT, updates honour
minReadySeconds, and new stores get all their replicas from the cluster's own balancing, which takes
minutes.
"""

import os
import shutil
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.packaging.install import harness
from tests.packaging.kubernetes import api_server
from tests.packaging.kubernetes.scenario import Scenario, manual_commands


class Scaling(Scenario):
    def test_3_5_3_5_and_an_update_lose_nothing(self):
        self.apply(zones="abcd")
        with self.load():
            self.scale(5)
            self.settle()
            self.wait_for_replicas()
            first = self.store_ids()
            pods = self.scale(3)
            self.settle()
            self.assertEqual(sorted(self.stores()), [0, 1, 2])
            for pod in (pods[3], pods[4]):
                self.assertEqual((pod.hook_code, pod.exit_code), (0, 0))
                self.assertIn("event=pod-store-removed", pod.log())
            self.scale(5)
            self.settle()
            self.wait_for_replicas()
            second = self.store_ids()
            self.assertGreater(min(second[3], second[4]), max(first.values()))
            pods = self.controller.pods
            self.restart_all()
            self.settle()
        self.assertEqual(self.store_ids(), second)
        for pod in pods.values():
            self.assertEqual((pod.hook_code, pod.exit_code, pod.restarts), (0, 0, 0))
            self.assertIn("event=pod-restarts", pod.log())
        self.assertEqual({ordinal: one["locality"] for ordinal, one in self.stores().items()},
                         {ordinal: {"zone": zone} for ordinal, zone in enumerate("abcda")})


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
        self.apply(replicas=5)
        self.assertEqual([one["locality"] for one in self.stores().values()], [{}] * 5)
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


class NoAnswer(Scenario):
    def refusal(self, pod, *more, code=4):
        with pod.start_hook(*more) as hook:
            output = hook.stdout.read()
        self.assertEqual(hook.returncode, code, output)
        return output

    def check_refusals(self, pod):
        binding = self.objects.pop("RoleBinding/rasputin")
        self.assertRegex(self.refusal(pod), "answers 403.*Role")
        self.objects["RoleBinding/rasputin"] = binding
        self.assertIn("--account-dir", self.refusal(pod, "--account-dir=/missing"))
        self.api.hangs = True
        self.assertIn("nothing came in time", self.refusal(pod, "--timeout=1s", code=3))
        self.api.hangs = False
        requests = len(self.api.requests)
        authority = pod.volumes["account"] / "ca.crt"
        shutil.copy(api_server.make_certificate(self.folder, "other"), authority)
        self.assertIn("does not vouch", self.refusal(pod))
        self.assertEqual(len(self.api.requests), requests, "the token was sent")
        shutil.copy(self.api.authority, authority)

    def test_no_store_leaves_without_a_clear_answer_or_when_the_set_stops(self):
        self.apply(replicas=4)
        ids = self.store_ids()
        self.check_refusals(self.controller.pods[3])
        self.rasputin("kv", "set", "kept", "yes")
        with self.load():
            self.controller.pods[3].lose_api_server()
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
        pods = self.controller.pods
        del self.objects["StatefulSet/rasputin"]
        self.wait("the pods of the deleted set are gone", lambda: not self.controller.pods)
        for pod in pods.values():
            self.assertIn("event=pod-set-stops", pod.log())
        self.assertEqual(list(self.folder.glob("claims/*/data/LEAVING")), [])


class Backups(Scenario):
    def test_nine_runs_leave_the_last_seven_and_a_failure_deletes_none(self):
        self.apply()
        job = self.job(self.objects["CronJob/rasputin-backup"]["spec"]["jobTemplate"])
        folder = job.volumes["backups"] / "backups"
        made = []
        for number in range(9):
            self.rasputin("kv", "set", "run", str(number))
            code, _, complaints = job.complete()
            self.assertEqual(code, 0, complaints)
            made.append(max(os.listdir(folder)))
        self.assertEqual(sorted(os.listdir(folder)), made[2:])
        self.assertEqual(len(set(made)), 9)
        words = [*job.container["command"], *job.container["args"]]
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
        self.scale(0)
        self.settle()
        for claim in self.folder.glob("claims/data-*"):
            shutil.rmtree(claim)
        self.scale(3)
        self.wait("the Job has made a new cluster", lambda: self.operator.complete()[0] == 0)
        self.settle()
        self.assertEqual(job.complete([*words, "--keep=1"])[0], 0)
        self.assertLess(set(kept), set(os.listdir(folder)))


class Secure(Scenario):
    def test_a_pod_leaves_and_returns_with_only_its_nodes_certificate(self):
        self.apply(replicas=4, secure=True)
        first = self.store_ids()
        with self.load():
            self.controller.pods[3].slow_seconds = 3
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
        job = self.job(self.objects["CronJob/rasputin-backup"]["spec"]["jobTemplate"])
        code, output, complaints = job.complete()
        self.assertEqual(code, 0, complaints)
        self.assertRegex(output, r"default +[1-9]")
        self.assertIn("may not", job.complete(
            ["/usr/bin/rasputin", "--endpoints=rasputin:8880", "kv", "set", "a", "b"])[2])


if __name__ == "__main__":
    os.umask(0o022)
    harness.main()
