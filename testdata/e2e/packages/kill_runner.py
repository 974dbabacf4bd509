"""usage: kill_runner.py COMMAND...

Runs a test that starts a cluster, creates the file PID.pid and hangs. Then kills only the runner, and waits for the cluster to end.
"""

import contextlib
import shutil
import sys
import time
from collections.abc import Callable
from pathlib import Path

import psutil


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.05)


def has_ended(process: psutil.Process) -> bool:
    try:
        return not process.is_running() or process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def main(command: list[str]) -> None:
    for stale in Path().glob("*.pid"):
        stale.unlink()
    runner = psutil.Popen([shutil.which(command[0]), *command[1:]])
    family = [runner]
    try:
        wait_until("the test has a cluster", lambda: any(Path().glob("*.pid")) or has_ended(runner))
        if has_ended(runner):
            sys.exit("the runner ended by itself")
        clusters = [psutil.Process(int(file.stem)) for file in Path().glob("*.pid")]
        family += runner.children(recursive=True)
        # On Windows, a batch file starts Maven.
        for process in runner.children() if runner.name() == "cmd.exe" else [runner]:
            process.kill()
        runner.wait()  # as a shell does
        killed = time.monotonic()
        wait_until("the cluster has ended", lambda: all(map(has_ended, clusters)))
        print(f"\nthe cluster ended {time.monotonic() - killed:.1f} s after kill -9 of {' '.join(command)}")
    finally:
        for process in family:  # some runners leave their own workers behind
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()


if __name__ == "__main__":
    main(sys.argv[1:])
