"""Times each feature through the interface that users call, at a usual size and at ten times that.

It prints one table. A time that grows more than tenfold marks work that grows faster than its input.
"""

import argparse
import json
import os
import random
import resource
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from servers.background import Program, until
from world import (
    SEEDLOG,
    Broker,
    expect,
    free_ports,
    need,
    production_java,
    run,
    tail,
    wait_for_port,
)

# The usual size. Each topic has three partitions, one ACL and one schema, and a fifth of the topics have a group.
TOPICS, RECORDS = 500, 300_000
NODE = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
TOOLS = "org.apache.kafka.tools."
CONSOLE_PAGES = ["", "check", "topics", "topics/orders", "topics/orders/records", "groups", "clients", "acls", "quotas", "transactions"]

Command = Iterable[object]


@dataclass(frozen=True)
class Cost:
    """The seconds that a step took. The CPU time is that of its command alone, without the broker's."""

    wall: float
    cpu: float


@dataclass(frozen=True)
class Result:
    own: Cost
    other_name: str = ""
    other: Cost | None = None


def cost_of(step: Callable[[], object]) -> Cost:
    def children() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    began, cpu = time.monotonic(), children()
    step()
    return Cost(time.monotonic() - began, children() - cpu)


class Timer:
    """Measures the steps of one size, in a directory of its own."""

    def __init__(self, directory: Path, factor: int, rounds: int) -> None:
        self.directory, self.rounds = directory, rounds
        self.topics = [f"shop.{random.Random(i).getrandbits(32):08x}.events" for i in range(TOPICS * factor)]
        self.records = RECORDS * factor
        self.output = directory / "output"
        self.results: dict[str, Result] = {}

    def execute(self, argv: Command, stdin: Path | None = None, lines: int = 0) -> None:
        """Runs a command with its output in a file. It must succeed, and print at least the given number of lines."""
        with open(stdin or os.devnull, "rb") as source, self.output.open("wb") as out:
            p = subprocess.run([str(a) for a in argv], stdin=source, stdout=out, stderr=subprocess.PIPE, timeout=900, check=False)
        expect(p.returncode == 0, f"{p.args[:3]} exited with {p.returncode}: {tail(p.stderr)}")
        with self.output.open("rb") as printed:
            expect(not lines or sum(part.count(b"\n") for part in iter(lambda: printed.read(1 << 20), b"")) >= lines, f"{p.args[:3]} printed too little")

    def measure(self, name: str, step: Callable[[], object], other: tuple[str, Callable[[], object]] | None = None, repeats: bool = True) -> None:
        """Records the medians of a step, and of another program's that alternates with it."""
        steps = [step, other[1]] if other else [step]
        rounds = [[cost_of(s) for s in steps] for _ in range(self.rounds if repeats else 1)]
        costs = [Cost(median(c.wall for c in column), median(c.cpu for c in column)) for column in zip(*rounds, strict=True)]
        self.results[name] = Result(costs[0], other[0], costs[1]) if other else Result(costs[0])
        print(f"-- {name}: {costs[0].wall:.2f} s", file=sys.stderr)

    def command(self, name: str, argv: Command, other: tuple[str, Command] | None = None, stdin: Path | None = None, lines: int = 0) -> None:
        baseline = (other[0], lambda: self.execute(other[1], stdin)) if other else None
        self.measure(f"`{name}`", lambda: self.execute(argv, stdin, lines), baseline)

    def once(self, name: str, argv: Command) -> None:
        """Measures a command that cannot be repeated."""
        self.measure(f"`{name}`", lambda: self.execute(argv), repeats=False)


def seedlog(node: Broker, *args: object) -> list[object]:
    return [SEEDLOG, *args, "-b", node.address]


def kafka_tool(node: Broker, main: str, *args: object) -> tuple[str, Command]:
    return "Kafka's tool", production_java(TOOLS + main, "--bootstrap-server", node.address, *args)


def declarations(t: Timer, node: Broker) -> None:
    declared = {
        "topics": [{"name": name, "partitions": 3, "settings": {"retention.ms": "3d"}} for name in t.topics],
        "acls": [{"principal": f"User:u{i // 5}", "resource": "topic", "name": name, "operations": ["read"]} for i, name in enumerate(t.topics)],
        "quotas": [{"user": f"u{i}", "producer_byte_rate": "1MiB"} for i in range(len(t.topics) // 5)],
    }
    file = t.directory / "cluster.yaml"
    file.write_text(json.dumps(declared, indent=1))
    t.once("apply", seedlog(node, "apply", "-f", file))
    t.command("apply --dry-run", seedlog(node, "apply", "-f", file, "--dry-run"))
    t.command("export", seedlog(node, "export"), lines=len(t.topics))


def records(t: Timer, node: Broker) -> None:
    rng = random.Random(1)
    lines, saved = t.directory / "lines", t.directory / "saved"
    with lines.open("w") as f:
        for i in range(t.records):
            f.write(f'{{"id":{i},"customer":"c{rng.randrange(10**6)}","item":"{rng.getrandbits(96):024x}","price":{rng.random() * 99:.2f},"city":"Köln"}}\n')
    for topic in ("orders", "scratch"):
        run(seedlog(node, "topic", "create", topic, "-p", 3, "--config", f"remote.storage.backup.records.enable={str(topic == 'orders').lower()}"))
    t.execute(seedlog(node, "produce", "orders", "-q"), lines)

    def kcat(*args: object) -> tuple[str, Command]:
        return "kcat", ["kcat", "-q", "-b", node.address, *args]

    consume = ["consume", "orders", "-o", "start", "-e"]
    t.command("consume", seedlog(node, *consume), kcat("-C", "-e", "-t", "orders"), lines=t.records)
    t.command("consume --key", seedlog(node, *consume, "--key", "none"))
    t.command("consume --format json", seedlog(node, *consume, "--format", "json"), kcat("-C", "-e", "-J", "-t", "orders"), lines=t.records)
    t.execute(seedlog(node, *consume, "--format", "json"))
    t.output.rename(saved)
    t.once("consume --group", seedlog(node, *consume, "--group", "billing"))
    t.command("produce", seedlog(node, "produce", "scratch"), kcat("-P", "-t", "scratch"), lines, t.records)
    t.command("produce -f '%k,%v\\n'", seedlog(node, "produce", "scratch", "-q", "-f", "%k,%v\\n"), kcat("-P", "-K,", "-t", "scratch"), lines)
    t.command("produce --input-format json", seedlog(node, "produce", "scratch", "-q", "--input-format", "json"), stdin=saved)
    t.once("topic delete", seedlog(node, "topic", "delete", "scratch"))

    segment = max(node.data.glob("orders-*/*.log"), key=lambda f: f.stat().st_size)
    dump = production_java(TOOLS + "DumpLogSegments", "--files", segment, "--print-data-log")
    t.command("log dump --print-data-log", [SEEDLOG, "log", "dump", segment, "--print-data-log"], ("Kafka's tool", dump), lines=t.records // 3)


def administration(t: Timer, node: Broker) -> None:
    groups = t.topics[::5]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: run(seedlog(node, "group", "seek", f"{name}.app", "--to", "start", "--topic", name)), groups))

    n = len(t.topics)
    for words, lines, other in (
        ("topic list", n, kafka_tool(node, "TopicCommand", "--list")),
        ("topic describe orders", 3, kafka_tool(node, "TopicCommand", "--describe", "--topic", "orders")),
        ("group list", len(groups), kafka_tool(node, "consumer.group.ConsumerGroupCommand", "--describe", "--all-groups")),
        ("group describe billing", 3, None),
        ("group seek billing --to 1h", 3, None),
        ("acl list", n, kafka_tool(node, "AclCommand", "--list")),
        ("acl check u7", 5, None),
        ("quota list", len(groups), None),
        ("client list", 0, None),
        ("txn find-hanging", 0, kafka_tool(node, "TransactionsCommand", "find-hanging", "--broker-id", 1)),
        ("cluster health", 1, None),
        ("cluster log-dirs", 1, kafka_tool(node, "LogDirsCommand", "--describe")),
        ("cluster rebalance --dry-run", 0, None),
        ("topic elect-leaders --all-topic-partitions", 0, None),
    ):
        t.command(words, seedlog(node, *words.split()), other, lines=lines)


def fetch(url: str, body: object = None) -> bytes:
    request = urllib.request.Request(url, None if body is None else json.dumps(body).encode(), {"Content-Type": "application/json"})
    with HTTP.open(request, timeout=300) as response:
        content: bytes = response.read()
    return content


def web_services(t: Timer, node: Broker) -> None:
    port = free_ports(2)
    registry_url, console_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{port + 1}"
    with (
        Program(t.directory / "registry", seedlog(node, "registry", "--listen", f"127.0.0.1:{port}")) as registry,
        Program(t.directory / "console", seedlog(node, "ui", "--listen", f"127.0.0.1:{port + 1}", "--schema-registry", registry_url)) as console,
    ):
        wait_for_port(port, registry.process, 60)
        wait_for_port(port + 1, console.process, 60)

        def register() -> None:
            for i, topic in enumerate(t.topics):
                schema = {"type": "record", "name": f"Event{i}", "fields": [{"name": f"f{k}", "type": "long"} for k in range(20)]}
                fetch(f"{registry_url}/subjects/{topic}-value/versions", {"schema": json.dumps(schema)})

        t.measure("Registry: register a schema for each topic", register, repeats=False)
        t.command("schema list", [SEEDLOG, "schema", "list", "--schema-registry", registry_url], lines=len(t.topics))
        for page in [*CONSOLE_PAGES, "schemas"]:
            t.measure(f"Console: `/{page}`", partial(fetch, f"{console_url}/{page}"), repeats=False)


def copies(t: Timer, node: Broker, store: Path) -> None:
    t.once("cluster backup", seedlog(node, "cluster", "backup"))
    restored = t.directory / "restored"
    restore = [SEEDLOG, "storage", "restore", "--data-dir", restored, "--source-dir", store, "--set", f"remote.storage.dir={restored}-store"]
    restore += ["--set=remote.log.storage.system.enable=true", *(f"--set={s}" for s in NODE), "--cluster-id", "restored", "--standalone"]
    copy = ["cp", "-r", node.data, t.directory / "copied"]
    t.measure("`storage restore`", lambda: t.execute(restore), ("`cp -r`", lambda: t.execute(copy)), repeats=False)

    with Broker(t.directory / "standby", [f"mirror.source.main.bootstrap.servers={node.address}"]) as standby:

        def has_all() -> bool:
            [topic] = json.loads(run(seedlog(standby, "topic", "describe", "orders", "--format", "json")))
            return bool(sum(p["highWatermark"] for p in topic["partitions"]) == t.records)

        def mirror() -> None:
            t.execute(seedlog(standby, "mirror", "create", "orders", "--source", "main"))
            until("complete mirror", has_all, poll=0.1)

        t.measure("`mirror create`, until it has all records", mirror, repeats=False)
        t.once("mirror create --pattern", seedlog(standby, "mirror", "create", "--pattern", r"shop\..*", "--source", "main"))
        t.command("mirror status", seedlog(standby, "mirror", "status"), lines=len(t.topics))
        t.once("mirror promote --pattern", seedlog(standby, "mirror", "promote", "--pattern", r"shop\..*"))

    run(seedlog(node, "topic", "delete", "orders"))
    run(seedlog(node, "cluster", "backup"))
    t.once("topic undelete", seedlog(node, "topic", "undelete", "orders", "--source-dir", store, "--work-dir", t.directory))


def measure_all(t: Timer) -> None:
    store = t.directory / "store"
    store.mkdir()
    backup = ["remote.log.storage.system.enable=true", f"remote.storage.dir={store}", "remote.storage.backup.records.enable=true"]
    with Broker(t.directory / "node", [*NODE, *backup]) as node:
        for part in (declarations, records, administration, web_services):
            part(t, node)
        copies(t, node, store)
        t.measure("A clean stop", node.stop, repeats=False)
        t.measure("A start, until it lists its topics", lambda: t.execute(seedlog(node.start(), "topic", "list"), lines=len(t.topics)), repeats=False)


def table(usual: dict[str, Result], tenfold: dict[str, Result]) -> str:
    rows = ["| Feature | Usual size | Ten times that | Beside | Time, tenfold | CPU, tenfold |", "|---|---|---|---|---|---|"]
    for name, small in usual.items():
        large = tenfold[name]
        ratios = f"{large.own.wall / large.other.wall:.2f} | {large.own.cpu / large.other.cpu:.2f}" if large.other else " | "
        rows.append(f"| {name} | {small.own.wall:.2f} s | {large.own.wall:.2f} s | {large.other_name} | {ratios} |")
    return "\n".join(rows)


def main() -> None:
    p = argparse.ArgumentParser(prog="bench-features", description=__doc__)
    p.add_argument("--rounds", type=int, default=3, help="rounds of each step that can be repeated (default 3)")
    p.add_argument("--dir", default="/var/tmp", help="directory on disk with 12 GB free (default /var/tmp)")
    args = p.parse_args()
    need("seedlog", "kafka")

    results = []
    for factor in (1, 10):
        with tempfile.TemporaryDirectory(dir=args.dir) as directory:
            t = Timer(Path(directory), factor, args.rounds)
            measure_all(t)
            results.append(t.results)
    print(table(*results))


if __name__ == "__main__":
    main()
