"""Gives a test a cluster from the rendered manifests, an operator's commands, and load."""

import concurrent.futures
import contextlib
import copy
import json
import os
import pathlib
import re
import shlex
import subprocess
import time

from tests.packaging.deploy import manifests
from tests.packaging.install import harness
from tests.packaging.kubernetes import api_server, controller, kubelet

_WAIT_SECONDS = 240
_SPLIT_KEYS = "24568"
_PATIENT = "RASPUTIN_PATIENT" in os.environ
# A range without a leader that answers counts as a range without replicas after this time.
_UNSEEN_SECONDS = 10


class Scenario(harness.TestCase):
    """`apply` must come first. The logs of all pods are shown if the test fails."""

    def apply(self, replicas=3, secure=False, zones=""):
        self.began = time.monotonic()
        rendered = manifests.render_secure() if secure else manifests.render("deploy/base")
        self.objects = {manifests.name_of(thing): thing for thing in rendered}
        self.set = self.objects["StatefulSet/rasputin"]
        self.set["spec"]["replicas"] = replicas
        self.api = api_server.ApiServer(self.folder, "shop", self.objects)
        programs = {os.path.basename(path): os.path.realpath(path) for path in (
            os.path.join(os.environ.get("RASPUTIN_BIN", ""), one)
            for one in ("server/rasputind", "client/rasputin",
                        "tests/packaging/kubernetes/witness"))}
        self.machine = kubelet.Machine(self.folder, programs, self.api)
        self.certs = "/etc/rasputin/certs" if secure else ""
        if secure:
            self._make_secrets(programs["rasputin"])
        self.controller = self.enterContext(contextlib.closing(controller.Controller(
            self.machine, zones, honours_min_ready=_PATIENT)))
        self.operator = self.job(self.objects["Job/rasputin-init"])
        self.wait("the Job has succeeded", lambda: self.operator.complete()[0] == 0)
        self.settle()
        for key in _SPLIT_KEYS:
            self.rasputin("range", "split", key)
        self.wait_for_replicas()

    def _callTestMethod(self, method):
        try:
            method()
        except AssertionError:
            for pod in self.controller.all_pods:
                print(f"--- {pod.folder.name}", *pod.log().splitlines()[-40:], sep="\n")
            raise

    def _make_secrets(self, program):
        for words in manual_commands(r"rasputin (certs (?:create|user) (?!.*--renew).*)"):
            harness.run(program, *words, cwd=self.folder)
        for name, source in manual_commands(r"kubectl .* create secret generic (.*)"):
            self.machine.secrets[name] = self.folder / source.removeprefix("--from-file=")

    def job(self, job):
        sandbox = kubelet.Sandbox(self.machine, "job", job["spec"]["template"])
        return self.enterContext(contextlib.closing(sandbox))

    def rasputin(self, *words):
        """Runs a command in the init Job's pod, and returns its JSON."""
        code, output, complaints = self._run(*words)
        self.assertEqual(code, 0, f"{words}: {complaints}")
        return json.loads(output)

    def _run(self, *words):
        return self.operator.complete(
            ["/usr/bin/rasputin", "--endpoints=rasputin:8880", f"--certs-dir={self.certs}",
             "--timeout=60s", "--output=json", *words])

    def stores(self):
        """Returns the listed stores by the ordinals of their pods."""
        listed = self.rasputin("store", "ls")
        stores = {int(re.match(r"rasputin-(\d+)", one["peer_address"])[1]): one for one in listed}
        self.assertEqual(len(stores), len(listed), "two stores have one address")
        return stores

    def store_ids(self):
        return {ordinal: store["store_id"] for ordinal, store in self.stores().items()}

    def wait(self, claim, holds):
        deadline = time.monotonic() + _WAIT_SECONDS
        while not holds():
            self.assertLess(time.monotonic(), deadline, f"waited in vain until {claim}")
            time.sleep(0.5)
        print(f"{type(self).__name__} {time.monotonic() - self.began:5.1f} s: {claim}", flush=True)

    def settle(self):
        self.wait(f"{self.set['spec']['replicas']} pods are ready", self.controller.is_settled)

    def wait_for_replicas(self, patient=_PATIENT):
        """Balancing leaves a range alone for a minute after a move. An operator need not wait."""
        def all_have(claim):
            stores = self.stores()
            return sorted(stores) == sorted(self.controller.pods) and all(
                map(claim, stores.values()))
        self.wait("each pod has an active store",
                  lambda: all_have(lambda store: store["wanted"] == "active"))
        if patient:
            self.wait("each store has replicas", lambda: all_have(lambda one: one["ranges"] >= 2))
        elif len(self.controller.pods) > 3:
            self.move_to_added_stores()

    def move_to_added_stores(self):
        """Gives two ranges a replica on each store but the seeds', which is the hardest case."""
        ids = self.store_ids()
        added = {store for ordinal, store in ids.items() if ordinal >= 3}

        def moved():
            ranges = self.rasputin("range", "ls")
            for one in (ranges[0], ranges[-1]):
                members = {replica["store_id"] for replica in one["replicas"]
                           if replica["role"] != "learner"}
                if not added <= members:
                    # This may fail if the cluster moves the same range just now.
                    self._run("range", "replicas", str(one["range_id"]), "replace",
                              str(min(members - added)), str(min(added - members)))
                    return False
            return True
        self.wait("the added stores share ranges", moved)

    def scale(self, replicas):
        """Returns the pods that were there before."""
        pods = self.controller.pods
        self.set["spec"]["replicas"] = replicas
        return pods

    def restart_all(self):
        """Does what `kubectl rollout restart` does."""
        template = copy.deepcopy(self.set["spec"]["template"])
        template["metadata"]["annotations"] = {"restartedAt": str(time.time())}
        self.set["spec"]["template"] = template

    @contextlib.contextmanager
    def load(self):
        """Keeps clients writing, and afterwards checks their writes and what was seen meanwhile."""
        witness = self.operator.start(["/usr/bin/witness", "rasputin:8880", self.certs],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._loaded = True
        with witness, concurrent.futures.ThreadPoolExecutor(1) as thread:
            watch = thread.submit(self._watch_replicas, witness)
            try:
                yield
            except BaseException:
                witness.kill()
                raise
            finally:
                self._loaded = False
            looks, short = watch.result()
            counts = json.loads(witness.communicate()[0])
        print(f"{type(self).__name__}: {counts['acknowledged']} acknowledged writes, "
              f"{counts['lost']} lost, {counts['failed']} failed calls; {looks} looks at a range, "
              f"{len(short)} with fewer than two replicas that run and have caught up", flush=True)
        self.assertGreater(min(counts["acknowledged"], looks), 0)
        self.assertEqual((counts["lost"], counts["failed"], short), (0, 0, []))

    def _watch_replicas(self, witness):
        def running():
            return {ordinal for ordinal, pod in self.controller.pods.items() if pod.is_running()}

        ordinals, looks, short = {}, 0, []
        seen = {str(one["range_id"]): time.monotonic() for one in self.rasputin("range", "ls")}
        while self._loaded:
            before = running()
            print(file=witness.stdin, flush=True)
            ranges = json.loads(witness.stdout.readline())
            there = before | running()
            if any(store not in ordinals for stores in ranges.values() for store in stores):
                ordinals |= {store: ordinal for ordinal, store in self.store_ids().items()}
            now = time.monotonic()
            seen |= dict.fromkeys(ranges, now)
            for range_id in seen:
                stores = [one for one in ranges.get(range_id, []) if ordinals.get(one) in there]
                is_known = range_id in ranges or now > seen[range_id] + _UNSEEN_SECONDS
                if is_known and len(stores) < 2:
                    short.append(f"range {range_id} at {now - self.began:.1f} s: {stores}")
            looks += len(ranges)
            time.sleep(0.1)
        return looks, short


def manual_commands(pattern):
    """Returns the words that the pattern's group matches in lines of the manual."""
    text = pathlib.Path("docs/operate/kubernetes.md").read_text()
    return [shlex.split(line) for line in re.findall(f"(?m)^{pattern}$", text)]
