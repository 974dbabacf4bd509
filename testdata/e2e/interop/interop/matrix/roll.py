"""The client matrix's rolling restart: all clients, with their default settings, share two rolls of Kafka and then of Seedlog."""

import shutil
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from harness import Check, Run
from servers.background import module_command, until, wait_at_most
from servers.nodes import TIMEOUT, Node, running_cluster
from world import JAVA, SEEDLOG, WORK, java, need, run

from matrix.application import Application, Producer
from matrix.events import OLD_JAVA, OLD_SARAMA, REPLICATED
from matrix.judge import Stored
from matrix.tally import Tally, tally_group, tally_producers, worse_counts

NODES = 3
ROLLS = 2
HEALTHY_FOR = 15  # seconds, at least, before the next node stops
# After the last node:
RECOVERY_SECONDS = 15  # for a producer whose attempts fail
HANG_SECONDS = 60  # for an answer, and for the group to read the rest

SETTINGS = [*REPLICATED, "transaction.state.log.num.partitions=6", "offsets.topic.num.partitions=6"]
# Seedlog returns a node's leaderships about 10 s after it is back in sync. With its default of five minutes, Kafka would return
# most of them after the run, and its clients would see only half as many moves.
KAFKA_SETTINGS = ["leader.imbalance.check.interval.seconds=10"]
LOGS = WORK / "roll"
# Linux divides the CPU between sessions first. With a session for each node and each client, none of them can starve another.
OWN_SESSION = "setsid"


@dataclass(frozen=True)
class Client:
    name: str
    needs: list[str]
    argv: Sequence[object]
    # The wrong records that the default settings permit without transactions: duplicates without idempotence, and losses with acks=0.
    allowed: Sequence[str] = ("duplicated",)
    transactions: bool = True


@dataclass
class Restart:
    """The timetable of one restart, in seconds after the SIGTERM. A broker that needs longer raises the times, for the broker that follows it."""

    start: float = 8
    next_stop: float = 35


GO = WORK / "bin" / "application"
PYTHON = [WORK / "venv" / "bin" / "python", "-B", "-u", "python/application_driver.py"]
CLIENTS = [
    Client("java", ["java"], java("Application"), allowed=()),
    Client("java-old", ["java", OLD_JAVA], [*JAVA, "-cp", f"{WORK}/java/classes:{WORK / OLD_JAVA}/*", "Application"]),
    Client("librdkafka", ["python/confluent-kafka"], [*PYTHON, "confluent-kafka"]),
    Client("franz-go", ["go/application"], [GO, "franz-go"], allowed=()),
    Client("kafkajs", ["js"], ["env", f"NODE_PATH={WORK}/js/node_modules", "node", "js/application.js"]),
    Client("sarama", ["go/application"], [GO, "sarama"]),
    Client("sarama-old", [f"sarama/{OLD_SARAMA}"], [f"{GO}-sarama-{OLD_SARAMA}", "sarama"]),
    Client("kafka-go", ["go/application"], [GO, "kafka-go"], allowed=("duplicated", "lost"), transactions=False),
    Client("aiokafka", ["python/aiokafka"], [*PYTHON, "aiokafka"]),
    Client("kafka-python", ["python/kafka-python"], [*PYTHON, "kafka-python"], allowed=()),
]


@dataclass(frozen=True)
class Result:
    version: str
    tallies: dict[str, Tally]  # of "sends", "transactions" and "group"


def case(r: Run) -> None:
    """Three nodes are restarted one at a time, twice each, while all clients run with their default settings. Seedlog and Kafka follow the same
    timetable: a node gets SIGTERM every 35 s, and starts 8 s later. The next one waits longer if the cluster has not been healthy for 15 s.
    Kafka runs first, and where it needs longer, Seedlog's roll waits just as long. Kafka checks the balance of leaders every 10 s, so that
    leaderships return to a node before the next one stops, as on Seedlog.

    Each client has five plain producers that pause for 0.1 to 3 s between records, and five transactional ones that pause for 1 to 5 s between
    transactions of two records. kafka-go has ten plain ones instead. A group of two members reads the plain records. A producer waits for each
    record, aborts a transaction after an error, and is never replaced. At the end, the topics are compared with what each producer and member was told.

    | count | meaning |
    |---|---|
    | failed | Sends or transactions that reported an error, after which the producer recovered |
    | stopped, hung | Producers that still fail 30 s after the cluster is healthy, or have had no answer for a minute |
    | stopped by a moved coordinator | KafkaJS producers that did not retry a commit after their coordinator moved. It is compared like `failed`. |
    | lost, duplicated, reordered, aborted but visible, partly committed | Wrong records, as a `read_committed` consumer finds them |
    | errors, read again, unread | The errors that the group's members got, and the records that they read twice or never |
    | longest wait | The longest send or transaction of a producer that recovered. For a group, the longest time from an acknowledgement to the delivery. |

    A check fails if Seedlog has any wrong or unread record, also with `acks=1`. Only duplicates without idempotence and losses with `acks=0` are
    compared with Kafka instead. It also fails if more producers stop or hang than on Kafka, or if another count exceeds Kafka's by more than
    twice the square root of their sum, which chance rarely does. Waits depend on the machine, and fail no check.
    """
    chosen = r.select([c.name for c in CLIENTS])
    clients = [c for c in CLIENTS if c.name in chosen]
    r.check("the tally's unit tests", lambda: run(module_command("matrix.tally_test")))
    need(*(name for c in clients for name in c.needs))

    timetable = [Restart() for _ in range(NODES * ROLLS)]
    kafka = go_through_rolls(clients, timetable, r.directory / "kafka", None)  # first, because it starts more slowly
    seedlog = go_through_rolls(clients, timetable, r.directory / "seedlog", SEEDLOG)
    for client, ours, theirs in zip(clients, seedlog, kafka, strict=True):
        for part in ours.tallies:
            r.add(compare(client, part, ours, theirs))


def go_through_rolls(clients: list[Client], timetable: list[Restart], directory: Path, binary: Path | None) -> list[Result]:
    logs = LOGS / directory.name
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    print(f"-- rolling {directory.name}; the logs of its nodes and clients stay in {logs}", flush=True)

    nodes = [Node(directory, i + 1, binary, wrapper=[OWN_SESSION]) for i in range(NODES)]
    brokers = ",".join(n.address for n in nodes)
    applications = [Application(c.name, [OWN_SESSION, *c.argv, brokers], c.transactions, logs / f"{c.name}.log") for c in clients]
    producers = [p for a in applications for p in a.producers]
    topics = sorted({p.topic for p in producers})

    def matrix(verb: str, names: list[str]) -> list[str]:
        return run([WORK / "bin" / "matrix", verb, brokers, *names], timeout=TIMEOUT).splitlines()

    with ExitStack() as cleanup:
        cleanup.callback(keep_logs, nodes, logs)
        cleanup.enter_context(running_cluster(nodes, SETTINGS if binary else [*SETTINGS, *KAFKA_SETTINGS]))
        matrix("create", topics)
        since = run_applications(applications, partial(roll, nodes, timetable))

        # The open transaction of a hung producer would hide the later records of the others.
        matrix("fence", [p.name for p in producers if p.transactional])
        stored: dict[str, list[Stored]] = defaultdict(list)
        for topic, *numbers in map(str.split, matrix("read", topics)):
            stored[topic].append(Stored(*map(int, numbers)))

    return [count_faults(a, stored, since) for a in applications]


def keep_logs(nodes: list[Node], logs: Path) -> None:
    for node in nodes:
        for log in node.directory.glob("broker.log"):  # a node that never started has none
            shutil.copy(log, logs / f"node{node.id}.log")


def run_applications(applications: list[Application], event: Callable[[], None]) -> float:
    """Runs the applications before, during and after an event. Returns the time at which the event began."""
    with ExitStack() as running:
        # One client starts at a time. Together they can starve each other until KafkaJS's connections time out.
        for a in applications:
            running.enter_context(a)
            until(f"success of each producer of {a.name}", a.has_sent)
        for a in applications:
            until(f"record for each member of {a.name}", a.has_read)

        since = time.monotonic()
        event()
        wind_down(applications)
        for a in applications:
            a.expect_running()
    return since


def roll(nodes: list[Node], timetable: list[Restart]) -> None:
    for node, restart in zip(nodes * ROLLS, timetable, strict=True):
        began = time.monotonic()
        node.stop()
        stopped = time.monotonic()

        restart.start = max(restart.start, stopped - began)
        sleep_until(began + restart.start)
        node.start()
        until(f"healthy cluster at node {node.id}", partial(node.succeeds, "cluster", "health"), TIMEOUT)
        healthy = time.monotonic()
        print(f"   {clock(began)} node {node.id}: exited after {stopped - began:.1f} s, healthy after {healthy - began:.1f} s", flush=True)

        restart.next_stop = max(restart.next_stop, healthy - began + HEALTHY_FOR)
        sleep_until(began + restart.next_stop)


def wind_down(applications: list[Application]) -> None:
    """Gives the producers time to recover and to get their last answers, and the groups time to read the rest."""
    producers = [p for a in applications for p in a.producers]
    wait_at_most(RECOVERY_SECONDS, lambda: not any(p.attempts[-1].errors for p in producers))
    for a in applications:
        a.resting.set()

    def answered_or_hung(p: Producer) -> bool:
        last = p.attempts[-1]
        return last.ended is not None or time.monotonic() > last.began + HANG_SECONDS

    def has_read_the_end(a: Application) -> bool:
        """Looks only at the last seconds, because an earlier record may have been lost."""
        recent = (attempt for p in a.producers if not p.transactional for attempt in p.attempts if attempt.began > rested - 10)
        return all(value in a.group.reads for attempt in recent for value in attempt.acked)

    rested = time.monotonic()
    wait_at_most(HANG_SECONDS + 1, lambda: all(map(answered_or_hung, producers)))
    wait_at_most(HANG_SECONDS, lambda: all(map(has_read_the_end, applications)))


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


def clock(moment: float) -> str:
    """Formats a time of the monotonic clock as the logs do."""
    return datetime.fromtimestamp(time.time() - time.monotonic() + moment, UTC).strftime("%H:%M:%S.%f")[:-3]


def count_faults(a: Application, stored: dict[str, list[Stored]], since: float) -> Result:
    """Tallies an application, and prints the first faults of each kind."""
    plain = [p for p in a.producers if not p.transactional]
    transactional = [p for p in a.producers if p.transactional]
    tallies = {"sends": tally_producers(plain, stored[a.topic], since)}
    if transactional:
        tallies["transactions"] = tally_producers(transactional, stored[transactional[0].topic], since)
    tallies["group"] = tally_group(a.group, plain, stored[a.topic], since)

    for part, tally in tallies.items():
        print(f"   {a.name}, {part}: {tally}", flush=True)
        for kind, faults in tally.faults.items():
            for fault in sorted(faults)[:5]:
                print(f"      {kind}: {clock(fault.time) + ' ' if fault.time else ''}{fault.text[:300]}", flush=True)
    return Result(a.version, tallies)


def compare(client: Client, part: str, seedlog: Result, kafka: Result) -> Check:
    ours = seedlog.tallies[part]
    theirs = kafka.tallies[part]
    worse = worse_counts(ours, theirs, client.allowed if part == "sends" else ())

    verdict = f"FAILED ({', '.join(worse)})" if worse else "ok"
    return Check(f"{client.name.removesuffix('-old')} {seedlog.version}: {part}", 0, f"{verdict}: Seedlog: {ours}. Kafka: {theirs}.")
