"""The tarball and the .deb files on a bare Debian 12, without systemd and booted with it."""

import os
import pathlib
import unittest

import harness
from harness import run, wait_for

APT = "apt-get --yes --no-install-recommends"
INSTALL = APT + " install /packages/rasputin.deb /packages/rasputin-server.deb"
SETTINGS = "/etc/rasputin/rasputind.conf"
SERVICE = "rasputin-server"
GET = "rasputin --timeout=60s kv get greeting"
SET = "rasputin --timeout=60s kv set greeting hello"
SHELL = ("env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive",
         "sh", "-ec")


def setUpModule():
    """Makes a system of apt and the essential packages, with later downloads in apt's cache."""
    global BARE
    BARE = harness.scratch(unittest.addModuleCleanup) / "bare"
    packages = harness.package("deb", "tarball")
    run("mmdebstrap", "--variant=apt", "--skip=cleanup/apt", "--dpkgopt=force-unsafe-io",
        f'--customize-hook=cp -r "{packages}" "$1/packages"',
        f'--customize-hook=chroot "$1" {INSTALL} --download-only systemd logrotate',
        "bookworm", BARE, *os.environ.get("DEBIAN_MIRROR", "").split())


class Machine(harness.TestCase):
    """A copy of the bare system. Commands run in it as a container, or once it is booted."""

    def setUp(self):
        super().setUp()
        self.root = self.folder / "root"
        run("cp", "-a", BARE, self.root)
        self.enter = ("unshare", "--pid", "--fork", f"--root={self.root}", "--mount-proc")
        self.system = None

    def sh(self, script, code=0):
        return run(*self.enter, *SHELL, script, code=code)

    def boot(self):
        self.system = self.start(
            "systemd-nspawn", "--directory", self.root, "--boot", "--register=no", "--keep-unit",
            "--link-journal=no", "--private-network", until="Multi-User System")
        pid = self.system.pid
        init = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]
        self.enter = ("nsenter", "--all", "--target", init)


class WithoutSystemdTest(Machine):
    def test_the_tarball_runs_from_a_path_with_spaces_through_links(self):
        self.sh("mkdir '/opt/my tools'; tar -C '/opt/my tools' -xf /packages/*.tar.gz;"
                "ln -s '/opt/my tools'/*/bin/* /usr/local/bin")
        server = (*self.enter, *SHELL, "cd /tmp; exec setpriv --reuid=nobody --regid=nogroup "
                  "--clear-groups rasputind --single-node")
        with self.start(*server):
            self.sh(SET)
        with self.start(*server):
            self.assertEqual(self.sh(GET), "hello")

    def test_the_packages_need_no_init_system_and_an_unused_one_leaves_nothing(self):
        self.sh(f"{APT} install /packages/rasputin-server.deb; ! command -v systemctl")
        self.assertNotIn("was kept", self.sh(f"{APT} purge {SERVICE}"))
        self.assertEqual(self.sh("find /etc /usr /var/lib /var/log -name '*rasputin*'"), "")
        self.sh(INSTALL)
        self.start(*self.enter, *SHELL, "exec setpriv --reuid=rasputin --regid=rasputin "
                   f"--clear-groups rasputind --config={SETTINGS}")
        self.sh(SET)
        self.assertEqual(self.sh(GET), "hello")


class WithSystemdTest(Machine):
    def setUp(self):
        super().setUp()
        self.sh(APT + " install systemd logrotate")
        self.boot()
        self.sh(f"{INSTALL}; {SET}")

    def show(self, name):
        return self.sh(f"systemctl show --value --property={name} {SERVICE}")

    def configure(self, line, code=0):
        self.sh(f"echo '{line}' >>{SETTINGS}; systemctl reset-failed; systemctl restart {SERVICE}",
                code=code)

    def upgrade(self, suffix):
        self.sh("rm -rf /next; dpkg-deb --raw-extract /packages/rasputin-server.deb /next;"
                f"sed -i '/^Version:/s/$/{suffix}/' /next/DEBIAN/control;"
                f"dpkg-deb -Znone --build /next /next.deb; {APT} install /next.deb")

    def test_a_key_survives_everything_that_happens_to_the_package(self):
        with self.subTest("a crash"):
            self.sh(f"systemctl kill --signal=KILL {SERVICE}")
            self.assertEqual(self.sh(GET), "hello")
        with self.subTest("a reboot"):
            self.system.stop()
            self.boot()
            self.assertEqual(self.sh(GET), "hello")
        with self.subTest("an upgrade restarts the node and keeps its settings"):
            self.configure("locality = zone=edited")
            before = self.show("MainPID")
            self.upgrade("+1")
            self.assertNotIn(self.show("MainPID"), (before, "0"))
            self.assertEqual(self.sh(f"grep -q edited {SETTINGS}; {GET}"), "hello")
        with self.subTest("an upgrade leaves a disabled node stopped"):
            self.sh(f"systemctl disable --now {SERVICE}")
            self.upgrade("+2")
            self.assertEqual(self.show("ActiveState"), "inactive")
            self.sh(f"systemctl enable --now {SERVICE}")
        with self.subTest("remove and install"):
            self.sh(f"dpkg --remove {SERVICE}; logrotate /etc/logrotate.conf")
            self.sh("rasputin kv get greeting", code=3)
            self.sh(INSTALL)
            self.assertEqual(self.sh(f"grep -q edited {SETTINGS}; {GET}"), "hello")
        with self.subTest("purge and install"):
            self.assertIn("/var/lib/rasputin was kept", self.sh(f"{APT} purge {SERVICE}"))
            self.assertEqual(self.sh("find /etc /var/log -name '*rasputin*'"), "")
            self.sh(INSTALL)
            self.assertEqual(self.sh(GET), "hello")

    def test_the_service_follows_its_settings(self):
        with self.subTest("the unit is valid and runs as its user on the loopback"):
            self.assertEqual(self.sh(f"systemd-analyze verify --man=no {SERVICE}.service"), "")
            self.assertEqual(self.sh("stat -c %U /proc/" + self.show("MainPID")), "rasputin")
            sockets = run("nsenter", "--net", "--target", self.enter[-1], "ss", "-Hltn")
            self.assertEqual(["127.0.0.1" in line for line in sockets.splitlines()], [True] * 3)
            self.assertIn("network-online.target", self.show("After"))
        with self.subTest("a keyspace of etcd"):
            self.configure("etcd-keyspace = etcd")
            wait_for("127.0.0.1:2379",
                     lambda: run("nsenter", "--net", "--target", self.enter[-1], "ss", "-Hltn"))
        with self.subTest("data that was restored as root"):
            self.sh(f"systemctl stop {SERVICE}; chown -R root: /var/lib/rasputin")
            self.assertEqual(self.sh(f"systemctl start {SERVICE}; {GET}"), "hello")
        with self.subTest("data in another folder"):
            self.sh(f"systemctl stop {SERVICE}; mkdir -p /srv; mv /var/lib/rasputin/data /srv/data")
            self.configure("storage-dir = /srv/data")
            self.assertEqual(self.sh(GET), "hello")
        with self.subTest("the log is rotated without a restart"):
            log = "/var/log/rasputin/rasputind.log"
            self.configure("logfile = " + log)
            before = self.show("MainPID")
            self.assertEqual(self.sh(f"logrotate --force /etc/logrotate.d/{SERVICE}"), "")
            wait_for("opened again", lambda: self.sh("cat " + log, code=None))
            self.assertIn("serves clients", self.sh(f"cat {log}.1"))
            self.assertEqual(self.show("MainPID"), before)
        with self.subTest("certificates that were copied as root"):
            self.sh("rasputin certs create --dir=/certs --nodes=node1+127.0.0.1;"
                    "cp -r /certs/node1 /etc/rasputin/certs")
            self.configure("certs-dir = /etc/rasputin/certs", code=1)
            remedy = "chown rasputin /etc/rasputin/certs/tls.key"
            wait_for(remedy, lambda: self.sh("journalctl -u " + SERVICE))
            self.sh(f"{remedy}; systemctl reset-failed; systemctl restart {SERVICE}")
            self.assertEqual(self.sh(GET + " --certs-dir=/certs/root"), "hello")
        with self.subTest("a wrong setting fails the start, once"):
            self.configure("cli-prot = 1", code=1)
            self.assertEqual(self.show("ActiveState"), "failed")
            wait_for("did you mean --cli-port", lambda: self.sh("journalctl -u " + SERVICE))
