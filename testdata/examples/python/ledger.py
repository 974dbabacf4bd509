"""Stores each order once in an SQLite database. The script check-ledger checks the result."""

import json
import os
import sqlite3

from confluent_kafka import Consumer
from service import commit, member, poll, start, stopping

bug = start("commit-first", "no-unique-key")
database = sqlite3.connect(os.path.join(os.environ["SEEDLOG_SCRATCH"], "ledger.db"))
database.execute("CREATE TABLE IF NOT EXISTS orders (id TEXT, quantity INTEGER)")
if bug != "no-unique-key":
    database.execute("CREATE UNIQUE INDEX IF NOT EXISTS by_id ON orders (id)")
consumer = Consumer(member("ledger") | {"enable.auto.commit": False})
consumer.subscribe(["orders"])

while not stopping.is_set():
    if orders := [json.loads(order.value() or "") for order in poll(consumer)]:
        if bug == "commit-first":
            commit(consumer)
        with database:
            database.executemany("INSERT OR IGNORE INTO orders VALUES (:id, :quantity)", orders)
        if bug != "commit-first":
            commit(consumer)
consumer.close()
