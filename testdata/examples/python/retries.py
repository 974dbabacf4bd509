"""Writes an invoice for each order. An order with the quantity 0 first waits in a retry topic."""

import json
import time

from confluent_kafka import Consumer, KafkaException, Message, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

DELAY_SECONDS = 20

bug = start("commit-waiting")
orders = Consumer(member("orders") | {"enable.auto.commit": False})
retries = Consumer(member("retries") | {"enable.auto.commit": False})
producer = Producer(client("orders") | {"enable.idempotence": True})
waiting: list[Message] = []


def process_orders() -> None:
    if messages := poll(orders):
        for order in messages:
            topic = "invoices" if json.loads(order.value() or "")["quantity"] else "orders.retry"
            producer.produce(topic, order.value(), order.key(), on_delivery=raise_on_error)
        producer.flush()
        commit(orders)


def process_retries() -> None:
    waiting.extend(poll(retries))
    if bug == "commit-waiting":
        commit(retries)
    while waiting and waiting[0].timestamp()[1] / 1000 + DELAY_SECONDS < time.time():
        order = waiting.pop(0)
        producer.produce("invoices", order.value(), order.key(), on_delivery=raise_on_error)
        producer.flush()
        try:
            retries.commit(message=order, asynchronous=False)
        except KafkaException as error:
            print("commit failed:", error)


orders.subscribe(["orders"])
retries.subscribe(["orders.retry"])
while not stopping.is_set():
    process_orders()
    process_retries()
orders.close()
retries.close()
