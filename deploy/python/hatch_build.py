"""Puts the seedlog binary into the wheel. deploy/build-packages describes the SEEDLOG_ variables."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NoReturn

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

REPOSITORY = Path(__file__).resolve().parents[2]
PROGRESS_INTERVAL_SECONDS = 15

# Without cgo, the Linux binary is static, so it runs with glibc and with musl.
WHEEL_PLATFORMS = {
    "linux/amd64": "manylinux_2_17_x86_64.musllinux_1_1_x86_64",
    "linux/arm64": "manylinux_2_17_aarch64.musllinux_1_1_aarch64",
    "darwin/amd64": "macosx_12_0_x86_64",
    "darwin/arm64": "macosx_12_0_arm64",
    "windows/amd64": "win_amd64",
    "windows/arm64": "win_arm64",
}


def seedlog_version() -> str:
    if version := os.environ.get("SEEDLOG_VERSION"):
        return version
    source = REPOSITORY / "cmd/seedlog/version.go"
    if not source.exists():
        fail("the wheel can be built only in a clone of Seedlog's repository")
    return str(re.findall(r'var version = "(.*)"', source.read_text(encoding="utf-8"))[0])


def interpreter_platform() -> str:
    """Returns Python's platform in Go's terms. Under emulation, it differs from the platform of Go itself."""
    if sys.platform == "win32":
        return "windows/" + sysconfig.get_platform().removeprefix("win-")
    machine = os.uname().machine
    return sys.platform + "/" + {"x86_64": "amd64", "aarch64": "arm64"}.get(machine, machine)


def fail(message: str) -> NoReturn:
    """Ends the build without a traceback, so that the installer shows only the message."""
    raise SystemExit(f"seedlog: {message}")


def say(message: str) -> None:
    """Reports progress on the terminal if there is one, because pip shows a build's output only with -v or after a failure."""
    try:
        with open("CONOUT$" if sys.platform == "win32" else "/dev/tty", "w") as terminal:
            print(f"\n  seedlog: {message} ", end="", file=terminal)  # pip continues the line, as it does its own
    except OSError:
        print(f"seedlog: {message}", file=sys.stderr, flush=True)


def require_go() -> None:
    """Checks Go's version in the repository, where an older Go may download the version that go.mod asks for."""
    needed = re.findall(r"^go (\d+)\.(\d+)", (REPOSITORY / "go.mod").read_text(encoding="utf-8"), re.MULTILINE)[0]
    if shutil.which("go"):
        result = subprocess.run(["go", "version"], cwd=REPOSITORY, capture_output=True, text=True, check=False)
        found = re.search(r"go(\d+)\.(\d+)", result.stdout)
        if found and list(map(int, found.groups())) >= list(map(int, needed)):
            return
        problem = f"`go version` says: {last_line(result.stdout or result.stderr)}"
    else:
        problem = "there is no `go` on the PATH"
    fail(
        f"building from source needs Go {'.'.join(needed)} or later, but {problem}\n"
        "Install it from https://go.dev/dl/, or install a release's wheel, which needs no Go."
    )


def last_line(output: str) -> str:
    return output.strip().rpartition("\n")[2]


class GoBuild:
    """One way to compile the static binary. Go reuses a compiled package only if -trimpath is as it was."""

    def __init__(self, platform: str, *, trim_paths: bool) -> None:
        system, architecture = platform.split("/")
        self.flags = [f"-trimpath={str(trim_paths).lower()}", "-tags=nocloud"]
        self.environment = os.environ | {"GOOS": system, "GOARCH": architecture, "CGO_ENABLED": "0"}

        is_stale = self.list_packages()
        self.packages = len(is_stale)
        self.uncached = sum(is_stale.values())

    def list_packages(self) -> dict[str, bool]:
        """Downloads the modules, and returns for each package whether Go must compile it."""
        command = ["go", "list", *self.flags, "-deps", "-f={{.ImportPath}} {{.Stale}}", "./cmd/seedlog"]
        result = subprocess.run(
            command, cwd=REPOSITORY, env=self.environment, capture_output=True, text=True, check=False
        )
        if result.returncode != 0:
            fail(
                f"Go cannot load the packages that Seedlog needs: {last_line(result.stderr)}\n"
                "The first build downloads modules, so check the network and GOPROXY, or install a release's wheel."
            )
        return {name: stale == "true" for name, stale in map(str.split, result.stdout.splitlines())}

    def run(self, output: Path) -> None:
        say(f"compiling {self.uncached} of {self.packages} Go packages; a first build takes a few minutes")
        linker_flags = f"-ldflags=-s -w -X main.version={seedlog_version()}"
        command = ["go", "build", "-v", *self.flags, linker_flags, "-o", str(output), "./cmd/seedlog"]
        with subprocess.Popen(command, cwd=REPOSITORY, env=self.environment, stderr=subprocess.PIPE, text=True) as go:
            assert go.stderr
            self.follow(go.stderr)
        if go.returncode != 0:
            fail(f"`go build` failed with the exit code {go.returncode}")

    def follow(self, lines: Iterable[str]) -> None:
        """Counts the packages that `go build -v` names, and passes on its other lines, which are errors."""
        started = 0
        reported_at = time.monotonic()
        for line in lines:
            if not re.fullmatch(r"[\w./-]+\n", line):
                sys.stderr.write(line)
                continue
            started += 1
            if time.monotonic() - reported_at >= PROGRESS_INTERVAL_SECONDS:
                say(f"compiling package {started} of {self.uncached}")
                reported_at = time.monotonic()


def choose_build(platform: str) -> GoBuild:
    """Returns the build for which Go's cache has the most, such as after a plain `go build` or `go run`.

    A release's -trimpath wins a tie. It keeps this machine's paths out of the binary, so a wheel that is built for a
    named platform always gets it. cgo stays off even if the earlier build had it, because a wheel may be passed on.
    Go then compiles again only the packages that depend on the network package.
    """
    say("looking in Go's cache, and downloading missing modules")
    builds = [GoBuild(platform, trim_paths=True)]
    if not os.environ.get("SEEDLOG_PLATFORM"):
        builds.append(GoBuild(platform, trim_paths=False))
    return min(builds, key=lambda build: build.uncached)


class VersionHook(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        # PEP 440 accepts 1.2.3-dev and 1.2.3-rc1, but not GoReleaser's 1.2.3-SNAPSHOT-COMMIT.
        metadata["version"] = seedlog_version().replace("-SNAPSHOT-", ".dev0+")


class BinaryHook(BuildHookInterface):  # type: ignore[type-arg]  # the parameters depend on Hatchling's version
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        platform = os.environ.get("SEEDLOG_PLATFORM") or interpreter_platform()
        if platform not in WHEEL_PLATFORMS:
            fail(f"there is no wheel for {platform}, only for {', '.join(WHEEL_PLATFORMS)}")
        self.scratch = tempfile.TemporaryDirectory()
        folder = Path(self.root, "src/seedlog/bin") if version == "editable" else Path(self.scratch.name)
        folder.mkdir(exist_ok=True)
        binary = folder / ("seedlog.exe" if platform.startswith("windows/") else "seedlog")
        if prebuilt := os.environ.get("SEEDLOG_BINARY"):
            shutil.copyfile(prebuilt, binary)
        else:
            require_go()
            choose_build(platform).run(binary)
        binary.chmod(0o755)
        if version != "editable":
            build_data["force_include"][str(binary)] = f"seedlog/bin/{binary.name}"
            for name in ("LICENSE", "THIRD_PARTY_NOTICES"):
                build_data["force_include"][str(REPOSITORY / name)] = f"seedlog/{name}"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{WHEEL_PLATFORMS[platform]}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.scratch.cleanup()
