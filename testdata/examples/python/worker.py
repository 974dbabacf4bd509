"""Writes an invoice for each order in a worker thread, at least once. Auto-commit commits the stored offsets."""

import time
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress

from confluent_kafka import Consumer, KafkaException, Message, Producer
from service import client, member, poll, raise_on_error, start, stopping

bug = start("store-at-poll")  # the client's default
consumer = Consumer(member("worker") | {"enable.auto.offset.store": bug == "store-at-poll"})
producer = Producer(client("worker") | {"enable.idempotence": True})
worker = ThreadPoolExecutor(max_workers=1)
pending: deque[Future[Message]] = deque()


def bill(order: Message) -> Message:
    time.sleep(0.02)  # stands for a call to another service
    producer.produce("invoices", order.value(), order.key(), on_delivery=raise_on_error)
    producer.flush()
    return order


def finish_oldest() -> None:
    order = pending.popleft().result()
    if bug != "store-at-poll":
        with suppress(KafkaException):  # the partition has a new owner, which repeats the order
            consumer.store_offsets(order)


consumer.subscribe(["orders"])
while not stopping.is_set():
    pending.extend(worker.submit(bill, order) for order in poll(consumer))
    while pending and pending[0].done():
        finish_oldest()
while pending:
    finish_oldest()
consumer.close()
