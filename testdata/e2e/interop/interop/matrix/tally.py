"""Counts what an application noticed in a rolling restart, and compares the counts on Seedlog with those on Kafka."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from matrix.application import VALUES, Attempt, Group, Producer
from matrix.judge import MOVED, Promises, Stored, wrong_records

# These counts fail the check even if Kafka has them too, unless the producer's settings allow them.
WRONG = ("lost", "duplicated", "reordered", "aborted but visible", "partly committed", "never sent", "unread")
# These are numbers of producers.
OUT_OF_ACTION = ("hung", "stopped")
# KafkaJS does not retry a commit, so it stops on any broker if its coordinator moves during a transaction. Chance decides in which roll that happens.
STOPPED_BY_MOVE = "stopped by a moved coordinator"


class Fault(NamedTuple):
    time: float  # on the monotonic clock, or 0 if it is unknown
    text: str


@dataclass
class Tally:
    """What the plain producers, the transactional producers or the group of one client noticed."""

    total: int = 0  # of the sends, the transactions or the records to read
    faults: dict[str, list[Fault]] = field(default_factory=lambda: defaultdict(list))
    longest_wait: float = 0

    def count(self, *kinds: str) -> int:
        return sum(len(self.faults.get(kind, ())) for kind in kinds)

    def __str__(self) -> str:
        counts = ", ".join(f"{len(faults)} {kind}" for kind, faults in sorted(self.faults.items()))
        return f"{counts or 'no fault'} in {self.total:,}, longest wait {self.longest_wait:.1f} s"


def tally_producers(producers: Iterable[Producer], stored: Sequence[Stored], since: float) -> Tally:
    """Counts the faults of producers that share a topic. Errors and waits that ended before `since` belong to the start, and do not count."""
    tally = Tally()
    for p in producers:
        own = [s for s in stored if p.first_value <= s.value < p.first_value + VALUES]
        for kind, example in wrong_records(p.attempts, own, Promises()):
            tally.faults[kind].append(Fault(0, f"{p.name}: {example}"))

        # The failures of a producer that never recovers would only measure the rest of the run, so it counts once.
        attempts = [a for a in p.attempts if a.ended is None or a.ended > since]
        recovered = max((i + 1 for i, a in enumerate(attempts) if a.ended and not a.errors), default=0)
        if rest := attempts[recovered:]:
            tally.faults[_kind_of_end(rest)].append(Fault(rest[0].began, f"{p.name}: {'; '.join(rest[0].errors) or 'no answer'}"))

        tally.total += recovered
        for a in attempts[:recovered]:
            tally.longest_wait = max(tally.longest_wait, (a.ended or 0) - a.began)
            if a.errors:
                tally.faults["failed"].append(Fault(a.began, f"{p.name}: {'; '.join(a.errors)}"))
    return tally


def _kind_of_end(failures: Sequence[Attempt]) -> str:
    """Names the fault of a producer that ended with these attempts."""
    if not failures[-1].ended:
        return "hung"
    cause = failures[0].errors[0]
    return STOPPED_BY_MOVE if cause.startswith("commit:") and any(text in cause for text in MOVED) else "stopped"


def tally_group(group: Group, producers: Iterable[Producer], stored: Sequence[Stored], since: float) -> Tally:
    """Counts the faults of a group. Its wait is the time from the acknowledgement of a record to its first delivery."""
    acknowledged = {value: a.ended for p in producers for a in p.attempts for value in a.acked if a.ended}
    copies = Counter(s.value for s in stored)
    tally = Tally(total=len(copies))

    for value, stored_copies in copies.items():
        reads = group.reads.get(value, [])
        if reads and acknowledged.get(value, 0) > since:
            tally.longest_wait = max(tally.longest_wait, reads[0] - acknowledged[value])
        if not reads and value in acknowledged:
            tally.faults["unread"].append(Fault(acknowledged[value], f"record {value}"))
        for at in reads[stored_copies:]:  # a record that the producer has duplicated is rightly read twice
            if at > since:
                tally.faults["read again"].append(Fault(at, f"record {value}"))

    for at, error in group.errors:
        if at > since:
            tally.faults["errors"].append(Fault(at, error))
    return tally


def worse_counts(seedlog: Tally, kafka: Tally, allowed: Sequence[str] = ()) -> list[str]:
    """Returns the kinds of faults that fail the check. `allowed` lists the wrong records that the producer's settings permit."""
    worse = []
    for kind in seedlog.faults:
        ours = seedlog.count(kind)
        theirs = kafka.count(kind)
        if kind in WRONG and kind not in allowed:
            worse.append(kind)
        elif kind in OUT_OF_ACTION:
            if seedlog.count(*OUT_OF_ACTION) > kafka.count(*OUT_OF_ACTION):
                worse.append(kind)
        elif ours - theirs > 2 * math.sqrt(ours + theirs):  # two standard deviations, if the faults are independent and equally likely on both
            worse.append(kind)
    return worse
