"""Builds the programs that a comparison needs. All but Rasputin's are kept in the user's cache."""

import hashlib
import os
import pathlib
import shutil
import subprocess
import tempfile

from clusters import Failure

ROOT = pathlib.Path(__file__).resolve().parents[2]
ETCD_VERSION = "v3.7.4"
NATS_VERSION = "v2.11.9"
SEAWEEDFS_VERSION = "4.18"

_ETCD_PACKAGE = "go.etcd.io/etcd/server/v3/etcdmain"
_ETCD_MAIN = f"""package main
import ("os"; "{_ETCD_PACKAGE}")
func main() {{ etcdmain.Main(os.Args) }}
"""


def _cache(name: str) -> pathlib.Path:
    base = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    folder = base.resolve() / "rasputin-bench" / name
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def _build(folder: pathlib.Path, *command: str) -> None:
    try:
        subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=2, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise Failure(f"{error}; `third_party/install.sh test bench go` installs the tools, and "
                      "etcd needs Go 1.21 or later, or --etcd-program") from error


def rasputin() -> pathlib.Path:
    """Returns the folder of the programs."""
    if (os.environ.get("RASPUTIN_TEST_TOOLS") != "locked"
            and not all(map(shutil.which, ("db_bench", "strace", "go")))):
        _build(ROOT, "third_party/install.sh", "test", "bench", "go")
    _build(ROOT, "third_party/bazel.sh", "build", "//server:rasputind", "//client:rasputin",
           "//tests/bench/generator", "//tests/bench/turn:turn_benchmark")
    # The build server would take processor time and memory from what is measured.
    if not os.environ.get("RASPUTIN_KEEP_BAZEL"):
        subprocess.run(["third_party/bazel.sh", "shutdown"], cwd=ROOT, capture_output=True,
                       check=False)
    return ROOT / "bazel-bin"


def etcd() -> pathlib.Path:
    """`go install` refuses etcd's module for its replace directives, so ours depends on it."""
    program = _cache(f"etcd-{ETCD_VERSION}") / "etcd"
    if not program.exists():
        with tempfile.TemporaryDirectory(dir=program.parent) as name:
            module = pathlib.Path(name)
            (module / "main.go").write_text(_ETCD_MAIN)
            _build(module, "go", "mod", "init", "etcd")
            _build(module, "go", "get", f"{_ETCD_PACKAGE}@{ETCD_VERSION}")
            _build(module, "go", "build", "-o", "etcd", ".")
            (module / "etcd").rename(program)
    return program


def nats_server() -> pathlib.Path:
    folder = _cache(f"nats-server-{NATS_VERSION}")
    if not (folder / "nats-server").exists():
        _build(folder, "env", f"GOBIN={folder}", "CGO_ENABLED=0", "go", "install",
               f"github.com/nats-io/nats-server/v2@{NATS_VERSION}")
    return folder / "nats-server"


def _from_conda_forge(package: str, version: str, name: str) -> pathlib.Path:
    """Takes a program from the PATH, or else from conda-forge."""
    folder = _cache(f"{package}-{version}")
    program = pathlib.Path(shutil.which(name) or folder / "bin" / name)
    if not program.exists():
        if not shutil.which("micromamba"):
            raise Failure(f"this needs {package}: put `{name}` or `micromamba` on the PATH")
        shutil.rmtree(folder)
        _build(ROOT, "micromamba", "create", "--yes", "--prefix", str(folder), "--channel",
               "conda-forge", "--override-channels", f"{package}={version}")
    return program


def weed() -> pathlib.Path:
    return _from_conda_forge("seaweedfs", SEAWEEDFS_VERSION, "weed")


def unpacked(*packages: str) -> pathlib.Path:
    """Returns the folder `usr` of Debian packages. Installing them would start their services."""
    usr = _cache(packages[0]) / "usr"
    if not usr.exists():
        with tempfile.TemporaryDirectory(dir=usr.parent) as name:
            folder = pathlib.Path(name)
            _build(folder, "apt-get", "download", *packages)
            for package in list(folder.glob("*.deb")):
                _build(folder, "dpkg", "--extract", package.name, ".")
            (folder / "usr").rename(usr)
    return usr


def _compile(name: str, *flags: str) -> pathlib.Path:
    """Compiles one file without Bazel, so that --programs needs only Rasputin's two programs."""
    source = ROOT / "tests/bench" / f"{name}.cc"
    inputs = source.read_bytes() + (ROOT / "client/cli/bench/rows.h").read_bytes()
    program = _cache(hashlib.sha256(inputs + str(flags).encode()).hexdigest()[:16]) / name
    if not program.exists():
        _build(ROOT, "g++", "-std=c++17", "-O2", "-I.", str(source), "-o", f"{program}.new", *flags)
        os.rename(f"{program}.new", program)
    return program


def echo_server() -> pathlib.Path:
    return _compile("echo_server", "-lgrpc", "-lgpr", "-Wl,--no-as-needed", "-ltcmalloc_minimal")


def call_counter() -> pathlib.Path:
    return _compile("call_counter", "-shared", "-fPIC")


def slow_reads() -> pathlib.Path:
    return _compile("slow_reads", "-shared", "-fPIC")
