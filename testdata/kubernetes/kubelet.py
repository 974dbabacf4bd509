"""A stand-in for the scheduler, the kubelet, the volume provisioner and cluster DNS.

It takes arguments, variables, mounts, users and probes from the pods' specifications. It does not enforce
resource limits, seccomp profiles, spread constraints or network policies.
"""

import base64
import http.client
import os
import re
import subprocess
import tempfile
import threading
import time
import traceback
from contextlib import closing
from pathlib import Path
from typing import Any

from control_plane import HOST, NAMESPACE, PORT, Client, Failed
from machine import ENTRYPOINT, Machine, Sandbox

NODES = 3
DNS_ANNOTATION = "external-dns.alpha.kubernetes.io/hostname"


def project(directory: Path, files: dict[str, bytes]) -> None:
    """Replaces all files of a volume at once, with the same symbolic links as the kubelet."""
    version = Path(tempfile.mkdtemp(prefix="..", dir=directory))
    version.chmod(0o755)
    for name, content in files.items():
        (version / name).parent.mkdir(exist_ok=True)
        (version / name).write_bytes(content)
    (directory / "..next").symlink_to(version.name)
    (directory / "..next").replace(directory / "..data")
    for entry in version.iterdir():
        if not (directory / entry.name).is_symlink():
            (directory / entry.name).symlink_to(f"..data/{entry.name}")


class Pod:
    """Runs a pod's init containers and then its only container."""

    def __init__(self, kubelet: "Kubelet", manifest: Any) -> None:
        self.kubelet, self.api, self.manifest, self.spec = kubelet, kubelet.api, manifest, manifest["spec"]
        self.name, self.uid = manifest["metadata"]["name"], manifest["metadata"]["uid"]
        self.token = self.api(f"serviceaccounts/{self.spec['serviceAccountName']}/token", "POST", {"spec": {}})["status"]["token"]
        self.sandbox = Sandbox(kubelet.machine)
        self.log = kubelet.machine.work / "logs" / f"pod-{self.name}-{self.sandbox.link}"
        self.remaining = self.spec.get("initContainers", []) + self.spec["containers"]
        self.process: subprocess.Popen[bytes] | None = None
        self.prefix: list[str] = []  # runs a command in the current container
        self.volumes: dict[str, Path] = {}
        self.projected: dict[str, dict[str, bytes]] = {}
        self.probe_due: dict[str, float] = {}
        self.probe_failures: dict[str, int] = {}
        self.phase, self.ready, self.reported = "Pending", False, ("", False)
        self.start_at = self.kill_at = 0.0

    def field(self, source: Any) -> str:
        section, name = source["fieldRef"]["fieldPath"].split(".")
        return str({**self.manifest, "status": {"hostIP": HOST}}[section][name])

    def files(self, source: Any) -> dict[str, bytes]:
        if "projected" in source:
            return {path: data for part in source["projected"]["sources"] for path, data in self.files(part).items()}
        if "serviceAccountToken" in source:
            return {source["serviceAccountToken"]["path"]: self.token.encode()}
        if "downwardAPI" in source:
            return {item["path"]: self.field(item).encode() for item in source["downwardAPI"]["items"]}
        kind = "secret" if "secret" in source else "configMap"
        reference = source[kind]
        stored = self.kubelet.objects[kind].get(reference.get("name") or reference["secretName"])
        if not stored:
            if reference.get("optional"):
                return {}
            raise Failed(f"{reference} does not exist")
        data = {key: base64.b64decode(text) if kind == "secret" else text.encode() for key, text in stored["data"].items()}
        return {item["path"]: data[item["key"]] for item in reference.get("items", [])} or data

    def update_volume(self, volume: Any) -> None:
        name, claim = volume["name"], volume.get("persistentVolumeClaim")
        if name not in self.volumes:
            path = self.sandbox.directory / name
            if claim:
                path = self.kubelet.machine.work / self.api(f"persistentvolumeclaims/{claim['claimName']}")["metadata"]["uid"]
                (path / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
            path.mkdir(exist_ok=True)
            os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
            path.chmod(0o2775)
            self.volumes[name] = path
        if not claim and "emptyDir" not in volume and (files := self.files(volume)) != self.projected.get(name):
            project(self.volumes[name], files)
            self.projected[name] = files

    def start(self, container: Any) -> None:
        env = {"PATH": "/usr/bin", "KUBERNETES_SERVICE_HOST": HOST, "KUBERNETES_SERVICE_PORT": str(PORT)}

        def expand(text: str) -> str:
            return re.sub(r"\$\((\w+)\)", lambda match: env.get(match[1], match[0]), text)

        for source in container.get("envFrom", []):
            env.update({key: value.decode() for key, value in self.files({"secret": source["secretRef"]}).items()})
        for variable in container.get("env", []):
            env[variable["name"]] = expand(variable["value"]) if "value" in variable else self.field(variable["valueFrom"])
        mounts = [(self.volumes[m["name"]], m["mountPath"], m.get("readOnly", False)) for m in container["volumeMounts"]]
        security = self.spec["securityContext"]
        enter = self.sandbox.container(container["name"], mounts, security["runAsUser"], security["runAsGroup"])
        self.prefix = ["env", "-i", *(f"{name}={value}" for name, value in env.items()), *enter]
        command = container.get("command", [ENTRYPOINT]) + container["args"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*self.prefix, *map(expand, command)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.probe_failures.clear()
        if len(self.remaining) == 1:
            self.phase = "Running"

    def probe(self, kind: str) -> bool | None:
        """Returns True after a success, False once the failure threshold is reached, and otherwise None."""
        container = self.remaining[0]
        if kind not in container or time.monotonic() < self.probe_due.get(kind, 0):
            return None
        probe = container[kind]
        self.probe_due[kind] = time.monotonic() + probe["periodSeconds"]
        port = next(p["containerPort"] for p in container["ports"] if p["name"] == probe["httpGet"]["port"])
        try:
            with closing(http.client.HTTPConnection(self.sandbox.address, port, timeout=probe["timeoutSeconds"])) as connection:
                connection.request("GET", probe["httpGet"]["path"])
                passed = connection.getresponse().status < 400
        except OSError:
            passed = False
        failures = self.probe_failures[kind] = 0 if passed else self.probe_failures.get(kind, 0) + 1
        return passed if passed or failures >= probe["failureThreshold"] else None

    def exited(self, code: int) -> None:
        self.process, self.ready = None, False
        if code == 0 and len(self.remaining) > 1:
            self.remaining.pop(0)
        elif self.spec["restartPolicy"] == "Never":
            self.phase = "Failed" if code else "Succeeded"
        else:
            self.kubelet.crashes.append(self.log.name)
            self.start_at = time.monotonic() + 10

    def step(self) -> None:
        if self.phase in ("Pending", "Running"):
            for volume in self.spec["volumes"]:
                self.update_volume(volume)
            if not self.process:
                if time.monotonic() >= self.start_at:
                    self.start(self.remaining[0])
            elif (code := self.process.poll()) is not None:
                self.exited(code)
            elif self.probe("livenessProbe") is False:
                self.process.kill()
            elif (ready := self.probe("readinessProbe")) is not None:
                self.ready = ready
        self.report()

    def report(self) -> None:
        if self.reported != (self.phase, self.ready):
            condition = {"type": "Ready", "status": str(self.ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            status = {"phase": self.phase, "conditions": [condition]}
            self.api(f"pods/{self.name}/status", "PATCH", {"metadata": {"uid": self.uid}, "status": status})
            self.reported = (self.phase, self.ready)

    def terminate(self, grace_seconds: int) -> None:
        self.ready = False
        if not self.process or self.process.poll() is not None:
            self.api(f"pods/{self.name}", "DELETE", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        elif not self.kill_at:
            self.kill_at = time.monotonic() + grace_seconds
            self.process.terminate()
        elif time.monotonic() > self.kill_at:
            self.process.kill()

    def destroy(self) -> None:
        """Removes the pod as a power loss would: its peers see no closed connections."""
        self.sandbox.connect(False)
        if self.process:
            self.process.kill()
            self.process.wait()


class Kubelet:
    """Runs all pods of the namespace from a background thread."""

    def __init__(self, api: Client, machine: Machine) -> None:
        self.api, self.machine = api, machine
        self.pods: dict[str, Pod] = {}
        self.objects: dict[str, dict[str, Any]] = {}
        self.crashes: list[str] = []  # the logs of the pods whose container had to be restarted
        self.ready_counts: list[int] = []  # the number of ready pods after each step
        for n in range(NODES):
            api("/api/v1/nodes", "POST", {"metadata": {"name": f"node-{n}", "labels": {"topology.kubernetes.io/zone": f"zone-{n}"}}})
        threading.Thread(target=self.loop, daemon=True).start()

    def loop(self) -> None:
        try:
            while True:
                self.step()
                time.sleep(0.5)
        finally:  # without the kubelet, the test could only time out
            traceback.print_exc()
            os._exit(1)

    def step(self) -> None:
        manifests = self.api.by_name("pods")
        self.objects = {"configMap": self.api.by_name("configmaps"), "secret": self.api.by_name("secrets?labelSelector=owner!=helm")}
        for name, pod in list(self.pods.items()):
            if name not in manifests or manifests[name]["metadata"]["uid"] != pod.uid:
                self.pods.pop(name).destroy()
        for name, manifest in manifests.items():
            try:
                self.step_pod(name, manifest)
            except Failed as error:  # an object is missing or has just changed, so the next step tries again
                with (self.machine.work / "logs/pod-errors").open("a") as log:
                    print(name, error, file=log)
        self.machine.publish([entry for service in self.api.by_name("services").values() for entry in self.dns_entries(service)])
        self.ready_counts.append(sum(pod.ready for pod in self.pods.values()))

    def step_pod(self, name: str, manifest: Any) -> None:
        if "nodeName" not in manifest["spec"]:
            self.schedule(name, manifest)
        elif name not in self.pods:
            self.pods[name] = Pod(self, manifest)
        elif "deletionTimestamp" in manifest["metadata"]:
            self.pods[name].terminate(manifest["metadata"]["deletionGracePeriodSeconds"])
        else:
            self.pods[name].step()

    def schedule(self, name: str, manifest: Any) -> None:
        claims = [v["persistentVolumeClaim"]["claimName"] for v in manifest["spec"]["volumes"] if "persistentVolumeClaim" in v]
        try:
            if any("deletionTimestamp" in self.api(f"persistentvolumeclaims/{claim}")["metadata"] for claim in claims):
                raise Failed("the claim is being deleted")
        except Failed as error:
            condition = {"type": "PodScheduled", "status": "False", "message": str(error)}
            self.api(f"pods/{name}/status", "PATCH", {"status": {"conditions": [condition]}})
            return
        index = int(manifest["metadata"]["labels"].get("apps.kubernetes.io/pod-index", 0))
        self.api(f"pods/{name}/binding", "POST", {"metadata": {"name": name}, "target": {"name": f"node-{index % NODES}"}})

    def dns_entries(self, service: Any) -> list[tuple[str, str]]:
        """Returns addresses with their names. There is no proxy, so a Service's names resolve to its pods."""
        metadata, spec, entries = service["metadata"], service["spec"], []
        domain = f"{metadata['name']}.{NAMESPACE}.svc.cluster.local"
        for pod in self.pods.values():
            if spec["selector"].items() <= pod.manifest["metadata"]["labels"].items() and (pod.ready or spec.get("publishNotReadyAddresses")):
                entries.append((pod.sandbox.address, metadata.get("annotations", {}).get(DNS_ANNOTATION, domain)))
                if pod.spec.get("subdomain") == metadata["name"]:
                    entries.append((pod.sandbox.address, f"{pod.spec['hostname']}.{domain}"))
        return entries
