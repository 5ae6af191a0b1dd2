#!/usr/bin/python3
"""Applies the manifests again, loses and replaces their Secret, and secures an open cluster.

It runs like scenarios_test.py.
"""

import base64
import json
import os
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.packaging.install import harness
from tests.packaging.kubernetes.scenario import Scenario, manual_block, manual_commands


class Secrets(Scenario):
    def secret(self):
        data = self.machine.get(f"secrets/{self.name}-secret").get("data", {})
        return base64.b64decode(data.get("secret", ""))

    def in_pod(self, *words):
        with self.pods[0].start_command("/usr/bin/rasputin", *words) as command:
            output = command.stdout.read()
        self.assertEqual(command.returncode, 0, output)
        return output

    def await_refusal(self, ordinal, advice):
        self.wait(f"pod {ordinal} says: {advice}",
                  lambda: ordinal in self.pods and advice in self.pods[ordinal].log())

    def expect_stranger_refused(self):
        words = ["/usr/bin/rasputin", f"--endpoints={self.name}:8880", "kv", "set", "a", "b"]
        self.assertIn("takes only TLS", self.job(volumes=[]).complete(words)[2])

    def test_the_first_secret_outlasts_each_apply_and_its_own_deletion(self):
        self.create()
        self.assertEqual([pod.failed_starts for pod in self.all_node_pods()], [0] * 3)
        self.expect_stranger_refused()
        self.rasputin("kv", "set", "kept", "yes")
        first = self.secret()
        server_side = ["--server-side", "--force-conflicts"]
        for flags in ([], server_side, [*server_side, "--field-manager=argocd-controller"]):
            self.kubectl("apply", "-k", "deploy/shop", *flags)
            self.assertEqual(self.secret(), first)

        self.kubectl("delete", "secret", "rasputin-secret")
        self.apply()
        self.lose_volumes(2)
        self.await_refusal(2, "would split")
        self.assertEqual(self.secret(), b"")
        self.in_pod(*manual_commands(r"kubectl .* -- rasputin (kubernetes start .*)")[0])
        self.settle()
        self.assertEqual(self.secret(), first)

        self.kubectl("delete", "statefulset", "rasputin")
        self.wait("the pods are gone", lambda: not self.pods)
        self.kubectl("delete", "secret/rasputin-secret", "configmap/rasputin-founder")
        self.apply()
        self.settle()
        self.assertEqual(self.secret(), first)
        self.assertEqual(self.rasputin("kv", "get", "kept")["value"], "yes")

    def test_an_open_cluster_stalls_without_the_stage_and_is_secured_with_it(self):
        self.create(components=["../insecure"])
        before, ids = self.pods, self.store_ids()
        with self.load():
            self.apply(components=[])
            self.await_refusal(2, "deploy/tls_optional")
            self.wait("it has tried again", lambda: self.pods[2].failed_starts > 2)
            self.assertEqual([before[0].deadline, before[1].deadline], [None, None])
            self.assertEqual(self.secret(), b"")
            self.apply(components=["../tls_optional"])
            self.kubectl("delete", "pod", "rasputin-2", "--ignore-not-found", "--wait=false")
            self.settle()
        self.act_with("secret")
        with self.load():
            self.apply(components=[])
            self.settle()
        self.expect_stranger_refused()
        self.assertEqual(self.store_ids(), ids)

    def test_a_wrong_secret_stops_one_pod_and_a_replacement_fails_no_call(self):
        self.create()
        first = self.secret()
        wrong = {"stringData": {"secret": os.urandom(32).hex()}}
        self.kubectl("patch", "secret", "rasputin-secret", "-p", json.dumps(wrong))
        self.delete_pods(2)
        self.await_refusal(2, "kubectl patch secret")
        self.kubectl("patch", "secret", "rasputin-secret", "-p", '{"data":null}')
        self.settle()
        self.assertEqual(self.secret(), first)

        self.shell(manual_block("(umask 077; kubectl -n shop get secret rasputin-secret"))
        mounted = self.operator.volumes["secret"] / "secret"
        with self.load():
            for step in ("add", "switch", "finish"):
                self.shell(manual_block("rasputin secret rotate").replace("STEP", step))
                self.settle()
                # A kubelet would do this.
                fresh = mounted.with_name("fresh")
                fresh.write_bytes(self.secret())
                fresh.chmod(0o440)
                os.chown(fresh, 0, mounted.stat().st_gid)
                fresh.replace(mounted)
        self.apply()
        self.assertEqual(self.secret(), (self.folder / "secret").read_bytes())
        mounted.write_bytes(first)
        self.assertNotEqual(self.attempt("kv", "set", "a", "b", "--timeout=5s")[0], 0)


if __name__ == "__main__":
    os.umask(0o022)
    harness.main()
