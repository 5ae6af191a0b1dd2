#!/usr/bin/python3
"""The commands for pods send their token only to the API server that their account trusts.

A small server of HTTPS stands in for it. tests/packaging/kubernetes uses the real one.
"""

import base64
import http.server
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest

from tests.harness import network, programs
from tests.system.security.certificates import Certificate

RECORD = "/api/v1/namespaces/shop/configmaps/rasputin-founder"
SECRET = "/api/v1/namespaces/shop/secrets/shared"
SET = "/apis/apps/v1/namespaces/shop/statefulsets/rasputin"
CLAIMS = "/api/v1/namespaces/shop/persistentvolumeclaims"


class ConfigMap(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.path, self.headers["Authorization"],
                                     self.headers["Content-Type"]))
        if self.path.startswith(CLAIMS):
            self.serve_claim(body)
            return
        record = self.server.records.setdefault(self.path, {"metadata": {"resourceVersion": "1"}})
        record.setdefault("data", {}).update(json.loads(body or "{}").get("data", {}))
        if self.server.code is None:
            self.rfile.read()
            return
        answer = json.dumps(record).encode()
        self.send_response(self.server.code)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", str(len(answer) + self.server.missing_bytes))
        self.end_headers()
        self.wfile.write(answer)

    do_PATCH = do_POST = do_GET

    def serve_claim(self, body):
        code = 200 if self.path in self.server.records else 404
        if self.command == "POST":
            code, claim = self.server.creation_code, json.loads(body)
            if code == 201:
                self.server.records[f"{CLAIMS}/{claim['metadata']['name']}"] = claim
        answer = b'{"message": "exceeded quota"}' if code == 403 else b"{}"
        self.send_response(code)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


class ApiServerTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(
            self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.account = self.certificates("certs")
        (self.account / "token").write_text("password\n")
        (self.account / "namespace").write_text("shop")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.account / "tls.crt", self.account / "tls.key")
        self.api = self.enterContext(http.server.HTTPServer((network.LOOPBACK, 0), ConfigMap))
        self.api.socket = tls.wrap_socket(self.api.socket, server_side=True)
        self.api.requests, self.api.code, self.api.missing_bytes = [], 200, 0
        self.api.records, self.api.creation_code = {}, 201
        threading.Thread(target=self.api.serve_forever).start()
        self.addCleanup(self.api.shutdown)

    def certificates(self, name):
        subprocess.run([programs.RASPUTIN, "certs", "create", f"--nodes=api+{network.LOOPBACK}",
                        f"--dir={self.folder / name}"], capture_output=True, check=True)
        return self.folder / name / "api"

    def start_pod(self, code, *flags, **variables):
        done = subprocess.run(
            [programs.RASPUTIN, "kubernetes", "start", f"--account-dir={self.account}",
             f"--storage-dir={self.folder / 'data'}", *flags],
            env={"POD_NAME": "rasputin-0", "KUBERNETES_SERVICE_HOST": network.LOOPBACK,
                 "KUBERNETES_SERVICE_PORT": str(self.api.server_port), **variables},
            capture_output=True, text=True, check=False, timeout=120)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertNotIn("password", done.stderr)
        return done.stdout + done.stderr

    def test_a_record_is_read_and_patched_without_a_proxy(self):
        proxy = f"http://{network.LOOPBACK}:{self.api.server_port}"  # It is none.
        self.assertIn("founds the cluster", self.start_pod(0, https_proxy=proxy, all_proxy=proxy))
        self.assertEqual(self.api.requests[-3:], [
            ("GET", RECORD, "Bearer password", None),
            ("PATCH", RECORD, "Bearer password", "application/merge-patch+json"),
            ("GET", SET, "Bearer password", None)])

    def test_the_backups_get_a_volume_like_the_nodes_once_and_a_refusal_stops_no_node(self):
        def volume(name, size, **more):
            return {"metadata": {"name": name},
                    "spec": {"resources": {"requests": {"storage": size}}, **more}}

        self.api.records[SET] = {
            "metadata": {"annotations": {"rasputin-backup-claim": "a-backup"}},
            "spec": {"volumeClaimTemplates": [
                volume("other", "1Gi"), volume("data", "20Gi", storageClassName="encrypted")]}}
        self.api.creation_code = 403
        self.assertRegex(self.start_pod(0), "may have no volume: .* 403, exceeded quota")
        self.api.creation_code = 409
        self.assertNotIn("backups", self.start_pod(0))
        self.api.creation_code = 201
        self.assertIn("has made the claim a-backup", self.start_pod(0, POD_NAME="rasputin-2"))
        self.assertEqual(self.api.requests[-1],
                         ("POST", CLAIMS, "Bearer password", "application/json"))
        claim = self.api.records[CLAIMS + "/a-backup"]
        self.assertEqual(set(claim["metadata"]), {"name", "labels"}, "an owner would delete it")
        self.assertEqual(claim["spec"], {
            "accessModes": ["ReadWriteOnce"], "storageClassName": "encrypted",
            "resources": {"requests": {"storage": "40Gi"}}})
        self.api.creation_code = 403
        self.assertNotIn("backups", self.start_pod(0))

    def test_a_store_that_ran_with_tls_off_gets_the_secret_back_only_with_tls_optional(self):
        copy = self.folder / "copy"
        flags = ("--secret-name=shared", f"--secret-copy={copy}")
        output = self.start_pod(0, *flags)
        secret = base64.b64decode(self.api.records[SECRET]["data"]["secret"]).decode()
        self.assertEqual((copy.read_text(), copy.stat().st_mode & 0o777), (secret, 0o640))
        self.assertNotIn(secret.strip(), output)
        (self.folder / "data/log").mkdir()
        (self.folder / "data/log/MANIFEST").touch()
        self.start_pod(2, *flags, "--tls=of")
        self.start_pod(0, *flags, "--tls=off")
        self.assertIn("deploy/tls_optional", self.start_pod(4, *flags))
        self.start_pod(0, *flags, "--tls=optional")
        self.assertEqual(copy.read_text(), secret)

    def test_nothing_is_sent_to_a_server_of_another_authority(self):
        shutil.copyfile(self.certificates("other") / "ca.crt", self.account / "ca.crt")
        self.assertIn("ca.crt does not vouch", self.start_pod(4))
        (self.account / "ca.crt").unlink()
        self.assertIn("ca.crt", self.start_pod(4))
        self.assertEqual(self.api.requests, [])

    def test_an_intermediate_authority_is_enough_and_vouches_only_for_its_own(self):
        root = Certificate.new_authority("root")
        own, sibling = (root.sign(common_name=name, authority=True) for name in ("own", "sibling"))
        (self.account / "ca.crt").write_bytes(own.chain)

        def start_with(certificate, code):
            certificate.save(self.account)
            self.api.socket.context.load_cert_chain(self.account / "tls.crt",
                                                    self.account / "tls.key")
            return self.start_pod(code)
        for wrong in (sibling.sign(host=network.LOOPBACK), root.sign(host=network.LOOPBACK),
                      own.sign(host="127.0.0.2"), own.sign(host=network.LOOPBACK, seconds=-60)):
            self.assertIn("ca.crt does not vouch", start_with(wrong, 4))
        self.assertEqual(self.api.requests, [])
        self.assertIn("founds the cluster", start_with(own.sign(host=network.LOOPBACK), 0))

    def test_a_redirection_is_not_followed(self):
        self.api.code = 307
        self.assertIn("answers 307", self.start_pod(3))
        self.assertEqual({request[1] for request in self.api.requests}, {RECORD})

    def test_a_part_of_an_answer_or_none_is_worth_another_attempt(self):
        self.api.missing_bytes = 1
        self.assertIn("does not answer", self.start_pod(3))
        self.api.code = None
        self.assertIn("does not answer", self.start_pod(3))


if __name__ == "__main__":
    network.main()
