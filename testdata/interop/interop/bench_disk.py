"""Sustained writes to a real disk, beside a loop that only appends to files."""

import os
from collections.abc import Iterator
from functools import partial
from operator import attrgetter
from statistics import median

from bench_cluster import Cluster, Round
from bench_kafka import Pair, cpu_per_gb, note, row
from bench_report import Row

PARTITIONS = 8
LOAD = {"partitions": PARTITIONS, "record_bytes": 10_000, "rate": 10_000}
SECONDS = 30
PERCENTILES = {"p50 ms": attrgetter("p50_ms"), "p99 ms": attrgetter("p99_ms"), "p99.9 ms": attrgetter("p999_ms")}


def to_broker(cluster: Cluster, seconds: int) -> Round:
    with cluster.topic(PARTITIONS) as topic:
        os.sync()  # what earlier rounds left must not be written during this one
        return cluster.load("sustain", topic, duration=f"{seconds}s", **LOAD)


def to_files(cluster: Cluster) -> Round:
    os.sync()
    return cluster.load("append", "", dir=cluster.nodes[0].data.parent, duration=f"{SECONDS}s", **LOAD)


def sustained(p: Pair) -> Iterator[Row]:
    name = f"100 MB/s to disk for {SECONDS} s"
    p.warm_kafka(partial(to_broker, seconds=5))
    results = p.alternate(partial(to_broker, seconds=SECONDS), warm_up=False)
    raw = [to_files(p.seedlog) for _ in range(p.options.rounds)]
    for measure, value in PERCENTILES.items():
        note(f"{name}, raw loop: {measure} {median(map(value, raw)):.3g} ({min(map(value, raw)):.3g}–{max(map(value, raw)):.3g})")
        yield row(name, measure, results, value)
    yield row(name, "CPU s/GB", results, cpu_per_gb)
