#!/usr/bin/python3
"""Where the settings and the credentials of S3 come from, and how they are renewed."""

import json
import re
import ssl
import subprocess
import urllib.parse

from tests.harness import network, s3
from tests.system.security.certificates import Certificate
from tests.system.storage import scripted_s3
from tests.system.storage.scripted_s3 import Answer, error

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
PAST, FUTURE = "2001-01-01T00:00:00Z", "2201-01-01T00:00:00.5+00:00"


def keys(key_id, section="default"):
    return f"[{section}]\naws_access_key_id={key_id}\naws_secret_access_key = {s3.SECRET} # Old\n"


class SettingsTest(scripted_s3.Test):
    def setUp(self):
        super().setUp()
        (self.folder / ".aws").mkdir()
        # Whatever the settings say, no request gets beyond the test's server.
        self.environment.update(
            HOME=str(self.folder), AWS_CONFIG_FILE="", AWS_SHARED_CREDENTIALS_FILE="",
            all_proxy=self.server.endpoint, no_proxy=network.LOOPBACK)

    def write(self, name, text):
        path = self.folder / ".aws" / name
        path.write_bytes(text.encode())
        return str(path)

    def signer(self, storage):
        """Returns the key, the region and the token of a request."""
        storage.names()
        headers = self.server.requests[-1].headers
        return (*re.search(r"=(.*?)/\d+/(.*?)/", headers["authorization"]).groups(),
                headers.get("x-amz-security-token"))

    def test_variables_win_over_files_which_may_come_from_windows(self):
        text = keys("usual") + keys("named", "work") + "AWS_Session_Token = a=b\n"
        self.write("credentials", "\ufeff" + text.replace("\n", "\r\n"))
        self.write("config", keys("loser") + "region=one\n[profile  work] ; Ours\n"
                   "region = two\ns3 =\n  region = nested\n")
        for variables, expected in (
                ({"AWS_REGION": "three", "AWS_SESSION_TOKEN": "t\n"}, (s3.KEY_ID, "three", "t")),
                (NO_KEYS, ("usual", "one", None)),
                ({**NO_KEYS, "AWS_PROFILE": "work"}, ("named", "two", "a=b")),
                ({**NO_KEYS, "AWS_SHARED_CREDENTIALS_FILE": self.write("other", keys("other"))},
                 ("other", "one", None))):
            self.assertEqual(self.signer(self.open(**variables)), expected)

    def test_rotated_keys_are_read_after_a_refusal(self):
        self.write("credentials", keys("old"))
        storage = self.open(**NO_KEYS)
        self.assertEqual(self.signer(storage)[0], "old")
        self.write("credentials", keys("new"))
        self.server.script = [error(403, "InvalidAccessKeyId")]
        self.assertEqual(self.signer(storage)[0], "new")

    def test_a_process_is_asked_again_only_when_its_keys_expire(self):
        def offer(key_id, expiry):
            return self.write("the keys", json.dumps({
                "Version": 1, "AccessKeyId": key_id, "SecretAccessKey": s3.SECRET,
                "Expiration": expiry}))
        self.write("config", f'[default]\ncredential_process = cat  "{offer("old", PAST)}"\n')
        storage = self.open(**NO_KEYS)
        self.assertEqual(self.signer(storage)[0], "old")
        offer("broken", "soon")
        with self.refused("credential_process", "UNAVAILABLE"):
            storage.names()
        for key_id in ("new", "unasked"):
            offer(key_id, FUTURE)
            self.assertEqual(self.signer(storage)[0], "new")

    def test_the_present_web_identity_is_exchanged(self):
        storage = self.open(**NO_KEYS, AWS_ROLE_ARN="arn:role/a",
                            AWS_WEB_IDENTITY_TOKEN_FILE=self.write("token", "bad"))
        self.server.script = [Answer(400, b"<R>%s</R>" % error(0, "InvalidIdentityToken").body)]
        with self.refused("InvalidIdentityToken.*AWS_ROLE_ARN"):
            storage.names()
        for token in ("first", "second"):
            self.write("token", token + "\n")
            self.server.script = [Answer(200, (
                "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>role</AccessKeyId>"
                f"<SecretAccessKey>{s3.SECRET}</SecretAccessKey><Expiration>{PAST}</Expiration>"
                "<SessionToken>t</SessionToken></Credentials></AssumeRoleWithWebIdentityResult></R>"
            ).encode())]
            self.assertEqual(self.signer(storage), ("role", s3.REGION, "t"))
            form = dict(urllib.parse.parse_qsl(self.server.requests[-2].body.decode()))
            self.assertEqual((form["WebIdentityToken"], form["RoleArn"]), (token, "arn:role/a"))

    def test_the_most_specific_endpoint_counts(self):
        url = self.server.endpoint
        self.write("config", f"[default]\nendpoint_url={url}/d\nservices=ours\n"
                   f"[services ours]\ns3 =\n  endpoint_url = {url}/c/\n")
        self.open(AWS_ENDPOINT_URL_S3=url + "/a")("write", "f", "")
        self.open(AWS_ENDPOINT_URL=url + "/b")("write", "f", "")
        self.open(AWS_ENDPOINT_URL="")("write", "f", "")
        self.assertEqual(list(self.server.objects), [f"/{one}/backups/p/f" for one in "abc"])

    def test_the_bucket_can_be_part_of_the_host(self):
        self.write("config", "[default]\ns3 =\n  addressing_style = virtual\n")
        host = f"localhost:{self.server.server_port}"  # libcurl itself resolves the names below it.
        self.open(AWS_ENDPOINT_URL="http://" + host, no_proxy="localhost")("write", "f", "")
        (request,) = self.server.requests
        self.assertEqual((request.headers["host"], request.target), ("backups." + host, "/p/f"))

    def test_a_server_needs_a_trusted_certificate_for_its_name(self):
        certificate, key = str(self.folder / "crt"), str(self.folder / "key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                        "-addext", f"subjectAltName=IP:{network.LOOPBACK}", "-out", certificate,
                        "-keyout", key], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        server = scripted_s3.Server()
        server.socket = context.wrap_socket(server.socket, server_side=True)
        self.start(server)

        def names(host, bundle):
            return self.open(AWS_ENDPOINT_URL=f"https://{host}:{server.server_port}",
                             AWS_CA_BUNDLE=bundle, no_proxy=host).names()
        self.assertEqual(names(network.LOOPBACK, certificate), [])
        for wrong in ((network.LOOPBACK, ""), (network.LOOPBACK, key), ("localhost", certificate)):
            with self.refused("AWS_CA_BUNDLE"):
                names(*wrong)

    def test_an_intermediate_authority_is_enough_and_its_sibling_is_not(self):
        root = Certificate.new_authority("root")
        own, sibling = (root.sign(common_name=name, authority=True) for name in ("own", "sibling"))
        own.sign(host=network.LOOPBACK).save(self.folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.folder / "tls.crt", self.folder / "tls.key")
        server = scripted_s3.Server()
        server.socket = context.wrap_socket(server.socket, server_side=True)
        self.start(server)

        def names(authority):
            authority.save(self.folder, "ca")
            return self.open(AWS_ENDPOINT_URL=f"https://{network.LOOPBACK}:{server.server_port}",
                             AWS_CA_BUNDLE=str(self.folder / "ca.crt"),
                             no_proxy=network.LOOPBACK).names()
        self.assertEqual(names(own), [])
        with self.refused("AWS_CA_BUNDLE"):
            names(sibling)

    def test_wrong_settings_are_refused_without_a_request(self):
        for variables, line, words in (
                (NO_KEYS, "", "there are no credentials"),
                (NO_KEYS, "role_arn = a", "export-credentials"),
                (NO_KEYS, "credential_process = false", "has failed"),
                (NO_KEYS, "credential_process = yes", "prints too much"),
                (NO_KEYS, "credential_process = echo []", "malformed"),
                (NO_KEYS, f"credential_process = {self.folder}/absent", "does not start"),
                ({}, "services = absent", "needs the section"),
                ({"AWS_SECRET_ACCESS_KEY": ""}, "", "incomplete"),
                ({"AWS_SESSION_TOKEN": "a\r\nb: c"}, "", "malformed"),
                ({"AWS_PROFILE": "absent"}, "", "no profile 'absent'"),
                ({"AWS_REGION": "a/b"}, "", "is no region"),
                ({"AWS_CONFIG_FILE": self.write("huge", "#" * (5 << 20))}, "", "too large"),
                ({"AWS_ENDPOINT_URL": self.server.endpoint[7:]}, "", "endpoint is malformed")):
            self.write("config", f"[default]\n{line}")
            with self.refused(words):
                self.open(**variables).names()
        self.assertEqual(self.server.requests, [])

    def test_malformed_locations_are_refused(self):
        for location in ("", "s3://", "s3:///p", "s3:/b", "gs://b", "s3://b:9000/p", "s3://b//p",
                         "s3://b/../p", "s3://b/\n", "s3://b/" + "p" * 801):
            with self.refused("s3://BUCKET/PREFIX", "INVALID_ARGUMENT"):
                self.open(location)("location")


if __name__ == "__main__":
    network.main()
