#!/usr/bin/python3
"""`rasputin credential create` against real nodes, with a secret and with certificates."""

import base64
import json
import os
import pathlib
import pty
import shlex
import shutil
import subprocess
import tempfile
import time
import unittest

from tests.harness import network, servers
from tests.harness.programs import RASPUTIN

ROOT = "--secret-file=secret"


class CredentialTest(unittest.TestCase):
    """Commands run in one folder."""

    @classmethod
    def setUpClass(cls):
        os.chdir(cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        for line in ("secret create secret", "certs create --nodes=node+127.0.0.1"):
            subprocess.run([RASPUTIN, *line.split()], check=True, capture_output=True)
        cls.server = servers.Server(ROOT, client_flags=[ROOT])
        cls.addClassCleanup(cls.server.stop)

    def start(self, *flags, client_flag):
        self.server = servers.Server(*flags, client_flags=[client_flag])
        self.addCleanup(self.server.stop)

    def cli(self, line, code=0, stdout=subprocess.PIPE):
        done = subprocess.run(self.server.command_line("--timeout=2m", *shlex.split(line)),
                              stdout=stdout, stderr=subprocess.PIPE, check=False)
        self.assertEqual(done.returncode, code, f"{line}\n{done.stderr}")
        return done

    def json(self, line):
        return json.loads(self.cli(f"--output json {line}").stdout)

    def whoami(self, folder):
        token = f"--token-file {folder}/token" if os.path.exists(f"{folder}/token") else ""
        return self.json(f"--certs-dir {folder} {token} whoami")

    def refused(self, line, code, cause):
        """The command must change neither the cluster nor a file."""
        def state():
            return ([self.json(kind + " ls") for kind in ("role", "user", "token")],
                    {path: path.is_file() and path.read_bytes()
                     for path in pathlib.Path().rglob("*")})
        before = state()
        self.assertIn(cause, self.cli(f"credential create {line}", code).stderr.decode())
        self.assertEqual(state(), before)

    def test_a_repeat_renews_and_the_earlier_credential_still_works(self):
        for name, flag, secret in (("web", "", "token"), ("kube", "--certificate", "tls.key")):
            line = f"credential create {name} --allow read,write:default/eu/ --out a/{name} {flag}"
            said = self.cli(line).stdout.decode()
            first = self.whoami(f"a/{name}")
            self.assertEqual((first["user"], sorted(first["grants"])),
                             (name, ["read:default/eu/", "write:default/eu/"]))
            self.assertGreater(first["expires_at_seconds"], time.time() + 3600 * 86400)
            self.assertIn(time.strftime("%F", time.gmtime(first["expires_at_seconds"])), said)
            path = pathlib.Path("a", name, secret)
            self.assertEqual(path.stat().st_mode & 0o777, 0o600)
            shutil.copytree(path.parent, f"old-{name}")
            path.chmod(0o640)
            self.assertIn(b"stay valid", self.cli(line).stderr)
            made = self.json(f"credential create {name} --out a/{name} {flag} --days 40")
            self.assertLess(made["expires_at_seconds"], time.time() + 41 * 86400)
            self.assertEqual(self.whoami(path.parent)["credential_id"], made["credential_id"])
            self.assertEqual(path.stat().st_mode & 0o777, 0o640)
            self.assertEqual(self.whoami(f"old-{name}"), first)

    def test_grants_of_an_existing_user_or_role_never_change(self):
        self.cli("role create shop --allow read:a --allow read:b")
        self.cli("user create clerk --role shop")
        for grants in ("read:a", "read:a --allow read:b --allow admin"):
            self.refused(f"clerk --allow {grants} --out clerk", 4, "role update")
        self.refused("shop --allow read:a --out shop", 4, "role shop exists")
        self.refused("shop --out shop", 4, "--allow")
        # The role shop stands for one that an interrupted command has left.
        for name in ("clerk", "shop"):
            self.cli(f"credential create {name} --allow read:b --allow read:a --out {name}")
            self.assertEqual(self.whoami(name)["roles"], ["shop"])

    def test_a_folder_with_another_credential_is_left_alone(self):
        self.cli("credential create one --allow inspect --out one")
        self.cli("credential create two --allow inspect --out two --certificate")
        for line, cause in (("two --out one", "token of user two"),
                            ("one --out one --certificate", "without --certificate"),
                            ("one --out two --certificate", "does not belong"),
                            ("two --out two", "with --certificate"),
                            ("one --out certs/public", "no authority of this cluster"),
                            ("new --allow inspect --out secret/folder", "cannot be written")):
            self.refused(line, 4, cause)
        self.cli("user delete one")
        pathlib.Path("two/tls.key").unlink()
        for name, flag in (("one", ""), ("two", "--certificate")):
            self.cli(f"credential create {name} --allow inspect --out {name} {flag}")
            self.assertEqual(self.whoami(name)["user"], name)

    def test_wrong_usage_changes_nothing(self):
        for line, cause in (("app", "--out"), ("app --out=", "--out"),
                            ("app --out x --kubernetes", "one of"), ("root --out x", "root"),
                            ("my_app --kubernetes", "Secret"), ("app --out x --days 0", "--days"),
                            ("app --out x --allow read", "--allow"),
                            ("app --out - --output json", "tar"),
                            ("app --out x --secret-file=", "secured")):
            self.refused(line + " --allow inspect", 2, cause)
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        self.cli("credential create app --allow inspect --out -", 2, stdout=ends[1])

    def test_the_files_leave_a_container_through_standard_output(self):
        archive = self.cli("credential create boxed --allow inspect --out -").stdout
        subprocess.run(["tar", "-x"], input=archive, check=True)
        self.assertEqual(self.whoami("boxed")["user"], "boxed")
        for flag, names in (("", {"token"}), ("--certificate", {"tls.crt", "tls.key"})):
            text = self.cli(f"credential create boxed --kubernetes {flag}").stdout.decode()
            head, data = text.split("data:\n  ca.crt")
            self.assertIn('kind: Secret\nmetadata:\n  name: "boxed"\n', head)
            folder = pathlib.Path(tempfile.mkdtemp(dir="."))
            for name, content in map(str.split, ("ca.crt" + data).splitlines()):
                (folder / name[:-1]).touch(0o640)
                (folder / name[:-1]).write_bytes(base64.b64decode(content, validate=True))
            self.assertEqual(set(os.listdir(folder)), {"ca.crt", *names})
            self.assertEqual(self.whoami(folder)["user"], "boxed")
        tokens = self.json("token ls boxed")
        with open("/dev/full", "wb") as full:
            self.cli("credential create boxed --kubernetes", 4, stdout=full)
        self.assertEqual(self.json("token ls boxed"), tokens)

    def test_what_root_writes_belongs_to_the_owner_of_the_folder(self):
        os.mkdir("home")
        try:
            os.chown("home", 65534, 65534)
        except OSError:
            self.skipTest("only the machine's root can give files away")
        self.cli("credential create owned --allow inspect --out home/a/b/")
        self.assertEqual([path.stat().st_uid for path in pathlib.Path("home").rglob("*")],
                         [65534] * 4)

    def test_certificates_of_an_offline_authority_give_tokens_only(self):
        self.start("--certs-dir=certs/node", client_flag="--certs-dir=certs/root")
        self.refused("offline --allow inspect --out offline --certificate", 2, "certs user")
        self.cli("credential create offline --allow inspect --out offline")
        self.assertEqual(self.whoami("offline")["user"], "offline")
        self.cli("--certs-dir offline --token-file offline/token credential create offline "
                 "--out more", 4)

    def test_a_token_that_could_not_connect_is_not_made(self):
        self.start(ROOT, "--client-auth=certificate", client_flag=ROOT)
        self.refused("strict --allow inspect --out strict", 4, "add --certificate")
        self.cli("credential create strict --allow inspect --out strict --certificate")
        self.assertEqual(self.whoami("strict")["user"], "strict")


if __name__ == "__main__":
    network.main()
