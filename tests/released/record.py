#!/usr/bin/python3
"""Records what a version leaves behind, for the versions after it: record.py PROGRAMS API FOLDER

  PROGRAMS  a folder with the version's rasputind and rasputin
  API       its api/
  FOLDER    for the files; tests/released/COMMIT, see README.md

Writes the directories of three nodes that were stopped (node*.tar.xz, content.json) and of three
that were killed (killed*, killed.json), the protos, the flags and a session on the command line.
"""

import json
import lzma
import os
import subprocess
import sys
import tarfile
import tempfile
from typing import Any, Dict, List

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
# pylint: disable=wrong-import-position
from tests.harness import nodes
import session

_GOOGLEAPIS = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                           "../../third_party/googleapis")
_COLLECTIONS = ("default", "orders", "blobs")
_BLOB = {"byte": "x", "count": 300000}


def run(cluster: nodes.Nodes, programs: nodes.Programs, *arguments: str) -> str:
    """What the command prints; it must succeed."""
    done = cluster.run(programs, ["--timeout", "60s"] + list(arguments))
    if done.returncode != 0:
        raise RuntimeError("%s: %s" % (arguments, done.stderr.decode()))
    return done.stdout.decode()


def fill(cluster: nodes.Nodes, programs: nodes.Programs) -> None:
    """Seven ranges in three collections: usual keys, odd keys, one large value."""
    run(cluster, programs, "cluster", "init")
    for collection in _COLLECTIONS[1:]:
        run(cluster, programs, "collection", "create", collection)
    for number in range(300):
        run(cluster, programs, "kv", "set", "key%03d" % number, "value %03d" % number)
    for number in range(100):
        run(cluster, programs, "kv", "set", "order%02d" % number, '{"n":%02d}' % number,
            "--collection", "orders")
    for key in ("key100", "key200"):
        run(cluster, programs, "range", "split", key)
    run(cluster, programs, "range", "split", "order50", "--collection", "orders")
    blob = os.path.join(cluster.folder, "blob")
    with open(blob, "w", encoding="ascii") as out:
        out.write(_BLOB["byte"] * _BLOB["count"])
    run(cluster, programs, "kv", "set", "big", "--file", blob, "--collection", "blobs")
    run(cluster, programs, "kv", "set", "00ff00", "deadbeef00", "--hex")
    run(cluster, programs, "kv", "set", "clé ☃", "snow ☃ man")
    run(cluster, programs, "kv", "set", "empty", "")
    run(cluster, programs, "kv", "set", "key001", "changed")
    run(cluster, programs, "kv", "del", "key000")


def content(cluster: nodes.Nodes, programs: nodes.Programs) -> Dict[str, Any]:
    """All rows by collection; the large value is described."""
    rows = {one: json.loads(run(cluster, programs, "kv", "scan", "--collection", one, "--output",
                                "json")) for one in _COLLECTIONS}
    for row in rows["blobs"]:
        del row["value"]
        row["value_is"] = _BLOB
    return rows


def _lines(value: Any) -> str:
    """Returns JSON in which each row or command has one line."""
    if isinstance(value, dict):
        return "{\n%s}" % ",\n".join(f'"{name}": {_lines(one)}' for name, one in value.items())
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return "[\n%s]" % ",\n".join(json.dumps(one, ensure_ascii=False) for one in value)
    return json.dumps(value)


def write_json(value: Any, path: str) -> None:
    """A JSON file that can be read."""
    with open(path, "w", encoding="utf-8") as out:
        out.write(_lines(value) + "\n")


def pack(folder: str, archive: str) -> None:
    """The directory of a node, under its own name."""
    with lzma.open(archive, "wb", preset=9) as out, tarfile.open(fileobj=out, mode="w") as files:
        files.add(folder, os.path.basename(folder))


def record_directories(programs: nodes.Programs, folder: str, name: str, archive: str,
                       base: int) -> None:
    """Fills three nodes and keeps what they leave."""
    with tempfile.TemporaryDirectory() as scratch, nodes.Nodes(scratch, base) as cluster:
        for node in range(cluster.count):
            cluster.start(node, programs)
        fill(cluster, programs)
        write_json(content(cluster, programs), os.path.join(folder, name + ".json"))
        # The log of those that are killed has entries to replay.
        run(cluster, programs, "kv", "get", "key001")
        for node in range(cluster.count):
            (cluster.kill if name == "killed" else cluster.stop)(node)
        for node in range(cluster.count):
            pack(os.path.join(scratch, "n%d" % node),
                 os.path.join(folder, "%s%d.tar.xz" % (archive, node)))


def record_session(programs: nodes.Programs, folder: str) -> List[Dict[str, Any]]:
    """Plays the session on copies of the stopped nodes."""
    with tempfile.TemporaryDirectory() as scratch, nodes.Nodes(scratch, 26000) as cluster:
        for node in range(cluster.count):
            nodes.unpack(os.path.join(folder, "node%d.tar.xz" % node), scratch)
            cluster.start(node, programs)
        run(cluster, programs, "kv", "get", "key001")
        value = session.write_files(scratch)
        return [session.play(lambda words: cluster.run(programs, words), value, command)
                for command in session.commands()]


def main(programs_folder: str, api: str, folder: str) -> None:
    """Writes what is not there yet."""
    programs = nodes.Programs.of(os.path.abspath(programs_folder))
    os.makedirs(folder, exist_ok=True)
    nodes.enter_own_network()
    for name, archive, base in (("content", "node", 26000), ("killed", "killed", 26100)):
        if not os.path.exists(os.path.join(folder, name + ".json")):
            record_directories(programs, folder, name, archive, base)
    write_json(record_session(programs, folder), os.path.join(folder, "session.json"))
    write_json(session.flags_by_command(programs.rasputin), os.path.join(folder, "commands.json"))
    with open(os.path.join(folder, "rasputind.txt"), "wb") as out:
        subprocess.run([programs.rasputind, "--help-all"], stdout=out, check=True)
    protos = [os.path.relpath(os.path.join(path, name), api)
              for path, _, names in os.walk(api) for name in names if name.endswith(".proto")]
    subprocess.run(["protoc", "-I" + api, "-I" + _GOOGLEAPIS, "--include_imports", "-o",
                    os.path.join(folder, "protos.binpb")] + sorted(protos), check=True)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
