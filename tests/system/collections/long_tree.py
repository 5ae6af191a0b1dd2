"""Puts a tree of files with odd names and gets it back, through kills of a node and of the client.

The copy must equal the tree, and no half file may ever stand under its name.
"""

import contextlib
import hashlib
import json
import os
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

MIB = 1 << 20
ODD_PARTS = [
    b" ", b"two words ", b"line\nbreak", b"\r\n", b"\t", b"-", b"--recursive", b"-r", b"...", b".a",
    b"..a", b"a..", b"<b>&amp;", b"100%", b"%2F%00%s", b"a+b=c?#", b"*[a]{b}", b"$(x)`y`;", b"'\"",
    b"..\\..\\x", b"C:", b"~", b"CON", b"con", b"\x1b[2J", b"\x01\x7f", b"\xff\xfe", b"caf\xe9",
    b"\xc0\xaf", b"\xed\xa0\x80", "caf\u00e9".encode(), "cafe\u0301".encode(),
    "\u202e\ufeff\U0001f4c1".encode(), b"n" * 250]


def make_tree(root: bytes, files: int, large_mib: int) -> list[bytes]:
    """Returns the paths of the files within `root`, in the order in which they are put."""
    chance = random.Random(files)
    folders = [b"/".join(chance.choices(ODD_PARTS, k=chance.randint(1, 2))) + b"/"
               for _ in range(files // 20)] + [b"", b"deep/" * 120]
    paths = {b"plain/" + part for part in ODD_PARTS}
    while len(paths) < files:
        paths.add(chance.choice(folders) + b"%d" % len(paths) + chance.choice(ODD_PARTS))
    ordered = sorted(paths, key=lambda path: path.split(b"/"))
    for number, path in enumerate(ordered):
        os.makedirs(os.path.dirname(root + b"/" + path), exist_ok=True)
        is_large = number % (files // 4) == files // 4 - 1
        size = large_mib * MIB + number if is_large else chance.choice([0, 1, 100, 3000, 40000])
        with open(root + b"/" + path, "wb") as file:
            file.write(chance.randbytes(size))
    os.makedirs(root + b"/empty/ \n")
    return ordered


def describe(root: bytes) -> dict[bytes, str]:
    """Returns a hash for each file within `root`, and a word for each folder and link."""
    found = {}
    for folder, folders, files in os.walk(root):
        for path in (os.path.join(folder, part) for part in folders + files):
            if os.path.islink(path) or os.path.isdir(path):
                found[path[len(root) + 1:]] = "link" if os.path.islink(path) else "folder"
                continue
            with open(path, "rb") as file:
                found[path[len(root) + 1:]] = hashlib.file_digest(file, "sha256").hexdigest()
    return found


@contextlib.contextmanager
def stepped(command: list[str], seconds: float = 0.002) -> Iterator[Any]:
    """Starts a command that runs only during `advance`, and is killed in the end."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as client:
        def advance(has_come: Callable[[], object]) -> None:
            while not has_come():
                assert client.poll() is None, f"the client has ended early: {client.communicate()}"
                client.send_signal(signal.SIGCONT)
                time.sleep(seconds)
                client.send_signal(signal.SIGSTOP)

        client.send_signal(signal.SIGSTOP)
        try:
            yield client, advance
        finally:
            client.kill()


class Trial:
    def __init__(self, cluster: Any, collection: str, folder: str, files: int,
                 large_mib: int) -> None:
        self._cluster = cluster
        self._collection = collection
        self._tree, self._copy = folder + "/tree", folder + "/copy"
        self._paths = make_tree(os.fsencode(self._tree), files, large_mib)
        self._expected = describe(os.fsencode(self._tree))

    def run(self) -> None:
        put = ("put", "t/", self._tree + "/")
        self._break_off(put, 0, self._is_stored)
        self._complete(put, "sent")
        get = ("get", "t/", self._copy)
        self._break_off(get, 1, lambda path: os.path.exists(os.fsencode(self._copy) + b"/" + path))
        for path, content in describe(os.fsencode(self._copy)).items():
            assert b".rasputin-" in path or content == self._expected[path], path
        self._complete(get, "received")
        assert describe(os.fsencode(self._copy)) == self._expected
        print(f"the copy equals the tree in all {len(self._expected)} files and folders")
        for words, verb in ((put, "sent"), (get, "received")):
            assert self._run(words)[verb] == 0
        assert self._run(("rm", "t", "--yes"))["removed"] == len(self._paths) + 1
        assert self._cluster.rasputin("object", "ls", "--collection", self._collection) == b""

    def _words(self, words: tuple[str, ...]) -> list[str]:
        return ["object", *words, "--recursive", "--collection", self._collection, "--output=json"]

    def _is_stored(self, path: bytes) -> bool:
        (stat,) = self._cluster.call("ObjectService/Stat", collection=self._collection,
                                     name=b"t/" + path)
        return bool(stat.HasField("info"))

    def _break_off(self, words: tuple[str, ...], node: int, has: Callable[[bytes], bool]) -> None:
        count = len(self._paths)
        command = self._cluster.command_line("--timeout=120s", *self._words(words))
        with stepped(command, max(0.002, count / 200_000)) as (_, advance):
            advance(lambda: has(self._paths[count // 4]))
            self._cluster.kill(node)
            advance(lambda: has(self._paths[count // 2]))
        assert not has(self._paths[-1])
        self._cluster.restart([node])
        print(f"{words[0]}: killed node {node} after a quarter, and the client after half")

    def _complete(self, words: tuple[str, ...], verb: str) -> None:
        result = self._run(words)
        assert result["unchanged"] > 0 and result[verb] > 0, result
        assert result["unchanged"] + result[verb] == len(self._paths) + 1, result

    def _run(self, words: tuple[str, ...]) -> Any:
        began = time.monotonic()
        result = json.loads(self._cluster.rasputin(*self._words(words)))
        print(f"{words[0]} in {time.monotonic() - began:.1f} s: {result}", flush=True)
        return result
