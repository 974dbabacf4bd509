"""Places orders and writes an invoice for each. Run it with `seedlog dev --chaos -- python billing.py MODE`.

The modes at-least-once and exactly-once are correct. Each of the others has one bug.
"""

import os
import sys
import time
from typing import Any

from confluent_kafka import (
    OFFSET_END,
    Consumer,
    KafkaException,
    Producer,
    TopicPartition,
)

ORDERS = 300
PRODUCER_BUGS: dict[str, dict[str, Any]] = {"acks-0": {"acks": 0}, "acks-1": {"acks": 1}, "ignored-errors": {"retries": 0}}
MODES = [*PRODUCER_BUGS, "seek-to-end", "auto-commit", "at-least-once", "exactly-once"]

if len(sys.argv) != 2 or sys.argv[1] not in MODES:
    sys.exit(f"usage: billing.py {'|'.join(MODES)}")
mode = sys.argv[1]
restarted = os.environ["SEEDLOG_RESTARTS"] != "0"
settings: dict[str, Any] = {
    "bootstrap.servers": os.environ["SEEDLOG_BOOTSTRAP_SERVERS"],
    "client.id": "billing",
    "reconnect.backoff.max.ms": 500,
    "log_level": 0,
}


def place_orders(pause: float) -> None:
    """Each start of the program places its own orders."""
    producer = Producer(settings | PRODUCER_BUGS.get(mode, {"enable.idempotence": True}))
    for i in range(ORDERS):
        producer.produce("orders", b"tea", f"order-{os.getpid()}-{i}")
        time.sleep(pause)
    producer.flush()


def on_assign(consumer: Consumer, partitions: list[TopicPartition]) -> None:
    if mode == "seek-to-end" and restarted:
        consumer.assign([TopicPartition(p.topic, p.partition, OFFSET_END) for p in partitions])


def bill(consumer: Consumer) -> None:
    """Processes the orders until the group has committed the end of the only partition."""
    transactional = mode == "exactly-once"
    producer = Producer(settings | {"enable.idempotence": True} | ({"transactional.id": "billing"} if transactional else {}))
    if transactional:
        producer.init_transactions()
    consumer.subscribe(["orders"], on_assign=on_assign)
    partition = TopicPartition("orders", 0)
    backlog: list[Any] = []
    while backlog or consumer.committed([partition])[0].offset < consumer.get_watermark_offsets(partition)[1]:
        # With auto-commit, every order in the backlog already counts as processed.
        polled = consumer.consume(ORDERS if mode == "auto-commit" else 10, timeout=0.1)
        backlog += [order for order in polled if not order.error()]
        orders, backlog = backlog[:10], backlog[10:]
        if not orders:
            if mode == "seek-to-end" and consumer.assignment():
                producer.produce("orders", b"tea", f"order-{time.time()}")  # a consumer at the end needs a new order
            continue
        if transactional:
            producer.begin_transaction()
        for order in orders:
            producer.produce("invoices", b"3 euros", order.key())
        producer.flush()
        time.sleep(0.2)
        offsets = [TopicPartition("orders", 0, orders[-1].offset() + 1)]
        if transactional:
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
            producer.commit_transaction()
        elif mode != "auto-commit":
            consumer.commit(offsets=offsets, asynchronous=False)


place_orders(0.05 if mode in PRODUCER_BUGS else 0)
while mode not in PRODUCER_BUGS:
    group: dict[str, Any] = {"group.id": "billing", "auto.offset.reset": "earliest", "session.timeout.ms": 6000}
    member = Consumer(settings | group | {"enable.auto.commit": mode == "auto-commit", "auto.commit.interval.ms": 500})
    try:
        bill(member)
        break
    except KafkaException as error:
        print("starting again from the committed offset after", error, file=sys.stderr)
    finally:
        member.close()
