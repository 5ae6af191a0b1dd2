#!/usr/bin/python3
"""Gives programs their libraries, and lists those with versions and licences.

  libraries.py [--copy-to FOLDER [--installed-at FOLDER]] --notices FOLDER PROGRAM...

With --copy-to, the programs are changed to load every library but glibc from that folder, by a
relative path. The loader needs /proc to follow that, so --installed-at adds the folder's final
place, if it has one. Without --copy-to, only the libraries that are compiled in are listed.

The facts come from the records of the conda environment that the programs were linked against, or
else from dpkg's. The script prints the highest version of glibc that any of the files needs.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple, NoReturn, Union

_GLIBC_LOCKED = (2, 28)
# These must match the system's loader, so they are never copied.
_GLIBC = re.compile(r"(ld-linux.*|lib(anl|c|dl|m|mvec|pthread|resolv|rt|util))\.so\.\d+")
# Each stands for a library that consists of headers, which the loader knows nothing of.
_HEADERS = ("include/boost/version.hpp", "include/nlohmann/json.hpp")
# Each stands for a library that the command line has linked in, unless it loads gRPC.
_ARCHIVES = ("include/absl/base/config.h", "include/google/protobuf/message.h",
             "include/grpc/grpc.h", "include/grpcpp/grpcpp.h", "include/re2/re2.h")
_GCC_LICENCE = "GPL-3.0-only WITH GCC-exception-3.1"
# None of these restricts the licence of a program that uses the library.
_ACCEPTED_LICENCES = {"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "BSL-1.0", "MIT", "Zlib",
                      "bzip2-1.0.6", "curl", _GCC_LICENCE}
# This licence does not either, as long as users can replace the library's file. Only these packages
# may have it, because docs/operate/install.md names those whose sources must be offered.
_REPLACEABLE = {("keyutils", "LGPL-2.1-or-later"), ("libxcrypt", "LGPL-2.1-or-later")}
# A program that holds this name opens the library when it needs it, so ldd does not list it.
_OPENED_LATER = "libcurl.so.4"
# Some libraries name their environment, as OpenSSL does for its settings and modules. On another
# machine anybody might own that path, whereas only root can create this one.
_NO_PREFIX = b"/nonexistent"


class Package(NamedTuple):
    """A package that libraries come from. `purl` is its package URL."""

    name: str
    version: str
    licence: str
    purl: str
    text: bytes


def _fail(message: str) -> NoReturn:
    sys.exit("libraries.py: " + message)


def _run(*command: Union[str, Path], advice: str = "see above") -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8", check=False,
                          env={**os.environ, "LC_ALL": "C"})
    if done.returncode != 0:
        _fail(f"{command[0]} failed on {command[-1]}; {advice}")
    return done.stdout.strip()


class Debian:
    """The libraries of this system."""

    prefix = Path("/usr")

    def package(self, path: Path) -> Package:
        # dpkg records some paths with /usr and some without, so it is asked for a pattern.
        owner = _run("dpkg-query", "--search", "*" + str(path).removeprefix("/usr"),
                     advice="run third_party/install.sh build, and build the programs again")
        name, version = _run("dpkg-query", "--show", "--showformat=${Package} ${Version}",
                             owner.split(": ")[0]).split()
        text = Path("/usr/share/doc", name, "copyright").read_text("utf-8", "replace")
        licence = re.search(r"(?ms)^Files:\s+\*$.*?^License: *([^\n]+)", text)
        cited = [file.read_bytes() for file in sorted(Path("/usr/share/common-licenses").iterdir())
                 if re.search(re.escape(str(file)) + r"(?!-|\.\d)", text)]
        return Package(name, version.split(":")[-1], licence[1] if licence else "see the text",
                       f"pkg:deb/debian/{name}@{version.replace('+', '%2B')}",
                       b"\n".join([text.encode(), *cited]))

    def copy(self, path: Path, target: Path) -> None:
        target.write_bytes(path.read_bytes())


class Environment:
    """The libraries of a conda environment."""

    def __init__(self, prefix: Path) -> None:
        self.prefix = prefix
        self._records = [json.loads(file.read_bytes())
                         for file in sorted(prefix.glob("conda-meta/*.json"))]

    def package(self, path: Path) -> Package:
        record = self._owner(path)
        name, version, licence = record["name"], record["version"], record.get("license", "")
        if licence not in _ACCEPTED_LICENCES and (name, licence) not in _REPLACEABLE:
            _fail(f"{name} has the licence '{licence}'; if the packages may carry it, add it to "
                  "_ACCEPTED_LICENCES in deploy/libraries.py")
        if licence == _GCC_LICENCE:
            # GCC's packages have only the exception. That of the linker has the GPL itself.
            texts = [self.prefix / "share/licenses/gcc-libs/RUNTIME.LIBRARY.EXCEPTION",
                     *(self._unpacked(other) / "info/licenses/COPYING3" for other in self._records
                       if other["name"].startswith("ld_impl_"))]
        else:
            texts = sorted(filter(Path.is_file, self._unpacked(record).glob("info/licenses/**/*")))
        if not texts:
            _fail(f"{name} comes without the text of its licence; lock another build of it")
        return Package(name, version, licence,
                       f"pkg:conda/{name}@{version}?build={record['build']}&channel=conda-forge",
                       b"\n".join(file.read_bytes() for file in texts))

    def copy(self, path: Path, target: Path) -> None:
        """Writes the library as conda would install it under _NO_PREFIX."""
        unpacked = self._unpacked(self._owner(path))
        name = str(path.resolve().relative_to(self.prefix))
        content = (unpacked / name).read_bytes()
        (entry,) = (one for one in json.loads((unpacked / "info/paths.json").read_bytes())["paths"]
                    if one["_path"] == name)
        if old := entry.get("prefix_placeholder", "").encode():
            content = re.sub(
                re.escape(old) + b"[^\0]*",
                lambda text: text[0].replace(old, _NO_PREFIX).ljust(len(text[0]), b"\0"), content)
        target.write_bytes(content)
        _run("strip", "--strip-unneeded", "--remove-section=.comment", target)
        _run("patchelf", "--remove-rpath", target)

    def _owner(self, path: Path) -> Any:
        name = os.path.relpath(path.resolve(), self.prefix)
        for record in self._records:
            if name in record["files"]:
                return record
        _fail(f"{path} belongs to no package of {self.prefix}; build both programs again with "
              "the locked toolchain")

    def _unpacked(self, record: Any) -> Path:
        folder = Path(record["extracted_package_dir"])
        if not folder.is_dir():
            _fail(f"micromamba's cache has lost {folder}; delete {self.prefix} and build again")
        return folder


def _loaded(programs: list[Path]) -> list[Path]:
    """Returns the libraries that the programs load, without glibc's."""
    listing = _run("ldd", *programs)
    for program in programs:
        if _OPENED_LATER.encode() in program.read_bytes():
            listing += "\n" + _run("env", "LD_TRACE_LOADED_OBJECTS=1",
                                   f"LD_PRELOAD={_OPENED_LATER}", program.absolute())
            if _OPENED_LATER not in listing:
                _fail(f"{_OPENED_LATER} is missing; build the programs on this machine")
    if missing := re.search(r"(\S+) => not found", listing):
        _fail(f"{missing[1]} is missing; build the programs on this machine")
    paths = {Path(path) for path in re.findall(r" => (.*) \(0x", listing)}
    return sorted(path for path in paths if not _GLIBC.fullmatch(path.name))


def _origin(libraries: list[Path]) -> Union[Debian, Environment]:
    for path in libraries:
        if (path.parent / "../conda-meta").is_dir():
            return Environment(path.parent.resolve().parent)
    return Debian()


def _glibc_needed(file: Path) -> tuple[int, int]:
    needs = _run("readelf", "--version-info", file).partition("Version needs section")[2]
    needs = needs.replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    return max(((int(major), int(minor))
                for major, minor in re.findall(r"GLIBC_(\d+)\.(\d+)", needs)), default=(2, 0))


def _point_at(folder: Path, installed_at: list[str], programs: list[Path]) -> None:
    for program in programs:
        places = ["$ORIGIN/" + os.path.relpath(folder, program.parent), *installed_at]
        # Unlike RUNPATH, RPATH also serves the libraries' own needs, and wins over LD_LIBRARY_PATH.
        _run("patchelf", "--force-rpath", "--set-rpath", ":".join(places), program)
        _run("env", "LD_BIND_NOW=1", program, "--version", advice="install a newer patchelf")
    for path in _loaded(programs):
        if not path.parent.samefile(folder):
            _fail(f"the programs still load {path}; link them to it by its name alone")


def _write_notices(folder: Path, packages: list[Package]) -> None:
    (folder / "libraries").mkdir(parents=True, exist_ok=True)
    lines = ["Rasputin's programs carry the libraries below. The folder `libraries` has the texts",
             "of their licences. libraries.cdx.json names the exact packages that they were taken",
             "from, whose recipes lead to the sources.", ""]
    for one in packages:
        (folder / f"libraries/{one.name}_{one.version}.copyright").write_bytes(one.text)
        lines.append(f"{one.name:22} {one.version:22} {one.licence}")
    (folder / "libraries.txt").write_text("\n".join(lines) + "\n", "utf-8")
    components = [{"type": "library", "name": one.name, "version": one.version, "purl": one.purl,
                   "licenses": [{"license": {"name": one.licence}}]} for one in packages]
    (folder / "libraries.cdx.json").write_text(json.dumps(
        {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "components": components},
        indent=2) + "\n", "utf-8")


def main() -> None:
    """Lists, checks and copies the libraries."""
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--copy-to", type=Path)
    parser.add_argument("--installed-at", nargs=1, default=[])
    parser.add_argument("--notices", type=Path, required=True)
    parser.add_argument("programs", type=Path, nargs="+")
    options = parser.parse_args()
    loaded = _loaded(options.programs)
    origin = _origin(loaded)
    carried = loaded if options.copy_to else []
    has_archives = (any(program.name == "rasputin" for program in options.programs) and
                    not any(path.name.startswith("libgrpc") for path in loaded))
    headers = [origin.prefix / header for header in _HEADERS + (_ARCHIVES if has_archives else ())]
    _write_notices(options.notices, sorted({origin.package(path) for path in carried + headers}))
    glibc, file = max((_glibc_needed(file), file) for file in options.programs + carried)
    if isinstance(origin, Environment) and glibc > _GLIBC_LOCKED:
        _fail("%s needs glibc %d.%d, but the packages promise %d.%d; build it with the locked "
              "sysroot, or lock an older build of it" % (file.name, *glibc, *_GLIBC_LOCKED))
    if options.copy_to:
        options.copy_to.mkdir(parents=True, exist_ok=True)
        for path in carried:
            origin.copy(path, options.copy_to / path.name)
        _point_at(options.copy_to, options.installed_at, options.programs)
    print("%d.%d" % glibc)


if __name__ == "__main__":
    main()
