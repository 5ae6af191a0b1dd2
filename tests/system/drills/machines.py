"""Machines node1, node2, ... and an operator's shell, on which the manual's commands run unchanged.

A machine is a loopback address with a host name. It has a disk of its own in the place of
/var/lib/rasputin, a clock of its own, and the flags that its configuration file would hold.
"""

import json
import pathlib
import shlex
import shutil
import struct
import time

from tests.harness import installed, network, nodes
from tests.harness.programs import bin_folder
from tests.harness.waiting import until

MACHINES_MAX = 9
_BIN = pathlib.Path(bin_folder())
_SHIM = _BIN / "tests/system/problems/fault_shim.so"


def name_machines():
    hosts = {f"node{number}": f"127.0.0.{10 + number}" for number in range(1, MACHINES_MAX + 1)}
    # A name for all machines must not make one of them stand for another.
    shared = [("nodes", address) for address in hosts.values()]
    network.require_own_names([*hosts.items(), ("new1", f"127.0.0.{10 + MACHINES_MAX}"), *shared])
    network.NameServer()


class Process:
    """A command that runs in the background, with its output in files."""

    def __init__(self, line, folder, name, environment):
        self._out, self._err = folder / f"{name}.out", folder / f"{name}.err"
        with open(self._out, "wb") as out, open(self._err, "wb") as err:
            self.popen = nodes.spawn(["bash", "-c", "exec " + line], cwd=folder, env=environment,
                                     stdout=out, stderr=err)

    def code(self):
        return self.popen.poll()

    def output(self):
        return self._out.read_text(errors="replace")

    def complaints(self):
        return self._err.read_text(errors="replace")

    def json_lines(self):
        return [json.loads(line) for line in self.output().split("\n")[:-1]]

    def kill(self):
        self.popen.kill()
        self.popen.wait()


class Site:
    """The operator acts as root. Nodes have TLS."""

    def __init__(self, folder):
        self.folder = folder
        self.environment = {"PATH": f"{_BIN}/client:{_BIN}/server:{installed.PATH}"}
        self._processes = []
        self._nodes = {}
        names = ",".join(f"node{number}" for number in range(1, MACHINES_MAX)) + ",new1"
        self.type(f"rasputin certs create --nodes={names}")
        self.environment["RASPUTIN_CERTS_DIR"] = str(folder / "certs/root")

    def close(self):
        for process in self._processes:
            process.kill()

    def logs(self):
        return "".join(f"\n--- {host}\n{node.output()[-3000:]}{node.complaints()}"
                       for host, node in self._nodes.items())

    def spawn(self, line, **environment):
        process = Process(line, self.folder, len(self._processes), self.environment | environment)
        self._processes.append(process)
        return process

    def attempt(self, line, **environment):
        """Types a line, and returns its ended process."""
        process = self.spawn(line, **environment)
        process.popen.wait(600)
        return process

    def type(self, line, code=0):
        """Types a line of the operator, and returns all that it prints."""
        if line.startswith("export "):
            self.environment.update(word.split("=", 1) for word in shlex.split(line)[1:])
            return ""
        process = self.attempt(line)
        said = process.output() + process.complaints()
        print(f"$ {line}\n{said}", end="", flush=True)
        assert process.code() == code, f"`{line}` ended with {process.code()}: {said}"
        return said

    def insist(self, line):
        """Repeats a line that is safe to repeat until it succeeds."""
        print(f"$ {line}", flush=True)
        end = time.monotonic() + 120
        while (process := self.attempt(line)).code() != 0:
            assert time.monotonic() < end, f"`{line}`: {process.output()}{process.complaints()}"
            time.sleep(0.5)

    def ask(self, line):
        """Returns what a command prints as JSON, whatever its exit code is."""
        return json.loads(self.attempt(line + " --output json").output() or "null")

    def problems(self):
        return {one["id"] for one in (self.ask("rasputin doctor") or {}).get("problems", ())}

    def _disk(self, host):
        (self.folder / host).mkdir(exist_ok=True)
        return self.folder / host

    def _localize(self, host, line):
        return line.replace("/tmp/", f"{self.folder}/").replace("/var/lib/rasputin",
                                                                str(self._disk(host)))

    def type_on(self, host, line, code=0):
        return self.type(self._localize(host, line), code)

    def set_clock(self, host, ahead_seconds):
        path = self.folder / f"{host}.clock"
        path.touch()
        with open(path, "r+b") as faults:
            faults.write(struct.pack("q", ahead_seconds).ljust(64, b"\0"))

    def start(self, host, line):
        """Starts the server with a line of the manual."""
        print(f"{host}$ {line}", flush=True)
        if not (self.folder / f"{host}.clock").exists():
            self.set_clock(host, 0)
        flags = [f"--listen-host={host}", f"--certs-dir={self.folder}/certs/{host}", *nodes.FLAGS]
        self._nodes[host] = self.spawn(
            f"env LD_PRELOAD={_SHIM} {self._localize(host, line)} {' '.join(flags)}",
            RASPUTIN_TEST_FAULTS=str(self.folder / f"{host}.clock"),
            ASAN_OPTIONS="verify_asan_link_order=0")

    def await_ready(self, *hosts):
        def ready(host):
            assert self._nodes[host].code() is None, self._nodes[host].complaints()
            return network.http_get(f"http://{host}:9090/readyz")[0] == 200
        for host in hosts:
            until(lambda: ready(host), f"{host} to be ready")

    def stop(self, host):
        self._nodes[host].popen.terminate()
        assert self._nodes[host].popen.wait(60) == 0, self._nodes[host].complaints()

    def destroy(self, *hosts):
        """The machines lose their power at the same moment, and their disks for good."""
        for host in hosts:
            self._nodes[host].popen.kill()
        for host in hosts:
            self._nodes[host].kill()
            shutil.rmtree(self._disk(host))
