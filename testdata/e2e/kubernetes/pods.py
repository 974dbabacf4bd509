"""Watches the pods, and injects the faults that the API cannot."""

import os
import signal
import threading
import time
import traceback
from contextlib import suppress
from pathlib import Path
from typing import Any

from control_plane import NAMESPACE, ControlPlane, run
from worker import GATEWAY, PODS


class Pod:
    """A pod as it was last seen."""

    def __init__(self, work: Path, manifest: Any) -> None:
        metadata, status = manifest["metadata"], manifest["status"]
        self.work, self.name, self.uid = work, metadata["name"], metadata["uid"]
        self.ready = "deletionTimestamp" not in metadata and any(c["type"] == "Ready" and c["status"] == "True" for c in status.get("conditions", []))
        self.restarts: int = sum(c["restartCount"] for c in status.get("initContainerStatuses", []) + status.get("containerStatuses", []))

    def keep_logs(self) -> None:
        """Links the containers' logs into the test's directory, because the kubelet deletes them with the pod."""
        for log in (self.work / f"var/log/pods/{NAMESPACE}_{self.name}_{self.uid}").glob("*/*.log"):
            with suppress(FileExistsError, FileNotFoundError):
                os.link(log, self.work / f"logs/pod-{self.name}-{self.uid}-{log.parent.name}-{log.name}")

    def log(self) -> str:
        return "".join(file.read_text() for file in self.work.glob(f"logs/pod-{self.name}-{self.uid}-*"))

    def processes(self) -> list[int]:
        found = []
        for file in Path("/proc").glob("[0-9]*/cgroup"):
            with suppress(OSError):
                if self.uid in file.read_text():
                    found.append(int(file.parent.name))
        return found

    def ip(self, *commands: str) -> None:
        run("nsenter", "--net", "--target", min(self.processes()), "ip", "-batch", "-", stdin="\n".join(commands) + "\n")

    def partition(self, cut: bool) -> None:
        """Cuts the pod off from the other pods, or reconnects it. The kubelet's probes still arrive."""
        verb = "add" if cut else "del"
        self.ip(f"route {verb} {GATEWAY} dev eth0", f"route {verb} blackhole {PODS.replace('/16', '/17')}")

    def disconnect(self) -> None:
        self.ip("link set eth0 down")

    def kill(self) -> None:
        for pid in self.processes():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


class Pods:
    """Follows the namespace's pods from a background thread."""

    def __init__(self, plane: ControlPlane) -> None:
        self.work, self.api = plane.work, plane.client()
        self.by_name: dict[str, Pod] = {}
        self.crashes: list[str] = []  # the pods whose container had to be restarted
        self.ready_counts: list[int] = []  # the number of ready pods at each look
        threading.Thread(target=self.loop, daemon=True).start()

    def loop(self) -> None:
        try:
            while True:
                self.look()
                time.sleep(0.5)
        finally:  # without this thread, the test could only time out
            traceback.print_exc()
            os._exit(1)

    def look(self) -> None:
        before, self.by_name = self.by_name, {name: Pod(self.work, manifest) for name, manifest in self.api.by_name("pods").items()}
        restarts = {pod.uid: pod.restarts for pod in before.values()}
        for pod in self.by_name.values():
            pod.keep_logs()
            if pod.restarts > restarts.get(pod.uid, 0):
                self.crashes.append(f"{pod.name}-{pod.uid}")
        self.ready_counts.append(sum(pod.ready for pod in self.by_name.values()))
