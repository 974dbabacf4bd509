"""Reduces a client's ledger to the figures of one cell."""

from dataclasses import dataclass
from itertools import pairwise
from statistics import median

# The names of the ledgers of go/load, and their headings.
CLIENTS = {"all": "`acks=all`", "one": "`acks=1`", "transaction": "Transaction", "group": "Group's consumer"}


@dataclass(frozen=True)
class Operation:
    """See go/load/degraded_ledger.go."""

    began: float
    ended: float
    outcome: str
    copies: int


@dataclass(frozen=True)
class Figures:
    stall: float  # seconds
    throughput: float  # share of the offered rate, once settled
    latency: float | None  # median seconds once settled, or None if nothing succeeded then
    lost: int
    repeated: int  # also counts the visible records of aborted transactions


Cells = dict[str, Figures]  # by client


def figures(operations: list[Operation], rate: float, began: float, settled: float, ended: float) -> Figures:
    """The stall is the longest time between began and ended for which one operation waited, or none succeeded.

    Throughput and latency are those between settled and ended. Lost and repeated records count over the whole ledger.
    """
    succeeded = [op for op in operations if op.outcome == "succeeded"]
    successes = sorted(op.ended for op in succeeded if began < op.ended < ended)
    gaps = [later - earlier for earlier, later in pairwise([began, *successes, ended])]
    waits = [min(op.ended, ended) - max(op.began, began) for op in operations]
    latencies = [op.ended - op.began for op in succeeded if settled <= op.ended < ended]
    return Figures(
        stall=max(gaps + waits),
        throughput=min(1, len(latencies) / (rate * (ended - settled))),
        latency=median(latencies) if latencies else None,
        lost=sum(op.copies == 0 for op in operations if op.outcome in ("succeeded", "missed")),
        repeated=sum(op.copies if op.outcome == "aborted" else max(0, op.copies - 1) for op in operations),
    )
