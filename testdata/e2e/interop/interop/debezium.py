"""Debezium's PostgreSQL connector through kills, a rolling restart, a move and a restore, as docs/flink-and-debezium.md describes."""

import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from background import Program, until
from frameworks import rest, worker_command
from harness import Run
from nodes import Node
from pipeline import Deployment, Numbers
from world import WORK, expect, free_ports, run

TOPIC = "shop.public.numbers"
CONNECTOR = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.user": "postgres",
    "database.dbname": "postgres",
    "plugin.name": "pgoutput",
    "topic.prefix": "shop",
    "exactly.once.support": "required",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
    "status.update.interval.ms": "1000",
}
TRUST_OFFSET = {"offset.mismatch.strategy": "trust_offset"}


def case(r: Run) -> None:
    """Debezium 3.7.1 captures a PostgreSQL table as an exactly-once source of Kafka Connect, on three nodes. The topic must have each
    inserted row once. A restore puts the connector's offset behind its replication slot, and the manual's steps must bring back the rows
    in between.
    """
    parts = {
        "faults": ("exact through kills of each node and of the worker, and a rolling restart", faults),
        "move": ("exact through a planned move", move),
        "restore": ("after a restore, trust_offset stops the connector, and a snapshot brings back the lost rows", restore),
        "restore-default": ("after a restore, the default settings skip the lost rows until a snapshot", restore_with_defaults),
    }
    for part in r.select(list(parts)):
        name, work = parts[part]
        with Deployment(r.directory / part) as cluster, postgresql() as database:
            r.check(name, partial(work, Capture(cluster, database)))


class Database:
    def __init__(self) -> None:
        self.bin = max(Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent
        self.port = free_ports(1)

    def sql(self, statement: str) -> str:
        return run([self.bin / "psql", "-XAt", "-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-c", statement]).strip()


@contextmanager
def postgresql() -> Iterator[Database]:
    """Runs a new server. PostgreSQL refuses to run as root, so it gets a directory that another user can reach."""
    database = Database()
    with tempfile.TemporaryDirectory(prefix="seedlog-postgresql-") as directory:
        control: list[object] = [database.bin / "pg_ctl", "-D", f"{directory}/data"]
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres")
            control = ["runuser", "-u", "postgres", "--", *control]
        run([*control, "init", "-o", "-U postgres -A trust -E UTF8 --no-locale --no-sync"])
        run([*control, "start", "-l", f"{directory}/log", "-o", f"-h 127.0.0.1 -p {database.port} -k {directory} -c wal_level=logical"])
        try:
            yield database
        finally:
            run([*control, "stop", "-m", "immediate"])


class Capture:
    """The connector that captures the table "numbers", across the restarts of its worker."""

    def __init__(self, cluster: Deployment, database: Database) -> None:
        self.cluster, self.database = cluster, database
        self.numbers = Numbers(self.insert, self.output)
        self.port = free_ports(1)
        database.sql("CREATE TABLE numbers (n integer PRIMARY KEY)")
        cluster.cli("topic", "create", TOPIC)

    def insert(self, numbers: range) -> None:
        self.database.sql(f"INSERT INTO numbers SELECT generate_series({numbers[0]}, {numbers[-1]})")

    def output(self) -> list[int]:
        status = self.status()
        expect("FAILED" not in status, status)
        return [json.loads(value)["after"]["n"] for value in self.cluster.committed(TOPIC)]

    @contextmanager
    def running(self) -> Iterator[None]:
        """Starts the worker, and kills it at the end."""
        argv = worker_command(self.cluster.address, self.cluster.directory, self.port, ["offset.storage.partitions=3"])
        argv[argv.index("-cp") + 1] += f":{WORK}/debezium/*"  # last, so that the worker keeps its own version of Kafka
        with Program(self.cluster.directory / "worker", argv) as self.worker:
            until("healthy worker", lambda: self.worker.lines() or rest(self.port, "GET", "/health")[0] == 200)
            yield

    def call(self, method: str, path: str, body: object = None) -> None:
        code, text = rest(self.port, method, f"/connectors/shop/{path}", body)
        expect(200 <= code < 300, f"{method} {path}: {code} {text}")

    def status(self) -> str:
        self.worker.lines()  # fails if the worker has failed
        return rest(self.port, "GET", "/connectors/shop/status")[1]

    def create(self, settings: dict[str, str]) -> None:
        """Creates the connector, and waits until it has taken its first snapshot and streams changes."""
        self.numbers.feed()
        self.call("PUT", "config", CONNECTOR | {"database.port": str(self.database.port)} | settings)
        self.numbers.expect_exact()
        self.numbers.feed()
        self.numbers.expect_exact()

    def snapshot_again(self) -> None:
        self.call("PUT", "stop")
        until("stopped connector", lambda: "STOPPED" in self.status() and not json.loads(self.status())["tasks"])
        self.call("DELETE", "offsets")
        self.call("PUT", "resume")


def faults(capture: Capture) -> None:
    numbers = capture.numbers
    with capture.running():
        capture.create(TRUST_OFFSET)
        with numbers.flowing():
            capture.cluster.restart_each(Node.kill, numbers.await_progress)
            capture.cluster.restart_each(Node.stop, numbers.await_progress)
    with capture.running():
        numbers.feed()
        numbers.expect_exact()


def move(capture: Capture) -> None:
    with capture.running():
        capture.create(TRUST_OFFSET)
        with capture.numbers.flowing():
            capture.numbers.await_progress()
            capture.worker.process.terminate()
            capture.worker.process.wait(180)
    capture.numbers.feed()
    capture.cluster.move(TOPIC, "connect-configs", "connect-offsets", "connect-status")
    with capture.running():
        capture.numbers.feed()
        capture.numbers.expect_exact()


def lose_changes(capture: Capture, settings: dict[str, str]) -> range:
    """Restores a backup that the replication slot has passed. Returns the rows that the backup lacks."""
    with capture.running():
        capture.create(settings)
        capture.cluster.cli("cluster", "backup")
        lost = capture.numbers.feed()
        position = capture.database.sql("SELECT pg_current_wal_lsn()")
        capture.numbers.expect_exact()
        with capture.numbers.flowing():  # the connector confirms a position only when later changes arrive
            until("confirmed slot", lambda: capture.database.sql(f"SELECT confirmed_flush_lsn >= '{position}' FROM pg_replication_slots") == "t")
    capture.cluster.lose_and_restore()
    return lost


def restore(capture: Capture) -> None:
    lost = lose_changes(capture, TRUST_OFFSET)
    with capture.running():
        until("failed task", lambda: "FAILED" in capture.status())
        expect("no longer available on the server" in capture.status(), capture.status())
        capture.snapshot_again()
        capture.numbers.await_output(lost)
        capture.numbers.feed()
        capture.numbers.expect_exact(repeated=range(lost.start))


def restore_with_defaults(capture: Capture) -> None:
    lost = lose_changes(capture, {})
    with capture.running():
        capture.numbers.await_output(capture.numbers.feed())
        before = capture.output()
        expect(set(lost).isdisjoint(before), "the connector has sent the lost rows again")
        capture.snapshot_again()
        capture.numbers.await_output(lost)
        capture.numbers.feed()
        capture.numbers.expect_exact(repeated=before)
