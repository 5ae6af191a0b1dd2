"""The same debs, tarball and wheel on bare Debian 11, 12 and 13, and the debs under systemd."""

import functools
import os
import pathlib
import platform
import shutil
import unittest

import harness
from harness import run, wait_for

APT = "apt-get --yes --no-install-recommends"
INSTALL = APT + " install /packages/rasputin.deb /packages/rasputin-server.deb"
REINSTALL = APT + " --reinstall --allow-downgrades -o Dpkg::Options::=--force-confold install"
PYTHON = "python3-pip python3-venv"
UV = "uv=0.12.21"
RELEASE = "4447a99"  # The last release, 0.5.0.
THIS_SUITE = platform.freedesktop_os_release().get("VERSION_CODENAME")
SETTINGS = "/etc/rasputin/rasputind.conf"
SECRET = "/var/lib/rasputin/secret"
SERVICE = "rasputin-server"
GET = "rasputin --timeout=60s kv get greeting"
SET = "rasputin --timeout=60s kv set greeting hello"
SHELL = ("env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
         "DEBIAN_FRONTEND=noninteractive", "sh", "-ec")
AS_USER = "setpriv --reuid=nobody --regid=nogroup --clear-groups env HOME=/tmp"
CREDENTIAL = "rasputin credential create app --allow read,write:default --out /tmp/app"
AS_APP = "env RASPUTIN_CERTS_DIR=/tmp/app RASPUTIN_TOKEN_FILE=/tmp/app/token"
AS_SERVICE = "setpriv --reuid=rasputin --regid=rasputin --clear-groups"


def setUpModule():
    global PACKAGES, SYSTEMS
    PACKAGES = harness.package("deb", "tarball", "wheel")
    SYSTEMS = pathlib.Path(os.environ.get("RASPUTIN_SYSTEMS")
                           or harness.scratch(unittest.addModuleCleanup))
    SYSTEMS.mkdir(parents=True, exist_ok=True)


@functools.cache
def bare(suite):
    """Returns a system of apt and the essential packages, with ours in its folder /packages."""
    root = SYSTEMS / suite
    if not root.exists():
        partial = root.with_suffix(".partial")
        run("rm", "-rf", "--one-file-system", partial)
        run("mmdebstrap", "--variant=apt", "--skip=cleanup/apt", "--dpkgopt=force-unsafe-io", suite,
            partial, *os.environ.get("DEBIAN_MIRROR", "").split())
        partial.rename(root)
    run("rm", "-rf", root / "packages")
    shutil.copytree(PACKAGES, root / "packages", ignore=shutil.ignore_patterns("*.tar", "clients"))
    return root


class Machine(harness.TestCase):
    """A copy of a bare system. Commands run in it as a container, or once it is booted."""

    suite = THIS_SUITE
    downloads = ""  # The tests have no network, so these packages wait in apt's cache.

    @classmethod
    def setUpClass(cls):
        if cls.suite != THIS_SUITE and not harness.environment():
            raise unittest.SkipTest("packages of the system's toolchain are for its release only")
        run("chroot", bare(cls.suite), *SHELL, f"{INSTALL} --download-only {cls.downloads}")

    def setUp(self):
        super().setUp()
        self.root = self.folder / "root"
        run("cp", "-a", bare(self.suite), self.root)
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

    def show(self, name):
        return self.sh(f"systemctl show --value --property={name} {SERVICE}")

    def configure(self, line, code=0):
        self.sh(f"echo '{line}' >>{SETTINGS}; systemctl reset-failed; systemctl restart {SERVICE}",
                code=code)

    def expect_secured(self):
        self.assertEqual(self.sh(GET), "hello")
        self.assertIn("only TLS", self.sh(f"{AS_USER} {GET}", code=4))

    def start_backup(self):
        self.sh("install -d -o rasputin /srv/backup;"
                "echo DESTINATION=/srv/backup >>/etc/rasputin/backup.env;"
                "systemctl enable --now rasputin-backup")

    def await_backup_of(self, key):
        """Writes a new key, and waits until the service's backup has it."""
        self.sh(SET.replace("greeting", key))
        wait_for("hello", lambda: self.sh(
            f"rasputin collection drop copy --yes || true;"
            f"rasputin restore /srv/backup --collection default --into copy;"
            f"rasputin kv get {key} --collection copy", code=None))


class Debian12Test(Machine):
    suite = "bookworm"
    downloads = PYTHON + " pipx"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.uv = run(harness.ROOT / "third_party/conda.sh", UV, code=None).splitlines()[-1]

    def serve_from(self, folder):
        """A user without rights sets a key, and gets it after a restart."""
        server = (*self.enter, *SHELL, f"cd /tmp; exec {AS_USER} {folder}/rasputind --single-node "
                  "--storage-dir=/tmp/data")
        self.sh("rm -rf /tmp/data")
        with self.start(*server):
            self.sh(f"{AS_USER} {folder}/{SET}")
        with self.start(*server):
            self.assertEqual(self.sh(f"{AS_USER} {folder}/{GET}"), "hello")

    def test_the_tarball_runs_from_a_path_with_spaces_through_links(self):
        self.sh("mkdir '/opt/my tools'; tar -C '/opt/my tools' -xf /packages/*.tar.gz;"
                "ln -s '/opt/my tools'/*/bin/* /usr/local/bin")
        self.serve_from("/usr/local/bin")

    def test_each_deb_installs_alone_and_needs_no_init_system(self):
        for package, program in (("rasputin", "rasputin"), (SERVICE, "rasputind")):
            self.sh(f"{APT} install /packages/{package}.deb; ! command -v systemctl")
            run("chroot", self.root, *SHELL, program + " --version")  # This has no /proc.
            self.assertNotIn("was kept", self.sh(f"{APT} purge {package}"))
            self.assertEqual(self.sh("find /etc /usr /var/lib /var/log -name '*rasputin*'"), "")
        self.sh(INSTALL)
        self.start(*self.enter, *SHELL, f"exec {AS_SERVICE} rasputind --config={SETTINGS}")
        self.sh(SET)
        self.expect_secured()

    def test_the_wheel_gives_both_programs_without_root(self):
        self.sh(f"{APT} install {self.downloads}; {AS_USER} python3 -m venv /tmp/venv")
        user = (AS_USER + " PIP_NO_INDEX=1 PIP_FIND_LINKS=/usr/share/python-wheels"
                " PIP_BREAK_SYSTEM_PACKAGES=1 UV_OFFLINE=1")
        for tool, install, uninstall, folder in (
                ("/tmp/venv/bin/pip", "install", "uninstall --yes", "/tmp/venv"),
                ("pip", "install --user", "uninstall --yes", "/tmp/.local"),
                ("pipx", "install", "uninstall", "/tmp/.local"),
                ("uv", "tool install", "tool uninstall", "/tmp/.local")):
            with self.subTest(tool):
                if tool == "pipx" and tool not in self.downloads:
                    self.skipTest("this release of Debian has no pipx")
                if tool == "uv":
                    if not os.path.isdir(self.uv):
                        self.skipTest(self.uv)
                    shutil.copy(self.uv + "/bin/uv", self.root / "usr/local/bin")
                self.sh(f"{user} {tool} {install} /packages/*.whl")
                self.serve_from(folder + "/bin")
                self.sh(f"{user} {tool} {uninstall} rasputin-server")
                self.assertEqual(self.sh(f"find {folder} -path '*rasputin*' ! -type d"), "")


class Debian13Test(Debian12Test):
    suite = "trixie"


class Debian11Test(Debian12Test):
    """It has the glibc of Ubuntu 20.04, and a dpkg that cannot read zstd."""

    suite = "bullseye"
    downloads = PYTHON


class ReleasedDebsTest(Machine):
    downloads = "systemd"

    @classmethod
    def setUpClass(cls):
        if cls.suite != "bookworm":
            raise unittest.SkipTest("the released debs can be built only on Debian 12")
        super().setUpClass()
        debs = bare(cls.suite) / RELEASE
        if not (debs / "SHA256SUMS").exists():
            sources = harness.scratch(cls.addClassCleanup)
            run("git", "-C", harness.ROOT, "archive", "--output", sources / "all.tar", RELEASE)
            run("tar", "-xf", "all.tar", cwd=sources)
            programs = run(harness.ROOT / "tests/released/programs.sh", RELEASE).splitlines()[-1]
            run(sources / "deploy/package.sh", "--programs", programs, "--output", debs, "deb")
        run("chroot", debs.parent, *SHELL, f"{REINSTALL} --download-only /{RELEASE}/*.deb")

    def setUp(self):
        super().setUp()
        self.sh(APT + " install systemd")
        self.boot()
        self.sh(f"{REINSTALL} /{RELEASE}/*.deb; {SET}")

    def upgrade(self):
        self.sh(REINSTALL + " /packages/*.deb")

    def test_untouched_settings_are_secured_and_the_backup_goes_on(self):
        self.start_backup()
        self.await_backup_of("before")
        self.upgrade()
        self.expect_secured()
        self.await_backup_of("after")

    def test_edited_settings_are_secured_too(self):
        self.configure("locality = zone=edited")
        self.upgrade()
        self.sh(f"grep -q edited {SETTINGS}")
        self.expect_secured()

    def test_an_open_node_of_a_cluster_waits_for_a_decision(self):
        self.sh(f"sed -i /^single-node/d {SETTINGS}")
        self.configure("seed-peers = 127.0.0.1:7770\nadvertise-host = 127.0.0.1\n"
                       "listen-host = 0.0.0.0")
        self.upgrade()
        self.assertEqual(self.show("ActiveState"), "failed")
        wait_for("--tls=off", lambda: self.sh("journalctl -u " + SERVICE))
        self.configure("tls = off")
        self.assertEqual(self.sh(f"test ! -e {SECRET}; {GET}"), "hello")

    def test_the_steps_of_the_changelog_serve_each_client_throughout(self):
        self.start_backup()
        self.sh(f"echo 'tls = off' >>{SETTINGS}")
        self.upgrade()
        self.sh(f"{AS_USER} {SET}")
        self.configure("tls = optional")
        self.sh(f"{AS_USER} {SET}; {CREDENTIAL}; {AS_APP} {SET}; systemctl restart rasputin-backup")
        self.sh(f"sed -i /^tls/d {SETTINGS}; systemctl restart {SERVICE}; {AS_APP} {SET}")
        self.expect_secured()
        self.await_backup_of("after")

    def test_the_service_is_upgraded_and_goes_back_one_deb_at_a_time(self):
        self.configure("tls = off")
        running = f"sha256sum </proc/$(systemctl show --value --property=MainPID {SERVICE})/exe"
        files = "find /usr -path '*rasputin*' | sort"
        released_program, released_files = self.sh(running), self.sh(files)
        keys = ["greeting"]
        for folder in ("packages", RELEASE):
            for package in (SERVICE, "rasputin"):
                keys.append(f"{folder}-{package}")
                self.sh(f"{REINSTALL} /{folder}/{package}.deb; {APT} autoremove")
                self.sh(SET.replace("greeting", keys[-1]))
                for key in keys:
                    self.assertEqual(self.sh(GET.replace("greeting", key)), "hello")
            self.assertEqual(self.sh(running) == released_program, folder == RELEASE)
        self.assertEqual(self.sh(files), released_files)


class WithSystemdTest(Machine):
    downloads = "systemd logrotate"

    def setUp(self):
        super().setUp()
        self.sh(f"{APT} install {self.downloads}")
        self.boot()
        self.sh(f"{INSTALL}; {SET}")

    def upgrade(self, suffix):
        self.sh("rm -rf /next; dpkg-deb --raw-extract /packages/rasputin-server.deb /next;"
                f"sed -i '/^Version:/s/$/{suffix}/' /next/DEBIAN/control;"
                f"dpkg-deb -Znone --build /next /next.deb; {APT} install /next.deb")

    def test_only_root_the_group_and_holders_of_a_credential_get_in(self):
        self.expect_secured()
        self.sh(f"{AS_USER} cat {SECRET}", code=1)
        self.sh(f"{AS_USER} rasputin collection drop default --yes", code=4)
        member = AS_USER.replace("--clear-groups", "--groups=rasputin")
        self.assertEqual(self.sh(f"{member} {GET}"), "hello")
        self.sh(f"{CREDENTIAL}; chown -R nobody /tmp/app")
        self.assertEqual(self.sh(f"{AS_USER} {AS_APP} {GET}"), "hello")
        self.sh(f"{AS_USER} {AS_APP} rasputin collection drop default --yes", code=4)
        self.start_backup()
        self.await_backup_of("saved")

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
            self.sh(f"test -s {SECRET}; {INSTALL}")
            self.expect_secured()

    def test_the_service_follows_its_settings(self):
        with self.subTest("the unit of the backup is valid and waits to be enabled"):
            self.assertEqual(self.sh("systemd-analyze verify --man=no rasputin-backup.service"), "")
            states = self.sh("systemctl show --value -p ActiveState,UnitFileState rasputin-backup")
            self.assertCountEqual(states.split(), ["inactive", "disabled"])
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
        with self.subTest("the secret in another place"):
            self.sh(f"mv {SECRET} /srv/secret")
            self.configure("secret-file = /srv/secret")
            self.assertEqual(self.sh(GET + " --secret-file=/srv/secret"), "hello")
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
