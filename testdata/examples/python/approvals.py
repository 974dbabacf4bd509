"""A filter: writes an approval for each order with a quantity, at least once. Each approval has the time of its making."""

import json
import time
from contextlib import suppress

from confluent_kafka import Consumer, KafkaException, Producer
from service import client, commit, member, poll, raise_on_error, start, stopping

bug = start("commit-at-skip")
consumer = Consumer(member("approvals") | {"enable.auto.commit": False})
producer = Producer(client("approvals") | {"enable.idempotence": True})
consumer.subscribe(["orders"])

while not stopping.is_set():
    if messages := poll(consumer):
        for message in messages:
            order = json.loads(message.value() or "")
            if order["quantity"] > 0:
                approval = {"order": order["id"], "approved_at": time.time()}
                producer.produce("approvals", json.dumps(approval), order["customer"], on_delivery=raise_on_error)
            elif bug == "commit-at-skip":  # this also commits the earlier orders, whose approvals are still under way
                with suppress(KafkaException):
                    consumer.commit(message=message, asynchronous=False)
        producer.flush()
        commit(consumer)
consumer.close()
