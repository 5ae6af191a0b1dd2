#!/usr/bin/python3
"""Checks who gets into each overlay, and runs its pods with a secret or with certificates."""

import contextlib
import copy
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import tempfile
import unittest

import yaml

from tests.harness import s3
from tests.packaging.deploy import manifests
from tests.packaging.install import harness
from tests.packaging.install.harness import run

PODS = [f"rasputin-{number}" for number in range(3)]
MANUAL = pathlib.Path("docs/operate/kubernetes.md").read_text().replace("\\\n", "")
CREATE = shlex.split(re.search(r"(?m)^rasputin (certs create .*svc.*)", MANUAL)[1])
SECRETS = dict(re.findall(r"create secret generic (\S+) --from-file=(\S+)", MANUAL))


def setUpModule():
    global OBJECTS, ETCD_OBJECTS, NODE, JOB, BACKUP
    OBJECTS = {manifests.name_of(thing): thing for thing in manifests.render_secure()}
    ETCD_OBJECTS = {manifests.name_of(thing): thing for thing in manifests.render_secure("etcd")}
    NODE = OBJECTS["StatefulSet/rasputin"]["spec"]["template"]
    BACKUP = OBJECTS["CronJob/rasputin-backup"]["spec"]["jobTemplate"]["spec"]["template"]
    # The manual makes the Job for a restore like this.
    JOB = copy.deepcopy(BACKUP)
    secret_volumes(JOB)[0]["secret"]["secretName"] = "rasputin-root"


def pods_of(objects):
    """Returns the pods of the nodes, of the nightly backup, and of the continuous one."""
    specs = {one["kind"]: one.get("spec") for one in objects}
    return (specs["StatefulSet"]["template"], specs["CronJob"]["jobTemplate"]["spec"]["template"],
            specs["Deployment"]["template"])


def follower_of(**more):
    """Returns the pod of the continuous backup."""
    return pods_of(manifests.render_secure("base", "s3_backup", **more))[2]


def secret_volumes(pod):
    return [volume for volume in pod["spec"]["volumes"] if "secret" in volume]


def open_ports(pod_labels, other_namespace_labels=None, policy=None):
    """Returns the ports that the policy opens to a pod of the nodes' namespace, or of another."""
    def selects(selector, labels):
        return selector.get("matchLabels", {}).items() <= labels.items() and all(
            one["operator"] == "In" and labels.get(one["key"]) in one["values"]
            for one in selector.get("matchExpressions", []))

    def admits(peer):
        in_namespace = (selects(peer["namespaceSelector"], other_namespace_labels or {})
                        if "namespaceSelector" in peer else other_namespace_labels is None)
        return in_namespace and selects(peer.get("podSelector", {}), pod_labels)

    policy = policy or OBJECTS["NetworkPolicy/rasputin"]
    return {port["port"] for rule in policy["spec"]["ingress"]
            for port in rule["ports"] if not rule["from"] or any(map(admits, rule["from"]))}


class ManifestsTest(unittest.TestCase):
    def test_each_pod_reaches_only_the_ports_that_it_needs(self):
        node, client = NODE["metadata"]["labels"], {"rasputin-client": "true"}
        self.assertEqual(OBJECTS["NetworkPolicy/rasputin"]["spec"]["podSelector"],
                         OBJECTS["StatefulSet/rasputin"]["spec"]["selector"])
        peers, clients = set(range(7770, 7786)), set(range(8880, 8896))  # These are of 16 stores.
        for pod, namespace, ports in (
                (node, None, peers | clients), (BACKUP["metadata"]["labels"], None, clients),
                (client, None, {2379} | clients), (client, client, {2379} | clients),
                ({}, None, set()),
                (client, {}, set()), ({}, client, set()), (node, client, set()),
                ({}, {"rasputin-metrics": "true"}, {9090})):
            self.assertEqual(open_ports(pod, namespace), ports, (pod, namespace))

    def test_common_labels_keep_two_clusters_apart_and_let_their_clients_in(self):
        client, own = {"rasputin-client": "true"}, {"cluster": "second"}
        peers, clients = set(range(7770, 7786)), set(range(8880, 8896))
        for labels in ({"commonLabels": own},
                       {"labels": [{"pairs": own, "includeSelectors": True}]}):
            objects = manifests.render_overlay("etcd", "s3_backup", namePrefix="b-", **labels)
            (policy,) = (one for one in objects if one["kind"] == "NetworkPolicy")
            node, nightly, follower = (pod["metadata"]["labels"] for pod in pods_of(objects))
            for pod, namespace, ports in (
                    (client, None, {2379} | clients), (client, client, {2379} | clients),
                    (node, None, peers | clients), (nightly, None, clients),
                    (follower, None, clients), (node | {"cluster": "first"}, None, set()),
                    (own, None, set()), ({}, {"rasputin-metrics": "true"}, {9090})):
                self.assertEqual(open_ports(pod, namespace, policy), ports, (pod, namespace))

    def test_each_component_sets_the_policy_the_nodes_and_all_their_callers_alike(self):
        secret, certs = {"RASPUTIN_SECRET_FILE"}, {"RASPUTIN_CERTS_DIR"}
        for components, has_policy, tls, of_node, of_backups in (
                ([], True, [], secret, secret),
                (["insecure"], False, ["--tls=off"], set(), set()),
                (["tls_optional"], False, ["--tls=optional"], secret, set()),
                (["secure"], True, [], certs, certs),
                (["secure", "tls_optional"], True, ["--tls=optional"], certs, certs)):
            with self.subTest(components):
                objects = manifests.render_overlay("etcd", "s3_backup", components=components)
                (policy,) = [one["spec"] for one in objects if one["kind"] == "NetworkPolicy"]
                self.assertEqual(policy["ingress"],
                                 OBJECTS["NetworkPolicy/rasputin"]["spec"]["ingress"])
                node, *backups = pods_of(objects)
                self.assertEqual(policy["podSelector"]["matchLabels"].items()
                                 <= node["metadata"]["labels"].items(), has_policy)
                for (one,) in (node["spec"]["initContainers"], node["spec"]["containers"]):
                    self.assertEqual([word for word in one["args"] if "--tls" in word], tls)
                for pod, wanted in zip([node, *backups], [of_node, of_backups, of_backups]):
                    names = {one["name"] for one in pod["spec"]["containers"][0]["env"]}
                    self.assertEqual(names & (secret | certs), wanted)
                for pod in backups:
                    self.assertEqual("rasputin-secret" in json.dumps(pod), of_backups == secret)

    def test_nothing_keeps_a_pod_from_the_api_server(self):
        self.assertEqual(OBJECTS["NetworkPolicy/rasputin"]["spec"]["policyTypes"], ["Ingress"])

    def test_each_pod_gets_only_its_own_secret_and_sees_renewals(self):
        for pod, name in ((NODE, "rasputin-node"), (BACKUP, "rasputin-backup")):
            self.assertEqual([volume["secret"] for volume in secret_volumes(pod)],
                             [{"secretName": name, "defaultMode": 0o440}])
            self.assertEqual(pod["spec"]["securityContext"]["fsGroup"], 65532)
            self.assertNotIn("subPath", json.dumps(pod))

    def test_probes_restrictions_and_arguments_of_the_base_stay(self):
        base = {thing["kind"]: thing.get("spec") for thing in manifests.render("deploy/base")}
        (old,), (new,) = (one["spec"]["containers"]
                          for one in (base["StatefulSet"]["template"], NODE))
        self.assertEqual({field for field in old | new if old.get(field) != new.get(field)},
                         {"args", "env", "volumeMounts"})
        self.assertEqual(new["args"][:-1], old["args"])

    def test_a_prefix_and_a_suffix_reach_every_name_but_those_of_the_operators_secrets(self):
        text = manifests.canonical_text(
            manifests.render_overlay("base", "s3_backup", namePrefix="a-", nameSuffix="-z"))
        self.assertEqual(set(re.findall(r" (\S*rasputin-secret\S*)\n", text)) - {
            "metadata.annotations['rasputin-secret']"}, {"a-rasputin-secret-z"})
        renamed = manifests.render_secure("etcd", namePrefix="a-", nameSuffix="-z")
        text = manifests.canonical_text(renamed)
        self.assertEqual(set(re.findall(r"([\w./-]*): rasputin(?:-[a-z]+)?\n", text)),
                         {"app.kubernetes.io/name", "secretName", "name", "key"})
        self.assertEqual(text.count("name: rasputin\n") - text.count("/name: rasputin\n"), 1,
                         "only the container of the backups keeps its name")
        self.assertNotRegex(text, r"- rasputin|=rasputin")

    def test_a_patch_of_the_nodes_image_reaches_every_container(self):
        def patch(**pod):
            return {"patch": yaml.dump({
                "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "rasputin"},
                "spec": {"template": {"spec": pod}}})}

        def replace(field):
            return {"target": {"kind": "StatefulSet"}, "patch": yaml.dump([{
                "op": "replace", "path": f"/spec/template/spec/{field}/0/image", "value": "own"}])}

        node = patch(containers=[
            {"name": "sidecar", "image": "other"}, {"name": "rasputind", "image": "own"}])
        start = patch(initContainers=[{"name": "start", "image": "own"}])
        first = replace("containers")
        for patches in ([node], [node, start], [first], [first, replace("initContainers")]):
            text = manifests.canonical_text(manifests.render_secure(
                patches=patches, namePrefix="a-", transformers=["same_image"]))
            self.assertEqual(re.findall(r"image: (?!other)(.*)", text), ["own"] * 3, patches)

    def test_the_continuous_backup_follows_the_names_and_the_image_of_the_nodes(self):
        pod = follower_of(namePrefix="a-", transformers=["same_image"], patches=[{
            "target": {"kind": "StatefulSet"},
            "patch": "- {op: replace, path: /spec/template/spec/containers/0/image, value: own}"}])
        self.assertEqual(pod["metadata"]["annotations"], {"rasputin-service": "a-rasputin"})
        self.assertEqual(pod["spec"]["containers"][0]["image"], "own")
        self.assertEqual(open_ports(pod["metadata"]["labels"]), set(range(8880, 8896)))

    def test_the_manuals_patch_for_several_stores_changes_only_a_flag_and_the_resources(self):
        patches = yaml.safe_load(re.search(r"```\n(patches:[^`]*--stores[^`]*)```", MANUAL)[1])
        objects = {manifests.name_of(one): one for one in manifests.render_secure(**patches)}
        (server,) = objects["StatefulSet/rasputin"]["spec"]["template"]["spec"]["containers"]
        server["args"].remove("--stores=4")
        self.assertEqual(server["resources"]["limits"], {"memory": "8Gi"})
        server["resources"] = NODE["spec"]["containers"][0]["resources"]
        self.assertEqual(objects, OBJECTS)

    def test_one_overlay_holds_two_clusters(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree("deploy/base", folder / "base")
        for name in "ab":
            (folder / name).mkdir()
            (folder / name / "kustomization.yaml").write_text(
                f"resources: [../base]\nnamePrefix: {name}-")
        (folder / "kustomization.yaml").write_text("resources: [a, b]")
        self.assertEqual([one["spec"]["template"]["metadata"]["annotations"]["rasputin-set"]
                          for one in manifests.render(folder) if one["kind"] == "StatefulSet"],
                         ["a-rasputin", "b-rasputin"])

    def test_the_laptops_pods_share_a_machine_and_do_not_hold_up_its_namespace(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("base", "laptop", "one_machine"):
            shutil.copytree(f"deploy/{name}", folder / name)
        (folder / "kustomization.yaml").write_text("resources: [laptop]")
        objects = {manifests.name_of(one): one for one in manifests.render(folder)}
        self.assertEqual(set(objects) ^ set(OBJECTS), {"Namespace/rasputin"})
        pod = objects["StatefulSet/rasputin"]["spec"]["template"]["spec"]
        self.assertNotIn("affinity", pod)
        self.assertLess(pod["terminationGracePeriodSeconds"], 120)
        self.assertEqual(pod["containers"][0]["args"], NODE["spec"]["containers"][0]["args"][:-1])

    def test_the_etcd_overlay_adds_only_a_flag_a_port_and_a_service_that_leads_there(self):
        objects = copy.deepcopy(ETCD_OBJECTS)
        service = objects.pop("Service/rasputin-etcd")["spec"]
        (container,) = objects["StatefulSet/rasputin"]["spec"]["template"]["spec"]["containers"]
        container["args"].remove("--etcd-keyspace=etcd")
        container["ports"].remove({"name": "etcd", "containerPort": 2379})
        self.assertEqual(objects, OBJECTS)
        self.assertEqual(service["selector"], OBJECTS["Service/rasputin"]["spec"]["selector"])
        self.assertEqual(service["ports"], [
            {"name": "etcd", "port": 2379, "targetPort": "etcd", "appProtocol": "tcp"}])
        self.assertIn("rasputin-etcd.shop.svc", CREATE[-1].split("+"))


class PodsTest(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.programs = harness.programs()
        self.rasputin(*CREATE)
        (self.folder / "hosts").write_text("127.0.0.1 rasputin rasputin.shop.svc\n" + "".join(
            f"127.0.0.{number} {pod}.rasputin-peer.shop.svc\n"
            for number, pod in enumerate(PODS, 1)))
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")

    def rasputin(self, *arguments):
        return run(self.programs / "rasputin", *arguments, cwd=self.folder)

    def mount(self, secret, folder):
        """Lays a Secret out as the kubelet does, behind two levels of links."""
        source = self.folder / SECRETS[secret["secretName"]]
        (folder / "..first").mkdir(parents=True)
        for file in source.iterdir() if source.is_dir() else [source]:
            shutil.copy(file, folder / "..first")
        (folder / "..data").symlink_to("..first")
        for file in (folder / "..first").iterdir():
            file.chmod(secret["defaultMode"])
            (folder / file.name).symlink_to(f"..data/{file.name}")

    def command(self, pod, name, program, arguments=None, secrets=None):
        """Returns a command with the pod's names, volumes, environment and default arguments."""
        (container,) = pod["spec"]["containers"]
        mounts = {one["mountPath"]: self.folder / name / one["name"]
                  for one in container["volumeMounts"]}
        if not (self.folder / name).exists():
            for volume in secret_volumes(pod):
                self.mount(volume["secret"], self.folder / name / volume["name"])
        values = manifests.environment_of(pod, container, name, secrets)

        def expand(text):
            text = re.sub(r"\$\((\w+)\)", lambda found: values[found[1]], text)
            return re.sub("|".join(mounts), lambda found: str(mounts[found[0]]), text)

        return ["unshare", "--mount", "sh", "-ec",
                'for f in hosts resolv.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"',
                self.folder, "env", "-i", *(expand("=".join(pair)) for pair in values.items()),
                self.programs / program, *map(expand, arguments or container["args"])]

    def start_cluster(self, node):
        for number, name in enumerate(PODS, 1):
            command = self.command(node, name, "rasputind")
            # The init container does this, but needs an API server.
            (self.folder / name / "data/data").mkdir(parents=True)
            if (self.folder / "secret").exists():
                shutil.copy(self.folder / "secret", self.folder / name / "data/cluster-secret")
            if number == 1:
                (self.folder / name / "data/data/FOUNDER").touch()
            # The pods share one network here, so each needs an address of its own.
            self.enterContext(harness.Process(*command, f"--listen-host=127.0.0.{number}"))
        harness.wait_for("200", lambda: http_status("/readyz"))

    def test_without_a_component_only_credentials_and_the_secret_get_in(self):
        node, nightly, _ = pods_of(manifests.render_overlay("etcd", "s3_backup"))
        self.rasputin("secret", "create", "secret")
        self.start_cluster(node)

        def in_pod(line):
            return run(*self.command(node, PODS[0], "rasputin", ["--timeout=60s", *line.split()]))

        def ask(line, code=0):
            return run(self.programs / "rasputin", "--secret-file=", *line.split(), code=code,
                       cwd=self.folder)

        in_pod("kv set greeting hello")
        self.assertIn("takes only TLS", ask("kv get greeting", None))
        in_pod(f"credential create web --allow read:default --out {self.folder}/web")
        as_web = "--certs-dir=web --token-file=web/token --timeout=60s "
        self.assertIn("hello", ask(as_web + "kv get greeting"))
        self.assertIn("may not", ask(as_web + "kv set greeting bye", 4))

        files = self.folder / "app"
        in_pod(f"credential create app --allow read,write:etcd --certificate --out {files}")
        stranger, known = (ssl.create_default_context(cafile=files / "ca.crt") for _ in range(2))
        known.load_cert_chain(files / "tls.crt", files / "tls.key")
        harness.put_through_etcd(2379, known)
        self.assertIn("user name is empty", harness.get_through_etcd(2379, stranger))

        backup = self.command(nightly, "nightly", "rasputin")
        (self.folder / "nightly/backups").mkdir()
        self.assertRegex(run(*backup), r"default +1")

    def test_the_etcd_overlay_serves_a_keyspace_only_to_those_with_rights(self):
        self.start_cluster(ETCD_OBJECTS["StatefulSet/rasputin"]["spec"]["template"])
        root = self.folder / SECRETS["rasputin-root"]
        stranger, known = (ssl.create_default_context(cafile=root / "ca.crt") for _ in range(2))
        known.load_cert_chain(root / "tls.crt", root / "tls.key")
        harness.put_through_etcd(2379, known)
        self.assertIn(harness.ETCD_VALUE, harness.get_through_etcd(2379, known))
        self.assertIn("user name is empty", harness.get_through_etcd(2379, stranger))

    def test_the_nodes_make_a_cluster_that_serves_only_those_with_rights(self):
        self.start_cluster(NODE)
        for probe in ("livenessProbe", "readinessProbe"):
            path = NODE["spec"]["containers"][0][probe]["httpGet"]["path"]
            harness.wait_for("200", lambda: http_status(path))

        def ask(pod, name, line, code=0):
            return run(*self.command(pod, name, "rasputin", line.split()), code=code)

        for host in ("rasputin", "rasputin.shop.svc", "127.0.0.1"):
            ask(JOB, "job", f"--certs-dir=/etc/rasputin/certs --endpoints={host}:8880 "
                "--timeout=60s kv set greeting hello")
        local = "--endpoints=127.0.0.1:8880 "
        ask(NODE, PODS[0], local + "--timeout=60s cluster status")
        self.assertIn("may not", ask(NODE, PODS[0], local + "kv get greeting", 4))
        self.assertNotIn("hello", ask(JOB, "job", local + "--certs-dir= --timeout=1s "
                                      "kv get greeting", None))

    def test_both_backups_run_as_their_user_and_are_expected_again(self):
        def as_root(line):
            return self.rasputin("--certs-dir=certs/root", "--timeout=60s", *shlex.split(line))

        bucket = self.enterContext(s3.Server(self.folder))
        self.start_cluster(NODE)
        self.rasputin("certs", "user", "backup")
        for line in re.findall(r"--certs-dir=certs/root ((?:role|user) create .*)", MANUAL):
            as_root(line + " --wait")
        (self.folder / "backup.key").write_text(os.urandom(32).hex() + "\n")
        settings = {name: value for name, value in bucket.environment().items() if "AWS_" in name}
        secrets = {"rasputin-s3": {**settings, "DESTINATION": bucket.url("shop")}}
        follower = self.start(*self.command(follower_of(), "pod", "rasputin", secrets=secrets),
                              until="mark ")
        nightly = self.command(BACKUP, "nightly", "rasputin")
        (self.folder / "nightly/backups").mkdir()
        run(*nightly)
        self.assertEqual(follower.stop(), 0)
        self.assertIn("shop/MANIFEST", bucket.sizes())

        listed = json.loads(run(*self.command(NODE, PODS[0], "rasputin",
                                              ["backups", "ls", "--output=json"])))
        self.assertEqual([(one["name"], one["user"], one["overdue_after_ms"]) for one in listed],
                         [(str(self.folder / "nightly/backups/backups"), "backup", 30 * 3600_000),
                          (bucket.url("shop"), "backup", 300_000)])

    def test_cert_manager_is_asked_for_the_same_certificates(self):
        text = pathlib.Path("deploy/secure/cert_manager.yaml").read_text()
        asked = {thing["spec"].get("secretName"): thing["spec"]
                 for thing in yaml.safe_load_all(text.replace("NAMESPACE", "shop"))}
        self.rasputin("certs", "user", "backup")
        for secret in ("rasputin-node", "rasputin-root", "rasputin-backup"):
            shown = self.rasputin("certs", "show", SECRETS[secret], "--output=json")
            made, spec = json.loads(shown)["certificates"][0], asked[secret]
            self.assertEqual(spec["uris"], [made["holder"]])
            self.assertEqual(spec.get("dnsNames", []) + spec.get("ipAddresses", []), made["hosts"])
            self.assertCountEqual(spec["usages"], ["digital signature", "client auth"]
                                  + ["server auth"] * bool(made["hosts"]))


class BackupUnitTest(harness.TestCase):
    def test_its_command_needs_a_destination_and_then_follows(self):
        programs, debian = harness.programs(), pathlib.Path("deploy/debian")
        unit = (debian / "rasputin-server.rasputin-backup.service").read_text()
        # systemd makes one word of ${NAME}, and splits $NAME.
        line = re.sub(r"\$\{\w+\}", r'"\g<0>"', re.search("ExecStart=/usr/bin(.*)", unit)[1])
        command = ("/bin/sh", "-c", 'exec "$0"' + line, programs)
        text = (debian / "backup.env").read_text().replace("/etc/rasputin", str(self.folder))
        settings = dict(re.findall(r"(?m)^#?(WINDOW|OPTIONS)=(.*)", text))
        (self.folder / "backup.key").write_text(os.urandom(32).hex())
        self.start(programs / "rasputind", "--single-node", f"--storage-dir={self.folder}/data")
        run(*command, env=settings, cwd=self.folder, timeout=120,
            code=int(re.search(r"RestartPreventExitStatus=(\d)", unit)[1]))

        name = settings["DESTINATION"] = str(self.folder / "the backup")
        self.assertEqual(self.start(*command, env=settings, until="mark ").stop(), 0)
        backups = (programs / "rasputin", "backups")
        self.assertRegex(run(*backups, "ls"), r"the backup +ended +20.* after 5")
        self.assertIn("its files stay", run(*backups, "forget", name))
        self.assertIn("knows no backup", run(*backups, "forget", name, code=1))
        self.assertEqual(run(*backups, "ls", "--output=json"), "[]")


def http_status(path):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 9090, timeout=60)) as probe:
        try:
            probe.request("GET", path)
            return str(probe.getresponse().status)
        except ConnectionError as error:
            return repr(error)


if __name__ == "__main__":
    harness.main()
