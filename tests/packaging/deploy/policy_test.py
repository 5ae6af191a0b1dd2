#!/usr/bin/python3
"""Checks what the types of Kubernetes cannot say about deploy/base.

Security as in the restricted Pod Security Standard and stricter, probes without a quorum, names,
ports and counts that agree with one another and with the flags of rasputind.
"""

import re
import sys
import unittest

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
import manifests

_LABELS = "app.kubernetes.io/name", "app.kubernetes.io/component"
_FLAGS_SOURCE = "server/os/flags/flags.h"
_NAMESPACE = "shop"
# The least memory to which a node can fit its defaults.
_MEMORY_BYTES_MIN = 512 << 20


def arguments_of(template, container, pod_name):
    """The flags of a container as {name: value}, with references to its environment replaced."""
    environment = manifests.environment_of(template, container, pod_name)
    flags = {}
    for argument in container["args"]:
        name, _, value = argument.partition("=")
        flags[name.lstrip("-")] = re.sub(r"\$\((\w+)\)", lambda found: environment[found.group(1)],
                                         value)
    return flags


def size_bytes(text):
    """A quantity of Kubernetes in bytes."""
    number, unit = re.fullmatch(r"(\d+)(Ki|Mi|Gi|Ti|)", text).groups()
    return int(number) << {"": 0, "Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40}[unit]


def default_of(field):
    """The default of a number among the flags, from their declaration."""
    with open(_FLAGS_SOURCE, encoding="utf-8") as opened:
        found = re.search(r" %s = (\d+)(?: << (\d+))?;" % field, opened.read())
    return int(found.group(1)) << int(found.group(2) or 0)


class PolicyTest(unittest.TestCase):
    """Rules of the base; each test is one."""

    @classmethod
    def setUpClass(cls):
        cls.objects = {manifests.name_of(thing): thing
                       for thing in manifests.render("deploy/base")}
        cls.nodes = cls.objects["StatefulSet/rasputin"]["spec"]
        cls.node_pod = cls.nodes["template"]["spec"]
        cls.backups = cls.objects["CronJob/rasputin-backup"]["spec"]
        cls.backup_template = cls.backups["jobTemplate"]["spec"]["template"]
        (cls.follower,) = manifests.render("deploy/s3_backup")
        cls.server = cls.node_pod["containers"][0]

    def pods(self):
        """Every pod template of the base, and that of the continuous backup."""
        return [self.node_pod, self.backup_template["spec"],
                self.follower["spec"]["template"]["spec"]]

    def container_ports(self):
        """The server's ports by name."""
        return {port["name"]: port["containerPort"] for port in self.server["ports"]}

    def flags(self, pod_name="rasputin-0"):
        """The server's flags as the pod of that name gets them."""
        return arguments_of(self.nodes["template"], self.server, pod_name)

    def test_pods_are_restricted(self):
        for pod in self.pods():
            self.assertIs(pod["securityContext"]["runAsNonRoot"], True)
            self.assertGreater(pod["securityContext"]["runAsUser"], 0)
            self.assertEqual(pod["securityContext"]["seccompProfile"], {"type": "RuntimeDefault"})
            for field in ("hostNetwork", "hostPID", "hostIPC"):
                self.assertNotIn(field, pod)
            for volume in pod.get("volumes", []):
                self.assertLessEqual(set(volume),
                                     {"name", "projected", "persistentVolumeClaim", "secret"})

    def test_containers_can_neither_gain_rights_nor_write_to_their_root(self):
        for pod in self.pods():
            for container in pod["containers"] + pod.get("initContainers", []):
                self.assertEqual(container["securityContext"], {
                    "allowPrivilegeEscalation": False,
                    "readOnlyRootFilesystem": True,
                    "capabilities": {"drop": ["ALL"]},
                })

    def test_pods_get_no_token_and_no_links_unasked(self):
        for pod in self.pods():
            self.assertIs(pod["automountServiceAccountToken"], False)
            self.assertIs(pod["enableServiceLinks"], False)

    def test_the_image_has_the_version_of_the_repository(self):
        with open("VERSION", encoding="utf-8") as opened:
            self.assertEqual({pod["containers"][0]["image"] for pod in self.pods()},
                             {"rasputin:" + opened.read().strip()})

    def test_the_user_is_that_of_the_image_and_owns_the_volume(self):
        with open("deploy/image/build.sh", encoding="utf-8") as opened:
            user = int(re.search(r"^user=(\d+)$", opened.read(), re.MULTILINE).group(1))
        for pod in self.pods():
            self.assertEqual(pod["securityContext"]["runAsUser"], user)
            self.assertEqual(pod["securityContext"]["runAsGroup"], user)
        self.assertEqual(self.node_pod["securityContext"]["fsGroup"], user)

    def test_no_probe_that_restarts_asks_for_a_quorum(self):
        # The server's README: /healthz answers while the process does, /readyz once this node has
        # arrived and while it is not cut off.
        for probe, path in (("startupProbe", "/healthz"), ("livenessProbe", "/healthz"),
                            ("readinessProbe", "/readyz")):
            self.assertEqual(self.server[probe]["httpGet"], {"path": path, "port": "http"})
        self.assertEqual(self.container_ports()["http"], int(self.flags()["http-port"]))

    def test_liveness_waits_longer_than_readiness(self):
        def patience(probe):
            return probe["periodSeconds"] * probe["failureThreshold"]
        self.assertGreater(patience(self.server["livenessProbe"]),
                           patience(self.server["readinessProbe"]))

    def test_ports_are_those_of_the_flags(self):
        self.assertEqual(self.container_ports(), {
            "peer": int(self.flags()["peer-port"]),
            "client": int(self.flags()["cli-port"]),
            "http": int(self.flags()["http-port"]),
        })
        peer, *further_peers = self.objects["Service/rasputin-peer"]["spec"]["ports"]
        client, http, *further_clients = self.objects["Service/rasputin"]["spec"]["ports"]
        for port in (peer, client, http):
            self.assertEqual(port["targetPort"], port["name"])
            self.assertEqual(port["port"], self.container_ports()[port["name"]])
        for first, further in ((peer, further_peers), (client, further_clients)):
            self.assertEqual([(port["port"], port["targetPort"]) for port in further],
                             [(first["port"] + step,) * 2 for step in range(1, 16)])

    def test_a_mesh_passes_every_port_through_but_that_of_the_probes(self):
        protocols = {port["port"]: port.get("appProtocol")
                     for one in manifests.render_overlay("etcd") if one["kind"] == "Service"
                     for port in one["spec"]["ports"]}
        self.assertEqual(protocols.pop(self.container_ports()["http"]), "http")
        self.assertEqual(set(protocols.values()), {"tcp"})
        opaque = self.nodes["template"]["metadata"]["annotations"]["config.linkerd.io/opaque-ports"]
        spans = [[int(port) for port in span.split("-")] for span in opaque.split(",")]
        self.assertEqual({port for span in spans for port in range(span[0], span[-1] + 1)},
                         set(protocols))

    def test_every_flag_is_one_of_rasputind(self):
        with open("server/os/flags/flag_table.cc", encoding="utf-8") as opened:
            source = opened.read()
        for flag in self.flags():
            self.assertTrue('"%s"' % flag in source, "rasputind has no flag --%s" % flag)

    def test_seeds_are_what_the_replicas_advertise(self):
        service = self.nodes["serviceName"]
        names = ["%s-%d" % (self.objects["StatefulSet/rasputin"]["metadata"]["name"], number)
                 for number in range(self.nodes["replicas"])]
        addresses = ["%s:%s" % (self.flags(name)["advertise-host"], self.flags()["peer-port"])
                     for name in names]
        self.assertEqual(addresses, ["%s.%s.%s.svc:7770" % (name, service, _NAMESPACE)
                                     for name in names])
        for name in names:
            self.assertEqual(self.flags(name)["seed-peers"].split(","), addresses)

    def test_the_permit_to_found_is_the_file_that_the_init_container_makes(self):
        (start,) = self.node_pod["initContainers"]
        flags = arguments_of(self.nodes["template"], start, "rasputin-0")
        self.assertEqual(self.flags()["init-permit"], flags["storage-dir"] + "/FOUNDER")
        self.assertEqual(start["image"], self.server["image"])
        self.assertNotIn("data", self.objects["ConfigMap/" + flags["config-map"]])

    def test_the_node_and_its_hook_read_the_copy_of_a_secret_that_no_apply_changes(self):
        template, (start,) = self.nodes["template"], self.node_pod["initContainers"]
        flags = arguments_of(template, start, "rasputin-0")
        variables = manifests.environment_of(template, self.server, "rasputin-0")
        self.assertEqual(self.flags()["secret-file"], flags["secret-copy"])
        self.assertEqual(variables["RASPUTIN_SECRET_FILE"], flags["secret-copy"])
        self.assertEqual(set(self.objects["Secret/" + flags["secret-name"]]),
                         {"apiVersion", "kind", "metadata", "type"})

    def test_selectors_choose_the_nodes_and_not_the_job(self):
        labels = dict(self.nodes["template"]["metadata"]["labels"])
        del labels["rasputin-secured"]  # Components remove it, and a selector cannot be changed.
        budget = self.objects["PodDisruptionBudget/rasputin"]["spec"]
        selectors = [self.objects["Service/rasputin"]["spec"]["selector"],
                     self.objects["Service/rasputin-peer"]["spec"]["selector"],
                     budget["selector"]["matchLabels"],
                     self.nodes["selector"]["matchLabels"]]
        affinity = self.node_pod["affinity"]["podAntiAffinity"]
        for term in affinity["requiredDuringSchedulingIgnoredDuringExecution"]:
            selectors.append(term["labelSelector"]["matchLabels"])
        for term in affinity["preferredDuringSchedulingIgnoredDuringExecution"]:
            selectors.append(term["podAffinityTerm"]["labelSelector"]["matchLabels"])
        for selector in selectors:
            self.assertEqual(selector, labels)
        self.assertNotEqual(self.backup_template["metadata"]["labels"], labels)

    def test_every_object_is_labelled(self):
        for name, thing in self.objects.items():
            for label in _LABELS:
                self.assertIn(label, thing["metadata"]["labels"], name)

    def test_peers_find_one_another_before_they_are_ready(self):
        peers = self.objects["Service/rasputin-peer"]
        self.assertEqual(peers["metadata"]["name"], self.nodes["serviceName"])
        self.assertIs(peers["spec"]["publishNotReadyAddresses"], True)
        self.assertEqual(self.nodes["podManagementPolicy"], "Parallel")

    def test_clients_get_ready_nodes_only(self):
        self.assertNotIn("publishNotReadyAddresses", self.objects["Service/rasputin"]["spec"])

    def test_services_are_headless(self):
        for name in ("Service/rasputin", "Service/rasputin-peer"):
            self.assertEqual(self.objects[name]["spec"]["clusterIP"], "None")

    def test_a_disruption_or_a_machine_takes_less_than_a_quorum(self):
        budget = self.objects["PodDisruptionBudget/rasputin"]["spec"]["maxUnavailable"]
        self.assertGreater(self.nodes["replicas"] - budget, self.nodes["replicas"] // 2)
        affinity = self.node_pod["affinity"]["podAntiAffinity"]
        self.assertEqual([term["topologyKey"] for term in
                          affinity["requiredDuringSchedulingIgnoredDuringExecution"]],
                         ["kubernetes.io/hostname"])

    def test_state_is_on_the_claimed_volume(self):
        mounts = {mount["name"]: mount["mountPath"] for mount in self.server["volumeMounts"]
                  if not mount.get("readOnly")}
        claims = [claim["metadata"]["name"] for claim in self.nodes["volumeClaimTemplates"]]
        self.assertEqual(list(mounts), claims)
        self.assertTrue(self.flags()["storage-dir"].startswith(mounts[claims[0]] + "/"))

    def test_caches_and_buffers_follow_the_limit_of_memory(self):
        self.assertEqual([name for name in self.flags() if re.search("bytes|memory", name)], [])
        resources = self.server["resources"]
        self.assertGreaterEqual(size_bytes(resources["limits"]["memory"]), _MEMORY_BYTES_MIN)
        self.assertEqual(resources["requests"]["memory"], resources["limits"]["memory"])
        self.assertNotIn("cpu", resources["limits"])

    def test_a_stop_has_time_for_handovers(self):
        grace_ms = self.node_pod["terminationGracePeriodSeconds"] * 1000
        self.assertGreaterEqual(grace_ms, 3 * default_of("shutdown_timeout_ms"))

    def test_a_scale_down_has_an_hour_but_a_node_that_hangs_has_not(self):
        self.assertEqual(self.node_pod["terminationGracePeriodSeconds"], 3600)
        for probe in ("startupProbe", "livenessProbe"):
            self.assertLessEqual(self.server[probe]["terminationGracePeriodSeconds"], 60)

    def test_the_hook_marks_the_folder_of_its_node_without_a_shell(self):
        command = self.server["lifecycle"]["preStop"]["exec"]["command"]
        self.assertEqual(command[:3], ["/usr/bin/rasputin", "kubernetes", "stop"])
        self.assertIn("--storage-dir=" + self.flags()["storage-dir"], command)
        self.assertNotIn("$(", "".join(command), "Kubernetes expands nothing in a hook")

    def test_only_the_nodes_have_rights_and_only_on_their_own_objects(self):
        self.assertEqual(self.objects["Role/rasputin"]["rules"], [{
            "apiGroups": ["apps"], "resources": ["statefulsets"], "resourceNames": ["rasputin"],
            "verbs": ["get"]}, {
            "apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["rasputin-founder"],
            "verbs": ["get", "patch"]}, {
            "apiGroups": [""], "resources": ["secrets"], "resourceNames": ["rasputin-secret"],
            "verbs": ["get", "patch"]}, {
            "apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]}, {
            "apiGroups": [""], "resources": ["persistentvolumeclaims"],
            "verbs": ["get", "create"]}])
        self.assertEqual([pod.get("serviceAccountName") for pod in self.pods()],
                         ["rasputin", None, None])

    def test_a_token_that_is_due_for_renewal_outlasts_the_grace_period(self):
        token = self.node_pod["volumes"][0]["projected"]["sources"][0]["serviceAccountToken"]
        self.assertGreater(token["expirationSeconds"] / 5,
                           self.node_pod["terminationGracePeriodSeconds"])

    def test_the_zone_and_the_machine_become_the_locality(self):
        self.assertEqual(self.flags()["locality"], "zone=east,host=m1")

    def test_a_nightly_backup_is_overdue_only_when_the_next_has_had_its_time(self):
        (container,) = self.backup_template["spec"]["containers"]
        values = manifests.environment_of(self.backup_template, container, "job")
        hours = 24 + self.backups["jobTemplate"]["spec"]["activeDeadlineSeconds"] // 3600
        self.assertEqual(values["RASPUTIN_BACKUP_OVERDUE_AFTER"], f"{hours}h")

    def test_the_continuous_backup_has_one_writer_and_selects_no_other_pod(self):
        spec = self.follower["spec"]
        self.assertEqual((spec["replicas"], spec["strategy"]), (1, {"type": "Recreate"}))
        self.assertEqual(spec["selector"]["matchLabels"], spec["template"]["metadata"]["labels"])
        for other in (self.nodes["template"], self.backup_template):
            self.assertNotEqual(spec["selector"]["matchLabels"], other["metadata"]["labels"])

    def test_backups_neither_overlap_nor_block_the_next_one(self):
        self.assertEqual(self.backups["concurrencyPolicy"], "Forbid")
        self.assertLess(self.backups["startingDeadlineSeconds"]
                        + self.backups["jobTemplate"]["spec"]["activeDeadlineSeconds"], 24 * 3600)

    def test_the_nodes_claim_the_volume_of_the_backups_so_that_a_deletion_spares_it(self):
        objects = manifests.render_overlay(namePrefix="a-")
        self.assertFalse({"PersistentVolumeClaim", "Namespace"} & {one["kind"] for one in objects})
        (job,) = (one["spec"]["jobTemplate"] for one in objects if one["kind"] == "CronJob")
        volume, _ = job["spec"]["template"]["spec"]["volumes"]
        self.assertEqual(volume["persistentVolumeClaim"]["claimName"], "a-rasputin-backup")
        (nodes,) = (one["metadata"] for one in objects if one["kind"] == "StatefulSet")
        self.assertEqual(nodes["annotations"], {"rasputin-backup-claim": "a-rasputin-backup"})


if __name__ == "__main__":
    unittest.main()
