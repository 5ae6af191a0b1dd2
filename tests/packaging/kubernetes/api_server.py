"""A mock of the Kubernetes API server, with TLS, bearer tokens and the rendered Roles.

It answers only GET for one object. Like the real one, it sends a large answer in chunks.
"""

import contextlib
import http.server
import json
import re
import secrets
import ssl
import threading

from tests.packaging.install.harness import run

_PATH = re.compile(r"/apis/(\w+)/v1/namespaces/([\w-]+)/(\w+)/([\w-]+)")
_CHUNK_BYTES = 1000


def make_certificate(folder, name):
    """Returns the path of a new certificate for the loopback, which is its own authority."""
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1,IP:::1",
        "-keyout", folder / f"{name}.key", "-out", folder / f"{name}.crt")
    return folder / f"{name}.crt"


class ApiServer:
    """`objects` maps KIND/NAME to the objects of one namespace, and may change at any time."""

    def __init__(self, folder, namespace, objects):
        self.namespace, self.objects = namespace, objects
        self.hangs = False
        self.requests = []
        self.authority = make_certificate(folder, "kubernetes")
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(self.authority, folder / "kubernetes.key")
        self._accounts = {}

    def issue_token(self, account):
        assert f"ServiceAccount/{account}" in self.objects
        token = secrets.token_urlsafe(600)
        self._accounts[f"Bearer {token}"] = account
        return token

    def serve(self, listener):
        """Answers on a socket until that is shut down."""
        def accept():
            with contextlib.suppress(OSError):
                while True:
                    connection, _ = listener.accept()
                    threading.Thread(target=self._talk, args=(connection,), daemon=True).start()
        threading.Thread(target=accept, daemon=True).start()

    def _talk(self, connection):
        with connection, contextlib.suppress(OSError):
            if self.hangs:
                while connection.recv(4096):
                    pass
                return
            with self._tls.wrap_socket(connection, server_side=True) as secured:
                _Handler(secured, ("pod", 0), self)

    def answer(self, path, authorization):
        """Returns the status code and the object. Rights are checked before existence."""
        self.requests.append(path)
        if authorization not in self._accounts:
            return 401, None
        group, namespace, resource, name = _PATH.fullmatch(path).groups()
        if namespace != self.namespace or not any(
                "get" in rule["verbs"] and group in rule["apiGroups"]
                and resource in rule["resources"] and name in rule.get("resourceNames", [name])
                for rule in self._rules_of(self._accounts[authorization])):
            return 403, None
        for thing in list(self.objects.values()):
            if (thing["kind"].lower() + "s", thing["metadata"]["name"]) == (resource, name):
                return 200, thing
        return 404, None

    def _rules_of(self, account):
        subject = {"kind": "ServiceAccount", "name": account, "namespace": self.namespace}
        for thing in list(self.objects.values()):
            if thing["kind"] == "RoleBinding" and any(
                    {"namespace": self.namespace, **one} == subject for one in thing["subjects"]):
                yield from self.objects["{kind}/{name}".format(**thing["roleRef"])]["rules"]


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        code, thing = self.server.answer(self.path, self.headers["Authorization"])
        body = json.dumps(thing or {"kind": "Status", "status": "Failure", "code": code}).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        if thing is None:
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
            return
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for start in [*range(0, len(body), _CHUNK_BYTES), len(body)]:
            chunk = body[start:start + _CHUNK_BYTES]
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))

    def log_message(self, *_):
        pass
