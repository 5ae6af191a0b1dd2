"""Runs clang-tidy on C++ files without a build, with the checks of .clang-tidy.

A file takes seconds. So a clean result is remembered under a hash of all that the compiler reads.
"""

import concurrent.futures
import hashlib
import os
import pathlib
import re
import subprocess
import tempfile

# The folders that imports of protos are relative to, and the protos below each.
_PROTOS = (("api", "**/*.proto"), ("third_party", "grpc/**/*.proto"),
           ("third_party/googleapis", "**/*.proto"), ("third_party", "etcd/*.proto"))


def _generate_headers(root: pathlib.Path, folder: str) -> None:
    for import_root, pattern in _PROTOS:
        protos = [str(proto) for proto in (root / import_root).glob(pattern)]
        if protos:
            subprocess.run(["protoc", f"-I{root / import_root}", f"--cpp_out={folder}",
                            "--plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin",
                            f"--grpc_out={folder}", *protos], check=True)


def _translation_units(root: pathlib.Path, paths: list[str]) -> list[str]:
    """Returns the sources, and those headers that none of the other files includes."""
    included = {header for path in paths for header in
                re.findall(r'^#include "(.*)"', (root / path).read_text("utf-8"), re.MULTILINE)}
    return [path for path in paths if path not in included]


def _check_unit(root: pathlib.Path, unit: str, paths: list[str], generated: str) -> str:
    flags = ["-xc++", "-std=c++17", "-DNDEBUG", "-I.", "-isystem", generated]
    # These options keep the comments, since a NOLINT changes the result.
    expanded = subprocess.run(["g++", "-E", "-fdirectives-only", *flags, unit], cwd=root,
                              capture_output=True, check=False)
    if expanded.returncode != 0:
        return expanded.stderr.decode()
    read = set(re.findall(rb'^# 1 "\./(.*)"', expanded.stdout, re.MULTILINE))
    headers = "|".join(re.escape(path) for path in paths if path.encode() in read)
    digest = hashlib.sha256(expanded.stdout.replace(generated.encode(), b"") + headers.encode() +
                            (root / ".clang-tidy").read_bytes()).hexdigest()
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    clean_mark = cache / "rasputin-lint" / digest
    if clean_mark.exists():
        return ""
    run = subprocess.run(["clang-tidy", "--quiet", f"--header-filter=/({headers or unit})$", unit,
                          "--", *flags], cwd=root, capture_output=True, text=True, check=False)
    if run.returncode != 0:
        return run.stdout or run.stderr or f"{unit}: clang-tidy ended with {run.returncode}\n"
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
            return "".join(pool.map(lambda unit: _check_unit(folder, unit, paths, generated),
                                    _translation_units(folder, paths)))
