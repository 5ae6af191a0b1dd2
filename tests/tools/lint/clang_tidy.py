"""Runs clang-tidy on C++ files without a build, with the checks of .clang-tidy.

Nearly all of its time goes into the libraries' headers. So it reads many files as one translation
unit, and a clean result is remembered under a hash of all that the compiler reads.
"""

import concurrent.futures
import hashlib
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile

# The folders that imports of protos are relative to, and the protos below each.
_PROTOS = (("api", "**/*.proto"), ("third_party", "grpc/**/*.proto"),
           ("third_party/googleapis", "**/*.proto"), ("third_party", "etcd/*.proto"),
           ("third_party", "otlp/*.proto"))
_BATCH_FILES_MAX = 16
_PEER_PACKAGES = ("peer", "inspection")
_RPC_LISTER = "server/front/access/list_rpcs.py"


def _list_rpcs(root: pathlib.Path, folder: str) -> None:
    """Writes server/front/access/rpc.h, which names the RPCs of the client port."""
    protos = [*root.glob("api/rasputin/**/*.proto"), *root.glob("third_party/grpc/**/*.proto"),
              *root.glob("third_party/otlp/*.proto")]
    descriptors = os.path.join(folder, "descriptors")
    subprocess.run(["protoc", f"-I{root / 'api'}", f"-I{root / 'third_party'}", f"-o{descriptors}",
                    *(proto for proto in protos if proto.parts[-3] not in _PEER_PACKAGES)],
                   check=True)
    header = pathlib.Path(folder, _RPC_LISTER).with_name("rpc.h")
    header.parent.mkdir(parents=True)
    header.write_bytes(subprocess.check_output([sys.executable, root / _RPC_LISTER, descriptors]))


def _generate_headers(root: pathlib.Path, folder: str) -> None:
    if (root / _RPC_LISTER).exists():
        _list_rpcs(root, folder)
    for import_root, pattern in _PROTOS:
        protos = [str(proto) for proto in (root / import_root).glob(pattern)]
        if protos:
            subprocess.run(["protoc", f"-I{root / import_root}", f"--cpp_out={folder}",
                            "--plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin",
                            f"--grpc_out={folder}", *protos], check=True)
    # The build offers the headers of client/compat under client/.
    os.symlink(root / "client/compat", os.path.join(folder, "client"))


def _translation_units(root: pathlib.Path, paths: list[str]) -> list[str]:
    """Returns the sources, and those headers that none of the other files includes."""
    included = {header for path in paths for header in
                re.findall(r'^#include "(.*)"', (root / path).read_text("utf-8"), re.MULTILINE)}
    return [path for path in paths if path not in included]


def _batches(units: list[str]) -> list[list[str]]:
    """Groups the files by top folder. Neighbours go apart, since their local names often clash."""
    batches = []
    for top in sorted({unit.split("/")[0] for unit in units}):
        own = [unit for unit in units if unit.split("/")[0] == top]
        count = math.ceil(len(own) / _BATCH_FILES_MAX)
        batches += [own[first::count] for first in range(count)]
    return sorted(batches, key=len, reverse=True)


def _check_together(root: pathlib.Path, units: list[str], paths: list[str], generated: str) -> str:
    flags = ["-xc++", "-std=c++17", "-DNDEBUG", "-w", "-I.", "-isystem", generated]
    flags.append("-Iclient/c/include")  # Users of librasputin include its headers as installed.
    flags += ["-isystem", "/usr/share/include/llhttp"]
    flags += [word for unit in units[:-1] for word in ("-include", unit)]
    # These options keep the comments, since a NOLINT changes the result. They do not work with the
    # way in which Google Benchmark uses __COUNTER__.
    expanded = subprocess.run(["g++", "-E", "-fdirectives-only", "-U__COUNTER__", *flags,
                               units[-1]], cwd=root, capture_output=True, check=False)
    if expanded.returncode != 0:
        return expanded.stderr.decode()
    read = set(re.findall(rb'^# 1 "(?:\./)?(.*)"', expanded.stdout, re.MULTILINE))
    checked = "|".join(re.escape(path) for path in paths if path.encode() in read)
    digest = hashlib.sha256(expanded.stdout.replace(generated.encode(), b"") + checked.encode() +
                            (root / ".clang-tidy").read_bytes()).hexdigest()
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    clean_mark = cache / "rasputin-lint" / digest
    if clean_mark.exists():
        return ""
    run = subprocess.run(["clang-tidy", "--quiet", f"--header-filter=/({checked})$", units[-1],
                          "--", "-ferror-limit=0", *flags], cwd=root, capture_output=True,
                         text=True, check=False)
    if run.returncode != 0:
        findings = run.stdout or run.stderr or f"{units}: clang-tidy ended with {run.returncode}\n"
        if len(units) > 1:
            # The cause may be that two files use one local name. Only a file alone can fail.
            blamed = [unit for unit in units
                      if re.search(re.escape(unit) + r":\d+:\d+: error", findings)] or units
            parts = [[unit] for unit in blamed] + [[unit for unit in units if unit not in blamed]]
            findings = "".join(_check_together(root, part, paths, generated)
                               for part in parts if part)
        if findings:
            return findings
    clean_mark.parent.mkdir(parents=True, exist_ok=True)
    clean_mark.touch()
    return ""


def check(root: str, paths: list[str]) -> str:
    """Returns the findings in exactly these files. Other headers that they include are exempt."""
    folder = pathlib.Path(root)
    jobs = int(os.environ.get("RASPUTIN_JOBS") or len(os.sched_getaffinity(0)))
    with tempfile.TemporaryDirectory() as generated:
        _generate_headers(folder, generated)
        with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
            return "".join(pool.map(lambda units: _check_together(folder, units, paths, generated),
                                    _batches(_translation_units(folder, paths))))
