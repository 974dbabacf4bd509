"""The client matrix's recoveries: all clients read an idle and a busy partition after each kind of recovery."""

import re
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from urllib.request import urlopen

from background import Program, produce
from harness import Run
from recoveries import RECOVERIES, Recovered, Site, WatchedNode
from roll import CLIENTS, Client, wait_at_most
from world import expect, need

READ_SECONDS = 90  # for all clients to get the records that are due
BUSY_ROUNDS = 8
ROUND_SECONDS = 1
ROUND_RECORDS = 5
FIRST_NEW = 1000
# Of an idle partition. The libraries wait for at least half a second, and one that spins fetches hundreds of times a second.
FETCHES_PER_SECOND = 10


class Reader:
    """One client's driver (see application.py), with a group for each of its two topics. The lists have the values that are due."""

    def __init__(self, client: Client, program: Program, kept: Iterable[int]) -> None:
        self.name = client.name
        self.program = program
        self.idle, self.busy = topics_of(client)
        self.due = {self.idle: list(kept), self.busy: list(kept)}
        self.faults: list[str] = []

        assert program.process.stdin
        for topic in self.due:
            program.process.stdin.write(f"{topic} join {topic}\n".encode())
        program.process.stdin.flush()

    def write(self, address: str, topic: str, values: range) -> None:
        produce(address, topic, values)
        self.due[topic] += values

    def got(self, topic: str) -> list[str]:
        """The values stay text, because kafka-go also delivers the bytes of a marker."""
        prefix = f"{topic} read "
        return [line.removeprefix(prefix) for line in self.program.lines() if line.startswith(prefix)]

    def has_all(self) -> bool:
        return all(set(map(str, due)) <= set(self.got(topic)) for topic, due in self.due.items())

    def judge(self) -> list[str]:
        for topic, values in self.due.items():
            got = self.got(topic)
            due = list(map(str, values))
            if got != due:
                missing = list(Counter(due) - Counter(got))
                extra = list(Counter(got) - Counter(due))
                self.faults.append(f"{topic}: {len(got)} records instead of {len(due)}; missing {missing[:3]}, repeated or unwritten {extra[:3]}")
        return self.faults


def topics_of(client: Client) -> tuple[str, str]:
    return f"{client.name}.idle", f"{client.name}.busy"


def case(r: Run) -> None:
    """After each kind of recovery, each client of the rolling restart reads two topics in new groups, with its default settings. One topic gets
    new records every second. The other stays idle, then loses all its offsets as if by retention, and finally gets a few records.

    A check fails unless every client gets each recovered and each new record once, in order, and nothing else. It also fails if a client
    fetches from its idle partition more than ten times a second.
    """
    chosen = r.select([*RECOVERIES, *(c.name for c in CLIENTS)])
    clients = [c for c in CLIENTS if c.name in chosen] or CLIENTS
    need(*(name for c in clients for name in c.needs))
    for name in [name for name in RECOVERIES if name in chosen] or RECOVERIES:
        r.check(name, partial(recover_and_read, r.directory / name, name, clients))


def recover_and_read(directory: Path, recovery: str, clients: list[Client]) -> None:
    with ExitStack() as running:
        cluster = RECOVERIES[recovery](Site(directory, [topic for c in clients for topic in topics_of(c)], running))
        readers = []
        for c in clients:
            program = running.enter_context(Program(directory / c.name, [*c.argv, cluster.brokers[0].address]))
            readers.append(Reader(c, program, cluster.kept))
        read_while_writing(cluster, readers)
        faults = [fault for reader in readers for fault in reader.judge()]
        expect(not faults, "; ".join(faults))


def read_while_writing(cluster: Recovered, readers: list[Reader]) -> None:
    writable = cluster.source or cluster.brokers[0]

    def new_values(number: int) -> range:
        return range(FIRST_NEW + number * ROUND_RECORDS, FIRST_NEW + (number + 1) * ROUND_RECORDS)

    def await_reads() -> None:
        wait_at_most(READ_SECONDS, lambda: all(reader.has_all() for reader in readers))

    def keep_busy(rounds: range) -> None:
        for number in rounds:
            for reader in readers:
                reader.write(writable.address, reader.busy, new_values(number))
            time.sleep(ROUND_SECONDS)

    keep_busy(range(1))
    await_reads()

    before = count_fetches(cluster.brokers)
    began = time.monotonic()
    keep_busy(range(1, BUSY_ROUNDS))
    fetches = count_fetches(cluster.brokers) - before
    seconds = time.monotonic() - began
    for reader in readers:
        if fetches[reader.idle] > FETCHES_PER_SECOND * seconds:
            reader.faults.append(f"{reader.idle}: {fetches[reader.idle]} fetches in {seconds:.0f} s")

    for reader in readers:
        writable.cli("topic", "delete-records", reader.idle, "--partition", 0, "--offset", -1)
        reader.write(writable.address, reader.idle, new_values(0))
    await_reads()
    time.sleep(2 * ROUND_SECONDS)  # for repeats


def count_fetches(brokers: list[WatchedNode]) -> Counter[str]:
    """Returns the number of reads of each topic so far."""
    fetches: Counter[str] = Counter()
    for broker in brokers:
        with urlopen(f"http://{broker.metrics}/metrics", timeout=60) as response:
            for topic, count in re.findall(r'^seedlog_topic_fetches_total\{topic="(.*)"\} (\S+)$', response.read().decode(), re.MULTILINE):
                fetches[topic] += int(float(count))
    expect(fetches, "the brokers count no fetches")
    return fetches
