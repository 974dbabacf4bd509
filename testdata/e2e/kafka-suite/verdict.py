"""Compares the results of test methods with the list of those that cannot pass."""

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

KINDS = ("internals", "plugin", "feature", "difference", "wording", "disabled")


@dataclass(frozen=True)
class Result:
    """The outcome of all variants of a method. It has passed if there are no problems."""

    method: str
    problems: list[str]
    seconds: float = 0
    nodes: int = 0


@dataclass
class Reason:
    """A section of the list. Its patterns say which problems it explains."""

    kind: str
    text: str
    patterns: list[re.Pattern[str]] = field(default_factory=list)
    methods: list[str] = field(default_factory=list)

    def explains(self, problem: str) -> bool:
        return any(pattern.search(problem) for pattern in self.patterns)


@dataclass
class Verdict:
    """The number of methods of each kind, and what makes the run red."""

    counts: Counter[str] = field(default_factory=Counter)
    errors: list[str] = field(default_factory=list)


def select(name: str, methods: Iterable[str]) -> list[str]:
    """Returns the methods that CLASS or CLASS#METHOD names. The class's package may be left out."""
    if "#" in name:
        found = [method for method in methods if f".{method}".endswith(f".{name}")]
    else:
        found = [method for method in methods if f".{name}#" in f".{method}"]
    if not found:
        raise ValueError(f"no test with a cluster is called {name}")
    return found


def parse_reasons(text: str, methods: Sequence[str]) -> list[Reason]:
    """Reads the format of cannot-pass.txt. Every name in it must be among the methods."""
    reasons: list[Reason] = []
    for line in map(str.strip, text.splitlines()):
        if not line or line.startswith("#"):
            continue
        if heading := re.fullmatch(r"\[(\w+)\] (.+)", line):
            if heading[1] not in KINDS:
                raise ValueError(f"unknown kind of reason: {line}")
            reasons.append(Reason(kind=heading[1], text=heading[2]))
        elif not reasons:
            raise ValueError(f"no reason precedes {line}")
        elif line.startswith("~ "):
            reasons[-1].patterns.append(re.compile(line.removeprefix("~ ")))
        else:
            reasons[-1].methods += select(line, methods)
    return reasons


def find_error(result: Result | None, reasons: Sequence[Reason]) -> str | None:
    """Says what is wrong with the result of a method that is listed under the given reasons."""
    if result is None:
        return "has no result"
    if reasons and not result.problems:
        return "passes, but is listed"
    for problem in result.problems:
        if not any(reason.explains(problem) for reason in reasons):
            return f"fails for a reason that is not listed: {problem}"
    return None


def judge(methods: Iterable[str], results: Mapping[str, Result], reasons: Sequence[Reason]) -> Verdict:
    """Judges the methods that should have run. One with several reasons is counted under the first."""
    verdict = Verdict()
    for method in methods:
        listed = [reason for reason in reasons if method in reason.methods]
        if error := find_error(results.get(method), listed):
            verdict.errors.append(f"{method} {error}")
            verdict.counts["red"] += 1
        else:
            verdict.counts[listed[0].kind if listed else "pass"] += 1
    return verdict
