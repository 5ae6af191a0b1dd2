#!/usr/bin/python3
"""Runs the cases that ../kubelet leaves out under Kubernetes' real controllers, with clients.

    RASPUTIN_BIN=bazel-bin tests/packaging/kubernetes/scenarios_test.py [-k SCENARIO]...

Build //tests/packaging/kubernetes:scenarios_test first. No write may be lost, and no writer may
wait longer than 5 s. With $RASPUTIN_PATIENT, new stores get all their replicas from the cluster's
own balancing, which takes minutes.
"""

import os
import sys
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.packaging.install import harness
from tests.packaging.kubernetes import pods
from tests.packaging.kubernetes.scenario import Scenario, manual_commands


class Scenarios(Scenario):
    def expect_healed(self, ordinal, before):
        self.settle()
        after = self.store_ids()
        self.assertGreater(after[ordinal], max(before.values()))
        self.assertEqual(after | {ordinal: before[ordinal]}, before)
        for one in self.rasputin("range", "ls"):
            self.assertCountEqual([replica["store_id"] for replica in one["replicas"]],
                                  after.values())

    def test_apply_twice_with_a_prefix_and_lose_the_founder(self):
        self.create(prefix="blue-")
        before, ids = self.pods, self.store_ids()
        founder = self.machine.get("configmaps/blue-rasputin-founder")["data"]
        with self.load(faults=True):
            self.assertNotIn("created", self.apply())
            self.settle()
            self.assertEqual(self.pods, before)
            self.lose_volumes(0)
            self.expect_healed(0, ids)
        self.assertEqual(self.machine.get("configmaps/blue-rasputin-founder")["data"], founder)

    def test_scale_from_3_to_5_to_3_and_grow_the_disks(self):
        self.create()
        with self.load():
            self.scale(5)
            self.settle()
            self.wait_for_replicas()
            before = self.scale(3)
            self.settle()
            self.assertEqual(sorted(self.stores()), [0, 1, 2])
            for pod in (before[3], before[4]):
                self.assertEqual((pod.hook_code, pod.exit_code), (0, 0))
                self.assertIn("event=pod-store-removed", pod.log())
            for words in manual_commands(r"kubectl -n shop (patch pvc .*|delete .*=orphan)"):
                self.kubectl(*words)
            self.apply(patches=[patch("replace", "volumeClaimTemplates/0/spec/resources/requests/"
                                      "storage", "50Gi")])
            self.settle()
        self.assertEqual(self.pods, {ordinal: before[ordinal] for ordinal in range(3)})

    def test_cut_off_a_pod_and_an_empty_one(self):
        self.create()
        ids = self.store_ids()
        with self.load(faults=True):
            self.pods[2].connect(False)
            self.wait("the pod is not ready", lambda: not self.pods[2].ready)
            self.pods[2].connect(True)
            self.settle()
            self.machine.begin_cut_off = {"rasputin-0"}
            self.lose_volumes(0)
            self.wait("the empty pod has tried", lambda: "cluster-awaited" in self.pods[0].log())
            self.assertNotIn("store-opened", self.pods[0].log())
            self.pods[0].connect(True)
            self.expect_healed(0, ids)

    def test_lose_two_volumes_and_then_all(self):
        self.create()
        for lost in ((0, 1), (0, 1, 2)):
            self.lose_volumes(*lost)
            self.apply()
            self.wait("the empty pods have tried", lambda: all(
                "cluster-awaited" in self.pods[ordinal].log() for ordinal in lost))
            for ordinal in lost:
                self.wait(f"pod {ordinal} refuses to found a cluster", lambda: self.attempt(
                    "cluster", "init", "--timeout=5s", ordinal=ordinal)[0] == 4)
            for ordinal in lost:
                self.assertNotIn("store-opened", self.pods[ordinal].log())
        self.assertNotIn("cluster init", self.attempt("doctor", "--timeout=5s", ordinal=0)[1])
        for words in manual_commands(r"kubectl -n shop (patch configmap .*)"):
            self.kubectl(*words)
        self.delete_pods(0)
        self.settle()

    def roll_out_a_bad_image_with_a_pod_down(self, has_gate):
        self.create(gates=f"MaxUnavailableStatefulSet={str(has_gate).lower()}")
        ids, last = self.store_ids(), self.pods[2]
        with self.load(faults=True):
            self.pods[0].held = True
            self.wait("Kubernetes knows that pod 0 is down", lambda: self.kubectl(
                "get", "statefulset", self.name, "-o=jsonpath={.status.readyReplicas}") == "2")
            self.apply_image(pods.BAD_TAG)
            if not has_gate:
                self.wait("pod 2 waits for pod 0", lambda: "is down" in last.log())
            time.sleep(6)  # An outage would now be longer than the gap that is allowed.
            self.assertTrue(last.is_running())
            self.pods[0].held = False
            self.wait("pod 2 has the bad image", lambda: self.pods.get(2, last) is not last)
            self.kubectl("rollout", "undo", "statefulset", self.name)
            if has_gate:
                self.delete_pods(2)
            self.settle()
        self.assertEqual((self.store_ids(), len(self.all_node_pods())), (ids, 5))

    def test_bad_image_with_the_gate_off(self):
        self.roll_out_a_bad_image_with_a_pod_down(has_gate=False)

    def test_bad_image_with_the_gate_on(self):
        self.roll_out_a_bad_image_with_a_pod_down(has_gate=True)


def patch(operation, path, value):
    """Returns an overlay's patch of the StatefulSet's `spec`."""
    return {"target": {"kind": "StatefulSet"},
            "patch": f"- {{op: {operation}, path: /spec/{path}, value: '{value}'}}"}


if __name__ == "__main__":
    os.umask(0o022)
    harness.main()
