"""Takes the steps "Moving in" and "Moving out" of docs/etcd.md, and compares all keys and leases.

On etcd's side nothing moves in, and its own snapshot takes the place of the export.
"""

import base64
import concurrent.futures
import contextlib
import json
import pathlib
import random
import signal
import subprocess
import threading
from typing import Iterator

from cases import Cases, same
from sides import KEYSPACE, Etcd, Json, Rasputin, Side, encode, prefix
from tests.harness import network, nodes
from tests.harness.waiting import until

_SKIPPED = 1_000_000_000


def _fill(side: Side, name: str) -> None:
    """Writes keys of many shapes and histories, and leases with and without keys."""
    choices = random.Random(name)
    for _ in range(30):
        side.put({f"{name}/{choices.randrange(2000)}": choices.randbytes(choices.randrange(5000))
                  for _ in range(100)})
    for number in range(5):
        side.put({f"{name}/large/{number}": choices.randbytes(1_400_000)})
    side.put({b"\0": name, b"\xff\xff": name, f"{name}/empty": "", name + "k" * 8000: "long"})
    revision = side.call("kv/deleterange", **prefix(f"{name}/1"))["header"]["revision"]
    side.call("kv/compaction", revision=revision)
    side.put({f"{name}/10": "again"})
    side.call("kv/deleterange", **prefix(f"{name}/2"))
    for count in range(1, 20):
        side.put({f"{name}/leased/{count}/{number}": "v" for number in range(count)},
                 side.grant(3600 + count))
    side.grant(86400)


def _revision(side: Side) -> int:
    return int(side.call("kv/range", key=encode("a"))["header"]["revision"])


def _content(side: Side) -> Json:
    """Returns all that belongs to each key and each lease."""
    content: Json = {}
    start = b"\0"
    while pairs := side.call("kv/range", key=encode(start), range_end=encode("\0"),
                             limit=100).get("kvs"):
        content.update({f"key {pair['key']}": pair for pair in pairs})
        start = base64.b64decode(pairs[-1]["key"]) + b"\0"
    for lease in side.call("lease/leases")["leases"]:
        state = side.call("lease/timetolive", ID=lease["ID"], keys=True)
        assert int(state["TTL"]) > int(state["grantedTTL"]) - 600, state
        content[f"lease {lease['ID']}"] = state["grantedTTL"], sorted(state.get("keys", []))
    return content


def _holds(side: Side, expected: Json) -> None:
    actual = _content(side)
    assert len(expected) > 500, len(expected)
    for name in sorted(actual.keys() | expected.keys()):
        same((name, actual.get(name)), (name, expected.get(name)))


def _has_jumped(side: Side, revision: int) -> None:
    assert _revision(side) >= revision + _SKIPPED, (_revision(side), revision)
    try:
        side.call("kv/range", key=encode("a"), revision=revision)
    except OSError as error:
        assert "required revision has been compacted" in str(error), error
    else:
        raise AssertionError("an old revision was served")


def _renew_keyspace(side: Rasputin) -> None:
    side.check("collection", "drop", KEYSPACE, "--yes")
    side.check("collection", "create", KEYSPACE, "--type", "etcd")


@contextlib.contextmanager
def _written(source: Etcd) -> Iterator[None]:
    """Meanwhile changes keys and leases at random members, and compacts all history."""
    stop = threading.Event()

    def write() -> None:
        choices = random.Random(1)
        leases = ["0"]
        while not stop.wait(0.002):
            key = encode(f"live/{choices.randrange(500)}")
            kind = choices.choices(["kv/put", "kv/deleterange", "lease/grant", "lease/revoke",
                                    "kv/compaction"], [70, 15, 7, 5, 3])[0]
            lease = choices.choice([*leases[-20:], *["0"] * 10])
            with contextlib.suppress(OSError):
                request: Json = {
                    "kv/put": {"key": key, "value": encode(choices.randbytes(300)), "lease": lease},
                    "kv/deleterange": {"key": key}, "lease/revoke": {"ID": lease},
                    "lease/grant": {"TTL": choices.randrange(3600, 7200)},
                }.get(kind) or {"revision": _revision(source)}
                answer = json.loads(source.post(choices.choice(source.running()), kind, request))
                if kind == "lease/grant":
                    leases.append(answer["ID"])

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


def _follow(side: Rasputin, source: Etcd) -> None:
    """Imports with --follow through kills on both sides, and through a pause of the import."""
    output = pathlib.Path(source.folder, "import")
    command = side.command_line("etcd", "import", KEYSPACE, "--follow", "--quiet-time=1s", "--from",
                                ",".join(source.addresses()))

    def has_said(text: str) -> bool:
        assert importer.poll() is None, output.read_text()
        return text in output.read_text()

    def await_writes() -> None:
        revision = _revision(source)
        until(lambda: _revision(source) > revision + 200, "writes")

    with output.open("wb") as file, nodes.spawn(command, stdout=file, stderr=file) as importer:
        try:
            with _written(source):
                until(lambda: has_said("caught up"), output.read_text)
                for node in source.outages():
                    side.kill(node)
                    await_writes()
                    side.launch(node)
                # The import loses its watch, and finds its place compacted when it goes on.
                importer.send_signal(signal.SIGSTOP)
                for _ in source.outages():
                    await_writes()
                importer.send_signal(signal.SIGCONT)
                until(lambda: has_said("compared again"), output.read_text)
            importer.send_signal(signal.SIGUSR1)
            assert importer.wait(120) == 0, output.read_text()
        finally:
            importer.kill()


def _move_in(cases: Cases, side: Rasputin, etcd: pathlib.Path) -> None:
    with Etcd(pathlib.Path(side.folder, "source"), etcd, count=1) as source:
        source.create_certificates()
        node, root = source.certs_of(0), source.certs / "root"
        url = f"https://{network.LOOPBACK}:{network.free_ports(1)[0]}"
        source.more_urls = [url]
        source.flags = [f"--cert-file={node}/tls.crt", f"--key-file={node}/tls.key",
                        f"--trusted-ca-file={node}/ca.crt", "--client-cert-auth"]
        source.serve()
        _fill(source, "in")
        expected, revision = _content(source), _revision(source)
        with cases.case("an import with a certificate copies all keys and leases"):
            side.check("etcd", "import", KEYSPACE, "--from", url, "--cacert", root / "ca.crt",
                       "--cert", root / "tls.crt", "--key", root / "tls.key")
            _holds(side, expected)
        with cases.case("the import has only read etcd"):
            same(_revision(source), revision)
            _holds(source, expected)
        with cases.case("the keyspace goes on far higher, and is compacted"):
            _has_jumped(side, revision)
        with cases.case("an import with a password copies all keys and leases"):
            password = pathlib.Path(source.folder, "password")
            password.touch(0o600)
            password.write_text("secret\n")
            source.call("auth/user/add", name="root", password="secret")
            source.call("auth/user/grant", user="root", role="root")
            source.call("auth/enable")
            _renew_keyspace(side)
            # This certificate names no user of etcd, so the password decides.
            command = ("etcd", "import", KEYSPACE, "--from", url, "--cacert", node / "ca.crt",
                       "--cert", node / "tls.crt", "--key", node / "tls.key",
                       "--user", "root", "--password-file", password)
            same(json.loads(side.check(*command, "--output=json").stdout)["authenticates"], True)
            _renew_keyspace(side)
            side.check(*command, "--without-users")
            side.await_service()
            _holds(side, expected)


def _move_in_while_written(cases: Cases, side: Rasputin, etcd: pathlib.Path) -> None:
    with Etcd(pathlib.Path(side.folder, "written"), etcd) as source, \
            cases.case("an import with --follow outlasts kills and compactions"):
        source.serve()
        _fill(source, "followed")
        _renew_keyspace(side)
        _follow(side, source)
        side.await_service()
        _holds(side, _content(source))


def _move_out(cases: Cases, side: Side, target: Etcd, etcdutl: pathlib.Path) -> None:
    expected, revision = _content(side), _revision(side)
    file = pathlib.Path(side.folder, "k8s.db")
    restore = [etcdutl, "snapshot", "restore", file]
    with cases.case("etcdutl restores the file for three members, which start"):
        if isinstance(side, Rasputin):
            side.check("etcd", "export", KEYSPACE, file)
        else:
            lines = side.post(0, "maintenance/snapshot", {}).splitlines()
            file.write_bytes(b"".join(base64.b64decode(json.loads(line)["result"]["blob"])
                                      for line in lines))
            restore += [f"--bump-revision={_SKIPPED}", "--mark-compacted"]
        for node in target.seeds:
            done = subprocess.run([*restore, *target.member_flags(node)], capture_output=True,
                                  check=False)
            assert done.returncode == 0, done.stderr[-2000:]
        target.serve()
    with cases.case("etcdutl finds the file intact, and counts its keys"):
        status = subprocess.check_output([etcdutl, "snapshot", "status", "--write-out=json", file])
        same(json.loads(status)["totalKey"], sum(name.startswith("key") for name in expected))
    with cases.case("the new etcd has all keys and leases"):
        _holds(target, expected)
    with cases.case("the new etcd goes on far higher, and is compacted"):
        _has_jumped(target, revision)
    with cases.case("the new etcd changes keys, and ends a lease with its keys"):
        written = target.put({"out/10": "later"})
        pair = target.call("kv/range", key=encode("out/10"))["kvs"][0]
        same((pair["version"], int(pair["mod_revision"])), ("2", written))
        leased = prefix("out/leased/7/")
        target.call("lease/revoke", ID=target.call("kv/range", **leased)["kvs"][0]["lease"])
        assert "kvs" not in target.call("kv/range", **leased)
    with cases.case("the new etcd keeps everything through a compaction and a restart"):
        expected = _content(target)
        target.call("kv/compaction", revision=_revision(target), physical=True)
        for node in target.running():
            target.kill(node)
        target.serve()
        _holds(target, expected)


def run(cases: Cases, side: Side, programs: tuple[pathlib.Path, pathlib.Path]) -> None:
    etcd, etcdutl = programs
    if isinstance(side, Rasputin):
        _move_in(cases, side, etcd)
        _move_in_while_written(cases, side, etcd)
    _fill(side, "out")
    with Etcd(pathlib.Path(side.folder, "target"), etcd) as target:
        _move_out(cases, side, target, etcdutl)
