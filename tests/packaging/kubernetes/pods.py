"""Runs pods from their specifications as plain processes, in the place of a kubelet.

Each pod gets a network namespace with a new address, on a bridge in the test's own network. Its
loopback leads to the API server. A container has its own processes and a root with
only the programs, their libraries and its volumes, so that no argument has to be changed.
"""

import base64
import concurrent.futures
import contextlib
import ctypes
import http.client
import itertools
import os
import pathlib
import re
import select
import shlex
import shutil
import signal
import socket
import subprocess
import threading
import time

from tests.packaging.kubernetes import name_server

_CLONE_NEWNET = 0x40000000
_LOOPBACK = "127.0.0.1"
_BRIDGE = "10.77.0.1"
# After a hook that took too long, the kubelet still leaves this much time for SIGTERM.
_LAST_SECONDS = 2
BAD_TAG = "broken"  # An image with this tag cannot be pulled.
_ENTRY_POINT = ["/usr/bin/rasputind"]
# A user namespace has only root.
_HAS_USERS = pathlib.Path("/proc/self/uid_map").read_text().split()[2] != "1"


def _ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def _relay(one, other):
    with one, other, contextlib.suppress(OSError):
        while True:
            for source in select.select([one, other], [], [])[0]:
                if not (data := source.recv(1 << 16)):
                    return
                (other if source is one else one).sendall(data)


def child_of(process):
    """Returns the id of a container's first process."""
    return int(pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text())


class Machine:
    """What all pods share: the image, the bridge, the names, and the volumes that stay."""

    def __init__(self, folder, programs, plane, namespace):
        self.folder, self.programs, self.plane, self.namespace = folder, programs, plane, namespace
        self.core = f"/api/v1/namespaces/{namespace}"
        self.begin_cut_off = set()  # New pods with these names reach no other pod.
        self.numbers = itertools.count(2)
        _ip("link add name pods address 02:00:00:00:00:01 type bridge",
            f"address add {_BRIDGE}/24 dev pods", "link set pods up")
        self.dns = name_server.NameServer(_BRIDGE)

    def get(self, path):
        return self.plane.check("GET", f"{self.core}/{path}")

    def claim(self, name):
        """Returns the folder of a claim. A new claim of the same name gets an empty one."""
        uid = self.get(f"persistentvolumeclaims/{name}")["metadata"]["uid"]
        path = self.folder / "claims" / f"{name}.{uid}"
        path.mkdir(parents=True, exist_ok=True)
        return path


class Sandbox:
    """The network and the volumes of a pod with one container, and any init containers."""

    def __init__(self, machine, pod):
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.name = self.metadata.get("name", "job")
        (self.container,) = self.spec["containers"]
        self._number = next(machine.numbers)
        self.address = f"10.77.0.{self._number}"
        self.folder = machine.folder / f"{self.name}.{self._number}"
        self._machine = machine
        self._user = self.spec["securityContext"]["runAsUser"] if _HAS_USERS else 0
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            thread.submit(self._make_network).result()
        self._in_network = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self._network.fileno()}"]
        _ip(f"link add name pod{self._number} type veth peer name eth0 netns "
            + self._in_network[1].removeprefix("--net="))
        self.connect(self.name not in machine.begin_cut_off)
        subprocess.run([*self._in_network, "ip", "-batch", "-"], text=True, check=True,
                       input=f"address add {self.address}/24 dev eth0\nlink set eth0 up\n")
        self._api_port = self._api.getsockname()[1]
        threading.Thread(target=self._serve_api, daemon=True).start()
        self.volumes = {one["name"]: self._volume(one) for one in self.spec.get("volumes", [])}
        self._mounts = {one["name"]: self._lay_out_root(one)
                        for one in (*self.spec.get("initContainers", []), self.container)}

    def connect(self, connected):
        """A pod that is not connected loses all packets, but for those of the API server."""
        self.connected = connected
        _ip(f"link set pod{self._number} {'master pods' if connected else 'nomaster'} up")

    def lose_api_server(self):
        with contextlib.suppress(OSError):
            self._api.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.lose_api_server()
        self._api.close()
        self._network.close()

    def _make_network(self):
        assert ctypes.CDLL(None).unshare(_CLONE_NEWNET) == 0
        _ip("link set lo up")
        self._network = open("/proc/thread-self/ns/net", "rb")
        self._api = socket.create_server((_LOOPBACK, 0))

    def _serve_api(self):
        with contextlib.suppress(OSError):
            while True:
                ends = (self._api.accept()[0],
                        socket.create_connection((_LOOPBACK, self._machine.plane.port)))
                threading.Thread(target=_relay, args=ends, daemon=True).start()

    def _environment(self, container):
        return {"KUBERNETES_SERVICE_HOST": _LOOPBACK,
                "KUBERNETES_SERVICE_PORT": str(self._api_port),
                **{one["name"]: one["value"] if "value" in one else self._field(one["valueFrom"])
                   for one in container.get("env", [])}}

    def _field(self, source):
        path = source["fieldRef"]["fieldPath"]
        if entry := re.fullmatch(r"metadata\.(\w+)\['(.*)'\]", path):
            return self.metadata.get(entry[1], {}).get(entry[2], "")
        return {"metadata.name": self.name, "metadata.namespace": self._machine.namespace,
                "spec.nodeName": self.spec.get("nodeName", "")}[path]

    def _volume(self, volume):
        if "persistentVolumeClaim" in volume:
            return self._machine.claim(volume["persistentVolumeClaim"]["claimName"])
        folder = self.folder / "volumes" / volume["name"]
        folder.mkdir(parents=True)
        if secret := volume.get("secret"):
            for name, data in self._machine.get(f"secrets/{secret['secretName']}")["data"].items():
                (folder / name).write_bytes(base64.b64decode(data))
                os.chmod(folder / name, secret["defaultMode"])
                os.chown(folder / name, 0, self._group())
            return folder
        for source in volume["projected"]["sources"]:
            if token := source.get("serviceAccountToken"):
                (folder / token["path"]).write_text(self._token(token["expirationSeconds"]))
            for item in source.get("configMap", {}).get("items", []):
                data = self._machine.get(f"configmaps/{source['configMap']['name']}")["data"]
                (folder / item["path"]).write_text(data[item["key"]])
            for item in source.get("downwardAPI", {}).get("items", []):
                (folder / item["path"]).write_text(self._field(item))
        return folder

    def _token(self, seconds):
        pod = {"kind": "Pod", "apiVersion": "v1", "name": self.name, "uid": self.metadata["uid"]}
        status, answer = self._machine.plane.request(
            "POST", f"{self._machine.core}/serviceaccounts/{self.spec['serviceAccountName']}/token",
            {"spec": {"expirationSeconds": seconds, "boundObjectRef": pod}})
        if status in (404, 409):
            return ""  # The pod was deleted or replaced just now, so the runner will abandon it.
        assert status == 201, f"no token for {self.name}: {status} {answer}"
        return answer["status"]["token"]

    def _group(self):
        return self.spec["securityContext"].get("fsGroup", 0) if _HAS_USERS else 0

    def _lay_out_root(self, container):
        """Makes the mount points, and returns the commands that mount them."""
        root = self.folder / container["name"]
        sources = {f"/usr/bin/{name}": path for name, path in self._machine.programs.items()}
        sources |= {path: path for path in ("/usr/lib", "/usr/lib64", "/dev")
                    if os.path.exists(path)}
        for mount in container.get("volumeMounts", []):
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
            f"search {self._machine.namespace}.svc.cluster.local svc.cluster.local "
            f"cluster.local\nnameserver {_BRIDGE}\noptions ndots:5\n")
        (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
        return [["mount", "-n", "-t", "proc", "proc", f"{root}/proc"]] + [
            ["mount", "-n", "--rbind", str(source), f"{root}{target}"]
            for target, source in sources.items()]

    def start(self, command=None, container=None, **streams):
        """Starts a container. Its first process is the only child of the one that is returned."""
        container = container or self.container
        environment = self._environment(container)
        words = container.get("command", _ENTRY_POINT) + container["args"]
        command = command or [
            re.sub(r"\$\((\w+)\)", lambda found: environment.get(found[1], found[0]), word)
            for word in words]
        user = [f"--userspec={self._user}:{self._user}", "--groups="] if _HAS_USERS else []
        last = ["exec", "env", "-i", *map("=".join, environment.items()),
                shutil.which("chroot"), *user, str(self.folder / container["name"]), *command]
        script = "\n".join(map(shlex.join, [*self._mounts[container["name"]], last]))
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
             "--wd", *user, *command], env=self._environment(self.container), text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def open_log(self):
        """A container's runtime gives the log's pipe to the container's user too."""
        log = open(self.folder / "log", "ab")
        os.fchown(log.fileno(), self._user, self._user)
        return log


class Pod(Sandbox):
    """A pod that is probed, restarted when it ends, and stopped gracefully by `delete`."""

    def __init__(self, machine, pod):
        super().__init__(machine, pod)
        self.phase, self.ready = "Pending", False
        self.held = False  # While this is set, the container is dead, as after a loss of power.
        self.deadline = None  # It is set once the pod terminates.
        self.hook_code = self.exit_code = None
        self.failed_starts = 0  # So often an init container has failed.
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

    def start_command(self, *command):
        return self.enter(self._pid(), command)

    def start_hook(self, *more):
        return self.start_command(*self.container["lifecycle"]["preStop"]["exec"]["command"], *more)

    def _pid(self):
        with contextlib.suppress(OSError, ValueError):
            return child_of(self._process)
        return None

    def _live(self):
        with contextlib.closing(self), self.open_log() as log:
            waiting = list(self.spec.get("initContainers", []))
            while self.deadline is None:
                if self.held or self.container["image"].endswith(":" + BAD_TAG):
                    time.sleep(0.1)
                elif not waiting:
                    self._run(log)
                elif self.start(container=waiting[0], stdout=log, stderr=log).wait() == 0:
                    waiting.pop(0)
                else:
                    self.failed_starts += 1
                    time.sleep(1)

    def _run(self, log):
        self._process = self.start(stdout=log, stderr=log)
        self.phase = "Running"
        try:
            self._watch()
            if self.is_running() and "lifecycle" in self.container and not (
                    self._abandoned or self.held):
                self._stop()
        finally:
            self._signal(signal.SIGKILL)
            if self._pid() is None:
                self._process.kill()
            self.exit_code = self._process.wait()
            self.ready = False
        policy = self.spec["restartPolicy"]
        if policy == "Never" or (policy == "OnFailure" and self.exit_code == 0):
            self.phase = "Failed" if self.exit_code else "Succeeded"
            self.held = True
        elif self.deadline is None:
            time.sleep(1)

    def _watch(self):
        """Probes until the container ends or the pod is deleted. No node may fail to live."""
        due = {"startupProbe": 0} if "startupProbe" in self.container else {}
        failures = dict.fromkeys(("startupProbe", "livenessProbe", "readinessProbe"), 0)
        while self.is_running() and self.deadline is None and not self.held:
            for kind in [kind for kind in due if due[kind] <= time.monotonic()]:
                probe = self.container[kind]
                due[kind] = time.monotonic() + probe["periodSeconds"]
                failures[kind] = 0 if self._probe(probe) else failures[kind] + 1
                if failures[kind] >= probe["failureThreshold"]:
                    assert kind == "readinessProbe" or not self.connected, f"{self.name}: {kind}"
                    self.ready = False
                elif failures[kind] == 0 and kind == "startupProbe":
                    due = {"livenessProbe": 0, "readinessProbe": 0}
                elif failures[kind] == 0 and kind == "readinessProbe":
                    self.ready = True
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
            self._signal(signal.SIGTERM)
            self.deadline = max(self.deadline, time.monotonic() + _LAST_SECONDS)
            while self.is_running() and time.monotonic() < self.deadline:
                time.sleep(0.05)
            self._signal(signal.SIGKILL)

    def _signal(self, number):
        if self.is_running() and (pid := self._pid()) is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
