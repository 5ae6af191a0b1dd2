"""Runs pods from their rendered specifications, as a kubelet does.

Each pod gets a network namespace with a new address, on a bridge in the test's own network. The
mock API server listens on the loopback there. A container has its own processes and a root with
only the programs, their libraries and its volumes, so that no argument has to be changed.
"""

import concurrent.futures
import contextlib
import ctypes
import http.client
import itertools
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import time

from tests.packaging.kubernetes import name_server

_CLONE_NEWNET = 0x40000000
_BRIDGE = "10.77.0.1"
# After a hook that took too long, the kubelet still leaves this much time for SIGTERM.
_LAST_SECONDS = 2
_ENTRY_POINT = ["/usr/bin/rasputind"]
# A user namespace has only root.
_HAS_USERS = pathlib.Path("/proc/self/uid_map").read_text().split()[2] != "1"


def _ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Machine:
    """What all pods share: the image, the bridge, the names, and the volumes that stay."""

    def __init__(self, folder, programs, api):
        self.folder, self.programs, self.api = folder, programs, api
        self.secrets = {}  # It maps a Secret's name to a folder with its files.
        self.numbers = itertools.count(2)
        _ip("link add name pods address 02:00:00:00:00:01 type bridge",
            f"address add {_BRIDGE}/24 dev pods", "link set pods up")
        self.dns = name_server.NameServer(_BRIDGE)

    def claim(self, name):
        path = self.folder / "claims" / name
        path.mkdir(parents=True, exist_ok=True)
        return path


class Sandbox:
    """The network, volumes and environment of a pod with one container."""

    def __init__(self, machine, name, template, claims=None):
        self.name, self.spec = name, template["spec"]
        (self.container,) = self.spec["containers"]
        number = next(machine.numbers)
        self.address = f"10.77.0.{number}"
        self.folder = machine.folder / f"{name}.{number}"
        self._machine, self._labels = machine, template["metadata"]["labels"]
        self._user = self.spec["securityContext"]["runAsUser"] if _HAS_USERS else 0
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            thread.submit(self._make_network, "::1" if number % 2 else "127.0.0.1").result()
        self._in_network = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self._network.fileno()}"]
        _ip(f"link add name pod{number} type veth peer name eth0 netns "
            + self._in_network[1].removeprefix("--net="), f"link set pod{number} master pods up")
        subprocess.run([*self._in_network, "ip", "-batch", "-"], text=True, check=True,
                       input=f"address add {self.address}/24 dev eth0\nlink set eth0 up\n")
        machine.api.serve(self._api)
        host, port = self._api.getsockname()[:2]
        self.environment = {"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": str(port)}
        for one in self.container.get("env", []):
            self.environment[one["name"]] = (
                one["value"] if "value" in one else self._field(one["valueFrom"]))
        self.volumes = {name: machine.claim(claim) for name, claim in (claims or {}).items()}
        self.volumes |= {one["name"]: self._volume(one) for one in self.spec.get("volumes", [])}
        self._mounts = self._lay_out_root()

    def lose_api_server(self):
        """Makes the mock refuse this pod's connections."""
        with contextlib.suppress(OSError):
            self._api.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.lose_api_server()
        self._api.close()
        self._network.close()

    def _make_network(self, api_host):
        assert ctypes.CDLL(None).unshare(_CLONE_NEWNET) == 0
        _ip("link set lo up")
        self._network = open("/proc/thread-self/ns/net", "rb")
        if not os.path.exists("/proc/net/if_inet6"):
            api_host = "127.0.0.1"
        family = socket.AF_INET6 if ":" in api_host else socket.AF_INET
        self._api = socket.create_server((api_host, 0), family=family)

    def _field(self, source):
        path = source["fieldRef"]["fieldPath"]
        if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", path):
            return self._labels.get(label[1], "")
        return {"metadata.name": self.name, "metadata.namespace": self._machine.api.namespace}[path]

    def _volume(self, volume):
        if "persistentVolumeClaim" in volume:
            return self._machine.claim(volume["persistentVolumeClaim"]["claimName"])
        folder = self.folder / "volumes" / volume["name"]
        folder.mkdir(parents=True)
        if "secret" in volume:
            for file in self._machine.secrets[volume["secret"]["secretName"]].iterdir():
                shutil.copy(file, folder)
                os.chmod(folder / file.name, volume["secret"]["defaultMode"])
                os.chown(folder / file.name, 0, self._group())
            return folder
        for source in volume["projected"]["sources"]:
            if "serviceAccountToken" in source:
                (folder / source["serviceAccountToken"]["path"]).write_text(
                    self._machine.api.issue_token(self.spec["serviceAccountName"]))
            elif "configMap" in source:
                (item,) = source["configMap"]["items"]
                assert (source["configMap"]["name"], item["key"]) == ("kube-root-ca.crt", "ca.crt")
                shutil.copy(self._machine.api.authority, folder / item["path"])
            else:
                for item in source["downwardAPI"]["items"]:
                    (folder / item["path"]).write_text(self._field(item))
        return folder

    def _group(self):
        return self.spec["securityContext"].get("fsGroup", 0) if _HAS_USERS else 0

    def _lay_out_root(self):
        """Makes the mount points, and returns the commands that mount them."""
        root = self.folder / "root"
        sources = {f"/usr/bin/{name}": path for name, path in self._machine.programs.items()}
        sources |= {path: path for path in ("/usr/lib", "/usr/lib64", "/dev")
                    if os.path.exists(path)}
        for mount in self.container.get("volumeMounts", []):
            sources[mount["mountPath"]] = self.volumes[mount["name"]]
            if not mount.get("readOnly"):
                os.chown(self.volumes[mount["name"]], 0, self._group())
                os.chmod(self.volumes[mount["name"]], 0o2775)
        for target, source in sources.items():
            point = root / target[1:]
            point.parent.mkdir(parents=True, exist_ok=True)
            point.mkdir() if os.path.isdir(source) else point.touch()
        for name in ("etc", "proc"):
            (root / name).mkdir(exist_ok=True)
        for name in ("lib", "lib64"):
            (root / name).symlink_to(f"usr/{name}")
        (root / "etc/resolv.conf").write_text(
            f"search {self._machine.api.namespace}.svc.cluster.local svc.cluster.local "
            f"cluster.local\nnameserver {_BRIDGE}\noptions ndots:5\n")
        (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
        return [["mount", "-n", "-t", "proc", "proc", f"{root}/proc"]] + [
            ["mount", "-n", "--rbind", str(source), f"{root}{target}"]
            for target, source in sources.items()]

    def start(self, command=None, **streams):
        """Starts the container. Its first process is the only child of the one that is returned."""
        words = self.container.get("command", _ENTRY_POINT) + self.container["args"]
        command = command or [
            re.sub(r"\$\((\w+)\)", lambda found: self.environment.get(found[1], found[0]), word)
            for word in words]
        user = [f"--userspec={self._user}:{self._user}", "--groups="] if _HAS_USERS else []
        last = ["exec", "env", "-i", *map("=".join, self.environment.items()),
                shutil.which("chroot"), *user, str(self.folder / "root"), *command]
        script = "\n".join(map(shlex.join, [*self._mounts, last]))
        return subprocess.Popen(
            [*self._in_network, "setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid",
             "--kill-child", "sh", "-ec", script], text=True,
            **{"stdin": subprocess.DEVNULL, **streams})

    def complete(self, command=None):
        """Runs the container to its end, and returns its exit code, output and complaints."""
        process = self.start(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, complaints = process.communicate()
        return process.returncode, output, complaints

    def enter(self, pid, command):
        """Starts a command in a running container. Kubernetes expands no variables in it."""
        user = [f"--setuid={self._user}", f"--setgid={self._user}"] if _HAS_USERS else []
        return subprocess.Popen(
            [shutil.which("nsenter"), f"--target={pid}", "--mount", "--pid", "--net", "--root",
             "--wd", *user, *command], env=self.environment, text=True, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def open_log(self):
        """A container's runtime gives the log's pipe to the container's user too."""
        log = open(self.folder / "log", "ab")
        os.fchown(log.fileno(), self._user, self._user)
        return log


class Pod(Sandbox):
    """A pod that is probed, restarted when it ends, and stopped gracefully by `delete`."""

    def __init__(self, machine, name, template, claims):
        super().__init__(machine, name, template, claims)
        self.ready_since = None
        self.deadline = None  # It is set once the pod terminates.
        self.hook_code = self.exit_code = None
        self.restarts = 0
        self.slow_seconds = 0  # A busy kubelet sends SIGTERM only so long after the hook.
        self._process = None
        self._abandoned = False
        self.life = concurrent.futures.ThreadPoolExecutor(1).submit(self._live)

    def delete(self):
        if self.deadline is None:
            self.deadline = time.monotonic() + self.spec["terminationGracePeriodSeconds"]

    def let_grace_period_pass(self):
        self.deadline = time.monotonic()

    def abandon(self):
        self._abandoned = True
        self.let_grace_period_pass()

    def is_running(self):
        return self._process is not None and self._process.poll() is None

    def log(self):
        with contextlib.suppress(FileNotFoundError):
            return (self.folder / "log").read_text(errors="replace")
        return ""

    def start_hook(self, *more):
        return self.enter(self._pid(),
                          [*self.container["lifecycle"]["preStop"]["exec"]["command"], *more])

    def _pid(self):
        children = pathlib.Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
        with contextlib.suppress(OSError, ValueError):
            return int(children.read_text())
        return None

    def _live(self):
        with contextlib.closing(self), self.open_log() as log:
            while self.deadline is None:
                self.restarts += self._process is not None
                self._process = self.start(stdout=log, stderr=log)
                try:
                    self._watch()
                    if self.is_running() and not self._abandoned:
                        self._stop()
                finally:
                    self._signal(signal.SIGKILL)
                    if self._pid() is None:
                        self._process.kill()
                    self.exit_code = self._process.wait()
                    self.ready_since = None
                if self.deadline is None:
                    time.sleep(1)

    def _watch(self):
        """Probes until the container ends or the pod is deleted. No node may fail to live."""
        due = {"startupProbe": 0}
        failures = dict.fromkeys(("startupProbe", "livenessProbe", "readinessProbe"), 0)
        while self.is_running() and self.deadline is None:
            for kind in [kind for kind in due if due[kind] <= time.monotonic()]:
                probe = self.container[kind]
                due[kind] = time.monotonic() + probe["periodSeconds"]
                failures[kind] = 0 if self._probe(probe) else failures[kind] + 1
                if failures[kind] >= probe["failureThreshold"]:
                    assert kind == "readinessProbe", f"{self.name} fails its {kind}"
                    self.ready_since = None
                elif failures[kind] == 0 and kind == "startupProbe":
                    due = {"livenessProbe": 0, "readinessProbe": 0}
                elif failures[kind] == 0 and kind == "readinessProbe":
                    self.ready_since = self.ready_since or time.monotonic()
            time.sleep(0.05)

    def _probe(self, probe):
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        connection = http.client.HTTPConnection(self.address, ports[probe["httpGet"]["port"]],
                                                timeout=probe["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def _stop(self):
        with self.start_hook() as hook:
            while hook.poll() is None and time.monotonic() < self.deadline:
                time.sleep(0.05)
            self.hook_code = hook.poll()
            time.sleep(self.slow_seconds)
            self._signal(signal.SIGTERM)
            self.deadline = max(self.deadline, time.monotonic() + _LAST_SECONDS)
            while self.is_running() and time.monotonic() < self.deadline:
                time.sleep(0.05)
            self._signal(signal.SIGKILL)

    def _signal(self, number):
        if self.is_running() and (pid := self._pid()) is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
