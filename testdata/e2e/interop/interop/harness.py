"""What a case is, and how it records results."""

import time
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from world import Failure, Refused


@dataclass(frozen=True)
class Check:
    name: str
    seconds: float
    verdict: str  # starts with ok, FAILED or REFUSED


@dataclass
class Run:
    """The options and results of one case."""

    directory: Path  # empty, and removed after the case
    parts: list[str]  # from --only CASE/PART; empty means all
    quick: bool
    verbose: bool
    records: int
    random_flags: list[str]  # select the seeds of the differential suite "random"
    checks: list[Check] = field(default_factory=list)

    def check(self, name: str, work: Callable[[], object]) -> bool:
        """Runs work and records the result. A failure does not end the case."""
        result = attempt(name, work)
        self.add(result)
        return result.verdict == "ok"

    def add(self, result: Check) -> None:
        self.checks.append(result)
        print(f"-- {result.name}: {result.verdict} ({result.seconds:.1f} s)", flush=True)

    def select(self, parts: Sequence[str]) -> list[str]:
        """Returns those of the case's parts that should run."""
        if unknown := set(self.parts) - set(parts):
            raise Failure(f"unknown parts {sorted(unknown)}; choose from {list(parts)}")
        return [part for part in parts if not self.parts or part in self.parts]


@dataclass(frozen=True)
class Case:
    name: str
    run: Callable[[Run], None]  # its docstring describes the case in RESULTS.md
    needs: Sequence[str] = ()  # arguments of ../install
    quick: bool = False


def attempt(name: str, work: Callable[[], object]) -> Check:
    began, verdict = time.monotonic(), "ok"
    try:
        work()
    except Refused as e:
        verdict = f"REFUSED: {e}"
    except Failure as e:
        verdict = f"FAILED: {e}"
    except Exception:  # noqa: BLE001 - a bug in one check must not stop the others
        verdict = f"FAILED: {traceback.format_exc(limit=-3)}"
    return Check(name, time.monotonic() - began, verdict)
