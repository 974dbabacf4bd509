"""Writes an invoice for each order in concurrent handlers, at least once. It commits up to the oldest unfinished order."""

import json
import threading
import time
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer
from service import client, member, poll, start, stopping

bug = start("commit-any-finished")
consumer = Consumer(member("handlers") | {"enable.auto.commit": False})
producer = Producer(client("handlers") | {"enable.idempotence": True})
handlers = ThreadPoolExecutor(max_workers=16)
pending: deque[Future[Message]] = deque()


def bill(order: Message) -> Message:
    if json.loads(order.value() or "")["quantity"] == 4:
        time.sleep(0.5)  # stands for the credit check of a large order

    errors: list[KafkaError | None] = []
    delivered = threading.Event()

    def note(error: KafkaError | None, _: Message) -> None:
        errors.append(error)
        delivered.set()

    producer.produce("invoices", order.value(), order.key(), on_delivery=note)
    while not delivered.is_set():
        producer.poll(0.02)
    if errors[0]:
        raise KafkaException(errors[0])
    return order


def commit_finished() -> None:
    """Commits the orders that are finished, and have no unfinished one before them."""
    last = {}
    for handler in list(pending):
        if handler.done():
            pending.remove(handler)
            order = handler.result()
            last[order.partition()] = order
        elif bug != "commit-any-finished":
            break

    for order in last.values():
        with suppress(KafkaException):  # the order is at worst processed again
            consumer.commit(message=order, asynchronous=False)


consumer.subscribe(["orders"])
while not stopping.is_set():
    pending.extend(handlers.submit(bill, order) for order in poll(consumer))
    commit_finished()
handlers.shutdown()
commit_finished()
consumer.close()
