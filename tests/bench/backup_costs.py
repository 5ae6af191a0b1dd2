#!/usr/bin/python3
"""Measures what months of backups depend on, with one node and a server of S3 in this process.

appends  restores a million records of 100 bytes that came singly, and the same in batches of 1,000.
uploads  counts what a new follower uploads while a client writes 2 KB a second for ten minutes.
memory   finds the follower's peak with a backlog of 2 GB in 100 collections, and slow uploads.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import threading
import time
import urllib.parse
from typing import Any, Iterator

from tests.harness import network, nodes, s3
from tests.harness.callers import Caller, insist
from tests.harness.programs import Programs
from tests.system.storage.scripted_s3 import Answer, Request, Server


class CountingServer(Server):
    """Also lists and removes objects, and keeps the large ones in files."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder = folder
        self.puts: dict[str, list[tuple[float, int]]] = collections.defaultdict(list)

    def answer(self, request: Request) -> Answer:
        path, _, query = request.target.partition("?")
        for key in re.findall(b"<Key>(.*?)<", request.body if query else b""):
            self.objects.pop(f"{path}/{key.decode()}", None)
        if "list-type" in query:
            prefix = dict(urllib.parse.parse_qsl(query))["prefix"]
            keys = "".join(f"<Contents><Key>{one[len(path) + 1:]}</Key></Contents>"
                           for one in list(self.objects) if one.startswith(f"{path}/{prefix}"))
            return Answer(200, f"<ListBucketResult>{keys}</ListBucketResult>".encode())
        file = self.folder / os.path.basename(path)
        if request.method == "PUT":
            self.puts[path].append((time.monotonic(), len(request.body)))
        if len(request.body) > 1 << 20:
            time.sleep(1)
            file.write_bytes(request.body)
            self.objects[path] = b""
            return Answer(200, b"", {"ETag": '"large"'})
        return Answer(200, file.read_bytes()) if file.exists() else self.serve(request)


class Bench:
    def __init__(self, node: nodes.Nodes, server: CountingServer) -> None:
        self.node, self.server, self.caller = node, server, Caller(node.endpoint(0))
        self.peak_mib = 0

    def call(self, rpc: str, **fields: Any) -> None:
        insist([self.caller], rpc, 60, **fields)

    @contextlib.contextmanager
    def following(self, place: object, window: str = "7d") -> Iterator[None]:
        line = self.node.command_line("backup", place, "--window", window, "--unencrypted",
                                      "--timeout=9m")
        with nodes.spawn(line, env=s3.environment(self.server.endpoint),
                         stdout=subprocess.PIPE) as one:
            assert one.stdout and one.stdout.readline()
            yield
            now = int(time.time() * 1000) << 16
            while int(one.stdout.readline().split()[1]) < now:
                pass
            status = pathlib.Path(f"/proc/{one.pid}/status").read_text()
            self.peak_mib = int(status.split("VmHWM:")[1].split()[0]) >> 10
            one.kill()

    def appends(self) -> None:
        """Each single append has a millisecond of its own."""
        names, first_ms = ("single", "batched"), int(time.time() * 1000) - 10**7
        for name in names:
            self.node.check("collection", "create", name, "--type=log")
        with self.following(self.server.folder / "changes"):
            for first in range(0, 10**6, 1000):
                records = [{"value": os.urandom(50).hex().encode()} for _ in range(1000)]
                self.call("LogService/Append", collection="batched", stream=b"s", records=records)
                for call in [self.caller.begin("LogService/Append", collection="single",
                                               stream=b"s", records=[one],
                                               time_ms=first_ms + 10 * number)
                             for number, one in enumerate(records, first)]:
                    call.result()
        self.node.check("backup", self.server.folder / "base")
        for place in ("base", "changes"):
            seconds = collections.defaultdict(list)
            for name in names * 7:
                began = time.monotonic()
                self.node.check("restore", self.server.folder / place, "--collection", name,
                                "--into=copy")
                seconds[name].append(time.monotonic() - began)
                found = self.caller.ok("LogService/Describe", collection="copy", stream=b"s")
                assert found.partitions[0].end_offset == 10**6
                self.node.check("collection", "drop", "copy", "--yes")
            single, batched = (statistics.median(seconds[name]) for name in names)
            print(f"from the {place}: single {single:.2f} s, batched {batched:.2f} s, "
                  f"ratio {single / batched:.2f}")

    def uploads(self) -> None:
        with self.following("s3://backups/p"):
            began = time.monotonic()
            for second in range(1, 601):
                self.call("KvService/Set", key=b"%d" % second, value=os.urandom(2000))
                time.sleep(max(0, began + second - time.monotonic()))
        puts = self.server.puts.values()
        uploaded = sum(size for one in puts for _, size in one)
        pause = min(later[0] - earlier[0] for one in puts for earlier, later in zip(one, one[1:]))
        print(f"written 1200000 bytes, uploaded {uploaded}, ratio {uploaded / 1.2e6:.2f}; "
              f"the shortest time between two writes of an object is {pause:.1f} s")

    def memory(self) -> None:
        """The backlog also makes a new base due."""
        kinds = {f"c{number}": ("kv", "object", "kv", "log")[number % 4] for number in range(100)}
        for name, kind in kinds.items():
            self.node.check("collection", "create", name, "--type", kind, "--history=1h")
        with self.following("s3://backups/p", "15m"):
            pass
        for name, kind in kinds.items():
            size = 4_000_000 if name.endswith("0") else 1_000_000
            for key in (b"%d" % number for number in range(20_000_000 // size)):
                value = os.urandom(size)
                if kind == "kv":
                    self.call("KvService/Set", collection=name, key=key, value=value)
                elif kind == "object":
                    self.call("ObjectService/Put", collection=name, name=key, data=value)
                else:
                    self.call("LogService/Append", collection=name, stream=b"s",
                              records=[{"value": value}])
        with self.following("s3://backups/p", "15m"):
            pass
        uploaded = sum(size for one in self.server.puts.values() for _, size in one)
        print(f"caught up after {uploaded / 1e9:.2f} GB, at a peak of {self.peak_mib} MiB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("appends", "uploads", "memory"))
    parser.add_argument("--programs", required=True, help="a folder with both programs")
    options = parser.parse_args()
    network.require_own_network()
    with (tempfile.TemporaryDirectory() as folder,
          nodes.Nodes(folder, count=1, flags=[], programs=Programs.of(options.programs)) as node,
          CountingServer(pathlib.Path(folder)) as server):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        node.start_cluster()
        getattr(Bench(node, server), options.what)()


if __name__ == "__main__":
    main()
