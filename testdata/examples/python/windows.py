"""Counts each customer's orders in windows of 50 order numbers. The key is the customer, and the window is in the value."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

WINDOW_SIZE = 50

bug = start("state-in-memory")
database = sqlite3.connect(":memory:" if bug == "state-in-memory" else os.path.join(os.environ["SEEDLOG_SCRATCH"], "windows.db"))
database.execute("CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY, customer TEXT, start INTEGER)")
consumer = Consumer(member("windows") | {"enable.auto.commit": False})
producer = Producer(client("windows") | {"enable.idempotence": True})


def add(order_id: str, customer: str) -> dict[str, int]:
    """Returns the order's window. An order that is fetched again is already part of it."""
    first = int(order_id.removeprefix("order-")) // WINDOW_SIZE * WINDOW_SIZE
    database.execute("REPLACE INTO orders VALUES (?, ?, ?)", (order_id, customer, first))
    (count,) = database.execute("SELECT count(*) FROM orders WHERE customer = ? AND start = ?", (customer, first)).fetchone()
    return {"start": first, "count": count}


consumer.subscribe(["orders"])
while not stopping.is_set():
    if messages := poll(consumer):
        with database:
            for message in messages:
                order = json.loads(message.value() or "")
                window = add(order["id"], order["customer"])
                producer.produce("windows", json.dumps(window), order["customer"], on_delivery=raise_on_error)
        producer.flush()
        commit(consumer)
consumer.close()
