"""Runs clang-tidy on C++ files without a build, with the checks of .clang-tidy.

Left to itself, it spends nearly all of its time in the libraries' headers. So these are precompiled
without the bodies of their functions, and many files are read as one translation unit, in copies
whose local names differ. Only a file that is read alone and as it is can fail to compile. A clean
file is remembered under a hash of its text, its headers, the checks and the installed packages.
"""

import concurrent.futures
import fcntl
import functools
import hashlib
import math
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Iterable

import cpp_sources
import pinned

# The folders that imports of protos are relative to, and the protos below each.
_PROTOS = (("api", "**/*.proto"), ("third_party", "grpc/**/*.proto"),
           ("third_party/googleapis", "**/*.proto"), ("third_party", "etcd/*.proto"),
           ("third_party", "otlp/*.proto"), ("third_party", "prometheus/*.proto"))
_PEER_PACKAGES = ("peer", "inspection")
_RPC_LISTER = "server/front/ports/list_rpcs.py"
_PRECOMPILED = re.compile(
    r"\w+|(absl|boost|glog|gmock|google|grpcpp|gtest|nlohmann|rocksdb)/.*|.*\.pb\.h")
# Abseil then takes its portable code, since this clang lacks GCC's intrinsics and source_location.
_ABSEIL_CONFIG = """#include_next <absl/base/config.h>
#undef ABSL_INTERNAL_HAVE_SSE
#undef ABSL_INTERNAL_HAVE_SSE2
#undef ABSL_HAVE_STD_SOURCE_LOCATION
#undef ABSL_USES_STD_SOURCE_LOCATION
"""
_BATCH_FILES_MAX = 64
_SUFFIX = "_RenamedIn"
_DIAGNOSTIC_START = re.compile(r"^(?=(?:\S+:\d+:\d+: )?error: )", re.MULTILINE)
_HERE = pathlib.Path(__file__).parent
_DAY_SECONDS = 86400


def _hash(texts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()


def _protoc(*arguments: str | pathlib.Path) -> None:
    programs = pinned.libraries() / "bin"
    subprocess.run([programs / "protoc", f"--plugin=protoc-gen-grpc={programs}/grpc_cpp_plugin",
                    *arguments], check=True)


def _list_rpcs(root: pathlib.Path, folder: pathlib.Path) -> None:
    """Writes server/front/ports/rpc.h, which names the RPCs of the client port."""
    protos = [*root.glob("api/rasputin/**/*.proto"), *root.glob("third_party/grpc/**/*.proto"),
              *root.glob("third_party/otlp/*.proto"), *root.glob("third_party/etcd/*.proto"),
              *root.glob("third_party/prometheus/*.proto")]
    descriptors = folder / "descriptors"
    _protoc(f"-I{root / 'api'}", f"-I{root / 'third_party'}", f"-o{descriptors}",
            *(proto for proto in protos if proto.parts[-3] not in _PEER_PACKAGES))
    header = (folder / _RPC_LISTER).with_name("rpc.h")
    header.parent.mkdir(parents=True)
    header.write_bytes(subprocess.check_output([sys.executable, root / _RPC_LISTER, descriptors]))


def _generate_headers(root: pathlib.Path, folder: pathlib.Path) -> None:
    (folder / "absl/base").mkdir(parents=True)
    (folder / "absl/base/config.h").write_text(_ABSEIL_CONFIG)
    if (root / _RPC_LISTER).exists():
        _list_rpcs(root, folder)
    for import_root, pattern in _PROTOS:
        protos = [str(proto) for proto in (root / import_root).glob(pattern)]
        if protos:
            _protoc(f"-I{root / import_root}", f"--cpp_out={folder}", f"--grpc_out={folder}",
                    *protos)


def _flags(generated: pathlib.Path) -> list[str]:
    return ["-std=c++20", "-DNDEBUG", "-w", "-isystem", str(generated), *pinned.header_flags()]


def _batches(units: list[str]) -> list[list[str]]:
    """Groups neighbours, which share most of their headers."""
    count = math.ceil(len(units) / _BATCH_FILES_MAX)
    return [units[part * len(units) // count:(part + 1) * len(units) // count]
            for part in range(count)]


class _Run:
    """Checks one set of files. After `prepare`, threads may share it."""

    def __init__(self, root: pathlib.Path, paths: list[str]) -> None:
        self._root, self._paths = root, set(paths)
        self._sources = cpp_sources.Sources(root)
        self._closures = {unit: self._sources.closure(unit)
                          for unit in self._sources.outermost(paths)}
        base = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
        self._cache = base / "rasputin-lint"
        self._cache.mkdir(parents=True, exist_ok=True)
        self._tools = _hash([pinned.versions(), self._sources.text(".clang-tidy"),
                             *((_HERE / name).read_text("utf-8") for name in
                               ("clang_tidy.py", "cpp_sources.py", "precompile.py"))])
        inputs = [path for folder, pattern in (*_PROTOS, (".", _RPC_LISTER))
                  for path in sorted((root / folder).glob(pattern))]
        self._protos = _hash(f"{path.relative_to(root)} {path.read_text('utf-8')}"
                             for path in inputs)
        self._digest = functools.cache(lambda path: _hash([self._sources.text(path)]))

    def _clean_mark(self, unit: str) -> pathlib.Path:
        files = sorted(self._closures[unit])
        generated = any(name.endswith((".pb.h", "/rpc.h"))
                        for path in files for name in self._sources.includes(path))
        return self._cache / _hash([
            self._tools, self._protos if generated else "",
            *(f"{path} {path in self._paths} {self._digest(path)}" for path in files)])

    def unchecked(self) -> list[str]:
        return [unit for unit in self._closures if not self._clean_mark(unit).exists()]

    def prepare(self) -> None:
        """Generates and precompiles headers. They are the same whichever files are checked."""
        listed = subprocess.check_output(
            ["git", "-c", "safe.directory=*", "ls-files", "-z", "*.h", "*.cc"], cwd=self._root,
            text=True).split("\0")
        names = {name for path in listed if (self._root / path).is_file()
                 for name in self._sources.includes(path) if _PRECOMPILED.fullmatch(name)}
        text = "".join(f"#if __has_include(<{name}>)\n#include <{name}>\n#endif\n"
                       for name in sorted(names))
        self._headers = self._cache / f"headers-{_hash([self._tools, self._protos, text])}"
        with open(self._cache / "lock", "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (self._headers / "complete").exists():
                self._precompile(text)
            self._headers.touch()

    def _precompile(self, text: str) -> None:
        for old in self._cache.glob("headers-*"):
            if old == self._headers or old.stat().st_mtime < time.time() - _DAY_SECONDS:
                shutil.rmtree(old)
        self._headers.mkdir()
        _generate_headers(self._root, self._headers)
        (self._headers / "all.h").write_text(text)
        subprocess.run([sys.executable, _HERE / "precompile.py", "all.pch", self._headers / "all.h",
                        "-xc++-header", *_flags(self._headers)], cwd=self._headers, check=True)
        (self._headers / "complete").touch()

    def _write_batch(self, units: list[str], folder: pathlib.Path) -> pathlib.Path:
        lines = []
        for number, unit in enumerate(units):
            file = self._root / unit
            if unit.endswith(".cc"):
                file = folder / "copies" / unit
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(cpp_sources.rename_locals(self._sources.text(unit),
                                                          f"{_SUFFIX}{number}"), "utf-8")
            lines.append(f'#include "{file}"\n')
        (folder / "batch.cc").write_text("".join(lines))
        return folder / "batch.cc"

    def _diagnostics(self, units: list[str], as_batch: bool) -> list[str]:
        """Runs clang-tidy once. The paths in the result are relative to the root."""
        checked = self._paths & set().union(*(self._closures[unit] for unit in units))
        pattern = "|".join(map(re.escape, sorted(checked)))
        with tempfile.TemporaryDirectory() as scratch:
            # Users of librasputin include its headers as installed.
            flags = [*_flags(self._headers), f"-I{self._root}", f"-I{self._root}/client/c/include"]
            main = self._root / units[0]
            if as_batch:
                main = self._write_batch(units, pathlib.Path(scratch))
                # The wheels of libclang and clang-tidy are two builds of one release.
                flags += ["-include-pch", f"{self._headers}/all.pch", "-Xclang",
                          "-fno-validate-pch"]
                flags += sorted({f"-iquote{(self._root / unit).parent}" for unit in units})
            run = subprocess.run(
                [pinned.path("clang-tidy"), "--quiet", f"--config-file={self._root}/.clang-tidy",
                 f"--header-filter=/({pattern})$", main, "--", "-xc++", "-ferror-limit=0", *flags],
                capture_output=True, text=True, check=False)
        text = re.sub(rf"{_SUFFIX}\d+", "", run.stdout).replace(f"{scratch}/copies/", "")
        text = text.replace(f"{self._root}/", "")
        found = [part for part in _DIAGNOSTIC_START.split(text) if part]
        if run.returncode not in (0, 1) or (run.returncode and not found):
            found.append(f"clang-tidy ended with {run.returncode}: {run.stderr}\n")
        return found

    def _concerned(self, units: list[str], diagnostic: str) -> list[str]:
        """Returns the units that read the first file of ours in a diagnostic, or else all."""
        for path in re.findall(r"^(\S+):\d+:\d+: ", diagnostic, re.MULTILINE):
            if readers := [unit for unit in units if path in self._closures[unit]]:
                return readers
        return units

    def check(self, units: list[str], as_batch: bool = True) -> list[str]:
        """Returns the findings."""
        found = self._diagnostics(units, as_batch)
        errors = [text for text in found if ",-warnings-as-errors]" not in text]
        if as_batch and errors:
            # Some checks are silent after an error of the compiler, so the others are read again.
            broken = {unit for text in errors for unit in self._concerned(units, text)}
            parts = [sorted(broken), [unit for unit in units if unit not in broken]]
            if not parts[1]:
                parts = [units[::2], units[1::2]]
            return [text for part in parts if part for text in self.check(part, len(part) > 1)]
        faulty = {unit for text in found for unit in self._concerned(units, text)}
        for unit in set(units) - faulty:
            self._clean_mark(unit).touch()
        return found


def check(root: str, paths: list[str]) -> str:
    """Returns the findings in exactly these files. Other headers that they include are exempt."""
    run = _Run(pathlib.Path(root).resolve(), paths)
    units = run.unchecked()
    if not units:
        return ""
    run.prepare()
    jobs = int(os.environ.get("RASPUTIN_JOBS") or len(os.sched_getaffinity(0)))
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        findings = [one for batch in pool.map(run.check, _batches(units)) for one in batch]
    return "".join(dict.fromkeys(findings))
