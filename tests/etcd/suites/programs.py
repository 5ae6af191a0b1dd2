"""Builds the test programs of etcd and Kubernetes, and keeps them in the user's cache."""

import hashlib
import json
import pathlib
import re
import shutil
import subprocess

import builds

HERE = pathlib.Path(__file__).resolve().parent
KUBERNETES_VERSION = "v0.37.2"
_ETCD_TESTS = "go.etcd.io/etcd/tests/v3"


class NoDownload(Exception):
    """Go or its modules cannot be had."""


def _download(folder: pathlib.Path, *arguments: str) -> str:
    """Runs a command of Go that fetches modules, and returns its output."""
    try:
        return subprocess.run(["go", *arguments], cwd=folder, stdout=subprocess.PIPE, text=True,
                              check=True).stdout
    except (OSError, subprocess.CalledProcessError) as error:
        raise NoDownload(f"{error}; `third_party/install.sh go` installs Go") from error


def _source(folder: pathlib.Path, module: str) -> pathlib.Path:
    return pathlib.Path(json.loads(_download(folder, "mod", "download", "-json", module))["Dir"])


def _compile(folder: pathlib.Path, program: pathlib.Path, *arguments: str) -> None:
    subprocess.run(["go", *arguments[:-1], "-o", f"{program}.new", arguments[-1]], cwd=folder,
                   check=True)
    pathlib.Path(f"{program}.new").rename(program)


def etcd_tests(package: str) -> tuple[pathlib.Path, pathlib.Path]:
    """Returns the program of one of etcd's packages of tests, and the folder in which it runs."""
    folder = builds._cache(f"etcd-tests-{builds.ETCD_VERSION}")
    program, module = folder / f"{package}.test", f"{_ETCD_TESTS}@{builds.ETCD_VERSION}"
    if not program.exists():
        (folder / "go.mod").write_text("module suites\n")
        _download(folder, "get", module)
        _download(folder, "list", "-mod=mod", "-deps", "-test", "-tags=e2e",
                  f"{_ETCD_TESTS}/{package}")
        _compile(folder, program, "test", "-c", "-vet=off", "-tags=e2e", f"{_ETCD_TESTS}/{package}")
    return program, _source(folder, module) / package


def _tool(name: str, package: str) -> pathlib.Path:
    program = builds._cache(f"etcd-tests-{builds.ETCD_VERSION}") / name
    if not program.exists():
        _download(HERE.parent, "list", "-deps", package)
        _compile(HERE.parent, program, "build", "-buildvcs=false", package)
    return program


def etcdctl() -> pathlib.Path:
    return _tool("etcdctl", "./etcdctl")


def etcdutl() -> pathlib.Path:
    return _tool("etcdutl", "go.etcd.io/etcd/etcdutl/v3")


def _use_launcher(package: pathlib.Path) -> None:
    text = (package / "test_server.go").read_text()
    for old, new in ((r"e, err := embed\.StartEtcd\(cfg\).*?\n\t}\(\)\n",
                      "endpoints := launch(t, cfg)\n"),
                     (r"e\.Server\.Cluster\(\)\.ClientURLs\(\)", "endpoints")):
        text, count = re.subn(old, new, text, flags=re.DOTALL)
        assert count == 1, f"{old} stands {count} times in Kubernetes' test server"
    (package / "test_server.go").write_text(text)
    shutil.copyfile(HERE / "launch.go.in", package / "launch.go")


def kubernetes_tests() -> pathlib.Path:
    """Returns the tests of the API server's storage, whose server is JUDGED_PROGRAM."""
    folder = builds._cache(f"kubernetes-tests-{KUBERNETES_VERSION}")
    digest = hashlib.sha256((HERE / "launch.go.in").read_bytes()).hexdigest()[:16]
    program, copy = folder / f"storage-{digest}.test", folder / "apiserver"
    if not program.exists():
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(_source(folder, f"k8s.io/apiserver@{KUBERNETES_VERSION}"), copy)
        subprocess.run(["chmod", "-R", "u+w", copy], check=True)
        _use_launcher(copy / "pkg/storage/etcd3/testserver")
        _download(copy, "list", "-deps", "-test", "./pkg/storage/etcd3")
        # Kubernetes' many types compile much faster without optimisation.
        _compile(copy, program, "test", "-c", "-vet=off", "-gcflags=k8s.io/...=-N -l",
                 "./pkg/storage/etcd3")
        shutil.rmtree(copy)
    return program
