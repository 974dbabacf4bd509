"""The same workloads on Seedlog and on Apache Kafka, in alternating rounds."""

import json
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from typing import Generic, TypeVar

from bench_cluster import Cluster, Round, start
from bench_report import SETTLED_JIT_SHARE, Row
from world import SEEDLOG, production_java, run

T = TypeVar("T")
MIB = 1 << 20


@dataclass(frozen=True)
class Options:
    rounds: int
    warm_up: float  # the longest time that Kafka runs a workload before it is measured
    recovery_gb: float
    catch_up_gb: float
    disk_gb: float


@dataclass(frozen=True)
class Results(Generic[T]):
    """Each list has one entry per round."""

    seedlog: list[T]
    kafka: list[T]
    jit_shares: list[float]  # of Kafka's CPU time


def note(text: str) -> None:
    print("--", text, file=sys.stderr)


@dataclass
class Pair:
    seedlog: Cluster
    kafka: Cluster
    options: Options

    def on_kafka(self, measure: Callable[[Cluster], T]) -> tuple[T, float]:
        """Also returns the JIT compiler's share of the CPU time."""
        before = self.kafka.cpu_times()
        result = measure(self.kafka)
        return result, self.kafka.cpu_times().jit_share(before)

    def warm_kafka(self, measure: Callable[[Cluster], object]) -> None:
        """Repeats a workload until the JIT compiler takes a small share of Kafka's CPU time, twice in a row."""
        began, shares = time.monotonic(), [1.0]
        while max(shares[-2:]) > SETTLED_JIT_SHARE and time.monotonic() < began + self.options.warm_up:
            shares.append(self.on_kafka(measure)[1])
        if len(shares) > 1:
            note(f"after {time.monotonic() - began:.0f} s, the JIT compiler takes {shares[-1]:.0%} of Kafka's CPU time")

    def alternate(self, measure: Callable[[Cluster], T], warm_up: bool = True) -> Results[T]:
        if warm_up:
            measure(self.seedlog)
            self.warm_kafka(measure)
        rounds = [(measure(self.seedlog), *self.on_kafka(measure)) for _ in range(self.options.rounds)]
        return Results([r[0] for r in rounds], [r[1] for r in rounds], [r[2] for r in rounds])


@contextmanager
def pair(directory: Path, size: int, options: Options) -> Iterator[Pair]:
    with start(directory / "seedlog", SEEDLOG, size) as seedlog, start(directory / "kafka", None, size) as kafka:
        yield Pair(seedlog, kafka, options)


def row(workload: str, measure: str, results: Results[T], value: Callable[[T], float]) -> Row:
    return Row(workload, measure, [value(r) for r in results.seedlog], [value(r) for r in results.kafka], results.jit_shares)


def cpu_per_operation(r: Round) -> float:
    return r.broker_cpu * 1e6 / r.operations


def cpu_per_gb(r: Round) -> float:
    return r.broker_cpu * 1e9 / r.bytes


def operations_per_second(r: Round) -> float:
    return r.operations / r.seconds


def mb_per_second(r: Round) -> float:
    return r.bytes / r.seconds / 1e6


def request_rows(name: str, results: Results[Round]) -> list[Row]:
    return [row(name, "CPU µs/request", results, cpu_per_operation), row(name, "requests/s", results, operations_per_second)]


def byte_rows(name: str, results: Results[Round]) -> list[Row]:
    share = max(r.client_cpu / r.broker_cpu for r in results.seedlog)
    note(f"{name}: the load generator used up to {share:.2f} times Seedlog's CPU")
    return [row(name, "CPU s/GB", results, cpu_per_gb), row(name, "MB/s", results, mb_per_second)]


def produce(cluster: Cluster, partitions: int = 4, settings: tuple[str, ...] = (), workload: str = "send", **flags: object) -> Round:
    """Produces to a new topic. The workload "send" uses franz-go, and "produce" prebuilt requests."""
    with cluster.topic(partitions, *settings) as topic:
        return cluster.load(workload, topic, partitions=partitions, **flags)


def on_topic(p: Pair, topic: str, partitions: int, workload: str, **flags: object) -> Results[Round]:
    for cluster in (p.seedlog, p.kafka):
        cluster.create(topic, partitions)
        if workload == "consume":
            cluster.load("produce", topic, partitions=partitions, batch_bytes=16384, max_bytes=1024 * MIB, connections=4, in_flight=5)
    return p.alternate(lambda cluster: cluster.load(workload, topic, partitions=partitions, **flags))


def memory(p: Pair, when: str) -> Iterator[Row]:
    ours, theirs = ([median(n.memory_mib() for n in cluster.nodes)] for cluster in (p.seedlog, p.kafka))
    yield Row(when, "resident MiB", ours, theirs, [])


def perf_test(cluster: Cluster) -> tuple[float, float]:
    """Returns the broker's CPU seconds per GB, and MB/s, under Kafka's own load generator."""
    records, size = 500_000, 1000
    with cluster.topic(4) as topic:
        before = cluster.cpu_seconds()
        output = run(production_java("org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", cluster.address, "--topic", topic,
                                     "--num-records", records, "--record-size", size, "--throughput", -1))
        return (cluster.cpu_seconds() - before) * 1e9 / (records * size), float(re.findall(r"([\d.]+) records/sec", output)[-1]) * size / 1e6


def transaction_rate(cluster: Cluster) -> float:
    result = run([SEEDLOG, "bench", "txn", "-b", cluster.address, "--format", "json", "--rounds", 1, "--duration", "3s", "--warm-up", "500ms"])
    return float(json.loads(result)["transactionsPerSecond"][0])


def single_records(p: Pair) -> Iterator[Row]:
    yield from request_rows("Produce, one record per request", p.alternate(partial(produce, connections=16)))


def batches(p: Pair, acks: str) -> Iterator[Row]:
    results = p.alternate(partial(produce, batch_bytes=16384, max_bytes=2048 * MIB, connections=4, no_acks=acks == "0"))
    yield from byte_rows(f"Produce, 16 KiB batches, acks={acks}", results)


def prebuilt(p: Pair, name: str, size: int) -> Iterator[Row]:
    results = p.alternate(partial(produce, workload="produce", batch_bytes=size, max_bytes=2048 * MIB, connections=4, in_flight=5))
    yield from byte_rows(f"Prebuilt requests, {name} batches", results)


def compressed(p: Pair, codec: str) -> Iterator[Row]:
    yield row(f"Produce, {codec}", "CPU s/GB", p.alternate(partial(produce, batch_bytes=65536, codec=codec, connections=4)), cpu_per_gb)


def perf_tests(p: Pair) -> Iterator[Row]:
    results = p.alternate(perf_test, warm_up=False)
    yield row("kafka-producer-perf-test", "CPU s/GB", results, lambda r: r[0])
    yield row("kafka-producer-perf-test", "MB/s", results, lambda r: r[1])


def consume(p: Pair) -> Iterator[Row]:
    yield from byte_rows("Consume from the start", on_topic(p, "consume", 4, "consume", connections=4))


def commits(p: Pair) -> Iterator[Row]:
    yield from request_rows("Offset commits", on_topic(p, "commit", 1, "commit", connections=16))


def transactions(p: Pair) -> Iterator[Row]:
    yield row("Transactions, 16 producers", "transactions/s", p.alternate(transaction_rate), float)


def tail(p: Pair) -> Iterator[Row]:
    for partitions in (16, 1000):
        rounds = on_topic(p, f"tail{partitions}", partitions, "tail", rate=2000)
        yield row(f"2,000 records/s tailed, {partitions:,} partitions", "CPU µs/record", rounds, cpu_per_operation)


def shares(p: Pair) -> Iterator[Row]:
    for cluster in (p.seedlog, p.kafka):
        cluster.create("queue", 1)
        cluster.load("produce", "queue", batch_bytes=16384, max_bytes=1024 * MIB, in_flight=5)
    for name, consumers in (("Share group, 1 consumer", 1), ("Share group, 64 consumers", 64)):
        results = p.alternate(partial(Cluster.load, workload="share", topic="queue", connections=consumers))
        yield row(name, "CPU µs/record", results, cpu_per_operation)
        yield row(name, "records/s", results, operations_per_second)


def flush(p: Pair) -> Iterator[Row]:
    results = p.alternate(partial(produce, workload="produce", settings=("flush.messages=1",), connections=64, in_flight=5))
    yield from request_rows("flush.messages=1 on disk", results)


def start_up(p: Pair) -> Iterator[Row]:
    yield row("Start-up", "seconds", p.alternate(lambda c: c.restart(clean=True), warm_up=False), float)


def replicated_records(p: Pair) -> Iterator[Row]:
    yield from request_rows("3 nodes, one record per request", p.alternate(partial(produce, partitions=6, connections=18)))


def replicated_batches(p: Pair) -> Iterator[Row]:
    load = partial(produce, partitions=6, connections=6, batch_bytes=16384, max_bytes=768 * MIB)
    results = p.alternate(load)
    yield from byte_rows("3 nodes, 16 KiB batches", results)
    half = median(map(operations_per_second, results.kafka)) / 2
    yield row("3 nodes, half of Kafka's maximum", "p99 ms", p.alternate(partial(load, workload="produce", rate=half), warm_up=False), lambda r: r.p99_ms)


def failover(p: Pair) -> Iterator[Row]:
    for cluster in (p.seedlog, p.kafka):
        cluster.create("failover", 3)
    for name, controller in (("a leader", False), ("the active controller", True)):
        kill = partial(Cluster.failover, topic="failover", controller=controller)
        yield row(f"3 nodes, kill -9 of {name}", "seconds", p.alternate(kill, warm_up=False), float)
