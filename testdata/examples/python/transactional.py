"""Writes an invoice for each order exactly once, with the order's offset in the same transaction."""

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer
from service import client, member, poll, start, stopping

bug = start("no-rewind")
consumer = Consumer(member("billing") | {"enable.auto.commit": False})
producer = Producer(client("billing") | {"transactional.id": "billing"})


def rewind() -> None:
    for partition in consumer.committed(consumer.assignment()):
        if partition.offset < 0:
            partition.offset = OFFSET_BEGINNING
        consumer.seek(partition)


producer.init_transactions()
consumer.subscribe(["orders"])
while not stopping.is_set():
    if orders := poll(consumer):
        producer.begin_transaction()
        try:
            for order in orders:
                producer.produce("invoices", order.value(), order.key())
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            producer.commit_transaction()
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            producer.abort_transaction()
            if bug != "no-rewind":
                rewind()
consumer.close()
