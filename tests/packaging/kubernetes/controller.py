"""Does the work of the controllers of a StatefulSet and of its headless Services.

It follows updateStatefulSet in Kubernetes' pkg/controller/statefulset, for parallel pods: all
missing pods are made at once, all surplus ones are deleted at once, and an update goes from the
highest ordinal down without looking at the lower ones.
"""

import concurrent.futures
import copy
import time

from tests.packaging.kubernetes import kubelet

_ZONE = "topology.kubernetes.io/zone"


class Controller:
    """Versions of Kubernetes that ignore minReadySeconds for parallel pods update the fastest."""

    def __init__(self, machine, zones, honours_min_ready):
        self.set = machine.api.objects["StatefulSet/rasputin"]
        assert self.set["spec"]["podManagementPolicy"] == "Parallel"
        self.pods = {}  # It maps an ordinal to its pod, and is replaced as a whole.
        self.all_pods = []
        self._machine, self._zones = machine, zones
        self._ready_seconds = self.set["spec"]["minReadySeconds"] if honours_min_ready else 0
        self._ended = False
        self._work = concurrent.futures.ThreadPoolExecutor(1).submit(self._run)

    def close(self):
        self._ended = True
        concurrent.futures.wait([self._work])
        for pod in self.all_pods:
            pod.abandon()
        concurrent.futures.wait([pod.life for pod in self.all_pods])
        self._work.result()

    def is_settled(self):
        """Says whether `kubectl rollout status` would return, with no pod left to terminate."""
        if self._work.done():
            self._work.result()
        pods, spec = self.pods, self.set["spec"]
        return sorted(pods) == list(range(spec["replicas"])) and all(
            pod.revision == spec["template"] and self._is_available(pod) for pod in pods.values())

    def _is_available(self, pod):
        since = pod.ready_since
        return (pod.deadline is None and since is not None
                and time.monotonic() >= since + self._ready_seconds)

    def _run(self):
        while not self._ended:
            for pod in self.pods.values():
                if pod.life.done():
                    pod.life.result()
            self.pods = {key: pod for key, pod in self.pods.items() if not pod.life.done()}
            self._reconcile(self.set["spec"]["replicas"], self.set["spec"]["template"])
            self._publish()
            time.sleep(0.05)

    def _reconcile(self, replicas, template):
        if "StatefulSet/rasputin" not in self._machine.api.objects:
            replicas = 0  # The garbage collector deletes the pods.
        for ordinal in range(replicas):
            if ordinal not in self.pods:
                self._create(ordinal, template)
        for ordinal, pod in self.pods.items():
            if ordinal >= replicas:
                pod.delete()
        for pod in (self.pods[ordinal] for ordinal in reversed(range(replicas))):
            if pod.revision != template:
                pod.delete()
            if not self._is_available(pod):
                return

    def _create(self, ordinal, template):
        name = f"{self.set['metadata']['name']}-{ordinal}"
        placed = copy.deepcopy(template)
        if self._zones:
            placed["metadata"]["labels"][_ZONE] = self._zones[ordinal % len(self._zones)]
        claims = [claim["metadata"]["name"] for claim in self.set["spec"]["volumeClaimTemplates"]]
        pod = kubelet.Pod(self._machine, name, placed, {one: f"{one}-{name}" for one in claims})
        pod.revision = template
        self.all_pods.append(pod)
        self.pods = {**self.pods, ordinal: pod}

    def _publish(self):
        names = {}
        for service in list(self._machine.api.objects.values()):
            if service["kind"] != "Service":
                continue
            name = f"{service['metadata']['name']}.{self._machine.api.namespace}.svc.cluster.local"
            # Clients connect to the first address, so that is the pod which leaves first.
            for _, pod in sorted(self.pods.items(), reverse=True):
                ready = pod.ready_since is not None and pod.deadline is None
                if ready or service["spec"].get("publishNotReadyAddresses"):
                    names.setdefault(name, []).append(pod.address)
                    if service["metadata"]["name"] == self.set["spec"]["serviceName"]:
                        names[f"{pod.name}.{name}"] = [pod.address]
        self._machine.dns.names = names
