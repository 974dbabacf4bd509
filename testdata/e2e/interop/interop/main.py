"""Runs the interop cases. The exit code is 1 if a check fails."""

import argparse
import signal
import sys
import tempfile
from pathlib import Path

import clients
import dumps
import report
from catalogue import CASES
from harness import Run, attempt
from world import need


def arguments():
    p = argparse.ArgumentParser(prog="run", description=__doc__, epilog="cases: " + ", ".join(c.name for c in CASES))
    p.add_argument("--only", default="", metavar="CASE[/PART],...", help="run only these cases, clients or differential suites")
    p.add_argument("--quick", action="store_true", help="run the subset for every commit")
    p.add_argument("--records", type=int, help="records per client (default 100000, or 10000 with --quick)")
    p.add_argument("--verbose", action="store_true", help="print every case of the differential test")
    p.add_argument("--seed", type=int, default=1, help="the first seed of differential/random (default 1)")
    p.add_argument("--seeds", type=int, help="how many seeds differential/random runs (default 300, or 30 with --quick)")
    p.add_argument("--seconds", type=int, default=0, help="how long differential/random runs, instead of --seeds")
    p.add_argument("--write-docs", action="store_true", help="rewrite the sections of RESULTS.md for the cases that ran")
    p.add_argument("--write-golden", action="store_true", help="regenerate testdata/fixtures/kafka-written with Apache Kafka")
    args = p.parse_args()
    args.selected = selection(args.only) if args.only else {c.name: [] for c in CASES if c.quick or not args.quick}
    if unknown := set(args.selected) - {c.name for c in CASES}:
        p.error(f"unknown cases {sorted(unknown)}; {p.epilog}")
    if args.write_docs and (args.quick or any(args.selected.values())):
        p.error("--write-docs needs whole cases, without --quick")
    return args


def selection(only):
    """Maps each selected case to its selected parts."""
    aliases = {c.name: ["clients/" + c.name] for c in clients.everyone()}
    aliases["cluster"] = [c.name for c in CASES if c.name.startswith("cluster-")]
    selected = {}
    for word in filter(None, only.split(",")):
        for path in aliases.get(word, [word]):
            name, *parts = path.split("/", 1)
            selected.setdefault(name, []).extend(parts)
    return selected


def random_flags(args):
    default_seeds = 30 if args.quick else 300
    return [f"-seed={args.seed}", f"-seeds={default_seeds if args.seeds is None else args.seeds}", f"-duration={args.seconds}s"]


def run_case(case, args):
    print(f"== {case.name}", flush=True)
    with tempfile.TemporaryDirectory(prefix="seedlog-interop-") as tmp:
        records = args.records or (10000 if args.quick else 100000)
        r = Run(Path(tmp), args.selected[case.name], args.quick, args.verbose, records, random_flags(args))

        def work():
            need("seedlog", *case.needs)
            case.run(r)

        whole = attempt(case.name, work)
        if whole.verdict != "ok" or not r.checks:
            r.add(whole)
        if report.count(r.checks, "FAILED"):
            report.print_logs(r.directory)
        return r.checks


def main():
    args = arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # unwind, so that brokers are stopped
    if args.write_golden:
        need("java")
        dumps.write_golden()
    results = {case.name: run_case(case, args) for case in CASES if case.name in args.selected}
    report.table(results)
    if args.write_docs:
        report.write_docs(CASES, results)
    return 1 if any(report.count(checks, "FAILED") for checks in results.values()) else 0


sys.exit(main())
