"""Runs etcd, kube-apiserver, kube-controller-manager and kube-scheduler in the test's network namespace."""

import http.client
import json
import os
import secrets
import ssl
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

HOST = os.environ.get("NODE_ADDRESS", "")  # set by .ci/sandbox
SERVICES, API_SERVICE = "10.96.0.0/16", "10.96.0.1"
PORT = 6443
NAMESPACE = "test"


class Failed(Exception):
    """A command or an API request has failed."""


def run(*args: object, stdin: str = "") -> str:
    done = subprocess.run([str(a) for a in args], input=stdin, capture_output=True, text=True, timeout=600, check=False)
    if done.returncode:
        raise Failed(f"{args}: {done.stdout}{done.stderr}")
    return done.stdout


def wait(what: str, condition: Callable[[], object], seconds: int = 300) -> None:
    deadline = time.monotonic() + seconds
    last: object = None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return
        except (Failed, OSError) as error:
            last = error
        time.sleep(1)
    raise TimeoutError(f"waiting for {what}: {last}")


class Authority:
    """A certificate authority."""

    REQUEST = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")

    def __init__(self, work: Path) -> None:
        self.work, self.certificate, self.key = work, work / "ca.crt", work / "ca.key"
        run(*self.REQUEST, "-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign", "-keyout", self.key, "-out", self.certificate)

    def issue(self, name: str, subjects: list[str]) -> tuple[Path, Path]:
        key, certificate = self.work / f"{name}.key", self.work / f"{name}.crt"
        run(*self.REQUEST, "-subj", f"/CN={name}", "-CA", self.certificate, "-CAkey", self.key, "-keyout", key, "-out", certificate,
            "-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=" + ",".join(subjects))
        return key, certificate


class Client:
    """A connection to the API server, for one thread. A relative path is in the test's namespace."""

    def __init__(self, ca: Path, token: str) -> None:
        self.token = token
        self.connection = http.client.HTTPSConnection(HOST, PORT, context=ssl.create_default_context(cafile=ca), timeout=60)

    def __call__(self, path: str, method: str = "GET", body: object = None) -> Any:
        url = path if path.startswith("/") else f"/api/v1/namespaces/{NAMESPACE}/{path}"
        kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        self.connection.request(method, url, json.dumps(body) if body else None, headers)
        response = self.connection.getresponse()
        result = json.load(response)
        if response.status >= 300:
            raise Failed(f"{method} {path}: {result['message']}")
        return result

    def by_name(self, path: str) -> dict[str, Any]:
        return {item["metadata"]["name"]: item for item in self(path)["items"]}


class ControlPlane:
    """A control plane with RBAC, and a namespace that enforces the restricted pod policy."""

    def __init__(self, work: Path) -> None:
        self.work, self.ca, self.token = work, Authority(work), secrets.token_hex()
        self.kubeconfig = work / "kubeconfig"
        key, certificate = self.ca.issue("apiserver", [f"IP:{HOST}", f"IP:{API_SERVICE}"])
        (work / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        self.write_kubeconfig()
        clients, peers = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
        self.start("etcd", data_dir=work / "etcd", unsafe_no_fsync="true", listen_client_urls=clients, advertise_client_urls=clients,
                   listen_peer_urls=peers, initial_advertise_peer_urls=peers, initial_cluster=f"default={peers}")
        self.start("kube-apiserver", etcd_servers=clients, bind_address=HOST, advertise_address=HOST, secure_port=PORT,
                   kubelet_preferred_address_types="InternalIP", tls_cert_file=certificate, tls_private_key_file=key, authorization_mode="RBAC",
                   token_auth_file=work / "tokens", service_account_key_file=certificate, service_account_signing_key_file=key,
                   service_account_issuer=f"https://{HOST}", service_cluster_ip_range=SERVICES)
        wait("the API server", lambda: run("kubectl", "get", "--raw", "/readyz"))
        self.start("kube-controller-manager", kubeconfig=self.kubeconfig, secure_port=0, leader_elect="false",
                   root_ca_file=self.ca.certificate, pvclaimbinder_sync_period="2s")
        self.start("kube-scheduler", kubeconfig=self.kubeconfig, secure_port=0, leader_elect="false")
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.client()("/api/v1/namespaces", "POST", {"metadata": {"name": NAMESPACE, "labels": labels}})

    def client(self) -> Client:
        return Client(self.ca.certificate, self.token)

    def write_kubeconfig(self) -> None:
        cluster = {"server": f"https://{HOST}:{PORT}", "certificate-authority": str(self.ca.certificate)}
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
        }))
        os.environ["KUBECONFIG"] = str(self.kubeconfig)

    def start(self, program: str, **flags: object) -> None:
        with (self.work / "logs" / program).open("w") as log:
            subprocess.Popen([program, *(f"--{name.replace('_', '-')}={value}" for name, value in flags.items())], stdout=log, stderr=log)
