"""A small server of S3 on the loopback, whose next answers a test can dictate.

It checks signatures and checksums. Lists are always empty.
"""

import base64
import hashlib
import http.server
import re
import threading
from typing import Any, Callable, NamedTuple, Optional, Union

from tests.harness import network, s3
from tests.system.storage import driven


class Request(NamedTuple):
    method: str
    target: str
    headers: dict[str, str]
    body: bytes
    port: int


class Answer(NamedTuple):
    status: int
    body: bytes = b""
    headers: dict[str, str] = {}


HANG_UP = Answer(0)
Step = Union[Answer, Callable[[Request], Answer]]


def error(status: int, code: str, more: str = "") -> Answer:
    return Answer(status, f"<Error><Code>{code}</Code>{more}</Error>".encode())


def _tag(content: bytes) -> str:
    return f'"{hashlib.md5(content).hexdigest()}"'


def _is_signed(request: Request) -> bool:
    headers, body = request.headers, request.body
    parts = re.search(r"=(.*?)/\d+/(.*?)/.*SignedHeaders=(.*?),", headers["authorization"])
    assert parts
    names = {"host", *parts[3].split(";"), *(name for name in headers if name.startswith("x-amz"))}
    md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
    return (headers["x-amz-content-sha256"] == hashlib.sha256(body).hexdigest() and
            (not body or headers["content-md5"] == md5) and
            headers["authorization"] == s3.authorization(
                request.method, request.target, {name: headers[name] for name in names},
                key_id=parts[1], region=parts[2]))


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Server"

    def _serve(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        answer = self.server.answer(
            Request(self.command, self.path, headers, body, self.client_address[1]))
        self.close_connection = answer == HANG_UP or "Content-Length" in answer.headers
        if answer != HANG_UP:
            self.send_response_only(answer.status)
            for name, value in {"Content-Length": str(len(answer.body)), **answer.headers}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(answer.body)

    do_GET = do_PUT = do_POST = do_DELETE = _serve


class Server(http.server.ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__((network.LOOPBACK, 0), _Handler)
        self.endpoint = f"http://{network.LOOPBACK}:{self.server_port}"
        self.objects: dict[str, bytes] = {}
        self.script: list[Step] = []
        self.requests: list[Request] = []
        self.outage: Optional[Answer] = None  # Every request gets this.
        self.conditions = "enforced"  # They may also be "ignored", "rejected" or "never true".
        self.mutex = threading.Lock()

    def handle_error(self, *_: Any) -> None:
        """Clients hang up on purpose."""

    def answer(self, request: Request) -> Answer:
        self.requests.append(request)
        step = self.outage or (self.script.pop(0) if self.script else self.serve)
        return step if isinstance(step, Answer) else step(request)

    def serve(self, request: Request) -> Answer:
        """Answers as S3 would, but ignores ranges."""
        if not _is_signed(request):
            return error(403, "SignatureDoesNotMatch")
        if "?" in request.target:
            return Answer(200, b"<DeleteResult/>" if request.body else b"<ListBucketResult/>")
        with self.mutex:
            old = self.objects.get(request.target)
            if refusal := self._check_condition(request, old):
                return refusal
            if request.method == "PUT":
                self.objects[request.target] = request.body
                return Answer(200, b"", {"ETag": _tag(request.body)})
            if request.method == "DELETE":
                self.objects.pop(request.target, None)
                return Answer(204)
        return error(404, "NoSuchKey") if old is None else Answer(200, old, {"ETag": _tag(old)})

    def _check_condition(self, request: Request, old: Optional[bytes]) -> Optional[Answer]:
        wanted = request.headers.get("if-match") or request.headers.get("if-none-match")
        if not wanted or self.conditions == "ignored":
            return None
        if self.conditions == "rejected":
            return error(501, "NotImplemented")
        if old is None:
            return None if wanted == "*" else error(404, "NoSuchKey")
        holds = wanted == _tag(old) and self.conditions == "enforced"
        return None if holds else error(412, "PreconditionFailed")


class Test(driven.Test):
    """Its drivers open s3://backups/p on `server`."""

    def setUp(self) -> None:
        super().setUp()
        self.server = self.start(Server())
        self.location = "s3://backups/p"
        self.environment = s3.environment(self.server.endpoint)

    def start(self, server: Server) -> Server:
        self.enterContext(server)
        threading.Thread(target=server.serve_forever, args=(0.02,), name="s3").start()
        self.addCleanup(server.shutdown)
        return server
