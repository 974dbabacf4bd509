"""Puts the seedlog binary into the wheel. deploy/build-packages describes the SEEDLOG_ variables."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

REPOSITORY = Path(__file__).resolve().parents[2]

# The Linux binary is static, so it runs with glibc and with musl.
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
        raise RuntimeError("the wheel can be built only in a clone of Seedlog's repository")
    return str(re.findall(r'var version = "(.*)"', source.read_text(encoding="utf-8"))[0])


def interpreter_platform() -> str:
    """Returns Python's platform in Go's terms. Under emulation, it differs from the platform of Go itself."""
    if sys.platform == "win32":
        return "windows/" + sysconfig.get_platform().removeprefix("win-")
    machine = os.uname().machine
    return sys.platform + "/" + {"x86_64": "amd64", "aarch64": "arm64"}.get(machine, machine)


def compile_binary(platform: str, output: Path) -> None:
    if not shutil.which("go"):
        raise RuntimeError("building Seedlog needs Go on the PATH; install Go, or install a release's wheel")
    system, architecture = platform.split("/")
    flags = ["-trimpath", "-tags=nocloud", f"-ldflags=-s -w -X main.version={seedlog_version()}"]
    environment = os.environ | {"CGO_ENABLED": "0", "GOOS": system, "GOARCH": architecture}
    subprocess.run(["go", "build", *flags, "-o", output, "./cmd/seedlog"], cwd=REPOSITORY, env=environment, check=True)


class VersionHook(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        # PEP 440 accepts 1.2.3-dev and 1.2.3-rc1, but not GoReleaser's 1.2.3-SNAPSHOT-COMMIT.
        metadata["version"] = seedlog_version().replace("-SNAPSHOT-", ".dev0+")


class BinaryHook(BuildHookInterface):  # type: ignore[type-arg]  # the parameters depend on Hatchling's version
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        platform = os.environ.get("SEEDLOG_PLATFORM") or interpreter_platform()
        if platform not in WHEEL_PLATFORMS:
            raise RuntimeError(f"Seedlog has no wheel for {platform}, only for {', '.join(WHEEL_PLATFORMS)}")
        self.scratch = tempfile.TemporaryDirectory()
        folder = Path(self.root, "src/seedlog/bin") if version == "editable" else Path(self.scratch.name)
        folder.mkdir(exist_ok=True)
        binary = folder / ("seedlog.exe" if platform.startswith("windows/") else "seedlog")
        if prebuilt := os.environ.get("SEEDLOG_BINARY"):
            shutil.copyfile(prebuilt, binary)
        else:
            compile_binary(platform, binary)
        binary.chmod(0o755)
        if version != "editable":
            build_data["force_include"][str(binary)] = f"seedlog/bin/{binary.name}"
            for name in ("LICENSE", "THIRD_PARTY_NOTICES"):
                build_data["force_include"][str(REPOSITORY / name)] = f"seedlog/{name}"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{WHEEL_PLATFORMS[platform]}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.scratch.cleanup()
