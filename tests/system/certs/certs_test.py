#!/usr/bin/python3
"""Has openssl judge what `rasputin certs` makes, and `certs show` judge what openssl makes."""

import base64
import hashlib
import itertools
import json
import os
import shlex
import shutil
import ssl
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

RASPUTIN = os.path.abspath("client/rasputin")
NODE = "subjectAltName=URI:spiffe://rasputin/node,DNS:n1"
AUTHORITY = "basicConstraints=critical,CA:TRUE"
P256 = "ec -pkeyopt ec_paramgen_curve:P-256"
CA, CERTIFICATE, KEY = (Path("certs/n1", name) for name in ("ca.crt", "tls.crt", "tls.key"))


def openssl(command):
    done = subprocess.run(["openssl", *shlex.split(command)], capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def issue(name, issuer, *extensions, key=P256, subject="/CN=same"):
    """Writes NAME.crt and NAME.key, and returns the certificate."""
    signer = f"-CA {issuer}.crt -CAkey {issuer}.key" if issuer else ""
    extensions += ("subjectKeyIdentifier=hash", "authorityKeyIdentifier=keyid")
    openssl(f"req -config /dev/null -x509 -newkey {key} -nodes -subj {subject} {signer} -days 90 "
            f"-out {name}.crt -keyout {name}.key -addext " + " -addext ".join(extensions))
    return Path(f"{name}.crt").read_bytes()


def files():
    return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}


def connects(client, server, host="n1"):
    """Tells whether the holders of two folders complete a strict handshake, in memory."""
    up, down, ends = ssl.MemoryBIO(), ssl.MemoryBIO(), []
    for folder, protocol, arguments in ((client, ssl.PROTOCOL_TLS_CLIENT, (down, up, False, host)),
                                        (server, ssl.PROTOCOL_TLS_SERVER, (up, down, True))):
        context = ssl.SSLContext(protocol)
        context.check_hostname = protocol == ssl.PROTOCOL_TLS_CLIENT and host is not None
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_verify_locations(f"{folder}/ca.crt")
        context.load_cert_chain(f"{folder}/tls.crt", f"{folder}/tls.key")
        ends.append(context.wrap_bio(*arguments))
    for end in ends * 3:
        try:
            end.do_handshake()
        except ssl.SSLWantReadError:
            continue
        except ssl.SSLCertVerificationError:
            return False
    return all(end.getpeercert() for end in ends)


class CertsCase(unittest.TestCase):
    def setUp(self):
        os.chdir(self.enterContext(tempfile.TemporaryDirectory()))
        self.certs("create --nodes='N1+10.0.0.1, [FD00:0::2],*.db.example'")

    def certs(self, command, code=0, says=""):
        done = subprocess.run([RASPUTIN, "certs", *shlex.split(command)], capture_output=True,
                              text=True, check=False, timeout=120, umask=0,
                              env={**os.environ, "RASPUTIN_CERTS_DIR": "certs/root"})
        self.assertEqual(done.returncode, code, f"{command}: {done.stderr}")
        self.assertIn(says, done.stderr)
        self.assertNotIn("PRIVATE KEY", done.stdout + done.stderr)
        return done.stdout

    def show(self, path="certs/n1"):
        return json.loads(self.certs(f"show {path} --output json"))["certificates"][0]

    def days_left(self, path):
        return round((self.show(path)["expires_at_seconds"] - time.time()) / 86400)

    def unusable(self, says):
        self.certs("show certs/n1", 1, says)


class CommandsTest(CertsCase):
    def test_a_node_serves_under_its_names_only_and_a_user_cannot_serve(self):
        for folder, host in (("n1", "n1"), ("n1", "10.0.0.1"), ("fd00__2", "fd00::2"),
                             ("_.db.example", "a.db.example")):
            self.assertTrue(connects("certs/root", f"certs/{folder}", host), host)
        self.assertTrue(connects("certs/fd00__2", "certs/n1", None))
        self.assertFalse(connects("certs/root", "certs/n1", "localhost"))
        self.assertFalse(connects("certs/n1", "certs/root", None))

    def test_keys_are_private_and_certificates_allow_for_a_slow_clock(self):
        self.assertEqual([key.stat().st_mode & 0o777 for key in Path().rglob("*.key")], [0o600] * 5)
        self.assertEqual(os.listdir("certs/public"), ["ca.crt"])
        openssl(f"verify -attime {int(time.time()) - 14 * 3600} -CAfile {CA} {CERTIFICATE}")

    def test_show_tells_holder_key_and_expiry(self):
        public_key = openssl(f"pkey -in {KEY} -pubout -outform DER")
        self.assertEqual(self.show()["key_id"], hashlib.sha256(public_key).hexdigest())
        self.assertEqual(self.show("")["holder"], "spiffe://rasputin/user/root")
        self.assertEqual([self.days_left(f"certs/{name}") for name in ("root", "n1", "public")],
                         [365, 1825, 7300])
        self.assertEqual(self.certs("show certs").count("spiffe://"), 4)
        self.certs("create --nodes=a --cluster=shop --dir='my certs/' --days=36500")
        self.assertEqual(self.days_left("'my certs/a'"), 36500)
        self.certs("user web --dir='my certs' --out=web --days=7", says="is valid only until")
        self.assertEqual(self.show("web/tls.crt")["holder"], "spiffe://shop/user/web")

    def test_renewal_changes_the_key_and_keeps_the_names(self):
        before = self.show()
        self.assertIn(before["key_id"], self.certs("node n1 --renew"))
        self.assertNotEqual(self.show()["key_id"], before["key_id"])
        self.assertEqual(self.show()["hosts"], ["n1", "10.0.0.1"])
        self.certs("node n1+localhost --renew")
        self.assertEqual(self.show()["hosts"], ["n1", "localhost"])

    def test_a_refused_command_changes_nothing(self):
        before = files()
        for nodes, says in (("", "--nodes="), ("a,A", "two nodes"), ("a:7770", "without a port"),
                            ("'a b'", "commas"), ("a;b", "commas"), ("../a", "no host"),
                            ("*.a", "wildcard"), ("b\u00fccher", "xn--"), ("10.0.0.256", "IPv4"),
                            ("0.0.0.0", "--advertise-host"), ("a,root", "reserved"),
                            ("authority", "reserved"), ("a --cluster=Shop", "lower case"),
                            ("a --days=0", "--days")):
            self.certs(f"create --dir=new --nodes={nodes}", 2, says)
        for command, code, says in (
                ("create --nodes=x", 4, "never overwritten"), ("node n1", 4, "--renew"),
                ("user ''", 2, "name of a user"), ("user ../x", 2, "name of a user"),
                ("user public", 2, "reserved"), ("user n1 --renew", 4, "another node or user"),
                ("user x --renew", 4, "leave out"), ("user x --dir=nowhere", 4, "no authority"),
                ("user x --out=certs/authority", 4, "holds an authority"),
                ("user x --out=certs/public", 4, "--out"), ("user x --dir=", 2, "--dir"),
                ("rotate switch", 4, "rotate add"), ("rotate finish", 4, "rotate add"),
                ("user x --certs-dir=elsewhere", 2, "with --dir"),
                ("rotate now", 2, "add, switch or finish")):
            self.certs(command, code, says)
        self.assertEqual(files(), before)

    def test_holders_who_are_one_step_of_a_rotation_apart_connect(self):
        self.certs("user web --days=40")
        steps = ("start", "add", "switch", "finish")
        shutil.copytree("certs", "start")
        for step, out_of_turn in zip(steps[1:], ("finish", "add", "switch")):
            self.certs(f"rotate {step}")
            before = files()
            self.certs(f"rotate {step}", 4 if step == "finish" else 0)
            self.certs(f"rotate {out_of_turn}", 4)
            self.assertEqual(files(), before)
            self.assertEqual(Path("certs/public/ca.crt").read_bytes(), CA.read_bytes())
            shutil.copytree("certs", step)
        for client, server in itertools.product(range(4), repeat=2):
            self.assertEqual(connects(f"{steps[client]}/web", f"{steps[server]}/n1"),
                             abs(client - server) <= 1, (client, server))
        self.assertEqual(self.days_left("certs/web"), 40)

    def test_a_switch_that_broke_off_must_be_repeated(self):
        self.certs("rotate add")
        old = CERTIFICATE.read_bytes()
        self.certs("rotate switch")
        CERTIFICATE.write_bytes(old)
        self.certs("rotate finish", 4, "certs/n1 still uses the old authority")
        self.certs("rotate switch")
        self.certs("rotate finish")
        self.assertTrue(connects("certs/root", "certs/n1"))

    def test_a_rotation_keeps_other_authorities_and_signs_nothing_of_theirs(self):
        self.certs("create --nodes=a --dir=other")
        shutil.copytree("other/root", "certs/guest")
        other = Path("other/public/ca.crt").read_bytes()
        clients = CA.with_name("client-ca.crt")
        clients.write_bytes(other + CA.read_bytes())
        for step in ("add", "switch", "finish"):
            self.assertNotIn("guest", self.certs(f"rotate {step}"))
        self.assertEqual(clients.read_bytes(), CA.read_bytes() + other)
        self.assertTrue(connects("certs/guest", "other/a", "a"))


class FoldersTest(CertsCase):
    def reissue(self, *extensions, **options):
        issue("certs/n1/tls", "certs/authority/ca", *extensions, **options)

    def test_the_encoding_of_the_files_does_not_matter(self):
        expected = self.show()
        other = issue("other", None, AUTHORITY).decode()
        texts = {CA: [other, CA.read_text()], CERTIFICATE: [CERTIFICATE.read_text()],
                 KEY: [KEY.read_text()]}
        for encoding, newline in (("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-32", "\r"),
                                  ("ascii", "\n  "), ("ascii", " ")):
            for path, parts in texts.items():
                path.write_bytes(b"".join(part.strip().replace("\n", newline).encode(encoding)
                                          for part in parts))
            self.assertEqual(self.show(), expected, encoding)

    def test_keys_and_certificates_may_have_any_usual_format(self):
        for key in ("ed25519", "rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-384", P256):
            self.reissue(NODE, key=key)
            expected = self.show()
            for form in ["-outform DER"] + ["-traditional"] * (key != "ed25519"):
                KEY.write_bytes(openssl(f"pkey -in {KEY} {form}"))
                self.assertEqual(self.show(), expected)
        KEY.write_bytes(openssl("ecparam -name prime256v1") + KEY.read_bytes())
        CERTIFICATE.write_bytes(openssl(f"x509 -in {CERTIFICATE} -outform DER"))
        CA.write_bytes(openssl(f"x509 -in {CA} -text"))
        self.assertEqual(self.show(), expected)

    def test_a_chain_must_lead_to_one_of_the_roots_which_may_share_a_name(self):
        CA.write_bytes(issue("first", None, AUTHORITY) + issue("second", None, AUTHORITY))
        middle = issue("middle", "second", AUTHORITY, subject="/CN=middle")
        leaf = issue("certs/n1/tls", "middle", NODE.replace("=", "=critical,"), subject="/")
        self.unusable("tls.crt is not signed by an authority in ca.crt")
        CERTIFICATE.write_bytes(middle + leaf)
        self.unusable("must come first")
        CERTIFICATE.write_bytes(leaf + middle)
        self.assertEqual(self.show()["hosts"], ["n1"])
        shutil.copy(CA, "certs/root")
        self.assertEqual(self.show("certs/root")["holder"], "spiffe://rasputin/user/root")
        CA.write_bytes(middle)
        self.assertEqual(self.show()["hosts"], ["n1"])
        CERTIFICATE.write_bytes(leaf)
        self.assertEqual(self.show()["hosts"], ["n1"])
        CA.write_bytes(issue("sibling", "second", AUTHORITY, subject="/CN=sibling"))
        self.unusable("tls.crt is not signed by an authority in ca.crt")

    def test_a_key_that_boringssl_does_not_take_gets_a_warning(self):
        for key, kind, as_authority in (
                (P256, None, False), ("rsa:2048", None, False), (P256[:-3] + "384", None, False),
                (P256[:-3] + "521", "P-521", False), ("ed25519", "ED25519", False),
                ("ed448", "ED448", True), ("rsa-pss", "RSA-PSS", True)):
            CA.write_bytes(issue("usual", None, AUTHORITY))
            issue("certs/n1/tls", "usual", NODE, key=key, subject="/CN=n1")
            self.assertEqual("warning" in self.show(), kind is not None, key)
            self.certs("show certs/n1", says=f"tls.crt has a key of {kind}, " if kind else "")
            CA.write_bytes(issue("tried", None, AUTHORITY, key=key))
            issue("certs/n1/tls", "tried", NODE, subject="/CN=n1")
            self.assertEqual("Python's grpcio" in self.show().get("warning", ""), as_authority, key)

    def test_an_authority_that_is_only_for_servers_is_noticed(self):
        middle = issue("middle", "certs/authority/ca", AUTHORITY, "extendedKeyUsage=serverAuth")
        CERTIFICATE.write_bytes(issue("certs/n1/tls", "middle", NODE, subject="/CN=n1") + middle)
        self.unusable("certificate purpose")

    def test_a_certificate_needs_one_clear_name_and_the_right_usages(self):
        uri = b"spiffe://rasputin/user/root\0x"
        with_zero = bytes([0x30, len(uri) + 2, 0x86, len(uri)]) + uri
        for says, *extensions in (
                ("has 0 URI names",), ("has 2 URI names", NODE + ",URI:spiffe://rasputin/user/a"),
                (r"root\x00x", "subjectAltName=DER:" + with_zero.hex()),
                ("name of a user", NODE.replace("/node", "/user/")),
                ("names no host", NODE.replace("n1", "10.0.0.1")),
                ("is an authority's", NODE, AUTHORITY),
                ("is an authority's", NODE, AUTHORITY, "keyUsage=digitalSignature"),
                ("'client auth'", NODE, "extendedKeyUsage=serverAuth"),
                ("'digital signature'", NODE, "keyUsage=keyAgreement")):
            self.reissue(*extensions, subject="/CN=root")
            self.unusable(says)
        self.reissue(NODE, key="rsa:1024")
        self.unusable("tls.key is too weak")

    def test_wrong_contents_are_named(self):
        flipped = bytearray(openssl(f"ec -in {KEY} -outform DER"))
        flipped[20] ^= 1  # This byte is a part of the secret number.
        encrypt = f"-in {KEY} -passout pass:secret"
        for path, content, says in (
                (KEY, Path("certs/root/tls.key").read_bytes(), "does not fit"),
                (KEY, flipped, "is damaged"), (KEY, CA.read_bytes(), "holds no private key"),
                (KEY, openssl(f"pkey -aes128 {encrypt}"), "is encrypted"),
                (KEY, openssl(f"pkey -aes128 -traditional {encrypt}"), "is encrypted"),
                (KEY, openssl(f"pkcs8 -topk8 -outform DER {encrypt}"), "is encrypted"),
                (CA, openssl(f"crl2pkcs7 -nocrl -certfile {CA} -outform DER"),
                 "holds no certificate; put one there"),
                (CA, b"", "holds no certificate; it is empty"),
                (CA, base64.b64encode(CA.read_bytes()), "holds no certificate; it is wrapped"),
                (CA, CERTIFICATE.read_bytes(), "holds the certificate"),
                (CA, (CA.read_bytes() * 2)[:-40], "is damaged"),
                (CA, CA.read_text().encode("utf-16-be"), "has zero bytes"),
                (CA, CA.read_text().encode("utf-16") + CA.read_bytes() * 2, "has parts in differ"),
                (CA, b"# " + CA.read_bytes(), "is damaged")):
            right = path.read_bytes()
            path.write_bytes(content)
            self.unusable(f"{path} {says}")
            path.write_bytes(right)

    def test_wrong_kinds_of_file_are_named(self):
        KEY.chmod(0o640)
        self.show()
        CA.with_name("client-ca.crt").symlink_to("gone")
        self.unusable("client-ca.crt is a link that leads nowhere")
        os.truncate(KEY, 1 << 30)
        self.unusable("tls.key is larger than 4 MiB")
        KEY.chmod(0o644)
        self.unusable(f"chmod 600 {KEY}")
        KEY.unlink()
        self.unusable("tls.key does not exist")
        os.mkfifo(KEY)
        self.unusable("tls.key is a pipe")
        os.remove("certs/root/tls.crt")
        self.certs("show certs/root", 1, "tls.crt does not exist")


if __name__ == "__main__":
    unittest.main()
