#!/usr/bin/python3
"""Uses tokens and private keys rightly and wrongly, and then searches everywhere for them.

etcd has logged passwords (CVE-2021-28235) and expired tokens (its issue 12088).
"""

import base64
import os
import pathlib
import shutil
import subprocess
import sys
from unittest import mock

from tests.harness.callers import UNKNOWN_CALLER
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until
from tests.system.security import certificates
from tests.system.security.cluster import SecurityCase, grant, main

VERBOSE = dict(GRPC_TRACE="all", GRPC_VERBOSITY="DEBUG", GLOG_v="9")
# A stock client leaves tracing on, and so prints the token that it sends.
STOCK_CLIENT = ("import sys; from tests.harness.callers import Caller; "
                "Caller(sys.argv[1], token=input()).get(b'k')")


def forms_of(secret):
    """Returns texts that betray 32 secret bytes. Either half is enough, in any usual encoding."""
    forms = set()
    for half in (secret[:16], secret[16:]):
        for text in (half, half.hex().encode()):
            for digits in (text.hex(), text.hex(" "), text.hex(":")):
                forms |= {text, digits.encode(), digits.upper().encode()}
            # Base64 differs with the position in the enclosing text.
            forms |= {base64.b64encode(text[skip:skip + 12]) for skip in range(3)}
    return forms


def forms_of_token(token):
    return forms_of(bytes.fromhex(token[-64:]))


def forms_of_key(path):
    return forms_of(certificates.read_key(path).private_numbers().private_value.to_bytes(32, "big"))


def holds(content, forms):
    return any(form in content for form in forms)


def process_entry(pid):
    return b"".join(pathlib.Path(f"/proc/{pid}/{name}").read_bytes()
                    for name in ("cmdline", "environ"))


class SecretsTest(SecurityCase):

    def setUp(self):
        super().setUp()
        self.cluster = self.new_cluster(3)
        self.root = self.cluster.caller()  # The test's own gRPC starts before tracing is on.
        self.enterContext(mock.patch.dict(os.environ, VERBOSE))
        self.cluster.found()
        self.places = []  # Each is a name and its content.

    def command(self, *words, **options):
        output = self.cluster.rasputin(*words, **options)
        self.places.append((f"output of {words}: {output[-300:]}", output.encode()))

    def secret_file(self, name, text, mode=0o600):
        path = self.cluster.home / name
        path.write_text(text)
        path.chmod(mode)
        return path

    def send_headers(self, token, dead_tokens):
        mistyped = [token[:-1], token + "0", token.upper(), token[4:], token[-64:], f'"{token}"',
                    token.replace("_", "-"), f"rsp_{'0' * 16}_{token[-64:]}",
                    f"rsp_{token[-64:]}_{token[4:20]}", token[:-1] + "01"[token[-1] == "0"]]
        values = ["Bearer " + one for one in [token, *dead_tokens, *mistyped]]
        cluster = self.cluster
        for caller in (cluster.caller(0, cluster.public), cluster.connect(cluster.endpoint(1)),
                       cluster.connect(cluster.peer_endpoint(2), cluster.certs_of(0))):
            for value in [*values, token, "Basic " + token]:
                caller.headers = [("authorization", value)]
                for answer in (caller.get(b"k"), caller.call("AuthService/ListUsers")):
                    self.places.append((f"answer {answer}", answer.all_bytes()))
        self.places.append(("HTTP error", cluster.http(
            0, "absent?token=" + token, [("Authorization", values[0])])[1]))
        for text in [token, *dead_tokens, *mistyped]:
            self.command("whoami", "--token-file", self.secret_file("typed", text),
                         folder=cluster.public, code=None)

    def confuse_arguments(self, token, token_file):
        """Puts a secret where a name, an id, a path or another kind of file belongs."""
        for rpc, fields in dict(DeleteToken=dict(id=token), CreateToken=dict(user=token),
                                ListTokens=dict(user=token), DeleteUser=dict(name=token),
                                RefuseCertificate=dict(certificate=dict(key_id=token))).items():
            answer = self.root.call("AuthService/" + rpc, **fields)
            self.places.append((f"answer of {rpc}", answer.all_bytes()))
        key = self.cluster.root / "tls.key"
        for words in (("whoami", "--token-file", token), ("whoami", "--token=" + token),
                      ("whoami", "--token-file", key), ("certs", "show", key),
                      ("certs", "show", token_file), ("certs", "show", self.cluster.root),
                      ("certs", "refuse", token_file), ("token", "ls"), ("cluster", "status"),
                      ("token", "revoke", token)):
            self.command(*words, code=None)
        self.command("whoami", "--token-file", self.secret_file("open", token, 0o644), code=2)

    def damage_keys(self):
        folders = list(map(self.cluster.certs_of, self.cluster.seeds))
        for node, change in enumerate((
                lambda: shutil.copy(folders[1] / "tls.key", folders[0]),
                lambda: shutil.copy(folders[1] / "tls.key", folders[1] / "tls.crt"),
                lambda: os.truncate(folders[2] / "tls.key", 170))):
            self.cluster.reload(node, change, "keeps the old certificates")
            self.command("whoami", folder=folders[node], code=2)

    def look_at_client(self, token_file):
        with subprocess.Popen(
                [RASPUTIN, "--endpoints", self.cluster.endpoints(), "--certs-dir",
                 self.cluster.public, "--token-file", token_file, "kv", "import"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as client:
            self.places.append(("process of a client", until(
                lambda: process_entry(client.pid), "the client to start")))
            self.places.append(("kv import", client.communicate(b'{"key":"k","value":"v"}\n')[0]))
        self.assertEqual(client.returncode, 0)

    def look_at_nodes(self):
        cluster = self.cluster
        for node in cluster.seeds:
            self.places.append((f"process of node {node}", process_entry(cluster.pid(node))))
            self.places += [(f"page /{name}", cluster.http(node, name)[1])
                            for name in ("", "metrics", "healthz", "readyz")]
        for node in cluster.seeds:
            cluster.stop(node)
            self.places.append((f"log of node {node}", cluster.said(node).encode()))
            for file in filter(pathlib.Path.is_file, cluster.storage(node).rglob("*")):
                self.places.append((f"file {file}", file.read_bytes().rstrip(b"\0")))
                self.assertEqual(file.stat().st_mode & 0o077, 0, f"others may read {file}")

    def test_no_secret_is_found_anywhere(self):
        cluster, token_file = self.cluster, self.cluster.home / "web.token"
        revoked = cluster.add_user("web", grant("read", "default"), grant("write", "default"))
        expired = self.root.ok("AuthService/CreateToken", user="web", lifetime_seconds=1).text
        self.command("token", "revoke", revoked.split("_")[1])
        self.command("token", "create", "web", "--out", token_file, "--wait")
        self.command("certs", "user", "web", "--dir", cluster.certs)
        token, late = token_file.read_text().strip(), cluster.caller(token=expired)
        until(lambda: late.get(b"k").code == UNKNOWN_CALLER, "the token to expire")
        keys = list(cluster.certs.rglob("*.key"))
        forms = set().union(*map(forms_of_token, (token, revoked, expired)),
                            *map(forms_of_key, keys))

        # The control is treated as no secret should be, and so the search must find it.
        control = os.urandom(32)
        self.root.ok("KvService/Set", key=b"control", value=b"x" + control)
        self.command("kv", "get", "control", "--output", "json")
        cluster.certs_of(1).with_name(control.hex()).symlink_to(cluster.certs_of(1))
        cluster.restart(1, f"--certs-dir={cluster.home / control.hex()}", tls=False)
        self.places.append(("trace of a stock client", subprocess.run(
            [sys.executable, "-c", STOCK_CLIENT, cluster.endpoint(0)], check=True,
            input=control.hex().encode(), capture_output=True).stderr))

        self.look_at_client(token_file)
        self.send_headers(token, [revoked, expired])
        self.confuse_arguments(token, token_file)
        self.damage_keys()
        self.look_at_nodes()

        found = [name for name, content in self.places if holds(content, forms)]
        kinds = {name.split()[0] for name, content in self.places
                 if holds(content, forms_of(control))}
        self.show("secrets", f"3 tokens and {len(keys)} keys in {len(forms)} forms, sought in "
                  f"{len(self.places)} places of {sum(len(one) for _, one in self.places)} bytes: "
                  f"{len(found)} found")
        self.show("the control was found in", ", ".join(sorted(kinds)))
        self.assertFalse(found, "\n".join(found))
        self.assertLessEqual({"file", "log", "output", "process", "trace"}, kinds)
        for file in [token_file, *keys]:
            self.assertTrue(holds(file.read_bytes(), forms), f"the search misses {file}")
            self.assertEqual(file.stat().st_mode & 0o777, 0o600, file)


if __name__ == "__main__":
    main()
