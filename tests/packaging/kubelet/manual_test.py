"""Types the manual's page on Kubernetes under a real kubelet. run.sh starts it."""

import contextlib
import json
import os
import pathlib
import re
import time
import unittest

import yaml

from machine import Machine

_MANUAL = pathlib.Path("docs/operate/kubernetes.md").read_text()
_NODES = "--selector=app.kubernetes.io/component=server"
_SOUND = "No problems"
# Without --timeout, a command would give the emulation only 5 s for its handshake.
_PATIENT = "rasputin --timeout=1m"
machine = None


def setUpModule():
    global machine
    machine = Machine(pathlib.Path(os.environ["RASPUTIN_MACHINE"]))
    unittest.addModuleCleanup(machine.close)
    # Both images may have the same name.
    machine.run("""bash /share/start_kubernetes.sh
        cp -r /share/deploy /share/dist .
        cp -r /share/released/deploy released
        ctr -n k8s.io images import /share/released/rasputin-image.tar
        ctr -n k8s.io images tag docker.io/library/rasputin:{0.5.0,released}""")
    machine.run(lines_of("images import").replace("sudo k3s ctr", "ctr -n k8s.io"))


def lines_of(*patterns):
    """Returns the first command of the manual that contains each pattern."""
    return "\n".join(re.search(rf"(?m)^(?=sudo |kubectl |rasputin )(?=.*{pattern})[^#\n]*",
                               _MANUAL)[0] for pattern in patterns)


def block_of(beginning):
    return re.search(rf"(?s)```\n({beginning}.*?)```", _MANUAL)[1]


class Cluster(unittest.TestCase):
    namespace = "shop"

    def setUp(self):
        self.overlay = yaml.safe_load(block_of("resources:")) | {"images": []}

    def kubectl(self, words):
        return machine.run(f"kubectl -n {self.namespace} {words}")

    def in_pod(self, words):
        return machine.attempt(f"kubectl -n {self.namespace} exec rasputin-0 -- {_PATIENT} {words}")

    def apply(self, folder="deploy", **changes):
        self.overlay |= changes
        if machine.attempt(f"kubectl get namespace {self.namespace}")[0]:
            machine.run(lines_of("create namespace").replace("shop", self.namespace))
        (machine.share / "overlay").write_text(yaml.dump(self.overlay))
        machine.run(f"install -D /share/overlay {folder}/shop/kustomization.yaml\n"
                    f"kubectl apply -k {folder}/shop")

    def pods(self):
        code, output = machine.attempt(f"kubectl -n {self.namespace} get pods {_NODES} -o json")
        return [] if code else json.loads(output)["items"]

    def settle(self, count=3, gone=()):
        """Waits until just so many pods are there and ready, and none of those that are `gone`."""
        old = {pod["metadata"]["uid"] for pod in gone}

        def is_settled(pod):
            return (pod["metadata"]["uid"] not in old and "deletionTimestamp" not in pod["metadata"]
                    and pod["status"].get("containerStatuses", [{}])[0].get("ready", False))
        machine.wait(f"{count} pods are ready",
                     lambda: list(map(is_settled, self.pods())) == [True] * count, 5)

    @contextlib.contextmanager
    def step(self, name, seconds_max=None):
        began = time.monotonic()
        print(f"\n=== {name}", flush=True)
        try:
            yield
        except AssertionError:
            print(machine.attempt(f"set +e; kubectl -n {self.namespace} get pods,events\n"
                                  "tail -n 30 /var/log/pods/*/*/*.log")[1], flush=True)
            raise
        seconds = time.monotonic() - began
        print(f"{name}: {seconds / 60:.1f} minutes", flush=True)
        self.assertLess(seconds, seconds_max or float("inf"))

    def examine(self):
        """Prints the pods and what doctor says, and returns the latter."""
        doctor = self.in_pod("doctor")[1]
        print(self.kubectl("get pods") + doctor, end="", flush=True)
        return doctor

    def run_backup(self):
        machine.run(lines_of("create job").replace("shop", self.namespace))
        self.kubectl("wait --for=condition=complete job/backup-now --timeout=10m")
        log = self.kubectl("logs job/backup-now")
        self.kubectl("delete job backup-now")
        return log

    def expect_stranger_refused(self):
        """The machine enforces no network policy, so the pod reaches the nodes."""
        self.kubectl("run stranger --image=rasputin:0.5.0 --restart=Never --command -- "
                     f"/usr/bin/{_PATIENT} --endpoints=rasputin:8880 kv set greeting stranger")
        phase = "get pod stranger -o jsonpath={.status.phase}"
        machine.wait("the stranger has ended", lambda: self.kubectl(phase).endswith("ed"))
        self.assertEqual(self.kubectl(phase), "Failed")
        self.assertIn("takes only TLS", self.kubectl("logs stranger"))
        self.kubectl("delete pod stranger")

    def remove(self):
        machine.run(lines_of("--cascade=foreground", "delete -k deploy/shop"))
        self.assertIn("rasputin-backup", self.kubectl("get pvc"))
        machine.run(lines_of("delete namespace"))
        self.assertNotIn("shop", machine.run("kubectl get namespaces"))


class Laptop(Cluster):
    namespace = "rasputin"

    def secret_and_pods(self):
        secret = json.loads(self.kubectl("get secret rasputin-secret -o json"))["data"]["secret"]
        return secret, [(pod["metadata"]["uid"], pod["metadata"].get("deletionTimestamp"))
                        for pod in self.pods()]

    def test_the_first_section_gives_a_sound_cluster_that_is_soon_gone(self):
        with self.step("first start"):
            machine.run(lines_of("apply -k deploy/laptop", "-n rasputin rollout", "kv set"))
            self.assertEqual(self.in_pod("kv get greeting")[1].splitlines()[-1], "hello")
            machine.run(lines_of("-- rasputin doctor"))
            self.assertRegex(self.examine(), f"(?s)(?=.*{_SOUND}).*can lose 1 node, 0 hosts")
        with self.step("a second apply"):
            before = self.secret_and_pods()
            for more in ("", " --server-side --force-conflicts"):
                machine.run(lines_of("apply -k deploy/laptop") + more)
                self.assertEqual(self.secret_and_pods(), before)
        with self.step("a pod without a credential"):
            self.expect_stranger_refused()
        with self.step("a backup"):
            self.assertRegex(self.run_backup(), r"default +1")
        with self.step("removal", seconds_max=120):
            machine.run(lines_of("delete -k deploy/laptop"))
            self.assertNotIn("rasputin", machine.run("kubectl get namespaces"))


class Base(Cluster):
    def test_on_one_machine_it_names_the_pods_that_are_missing(self):
        with self.step("the base on one machine"):
            self.apply()
            machine.wait("a pod runs", lambda: "Running" in self.kubectl("get pods"))
            running, = [pod["metadata"]["name"] for pod in self.pods()
                        if pod["status"]["phase"] == "Running"]
            ask = f"kubectl -n shop exec {running} -- rasputin cluster status"
            machine.wait("it has asked the others", lambda: "seeds do" in machine.attempt(ask)[1])
            status = machine.attempt(ask)[1]
            print(self.kubectl("get pods") + status, end="")
            self.assertCountEqual([running, *re.findall(r"(rasputin-\d)\.", status)],
                                  ["rasputin-0", "rasputin-1", "rasputin-2"])
            self.assertNotIn("cluster init", status)
        with self.step("removal", seconds_max=120):
            self.remove()


class Deletion(Cluster):
    namespace = "other"  # It stays after this, with its volumes.

    def test_no_hook_waits_for_a_cluster_that_is_deleted(self):
        with self.step("a hook waits"):
            self.apply(components=["../one_machine"], namespace=self.namespace)
            self.settle()
            self.kubectl("cordon laptop")
            self.addCleanup(self.kubectl, "uncordon laptop")
            self.kubectl("delete pod rasputin-0")
            self.kubectl("delete pod rasputin-1 --wait=false")
            machine.wait("the hook waits",
                         lambda: "pod-stop-waits" in self.kubectl("logs rasputin-1"))
        with self.step("deletion of everything at once", seconds_max=120):
            machine.run("kubectl delete -k deploy/shop --wait=false")
            machine.wait("the pods are gone", lambda: "No res" in self.kubectl("get pods"))


class Update(Cluster):
    """A client writes all the time. No write may be lost, and only a reset may fail one."""

    def steps(self):
        return [self.start_the_former_release, self.forget_the_component, self.update,
                self.move_to_the_secret]

    def test_from_the_former_release_to_the_removal(self):
        self.failed, self.as_root = 0, False
        for step in self.steps():
            with self.step(step.__name__.replace("_", " ")):
                step()
                self.examine()
                self.count_writes(may_fail=step.__name__ == "reset")
        machine.wait("doctor finds no problem", lambda: _SOUND in self.in_pod("doctor")[1])
        with self.step("removal", seconds_max=120):
            self.remove()

    def writes(self, outcome):
        """Returns the seconds that each write with this outcome took, by its key."""
        text = "\n".join(path.read_text() for path in (machine.share / "writes").iterdir())
        return {key: float(seconds)
                for key, seconds in re.findall(rf"(?m)^{outcome} (\S+) (\S+)\n", text)}

    def await_writes(self):
        before = len(self.writes("acknowledged"))
        machine.wait("the client writes", lambda: len(self.writes("acknowledged")) > before + 5)

    def find_missing(self, keys, collection="default"):
        program = (f"trap 'cat forward.log' EXIT; {_PATIENT} --certs-dir=certs/root"
                   if self.as_root else f"kubectl -n shop exec rasputin-0 -- {_PATIENT}")
        found = machine.run(f"{program} kv scan --prefix=writer/ --collection={collection}")
        return set(keys) - set(re.findall(r"(?m)^(\S+)\t\d+\t\1$", found))

    def count_writes(self, may_fail):
        self.await_writes()
        acknowledged, before = self.writes("acknowledged"), self.failed
        self.failed, lost = len(self.writes("failed")), self.find_missing(acknowledged)
        print(f"so far {len(acknowledged)} acknowledged writes, {self.failed} failed, "
              f"{len(lost)} lost; the slowest took {max(acknowledged.values()):.1f} s")
        self.assertEqual(sorted(lost)[:10], [])
        self.assertTrue(may_fail or self.failed == before, "writes have failed")

    def store_ids(self):
        listed = self.in_pod("--output=json store ls 2>/dev/null")
        return [] if listed[0] else sorted(one["store_id"] for one in json.loads(listed[1]))

    def restarts(self):
        return [pod["status"]["containerStatuses"][0]["restartCount"] for pod in self.pods()]

    def start_the_former_release(self):
        self.apply("released", components=["../one_machine"],
                   images=[{"name": "rasputin", "newTag": "released"}])
        machine.run(lines_of("-n shop rollout status", "cluster status"))
        self.kubectl("create -f /share/writer.yaml")
        self.await_writes()

    def roll_out(self, *components):
        old = self.pods()
        self.apply(components=["../one_machine", *components])
        self.settle(gone=old)

    def set_up_writer(self, certs_dir, token_file=""):
        self.kubectl(f"set env deployment/writer RASPUTIN_CERTS_DIR={certs_dir} "
                     f"RASPUTIN_TOKEN_FILE={token_file}")
        self.kubectl("rollout status deployment/writer")

    def forget_the_component(self):
        old = self.pods()
        self.apply(images=[])
        machine.wait("the last pod says what to do", lambda: "deploy/insecure" in machine.attempt(
            "kubectl -n shop logs rasputin-2 -c start")[1])
        self.await_writes()
        for before, now in zip(old[:2], self.pods()):
            self.assertEqual(now["metadata"]["uid"], before["metadata"]["uid"])
            self.assertNotIn("deletionTimestamp", now["metadata"])

    def update(self):
        old = self.pods()
        self.apply(components=["../one_machine", "../insecure"])
        self.kubectl("delete pod rasputin-2 --ignore-not-found --wait=false")
        self.settle(gone=old)
        print(self.kubectl("exec rasputin-0 -- rasputin cluster upgrade --finish"), end="")

    def move_to_the_secret(self):
        self.roll_out("../tls_optional")
        machine.run(lines_of("credential create"))
        self.set_up_writer("/web", "/web/token")
        self.roll_out()
        self.expect_stranger_refused()


class Life(Update):
    def steps(self):
        return [*super().steps(), self.exceed_the_memory, self.delete_all_pods, self.scale,
                self.lose_a_volume, self.reset, self.back_up_and_restore, self.open_again,
                self.move_to_certificates]

    def exceed_the_memory(self):
        def status():
            return self.pods()[1]["status"]["containerStatuses"][0]
        container = status()["containerID"].partition("//")[2]
        machine.run(f"echo 4M >$(find /sys/fs/cgroup -name '*{container}.scope')/memory.max")
        machine.wait("the container has restarted", lambda: status()["restartCount"])
        self.assertEqual(status()["lastState"]["terminated"]["reason"], "OOMKilled")
        self.settle()

    def delete_all_pods(self):
        old = self.pods()
        self.kubectl(f"delete pods {_NODES} --wait=false")
        self.settle(gone=old)

    def scale(self):
        ids = self.store_ids()
        self.kubectl("scale statefulset rasputin --replicas=4")
        self.settle(4)
        self.assertEqual(len(self.store_ids()), 4)
        machine.run(lines_of("--replicas=3"))
        self.settle()
        self.assertEqual(self.store_ids(), ids)

    def lose_a_volume(self):
        ids, old = self.store_ids(), self.pods()
        self.kubectl("delete pvc/data-rasputin-1 pod/rasputin-1 --wait=false")
        self.settle(gone=old[1:2])
        machine.wait("a new store has replaced the old one",
                     lambda: len(now := self.store_ids()) == 3 and now != ids)
        self.assertEqual(self.restarts(), [0] * 3)

    def reset(self):
        machine.reset()
        machine.wait("all containers have restarted", lambda: min(self.restarts(), default=0), 10)
        self.settle()

    def back_up_and_restore(self):
        saved = self.writes("acknowledged")
        name = re.search(r"backup-\d[\w.-]+\w", self.run_backup())[0]
        job = json.loads(machine.run(lines_of("create job") + " --dry-run=client -o json"))
        job["metadata"] = {"name": "restore"}
        job["spec"]["template"]["spec"]["containers"][0]["args"][-3:] = [
            "restore", f"/var/lib/rasputin/backups/{name}", "--collection=default", "--into=old"]
        (machine.share / "restore.json").write_text(json.dumps(job))
        self.kubectl("create -f /share/restore.json")
        self.kubectl("wait --for=condition=complete job/restore --timeout=10m")
        self.assertEqual(self.find_missing(saved, "old"), set())

    def open_again(self):
        self.roll_out("../tls_optional")
        self.set_up_writer("")
        self.roll_out("../insecure")

    def move_to_certificates(self):
        ids = self.store_ids()
        machine.run(lines_of("certs create", "certs user", "=certs/rasputin",
                             "from-file=certs/root", "=certs/backup"))
        self.roll_out("../secure", "../tls_optional")
        self.set_up_writer("/certs")
        self.roll_out("../secure")
        self.assertEqual(self.store_ids(), ids)
        self.assertIn("takes only TLS", self.in_pod("--certs-dir= store ls")[1])
        machine.run(lines_of("port-forward rasputin-0 8880").replace("&", "&>forward.log &"))
        machine.wait("the port is forwarded", lambda: ":8880" in machine.run("ss -ltn"))
        machine.run(lines_of("role create", "user create"))
        self.as_root = True
        since = machine.run("sleep 11; date -u +%FT%TZ").strip()  # A node logs one failure in 10 s.
        log = self.run_backup() + self.kubectl(f"logs {_NODES} --since-time={since} --tail=-1")
        self.assertNotRegex(log, "(?i)handshake.failed")


def load_tests(loader, *_):
    """Life begins with the steps of Update, which therefore runs only if it is named."""
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, (Base, Deletion, Laptop, Life)))
