"""The image, loaded from its archive and run by podman with its default command."""

import os
import unittest.mock

import harness
from harness import run, wait_for

IMAGE = "rasputin:" + harness.VERSION
VOLUME = "--volume=rasputin:/var/lib/rasputin"


class ContainerTest(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        # Images, volumes and networks live in a folder of this test.
        folder = harness.scratch(cls.addClassCleanup)
        (folder / "storage.conf").write_text(
            f'[storage]\ndriver="vfs"\ngraphroot="{folder}/graph"\nrunroot="{folder}/run"\n')
        (folder / "containers.conf").write_text(
            '[containers]\ndefault_ulimits=["nofile=4096:4096", "nproc=4096:4096"]\n'
            f'[network]\nnetwork_config_dir="{folder}/networks"\n'
            '[engine]\nruntime="runc"\n'
            f'cgroup_manager="cgroupfs"\nevents_logger="none"\ntmp_dir="{folder}/tmp"\n')
        cls.enterClassContext(unittest.mock.patch.dict(
            os.environ, CONTAINERS_STORAGE_CONF=f"{folder}/storage.conf",
            CONTAINERS_CONF=f"{folder}/containers.conf"))
        packages = harness.package("image")
        run("podman", "rmi", "--ignore", "localhost/" + IMAGE)
        run("podman", "load", "--input=rasputin-image.tar", cwd=packages)

    def setUp(self):
        super().setUp()
        self.programs = harness.programs()
        self.addCleanup(run, "podman", "volume", "rm", "--force", "rasputin", code=None)
        self.addCleanup(run, "podman", "rm", "--force", "--volumes", "--ignore", "node")

    def container(self, *options):
        run("podman", "run", "--detach", "--pull=never", "--replace", "--name=node", *options,
            IMAGE)
        wait_for(" serves clients at ", lambda: run("podman", "logs", "node"))

    def inside(self, command):
        return run("podman", "exec", "node", "rasputin", "--timeout=60s", *command.split())

    def copy_secret(self):
        run("podman", "cp", "node:/var/lib/rasputin/secret", self.folder)

    def credential(self, flags):
        run("bash", "-eo", "pipefail", "-c", "podman exec node rasputin --timeout=60s credential "
            f"create app {flags} --out - | tar -x", cwd=self.folder)
        return self.folder / "app"

    def ask(self, port, *command, code=0, secret="secret"):
        return run(self.programs / "rasputin", f"--endpoints=127.0.0.1:{port}", "--timeout=60s",
                   f"--secret-file={secret}", *command, code=code, cwd=self.folder)

    def test_a_neighbour_gets_in_only_with_a_credential(self):
        self.container(VOLUME)
        self.inside("kv set greeting hello")
        address = run("podman", "inspect", "--format={{.NetworkSettings.IPAddress}}", "node")

        def neighbour(*options, code):
            return run("podman", "run", "--rm", "--user=0", "--entrypoint=rasputin", *options,
                       IMAGE, f"--endpoints={address}:8880", "kv", "get", "greeting", code=code)

        self.assertIn("only TLS", neighbour(code=4))
        folder = self.credential("--allow read:default")
        self.assertEqual(neighbour(f"--volume={folder}:/app", "-eRASPUTIN_CERTS_DIR=/app",
                                   "-eRASPUTIN_TOKEN_FILE=/app/token", code=0), "hello")

    def test_an_open_volume_is_secured_by_way_of_optional_tls(self):
        for flags in ("--tls=off", "--tls=optional"):
            self.container("--publish=8880:8880", VOLUME, "--env=RASPUTIND_FLAGS=" + flags)
            self.ask(8880, "kv", "set", flags.strip("-"), "hello", secret="")
        self.container("--publish=8880:8880", VOLUME)
        self.ask(8880, "kv", "get", "tls=off", secret="", code=4)
        self.assertEqual(self.inside("kv get tls=off"), "hello")

    def test_own_arguments_do_not_open_the_node(self):
        self.assertIn("--secret-file", run("podman", "run", "--rm", IMAGE, "--single-node",
                                           "--listen-host=0.0.0.0", code=2))

    def test_the_variable_names_another_secret(self):
        run(self.programs / "rasputin", "secret", "create", self.folder / "secret")
        os.chown(self.folder / "secret", 65532, 65532)
        self.container("--publish=8880:8880", f"--volume={self.folder}/secret:/run/secret:ro",
                       "--env=RASPUTIND_FLAGS=--secret-file=/run/secret")
        self.ask(8880, "kv", "set", "greeting", "hello")

    def test_a_key_survives_new_containers_with_other_host_names(self):
        self.container("--publish=8880:8880", VOLUME, "--hostname=first")
        self.copy_secret()
        self.ask(8880, "kv", "set", "greeting", "hello")
        for ending, code in (("stop", "0"), ("kill", "137")):
            run("podman", ending, "node")
            self.assertEqual(run("podman", "wait", "node"), code)
            self.container("--publish=8880:8880", VOLUME, "--read-only", "--cap-drop=all")
            self.assertEqual(self.ask(8880, "kv", "get", "greeting"), "hello")
        self.assertEqual(self.inside("kv get greeting"), "hello")

    def test_a_client_that_follows_leaders_stays_with_a_port_of_another_number(self):
        self.start(self.programs / "rasputind", "--single-node", cwd=self.folder)
        self.container("--publish=18880:8880")
        self.copy_secret()
        rows = self.folder / "rows.csv"
        rows.write_text("key,value\ngreeting,hello\n")
        self.ask(18880, "kv", "import", rows)
        self.assertIn("hello", self.ask(18880, "kv", "export"))
        self.ask(18880, "cluster", "status")
        self.ask(8880, "kv", "get", "greeting", secret="", code=1)

    def test_one_option_serves_a_keyspace(self):
        self.container("--publish=2379:2379", "--env=RASPUTIND_FLAGS=--etcd-keyspace=etcd")
        tls = harness.tls_of(self.credential("--allow read,write:etcd --certificate"))
        harness.put_through_etcd(2379, tls)
        self.assertIn(harness.ETCD_VALUE, harness.get_through_etcd(2379, tls))
        self.assertNotIn(harness.ETCD_VALUE, harness.get_through_etcd(2379))

    def test_an_arbitrary_user_without_a_network_can_run_it(self):
        self.container("--user=123456:0", "--network=none", "--no-hosts", "--image-volume=ignore")
        self.inside("kv set greeting hello")

    def test_a_folder_of_another_user_is_refused_with_advice_that_helps(self):
        self.folder.chmod(0o755)
        mount = f"--volume={self.folder}:/var/lib/rasputin"
        self.assertIn("user 65532", run("podman", "run", "--rm", mount, IMAGE, code=2))
        os.chown(self.folder, 65532, 65532)
        self.container(mount)
