"""Writes an invoice for each order, at least once."""

from confluent_kafka import Consumer, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

bug = start("commit-first", "ignore-errors", "reset-to-latest", "acks-1")
settings = member("invoices") | {"enable.auto.commit": False}
if bug == "reset-to-latest":
    del settings["auto.offset.reset"]
consumer = Consumer(settings)
producer = Producer(client("invoices") | ({"acks": 1} if bug == "acks-1" else {"enable.idempotence": True}))
delivered = None if bug == "ignore-errors" else raise_on_error
consumer.subscribe(["orders"])

while not stopping.is_set():
    if orders := poll(consumer):
        if bug == "commit-first":
            commit(consumer)
        for order in orders:
            producer.produce("invoices", order.value(), order.key(), on_delivery=delivered)
        producer.flush()
        if bug != "commit-first":
            commit(consumer)
consumer.close()
