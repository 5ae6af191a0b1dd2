"""Gives a test a real control plane, the manual's overlay, an operator's commands, and load."""

import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import time

import yaml

from tests.harness import control_plane, programs
from tests.packaging.install import harness
from tests.packaging.kubernetes import pod_runner, pods

_MANUAL = pathlib.Path("docs/operate/kubernetes.md").read_text()
_WAIT_SECONDS = 240
_GAP_SECONDS_MAX = 5
_SPLIT_KEYS = "24568"
_PATIENT = "RASPUTIN_PATIENT" in os.environ
# A range without a leader that answers counts as a range without replicas after this time.
_UNSEEN_SECONDS = 10
_CERTS = "/etc/rasputin/certs"


@functools.cache
def _kubernetes():
    if "TEST_TMPDIR" in os.environ:
        os.environ.pop("HOME", None)  # Bazel's is temporary, and the programs are to be kept.
    return control_plane.install()


class Scenario(harness.TestCase):
    """`create` or `start_kubernetes` comes first. A failure shows the logs of all pods."""

    @classmethod
    def setUpClass(cls):
        _kubernetes()  # This may need the machine's network, which each test leaves.

    def start_kubernetes(self, gates="", prefix=""):
        self.began, self.name = time.monotonic(), prefix + "rasputin"
        witness = os.path.join(programs.bin_folder(), "tests/packaging/kubernetes/witness")
        self.programs = {os.path.basename(path): os.path.realpath(path)
                         for path in (*programs.TODAY, witness)}
        self.start(self.programs["rasputind"], "--dev", "--etcd-keyspace=etcd",
                   f"--storage-dir={self.folder}/etcd")
        self.plane = self.enterContext(control_plane.ControlPlane(
            _kubernetes(), self.folder / "plane", ["http://127.0.0.1:2379"], scheduler=True,
            gates=gates))
        self.plane.start()
        self.machine = pods.Machine(self.folder, self.programs, self.plane, "shop")
        self.runner = self.enterContext(contextlib.closing(pod_runner.PodRunner(self.machine)))
        for name in ("base", "secure", "insecure", "tls_optional", "backups_without_secret"):
            shutil.copytree(f"deploy/{name}", self.folder / "deploy" / name)
        (self.folder / "deploy/shop").mkdir()
        self.kubectl("create", "namespace", "shop")
        self.overlay = {}

    def create(self, replicas=3, gates="", prefix="", **more):
        """Applies the manual's overlay to a new control plane, and waits for the cluster."""
        self.start_kubernetes(gates, prefix)
        self.overlay = yaml.safe_load(re.search(r"(?s)```\n(resources:.*?)```", _MANUAL)[1])
        self.overlay["images"][0]["newName"] = "registry.example/rasputin"
        self.apply(namePrefix=prefix, replicas=[{"name": "rasputin", "count": replicas}], **more)
        self.settle()
        self.act_with(None if "../insecure" in more.get("components", ()) else "secret")
        for key in _SPLIT_KEYS:
            self.rasputin("range", "split", key)
        self.wait_for_replicas()

    def _callTestMethod(self, method):
        self.runner = None
        try:
            method()
        except AssertionError:
            for pod in self.runner.all_pods if self.runner else []:
                print(f"--- {pod.folder.name}", *pod.log().splitlines()[-30:], sep="\n")
            raise

    def kubectl(self, *words):
        return harness.run(_kubernetes() / "kubectl", f"--kubeconfig={self.plane.kubeconfig}",
                           f"--cache-dir={self.folder}/cache", "-n", "shop", *words,
                           cwd=self.folder)

    def shell(self, line):
        folders = (_kubernetes(), os.path.dirname(self.programs["rasputin"]), os.environ["PATH"])
        return harness.run("bash", "-ec", line, cwd=self.folder, env={
            "PATH": ":".join(map(str, folders)), "HOME": self.folder,
            "KUBECONFIG": self.plane.kubeconfig})

    def write_overlay(self, **changes):
        self.overlay |= changes
        (self.folder / "deploy/shop/kustomization.yaml").write_text(yaml.dump(self.overlay))

    def apply(self, **changes):
        self.write_overlay(**changes)
        return self.kubectl("apply", "-k", "deploy/shop")

    def all_node_pods(self):
        """Returns every pod that the StatefulSet has ever had."""
        return [pod for pod in self.runner.all_pods if pod.container["name"] == "rasputind"]

    def apply_image(self, tag):
        self.apply(images=[self.overlay["images"][0] | {"newTag": tag}])

    def make_secrets(self):
        for words in manual_commands(r"rasputin (certs (?:create|user) (?!.*--renew).*)"):
            harness.run(self.programs["rasputin"], *words, cwd=self.folder)
        for words in manual_commands(r"kubectl -n shop (create secret generic .*=certs/.*)"):
            self.kubectl(*words)

    def act_as_root(self):
        self.act_with("root")

    def act_with(self, name):
        """Gives the operator the cluster's "secret", the certificate of "root", or nothing."""
        secret = {"secretName": f"{self.name}-{name}", "defaultMode": 0o440}
        self.operator = self.job(volumes=[{"name": name, "secret": secret}] if name else [])
        self.certs = _CERTS if name == "root" else ""
        self.secret_file = f"{_CERTS}/secret" if name == "secret" else ""

    def job(self, volumes=None):
        """Returns a pod like those of the backups. Other `volumes` are mounted as credentials."""
        cron_job = self.plane.check(
            "GET", f"/apis/batch/v1/namespaces/shop/cronjobs/{self.name}-backup")
        pod = cron_job["spec"]["jobTemplate"]["spec"]["template"]
        if volumes is not None:
            pod["spec"]["volumes"] = volumes
            pod["spec"]["containers"][0] |= {"env": [], "volumeMounts": [
                {"name": one["name"], "mountPath": _CERTS, "readOnly": True} for one in volumes]}
        return self.enterContext(contextlib.closing(pods.Sandbox(self.machine, pod)))

    @property
    def pods(self):
        """The pods of the StatefulSet, by their ordinals."""
        return {int(found[1]): pod for name, pod in self.runner.pods.items()
                if (found := re.fullmatch(rf"{self.name}-(\d+)", name))}

    def rasputin(self, *words):
        """Runs a command in the operator's pod, and returns its JSON."""
        code, output, complaints = self.attempt(*words)
        self.assertEqual(code, 0, f"{words}: {complaints}")
        return json.loads(output)

    def attempt(self, *words, ordinal=None):
        host = self.name if ordinal is None else f"{self.name}-{ordinal}.{self.name}-peer.shop.svc"
        credential = (f"--certs-dir={self.certs}" if self.certs
                      else f"--secret-file={self.secret_file}")
        return self.operator.complete(
            ["/usr/bin/rasputin", f"--endpoints={host}:8880", credential,
             "--timeout=60s", "--output=json", *words])

    def stores(self):
        """Returns the listed stores by the ordinals of their pods."""
        listed = self.rasputin("store", "ls")
        stores = {int(re.search(r"-(\d+)\.", one["peer_address"])[1]): one for one in listed}
        self.assertEqual(len(stores), len(listed), "two stores have one address")
        return stores

    def store_ids(self):
        return {ordinal: store["store_id"] for ordinal, store in self.stores().items()}

    def wait(self, claim, holds):
        deadline = time.monotonic() + _WAIT_SECONDS
        while not holds():
            self.runner.expect_alive()
            self.assertLess(time.monotonic(), deadline, f"waited in vain until {claim}")
            time.sleep(0.5)
        print(f"{time.monotonic() - self.began:5.1f} s: {claim}", flush=True)

    def settle(self):
        """Waits until all pods that are wanted are up to date and ready, and no other is left."""
        def is_settled():
            wanted = self.plane.check(
                "GET", f"/apis/apps/v1/namespaces/shop/statefulsets/{self.name}")
            status, count, running = wanted["status"], wanted["spec"]["replicas"], self.pods
            return (status.get("observedGeneration") == wanted["metadata"]["generation"]
                    and status.get("readyReplicas", 0) == len(running) == count
                    and all(pod.ready and pod.deadline is None and status["updateRevision"]
                            == pod.metadata["labels"]["controller-revision-hash"]
                            for pod in running.values()))
        self.wait("the pods are ready", is_settled)

    def wait_for_replicas(self, patient=_PATIENT):
        """Balancing leaves a range alone for a minute after a move. An operator need not wait."""
        def all_have(claim):
            stores = self.stores()
            return sorted(stores) == sorted(self.pods) and all(
                map(claim, stores.values()))
        self.wait("each pod has an active store",
                  lambda: all_have(lambda store: store["wanted"] == "active"))
        if patient:
            self.wait("each store has replicas", lambda: all_have(lambda one: one["ranges"] >= 2))
        elif len(self.pods) > 3:
            self.move_to_added_stores()

    def move_to_added_stores(self):
        """Gives two ranges a replica on each store but the seeds', which is the hardest case."""
        ids = self.store_ids()
        added = {store for ordinal, store in ids.items() if ordinal >= 3}

        def moved():
            ranges = [one for one in self.rasputin("range", "ls")
                      if one["collection"] != "(vacant)"]
            for one in (ranges[0], ranges[-1]):
                members = {replica["store_id"] for replica in one["replicas"]
                           if replica["role"] != "learner"}
                if not added <= members:
                    # This may fail if the cluster moves the same range just now.
                    self.attempt("range", "replicas", str(one["range_id"]), "replace",
                                 str(min(members - added)), str(min(added - members)))
                    return False
            return True
        self.wait("the added stores share ranges", moved)

    def scale(self, replicas):
        """Returns the pods that were there before."""
        before = self.pods
        self.overlay["replicas"][0]["count"] = replicas
        self.kubectl("scale", "statefulset", self.name, f"--replicas={replicas}")
        return before

    def delete_pods(self, *ordinals):
        """Waits until the pods have successors."""
        old = [self.pods[ordinal] for ordinal in ordinals]
        self.kubectl("delete", "pod", "--wait=false", *(pod.name for pod in old))
        self.wait(f"the pods {ordinals} are new",
                  lambda: all(self.runner.pods.get(pod.name, pod) is not pod for pod in old))

    def lose_volumes(self, *ordinals):
        for ordinal in ordinals:
            self.pods[ordinal].held = True
        self.kubectl("delete", "pvc", "--wait=false",
                     *(f"data-{self.name}-{ordinal}" for ordinal in ordinals))
        self.delete_pods(*ordinals)

    @contextlib.contextmanager
    def load(self, faults=False):
        """Keeps clients writing, and afterwards checks their writes and what was seen meanwhile.

        Without `faults`, no call may fail, and each range must always have two current replicas.
        """
        witness = self.operator.start(
            ["/usr/bin/witness", f"{self.name}:8880", self.certs, self.secret_file],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._loaded = True
        with witness, concurrent.futures.ThreadPoolExecutor(1) as thread:
            try:
                print(file=witness.stdin, flush=True)
                witness.stdout.readline()  # It has reached the cluster.
                watch = None if faults else thread.submit(self._watch_replicas, witness)
                yield
            except BaseException:
                # Killing its parent would not end it, because it has changed its user.
                with contextlib.suppress(OSError, ValueError):
                    os.kill(pods.child_of(witness), signal.SIGKILL)
                raise
            finally:
                self._loaded = False
            short = watch.result() if watch else []
            counts = json.loads(witness.communicate()[0])
        print(f"{self._testMethodName}: {counts['acknowledged']} acknowledged writes, "
              f"{counts['lost']} lost, {counts['failed']} failed calls, "
              f"longest gap {counts['gap_seconds']:.1f} s", flush=True)
        self.assertGreater(counts["acknowledged"], 0)
        self.assertEqual((counts["lost"], 0 if faults else counts["failed"], short), (0, 0, []))
        self.assertLessEqual(counts["gap_seconds"], _GAP_SECONDS_MAX)

    def _watch_replicas(self, witness):
        def running():
            return {ordinal for ordinal, pod in self.pods.items() if pod.is_running()}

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
        self.assertGreater(looks, 0)
        return short


def manual_block(beginning):
    """Returns the block of the manual that begins so."""
    return re.search(rf"(?s)```\n({re.escape(beginning)}.*?)```", _MANUAL)[1]


def manual_commands(pattern):
    """Returns the words that the pattern's group matches in lines of the manual."""
    return [shlex.split(line) for line in re.findall(f"(?m)^{pattern}$", _MANUAL)]
