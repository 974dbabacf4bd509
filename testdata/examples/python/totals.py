"""An aggregation: adds up the quantities of each customer in SQLite, and writes each new total. Orders are keyed by customer."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

bug = start("count-replays")
database = sqlite3.connect(os.path.join(os.environ["SEEDLOG_SCRATCH"], "totals.db"))
database.execute("CREATE TABLE IF NOT EXISTS totals (customer TEXT PRIMARY KEY, total INTEGER, last_offset INTEGER)")
consumer = Consumer(member("totals") | {"enable.auto.commit": False})
producer = Producer(client("totals") | {"enable.idempotence": True})


def add(customer: str, quantity: int, offset: int) -> int:
    """Returns the customer's total. An order that is fetched again is already part of it."""
    row = database.execute("SELECT total, last_offset FROM totals WHERE customer = ?", (customer,)).fetchone()
    total: int = row[0] if row else 0
    if not row or offset > row[1] or bug == "count-replays":
        total += quantity
        database.execute("REPLACE INTO totals VALUES (?, ?, ?)", (customer, total, offset))
    return total


consumer.subscribe(["orders"])
while not stopping.is_set():
    if messages := poll(consumer):
        totals = {}
        with database:
            for message in messages:
                order = json.loads(message.value() or "")
                totals[order["customer"]] = add(order["customer"], order["quantity"], message.offset() or 0)

        for customer, total in totals.items():
            producer.produce("totals", json.dumps({"total": total}), customer, on_delivery=raise_on_error)
        producer.flush()
        commit(consumer)
consumer.close()
