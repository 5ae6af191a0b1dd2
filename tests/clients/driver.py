"""Talks to the driver of a library, and converts bytes and long numbers. See README.md."""

import base64
import json
import os
import queue
import signal
import subprocess
import tempfile
import threading

from tests.clients.hosts import Hosts

_BYTES = {"key", "value", "previous_value", "stream", "name", "keys", "headers", "reads",
          "all_reads", "ok", "start", "end"}
_LONG = {"version", "expected_version", "at", "after", "after_version", "at_least_version", "lease",
         "claim"}
_TEXT = {"code", "reason", "message", "runtime", "fork", "group", "metric", "content_type",
         "notes", "severity", "collection", "type", "position", "subscriber", "user"}
_MAPS = {"labels", "metadata", "options"}
# Nothing listens at this port, so a library that obeys one of these variables fails everywhere.
_PROXIES = {name: "http://127.0.0.1:1" for name in
            ("http_proxy", "https_proxy", "grpc_proxy", "HTTP_PROXY", "HTTPS_PROXY")}
PATIENCE_SECONDS = 60
ENDED = "the driver has ended"


class Fields(dict):
    """A JSON object whose fields are attributes. A missing field is None."""

    __getattr__ = dict.get

    def pick(self, *names):
        return tuple(self.get(name) for name in names)


def _encode(value, field=""):
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, dict) and field not in _MAPS:
        return {name: _encode(one, name) for name, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [_encode(one, field) for one in value]
    return str(value) if field in _LONG else value


def _decode(value, field=""):
    if field in _MAPS:
        return value or {}
    if isinstance(value, dict):
        return Fields({name: _decode(one, name) for name, one in value.items()})
    if isinstance(value, list):
        return [_decode(one, field) for one in value]
    if not isinstance(value, str) or field in _TEXT:
        return value
    return base64.b64decode(value) if field in _BYTES else int(value)


class Driver:
    """One process. It is not thread-safe."""

    def __init__(self, language, name):
        self._language, self._name = language, name
        self._complaints = tempfile.TemporaryFile()
        environment = {**os.environ, **language.environment, **_PROXIES,
                       "no_proxy": "", "NO_PROXY": ""}
        self.hosts = Hosts()
        self._process = subprocess.Popen(
            self.hosts.around([language.script, "driver", name]), stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=self._complaints, env=environment,
            start_new_session=True)
        self._lines = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def twin(self):
        """Starts another process of the same driver."""
        return Driver(self._language, self._name)

    def _read(self):
        for line in self._process.stdout:
            self._lines.put(line)
        self._lines.put(None)

    def kill(self):
        """Also ends the children that the driver has forked."""
        if self._process.returncode is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        self._reader.join()
        self.hosts.remove()

    def await_end(self):
        """Returns the exit code of a driver that ends by itself."""
        return self._process.wait(PATIENCE_SECONDS)

    def signal(self, number):
        os.killpg(self._process.pid, number)

    def complaints(self):
        size = os.fstat(self._complaints.fileno()).st_size
        return os.pread(self._complaints.fileno(), 3000, max(size - 3000, 0)).decode("latin-1")

    def send(self, op, **fields):
        self._process.stdin.write(json.dumps(_encode({"op": op, **fields})).encode() + b"\n")
        self._process.stdin.flush()

    def receive(self, seconds=PATIENCE_SECONDS):
        try:
            line = self._lines.get(timeout=seconds)
        except queue.Empty:
            raise AssertionError(f"the driver said nothing for {seconds} s") from None
        assert line is not None and line.endswith(b"\n"), ENDED
        return _decode(json.loads(line))

    def ask(self, op, **fields):
        self.send(op, **fields)
        return self.receive()

    def call(self, op, **fields):
        """Returns the result of a command that must succeed."""
        return result_of(self.ask(op, **fields))


def result_of(answer):
    assert "ok" in answer, f"expected a result, got {str(answer)[:600]}"
    return answer.ok


def error_of(answer):
    assert answer.error, f"expected an error, got {str(answer)[:600]}"
    return answer.error
