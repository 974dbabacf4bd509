"""The table, printed and as RESULTS.md."""

import inspect
import re
from xml.etree import ElementTree

from world import HERE

DOCS = HERE / "RESULTS.md"
INTRODUCTION = """# Interop results

Results of testing Seedlog with Kafka client libraries and with the tools and broker of Apache Kafka {version}.
`testdata/e2e/interop/run --write-docs` generates this page. Each section is one case of the
[interop run](README.md)."""


def count(checks, verdict):
    return sum(c.verdict.startswith(verdict) for c in checks)


def table(results):
    print()
    aligned([("case", "check", "seconds", "result"), *((case, c.name, f"{c.seconds:.1f}", c.verdict) for case in results for c in results[case])])
    checks = [c for case in results for c in results[case]]
    print(f"\n{count(checks, 'ok')} passed, {count(checks, 'FAILED')} failed, {count(checks, 'REFUSED')} skipped", flush=True)


def print_logs(directory):
    """Prints the end of each broker log below the directory."""
    for path in sorted(directory.rglob("broker.log")):
        lines = [line[:300] for line in path.read_text(errors="replace").splitlines() if not re.search("group-shard|log-created|SLF4J", line)]
        print(f"-- end of {path.relative_to(directory)}:", *lines[-15:], sep="\n   ", flush=True)


def aligned(lines):
    """Prints columns; the last is a text of any length."""
    widths = [max(len(str(line[k])) for line in lines) for k in range(len(lines[0]) - 1)]
    for line in lines:
        print("  ".join(str(v).ljust(w) for v, w in zip(line, widths)) + "  " + str(line[-1]).replace("\n", " "))


def kafka_version():
    pom = ElementTree.parse(HERE / "java" / "pom.xml")
    return pom.find(".//{http://maven.apache.org/POM/4.0.0}kafka.version").text


def section(case, checks):
    rows = [f"| {c.name} | {c.verdict if c.verdict.startswith('ok') else c.verdict.split(':')[0].lower()} |" for c in checks]
    return "\n".join([inspect.getdoc(case.run), "", "| check | result |", "|---|---|", *rows])


def write_docs(cases, results):
    """Rewrites the sections of the cases that ran and keeps the others."""
    sections = dict(text.split("\n", 1) for text in DOCS.read_text().split("\n## ")[1:])
    sections.update({case.name: section(case, results[case.name]) for case in cases if case.name in results})
    page = [INTRODUCTION.format(version=kafka_version())]
    page += [f"## {case.name}\n\n{sections[case.name].strip()}" for case in cases if case.name in sections]
    DOCS.write_text("\n\n".join(page) + "\n")
