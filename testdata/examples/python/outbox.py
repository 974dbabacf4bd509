"""An outbox: stores an invoice for each order in SQLite, and commits. A relay sends up to 50 stored invoices a second."""

import os
import sqlite3
import time

from confluent_kafka import Consumer, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

bug = start("mark-first")
database = sqlite3.connect(os.path.join(os.environ["SEEDLOG_SCRATCH"], "outbox.db"))
database.execute("CREATE TABLE IF NOT EXISTS outbox (id BLOB PRIMARY KEY, invoice BLOB, sent INTEGER DEFAULT 0)")
consumer = Consumer(member("outbox") | {"enable.auto.commit": False})
producer = Producer(client("outbox") | {"enable.idempotence": True})


def mark_sent(rows: list[tuple[bytes, bytes]]) -> None:
    with database:
        database.executemany("UPDATE outbox SET sent = 1 WHERE id = ?", [(key,) for key, _ in rows])


def relay() -> None:
    rows = database.execute("SELECT id, invoice FROM outbox WHERE NOT sent LIMIT 50").fetchall()
    if bug == "mark-first":
        mark_sent(rows)
    for key, invoice in rows:
        producer.produce("invoices", invoice, key, on_delivery=raise_on_error)
    producer.flush()
    mark_sent(rows)


consumer.subscribe(["orders"])
relayed_at = time.monotonic()
while not stopping.is_set():
    if orders := poll(consumer):
        with database:
            database.executemany("INSERT OR IGNORE INTO outbox (id, invoice) VALUES (?, ?)", [(order.key(), order.value()) for order in orders])
        commit(consumer)

    if time.monotonic() - relayed_at > 1:
        relay()
        relayed_at = time.monotonic()
consumer.close()
