"""What the tests of this folder share: commands, background processes and scratch folders.

The programs under test come from $RASPUTIN_PROGRAMS, or else from the runfiles of a Bazel test.
"""

import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
VERSION = (ROOT / "VERSION").read_text().strip()
ETCD_VALUE = "aGVsbG8="  # This is "hello" in base64.
_ETCD_KEY = "Z3JlZXRpbmc="
_WAIT_SECONDS = 120
_CLONE_NEWNET = 0x40000000
os.environ["PATH"] += ":/usr/sbin:/sbin"
os.environ["RASPUTIN_SECRET_FILE"] = ""  # This machine may have the package, with its secret.


def run(*command, code=0, **options):
    """Returns both outputs of a command, which must exit with `code` unless that is None."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, encoding="utf-8", check=False, **options)
    assert code in (None, done.returncode), f"{command}: exit {done.returncode}\n{done.stdout}"
    return done.stdout.strip()


def wait_for(text, read):
    """Calls `read` until what it returns contains `text`."""
    deadline = time.monotonic() + _WAIT_SECONDS
    while text not in (last := read()):
        assert time.monotonic() < deadline, f"waited in vain for {text!r} in:\n{last}"
        time.sleep(0.3)


def _call_etcd(port, tls, call, **fields):
    """Returns the JSON that a keyspace on the loopback answers, or why there is none."""
    if tls:
        tls.set_alpn_protocols(["http/1.1"])
    address = {"host": "127.0.0.1", "port": port, "timeout": _WAIT_SECONDS}
    connection = (http.client.HTTPSConnection(**address, context=tls) if tls
                  else http.client.HTTPConnection(**address))
    with contextlib.closing(connection):
        try:
            connection.request("POST", "/v3/kv/" + call, json.dumps({"key": _ETCD_KEY, **fields}))
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException) as error:
            return str(error)


def tls_of(folder):
    """Returns the SSLContext of a client whose certificate is in the folder."""
    context = ssl.create_default_context(cafile=folder / "ca.crt")
    context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
    return context


def put_through_etcd(port, tls=None):
    """Stores ETCD_VALUE, and waits for the keyspace if necessary. `tls` is an SSLContext."""
    wait_for('"revision"', lambda: _call_etcd(port, tls, "put", value=ETCD_VALUE))


def get_through_etcd(port, tls=None):
    """Returns the answer to a get of the key that `put_through_etcd` writes."""
    return _call_etcd(port, tls, "range")


def scratch(add_cleanup):
    """Returns a new folder, and registers its removal with `add_cleanup`."""
    folder = tempfile.mkdtemp(prefix="rasputin-install-")
    add_cleanup(run, "rm", "-rf", "--one-file-system", folder)
    return pathlib.Path(folder)


def programs():
    """Returns a folder that holds rasputind and rasputin."""
    if "RASPUTIN_PROGRAMS" in os.environ:
        return pathlib.Path(os.environ["RASPUTIN_PROGRAMS"])
    folder = scratch(unittest.addModuleCleanup)
    for program in ("server/rasputind", "client/rasputin"):
        (folder / os.path.basename(program)).symlink_to(os.path.realpath(program))
    return folder


def package(*kinds, **options):
    """Builds packages and returns their folder, unless $RASPUTIN_PACKAGES names finished ones."""
    if "RASPUTIN_PACKAGES" in os.environ:
        return pathlib.Path(os.environ["RASPUTIN_PACKAGES"])
    folder = scratch(unittest.addModuleCleanup) / "the packages"
    run(ROOT / "deploy/package.sh", "--programs", programs(), "--output", folder, *kinds, **options)
    return folder


def environment():
    """Returns the locked environment that the programs were built with, or None."""
    library = re.search(r"libprotobuf\S* => (.*) \(0x", run("ldd", programs() / "rasputind"))[1]
    prefix = pathlib.Path(library).resolve().parents[1]
    return prefix if (prefix / "conda-meta").exists() else None


def libraries(folder):
    """Returns version, licence and its text for each library that a package lists in `folder`."""
    table = (folder / "libraries.txt").read_text().split("\n\n")[1]
    return {name: (version, licence,
                   (folder / f"libraries/{name}_{version}.copyright").read_text(errors="replace"))
            for name, version, licence in (row.split(None, 2) for row in table.splitlines())}


def commit_all(folder):
    """Commits what the folder holds, to a new repository if there is none, and returns the id."""
    git = ("git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.org")
    run(*git, "init")
    run(*git, "add", "--all")
    run(*git, "commit", "--no-gpg-sign", "--allow-empty", "--message=Test")
    return run(*git, "rev-parse", "HEAD")


@contextlib.contextmanager
def own_network():
    """Gives the caller a network with only a loopback, where the default ports are free."""
    libc = ctypes.CDLL(None)
    with open("/proc/self/ns/net", "rb") as outer:
        if libc.unshare(_CLONE_NEWNET) != 0:
            raise unittest.SkipTest("there is no right to make a network namespace")
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            libc.setns(outer.fileno(), _CLONE_NEWNET)


class Process:
    """A command in the background, in a process group of its own. Use it in a `with`."""

    def __init__(self, *command, **options):
        self._log = tempfile.NamedTemporaryFile()
        self._process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=self._log, stderr=subprocess.STDOUT,
            start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL), **options)
        self.pid = self._process.pid

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.closing(self._log):
            try:
                self.stop()
            finally:
                self.stop(signal.SIGKILL)

    def output(self):
        """Returns what the command has printed. It must still run."""
        ended = self._process.poll() is not None
        text = pathlib.Path(self._log.name).read_text(errors="replace")
        assert not ended, f"{self._process.args} ended:\n{text}"
        return text

    def stop(self, number=signal.SIGTERM):
        """Signals the whole group, as a terminal does, and returns the exit code."""
        if self._process.poll() is None:
            os.killpg(self.pid, number)
        return self._process.wait(_WAIT_SECONDS)


class TestCase(unittest.TestCase):
    """A test with a folder and a network of its own."""

    def setUp(self):
        self.folder = scratch(self.addCleanup)
        self.enterContext(own_network())

    def start(self, *command, until=" serves clients at ", **options):
        """Starts a command and waits until it prints `until`. It ends with the test."""
        process = self.enterContext(Process(*command, **options))
        wait_for(until, process.output)
        return process


def main():
    """Runs the tests of the main module. A user other than root gets a user namespace for that."""
    as_root = ["unshare", "--map-root-user"]
    if os.getuid() != 0 and subprocess.run([*as_root, "true"], check=False).returncode == 0:
        os.execvp("unshare", [*as_root, sys.executable, "-B", *sys.orig_argv[1:]])
    unittest.main(verbosity=2)
