"""Runs `seedlog fixture`, and speaks the protocol of docs/fixture-protocol.md."""

import contextlib
import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

PROTOCOL = 1
MAX_OUTPUT_CHARACTERS = 8192
CANCEL = b'{"id":"cancel","command":"cancel"}\n'
CANCEL_INTERVAL_SECONDS = 0.1


class SeedlogError(Exception):
    """The cluster refused a call, or its process has ended or hangs."""


def binary_path() -> str:
    """Returns the path of the seedlog binary: $SEEDLOG_BINARY, or else the one in this package."""
    name = "seedlog.exe" if sys.platform == "win32" else "seedlog"
    return os.environ.get("SEEDLOG_BINARY") or str(Path(__file__).parent / "bin" / name)


class FixtureProcess:
    def __init__(self, flags: list[str], timeout: float) -> None:
        if not 0 < timeout <= threading.TIMEOUT_MAX:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout}")
        command = [binary_path(), "fixture", f"--protocol={PROTOCOL}", f"--owner-pid={os.getpid()}", *flags]
        try:
            self._child = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
            )
        except OSError as error:
            raise SeedlogError(f"cannot run {command[0]}: {error.strerror}") from None
        assert self._child.stdin and self._child.stdout
        self._requests, self._replies = self._child.stdin, self._child.stdout
        self._timeout = timeout
        self._lock = threading.Lock()
        self._id = 0
        self._ended = ""  # why the process takes no more commands
        self.interrupted = False  # whether Ctrl-C ended the last call, which the process may still be carrying out
        self.pid = self._child.pid
        try:
            self.greeting = self._exchange("the start", b"", timeout)
        except BaseException:
            self.close()
            raise

    def call(self, command: str, fields: dict[str, Any], cancel_others: bool = False) -> dict[str, Any]:
        __tracebackhide__ = True
        with self._turn(cancel_others):
            if self._ended:
                raise SeedlogError(self._ended)
            self._id += 1
            request = json.dumps({**fields, "id": self._id, "command": command}).encode() + b"\n"
            return self._exchange(command, request, self._timeout + (fields.get("timeout_ms") or 0) / 1000)

    @contextlib.contextmanager
    def _turn(self, cancel_others: bool) -> Iterator[None]:
        """Waits for the calls of other threads. With `cancel_others`, it ends their waits."""
        while not self._lock.acquire(timeout=CANCEL_INTERVAL_SECONDS if cancel_others else -1):
            self._send(CANCEL)
        try:
            yield
        finally:
            self._lock.release()

    def _send(self, request: bytes) -> None:
        with contextlib.suppress(OSError, ValueError):  # the process has ended, and its output says why
            self._requests.write(request)
            self._requests.flush()

    def close(self) -> None:
        """Kills the process, which has no files. Closing its input would not end it while a fork holds the pipe."""
        self._kill("the cluster was stopped")
        self._child.wait()
        with self._lock, contextlib.suppress(OSError):
            self._replies.close()
            self._requests.close()

    def _kill(self, reason: str) -> None:
        self._ended = self._ended or reason
        self._child.kill()

    def _exchange(self, name: str, request: bytes, timeout: float) -> dict[str, Any]:
        __tracebackhide__ = True
        hung = f"the seedlog process did not finish {name} within {timeout:g} s, and was killed"
        watchdog = threading.Timer(timeout, self._kill, [hung])
        watchdog.daemon = True
        watchdog.start()
        try:
            self._send(request)
            reply = self._read_reply()
            self.interrupted = False
        except BaseException as error:  # such as Ctrl-C, or the signal of pytest-timeout
            self.interrupted = isinstance(error, KeyboardInterrupt)
            self._send(CANCEL)
            raise
        finally:
            watchdog.cancel()
        if not reply["ok"]:
            raise SeedlogError(reply["error"]["message"])
        return dict(reply["result"])

    def _read_reply(self) -> dict[str, Any]:
        """Skips the replies to interrupted calls. A line that is no reply comes from standard error."""
        __tracebackhide__ = True
        output = ""
        for line in self._replies:
            if not (line.startswith(b"{") and line.endswith(b"}\n")):
                output = (output + line.decode(errors="replace"))[:MAX_OUTPUT_CHARACTERS]
                continue
            reply: dict[str, Any] = json.loads(line)
            if reply.get("id", self._id) == self._id:
                return reply
        self._kill(f"the seedlog process ended unexpectedly with the code {self._child.wait()}\n{output}".strip())
        raise SeedlogError(self._ended)
