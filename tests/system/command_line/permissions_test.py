#!/usr/bin/python3
"""Credentials, and the commands for users, roles and tokens, against real nodes with TLS."""

import concurrent.futures
import hashlib
import json
import os
import pathlib
import random
import shlex
import shutil
import ssl
import subprocess
import tempfile
import unittest

from tests.harness import network, servers
from tests.harness.programs import RASPUTIN


class RightsTest(unittest.TestCase):
    """Commands run in one folder. They act as root unless their flags say otherwise."""

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        os.chdir(cls.folder)
        os.environ["RASPUTIN_CERTS_DIR"] = "certs/root"
        for name in ("certs", "foreign"):
            subprocess.run([RASPUTIN, "certs", "create", "--dir", name,
                            "--nodes=node+127.0.0.1"],
                           check=True, capture_output=True)
        cls.server = servers.Server("--certs-dir=certs/node")
        cls.addClassCleanup(cls.server.stop)

    def cli(self, line, code=0, data="", **environment):
        done = subprocess.run(self.server.command_line("--timeout=2m", *shlex.split(line)),
                              input=data, capture_output=True, text=True, check=False,
                              env={**os.environ, **environment})
        self.assertEqual(done.returncode, code, f"{line}\n{done.stderr}")
        return done

    def json(self, line):
        return json.loads(self.cli(f"--output json {line}").stdout)

    def user(self, name, *grants):
        """Makes a user with a role of his own, and returns the flags that use his token."""
        self.cli(f"role create {name} " + " ".join(f"--allow '{grant}'" for grant in grants))
        self.cli(f"user create {name} --role {name}")
        self.cli(f"token create {name} --out {name}.token --wait")
        return f"--certs-dir certs/public --token-file {name}.token"

    def grants(self, role):
        return self.json(f"role ls {role}")[0]["grants"]

    def test_a_token_beside_a_certificate_is_named(self):
        self.assertEqual(self.cli("whoami " + self.user("both", "inspect")).stderr, "")
        done = self.cli("whoami --certs-dir certs/root", RASPUTIN_TOKEN_FILE="both.token")
        self.assertIn("both.token (RASPUTIN_TOKEN_FILE), not as root", done.stderr)
        self.assertIn("both", done.stdout)
        done = self.cli("whoami --token-file=''", RASPUTIN_TOKEN_FILE="both.token")
        self.assertEqual(("root" in done.stdout, done.stderr), (True, ""))

    def test_each_form_of_a_grant_covers_exactly_its_keys(self):
        me = self.user("forms", "write:default/eu/", "write:default=top", "write:default@h..k",
                       "write:def*/%FF%00")
        for keys, code in (((b"eu/", b"eu/\xff", b"top", b"h", b"jz", b"\xff\0a"), 0),
                           ((b"eu", b"eu0", b"top\0", b"gz", b"k", b"\xff\1"), 4)):
            for key in keys:
                self.cli(f"{me} kv set --hex {key.hex()} 00", code)
        self.assertIn("user forms", self.cli(f"{me} kv get top", 4).stderr)

    def test_grants_are_printed_as_they_are_read(self):
        plain = ["read:a", "write:a/eu/", "read:a=k.1", "read:a@b..m", "read:a@..m", "read:a@b..",
                 "read:a@..%00", "read:*", "manage:a*", "inspect", "operate", "admin"]
        self.user("printed", *plain, "READ,Write:b/é", "read:a")
        self.assertCountEqual(self.grants("printed"), plain + ["read:b/%C3%A9", "write:b/%C3%A9"])

        draw = random.Random(1)
        keys = sorted({bytes(draw.choices(b"\0\xff./=@%*, a", k=draw.randint(1, 3)))
                       for _ in range(300)})
        texts = ["%" + key.hex("%") for key in keys]
        self.user("binary", *(f"read:a@{start}..{end}" for start, end in zip(texts, texts[1:])))
        printed = self.grants("binary")
        self.assertEqual(len(set(printed)), len(keys) - 1)
        self.cli("role update binary " + " ".join(f"--remove {grant}" for grant in printed))
        self.assertEqual(self.grants("binary"), [])

    def test_a_grant_that_may_be_meant_otherwise_is_refused(self):
        for grant in ("", "read", "read:", "raed:a", "read:a/", "read:a=", "read:a@..", "admin:a",
                      "read:a/eu/*", "read:a,write:a", "read:a/x,write:a", "read:a*b", "read:a/%4",
                      "manage:a/x", "read:a@m..b", "read:a@b...m", "read:a/\\x00", "read:a/x\r"):
            self.assertIn("flag --allow", self.cli(f"role create bad --allow '{grant}'", 2).stderr)
        self.cli("role ls bad", 1)

    def test_updates_at_the_same_time_lose_nothing(self):
        self.cli("role create shared")
        grants = [f"read:c{number}" for number in range(8)]
        with concurrent.futures.ThreadPoolExecutor(len(grants)) as pool:
            list(pool.map(lambda grant: self.cli(f"role update shared --allow {grant}"), grants))
        self.cli("role create shared --allow admin", 4)
        self.cli("role update shared --allow admin --remove read:c", 4)
        self.assertCountEqual(self.grants("shared"), grants)

    def test_a_user_from_creation_to_deletion(self):
        me = self.user("short", "read:gone")
        self.cli("role create second --allow manage:gone")
        self.cli("user update short --role 'second, short' --wait")
        for record in (self.json("user ls short")[0], self.json(f"{me} whoami")):
            self.assertCountEqual(record["roles"], ["short", "second"])
            self.assertCountEqual(record["grants"], ["read:gone", "manage:gone"])
        for caller, roles in ((me, None), ("", ["second", "short"])):
            self.cli(f"{me} collection create gone")
            dropped = self.json(f"{caller} collection drop gone --yes")
            self.assertEqual(dropped.get("named_by_roles"), roles)
        self.cli("role delete second", 4)
        self.cli("user update short --remove second")
        self.cli("role delete second")
        self.assertEqual(self.json("user delete short --wait")["unconfirmed_store_ids"], [])
        self.cli(f"{me} whoami", 4)

    def test_few_rights_suffice_for_bulk_commands_and_the_benchmark(self):
        self.cli("collection create few")
        for key in ("p/500", "bench-0000000050"):
            self.cli(f"range split --collection few {key}")
        me = self.user("few", "read,write:few/p/", "read,write:few/bench-")
        rows = "key,value\n" + "".join(f"p/{number},v\n" for number in range(1000))
        self.cli(f"{me} kv import --collection few", data=rows)
        self.cli(f"{me} kv import --collection few", 4, data="key,value\nq,v\n")
        exported = self.cli(f"{me} kv export --collection few --prefix p/").stdout
        self.assertEqual(len(exported.splitlines()), 1000)
        self.cli(f"{me} kv scan --collection few", 4)
        self.assertIn("--collection", self.cli(f"{me} bench", 4).stderr)
        for flags in ("", "--pipeline", "--lean-client --value-size 40000"):
            result = self.json(f"{me} bench --collection few --keys 100 --operations get {flags} "
                               "--outstanding 4 --warmup 0 --seconds 0.1")["results"][0]
            self.assertEqual((result["errors"], result["rounds"][0]["ranges"]), (0, 2))
        reader = self.user("few-reader", "read:few/bench-")
        refused = self.cli(f"{reader} bench --collection few --keys 100 --operations set "
                           "--skip-load --outstanding 4 --warmup 0 --seconds 1", 4)
        self.assertIn("all operations of a loop have failed", refused.stderr)

    def test_a_token_is_made_only_if_it_can_be_kept(self):
        me = self.user("keeper")
        for path in ("missing/token", "certs", "certs/root/tls.key", "''"):
            self.cli(f"token create keeper --out {path}", 2)
        self.cli("token create nobody --out keeper.token", 4)
        with open("/dev/full", "wb") as full:
            subprocess.run(self.server.command_line("token", "create", "keeper"), stdout=full,
                           stderr=subprocess.DEVNULL, check=False)
        self.assertEqual(len(self.json(f"{me} token ls")), 1)
        made = self.json("token create keeper --out keeper.token --days 2 --wait")
        self.assertNotIn("token", made)
        self.assertEqual(made["expires_at_seconds"] - made["created_at_seconds"], 2 * 86400)
        self.assertEqual([path.stat().st_mode & 0o777 for path in self.folder.glob("keeper*")],
                         [0o600])
        self.assertEqual(self.json(f"{me} whoami")["credential_id"], made["id"])

    def test_a_token_is_never_echoed(self):
        me = self.user("quiet")
        token = (self.folder / "quiet.token").read_text().strip()
        runs = [self.cli(line, 2) for line in (
            token, f"whoami --token-file {token}", f"whoami --token-file {token[-64:]}",
            f"whoami --token={token}", f"whoami --certs-dir {token}", f"token ls {token}",
            f"whoami --timeout {token}", f"token revoke {token[:-1]}", f"certs refuse {token}",
            f"token create quiet --out {token}")]
        runs += [self.cli("whoami", 2, RASPUTIN_TOKEN_FILE=token),
                 self.cli("whoami", RASPUTIN_TOKEN_FILE="quiet.token", GRPC_TRACE="all",
                          GRPC_VERBOSITY="DEBUG"),
                 self.cli(f"token revoke {token} --wait"), self.cli(f"{me} whoami", 4)]
        for done in runs:
            self.assertNotIn(token[-40:-20], done.stdout + done.stderr)

    def test_a_key_is_refused_and_accepted_again(self):
        self.cli("user create robbed")
        self.cli("certs user robbed")
        key = self.json("certs refuse certs/robbed/tls.crt --wait")["key_id"]
        self.assertEqual(self.json("certs refuse"),
                         [{"key_id": key, "note": "spiffe://rasputin/user/robbed"}])
        self.cli("--certs-dir certs/robbed whoami", 4)
        self.cli(f"certs refuse --undo {key.upper()} --wait")
        self.assertEqual(self.json("--certs-dir certs/robbed whoami")["credential_id"], key)

    def test_a_fingerprint_does_not_pass_for_a_key_id(self):
        der = ssl.PEM_cert_to_DER_cert((self.folder / "certs/root/tls.crt").read_text())
        fingerprint = hashlib.sha256(der).digest().hex(":").upper()
        self.assertIn("fingerprint", self.cli(f"certs refuse {fingerprint}", 2).stderr)

    def test_mistakes_with_tls_are_named_without_waiting_for_the_timeout(self):
        shutil.copytree("foreign/root", "mixed")
        shutil.copy("certs/public/ca.crt", "mixed")
        strict = servers.Server("--certs-dir=certs/node", "--client-auth=certificate")
        self.addCleanup(strict.stop)
        plain = servers.Server(client_flags=["--certs-dir="])
        self.addCleanup(plain.stop)
        for flags, code, cause in (
                ("--certs-dir=", 4, "only TLS"),
                ("--certs-dir missing", 2, "missing"),
                ("--certs-dir= --token-file some.token", 2, "never sent in plaintext"),
                ("--certs-dir certs/public", 4, "token"),
                ("--certs-dir foreign/root", 4, "no authority in foreign/root/ca.crt"),
                ("--certs-dir mixed", 4, "refuses mixed/tls.crt"),
                (f"--endpoints localhost:{self.server.port}", 4, "not for localhost"),
                (f"--endpoints {plain.endpoint}", 4, "speaks plaintext"),
                (f"--endpoints {strict.endpoint} --certs-dir=", 4, "only TLS"),
                (f"--endpoints {strict.endpoint} --certs-dir certs/public", 4, "has none")):
            with self.subTest(flags):
                self.assertIn(cause, self.cli(f"{flags} kv set k v", code).stderr)


if __name__ == "__main__":
    network.main()
