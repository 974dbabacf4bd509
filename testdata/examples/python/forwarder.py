"""Writes an invoice for each order, at least once. It sends asynchronously, and flushes and commits once a second."""

import time

from confluent_kafka import Consumer, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

bug = start("auto-commit", "no-flush")
consumer = Consumer(member("forwarder") | {"enable.auto.commit": bug == "auto-commit"})
producer = Producer(client("forwarder") | {"enable.idempotence": True})
consumer.subscribe(["orders"])

committed_at = time.monotonic()
while not stopping.is_set():
    if bug != "auto-commit" and time.monotonic() - committed_at > 1:
        producer.flush()
        commit(consumer)
        committed_at = time.monotonic()
    for order in poll(consumer):
        producer.produce("invoices", order.value(), order.key(), on_delivery=raise_on_error)
    producer.poll(0)

if bug != "no-flush":
    producer.flush()
commit(consumer)
consumer.close()
