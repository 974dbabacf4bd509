"""The comparison with Kafka as a table, a chart and JSON."""

import json
import re
from dataclasses import asdict, dataclass, fields
from html import escape
from pathlib import Path
from statistics import median

from world import HERE

DOCS = HERE.parents[2] / "docs"
HEADER = ["| Workload | Measure | Seedlog | Kafka | Ratio |", "|---|---|---|---|---|"]
SETTLED_JIT_SHARE = 0.10
MARK = "†"
FOOTNOTE = f"{MARK} Kafka's JIT compiler had not settled: it took over {SETTLED_JIT_SHARE:.0%} of Kafka's CPU time."


@dataclass(frozen=True)
class Row:
    workload: str
    measure: str
    seedlog: list[float]  # one value per round
    kafka: list[float]
    jit_shares: list[float]  # of Kafka's CPU time; empty if no work is measured

    @property
    def jit_unsettled(self) -> bool:
        return bool(self.jit_shares) and median(self.jit_shares) > SETTLED_JIT_SHARE

    @property
    def mark(self) -> str:
        return f" {MARK}" if self.jit_unsettled else ""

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
        return f"| {self.workload} | {self.measure} | {number(median(self.seedlog))} | {number(median(self.kafka))} | {ratio:.2f}{spread}{self.mark} |"


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def chart(rows: list[Row]) -> str:
    """Draws one bar for each cost, as a share of Kafka's."""
    costs = [r for r in rows if not r.is_rate]
    left, top, step = 370, 46, 22
    scale = 370 / max(1, *(median(r.ratios) for r in costs))
    bottom = top + step * len(costs)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{bottom + 30}" font-family="sans-serif" font-size="13" fill="#222">',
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
            f'<text x="{left + ratio * scale + 6:.0f}" y="{y + 14}">{ratio:.2f}{r.mark}</text>',
        ]
    if any(r.jit_unsettled for r in costs):
        lines.append(f'<text x="10" y="{bottom + 20}" fill="#666">{escape(FOOTNOTE)}</text>')
    return "\n".join([*lines, "</svg>", ""])


def table(rows: list[Row]) -> str:
    footnote = ["", FOOTNOTE] if any(r.jit_unsettled for r in rows) else []
    return "\n".join([*HEADER, *(r.markdown() for r in rows), *footnote, ""])


def write_json(path: Path, results: dict[str, list[Row]]) -> None:
    saved = {name: [{**asdict(r), "jit_unsettled": r.jit_unsettled} for r in rows] for name, rows in results.items()}
    path.write_text(json.dumps(saved, indent=1, ensure_ascii=False) + "\n")


def read_json(path: Path) -> dict[str, list[Row]]:
    try:
        return {name: [Row(*(r[f.name] for f in fields(Row))) for r in rows] for name, rows in json.loads(path.read_text()).items()}
    except (AttributeError, KeyError, TypeError) as e:
        raise ValueError("not a file of results") from e


def write_docs(rows: list[Row]) -> None:
    rows = [r for r in rows if r.workload != "Consume from the start"]  # that ratio mostly shows Kafka's warm-up
    page = DOCS / "performance.md"
    old = re.escape(HEADER[0]) + rf"\n(\|.*\n)*(\n{MARK} .*\n)?"
    text, found = re.subn(old, lambda _: table(rows), page.read_text(), count=1)
    if not found:
        raise ValueError(f"{page} has no table with the header {HEADER[0]}")
    page.write_text(text)
    (DOCS / "images" / "kafka.svg").write_text(chart(rows))
