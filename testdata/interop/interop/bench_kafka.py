"""The same workloads on Seedlog and on Apache Kafka, in alternating rounds."""

import json
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from typing import TypeVar

from bench_cluster import Cluster, Round, start
from bench_report import Row
from world import SEEDLOG, production_java, run

T = TypeVar("T")
MIB = 1 << 20
WARM_JIT_SHARE = 0.10


@dataclass
class Pair:
    seedlog: Cluster
    kafka: Cluster
    rounds: int
    warm_up: float  # the longest time that Kafka runs a workload before it is measured

    def warm_kafka(self, measure: Callable[[Cluster], object]) -> None:
        """Repeats a workload until the JIT compiler takes a small share of Kafka's CPU time, twice in a row."""
        began, shares = time.monotonic(), [1.0]
        while max(shares[-2:]) > WARM_JIT_SHARE and time.monotonic() < began + self.warm_up:
            jit, total = self.kafka.jit_seconds(), self.kafka.cpu_seconds()
            measure(self.kafka)
            shares.append((self.kafka.jit_seconds() - jit) / (self.kafka.cpu_seconds() - total))
        print(f"-- after {time.monotonic() - began:.0f} s, the JIT compiler takes {shares[-1]:.0%} of Kafka's CPU time", flush=True)

    def alternate(self, measure: Callable[[Cluster], T], warm_up: bool = True) -> tuple[list[T], list[T]]:
        if warm_up:
            measure(self.seedlog)
            self.warm_kafka(measure)
        results = [(measure(self.seedlog), measure(self.kafka)) for _ in range(self.rounds)]
        return [ours for ours, _ in results], [theirs for _, theirs in results]


@contextmanager
def pair(directory: Path, size: int, rounds: int, warm_up: float) -> Iterator[Pair]:
    with start(directory / "seedlog", SEEDLOG, size) as seedlog, start(directory / "kafka", None, size) as kafka:
        yield Pair(seedlog, kafka, rounds, warm_up)


def row(workload: str, measure: str, results: tuple[list[T], list[T]], value: Callable[[T], float]) -> Row:
    return Row(workload, measure, [value(r) for r in results[0]], [value(r) for r in results[1]])


def cpu_per_operation(r: Round) -> float:
    return r.broker_cpu * 1e6 / r.operations


def cpu_per_gb(r: Round) -> float:
    return r.broker_cpu * 1e9 / r.bytes


def operations_per_second(r: Round) -> float:
    return r.operations / r.seconds


def mb_per_second(r: Round) -> float:
    return r.bytes / r.seconds / 1e6


def request_rows(name: str, results: tuple[list[Round], list[Round]]) -> list[Row]:
    return [row(name, "CPU µs/request", results, cpu_per_operation), row(name, "requests/s", results, operations_per_second)]


def byte_rows(name: str, results: tuple[list[Round], list[Round]]) -> list[Row]:
    share = max(r.client_cpu / r.broker_cpu for r in results[0])
    print(f"-- {name}: the load generator used up to {share:.2f} times Seedlog's CPU", flush=True)
    return [row(name, "CPU s/GB", results, cpu_per_gb), row(name, "MB/s", results, mb_per_second)]


def produce(cluster: Cluster, partitions: int = 4, settings: tuple[str, ...] = (), **flags: object) -> Round:
    with cluster.topic(partitions, *settings) as topic:
        return cluster.load("produce", topic, partitions=partitions, **flags)


def on_topic(p: Pair, topic: str, partitions: int, workload: str, **flags: object) -> tuple[list[Round], list[Round]]:
    for cluster in (p.seedlog, p.kafka):
        cluster.create(topic, partitions)
        if workload == "consume":
            cluster.load("produce", topic, partitions=partitions, batch_bytes=16384, max_bytes=512 * MIB, connections=4, in_flight=5)
    return p.alternate(lambda cluster: cluster.load(workload, topic, partitions=partitions, **flags))


def memory(p: Pair, when: str) -> Row:
    ours, theirs = ([median(n.memory_mib() for n in cluster.nodes)] for cluster in (p.seedlog, p.kafka))
    return Row(when, "resident MiB", ours, theirs)


def perf_test(cluster: Cluster) -> tuple[float, float]:
    """Returns the broker's CPU seconds per GB, and MB/s, under Kafka's own load generator."""
    records, size = 500_000, 1000
    with cluster.topic(4) as topic:
        before = cluster.cpu_seconds()
        output = run(production_java("org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", cluster.address, "--topic", topic,
                                     "--num-records", records, "--record-size", size, "--throughput", -1))
        return (cluster.cpu_seconds() - before) * 1e9 / (records * size), float(re.findall(r"([\d.]+) records/sec", output)[-1]) * size / 1e6


def transactions(cluster: Cluster) -> float:
    result = run([SEEDLOG, "bench", "txn", "-b", cluster.address, "--format", "json", "--rounds", 1, "--duration", "3s", "--warm-up", "500ms"])
    return float(json.loads(result)["transactionsPerSecond"][0])


def single(p: Pair) -> Iterator[Row]:
    yield memory(p, "Memory after start")
    yield from request_rows("Produce, one record per request", p.alternate(partial(produce, connections=16)))
    for name, size in (("16 KiB", 16384), ("1 MB", 1_000_000)):
        yield from byte_rows(f"Produce, {name} batches", p.alternate(partial(produce, batch_bytes=size, max_bytes=2048 * MIB, connections=4, in_flight=5)))
    for codec in ("zstd", "snappy", "lz4", "gzip"):
        yield from byte_rows(f"Produce, {codec}", p.alternate(partial(produce, batch_bytes=65536, codec=codec, connections=4, in_flight=5)))
    results = p.alternate(perf_test, warm_up=False)
    yield row("kafka-producer-perf-test", "CPU s/GB", results, lambda r: r[0])
    yield row("kafka-producer-perf-test", "MB/s", results, lambda r: r[1])
    yield from byte_rows("Consume from the start", on_topic(p, "consume", 4, "consume", connections=4))
    yield from request_rows("Offset commits", on_topic(p, "commit", 1, "commit", connections=16))
    yield row("Transactions, 16 producers", "transactions/s", p.alternate(transactions), float)
    for partitions in (16, 1000):
        rounds = on_topic(p, f"tail{partitions}", partitions, "tail", rate=2000)
        yield row(f"2,000 records/s tailed, {partitions:,} partitions", "CPU µs/record", rounds, cpu_per_operation)
    yield memory(p, "Memory after these workloads")


def shares(p: Pair) -> Iterator[Row]:
    for cluster in (p.seedlog, p.kafka):
        cluster.create("queue", 1)
        cluster.load("produce", "queue", batch_bytes=16384, max_bytes=1024 * MIB, in_flight=5)
    for name, consumers in (("Share group, 1 consumer", 1), ("Share group, 64 consumers", 64)):
        results = p.alternate(partial(Cluster.load, workload="share", topic="queue", connections=consumers))
        yield row(name, "CPU µs/record", results, cpu_per_operation)
        yield row(name, "records/s", results, operations_per_second)


def synced(p: Pair) -> Iterator[Row]:
    results = p.alternate(partial(produce, settings=("flush.messages=1",), connections=64, in_flight=5))
    yield from request_rows("flush.messages=1 on disk", results)
    yield row("Start-up", "seconds", p.alternate(lambda c: c.restart(clean=True), warm_up=False), float)


def replicated(p: Pair) -> Iterator[Row]:
    batches = partial(produce, partitions=6, connections=6, in_flight=5, batch_bytes=16384, max_bytes=768 * MIB)
    yield from request_rows("3 nodes, one record per request", p.alternate(partial(produce, partitions=6, connections=18)))
    results = p.alternate(batches)
    yield from byte_rows("3 nodes, 16 KiB batches", results)
    half = median(map(operations_per_second, results[1])) / 2
    yield row("3 nodes, half of Kafka's maximum", "p99 ms", p.alternate(partial(batches, rate=half), warm_up=False), lambda r: r.p99_ms)
    for cluster in (p.seedlog, p.kafka):
        cluster.create("failover", 3)
    for name, controller in (("a leader", False), ("the active controller", True)):
        yield row(f"3 nodes, kill -9 of {name}", "seconds", p.alternate(partial(Cluster.failover, topic="failover", controller=controller), warm_up=False), float)
