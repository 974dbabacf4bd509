"""Gives pods their own addresses, and runs containers as unprivileged processes in read-only roots."""

import itertools
import re
import shutil
import subprocess
from pathlib import Path

from control_plane import HOST, run

ENTRYPOINT = "/usr/bin/seedlog"


def configure_network(enter: list[str], device: str, address: str) -> None:
    """Routes 127.1.0.0/16 through a device. Linux would otherwise keep all of 127.0.0.0/8 on the loopback device."""
    run(*enter, "tee", "/proc/sys/net/ipv4/conf/all/route_localnet", stdin="1")
    run(*enter, "ip", "-batch", "-", stdin=f"""link set lo up
        address del 127.0.0.1/8 dev lo
        address add 127.0.0.1/32 dev lo
        address add {address}/16 dev {device} scope global
        link set {device} up
        """)


class Machine:
    """The image, the bridge and the hosts file that all pods share."""

    def __init__(self, work: Path, binary: Path) -> None:
        self.work, self.image, self.hosts = work, work / "image", work / "hosts"
        self.numbers = itertools.count(2)
        libraries = re.findall(r"(/\S+) \(", subprocess.run(["ldd", binary], capture_output=True, text=True, check=False).stdout)
        for source, target in [(str(binary), ENTRYPOINT), *((library, library) for library in libraries)]:
            (self.image / target[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, self.image / target[1:])
        self.hosts.touch()
        run("mount", "--bind", self.hosts, "/etc/hosts")
        run("ip", "link", "add", "name", "pods", "address", "02:00:00:00:00:01", "type", "bridge")
        configure_network([], "pods", HOST)

    def publish(self, names: list[tuple[str, str]]) -> None:
        """Replaces the addresses and names in the hosts file. The padding avoids a truncation, which a reader could see."""
        text = "".join(f"{address} {name}\n" for address, name in names).ljust(16384, "\n")
        if text != self.hosts.read_text():
            with self.hosts.open("r+") as file:
                file.write(text)


class Sandbox:
    """A pod's directory and network namespace. As in Kubernetes, a recreated pod gets a new address."""

    def __init__(self, machine: Machine) -> None:
        number = next(machine.numbers)
        self.machine, self.address, self.link = machine, f"127.1.0.{number}", f"pod{number}"
        self.directory = machine.work / self.link
        self.directory.mkdir()
        namespace = self.directory / "net"
        namespace.touch()
        self.enter = [str(shutil.which("nsenter")), f"--net={namespace}"]
        run("unshare", f"--net={namespace}", "true")
        run("ip", "link", "add", "name", self.link, "master", "pods", "type", "veth", "peer", "name", "eth0", "netns", namespace)
        configure_network(self.enter, "eth0", self.address)
        self.connect(True)

    def connect(self, connected: bool) -> None:
        run("ip", "link", "set", self.link, "up" if connected else "down")

    def partition(self, cut: bool) -> None:
        """Cuts the pod off from the other pods, or reconnects it. The kubelet's probes still arrive."""
        verb = "add" if cut else "del"
        run(*self.enter, "ip", "route", verb, HOST, "dev", "eth0")
        run(*self.enter, "ip", "route", verb, "blackhole", "127.1.0.0/24")

    def container(self, name: str, mounts: list[tuple[Path, str, bool]], user: int, group: int) -> list[str]:
        """Returns the prefix of a command that runs in a container. A mount is a source, a target and a read-only flag."""
        root = self.directory / f"root-{name}"
        if not root.exists():
            run("cp", "-al", self.machine.image, root)
            mounts = [*mounts, (Path("/proc"), "/proc", True)]
            for _, target, _ in mounts:
                (root / target[1:]).mkdir(parents=True)
            (root / "etc/hosts").touch()
            for source, target, read_only in [(root, "/", True), (self.machine.hosts, "/etc/hosts", True), *mounts]:
                run("mount", "-o", "bind,ro" if read_only else "bind", source, root / target[1:])
        return [*self.enter, f"--root={root}", f"--wd={root}", f"--setuid={user}", f"--setgid={group}"]
