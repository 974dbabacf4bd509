"""Measures how well the fault tests find the bugs of bugs.toml.

It fails if five seeds miss a bug, if under 80% of all replays repeat their failure, or if a correct program fails.
"""

import argparse
import itertools
import sys
import tempfile
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

from runs import DEFAULT_SEEDS, Row, Run, run

REPEATED_SHARE_MIN = 0.8
COLUMNS = "{:30} {:>8} {:>6} {:>9} {:>16}"


@dataclass
class Result:
    row: Row
    default: Run
    replays: list[Run] = field(default_factory=list)
    correct: list[Run] = field(default_factory=list)

    def repeated(self) -> int:
        return sum(len(replay.found) for replay in self.replays)

    def problems(self) -> list[str]:
        runs = [self.default, *self.replays, *self.correct]
        problems = [f"a verdict is missing, or the exit code contradicts it: {r.log}" for r in runs if not r.complete]
        if not self.default.found:
            problems.append(f"no seed failed with /{self.row.reason}/: {self.default.log}")
        return problems + [f"the correct program failed seed {seed}: {r.log}" for r in self.correct for seed in r.seeds if seed not in r.passed]

    def __str__(self) -> str:
        return COLUMNS.format(
            self.row.name,
            f"{len(self.default.found)} of {DEFAULT_SEEDS}",
            f"{self.default.seconds:.0f} s",
            f"{self.repeated()} of {len(self.replays)}",
            f"{sum(len(r.passed) for r in self.correct)} of {sum(len(r.seeds) for r in self.correct)}",
        )


def share_seeds(rows: list[Row], first: int, total: int) -> dict[Row, list[range]]:
    """Deals out the seeds of the correct programs, five at a time.

    No seed is used twice, because some rows have the same correct program. A JVM is expensive, and gets only one turn.
    """
    shares: dict[Row, list[range]] = {row: [] for row in rows}
    cheap = [row for row in rows if not row.service.startswith("java ")]
    turns = itertools.chain(rows, itertools.cycle(cheap or rows))
    for start in range(first, first + total, DEFAULT_SEEDS):
        shares[next(turns)].append(range(start, min(start + DEFAULT_SEEDS, first + total)))
    return shares


def measure(row: Row, correct_seeds: list[range], args: argparse.Namespace) -> Result:
    logs = args.output / row.name
    logs.mkdir(parents=True, exist_ok=True)
    result = Result(row, run(row, True, range(args.first_seed, args.first_seed + DEFAULT_SEEDS), logs / "bug.log"))

    def replay(number: int) -> Run:
        seed = result.default.found[number % len(result.default.found)]
        return run(row, True, range(seed, seed + 1), logs / f"replay-{number + 1}.log")

    if result.default.found:
        with ThreadPoolExecutor(DEFAULT_SEEDS) as pool:
            result.replays = list(pool.map(replay, range(args.replays)))
    result.correct = [run(row, False, seeds, logs / f"correct-{seeds[0]}.log") for seeds in correct_seeds]
    print(result, flush=True)
    return result


def parse_arguments() -> tuple[list[Row], argparse.Namespace]:
    rows = [Row(name, **fields) for name, fields in tomllib.loads(Path(__file__).with_name("bugs.toml").read_text()).items()]
    parser = argparse.ArgumentParser(prog="run table", description=__doc__)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="ROW", help="a name or a pattern, such as 'java-*' (default: all)")
    parser.add_argument("--first-seed", type=int, default=1, help="the first seed of each bug and of the correct programs (default: 1)")
    parser.add_argument("--replays", type=int, default=10, help="replays of each bug's failed seeds (default: 10)")
    parser.add_argument("--correct-runs", type=int, help="seeds of all correct programs together (default: 10 times the number of rows)")
    parser.add_argument("--jobs", type=int, default=2, help="rows that run side by side (default: 2)")
    parser.add_argument("--output", type=Path, help="the directory for the output of each run (default: a new temporary one)")
    args = parser.parse_args()
    if min(args.first_seed, args.replays, args.correct_runs or 0) < 0 or args.jobs < 1:
        parser.error("numbers must not be negative, and --jobs must be at least 1")
    for pattern in args.patterns:
        if not any(fnmatch(row.name, pattern) for row in rows):
            parser.error(f"no row matches {pattern}; the rows are {', '.join(row.name for row in rows)}")
    rows = [row for row in rows if any(fnmatch(row.name, pattern) for pattern in args.patterns)]
    if args.correct_runs is None:
        args.correct_runs = 10 * len(rows)
    args.output = args.output or Path(tempfile.mkdtemp(prefix="seedlog-bugs-"))
    return rows, args


def main() -> None:
    rows, args = parse_arguments()
    shares = share_seeds(rows, args.first_seed, args.correct_runs)
    print(f"the output of each run is in {args.output}")
    print(COLUMNS.format("bug", "found", "time", "repeated", "correct: passed"), flush=True)
    with ThreadPoolExecutor(args.jobs) as pool:
        results = list(pool.map(lambda row: measure(row, shares[row], args), rows))

    problems = [problem for result in results for problem in result.problems()]
    repeated, replays = sum(result.repeated() for result in results), sum(len(result.replays) for result in results)
    if repeated < REPEATED_SHARE_MIN * replays:
        problems.append(f"only {repeated} of {replays} replays repeated their failure")
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
