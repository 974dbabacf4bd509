"""Writes a shipment in Avro for each order, at least once. It is keyed by customer, so only its value names the order."""

import json
import os

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from service import client, commit, member, poll, raise_on_error, start, stopping

SCHEMA = {"type": "record", "name": "Shipment", "fields": [{"name": "order_id", "type": "string"}, {"name": "parcels", "type": "int"}]}

bug = start("flush-after-commit")
serialize = AvroSerializer(SchemaRegistryClient({"url": os.environ["SEEDLOG_SCHEMA_REGISTRY_URL"]}), json.dumps(SCHEMA))
context = SerializationContext("shipments", MessageField.VALUE)
consumer = Consumer(member("shipments") | {"enable.auto.commit": False})
producer = Producer(client("shipments") | {"enable.idempotence": True})
consumer.subscribe(["orders"])

while not stopping.is_set():
    if orders := [json.loads(order.value() or "") for order in poll(consumer)]:
        for order in orders:
            shipment = serialize({"order_id": order["id"], "parcels": order["quantity"]}, context)
            producer.produce("shipments", shipment, order["customer"], on_delivery=raise_on_error)
        if bug == "flush-after-commit":
            commit(consumer)
        producer.flush()
        commit(consumer)
consumer.close()
