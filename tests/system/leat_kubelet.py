# SPDX-License-Identifier: Apache-2.0
"""A stand-in for the scheduler and the kubelet, for the pods of one Kubernetes namespace.

Containers run as their specifications say: from an unpacked image, as their user, with a read-only
root, their volumes, variables and probes. Each new pod gets a network namespace with a new address.
Resource limits and seccomp profiles are not applied. It needs root, and `isolate` first."""
import atexit
import base64
import contextlib
import ctypes
import http.client
import itertools
import math
import os
import pathlib
import re
import shlex
import signal
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from leat_kubernetes import ControlPlane
from leat_root import run
from leat_system import until

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
GATEWAY = "10.244.0.1"
NODES = 5
POLL_S = 0.25
HOST_NUMBERS = itertools.count(2)
UNITS = {"": 1, "m": 0.001, "Mi": 1 << 20, "Gi": 1 << 30}


def isolate(hosts: pathlib.Path) -> None:
    """Move this process to a network of its own, in which `hosts` is /etc/hosts."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "unshare")
    hosts.touch()
    run("mount", "--make-rprivate", "/")
    run("mount", "--bind", hosts, "/etc/hosts")
    run("sh", "-ec", "ip link set lo up; ip link add name pods type bridge;"
        f"ip link set pods address 02:00:00:00:00:01 up; ip address add {GATEWAY}/24 dev pods")


def add_nodes(plane: ControlPlane) -> None:
    for n in range(NODES):
        plane.call("POST", "/api/v1/nodes", {"metadata": {"name": f"node-{n}"}})


def end(process: subprocess.Popen[bytes], number: int) -> bool:
    """Send a signal to a container's first process, the child of `unshare`; whether it is over."""
    if process.poll() is None:
        children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
        with contextlib.suppress(ProcessLookupError):
            for pid in children.read_text().split():
                os.kill(int(pid), number)
    return process.poll() is not None


class Pod:
    def __init__(self, kubelet: "Kubelet", manifest: Any) -> None:
        self.kubelet = kubelet
        self.metadata, self.spec = manifest["metadata"], manifest["spec"]
        self.name = self.metadata["name"]
        self.directory = kubelet.directory / self.metadata["uid"]
        self.directory.mkdir()
        self.log = kubelet.directory / f"{self.name}.log"
        self.number = next(HOST_NUMBERS)
        self.address = f"10.244.0.{self.number}"
        self.user = self.spec["securityContext"]
        self.deleted = threading.Event()
        self.volumes: dict[str, pathlib.Path] = {}
        self.network = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])

    def connect(self) -> None:
        pid, link = str(self.network.pid), f"pod{self.number}"
        until(lambda: os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        run("ip", "link", "add", "name", link, "type", "veth", "peer", "name", "eth0", "netns", pid)
        run("ip", "link", "set", link, "master", "pods", "up")
        run("nsenter", "-t", pid, "-n", "sh", "-ec", "ip link set lo up; ip link set eth0 up;"
            f"ip address add {self.address}/24 dev eth0")

    def files(self, source: Any) -> dict[str, bytes]:
        """The contents of a volume, or of one source of a projected volume."""
        if "projected" in source:
            return {name: data for part in source["projected"]["sources"]
                    for name, data in self.files(part).items()}
        if "configMap" in source:
            data = self.kubelet.get(f"configmaps/{source['configMap']['name']}")["data"]
            return {name: text.encode() for name, text in data.items()}
        secret = source["secret"]
        data = self.kubelet.get(f"secrets/{secret.get('secretName') or secret['name']}")["data"]
        items = secret.get("items") or [{"key": key, "path": key} for key in data]
        return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}

    def volume(self, source: Any) -> pathlib.Path:
        """With the kubelet's owners, modes and symbolic links."""
        path: pathlib.Path = self.directory / source["name"]
        if claim := source.get("persistentVolumeClaim"):
            found = self.kubelet.get(f"persistentvolumeclaims/{claim['claimName']}")
            path = self.kubelet.directory / found["metadata"]["uid"]
        path.mkdir(exist_ok=True)
        os.chown(path, 0, self.user["fsGroup"])
        path.chmod(0o2775)
        for kind in {"secret", "configMap", "projected"} & set(source):
            (path / "..data").mkdir()
            for name, data in self.files(source).items():
                (path / "..data" / name).write_bytes(data)
                (path / "..data" / name).chmod(source[kind]["defaultMode"] | 0o440)
                (path / name).symlink_to(f"..data/{name}")
        return path

    def variable(self, container: Any, entry: Any) -> str:
        if "value" in entry:
            return str(entry["value"])
        if resource := entry["valueFrom"].get("resourceFieldRef"):
            kind, name = resource["resource"].split(".")
            number, unit = re.findall(r"(\d+)(.*)", container["resources"][kind][name])[0]
            return str(math.ceil(int(number) * UNITS[unit]))
        field = entry["valueFrom"]["fieldRef"]["fieldPath"].removeprefix("metadata.")
        if field.startswith("labels"):
            return str(self.metadata["labels"].get(field.split("'")[1], ""))
        return str(self.metadata[field])

    def start(self, container: Any) -> subprocess.Popen[bytes]:
        root = self.kubelet.images[container["image"]]
        env = {entry["name"]: self.variable(container, entry) for entry in container.get("env", [])}
        command = [re.sub(r"\$\$|\$\((\w+)\)", lambda m: env.get(m[1], m[0]) if m[1] else "$", word)
                   for word in container["command"] + container.get("args", [])]
        script = [f"mount --bind -o ro {root} {root}", f"mount -t proc proc {root}/proc",
                  f"mount --bind /dev {root}/dev",
                  f"mount --bind {self.kubelet.resolv_conf} {root}/etc/resolv.conf"]
        (root / "etc/resolv.conf").touch()
        for mount in container["volumeMounts"]:
            target = root / mount["mountPath"][1:]
            target.mkdir(exist_ok=True)
            script.append(f"mount --bind -o {'ro' if mount.get('readOnly') else 'rw'} "
                          f"{self.volumes[mount['name']]} {target}")
        uid, gid = self.user["runAsUser"], self.user["runAsGroup"]
        clean = shlex.join(["env", "-i", "PATH=/usr/bin:/usr/sbin", *map("=".join, env.items())])
        script.append(f"exec {clean} chroot --userspec={uid}:{gid} "
                      f"--groups={self.user['fsGroup']} {root} {shlex.join(command)}")
        with open(self.log, "ab") as log:
            process = subprocess.Popen(
                ["nsenter", "-t", str(self.network.pid), "-n", "unshare", "--mount", "--pid",
                 "--fork", "sh", "-ec", "\n".join(script)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        (self.kubelet.directory / f"{self.name}.exec").write_text(
            f"exec {clean} nsenter -t $(cat /proc/{process.pid}/task/{process.pid}/children) "
            f'-n -m -p -r -w -S {uid} -G {gid} "$@"\n')
        return process

    def probe(self, container: Any, kind: str) -> bool:
        page = container[kind]["httpGet"]
        port, = (p["containerPort"] for p in container["ports"] if p["name"] == page["port"])
        connection = http.client.HTTPConnection(self.address, port, timeout=10)
        try:
            connection.request("GET", page["path"])
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def report(self, phase: str, ready: bool = False) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self.kubelet.call("PATCH", f"pods/{self.name}/status", {"status": {
            "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
            "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]}})

    def run_container(self, container: Any) -> int:
        """Until it exits or the pod is deleted; its exit code."""
        process, is_ready = self.start(container), "readinessProbe" not in container
        due = time.monotonic() + container.get("readinessProbe", {}).get("initialDelaySeconds", 0)
        try:
            while process.poll() is None and not self.deleted.wait(POLL_S):
                if (not is_ready and time.monotonic() > due
                        and self.probe(container, "readinessProbe")):
                    assert self.probe(container, "livenessProbe"), self.name
                    is_ready = True
                    self.kubelet.events.append(f"{self.name} ready")
                    self.report("Running", True)
            if process.poll() is None and not self.kubelet.stopped.is_set():
                self.kubelet.events.append(f"{self.name} stopping")
                end(process, signal.SIGTERM)
                process.wait(self.spec["terminationGracePeriodSeconds"])
        finally:
            until(lambda: end(process, signal.SIGKILL), 120, "the end of a container")
        return process.wait()

    def run(self) -> None:
        try:
            self.connect()
            self.volumes = {source["name"]: self.volume(source) for source in self.spec["volumes"]}
            for container in self.spec.get("initContainers", []):
                assert self.run_container(container) == 0 or self.deleted.is_set(), container
            container, = self.spec["containers"]
            self.report("Running")
            code = self.run_container(container)
            while self.spec["restartPolicy"] == "Always" and not self.deleted.is_set():
                self.kubelet.events.append(f"{self.name} exited with {code}")
                self.report("Running")
                if not self.deleted.wait(2):
                    code = self.run_container(container)
            self.report("Failed" if code else "Succeeded")
        finally:
            self.network.kill()
            self.network.wait()
        self.deleted.wait()
        self.kubelet.call("DELETE", f"pods/{self.name}?gracePeriodSeconds=0")


class Kubelet:
    """`events` lists what happened to the pods, and `errors` what went wrong in here."""

    def __init__(self, plane: ControlPlane, namespace: str, directory: pathlib.Path,
                 images: dict[str, pathlib.Path]) -> None:
        self.plane, self.namespace = plane, namespace
        self.directory, self.images = directory, images
        directory.mkdir()
        self.resolv_conf = directory / "resolv.conf"
        self.resolv_conf.write_text(
            f"search {namespace}.svc.cluster.local svc.cluster.local cluster.local\n"
            f"nameserver {GATEWAY}\noptions ndots:5\n")
        self.pods: dict[str, Pod] = {}
        self.events: list[str] = []
        self.errors: list[str] = []
        self.stopped = threading.Event()
        self.threads: list[threading.Thread] = []
        self.spawn(self.run)
        atexit.register(self.stop)  # after an interrupt

    def call(self, method: str, path: str, body: Any = None) -> Any:
        return self.plane.call(method, f"/api/v1/namespaces/{self.namespace}/{path}", body)

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def spawn(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except (AssertionError, OSError, LookupError, TypeError, subprocess.SubprocessError):
                self.errors.append(traceback.format_exc())
                traceback.print_exc()

        self.threads.append(threading.Thread(target=guarded, daemon=True))
        self.threads[-1].start()

    def schedule(self, pod: Any) -> None:
        """On the node with the pod's ordinal, once its claims exist."""
        for source in pod["spec"]["volumes"]:
            if name := source.get("persistentVolumeClaim", {}).get("claimName"):
                claim = self.get(f"persistentvolumeclaims/{name}")
                if claim is None or "deletionTimestamp" in claim["metadata"]:
                    return
        name, labels = pod["metadata"]["name"], pod["metadata"]["labels"]
        node = int(labels.get("apps.kubernetes.io/pod-index", 0)) % NODES
        self.call("PATCH", f"pods/{name}",  # as the API server does from 1.35 on
                  {"metadata": {"labels": {"topology.kubernetes.io/zone": f"zone-{node % 3}"}}})
        self.call("POST", f"pods/{name}/binding",
                  {"metadata": {"name": name}, "target": {"name": f"node-{node}"}})

    def publish(self, pods: list[Pod]) -> None:
        """For the test, NAME.example.org stands for a load balancer of the Service NAME-ext."""
        lines = "127.0.0.1 localhost\n"
        for service in self.get("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            for pod in pods:
                if (spec["type"] != "LoadBalancer"
                        or not spec["selector"].items() <= pod.metadata["labels"].items()):
                    continue
                ports = {p["name"]: p["containerPort"] for p in pod.spec["containers"][0]["ports"]}
                if all(ports[p["targetPort"]] == p["port"] for p in spec["ports"]):
                    lines += f"{pod.address} {name.removesuffix('-ext')}.example.org\n"
        with open("/etc/hosts", "r+", encoding="ascii") as hosts:  # the file of `isolate`
            hosts.write(lines.ljust(4096))

    def run(self) -> None:
        while not self.stopped.wait(POLL_S):
            present = []
            for manifest in self.get("pods")["items"]:
                uid = manifest["metadata"]["uid"]
                if "nodeName" not in manifest["spec"]:
                    self.schedule(manifest)
                    continue
                if uid not in self.pods:
                    self.pods[uid] = Pod(self, manifest)
                    self.spawn(self.pods[uid].run)
                if "deletionTimestamp" in manifest["metadata"]:
                    self.pods[uid].deleted.set()
                present.append(self.pods[uid])
            self.publish(present)

    def stop(self) -> None:
        self.stopped.set()
        self.threads[0].join()
        for pod in self.pods.values():
            pod.deleted.set()
        for thread in self.threads:
            thread.join()
