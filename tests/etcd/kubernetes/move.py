#!/usr/bin/python3
"""Moves a control plane with kubeadm's certificates from etcd to Rasputin while it is written.

Only the API server's --etcd-servers changes. The API server then restarts, is saved by
`etcdctl snapshot save`, and runs again from that file, on Rasputin and on etcd. Each step compares
all keys of the stores, and all objects that were acknowledged.

The exit code is 77 without the downloads, or without the right to make a network namespace.
"""

import argparse
import base64
import concurrent.futures
import contextlib
import hashlib
import itertools
import json
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.parse
from typing import Any, Iterator, Mapping

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path += [str(ROOT), str(ROOT / "tests/bench")]
import builds
import run
from kubeadm_stores import KEYSPACE, MEMORY_BYTES, Etcd, Keys, Rasputin, Store
from stores import Tools
from tests.harness import control_plane, network, nodes, programs
from tests.harness.waiting import until

API = "/api/v1/namespaces/shop"
# The kind of an object, its bytes, and the share of all bytes in such objects.
SHAPES = (("secrets", 300_000, 0.6), ("configmaps", 50_000, 0.36), ("configmaps", 2_000, 0.04))
EVENTS = 200  # Their keys have leases.
Objects = dict[tuple[str, str], tuple[str, str, bytes]]


def say(text: str) -> None:
    print(text, flush=True)


@contextlib.contextmanager
def timed(what: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    say(f"{what}: {time.monotonic() - began:.1f} s")


def expect_same(what: str, found: Mapping[Any, Any], expected: Mapping[Any, Any]) -> None:
    differing = [name for name in found.keys() | expected.keys()
                 if found.get(name) != expected.get(name)]
    assert expected and not differing, f"{what}: {len(differing)} differ, as {differing[:5]}"
    say(f"{what}: all {len(expected)} are the same")


class Shop:
    """The objects of one namespace, as the API server has acknowledged them."""

    def __init__(self, plane: control_plane.ControlPlane) -> None:
        self._plane = plane
        self._objects: Objects = {}
        self._unknown: set[tuple[str, str]] = set()  # Their last write has had no answer.
        self.acknowledged_at: list[float] = []

    @staticmethod
    def _state(found: Any) -> tuple[str, str, bytes]:
        content = json.dumps([found.get(field) for field in ("data", "binaryData", "message")])
        return (found["metadata"]["uid"], found["metadata"]["resourceVersion"],
                hashlib.sha256(content.encode()).digest())

    def _create(self, kind: str, name: str, size: int) -> None:
        data = {"bytes": base64.b64encode(random.randbytes(size)).decode()}
        body = {"secrets": {"data": data}, "configmaps": {"binaryData": data},
                "events": {"message": name, "involvedObject": {"namespace": "shop"}}}[kind]
        self._objects[kind, name] = self._state(
            self._plane.check("POST", f"{API}/{kind}", {"metadata": {"name": name}, **body}))

    def fill(self, total_bytes: int) -> None:
        self._plane.check("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        wanted = [(kind, f"shop-{size}-{number}", size) for kind, size, share in SHAPES
                  for number in range(round(total_bytes * share / size))]
        wanted += [("events", f"shop-{number}", 0) for number in range(EVENTS)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda one: self._create(*one), wanted))
        say(f"{len(wanted)} objects hold {sum(one[2] for one in wanted) / 1e6:.0f} MB")

    def _write(self, name: str, method: str, path: str, body: Any = None) -> bool:
        status, answer = self._plane.request(method, f"{API}/configmaps{path}", body)
        if not 200 <= status < 300:
            self._unknown.add(("configmaps", name))
            return False
        self.acknowledged_at.append(time.monotonic())
        if method == "DELETE":
            del self._objects["configmaps", name]
        else:
            self._objects["configmaps", name] = self._state(answer)
        return True

    def _keep_writing(self, stop: threading.Event) -> None:
        for number in itertools.count():
            if stop.wait(0.05):
                return
            name = f"shop-live-{time.monotonic_ns()}"
            if (self._write(name, "POST", "", {"metadata": {"name": name}}) and
                    self._write(name, "PATCH", f"/{name}", {"data": {"step": "2"}}) and number % 2):
                self._write(name, "DELETE", f"/{name}")

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """Creates, changes and deletes objects meanwhile."""
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self._keep_writing, stop)
            try:
                yield
            finally:
                stop.set()
            writer.result()

    def await_write(self) -> None:
        count = len(self.acknowledged_at)
        until(lambda: len(self.acknowledged_at) > count, "an acknowledged write")

    def _list(self, kind: str) -> Iterator[Any]:
        token = ""
        while True:
            page = self._plane.check(
                "GET", f"{API}/{kind}?limit=200&continue={urllib.parse.quote(token)}")
            yield from page["items"]
            if not (token := page["metadata"].get("continue")):
                return

    def audit(self, when: str) -> None:
        """Compares what the API server lists with what it has acknowledged."""
        found = {(kind, one["metadata"]["name"]): self._state(one)
                 for kind in ("secrets", "configmaps", "events") for one in self._list(kind)
                 if one["metadata"]["name"].startswith("shop-")}
        while self._unknown:
            name = self._unknown.pop()
            self._objects.pop(name, None)
            if name in found:
                self._objects[name] = found[name]
        expect_same(f"objects {when}", found, self._objects)

    def prove_that_it_works(self, name: str) -> None:
        """Has a controller answer a write outside of the shop."""
        self._plane.check("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        account = f"/api/v1/namespaces/{name}/serviceaccounts/default"
        until(lambda: self._plane.request("GET", account)[0] == 200, "a controller", 300)


def restart(plane: control_plane.ControlPlane, store: Store, where: str) -> None:
    plane.kill()
    plane.etcd_servers = store.urls
    with timed(f"start of the API server {where}"):
        plane.start()


def move(plane: control_plane.ControlPlane, shop: Shop, source: Etcd, target: Rasputin) -> None:
    command = target.command_line("--output=json", "--timeout=60s", "etcd", "import", KEYSPACE,
                                  "--follow", "--quiet-time=3s", "--from", source.urls[0],
                                  *source.tls)
    with shop.writing(), nodes.spawn(command, stdout=subprocess.PIPE) as importer:
        assert importer.stdout
        try:
            with timed("copy until the import has caught up"):
                assert json.loads(importer.stdout.readline() or "{}").get("caught_up")
            status = pathlib.Path(f"/proc/{importer.pid}/status").read_text("ascii")
            say(f"peak memory of the import: {int(re.findall(r'VmHWM:.(.*) kB', status)[0]) >> 10}"
                " MiB")
            shop.await_write()
            first = len(shop.acknowledged_at) - 1
            with timed("stop of the control plane until the import has ended"):
                plane.kill()
                importer.send_signal(signal.SIGUSR1)
                result = json.loads(importer.communicate(timeout=300)[0].splitlines()[-1])
                assert importer.returncode == 0
        finally:
            importer.kill()
        restart(plane, target, "on Rasputin, after the move")
        shop.await_write()
    times = shop.acknowledged_at[first:]
    say(f"pause of the writers: {max(b - a for a, b in zip(times, times[1:])):.1f} s")
    expect_same("keys after the move", target.keys(int(result["revision"])),
                source.keys(int(result["source_revision"])))
    shop.audit("after the move")


def save(store: Store, file: pathlib.Path) -> Keys:
    """Takes a snapshot while the control plane runs. Returns the keys that stood still."""
    before = store.keys()
    with timed("etcdctl snapshot save"):
        store.etcdctl("snapshot", "save", file)
    say(f"the snapshot has {file.stat().st_size / 1e6:.0f} MB")
    return {key: state for key, state in store.keys().items() if before.get(key) == state}


def judge(tools: Tools, folder: pathlib.Path, total_bytes: int, only_etcd: bool) -> None:
    pki, file = folder / "pki", folder / "snapshot.db"
    control_plane.make_etcd_certificates(tools.kubernetes, pki)
    flags = [f"--etcd-cafile={pki}/etcd/ca.crt", f"--etcd-certfile={pki}/apiserver-etcd-client.crt",
             f"--etcd-keyfile={pki}/apiserver-etcd-client.key"]
    with Etcd(tools, folder / "source", pki) as source, \
            Rasputin(tools, folder / "rasputin", pki) as rasputin, \
            Etcd(tools, folder / "restored", pki) as restored, \
            control_plane.ControlPlane(tools.kubernetes, folder, source.urls, flags=flags) as plane:
        source.serve()
        plane.start_api_server()
        shop = Shop(plane)
        shop.fill(total_bytes)
        restart(plane, source, "on etcd")
        shop.prove_that_it_works("first")
        live: Store = source
        if not only_etcd:
            rasputin.serve()
            move(plane, shop, source, live := rasputin)
            source.kill(0)
            shop.prove_that_it_works("moved")
            restart(plane, rasputin, "on Rasputin, again")
            shop.audit("after the restart")
        still = save(live, file)
        plane.kill()
        first: Keys = {}
        for store in (restored,) if only_etcd else (rasputin, restored):
            where = f"on {'etcd' if store is restored else 'Rasputin'}, from the snapshot"
            with timed(f"restore {where}"):
                store.restore(file)
            keys = store.keys()
            expect_same(f"keys that stood still, {where}", {k: keys.get(k) for k in still}, still)
            if first:
                expect_same("keys of both restored stores", keys, first)
            first = keys
            restart(plane, store, where)
            shop.audit(where)
            shop.prove_that_it_works("restored")
            plane.kill()
        if not only_etcd:
            rasputin.expect_alive()
            peaks = rasputin.peak_bytes()
            say(f"peak memory of the nodes: {', '.join(str(peak >> 20) for peak in peaks)} MiB")
            assert max(peaks) <= MEMORY_BYTES, "a node has exceeded its --memory-bytes"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=500, help="the size of all objects")
    parser.add_argument("--only-etcd", action="store_true", help="leaves out Rasputin's steps")
    options = parser.parse_args()
    try:
        tools = run.find_tools(programs.bin_folder())
        network.require_own_network()
    except (unittest.SkipTest, builds.Failure) as error:
        print(f"SKIPPED: {error}")
        return 77
    folder = pathlib.Path(tempfile.mkdtemp(prefix="rasputin-move-"))
    try:
        judge(tools, folder, options.megabytes * 1_000_000, options.only_etcd)
    except BaseException:
        for data in (*folder.glob("*/n[0-9]"), *folder.glob("snapshot.db*")):
            shutil.rmtree(data, ignore_errors=True) if data.is_dir() else data.unlink()
        say(f"The logs are in {folder}.")
        raise
    shutil.rmtree(folder)
    say(f"{options.megabytes} MB have passed all steps")
    return 0


if __name__ == "__main__":
    sys.exit(main())
