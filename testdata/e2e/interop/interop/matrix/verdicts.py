"""Compares the report of `seedlog test` with the ledgers of the matrix's clients.

As a program, this is the application under test: launch.py matrix.verdicts DIRECTORY MODE CLIENT...
"""

import json
import os
import re
import subprocess
import sys
import time
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from harness import Check, Run
from servers.background import module_command
from world import SEEDLOG, WORK, expect, need, run, tail

from matrix.events import CLIENTS, RECOVERY_SECONDS, playing
from matrix.judge import Stored, judge
from matrix.ledger import Ledger

# The ledger's mode, and whether the producers are idempotent.
MODES = {
    "keyless": ("keyless", True),
    "concurrent": ("concurrent", True),
    "transactional": ("transactional", True),
    "plain-keyless": ("keyless", False),
    "plain-concurrent": ("concurrent", False),
}
SEND_SECONDS = 30
# How a line of the report about a topic begins or continues if it covers a fault of the judge.
COVERS = {
    "duplicated": r"duplicate-records:|not checked: .* (again after a failed request|more than once) ",
    "lost": r"(lost|abandoned)-records:|not checked: .*( lost | did not send |reached a broker|each failed record)",
}


def case(r: Run) -> None:
    """The producers of the client matrix send for 30 s under `seedlog test`, in the matrix's three modes. In the *plain* modes
    they run without idempotence. Each producer's ledger is then compared with its topic. A check fails if records were lost or stored twice,
    and the report has neither such a finding for the topic nor lists the case as not checked. It also fails if the report has a finding
    of that kind that the ledger does not confirm.
    """
    parts = r.select([c.name for c in CLIENTS] + list(MODES)) if r.parts else []
    clients = [c for c in CLIENTS if c.name in parts] or CLIENTS
    need(*(name for c in clients for name in c.needs))
    for seed, mode in enumerate([m for m in MODES if m in parts] or MODES, 1):
        names = [c.name for c in clients if MODES[mode][0] in c.modes]
        chaos = [str(SEEDLOG), "test", f"--seed={seed}", "--chaos-interval=2s", "--set=min.insync.replicas=2", "--set=num.partitions=1"]
        chaos += ["--strict=false", "--program-faults=none", "--restart-program=false"]  # a killed application would lose its ledgers
        done = subprocess.run([*chaos, "--", *module_command("matrix.verdicts"), str(r.directory), mode, *names], capture_output=True, text=True, check=False)
        ledgers = r.directory / f"{mode}.json"
        expect(ledgers.exists(), f"the application failed: {tail(done.stdout + done.stderr, 20)}")
        for topic, faults in json.loads(ledgers.read_text()).items():
            lines = [line for line in done.stdout.splitlines() if line.startswith("report:") and f'"{topic}"' in line]
            r.add(Check(topic.replace(".", ": "), 0, compare(faults, lines)))


def compare(faults: dict[str, str], report: list[str]) -> str:
    """Returns the verdict on one topic."""
    notes = []
    for fault, pattern in COVERS.items():
        lines = [line for line in report if re.search(pattern, line)]
        findings = [line for line in lines if "not checked:" not in line]
        if fault in faults and not lines:
            return f"FAILED: {fault}: {faults[fault]}, but the report has {report}"
        if fault in faults:
            notes.append(f"{fault}: {'a finding' if findings else 'not checked'}")
        elif wrong := [line for line in findings if "abandoned-records:" not in line]:  # the ledger does not send a failed record again
            return f"FAILED: nothing was {fault}, but the report has {wrong}"
    return "ok" + (f": {'; '.join(notes)}" if notes else "")


def application(directory: Path, mode: str, names: list[str]) -> None:
    """Sends, and writes the faults of each topic to a file."""
    brokers, (sends, idempotent) = os.environ["SEEDLOG_BOOTSTRAP_SERVERS"], MODES[mode]
    os.environ["LEDGER_IDEMPOTENT"] = str(idempotent).lower()
    clients = {f"{mode}.{c.name}": c for c in CLIENTS if c.name in names}
    run([WORK / "bin" / "matrix", "create", brokers, *clients])
    with ExitStack() as drivers:
        ledgers = []
        for topic, client in clients.items():
            ledgers.append(Ledger(client.argv, brokers, topic, sends, directory))
            drivers.callback(ledgers[-1].kill)
        with playing(ledgers, RECOVERY_SECONDS):
            time.sleep(SEND_SECONDS)
    stored: dict[str, list[Stored]] = {topic: [] for topic in clients}
    for topic, *numbers in map(str.split, run([WORK / "bin" / "matrix", "read", brokers, *clients]).splitlines()):
        stored[topic].append(Stored(*map(int, numbers)))
    expect(all(stored.values()), f"no records in {[topic for topic, records in stored.items() if not records]}")
    # The judge looks for duplicates only if the client promises to have none. The report must also cover the faults that a client causes.
    promises = {topic: replace(client.promises, idempotent=True, keeps_records=True) for topic, client in clients.items()}
    faults = {ledger.topic: judge(ledger.rounds, stored[ledger.topic], promises[ledger.topic]) for ledger in ledgers}
    (directory / f"{mode}.json").write_text(json.dumps(faults))


if __name__ == "__main__":
    application(Path(sys.argv[1]), sys.argv[2], sys.argv[3:])
