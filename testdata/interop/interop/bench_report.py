"""The comparison with Kafka as a table and a chart."""

import re
from dataclasses import dataclass
from html import escape
from statistics import median

from world import HERE

DOCS = HERE.parent.parent / "docs"
HEADER = ["| Workload | Measure | Seedlog | Kafka | Ratio |", "|---|---|---|---|---|"]


@dataclass(frozen=True)
class Row:
    workload: str
    measure: str
    seedlog: list[float]  # one value per round
    kafka: list[float]

    @property
    def ratios(self) -> list[float]:
        return [ours / theirs for ours, theirs in zip(self.seedlog, self.kafka)]

    @property
    def is_rate(self) -> bool:
        """More is better for a rate, and less for everything else."""
        return self.measure.endswith("/s")

    def markdown(self) -> str:
        ratio = median(self.ratios)
        spread = f" ({min(self.ratios):.2f}–{max(self.ratios):.2f})" if len(self.ratios) > 1 else ""
        return f"| {self.workload} | {self.measure} | {number(median(self.seedlog))} | {number(median(self.kafka))} | {ratio:.2f}{spread} |"


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def chart(rows: list[Row]) -> str:
    """Draws one bar for each cost, as a share of Kafka's."""
    costs = [r for r in rows if not r.is_rate]
    left, top, step = 370, 46, 22
    scale = 380 / max(1, *(median(r.ratios) for r in costs))
    bottom = top + step * len(costs)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{bottom + 10}" font-family="sans-serif" font-size="13" fill="#222">',
        '<rect width="100%" height="100%" fill="#fff"/>',
        '<text x="10" y="20" font-weight="bold">Seedlog\'s cost as a share of Kafka\'s (shorter is better)</text>',
        f'<path d="M{left + scale:.0f} {top - 4}V{bottom}" stroke="#666"/>',
        f'<text x="{left + scale:.0f}" y="{top - 10}" text-anchor="middle">Kafka</text>',
    ]
    for i, r in enumerate(costs):
        y, ratio = top + step * i, median(r.ratios)
        lines += [
            f'<text x="{left - 8}" y="{y + 14}" text-anchor="end">{escape(r.workload)} <tspan fill="#666">({escape(r.measure)})</tspan></text>',
            f'<rect x="{left}" y="{y + 2}" width="{max(ratio * scale, 1):.0f}" height="16" fill="{"#2a7ab0" if ratio <= 1 else "#c8553d"}"/>',
            f'<text x="{left + ratio * scale + 6:.0f}" y="{y + 14}">{ratio:.2f}</text>',
        ]
    return "\n".join([*lines, "</svg>", ""])


def write_docs(rows: list[Row]) -> None:
    page = DOCS / "performance.md"
    lines = [*HEADER, *(r.markdown() for r in rows)]
    text, found = re.subn(re.escape(lines[0]) + r"\n(\|.*\n)*", lambda _: "\n".join([*lines, ""]), page.read_text(), count=1)
    if not found:
        raise ValueError(f"{page} has no table with the header {lines[0]}")
    page.write_text(text)
    (DOCS / "images" / "kafka.svg").write_text(chart(rows))
