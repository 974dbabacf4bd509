"""Decides which cells of the table are red. It reads no files and no clock."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from degraded_figures import Cells, Figures


@dataclass(frozen=True)
class Price:
    """A measure that may be worse than a reference's, because the manual names that price and what it buys."""

    rows: tuple[str, ...]
    clients: tuple[str, ...]
    measure: str
    reference: str
    limit: float  # the worst figure that the manual's text explains
    section: str  # a page below docs, and an anchor


@dataclass(frozen=True)
class Finding:
    """A measure of a cell that is clearly worse than a reference's."""

    row: str
    client: str
    measure: str
    reference: str
    ours: float
    theirs: float
    price: Price | None

    @property
    def red(self) -> bool:
        return self.price is None


# Records that depend on the instant of a fault: a second of those with acks=1, and three intervals of the consumer's offset commits.
CHANCE = {("one", "lost"): 4, ("one", "repeated"): 4, ("group", "repeated"): 24}

# The margins cover the phase of periodic checks, the clients' retries, and the other clusters on the same cores.
WORSE: dict[str, Callable[[float, float], bool]] = {
    "stall": lambda ours, theirs: ours > 1.25 * theirs + 5,
    "throughput": lambda ours, theirs: ours < 0.8 * theirs - 0.05,
    "latency": lambda ours, theirs: ours > 2 * theirs + 0.1,
}


def worse_measures(client: str, ours: Figures, theirs: Figures) -> list[str]:
    measures = []
    for measure, worse in WORSE.items():
        pair = getattr(ours, measure), getattr(theirs, measure)
        if None not in pair and worse(*pair):  # without a latency, the throughput is zero and decides
            measures.append(measure)
    for measure in ("lost", "repeated"):
        chance = CHANCE.get((client, measure), 0)
        if getattr(ours, measure) > getattr(theirs, measure) * (1.25 if chance else 1) + chance:
            measures.append(measure)
    return measures


def covers(price: Price, row: str, client: str, measure: str, reference: str, ours: float) -> bool:
    named = row in price.rows and client in price.clients and (measure, reference) == (price.measure, price.reference)
    return named and (ours >= price.limit if measure == "throughput" else ours <= price.limit)


def judge(row: str, ours: Cells, references: Mapping[str, Cells], prices: Sequence[Price]) -> list[Finding]:
    """Compares each cell of a row with that of each reference."""
    findings = []
    for reference, theirs in references.items():
        for client, cell in ours.items():
            for measure in worse_measures(client, cell, theirs[client]):
                value = getattr(cell, measure)
                price = next((p for p in prices if covers(p, row, client, measure, reference, value)), None)
                findings.append(Finding(row, client, measure, reference, value, getattr(theirs[client], measure), price))
    return findings
