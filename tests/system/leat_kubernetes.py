# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes control plane on loopback: etcd, the API server, controllers and CoreDNS."""
import atexit
import json
import pathlib
import secrets
import ssl
import subprocess
import urllib.error
import urllib.request
from typing import Any

from leat_certificates import Authority
from leat_conda import conda_prefix
from leat_system import free_port, until

CONTROLLERS = ("statefulset,job,disruption,serviceaccount,garbagecollector,pvc-protection,"
               "endpointslice")


def programs() -> pathlib.Path:
    """The folder with helm, kubectl and the servers."""
    return conda_prefix("kubernetes", "kube-apiserver", "kubernetes-helm=4", "etcd", "coredns",
                        "kubernetes-server=1.34", "kubernetes-client=1.34") / "bin"


class ControlPlane:
    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.processes: list[subprocess.Popen[bytes]] = []
        self.authority = Authority(directory, "kubernetes")
        self.tls = ssl.create_default_context(cafile=self.authority.chain)
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.token = secrets.token_hex(16)
        self.port = free_port()
        self.url = f"https://127.0.0.1:{self.port}"

    def launch(self, name: str, *args: str) -> None:
        with open(self.directory / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen(
                [programs() / name, *args], stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def start(self) -> None:
        atexit.register(self.stop)  # after an interrupt
        etcd = f"http://127.0.0.1:{free_port()}"
        self.launch("etcd", f"--data-dir={self.directory}/etcd", f"--listen-client-urls={etcd}",
                    f"--advertise-client-urls={etcd}",
                    f"--listen-peer-urls=http://127.0.0.1:{free_port()}")
        pair = self.authority.issue("apiserver")
        (self.directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        self.launch(
            "kube-apiserver", f"--etcd-servers={etcd}", f"--secure-port={self.port}",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
            f"--tls-cert-file={pair.chain}", f"--tls-private-key-file={pair.key}",
            f"--token-auth-file={self.directory}/tokens", "--authorization-mode=RBAC",
            f"--service-account-issuer={self.url}", f"--service-account-key-file={pair.key}",
            f"--service-account-signing-key-file={pair.key}")
        until(self.is_ready, 600, "a ready API server")
        self.launch("kube-controller-manager", f"--kubeconfig={self.kubeconfig('default')}",
                    f"--controllers={CONTROLLERS}", "--leader-elect=false", "--secure-port=0")

    def serve_dns(self, address: str) -> None:
        corefile = self.directory / "Corefile"
        corefile.write_text(f"""
            cluster.local:53 {{
                bind {address}
                kubernetes {{
                    kubeconfig {self.kubeconfig('dns')} test
                }}
            }}
            .:53 {{
                bind {address}
                template ANY ANY {{
                    rcode NXDOMAIN
                }}
            }}""")
        self.launch("coredns", "-conf", str(corefile))

    def is_ready(self) -> bool:
        for process in self.processes:
            assert process.poll() is None, [
                log.read_text()[-3000:] for log in self.directory.glob("*.log")]
        try:
            return bool(self.call("GET", "/readyz") == "ok")
        except OSError:
            return False

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def kubeconfig(self, namespace: str) -> pathlib.Path:
        path = self.directory / f"{namespace}.kubeconfig"
        path.touch(0o600)
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": self.url, "certificate-authority": str(self.authority.chain)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test", "namespace": namespace}}]}))
        return path

    def call(self, method: str, path: str, body: Any = None) -> Any:
        """The API's response; None if the object does not exist."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(
            self.url + path, None if body is None else json.dumps(body).encode(),
            {"Authorization": f"Bearer {self.token}", "Content-Type": kind}, method=method)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=self.tls))
        try:
            with opener.open(request, timeout=120) as response:
                is_json = response.headers.get_content_type() == "application/json"
                return json.load(response) if is_json else response.read().decode()
        except urllib.error.HTTPError as error:
            if error.code == 404:
                return None
            raise OSError(f"{method} {path}: {error.read().decode()}") from error
